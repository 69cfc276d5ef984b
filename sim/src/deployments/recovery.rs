//! How an operator recovers a group that has lost its majority, and how players recover a lobby.

use std::time::Duration;

use hamok::internal::SortedSet;
use hamok::operating::ProblemKind;

use super::causes::Cause;
use super::deployment::Deployment;
use super::pid::Pid;
use super::workload::KEYS;
use super::world::{Subject, World};
use crate::setup::servers::Seeds;

impl Deployment<'_> {
    /// Wipes all servers but one, which may be a learner, and recovers the group from it. It keeps what it has applied.
    pub(super) fn recover_from_one(&mut self) {
        // The first machine is a seed of all others.
        let n = self.any();
        self.machines.swap(0, n);
        self.note_action(&format!("recovers the group from {}", self.machines[0].address));
        self.causes.begin(Cause::LostMajority);
        self.departures = 0;

        let first = self.pids()[0];
        let survivor = self.applied_keys(&[first]);
        self.world.stop(first);
        for n in 1..self.machines.len() {
            self.wipe(n);
        }

        self.world.checks.keep_only(&survivor);
        self.lost_group = self.group.take();
        self.machines[0].is_voter = true;
    }

    /// Follows the manual for a recovery: starts each server once the one before it is a member. So there are
    /// never two empty servers, which could found a group while the recovered one is unreachable.
    pub(super) fn start_one_at_a_time(&mut self) {
        for machine in &mut self.machines {
            machine.is_held = true;
        }

        // A cached name may still lead to the address that a stranger has taken.
        let avoids_name = self.plan.seeds == Seeds::Name && !self.strangers.is_empty();
        let faults_end = self.world.now() + self.time(2_000, 20_000);
        for n in 0..self.machines.len() {
            self.note_action(&format!("starts {}", self.machines[n].address));
            self.machines[n].is_held = false;
            if n > 0 && avoids_name {
                self.machines[n].only_seed = Some(self.machines[0].address.clone());
            }

            while self.admission_obstacle(n).is_some() && self.world.now() < faults_end {
                self.pass(Duration::from_millis(300), true);
            }
            if self.admission_obstacle(n).is_some() {
                self.heal();
                self.settle(Self::admission_obstacle);
            }
            self.machines[n].only_seed = None;
        }
    }

    /// Returns why the operator still waits for a server that was started after a recovery.
    fn admission_obstacle(&self, n: usize) -> Option<String> {
        let machine = &self.machines[n];
        if machine.is_held {
            return None;
        }
        let Some(pid) = self.running(n) else { return Some("has not started".into()) };

        let status = self.world.status(pid);
        let has_stored_group = if machine.is_voter {
            status.configuration.is_voter(status.identity.peer)
        } else {
            status.durable.get() > 0
        };
        if status.ready && has_stored_group { None } else { Some("has not become a member".into()) }
    }

    /// Kills at least half of the players of a lobby. The others recover it once they report the loss.
    pub(super) fn lose_players(&mut self) {
        let least = self.voters().div_ceil(2);
        let most = self.voters().min(self.machines.len() - 1);
        if least > most {
            return;
        }

        let count = self.rng.between(least as u64, most as u64) as usize;
        let voters = (0..self.machines.len()).filter(|n| self.machines[*n].is_voter).collect();
        let mut lost = self.choose(voters, count);
        lost.sort_unstable();
        self.note_action(&format!("removes {count} players"));
        self.causes.begin(Cause::LostMajority);
        for n in lost.into_iter().rev() {
            let machine = self.machines.remove(n);
            let silence = Duration::from_secs(*self.rng.pick(&[0, 100]));
            if let Some(pid) = machine.pid {
                self.world.cut_power(pid, silence);
            }
        }
        for pid in self.launched() {
            self.world.report(pid, ProblemKind::MajorityLost);
        }

        // The survivors may lack acknowledged writes. The most recent log has all that any of them has applied.
        let survivors = self.pids();
        let applied = self.applied_keys(&survivors);
        self.world.checks.keep_only(&applied);

        for n in self.choose(Vec::from_iter(0..survivors.len()), survivors.len()) {
            let pid = survivors[n];
            self.world.note_fault(Subject::Process(pid), "recovers");
            self.world.spawn(pid, async |node| drop(node.recover().await.expect("it has data")));
            let time = self.time(1, 4_000);
            self.world.run_for(time);
        }
        self.await_founder();
        self.group = None;
        self.departures = 0;
    }

    /// The player that founds the new group is its first voter, even if it was a learner.
    fn await_founder(&mut self) {
        let pids = self.launched();
        let lost = self.group;
        let founder = |world: &World| {
            pids.iter().position(|pid| {
                let group = world.status(*pid).group.filter(|group| Some(*group) != lost);
                group.is_some_and(|group| world.audit.founders.get(&group) == Some(pid))
            })
        };

        self.world.wait_until("a player founds a group", |world| founder(world).is_some());
        let n = founder(self.world).expect("the wait has succeeded");
        self.machines[n].is_voter = true;
    }

    /// Returns the keys that any of these processes has applied.
    fn applied_keys(&self, pids: &[Pid]) -> SortedSet<u64> {
        let mut keys = SortedSet::new();
        for pid in pids {
            self.world.node(*pid).read(|view| keys.extend(view.map(&KEYS).keys().flatten()));
        }
        keys
    }
}
