//! What passes between a [`Player`](super::Player) and its server.

use std::time::Duration;

use hamok::embedding::RequestId;
use hamok::internal::LobbyPolicy;
use hamok::operating::{GroupId, JoinRefusal, Problem};
use hamok::{Failure, NodeId, NotExecuted, Refusal, Ticks, Unknown};

use super::connectivity::Reach;
use super::phase::refusal_problem;
use super::rules::{self, request_of};
use super::sides::Rank;
use super::sighting::Sighting;
use crate::lobby::{LobbyStatus, MatchId, RecoverError};
use crate::machine::identity::card::Cut;
use crate::machine::io::LobbyCall;

/// What has happened since the last step.
#[derive(Clone, Debug)]
pub(crate) enum Event {
    /// The members, their connections, the leader or the rules have changed.
    ViewChanged,
    /// The program makes a call. The result is an [`Action::Reply`] with this id.
    Call(RequestId, LobbyCall),
    /// The node has replied to an [`Action::Request`].
    Reply(RequestNumber, Result<(), CallFailure>),
    /// The leader does not admit this player.
    Refused(JoinRefusal),
    /// The server stops at this time, which is soon, unless the others need this player. If the player cannot leave until then, it ends the lobby.
    StopsAt(Duration),
    /// A survey has ended, and the player has a group. The result is an [`Action::Diagnose`].
    Surveyed(Box<Sighting>),
    /// A survey has ended while the player [joins](super::Player::joins) a group, which has a leader or not.
    Sought { is_led: bool },
    /// The program waits for an [`Action::Recover`] or an [`Action::RefusePress`], or has stopped waiting.
    Pressed(Option<Press>),
}

/// What the server does for a player.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// Pass a request to the node. Without a timeout, it has the default one.
    Request {
        number: RequestNumber,
        request: Request,
        timeout: Option<Ticks>,
    },
    /// Reply to a call of the program.
    Reply(RequestId, Result<(), CallFailure>),
    /// Make a step at this time, at the latest.
    WakeAt(Duration),
    /// Instruct the node. It may be the same policy as before.
    SetPolicy(LobbyPolicy),
    /// Show this status, except for its phase. `ready` need not wait for a promotion if the player gets no vote.
    SetStatus {
        status: LobbyStatus,
        gets_no_vote: bool,
    },
    /// Publish how well this player is reached, for its rank in a recovery.
    SetReach(Reach),
    /// Show this problem in place of what the last survey has found.
    SetProblem(Option<Problem>),
    /// The survey has found this problem.
    Diagnose(Option<Problem>),
    /// End the node and this player, and start the next ones.
    Recover(Recovery),
    RefusePress(RecoverError),
}

/// What a person has decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Press {
    Recover,
    SwitchGroup,
    /// A [`Player`](super::Player) only gets the current match. A kept one needs no survey.
    Continue(MatchId),
}

impl Press {
    /// Whether two calls cannot wait together, since one of them might return the match of the other one.
    pub(crate) fn excludes(self, other: Self) -> bool {
        self != other && [self, other].iter().any(|press| matches!(press, Self::Continue(_)))
    }
}

/// How a player continues with another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recovery {
    /// It founds a new group with its data. `is_chosen` is set for a call of `continue_match`.
    Found { rank: Rank, cut: Cut, is_chosen: bool },
    /// It joins this group, whose data then replaces its own.
    Join(GroupId),
    /// The new data does not arrive or cannot be stored, so it continues with its own. It needs a press to join that
    /// group again.
    Return { reason: RecoverError, needs_press: Option<GroupId> },
}

/// A request of a player to its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Request {
    /// Confirms that the lobby has a majority, and applies what it has committed.
    Sync,
    /// Waits for the change of the members that the leader has begun.
    Settle,
    Leave,
    End,
    SetMaxPlayers(Option<usize>),
    SetClosed(bool),
    /// Stores for this time that a player is about to leave.
    Announce(NodeId, Ticks),
    Withdraw(NodeId),
}

/// Identifies a request of one player.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct RequestNumber(u64);

/// Why a request or a call has failed. Unlike [`Failure`], it can be copied and hashed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum CallFailure {
    Refused(Refusal),
    NotExecuted(NotExecuted),
    Unknown(Unknown),
    /// The leader does not admit the player.
    NotAdmitted(JoinRefusal),
}

impl Request {
    pub(crate) fn encode(self, timeout: Option<Ticks>) -> hamok::embedding::Request {
        let write = |call| request_of(call).while_busy();
        let request = match self {
            Self::Sync => request_of(hamok::sync()),
            Self::Settle => request_of(hamok::operating::change_members([])),
            Self::Leave => request_of(hamok::operating::leave()),
            Self::End => write(rules::end()),
            Self::SetMaxPlayers(limit) => write(rules::set_max_players(limit)),
            Self::SetClosed(is_closed) => write(rules::set_closed(is_closed)),
            Self::Announce(id, time) => write(rules::announce_leaving(id, time)),
            Self::Withdraw(id) => request_of(rules::withdraw_leaving(id)),
        };

        match timeout {
            Some(timeout) => request.with_timeout(timeout),
            None => request,
        }
    }
}

impl RequestNumber {
    pub(super) fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl From<CallFailure> for Failure {
    fn from(failure: CallFailure) -> Self {
        match failure {
            CallFailure::Refused(reason) => Self::Refused(reason),
            CallFailure::NotExecuted(reason) => Self::NotExecuted(reason),
            CallFailure::Unknown(reason) => Self::Unknown(reason),
            CallFailure::NotAdmitted(reason) => Self::Problem(Box::new(refusal_problem(reason))),
        }
    }
}
