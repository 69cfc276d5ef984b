//! Commands and changes of locks.

use serde::{Deserialize, Serialize};

use crate::types::{Bytes, Identity, Index};

/// An operation on a lock.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum LockCommand {
    /// Adds a request at the end of the queue, whose first `permits` requests hold the lock. Unless it
    /// `waits`, only if it then holds the lock.
    Acquire { value: Bytes, waits: bool, permits: u32 },
    /// Removes the request that this log entry has added, if it belongs to the same process run.
    Release { request: Index },
}

/// A change of the holder of a lock.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) enum LockChange {
    Acquired { request: Index, owner: Identity, value: Bytes },
    Released { request: Index, owner: Identity, value: Bytes },
}

impl LockCommand {
    pub(super) fn size(&self) -> u64 {
        match self {
            Self::Acquire { value, .. } => value.len_u64(),
            Self::Release { .. } => 0,
        }
    }
}
