//! What a player is doing.
//!
//! ```text
//! Refused <-> Joining -> Playing <-> Leaving: Checking -> WindingDown
//!                           |                                 |
//!                           +----> Over: Ended, or Left <-----+
//! ```
//!
//! The end of the lobby leads from any phase to `Over`, which is final. A call can also begin to leave while the
//! player joins. A player that was removed for its silence asks to join again, so it can be refused after it has played.

use std::time::Duration;

use hamok::Ticks;
use hamok::operating::{JoinRefusal, Problem, ProblemKind, Status};

use super::refusals::{CLOSED, ENDED, FULL, SUPERSEDED};
use super::view::View;
use crate::lobby::{LobbyPhase, LobbyRefusal};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    /// The node has not been ready yet.
    Joining,
    /// The leader has refused the player at this time. Its node keeps asking.
    Refused {
        reason: JoinRefusal,
        at: Duration,
    },
    Playing,
    Leaving(Step),
    /// The server stops at this time.
    Over {
        ending: Ending,
        stops_at: Duration,
    },
}

/// How far a player has come with leaving.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Step {
    /// It finds out whether it can leave, and has released nothing.
    Checking,
    /// It has found a way out, and releases its entries. Without a call of `Leave`, it stays after this uptime.
    WindingDown { exit: Exit, until: Ticks },
}

/// How a player can leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Exit {
    /// The leader removes it.
    Removal,
    /// No other player remains, so the lobby ends.
    Last,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Ending {
    /// The player was removed at its own request.
    Left,
    /// The lobby has ended.
    Ended,
}

impl Phase {
    pub(super) fn ending(self) -> Option<Ending> {
        if let Self::Over { ending, .. } = self { Some(ending) } else { None }
    }

    /// A player that has left may still apply the end.
    pub(super) fn has_lobby_ended(self, view: &View) -> bool {
        view.rules.has_ended || self.ending() == Some(Ending::Ended)
    }

    /// Returns the way out of a player that winds down.
    pub(super) fn exit(self) -> Option<Exit> {
        if let Self::Leaving(Step::WindingDown { exit, .. }) = self { Some(exit) } else { None }
    }

    /// Returns the reason of a refusal, unless the leader only lets the player wait.
    pub(super) fn final_refusal(self) -> Option<JoinRefusal> {
        let Self::Refused { reason, .. } = self else { return None };
        refusal_problem(reason).kind().is_refusal().then_some(reason)
    }

    /// Whether the leader refuses the player since another group outranks its own.
    pub(super) fn is_sent_on(self) -> bool {
        matches!(self, Self::Refused { reason: JoinRefusal::Change(SUPERSEDED), .. })
    }

    /// Returns the phase that a game sees. `stranded` is the one that it has if the lobby has lost its majority.
    pub(super) fn for_game(self, status: &Status, stranded: LobbyPhase) -> LobbyPhase {
        let problem = status.problem.as_ref().map(Problem::kind);
        match (self, problem.and_then(refusal_of)) {
            (Self::Over { .. }, _) => LobbyPhase::Over,
            (Self::Leaving(_), _) => LobbyPhase::Leaving,
            (_, Some(refusal)) => LobbyPhase::Refused(refusal),
            _ if problem == Some(ProblemKind::MajorityLost) => stranded,
            _ if problem == Some(ProblemKind::SecondGroup)
                && stranded == LobbyPhase::Superseded =>
            {
                stranded
            }
            _ if status.ready => LobbyPhase::Playing,
            (Self::Playing, None) => LobbyPhase::Reconnecting,
            (Self::Joining | Self::Refused { .. }, None) => LobbyPhase::Joining,
        }
    }

    /// Returns the problem that has precedence over what a survey finds.
    pub(super) fn problem(self) -> Option<Problem> {
        match self {
            Self::Refused { reason, .. } => Some(refusal_problem(reason)),
            Self::Over { ending: Ending::Ended, .. } => Some(end_problem()),
            Self::Joining | Self::Playing | Self::Leaving(_) | Self::Over { .. } => None,
        }
    }
}

/// Returns the problem of a player that the leader has refused.
#[expect(clippy::wildcard_enum_match_arm, reason = "the list of reasons is open")]
pub(super) fn refusal_problem(reason: JoinRefusal) -> Problem {
    match reason {
        JoinRefusal::Change(ENDED) => end_problem(),
        JoinRefusal::Change(CLOSED) => Problem::new(
            ProblemKind::LobbyClosed,
            "the lobby is closed to new and removed players; ask a player to open it, or return to \
             your seat with its data folder or ticket",
        ),
        JoinRefusal::Change(FULL) => Problem::new(
            ProblemKind::LobbyFull,
            "the lobby is full; ask a player to raise its limit or to remove a missing player, or \
             return to your seat with its data folder or ticket",
        ),
        JoinRefusal::Change(SUPERSEDED) => Problem::new(
            ProblemKind::Waiting,
            "waiting for the other group of this lobby, which has split; if this lasts, ask a player of \
             that group for an invitation",
        ),
        JoinRefusal::Version(version) => Problem::new(
            ProblemKind::WrongVersion,
            format!("the lobby requires {version}, which this player lacks; update the game"),
        ),
        _ => Problem::new(
            ProblemKind::Waiting,
            format!(
                "waiting for the leader, which replies: {reason}; ask a player to add this one"
            ),
        ),
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the list of problems is open")]
fn refusal_of(problem: ProblemKind) -> Option<LobbyRefusal> {
    match problem {
        ProblemKind::LobbyFull => Some(LobbyRefusal::Full),
        ProblemKind::LobbyClosed => Some(LobbyRefusal::Closed),
        ProblemKind::LobbyEnded => Some(LobbyRefusal::Ended),
        ProblemKind::WrongVersion => Some(LobbyRefusal::WrongVersion),
        ProblemKind::Incompatible | ProblemKind::WrongGroup => Some(LobbyRefusal::WrongInvitation),
        ProblemKind::Removed => Some(LobbyRefusal::Removed),
        _ => None,
    }
}

fn end_problem() -> Problem {
    Problem::new(ProblemKind::LobbyEnded, "the lobby has ended; host or join a new one")
}
