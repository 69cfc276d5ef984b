//! What the group has changed, as the first node has applied it.

use std::time::Duration;

use hamok::{Change, Entry, Identity, Index, Stored};

/// In the order of the log.
#[derive(Default)]
pub(crate) struct Commits(pub(super) Vec<Commit>);

/// A log entry that has changed a collection.
pub(super) struct Commit {
    pub(super) index: Index,
    pub(super) at: Duration,
    /// The entry with the call. For a remote map, it is an earlier one.
    pub(super) entry: Option<Entry>,
    pub(super) changes: Vec<Change>,
    reporter: Identity,
}

impl Commits {
    /// Adds a change that a node reports, unless another node has reported it.
    pub(crate) fn add(&mut self, at: Duration, reporter: Identity, change: &Change, log: &Stored) {
        let index = change.index();
        // The leases of clients have a reserved name.
        if change.collection().starts_with('\0') {
            return;
        }

        if self.0.last().is_none_or(|last| last.index < index) {
            let entry = log.entry(change.operation().unwrap_or(index)).cloned();
            self.0.push(Commit { index, at, entry, changes: Vec::new(), reporter });
        }
        if let Some(last) = self.0.last_mut()
            && last.index == index
            && last.reporter == reporter
        {
            last.changes.push(change.clone());
        }
    }
}
