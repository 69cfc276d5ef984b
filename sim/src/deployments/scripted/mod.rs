//! A *scripted test* stages one situation with drawn arguments, and expects exact results, figures and times.
//!
//! A run with random faults seldom reaches such a situation, and cannot predict the outcome there.
//!
//! | file | content |
//! |---|---|
//! | `runner.rs` | declares scripts as tests, and runs each with several seeds |
//! | `cluster/`, `samples/` | programs on the core, and their values |
//! | `app/` | the application layer on one node |
//! | `servers/` | the connections, disks, handles and findings of servers |
//! | `groups/` | servers that found, join and leave a group, and the problems that they report |
//!
//! `clients/`, `neighbours/` and `operations/` have further ones, each in its folder `scripted/`.

mod app;
mod cluster;
mod groups;
pub(super) mod runner;
pub(super) mod samples;
mod servers;
