//! A match that is saved, and continues on the next day. Also applies the rule of `saves.rs` to the players.

use std::io::ErrorKind;
use std::time::Duration;

use hamok_server::disk::{File, Operation};
use hamok_server::{LobbyPhase, MatchId};

use super::actions::{Action, CRASHES};
use super::evening::{Call, Evening, Present};
use super::rules::SAVES;
use super::saves::keys_of;
use super::verdict::Conduct;
use crate::deployments::folder::Refusal;
use crate::setup::Rng;

const NO_SPACE_FOR_COPY: Refusal = Refusal {
    applies: |operation| matches!(operation, Operation::WriteAt { file: File::NewKept, .. }),
    error: ErrorKind::StorageFull,
};

/// No evening makes nearly this many changes.
const MOST_CHANGES: u64 = 1_000_000;

impl Evening<'_> {
    /// The players close their windows one after the other. They start again in any order, and press what their screens offer.
    pub(super) fn next_day(&mut self, mut rng: Rng) {
        for _ in 0..self.present.len() {
            self.remember_matches();
            self.act(&[Action::Shutdown], &self.everyone(), rng.fork());
            self.pass(Duration::from_millis(rng.magnitude(300, 5_000)));
        }
        self.world.note("the next day begins");

        for _ in 0..self.players.len() {
            self.act(&[Action::Join], &self.everyone(), rng.fork());
            for _ in 0..*rng.pick(&[0, 2, 4, 10]) {
                self.pass(Duration::from_secs(1));
                if rng.chance(600_000) {
                    self.press(rng.fork());
                }
                self.remember_matches();
            }
        }

        for _ in 0..*rng.pick(&[0, 1, 1, 4]) {
            self.settle(Conduct::FollowAdvice);
            self.return_to_later_match(rng.fork());
        }

        if rng.chance(300_000) {
            self.settle(Conduct::FollowAdvice);
            self.act(&[Action::Discard], &self.everyone(), rng.fork());
        }
    }

    /// Any player presses a button. Sometimes its disk is full, or something fails before its new data has arrived.
    pub(super) fn press(&mut self, mut rng: Rng) {
        let able = self.present.iter().filter(|it| !it.buttons().is_empty()).map(|it| it.n);
        let able = Vec::from_iter(able);
        if able.is_empty() {
            return;
        }
        let n = *rng.pick(&able);
        self.disturb_press(n, Action::Press, rng);
    }

    /// A player continues a kept match that has changes.
    fn return_to_later_match(&mut self, mut rng: Rng) {
        let has_later_match =
            |player: &&Present| player.kept_matches().iter().any(|it| it.changes.own != Some(0));
        let able = Vec::from_iter(self.present.iter().filter(has_later_match).map(|it| it.n));
        if !able.is_empty() {
            let n = *rng.pick(&able);
            self.disturb_press(n, Action::Continue, rng);
        }
    }

    fn disturb_press(&mut self, n: usize, press: Action, mut rng: Rng) {
        let folder = self.players[n].folder;
        if let Some(folder) = folder {
            self.world.folders[folder.0].refusal = rng.chance(100_000).then_some(NO_SPACE_FOR_COPY);
        }
        self.act(&[press], &[n], rng.fork());
        if !rng.chance(300_000) {
            return;
        }

        let end = self.world.now() + Duration::from_secs(2);
        while self.world.now() < end
            && self.players[n].run.as_ref().is_some_and(|run| run.kept_data.is_none())
        {
            self.pass(Duration::from_millis(20));
        }
        self.pass(Duration::from_millis(rng.magnitude(1, 400)));
        self.note(n, "is disturbed after its press");

        if folder.is_some() && rng.chance(700_000) {
            self.act(&CRASHES[..2], &[n], rng.fork());
            self.act(&[Action::Join], &[n], rng);
        } else {
            self.act(&[Action::Offline], &[n], rng);
        }
    }

    /// Records the keys that the folders have now.
    pub(super) fn remember_matches(&mut self) {
        for player in self.present.clone() {
            self.remember_match(&player);
        }
    }

    pub(super) fn on_displaced(&mut self, former: &Present, is_pressed: bool) {
        if self.players[former.n].folder.is_some() && former.status.last.index.get() > 0 {
            self.remember_match(former);
            self.players[former.n].saves.on_displaced(
                former.peer(),
                former.status.group,
                is_pressed,
            );
        }
    }

    pub(super) fn look_at_saves(&mut self, player: &Present) {
        let saves = &mut self.players[player.n].saves;
        if saves.on_status(player.peer(), player.status.group, &player.lobby.kept_matches) {
            self.note(player.n, "has evicted a kept match");
        }

        let lobby = &player.lobby;
        let of_matches = lobby.kept_matches.iter().map(|kept| kept.changes);
        for changes in of_matches.chain(lobby.recovery_cost).chain(lobby.switch_cost) {
            let is_possible = changes.own.max(changes.other) <= Some(MOST_CHANGES);
            let text = format!("player {} reads an impossible cost: {changes:?}", player.n);
            self.world.require(is_possible, SAVES, text);
        }
    }

    pub(super) fn check_saves(&self, player: &Present) -> Result<(), String> {
        let saves = &self.players[player.n].saves;
        player.node.read(|view| saves.check(&keys_of(view), &player.lobby.kept_matches))
    }

    pub(super) fn on_saves_settled(&mut self, player: &Present) {
        self.players[player.n].saves.on_checked();
        self.remember_match(player);
    }

    pub(super) fn check_discarded(&mut self, n: usize, id: MatchId) {
        let pid = self.run_of(n).pid;
        if self.world.has_node(pid) {
            let lobby = self.world.node(pid).lobby_status().expect("it is a player");
            let is_gone = lobby.kept_matches.iter().all(|kept| kept.id != id);
            self.world.require(
                is_gone,
                SAVES,
                format_args!("player {n} still has a discarded match"),
            );
        }
    }

    /// With two groups, a screen shows that a player would give up keys which the other group lacks.
    pub(super) fn check_cost(&mut self, player: &Present) {
        let is_rival = |other: &&Present| {
            other.status.group != player.status.group && other.leads() && other.status.ready
        };
        let Some(rival) =
            self.present.iter().find(is_rival).filter(|_| self.game.origins.len() == 1)
        else {
            return;
        };
        let keys = &self.players[player.n].saves.current;
        let lacking = rival.node.read(|view| keys.difference(&keys_of(view)).count());

        let is_superseded = player.lobby.phase == LobbyPhase::Superseded;
        let costs = [
            (Call::Recover, player.lobby.recovery_cost.filter(|_| is_superseded)),
            (Call::SwitchGroup, player.lobby.switch_cost),
        ];
        for (call, cost) in costs {
            let Some(cost) = cost.filter(|_| lacking > 0) else { continue };
            self.note(
                player.n,
                format_args!(
                    "reads that {call:?} costs {:?} changes, and has {lacking} further keys",
                    cost.own
                ),
            );
            let text = format!(
                "player {} reads that {call:?} costs nothing, but would give up {lacking} keys",
                player.n
            );
            self.world.require(cost.own != Some(0), SAVES, text);
        }
    }

    /// A node may apply an entry before its own disk has it.
    fn remember_match(&mut self, player: &Present) {
        let is_kept = self.players[player.n].folder.is_some()
            && !self.game.may_end
            && !self.game.dismissed.contains(&player.peer().id)
            && player.status.configuration.contains(player.peer());
        let saves = &mut self.players[player.n].saves;
        player.node.read(|view| {
            let status = view.status();
            if is_kept && status.applied <= status.durable {
                saves.current.extend(keys_of(view));
            }
            if is_kept && status.last.index <= status.durable {
                saves.on_stored_as_member(player.peer(), status.group);
            }
        });
    }
}
