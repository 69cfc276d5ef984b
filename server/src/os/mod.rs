//! A clock, random numbers, files and connections, from the operating system.

// - `disk.rs` is the thread, which performs operations with `files.rs`. `sync.rs` makes them durable, `names.rs`
//   renames files that another program may hold, and `access.rs` sets permissions.
// - On ext4, `reserve.rs` reserves space ahead of a large log, and `disposal.rs` frees a replaced one in steps.
// - `log_file.rs` performs the same operations for a bare node, without the thread.
// - `socket.rs` connects and looks up names without blocking.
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
mod log_file;
mod names;
#[cfg(target_os = "linux")]
mod reserve;
pub(crate) mod socket;
mod sync;
#[cfg(test)]
mod tests;

use std::io;

use hamok::embedding::Incarnation;

pub use self::access::{create_folder, explain, inherit, open_lock};
pub use self::clock::{now, slept};
pub use self::disk::Disk;
pub use self::files::{sync_folder, sync_parents};
pub use self::names::{folder_name, rename, retry_while_held};
pub use self::socket::{Socket, resolve};
pub use self::sync::sync_file;
pub use crate::log_file::LogFile;

/// Returns random bytes for a new server.
///
/// # Errors
/// If the operating system provides none.
pub fn random() -> io::Result<[u8; 32]> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes).map_err(io::Error::other)?;
    Ok(bytes)
}

/// Returns a random incarnation for one start of a bare node.
///
/// # Errors
/// If the operating system provides no random number.
pub fn incarnation() -> io::Result<Incarnation> {
    getrandom::u64().map(Incarnation::new).map_err(io::Error::other)
}
