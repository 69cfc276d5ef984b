//! Random schedules of membership changes and leadership transfers, with crashes and lost messages.
//!
//! Nodes that have applied the same index have the same state, no term has two leaders, and every
//! request has one reply. After the faults, the group has a leader, and all members agree.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hamok::{
    Bootstrap, Bytes, Config, Envelope, Incarnation, Index, Input, Map, MemberChange, Node, NodeId,
    Output, Peer, Request, RequestId, Role, Stored, Term, Ticks, Write, change_members, join,
    leave, transfer_leadership,
};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

const SCORES: Map<u8, u64> = Map::new("scores");
/// The first nodes found the group, and the others join it.
const FOUNDERS: usize = 3;
const NODES: usize = 5;

/// A step of a schedule. `envelope` is a position modulo the number of messages in flight.
#[derive(Clone, Debug)]
enum Action {
    Tick { node: usize, ticks: u64 },
    Deliver { envelope: usize },
    Duplicate { envelope: usize },
    Drop { envelope: usize },
    Confirm { node: usize },
    Crash { node: usize, kept: usize },
    Request { node: usize, operation: Operation },
}

#[derive(Clone, Debug)]
enum Operation {
    Set(u8, u64),
    Change(Vec<Change>),
    Leave,
    Join,
    Transfer(Option<usize>),
}

#[derive(Clone, Debug)]
enum Change {
    Add { node: usize, voter: bool },
    Remove(usize),
    Promote(usize),
    Demote(usize),
}

fn change() -> impl Strategy<Value = Change> {
    let node = || 0..NODES;
    prop_oneof![
        3 => (node(), any::<bool>()).prop_map(|(node, voter)| Change::Add { node, voter }),
        3 => node().prop_map(Change::Remove),
        1 => node().prop_map(Change::Promote),
        1 => node().prop_map(Change::Demote),
    ]
}

fn operation() -> impl Strategy<Value = Operation> {
    prop_oneof![
        6 => (0..3_u8, 0..9_u64).prop_map(|(key, value)| Operation::Set(key, value)),
        3 => prop::collection::vec(change(), 1..3).prop_map(Operation::Change),
        1 => Just(Operation::Leave),
        1 => Just(Operation::Join),
        2 => prop::option::of(0..NODES).prop_map(Operation::Transfer),
    ]
}

fn action() -> impl Strategy<Value = Action> {
    let node = || 0..NODES;
    prop_oneof![
        8 => (node(), 1..8_u64).prop_map(|(node, ticks)| Action::Tick { node, ticks }),
        40 => any::<usize>().prop_map(|envelope| Action::Deliver { envelope }),
        3 => any::<usize>().prop_map(|envelope| Action::Duplicate { envelope }),
        3 => any::<usize>().prop_map(|envelope| Action::Drop { envelope }),
        16 => node().prop_map(|node| Action::Confirm { node }),
        1 => (node(), 0..4_usize).prop_map(|(node, kept)| Action::Crash { node, kept }),
        4 => (node(), operation()).prop_map(|(node, operation)| Action::Request { node, operation }),
    ]
}

fn id(node: usize) -> NodeId {
    NodeId::new(node as u64 + 1)
}

fn peer(node: usize) -> Peer {
    Peer { id: id(node), incarnation: Incarnation::new(node as u64 + 1) }
}

/// `is_removed`: whether members that do not respond are removed.
fn config(node: usize, is_removed: bool) -> Config {
    let founders: Vec<NodeId> = (0..FOUNDERS).map(id).collect();
    let bootstrap = if node < FOUNDERS {
        Bootstrap::Discover { peers: founders }
    } else {
        Bootstrap::Join { contacts: founders, voter: node.is_multiple_of(2) }
    };
    let mut config = Config::new(id(node), peer(node).incarnation, bootstrap);
    config.max_log_entries = 5;
    config.trailing_log_bytes = 100 * node as u64;
    config.step_budget_bytes = 200;
    config.remove_after = is_removed.then_some(Ticks::new(15));
    config.min_voters = 2;
    config
}

struct Machine {
    node: Node,
    disk: Stored,
    unconfirmed: VecDeque<Write>,
}

struct World {
    is_removed: bool,
    machines: Vec<Machine>,
    in_flight: Vec<Envelope>,
    /// Requests of the current lives without a reply.
    pending: BTreeSet<(usize, RequestId)>,
    requests: u64,
    states: BTreeMap<Index, u64>,
    leaders: BTreeMap<Term, NodeId>,
}

impl World {
    fn new(is_removed: bool) -> Self {
        let machines = (0..NODES).map(|at| Machine {
            node: Node::new(config(at, is_removed)).expect("a valid configuration"),
            disk: Stored::new(),
            unconfirmed: VecDeque::new(),
        });
        let mut world = Self {
            is_removed,
            machines: machines.collect(),
            in_flight: Vec::new(),
            pending: BTreeSet::new(),
            requests: 0,
            states: BTreeMap::new(),
            leaders: BTreeMap::new(),
        };
        world.settle(25);
        world
    }

    /// Advances all clocks, delivers all messages and confirms all writes.
    fn settle(&mut self, ticks: u64) {
        for _ in 0..ticks {
            for node in 0..NODES {
                self.input(node, Input::Tick(Ticks::new(1)));
            }
            loop {
                for node in 0..NODES {
                    while self.confirm(node) {}
                }
                if self.in_flight.is_empty() {
                    break;
                }
                self.deliver(0);
            }
        }
    }

    fn apply(&mut self, action: &Action) {
        let at = |envelope: &usize, in_flight: &[Envelope]| envelope.checked_rem(in_flight.len());
        match action {
            Action::Tick { node, ticks } => self.input(*node, Input::Tick(Ticks::new(*ticks))),
            Action::Deliver { envelope } => {
                if let Some(at) = at(envelope, &self.in_flight) {
                    self.deliver(at);
                }
            }
            Action::Duplicate { envelope } => {
                if let Some(at) = at(envelope, &self.in_flight) {
                    self.in_flight.push(self.in_flight[at].clone());
                }
            }
            Action::Drop { envelope } => {
                if let Some(at) = at(envelope, &self.in_flight) {
                    self.in_flight.remove(at);
                }
            }
            Action::Confirm { node } => {
                self.confirm(*node);
            }
            Action::Crash { node, kept } => self.crash(*node, *kept),
            Action::Request { node, operation } => self.request(*node, operation),
        }
    }

    fn request(&mut self, node: usize, operation: &Operation) {
        let request: Request = match operation {
            Operation::Set(key, value) => {
                SCORES.set(key, value).into_parts().expect("the request encodes").0
            }
            Operation::Change(changes) => {
                let changes = changes.iter().map(|change| match *change {
                    Change::Add { node, voter } => MemberChange::Add {
                        peer: peer(node),
                        metadata: Bytes::default(),
                        voter,
                        replaces: None,
                    },
                    Change::Remove(node) => MemberChange::Remove(id(node)),
                    Change::Promote(node) => MemberChange::Promote(id(node)),
                    Change::Demote(node) => MemberChange::Demote(id(node)),
                });
                change_members(changes).into_parts().expect("the request encodes").0
            }
            Operation::Leave => leave().into_parts().expect("the request encodes").0,
            Operation::Join => join(true).into_parts().expect("the request encodes").0,
            Operation::Transfer(to) => {
                transfer_leadership(to.map(id)).into_parts().expect("the request encodes").0
            }
        };
        self.requests += 1;
        let request_id = RequestId::new(self.requests);
        self.pending.insert((node, request_id));
        self.input(node, Input::Request(request_id, request));
    }

    fn deliver(&mut self, at: usize) {
        let envelope = self.in_flight.remove(at);
        let to = usize::try_from(envelope.to().get() - 1).expect("node ids are small");
        self.input(to, Input::Receive(envelope));
    }

    fn confirm(&mut self, node: usize) -> bool {
        let Some(write) = self.machines[node].store() else { return false };
        self.input(node, Input::Persisted(write.id()));
        true
    }

    fn crash(&mut self, node: usize, kept: usize) {
        let config = config(node, self.is_removed);
        let machine = &mut self.machines[node];
        for _ in 0..kept {
            machine.store();
        }
        machine.unconfirmed.clear();
        machine.node = if machine.disk.peer().is_some() {
            Node::restore(config, machine.disk.clone()).expect("a prefix of writes restores")
        } else {
            Node::new(config).expect("a valid configuration")
        };
        self.pending.retain(|(through, _)| *through != node);
        self.input(node, Input::Tick(Ticks::ZERO));
    }

    fn input(&mut self, at: usize, input: Input) {
        let mut next = Some(input);
        while let Some(input) = next.take() {
            let machine = &mut self.machines[at];
            for output in machine.node.step(input) {
                match output {
                    Output::Persist(write) => machine.unconfirmed.push_back(write),
                    Output::Send(envelope) => self.in_flight.push(envelope),
                    Output::Reply(reply) => {
                        let pending = self.pending.remove(&(at, reply.id()));
                        assert!(pending, "{} sent a second reply: {reply}", id(at));
                    }
                    Output::Event(_) | Output::Remote(_) => {}
                }
            }
            self.check(at);
            let idle = self.machines[at].node.idle_ticks();
            next = (idle == Ticks::ZERO).then_some(Input::Tick(Ticks::ZERO));
        }
    }

    /// Checks operation must hold after every step: equal states, and one leader per term.
    fn check(&mut self, at: usize) {
        let status = self.machines[at].node.status();
        let digest = *self.states.entry(status.applied).or_insert(status.digest);
        assert_eq!(digest, status.digest, "{} at {}", id(at), status.applied);
        if status.role == Role::Leader {
            let leader = *self.leaders.entry(status.term).or_insert(id(at));
            assert_eq!(leader, id(at), "two leaders in {}", status.term);
        }
    }

    /// Checks operation must hold after the faults: all members follow one leader and have applied
    /// the same.
    fn check_agreement(&self) {
        let statuses: Vec<_> = self.machines.iter().map(|machine| machine.node.status()).collect();
        let leaders = statuses.iter().filter(|status| status.role == Role::Leader);
        let leader = leaders.max_by_key(|status| status.term).expect("a leader exists");
        assert!(!leader.configuration.is_joint(), "{}", leader.configuration);
        for member in leader.configuration.peers() {
            let node = usize::try_from(member.id.get() - 1).expect("node ids are small");
            let status = &statuses[node];
            assert_eq!(status.leader, leader.leader, "the leader of {}", member);
            assert_eq!(status.applied, leader.applied, "{member}");
        }
        assert!(self.pending.is_empty(), "no reply to {:?}", self.pending);
    }
}

impl Machine {
    /// Writes the oldest unconfirmed write to disk.
    fn store(&mut self) -> Option<Write> {
        let write = self.unconfirmed.pop_front()?;
        self.disk.apply(&write).expect("writes arrive in order");
        Some(write)
    }
}

proptest! {
    // The seed is fixed. For other schedules, change it or increase `cases`.
    #![proptest_config(ProptestConfig {
        cases: 200,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn members_agree_after_random_changes(
        actions in prop::collection::vec(action(), 50..400),
        is_removed in any::<bool>(),
    ) {
        let mut world = World::new(is_removed);
        for action in &actions {
            world.apply(action);
        }
        world.settle(300);
        world.check_agreement();
    }
}
