//! What must hold once the faults of a random deployment have ended.

use std::time::Duration;

use hamok::internal::SortedSet;
use hamok::operating::{Configuration, Problem, ProblemKind};

use super::causes::Cause;
use super::checks::{COPIES, DURABLE, ONE_GROUP, READY, REPORTS};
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
        self.check_twins();
        self.check_problems();
        self.end_excuses(&pids);
    }

    /// Each problem that the server of a machine has logged has a cause.
    pub(super) fn check_problems(&mut self) {
        let lines = std::mem::take(&mut self.world.checks.lines);
        // The clocks and the faults of a run with clients are further causes.
        if self.world.fleet.is_some() {
            return;
        }

        for line in lines.iter().filter(|line| self.supervised.contains(&line.pid)) {
            let is_true = self.causes.explain(line, &self.plan) && line.has_right_level();
            self.world.require(is_true, REPORTS, format_args!("no cause explains that {line}"));
        }
    }

    /// A twin ends the checks of its group, so no run may have one.
    fn check_twins(&mut self) {
        let has_twin =
            self.group.is_some_and(|group| self.world.audit.forked_groups.contains(&group));
        self.world.require(!has_twin, COPIES, "a member has existed twice");
    }

    /// Ends all causes of problems, except for strangers that still run.
    pub(super) fn end_causes(&mut self) {
        self.causes.end(self.world.now());
        if !self.strangers.is_empty() {
            self.causes.begin(Cause::Stranger);
        }
    }

    fn end_excuses(&mut self, pids: &[Pid]) {
        self.end_causes();

        let seats = pids.iter().map(|pid| self.world.voters(*pid)).max().unwrap_or_default();
        self.departures = self.departures.min(seats.saturating_sub(self.voters()));

        for machine in &mut self.machines {
            machine.has_bad_disk = false;
            machine.is_damaged = false;
        }
    }

    /// Each server is ready or reports a problem. If there are several groups, all their members report one.
    pub(super) fn check_reports(&mut self) {
        self.pass(Duration::from_secs(5), true);
        self.settle(Self::concealment);
        self.check_problems();

        // No survivor can stop empty servers while it is disturbed.
        let is_hidden = self.causes.is_present(Cause::Fault);
        let excuses_second_group = self.causes.is_present(Cause::LostMajority) && is_hidden;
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

        if let Some(problem) = &status.problem
            && !self.is_about_stranger(problem)
        {
            return Some(format!("reports: {problem}"));
        }
        if !status.ready || status.leader.is_none() {
            return Some("is not ready".into());
        }

        let members = &status.configuration;
        let own = status.identity.peer;
        let is_voter = self.machines[n].is_voter;

        if !members.contains(own) || members.is_joint() {
            Some(format!("has {members}"))
        } else if members.is_voter(own) != is_voter {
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

    /// A stranger may be at a seed. The problem then has its address and its group.
    fn is_about_stranger(&self, problem: &Problem) -> bool {
        let is_named = |pid: &Pid| {
            let address = &self.world.processes[pid.0].address;
            let group = self.world.status(*pid).group;
            group.is_some_and(|group| {
                problem.to_string().contains(&format!("at {address} belongs to group {group}"))
            })
        };
        problem.kind() == ProblemKind::SecondGroup && self.strangers.iter().any(is_named)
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
        let status = self.world.status(pid);
        if let Some(problem) = self.world.logged_problem(pid) {
            // A server that works must report the other group, and nothing else.
            let works = status.ready && status.leader.is_some();
            let is_split = self.groups() > 1 && problem.kind() == ProblemKind::SecondGroup;
            let is_true = !works
                || is_split
                || self.is_about_stranger(&problem)
                || self.causes.is_present(Cause::Copy);
            return (!is_true).then(|| format!("works, but reports: {problem}"));
        }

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
            let stored: SortedSet<u64> =
                self.world.node(pid).read(|view| view.map(&KEYS).keys().flatten().collect());

            if let Some(lost) = acknowledged.iter().find(|write| !stored.contains(&write.key)) {
                let text =
                    format!("process {} lacks a key of process {}", pid.0, writer_of(lost.key));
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
        groups.collect::<SortedSet<_>>().len()
    }
}
