//! Whole servers with their adapters, for the targets [`machine`](crate::machine) and
//! [`connection`](crate::connection).

mod checked_machine;
mod disk;
mod network;
mod setup;
mod trap;

pub(crate) use self::disk::DiskFault;
pub(crate) use self::network::Network;
pub(crate) use self::setup::{ADDRESSES, Setup};
pub(crate) use self::trap::{Dialect, Fault, Place, Trap};
