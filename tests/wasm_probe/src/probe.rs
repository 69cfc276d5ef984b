//! The group and its trace hash.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use hamok::embedding::{
    Bootstrap, Envelope, Incarnation, Input, Outcome, Output, Preceding, RequestId, Stored, WriteId,
};
use hamok::{Config, Map, Node, NodeId, Ticks};

/// Three nodes, the messages in flight, and a hash of all outputs so far.
pub struct Probe {
    seed: u64,
    machines: BTreeMap<NodeId, Machine>,
    in_flight: Vec<Envelope>,
    requests: u64,
    executed: u64,
    trace: u64,
}

struct Machine {
    node: Node,
    /// The contents of the disk after the last write is confirmed.
    file: Vec<u8>,
    unconfirmed: Option<WriteId>,
}

const NODES: u64 = 3;
const SCORES: Map<u64, u64> = Map::new("scores");
const FNV_OFFSET: u64 = 0xcbf2_9ce4_8422_2325;
const FNV_PRIME: u64 = 0x0100_0000_01b3;

impl Probe {
    /// Creates the nodes.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let machines = (1..=NODES).map(|id| {
            let id = NodeId::new(id);
            let node = Node::new(config(seed, id)).expect("the defaults are valid");
            (id, Machine { node, file: Vec::new(), unconfirmed: None })
        });
        let machines = machines.collect();
        Self { seed, machines, in_flight: Vec::new(), requests: 0, executed: 0, trace: FNV_OFFSET }
    }

    /// Runs one step and returns the trace hash so far. `argument` selects the node, the key and
    /// the message, if `kind` needs them.
    pub fn step(&mut self, kind: u32, argument: u64) -> u64 {
        let id = NodeId::new(argument % NODES + 1);
        let key = argument / NODES;
        match kind % 16 {
            0 => self.feed(id, Input::Tick(Ticks::new(1))),
            1..=4 => self.confirm(id),
            5 => {
                let call = SCORES.set(key % 16, key);
                self.request(id, call.into_parts().expect("integers can be encoded").0);
            }
            6 => {
                let call = SCORES.read(key % 16);
                self.request(id, call.into_parts().expect("integers can be encoded").0);
            }
            7 if key.is_multiple_of(64) => self.restart(id),
            _ => self.deliver(key),
        }
        self.trace
    }

    /// The number of executed requests.
    #[must_use]
    pub fn executed(&self) -> u64 {
        self.executed
    }

    fn request(&mut self, id: NodeId, request: hamok::embedding::Request) {
        self.requests += 1;
        self.feed(id, Input::Request(RequestId::new(self.requests), request));
    }

    fn confirm(&mut self, id: NodeId) {
        let machine = self.machines.get_mut(&id).expect("the nodes are numbered from 1");
        if let Some(write) = machine.unconfirmed.take() {
            self.feed(id, Input::Persisted(write));
        }
    }

    /// Confirms the last write, and restarts the node from its disk.
    fn restart(&mut self, id: NodeId) {
        self.confirm(id);
        let seed = self.seed;
        let machine = self.machines.get_mut(&id).expect("the nodes are numbered from 1");
        if machine.unconfirmed.is_none() && !machine.file.is_empty() {
            let stored = Stored::decode(&machine.file).expect("the file can be decoded");
            let mut config = config(seed, id);
            config.incarnation = Incarnation::new(!config.incarnation.get());
            machine.node = Node::restore(config, stored).expect("the disk can be restored");
            self.feed(id, Input::Tick(Ticks::ZERO));
        }
    }

    /// Delivers one of the four oldest messages.
    fn deliver(&mut self, which: u64) {
        if let Some(position) = which.checked_rem(self.in_flight.len().min(4) as u64) {
            let position = usize::try_from(position).expect("it is less than a length");
            let envelope = self.in_flight.remove(position);
            self.feed(envelope.to(), Input::Receive(envelope));
        }
    }

    fn feed(&mut self, id: NodeId, input: Input) {
        let machine = self.machines.get_mut(&id).expect("the nodes are numbered from 1");
        let mut trace = Vec::new();
        for output in machine.node.step(input) {
            trace.extend_from_slice(format!("{output}").as_bytes());
            match output {
                Output::Persist(write) => {
                    let mut bytes = Vec::new();
                    write.encode_append(Preceding::Synced, &mut bytes);
                    trace.extend_from_slice(&bytes);
                    if write.starts_file() {
                        machine.file.clear();
                    }
                    machine.file.extend_from_slice(&bytes);
                    machine.unconfirmed = Some(write.id());
                }
                Output::Send(envelope) => {
                    let bytes = envelope.encode();
                    trace.extend_from_slice(&bytes);
                    let read = Envelope::decode(&bytes).expect("an encoded message can be decoded");
                    self.in_flight.push(read);
                }
                Output::Reply(reply) => {
                    self.executed += u64::from(matches!(reply.outcome(), Outcome::Done { .. }));
                }
                Output::Event(_) | Output::Remote(_) => {}
            }
        }
        let status = machine.node.status();
        trace.extend_from_slice(format!("{:?}", (status.applied, status.digest)).as_bytes());
        for byte in trace {
            self.trace = (self.trace ^ u64::from(byte)).wrapping_mul(FNV_PRIME);
        }
    }
}

fn config(seed: u64, id: NodeId) -> Config {
    let peers = (1..=NODES).map(NodeId::new).collect();
    let mut config = Config::latest(id, Incarnation::new(id.get()), Bootstrap::Discover { peers });
    config.seed = seed;
    config.max_log_entries = 20;
    config.verbose = true;
    config
}
