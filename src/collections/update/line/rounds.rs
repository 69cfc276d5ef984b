//! A line works in rounds, with one batch each.
//!
//! A member begins with its local value, which the commit then confirms. So one update costs one commit, and no read.

use alloc::vec::Vec;

use super::io::{Ending, Facts, Guard, Input, Output, Settings, Span};
use super::stall::Stall;
use super::turns::Turns;
use crate::interface::UpdateStall;

/// The decisions for the updates of one key in one process.
#[derive(Debug)]
pub struct Line {
    is_client: bool,
    phase: Phase,
    turns: Turns,
    /// It shrinks when the group rejects a batch, and doubles when one holds.
    most_updates: u64,
    /// Whether the first update is too large for a commit with a guard.
    is_unguarded: bool,
    stall: Option<Stall>,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    /// It has no update, awaits its turn, or pauses.
    Waiting,
    /// With the batch that the read may confirm.
    Reading(Option<Span>),
    Running {
        since: u64,
        /// If the functions begin with the state of a read: the last update that had begun before that read.
        read_through: Option<u64>,
    },
    Committing {
        since: u64,
        batch: Span,
        guard: Guard,
    },
}

/// No further function of a batch begins after this time. So a backlog takes several turns, and fits into each.
pub const BATCH_TIME: u64 = 250;

impl Line {
    /// Returns a line that has had no conflict.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            is_client: settings.is_client,
            phase: Phase::Waiting,
            turns: Turns::new(settings),
            most_updates: MAX_BATCH,
            is_unguarded: false,
            stall: None,
        }
    }

    /// Handles an input. If the outputs end updates, the driver must then step again with [`Input::Look`].
    ///
    /// After a step in which no update waits, the line holds nothing, and can be dropped.
    ///
    /// # Panics
    /// If the input answers an output that the line has not made, or has cancelled.
    pub fn step(&mut self, facts: &Facts, input: Input, outputs: &mut Vec<Output>) {
        let earlier = outputs.len();
        self.handle(facts, input, outputs);
        if outputs[earlier..].iter().any(|output| matches!(output, Output::End { .. })) {
            // The facts still include those updates.
            return;
        }

        self.find_stall(facts);
        if let Some(stall) = self.stall
            && stall.is_over(facts)
            && self.may_give_up(facts, input)
        {
            let cause = self.turns.loss().unwrap_or(UpdateStall::HoldsUpCalls);
            self.cancel(outputs);
            return self.end(stall.through, Ending::Stalled(cause), Guard::None, outputs);
        }

        if self.is_deserted(facts) {
            self.cancel(outputs);
            self.is_unguarded = false;
            self.turns.leave(outputs);
        }
        if facts.first.is_none() {
            return self.turns.on_served(Guard::None, outputs);
        }

        self.turns.advance(facts, matches!(self.phase, Phase::Running { .. }), outputs);
        if matches!(self.phase, Phase::Waiting) && self.turns.may_begin(facts, outputs) {
            if self.is_client {
                self.read(None, outputs);
            } else {
                self.run(facts, None, outputs);
            }
        }

        let counts =
            !matches!(self.phase, Phase::Committing { .. }) && !self.turns.awaits_turn(facts);
        if let Some(stall) = &mut self.stall {
            stall.count(facts.now, counts);
        }
    }

    /// Returns the time of the next step, at the latest. `facts` are those of the last step.
    #[must_use]
    pub fn timer(&self, facts: &Facts) -> Option<u64> {
        let of_turns = self.turns.timer(matches!(self.phase, Phase::Waiting));
        let stall = self.stall.filter(|_| self.may_give_up(facts, Input::Look));
        let of_stall = stall.and_then(|stall| stall.timer(facts.timeout));
        of_turns.into_iter().chain(of_stall).min()
    }

    /// Begins a stall, or ends one that no waiting update has any longer.
    fn find_stall(&mut self, facts: &Facts) {
        let last = if self.turns.loss().is_some() { facts.last } else { facts.last_awaited };
        let earlier = self.stall.filter(|stall| facts.first <= Some(stall.through));
        self.stall = last.map(|last| earlier.unwrap_or(Stall::new(last)));
    }

    fn may_give_up(&self, facts: &Facts, input: Input) -> bool {
        match self.phase {
            Phase::Committing { .. } => false,
            Phase::Waiting => !self.turns.awaits_turn(facts),
            // An attempt may still win, so only a waiting call interrupts it. Another input may have begun it in this step, and
            // the driver may answer that before it sees a cancellation.
            Phase::Reading(_) | Phase::Running { .. } => {
                facts.last_awaited.is_some() && input == Input::Look
            }
        }
    }

    fn cancel(&mut self, outputs: &mut Vec<Output>) {
        if !matches!(self.phase, Phase::Waiting) {
            outputs.push(Output::Cancel);
        }
        self.phase = Phase::Waiting;
    }

    /// Returns whether no caller waits for the current round.
    fn is_deserted(&self, facts: &Facts) -> bool {
        match (facts.first, self.phase) {
            (None, _) => true,
            (Some(first), Phase::Committing { batch, .. }) => first > batch.last,
            (Some(_), Phase::Waiting | Phase::Reading(_) | Phase::Running { .. }) => false,
        }
    }

    fn handle(&mut self, facts: &Facts, input: Input, outputs: &mut Vec<Output>) {
        match (input, self.phase) {
            (Input::Look, _) => {}
            (Input::Kept(place), _) => self.turns.on_kept(facts, place),
            (Input::Lapsed(place), _) => self.turns.on_lapsed(place, outputs),
            (Input::LockAnswered(place), _) => self.turns.on_lock_answered(facts, place),
            (Input::Read { is_base: true, .. }, Phase::Reading(Some(batch))) => {
                self.end(batch.last, Ending::Read, Guard::None, outputs);
            }
            // Updates that change nothing end with this read, even if the value never stops changing.
            (Input::Read { through, .. }, Phase::Reading(_)) => {
                self.phase = Phase::Waiting;
                if facts.first.is_some_and(|first| first <= through) {
                    self.run(facts, Some(through), outputs);
                }
            }
            (Input::ReadFailed { through }, Phase::Reading(_)) => {
                self.end(through, Ending::Failed, Guard::None, outputs);
            }
            (Input::RanInVain, Phase::Running { .. }) => self.phase = Phase::Waiting,
            (Input::Ran { batch, writes }, Phase::Running { since, read_through }) => {
                self.turns.on_run(facts.now - since);
                if writes {
                    self.commit(facts, batch, outputs);
                } else {
                    self.confirm(batch, read_through, outputs);
                }
            }
            (verdict, Phase::Committing { since, batch, guard }) => {
                self.phase = Phase::Waiting;
                self.turns.on_commit(facts.now - since);
                self.on_verdict(facts, verdict, batch, guard, outputs);
            }
            (input, phase) => unreachable!("{input:?} is no answer in {phase:?}"),
        }
    }

    fn on_verdict(
        &mut self,
        facts: &Facts,
        verdict: Input,
        batch: Span,
        guard: Guard,
        outputs: &mut Vec<Output>,
    ) {
        match verdict {
            Input::Committed => {
                self.grow();
                self.end(batch.last, Ending::Committed, guard, outputs);
            }
            Input::Conflict => self.turns.on_conflict(facts, false, outputs),
            Input::Yielded => self.turns.on_conflict(facts, true, outputs),
            Input::Shorten(updates) => self.most_updates = updates,
            // An update that has the largest permitted size must not fail because of what the turns add.
            Input::Rejected { is_too_large: true } if guard != Guard::None => {
                self.is_unguarded = true;
                self.most_updates = 1;
            }
            Input::Rejected { .. } => {
                self.most_updates = batch.count.div_ceil(2);
                self.end(batch.first, Ending::Failed, Guard::None, outputs);
            }
            Input::Failed => self.end(batch.last, Ending::Failed, Guard::None, outputs),
            Input::Look
            | Input::Read { .. }
            | Input::ReadFailed { .. }
            | Input::Ran { .. }
            | Input::RanInVain
            | Input::Kept(_)
            | Input::Lapsed(_)
            | Input::LockAnswered(_) => unreachable!("{verdict:?} is no answer to a commit"),
        }
    }

    fn read(&mut self, confirmed: Option<Span>, outputs: &mut Vec<Output>) {
        self.phase = Phase::Reading(confirmed);
        outputs.push(Output::Read { is_in_turn: self.turns.has_place() });
    }

    fn run(&mut self, facts: &Facts, read_through: Option<u64>, outputs: &mut Vec<Output>) {
        self.phase = Phase::Running { since: facts.now, read_through };
        outputs.push(Output::Run {
            most_updates: self.most_updates,
            is_from_read: read_through.is_some(),
        });
    }

    fn commit(&mut self, facts: &Facts, batch: Span, outputs: &mut Vec<Output>) {
        let guard = if self.is_unguarded { Guard::None } else { self.turns.guard(facts) };
        self.phase = Phase::Committing { since: facts.now, batch, guard };
        outputs.push(Output::Commit(guard));
    }

    /// Ends updates that change nothing. The result of each holds if a read after its beginning returns the base of the batch.
    fn confirm(&mut self, batch: Span, read_through: Option<u64>, outputs: &mut Vec<Output>) {
        self.grow();

        let confirmed = read_through.unwrap_or(0).min(batch.last);
        if confirmed >= batch.first {
            self.end(confirmed, Ending::Read, Guard::None, outputs);
        }
        if confirmed < batch.last {
            self.read(Some(batch), outputs);
        }
    }

    /// `executed` is the guard of a commit that has taken effect.
    fn end(&mut self, through: u64, ending: Ending, executed: Guard, outputs: &mut Vec<Output>) {
        self.phase = Phase::Waiting;
        self.is_unguarded = false;
        self.stall = None;
        self.turns.on_served(executed, outputs);
        outputs.push(Output::End { through, ending });
    }

    fn grow(&mut self) {
        self.most_updates = MAX_BATCH.min(2 * self.most_updates);
    }
}

const MAX_BATCH: u64 = 1024;
