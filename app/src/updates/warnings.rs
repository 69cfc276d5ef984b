//! Counts the conflicts of a process, and reports the lines that keep losing them.

use std::time::Duration;

use hamok::internal::SortedMap;
use hamok::operating::{Problem, ProblemKind, Status};
use hamok::results::UpdateStall;

use crate::support::reports::Reports;

/// The name of a collection, and an encoded key.
pub(super) type Key = (String, Vec<u8>);

#[derive(Default)]
pub(crate) struct Warnings {
    pub(super) conflicts: u64,
    current: SortedMap<Key, Problem>,
    reports: Reports,
}

impl Warnings {
    /// Returns the line for the log, unless there have been too many.
    pub(super) fn add(&mut self, key: &Key, cause: UpdateStall, now: Duration) -> Option<String> {
        let (collection, _) = key;
        let text = format!("an update of {collection:?} keeps being repeated, since {cause}");
        let line = self.reports.admit(now).map(|omitted| format!("{text}{omitted}"));

        self.current.insert(key.clone(), Problem::new(ProblemKind::UpdateConflicts, text));
        line
    }

    pub(super) fn remove(&mut self, key: &Key) {
        self.current.remove(key);
    }

    /// Any other problem comes first, since it may be the cause.
    pub(crate) fn add_to(&self, status: &mut Status) {
        status.counters.update_conflicts = self.conflicts;
        if status.problem.is_none() {
            status.problem = self.current.values().next().cloned();
        }
    }
}
