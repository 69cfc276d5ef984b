//! Any inputs for one node of a group.
//!
//! The group consists of three real nodes. The input decides what the first one receives, and when:
//! messages of the others, also repeated, in any order and altered, or made from arbitrary bytes;
//! confirmations of writes that were never made; results of unknown calls.

use std::collections::VecDeque;

use arbitrary::{Arbitrary, Result, Unstructured};
use hamok::{
    Bootstrap, Bytes, Collection, Config, Emitter, Envelope, Identity, Incarnation, Index, Input,
    Jobs, Lease, Leases, Lock, Map, MemberChange, Node, NodeId, Output, RemoteAnswer, RemoteCallId,
    RemoteMap, RemoteOutcome, RemoteRefusal, RemoteResult, Schedule, Status, Term, Ticks,
    Transaction, WriteId,
};

use crate::checked_node::CheckedNode;
use crate::store::Store;
use crate::varint::Edit;

/// What happens to the group.
#[derive(Debug)]
pub struct Script {
    /// The time in which the group works without disturbances.
    undisturbed: u64,
    max_log_entries: u64,
    /// The latest format version that each node accepts.
    versions: [u8; 3],
    /// The actions, in their order.
    pub actions: Vec<Action>,
}

/// One step of a script.
#[derive(Debug, PartialEq)]
#[expect(missing_docs, reason = "it is only public for the generator of the seeds")]
pub enum Action {
    /// Time passes for the first node.
    Tick(u64),
    /// Time passes for the others, and they exchange their messages.
    TickOthers(u64),
    /// All messages arrive, in order.
    DeliverAll,
    /// The first node receives one of the latest messages to it, possibly again.
    Deliver {
        message: usize,
        edits: Vec<Edit>,
    },
    /// The first node receives a message with this content.
    Forge {
        from: usize,
        content: Vec<u8>,
    },
    /// A write of one of the nodes is confirmed to the first one.
    Confirm {
        of: usize,
        write: usize,
    },
    WriteFails {
        write: usize,
    },
    Request(u8, u8),
    /// The first node receives the result of an external call.
    RemoteResult {
        call: u64,
        result: u8,
    },
    /// The first node was suspended.
    Resumed,
    /// The first node detects the end of a process, rightly or not.
    PeerEnded(u64),
}

impl<'a> Arbitrary<'a> for Script {
    fn arbitrary(u: &mut Unstructured<'a>) -> Result<Self> {
        let undisturbed = u.int_in_range(0..=MAX_UNDISTURBED)?;
        let max_log_entries = u.int_in_range(1..=30)?;
        let versions = versions(u)?;
        let mut actions = Vec::new();
        while !u.is_empty() && actions.len() < MAX_ACTIONS {
            actions.push(action(u)?);
        }
        Ok(Self { undisturbed, max_log_entries, versions, actions })
    }
}

/// Three of four groups have the latest format version. In the others, each node has any version.
fn versions(u: &mut Unstructured<'_>) -> Result<[u8; 3]> {
    let mut versions = [Config::LATEST_VERSION; 3];
    if u.int_in_range(0..=3_u8)? == 3 {
        for version in &mut versions {
            *version = u.int_in_range(1..=Config::LATEST_VERSION)?;
        }
    }
    Ok(versions)
}

fn action(u: &mut Unstructured<'_>) -> Result<Action> {
    Ok(match u.int_in_range(0..=23_u8)? {
        0 | 1 => Action::Tick(u.int_in_range(0..=10)?),
        2 | 3 => Action::TickOthers(u.int_in_range(1..=10)?),
        4 | 5 => Action::DeliverAll,
        6..=8 => Action::Deliver { message: u.int_in_range(0..=63)?, edits: Vec::new() },
        9..=12 => {
            let message = u.int_in_range(0..=63)?;
            let edits = (0..u.int_in_range(1..=3_u8)?).map(|_| Edit::arbitrary(u));
            Action::Deliver { message, edits: edits.collect::<Result<_>>()? }
        }
        13..=15 => {
            let from = u.int_in_range(1..=2)?;
            let length = u.int_in_range(0..=MAX_FORGED_BYTES)?;
            Action::Forge { from, content: u.bytes(length.min(u.len()))?.to_vec() }
        }
        16 | 17 => Action::Confirm { of: 0, write: u.int_in_range(0..=15)? },
        18 => Action::Confirm { of: u.int_in_range(0..=2)?, write: u.int_in_range(0..=15)? },
        19 if u.ratio(1, 8_u8)? => Action::WriteFails { write: u.int_in_range(0..=15)? },
        19..=21 => Action::Request(u.int_in_range(0..=LAST_REQUEST)?, u.int_in_range(0..=7)?),
        22 if u.ratio(1, 8_u8)? => Action::Resumed,
        22 if u.ratio(1, 8_u8)? => Action::PeerEnded(u.int_in_range(1..=3)?),
        _ => Action::RemoteResult { call: u.int_in_range(0..=15)?, result: u.int_in_range(0..=7)? },
    })
}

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
        let version = group.nodes[0].status().version;
        assert_eq!(Some(version), script.versions.into_iter().min(), "the format version");
    }

    for action in &script.actions {
        group.act(action);
    }
    group.nodes.iter_mut().for_each(CheckedNode::finish);
}

struct Group {
    nodes: Vec<CheckedNode>,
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
        let ids = || (1..=3).map(NodeId::new);
        let start = |(id, version): (NodeId, u8)| {
            let bootstrap = Bootstrap::Discover { peers: ids().collect() };
            let mut config = Config::latest(id, Incarnation::new(id.get()), bootstrap);
            (config.election_timeout, config.heartbeat_interval) = (Ticks::new(3), Ticks::new(1));
            (config.request_timeout, config.lock_timeout) = (Ticks::new(15), Ticks::new(6));
            config.newest_version = version;
            config.max_log_entries = script.max_log_entries;
            config.trailing_log_bytes = 0;
            config.snapshot_chunk_bytes = 100;
            // Short scripts reach these limits.
            (config.max_pending_requests, config.max_pending_bytes) = (4, 300);
            (config.max_inflight_messages, config.max_inflight_bytes) = (2, 300);
            (config.max_pending_reads, config.max_uncommitted_bytes) = (2, 1_000);
            config.max_snapshot_bytes = 3_000;
            let node = Node::new(config.clone()).expect("the configuration is valid");
            CheckedNode::new(config, node)
        };
        Self {
            nodes: ids().zip(script.versions).map(start).collect(),
            sent: VecDeque::new(),
            received: VecDeque::new(),
            writes: vec![VecDeque::new(); 3],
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
                let (from, to) = (self.nodes[*from].status(), self.nodes[0].status());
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
            Action::Request(kind, detail) => self.request(*kind, *detail),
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
        if let Some(to) = to.filter(|to| *to < self.nodes.len()) {
            self.step(to, Input::Receive(envelope));
        }
    }

    fn confirm_all(&mut self) {
        while let Some(write) = self.unconfirmed.take() {
            self.step(0, Input::Persisted(write));
        }
    }

    fn step(&mut self, node: usize, input: Input) {
        let outputs = self.nodes[node].step(input);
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
                Output::Remote(call) if node != 0 => {
                    let result = self.store.perform(&call);
                    self.step(node, Input::Remote(call.id(), result));
                }
                Output::Remote(_) | Output::Reply(_) | Output::Event(_) => {}
            }
        }
    }

    /// Makes a request to the first node.
    fn request(&mut self, kind: u8, detail: u8) {
        let node = &mut self.nodes[0];
        let id = NodeId::new(u64::from(detail));
        let outputs = match kind {
            0 => node.request(MAP.set(detail, vec![detail; 60])),
            1 => {
                node.request(MAP.expires_after(Ticks::new(id.get())).set(detail, vec![detail; 60]))
            }
            2 => node.request(MAP.owned().set(detail, vec![detail; 60])),
            3 => node.request(LOCK.acquire(detail)),
            4 => node.request(MAP.read(detail)),
            5 => node.request(MAP.set_all((0..detail).map(|key| (key, vec![key])))),
            6 => node.request(MAP.clear()),
            7 => node.request(MAP.close()),
            8 => node.request(MAP.reopen()),
            9 => node.request(MAP.drop_collection()),
            10 => node.request(EMITTER.subscribe("event", detail)),
            11 => node.request(EMITTER.publish("event", detail)),
            12 => node.request(EMITTER.notify("event", detail)),
            13 => node.request(REMOTE.set(detail, detail)),
            14 => node.request(REMOTE.read(detail)),
            15 => node.request(REMOTE.get(detail)),
            16 => node.request(hamok::transfer_leadership((detail > 3).then_some(id))),
            17 => node.request(hamok::change_members([MemberChange::Remove(id)])),
            18 => node.request(hamok::change_members([MemberChange::Demote(id)])),
            19 => node.request(hamok::change_members([MemberChange::Promote(id)])),
            20 => node.request(hamok::join(detail > 3)),
            21 if detail == 0 => node.request(hamok::stop()),
            21 => node.request(hamok::leave()),
            22 => node.request(hamok::open_session()),
            23 => node.request(JOBS.with_delay(Ticks::new(id.get() % 3)).push(detail)),
            24 => node.request(JOBS.claim(usize::from(detail), Ticks::new(id.get()))),
            25 => node.request(schedule(detail).commit()),
            26..=29 => match (kind, first_lease(node.node())) {
                (27, Some(lease)) => node.request(LEASES.renew(lease)),
                (28, Some(lease)) => node.request(MAP.owned_by(lease).set(detail, vec![detail])),
                (29, Some(lease)) => node.request(LEASES.end(lease)),
                _ => node.request(LEASES.open(detail, Ticks::new(id.get()))),
            },
            _ => node.request(hamok::sync()),
        };
        self.handle(0, outputs);
    }
}

fn first_lease(node: &Node) -> Option<Lease> {
    let (lease, _) = node.leases(&LEASES).iter().next()?.ok()?;
    Some(lease)
}

/// Returns a transaction that schedules another one.
fn schedule(detail: u8) -> Transaction {
    let mut later = Transaction::new();
    later.require(MAP.lacks(detail));
    later.add(MAP.set(detail, vec![detail]));
    later.add(JOBS.push(detail));
    let mut transaction = Transaction::new();
    transaction.add(if detail > 3 {
        SCHEDULE.when_process_ends(detail, later)
    } else {
        SCHEDULE.after(detail, Ticks::new(detail.into()), later)
    });
    transaction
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
    match kind {
        0 => RemoteResult::Unanswered,
        1 => RemoteResult::Completed(done(RemoteAnswer::Nothing)),
        2 => RemoteResult::Completed(done(RemoteAnswer::Values(vec![None]))),
        3 => RemoteResult::Completed(done(RemoteAnswer::Values(vec![Some(Bytes::default()); 3]))),
        4 => RemoteResult::Completed(done(RemoteAnswer::TooLarge { bytes: u64::MAX })),
        5 => RemoteResult::Read { row: None, outcome: done(RemoteAnswer::Values(vec![None])) },
        6 => RemoteResult::Refused(RemoteRefusal::StaleTerm { highest: Term::MAX }),
        _ => RemoteResult::Refused(RemoteRefusal::OutOfOrder { last: Index::MAX }),
    }
}

/// The format version of envelopes. The checksum comes next.
const VERSION: u8 = 1;
const MAP: Map<u8, Vec<u8>> = Map::new("map");
const LOCK: Lock<u8> = Lock::new("lock");
const JOBS: Jobs<u8> = Jobs::new("jobs").with_max_attempts(2);
const SCHEDULE: Schedule<u8> = Schedule::new("schedule");
const LEASES: Leases<u8> = Leases::new("leases");
const EMITTER: Emitter<u8, u8> = Emitter::new("emitter");
const REMOTE: RemoteMap<u8, u8> = RemoteMap::new("remote map");
/// In this time, a group is founded and switches to the format version of its nodes.
pub const MAX_UNDISTURBED: u64 = 20;
/// Longer scripts take too much time.
pub const MAX_ACTIONS: usize = 400;
/// The highest kind of request.
pub const LAST_REQUEST: u8 = 30;
/// The longest content of a forged message.
pub const MAX_FORGED_BYTES: usize = 40;
/// The most messages that arrive at once. It ends an endless exchange.
const MAX_DELIVERIES: usize = 1_000;
/// The number of messages and writes from which the input can choose.
const LATEST: usize = 64;
