//! Compares how each change of a remote map has ended with what its store has done.
//!
//! - A change that has failed never takes effect.
//! - In a store with a row, no change takes effect after its end, even if it was given up.
//! - An unknown result has a cause.
//! - Each member reports a gap for an unknown result, and for an adoption.

use hamok::NodeId;
use hamok::embedding::{Input, Output};
use hamok::events::{Diagnostic, Event};
use hamok::internal::{Entry, SortedMap};
use hamok::operating::{Index, Term};
use hamok::stores::{RemoteAnswer, RemoteCall, RemoteCallId, RemoteOutcome, RemoteResult};

use super::closed::ClosedCollections;
use super::remote_log::{RemoteCommand, RemoteEntry};
use super::rule::Rule;
use super::steps::events;
use crate::collections::fence_of;
use crate::observation::{Cluster, Invariant, Step, Subject, newly_committed};

#[derive(Debug, Default)]
pub(super) struct RemoteOutcomes {
    /// The last entry that was read.
    committed: Index,
    changes: SortedMap<Index, Change>,
    /// The first change of each call without a result.
    calls: SortedMap<(NodeId, RemoteCallId), Index>,
    /// The last `give_up` of each map.
    give_ups: SortedMap<String, Index>,
    /// The entries for which streams need a gap, and their maps.
    gaps: SortedMap<Index, String>,
    closed: ClosedCollections,
}

#[derive(Debug, Default)]
struct Change {
    /// The term of its entry.
    term: Term,
    has_events: bool,
    is_adoption: bool,
    /// The entry from which on the members have a problem for it.
    stalled_at: Option<Index>,
    /// Its calls, except those whose result has shown that they have written nothing.
    attempts: u64,
    is_plain: bool,
    /// Whether the store has reported that it does not know the result.
    is_uncertain: bool,
    has_run: bool,
    end: Option<End>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum End {
    Done,
    Failed,
    Unknown,
}

impl Rule for RemoteOutcomes {
    const INVARIANT: Invariant = Invariant::new(
        "RM",
        "a failed change has no effect, and an unknown result has a cause and leaves a gap",
    );
    const SUBJECTS: &[Subject] = &[Subject::EVERYTHING];
    const IS_PER_GROUP: bool = true;

    fn on_start(&mut self, _: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        self.closed.on_start(node);
        self.calls.retain(|(caller, _), _| *caller != node);
        Ok(())
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.count_attempts(step);
        for entry in newly_committed(cluster, step, self.committed.get()) {
            self.committed = entry.id().index;
            self.read(entry)?;
        }
        self.check_gaps(step)
    }

    fn on_call(&mut self, call: &RemoteCall, result: &RemoteResult) -> Result<(), String> {
        let (Some(fence), RemoteResult::Completed(outcome) | RemoteResult::PlainCompleted(outcome)) =
            (fence_of(call), result)
        else {
            return Ok(());
        };

        let outcomes = outcome.to_batch().unwrap_or_else(|| vec![(fence.index, outcome.clone())]);
        for (index, outcome) in outcomes {
            let change = self.changes.entry(index).or_default();
            change.is_plain = matches!(result, RemoteResult::PlainCompleted(_));
            change.on_outcome(&outcome).map_err(|text| format!("change {index} {text}: {call}"))?;
        }
        Ok(())
    }
}

impl RemoteOutcomes {
    fn count_attempts(&mut self, step: &Step<'_>) {
        for input in step.inputs {
            if let Input::Remote(call, result) = input
                && let Some(index) = self.calls.remove(&(step.node, *call))
                && matches!(result, RemoteResult::Unreadable(_))
            {
                self.changes.entry(index).or_default().attempts -= 1;
            }
        }
        for output in step.outputs {
            if let Output::Remote(call) = output
                && let Some(fence) = fence_of(call)
            {
                self.calls.insert((step.node, call.id()), fence.index);
                self.changes.entry(fence.index).or_default().attempts += 1;
            }
        }
    }

    fn read(&mut self, entry: &Entry) -> Result<(), String> {
        let id = entry.id();
        match RemoteEntry::of(entry) {
            Some(RemoteEntry::Call { map, command: RemoteCommand::GiveUp }) => {
                self.give_ups.insert(map.to_owned(), id.index);
            }
            Some(RemoteEntry::Call { command, .. }) => {
                let change = self.changes.entry(id.index).or_default();
                change.term = id.term;
                change.has_events = matches!(command, RemoteCommand::Run { events: true, .. });
                change.is_adoption = matches!(command, RemoteCommand::Adopt);
            }
            Some(RemoteEntry::Stall { operation }) => {
                self.changes.entry(operation).or_default().stalled_at.get_or_insert(id.index);
            }
            Some(RemoteEntry::Completion { map, operation, outcome }) => {
                let change = self.changes.entry(operation).or_default();
                if change.end.is_some() {
                    return Ok(());
                }

                let ended = change.on_end(&outcome, id.term, self.give_ups.get(map).copied());
                ended.map_err(|text| format!("change {operation} of {map:?} {text}"))?;
                if change.needs_gap() {
                    self.gaps.insert(id.index, map.to_owned());
                }
            }
            None => {}
        }
        Ok(())
    }

    fn check_gaps(&mut self, step: &Step<'_>) -> Result<(), String> {
        let closed = self.closed.update(step);
        for event in events(step) {
            let Event::Diagnostic(Diagnostic::Applied { entry, .. }) = event else { continue };
            let Some(map) = self.gaps.get(&entry.index) else { continue };

            let gap = Event::Unreported { index: entry.index, collection: map.clone() };
            if !closed.contains(map) && !events(step).any(|event| *event == gap) {
                return Err(format!("it reports no gap in {map:?} at {entry}"));
            }
        }
        Ok(())
    }
}

impl Change {
    /// The store has an outcome, which may be that of an earlier call.
    fn on_outcome(&mut self, outcome: &RemoteOutcome) -> Result<(), &'static str> {
        match outcome {
            RemoteOutcome::Failed(_) | RemoteOutcome::Done(RemoteAnswer::Nothing) => {}
            RemoteOutcome::Done(RemoteAnswer::Uncertain(_)) => self.is_uncertain = true,
            RemoteOutcome::Done(_) if self.end == Some(End::Failed) => {
                return Err("takes effect after it has failed");
            }
            RemoteOutcome::Done(_) if self.end.is_some() && !self.has_run && !self.is_plain => {
                return Err("takes effect after its end");
            }
            RemoteOutcome::Done(_) => self.has_run = true,
        }
        Ok(())
    }

    /// The leader of `term` has committed the outcome.
    fn on_end(
        &mut self,
        outcome: &RemoteOutcome,
        term: Term,
        last_give_up: Option<Index>,
    ) -> Result<(), &'static str> {
        let is_given_up = self.stalled_at.is_some() && last_give_up > self.stalled_at;
        let is_abandoned = self.is_plain && (self.attempts > 1 || term != self.term);
        let is_doubtful = is_given_up || is_abandoned || self.is_uncertain;

        self.end = Some(match outcome {
            RemoteOutcome::Failed(_) if self.has_run => return Err("fails, but has taken effect"),
            RemoteOutcome::Failed(_) => End::Failed,
            RemoteOutcome::Done(
                RemoteAnswer::TooLarge { bytes: 0 } | RemoteAnswer::Uncertain(_),
            ) if !is_doubtful => {
                return Err("has an unknown result without a cause");
            }
            RemoteOutcome::Done(RemoteAnswer::TooLarge { .. } | RemoteAnswer::Uncertain(_)) => {
                End::Unknown
            }
            RemoteOutcome::Done(_) => End::Done,
        });
        Ok(())
    }

    fn needs_gap(&self) -> bool {
        match self.end {
            Some(End::Done) => self.is_adoption,
            Some(End::Unknown) => self.has_events,
            Some(End::Failed) | None => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use hamok::stores::StoreError;

    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    const DONE: RemoteOutcome = RemoteOutcome::Done(RemoteAnswer::Count(1));
    const UNKNOWN: RemoteOutcome = RemoteOutcome::Done(RemoteAnswer::TooLarge { bytes: 0 });

    fn plain(attempts: u64) -> Change {
        Change { is_plain: true, attempts, ..Change::default() }
    }

    fn stalled() -> Change {
        Change { stalled_at: Some(Index::new(5)), attempts: 9, ..Change::default() }
    }

    #[test]
    fn a_failed_change_takes_no_effect_before_or_after_its_end() {
        let failed = RemoteOutcome::Failed(StoreError::new("full"));
        let mut early = plain(2);
        assert_eq!(early.on_outcome(&DONE), Ok(()));
        assert!(early.on_end(&failed, Term::ZERO, None).is_err());

        let mut late = plain(2);
        assert_eq!(late.on_end(&failed, Term::ZERO, None), Ok(()));
        assert!(late.on_outcome(&DONE).is_err());
    }

    #[test]
    fn only_a_plain_store_may_execute_a_change_that_was_given_up() {
        for is_plain in [false, true] {
            let mut change = Change { is_plain, ..stalled() };
            assert_eq!(change.on_end(&UNKNOWN, Term::ZERO, Some(Index::new(6))), Ok(()));
            assert_eq!(change.on_outcome(&DONE).is_ok(), is_plain);
        }
    }

    #[test]
    fn an_unknown_result_needs_a_cause() {
        for (mut change, term, give_up, is_explained) in [
            (plain(1), 0, None, false),
            (plain(1), 0, Some(6), false),
            (plain(1), 1, None, true),
            (plain(2), 0, None, true),
            (stalled(), 1, Some(4), false),
            (stalled(), 0, Some(6), true),
        ] {
            let result = change.on_end(&UNKNOWN, Term::new(term), give_up.map(Index::new));
            assert_eq!(result.is_ok(), is_explained, "{change:?}");
        }
    }

    #[test]
    fn each_member_reports_a_gap_after_a_give_up_and_after_an_adoption() {
        assert_eq!(Recording::of_stall().replay(&mut RemoteOutcomes::default()), Ok(()));

        for missing in 1..=4 {
            let mut seen = 0;
            let recording = Recording::of_stall().with_change(|step| {
                step.outputs.retain(|output| {
                    let is_gap = matches!(output, Output::Event(Event::Unreported { .. }));
                    seen += u32::from(is_gap);
                    !is_gap || seen != missing
                });
                seen >= missing
            });
            assert_reports::<RemoteOutcomes>(&recording, "no gap");
        }
    }
}
