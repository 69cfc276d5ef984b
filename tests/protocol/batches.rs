//! `Node::step_all` and as many calls of `Node::step` have the same results.

use std::collections::{BTreeMap, VecDeque};

use hamok::embedding::{Bootstrap, Incarnation, Input, Output, RequestId};
use hamok::{Call, Config, Map, Node, NodeId, Queue, Ticks};
use proptest::collection::vec;
use proptest::prelude::*;

const SCORES: Map<u8, u8> = Map::new("scores");
const JOBS: Queue<u8> = Queue::new("jobs");

/// Three nodes, and the inputs that have arrived at each.
struct Group {
    nodes: Vec<Node>,
    inputs: Vec<VecDeque<Input>>,
    outcomes: BTreeMap<RequestId, String>,
}

impl Group {
    /// Starts the nodes, and waits until they have a leader.
    fn new(sizes: &mut impl Iterator<Item = usize>) -> Self {
        let peers: Vec<NodeId> = (1..=3).map(NodeId::new).collect();
        let node = |id: u64| {
            let bootstrap = Bootstrap::Discover { peers: peers.clone() };
            let config = Config::latest(NodeId::new(id), Incarnation::new(id), bootstrap);
            Node::new(config).expect("the configuration is valid")
        };
        let nodes = (1..=3).map(node).collect();
        let inputs = vec![VecDeque::new(); 3];
        let mut group = Self { nodes, inputs, outcomes: BTreeMap::new() };
        while !group.nodes.iter().all(|node| node.status().ready) {
            group.inputs.iter_mut().for_each(|inputs| inputs.push_back(Input::Tick(Ticks::new(1))));
            group.settle(sizes);
        }
        group
    }

    /// Requests the calls from the leader, in this order.
    fn request<R>(&mut self, calls: impl IntoIterator<Item = Call<R>>) {
        let leader = self.nodes[0].status().leader.expect("a ready node has a leader");
        for call in calls {
            let (request, _) = call.into_parts().expect("numbers can be encoded");
            let id = RequestId::new(self.outcomes.len() as u64);
            self.outcomes.insert(id, String::new());
            self.inputs[position(leader)].push_back(Input::Request(id, request));
        }
    }

    /// Lets the nodes process their inputs in batches of the given sizes, until none are left.
    fn settle(&mut self, sizes: &mut impl Iterator<Item = usize>) {
        while self.inputs.iter().any(|inputs| !inputs.is_empty()) {
            for at in 0..self.nodes.len() {
                let size = sizes.next().expect("endless").min(self.inputs[at].len());
                let batch: Vec<Input> = self.inputs[at].drain(..size).collect();
                let mut outputs = Vec::new();
                self.nodes[at].step_all(batch, &mut outputs);
                outputs.into_iter().for_each(|output| self.carry_out(at, output));
                if self.nodes[at].idle_ticks() == Ticks::ZERO {
                    self.inputs[at].push_back(Input::Tick(Ticks::ZERO));
                }
            }
        }
    }

    fn carry_out(&mut self, at: usize, output: Output) {
        match output {
            Output::Persist(write) => self.inputs[at].push_back(Input::Persisted(write.id())),
            Output::Send(envelope) => {
                self.inputs[position(envelope.to())].push_back(Input::Receive(envelope));
            }
            Output::Reply(reply) => {
                let before = self.outcomes.insert(reply.id(), reply.outcome().to_string());
                assert_eq!(before.as_deref(), Some(""), "one reply for each request");
            }
            Output::Event(_) | Output::Remote(_) => {}
        }
    }
}

fn position(id: NodeId) -> usize {
    usize::try_from(id.get() - 1).expect("ids are small")
}

/// Executes operations, and returns the outcomes and the digests of the state on all nodes.
fn run(operations: &[(u8, u8)], sizes: &[usize]) -> (Vec<String>, Vec<u64>) {
    let sizes = &mut sizes.iter().copied().cycle();
    let mut group = Group::new(sizes);
    for &(key, value) in operations {
        match key {
            0 => group.request([JOBS.push(value)]),
            1 => group.request([JOBS.pop()]),
            2 => group.request([SCORES.remove(value)]),
            _ => group.request([SCORES.set(key, value)]),
        }
    }
    group.settle(sizes);
    // The followers learn the last commit index.
    (0..5).for_each(|_| {
        group.inputs.iter_mut().for_each(|inputs| inputs.push_back(Input::Tick(Ticks::new(1))));
        group.settle(sizes);
    });
    let digests = group.nodes.iter().map(|node| node.status().digest).collect();
    (group.outcomes.into_values().collect(), digests)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn batches_have_the_results_of_single_steps(
        operations in vec((0..6_u8, 0..4_u8), 1..60),
        sizes in vec(1..20_usize, 1..10),
    ) {
        let expected = run(&operations, &[1]);
        prop_assert!(expected.1.iter().all(|digest| *digest == expected.1[0]));
        prop_assert!(expected.0.iter().all(|outcome| outcome.starts_with("done")), "{expected:?}");
        prop_assert_eq!(run(&operations, &sizes), expected);
    }
}

#[test]
fn a_leader_can_send_the_commit_of_many_entries_before_it_applies_them() {
    for (sends_first, calls, left) in [(false, 100, 0), (true, 10, 0), (true, 100, 100)] {
        let sizes = &mut std::iter::repeat(usize::MAX);
        let mut group = Group::new(sizes);
        group.request([JOBS.push(0)]);
        group.settle(sizes);
        let leader = position(group.nodes[0].status().leader.unwrap());
        if sends_first {
            group.nodes[leader].send_before_applying();
        }

        group.request((0..calls).map(|value| JOBS.push(value)));
        let follower = (leader + 1) % 3;
        for at in [leader, follower, follower, leader, follower] {
            let mut outputs = Vec::new();
            group.nodes[at].step_all(group.inputs[at].drain(..), &mut outputs);
            outputs.into_iter().for_each(|output| group.carry_out(at, output));
        }
        let applied = |at: usize| group.nodes[at].status().applied.get();
        assert_eq!(applied(follower) - applied(leader), left);
        assert_eq!(group.nodes[leader].idle_ticks() == Ticks::ZERO, left > 0);

        group.inputs[leader].push_back(Input::Tick(Ticks::ZERO));
        group.settle(sizes);
        assert!(group.outcomes.values().all(|outcome| outcome.starts_with("done")));
    }
}
