//! The status of a node: its state, queue sizes and counters.

use alloc::sync::Arc;

use serde::Serialize;

use super::event::{Role, serialize_shared};
use super::problem::Problem;
use super::reasons::DropReason;
use crate::commands::CollectionKind;
use crate::types::{Configuration, EntryId, Fence, GroupId, Identity, Index, NodeId, Term, Ticks};

/// A copy of the state of a node. Returned by [`Node::status`](crate::Node::status).
///
/// It can be serialized, for example for a status page. Later releases may add fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Status {
    /// The identity of this node.
    pub identity: Identity,
    /// The group of this node, if it has one.
    pub group: Option<GroupId>,
    /// The current role.
    pub role: Role,
    /// The current term.
    pub term: Term,
    /// The leader of the current term, if known.
    pub leader: Option<NodeId>,
    /// On a leader: its fencing token, for accesses to resources outside the group.
    ///
    /// `None` until the first entry of its term is committed. From then on, it stays the same while
    /// the node leads in this term.
    pub fence: Option<Fence>,
    /// The latest configuration in the log. It is in effect even if it is not committed (Raft §6).
    #[serde(serialize_with = "serialize_shared")]
    pub configuration: Arc<Configuration>,
    /// The log index of that configuration.
    pub configuration_index: Index,
    /// The relation of this node to its group.
    pub membership: Membership,
    /// Whether this node has stopped applying entries, because it does not support a version that the
    /// group uses, or cannot read a snapshot.
    ///
    /// A halted node never becomes leader. It still receives entries until its log is full. It
    /// continues after an upgrade, or when the leader sends a snapshot that it can read.
    pub halted: bool,
    /// On a leader: the node to which it is transferring leadership.
    pub transferring_to: Option<NodeId>,
    /// The format version in which the group writes its commands, as of the last applied entry.
    pub version: u8,
    /// See [`Node::schema_version`](crate::Node::schema_version).
    pub schema_version: u32,
    /// The last entry that the snapshot covers, or [`EntryId::ZERO`] without a snapshot.
    pub snapshot: EntryId,
    /// The last entry that was removed from the start of the log. The snapshot covers it.
    pub compacted: EntryId,
    /// The last entry of the log.
    pub last: EntryId,
    /// The last index that is durable on this node.
    pub durable: Index,
    /// The last index that this node knows to be committed.
    pub committed: Index,
    /// The last index that is applied to the collections.
    pub applied: Index,
    /// The committed time of the group, as of the last applied entry. It only advances while map
    /// entries wait to [expire](crate::Map::expires_after).
    pub time: Ticks,
    /// A digest of the replicated state. It is equal on all nodes with the same `applied` index.
    pub digest: u64,
    /// Whether this node has caught up since its start: it has a leader, and has applied all
    /// entries that were committed before that start.
    pub ready: bool,
    /// See [`Node::idle_ticks`](crate::Node::idle_ticks).
    pub idle_ticks: Ticks,
    /// The current sizes of queues and buffers.
    pub load: Load,
    /// Counts of events since the start of this node.
    pub counters: Counters,
    /// What is wrong with this node or its deployment, and what to do.
    ///
    /// A problem of the network is reported once it has lasted for several election timeouts, so an
    /// ordinary election causes none. It is reported for at most three more after it has passed.
    pub problem: Option<Problem>,
}

/// The relation of a node to its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[non_exhaustive]
pub enum Membership {
    /// The node does not belong to a group yet.
    NoGroup,
    /// The latest known configuration contains the node as a voter.
    Voter,
    /// The latest known configuration contains the node as a learner.
    Learner,
    /// The latest known configuration does not contain the node. Either a newer one that does has
    /// not arrived yet, or the node was removed.
    NotInConfiguration,
    /// The node was removed from the group.
    Removed,
    /// The node was removed because it did not respond, and is joining again by itself. See
    /// [`Config::remove_after`](crate::Config::remove_after).
    Returning,
    /// The disk of the node failed or lost acknowledged entries. The node no longer participates.
    OutOfService,
}

/// The status of a collection. Returned by [`Node::collections`](crate::Node::collections).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct CollectionStatus<'a> {
    /// The name of the collection.
    pub name: &'a str,
    /// The kind of the collection.
    pub kind: CollectionKind,
    /// The number of entries, values, fields or subscriptions. For a remote map, the number of
    /// operations that are queued for the external store.
    pub len: u64,
    /// Its part of [`Load::data_bytes`] and [`Load::job_result_bytes`].
    pub bytes: u64,
    /// Whether the collection is closed on this node.
    pub closed: bool,
}

/// The current sizes of a node's queues and buffers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Load {
    /// Requests without a reply, except those on remote maps and published events. Limit:
    /// [`Config::max_pending_requests`](crate::Config).
    pub pending_requests: u64,
    /// Bytes of names, keys and values in these requests. Limit:
    /// [`Config::max_pending_bytes`](crate::Config).
    pub pending_bytes: u64,
    /// Requests on remote maps without a reply. They have the same limit, but are counted
    /// separately.
    pub pending_remote_requests: u64,
    /// Bytes of names, keys and values in these requests, with the same limit as `pending_bytes`.
    pub pending_remote_bytes: u64,
    /// Calls that publish an event and have no reply. Limit for each subscriber, together with `offered_events`:
    /// [`Config::max_pending_events`](crate::Config).
    pub pending_events: u64,
    /// Events whose call has completed, but which are still sent to silent subscribers.
    pub offered_events: u64,
    /// Bytes of pending and offered events. Limit for each subscriber:
    /// [`Config::max_pending_event_bytes`](crate::Config).
    pub pending_event_bytes: u64,
    /// On a leader: linearizable reads of all nodes that wait for a round of heartbeats. Limit:
    /// [`Config::max_pending_reads`](crate::Config).
    pub pending_reads: u64,
    /// On a leader: bytes of uncommitted entries. Limit:
    /// [`Config::max_uncommitted_bytes`](crate::Config).
    pub uncommitted_bytes: u64,
    /// On a leader: bytes of entries in flight, for the follower with the most. Limit:
    /// [`Config::max_inflight_bytes`](crate::Config).
    pub inflight_bytes: u64,
    /// On a leader: messages with entries in flight, for the follower with the most. Limit:
    /// [`Config::max_inflight_messages`](crate::Config).
    pub inflight_messages: u64,
    /// Messages that wait until a write is durable.
    pub deferred_messages: u64,
    /// Writes that are not confirmed. A leader accepts no commands while their entries exceed
    /// [`Config::max_uncommitted_bytes`](crate::Config).
    pub unconfirmed_writes: u64,
    /// Entries in the log.
    pub log_entries: u64,
    /// Bytes of the log: the size of the commands plus 64 per entry.
    pub log_bytes: u64,
    /// Bytes of the current snapshot, and of a new one that is being taken.
    pub snapshot_bytes: u64,
    /// Bytes of the current snapshot alone. Other nodes only accept it within their
    /// [`Config::max_snapshot_bytes`](crate::Config).
    pub state_bytes: u64,
    /// Bytes of all collections, as of the last applied entry: their encoded keys and values, plus 64 per
    /// entry and 512 per collection. Limit: `state_limit`.
    pub data_bytes: u64,
    /// Bytes of the [results of jobs](crate::Service#results) that `data_bytes` omits. Limit: a fifth of `state_limit`.
    pub job_result_bytes: u64,
    /// The [limit](crate::operating::set_state_limit) of `data_bytes`, as of the last applied entry.
    pub state_limit: Option<u64>,
    /// Bytes received of a snapshot that the leader is sending. Limit:
    /// [`Config::max_snapshot_bytes`](crate::Config).
    pub incoming_snapshot_bytes: u64,
    /// Open client sessions. Limit: [`SessionLimits::max_sessions`](crate::embedding::SessionLimits).
    pub sessions: u64,
    /// Bytes of the results that the group [keeps for clients](crate::manual::clients#results-after-a-lost-connection). Limit:
    /// 32 MiB for trusted clients, and as much for limited ones.
    ///
    /// A session keeps a result until a later command of its client acknowledges it, or the client closes the
    /// session when it ends. Dropping the last clone of a Rust client closes the session, too, if the process
    /// continues. A client that is killed, or that has no connection at its end, leaves its last results.
    ///
    /// Above the limit, the group first drops the largest results without popped values, and then the oldest popped
    /// values. It leaves each session 384 bytes of results, and all results without keys and values, such as flags
    /// and counts. Limited clients never displace the results of trusted ones. A command whose result was dropped
    /// fails with `ResultUnavailable`, and does not run twice.
    ///
    /// These results do not count towards the limit of the state.
    pub client_result_bytes: u64,
    /// Operations on all remote maps that are queued for external stores. Limit per map:
    /// [`RemoteQueueLimits::operations`](crate::embedding::RemoteQueueLimits).
    pub queued_operations: u64,
    /// Calls to external stores without a result, including those whose result is no longer needed.
    ///
    /// The limit is [`Config::max_remote_calls`](crate::Config) for operations and
    /// [`Config::max_pending_requests`](crate::Config) for reads. Further reads fail as
    /// [`NotExecuted::Busy`](crate::NotExecuted::Busy).
    pub remote_calls: u64,
    /// Outstanding acknowledgements for published events, from all subscribers.
    pub unacknowledged_events: u64,
    /// Events from other members that arrived out of order and wait for earlier ones. Limit per
    /// publisher: [`Config::max_inflight_messages`](crate::Config).
    pub buffered_events: u64,
    /// Bytes of these events. Limit per publisher: [`Config::max_inflight_bytes`](crate::Config).
    pub buffered_event_bytes: u64,
}

/// Numbers of dropped envelopes, by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct DropCounts {
    /// The envelope was addressed to another node.
    pub wrong_node: u64,
    /// The envelope was addressed to another incarnation or life of this node.
    pub wrong_life: u64,
    /// The envelope belonged to another group.
    pub wrong_group: u64,
    /// The sender has a later life, or another one with the same number.
    pub stale_sender: u64,
    /// This node was starting: its first write was not durable yet.
    pub starting: u64,
    /// This node was out of service because its disk failed.
    pub storage_failed: u64,
    /// This node had too many unapplied entries to accept more.
    pub busy: u64,
    /// The sender was not a member of the group.
    pub not_a_member: u64,
    /// The envelope had a lower term than this node.
    pub stale_term: u64,
    /// The envelope matched no pending request, or its purpose was obsolete.
    pub unexpected: u64,
    /// The envelope violated the protocol. This indicates a bug, or damage in transit.
    pub protocol_violations: u64,
}

/// Counts since the start of a node, that is, for its current life.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Counters {
    /// Elections started, without pre-votes.
    pub elections_started: u64,
    /// Elections won.
    pub elections_won: u64,
    /// Envelopes sent.
    pub envelopes_sent: u64,
    /// Envelopes received, including dropped ones.
    pub envelopes_received: u64,
    /// Envelopes dropped.
    pub drops: DropCounts,
    /// Entries appended to the log.
    pub entries_appended: u64,
    /// Uncommitted entries removed from the end of the log.
    pub entries_truncated: u64,
    /// Retried commands that were detected as duplicates.
    pub duplicates_suppressed: u64,
    /// Requests refused because a queue was full, including events.
    pub refused_busy: u64,
    /// Snapshots taken.
    pub snapshots_taken: u64,
    /// As leader: snapshot transfers started.
    pub snapshots_sent: u64,
    /// As leader: snapshot transfers that resumed an earlier attempt.
    pub snapshots_resumed: u64,
    /// As leader: snapshot chunks sent.
    pub snapshot_chunks_sent: u64,
    /// Snapshots received from a leader and installed.
    pub snapshots_installed: u64,
    /// As leader: configurations appended to the log.
    pub changes_started: u64,
    /// As leader: nodes admitted to the group.
    pub admissions: u64,
    /// As leader: learners promoted to voters.
    pub promotions: u64,
    /// As leader: unresponsive voters demoted to learners.
    pub demotions: u64,
    /// As leader: unresponsive members removed.
    pub silent_removals: u64,
    /// As leader: leadership transfers started.
    pub transfers_started: u64,
    /// As leader: leadership transfers that timed out.
    pub transfers_failed: u64,
    /// Calls to external stores, including reads and retries.
    pub remote_calls_made: u64,
    /// Calls to external stores that were retries.
    pub remote_calls_retried: u64,
    /// Calls that an external store refused because of its [`RemoteRow`](crate::stores::RemoteRow).
    pub remote_calls_refused: u64,
    /// Emitter events published by this node, including those without subscribers.
    pub events_published: u64,
    /// Emitter events delivered to the application of this node, including its own.
    pub events_delivered: u64,
    /// Acknowledgements from other nodes for events published by this node.
    pub events_acknowledged: u64,
    /// Emitter events refused because too many were pending.
    pub events_refused: u64,
    /// [Requests](crate::Service#requests) that no worker has got before their deadline. Each member counts all of them,
    /// except for those in a snapshot that it has received.
    pub requests_expired: u64,
    /// As follower: the times that this node has [committed by itself](crate::Config::follower_commit).
    pub commits_as_follower: u64,
    /// Commits of [updates](crate::manual::rules) that had no effect, because the value had changed or another process had its turn.
    /// The handle of a server or a client counts them, and the core node does not.
    pub update_conflicts: u64,
}

impl DropCounts {
    /// Returns the total number of dropped envelopes.
    #[must_use]
    pub fn total(&self) -> u64 {
        let Self {
            wrong_node,
            wrong_life,
            wrong_group,
            stale_sender,
            starting,
            storage_failed,
            busy,
            not_a_member,
            stale_term,
            unexpected,
            protocol_violations,
        } = *self;
        let addressed = wrong_node + wrong_life + wrong_group + stale_sender;
        let untimely = starting + storage_failed + busy + stale_term + unexpected;
        addressed + untimely + not_a_member + protocol_violations
    }

    pub(crate) fn count(&mut self, reason: DropReason) {
        let counter = match reason {
            DropReason::WrongNode => &mut self.wrong_node,
            DropReason::WrongLife { .. } => &mut self.wrong_life,
            DropReason::WrongGroup => &mut self.wrong_group,
            DropReason::StaleSender { .. } => &mut self.stale_sender,
            DropReason::Starting => &mut self.starting,
            DropReason::StorageFailed => &mut self.storage_failed,
            DropReason::Busy => &mut self.busy,
            DropReason::NotAMember => &mut self.not_a_member,
            DropReason::StaleTerm { .. } => &mut self.stale_term,
            DropReason::Unexpected => &mut self.unexpected,
            DropReason::ProtocolViolation(_) => &mut self.protocol_violations,
        };
        *counter += 1;
    }
}
