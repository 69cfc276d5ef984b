//! The mistakes of an operator: copied folders, and a wiped majority.

use std::time::Duration;

use hamok_server::Error;

use super::causes::Cause;
use super::checks::COPIES;
use super::deployment::Deployment;
use super::faults::Cut;
use super::pid::Pid;
use crate::setup::servers::Seeds;

impl Deployment<'_> {
    /// Starts a copy of a folder while its original is reachable. Other processes may pause.
    pub(super) fn start_copy(&mut self) {
        let n = self.any();
        let Some(copy) = self.launch_copy(n) else { return };
        let original = self.machines[n].pid.expect("all were just ready");

        // A copy that reaches nobody starts, and the members must refuse it. That of an only voter needs none.
        let cut = *self.rng.pick(&[None, Some(Cut::From(original)), Some(Cut::Host)]);
        let cut = cut.filter(|_| self.world.voters(original) > 1);
        let mut pausing = Vec::new();
        if let Some(cut) = cut {
            self.world.cut(copy, cut, Duration::from_secs(2));
            pausing = self.launched();
            pausing.retain(|pid| *pid != original);
        }
        self.run_copy(copy, &pausing);

        let is_refused = match &self.world.processes[copy.0].stopped {
            Some(result) => matches!(result, Err(Error::Conflict(_))),
            None if !self.world.has_node(copy) => true,
            None => cut.is_some() && self.world.status(copy).counters.envelopes_received == 0,
        };
        self.world.require(is_refused, COPIES, format_args!("process {} was not refused", copy.0));
        self.world.kill(copy);
    }

    /// Makes a mistake after which the group may not work.
    pub(super) fn make_mistake(&mut self) {
        let n = self.any();
        if self.rng.chance(300_000)
            && let Some(original) = self.machines[n].pid
            && let Some(copy) = self.launch_copy(n)
        {
            self.fork(n, original, copy);
            return;
        }
        self.wipe_majority();
    }

    /// Kills the server of a machine, and removes its data.
    pub(super) fn wipe(&mut self, n: usize) {
        let machine = &mut self.machines[n];
        if let Some(pid) = machine.pid.take() {
            self.world.kill(pid);
        }
        if let Some(folder) = machine.folder {
            self.world.folders[folder.0].wipe();
        }
    }

    fn launch_copy(&mut self, n: usize) -> Option<Pid> {
        let folder = self.machines[n].folder?;
        let is_detectable = self.plan.link.round_trip < Duration::from_millis(150);
        if !is_detectable {
            return None;
        }

        self.note_action(&format!("copies {}", self.machines[n].address));
        self.causes.begin(Cause::Copy);
        let spec = self.spec_elsewhere(n).folder(self.world.copy_of(folder));
        Some(self.world.launch(spec))
    }

    /// Runs until a copy has stopped, or for five seconds. One of `pausing`, or else the copy, may pause when
    /// it connects.
    fn run_copy(&mut self, copy: Pid, pausing: &[Pid]) {
        let end = self.world.now() + Duration::from_secs(5);
        while self.world.now() < end && self.world.processes[copy.0].server.is_some() {
            let paused = if pausing.is_empty() { copy } else { *self.rng.pick(pausing) };
            let pause = if self.rng.chance(400_000) { Some(self.time(1_100, 2_500)) } else { None };
            self.world.processes[paused.0].pauses_on_connect = pause;
            self.world.run_for(Duration::from_millis(400));
        }

        for process in &mut self.world.processes {
            process.pauses_on_connect = None;
            self.calm_at = self.calm_at.max(process.paused_until);
        }
    }

    /// Lets a copy run while its original is paused, so that a member exists twice.
    fn fork(&mut self, n: usize, original: Pid, copy: Pid) {
        self.machines[n].is_forked = true;
        self.world.pause_for_copy(original, Duration::from_secs(4));

        let time = self.time(4_000, 12_000);
        self.pass(time, true);
        self.world.kill(copy);
    }

    /// Wipes the seeds if those are three of the servers, and otherwise any majority.
    fn wipe_majority(&mut self) {
        let size = self.machines.len();
        let wiped = if self.plan.seeds == Seeds::FirstThree && self.rng.chance(700_000) {
            Vec::from_iter(0..size.min(3))
        } else {
            let least = size / 2 + 1;
            let count = self.rng.between(least as u64, least.max(size - 1) as u64);
            self.choose(Vec::from_iter(0..size), count as usize)
        };

        self.note_action(&format!("wipes {} servers", wiped.len()));
        self.causes.begin(Cause::LostMajority);
        for n in wiped {
            self.wipe(n);
        }

        let time = self.time(1, 3_000);
        let hides_survivors = self.rng.chance(250_000);
        self.pass(time, false);
        if hides_survivors {
            self.causes.begin(Cause::Fault);
            for pid in self.launched() {
                self.world.cut(pid, Cut::Host, Duration::from_secs(5));
            }
        }
        self.supervise(1_000_000);
    }
}
