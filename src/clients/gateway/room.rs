//! Counts the memory of results, from their reservation until they are written to their connection.
//!
//! Trusted and limited clients each have a [`Pool`]. A large read or pop waits while its pool is full. So results
//! alone never reach the limits at which a connection is closed.

use alloc::vec::Vec;

use crate::clients::ids::ConnectionId;

/// The results of all trusted clients, or of all limited ones.
#[derive(Debug, Default)]
pub(super) struct Pool {
    /// The sum of [`Room::used`] for its connections.
    used: u64,
    /// The connections whose next call is a pop that waits for room.
    pub(super) poppers: Vec<ConnectionId>,
    /// The connections whose next read waits for room.
    pub(super) readers: Vec<ConnectionId>,
    /// Whether those connections should try again.
    pub(super) has_changed: bool,
}

/// The results of one connection, except for small ones without popped values.
#[derive(Debug, Default)]
pub(super) struct Room {
    /// For the pops that the node has not answered.
    reserved: u64,
    /// For the next update.
    queued: u64,
    /// In the update that is being written.
    sealed: u64,
}

/// The room for the result of one pop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Reserved {
    pub(super) bytes: u64,
    /// Whether all earlier commands of its client have ended, so that none of them can make the group skip it.
    pub(super) is_first: bool,
}

impl Pool {
    /// Returns whether a result of this size may be added. `max_total` is the limit for all that waits for clients.
    ///
    /// The last result may exceed the pool, so that smaller ones cannot starve a large one.
    pub(super) fn admits(&self, bytes: u64, max_total: u64) -> bool {
        bytes <= MODEST_RESULT || self.used <= max_total / 8 * 3
    }

    pub(super) fn has_work(&self) -> bool {
        self.has_changed && !(self.poppers.is_empty() && self.readers.is_empty())
    }

    pub(super) fn used(&self) -> u64 {
        self.used
    }

    fn free(&mut self, bytes: u64) {
        self.used -= bytes;
        self.has_changed |= bytes > 0;
    }
}

impl Room {
    pub(super) fn used(&self) -> u64 {
        self.reserved + self.unwritten()
    }

    pub(super) fn unwritten(&self) -> u64 {
        self.queued + self.sealed
    }

    pub(super) fn reserve(&mut self, bytes: u64, pool: &mut Pool) {
        self.reserved += bytes;
        pool.used += bytes;
    }

    pub(super) fn release(&mut self, reserved: u64, pool: &mut Pool) {
        self.reserved -= reserved;
        pool.free(reserved);
    }

    pub(super) fn on_queued(&mut self, bytes: u64, pool: &mut Pool) {
        self.queued += bytes;
        pool.used += bytes;
    }

    pub(super) fn on_sealed(&mut self) {
        self.sealed += core::mem::take(&mut self.queued);
    }

    pub(super) fn on_written(&mut self, pool: &mut Pool) {
        pool.free(core::mem::take(&mut self.sealed));
    }

    pub(super) fn on_closed(&mut self, pool: &mut Pool) {
        pool.free(core::mem::take(self).used());
    }
}

/// A result up to this size does not wait for those of other connections.
pub(super) const MODEST_RESULT: u64 = 32 << 10;
