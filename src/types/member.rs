//! The members of a configuration and their roles.

use serde::{Deserialize, Serialize};

use super::bytes::Bytes;
use super::ids::NodeId;

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Hash)]
#[non_exhaustive]
pub struct Member {
    /// The role of the member.
    pub role: MemberRole,
    /// Data of the embedder, such as the member's address. See
    /// [`Config::metadata`](crate::Config::metadata). At most 1 KiB.
    pub metadata: Bytes,
}

/// The role of a member.
// Append-only: the position of a variant is its code in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Hash)]
#[non_exhaustive]
pub enum MemberRole {
    /// Votes in elections, and counts towards the majority that commits an entry.
    Voter,
    /// Belongs only to the new voters of a joint configuration.
    Incoming,
    /// Belongs only to the old voters of a joint configuration.
    Outgoing {
        /// Its role after the change.
        next: NextRole,
    },
    /// Receives the log, but has no vote.
    Learner {
        /// Whether it becomes a voter once it has caught up.
        promote: bool,
        /// The node that is removed when this one becomes a voter.
        replaces: Option<NodeId>,
    },
}

/// The role of an outgoing voter after the change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Hash)]
#[non_exhaustive]
pub enum NextRole {
    /// It leaves the group.
    Removed,
    /// It leaves the group because it did not respond, and joins again when it returns.
    Absent,
    /// It becomes a learner.
    Learner {
        /// Whether it becomes a voter again once it has caught up.
        promote: bool,
    },
}

impl Member {
    /// Whether the member is a voter, or will become one without a further request.
    pub(crate) fn will_vote(&self) -> bool {
        let is_promoted = matches!(
            self.role,
            MemberRole::Learner { promote: true, .. }
                | MemberRole::Outgoing { next: NextRole::Learner { promote: true } }
        );
        self.role.is_new_voter() || is_promoted
    }
}

impl MemberRole {
    pub(super) fn is_old_voter(self) -> bool {
        match self {
            Self::Voter | Self::Outgoing { .. } => true,
            Self::Incoming | Self::Learner { .. } => false,
        }
    }

    pub(super) fn is_new_voter(self) -> bool {
        match self {
            Self::Voter | Self::Incoming => true,
            Self::Outgoing { .. } | Self::Learner { .. } => false,
        }
    }

    /// Whether the member is no longer one after the current change.
    pub(super) fn is_leaving(self) -> bool {
        matches!(self, Self::Outgoing { next: NextRole::Removed | NextRole::Absent })
    }

    pub(super) fn is_changing(self) -> bool {
        self.is_old_voter() != self.is_new_voter()
    }
}
