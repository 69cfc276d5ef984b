//! The states of single nodes, and the steps between them.

use hamok::embedding::{
    Bootstrap, Envelope, Incarnation, Input, Output, Preceding, RequestId, Stored, Write,
};
use hamok::events::Event;
use hamok::internal::SortedMap;
use hamok::operating::{Role, Status};
use hamok::{Config, Map, Node, NodeId, Ticks};

use super::fingerprint::fingerprint;
use super::interning::{Interner, digest, ids};
use crate::observation::{Invariant, NodeState, Violation};
use crate::setup::request_of;
use crate::world::{catch_panic, check_torn_write};

ids! {
    /// A state of one node, with its disk.
    StateId,
    /// A step from one state of a node to another.
    StepId,
    /// What checkers see of a node.
    ViewId,
    /// Messages that travel together.
    PacketId
}

/// All states of nodes that were reached.
///
/// A state is stored as the inputs that lead to it, since nodes cannot be copied. Each input is only
/// executed once in each state, however many states of the group contain it.
pub(super) struct Nodes {
    pub(super) states: Interner<StateId, Reached>,
    pub(super) steps: Interner<StepId, Taken>,
    pub(super) views: Interner<ViewId, NodeState>,
    pub(super) packets: Interner<PacketId, Vec<Envelope>>,
    merging: Merging,
    /// Memory for the debug output of nodes.
    buffer: String,
}

/// When two states of a node count as the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Merging {
    /// If their content is equal.
    ByContent,
    /// If the same inputs lead to them. Equal states that follow from other inputs then count as
    /// different, so there are many more.
    #[cfg(test)]
    ByInputs,
}

/// A state of one node.
pub(super) struct Reached {
    origin: Origin,
    pub(super) status: Status,
    pub(super) view: ViewId,
    /// The writes that are not durable.
    pub(super) unconfirmed: Vec<Write>,
    /// How often the node has started.
    starts: u64,
}

enum Origin {
    Start(Box<Start>),
    Step(StateId, Cause),
}

struct Start {
    config: Config,
    /// `None` for a new node.
    stored: Option<Stored>,
}

/// What an input contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Cause {
    Tick(Ticks),
    /// Time passes until the node sends heartbeats or starts an election.
    TimeOut,
    Receive(PacketId),
    /// All writes are durable.
    Persisted,
    /// A client writes this number.
    Request(u8),
}

/// A step of a node.
pub(super) struct Taken {
    pub(super) from: StateId,
    pub(super) to: StateId,
    pub(super) inputs: Vec<Input>,
    pub(super) outputs: Vec<Output>,
    /// The status before and after the step. Counters of `to` may differ, if it was reached before.
    pub(super) before: Status,
    pub(super) after: Status,
    /// What the node sends to each other node in this step.
    pub(super) sent: Vec<PacketId>,
}

impl Nodes {
    pub(super) fn new(merging: Merging) -> Self {
        Self {
            merging,
            states: Interner::new(),
            steps: Interner::new(),
            views: Interner::new(),
            packets: Interner::new(),
            buffer: String::new(),
        }
    }

    /// Starts one of `nodes` new nodes.
    pub(super) fn start(&mut self, id: NodeId, nodes: u8) -> StateId {
        let start = Start { config: config(id, nodes, 0), stored: None };
        self.add_start(start, 0).expect("the configuration is valid")
    }

    /// Restarts a node. The first `kept` unconfirmed writes are on its disk.
    pub(super) fn restart(&mut self, state: StateId, kept: u8) -> Result<StateId, Violation> {
        let Reached { view, unconfirmed, starts, .. } = &self.states[state];
        let NodeState { id, config: before, confirmed, .. } = &self.views[*view];
        let (mut stored, starts) = (confirmed.clone(), starts + 1);
        for write in &unconfirmed[..kept.into()] {
            stored.apply(write).expect("the whole log was valid before");
        }
        let mut config = before.clone();
        config.incarnation = incarnation(*id, starts);
        self.add_start(Start { config, stored: Some(stored) }, starts)
    }

    fn add_start(&mut self, start: Start, starts: u64) -> Result<StateId, Violation> {
        let node = catch_panic(|| start.node());
        let node = node.map_err(|panic| Violation::panic(start.config.id, &panic))??;
        let stored = start.stored.clone().unwrap_or_default();
        let view = NodeState {
            id: start.config.id,
            config: start.config.clone(),
            up: true,
            ticks: 0,
            status: Some(node.status()),
            issued: stored.clone(),
            confirmed: stored,
        };
        let origin = Origin::Start(Box::new(start));
        Ok(self.add_state(&node, view, Vec::new(), (origin, starts)))
    }

    fn add_state(
        &mut self,
        node: &Node,
        view: NodeState,
        unconfirmed: Vec<Write>,
        (origin, starts): (Origin, u64),
    ) -> StateId {
        let status = view.status.clone().expect("the node runs");
        let encode = |write: &Write| {
            let mut bytes = Vec::new();
            write.encode_append(Preceding::Synced, &mut bytes);
            bytes
        };
        let writes: Vec<Vec<u8>> = unconfirmed.iter().map(encode).collect();
        let view_digest = digest_of(&view);
        let view = self.views.add(view_digest, || view);
        let content = match self.merging {
            Merging::ByContent => fingerprint(node, &mut self.buffer),
            #[cfg(test)]
            Merging::ByInputs => match &origin {
                Origin::Start(start) => digest(&format!("{:?}", start.stored)),
                Origin::Step(before, cause) => digest(&(before, cause)),
            },
        };
        let key = digest(&(content, view, writes, starts));
        self.states.add(key, || Reached { origin, status, view, unconfirmed, starts })
    }

    /// Passes an input to a node in this state.
    pub(super) fn step(&mut self, before: StateId, cause: Cause) -> Result<StepId, Violation> {
        let key = digest(&(before, cause));
        if let Some(step) = self.steps.find(key) {
            return Ok(step);
        }
        let mut node = self.node(before);
        let Reached { view, unconfirmed, starts, status, .. } = &self.states[before];
        let (mut view, mut unconfirmed) = (self.views[*view].clone(), unconfirmed.clone());
        let (id, starts, status_before) = (view.id, *starts, status.clone());
        let step = || {
            if cause == Cause::TimeOut {
                return time_out(&mut node);
            }
            let mut outputs = Vec::new();
            node.step_all(self.inputs(before, cause), &mut outputs);
            (cause, outputs)
        };
        let (cause, outputs) = catch_panic(step).map_err(|panic| Violation::panic(id, &panic))?;
        let inputs = self.inputs(before, cause);
        if cause == Cause::Persisted {
            for write in unconfirmed.drain(..) {
                view.confirmed.apply(&write).expect("writes are confirmed in order");
            }
        }
        let mut sent: SortedMap<NodeId, Vec<Envelope>> = SortedMap::new();
        for output in &outputs {
            match output {
                Output::Persist(write) => {
                    issue(id, &mut view.issued, write)?;
                    unconfirmed.push(write.clone());
                }
                Output::Send(envelope) => {
                    sent.entry(envelope.to()).or_default().push(envelope.clone());
                }
                Output::Reply(_) | Output::Event(_) | Output::Remote(_) => {}
            }
        }
        let sent = sent.into_values().map(|packet| self.add_packet(packet)).collect();
        let after = node.status();
        view.status = Some(after.clone());
        let to = self.add_state(&node, view, unconfirmed, (Origin::Step(before, cause), starts));
        let taken = Taken { from: before, to, inputs, outputs, before: status_before, after, sent };
        Ok(self.steps.add(key, || taken))
    }

    fn add_packet(&mut self, packet: Vec<Envelope>) -> PacketId {
        let encoded: Vec<Vec<u8>> = packet.iter().map(Envelope::encode).collect();
        self.packets.add(digest(&encoded), || packet)
    }

    /// Returns a node in this state.
    fn node(&self, state: StateId) -> Node {
        let (mut at, mut causes) = (state, Vec::new());
        let start = loop {
            match &self.states[at].origin {
                Origin::Start(start) => break start,
                Origin::Step(before, cause) => {
                    causes.push((*before, *cause));
                    at = *before;
                }
            }
        };
        let mut node = start.node().expect("the node started before");
        let mut outputs = Vec::new();
        for (before, cause) in causes.into_iter().rev() {
            node.step_all(self.inputs(before, cause), &mut outputs);
            outputs.clear();
        }
        node
    }

    fn inputs(&self, before: StateId, cause: Cause) -> Vec<Input> {
        let reached = &self.states[before];
        vec![match cause {
            Cause::Tick(ticks) => Input::Tick(ticks),
            Cause::TimeOut => unreachable!("it is recorded as ticks"),
            Cause::Receive(packet) => {
                let packet = &self.packets[packet];
                let is_candidate = |it: &Envelope| matches!(it.kind(), "PreVote" | "RequestVote");
                // A voter ignores candidates while its leader is alive. Here, it has not received a
                // message from the leader for a while, either.
                let leader = reached.status.leader.filter(|_| !reached.leads());
                let ended = leader.filter(|_| packet.iter().any(is_candidate));
                let received = packet.iter().cloned().map(Input::Receive);
                return ended.into_iter().map(Input::PeerEnded).chain(received).collect();
            }
            Cause::Persisted => {
                let last = reached.unconfirmed.last();
                Input::Persisted(last.expect("there is a write to confirm").id())
            }
            Cause::Request(number) => {
                let request = request_of(WRITTEN.set(0, u64::from(number)));
                Input::Request(RequestId::new(number.into()), request)
            }
        }]
    }
}

impl Taken {
    pub(super) fn starts_file(&self) -> bool {
        self.outputs.iter().any(|output| matches!(output, Output::Persist(it) if it.starts_file()))
    }
}

impl Reached {
    pub(super) fn leads(&self) -> bool {
        self.status.role == Role::Leader
    }
}

impl Start {
    fn node(&self) -> Result<Node, Violation> {
        let config = self.config.clone();
        let Some(stored) = self.stored.clone() else {
            return Ok(Node::new(config).expect("the configuration is valid"));
        };
        Node::restore(config, stored).map_err(|error| {
            Invariant::DISK_READABLE.violated(Some(self.config.id), error.to_string())
        })
    }
}

/// Adds a write to the content of a disk. Each part of it must be valid.
fn issue(id: NodeId, disk: &mut Stored, write: &Write) -> Result<(), Violation> {
    write.torn().try_for_each(|part| check_torn_write(id, disk, &part))?;
    disk.apply(write).map_err(|error| {
        let text = format!("write {write} does not fit the previous ones: {error}");
        Invariant::DISK_READABLE.violated(Some(id), text)
    })
}

/// Lets time pass until a node sends heartbeats or starts an election. Many ticks have the effect of
/// as many single ones.
fn time_out(node: &mut Node) -> (Cause, Vec<Output>) {
    let (mut passed, mut outputs) = (0, Vec::new());
    for _ in 0..MOST_TIMERS {
        let ticks = node.idle_ticks();
        if ticks == Ticks::FOREVER {
            break;
        }
        passed += ticks.get();
        node.step_all([Input::Tick(ticks)], &mut outputs);
        let has_timed_out = outputs.iter().any(|output| match output {
            Output::Send(envelope) => matches!(envelope.kind(), "PreVote" | "Heartbeat"),
            Output::Event(event) => matches!(event, Event::RoleChanged { .. }),
            Output::Persist(_) | Output::Reply(_) | Output::Remote(_) => false,
        });
        if has_timed_out {
            break;
        }
    }
    (Cause::Tick(Ticks::new(passed)), outputs)
}

/// Returns a digest of what the checkers use of a node: its disk, and whether it leads. In the step
/// of a node itself, they see its whole status.
fn digest_of(view: &NodeState) -> u64 {
    let disk = |stored: &Stored| {
        let entries: Vec<_> =
            stored.entries().iter().map(|entry| (entry.id(), entry.digest())).collect();
        // The text shows everything else, but only the first bytes of long entries.
        (format!("{stored:?}"), entries)
    };
    let status = view.status.as_ref().map(|status| (status.role, status.term, status.identity));
    digest(&(view.id, status, disk(&view.issued), disk(&view.confirmed)))
}

fn config(id: NodeId, nodes: u8, starts: u64) -> Config {
    let peers = (1..=u64::from(nodes)).map(NodeId::new).collect();
    let mut config = Config::latest(id, incarnation(id, starts), Bootstrap::Discover { peers });
    // The shortest timeouts. Time only passes when the exploration decides so.
    config.election_timeout = Ticks::new(2);
    config.heartbeat_interval = Ticks::new(1);
    config.verbose = true;
    config
}

/// Returns a different number for each start of each node.
fn incarnation(id: NodeId, starts: u64) -> Incarnation {
    Incarnation::new(id.get() + starts * u64::from(u8::MAX))
}

/// The map that clients write.
const WRITTEN: Map<u8, u64> = Map::new("m");
/// The most timers of requests that expire before an election timeout.
const MOST_TIMERS: usize = 16;
