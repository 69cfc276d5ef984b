//! The changes of the collections in the history, as nodes reported them. Two checkers compare them
//! with the history.

use hamok::events::Event;
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::Index;

use super::steps::{events, stops};
use crate::collections::{Change, Kind, Report};
use crate::history::{History, HistoryEvent};
use crate::linearizability::{Effect, Effects};
use crate::observation::Step;
use crate::setup::SimTime;

/// Collects every change from the first node that applied it. Another checker compares the nodes.
#[derive(Debug, Default)]
pub(super) struct ReportedChanges {
    changes: Vec<(SimTime, hamok::events::Change)>,
    applied: Index,
}

/// A change to a collection in the history.
#[derive(Debug)]
pub(super) struct ReportedChange {
    /// The log position of the operation. For a remote map, its outcome has another position.
    pub(super) index: u64,
    pub(super) kind: Kind,
    pub(super) name: String,
    pub(super) change: Change<String>,
    /// The time when the first node applied it.
    pub(super) applied_at: SimTime,
}

impl ReportedChanges {
    /// Collects the changes of a step.
    pub(super) fn add(&mut self, step: &Step<'_>) {
        // A node that stops does not report all changes.
        if step.after.applied <= self.applied || stops(step) {
            return;
        }
        for event in events(step) {
            if let Event::Changed(change) = event
                && change.index() > self.applied
            {
                self.changes.push((step.moment.at, change.clone()));
            }
        }
        self.applied = step.after.applied;
    }

    /// Returns the changes of the collections in the history, in log order.
    ///
    /// # Errors
    /// If a change does not belong to the kind of collection that clients use under its name.
    pub(super) fn in_history(&self, history: &History) -> Result<Vec<ReportedChange>, String> {
        let used = used_names(history);
        let mut changes = Vec::new();
        for (applied_at, reported) in &self.changes {
            let name = reported.collection();
            let Some(kinds) = used.get(name) else { continue };
            let read = |kind: &Kind| Some((*kind, kind.report(reported)?));
            let (kind, change) = match kinds.iter().find_map(read) {
                Some((kind, Report::Change(change))) => (kind, change),
                Some((_, Report::IsEmpty(_) | Report::Failed)) => continue,
                None => {
                    let kinds: Vec<String> = kinds.iter().map(ToString::to_string).collect();
                    return Err(format!("{reported} is not valid for a {}", kinds.join(" or ")));
                }
            };
            let index = reported.operation().unwrap_or(reported.index()).get();
            let (name, applied_at) = ((*name).to_owned(), *applied_at);
            changes.push(ReportedChange { index, kind, name, change, applied_at });
        }
        Ok(changes)
    }

    /// Returns the same changes by log position.
    ///
    /// # Errors
    /// If one log entry changed two collections.
    pub(super) fn effects<'a>(&self, changes: &'a [ReportedChange]) -> Result<Effects<'a>, String> {
        let mut effects = Effects { applied: self.applied.get(), ..Effects::default() };
        for ReportedChange { index, kind, name, change, applied_at } in changes {
            let (kind, applied_at) = (*kind, *applied_at);
            let empty = || Effect { kind, name, changes: Vec::new(), applied_at };
            let effect = effects.at.entry(*index).or_insert_with(empty);
            if (effect.kind, effect.name) != (kind, name) {
                let other = effect.name;
                return Err(format!(
                    "entry {index} changed two collections, {other:?} and {name:?}"
                ));
            }
            effect.changes.push(change.borrowed());
        }
        Ok(effects)
    }
}

/// Returns the kinds of the collections that clients use under each name.
fn used_names(history: &History) -> SortedMap<&str, SortedSet<Kind>> {
    let mut used: SortedMap<&str, SortedSet<Kind>> = SortedMap::new();
    for event in history.events() {
        if let HistoryEvent::Invoke { name, operation, .. } = event {
            used.entry(name).or_default().insert(operation.kind());
        }
    }
    used
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_that_changed_two_collections_is_reported() {
        let change = |index, name: &str| ReportedChange {
            index,
            kind: Kind::Map,
            name: name.to_owned(),
            change: Change::Clear,
            applied_at: SimTime::ZERO,
        };
        let reported = ReportedChanges::default();
        let twice = [change(1, "a"), change(1, "a"), change(2, "b")];
        let effects = reported.effects(&twice).expect("each entry changed one collection");
        assert_eq!(effects.at[&1].changes.len(), 2);
        let text = reported.effects(&[change(1, "a"), change(1, "b")]).expect_err("two");
        assert!(text.contains("entry 1 changed two collections"), "{text}");
    }
}
