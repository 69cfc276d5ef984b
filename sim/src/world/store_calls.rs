//! Carries the calls of nodes to the external store, and lets the checkers see them.

use hamok::NodeId;
use hamok::stores::{RemoteAction, RemoteAnswer, RemoteCall, RemoteOutcome, RemoteResult};

use super::events::SimEvent;
use super::external_store::{CallDelivery, LONGEST_DELAY, check_verdicts};
use super::plain_store::{PLAIN_RUNS, Run};
use super::staging::STAGED;
use super::state::World;
use super::store_faults::{LARGE_BATCH, StoreOutage};
use crate::collections::{PLAIN, fence_of};
use crate::observation::Invariant;
use crate::setup::{Fault, SimTime, Stream};

const BAD_KEYS_ONLY: Invariant =
    Invariant::new("RM", "the leader only lets a change fail if its keys are unreadable for good");

#[derive(Clone, Copy)]
struct Outage {
    kind: StoreOutage,
    end: SimTime,
}

impl World {
    /// Executes a call on the external store, unless it is lost. Its node may be down by now.
    pub(crate) fn remote_call(
        &mut self,
        id: NodeId,
        start: u64,
        call: &RemoteCall,
        delivery: CallDelivery,
    ) {
        if let Some(fault) = delivery.fault {
            self.counts.count_fault(fault);
        }
        let result = if delivery.fault == Some(Fault::RemoteDown) {
            RemoteResult::Unanswered
        } else {
            self.answer_call(id, call, delivery)
        };

        let event =
            SimEvent::RemoteResult { node: id, start, call: call.id(), result: Box::new(result) };
        self.queue.push(self.now.plus(delivery.returns), event);
    }

    /// Executes a call whose failure the store has reported before.
    pub(crate) fn late_write(&mut self, id: NodeId, call: &RemoteCall) {
        self.external_store.faults.outage = None;
        let result = self.external_store.execute(call, false);
        self.counts.count_in_store("late write");
        if self.external_store.is_replaced(call) {
            self.counts.count_in_store("late write after a give-up");
        }
        self.judge_call(id, call, &result, Run::Late);
    }

    fn answer_call(
        &mut self,
        id: NodeId,
        call: &RemoteCall,
        delivery: CallDelivery,
    ) -> RemoteResult {
        let outage = self.store_outage();
        self.external_store.faults.outage = outage.map(|outage| outage.kind);
        self.external_store.faults.batch_limit = self.plan.options.batch_limit.map(usize::from);
        if let Some(Outage { kind, .. }) = outage {
            self.counts.count_fault(Fault::RemoteDown);
            self.counts.count_in_store(&format!("outage: {kind:?}"));
        }

        let fails = delivery.fault == Some(Fault::RemoteFails);
        let mut result = self.external_store.execute_as(call, fails, delivery.oddity);
        if let RemoteResult::Unavailable(error) = &result {
            if error.as_str() == LARGE_BATCH {
                self.counts.count_in_store("batch above the limit");
            } else if let Some(Outage { kind: StoreOutage::LateWrites, end }) = outage
                && fence_of(call).is_some()
            {
                self.delay_write(id, call, end);
                // The adapter of the npm package does not let the leader repeat such a write.
                if call.map() == PLAIN && delivery.oddity.is_some() {
                    self.counts.count_in_store("uncertain write");
                    let answer = RemoteAnswer::Uncertain(error.clone());
                    result = RemoteResult::PlainCompleted(RemoteOutcome::Done(answer));
                }
            }
        }

        if delivery.fault == Some(Fault::RemoteAnswerLost) {
            self.judge_call(id, call, &result, Run::Unanswered);
            delivery.in_place_of(result)
        } else {
            self.judge_call(id, call, &result, Run::Answered);
            delivery.shortened(call, result)
        }
    }

    /// Returns the current outage. Each period may begin with one, and the store works for the rest of it.
    fn store_outage(&self) -> Option<Outage> {
        if self.healed || !self.plan.options.store_outages || self.plan.rate(Fault::RemoteDown) == 0
        {
            return None;
        }

        let length = 10 * self.plan.longest_election();
        let period = self.now.micros() / length;
        let mut rng = self.draws.rng(Stream::RemoteDown, period, 1);
        let end = SimTime::from_micros(period * length + rng.between(length / 20, length / 2));
        let occurs = self.now < end && self.draws.chance(500_000, Stream::RemoteDown, period, 1);
        occurs.then(|| Outage { kind: *rng.pick(&StoreOutage::ALL), end })
    }

    fn delay_write(&mut self, node: NodeId, call: &RemoteCall, end_of_outage: SimTime) {
        let delay =
            self.draws.between(0, LONGEST_DELAY, Stream::RemoteLatency, self.now.micros(), 1);
        let event = SimEvent::LateWrite { node, call: Box::new(call.clone()) };
        self.queue.push(end_of_outage.plus(delay), event);
    }

    fn judge_call(&mut self, id: NodeId, call: &RemoteCall, result: &RemoteResult, run: Run) {
        self.on_remote_result(call, result);
        let checked =
            self.checkers.iter_mut().try_for_each(|checker| checker.on_call(call, result));
        self.report(checked);

        if matches!(call.action(), RemoteAction::Fail { .. }) {
            self.counts.count_in_store("unreadable change ended");
        }
        let plain = self.external_store.plain.check(call, result, run);
        if self.plan.checks("RM") {
            let failure = self.external_store.check_failure(call);
            let staging = self.external_store.check_staging(call);
            self.report(check_verdicts(id, call));
            self.report(staging.map_err(|text| STAGED.violated(Some(id), text)));
            self.report(plain.map_err(|text| PLAIN_RUNS.violated(Some(id), text)));
            self.report(failure.map_err(|text| BAD_KEYS_ONLY.violated(Some(id), text)));
        }
    }
}
