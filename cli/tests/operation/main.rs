//! The command `hamok`, the functions behind it, and the chapters "Operation" and "The client protocol".
//!
//! Tests that need another program are skipped without it, or fail if `HAMOK_REQUIRE_ALL` is set.

#![cfg(target_os = "linux")]

mod certificates;
mod client_protocol;
mod drills;
mod entries;
mod files;
#[path = "../../../tokio/tests/support/log.rs"]
mod log;
mod members;
mod monitoring;
mod online;
mod permissions;
mod pipes;
mod problems;
mod recovery;
mod released;
mod restored;
mod secrets;
mod seeded;
mod serve;
mod state;
mod support;
