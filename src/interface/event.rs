//! What a node reports to its program.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Serialize, Serializer};

use super::client_event::ClientEvent;
use super::diagnostic::Diagnostic;
use crate::commands::{Change, RemoteRefusal};
use crate::types::{
    Bytes, Configuration, EntryId, GroupId, GroupVersion, Identity, Index, Life, Name, NodeId,
    Peer, Shape, Term, WriteId,
};
use crate::wire::JoinRefusal;

/// Something that happened on a node.
///
/// Events take the place of a text log. [`Display`](core::fmt::Display) formats each as one line. For a structured log,
/// serialize it with a format that has names, since later releases may insert variants.
///
/// *Verbose* events are emitted only if [`Config::verbose`](crate::Config::verbose) is set.
///
/// Most events only report changes. A program on [the bare core](crate::manual::bare_core) must react to these:
///
/// - After `Removed`, the node is no longer a member. Unless `rejoins` is set, shut it down or call `join`.
/// - With `Admission::Manual`, `JoinRequested` names a node that waits to be added by `change_members`.
/// - `PeerUnresponsive` names a member that does not respond. If it will not return,
///   [remove it](crate::manual::group#remove-a-dead-server).
/// - After `StorageFailed`, `StorageLost` or `StorageOutdated`,
///   [the disk is not usable](crate::manual::bare_core#persistence).
/// - After `VersionUnsupported`, upgrade this node. The group uses a later [format version](crate::manual::upgrades) or
///   [schema version](crate::manual::changing_types#schema-versions).
/// - After `OwnershipLost`, write the owned entries again that the process still wants.
/// - After `RemoteRefused`, the store of a [remote map](crate::manual::remote_maps) rejects operations.
#[derive(Clone, Debug, PartialEq, Hash, Serialize)]
#[non_exhaustive]
pub enum Event {
    /// The node changed its role.
    RoleChanged {
        /// The current term.
        term: Term,
        /// The current role.
        role: Role,
    },
    /// The node detected a new leader, or lost its leader.
    LeaderChanged {
        /// The current term.
        term: Term,
        /// The leader of that term, if known.
        leader: Option<NodeId>,
        /// The last leader that this node had before, in this term or an earlier one. `None` if it
        /// has had no leader since its start.
        ///
        /// If the node loses its leader and then detects the same one again, the second event
        /// contains it twice.
        previous: Option<NodeId>,
    },
    /// This node can no longer exclude that other processes hold the [locks](crate::Lock) of this one:
    /// the group has not confirmed for too long that this process responds. The process must stop
    /// using them. Emitted only if it has locks, waits for some, or owns anything else, such as claims of
    /// [jobs](crate::Jobs).
    LocksUncertain,
    /// The group has confirmed that this process responds. It can use the locks that it still holds.
    LocksConfirmed,
    /// The group has ended this process, and has removed the [owned](crate::Map::owned) entries of a map, or has executed the
    /// transactions that a schedule had for [its end](crate::Schedule::when_process_ends). [`Map::lost`](crate::Map::lost) and
    /// [`Schedule::lost`](crate::Schedule::lost) decode the keys.
    ///
    /// It happens if the process was silent for the [lock timeout](crate::Config::lock_timeout), for example during a pause, and
    /// after [`end_process`](crate::embedding::end_process). The process can own entries again when it gets this event. Another
    /// process may have taken a key meanwhile, so the node does not write it again by itself.
    ///
    /// A node that catches up with a snapshot reports each key that it no longer owns, also if a call has removed it. It may also
    /// report the key of a pending `insert` that has had no effect. So only restore what the program still needs. A client
    /// reports [`LeaseLost`](ClientEvent::LeaseLost) instead.
    OwnershipLost(LostKeys),
    /// This node begins to apply the past of its group: what it had stored before a restart, and what precedes its joining. Until
    /// [`Event::ReplayFinished`], it emits changes and messages that an earlier process may have handled.
    ReplayStarted,
    /// The replay has ended. A later change is only repeated if a crash has lost it before it was synced.
    ReplayFinished,
    /// This node founded a group.
    GroupFounded {
        /// The new group.
        group: GroupId,
    },
    /// This node joined a group.
    GroupJoined {
        /// The group.
        group: GroupId,
    },
    /// On a leader: a round of heartbeats started. On other nodes: a heartbeat from the leader
    /// arrived. *Verbose.*
    Heartbeat {
        /// The leader.
        leader: Identity,
    },
    /// A member has not responded to this leader for the length of an election timeout. Not emitted
    /// again until the member has responded.
    PeerUnresponsive {
        /// The member.
        peer: Peer,
    },
    /// A new configuration of the group took effect. It may not be committed yet: if its log
    /// entry is lost, the former configuration takes effect again, and another event reports it.
    MembersChanged {
        /// The new configuration.
        #[serde(serialize_with = "serialize_shared")]
        configuration: Arc<Configuration>,
    },
    /// This node was removed from the group. It no longer starts elections. Unless it `rejoins`, use
    /// [`join`](crate::operating::join) to add it again.
    Removed {
        /// The index of the committed configuration without this node.
        index: Index,
        /// Whether the node joins again by itself, since it was only removed because it did not
        /// respond. See [`Config::remove_after`](crate::Config::remove_after).
        rejoins: bool,
    },
    /// A node requests to join, and [`Admission::Manual`](crate::embedding::Admission::Manual) leaves the
    /// decision to the application. To admit the node, call
    /// [`change_members`](crate::operating::change_members). The node repeats its request until it is a
    /// member. Each request causes another event.
    JoinRequested {
        /// The node.
        identity: Identity,
        /// Whether it requests to become a voter.
        voter: bool,
        /// Its [`Config::metadata`](crate::Config::metadata).
        metadata: Bytes,
    },
    /// This node is about to send to a node that may not have sent to it, and that its configuration
    /// may not contain. A transport that takes addresses from metadata must record this one.
    ///
    /// A leader emits it when a follower forwards a request to join. The joining node emits it when
    /// that follower names the leader. It precedes the envelope in the outputs, and is repeated with
    /// each request. It is not emitted for a node without metadata.
    PeerIntroduced {
        /// The other node.
        identity: Identity,
        /// Its [`Config::metadata`](crate::Config::metadata).
        metadata: Bytes,
    },
    /// The leader refused this node's request to join. The node retries.
    JoinRefused {
        /// The leader.
        leader: Peer,
        /// The reason.
        reason: JoinRefusal,
    },
    /// A snapshot was rejected: it is damaged, or larger than
    /// [`Config::max_snapshot_bytes`](crate::Config::max_snapshot_bytes).
    SnapshotRefused {
        /// The last entry that the snapshot claims to cover.
        last: EntryId,
    },
    /// The collections now have the state that a snapshot contains. One [`Event::Restored`] per
    /// collection follows before any further entry is applied.
    SnapshotLoaded {
        /// The last entry that the snapshot covers.
        last: EntryId,
    },
    /// A collection was replaced by its state in a snapshot, after a restart or because this node
    /// was too far behind. The individual changes are not reported. Also emitted for each
    /// collection that is missing from the snapshot and was therefore removed.
    Restored {
        /// The index of the last entry that the snapshot covers.
        index: Index,
        /// The name of the collection.
        collection: String,
    },
    /// One difference between the former state of a collection and the snapshot that replaced it.
    /// Differences follow [`Event::Restored`] if
    /// [`Config::report_differences`](crate::Config::report_differences) is set. They are not
    /// necessarily the changes that were made.
    Difference(Change),
    /// A payload passed to [`submit`](crate::embedding::submit). Every node emits these events in log order.
    /// A node that loads a snapshot does not emit the payloads that the snapshot covers.
    Message {
        /// The log index.
        index: Index,
        /// The submitted payload.
        payload: Bytes,
    },
    /// A member published an event to which this node subscribes. Decode it with
    /// [`Emitter::emitted`](crate::Emitter::emitted).
    Emitted(Emission),
    /// A collection was closed on this node. Its changes are not reported until it is
    /// [reopened](crate::Collection::reopen).
    Closed {
        /// The name of the collection.
        collection: String,
    },
    /// A closed collection was [reopened](crate::Collection::reopen) on this node. Its changes are reported again.
    Reopened {
        /// The name of the collection.
        collection: String,
    },
    /// This node was [stopped](crate::embedding::stop).
    Stopped,
    /// An external store refused a call because of its [`RemoteRow`](crate::stores::RemoteRow). The node
    /// retries at increasing intervals.
    RemoteRefused {
        /// The name of the remote map.
        collection: String,
        /// The log index of the operation, or `None` for a linearizable read.
        operation: Option<Index>,
        /// The reason.
        reason: RemoteRefusal,
    },
    /// A write failed. The node is out of service until it is [restored](crate::Node::restore).
    StorageFailed {
        /// The write.
        write: WriteId,
    },
    /// The disk of this node lost an entry that the node had acknowledged. The node is out of
    /// service. Start it again with [`Node::new`](crate::Node::new), as a new incarnation.
    StorageLost {
        /// The index of the lost entry.
        acknowledged: Index,
    },
    /// This node was restored from an old copy of its disk, or its incarnation was used before:
    /// a peer has received messages from another life that is not older than the current one. The
    /// node is out of service. Start it again with [`Node::new`](crate::Node::new), as a new
    /// incarnation.
    ///
    /// An old copy is not always detected. Suppose that you copy a node's file, the node restarts and sends a message
    /// to a peer, and you then start the node from the copy. That peer detects the copy, unless the peer has restarted
    /// since the message. If the node has not restarted since the copy was made, this event does not occur.
    StorageOutdated {
        /// The other life.
        life: Life,
    },
    /// The commit index advanced. *Verbose.*
    Committed {
        /// The new commit index.
        index: Index,
    },
    /// A collection changed. Nodes emit these events in log order. [`MapEvent`](crate::events::MapEvent),
    /// [`QueueEvent`](crate::events::QueueEvent) and similar enums list the possible changes for each kind
    /// of collection. A node that loads a snapshot emits [`Event::Restored`] instead of the changes
    /// that the snapshot covers.
    Changed(Change),
    /// A collection has changed without [`Event::Changed`]: by an import without events, or by an operation of a
    /// [remote map](crate::RemoteMap) whose result is not known. It also follows
    /// [`adopt`](crate::RemoteMap::adopt).
    Unreported {
        /// The log index.
        index: Index,
        /// The name of the collection.
        collection: String,
    },
    /// A committed command could not be decoded. It has no effect on any node.
    CommandUnreadable {
        /// The log index of the command.
        index: Index,
    },
    /// The group uses a version that this node does not support. The node stops applying entries until
    /// it is upgraded.
    VersionUnsupported {
        /// The log index of the entry that requires the version, or of the last one that a snapshot
        /// covers.
        index: Index,
        /// The version.
        version: GroupVersion,
    },
    /// Something has happened to the connection, the lease or the rights of a client. A member never emits it.
    Client(ClientEvent),
    /// Something that only a log needs. It is serialized without this wrapper.
    #[serde(untagged)]
    Diagnostic(Diagnostic),
}

/// An event that a member published with an [`Emitter`](crate::Emitter).
#[derive(Clone, Debug, PartialEq, Hash, Serialize)]
pub struct Emission {
    pub(crate) emitter: Name,
    pub(crate) event: Bytes,
    pub(crate) payload: Bytes,
    pub(crate) from: Identity,
    /// That of the payload, if it is known.
    #[serde(skip)]
    pub(crate) shape: Option<Shape>,
}

/// The keys that a process has lost in one collection. See [`Event::OwnershipLost`].
#[derive(Clone, Debug, PartialEq, Hash, Serialize)]
pub struct LostKeys {
    pub(crate) collection: Name,
    pub(crate) keys: Vec<Bytes>,
    #[serde(skip)]
    pub(crate) shape: Option<Shape>,
}

/// The role of a node in its term (Raft §5.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub enum Role {
    /// Follows a leader, or waits for one.
    Follower,
    /// Checks whether it could win an election before it starts one (Raft thesis §9.6).
    PreCandidate,
    /// Requests votes to become leader.
    Candidate,
    /// Replicates its log to the other members.
    Leader,
}

impl Emission {
    /// Returns the name of the emitter.
    #[must_use]
    pub fn emitter(&self) -> &str {
        self.emitter.as_str()
    }

    /// Returns the node that published the event.
    #[must_use]
    pub fn from(&self) -> Identity {
        self.from
    }
}

impl LostKeys {
    /// Returns the name of the map or the schedule.
    #[must_use]
    pub fn collection(&self) -> &str {
        self.collection.as_str()
    }

    /// Returns the encoded keys.
    #[must_use]
    pub fn keys(&self) -> &[Bytes] {
        &self.keys
    }
}

/// Serde only does this itself with its feature `rc`, which would also change what the types of a program can derive.
pub(super) fn serialize_shared<S: Serializer>(
    configuration: &Arc<Configuration>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    Configuration::serialize(configuration, serializer)
}
