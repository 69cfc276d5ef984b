//! Handles the result of a call: accepts its outcomes, or chooses the next call.

use alloc::borrow::ToOwned;
use alloc::collections::VecDeque;
use alloc::string::ToString;
use alloc::vec::Vec;

use super::{ActiveOperation, Purpose, RemoteExecutor, Stage};
use crate::commands::{RemoteAnswer, RemoteOutcome, RemoteRefusal, RemoteResult, StoreError};
use crate::interface::{Diagnostic, Event, Output};
use crate::raft::Raft;
use crate::remote::completion::completion;
use crate::remote::plain::outcome_of_repetition;
use crate::replica::ReplicatedState;
use crate::types::{Index, Name, RemoteCallId};

/// When the next call of an operation is made.
enum Retry {
    AtOnce,
    AfterPause,
}

impl RemoteExecutor {
    /// Handles the result of a call.
    pub(crate) fn on_result(
        &mut self,
        call: RemoteCallId,
        result: RemoteResult,
        raft: &mut Raft,
        state: &ReplicatedState,
        now: u64,
    ) {
        let Some(operation) = self.in_flight.remove(&call).flatten() else {
            return self.ignore(call);
        };
        let Some(mut entry) = self.active.remove(&operation) else { return self.ignore(call) };

        let is_plain = matches!(result, RemoteResult::PlainCompleted(_));
        self.experience(&entry.map).is_plain |= is_plain;

        let is_doubtful = entry.may_have_run && is_plain;
        let retry = match result {
            _ if entry.purpose == Purpose::Probe => self.on_probed(&mut entry, &result),
            RemoteResult::Completed(mut outcome) | RemoteResult::PlainCompleted(mut outcome) => {
                if is_doubtful && let Some((_, first)) = self.front(state, &entry.map).next() {
                    outcome = outcome_of_repetition(&first, outcome);
                }

                let outcomes = self.accepted_outcomes(state, &entry.map, operation, outcome);
                if !outcomes.is_empty() {
                    self.waits.end(operation);
                    return self.on_outcomes(entry, outcomes, raft, state, now);
                }
                self.on_wrong_result(&mut entry, operation, call)
            }
            RemoteResult::Read { .. } | RemoteResult::PlainRead(_) => {
                self.on_wrong_result(&mut entry, operation, call)
            }
            RemoteResult::Refused(reason) => {
                self.on_refused(&entry.map, operation, reason, raft, state);
                entry.abandon_call();
                Retry::AfterPause
            }
            RemoteResult::Unanswered => self.on_unanswered(&mut entry),
            RemoteResult::Unavailable(error) => {
                self.waits.on_error(operation, &error);
                self.on_unanswered(&mut entry)
            }
            RemoteResult::Unreadable(error) => {
                self.waits.on_error(operation, &error);
                self.on_unreadable(&mut entry, &error, now)
            }
        };

        let at = match retry {
            Retry::AtOnce => now,
            Retry::AfterPause => entry.next_retry(now, self.limits.max_retry_delay),
        };
        entry.stage = Stage::ToCall { at, is_retry: true };
        self.active.insert(operation, entry);
        self.to_call.insert((at, operation));
    }

    fn on_outcomes(
        &mut self,
        mut entry: ActiveOperation,
        outcomes: Vec<(Index, RemoteOutcome)>,
        raft: &Raft,
        state: &ReplicatedState,
        now: u64,
    ) {
        let (last, _) = outcomes[outcomes.len() - 1];
        let (_, first) = &outcomes[0];
        let has_failed = first.is_unknown() || matches!(first, RemoteOutcome::Failed(_));

        let experience = self.experience(&entry.map);
        match entry.called_operations() {
            1 if has_failed => experience.batch_limit.on_failure(1),
            operations => experience.batch_limit.on_success(operations),
        }
        if !has_failed && let Some((_, queued)) = state.queue_of(&entry.map).next() {
            experience.bad_keys.on_success(&queued.operation);
        }

        let complete = |(index, outcome)| {
            completion(&entry.map, index, outcome, self.limits.entry_bytes, raft.version())
        };
        let commands: VecDeque<_> = outcomes.into_iter().map(complete).collect();
        entry.adapt_to(commands.len());
        entry.stage = Stage::Completed { commands, at: now };
        entry.retry_delay = self.limits.retry_delay;
        self.active.insert(last, entry);
        self.to_propose.insert((now, last));
    }

    fn on_wrong_result(
        &mut self,
        entry: &mut ActiveOperation,
        operation: Index,
        call: RemoteCallId,
    ) -> Retry {
        self.ignore(call);
        self.waits.on_error(operation, &StoreError::new(StoreError::WRONG_RESULT));
        entry.abandon_call();
        Retry::AfterPause
    }

    fn on_unanswered(&mut self, entry: &mut ActiveOperation) -> Retry {
        entry.abandon_call();
        self.shrink(entry)
    }

    /// Halves the call that has failed. Only a single operation needs a pause, since it cannot become smaller.
    fn shrink(&mut self, entry: &mut ActiveOperation) -> Retry {
        let operations = entry.called_operations();
        self.experience(&entry.map).batch_limit.on_failure(operations);
        entry.max_operations = (operations / 2).max(1);
        if operations > 1 { Retry::AtOnce } else { Retry::AfterPause }
    }

    fn on_unreadable(
        &mut self,
        entry: &mut ActiveOperation,
        error: &StoreError,
        now: u64,
    ) -> Retry {
        if entry.purpose != Purpose::Execute {
            return self.on_unanswered(entry);
        }
        if let Retry::AtOnce = self.shrink(entry) {
            return Retry::AtOnce;
        }

        let memory = self.limits.bad_key_memory;
        let bad_keys = &mut self.experience(&entry.map).bad_keys;
        entry.purpose = if entry.good_probes < bad_keys.on_unreadable(error, now) {
            Purpose::Probe
        } else {
            bad_keys.expect(error.clone(), now.saturating_add(memory));
            Purpose::Fail(error.for_problem())
        };
        Retry::AtOnce
    }

    fn on_probed(&mut self, entry: &mut ActiveOperation, result: &RemoteResult) -> Retry {
        entry.purpose = Purpose::Execute;
        let (RemoteResult::Read { outcome: RemoteOutcome::Done(_), .. }
        | RemoteResult::PlainRead(RemoteOutcome::Done(_))) = result
        else {
            entry.good_probes = 0;
            self.experience(&entry.map).bad_keys.on_failed_probe();
            return Retry::AfterPause;
        };

        entry.good_probes += 1;
        if entry.good_probes == 1 {
            // An outage has ended, and with it the reason for long pauses.
            entry.retry_delay = self.limits.retry_delay;
            // Two probes in a row reveal a store in which every second read fails.
            entry.purpose = Purpose::Probe;
            return Retry::AtOnce;
        }

        let needs_pauses = self.experience(&entry.map).bad_keys.needs_pauses();
        if needs_pauses { Retry::AfterPause } else { Retry::AtOnce }
    }

    /// Returns the outcomes for the front of a queue, which begins with `first`. Stops before an outcome that its
    /// operation cannot have.
    fn accepted_outcomes(
        &self,
        state: &ReplicatedState,
        map: &Name,
        first: Index,
        outcome: RemoteOutcome,
    ) -> Vec<(Index, RemoteOutcome)> {
        let outcomes = outcome.to_batch().unwrap_or_else(|| [(first, outcome)].into());
        // An earlier leader may have committed the first outcomes of its batch.
        let open = outcomes.into_iter().skip_while(|(index, _)| *index < first);

        let mut accepted = Vec::new();
        for ((index, mut outcome), (queued, operation)) in open.zip(self.front(state, map)) {
            // A store may also return this answer if its row has the outcome of the real operation.
            if matches!(outcome, RemoteOutcome::Done(RemoteAnswer::Nothing))
                && state.is_given_up(index)
            {
                outcome = RemoteOutcome::UNKNOWN;
            }

            let is_possible = match &outcome {
                RemoteOutcome::Done(answer) => operation.may_answer(answer),
                RemoteOutcome::Failed(_) => true,
            };
            if index != queued || !is_possible {
                break;
            }
            accepted.push((index, outcome));
        }
        accepted
    }

    fn on_refused(
        &mut self,
        map: &Name,
        operation: Index,
        reason: RemoteRefusal,
        raft: &mut Raft,
        state: &ReplicatedState,
    ) {
        self.refused += 1;
        self.waits.on_error(operation, &reason.to_string().into());
        let collection = map.as_str().to_owned();
        let event = Event::RemoteRefused { collection, operation: Some(operation), reason };
        self.outputs.push(Output::Event(event));

        // Only a batch can have executed a later operation of the queue. This node has become a member, or has got
        // another store, while that batch ran. Its store cannot return the outcomes, but another member's can.
        if let RemoteRefusal::OutOfOrder { last } = reason
            && !self.store_executes_batches
            && last > operation
            && state.is_queued(last)
        {
            raft.hand_over_to(|member| state.executes_batches(member));
        }
    }

    fn ignore(&mut self, call: RemoteCallId) {
        self.outputs
            .push(Output::Event(Event::Diagnostic(Diagnostic::RemoteResultIgnored { call })));
    }
}
