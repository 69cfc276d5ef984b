//! Nodes in virtual time, on links with a delay, and an external store. Writes are durable at once.

#![allow(dead_code, reason = "each test program uses a part of it")]

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hamok::codecs::Bytes;
use hamok::embedding::{
    Bootstrap, Envelope, Incarnation, Input, Output, Preceding, Reply, Request, RequestId, Stored,
    Ticket, Write, WriteId,
};
use hamok::events::{Change, Event};
use hamok::operating::{Configuration, Role, Status};
use hamok::stores::RemoteCall;
use hamok::views::MapView;
use hamok::{Call, Config, Failure, Map, Node, NodeId, Ticks};

use super::store::Store;

pub(crate) struct Group {
    pub(crate) nodes: BTreeMap<u64, Node>,
    pub(crate) files: BTreeMap<u64, Vec<u8>>,
    /// The configuration of the last start of each node.
    pub(crate) configs: BTreeMap<u64, Config>,
    starts: BTreeMap<u64, u64>,
    link: Link,
    isolated: BTreeSet<u64>,
    /// The envelopes in transit, by the time of their arrival and their number.
    pub(crate) in_transit: BTreeMap<(u64, u64), Envelope>,
    pub(crate) events: Vec<(u64, Event)>,
    /// The replies that no test has taken.
    pub(crate) replies: BTreeMap<RequestId, Reply>,
    answered: BTreeSet<RequestId>,
    pub(crate) now: u64,
    last_number: u64,
    /// If set, a node can only send to addresses that it has learned.
    pub(crate) addresses: Option<Addresses>,
    /// A node whose disk confirms nothing, and its last write.
    pub(crate) stalled: Option<(u64, Option<WriteId>)>,
    pub(crate) store: Store,
    /// Whether the store executes calls at once. Otherwise, they are kept in `calls`.
    pub(crate) executes_calls: bool,
    /// Calls to the store without a result, each with the node that made it.
    pub(crate) calls: VecDeque<(u64, RemoteCall)>,
}

/// A call that was made.
pub(crate) struct Pending<R> {
    pub(crate) id: RequestId,
    ticket: Ticket<R>,
}

/// Returns the ticks that an envelope needs, or `None` if it is lost.
type Link = Box<dyn FnMut(&Envelope) -> Option<u64>>;

/// The transport that the manual describes for programs that embed the core.
#[derive(Default)]
pub(crate) struct Addresses {
    /// The first node has the address of the second.
    known: BTreeSet<(u64, u64)>,
    /// The envelopes for which the sender had no address.
    pub(crate) missed: Vec<String>,
}

impl Addresses {
    pub(crate) fn of(id: u64) -> Bytes {
        Bytes::copy_from(format!("address of {id}").as_bytes())
    }

    fn on_start(&mut self, config: &Config, stored: &Configuration) {
        let id = config.id.get();
        self.known.retain(|(node, _)| *node != id);
        if let Bootstrap::Join { contacts, .. } = &config.bootstrap {
            self.known.extend(contacts.iter().map(|contact| (id, contact.get())));
        }
        self.learn_members(id, stored);
    }

    /// Returns false for an envelope that cannot be sent.
    fn on_output(&mut self, id: u64, output: &Output) -> bool {
        if let Output::Event(Event::MembersChanged { configuration }) = output {
            self.learn_members(id, configuration);
        } else if let Output::Event(Event::PeerIntroduced { identity, metadata }) = output {
            self.learn(id, identity.peer.id, metadata);
        } else if let Output::Send(envelope) = output
            && !self.known.contains(&ends(envelope))
        {
            self.missed.push(envelope.to_string());
            return false;
        }
        true
    }

    fn learn_members(&mut self, id: u64, configuration: &Configuration) {
        configuration.members().for_each(|(peer, it)| self.learn(id, peer.id, &it.metadata));
    }

    fn learn(&mut self, id: u64, peer: NodeId, metadata: &Bytes) {
        self.known.extend((*metadata == Self::of(peer.get())).then_some((id, peer.get())));
    }
}

pub(crate) fn config(id: u64, bootstrap: Bootstrap) -> Config {
    Config::latest(NodeId::new(id), Incarnation::new(id * 1_000), bootstrap)
}

/// Gives a node another number than its first start had, as a restore requires.
pub(crate) fn restarted(mut config: Config) -> Config {
    config.incarnation = Incarnation::new(!config.incarnation.get());
    config
}

pub(crate) fn join(contact: u64) -> Bootstrap {
    Bootstrap::Join { contacts: vec![NodeId::new(contact)], voter: true }
}

/// Returns the sender and the receiver.
pub(crate) fn ends(envelope: &Envelope) -> (u64, u64) {
    (envelope.from().peer.id.get(), envelope.to().get())
}

impl Group {
    /// Creates a network without nodes, on which each envelope needs `delay` ticks.
    pub(crate) fn empty(delay: u64) -> Self {
        Self {
            nodes: BTreeMap::new(),
            files: BTreeMap::new(),
            configs: BTreeMap::new(),
            starts: BTreeMap::new(),
            link: Box::new(move |_| Some(delay)),
            isolated: BTreeSet::new(),
            in_transit: BTreeMap::new(),
            events: Vec::new(),
            replies: BTreeMap::new(),
            answered: BTreeSet::new(),
            now: 0,
            last_number: 0,
            addresses: None,
            stalled: None,
            store: Store::default(),
            executes_calls: true,
            calls: VecDeque::new(),
        }
    }

    /// Starts nodes that discover each other.
    pub(crate) fn discover(&mut self, size: u64, configure: impl Fn(&mut Config)) {
        for id in 1..=size {
            let peers = (1..=size).map(NodeId::new).collect();
            let mut config = config(id, Bootstrap::Discover { peers });
            configure(&mut config);
            self.start(config);
        }
    }

    /// Returns a group at the moment at which all of its nodes are ready.
    pub(crate) fn of(size: u64, delay: u64, configure: impl Fn(&mut Config)) -> Self {
        let mut group = Self::empty(delay);
        group.discover(size, configure);
        group.run_until(|group| group.nodes.values().all(|node| node.status().ready));
        group
    }

    /// Returns a group on links without delay. It has switched to the format version of its
    /// nodes, and has nothing left to do.
    pub(crate) fn settled(size: u64, configure: impl Fn(&mut Config)) -> Self {
        let mut group = Self::of(size, 0, configure);
        let version = group.configs.values().map(|config| config.newest_version).min();
        group.run_until(|group| {
            group.nodes.values().all(|node| Some(node.status().version) == version)
        });

        group.settle();
        group.events.clear();
        group
    }

    pub(crate) fn set_link(&mut self, link: impl FnMut(&Envelope) -> Option<u64> + 'static) {
        self.link = Box::new(link);
    }

    /// Drops all messages to and from a node, until `heal`.
    pub(crate) fn isolate(&mut self, id: u64) {
        self.isolated.insert(id);
    }

    pub(crate) fn heal(&mut self) {
        self.isolated.clear();
    }

    /// Starts a node, from its file if it has one.
    pub(crate) fn start(&mut self, config: Config) {
        let id = config.id.get();
        let node = match self.files.get(&id) {
            Some(file) => {
                let stored = Stored::decode(file).expect("the file is intact");
                Node::restore(restarted(config.clone()), stored).expect("the file is valid")
            }
            None => Node::new(config.clone()).expect("the configuration is valid"),
        };
        if let Some(addresses) = &mut self.addresses {
            addresses.on_start(&config, &node.status().configuration);
        }

        self.nodes.insert(id, node);
        self.configs.insert(id, config);
        *self.starts.entry(id).or_default() += 1;
        self.step(id, [Input::Tick(Ticks::ZERO)]);
    }

    /// Stops a node and keeps its file.
    pub(crate) fn kill(&mut self, id: u64) {
        self.nodes.remove(&id).expect("the node is running");
    }

    /// Starts a node with its last configuration.
    pub(crate) fn restore(&mut self, id: u64) {
        self.start(self.configs[&id].clone());
        self.settle();
    }

    pub(crate) fn is_up(&self, id: u64) -> bool {
        self.nodes.contains_key(&id)
    }

    /// How often a node has started.
    pub(crate) fn life(&self, id: u64) -> u64 {
        self.starts[&id]
    }

    /// The running nodes.
    pub(crate) fn ids(&self) -> Vec<u64> {
        self.nodes.keys().copied().collect()
    }

    pub(crate) fn node(&self, id: u64) -> &Node {
        &self.nodes[&id]
    }

    pub(crate) fn status(&self, id: u64) -> Status {
        self.node(id).status()
    }

    pub(crate) fn map<K, V, C>(&self, id: u64, map: &Map<K, V, C>) -> MapView<'_, K, V, C> {
        self.node(id).map(map)
    }

    /// The leader of the highest term.
    pub(crate) fn find_leader(&self) -> Option<u64> {
        let leaders = self.ids().into_iter().filter(|id| self.status(*id).role == Role::Leader);
        leaders.max_by_key(|id| self.status(*id).term)
    }

    pub(crate) fn leader(&self) -> u64 {
        self.find_leader().expect("a leader exists")
    }

    /// A node that is not the leader.
    pub(crate) fn follower(&self) -> u64 {
        let leader = self.leader();
        self.ids().into_iter().find(|id| *id != leader).expect("the group has several nodes")
    }

    /// Removes and returns the events of a node.
    pub(crate) fn take_events(&mut self, id: u64) -> Vec<Event> {
        self.events.extract_if(.., |(node, _)| *node == id).map(|(_, event)| event).collect()
    }

    /// The changes of collections among these events.
    pub(crate) fn take_changes(&mut self, id: u64) -> Vec<Change> {
        let change = |event| if let Event::Changed(change) = event { Some(change) } else { None };
        self.take_events(id).into_iter().filter_map(change).collect()
    }

    /// Makes a call, and returns at the moment of its reply.
    pub(crate) fn call<R>(&mut self, id: u64, call: Call<R>) -> Result<R, Failure> {
        let pending = self.request(id, call);
        self.result(pending)
    }

    /// Makes a call, and delivers no message.
    pub(crate) fn request<R>(&mut self, id: u64, call: Call<R>) -> Pending<R> {
        self.request_with(id, call, |request| request)
    }

    /// The same with a changed request.
    pub(crate) fn request_with<R>(
        &mut self,
        id: u64,
        call: Call<R>,
        change: fn(Request) -> Request,
    ) -> Pending<R> {
        assert!(self.is_up(id), "n{id} is not running");
        let (request, ticket) = call.into_parts().expect("the arguments can be encoded");
        self.last_number += 1;
        let number = RequestId::new(self.last_number);
        self.step(id, [Input::Request(number, change(request))]);
        Pending { id: number, ticket }
    }

    /// Makes a call, and lets it proceed as far as it can while no time passes.
    pub(crate) fn submit<R>(&mut self, id: u64, call: Call<R>) -> Pending<R> {
        let pending = self.request(id, call);
        self.settle();
        pending
    }

    pub(crate) fn is_answered<R>(&self, pending: &Pending<R>) -> bool {
        self.replies.contains_key(&pending.id)
    }

    /// The result of a call, if its reply has arrived.
    pub(crate) fn redeem<R>(&self, pending: &Pending<R>) -> Option<Result<R, Failure>> {
        let reply = self.replies.get(&pending.id)?.clone();
        Some(pending.ticket.clone().redeem(reply))
    }

    /// Returns at the moment of the reply, unless that has passed.
    pub(crate) fn reply<R>(&mut self, pending: Pending<R>) -> (Ticket<R>, Reply) {
        self.run_until(|group| group.is_answered(&pending));
        (pending.ticket, self.replies.remove(&pending.id).expect("the reply has arrived"))
    }

    pub(crate) fn result<R>(&mut self, pending: Pending<R>) -> Result<R, Failure> {
        let (ticket, reply) = self.reply(pending);
        ticket.redeem(reply)
    }

    /// Waits until all nodes have applied all committed entries.
    pub(crate) fn sync(&mut self) {
        for id in self.ids() {
            self.call(id, hamok::sync()).expect("a leader exists");
        }
    }

    /// Advances all clocks, and delivers the messages that arrive in this time.
    pub(crate) fn run(&mut self, ticks: u64) {
        self.settle();
        for _ in 0..ticks {
            self.tick_all();
            self.settle();
        }
    }

    /// Advances the clock of one node with a single input.
    pub(crate) fn tick(&mut self, id: u64, ticks: u64) {
        self.now += ticks;
        self.step(id, [Input::Tick(Ticks::new(ticks))]);
        self.settle();
    }

    /// Evaluates the condition after each envelope and each tick.
    #[track_caller]
    pub(crate) fn run_until(&mut self, mut is_done: impl FnMut(&Self) -> bool) {
        let end = self.now + MAX_TICKS;
        while !is_done(self) {
            assert!(self.now <= end, "the condition does not hold after {MAX_TICKS} ticks");
            if !self.process_next() {
                self.tick_all();
            }
        }
    }

    /// The same while no time passes.
    #[track_caller]
    pub(crate) fn process_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        while !is_done(self) {
            assert!(self.process_next(), "the condition does not hold before the next tick");
        }
    }

    /// Continues until nothing happens before the next tick.
    pub(crate) fn settle(&mut self) {
        while self.process_next() {}
    }

    /// Delivers the messages in transit, and those sent in response, for a number of rounds. Later
    /// messages are lost.
    pub(crate) fn settle_rounds(&mut self, rounds: u64) {
        for _ in 0..rounds {
            for envelope in std::mem::take(&mut self.in_transit).into_values() {
                self.deliver(envelope);
            }
        }
        self.in_transit.clear();
    }

    /// Passes inputs to a node in one step, then the responses of its disk and of the store.
    pub(crate) fn step<const N: usize>(&mut self, id: u64, inputs: [Input; N]) {
        let mut inputs = Vec::from(inputs);
        while !inputs.is_empty() {
            let Some(node) = self.nodes.get_mut(&id) else { return };
            let mut outputs = Vec::new();
            node.step_all(inputs.drain(..), &mut outputs);

            for output in outputs {
                inputs.extend(self.carry_out(id, output));
            }
        }
    }

    fn tick_all(&mut self) {
        self.now += 1;
        for id in self.ids() {
            self.step(id, [Input::Tick(Ticks::new(1))]);
        }
    }

    /// Delivers an envelope, or lets a node continue its work. Returns false if neither is due.
    fn process_next(&mut self) -> bool {
        if let Some(first) = self.in_transit.first_entry()
            && first.key().0 <= self.now
        {
            let envelope = first.remove();
            self.deliver(envelope);
            return true;
        }

        let busy = self.nodes.iter().find(|(_, node)| node.idle_ticks() == Ticks::ZERO);
        let Some((&id, _)) = busy else { return false };
        self.step(id, [Input::Tick(Ticks::ZERO)]);
        true
    }

    fn deliver(&mut self, envelope: Envelope) {
        let (from, to) = ends(&envelope);
        if self.isolated.contains(&to) {
            return;
        }

        if let Some(addresses) = &mut self.addresses {
            addresses.known.insert((to, from));
        }
        self.step(to, [Input::Receive(envelope)]);
    }

    /// Returns the response of the disk or the store, if it is immediate.
    fn carry_out(&mut self, id: u64, output: Output) -> Option<Input> {
        if self.addresses.as_mut().is_some_and(|addresses| !addresses.on_output(id, &output)) {
            return None;
        }

        match output {
            Output::Persist(write) => return self.persist(id, &write),
            Output::Send(envelope) => self.send(id, envelope),
            Output::Reply(reply) => {
                assert!(self.answered.insert(reply.id()), "a second reply: {reply}");
                self.replies.insert(reply.id(), reply);
            }
            Output::Event(event) => self.events.push((id, event)),
            Output::Remote(call) if self.executes_calls => {
                return Some(Input::Remote(call.id(), self.store.perform(&call)));
            }
            Output::Remote(call) => self.calls.push_back((id, call)),
        }
        None
    }

    fn persist(&mut self, id: u64, write: &Write) -> Option<Input> {
        let file = self.files.entry(id).or_default();
        if write.starts_file() {
            file.clear();
        }
        write.encode_append(Preceding::Synced, file);

        if let Some((_, last)) = self.stalled.as_mut().filter(|(node, _)| *node == id) {
            *last = Some(write.id());
            return None;
        }
        Some(Input::Persisted(write.id()))
    }

    fn send(&mut self, id: u64, envelope: Envelope) {
        if self.isolated.contains(&id) {
            return;
        }

        let Some(delay) = (self.link)(&envelope) else { return };
        self.last_number += 1;
        self.in_transit.insert((self.now + delay, self.last_number), envelope);
    }
}

/// Exceeds the number of ticks for which any test waits.
const MAX_TICKS: u64 = 1_000;
