//! Applies the committed log to the model, and compares each entry with the events of a node.

use hamok::Lease;
use hamok::embedding::{Sequence, SessionId};
use hamok::events::{LeaseEvent, MapEvent};
use hamok::internal::{EntryContent, SortedMap, SortedSet};
use hamok::operating::Index;

use super::mistake::{EXPIRY, JOBS_CORRECT, LEASES_LAST, LOCK_ORDERED, Mistake, PREDICTED};
use super::state::{Answer, Changed, Effect, State};
use super::timing::Timing;
use super::views::same;
use crate::coverage::{Mark, Use};
use crate::observation::Invariant;
use crate::workload::context::Context;
use crate::workload::instant::Instant;
use crate::world::AppliedEntry;

#[derive(Default)]
pub(super) struct Follower {
    pub(super) state: State,
    pub(super) timing: Timing,
    pub(super) calls: SortedMap<(SessionId, Sequence), SentCall>,
    pub(super) expired: SortedSet<SessionId>,
    answered_below: SortedMap<SessionId, Sequence>,
    /// All leases, in order.
    pub(super) leases: Vec<Lease>,
}

pub(super) struct SentCall {
    pub(super) effect: Effect,
    pub(super) sent: Instant,
    /// The last entry that was applied by then.
    pub(super) after: Index,
    pub(super) uses: Vec<Use>,
    /// A node has answered that it will never be executed.
    pub(super) is_excluded: bool,
    /// The result of a command, or those of a read from each of these indexes on.
    pub(super) answers: Vec<(Index, Answer)>,
}

impl Follower {
    /// Returns whether the entry may have changed the collections of the model.
    pub(super) fn apply(
        &mut self,
        context: &mut Context<'_>,
        AppliedEntry { entry, changes, expired, full }: AppliedEntry,
    ) -> Result<bool, Mistake> {
        self.expired.extend(expired);
        let state = &mut self.state;
        (state.now.index, state.now.has_armed) = (entry.id().index, false);
        state.reported = changes.iter().filter_map(Changed::decode).collect();
        if let Some(configuration) = entry.configuration() {
            state.members = configuration.peers().collect();
        }
        if entry.restarts_clock() {
            self.timing.on_restart(state.now.index);
        }
        let mut call = None;
        match entry.content() {
            Some(EntryContent::Time(ticks)) => {
                state.pass_time(ticks.get());
                self.timing.on_time(context, state)?;
            }
            Some(EntryContent::End { processes, leases }) => {
                for lease in leases.iter().filter(|lease| state.is_open(**lease)) {
                    self.timing.on_lease(context, *lease, None)?;
                }
                state.end_owners(&processes, &leases);
                call = Some(Vec::new());
            }
            Some(EntryContent::Call { session, sequence, answered_below }) => {
                call = self.execute(context, (session, sequence), answered_below)?;
            }
            Some(_) | None => {}
        }
        let state = &mut self.state;
        let has_changed = call.is_some() || !state.expected.is_empty();
        (state.full, state.has_resized) = (full, false);
        if full.is_some_and(|it| it.refused) {
            state.last_refusal = state.now.index;
            context.reached(Mark::RefusedByFullState);
        }
        for event in &state.expected {
            if let Changed::Map(_, MapEvent::Expired { .. }) = event {
                context.reached(Mark::EntryExpired);
            } else if let Changed::Lease(LeaseEvent::Ended { .. }) = event {
                context.reached(Mark::LeaseEnded);
            }
        }
        let invariant = first_difference(state).map_or(PREDICTED, Changed::invariant);
        same("the events", state.reported.drain(..), state.expected.drain(..)).map_err(|text| {
            Mistake(invariant, format!("{text}; entry {entry} {:?}", call.unwrap_or_default()))
        })?;
        Ok(has_changed)
    }

    /// Executes a call of the tasks, unless it is a duplicate or outdated. Returns the names of its methods.
    fn execute(
        &mut self,
        context: &mut Context<'_>,
        (session, sequence): (SessionId, Sequence),
        answered_below: Sequence,
    ) -> Result<Option<Vec<&'static str>>, Mistake> {
        let is_valid = sequence >= answered_below && !self.expired.contains(&session);
        let Some(call) = self.calls.get_mut(&(session, sequence)).filter(|_| is_valid) else {
            return Ok(None);
        };
        let below = self.answered_below.entry(session).or_insert(answered_below);
        *below = answered_below.max(*below);
        if sequence < *below || !call.answers.is_empty() {
            return Ok(None);
        }
        let (state, methods) = (&mut self.state, call.methods());
        if call.is_excluded {
            let text = format!("executed despite its reply: {methods:?} at {}", state.now.index);
            return Err(text.into());
        }
        call.answers.push((state.now.index, state.execute_within_limit(&call.effect)));
        context.used(&call.uses, PREDICTED);
        if state.now.has_armed {
            self.timing.on_armed(context, (call.sent, call.after), state.now.time)?;
        }
        if let [Changed::Lease(LeaseEvent::Opened { lease, value })] = state.expected[..] {
            self.leases.push(lease);
            self.timing.on_opened(context, lease, value, call.sent);
        }
        Ok(Some(methods))
    }
}

impl SentCall {
    pub(super) fn methods(&self) -> Vec<&'static str> {
        self.uses.iter().map(|(_, method)| *method).filter(|it| *it != "with_timeout").collect()
    }
}

impl Changed {
    fn invariant(&self) -> Invariant {
        match self {
            Self::Map(_, MapEvent::Expired { .. }) => EXPIRY,
            Self::Lock(_) => LOCK_ORDERED,
            Self::Lease(_) => LEASES_LAST,
            Self::Jobs(_) => JOBS_CORRECT,
            Self::Map(..) | Self::Queue(_) | Self::Schedule(_) => PREDICTED,
        }
    }
}

/// Returns the first event in which the model and the node differ.
fn first_difference(State { expected, reported, .. }: &State) -> Option<&Changed> {
    let equal = expected.iter().zip(reported).take_while(|(ours, theirs)| ours == theirs).count();
    expected.get(equal).or(reported.get(equal))
}
