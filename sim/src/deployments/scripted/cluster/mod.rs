//! Random programs on a [`Cluster`](hamok::Cluster). Each has a model of what the manual promises.
//!
//! | file | content |
//! |---|---|
//! | `stage.rs` | a cluster whose nodes restart, join and leave between the calls |
//! | `events.rs`, `queues.rs` | the events of the five collections |
//! | `views.rs`, `copies.rs` | local reads; exports |
//! | `values.rs`, `records.rs` | values with each form of serde, also from other languages; the structs of records |
//! | `services.rs` | results that wait for room, and the deadlines of requests |
//! | `stores.rs` | the errors of a plain store, and `give_up` |

mod copies;
mod events;
mod queues;
mod records;
mod services;
mod stage;
mod stores;
mod values;
mod views;
