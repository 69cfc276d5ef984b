//! What the operator of a random deployment does: what the manual allows, and some mistakes.

use std::collections::BTreeSet;
use std::time::Duration;

use hamok::{Peer, ProblemKind};
use hamok_server::{Command, Error, Input};

use super::checks::COPIES;
use super::deployment::{Deployment, Seeds};
use super::faults::Cut;
use super::pid::Pid;
use super::proxy::Dialect;
use super::spec::Spec;
use super::workload::KEYS;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operation {
    Nothing,
    Restart,
    Add,
    AddLearner,
    Leave,
    Move,
    MoveForStranger,
    /// The successor of a server starts first.
    Surge,
    LoseDisk,
    LoseLog,
    DamageLog,
    MoveForNewServer,
    MoveAll,
    SwapAddresses,
}

impl Deployment<'_> {
    /// Performs an operation that leaves a majority of the voters with their data.
    pub(super) fn operate(&mut self) {
        use Operation::*;
        let n = self.any();
        let (has_disks, can_lose) = (self.plan.has_disks, self.can_lose(n));
        // The first release derives ids from addresses. Without disks, a new server takes the id of a silent
        // member, and reports `CopiedData` if that one was only paused.
        let is_old = self.plan.dialect == Dialect::FirstRelease;
        let can_end = has_disks || can_lose;
        let (can_move, can_add) =
            (can_end && !is_old, self.machines.len() < 6 && (has_disks || !is_old));
        let choices = [
            (Nothing, true),
            (Restart, can_end),
            (Add, can_add),
            (AddLearner, can_add),
            (Leave, can_lose),
            (Move, can_move),
            (MoveForStranger, can_move),
            (Surge, can_move && !has_disks),
            (LoseDisk, has_disks && can_lose),
            (LoseLog, has_disks && can_lose),
            (DamageLog, has_disks && can_lose),
            (MoveForNewServer, can_move && has_disks && can_add),
            (MoveAll, can_move && has_disks),
            (SwapAddresses, can_move && has_disks),
        ];
        let choices: Vec<Operation> = choices.iter().filter(|it| it.1).map(|it| it.0).collect();
        let operation = *self.rng.pick(&choices);
        self.world.note(format_args!("the operator: {operation:?} {}", self.machines[n].address));
        self.perform(operation, n);
    }

    fn perform(&mut self, operation: Operation, n: usize) {
        use Operation::*;
        let former = self.machines[n].address.clone();
        match operation {
            Nothing | Add | AddLearner => {}
            Surge => {
                self.add(None);
                let time = self.time(100, 5_000);
                self.pass(time, true);
                self.end(n, false);
            }
            MoveAll | SwapAddresses => (0..self.machines.len()).for_each(|n| self.end(n, false)),
            Restart | Leave | LoseDisk | LoseLog | DamageLog => self.end(n, operation == Leave),
            Move | MoveForStranger | MoveForNewServer => {
                self.end(n, false);
                self.machines[n].address = self.world.address();
            }
        }
        let (folder, next) = (self.machines[n].folder, (n + 1) % self.machines.len());
        match operation {
            Nothing | Move => {}
            Restart => {
                self.machines[n].dialect = *self.rng.pick(&[Dialect::Current, self.plan.dialect])
            }
            Add | AddLearner => {
                let n = self.add(None);
                self.machines[n].is_voter = operation == Add;
            }
            Leave | Surge => self.departures += usize::from(self.machines.remove(n).is_voter),
            MoveForStranger => {
                let stranger = self.start_idle(Spec::new(&former, &[]));
                self.strangers.push(stranger);
            }
            LoseDisk => _ = folder.map(|it| self.world.folders[it.0].wipe()),
            LoseLog => _ = folder.map(|it| self.world.folders[it.0].remove_log()),
            DamageLog => {
                self.machines[n].is_damaged =
                    folder.is_some_and(|it| self.world.folders[it.0].damage())
            }
            MoveForNewServer => _ = self.add(Some(former)),
            MoveAll => self.machines.iter_mut().for_each(|it| it.address = self.world.address()),
            SwapAddresses => {
                self.machines[n].address =
                    std::mem::replace(&mut self.machines[next].address, former);
            }
        }
    }

    /// Starts a server without an application.
    pub(super) fn start_idle(&mut self, spec: Spec) -> Pid {
        let workload = self.world.checks.workload.take();
        let pid = self.world.start(spec);
        self.world.checks.workload = workload;
        pid
    }

    /// Whether the other machines are a majority of the voters.
    fn can_lose(&self, n: usize) -> bool {
        let pids = self.machines.iter().map(|it| it.pid.expect("all were just ready"));
        let statuses: Vec<_> = pids.map(|it| self.world.status(it)).collect();
        let remains = |peer: Peer| {
            statuses.iter().enumerate().any(|(other, it)| other != n && it.identity.peer == peer)
        };
        statuses.iter().all(|it| it.configuration.is_quorum(remains))
    }

    /// Ends a server with or without a shutdown. One that takes long is killed.
    fn end(&mut self, n: usize, leaves: bool) {
        let Some(pid) = self.machines[n].pid else { return };
        if self.world.has_node(pid) && (leaves || self.rng.chance(400_000)) {
            self.world.note_of(pid, if leaves { "leaves" } else { "shuts down" });
            // The supervisor checks the result.
            if leaves {
                self.world.spawn(pid, async |node| drop(node.leave().await));
            } else if self.rng.chance(250_000) {
                self.world.pass(pid, Input::Command(Command::Stop));
            } else {
                self.world.spawn(pid, async |node| drop(node.shutdown().await));
            }
            let end = self.world.now() + self.time(100, 8_000);
            while self.world.now() < end && self.machines[n].pid.is_some() {
                self.pass(Duration::from_millis(50), false);
            }
        }
        if self.machines[n].pid.is_some() {
            self.world.kill(pid);
            self.reap(n);
        }
    }

    /// Starts a copy of a folder while its original is reachable. Other processes may pause.
    pub(super) fn start_copy(&mut self) {
        let n = self.any();
        let Some(copy) = self.launch_copy(n) else { return };
        let original = self.machines[n].pid.expect("all were just ready");
        let others: Vec<Pid> =
            self.machines.iter().filter_map(|it| it.pid).filter(|it| *it != original).collect();
        // A copy that reaches nobody starts, and the members must refuse it. That of an only voter needs none.
        let cut = *self.rng.pick(&[None, Some(Cut::From(original)), Some(Cut::Host)]);
        let cut = cut.filter(|_| self.world.voters(original) > 1);
        cut.inspect(|cut| self.world.cut(copy, *cut, Duration::from_secs(2)));
        let end = self.world.now() + Duration::from_secs(5);
        while self.world.now() < end && self.world.processes[copy.0].server.is_some() {
            let paused =
                if cut.is_none() || others.is_empty() { copy } else { *self.rng.pick(&others) };
            let pause = self.rng.chance(400_000).then(|| self.time(1_100, 2_500));
            self.world.processes[paused.0].pauses_on_connect = pause;
            self.world.run_for(Duration::from_millis(400));
        }
        for process in &mut self.world.processes {
            process.pauses_on_connect = None;
            self.calm_at = self.calm_at.max(process.paused_until);
        }
        let is_refused = match &self.world.processes[copy.0].stopped {
            Some(result) => matches!(result, Err(Error::Conflict(_))),
            None if !self.world.has_node(copy) => true,
            None => cut.is_some() && self.world.status(copy).counters.envelopes_received == 0,
        };
        self.world.require(is_refused, COPIES, format_args!("process {} was not refused", copy.0));
        self.world.kill(copy);
    }

    fn launch_copy(&mut self, n: usize) -> Option<Pid> {
        let is_detectable = self.plan.dialect != Dialect::FirstRelease
            && self.plan.link.round_trip < Duration::from_millis(150);
        let folder = self.machines[n].folder.filter(|_| is_detectable)?;
        self.world.note(format_args!("the operator: copies {}", self.machines[n].address));
        let (address, mut spec) = (self.world.address(), self.spec(n));
        (spec.settings.listens_at, spec.settings.address) = (address.parse().ok(), address.clone());
        let spec = Spec { listen: address, ..spec }.folder(self.world.copy_of(folder));
        Some(self.world.launch(spec))
    }

    /// Makes a mistake after which the group may not work. Returns whether a second group is excusable.
    pub(super) fn make_mistake(&mut self) -> bool {
        let n = self.any();
        if self.rng.chance(300_000)
            && let Some(original) = self.machines[n].pid
            && let Some(copy) = self.launch_copy(n)
        {
            self.world.checks.is_forked = true;
            self.world.pause(original, Duration::from_secs(4));
            let time = self.time(4_000, 12_000);
            self.pass(time, true);
            self.world.kill(copy);
            return false;
        }
        let size = self.machines.len();
        let count = if self.plan.seeds == Seeds::FirstThree { size.min(3) } else { size / 2 + 1 };
        self.world.note(format_args!("the operator: wipes {count} servers"));
        for machine in &mut self.machines[..count] {
            machine.pid.take().inspect(|pid| self.world.kill(*pid));
            machine.folder.inspect(|it| self.world.folders[it.0].wipe());
        }
        let (time, hides_survivors) = (self.time(1, 3_000), self.rng.chance(250_000));
        self.pass(time, false);
        for pid in self.machines.iter().filter_map(|it| it.pid).filter(|_| hides_survivors) {
            self.world.cut(pid, Cut::Host, Duration::from_secs(5));
        }
        self.supervise(1_000_000);
        // No survivor can prevent it while it is unreachable, or sends no profile.
        self.faults != 0 || hides_survivors || self.plan.dialect == Dialect::FirstRelease
    }

    /// Wipes all servers but the first, and recovers the group from that one. It keeps what it has applied.
    pub(super) fn recover_from_first(&mut self) {
        let pids = self.pids();
        self.world.note("the operator: recovers the group from its first server");
        let survivor = self.applied_keys(&pids[..1]);
        self.world.stop(pids[0]);
        for machine in &mut self.machines[1..] {
            machine.pid.take().inspect(|pid| self.world.kill(*pid));
            machine.folder.inspect(|it| self.world.folders[it.0].wipe());
        }
        self.world.checks.keep_only(&survivor);
        self.lost_group = self.group.take();
        self.machines[0].is_voter = true;
    }

    /// Follows the drill of a recovery: starts each server once the one before it is a member. So there are
    /// never two empty servers, which could found a group while the recovered one is unreachable.
    pub(super) fn start_one_at_a_time(&mut self) {
        for machine in &mut self.machines {
            machine.is_held = true;
        }

        // A cached name may still lead to the address that a stranger has taken.
        let avoids_name = self.plan.seeds == Seeds::Name && !self.strangers.is_empty();
        let faults_end = self.world.now() + self.time(2_000, 20_000);
        for n in 0..self.machines.len() {
            self.world.note(format_args!("the operator: starts {}", self.machines[n].address));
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
        let Some(pid) = machine.pid.filter(|pid| self.world.has_node(*pid)) else {
            return Some("has not started".into());
        };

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
        let lost = self.machines.iter().filter(|it| it.is_voter).count().div_ceil(2);
        if lost == self.machines.len() {
            return;
        }
        self.world.note(format_args!("the operator: removes {lost} players"));
        for _ in 0..lost {
            let n = self.machines.iter().position(|it| it.is_voter).expect("they were counted");
            let time = Duration::from_secs(*self.rng.pick(&[0, 100]));
            self.machines.remove(n).pid.inspect(|pid| self.world.cut_power(*pid, time));
        }
        self.machines.iter().filter_map(|it| it.pid).for_each(|pid| {
            self.world.report(pid, ProblemKind::MajorityLost);
        });

        // The survivors may lack acknowledged writes. The most recent log has all that any of them has applied.
        let survivors = self.pids();
        let applied = self.applied_keys(&survivors);
        self.world.checks.keep_only(&applied);

        for pid in survivors {
            self.world.note_of(pid, "recovers");
            self.world.spawn(pid, async |node| drop(node.recover().await.expect("it has data")));
            let time = self.time(1, 4_000);
            self.world.run_for(time);
        }
        self.group = None;
    }

    /// Returns the keys that any of these processes has applied.
    fn applied_keys(&self, pids: &[Pid]) -> BTreeSet<u64> {
        let mut keys = BTreeSet::new();
        for pid in pids {
            self.world.node(*pid).read(|view| keys.extend(view.map(&KEYS).keys().flatten()));
        }
        keys
    }
}
