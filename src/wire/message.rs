//! The messages of consensus.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

use super::event_message::EventMessage;
use super::join::{JoinRefusal, JoinRole};
use super::rules::{Rules, Scope, TermRule};
use crate::log::{LogSlice, SnapshotId};
use crate::types::{
    Bytes, ChangeRefusal, EntryId, Identity, Index, Lease, Life, MemberChange, NodeId, Term,
    Versions,
};

/// A message between two nodes. Append-only: the position of a variant is its code on the wire.
///
/// Large parts of rare messages are in boxes, so that all inputs and outputs are small.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Message {
    /// Asks a node for its incarnation, life and group. The reply contains
    /// the same `attempt`: the round of a discovery, the number of an applicant's check or of a
    /// probe, or 0.
    Hello {
        attempt: u64,
    },
    /// The answer is in the header of the envelope. Without a `Hello`, `attempt` is 0 or
    /// [`WANTS_ANNOUNCEMENTS`](Message::WANTS_ANNOUNCEMENTS).
    HelloReply {
        attempt: u64,
    },
    /// Asks whether the receiver would grant a vote in `term` (Raft thesis §9.6). Starts no
    /// election.
    PreVote {
        term: Term,
        last: EntryId,
    },
    /// Contains the term of the `PreVote`.
    PreVoteGranted {
        term: Term,
    },
    /// Contains the term of the voter, so that a candidate with a lower one updates its own.
    PreVoteRefused {
        term: Term,
    },
    RequestVote {
        term: Term,
        last: EntryId,
        /// Whether the leader requested this election (Raft thesis §3.10). If so, a voter grants
        /// its vote even if the leader is alive.
        transfer: bool,
    },
    RequestVoteReply {
        term: Term,
        granted: bool,
    },
    AppendEntries {
        term: Term,
        entries: LogSlice,
        commit: Index,
    },
    AppendEntriesReply {
        term: Term,
        outcome: AppendOutcome,
    },
    /// Confirms the leadership and announces the commit index. `round` numbers the heartbeats.
    /// `confirmed` is the round of an earlier reply, which lets the receiver keep its locks, or 0.
    Heartbeat {
        term: Term,
        commit: Index,
        round: u64,
        confirmed: u64,
    },
    /// The sender's log matches the leader's up to `matched`, and durably up to `durable`. The
    /// latter repeats an acknowledgement that may have been lost.
    HeartbeatReply {
        term: Term,
        round: u64,
        matched: Index,
        durable: Index,
        capabilities: Capabilities,
    },
    /// Announces a new commit index immediately. There is no reply.
    Commit {
        term: Term,
        commit: Index,
    },
    /// Informs the leader of a lower term that its term has ended.
    TermPassed {
        term: Term,
    },
    /// Forwards a command to the leader of `term`. `number` identifies this copy within the
    /// sender's life.
    Propose {
        term: Term,
        number: u64,
        proposal: Proposal,
    },
    ProposeReply {
        term: Term,
        number: u64,
        outcome: ProposeOutcome,
    },
    /// Asks the leader of `term` for the read index of a linearizable read (Raft thesis §6.4). Also
    /// renews a lease if the read is for this.
    ReadIndex {
        term: Term,
        read: u64,
        renews: Option<Lease>,
    },
    /// Every entry committed before the request has an index of at most `index`. It is `None` if
    /// the leader has too many pending reads.
    ReadIndexReply {
        term: Term,
        read: u64,
        index: Option<Index>,
    },
    /// A chunk of a snapshot. Chunk 0 is its head.
    InstallSnapshot {
        term: Term,
        snapshot: Box<SnapshotId>,
        chunk: u64,
        bytes: Bytes,
    },
    /// The sender has received the first `chunks` chunks of the snapshot.
    InstallSnapshotReply {
        term: Term,
        snapshot: SnapshotId,
        chunks: u64,
    },
    /// Asks the receiver to start an election immediately (Raft thesis §3.10).
    TimeoutNow {
        term: Term,
    },
    /// Requests to join the group. A member that is not the leader forwards it to the leader.
    Join {
        joiner: Box<Identity>,
        role: JoinRole,
        metadata: Bytes,
        capabilities: Capabilities,
    },
    JoinRefused {
        reason: JoinRefusal,
    },
    /// Informs the receiver that the committed configuration in the entry `by` does not contain it.
    /// If the entry is compacted, `by` has the term of the snapshot's last entry instead.
    Removed {
        by: EntryId,
        /// Whether that configuration lists the receiver as absent: it was removed because it did
        /// not respond, and joins again.
        rejoins: bool,
    },
    /// The receiver has lost the entry at `acknowledged`, which this incarnation of it had
    /// acknowledged. `entry_term` is `None` if the leader has compacted the entry.
    EntriesLost {
        term: Term,
        acknowledged: Index,
        entry_term: Option<Term>,
    },
    /// Asks the leader of `term` to change the members or the leader.
    Admin {
        term: Term,
        number: u64,
        task: Task,
    },
    AdminReply {
        term: Term,
        number: u64,
        outcome: AdminOutcome,
    },
    /// A message about published events. Consensus only transports it.
    Event(Box<EventMessage>),
    /// Informs the receiver that its incarnation has also run as `life`, which has the same number
    /// as its own life or a later one. So the receiver runs from an old copy of its disk.
    LifeSuperseded {
        life: Life,
    },
    /// Names the leader to a node whose `Join` a follower has forwarded, so that the node can also
    /// ask the leader itself.
    Redirect {
        leader: Box<Identity>,
        metadata: Bytes,
    },
    /// An announcement: the leader's log is durable up to `stored`, and the leader forms a quorum with
    /// the receiver. Only for a life that has requested announcements. There is no reply.
    ///
    /// It has no code, but is [encoded](super::encoding) as a `ReadIndexReply`. So it stays the last variant.
    #[serde(skip)]
    Stored {
        term: Term,
        commit: Index,
        stored: Index,
    },
}

/// A command that a leader is asked to append.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Proposal {
    /// Whether the leader has to append the time that has passed before it.
    pub(crate) needs_time: bool,
    pub(crate) command: Bytes,
}

/// What the leader needs to know about a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Capabilities {
    /// The latest versions that it supports.
    pub(crate) versions: Versions,
    /// Whether it has [`Priority::Low`](crate::embedding::Priority::Low).
    pub(crate) low_priority: bool,
}

/// What an [`Admin`](Message::Admin) message asks for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Task {
    Change(Vec<MemberChange>),
    /// Transfers leadership to the given node, or to the most up-to-date voter.
    Transfer(Option<NodeId>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum AdminOutcome {
    /// The requested state is committed at this index.
    Done(Index),
    /// This request has no effect and never will.
    Refused(AdminRefusal),
    /// The leader is busy with another change. Retry.
    Later,
    /// The request may still take effect.
    Unknown,
}

/// Why a leader refuses to change the members or the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum AdminRefusal {
    /// The resulting configuration would not be valid.
    Change(ChangeRefusal),
    /// No majority of the new voters responds. The change could neither be completed nor rolled
    /// back.
    NoResponsiveMajority,
    /// The new leader would not be a voter, or there is no other voter.
    NotAVoter,
    /// The chosen node did not become leader within an election timeout.
    TransferTimedOut,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum AppendOutcome {
    /// The receiver's log matches the leader's up to this index, and is durable.
    Matched(Index),
    /// The entry at `rejected` is missing or different. `hint` is the last entry that both logs may
    /// contain.
    Conflict { rejected: Index, hint: EntryId },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ProposeOutcome {
    Appended(EntryId),
    /// The leader did not append this copy and never will.
    Refused(ProposeRefusal),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ProposeRefusal {
    Busy,
    TooLarge {
        bytes: u64,
        limit: u64,
    },
    /// A leadership transfer is in progress. Retry with the next leader.
    Transferring,
}

impl Message {
    /// Set in the `attempt` of a `Hello` that measures the round trip. The other bits are the time.
    pub(crate) const PROBE: u64 = 1 << 63;
    /// Set in the `number` of an `Admin` whose sender waits two round trips for the reply. All
    /// senders do. Without this bit, a leader of release 0.1.6 would reply before it has confirmed its leadership.
    pub(crate) const PATIENT: u64 = 1 << 62;
    /// The `attempt` of a `HelloReply` with which a follower requests [`Stored`](Message::Stored). No
    /// `Hello` has this number.
    pub(crate) const WANTS_ANNOUNCEMENTS: u64 = u64::MAX;

    /// The one list of who may send each message, and how it depends on the term.
    #[inline]
    pub(crate) fn rules(&self) -> Rules {
        use Scope::{FromNewcomer, Group, Invitation, ToNewcomer};
        use TermRule::{Current, Future, Lasting, Leading};

        let (asks, enters) = (Invitation { enters: false }, Invitation { enters: true });
        let (name, scope, term) = match self {
            Self::Hello { .. } => ("Hello", Scope::Any, TermRule::Any),
            Self::HelloReply { .. } => ("HelloReply", Scope::Any, TermRule::Any),
            Self::PreVote { term, .. } => ("PreVote", asks, Future(*term)),
            Self::PreVoteGranted { term } => ("PreVoteGranted", Group, Future(*term)),
            Self::PreVoteRefused { term } => ("PreVoteRefused", Group, Current(*term)),
            Self::RequestVote { term, .. } => ("RequestVote", enters, Current(*term)),
            Self::RequestVoteReply { term, .. } => ("RequestVoteReply", Group, Current(*term)),
            Self::AppendEntries { term, .. } => ("AppendEntries", enters, Leading(*term)),
            Self::AppendEntriesReply { term, .. } => ("AppendEntriesReply", Group, Current(*term)),
            Self::Heartbeat { term, .. } => ("Heartbeat", enters, Leading(*term)),
            Self::HeartbeatReply { term, .. } => ("HeartbeatReply", Group, Current(*term)),
            Self::Commit { term, .. } => ("Commit", Group, Current(*term)),
            Self::Stored { term, .. } => ("Stored", Group, Current(*term)),
            Self::TermPassed { term } => ("TermPassed", Group, Current(*term)),
            // A late one is dropped without a refusal: this node may have accepted another copy as
            // the leader of that term.
            Self::Propose { term, .. } => ("Propose", Group, Current(*term)),
            Self::ProposeReply { term, .. } => ("ProposeReply", Group, Lasting(*term)),
            Self::ReadIndex { term, .. } => ("ReadIndex", Group, Current(*term)),
            Self::ReadIndexReply { term, .. } => ("ReadIndexReply", Group, Lasting(*term)),
            Self::InstallSnapshot { term, .. } => ("InstallSnapshot", enters, Leading(*term)),
            Self::InstallSnapshotReply { term, .. } => {
                ("InstallSnapshotReply", Group, Current(*term))
            }
            Self::TimeoutNow { term } => ("TimeoutNow", Group, Current(*term)),
            Self::Join { .. } => ("Join", FromNewcomer, TermRule::Any),
            Self::JoinRefused { .. } => ("JoinRefused", ToNewcomer, TermRule::Any),
            Self::Removed { .. } => ("Removed", Group, TermRule::Any),
            Self::EntriesLost { term, .. } => ("EntriesLost", Group, Current(*term)),
            Self::Admin { term, .. } => ("Admin", Group, Current(*term)),
            Self::AdminReply { term, .. } => ("AdminReply", Group, Lasting(*term)),
            Self::Event(message) => (message.name(), Group, TermRule::Any),
            Self::LifeSuperseded { .. } => ("LifeSuperseded", Scope::Any, TermRule::Any),
            Self::Redirect { .. } => ("Redirect", ToNewcomer, TermRule::Any),
        };
        Rules { name, scope, term }
    }

    #[inline]
    pub(crate) fn name(&self) -> &'static str {
        self.rules().name
    }

    fn fmt_admin(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InstallSnapshot { snapshot, chunk, bytes, .. } => {
                write!(f, " {} chunk {chunk} of {} bytes", snapshot.last, bytes.len())
            }
            Self::InstallSnapshotReply { snapshot, chunks, .. } => {
                write!(f, " {} received {chunks}", snapshot.last)
            }
            Self::Join { joiner, role, .. } => write!(f, " {joiner}{role}"),
            Self::JoinRefused { reason } => write!(f, ": {reason}"),
            Self::Removed { by, rejoins: false } => write!(f, " at {by}"),
            Self::Removed { by, rejoins: true } => write!(f, " at {by}, may join again"),
            Self::EntriesLost { acknowledged, .. } => write!(f, " {acknowledged}"),
            Self::Admin { number, task, .. } => write!(f, " #{} {task}", number & !Self::PATIENT),
            Self::AdminReply { number, outcome, .. } => {
                let number = number & !Self::PATIENT;
                match outcome {
                    AdminOutcome::Done(index) => write!(f, " #{number} done at {index}"),
                    AdminOutcome::Refused(reason) => write!(f, " #{number} refused: {reason}"),
                    AdminOutcome::Later => write!(f, " #{number} later"),
                    AdminOutcome::Unknown => write!(f, " #{number} unknown"),
                }
            }
            Self::LifeSuperseded { life } => write!(f, " by life {life}"),
            Self::Redirect { leader, .. } => write!(f, " to {leader}"),
            Self::Hello { .. }
            | Self::HelloReply { .. }
            | Self::PreVote { .. }
            | Self::PreVoteGranted { .. }
            | Self::PreVoteRefused { .. }
            | Self::RequestVote { .. }
            | Self::RequestVoteReply { .. }
            | Self::AppendEntries { .. }
            | Self::AppendEntriesReply { .. }
            | Self::Heartbeat { .. }
            | Self::HeartbeatReply { .. }
            | Self::Commit { .. }
            | Self::Stored { .. }
            | Self::TermPassed { .. }
            | Self::Propose { .. }
            | Self::ProposeReply { .. }
            | Self::ReadIndex { .. }
            | Self::ReadIndexReply { .. }
            | Self::TimeoutNow { .. }
            | Self::Event(_) => Ok(()),
        }
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Rules { name, term, .. } = self.rules();
        f.write_str(name)?;
        if let Some(term) = term.get() {
            write!(f, " {term}")?;
        }
        match self {
            Self::PreVoteGranted { .. }
            | Self::PreVoteRefused { .. }
            | Self::TermPassed { .. }
            | Self::TimeoutNow { .. } => Ok(()),
            Self::Hello { attempt } | Self::HelloReply { attempt } => fmt_attempt(f, *attempt),
            Self::PreVote { last, .. } | Self::RequestVote { last, transfer: false, .. } => {
                write!(f, " last {last}")
            }
            Self::RequestVote { last, transfer: true, .. } => {
                write!(f, " last {last} for a transfer")
            }
            Self::RequestVoteReply { granted: true, .. } => f.write_str(" granted"),
            Self::RequestVoteReply { granted: false, .. } => f.write_str(" refused"),
            Self::AppendEntries { entries, commit, .. } => write!(f, " {entries} commit {commit}"),
            Self::AppendEntriesReply { outcome, .. } => write!(f, " {outcome}"),
            Self::Commit { commit, .. } => write!(f, " {commit}"),
            Self::Stored { commit, stored, .. } => write!(f, " {stored} commit {commit}"),
            Self::Heartbeat { commit, round, .. } => write!(f, " commit {commit} round {round}"),
            Self::HeartbeatReply { round, matched, durable, .. } => {
                write!(f, " round {round} matched {matched} durable {durable}")
            }
            Self::Propose { number, proposal, .. } => {
                write!(f, " #{number} of {} bytes", proposal.command.len())
            }
            Self::ProposeReply { number, outcome, .. } => match outcome {
                ProposeOutcome::Appended(id) => write!(f, " #{number} appended {id}"),
                ProposeOutcome::Refused(reason) => write!(f, " #{number} refused: {reason}"),
            },
            Self::ReadIndex { read, renews: None, .. } => write!(f, " #{read}"),
            Self::ReadIndex { read, renews: Some(lease), .. } => {
                write!(f, " #{read} renews {lease}")
            }
            Self::ReadIndexReply { read, index: Some(index), .. } => {
                write!(f, " #{read} at {index}")
            }
            Self::ReadIndexReply { read, index: None, .. } => write!(f, " #{read} refused: busy"),
            Self::InstallSnapshot { .. }
            | Self::InstallSnapshotReply { .. }
            | Self::Join { .. }
            | Self::JoinRefused { .. }
            | Self::Removed { .. }
            | Self::EntriesLost { .. }
            | Self::Admin { .. }
            | Self::AdminReply { .. }
            | Self::LifeSuperseded { .. }
            | Self::Redirect { .. } => self.fmt_admin(f),
            Self::Event(message) => write!(f, " {message}"),
        }
    }
}

fn fmt_attempt(f: &mut fmt::Formatter<'_>, attempt: u64) -> fmt::Result {
    if attempt == Message::WANTS_ANNOUNCEMENTS {
        return f.write_str(" wants announcements");
    }
    match attempt.checked_sub(Message::PROBE) {
        Some(time) => write!(f, " probe of tick {time}"),
        None => write!(f, " #{attempt}"),
    }
}

impl fmt::Display for AppendOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Matched(index) => write!(f, "matched {index}"),
            Self::Conflict { rejected, hint } => write!(f, "conflict at {rejected} hint {hint}"),
        }
    }
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Change(changes) => {
                f.write_str("change")?;
                changes.iter().try_for_each(|change| write!(f, " {change}"))
            }
            Self::Transfer(Some(to)) => write!(f, "transfer to {to}"),
            Self::Transfer(None) => f.write_str("transfer"),
        }
    }
}

impl fmt::Display for AdminRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Change(reason) => reason.fmt(f),
            Self::NoResponsiveMajority => f.write_str("no majority of the new voters responds"),
            Self::NotAVoter => f.write_str("the new leader is not a voter"),
            Self::TransferTimedOut => f.write_str("the leadership transfer timed out"),
        }
    }
}

impl fmt::Display for ProposeRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Busy => f.write_str("busy"),
            Self::TooLarge { bytes, limit } => {
                write!(f, "{bytes} bytes exceed the limit of {limit}")
            }
            Self::Transferring => f.write_str("leadership transfer in progress"),
        }
    }
}
