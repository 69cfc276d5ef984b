//! A pending request: what it asks for and its progress.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::bulk::BulkCall;
use crate::commands::{Answer, AnswerData, Operation, PopBound, Query, Statement, StoreError};
use crate::delivery::SendWindows;
use crate::interface::{
    AdminRequest, CommandId, NotExecuted, Outcome, Patience, Publish, RemoteRead, Unknown, WaitsFor,
};
use crate::types::{
    EntryId, Index, Name, NodeId, Peer, RemoteCallId, RequestId, Sequence, Sequential, Shape,
    SortedMap, SortedSet, Term,
};

/// Identifies a pending request. Keys are assigned in order of arrival.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RequestKey(pub(super) u64);

/// A request that is not complete.
#[derive(Debug)]
pub(super) struct Pending {
    /// `None` for a command of the node itself, and for an answered publish that is still sent to silent subscribers.
    pub(super) id: Option<RequestId>,
    pub(super) deadline: u64,
    /// When to forward it again.
    pub(super) retry: Option<u64>,
    pub(super) kind: PendingKind,
}

#[derive(Debug)]
pub(super) enum PendingKind {
    Command(PendingCommand),
    Read(PendingRead),
    RemoteRead(PendingRemoteRead),
    Admin(PendingAdmin),
    Publish(PendingPublish),
    Subscribed(Box<Subscribed>),
}

#[derive(Debug)]
pub(super) struct PendingCommand {
    pub(super) operation: Operation,
    pub(super) statement: Statement,
    pub(super) bound: Option<PopBound>,
    /// Its session and sequence number. In the session of this node, they are assigned when the
    /// command is first forwarded.
    pub(super) command_id: Option<CommandId>,
    /// Whether it runs in the session of this node, not in one of the application.
    pub(super) in_own_session: bool,
    pub(super) patience: Patience,
    /// Whether it has waited because a queue was full.
    pub(super) was_busy: bool,
    pub(super) bytes: u64,
    pub(super) proposals: Proposals,
    /// When it was first proposed, if it runs in the session of this node.
    pub(super) proposed_at: Option<u64>,
    /// The remote operation whose result it waits for. The command was applied and is not proposed
    /// again.
    pub(super) remote_operation: Option<Index>,
    /// The bulk call that this command is a part of, if the call was split.
    pub(super) bulk: Option<Box<BulkCall>>,
}

/// The proposals of a command that may still be committed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Proposals {
    pub(super) last: Option<Proposed>,
    /// Whether earlier ones may be committed, too.
    pub(super) has_earlier: bool,
    /// When one was last sent to a leader.
    pub(super) sent_at: u64,
}

/// The last proposal of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Proposed {
    /// Sent to the leader in the message with this number. The leader has not replied.
    Sent { number: u64 },
    /// Appended to a leader's log.
    Appended(EntryId),
}

/// A linearizable read.
#[derive(Debug)]
pub(super) struct PendingRead {
    pub(super) query: Query,
    /// The types that the collection must contain.
    pub(super) shape: Option<Shape>,
    /// Whether it waits until this node is a member.
    pub(super) needs_membership: bool,
    /// The number of its messages to the leader.
    pub(super) number: Option<u64>,
    /// The index to apply before the read, once the leader has returned it.
    pub(super) index: Option<Index>,
}

#[derive(Debug)]
pub(super) struct PendingRemoteRead {
    pub(super) read: RemoteRead,
    /// The types that the map must contain.
    pub(super) shape: Option<Shape>,
    /// Whether the store has returned entries of a map that this node did not have.
    pub(super) has_found_entries: bool,
    pub(super) stage: RemoteReadStage,
    /// How long to wait before the next retry of the call.
    pub(super) backoff: u64,
    /// When the store was first called.
    pub(super) called_at: Option<u64>,
    /// The last error of the store.
    pub(super) error: Option<StoreError>,
}

/// What a read of an external store waits for.
#[derive(Clone, Copy, Debug)]
pub(super) enum RemoteReadStage {
    /// The leader, for a read index. `number` is that of the messages to it.
    ReadIndex { number: Option<u64> },
    /// This index to be applied.
    Apply(Index),
    /// All operations on the map up to this index to complete.
    Operations(Index),
    /// The end of the step, when the store is called.
    Call { is_retry: bool },
    /// The result of the call. `min_executed` is the last operation that a linearizable read must
    /// include.
    Result { call: RemoteCallId, min_executed: Option<Index> },
    /// The next retry of the call.
    Backoff,
}

/// A request that concerns the members or the leader of the group.
#[derive(Debug)]
pub(super) struct PendingAdmin {
    pub(super) request: AdminRequest,
    /// The number of the last message to the leader, until the leader replies.
    pub(super) number: Option<u64>,
    /// Whether that message was sent twice.
    pub(super) is_copied: bool,
    /// The term of that message.
    pub(super) term: Term,
    /// Whether an earlier message without a reply may have taken effect.
    pub(super) is_uncertain: bool,
    /// The leader when the request was first forwarded.
    pub(super) first_leader: Option<NodeId>,
    /// The commit index of this node at that time.
    pub(super) first_commit: Index,
    /// Whether a quorum has confirmed this node's term since the call. Only a transfer asks for that.
    pub(super) is_term_confirmed: bool,
    /// The index at which the request was executed, while the reply waits for this node to hand over.
    pub(super) done_at: Option<Index>,
}

#[derive(Debug)]
pub(super) struct PendingPublish {
    pub(super) publish: Publish,
    /// That of the payload.
    pub(super) shape: Option<Shape>,
    /// Whether the event was sent to its subscribers.
    pub(super) is_sent: bool,
    /// The subscribers to which the event is still sent, with its number.
    pub(super) unacknowledged: SortedMap<Peer, Sequence>,
    /// The members that only get the event for their clients. The outcome does not list them.
    pub(super) relays: Vec<Peer>,
    pub(super) received: SortedSet<NodeId>,
    /// The silent subscribers that had no room for it.
    pub(super) skipped: Vec<Peer>,
    /// Whether its timeout begins again with each acknowledgement of a subscriber for which it waits.
    pub(super) is_patient: bool,
}

/// A `subscribe` that was executed, and waits for the other members.
#[derive(Debug)]
pub(super) struct Subscribed {
    pub(super) emitter: Name,
    pub(super) outcome: Outcome,
}

/// Why requests end before their deadline.
#[derive(Clone, Copy, Debug)]
pub(super) enum CancelReason {
    Closed,
    Stopped,
    Cancelled,
}

impl Sequential for RequestKey {
    fn distance(self, first: Self) -> usize {
        self.0.distance(first.0)
    }
}

impl RequestKey {
    /// Stands for opening the session of this node, which is forwarded like a request.
    pub(super) const SESSION: Self = Self(0);
}

impl Proposals {
    pub(super) fn is_empty(self) -> bool {
        self.last.is_none() && !self.has_earlier
    }
}

impl Pending {
    #[inline]
    pub(super) fn command(&self) -> Option<&PendingCommand> {
        if let PendingKind::Command(command) = &self.kind { Some(command) } else { None }
    }

    #[inline]
    pub(super) fn command_mut(&mut self) -> Option<&mut PendingCommand> {
        if let PendingKind::Command(command) = &mut self.kind { Some(command) } else { None }
    }

    pub(super) fn remote_read_mut(&mut self) -> Option<&mut PendingRemoteRead> {
        if let PendingKind::RemoteRead(read) = &mut self.kind { Some(read) } else { None }
    }

    pub(super) fn admin(&self) -> Option<&PendingAdmin> {
        if let PendingKind::Admin(admin) = &self.kind { Some(admin) } else { None }
    }

    pub(super) fn admin_mut(&mut self) -> Option<&mut PendingAdmin> {
        if let PendingKind::Admin(admin) = &mut self.kind { Some(admin) } else { None }
    }

    pub(super) fn publish(&self) -> Option<&PendingPublish> {
        if let PendingKind::Publish(publish) = &self.kind { Some(publish) } else { None }
    }

    pub(super) fn publish_mut(&mut self) -> Option<&mut PendingPublish> {
        if let PendingKind::Publish(publish) = &mut self.kind { Some(publish) } else { None }
    }

    /// The session and sequence number, if it is a command that has them.
    pub(super) fn command_id(&self) -> Option<CommandId> {
        self.command().and_then(|command| command.command_id)
    }

    /// Returns whether it is a command of the node itself, and not of its program.
    #[inline]
    pub(super) fn is_own_command(&self) -> bool {
        self.id.is_none() && self.command().is_some()
    }

    pub(super) fn is_in_own_session(&self) -> bool {
        self.command().is_some_and(|command| command.in_own_session)
    }

    /// Returns the outcome of a request that is cancelled now.
    pub(super) fn cancelled(&self, reason: CancelReason, applied: Index) -> Outcome {
        if let Some(publish) = self.publish().filter(|publish| publish.is_sent) {
            return publish.outcome(applied);
        }
        if let PendingKind::Subscribed(subscribed) = &self.kind {
            return subscribed.outcome.clone();
        }
        match (self.kind.may_take_effect(), reason) {
            (false, CancelReason::Closed) => Outcome::NotExecuted(NotExecuted::Closed),
            (false, CancelReason::Stopped) => Outcome::NotExecuted(NotExecuted::Stopped),
            (false, CancelReason::Cancelled) => Outcome::NotExecuted(NotExecuted::Cancelled),
            (true, CancelReason::Cancelled) => Outcome::Unknown(Unknown::Cancelled),
            (true, CancelReason::Closed) => Outcome::Unknown(Unknown::Closed),
            (true, CancelReason::Stopped) => Outcome::Unknown(Unknown::Stopped),
        }
    }
}

impl PendingKind {
    /// Whether the request may have taken effect already, or may still do so without a retry.
    pub(super) fn may_take_effect(&self) -> bool {
        match self {
            Self::Command(command) => {
                !command.proposals.is_empty() || command.remote_operation.is_some()
            }
            Self::Read(_) | Self::RemoteRead(_) => false,
            Self::Admin(admin) => admin.number.is_some() || admin.is_uncertain,
            Self::Publish(publish) => publish.is_sent,
            Self::Subscribed(_) => true,
        }
    }

    /// Returns whether the request fails if the disk keeps this node from receiving entries: it needs
    /// them, and has had no effect. The purpose of [`ready`](crate::embedding::ready) is to wait for them.
    pub(super) fn fails_on_stalled_disk(&self) -> bool {
        match self {
            Self::Command(_) => !self.may_take_effect(),
            Self::Read(read) => !read.needs_membership,
            Self::RemoteRead(remote) => remote.read.ordered && !remote.stage.waits_for_store(),
            Self::Admin(_) | Self::Publish(_) | Self::Subscribed(_) => false,
        }
    }

    /// Returns whether the request uses the collection with this name.
    pub(super) fn uses(&self, name: &Name) -> bool {
        match self {
            Self::Command(command) => command.operation.uses(name),
            Self::Read(read) => read.query.collection() == Some(name),
            Self::RemoteRead(remote) => remote.read.map == *name,
            Self::Admin(_) => false,
            Self::Publish(publish) => publish.publish.emitter == *name,
            Self::Subscribed(subscribed) => subscribed.emitter == *name,
        }
    }

    #[inline]
    pub(super) fn waits_for(&self) -> WaitsFor {
        match self {
            Self::Command(command) if command.operation.is_remote() => WaitsFor::ExternalStore,
            Self::Command(_) | Self::Read(_) | Self::Admin(_) | Self::Subscribed(_) => {
                WaitsFor::Group
            }
            Self::RemoteRead(_) => WaitsFor::ExternalStore,
            Self::Publish(_) => WaitsFor::Subscribers,
        }
    }

    /// The size that counts against the limits.
    #[inline]
    pub(super) fn bytes(&self) -> u64 {
        match self {
            Self::Command(command) => command.bytes,
            Self::Read(read) => read.query.size(),
            Self::RemoteRead(remote) => remote.read.size(),
            Self::Admin(admin) => admin.request.size(),
            Self::Publish(PendingPublish { publish, .. }) => {
                publish.emitter.len_u64() + publish.content_size()
            }
            Self::Subscribed(_) => 0,
        }
    }
}

impl PendingCommand {
    #[inline(always)]
    pub(super) fn new(
        operation: Operation,
        bytes: u64,
        statement: Statement,
        patience: Patience,
    ) -> Self {
        Self {
            operation,
            statement,
            bound: None,
            command_id: None,
            in_own_session: true,
            patience,
            was_busy: false,
            bytes,
            proposals: Proposals::default(),
            proposed_at: None,
            remote_operation: None,
            bulk: None,
        }
    }
}

impl PendingRead {
    pub(super) fn new(query: Query, shape: Option<Shape>, needs_membership: bool) -> Self {
        Self { query, shape, needs_membership, number: None, index: None }
    }
}

impl PendingRemoteRead {
    /// Lets the read wait for its next call. Returns that time, which doubles up to `longest`.
    pub(super) fn back_off(&mut self, longest: u64) -> u64 {
        let wait = self.backoff;
        self.stage = RemoteReadStage::Backoff;
        self.backoff = wait.saturating_mul(2).min(longest);
        wait
    }

    pub(super) fn new(read: RemoteRead, shape: Option<Shape>, backoff: u64) -> Self {
        let is_ordered = read.ordered || read.query.is_none();
        let stage = if is_ordered {
            RemoteReadStage::ReadIndex { number: None }
        } else {
            RemoteReadStage::Call { is_retry: false }
        };
        Self { read, shape, has_found_entries: false, stage, backoff, called_at: None, error: None }
    }
}

impl RemoteReadStage {
    /// Whether only the external store delays the read.
    pub(super) fn waits_for_store(self) -> bool {
        match self {
            Self::ReadIndex { .. } | Self::Apply(_) => false,
            Self::Operations(_) | Self::Call { .. } | Self::Result { .. } | Self::Backoff => true,
        }
    }
}

impl PendingAdmin {
    pub(super) fn new(request: AdminRequest) -> Self {
        Self {
            request,
            number: None,
            term: Term::default(),
            is_copied: false,
            is_uncertain: false,
            first_leader: None,
            first_commit: Index::ZERO,
            is_term_confirmed: false,
            done_at: None,
        }
    }
}

impl PendingPublish {
    pub(super) fn new(publish: Publish, shape: Option<Shape>, has_default_timeout: bool) -> Self {
        Self {
            is_patient: has_default_timeout && publish.waiting_bytes > 0,
            skipped: Vec::new(),
            publish,
            shape,
            is_sent: false,
            unacknowledged: SortedMap::new(),
            relays: Vec::new(),
            received: SortedSet::new(),
        }
    }

    /// Returns which subscribers have received the event so far, and which have not replied.
    pub(super) fn outcome(&self, applied: Index) -> Outcome {
        // Two incarnations of one node may be subscribed. One acknowledgement is enough for the
        // node.
        let peers = self.unacknowledged.keys().chain(&self.skipped);
        let subscribers = peers.filter(|peer| !self.relays.contains(peer));
        let unanswered: SortedSet<NodeId> = subscribers.map(|peer| peer.id).collect();
        let content = AnswerData::Delivered {
            received: self.received.iter().copied().collect(),
            unanswered: unanswered.into_iter().filter(|id| !self.received.contains(id)).collect(),
        };
        Outcome::Done { index: applied, answer: Answer(content) }
    }

    /// Stops sending the event.
    pub(super) fn abandon(&self, send_windows: &mut SendWindows<RequestKey>) {
        for (peer, sequence) in &self.unacknowledged {
            send_windows.abandon(*peer, *sequence);
        }
    }
}

impl Publish {
    /// The length of the event and its payload in bytes.
    pub(super) fn content_size(&self) -> u64 {
        self.event.len_u64().saturating_add(self.payload.len_u64())
    }
}
