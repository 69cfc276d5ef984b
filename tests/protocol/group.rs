//! Nodes in virtual time, on links with a delay. Writes are durable at once.

use std::collections::{BTreeMap, BTreeSet};

use hamok::{
    Bootstrap, Bytes, Call, Config, Configuration, Envelope, Event, Failure, Incarnation, Input,
    Node, NodeId, Output, Reply, Request, RequestId, Role, Status, Stored, Ticket, Ticks, WriteId,
};

pub(crate) struct Group {
    pub(crate) nodes: BTreeMap<u64, Node>,
    pub(crate) files: BTreeMap<u64, Vec<u8>>,
    link: Link,
    /// The envelopes in transit, by the time of their arrival and their number.
    pub(crate) in_transit: BTreeMap<(u64, u64), Envelope>,
    pub(crate) events: Vec<(u64, Event)>,
    pub(crate) replies: BTreeMap<u64, Reply>,
    pub(crate) now: u64,
    last_number: u64,
    /// If set, a node can only send to addresses that it has learned.
    pub(crate) addresses: Option<Addresses>,
    /// A node whose disk confirms nothing, and its last write.
    pub(crate) stalled: Option<(u64, Option<WriteId>)>,
}

/// A call that was made.
pub(crate) struct Made<R>(pub(crate) RequestId, Ticket<R>);

/// Returns the ticks that an envelope needs, or `None` if it is lost.
type Link = Box<dyn FnMut(&Envelope) -> Option<u64>>;

/// The transport that `docs/embedding.md` describes.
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
            link: Box::new(move |_| Some(delay)),
            in_transit: BTreeMap::new(),
            events: Vec::new(),
            replies: BTreeMap::new(),
            now: 0,
            last_number: 0,
            addresses: None,
            stalled: None,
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

    pub(crate) fn set_link(&mut self, link: impl FnMut(&Envelope) -> Option<u64> + 'static) {
        self.link = Box::new(link);
    }

    /// Starts a node, from its file if it has one.
    pub(crate) fn start(&mut self, config: Config) {
        let id = config.id.get();
        let node = match self.files.get(&id) {
            Some(file) => {
                let stored = Stored::decode(file).expect("the file is intact");
                Node::restore(config.clone(), stored).expect("the file is valid")
            }
            None => Node::new(config.clone()).expect("the configuration is valid"),
        };
        if let Some(addresses) = &mut self.addresses {
            addresses.on_start(&config, &node.status().configuration);
        }
        self.nodes.insert(id, node);
        self.step(id, [Input::Tick(Ticks::ZERO)]);
    }

    pub(crate) fn status(&self, id: u64) -> Status {
        self.nodes[&id].status()
    }

    pub(crate) fn leader(&self) -> Option<u64> {
        self.nodes.keys().copied().find(|id| self.status(*id).role == Role::Leader)
    }

    /// Makes a call, and returns at the moment of its reply.
    pub(crate) fn call<R>(&mut self, id: u64, call: Call<R>) -> Result<R, Failure> {
        let made = self.make(id, call, |request| request);
        self.result(made)
    }

    /// Makes a call with a changed request, and does not wait.
    pub(crate) fn make<R>(
        &mut self,
        id: u64,
        call: Call<R>,
        change: fn(Request) -> Request,
    ) -> Made<R> {
        let (request, ticket) = call.into_parts().expect("the arguments can be encoded");
        self.last_number += 1;
        let number = RequestId::new(self.last_number);
        self.step(id, [Input::Request(number, change(request))]);
        Made(number, ticket)
    }

    /// Returns at the moment of the reply, unless that has passed.
    pub(crate) fn result<R>(&mut self, Made(id, ticket): Made<R>) -> Result<R, Failure> {
        self.run_until(|group| group.replies.contains_key(&id.get()));
        ticket.redeem(self.replies.remove(&id.get()).expect("the reply has arrived"))
    }

    pub(crate) fn run(&mut self, ticks: u64) {
        let end = self.now + ticks;
        self.run_until(|group| group.now == end && !group.has_arrival());
    }

    /// Evaluates the condition after each envelope and each tick.
    #[track_caller]
    pub(crate) fn run_until(&mut self, mut is_done: impl FnMut(&Self) -> bool) {
        let end = self.now + 1_000;
        while !is_done(self) {
            assert!(self.now <= end, "the condition is not met in time");
            if self.has_arrival() {
                let (_, envelope) = self.in_transit.pop_first().expect("an envelope has arrived");
                let (from, to) = ends(&envelope);
                if let Some(addresses) = &mut self.addresses {
                    addresses.known.insert((to, from));
                }
                self.step(to, [Input::Receive(envelope)]);
            } else {
                self.now += 1;
                for id in self.nodes.keys().copied().collect::<Vec<_>>() {
                    self.step(id, [Input::Tick(Ticks::new(1))]);
                }
            }
        }
    }

    fn has_arrival(&self) -> bool {
        self.in_transit.first_key_value().is_some_and(|((at, _), _)| *at <= self.now)
    }

    pub(crate) fn step<const N: usize>(&mut self, id: u64, inputs: [Input; N]) {
        let Some(node) = self.nodes.get_mut(&id) else { return };
        let (mut outputs, mut written) = (Vec::new(), None);
        node.step_all(inputs, &mut outputs);
        for output in outputs {
            if self.addresses.as_mut().is_some_and(|it| !it.on_output(id, &output)) {
                continue;
            }
            match output {
                Output::Persist(write) => {
                    let file = self.files.entry(id).or_default();
                    file.truncate(if write.starts_file() { 0 } else { file.len() });
                    file.extend(write.encode());
                    written = Some(write.id());
                }
                Output::Send(envelope) => self.send(envelope),
                Output::Reply(reply) => drop(self.replies.insert(reply.id().get(), reply)),
                Output::Event(event) => self.events.push((id, event)),
                Output::Remote(_) => {}
            }
        }
        if let Some((_, last)) = self.stalled.as_mut().filter(|(node, _)| *node == id) {
            *last = written.or(*last);
        } else if let Some(write) = written {
            self.step(id, [Input::Persisted(write)]);
        }
    }

    fn send(&mut self, envelope: Envelope) {
        let Some(delay) = (self.link)(&envelope) else { return };
        self.last_number += 1;
        self.in_transit.insert((self.now + delay, self.last_number), envelope);
    }
}
