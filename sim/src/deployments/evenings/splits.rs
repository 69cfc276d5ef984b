//! Lobbies with several groups: what the screen of a player offers, and when a player may lose its data.

use std::time::Duration;

use hamok::internal::SortedSet;
use hamok::operating::GroupId;
use hamok_server::{KeptMatch, LobbyPhase, MatchId, RecoverError};

use super::actions::{ALL, Action};
use super::evening::{Call, Evening, KeptData, LogEnd, Origin, Present};
use super::rules::{DATA, RANKS};
use super::verdict::Conduct;
use crate::deployments::faults::Cut;
use crate::deployments::workload::{KEYS, VALUES};
use crate::setup::Rng;

impl Present {
    /// Returns the buttons that lead to another group.
    pub(super) fn buttons(&self) -> Vec<Call> {
        let mut buttons = Vec::new();
        if matches!(
            self.lobby.phase,
            LobbyPhase::Stranded { can_recover: true } | LobbyPhase::Superseded
        ) {
            buttons.push(Call::Recover);
        }
        if self.lobby.split.is_some() {
            buttons.push(Call::SwitchGroup);
        }
        if self.lobby.own_founder.is_some() {
            buttons.push(Call::Continue(MatchId::CURRENT));
        }
        buttons
    }

    pub(super) fn kept_matches(&self) -> Vec<KeptMatch> {
        self.lobby.kept_matches.iter().copied().filter(|kept| kept.is_of_this_lobby).collect()
    }
}

impl Evening<'_> {
    /// Players go offline for long. Any player presses what its screen offers, during that and after it.
    pub(super) fn split(&mut self, mut rng: Rng) {
        let eagerness = *rng.pick(&[150_000, 400_000, 800_000]);
        for _ in 0..rng.between(1, 3) {
            let voters = self.present.iter().filter(|it| it.has_voter(it)).map(|it| it.n);
            self.act(&[Action::Offline, Action::SwitchOff], &Vec::from_iter(voters), rng.fork());

            for _ in 0..rng.between(6, 24) {
                self.pass(Duration::from_secs(1));
                let choices = rng.fork();
                if rng.chance(30_000) {
                    self.act(ALL, &self.everyone(), choices);
                } else if rng.chance(eagerness) {
                    self.press(choices);
                }
                self.remember_matches();
            }
        }
    }

    /// A leader goes offline in a burst of calls, so the longest log is not the newest. Before it returns, others crash.
    pub(super) fn lose_busy_leader(&mut self, mut rng: Rng) {
        let Some(leader) = self.leader() else { return };
        let time = Duration::from_millis(rng.between(14_000, 20_000));
        self.note(leader.n, "goes offline in a burst of calls");
        self.world.cut(leader.pid, Cut::Host, time);
        self.has_stalled = true;
        self.calm_at = self.world.now() + time;
        for key in 0..rng.between(100, 600) {
            let call = VALUES.set(key % 3, "");
            self.world.spawn(leader.pid, async |node| drop(node.call(call).await));
        }

        while self.world.now() + Duration::from_secs(2) < self.calm_at {
            self.pass(Duration::from_secs(1));
            self.act(&[Action::Press], &[leader.n], rng.fork());
        }
        for n in self.everyone() {
            if n != leader.n && rng.chance(500_000) {
                self.act(&[Action::Kill, Action::PowerCut], &[n], rng.fork());
            }
        }
        self.settle(Conduct::FollowAdvice);
    }

    /// Records which logs a player without a leader can know of, if it recovers.
    pub(super) fn look_at_survivors(&mut self) {
        for position in 0..self.present.len() {
            let player = &self.present[position];
            let n = player.n;
            // Its recovery is decided, although the next node may take seconds to start.
            if player.node.is_replaced() {
                continue;
            }
            if player.status.leader.is_some() {
                self.run_of(n).newest_log = LogEnd::default();
                self.run_of(n).heard.clear();
                continue;
            }

            let mut survivors = self.heard_by(player);
            let heard = Vec::from_iter(survivors.iter().map(|other| other.n));
            survivors.retain(|other| other.status.group == player.status.group);
            let newest = survivors.iter().map(|other| other.log_end()).max();

            let run = self.run_of(n);
            run.heard.extend(heard);
            run.newest_log = run.newest_log.max(newest.expect("a player hears itself"));
        }
    }

    /// Records the group that a player has founded since the last look. Others may already have joined it.
    pub(super) fn look_at_founder(&mut self, before: &Present) {
        let new_nodes = self.world.processes[before.pid.0].new_nodes.as_ref();
        let Some(after) = new_nodes.and_then(|nodes| nodes.first()).map(|node| node.status())
        else {
            return;
        };

        let player = &self.players[before.n];
        let Some(run) = &player.run else { return };
        let writes = self.begun_writes().len();
        let origin = match player.call() {
            Some(Call::Continue(id)) if id != MatchId::CURRENT && after.group.is_some() => {
                let parent = player.saves.group_of(id);
                Origin { parent, writes, newest_log: LogEnd::default(), is_minor: false }
            }
            call if after.identity.peer == before.peer() => Origin {
                parent: before.status.group,
                writes,
                newest_log: run.newest_log,
                is_minor: call == Some(Call::Recover) && 2 * run.heard.len() < before.seats().len(),
            },
            _ => return,
        };
        self.game.origins.entry(after.group).or_insert(origin);
    }

    /// While only a few players have recovered, the screen of a player of the first group does not send it to them.
    pub(super) fn check_rank(&mut self, player: &Present) {
        let is_minor = |origin: &Origin| origin.is_minor && origin.parent == player.status.group;
        if player.leads()
            && !self.game.origins.is_empty()
            && self.game.origins.values().all(is_minor)
        {
            let text = format!("less than half of the seats have superseded player {}", player.n);
            self.world.require(player.lobby.phase != LobbyPhase::Superseded, RANKS, text);
        }
    }

    /// Judges a player whose node has been replaced.
    pub(super) fn on_replaced(&mut self, before: &Present, after: &Present, call: Option<Call>) {
        let n = after.n;
        let is_pressed =
            matches!(call, Some(Call::Recover | Call::SwitchGroup | Call::Continue(_)));
        self.run_of(n).is_steady = false;
        self.acted_at = self.world.now();
        self.run_of(n).newest_log = LogEnd::default();

        let lacks_space = after.lobby.recovery_failure == Some(RecoverError::NoSpace);
        if lacks_space {
            self.run_of(n).kept_data = None;
            let folder = self.players[n].folder.expect("only a disk can be full");
            let was_full = self.world.folders[folder.0].refusal.take().is_some();
            self.world.require(
                was_full,
                DATA,
                format_args!("player {n} has space, but reads otherwise"),
            );
            return self.note(n, "has no space for both matches, and frees some");
        }

        if let Some(KeptData { former, .. }) = self.run_of(n).kept_data.take() {
            // With its former identity, it also has its data again.
            let text = format!("player {n} has neither the other match nor its own");
            self.world.require(former.peer() == after.peer(), DATA, text);
            return self.note(n, "returns to its data");
        }

        if after.peer() == before.peer() {
            self.world.require(
                is_pressed,
                DATA,
                format_args!("player {n} recovers without a press"),
            );
        } else {
            let may_follow = self.run_of(n).follows_recovery && before.status.leader.is_none();
            let text = format!("player {n} leaves its group without a press");
            self.world.require(is_pressed || may_follow, DATA, text);
            self.run_of(n).kept_data = Some(KeptData { former: before.clone(), is_pressed });
            self.on_displaced(before, is_pressed);
        }
    }

    /// Judges what a player has given up, once it is a member of another group.
    pub(super) fn check_arrival(&mut self, player: &Present, others: &[Present]) {
        let has_arrived = player.status.configuration.contains(player.peer());
        let Some(KeptData { former, is_pressed: false }) =
            self.run_of(player.n).kept_data.take_if(|_| has_arrived)
        else {
            return;
        };
        self.note(player.n, "has followed a recovery");

        let Some(Origin { writes, newest_log, .. }) =
            self.descent(player.status.group, former.status.group)
        else {
            let text =
                format!("player {} follows a group that does not descend from its own", player.n);
            return self.world.judge(Err(DATA.violated(None, text)));
        };
        // A node can still be read after it has ended.
        let keys: SortedSet<u64> =
            former.node.read(|view| view.map(&KEYS).keys().flatten().collect());
        let later = self.begun_writes()[writes..].iter().filter(|key| keys.contains(key)).count();
        let text = format!("player {} discards {later} writes from after the recovery", player.n);
        self.world.require(later == 0, DATA, text);

        // The founder may also have missed writes before its recovery.
        let mut group = others.iter().filter(|it| it.status.group == player.status.group);
        let leader = group.find(|it| it.leads() && it.status.ready);
        let count_lost = |leader: &Present| {
            leader.node.read(|view| {
                keys.iter().filter(|key| view.map(&KEYS).contains_key(*key) != Ok(true)).count()
            })
        };
        let lost = leader.map_or(0, count_lost);
        if lost > 0 && former.log_end() <= newest_log {
            self.note(player.n, format_args!("loses {lost} writes with the other survivors"));
        } else {
            let text = format!("player {} discards {lost} writes that no survivor had", player.n);
            self.world.require(lost == 0, DATA, text);
        }
    }

    /// Players that have played together, and can still connect, have one group in the end.
    pub(super) fn check_company(&self, player: &Present) -> Result<(), String> {
        let Some(run) = &self.players[player.n].run else { return Ok(()) };
        for other in &self.present {
            if other.status.group != player.status.group
                && run.companions.contains(&other.pid)
                && self.can_dial(player.n, other.n)
            {
                return Err(format!("stays apart from player {}", other.n));
            }
        }
        Ok(())
    }

    /// Returns the recovery through which a group descends from another one.
    fn descent(&self, mut group: Option<GroupId>, ancestor: Option<GroupId>) -> Option<Origin> {
        loop {
            let origin = self.game.origins.get(&group)?;
            if origin.parent == ancestor {
                return Some(*origin);
            }
            group = origin.parent;
        }
    }

    fn begun_writes(&self) -> Vec<u64> {
        let workload = self.world.checks.workload.as_ref().expect("an evening has one");
        workload.ledger.borrow().begun.clone()
    }
}
