//! Any inputs for one node of a group.
//!
//! The group consists of three real nodes. The input decides what the first one receives, and when. In a *genuine* script,
//! messages are only lost, late and repeated, and nodes crash. The checkers of the simulator then judge the whole group.
//! Other scripts also alter messages or make them from arbitrary bytes, and confirm writes and calls that were never made.
//!
//! `script.rs` decodes the input, and `calls.rs` has the calls.

mod calls;
mod script;

use std::collections::VecDeque;

use hamok::codecs::Bytes;
use hamok::embedding::{
    Bootstrap, Envelope, Identity, Incarnation, Input, Output, Stored, WriteId,
};
use hamok::operating::{Index, Status, Term};
use hamok::stores::{
    RemoteAnswer, RemoteCallId, RemoteOutcome, RemoteRefusal, RemoteResult, StoreError,
};
use hamok::{Config, NodeId, Ticks};

pub use self::calls::LAST_REQUEST;
pub use self::script::{Action, GENUINE, MAX_ACTIONS, MAX_FORGED_BYTES, MAX_UNDISTURBED, Script};
use crate::checked_nodes::CheckedNodes;
use crate::store::Store;
use crate::varint::Edit;

/// Runs the script. Then all requests must be answered.
///
/// # Panics
/// If a node violates a rule.
pub fn run(script: &Script) {
    let mut group = Group::new(script);
    for _ in 0..script.undisturbed {
        group.tick(0, 1);
        group.tick(1, 1);
        group.tick(2, 1);
        group.deliver_all();
        group.confirm_all();
    }
    if script.undisturbed == MAX_UNDISTURBED {
        let version = group.nodes.status(id_of(0)).version;
        assert_eq!(Some(version), script.versions.into_iter().min(), "the format version");
    }

    for action in &script.actions {
        group.act(action);
    }
    for node in 0..NODES {
        group.nodes.finish(id_of(node));
    }
}

struct Group {
    nodes: CheckedNodes,
    is_genuine: bool,
    /// The messages that have not arrived yet.
    sent: VecDeque<Envelope>,
    /// The latest messages to the first node, including those that have arrived.
    received: VecDeque<Envelope>,
    /// The latest writes of each node, including the confirmed ones.
    writes: Vec<VecDeque<WriteId>>,
    /// The last write of the first node that is not confirmed.
    unconfirmed: Option<WriteId>,
    store: Store,
}

impl Group {
    fn new(script: &Script) -> Self {
        let ids = || (0..NODES).map(id_of);
        let mut nodes = CheckedNodes::new(script.is_genuine);
        for (id, version) in ids().zip(script.versions) {
            let bootstrap = Bootstrap::Discover { peers: ids().collect() };
            let mut config = Config::latest(id, Incarnation::new(id.get()), bootstrap);
            (config.election_timeout, config.heartbeat_interval) = (Ticks::new(3), Ticks::new(1));
            (config.request_timeout, config.lock_timeout) = (Ticks::new(15), Ticks::new(6));
            config.newest_version = version;
            config.max_log_entries = script.max_log_entries;
            config.follower_commit = id.get() != 3;
            config.trailing_log_bytes = 0;
            config.snapshot_chunk_bytes = 100;
            // Short scripts reach these limits.
            (config.max_pending_requests, config.max_pending_bytes) = (4, 300);
            (config.max_inflight_messages, config.max_inflight_bytes) = (2, 300);
            (config.max_pending_reads, config.max_uncommitted_bytes) = (2, 1_000);
            config.max_snapshot_bytes = 3_000;
            config.max_remote_retry = Ticks::new(4);
            config.verbose = script.is_genuine;
            nodes.start(config, Stored::new()).expect("the configuration is valid");
        }

        Self {
            nodes,
            is_genuine: script.is_genuine,
            sent: VecDeque::new(),
            received: VecDeque::new(),
            writes: vec![VecDeque::new(); NODES],
            unconfirmed: None,
            store: Store::default(),
        }
    }

    fn act(&mut self, action: &Action) {
        match action {
            Action::Tick(ticks) => self.tick(0, *ticks),
            Action::TickOthers(ticks) => {
                for _ in 0..*ticks {
                    self.tick(1, 1);
                    self.tick(2, 1);
                    self.deliver(|to| to != NodeId::new(1));
                }
            }
            Action::DeliverAll => self.deliver_all(),
            Action::Deliver { message, edits } => {
                let Some(envelope) = from_back(&self.received, *message) else { return };
                if let Some(envelope) = altered(envelope, edits) {
                    self.step(0, Input::Receive(envelope));
                }
            }
            Action::Forge { from, content } => {
                let (from, to) = (self.nodes.status(id_of(*from)), self.nodes.status(id_of(0)));
                if let Some(envelope) = forged(from, to, content) {
                    self.step(0, Input::Receive(envelope));
                }
            }
            Action::Confirm { of, write } => {
                if let Some(write) = from_back(&self.writes[*of], *write).copied() {
                    self.step(0, Input::Persisted(write));
                }
            }
            Action::WriteFails { write } => {
                if let Some(write) = from_back(&self.writes[0], *write).copied() {
                    self.step(0, Input::PersistFailed(write));
                }
            }
            Action::Request(kind, detail) => self.request(0, *kind, *detail),
            Action::RequestToOther { node, kind, detail } => self.request(*node, *kind, *detail),
            Action::LoseAll => self.sent.clear(),
            Action::Restart(node) => self.nodes.restart(id_of(*node)),
            Action::RemoteResult { call, result } => {
                let result = remote_result(*result);
                self.step(0, Input::Remote(RemoteCallId::new(*call), result));
            }
            Action::Resumed => self.step(0, Input::Resumed),
            Action::PeerEnded(id) => self.step(0, Input::PeerEnded(NodeId::new(*id))),
        }
    }

    fn tick(&mut self, node: usize, ticks: u64) {
        self.step(node, Input::Tick(Ticks::new(ticks)));
    }

    fn deliver_all(&mut self) {
        self.deliver(|_| true);
    }

    /// Delivers the messages to some nodes, and those that they cause.
    fn deliver(&mut self, is_receiver: impl Fn(NodeId) -> bool) {
        let mut others = VecDeque::new();
        for _ in 0..MAX_DELIVERIES {
            let Some(envelope) = self.sent.pop_front() else { break };
            if is_receiver(envelope.to()) {
                self.receive(envelope);
            } else {
                others.push_back(envelope);
            }
        }
        others.append(&mut self.sent);
        others.truncate(MAX_DELIVERIES);
        self.sent = others;
    }

    fn receive(&mut self, envelope: Envelope) {
        let to = envelope.to().get().checked_sub(1).and_then(|to| usize::try_from(to).ok());
        if let Some(to) = to.filter(|to| *to < NODES) {
            self.step(to, Input::Receive(envelope));
        }
    }

    fn confirm_all(&mut self) {
        while let Some(write) = self.unconfirmed.take() {
            self.step(0, Input::Persisted(write));
        }
    }

    fn step(&mut self, node: usize, input: Input) {
        let outputs = self.nodes.step(id_of(node), input);
        self.handle(node, outputs);
    }

    fn request(&mut self, node: usize, kind: u8, detail: u8) {
        let request = calls::request(kind, detail, self.nodes.node(id_of(node)));
        let outputs = self.nodes.request(id_of(node), request);
        self.handle(node, outputs);
    }

    fn handle(&mut self, node: usize, outputs: Vec<Output>) {
        for output in outputs {
            match output {
                Output::Persist(write) => {
                    push(&mut self.writes[node], write.id());
                    if node == 0 {
                        self.unconfirmed = Some(write.id());
                    } else {
                        self.step(node, Input::Persisted(write.id()));
                    }
                }
                Output::Send(envelope) => {
                    if envelope.to() == NodeId::new(1) {
                        push(&mut self.received, envelope.clone());
                    }
                    self.sent.push_back(envelope);
                }
                Output::Remote(call) if node != 0 || self.is_genuine => {
                    let result = self.store.perform(&call);
                    self.step(node, Input::Remote(call.id(), result));
                }
                Output::Remote(_) | Output::Reply(_) | Output::Event(_) => {}
            }
        }
    }
}

fn id_of(node: usize) -> NodeId {
    NodeId::new(node as u64 + 1)
}

/// Returns one of the latest items. 0 is the last one.
fn from_back<T>(items: &VecDeque<T>, number: usize) -> Option<&T> {
    items.get(items.len().checked_sub(number + 1)?)
}

fn push<T>(items: &mut VecDeque<T>, item: T) {
    if items.len() == LATEST {
        items.pop_front();
    }
    items.push_back(item);
}

/// Returns the envelope with other numbers in it, or `None` if it is no longer valid.
fn altered(envelope: &Envelope, edits: &[Edit]) -> Option<Envelope> {
    if edits.is_empty() {
        return Some(envelope.clone());
    }
    let mut bytes = envelope.encode();
    edits.iter().for_each(|edit| edit.apply(&mut bytes));
    Envelope::update_checksum(&mut bytes);
    Envelope::decode(&bytes).ok()
}

/// Returns an envelope with this content, or `None` if it is not valid.
fn forged(from: &Status, to: &Status, content: &[u8]) -> Option<Envelope> {
    // The header contains the group, if there is one, the sender and the receiver.
    let mut bytes = vec![VERSION, 0, 0, 0, 0, 2 + u8::from(from.group.is_some())];
    bytes.extend(from.group.into_iter().flat_map(|group| group.get().to_le_bytes()));
    for Identity { peer, life } in [from.identity, to.identity] {
        bytes.extend([peer.id.get(), peer.incarnation.get()].map(u64::to_le_bytes).concat());
        bytes.extend([life.number(), life.mark()].map(u32::to_le_bytes).concat());
    }
    bytes.extend(content);
    Envelope::update_checksum(&mut bytes);
    Envelope::decode(&bytes).ok()
}

fn remote_result(kind: u8) -> RemoteResult {
    let done = RemoteOutcome::Done;
    let error = StoreError::new("db://user:secret@host is down");
    match kind {
        0 => RemoteResult::Unanswered,
        1 => RemoteResult::Completed(done(RemoteAnswer::Nothing)),
        2 => RemoteResult::Completed(done(RemoteAnswer::Values(vec![None]))),
        3 => RemoteResult::Completed(done(RemoteAnswer::Values(vec![Some(Bytes::default()); 3]))),
        4 => RemoteResult::Completed(done(RemoteAnswer::TooLarge { bytes: u64::MAX })),
        5 => RemoteResult::Read { row: None, outcome: done(RemoteAnswer::Values(vec![None])) },
        6 => RemoteResult::Refused(RemoteRefusal::StaleTerm { highest: Term::MAX }),
        7 => RemoteResult::Refused(RemoteRefusal::OutOfOrder { last: Index::MAX }),
        8 => RemoteResult::Unavailable(error),
        9 => RemoteResult::Unreadable(error),
        10 => RemoteResult::PlainRead(done(RemoteAnswer::Count(0))),
        11 => RemoteResult::PlainCompleted(RemoteOutcome::Failed(error)),
        _ => RemoteResult::PlainCompleted(done(RemoteAnswer::Uncertain(error))),
    }
}

const NODES: usize = 3;
/// The format version of envelopes. The checksum comes next.
const VERSION: u8 = 1;
/// The most messages that arrive at once. It ends an endless exchange.
const MAX_DELIVERIES: usize = 1_000;
/// The number of messages and writes from which the input can choose.
const LATEST: usize = 64;
