//! A clock, random numbers and a thread for the data folder, from the operating system.

// - `disk.rs` is the thread, which performs operations with `files.rs`. `sync.rs` makes them durable, `names.rs`
//   renames files that another program may hold, and `access.rs` sets permissions.
// - On ext4, `reserve.rs` reserves space ahead of a large log, and `disposal.rs` frees a replaced one in steps.
// - `clock.rs` counts the sleep of the machine.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "this is an adapter")]

mod access;
mod clock;
mod disk;
#[cfg(target_os = "linux")]
mod disposal;
#[cfg(test)]
#[cfg(target_os = "linux")]
mod disposal_tests;
mod files;
mod names;
#[cfg(target_os = "linux")]
mod reserve;
mod sync;
#[cfg(test)]
mod tests;

use std::io;

pub use self::access::{create_folder, explain, inherit, open_lock};
pub use self::clock::{now, slept};
pub use self::disk::Disk;
pub use self::files::{sync_folder, sync_parents};
pub use self::names::{folder_name, rename, retry_while_held};
pub use self::sync::sync_file;

/// Returns random bytes for a new server.
///
/// # Errors
/// If the operating system provides none.
pub fn random() -> io::Result<[u8; 32]> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes).map_err(io::Error::other)?;
    Ok(bytes)
}
