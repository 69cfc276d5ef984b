//! A group of real nodes that records everything.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hamok::embedding::{
    Bootstrap, Envelope, Incarnation, Input, Outcome, Output, Reply, RequestId, Stored, Ticket,
    Write,
};
use hamok::operating::{Role, Status};
use hamok::stores::RemoteResult;
use hamok::{Call, Collection, Config, Map, Node, NodeId, Ticks};

use super::recording::{Nodes, RecordedEvent, RecordedStep, Recording};
use crate::collections::{CallResult, MapOperation, Operation};
use crate::history::{CallId, CallOutcome};
use crate::observation::NodeState;
use crate::setup::{Moment, SimTime, parts_of, request_of};

/// Real nodes with a perfect network and perfect disks, unless a test changes them.
#[derive(Default)]
pub(super) struct Group {
    nodes: BTreeMap<NodeId, Node>,
    states: Nodes,
    /// With the numbers of the steps that sent them.
    messages: VecDeque<(Envelope, u64)>,
    /// The step that sent the message which is being received.
    received: Option<u64>,
    writes: BTreeMap<NodeId, VecDeque<Write>>,
    pub(super) slow_disks: BTreeSet<NodeId>,
    pub(super) isolated: BTreeSet<NodeId>,
    /// The messages of this kind wait until [`Group::release`].
    pub(super) holds: Option<&'static str>,
    held: Vec<(Envelope, u64)>,
    pub(super) replies: BTreeMap<RequestId, Reply>,
    requests: u64,
    pub(super) recording: Recording,
}

/// The number and the ticket of a call.
type Begun = (u64, Ticket<Value>);
type Value = Option<String>;

impl Group {
    /// Returns a group with a leader.
    pub(super) fn founded(size: u64, change: impl Fn(&mut Config)) -> Self {
        let ids: Vec<NodeId> = (1..=size).map(NodeId::new).collect();
        let states = ids.iter().map(|&id| {
            let bootstrap = Bootstrap::Discover { peers: ids.clone() };
            let mut config = Config::latest(id, Incarnation::new(100 + id.get()), bootstrap);
            config.verbose = true;
            change(&mut config);
            let (issued, confirmed) = (Stored::new(), Stored::new());
            (id, NodeState { id, config, up: false, ticks: 0, status: None, issued, confirmed })
        });
        let mut group = Self { states: states.collect(), ..Self::default() };
        ids.iter().for_each(|&id| group.start(id));
        group.pass_time(60);
        group
    }

    pub(super) fn start(&mut self, id: NodeId) {
        let state = self.states.get_mut(&id).expect("the node is in the group");
        let mut config = state.config.clone();
        let image = state.confirmed.clone();
        let node = match image.peer() {
            None => Node::new(config).expect("the configuration is valid"),
            Some(_) => {
                config.incarnation = Incarnation::new(1_000 + self.recording.events.len() as u64);
                Node::restore(config, image.clone()).expect("the disk is readable")
            }
        };
        (state.up, state.ticks) = (true, 0);
        state.status = Some(node.status());
        state.issued = image;
        self.nodes.insert(id, node);
        self.recording.events.push(RecordedEvent::Start(id, self.states.clone()));
        self.step(id, Input::Tick(Ticks::ZERO));
        self.settle();
    }

    pub(super) fn crash(&mut self, id: NodeId) {
        self.recording.events.push(RecordedEvent::Crash(id, self.states.clone()));
        self.nodes.remove(&id);
        self.writes.remove(&id);
        self.states.get_mut(&id).expect("the node is in the group").up = false;
    }

    pub(super) fn step(&mut self, id: NodeId, input: Input) {
        let moment = self.moment();
        let Some(node) = self.nodes.get_mut(&id) else { return };
        let fed = input.clone();
        let outputs = node.step(input);
        let state = self.states.get_mut(&id).expect("the node is in the group");
        if let Input::Tick(ticks) = &fed {
            state.ticks += ticks.get();
        }

        let mut replaced = None;
        for output in &outputs {
            match output {
                Output::Persist(write) => {
                    if write.starts_file() {
                        replaced.get_or_insert(state.issued.clone());
                    }
                    state.issued.apply(write).expect("writes are applied in order");
                    self.writes.entry(id).or_default().push_back(write.clone());
                }
                Output::Send(envelope) => self.messages.push_back((envelope.clone(), moment.step)),
                Output::Reply(reply) => _ = self.replies.insert(reply.id(), reply.clone()),
                Output::Event(_) | Output::Remote(_) => {}
            }
        }
        let before = state.status.replace(node.status()).expect("the node has started");
        self.recording.events.push(RecordedEvent::Step(Box::new(RecordedStep {
            moment,
            node: id,
            inputs: vec![fed],
            outputs,
            before,
            after: self.nodes[&id].status(),
            replaced,
            nodes: self.states.clone(),
            exchanged: 0,
            sent: vec![self.received],
        })));
    }

    fn moment(&self) -> Moment {
        let step = self.recording.events.len() as u64;
        Moment { at: SimTime::from_micros(step), step }
    }

    /// Delivers messages and confirms writes until nothing is pending.
    pub(super) fn settle(&mut self) {
        loop {
            if let Some((envelope, sent)) = self.messages.pop_front() {
                let (from, to) = (envelope.from().peer.id, envelope.to());
                if self.holds == Some(envelope.kind()) {
                    self.held.push((envelope, sent));
                } else if !self.isolated.contains(&from) && !self.isolated.contains(&to) {
                    self.received = Some(sent);
                    self.step(to, Input::Receive(envelope));
                    self.received = None;
                }
            } else if let Some(id) = self.due_disk() {
                self.confirm(id);
            } else if let Some(id) = self.busy() {
                self.step(id, Input::Tick(Ticks::ZERO));
            } else {
                return;
            }
        }
    }

    /// Delivers the held messages, also those of isolated nodes.
    pub(super) fn release(&mut self) {
        for (envelope, sent) in std::mem::take(&mut self.held) {
            self.received = Some(sent);
            self.step(envelope.to(), Input::Receive(envelope));
        }
        self.received = None;
        self.settle();
    }

    pub(super) fn status(&self, id: NodeId) -> Status {
        self.nodes[&id].status()
    }

    /// Returns a node with unfinished work.
    pub(super) fn busy(&self) -> Option<NodeId> {
        let busy = |(_, node): &(&NodeId, &Node)| node.idle_ticks() == Ticks::ZERO;
        self.nodes.iter().find(busy).map(|(id, _)| *id)
    }

    pub(super) fn due_disk(&self) -> Option<NodeId> {
        let due = |(id, writes): &(&NodeId, &VecDeque<Write>)| {
            !writes.is_empty() && !self.slow_disks.contains(id)
        };
        self.writes.iter().find(due).map(|(id, _)| *id)
    }

    pub(super) fn confirm(&mut self, id: NodeId) {
        let write = self.writes.get_mut(&id).and_then(VecDeque::pop_front);
        let write = write.expect("a write is due");
        let state = self.states.get_mut(&id).expect("the node is in the group");
        state.confirmed.apply(&write).expect("writes are applied in order");
        self.step(id, Input::Persisted(write.id()));
    }

    pub(super) fn pass_time(&mut self, ticks: u64) {
        for _ in 0..ticks {
            let ids: Vec<NodeId> = self.nodes.keys().copied().collect();
            ids.into_iter().for_each(|id| self.pass_time_at(id, 1));
        }
    }

    pub(super) fn pass_time_at(&mut self, id: NodeId, ticks: u64) {
        self.step(id, Input::Tick(Ticks::new(ticks)));
        self.settle();
    }

    pub(super) fn leader(&self) -> NodeId {
        let leads = |id: &&NodeId| self.nodes[*id].status().role == Role::Leader;
        *self.nodes.keys().find(leads).expect("there is a leader")
    }

    pub(super) fn leader_but(&self, deposed: NodeId) -> NodeId {
        let leads = |id: &&NodeId| **id != deposed && self.nodes[*id].status().role == Role::Leader;
        *self.nodes.keys().find(leads).expect("there is another leader")
    }

    pub(super) fn others(&self, one: NodeId) -> [NodeId; 2] {
        let others: Vec<NodeId> = self.states.keys().copied().filter(|id| *id != one).collect();
        others.try_into().expect("the group has three nodes")
    }

    /// Passes the result of the last call on the external store to the leader.
    pub(super) fn answer_store(&mut self, result: RemoteResult) {
        let call = self.recording.remote_calls().last().expect("the leader has called").id();
        self.step(self.leader(), Input::Remote(call, result));
        self.pass_time(5);
    }

    pub(super) fn restore_disk(&mut self, id: NodeId) {
        self.slow_disks.remove(&id);
        self.settle();
    }

    pub(super) fn set(&mut self, node: NodeId, key: &str, value: &str) {
        let ticket = self.begin_set(node, key, value);
        self.end(ticket);
    }

    pub(super) fn begin_set(&mut self, node: NodeId, key: &str, value: &str) -> Begun {
        let (key, value) = (key.to_owned(), value.to_owned());
        let call = MAP.set(&key, &value);
        self.begin(node, call, MapOperation::Set { key, value })
    }

    pub(super) fn read(&mut self, node: NodeId, key: &str) {
        let ticket = self.begin(node, MAP.read(key), MapOperation::Read { key: key.to_owned() });
        self.end(ticket);
    }

    /// Makes a call that enters no history, and lets it proceed while no time passes.
    pub(super) fn request<R>(&mut self, node: NodeId, call: Call<R>) -> RequestId {
        self.requests += 1;
        let id = RequestId::new(self.requests);
        self.step(node, Input::Request(id, request_of(call)));
        self.settle();
        id
    }

    /// Requests a change of the group itself, and waits until it is complete.
    pub(super) fn change_group(&mut self, node: NodeId, call: Call<()>) {
        let id = self.request(node, call);
        self.pass_time(40);
        let reply = self.replies.remove(&id).expect("the group is healthy");
        assert!(matches!(reply.outcome(), Outcome::Done { .. }), "{reply}");
    }

    pub(super) fn remove(&mut self, node: NodeId, key: &str) {
        let ticket = self.begin(node, MAP.remove(key), MapOperation::Remove { key: key.into() });
        self.end(ticket);
    }

    fn begin(&mut self, node: NodeId, call: Call<Value>, operation: MapOperation) -> Begun {
        let (request, ticket) = parts_of(call);
        self.requests += 1;
        let number = self.requests;
        let call = CallId { client: number, number: 1 };
        self.recording.history.invoke(call, self.moment(), MAP.name(), Operation::Map(operation));
        self.step(node, Input::Request(RequestId::new(number), request));
        self.settle();
        (number, ticket)
    }

    fn end(&mut self, (number, ticket): Begun) {
        // Followers complete reads and learn about commits with the next heartbeats.
        self.pass_time(4);
        let reply = self.replies.remove(&RequestId::new(number)).expect("the group is healthy");
        let Outcome::Done { index, .. } = reply.outcome() else { panic!("{reply}") };
        let index = Some(index.get());
        let result = CallResult::Value(ticket.redeem(reply).expect("the request was executed"));
        let call = CallId { client: number, number: 1 };
        let outcome = CallOutcome::Done { index, result };
        self.recording.history.complete(call, self.moment(), outcome);
    }
}

const MAP: Map<String, String> = Map::new("m");
