//! The command `hamok`, the functions behind it, and the chapter "Operation".
//!
//! Some tests run the example `players`, which `cargo test -p hamok-cli` builds. Those that need another program
//! are skipped without it, or fail if `HAMOK_REQUIRE_ALL` is set.

#![cfg(target_os = "linux")]

mod certificates;
mod drills;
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
mod state;
mod support;
