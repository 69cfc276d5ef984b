//! Follows the advice in the status of a player, but only if the simulator finds its cause.
//!
//! A player with false or useless advice therefore waits until the lobby fails to settle.

use hamok::{Problem, ProblemKind};

use super::evening::{Call, Contents, Evening, Present};
use super::reach::Bound;

#[derive(Clone, Copy, Debug)]
enum Remedy {
    Call(Call),
    StartWithoutData,
}

impl Evening<'_> {
    pub(super) fn follow_advice(&mut self, n: usize) {
        let Some(player) = self.find(n).filter(|_| self.players[n].call().is_none()) else {
            return;
        };
        let Some(problem) = &player.status.problem else { return };
        let Some(remedy) = self.remedy(player, problem) else { return };

        let kind = problem.kind();
        self.note(n, format_args!("follows the advice of {kind:?}"));
        match remedy {
            Remedy::Call(call) => self.begin_call(n, call),
            Remedy::StartWithoutData => self.restart_group_of(n),
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "nothing in an evening causes the others")]
    fn remedy(&self, player: &Present, problem: &Problem) -> Option<Remedy> {
        let text = problem.to_string();
        let group = player.status.group;
        let reached = self.reached_by(player, Bound::Certain);
        let is_led = reached.iter().any(|other| other.leads());
        let possible = self.reached_by(player, Bound::Possible);
        let has_rival = possible
            .iter()
            .any(|other| other.status.group.is_some() && other.status.group != group);
        let is_lost = !is_led && !self.reaches_usable_majority(player);

        let call = match problem.kind() {
            ProblemKind::MajorityLost if text.contains("`recover`") => {
                (group.is_some() && (is_lost || has_rival)).then_some(Call::Recover)
            }
            ProblemKind::MajorityLost if text.contains("`quit`") => is_lost.then_some(Call::Quit),
            ProblemKind::Waiting if text.contains("host a new one") => {
                reached.iter().all(|other| other.status.group.is_none()).then_some(Call::Shutdown)
            }
            ProblemKind::Removed => {
                self.game.dismissed.contains(&player.peer().id).then_some(Call::Leave)
            }
            kind @ (ProblemKind::LobbyClosed | ProblemKind::LobbyFull) => {
                let mut leaders = possible.iter().filter(|other| other.leads());
                let is_true = leaders.any(|leader| self.refuses(leader, player, kind));
                is_true.then_some(Call::Quit)
            }
            ProblemKind::LobbyEnded if group.is_none() => {
                (self.game.may_end || !is_led).then_some(Call::Quit)
            }
            ProblemKind::SecondGroup if text.contains("without their data") => {
                return has_rival.then_some(Remedy::StartWithoutData);
            }
            _ => None,
        };
        call.map(Remedy::Call)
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

    fn restart_group_of(&mut self, n: usize) {
        let player = self.find(n).expect("it has a status");
        let group = Vec::from_iter(self.group_of(player).iter().map(|other| other.n));
        for &n in &group {
            let pid = self.run_of(n).pid;
            self.world.kill(pid);
        }
        self.acted_at = self.world.now();
        self.look();

        for n in group {
            let player = &mut self.players[n];
            if let Some(folder) = player.folder {
                self.world.folders[folder.0].wipe();
            }
            player.contents = Contents::Free;
            self.join(n);
        }
    }
}
