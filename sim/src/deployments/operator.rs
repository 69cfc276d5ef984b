//! How the operator of a random deployment changes its servers, as the manual allows.

use std::time::Duration;

use hamok::embedding::Peer;
use hamok::operating::Status;
use hamok_server::{Command, Input};

use super::causes::Cause;
use super::deployment::Deployment;
use super::folder::Folder;
use super::homes::{PRIVATE, Router};
use super::pid::Pid;
use super::spec::Spec;
use super::world::Subject;
use crate::setup::Stream;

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

/// Whether a server that ends remains a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    Stays,
    Leaves,
}

impl Deployment<'_> {
    /// Performs an operation that leaves a majority of the voters with their data.
    pub(super) fn operate(&mut self) {
        let n = self.any();
        let operations = self.possible_operations(n);
        let mut operation = *self.rng.pick(&operations);
        if operation != Operation::Nothing
            && !self.world.happens(Stream::Operator, operation as u64, operation)
        {
            operation = Operation::Nothing;
        }

        let address = self.machines[n].address.clone();
        self.note_action(&format!("{operation:?} {address}"));
        if operation != Operation::Nothing {
            self.causes.begin(Cause::Change);
        }
        self.perform(operation, n);
    }

    /// Adds a player in a new home, whose router forwards no port.
    pub(super) fn add_guest(&mut self) {
        let home = self.world.home(Router::draw(&mut self.rng));
        let address = format!("{PRIVATE}{}.2:7401", home.0);
        let host = self.world.network.host_id(&address);
        self.world.network.homes.add_host(home, host, &address);

        self.note_action(&format!("invites {address}"));
        self.causes.begin(Cause::Change);
        let added = self.add(Some(address));
        self.machines[added].is_voter = false;
    }

    /// Lets the player that was added last leave.
    pub(super) fn dismiss_guest(&mut self) {
        self.retire(self.machines.len() - 1, Ending::Leaves);
    }

    pub(super) fn note_action(&mut self, action: &str) {
        self.world.note_fault(Subject::Run, format_args!("the operator: {action}"));
    }

    /// Starts a server without an application.
    pub(super) fn start_idle(&mut self, spec: Spec) -> Pid {
        let workload = self.world.checks.workload.take();
        let pid = self.world.start(spec);
        self.world.checks.workload = workload;
        pid
    }

    fn possible_operations(&self, n: usize) -> Vec<Operation> {
        use Operation::*;

        let has_disks = self.plan.has_disks;
        let can_lose = self.can_lose(n);
        let can_end = has_disks || can_lose;
        let can_add = self.machines.len() < 6;

        let all = [
            (Nothing, true),
            (Restart, can_end),
            (Add, can_add),
            (AddLearner, can_add),
            (Leave, can_lose),
            (Move, can_end),
            (MoveForStranger, can_end),
            (Surge, can_end && !has_disks),
            (LoseDisk, has_disks && can_lose),
            (LoseLog, has_disks && can_lose),
            (DamageLog, has_disks && can_lose),
            (MoveForNewServer, can_end && has_disks && can_add),
            (MoveAll, can_end && has_disks),
            (SwapAddresses, can_end && has_disks),
        ];
        all.into_iter()
            .filter_map(|(operation, is_possible)| is_possible.then_some(operation))
            .collect()
    }

    /// Returns whether the other machines are a majority of the voters.
    fn can_lose(&self, n: usize) -> bool {
        let mut statuses: Vec<Status> = Vec::new();
        for machine in &self.machines {
            statuses.push(self.world.status(machine.pid.expect("all were just ready")));
        }

        let mut others: Vec<Peer> = statuses.iter().map(|status| status.identity.peer).collect();
        others.remove(n);
        statuses.iter().all(|status| status.configuration.is_quorum(|peer| others.contains(&peer)))
    }

    fn perform(&mut self, operation: Operation, n: usize) {
        match operation {
            Operation::Nothing => {}
            Operation::Restart => {
                self.end(n, Ending::Stays);
            }
            Operation::Add | Operation::AddLearner => {
                let added = self.add(None);
                self.machines[added].is_voter = operation == Operation::Add;
            }
            Operation::Leave => self.retire(n, Ending::Leaves),
            Operation::Surge => {
                self.add(None);
                let time = self.time(100, 5_000);
                self.pass(time, true);
                self.retire(n, Ending::Stays);
            }
            Operation::Move => _ = self.relocate(n),
            Operation::MoveForStranger => {
                let former = self.relocate(n);
                let stranger = self.start_idle(Spec::new(&former, &[]));
                self.strangers.push(stranger);
                self.causes.begin(Cause::Stranger);
            }
            Operation::MoveForNewServer => {
                let former = self.relocate(n);
                self.add(Some(former));
            }
            Operation::LoseDisk => self.unused_folder(n).wipe(),
            Operation::LoseLog => self.unused_folder(n).remove_log(),
            Operation::DamageLog => self.machines[n].is_damaged = self.unused_folder(n).damage(),
            Operation::MoveAll => {
                self.end_all();
                for n in 0..self.machines.len() {
                    self.machines[n].address = self.new_address();
                }
            }
            Operation::SwapAddresses => {
                self.end_all();
                let size = self.machines.len();
                let next = (n + 1 + self.rng.below(size.max(2) - 1)) % size;
                let addresses = self.addresses();
                self.machines[n].address = addresses[next].clone();
                self.machines[next].address = addresses[n].clone();
            }
        }
    }

    /// Ends a server, and removes its machine.
    fn retire(&mut self, n: usize, ending: Ending) {
        let pid = self.machines[n].pid;
        self.end(n, ending);

        let has_stopped = |pid: Pid| matches!(self.world.processes[pid.0].stopped, Some(Ok(())));
        let has_left = ending == Ending::Leaves && pid.is_some_and(has_stopped);
        if self.machines.remove(n).is_voter && !has_left {
            self.departures += 1;
        }
    }

    /// Ends a server, and gives its machine a new address. Returns the former one.
    fn relocate(&mut self, n: usize) -> String {
        self.end(n, Ending::Stays);
        let address = self.new_address();
        std::mem::replace(&mut self.machines[n].address, address)
    }

    /// Ends a server, and returns its folder.
    fn unused_folder(&mut self, n: usize) -> &mut Folder {
        self.end(n, Ending::Stays);
        let folder = self.machines[n].folder.expect("the operation needs disks");
        &mut self.world.folders[folder.0]
    }

    fn end_all(&mut self) {
        for n in 0..self.machines.len() {
            self.end(n, Ending::Stays);
        }
    }

    /// Ends a server with or without a shutdown. One that takes long is killed.
    fn end(&mut self, n: usize, ending: Ending) {
        let Some(pid) = self.machines[n].pid else { return };
        if self.world.has_node(pid) && (ending == Ending::Leaves || self.rng.chance(400_000)) {
            self.ask_to_end(pid, ending);

            let deadline = self.world.now() + self.time(100, 8_000);
            while self.world.now() < deadline && self.machines[n].pid.is_some() {
                self.pass(Duration::from_millis(50), false);
            }
        }

        if self.machines[n].pid.is_some() {
            self.world.kill(pid);
            self.reap(n);
        }
    }

    /// The supervisor checks the result.
    fn ask_to_end(&mut self, pid: Pid, ending: Ending) {
        if ending == Ending::Leaves {
            self.world.note_fault(Subject::Process(pid), "leaves");
            self.causes.begin(Cause::Leave);
            self.world.spawn(pid, async |node| drop(node.leave().await));
            return;
        }

        self.world.note_fault(Subject::Process(pid), "shuts down");
        if self.rng.chance(250_000) {
            self.world.pass(pid, Input::Command(Command::Stop));
        } else {
            self.world.spawn(pid, async |node| drop(node.shutdown().await));
        }
    }
}
