//! Changes of the members: random schedules, and members that leave together.
//!
//! The schedules contain leadership transfers, crashes and lost messages. Nodes that have applied the
//! same index have the same state, no term has two leaders, and every request has one reply. After the
//! faults, the group has a leader, and all members agree.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hamok::codecs::Bytes;
use hamok::embedding::{
    Bootstrap, Envelope, Incarnation, Input, Outcome, Output, Peer, Request, RequestId, Stored,
    Write,
};
use hamok::operating::{
    AdminRefusal, ChangeRefusal, Index, MemberChange, Role, Status, Term, change_members, join,
    leave, transfer_leadership,
};
use hamok::{Call, Config, Map, Node, NodeId, NotExecuted, Ticks};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::support::group::restarted;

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
    let mut config = Config::latest(id(node), peer(node).incarnation, bootstrap);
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
            Node::restore(restarted(config), machine.disk.clone())
                .expect("a prefix of writes restores")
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

    /// Checks what must hold after every step: equal states, and one leader per term.
    fn check(&mut self, at: usize) {
        let status = self.machines[at].node.status();
        let digest = *self.states.entry(status.applied).or_insert(status.digest);
        assert_eq!(digest, status.digest, "{} at {}", id(at), status.applied);
        if status.role == Role::Leader {
            let leader = *self.leaders.entry(status.term).or_insert(id(at));
            assert_eq!(leader, id(at), "two leaders in {}", status.term);
        }
    }

    /// Checks what must hold after the faults: all members follow one leader and have applied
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

/// A group whose messages take `delay` ticks, and whose disks take no time. n1 leads at first.
pub(crate) struct Lobby {
    nodes: BTreeMap<u64, Node>,
    now: u64,
    delay: u64,
    /// The messages in flight, with the times of their arrival.
    pub(crate) wire: VecDeque<(u64, Envelope)>,
    pub(crate) loses: Box<dyn FnMut(&Envelope) -> bool>,
    duplicates: bool,
    /// The nodes that get neither ticks nor messages, and the messages that they have missed.
    pub(crate) paused: Vec<u64>,
    pub(crate) missed: Vec<(u64, Envelope)>,
    /// For each call, whether its node exits at the reply, and its outcome.
    calls: Vec<(bool, Option<Outcome>)>,
    pub(crate) first_term: Term,
}

impl Lobby {
    pub(crate) fn new(size: u64, delay: u64) -> Self {
        let mut lobby = Self {
            nodes: BTreeMap::new(),
            now: 0,
            delay: 0,
            wire: VecDeque::new(),
            loses: Box::new(|_| false),
            duplicates: false,
            paused: Vec::new(),
            missed: Vec::new(),
            calls: Vec::new(),
            first_term: Term::new(0),
        };
        for id in 1..=size {
            lobby.start(id, 1);
            lobby.run_until(40, |it| it.leader().is_some() && it.voters().len() as u64 == id);
        }
        lobby.run(2);
        Self { delay, first_term: lobby.status(1).term, ..lobby }
    }

    /// Starts a node that joins through `contact`. n1 founds the group.
    pub(crate) fn start(&mut self, id: u64, contact: u64) {
        let contacts = vec![contact.into()];
        let bootstrap =
            if id == 1 { Bootstrap::Found } else { Bootstrap::Join { contacts, voter: true } };
        let config = Config::latest(id.into(), Incarnation::new(id), bootstrap);
        self.nodes.insert(id, Node::new(config).expect("a valid configuration"));
    }

    pub(crate) fn call<R>(&mut self, node: u64, call: Call<R>) -> usize {
        self.request(node, call, false)
    }

    /// Makes a call, and ends the node at the reply.
    pub(crate) fn exit_after(&mut self, node: u64, call: Call<()>) -> usize {
        self.request(node, call, true)
    }

    pub(crate) fn complete<R>(&mut self, node: u64, call: Call<R>) {
        let call = self.call(node, call);
        self.run_until(50, |it| it.is_done(call));
    }

    pub(crate) fn run(&mut self, ticks: u64) {
        for _ in 0..ticks {
            self.now += 1;
            let running = self.nodes.keys().filter(|id| !self.paused.contains(id));
            for id in running.copied().collect::<Vec<_>>() {
                self.step(id, Input::Tick(Ticks::new(1)));
            }
            self.deliver();
        }
    }

    /// Delivers the messages that have arrived.
    fn deliver(&mut self) {
        while self.wire.front().is_some_and(|(at, _)| *at <= self.now) {
            let (at, envelope) = self.wire.pop_front().expect("it is not empty");
            if self.paused.contains(&envelope.to().get()) {
                self.missed.push((at, envelope));
                continue;
            }
            for _ in 0..=u8::from(self.duplicates) {
                if !(self.loses)(&envelope) {
                    self.step(envelope.to().get(), Input::Receive(envelope.clone()));
                }
            }
        }
    }

    #[track_caller]
    pub(crate) fn run_until(&mut self, most: u64, holds: impl Fn(&Self) -> bool) {
        let end = self.now + most;
        while !holds(self) {
            assert!(self.now < end, "not within {most} ticks; calls: {:?}", self.calls);
            self.run(1);
        }
    }

    pub(crate) fn outcome(&self, call: usize) -> Option<&Outcome> {
        self.calls[call].1.as_ref()
    }

    pub(crate) fn is_done(&self, call: usize) -> bool {
        matches!(self.outcome(call), Some(Outcome::Done { .. }))
    }

    pub(crate) fn status(&self, node: u64) -> Status {
        self.nodes[&node].status()
    }

    pub(crate) fn leader(&self) -> Option<Status> {
        let leaders = self.nodes.values().map(Node::status).filter(|it| it.role == Role::Leader);
        leaders.max_by_key(|it| it.term)
    }

    fn voters(&self) -> Vec<u64> {
        let leader = self.leader().expect("the group has a leader");
        leader.configuration.voters().map(|peer| peer.id.get()).collect()
    }

    fn request<R>(&mut self, node: u64, call: Call<R>, exits: bool) -> usize {
        let number = self.calls.len();
        self.calls.push((exits, None));
        let request = call.into_parts().expect("the arguments can be encoded").0;
        self.step(node, Input::Request(RequestId::new(number as u64), request));
        number
    }

    fn step(&mut self, id: u64, input: Input) {
        let Some(node) = self.nodes.get_mut(&id) else { return };
        let mut written = None;
        for output in node.step(input) {
            match output {
                Output::Persist(write) => written = Some(write.id()),
                Output::Send(envelope) => self.wire.push_back((self.now + self.delay, envelope)),
                Output::Reply(reply) => {
                    let number = usize::try_from(reply.id().get()).expect("the id is small");
                    self.calls[number].1 = Some(reply.outcome().clone());
                    if self.calls[number].0 {
                        self.nodes.remove(&id);
                    }
                }
                Output::Event(_) | Output::Remote(_) => {}
            }
        }
        if let Some(write) = written {
            self.step(id, Input::Persisted(write));
        }
    }
}

/// The size of a group, and the members that leave it together.
const DEPARTURES: [(u64, &[u64]); 7] = [
    (8, &[1, 2, 3, 4, 5]),
    (8, &[4, 5, 6, 7, 8]),
    (8, &[1, 5, 6, 7, 8]),
    (3, &[1, 2]),
    (3, &[2, 3]),
    (4, &[1, 3, 4]),
    (4, &[2, 3, 4]),
];

#[test]
fn members_that_leave_together_are_gone_within_six_round_trips() {
    for (size, leavers) in DEPARTURES {
        for pause in [0, 1] {
            let mut lobby = Lobby::new(size, 2);
            for &id in leavers.iter().rev() {
                lobby.exit_after(id, leave());
                lobby.run(pause);
            }
            lobby.run_until(24, |it| (0..leavers.len()).all(|call| it.is_done(call)));
            lobby.run_until(4, |it| it.leader().is_some());
            let staying: Vec<u64> = (1..=size).filter(|id| !leavers.contains(id)).collect();
            assert_eq!(lobby.voters(), staying);
            lobby.complete(staying[0], SCORES.set(0, 0));
        }
    }
}

#[test]
fn members_leave_together_although_messages_are_lost_and_repeated() {
    for (size, leavers) in DEPARTURES {
        for mut random in 0..20_u64 {
            let mut lobby = Lobby::new(size, 2);
            lobby.duplicates = random % 2 == 0;
            lobby.loses = Box::new(move |_| {
                random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                (random >> 33) % 10 == 0
            });
            for &id in leavers {
                lobby.exit_after(id, leave().with_timeout(Ticks::new(100)));
            }
            lobby.run_until(100, |it| (0..leavers.len()).all(|call| it.is_done(call)));
            lobby.loses = Box::new(|_| false);
            let stays = (1..=size).find(|id| !leavers.contains(id)).expect("one stays");
            lobby.complete(stays, SCORES.set(0, 0));
        }
    }
}

#[test]
fn a_leader_that_leaves_does_not_wait_for_all_later_removals() {
    let mut lobby = Lobby::new(8, 4);
    for id in 1..=5 {
        lobby.exit_after(id, leave().with_timeout(Ticks::new(if id == 1 { 50 } else { 80 })));
        lobby.run(9);
    }
    lobby.run_until(80, |it| (0..5).all(|call| it.is_done(call)));
    assert_eq!(lobby.voters(), [6, 7, 8]);
}

#[test]
fn a_refusal_reaches_a_follower_although_two_round_trips_exceed_the_election_timeout() {
    let mut lobby = Lobby::new(3, 4);
    let call = lobby.call(2, change_members([MemberChange::Promote(NodeId::new(99))]));
    lobby.run_until(20, |it| it.outcome(call).is_some());
    assert!(matches!(lobby.outcome(call), Some(Outcome::NotExecuted(NotExecuted::Declined(_)))));
}

#[test]
fn if_all_members_leave_the_last_voter_is_refused() {
    let last_voter = AdminRefusal::Change(ChangeRefusal::NoVoterLeft);
    let refusal = Outcome::NotExecuted(NotExecuted::Declined(last_voter));
    for (size, delay) in [(2, 0), (3, 1), (3, 2), (8, 2)] {
        let mut lobby = Lobby::new(size, delay);
        let mut calls: Vec<usize> = (1..size).map(|id| lobby.exit_after(id, leave())).collect();
        calls.push(lobby.call(size, leave()));
        lobby.run_until(28, |it| calls.iter().all(|call| it.outcome(*call).is_some()));
        assert_eq!(calls.pop().and_then(|last| lobby.outcome(last)), Some(&refusal));
        assert!(calls.iter().all(|call| lobby.is_done(*call)));
        assert_eq!(lobby.voters(), [size]);
    }
}

/// Returns five nodes whose leader cannot complete the removal of n5 while `loses` is set.
fn lobby_with_busy_leader() -> Lobby {
    let mut lobby = Lobby::new(5, 0);
    lobby.loses = Box::new(|it| it.kind() == "AppendEntries");
    lobby.call(1, change_members([MemberChange::Remove(5.into())]));
    lobby
}

#[test]
fn a_waiting_leave_does_not_run_after_the_next_request_of_its_node() {
    for node in [1, 2] {
        let mut lobby = lobby_with_busy_leader();
        let left = lobby.call(node, leave().with_timeout(Ticks::new(20)));
        lobby.run(1);
        let joined = lobby.call(node, join(true));
        lobby.run(1);
        lobby.loses = Box::new(|_| false);
        for _ in 0..30 {
            lobby.run(1);
            assert!(lobby.voters().contains(&node));
        }
        assert!(matches!(lobby.outcome(left), Some(Outcome::NotExecuted(_))));
        assert!(lobby.is_done(joined));
    }
}

#[test]
fn a_waiting_leave_that_times_out_is_unknown_and_ends_with_the_leadership() {
    let mut lobby = lobby_with_busy_leader();
    let left = lobby.call(2, leave().with_timeout(Ticks::new(5)));
    lobby.run(6);
    assert!(matches!(lobby.outcome(left), Some(Outcome::Unknown(_))));
    lobby.loses = Box::new(|it| it.from().peer.id.get() == 1);
    lobby.run(60);
    lobby.loses = Box::new(|_| false);
    lobby.complete(3, transfer_leadership(Some(1.into())));
    lobby.run(20);
    assert!(lobby.voters().contains(&2));
}

#[test]
fn only_removals_share_a_change_and_each_is_checked() {
    let mut lobby = lobby_with_busy_leader();
    let first = lobby.call(2, leave());
    let demotion = lobby.call(3, change_members([MemberChange::Demote(3.into())]));
    let all = lobby.call(4, change_members([1, 3, 4].map(|id| MemberChange::Remove(id.into()))));
    lobby.run(1);
    lobby.loses = Box::new(|_| false);
    lobby.run(6);
    let index = |call| match lobby.outcome(call) {
        Some(Outcome::Done { index, .. }) => *index,
        other => panic!("{other:?}"),
    };
    assert!(index(first) < index(demotion));
    assert!(matches!(lobby.outcome(all), Some(Outcome::NotExecuted(NotExecuted::Declined(_)))));
    assert_eq!(lobby.voters(), [1, 4]);
}

#[test]
fn the_changes_of_one_node_run_in_the_order_of_its_calls() {
    let mut lobby = lobby_with_busy_leader();
    let demotion = lobby.call(2, change_members([MemberChange::Demote(3.into())]));
    lobby.run(3);
    let promotion = lobby.call(2, change_members([MemberChange::Promote(3.into())]));
    lobby.run(1);
    lobby.loses = Box::new(|_| false);
    lobby.run_until(8, |it| it.is_done(demotion) && it.is_done(promotion));
    lobby.run(20);
    assert_eq!(lobby.voters(), [1, 2, 3, 4]);
}

#[test]
fn a_leader_announces_the_tick_that_begins_its_next_change() {
    let mut lobby = Lobby::new(3, 0);
    let [first, second] =
        [3, 9].map(|id| lobby.call(1, change_members([MemberChange::Remove(id.into())])));
    while !lobby.is_done(first) {
        let (_, envelope) = lobby.wire.pop_front().expect("the change is in progress");
        lobby.step(envelope.to().get(), Input::Receive(envelope));
    }
    assert_eq!(lobby.status(1).idle_ticks, Ticks::new(1));
    lobby.run_until(1, |it| it.is_done(second));
}

#[test]
fn a_leader_that_hands_over_announces_the_tick_that_begins_a_waiting_request() {
    for phase in 0..2 {
        let mut lobby = Lobby::new(5, 0);
        lobby.run(phase);
        lobby.call(1, leave());
        lobby.call(2, change_members([MemberChange::Remove(5.into())]));
        lobby.call(3, change_members([MemberChange::Promote(9.into())]));
        while lobby.status(1).transferring_to.is_none() {
            // The successor lacks the last entry, so it is not asked to campaign yet.
            lobby.call(1, hamok::embedding::submit(Vec::new()));
            let (_, envelope) = lobby.wire.pop_front().expect("a change is in progress");
            lobby.step(envelope.to().get(), Input::Receive(envelope));
        }
        assert_eq!(lobby.status(1).idle_ticks, Ticks::new(1), "in phase {phase}");
    }
}

#[test]
fn a_node_that_leads_again_admits_nobody_for_a_reply_to_its_earlier_term() {
    let mut lobby = Lobby::new(3, 0);
    let lead_again = |lobby: &mut Lobby| {
        for id in [2, 1] {
            lobby.complete(id, transfer_leadership(Some(id.into())));
        }
        lobby.run(2);
    };
    lead_again(&mut lobby);
    let (sender, copies) = std::sync::mpsc::channel();
    lobby.loses = Box::new(move |it| {
        let is_of_applicant = it.from().peer.id.get() == 4;
        is_of_applicant && sender.send(it.clone()).is_ok() && it.kind() == "HelloReply"
    });
    lobby.start(4, 1);
    lobby.run(5);
    lobby.paused = vec![4];
    lead_again(&mut lobby);
    let copies = Vec::from_iter(copies.try_iter());
    assert!(copies.iter().any(|it| it.kind() == "HelloReply"));
    copies.into_iter().for_each(|it| lobby.step(1, Input::Receive(it)));
    assert_eq!(lobby.status(1).configuration.peers().count(), 3);
}

#[test]
fn a_pending_call_of_ready_completes_when_its_removed_node_is_a_member_again() {
    let mut lobby = Lobby::new(3, 0);
    lobby.loses = Box::new(|it| it.kind() == "ReadIndex");
    let call = lobby.call(3, hamok::embedding::ready());
    lobby.complete(1, change_members([MemberChange::Remove(3.into())]));
    lobby.run(15);
    lobby.loses = Box::new(|_| false);
    assert_eq!(lobby.outcome(call), None);
    lobby.complete(3, join(true));
    lobby.run_until(2, |it| it.is_done(call));
}

#[test]
fn a_distant_learner_gets_its_vote_while_the_group_keeps_writing() {
    use crate::support::group::{Group, config, join};

    const COUNTS: Map<u8, u64> = Map::new("counts");
    let mut group = Group::settled(1, |_| {});
    // A round trip takes several heartbeats, but less than an election timeout.
    group.set_link(|_| Some(4));
    group.start(config(2, join(1)));

    let peer = group.status(2).identity.peer;
    for count in 0..100 {
        group.submit(1, COUNTS.set(0, count));
        group.run(1);
    }
    assert!(group.status(1).configuration.is_voter(peer));
}
