//! What a player knows about its lobby.

use hamok::embedding::Peer;
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::{Index, Membership};
use hamok::{NodeId, Ticks};

use super::rules::Rules;
use crate::lobby::LobbyPlayer;

/// The state of the node and of the network, as far as a player reads it.
#[derive(Clone, Debug)]
pub(crate) struct View {
    pub(crate) me: Peer,
    pub(crate) has_address: bool,
    /// Whether it has that setting, and neither quits nor was removed.
    pub(crate) follows_recovery: bool,
    /// Whether its folder would have to evict a match in order to keep another one.
    pub(crate) is_shelf_full: bool,
    /// The clock for the deadlines of calls.
    pub(crate) uptime: Ticks,
    pub(crate) membership: Membership,
    pub(crate) is_ready: bool,
    pub(crate) leader: Option<NodeId>,
    /// Whether this player leads, and has applied the entries of all earlier leaders.
    pub(crate) leads_with_latest_rules: bool,
    /// The members in the latest configuration of the log, ordered by id.
    pub(crate) members: Vec<Member>,
    /// The players that were removed for their silence, and keep their seats.
    pub(crate) absent: Vec<NodeId>,
    /// The index of that configuration.
    pub(crate) members_index: Index,
    pub(crate) are_members_committed: bool,
    /// The rules that the node has applied.
    pub(crate) rules: Rules,
}

/// A member and its connections.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub(crate) peer: Peer,
    pub(crate) role: Role,
    /// Always true for the player itself.
    pub(crate) responds: bool,
    /// Whether it has returned without its data, as another member.
    pub(crate) is_replaced: bool,
    /// The players to which it has opened a connection that responds.
    pub(crate) dialed: SortedSet<NodeId>,
    /// Whether a member that is two relays away from the viewer has not dialed this one.
    pub(crate) is_missed_by_hidden_member: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Role {
    /// It votes after the current change.
    Voter,
    /// It votes only until the current change is complete.
    Outgoing,
    Learner {
        wants_vote: bool,
    },
}

impl View {
    /// Returns the view of a node without a group.
    pub(crate) fn new(me: Peer) -> Self {
        Self {
            me,
            has_address: true,
            follows_recovery: false,
            is_shelf_full: false,
            uptime: Ticks::ZERO,
            membership: Membership::NoGroup,
            is_ready: false,
            leader: None,
            leads_with_latest_rules: false,
            members: Vec::new(),
            absent: Vec::new(),
            members_index: Index::ZERO,
            are_members_committed: true,
            rules: Rules::default(),
        }
    }

    /// A player that has returned without its data is two members for a while.
    pub(super) fn players(&self) -> Vec<LobbyPlayer> {
        let mut seats = SortedMap::from_iter(self.absent.iter().map(|id| (*id, false)));
        for member in &self.members {
            *seats.entry(member.peer.id).or_default() |= member.responds;
        }
        seats.into_iter().map(|(id, is_connected)| LobbyPlayer { id, is_connected }).collect()
    }

    pub(super) fn own_row(&self) -> Option<&Member> {
        self.members.iter().find(|member| member.peer == self.me)
    }

    /// Returns the old and the new voters.
    pub(super) fn voters(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.votes())
    }

    pub(super) fn has_learners(&self) -> bool {
        self.members.iter().any(|member| !member.votes())
    }

    /// Whether a member has announced that it leaves.
    pub(super) fn is_leaving(&self, member: &Member) -> bool {
        self.rules.leaving.contains(&member.peer.id)
    }

    /// Returns the other members that respond.
    pub(super) fn others(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.peer != self.me && member.responds)
    }

    /// Returns those of them that vote after the current change.
    pub(super) fn other_voters(&self) -> impl Iterator<Item = &Member> {
        self.others().filter(|member| member.role == Role::Voter)
    }
}

impl Member {
    pub(super) fn votes(&self) -> bool {
        matches!(self.role, Role::Voter | Role::Outgoing)
    }

    pub(super) fn has_dialed(&self, other: Peer) -> bool {
        self.dialed.contains(&other.id)
    }
}
