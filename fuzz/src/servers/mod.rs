//! Whole servers with their adapters, for the targets [`machine`](crate::machine) and
//! [`connection`](crate::connection).
//!
//! `setup.rs` has the settings of the servers, and `checked_machine.rs` checks the outputs of each step. `network.rs`
//! and `disk.rs` are the adapters, and `trap.rs` changes the bytes between two servers.

mod checked_machine;
mod disk;
mod network;
mod setup;
mod trap;

pub(crate) use self::disk::DiskFault;
pub(crate) use self::network::Network;
pub(crate) use self::setup::{ADDRESSES, Setup};
pub(crate) use self::trap::{Fault, Place, Trap};
