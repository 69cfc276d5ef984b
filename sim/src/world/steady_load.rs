//! A load of writes without pauses, sent by the run itself while it examines a healthy group.

use hamok::embedding::{Outcome, Reply};
use hamok::internal::SortedMap;
use hamok::{Map, NodeId, Ticks, Unknown};

use super::events::{Requester, SimEvent};
use crate::observation::LoadResult;
use crate::setup::{SimTime, request_of};

/// Writes to some nodes. Whenever one is complete, the node gets the next one.
#[derive(Debug, Default)]
pub(crate) struct SteadyLoad {
    /// The minimum time from a write to the one that follows it.
    interval: u64,
    /// The number of writes so far.
    sent: u64,
    /// The number of writes that are pending at a time, on all nodes.
    writers: u64,
    /// The writes without a reply: the times when they were sent.
    pending: SortedMap<u64, SimTime>,
    is_stopped: bool,
    /// The timeout of the calls, if every second one is a read.
    mixed: Option<Ticks>,
    nodes: Vec<NodeId>,
    has_met_snapshot: bool,
    /// Earlier writes, and the time until then, do not count.
    measured_from: SimTime,
    result: LoadResult,
}

impl SteadyLoad {
    /// Begins a load on these nodes. Each always has `concurrent` pending writes. Returns the first
    /// ones.
    pub(super) fn begin(
        &mut self,
        now: SimTime,
        nodes: &[NodeId],
        concurrent: u64,
    ) -> Vec<(SimTime, SimEvent)> {
        self.nodes = nodes.to_vec();
        self.writers = concurrent * nodes.len() as u64;
        let nodes = (0..concurrent).flat_map(|_| nodes);
        nodes.map(|&node| self.write(node, now)).collect()
    }

    fn write(&mut self, node: NodeId, at: SimTime) -> (SimTime, SimEvent) {
        self.sent += 1;
        let number = self.sent;
        self.pending.insert(number, at);
        let request = Box::new(request_of(match self.mixed {
            Some(timeout) if (number / self.writers).is_multiple_of(2) => {
                WRITTEN.read(0).with_timeout(timeout)
            }
            Some(timeout) => WRITTEN.set(0, number).with_timeout(timeout),
            None => WRITTEN.set(0, number),
        }));
        let requester = Requester::SteadyLoad { number };
        (at, SimEvent::Request { node, requester, request })
    }

    /// Replaces half of the writes by reads. Both must complete within this time.
    pub(crate) fn add_reads(&mut self, timeout: Ticks) {
        self.mixed = Some(timeout);
    }

    pub(super) fn on_snapshot(&mut self, receiver: NodeId) {
        self.has_met_snapshot |= self.nodes.contains(&receiver);
    }

    /// Whether a node with load has needed a snapshot. Its calls wait for all chunks, which no bound covers.
    /// Another checker decides whether the snapshot was needless.
    pub(crate) fn has_met_snapshot(&self) -> bool {
        self.has_met_snapshot
    }

    /// Begins a new result.
    pub(crate) fn measure_from(&mut self, now: SimTime) {
        (self.measured_from, self.result) = (now, LoadResult::default());
    }

    /// Sends no more writes. Those that were sent still count.
    pub(crate) fn stop(&mut self) {
        self.is_stopped = true;
    }

    pub(crate) fn has_pending_writes(&self) -> bool {
        !self.pending.is_empty()
    }

    pub(crate) fn writers(&self) -> u64 {
        self.writers
    }

    /// Changes the minimum time from a write to the one that follows it.
    pub(crate) fn set_interval(&mut self, interval: u64) {
        self.interval = interval;
    }

    /// Returns the result so far. A write without a reply counts with the time since it was sent.
    pub(crate) fn result(&self, now: SimTime) -> LoadResult {
        let oldest = self.pending.values().map(|sent| self.duration(*sent, now)).max().unwrap_or(0);
        let mut result = self.result.clone();
        result.longest = result.longest.max(oldest);
        result
    }

    fn duration(&self, sent: SimTime, now: SimTime) -> u64 {
        now.since(sent.max(self.measured_from))
    }

    /// Records the reply of a node. Returns the next write.
    pub(super) fn on_reply(
        &mut self,
        now: SimTime,
        node: NodeId,
        number: u64,
        reply: &Reply,
    ) -> Option<(SimTime, SimEvent)> {
        let sent = self.pending.remove(&number).expect("every request gets one reply");
        self.result.longest = self.result.longest.max(self.duration(sent, now));
        let outcome = reply.outcome();
        if is_executed(outcome) {
            self.result.completed += 1;
        } else {
            let text = format!("the write that was sent at {sent} ended at {now}: {outcome}");
            self.result.failure.get_or_insert(text);
        }
        let next = now.plus(PAUSE).max(sent.plus(self.interval));
        (!self.is_stopped).then(|| self.write(node, next))
    }
}

/// Returns whether a write ended as promised. If its node receives a snapshot in the meantime, the
/// limits for sessions can make the result [`Unknown`].
fn is_executed(outcome: &Outcome) -> bool {
    matches!(
        outcome,
        Outcome::Done { .. }
            | Outcome::Unknown(Unknown::ResultUnavailable | Unknown::SessionExpired)
    )
}

/// The time from a reply to the next write.
const PAUSE: u64 = 100;
/// The map that the load changes.
const WRITTEN: Map<u64, u64> = Map::new("hamok-sim load");

#[cfg(test)]
mod tests {
    use hamok::embedding::Output;

    use super::*;
    use crate::checkers::testing::Recording;

    fn at(micros: u64) -> SimTime {
        SimTime::from_micros(micros)
    }

    #[test]
    fn the_longest_write_counts_without_a_reply() {
        let recording = Recording::correct();
        let outputs = recording.steps().flat_map(|step| &step.outputs);
        let reply = outputs.into_iter().find_map(|output| {
            let Output::Reply(reply) = output else { return None };
            Some(reply)
        });
        let reply = reply.expect("a request was completed");
        let (node, mut load) = (NodeId::new(1), SteadyLoad::default());
        assert_eq!(load.begin(at(0), &[node], 2).len(), 2);
        load.set_interval(3_000);
        let next = load.on_reply(at(700), node, 1, reply).expect("the load continues");
        assert_eq!(next.0, at(3_000), "the interval has not passed");
        assert_eq!(load.result(at(600)), LoadResult { completed: 1, longest: 700, failure: None });
        assert_eq!(load.result(at(1_500)).longest, 1_500);
        load.measure_from(at(1_400));
        assert_eq!(
            load.result(at(1_500)),
            LoadResult { completed: 0, longest: 100, failure: None }
        );
        load.stop();
        assert!(load.on_reply(at(1_600), node, 2, reply).is_none() && load.has_pending_writes());
    }
}
