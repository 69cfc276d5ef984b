//! Distinguishes a key that the store cannot read from an outage of the store.
//!
//! If the keys of a change are [unreadable](crate::stores::RemoteResult::Unreadable), the leader alternates between that change
//! and another read, the *probe*. If only the probes work, several times in a row, the change fails. It has written
//! nothing, so a wrong verdict loses no data.
//!
//! The first bad key gets the usual pauses, in which a short fault can pass. Further ones with the same kind of error
//! get none for a while. Otherwise one user could stop the map with a few bad keys per second.

use crate::commands::{RemoteOperation, RemoteQuery, StoreError};
use crate::types::Bytes;

/// What the leader has learned about the keys of one map.
#[derive(Debug, Default)]
pub(super) struct BadKeys {
    /// A key that the store has read.
    good_key: Option<Bytes>,
    /// Since the last success. It selects the next probe.
    failed_probes: usize,
    /// The error of the last bad key, and until when further ones are likely.
    expected: Option<(StoreError, u64)>,
    /// Whether the present change has such an error.
    is_expected: bool,
}

const LONGEST_GOOD_KEY: usize = 1 << 10;
/// How many of the later changes may supply the key of a probe.
const LATER_CHANGES: usize = 8;

impl BadKeys {
    pub(super) fn on_success(&mut self, operation: &RemoteOperation) {
        self.failed_probes = 0;
        if let Some(key) = operation.keys().first().filter(|key| key.len() <= LONGEST_GOOD_KEY) {
            self.good_key = Some(Bytes::copy_from(key));
        }
    }

    /// Returns how many probes in a row must work before the change with this error fails.
    pub(super) fn on_unreadable(&mut self, error: &StoreError, now: u64) -> u32 {
        let is_alike =
            |(last, until): &(StoreError, u64)| now < *until && kind(last) == kind(error);
        self.is_expected = self.expected.as_ref().is_some_and(is_alike);
        if self.is_expected { 3 } else { 5 }
    }

    pub(super) fn on_failed_probe(&mut self) {
        self.failed_probes = self.failed_probes.wrapping_add(1);
    }

    pub(super) fn expect(&mut self, error: StoreError, until: u64) {
        self.expected = Some((error, until));
    }

    pub(super) fn needs_pauses(&self) -> bool {
        !self.is_expected
    }

    /// Returns the probe for an operation. A key is the better one: it takes the same path, and a count may be slow.
    ///
    /// The probe may be bad itself, so every second one after a failure has the key of a `later` change.
    pub(super) fn probe(
        &self,
        operation: &RemoteOperation,
        later: impl Iterator<Item = RemoteOperation>,
    ) -> RemoteQuery {
        let mut of_later = None;
        if self.failed_probes % 2 == 1 {
            let change = later.take(1 + self.failed_probes / 2 % LATER_CHANGES).last();
            of_later = change.and_then(|change| change.keys().pop());
        }

        let keys = operation.keys();
        match of_later.iter().chain(&self.good_key).find(|key| !keys.contains(key)) {
            Some(key) => RemoteQuery::Get([key.clone()].into()),
            None => RemoteQuery::Len,
        }
    }
}

/// Returns the beginning of an error. The rest may quote the key.
fn kind(error: &StoreError) -> &[u8] {
    const BYTES: usize = 12;
    let text = error.as_str().as_bytes();
    text.get(..BYTES).unwrap_or(text)
}
