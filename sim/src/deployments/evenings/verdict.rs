//! What must hold once the faults have ended, and the players have followed their advice.

use std::time::Duration;

use hamok::NodeId;
use hamok::internal::SortedSet;

use super::evening::{Call, Contents, Evening, Present, Rules, Seat};
use super::reach::Bound;
use super::rules::{ADMISSION, INVITATIONS, SAVES, SUCCESSORS, VOTES, WAY_OUT};
use super::watch::LOOK;
use crate::deployments::checks::DURABLE;
use crate::deployments::workload::{Acknowledged, KEYS, writer_of};
use crate::observation::{Invariant, Violation};

/// What the players do until their lobby is settled.
#[derive(Clone, Copy)]
pub(super) enum Conduct {
    FollowAdvice,
    /// They only wait, since this rule promises that nothing else is needed.
    RelyOn(Invariant),
}

/// How long a lobby must show no obstacle. A message through a relay takes less.
const SETTLING_TIME: Duration = Duration::from_millis(400);

impl Evening<'_> {
    /// Waits until each player plays or has stopped.
    pub(super) fn settle(&mut self, conduct: Conduct) {
        self.pass(self.calm_at.saturating_sub(self.world.now()));
        // A slow link is only over once it has sent what waits.
        self.pass(self.world.network.busy_until().saturating_sub(self.world.now()));
        let recovery_time = Duration::from_micros(self.setup.recovery_time);
        let first_deadline = self.world.now() + recovery_time;
        let mut deadline = first_deadline;

        let workload = self.world.checks.workload.as_ref().expect("an evening has one");
        let writes = workload.ledger.borrow().keys.clone();

        let mut disturbed_at = self.world.now();
        while self.world.now() < disturbed_at + self.settling_time() {
            let ended = self.ended.len();
            self.pass(2 * LOOK);
            // A player that stops may have been a voter or a relay, so the others begin again. None returns meanwhile.
            if self.ended.len() > ended {
                deadline = self.world.now() + recovery_time;
            }
            let Err(mut violation) = self.find_obstacle(&writes) else { continue };

            disturbed_at = self.world.now();
            if disturbed_at > deadline {
                if let Conduct::RelyOn(rule) = conduct {
                    violation.invariant = rule;
                }
                self.world.note_states();
                self.world.fail(violation);
            }
            if let Conduct::FollowAdvice = conduct {
                for n in 0..self.players.len() {
                    self.follow_advice(n);
                }
            }
        }

        if disturbed_at > first_deadline {
            self.world.note("the lobby has needed the further time after a player stopped");
        }
        self.world.note("the lobby is settled");
        self.has_stalled = false;
        for player in self.present.clone() {
            self.on_settled(&player);
        }
        self.game.rules = self.present.first().map(|player| player.rules);
    }

    /// Returns the seat that a player must have in the group of another one.
    pub(super) fn seat_at(&self, n: usize, member: &Present) -> Option<NodeId> {
        let Seat { group, id } = self.players[n].seat?;
        (group == member.status.group && !self.game.dismissed.contains(&id)).then_some(id)
    }

    fn on_settled(&mut self, present: &Present) {
        self.enter(present);
        self.on_saves_settled(present);
        self.run_of(present.n).is_steady = true;
        self.run_of(present.n).companions =
            self.group_of(present).iter().map(|it| it.pid).collect();

        let player = &mut self.players[present.n];
        player.seat = Some(Seat { group: present.status.group, id: present.peer().id });
        if player.folder.is_some() && !self.game.may_end {
            player.contents = Contents::Certainly(self.game.number);
        }
    }

    /// Two groups may only just have got a link, for example at the end of an outage.
    fn settling_time(&self) -> Duration {
        let leaders = Vec::from_iter(self.present.iter().filter(|player| player.leads()));
        let is_split = leaders.windows(2).any(|pair| pair[0].status.group != pair[1].status.group);
        if is_split { NOTICE_TIME } else { SETTLING_TIME }
    }

    fn find_obstacle(&self, writes: &[Acknowledged]) -> Result<(), Violation> {
        for player in &self.present {
            self.check_playing(player).map_err(|text| blame(WAY_OUT, player.n, &text))?;
        }
        for (n, player) in self.players.iter().enumerate() {
            if let Some(call) = player.call() {
                return Err(blame(WAY_OUT, n, &format!("still waits for {call:?}")));
            }
            if player.run.is_some() && self.find(n).is_none() {
                return Err(blame(WAY_OUT, n, "has not started"));
            }
        }

        for player in &self.present {
            for (rule, result) in [
                (WAY_OUT, self.check_company(player)),
                (VOTES, self.check_vote(player)),
                (SUCCESSORS, self.check_successors(player)),
                (ADMISSION, self.check_seats(player)),
                (INVITATIONS, self.check_invitation(player)),
                (DURABLE, self.check_keys(player, writes)),
                (SAVES, self.check_saves(player)),
            ] {
                if !self.world.audit.unchecked.contains(rule.code) {
                    result.map_err(|text| blame(rule, player.n, &text))?;
                }
            }
        }
        Ok(())
    }

    fn check_playing(&self, player: &Present) -> Result<(), String> {
        let status = &player.status;
        if let Some(problem) = &status.problem {
            return Err(format!("reports {:?}: {problem}", problem.kind()));
        }
        if !status.ready || status.leader.is_none() {
            return Err("is not ready, and reports nothing".into());
        }

        let reached = self.reached_by(player, Bound::Certain);
        if let Some(other) =
            reached.iter().find(|other| other.status.group != status.group && other.leads())
        {
            return Err(format!("does not report the group of player {}", other.n));
        }

        let reached = self.reached_by(player, Bound::Possible);
        let leader = reached.iter().find(|other| Some(other.peer().id) == status.leader);
        let Some(leader) = leader
            .filter(|leader| leader.leads() && self.reaches_majority(leader, Bound::Possible))
        else {
            return Err("has a leader that cannot serve it".into());
        };

        // Until then, a change with an unknown outcome may still be in the log.
        if leader.status.fence.is_none_or(|fence| status.applied < fence.index()) {
            return Err("has applied no entry of its leader".into());
        }

        let members = &status.configuration;
        let is_current = *members == leader.status.configuration
            && status.applied.min(status.durable) >= status.configuration_index;
        if !is_current || !members.contains(player.peer()) || members.is_joint() {
            return Err(format!("has {members}"));
        }
        Ok(())
    }

    fn check_vote(&self, player: &Present) -> Result<(), String> {
        let mut voters = self.group_of(player);
        voters.retain(|other| player.has_voter(other));

        if player.rules.avoids_two_voters && player.status.configuration.voters().count() == 2 {
            return Err("has two voters, although the lobby avoids that".into());
        }
        if !player.has_voter(player)
            && !self.would_be_second_voter(player)
            && voters.iter().all(|voter| self.can_dial_each_other(player.n, voter.n))
        {
            return Err("has no vote, although it and all voters can dial each other".into());
        }

        let mut others = self.group_of(player);
        others.retain(|other| other.n != player.n);
        if player.is_only_voter()
            && !others.iter().any(|other| self.may_dial(other.n, player.n))
            && others.iter().any(|other| self.can_dial(player.n, other.n))
        {
            return Err("is the only voter, although nobody can dial it".into());
        }
        Ok(())
    }

    /// Returns whether a learner waits for another one, with which the lobby would have three voters.
    fn would_be_second_voter(&self, learner: &Present) -> bool {
        let group = self.group_of(learner);
        let Some(voter) = group.iter().find(|other| other.is_only_voter()) else { return false };
        let is_third = |other: &&Present| {
            [learner.n, voter.n]
                .iter()
                .all(|n| *n != other.n && self.can_dial_each_other(*n, other.n))
        };
        learner.rules.avoids_two_voters && !group.iter().any(is_third)
    }

    /// Returns the learners of which one waits to take over from this player: the first that is connected to it.
    fn possible_standbys(&self, player: &Present) -> Vec<&Present> {
        let mut standbys = Vec::new();
        if !player.is_only_voter() || !player.rules.avoids_two_voters {
            return standbys;
        }

        let mut learners = self.group_of(player);
        learners.retain(|other| other.n != player.n);
        learners.sort_by_key(|learner| learner.peer());
        for learner in learners {
            if self.may_dial(learner.n, player.n) && self.may_dial(player.n, learner.n) {
                standbys.push(learner);
            }
            if self.can_dial_each_other(learner.n, player.n) {
                break;
            }
        }
        standbys
    }

    fn check_successors(&self, player: &Present) -> Result<(), String> {
        let mut others = self.group_of(player);
        others.retain(|other| other.n != player.n);

        let mut expected = SortedSet::new();
        let mut possible = SortedSet::new();
        let standbys = self.possible_standbys(player);
        for voter in others.iter().filter(|other| player.has_voter(other)).chain(&standbys) {
            let is_certain = player.has_voter(voter)
                || standbys.len() == 1 && self.can_dial_each_other(voter.n, player.n);
            if is_certain
                && others.iter().all(|other| other.n == voter.n || self.can_dial(other.n, voter.n))
            {
                expected.insert(voter.peer().id);
            }
            if others.iter().all(|other| other.n == voter.n || self.may_dial(other.n, voter.n)) {
                possible.insert(voter.peer().id);
            }
        }

        let lobby = self.world.node(player.pid).lobby_status().expect("it is a player");
        let named = SortedSet::from_iter(lobby.successors);
        if !expected.is_subset(&named) || !named.is_subset(&possible) {
            return Err(format!("names the successors {named:?}, and not {expected:?}"));
        }
        Ok(())
    }

    /// Returns the expected rules, with each change that a player has found and a late call explains.
    fn after_late_calls(&self, mut expected: Rules, found: Rules) -> Rules {
        if self.game.late_calls.contains(&Call::SetClosed(found.is_closed)) {
            expected.is_closed = found.is_closed;
        }
        if self.game.late_calls.contains(&Call::SetMaxPlayers(found.max_players)) {
            expected.max_players = found.max_players;
        }
        expected
    }

    fn check_seats(&self, player: &Present) -> Result<(), String> {
        if let Some(rules) = self.game.rules
            && rules.group == player.rules.group
            && self.after_late_calls(rules, player.rules) != player.rules
        {
            return Err(format!("has {:?}, and not {rules:?}", player.rules));
        }
        if self.seat_at(player.n, player).is_some_and(|id| id != player.peer().id) {
            return Err("has returned to another seat".into());
        }

        let seats = player.seats();
        for n in 0..self.players.len() {
            if self.seat_at(n, player).is_some_and(|id| !seats.contains(&id)) {
                return Err(format!("has no seat for player {n}"));
            }
        }
        Ok(())
    }

    fn check_invitation(&self, player: &Present) -> Result<(), String> {
        let invitation = self.world.node(player.pid).invitation().expect("it is a player");
        for address in invitation.addresses() {
            if !self.players.iter().any(|other| other.resident.addresses.contains(address)) {
                return Err(format!("invites to {address}"));
            }
        }

        for other in self.group_of(player) {
            for address in &self.players[other.n].resident.addresses {
                if !invitation.addresses().contains(address) {
                    return Err(format!("does not invite to {address}"));
                }
            }
        }
        Ok(())
    }

    /// A player has all keys that its group has acknowledged. A recovery begins another group.
    fn check_keys(&self, player: &Present, writes: &[Acknowledged]) -> Result<(), String> {
        let stored: SortedSet<u64> =
            self.world.node(player.pid).read(|view| view.map(&KEYS).keys().flatten().collect());

        for write in writes {
            if write.group == player.status.group && !stored.contains(&write.key) {
                return Err(format!("lacks a key of process {}", writer_of(write.key)));
            }
        }
        Ok(())
    }
}

fn blame(rule: Invariant, n: usize, text: &str) -> Violation {
    rule.violated(None, format!("player {n} {text}"))
}

/// A group with a leader looks for another one every few seconds.
const NOTICE_TIME: Duration = Duration::from_secs(15);
