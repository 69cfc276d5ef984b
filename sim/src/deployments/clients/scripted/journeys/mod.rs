//! Journeys: the application of one client, for minutes, on a slow link and through one kind of trouble.
//!
//! In a run with many faults, nearly every disconnection has an excuse. A journey has only the faults that it stages.
//! So each disconnection, each lost lease and each report needs its cause, and all waiting work has a deadline. The
//! group has one node, which makes minutes cheap.
//!
//! | file | content |
//! |---|---|
//! | `member.rs`, `stage.rs`, `script.rs` | the node and its gateway; the network and the rules; the steps of journeys |
//! | `transfers.rs`, `outages.rs` | slow links, and servers that fail |
//! | `losses.rs`, `tokens.rs` | what the application learns |

mod losses;
mod member;
mod outages;
mod script;
mod stage;
mod tokens;
mod transfers;
