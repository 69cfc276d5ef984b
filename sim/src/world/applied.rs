//! The committed log with its events, for a model that follows it.

use std::collections::VecDeque;

use hamok::embedding::{Output, SessionId};
use hamok::events::{Change, Diagnostic, Event};
use hamok::internal::Entry;
use hamok::operating::Index;

use crate::observation::{Cluster, Step};

/// The entries that some node has applied, and that the model has not taken yet.
#[derive(Debug, Default)]
pub(crate) struct AppliedLog {
    last: Index,
    pub(crate) entries: VecDeque<AppliedEntry>,
}

/// An entry, with the events of the first node that has applied it.
#[derive(Debug)]
pub(crate) struct AppliedEntry {
    pub(crate) entry: Entry,
    pub(crate) changes: Vec<Change>,
    pub(crate) expired: Vec<SessionId>,
    pub(crate) full: Option<Full>,
}

/// The fields of an [`Diagnostic::StateFull`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Full {
    pub(crate) bytes: u64,
    pub(crate) limit: u64,
    pub(crate) refused: bool,
}

impl AppliedLog {
    pub(super) fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) {
        // A node that stops does not report all changes.
        let stops = |output: &Output| matches!(output, Output::Event(Event::Stopped));
        if step.after.applied <= self.last || step.outputs.iter().any(stops) {
            return;
        }
        let (mut changes, mut expired, mut full) = (Vec::new(), Vec::new(), None);
        for output in step.outputs {
            if let Output::Event(Event::Changed(change)) = output {
                changes.push(change.clone());
            } else if let Output::Event(Event::Diagnostic(Diagnostic::SessionExpired { session })) =
                output
            {
                expired.push(*session);
            } else if let &Output::Event(Event::Diagnostic(Diagnostic::StateFull {
                bytes,
                limit,
                refused,
            })) = output
            {
                full = Some(Full { bytes, limit, refused });
            } else if let Output::Event(Event::Diagnostic(Diagnostic::Applied {
                entry: id, ..
            })) = output
            {
                let (changes, expired, full) =
                    (changes.split_off(0), expired.split_off(0), full.take());
                let logs = cluster.nodes.values().map(|node| &node.issued).chain(step.replaced);
                let entry = logs.filter_map(|log| log.entry(id.index)).find(|it| it.id() == *id);
                if let Some(entry) = entry.filter(|_| id.index == self.last.next()) {
                    self.last = id.index;
                    self.entries.push_back(AppliedEntry {
                        entry: entry.clone(),
                        changes,
                        expired,
                        full,
                    });
                }
            }
        }
    }
}
