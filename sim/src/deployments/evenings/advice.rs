//! Follows the advice on the screen of a player, but only if the simulator finds its cause.
//!
//! A player with false or useless advice therefore waits until the lobby fails to settle.

use hamok::operating::ProblemKind;
use hamok_server::{LobbyPhase, LobbyRefusal};

use super::evening::{Call, Evening, Present};
use super::reach::Bound;

impl Evening<'_> {
    pub(super) fn follow_advice(&mut self, n: usize) {
        let Some(player) = self.find(n).filter(|_| self.players[n].call().is_none()) else {
            return;
        };
        let Some(call) = self.remedy(player) else { return };

        let phase = player.lobby.phase;
        self.note(n, format_args!("follows the advice of {phase:?}"));
        self.begin_call(n, call);
    }

    fn remedy(&self, player: &Present) -> Option<Call> {
        let reached = self.reached_by(player, Bound::Certain);
        let is_led =
            reached.iter().any(|other| other.leads() && other.status.group == player.status.group);
        let is_lost = !is_led && !self.reaches_usable_majority(player);
        let is_refused_for = |kind| {
            let possible = self.reached_by(player, Bound::Possible);
            possible.iter().any(|other| other.leads() && self.refuses(other, player, kind))
        };

        match player.lobby.phase {
            LobbyPhase::Superseded => Some(Call::Recover),
            LobbyPhase::Stranded { can_recover: true } => is_lost.then_some(Call::Recover),
            LobbyPhase::Stranded { can_recover: false } => {
                (is_lost && player.status.group.is_some()).then_some(Call::Quit)
            }
            LobbyPhase::Joining if player.lobby.has_no_reply => {
                reached.iter().all(|other| other.status.group.is_none()).then_some(Call::Shutdown)
            }
            LobbyPhase::Joining if self.is_told_of_distant_leader(player) => Some(Call::Shutdown),
            LobbyPhase::Refused(LobbyRefusal::Removed) => {
                self.game.dismissed.contains(&player.peer().id).then_some(Call::Leave)
            }
            LobbyPhase::Refused(LobbyRefusal::Closed) => {
                is_refused_for(ProblemKind::LobbyClosed).then_some(Call::Quit)
            }
            LobbyPhase::Refused(LobbyRefusal::Full) => {
                is_refused_for(ProblemKind::LobbyFull).then_some(Call::Quit)
            }
            // A player that has joined must stop by itself. One without data has not, even if it knows its group.
            LobbyPhase::Refused(LobbyRefusal::Ended) if player.status.applied.get() == 0 => {
                (self.game.may_end || !reached.iter().any(|other| other.leads()))
                    .then_some(Call::Quit)
            }
            LobbyPhase::Joining
            | LobbyPhase::Refused(_)
            | LobbyPhase::Playing
            | LobbyPhase::Reconnecting
            | LobbyPhase::Replaced
            | LobbyPhase::Leaving
            | LobbyPhase::Over => None,
        }
    }

    /// Returns whether a player reads that the network to the host is at fault, and no single relay leads to any leader.
    fn is_told_of_distant_leader(&self, player: &Present) -> bool {
        let problem = player.status.problem.as_ref();
        problem.is_some_and(|it| it.to_string().contains("check the network to the host"))
            && self.present.iter().any(Present::leads)
            && !self.reached_by(player, Bound::Possible).iter().any(|other| other.leads())
    }

    /// Returns whether a leader is right to refuse a player.
    fn refuses(&self, leader: &Present, player: &Present, kind: ProblemKind) -> bool {
        let seats = leader.seats();
        if seats.contains(&player.peer().id) || self.seat_at(player.n, leader).is_some() {
            return false;
        }

        if kind == ProblemKind::LobbyClosed {
            leader.rules.is_closed
        } else {
            leader.rules.max_players.is_some_and(|limit| seats.len() >= limit)
        }
    }
}
