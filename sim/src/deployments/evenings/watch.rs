//! Lets time pass, looks at the players, and checks the rules that always hold.

use std::time::Duration;

use hamok::operating::ProblemKind;

use super::evening::{CHAIRS, Evening, ONLINE, Present, Rules};
use super::reach::Bound;
use super::rules::{ADMISSION, SILENCE, SILENCE_TIME, VOTES};
use crate::deployments::pid::Pid;
use crate::observation::Violation;

/// The longest time between two looks.
pub(super) const LOOK: Duration = Duration::from_millis(100);

impl Evening<'_> {
    pub(super) fn pass(&mut self, time: Duration) {
        let end = self.world.now() + time;
        while self.world.now() < end {
            self.world.run_for(LOOK.min(end - self.world.now()));
            self.look();
        }
    }

    /// Updates the present players.
    pub(super) fn look(&mut self) {
        let before = std::mem::take(&mut self.present);
        for player in &before {
            self.look_at_founder(player);
        }
        for n in 0..self.players.len() {
            self.look_at(n, &before);
        }
        self.look_at_quitters();
        self.look_at_survivors();

        for player in &self.present {
            self.world.judge(self.check_refusal(player));
        }
        for player in self.present.clone() {
            self.check_rank(&player);
        }
        for former in before.iter().filter(|former| former.leads()) {
            let same = self.find(former.n).filter(|leader| leader.since == former.since);
            if let Some(leader) = same.cloned() {
                self.check_promotions(former, &leader);
                self.check_demotions(former, &leader);
                self.check_admissions(former, &leader);
                self.check_silence(&leader);
            }
        }
    }

    /// Returns the ended processes that have an entry or a permit in the view of a player.
    pub(super) fn silent_owners(&self, player: &Present) -> Vec<Pid> {
        let mut owners = Vec::new();
        self.world.node(player.pid).read(|view| {
            owners.extend(view.map(&ONLINE).keys().flatten());
            owners.extend(view.lock(&CHAIRS).holders().flatten().map(|holder| holder.value));
        });

        let owners = owners.into_iter().map(|number| Pid(number as usize));
        owners.filter(|pid| self.ended.contains_key(pid)).collect()
    }

    fn look_at(&mut self, n: usize, before: &[Present]) {
        let now = self.world.now();
        let player = &self.players[n];
        if player.slow_until <= now {
            self.world.network.hosts[player.resident.host].link.bytes_per_second = None;
        }

        let Some(pid) = player.run.as_ref().map(|run| run.pid) else { return };
        let call = player.call();
        self.poll_call(n);
        if self.world.processes[pid.0].has_ended() {
            self.game.late_calls.extend(self.players[n].call());
            self.on_ended(n, call);
        }
        if !self.world.has_node(pid) {
            return;
        }

        // A node may start and be replaced between two looks, so each one is judged.
        let mut former = before.iter().find(|former| former.pid == pid).cloned();
        let new_nodes = self.world.processes[pid.0].new_nodes.replace(Vec::new());
        for node in new_nodes.expect("its launch has asked for them") {
            let started = Present::new(n, pid, node, now);
            match &former {
                Some(former) => self.on_replaced(former, &started, call),
                None => self.on_started(n, started.status.last.index.get() > 0),
            }
            if started.node.is_replaced() {
                self.note(n, "had a node that is already replaced");
            }
            self.check_arrival(&started, before);
            self.look_at_saves(&started);
            former = Some(started);
        }

        let former = former.expect("its node has started");
        let mut present = Present::new(n, pid, self.world.node(pid).clone(), now);
        if has_same_role(&former, &present) {
            present.since = former.since;
        }
        self.check_arrival(&present, before);
        self.look_at_saves(&present);

        if present.status.ready && self.run_of(n).entered_as != Some(present.status.identity) {
            self.enter(&present);
        }
        self.present.push(present);
    }

    /// Does what a game does once it is ready.
    pub(super) fn enter(&mut self, present: &Present) {
        let node = self.world.node(present.pid);
        let player = &mut self.players[present.n];
        player.ticket = node.ticket();
        player.invitation = node.invitation();
        self.game.invitation = node.invitation();
        self.run_of(present.n).entered_as = Some(present.status.identity);

        if !self.has_entered(present.pid) {
            let number = present.pid.0 as u64;
            self.world.spawn(present.pid, async move |node| {
                // The checks read the outcomes from the state.
                let _ = node.call(ONLINE.set(number, ())).await;
                let _ = node.call(CHAIRS.try_acquire(number)).await;
            });
        }
    }

    /// A new voter needs connections with the leader, and with each voter that certainly responds.
    fn check_promotions(&mut self, before: &Present, leader: &Present) {
        let mut voters = self.group_of(leader);
        voters.retain(|player| leader.has_voter(player));
        let responds = |voter: &Present| {
            voter.n == leader.n
                || !before.has_voter(voter)
                || self.is_undisturbed(voter) && self.can_dial_each_other(voter.n, leader.n)
        };

        let has_promoted = voters.iter().any(|voter| !before.has_voter(voter));
        let is_beside_press = has_promoted && voters.iter().any(|voter| voter.node.is_replaced());

        let mut verdict = Ok(());
        for new in voters.iter().filter(|voter| !before.has_voter(voter)) {
            if before.lobby.has_ended {
                let text = format!("player {} has got a vote after the end of the lobby", new.n);
                verdict = Err(VOTES.violated(None, text));
            }

            if before.is_only_voter() && !leader.remains_voter() {
                // A promotion and the removal of a leader that leaves may both lie between two looks.
                let has_handed_over = self.game.dismissed.contains(&leader.peer().id)
                    && self.may_dial(leader.n, new.n)
                    && self.may_dial(new.n, leader.n);
                if !has_handed_over && !self.may_pass_vote(leader, new) {
                    let text = format!("player {} has passed its vote to {}", leader.n, new.n);
                    verdict = Err(VOTES.violated(None, text));
                }
                continue;
            }

            for other in voters.iter().filter(|other| other.n != new.n && responds(other)) {
                if !self.may_dial(new.n, other.n) || !self.may_dial(other.n, new.n) {
                    let text = format!(
                        "player {} has got a vote, but it and player {} cannot dial each other",
                        new.n, other.n
                    );
                    verdict = Err(VOTES.violated(None, text));
                }
            }
        }

        if is_beside_press {
            self.note(leader.n, "promotes a player right after the press of a voter");
        }
        self.world.judge(verdict);
    }

    /// A voter that certainly responds keeps its vote, unless the lobby avoids two voters.
    fn check_demotions(&mut self, before: &Present, leader: &Present) {
        if leader.rules.avoids_two_voters || !self.is_undisturbed(leader) {
            return;
        }

        let is_demoted = |player: &&Present| {
            before.has_voter(player)
                && leader.status.configuration.learners().any(|peer| peer == player.peer())
                && player.n != leader.n
                && self.is_undisturbed(player)
                && self.can_dial_each_other(player.n, leader.n)
        };
        if let Some(player) = self.group_of(leader).into_iter().find(is_demoted) {
            let text = format!("player {} responds, but has lost its vote", player.n);
            self.world.judge(Err(VOTES.violated(None, text)));
        }
    }

    /// Returns whether an only voter may have dialed its heir, and no member has certainly dialed that voter.
    fn may_pass_vote(&self, voter: &Present, heir: &Present) -> bool {
        // A removed player may still run, but can get no vote.
        let has_dialed = |other: &&Present| {
            other.n != voter.n
                && voter.status.configuration.contains(other.peer())
                && self.is_undisturbed(other)
                && self.can_dial(other.n, voter.n)
        };
        self.may_dial(voter.n, heir.n) && !self.group_of(voter).iter().any(has_dialed)
    }

    /// Returns whether a player certainly has all connections that the routers allow.
    pub(super) fn is_undisturbed(&self, player: &Present) -> bool {
        // A server that stops closes its connections before its folder, and a press closes them before the next node starts.
        !self.has_stalled
            && self.players[player.n].is_steady()
            && !player.node.is_replaced()
            && self.world.processes[player.pid.0].contract.can_send()
    }

    fn check_admissions(&mut self, before: &Present, leader: &Present) {
        let seats = leader.seats();
        if before.rules != leader.rules || seats.is_subset(&before.seats()) {
            return;
        }

        let Rules { is_closed, max_players, .. } = leader.rules;
        let has_room = !is_closed && max_players.is_none_or(|limit| seats.len() <= limit);
        let text =
            format!("player {} has given out seat {}: {:?}", leader.n, seats.len(), leader.rules);
        self.world.require(has_room, ADMISSION, text);
    }

    /// Even a short refusal ends the wait of a game.
    fn check_refusal(&self, player: &Present) -> Result<(), Violation> {
        let Some(problem) = &player.status.problem else { return Ok(()) };
        let has_rule = if problem.kind() == ProblemKind::LobbyClosed {
            self.game.may_be_closed
        } else if problem.kind() == ProblemKind::LobbyFull {
            self.game.may_be_full
        } else {
            return Ok(());
        };

        let leaders = Vec::from_iter(self.present.iter().filter(|other| other.leads()));
        let has_seat = matches!(leaders[..], [leader] if self.seat_at(player.n, leader).is_some());
        if has_seat || !has_rule {
            return Err(ADMISSION.violated(None, format!("player {} reports: {problem}", player.n)));
        }
        Ok(())
    }

    /// A leader counts again from its election. A fault may delay the commit.
    fn check_silence(&mut self, leader: &Present) {
        let now = self.world.now();
        for (pid, silent_since) in self.ended.iter_mut() {
            // The leader cannot tell a late message from a sign of life.
            if let Some(&arrival) = self.world.network.late_arrivals.get(pid) {
                *silent_since = arrival.max(*silent_since);
            }
        }
        if now <= leader.since.max(self.calm_at) + SILENCE_TIME {
            return;
        }

        for pid in self.silent_owners(leader) {
            let silence = now - self.ended[&pid];
            if silence > SILENCE_TIME && self.reaches_majority(leader, Bound::Certain) {
                let text =
                    format!("process {} has an entry or a lock {silence:.1?} after its end", pid.0);
                self.world.judge(Err(SILENCE.violated(None, text)));
            }
        }
    }
}

fn has_same_role(before: &Present, after: &Present) -> bool {
    before.status.group == after.status.group
        && before.status.term == after.status.term
        && before.status.role == after.status.role
}
