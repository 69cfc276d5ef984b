//! Reasons why a node refuses a vote or drops an envelope.

use core::fmt;

use serde::Serialize;

use crate::types::{EntryId, Life, NodeId, Peer, Term};

/// Why a vote was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub enum VoteRefusal {
    /// The candidate's term is lower than the voter's.
    StaleTerm {
        /// The voter's term.
        ours: Term,
    },
    /// The leader sent a message within the minimum election timeout (Raft §6, last paragraph).
    LeaderAlive {
        /// The leader.
        leader: NodeId,
    },
    /// The candidate's log is less up-to-date than the voter's (Raft §5.4.1).
    LogBehind {
        /// The voter's last entry.
        ours: EntryId,
        /// The candidate's last entry.
        theirs: EntryId,
    },
    /// The voter has already voted for another candidate in this term (Raft §5.2).
    AlreadyVoted {
        /// The other candidate.
        candidate: Peer,
    },
}

/// Why an envelope was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[non_exhaustive]
pub enum DropReason {
    /// It is addressed to another node.
    WrongNode,
    /// It is addressed to another incarnation or life of this node.
    WrongLife {
        /// The current life.
        ours: Life,
    },
    /// It belongs to another group.
    WrongGroup,
    /// The sender has a later life, or another one with the same number.
    StaleSender {
        /// The sender's latest known life.
        newest: Life,
    },
    /// This node is starting: its first write is not durable yet.
    Starting,
    /// This node is out of service because its disk failed.
    StorageFailed,
    /// This node has too many unapplied entries to accept more.
    Busy,
    /// The sender is not a member of the group.
    NotAMember,
    /// Its term is lower than this node's.
    StaleTerm {
        /// This node's term.
        ours: Term,
    },
    /// It does not match any pending request, or its purpose is obsolete.
    Unexpected,
    /// It violates the protocol. This indicates a bug, or damage in transit.
    ProtocolViolation(ProtocolViolation),
}

/// A message that no correct member sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[non_exhaustive]
pub enum ProtocolViolation {
    /// The sender claims to lead a term that already has another leader.
    SecondLeader,
    /// The entries conflict with committed ones, or with earlier ones from the same leader.
    ConflictingEntries,
    /// The reply acknowledges an entry that the leader does not have.
    InvalidAcknowledgement,
    /// The reply refers to a heartbeat or an entry that the leader does not have.
    InvalidHeartbeatReply,
    /// The sender uses the id of this node.
    OwnNodeId,
    /// The entries belong to another group or to a later term than the message.
    InvalidEntries,
}

impl fmt::Display for VoteRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StaleTerm { ours } => write!(f, "stale term, ours is {ours}"),
            Self::LeaderAlive { leader } => write!(f, "leader {leader} is alive"),
            Self::LogBehind { ours, theirs } => write!(f, "log ends at {theirs}, ours at {ours}"),
            Self::AlreadyVoted { candidate } => write!(f, "already voted for {candidate}"),
        }
    }
}

impl fmt::Display for DropReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::WrongNode => f.write_str("addressed to another node"),
            Self::WrongLife { ours } => write!(f, "addressed to another life, ours is {ours}"),
            Self::WrongGroup => f.write_str("wrong group"),
            Self::StaleSender { newest } => write!(f, "stale sender, its latest life is {newest}"),
            Self::Starting => f.write_str("this node is starting"),
            Self::StorageFailed => f.write_str("this node is out of service"),
            Self::Busy => f.write_str("this node is busy"),
            Self::NotAMember => f.write_str("the sender is not a member"),
            Self::StaleTerm { ours } => write!(f, "stale term, ours is {ours}"),
            Self::Unexpected => f.write_str("unexpected or obsolete"),
            Self::ProtocolViolation(violation) => write!(f, "protocol violation: {violation}"),
        }
    }
}

impl fmt::Display for ProtocolViolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::SecondLeader => "second leader in this term",
            Self::ConflictingEntries => "entries conflict with earlier ones",
            Self::InvalidAcknowledgement => "acknowledges a missing entry",
            Self::InvalidHeartbeatReply => "invalid heartbeat reply",
            Self::OwnNodeId => "sent under this node's id",
            Self::InvalidEntries => "invalid entries",
        })
    }
}
