//! Calls on maps, queues and records whose results are checked for linearizability.
//!
//! Members and clients make them through the application layer. They are those of the world of nodes.

use std::cell::{Ref, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hamok::embedding::{Outcome, Reply, Request};
use hamok::internal::SortedMap;
use hamok::operating::GroupId;
use hamok::{Failure, Ticks};
use hamok_app::AppNode;

use crate::collections::{ClientOperation, Generator, LastValues};
use crate::history::{CallId, CallOutcome, History, HistoryEvent, Tally};
use crate::setup::{Knobs, Load, Moment, Rng, SimTime};

/// The calls of all processes. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct Calls {
    records: Rc<RefCell<Records>>,
    /// The time of the world, in nanoseconds.
    time: Arc<AtomicU64>,
    is_recorded: bool,
}

#[derive(Debug, Default)]
struct Records {
    histories: SortedMap<GroupId, History>,
    /// The group of the first call.
    first_group: Option<GroupId>,
    /// The events of all histories, in order.
    events: Vec<HistoryEvent>,
    tally: Tally,
    last_values: LastValues,
    callers: u64,
}

/// A call that has begun.
#[derive(Debug)]
pub(super) struct OpenCall {
    group: GroupId,
    id: CallId,
    drawn: ClientOperation,
}

impl OpenCall {
    pub(super) fn request(&self) -> Request {
        self.drawn.call.request.clone()
    }
}

impl Calls {
    pub(super) fn new(time: &Arc<AtomicU64>) -> Self {
        Self { records: Rc::default(), time: Arc::clone(time), is_recorded: true }
    }

    /// Returns the calls of a server that runs from a copied folder. They enter no history: the copy of an only
    /// voter has the id of its group, and executes calls that the group never sees.
    pub(super) fn of_copy(&self) -> Self {
        Self { is_recorded: false, ..self.clone() }
    }

    pub(super) fn histories(&self) -> Ref<'_, SortedMap<GroupId, History>> {
        Ref::map(self.records.borrow(), |records| &records.histories)
    }

    /// Returns the history of the group that got the first call. Those of several groups cannot be merged.
    pub(super) fn first_history(&self) -> History {
        let records = self.records.borrow();
        records.first_group.map_or_else(History::new, |group| records.histories[&group].clone())
    }

    /// Returns the events of all histories, from this position on.
    pub(super) fn events_from(&self, first: usize) -> Vec<HistoryEvent> {
        self.records.borrow().events[first..].to_vec()
    }

    pub(super) fn tally(&self) -> Tally {
        self.records.borrow().tally.clone()
    }

    /// Makes one call after the other, while `goes_on` holds. `longest_pause` is in milliseconds.
    pub(super) async fn make(
        self,
        node: AppNode,
        mut rng: Rng,
        longest_pause: u64,
        goes_on: impl Fn() -> bool,
    ) {
        let client = {
            let mut records = self.records.borrow_mut();
            records.callers += 1;
            records.callers
        };

        let mut number = 0;
        while goes_on() {
            // A group with only its first entry may be abandoned. The call would then run in another one.
            let status = node.status();
            if let Some(group) = status.group
                && status.last.index.get() != 1
            {
                number += 1;
                self.call(&node, group, CallId { client, number }, &mut rng).await;
            }
            node.sleep(Duration::from_millis(rng.magnitude(20, longest_pause))).await;
        }
    }

    async fn call(&self, node: &AppNode, group: GroupId, id: CallId, rng: &mut Rng) {
        let call = self.begin(group, id, rng);
        let request = call.request();
        let result = match rng.below(4) {
            0 => node.retry_raw(request).await,
            1 => node.call_raw(request.with_timeout(Ticks::new(rng.magnitude(1, 20)))).await,
            _ => node.call_raw(request).await,
        };
        self.end(call, result);
    }

    /// Draws a call, and records its start.
    pub(super) fn begin(&self, group: GroupId, id: CallId, rng: &mut Rng) -> OpenCall {
        let drawn = self.draw(id, rng);
        self.records.borrow_mut().tally.begin(&drawn.operation.label());
        self.record(group, |history, moment| {
            history.invoke(id, moment, drawn.name, drawn.operation.clone());
        });
        OpenCall { group, id, drawn }
    }

    pub(super) fn end(&self, call: OpenCall, result: Result<Reply, Failure>) {
        let OpenCall { group, id, drawn } = call;
        let outcome = outcome_of(&drawn, result, &mut self.records.borrow_mut().tally);
        if let CallOutcome::Done { result, .. } = &outcome
            && let Some((key, value)) = drawn.operation.leaves(result)
        {
            self.records.borrow_mut().last_values.insert(drawn.name, key, value);
        }
        self.records.borrow_mut().tally.end(&drawn.operation.label(), &outcome);
        self.record(group, |history, moment| history.complete(id, moment, outcome));
    }

    fn draw(&self, id: CallId, rng: &mut Rng) -> ClientOperation {
        // Few keys, so that the calls of a short run meet.
        let load = Load {
            keys: 3,
            remote_maps: 0,
            oversized: 0,
            long_values: 0,
            repeats: 0,
            ..Load::new()
        };
        let generator = Generator {
            load,
            knobs: Knobs::new(1),
            last_values: &self.records.borrow().last_values,
            node: None,
            label: id.to_string(),
            rng: rng.fork(),
        };
        generator.draw()
    }

    fn record(&self, group: GroupId, add: impl FnOnce(&mut History, Moment)) {
        if !self.is_recorded {
            return;
        }

        // A history has only the time of its events.
        let at = SimTime::from_micros(self.time.load(Ordering::Relaxed) / 1_000);
        let records = &mut *self.records.borrow_mut();
        let history = records.histories.entry(group).or_default();
        add(history, Moment { at, step: 0 });

        records.events.extend(history.events().last().cloned());
        records.first_group.get_or_insert(group);
    }
}

fn outcome_of(
    drawn: &ClientOperation,
    result: Result<Reply, Failure>,
    tally: &mut Tally,
) -> CallOutcome {
    let mut not_executed = |failure| {
        tally.explain(&failure);
        CallOutcome::NotExecuted
    };
    let reply = match result {
        Ok(reply) => reply,
        Err(failure @ Failure::NotExecuted(_)) => return not_executed(failure),
        Err(Failure::Problem(problem)) if problem.kind().is_refusal() => {
            return not_executed(Failure::Problem(problem));
        }
        Err(Failure::Unknown(_)) => return CallOutcome::Unknown,
        Err(failure) => panic!("a request without a reply has failed with {failure:?}"),
    };

    match *reply.outcome() {
        Outcome::Done { index, .. } => {
            let result = drawn.call.redeem(reply).expect("the result is text");
            CallOutcome::Done { index: Some(index.get()), result }
        }
        Outcome::Refused { index, .. } => CallOutcome::Refused { index: Some(index.get()) },
        Outcome::NotExecuted(reason) => not_executed(Failure::NotExecuted(reason)),
        Outcome::Unknown(_) => CallOutcome::Unknown,
        Outcome::Partial { .. } => unreachable!("no call has so many keys that it is split"),
    }
}

#[cfg(test)]
mod tests {
    use hamok::operating::{Problem, ProblemKind};

    use super::*;
    use crate::setup::{Draws, Stream};

    #[test]
    fn a_retry_that_a_full_lobby_ends_is_not_executed() {
        let rng = &mut Draws::new(1, &[]).rng(Stream::Operation, 0, 0);
        let drawn = Calls::new(&Arc::default()).draw(CallId { client: 1, number: 1 }, rng);
        let failure = Failure::Problem(Problem::new(ProblemKind::LobbyFull, "it is full").into());
        assert_eq!(
            outcome_of(&drawn, Err(failure), &mut Tally::default()),
            CallOutcome::NotExecuted
        );
    }
}
