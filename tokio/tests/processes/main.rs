//! Groups of processes that are killed, paused and cut off while clients use them.
//!
//! The tests on external stores need `--all-features`, Redis 7, PostgreSQL and PgBouncer. If a
//! program is missing, its tests are skipped, or fail if `HAMOK_REQUIRE_ALL` is set.

#![cfg(unix)]

mod examples;
mod faults;
mod node;
#[path = "../support/ports.rs"]
mod ports;
mod processes;
#[cfg(all(feature = "postgres", feature = "redis-tls"))]
mod stores;

use std::time::Duration;

/// The unit of all durations in the nodes. An election starts after 200 to 380 ms.
const TICK: Duration = Duration::from_millis(20);
