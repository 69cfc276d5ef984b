//! A *scripted test* stages one situation with drawn arguments, and expects exact results, figures and times.
//!
//! A run with random faults seldom reaches such a situation, and cannot predict the outcome there.
//!
//! | file | content |
//! |---|---|
//! | `runner.rs` | declares scripts as tests, and runs each with several seeds |
//! | `app/` | the application layer on one node |
//! | `servers/` | the connections, disks, handles and findings of servers |
//! | `groups/` | servers that found, join and leave a group, and the problems that they report |
//!
//! The tests of clients are in `clients/scripted/`.

mod app;
mod groups;
pub(super) mod runner;
mod servers;
