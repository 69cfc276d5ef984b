//! Requested changes of the members, and the reasons to refuse them.

use core::fmt;

use serde::{Deserialize, Serialize};

use super::bytes::Bytes;
use super::ids::{NodeId, Peer};
use super::limits::{MAX_MEMBERS, MAX_METADATA_BYTES};

/// A requested change of one member of the group. See [`change_members`](crate::operating::change_members).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum MemberChange {
    /// Adds a node as a learner. If it already is a member, this replaces its metadata.
    ///
    /// Unlike [`Bootstrap::Join`](crate::embedding::Bootstrap::Join), this does not check whether the node
    /// supports the versions of the group. If it does not, it never becomes a voter, and
    /// [halts](crate::operating::Status::halted).
    Add {
        /// The id and incarnation of the node.
        peer: Peer,
        /// Its [`Member::metadata`](crate::operating::Member::metadata). At most 1 KiB.
        metadata: Bytes,
        /// Whether it becomes a voter once it has caught up.
        voter: bool,
        /// A node to remove when this one becomes a voter. Other incarnations of the new node are
        /// always removed.
        replaces: Option<NodeId>,
    },
    /// Removes all incarnations of a node.
    Remove(NodeId),
    /// Makes a learner a voter once it has caught up.
    Promote(NodeId),
    /// Makes a voter a learner.
    Demote(NodeId),
}

/// Why a change of the members is not possible.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ChangeRefusal {
    /// The group would have no voters.
    NoVoterLeft,
    /// The group would have more than 63 members, including those that are leaving.
    TooManyMembers,
    /// The metadata is longer than 1 KiB.
    MetadataTooLong {
        /// The length of the metadata.
        bytes: u64,
    },
    /// The node is not a member.
    NoSuchMember {
        /// The node.
        id: NodeId,
    },
}

impl MemberChange {
    /// Returns the bytes that count against limits.
    pub(crate) fn size(&self) -> u64 {
        match self {
            Self::Add { metadata, .. } => MEMBER_BYTES + metadata.len_u64(),
            Self::Remove(_) | Self::Promote(_) | Self::Demote(_) => MEMBER_BYTES,
        }
    }
}

impl fmt::Display for MemberChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Add { peer, voter: true, .. } => write!(f, "+{}", peer.id),
            Self::Add { peer, voter: false, .. } => write!(f, "~{}", peer.id),
            Self::Remove(id) => write!(f, "-{id}"),
            Self::Promote(id) => write!(f, "promote {id}"),
            Self::Demote(id) => write!(f, "demote {id}"),
        }
    }
}

impl fmt::Display for ChangeRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoVoterLeft => f.write_str("the group would have no voters"),
            Self::TooManyMembers => {
                write!(f, "the group would have more than {MAX_MEMBERS} members")
            }
            Self::MetadataTooLong { bytes } => {
                write!(f, "metadata of {bytes} bytes exceeds the limit of {MAX_METADATA_BYTES}")
            }
            Self::NoSuchMember { id } => write!(f, "{id} is not a member"),
        }
    }
}

/// The bytes that a member counts against limits, without its metadata.
pub(super) const MEMBER_BYTES: u64 = 64;
