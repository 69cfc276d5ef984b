//! The events that only a log needs.

use core::fmt;

use serde::Serialize;

use super::reasons::{DropReason, VoteRefusal};
use crate::types::{
    EntryId, GroupId, Identity, Index, NodeId, Peer, RemoteCallId, RequestId, SessionId, Term,
};

/// An [`Event`](super::Event) to which no program needs to react. [`Display`](fmt::Display) formats it as one line.
///
/// *Verbose* ones are emitted only if [`Config::verbose`](crate::Config::verbose) is set.
#[derive(Clone, Debug, PartialEq, Hash, Serialize)]
#[non_exhaustive]
pub enum Diagnostic {
    /// While this node was searching for a group, a peer replied that it already belongs to
    /// `group`. If this node has no group yet, it asks to join.
    GroupExists {
        /// The peer.
        peer: Peer,
        /// The group of the peer.
        group: GroupId,
    },
    /// This leader started to transfer its leadership.
    TransferStarted {
        /// The next leader.
        to: NodeId,
    },
    /// A leadership transfer timed out. This node remains the leader.
    TransferFailed {
        /// The node that did not become leader.
        to: NodeId,
    },
    /// This node took a snapshot, which replaces the log entries that it covers.
    SnapshotTaken {
        /// The last entry that the snapshot covers.
        last: EntryId,
        /// The size of the snapshot.
        bytes: u64,
    },
    /// This leader started to send a snapshot, because its log no longer contains the entries that
    /// the receiver needs.
    SnapshotSent {
        /// The receiver.
        to: NodeId,
        /// The last entry that the snapshot covers.
        last: EntryId,
        /// The number of chunks that the receiver already had from an earlier attempt.
        resumed_at: u64,
    },
    /// A snapshot from the leader replaced the log of this node.
    SnapshotInstalled {
        /// The last entry that the snapshot covers.
        last: EntryId,
    },
    /// The result of a call to an external store was ignored: no such call is pending, or the
    /// result has the wrong type.
    RemoteResultIgnored {
        /// The call.
        call: RemoteCallId,
    },
    /// A peer sent its first message to this node. After a restart of the peer or of this node, the
    /// next message counts as the first one again.
    PeerStarted {
        /// The peer.
        identity: Identity,
    },
    /// An entry was applied. *Verbose.*
    Applied {
        /// The entry.
        entry: EntryId,
        /// The digest of the replicated state after the entry.
        digest: u64,
        /// A digest of the entry's outcome.
        outcome: u64,
    },
    /// The state exceeds its [limit](crate::operating::set_state_limit) after the entry that is being applied.
    /// *Verbose.*
    StateFull {
        /// The [size](crate::operating::Load::data_bytes) of the state.
        bytes: u64,
        /// The limit.
        limit: u64,
        /// Whether the entry was refused for the limit.
        refused: bool,
    },
    /// A session was dropped, and its commands are no longer executed. It was unused for too long,
    /// there were too many sessions, or it was the session of a node that has restarted and opened
    /// a new one.
    SessionExpired {
        /// The session.
        session: SessionId,
    },
    /// This node refused to vote for a candidate.
    VoteRefused {
        /// The candidate.
        candidate: NodeId,
        /// The term of the election.
        term: Term,
        /// Whether this was a pre-vote (Raft thesis §9.6).
        pre_vote: bool,
        /// The reason.
        reason: VoteRefusal,
    },
    /// This node refused entries because its log does not contain the entry that precedes them.
    AppendRefused {
        /// The leader.
        leader: NodeId,
        /// The missing entry.
        previous: EntryId,
        /// The last entry that both logs may contain. The leader continues from there.
        hint: EntryId,
    },
    /// Uncommitted entries were removed from the end of the log because they conflict with the
    /// leader's.
    LogTruncated {
        /// The last index that was kept.
        kept: Index,
    },
    /// An incoming envelope was dropped.
    EnvelopeDropped {
        /// The sender, according to the envelope.
        from: Identity,
        /// The reason.
        reason: DropReason,
    },
    /// A request was ignored because another request with the same id is pending.
    RequestIdInUse {
        /// The id.
        id: RequestId,
    },
    /// An [`Input::Persisted`](crate::embedding::Input::Persisted) or
    /// [`Input::PersistFailed`](crate::embedding::Input::PersistFailed) was ignored because no such write is
    /// pending.
    ConfirmationIgnored,
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::GroupExists { peer, group } => write!(f, "{peer} already belongs to {group}"),
            Self::TransferStarted { to } => write!(f, "transferring leadership to {to}"),
            Self::TransferFailed { to } => write!(f, "leadership transfer to {to} timed out"),
            Self::SnapshotTaken { last, bytes } => fmt_taken(f, *last, *bytes),
            Self::SnapshotSent { to, last, resumed_at } => fmt_sending(f, *last, *to, *resumed_at),
            Self::SnapshotInstalled { last } => write!(f, "snapshot {last} installed"),
            Self::RemoteResultIgnored { call } => write!(f, "result of {call} ignored"),
            Self::PeerStarted { identity } => write!(f, "first message from {identity}"),
            Self::Applied { entry, .. } => write!(f, "applied {entry}"),
            Self::StateFull { bytes, limit, .. } => fmt_full(f, *bytes, *limit),
            Self::SessionExpired { session } => write!(f, "session {session} expired"),
            Self::VoteRefused { candidate, term, pre_vote, reason } => {
                fmt_vote_refused(f, *candidate, *term, *pre_vote, *reason)
            }
            Self::AppendRefused { leader, previous, hint } => fmt_gap(f, *leader, *previous, *hint),
            Self::LogTruncated { kept } => write!(f, "log truncated after {kept}"),
            Self::EnvelopeDropped { from, reason } => fmt_dropped(f, from, reason),
            Self::RequestIdInUse { id } => write!(f, "request ignored: id {id} is in use"),
            Self::ConfirmationIgnored => f.write_str("confirmation of an unknown write ignored"),
        }
    }
}

fn fmt_full(f: &mut fmt::Formatter<'_>, bytes: u64, limit: u64) -> fmt::Result {
    write!(f, "state full: {bytes} of {limit} bytes")
}

fn fmt_sending(
    f: &mut fmt::Formatter<'_>,
    last: EntryId,
    to: NodeId,
    resumed_at: u64,
) -> fmt::Result {
    write!(f, "sending snapshot {last} to {to}")?;
    if resumed_at > 0 { write!(f, ", resuming at chunk {resumed_at}") } else { Ok(()) }
}

fn fmt_gap(
    f: &mut fmt::Formatter<'_>,
    leader: NodeId,
    previous: EntryId,
    hint: EntryId,
) -> fmt::Result {
    write!(f, "entries from {leader} refused: {previous} missing, resume after {hint}")
}

fn fmt_dropped(
    f: &mut fmt::Formatter<'_>,
    from: impl fmt::Display,
    reason: impl fmt::Display,
) -> fmt::Result {
    write!(f, "dropped envelope from {from}: {reason}")
}

fn fmt_vote_refused(
    f: &mut fmt::Formatter<'_>,
    candidate: NodeId,
    term: Term,
    pre_vote: bool,
    reason: VoteRefusal,
) -> fmt::Result {
    let pre = if pre_vote { "pre-" } else { "" };
    write!(f, "{pre}vote for {candidate} in {term} refused: {reason}")
}

fn fmt_taken(f: &mut fmt::Formatter<'_>, last: EntryId, bytes: u64) -> fmt::Result {
    write!(f, "snapshot {last} of {bytes} bytes taken")
}
