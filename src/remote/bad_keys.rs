//! Distinguishes a key that the store cannot read from an outage of the store.
//!
//! If the keys of a change are [unreadable](crate::RemoteResult::Unreadable), the leader alternates between that change
//! and another read, the *probe*. If only the probes work, several times in a row, the change fails. It has written
//! nothing, so a wrong verdict loses no data.
//!
//! The first bad key gets the usual pauses, in which a short fault can pass. Further ones get none for a while. Otherwise
//! one user could stop the map with a few bad keys per second.

use crate::commands::{RemoteOperation, RemoteQuery};
use crate::types::Bytes;

/// What the leader has learned about the keys of one map.
#[derive(Debug, Default)]
pub(super) struct BadKeys {
    /// A key that the store has read.
    good_key: Option<Bytes>,
    /// Until then, further bad keys are likely.
    expected_until: u64,
}

const LONGEST_GOOD_KEY: usize = 1 << 10;

impl BadKeys {
    pub(super) fn on_success(&mut self, operation: &RemoteOperation) {
        if let Some(key) = operation.keys().first().filter(|key| key.len() <= LONGEST_GOOD_KEY) {
            self.good_key = Some(Bytes::copy_from(key));
        }
    }

    pub(super) fn expect_until(&mut self, time: u64) {
        self.expected_until = time;
    }

    pub(super) fn are_expected(&self, now: u64) -> bool {
        now < self.expected_until
    }

    /// Returns how many probes in a row must work before a change fails.
    pub(super) fn needed_probes(&self, now: u64) -> u32 {
        if self.are_expected(now) { 2 } else { 4 }
    }

    /// Returns the probe for an operation. A key is the better one: it takes the same path, and a count may be slow.
    pub(super) fn probe(&self, operation: &RemoteOperation) -> RemoteQuery {
        match &self.good_key {
            Some(key) if !operation.keys().contains(key) => RemoteQuery::Get([key.clone()].into()),
            Some(_) | None => RemoteQuery::Len,
        }
    }
}
