//! A group of nodes in one process, with disks that confirm writes at once and an external store.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hamok::{
    Bootstrap, Call, Codec, Config, EncodeError, Envelope, Event, Failure, Incarnation, Input,
    Node, NodeId, Output, RemoteCall, RemoteResult, Reply, RequestId, Role, Status, Stored, Ticket,
    Ticks, ValueError,
};

use crate::support::store::Store;

/// Stores keys and values as plain text.
pub(crate) struct Text;

pub(crate) struct Group {
    machines: Vec<Machine>,
    in_flight: VecDeque<Envelope>,
    /// Links that are cut, as positions of the sender and the receiver.
    cuts: BTreeSet<(usize, usize)>,
    pub(crate) store: Store,
    /// Whether the store executes calls at once. Otherwise, they are kept in `calls`.
    pub(crate) executes_calls: bool,
    /// Calls without a result, each with the node that made it.
    pub(crate) calls: VecDeque<(usize, RemoteCall)>,
    replies: BTreeMap<RequestId, Reply>,
    /// The events about remote maps, each with its node.
    pub(crate) events: Vec<(usize, Event)>,
    requests: u64,
    pub(crate) now: u64,
}

struct Machine {
    node: Option<Node>,
    disk: Stored,
    config: Config,
    life: u64,
}

/// A request that was sent, and the ticket for its reply.
pub(crate) struct Pending<R> {
    pub(crate) id: RequestId,
    pub(crate) ticket: Ticket<R>,
}

impl Group {
    /// Starts a group of `count` nodes and waits until one leads.
    pub(crate) fn new(count: u64, configure: impl Fn(&mut Config)) -> Self {
        let ids: Vec<NodeId> = (1..=count).map(NodeId::new).collect();
        let machine = |&id: &NodeId| {
            let bootstrap = match count {
                1 => Bootstrap::Found,
                _ => Bootstrap::Discover { peers: ids.clone() },
            };
            let mut config = Config::new(id, Incarnation::new(id.get() + 16), bootstrap);
            configure(&mut config);
            let node = Node::new(config.clone()).expect("a valid configuration");
            Machine { node: Some(node), disk: Stored::new(), config, life: 0 }
        };
        let mut group = Self {
            machines: ids.iter().map(machine).collect(),
            in_flight: VecDeque::new(),
            cuts: BTreeSet::new(),
            store: Store::default(),
            executes_calls: true,
            calls: VecDeque::new(),
            replies: BTreeMap::new(),
            events: Vec::new(),
            requests: 0,
            now: 0,
        };
        group.run(100);
        group
    }

    pub(crate) fn node(&self, at: usize) -> &Node {
        self.machines[at].node.as_ref().expect("the node is running")
    }

    pub(crate) fn status(&self, at: usize) -> Status {
        self.node(at).status()
    }

    /// The leader of the highest term.
    pub(crate) fn leader(&self) -> usize {
        let up = (0..self.machines.len()).filter(|&at| self.machines[at].node.is_some());
        let leaders = up.filter(|&at| self.status(at).role == Role::Leader);
        leaders.max_by_key(|&at| self.status(at).term).expect("a leader exists")
    }

    /// A node that is not the leader.
    pub(crate) fn follower(&self) -> usize {
        (self.leader() + 1) % self.machines.len()
    }

    pub(crate) fn request<R>(&mut self, at: usize, call: Call<R>) -> Pending<R> {
        let (request, ticket) = call.into_parts().expect("the request encodes");
        self.requests += 1;
        let id = RequestId::new(self.requests);
        self.input(at, Input::Request(id, request));
        self.settle();
        Pending { id, ticket }
    }

    /// The reply, if it has arrived.
    pub(crate) fn reply(&self, id: RequestId) -> Option<&Reply> {
        self.replies.get(&id)
    }

    /// The result of a request, if its reply has arrived.
    pub(crate) fn redeem<R>(&mut self, pending: &Pending<R>) -> Option<Result<R, Failure>> {
        let reply = self.reply(pending.id)?.clone();
        Some(pending.ticket.clone().redeem(reply))
    }

    /// Sends a request and waits for the result.
    pub(crate) fn call<R>(&mut self, at: usize, call: Call<R>) -> Result<R, Failure> {
        let pending = self.request(at, call);
        for _ in 0..1000 {
            if let Some(result) = self.redeem(&pending) {
                return result;
            }
            self.run(1);
        }
        panic!("no reply to {}", pending.id);
    }

    /// Lets the store execute the first call, and returns the result to its node.
    pub(crate) fn execute_next(&mut self) {
        let (at, call) = self.calls.pop_front().expect("a call is pending");
        let result = self.store.perform(&call);
        self.answer(at, &call, result);
    }

    pub(crate) fn answer(&mut self, at: usize, call: &RemoteCall, result: RemoteResult) {
        self.input(at, Input::Remote(call.id(), result));
        self.settle();
    }

    pub(crate) fn is_up(&self, at: usize) -> bool {
        self.machines[at].node.is_some()
    }

    /// The number of restarts of a node.
    pub(crate) fn life(&self, at: usize) -> u64 {
        self.machines[at].life
    }

    /// Removes and returns the only call.
    pub(crate) fn only_call(&mut self) -> (usize, RemoteCall) {
        assert_eq!(self.calls.len(), 1, "{:?}", self.calls);
        self.calls.pop_front().expect("one call is pending")
    }

    /// Advances all clocks and delivers all messages.
    pub(crate) fn run(&mut self, ticks: u64) {
        for _ in 0..ticks {
            self.now += 1;
            for at in 0..self.machines.len() {
                self.input(at, Input::Tick(Ticks::new(1)));
            }
            self.settle();
        }
    }

    /// Advances the clock of one node with a single input.
    pub(crate) fn tick(&mut self, at: usize, ticks: u64) {
        self.now += ticks;
        self.input(at, Input::Tick(Ticks::new(ticks)));
        self.settle();
    }

    /// Advances time until the condition holds.
    pub(crate) fn run_until(&mut self, what: &str, mut holds: impl FnMut(&Self) -> bool) {
        for _ in 0..1000 {
            if holds(self) {
                return;
            }
            self.run(1);
        }
        panic!("timed out waiting until {what}");
    }

    /// Cuts all links of a node.
    pub(crate) fn isolate(&mut self, at: usize) {
        let others = (0..self.machines.len()).filter(|&other| other != at);
        self.cuts.extend(others.flat_map(|other| [(at, other), (other, at)]));
    }

    pub(crate) fn heal(&mut self) {
        self.cuts.clear();
    }

    /// Stops a node and keeps its disk.
    pub(crate) fn kill(&mut self, at: usize) {
        self.machines[at].node = None;
    }

    pub(crate) fn restore(&mut self, at: usize) {
        let Machine { node, disk, config, life } = &mut self.machines[at];
        *life += 1;
        let restored = Node::restore(config.clone(), disk.clone());
        *node = Some(restored.expect("the disk can be restored"));
        self.input(at, Input::Tick(Ticks::ZERO));
        self.settle();
    }

    /// The events of a node about remote maps, as text.
    pub(crate) fn events_of(&self, by: usize) -> Vec<String> {
        let events = self.events.iter().filter(|(at, _)| *at == by);
        events.map(|(_, event)| event.to_string()).collect()
    }

    pub(crate) fn input(&mut self, at: usize, input: Input) {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let Machine { node: Some(node), disk, .. } = &mut self.machines[at] else { return };
            for output in node.step(input) {
                match output {
                    Output::Persist(write) => {
                        disk.apply(&write).expect("writes arrive in order");
                        inputs.push_back(Input::Persisted(write.id()));
                    }
                    Output::Send(envelope) => self.in_flight.push_back(envelope),
                    Output::Reply(reply) => {
                        let before = self.replies.insert(reply.id(), reply);
                        assert!(before.is_none(), "a second reply: {before:?}");
                    }
                    Output::Event(event) => {
                        if matches!(
                            event,
                            Event::Changed(_)
                                | Event::RemoteRefused { .. }
                                | Event::RemoteResultIgnored { .. }
                        ) {
                            self.events.push((at, event));
                        }
                    }
                    Output::Remote(call) if self.executes_calls => {
                        let result = self.store.perform(&call);
                        inputs.push_back(Input::Remote(call.id(), result));
                    }
                    Output::Remote(call) => self.calls.push_back((at, call)),
                }
            }
            if inputs.is_empty() && self.node(at).idle_ticks() == Ticks::ZERO {
                inputs.push_back(Input::Tick(Ticks::ZERO));
            }
        }
    }

    /// Delivers the messages in flight, and those sent in response, for a number of rounds. Later
    /// messages are lost.
    pub(crate) fn settle_rounds(&mut self, rounds: u64) {
        for _ in 0..rounds {
            let mut round = std::mem::take(&mut self.in_flight);
            for envelope in round.drain(..) {
                let to = usize::try_from(envelope.to().get() - 1).expect("node ids are small");
                self.input(to, Input::Receive(envelope));
            }
        }
        self.in_flight.clear();
    }

    pub(crate) fn settle(&mut self) {
        while let Some(envelope) = self.in_flight.pop_front() {
            let position = |id: NodeId| usize::try_from(id.get() - 1).expect("node ids are small");
            let (from, to) = (position(envelope.from().peer.id), position(envelope.to()));
            if !self.cuts.contains(&(from, to)) {
                self.input(to, Input::Receive(envelope));
            }
        }
    }
}

impl Codec<String> for Text {
    fn encode(value: &String) -> Result<Vec<u8>, EncodeError> {
        Ok(value.clone().into_bytes())
    }

    fn decode(bytes: &[u8]) -> Result<String, ValueError> {
        Ok(String::from_utf8_lossy(bytes).into_owned())
    }
}
