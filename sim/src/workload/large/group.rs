//! A leader, and a learner that is mostly disconnected and then needs a snapshot.
//!
//! The leader gets no spare steps between calls, so calls overlap the work that it does in parts.

use std::collections::VecDeque;
use std::fmt::Debug;

use hamok::embedding::{Bootstrap, Incarnation, Input, Outcome, Output, Reply, Request, RequestId};
use hamok::events::{Event, MapEvent};
use hamok::{Ascending, Call, Config, Map, Node, NodeId, Ticks};

use crate::setup::{Rng, parts_of};

pub(super) type Key = (Ascending<u64>, Ascending<u64>);
pub(super) const MAP: Map<Key, i64> = Map::new("map");

/// The expected contents of a group. The methods panic at a difference.
pub(super) trait Model: Clone {
    fn len(&self) -> usize;
    /// Makes calls that mostly add entries, or mostly remove them.
    fn change(&mut self, group: &mut Group, rng: &mut Rng, grows: bool);
    fn compare(&self, node: &Node);
}

pub(super) struct Group {
    pub(super) leader: Node,
    pub(super) learner: Node,
    is_connected: bool,
    replies: Vec<Reply>,
    /// The sum of the values in [`MAP`], according to the learner's events.
    sum: i64,
}

impl Group {
    pub(super) fn new(rng: &mut Rng) -> Self {
        let join = Bootstrap::Join { contacts: vec![NodeId::new(1)], voter: false };
        let [leader, learner] = [(1, Bootstrap::Found), (2, join)].map(|(id, bootstrap)| {
            let mut config = Config::latest(NodeId::new(id), Incarnation::new(id), bootstrap);
            (config.seed, config.trailing_log_bytes) = (rng.raw(), 0);
            (config.max_keys, config.max_values) = (rng.between(50, 3_000), rng.between(50, 3_000));
            config.snapshot_chunk_bytes = rng.magnitude(300, config.snapshot_chunk_bytes);
            config.step_budget_bytes = rng.magnitude(300, config.step_budget_bytes);
            config.report_differences = true;
            Node::new(config).expect("the configuration is valid")
        });
        let mut group = Self { leader, learner, is_connected: false, replies: Vec::new(), sum: 0 };
        group.update_learner();
        group
    }

    pub(super) fn call<R>(&mut self, call: Call<R>) -> R {
        let (request, ticket) = parts_of(call);
        self.send_all(vec![request]);
        ticket.redeem(self.replies.remove(0)).expect("a call succeeds without faults")
    }

    /// Makes all requests pending at once, and waits for their replies.
    pub(super) fn send_all(&mut self, requests: Vec<Request>) {
        let (count, ids) = (requests.len(), (1..).map(RequestId::new));
        self.replies.clear();
        self.feed(ids.zip(requests).map(|(id, it)| (0, Input::Request(id, it))).collect());
        self.run_until(|group| group.replies.len() == count);
        let is_done = |reply: &&Reply| matches!(reply.outcome(), Outcome::Done { .. });
        assert_eq!(self.replies.iter().find(|reply| !is_done(reply)), None);
    }

    /// Lets time pass, and the leader complete its work.
    pub(super) fn wait(&mut self, ticks: u64) {
        self.feed([(0, Input::Tick(Ticks::new(ticks)))].into());
        self.run_until(|group| group.leader.idle_ticks() > Ticks::ZERO);
    }

    pub(super) fn update_learner(&mut self) {
        self.wait(0);
        self.is_connected = true;
        self.run_until(|Self { leader, learner, .. }| {
            let is_idle = leader.idle_ticks().min(learner.idle_ticks()) > Ticks::ZERO;
            is_idle && learner.status().ready && learner.status().applied == leader.status().applied
        });
        self.is_connected = false;
        assert_eq!(self.learner.status().digest, self.leader.status().digest, "the digests");
        assert_eq!(self.sum, self.learner.map(&MAP).values().flatten().sum::<i64>(), "the events");
    }

    /// Time only passes while neither node has work left.
    fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        for _ in 0..100_000 {
            if is_done(self) {
                return;
            }
            let ticks = self.leader.idle_ticks().min(self.learner.idle_ticks()).min(Ticks::new(1));
            self.feed([0, 1].map(|at| (at, Input::Tick(ticks))).into());
        }
        panic!("the group makes no progress");
    }

    /// Handles inputs for the leader (0) and the learner (1), and those that they cause.
    fn feed(&mut self, mut inputs: VecDeque<(usize, Input)>) {
        while let Some((at, input)) = inputs.pop_front() {
            for output in [&mut self.leader, &mut self.learner][at].step(input) {
                match output {
                    Output::Persist(write) => inputs.push_back((at, Input::Persisted(write.id()))),
                    Output::Send(envelope) if self.is_connected => {
                        inputs.push_back((1 - at, Input::Receive(envelope)));
                    }
                    Output::Reply(reply) => self.replies.push(reply),
                    Output::Event(Event::Changed(change) | Event::Difference(change))
                        if at == 1 =>
                    {
                        self.sum += match MAP.event(&change).and_then(Result::ok) {
                            Some(MapEvent::Insert { value, .. }) => value,
                            Some(MapEvent::Update { old, new, .. }) => new - old,
                            Some(MapEvent::Remove { value, .. }) => -value,
                            Some(MapEvent::Expired { value, .. }) => -value,
                            event => event.map_or(0, |_| -self.sum),
                        };
                    }
                    Output::Send(_) | Output::Event(_) | Output::Remote(_) => {}
                }
            }
        }
    }
}

#[track_caller]
pub(super) fn assert_same<T: PartialEq + Debug>(
    found: impl IntoIterator<Item = T>,
    expected: impl IntoIterator<Item = T>,
) {
    let mut found = found.into_iter();
    for (at, expected) in expected.into_iter().map(Some).chain([None]).enumerate() {
        assert_eq!(found.next(), expected, "at position {at}");
    }
}
