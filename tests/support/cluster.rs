//! The machines of a test and the network between them.

use std::collections::{BTreeMap, BTreeSet};

use hamok::codecs::Codec;
use hamok::embedding::{
    Bootstrap, Envelope, Incarnation, Input, Output, Peer, Request, RequestId, Stored, Write,
};
use hamok::operating::{Role, Status};
use hamok::{Config, Emitter, EncodeError, Lock, Map, NodeId, Ticks, ValueError};

use super::machine::{Machine, Speed};
use super::network::{Network, Selection};
use super::remote::ExternalStore;
use super::transcript::Transcript;

/// Machines, the network between them, an external store, and a transcript of their output.
pub(crate) struct Cluster {
    machines: BTreeMap<NodeId, Machine>,
    pub(super) network: Network,
    pub(super) transcript: Transcript,
    last_request: u64,
    /// How many probes the nodes have sent.
    probes: u64,
    pub(super) external: ExternalStore,
}

/// Stores keys and values as plain text, which transcripts can show.
pub(crate) struct Text;

pub(crate) const MAP: Map<String, String, Text> = Map::new("map");
pub(crate) const LOCK: Lock<String, Text> = Lock::new("lock");
pub(crate) const EMITTER: Emitter<String, String, Text> = Emitter::new("emitter");

/// Exceeds the number of steps that any script needs until no work is left.
const MAX_STEPS: usize = 100_000;
/// Exceeds the number of elections that any script needs until one is won.
const MAX_ELECTIONS: usize = 10;
/// The kinds of messages that an election needs.
const ELECTION_MESSAGES: [&str; 7] = [
    "Hello",
    "HelloReply",
    "PreVote",
    "PreVoteGranted",
    "PreVoteRefused",
    "RequestVote",
    "RequestVoteReply",
];

impl Cluster {
    pub(crate) fn new() -> Self {
        Self {
            machines: BTreeMap::new(),
            network: Network::default(),
            transcript: Transcript::new(),
            last_request: 0,
            probes: 0,
            external: ExternalStore::default(),
        }
    }

    /// The commands so far, with their output.
    pub(crate) fn transcript(&self) -> &str {
        self.transcript.text()
    }

    /// The status of a running node.
    pub(crate) fn status(&self, id: NodeId) -> Status {
        self.machine(id).node().unwrap_or_else(|| panic!("{id} is down")).status()
    }

    /// The contents of a machine's disk.
    pub(crate) fn stored(&self, id: NodeId) -> Stored {
        self.machine(id).stored()
    }

    pub(super) fn ids(&self) -> Vec<NodeId> {
        self.machines.keys().copied().collect()
    }

    pub(super) fn running(&self) -> Vec<NodeId> {
        let up = self.machines.iter().filter(|(_, machine)| machine.node().is_some());
        up.map(|(id, _)| *id).collect()
    }

    pub(super) fn machine(&self, id: NodeId) -> &Machine {
        self.machines.get(&id).unwrap_or_else(|| panic!("{id} does not exist"))
    }

    pub(super) fn machine_mut(&mut self, id: NodeId) -> &mut Machine {
        self.machines.get_mut(&id).unwrap_or_else(|| panic!("{id} does not exist"))
    }

    /// Adds machines n1 to n`count` that have each other as peers, and does not start them. Their
    /// incarnations are 0x11, 0x21, 0x31 and so on.
    pub(super) fn add(&mut self, count: u64, configure: impl Fn(&mut Config)) {
        let ids: Vec<NodeId> = (1..=count).map(NodeId::new).collect();
        for &id in &ids {
            let bootstrap = match count {
                1 => Bootstrap::Found,
                _ => Bootstrap::Discover { peers: ids.clone() },
            };
            let mut config = Config::latest(id, Incarnation::new(id.get() * 16 + 1), bootstrap);
            configure(&mut config);
            self.machines.insert(id, Machine::new(config));
        }
    }

    /// Adds a machine that joins the group of `contacts`, and does not start it. It has the
    /// settings of the first machine, with the changes made by `configure`.
    pub(super) fn add_newcomer(
        &mut self,
        id: NodeId,
        contacts: Vec<NodeId>,
        voter: bool,
        configure: impl Fn(&mut Config),
    ) {
        let first = self.machines.values().next().expect("a group exists");
        let mut config = first.config.clone();
        config.id = id;
        config.incarnation = Incarnation::new(id.get() * 16 + 1);
        config.bootstrap = Bootstrap::Join { contacts, voter };
        configure(&mut config);
        let previous = self.machines.insert(id, Machine::new(config));
        assert!(previous.is_none(), "{id} already exists");
    }

    /// Changes the settings that a machine uses from its next start on.
    pub(super) fn configure(&mut self, id: NodeId, configure: impl Fn(&mut Config)) {
        configure(&mut self.machine_mut(id).config);
    }

    /// A machine with its current incarnation, or with the first one if it does not exist yet.
    pub(super) fn peer(&self, id: NodeId) -> Peer {
        let current = self.machines.get(&id).map(|machine| machine.config.incarnation);
        Peer { id, incarnation: current.unwrap_or(Incarnation::new(id.get() * 16 + 1)) }
    }

    pub(super) fn start(&mut self, id: NodeId) {
        if let Err(reason) = self.machine_mut(id).start() {
            return self.transcript.note(format!("{id} cannot be restored: {reason}"));
        }
        self.feed(id, Input::Tick(Ticks::ZERO));
    }

    pub(super) fn fail_write(&mut self, id: NodeId) {
        let failed = self.machine_mut(id).fail_write();
        self.feed(id, failed);
    }

    pub(super) fn back_up(&mut self, id: NodeId) {
        self.machine_mut(id).back_up();
    }

    pub(super) fn restore_backup(&mut self, id: NodeId) {
        self.machine_mut(id).restore_backup();
    }

    pub(super) fn lose_records(&mut self, id: NodeId, count: usize) {
        self.machine_mut(id).lose_records(count);
    }

    pub(super) fn recover(&mut self, id: NodeId, others: &[NodeId]) {
        let members = others.iter().chain([&id]).map(|&member| self.peer(member)).collect();
        if let Err(reason) = self.machine_mut(id).recover(members) {
            self.transcript.note(format!("{id} cannot be recovered: {reason}"));
        }
    }

    pub(super) fn crash(&mut self, id: NodeId, kept: usize, torn: bool) -> Vec<Write> {
        self.machine_mut(id).crash(kept, torn)
    }

    pub(super) fn wipe(&mut self, id: NodeId) {
        self.machine_mut(id).wipe();
    }

    /// Passes one input to a node, then its disk's confirmations and remaining work until none is
    /// left.
    pub(super) fn feed(&mut self, id: NodeId, input: Input) {
        let mut next = Some(input);
        for _ in 0..MAX_STEPS {
            let Some(input) = next else { return };
            for output in self.machine_mut(id).step(input) {
                self.transcript.output(id, &output);
                let is_probe =
                    |it: &Envelope| it.kind() == "Hello" && it.to_string().contains("probe");
                self.probes += u64::from(matches!(&output, Output::Send(it) if is_probe(it)));
                match &output {
                    // A script may add a member that has no machine.
                    Output::Send(envelope) if !self.machines.contains_key(&envelope.to()) => {}
                    Output::Send(envelope) => self.network.send(envelope),
                    Output::Remote(call) => self.external.calls.push((id, call.clone())),
                    Output::Persist(_) | Output::Reply(_) | Output::Event(_) => {}
                }
            }
            next = self.machine_mut(id).next_input();
        }
        panic!("{id} still has work after {MAX_STEPS} steps");
    }

    pub(super) fn set_disk(&mut self, id: NodeId, speed: Speed) {
        let machine = self.machine_mut(id);
        machine.set_speed(speed);
        if let Some(input) = machine.next_input() {
            self.feed(id, input);
        }
    }

    pub(super) fn confirm(&mut self, id: NodeId, count: Option<usize>) {
        if let Some(input) = self.machine_mut(id).confirm(count) {
            self.feed(id, input);
        }
    }

    pub(super) fn request(&mut self, id: NodeId, request: Request) {
        self.last_request += 1;
        let request_id = RequestId::new(self.last_request);
        self.feed(id, Input::Request(request_id, request));
    }

    pub(super) fn deliver(&mut self, selection: &Selection) {
        for envelope in self.network.take(selection) {
            self.feed(envelope.to(), Input::Receive(envelope));
        }
    }

    /// Delivers messages until none is in flight.
    pub(super) fn settle(&mut self) {
        let next = Selection { first_only: true, ..Selection::default() };
        for _ in 0..MAX_STEPS {
            let Some(envelope) = self.network.take(&next).pop() else { return };
            self.feed(envelope.to(), Input::Receive(envelope));
        }
        panic!("messages are still in flight after {MAX_STEPS} deliveries");
    }

    /// Advances all clocks together, and delivers everything after each tick.
    pub(super) fn run(&mut self, ticks: u64) {
        for _ in 0..ticks {
            for id in self.running() {
                self.feed(id, Input::Tick(Ticks::new(1)));
            }
            self.settle();
        }
    }

    /// Advances one node's clock until it starts an election: it sends a message other than a probe,
    /// or changes its role or term.
    pub(super) fn start_election(&mut self, id: NodeId) {
        let observed = |cluster: &Self| {
            let Status { role, term, counters, .. } = cluster.status(id);
            (role, term, counters.envelopes_sent.wrapping_sub(cluster.probes))
        };
        let before = observed(self);
        let limit = 2 * self.machine(id).config.election_timeout.get();
        for _ in 0..limit {
            self.feed(id, Input::Tick(Ticks::new(1)));
            if observed(self) != before {
                return;
            }
        }
        panic!("{id} has not started an election after {limit} ticks");
    }

    /// Starts elections on one node until it leads. Only election messages are delivered.
    pub(super) fn win_election(&mut self, id: NodeId) {
        for _ in 0..MAX_ELECTIONS {
            self.start_election(id);
            for kind in ELECTION_MESSAGES.iter().cycle().take(3 * ELECTION_MESSAGES.len()) {
                let kind = Some((*kind).to_owned());
                self.deliver(&Selection { kind, ..Selection::default() });
            }
            if self.status(id).role == Role::Leader {
                return;
            }
        }
        panic!("{id} has not won any of {MAX_ELECTIONS} elections");
    }

    /// Runs `work` without adding its output to the transcript.
    pub(super) fn without_output(&mut self, work: impl FnOnce(&mut Self)) {
        let shown = self.transcript.show_only(BTreeSet::new());
        work(self);
        self.transcript.show_only(shown);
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
