//! What must hold once the faults of a random deployment have ended.

use std::collections::BTreeSet;
use std::time::Duration;

use hamok::{Configuration, ProblemKind};

use super::checks::{DURABLE, ONE_GROUP, READY};
use super::deployment::Deployment;
use super::pid::Pid;
use super::workload::{KEYS, writer_of};

impl Deployment<'_> {
    /// All servers become ready in the same group as before, accept a write, and have all acknowledged keys.
    pub(super) fn check_recovery(&mut self) {
        self.settle(Self::obstacle);

        let pids = self.pids();
        let group = self.world.status(pids[0]).group;
        let is_same = self.group.is_none() || self.group == group;
        self.world.require(is_same, ONE_GROUP, "the servers have founded a new group");
        self.group = group;

        self.check_keys(&pids);
        self.check_strangers();

        for machine in &mut self.machines {
            machine.has_bad_disk = false;
            machine.is_damaged = false;
        }
    }

    /// Each server is ready or reports a problem. If there are several groups, all their members report one.
    pub(super) fn check_reports(&mut self, excuses_second_group: bool) {
        self.pass(Duration::from_secs(5), true);
        self.settle(Self::concealment);

        let text = "servers have founded a second group, although they reached the first one";
        self.world.require(excuses_second_group || self.groups() <= 1, ONE_GROUP, text);
    }

    /// Waits until `obstacle` finds none for any machine.
    pub(super) fn settle(&mut self, obstacle: fn(&Self, usize) -> Option<String>) {
        let deadline = self.world.now() + self.recovery_time;
        while let Some(text) = self.first_obstacle(obstacle) {
            if self.world.now() > deadline {
                self.world.note_states();
                let rule = if self.groups() > 1 { ONE_GROUP } else { READY };
                self.world.fail(rule.violated(None, text));
            }

            self.world.run_for(Duration::from_millis(200));
            self.supervise(1_000_000);
        }
    }

    /// Returns the processes of the machines that have a node.
    pub(super) fn pids(&self) -> Vec<Pid> {
        (0..self.machines.len()).filter_map(|n| self.running(n)).collect()
    }

    /// Returns the process of a machine, if it has a node.
    pub(super) fn running(&self, n: usize) -> Option<Pid> {
        self.machines[n].pid.filter(|pid| self.world.has_node(*pid))
    }

    fn first_obstacle(&self, obstacle: fn(&Self, usize) -> Option<String>) -> Option<String> {
        for (n, machine) in self.machines.iter().enumerate() {
            if let Some(text) = obstacle(self, n) {
                return Some(format!("{} {text}", machine.address));
            }
        }
        None
    }

    /// Returns why a machine has not recovered.
    fn obstacle(&self, n: usize) -> Option<String> {
        let Some(pid) = self.running(n) else { return Some("has not started".into()) };
        let status = self.world.status(pid);

        // A stranger may be at a seed.
        let is_true = |kind| kind == ProblemKind::SecondGroup && !self.strangers.is_empty();
        if let Some(problem) = &status.problem
            && !is_true(problem.kind())
        {
            return Some(format!("reports: {problem}"));
        }
        if !status.ready || status.leader.is_none() {
            return Some("is not ready".into());
        }

        let members = &status.configuration;
        let own = status.identity.peer;
        let is_voter = self.machines[n].is_voter;
        // The learner that recovers a lobby is its first voter.
        let may_have_recovered = !is_voter && self.group.is_none();

        if !members.contains(own) || members.is_joint() {
            Some(format!("has {members}"))
        } else if members.is_voter(own) != is_voter && !may_have_recovered {
            Some(format!("has its role in {members}"))
        } else if members.members().any(|(_, member)| member.metadata.is_empty()) {
            Some("lacks addresses".into())
        } else if let Some(address) = self.misplaced(pid, members) {
            Some(format!("has another address for the server at {address}"))
        } else if self.groups() > 1 {
            Some("is in one of several groups".into())
        } else {
            None
        }
    }

    /// Returns the address of a member for which a process, or its configuration, has another one.
    ///
    /// A move takes time to reach the configuration. A bit that has flipped in a handshake is corrected by the next
    /// survey.
    fn misplaced(&self, pid: Pid, members: &Configuration) -> Option<&str> {
        for (n, machine) in self.machines.iter().enumerate() {
            let Some(other) = self.running(n) else { continue };
            let peer = self.world.status(other).identity.peer;
            let Some(member) = members.member(peer) else { continue };

            let is_published = *member.metadata == *machine.address.as_bytes();
            let is_known =
                self.world.node(pid).address_of(peer.id).as_ref() == Some(&machine.address);
            if !is_published || !is_known {
                return Some(&machine.address);
            }
        }
        None
    }

    /// Returns what a machine fails to report.
    fn concealment(&self, n: usize) -> Option<String> {
        let Some(pid) = self.running(n) else { return Some("has not started".into()) };
        if self.world.logged_problem(pid).is_some() {
            return None;
        }

        let status = self.world.status(pid);
        if !status.ready || status.leader.is_none() {
            Some("is not ready, and reports nothing".into())
        } else if self.groups() > 1 {
            Some("is in one of several groups, and reports nothing".into())
        } else {
            None
        }
    }

    fn check_keys(&mut self, pids: &[Pid]) {
        let workload = self.world.checks.workload.as_ref().expect("a deployment has one");
        let acknowledged = workload.ledger.borrow().keys.clone();

        for &pid in pids {
            // After its own write, a server has applied all earlier ones.
            self.world.write(pid, 0);
            let stored: BTreeSet<u64> =
                self.world.node(pid).read(|view| view.map(&KEYS).keys().flatten().collect());

            if let Some(lost) = acknowledged.iter().find(|key| !stored.contains(key)) {
                let text = format!("process {} lacks a key of process {}", pid.0, writer_of(*lost));
                self.world.judge(Err(DURABLE.violated(None, text)));
            }
        }
    }

    fn check_strangers(&mut self) {
        for &stranger in &self.strangers {
            let is_alone = self.world.members(stranger) == 1 && self.world.keys(stranger) == 0;
            let text = format!("process {} of another group has got members or keys", stranger.0);
            self.world.require(is_alone, ONE_GROUP, text);
        }
    }

    fn groups(&self) -> usize {
        let groups = self.pids().into_iter().filter_map(|pid| self.world.status(pid).group);
        groups.collect::<BTreeSet<_>>().len()
    }
}
