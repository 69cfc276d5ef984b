//! Checks that all nodes apply the same entries in order and once per process run, with the same
//! states, results and events. A snapshot replaces the entries that it covers (Raft §5.4.3, §7).

use std::fmt::Display;

use hamok::NodeId;
use hamok::embedding::Stored;
use hamok::events::{Diagnostic, Event};
use hamok::internal::SortedMap;
use hamok::operating::{EntryId, Index, Status};

use super::by_index::ByIndex;
use super::closed::{Closed, ClosedCollections};
use super::rule::Rule;
use super::steps::events;
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Remembers the effects of each entry on the first node that applied it. Needs verbose events.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct StateMachineSafety {
    applied: ByIndex<Applied>,
    /// The last entry that each node has applied since its start.
    positions: SortedMap<NodeId, Index>,
    closed: ClosedCollections,
}

/// The effects of an entry.
#[derive(Clone, Debug, Hash)]
struct Applied {
    first: NodeId,
    entry: EntryId,
    digest: u64,
    outcome: u64,
    /// Changes, expired sessions and unreadable commands. `None` if the node has stopped.
    events: Option<Vec<Event>>,
    /// The collections whose changes may be missing in `events`.
    closed: Closed,
}

impl StateMachineSafety {
    fn apply(&mut self, applied: Applied, events: Option<&[&Event]>) -> Result<(), String> {
        let node = applied.first;
        let done = self.positions.entry(node).or_default();
        let index = applied.entry.index;
        if index != done.next() {
            return Err(format!("applied {index} after {done}"));
        }
        *done = index;
        match self.applied.get_mut(index) {
            Some(first) => first.compare(&applied, events),
            None => {
                self.applied.push(Applied { events: events.map(copies), ..applied });
                Ok(())
            }
        }
    }

    /// A snapshot replaces the entries that it covers.
    fn load(&mut self, node: NodeId, last: EntryId) -> Result<(), String> {
        let done = self.positions.entry(node).or_default();
        let known = self.applied.get(last.index);
        if last.index < *done {
            return Err(format!("loaded a snapshot up to {last} after {done}"));
        } else if known.is_none_or(|known| known.entry != last) {
            return Err(format!("loaded a snapshot up to {last}, which no node has applied"));
        }
        *done = last.index;
        Ok(())
    }

    /// Compares the reported state with the applied entries.
    fn compare_state(&self, node: NodeId, status: &Status) -> Result<(), String> {
        let done = self.positions.get(&node).copied().unwrap_or_default();
        if status.applied != done {
            return Err(format!("reports {} as applied, but applied {done}", status.applied));
        }
        match self.applied.get(done) {
            Some(applied) => applied.compare_state(node, status.digest),
            None if done == Index::ZERO => Ok(()),
            None => unreachable!("each entry that a node has applied is recorded"),
        }
    }
}

impl Applied {
    /// Compares the effects of the same entry on another node. That may be the first with events.
    fn compare(&mut self, other: &Self, events: Option<&[&Event]>) -> Result<(), String> {
        let node = other.first;
        if self.entry != other.entry {
            return Err(self.difference(node, "the entries are", [self.entry, other.entry]));
        }
        if self.outcome != other.outcome {
            return Err(self.difference(node, "the results are", [self.outcome, other.outcome]));
        }
        let digest = other.digest;
        if let (Some(first), Some(then)) = (&self.events, events) {
            self.compare_events(first, other, then)?;
        } else if self.events.is_none() {
            self.events = events.map(copies);
            self.closed = other.closed.clone();
        }
        self.compare_state(node, digest)
    }

    fn compare_events(
        &self,
        events: &[Event],
        other: &Self,
        others: &[&Event],
    ) -> Result<(), String> {
        let shown = |event: Option<&Event>| event.map_or("none".to_owned(), Event::to_string);
        let is_open = |event: &&Event| !self.closed.hides(event) && !other.closed.hides(event);
        let mut events = events.iter().filter(is_open);
        let mut others = others.iter().copied().filter(is_open);

        loop {
            match [events.next(), others.next()] {
                [None, None] => return Ok(()),
                [first, then] if first == then => {}
                both => return Err(self.difference(other.first, "events are", both.map(shown))),
            }
        }
    }

    fn compare_state(&self, node: NodeId, digest: u64) -> Result<(), String> {
        if self.digest == digest {
            return Ok(());
        }
        Err(self.difference(node, "the states are", [self.digest, digest]))
    }

    fn difference(&self, node: NodeId, what: &str, [first, then]: [impl Display; 2]) -> String {
        format!("after {}, {what} {first} on {} and {then} on {node}", self.entry, self.first)
    }
}

impl Rule for StateMachineSafety {
    const INVARIANT: Invariant =
        Invariant::new("SM", "all nodes apply the same entries with the same results");
    const SUBJECTS: &[Subject] = &[Subject::COLLECTIONS, Subject::UNUSUAL];
    const IS_PER_GROUP: bool = true;

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let closed = self.closed.update(step);
        let is_complete = !closed.is_stopped();
        let mut effects = Vec::new();
        for event in events(step) {
            if let Event::Diagnostic(Diagnostic::Applied { entry, digest, outcome }) = *event {
                let applied = Applied {
                    first: step.node,
                    entry,
                    digest,
                    outcome,
                    events: None,
                    closed: closed.clone(),
                };
                self.apply(applied, is_complete.then_some(&effects))?;
                effects.clear();
            } else if let Event::SnapshotLoaded { last } = *event {
                self.load(step.node, last)?;
            } else if is_effect(event) {
                effects.push(event);
            }
        }
        let (before, after) = (step.before, step.after);
        if (before.applied, before.digest) == (after.applied, after.digest) {
            return Ok(());
        }
        self.compare_state(step.node, after)
    }

    fn on_recovered(&mut self, first: NodeId, stored: &Stored) {
        let origin = stored.snapshot().expect("a recovered group begins with one");
        // No node applies this entry, so only its state is compared.
        let entry = origin.last();
        let applied = Applied {
            first,
            entry,
            digest: origin.digest(),
            outcome: 0,
            events: None,
            closed: Closed::default(),
        };
        self.applied = ByIndex::starting_at(entry.index, applied);
    }

    fn on_start(&mut self, _: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        self.positions.remove(&node);
        self.closed.on_start(node);
        Ok(())
    }
}

fn copies(events: &[&Event]) -> Vec<Event> {
    events.iter().copied().cloned().collect()
}

fn is_effect(event: &Event) -> bool {
    matches!(
        event,
        Event::Changed(_)
            | Event::Diagnostic(Diagnostic::SessionExpired { .. })
            | Event::CommandUnreadable { .. }
            | Event::VersionUnsupported { .. }
    )
}

#[cfg(test)]
mod tests {
    use hamok::embedding::Output;

    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_reports};

    /// Returns a correct recording in which `change` replaces one event, on a node that is not the
    /// first to apply the entry.
    fn changed(change: impl Fn(&Event) -> Option<Vec<Event>>) -> Recording {
        let mut applied = Index::ZERO;
        Recording::correct().with_change(|step| {
            let second = step.after.applied <= applied;
            applied = applied.max(step.after.applied);
            second && replace(step, &change)
        })
    }

    fn replace(step: &mut RecordedStep, change: impl Fn(&Event) -> Option<Vec<Event>>) -> bool {
        let replacement =
            step.outputs.iter().enumerate().find_map(|(place, output)| match output {
                Output::Event(event) => Some((place, change(event)?)),
                Output::Persist(_) | Output::Send(_) | Output::Reply(_) | Output::Remote(_) => None,
            });
        let Some((place, events)) = replacement else { return false };
        step.outputs.splice(place..=place, events.into_iter().map(Output::Event));
        true
    }

    fn is_change(event: &Event) -> bool {
        matches!(event, Event::Changed(_))
    }

    #[test]
    fn a_different_state_or_result_is_reported() {
        let state = changed(|event| {
            let Event::Diagnostic(Diagnostic::Applied { entry, digest, outcome }) = *event else {
                return None;
            };
            Some(vec![Event::Diagnostic(Diagnostic::Applied {
                entry,
                digest: digest ^ 1,
                outcome,
            })])
        });
        assert_reports::<StateMachineSafety>(&state, "the states are");
        let result = changed(|event| {
            let Event::Diagnostic(Diagnostic::Applied { entry, digest, outcome }) = *event else {
                return None;
            };
            Some(vec![Event::Diagnostic(Diagnostic::Applied {
                entry,
                digest,
                outcome: outcome ^ 1,
            })])
        });
        assert_reports::<StateMachineSafety>(&result, "the results are");
    }

    #[test]
    fn a_missing_or_repeated_event_is_reported() {
        let missing = changed(|event| is_change(event).then(Vec::new));
        assert_reports::<StateMachineSafety>(&missing, "and none on");
        let again = changed(|event| is_change(event).then(|| vec![event.clone(), event.clone()]));
        assert_reports::<StateMachineSafety>(&again, "events are none on");
    }

    #[test]
    fn an_entry_applied_twice_is_reported() {
        let applied =
            |event: &Event| matches!(event, Event::Diagnostic(Diagnostic::Applied { .. }));
        let recording = changed(|event| applied(event).then(|| vec![event.clone(), event.clone()]));
        assert_reports::<StateMachineSafety>(&recording, "applied");
    }

    #[test]
    fn a_state_that_changes_without_an_entry_is_reported() {
        let mut recording = Recording::correct();
        let is_idle = |it: &RecordedStep| it.before.applied == it.after.applied;
        recording.find_step(|it| is_idle(it) && it.after.applied.get() > 3).after.digest ^= 1;
        assert_reports::<StateMachineSafety>(&recording, "the states are");
    }
}
