//! The command `hamok`, the functions behind it, and the chapters "Operation" and "The client protocol".
//!
//! Tests that need another program are skipped without it, or fail if `HAMOK_REQUIRE_ALL` is set.

#![cfg(target_os = "linux")]

mod certificates;
mod client_protocol;
mod damage;
mod data;
mod descendants;
mod drills;
mod entries;
mod environment;
mod files;
mod habits;
mod import;
mod lock;
mod lock_in_scripts;
#[path = "../../../tokio/tests/support/log.rs"]
mod log;
mod manual;
mod members;
mod monitoring;
mod online;
mod other_systems;
#[cfg(target_os = "linux")]
mod other_users;
mod output;
mod permissions;
mod pipes;
mod pop;
mod problems;
mod proportion;
mod proxy;
mod readme;
mod recovery;
mod released;
mod restored;
mod round_trips;
mod secrets;
mod seeded;
mod serve;
mod settings;
mod state;
mod store;
mod support;
mod terminal;
mod tokens;
mod upgrade;
mod values;
mod wrong_input;
