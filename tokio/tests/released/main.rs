//! The data of all releases, and the servers and clients of the previous one, work with this version.

#[cfg(feature = "clients")]
mod clients;
mod contents;
mod data;
mod default_codec;
#[expect(dead_code, reason = "only `server.rs` writes a backup")]
mod format_3;
#[cfg(feature = "clients")]
#[expect(dead_code, reason = "only `server.rs` has commands")]
mod format_4;
#[cfg(feature = "clients")]
mod format_5;
#[cfg(feature = "clients")]
mod format_6;
#[cfg(feature = "clients")]
mod format_7;
#[cfg(feature = "clients")]
#[expect(dead_code, reason = "only `server.rs` has commands")]
mod load;
mod lobbies;
mod mixed_group;
mod nodejs;
#[expect(dead_code, reason = "only `server.rs` has commands")]
mod players;
#[path = "../support/ports.rs"]
mod ports;
mod releases;
#[cfg(feature = "clients")]
mod requests;
mod saves;
mod tails;
#[cfg(feature = "clients")]
mod under_load;
#[cfg(feature = "clients")]
mod updates;

use std::time::Duration;

use self::contents::Result;

/// Runs a test, for at most a time that is long enough for a busy machine.
async fn in_time(test: impl Future<Output = Result>) -> Result {
    // Another test may have done this before.
    let _ = tracing_subscriber::fmt().with_test_writer().try_init();
    tokio::time::timeout(Duration::from_secs(180), test).await?
}

async fn pause() {
    tokio::time::sleep(Duration::from_millis(20)).await;
}
