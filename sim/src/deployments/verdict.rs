//! What must hold once the faults of a random deployment have ended.

use std::collections::BTreeSet;
use std::time::Duration;

use hamok::ProblemKind;

use super::checks::{DURABLE, ONE_GROUP, READY};
use super::deployment::Deployment;
use super::pid::Pid;
use super::workload::KEYS;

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
        self.machines.iter_mut().for_each(|it| (it.has_bad_disk, it.is_damaged) = (false, false));
        for stranger in self.strangers.clone() {
            let is_alone = (self.world.members(stranger), self.world.keys(stranger)) == (1, 0);
            let text = format!("process {} of another group has got members or keys", stranger.0);
            self.world.require(is_alone, ONE_GROUP, text);
        }
    }

    /// Each server is ready or reports a problem. If there are several groups, all their members report one.
    pub(super) fn check_reports(&mut self, excuses_second_group: bool) {
        self.pass(Duration::from_secs(5), true);
        self.settle(Self::concealment);
        let text = "servers have founded a second group, although they reached the first one";
        self.world.require(excuses_second_group || self.groups() <= 1, ONE_GROUP, text);
    }

    pub(super) fn settle(&mut self, find: fn(&Self, usize) -> Option<String>) {
        let begun = self.world.now();
        while let Some((n, text)) = (0..self.machines.len()).find_map(|n| Some((n, find(self, n)?)))
        {
            if self.world.now() > begun + self.recovery_time {
                self.world.note_states();
                let rule = if self.groups() > 1 { ONE_GROUP } else { READY };
                self.world
                    .fail(rule.violated(None, format!("{} {text}", self.machines[n].address)));
            }
            self.world.run_for(Duration::from_millis(200));
            self.supervise(1_000_000);
        }
    }

    /// Returns why a machine has not recovered.
    fn obstacle(&self, n: usize) -> Option<String> {
        let machine = &self.machines[n];
        let Some(pid) = machine.pid.filter(|it| self.world.has_node(*it)) else {
            return Some("has not started".into());
        };
        let status = self.world.status(pid);
        let (members, me) = (&status.configuration, status.identity.peer);
        // The learner that recovers a lobby is its first voter.
        let may_have_recovered = !machine.is_voter && self.group.is_none();
        // A stranger may be at a seed.
        let is_true = |kind| kind == ProblemKind::SecondGroup && !self.strangers.is_empty();
        let text = match status.problem.filter(|it| !is_true(it.kind())) {
            Some(problem) => format!("reports: {problem}"),
            None if !status.ready || status.leader.is_none() => "is not ready".into(),
            None if !members.contains(me) || members.is_joint() => format!("has {members}"),
            None if members.is_voter(me) != machine.is_voter && !may_have_recovered => {
                format!("has its role in {members}")
            }
            None if members.members().any(|(_, it)| it.metadata.is_empty()) => {
                "lacks addresses".into()
            }
            None if self.groups() > 1 => "is in one of several groups".into(),
            None => return None,
        };
        Some(text)
    }

    /// Returns what a machine fails to report.
    fn concealment(&self, n: usize) -> Option<String> {
        let Some(pid) = self.machines[n].pid.filter(|it| self.world.has_node(*it)) else {
            return Some("has not started".into());
        };
        let status = self.world.status(pid);
        let text = match self.world.logged_problem(pid) {
            Some(_) => return None,
            None if !status.ready || status.leader.is_none() => "is not ready",
            None if self.groups() > 1 => "is in one of several groups",
            None => return None,
        };
        Some(format!("{text}, and reports nothing"))
    }

    fn check_keys(&mut self, pids: &[Pid]) {
        let workload = self.world.checks.workload.as_ref().expect("a deployment has one");
        let keys = workload.ledger.borrow().keys.clone();
        for &pid in pids {
            self.world.write(pid, 0);
            let lost = self.world.node(pid).read(|view| {
                let stored: BTreeSet<u64> = view.map(&KEYS).keys().flatten().collect();
                keys.iter().find(|key| !stored.contains(key))
            });
            if let Some(key) = lost {
                let text = format!("process {} lacks a key of process {}", pid.0, (key >> 32) - 1);
                self.world.fail(DURABLE.violated(None, text));
            }
        }
    }

    pub(super) fn pids(&self) -> Vec<Pid> {
        self.machines.iter().filter_map(|it| it.pid).filter(|it| self.world.has_node(*it)).collect()
    }

    fn groups(&self) -> usize {
        let groups = self.pids().into_iter().filter_map(|it| self.world.status(it).group);
        groups.collect::<BTreeSet<_>>().len()
    }
}
