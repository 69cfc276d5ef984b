//! Counts the conflicts of a process, and reports the lines that keep losing them.

use std::time::Duration;

use hamok::internal::SortedMap;
use hamok::internal::update_parts::line::Cause;
use hamok::operating::{Problem, ProblemKind, Status};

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
    pub(super) fn add(&mut self, key: &Key, cause: Cause, now: Duration) -> Option<String> {
        let (collection, _) = key;
        let text = format!("an update of {collection:?} keeps being repeated, {}", explain(cause));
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

/// `js/src/updates/warnings.ts` has the same texts.
fn explain(cause: Cause) -> &'static str {
    match cause {
        Cause::OtherWrites => {
            "since other calls change its value even during its turn; make all writes of that value with `update` on trusted \
             processes, or move what changes often to another key or out of the record's struct"
        }
        Cause::Limited => {
            "since others change its value, and a limited client gets no turn; let the client make a request, and update the value on a server"
        }
        Cause::LostTurn => {
            "since it cannot commit within its turn of 3 s; make its function faster and its value smaller, and do not block the task \
             that awaits it; on a slow or unsteady connection, let a nearer process make the update"
        }
    }
}
