//! Lets time pass in a random deployment, while faults occur.

use std::time::Duration;

use hamok_server::disk::File;
use hamok_server::internal::Limits;

use super::causes::Cause;
use super::deployment::{Deployment, PendingRepair, Repair};
use super::faults::Cut;
use super::limits;
use super::pid::Pid;
use super::process::RareSteps;
use super::spec::FolderId;
use super::workload::VALUES;
use super::world::{Subject, World};
use crate::setup::Stream;
use crate::world::sectors::SECTOR;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Outage,
    Reset,
    SlowLink,
    FlippedBit,
    SwallowedFrames,
    FailedLookups,
    StaleLookups,
    Pause,
    Sleep,
    RareSteps,
    Kill,
    PowerCut,
    PowerCutOfAll,
    FullDisk,
    HungDisk,
    NoDescriptors,
    FailedSync,
    SmallLimits,
    HeldLog,
}

/// A fault that was drawn. Its further details are drawn even if a smaller run omits it.
#[derive(Clone, Copy, Debug)]
struct Injection {
    fault: Fault,
    machine: usize,
    pid: Pid,
    /// The other end of a cut.
    other: Pid,
    time: Duration,
}

impl Deployment<'_> {
    /// Runs for about this time. Restarts servers soon after they have ended, if `supervises`.
    pub(super) fn pass(&mut self, time: Duration, supervises: bool) {
        let end = self.world.now() + time;
        while self.world.now() < end {
            let time = self.time(1, 600).min(end - self.world.now());
            self.world.run_for(time);
            self.repair();
            self.supervise(if supervises { 400_000 } else { 0 });

            if let Some(injection) = self.draw_fault() {
                self.calm_at = self.calm_at.max(self.world.now() + injection.time);
                self.inject(injection);
            }
        }
    }

    /// Waits until all faults have ended, and starts all servers.
    pub(super) fn heal(&mut self) {
        self.faults = 0;
        self.limits = Limits::DEFAULT;
        self.pass(self.calm_at.saturating_sub(self.world.now()), true);
        self.repair();

        // What a slow link has taken stays slow, and blocks all later segments of its host.
        self.pass(self.world.network.busy_until().saturating_sub(self.world.now()), true);

        // The error of a disk may not have reached its server yet.
        if self.machines.iter().any(|machine| machine.has_bad_disk) {
            self.world.run_for(Duration::from_millis(500));
        }
        self.world.note("the faults have ended");
        self.supervise(1_000_000);
    }

    /// Starts the servers while names lead each half only to that half, for longer than founders wait.
    pub(super) fn split_names(&mut self) {
        self.world.note_fault(Subject::Run, "each half of the servers only finds itself");
        for half in self.addresses().chunks(self.machines.len().div_ceil(2)) {
            for address in half {
                self.world.host(address).resolves_to = Some(half.to_vec());
            }
        }

        self.pass(Duration::from_secs(7), true);
        for machine in &self.machines {
            self.world.host(&machine.address).resolves_to = None;
        }
    }

    fn repair(&mut self) {
        let now = self.world.now();
        for pending in self.repairs.extract_if(.., |pending| pending.due <= now) {
            pending.repair.apply(self.world);
        }
    }

    fn draw_fault(&mut self) -> Option<Injection> {
        let position = self.rng.below(FAULTS.len());
        let machine = self.any();
        let mut pid = self.machines[machine].pid?;
        let is_enabled = self.faults & (1 << position) != 0;
        if !is_enabled || !self.rng.chance(300_000) {
            return None;
        }

        // Guards are only at risk if their holder is silent for a lock timeout.
        let fault = FAULTS[position];
        let mut shortest = 50;
        if matches!(fault, Fault::Outage | Fault::Pause | Fault::Sleep)
            && let Some(holder) = self.world.checks.holder()
            && self.rng.chance(250_000)
        {
            pid = holder;
            shortest = 6_000;
        }

        let time = self.time(shortest, 9_000);
        let other = self.any();
        let other = self.machines[other].pid.unwrap_or(pid);
        Some(Injection { fault, machine, pid, other, time })
    }

    fn inject(&mut self, injection: Injection) {
        use Fault::*;
        match injection.fault {
            Outage => self.cut_off(injection),
            Reset => self.reset_connections(injection),
            SlowLink => self.slow_down_link(injection),
            FlippedBit => self.flip_bit(injection),
            SwallowedFrames => self.swallow_frames(injection),
            FailedLookups | StaleLookups => self.disturb_lookups(injection),
            Pause | Sleep => self.suspend(injection),
            RareSteps => self.step_rarely(injection),
            Kill | PowerCut | PowerCutOfAll => self.crash(injection),
            FullDisk => self.fill_disk(injection),
            HungDisk | NoDescriptors | FailedSync | HeldLog => self.disturb_disk(injection),
            SmallLimits => self.lower_limits(injection),
        }
    }

    fn happens(&mut self, fault: Fault) -> bool {
        if !self.world.happens(Stream::ServerFault, fault as u64, fault) {
            return false;
        }

        self.causes.begin(Cause::Fault);
        if self.group.is_none() {
            self.causes.begin(Cause::FaultAtFounding);
        }
        true
    }

    fn cut_off(&mut self, Injection { fault, pid, other, time, .. }: Injection) {
        use Cut::{All, AllRejected, From, Host, Incoming, Outgoing};
        let cut = *self.rng.pick(&[Host, Host, Incoming, Outgoing, From(other), All, AllRejected]);
        if self.happens(fault) {
            self.world.cut(pid, cut, time);
        }
    }

    fn reset_connections(&mut self, Injection { fault, pid, .. }: Injection) {
        let ends = self.world.draw_half_of_connections(pid);
        if self.happens(fault) {
            self.world.reset_ends(pid, &ends);
        }
    }

    fn slow_down_link(&mut self, injection: Injection) {
        let rate = self.rng.magnitude(20_000, 500_000) as u32;
        if let Some(address) = self.begin_on_host(injection) {
            self.world.host(&address).link.bytes_per_second = Some(rate);
        }
    }

    fn flip_bit(&mut self, injection: Injection) {
        let bit = self.rng.magnitude(16, 50_000) as usize;
        let kind_of_frame = self.rng.below(2);
        if let Some(address) = self.begin_on_host(injection) {
            self.world.host(&address).damage.flips[kind_of_frame] = Some(bit);
        }
    }

    fn swallow_frames(&mut self, injection: Injection) {
        let bytes = self.rng.magnitude(1, 20_000) as usize;
        if let Some(address) = self.begin_on_host(injection) {
            self.world.host(&address).damage.swallows = bytes;
        }
    }

    fn disturb_lookups(&mut self, injection: Injection) {
        if !self.begin(injection) {
            return;
        }

        let until = self.world.now() + injection.time;
        if let Fault::FailedLookups = injection.fault {
            self.world.names().fails_until = until;
        } else {
            self.world.names().is_stale_until = until;
        }
    }

    fn suspend(&mut self, Injection { fault, pid, time, .. }: Injection) {
        if !self.happens(fault) {
            return;
        }

        if let Fault::Sleep = fault {
            self.world.sleep(pid, time);
        } else {
            self.world.pause(pid, time);
        }
    }

    fn step_rarely(&mut self, injection: Injection) {
        let interval = Duration::from_millis(self.rng.between(100, 500));
        if self.begin(injection) {
            let until = self.world.now() + injection.time;
            self.world.processes[injection.pid.0].rare_steps = Some(RareSteps { interval, until });
        }
    }

    /// Without a disk, the end of a server loses data, so only the operator causes it.
    fn crash(&mut self, Injection { fault, machine, pid, time, .. }: Injection) {
        let Some(folder) = self.machines[machine].folder else { return };
        let is_aimed = self.rng.chance(500_000);
        let sizes = [(); 4].map(|()| self.rng.magnitude(100, 5_000) as usize);
        if !self.happens(fault) {
            return;
        }

        // Without the workload of the servers, only clients may create collections.
        if is_aimed && self.world.checks.workload.is_some() {
            self.await_appends(pid, folder, sizes);
        }
        if let Fault::Kill = fault {
            self.world.kill(pid);
        } else if let Fault::PowerCut = fault {
            self.world.cut_power(pid, time / 4);
        } else {
            for pid in self.launched() {
                self.world.cut_power(pid, time / 4);
            }
        }
    }

    /// Writes values of these sizes, and waits briefly until the log has several sectors that are not synced.
    /// A sync is so short that a crash at a random time rarely finds any.
    fn await_appends(&mut self, pid: Pid, folder: FolderId, sizes: [usize; 4]) {
        if !self.world.has_node(pid) || self.world.processes[pid.0].has_ended() {
            return;
        }

        for (key, size) in (0..).zip(sizes) {
            let call = VALUES.set(key % 3, "x".repeat(size));
            self.world.spawn(pid, async |node| drop(node.call(call).await));
        }

        let end = self.world.now() + Duration::from_millis(100);
        self.world.run_for(Duration::ZERO);
        while self.world.folders[folder.0].unsynced_bytes() < 2 * SECTOR {
            if self.world.advance(end).is_none() {
                break;
            }
        }
    }

    /// The limits apply to all servers, from their next supervision until the faults end.
    fn lower_limits(&mut self, Injection { fault, .. }: Injection) {
        let limits = limits::draw(&mut self.rng);
        if self.happens(fault) {
            self.world.note_fault(Subject::Run, format_args!("all servers get {limits:?}"));
            self.limits = limits;
        }
    }

    fn fill_disk(&mut self, injection: Injection) {
        let Some(folder) = self.machines[injection.machine].folder else { return };
        let free_bytes = self.rng.magnitude(1, 5_000) - 1;
        if self.begin(injection) {
            self.world.folders[folder.0].set_free_bytes(Some(free_bytes));
            self.repair_disk_later(injection, Repair::FullDisk(folder));
        }
    }

    fn disturb_disk(&mut self, injection: Injection) {
        let Some(id) = self.machines[injection.machine].folder else { return };
        if self.begin(injection) {
            let repair = disturb_folder(self.world, id, injection.fault);
            self.repair_disk_later(injection, repair);
        }
    }

    /// Logs a fault that lasts. Returns false if it is omitted.
    fn begin(&mut self, Injection { fault, pid, time, .. }: Injection) -> bool {
        if !self.happens(fault) {
            return false;
        }
        self.world.note_fault(Subject::Process(pid), format_args!("has {fault:?} for {time:.2?}"));
        true
    }

    /// Logs a fault of a host, and schedules its repair. Returns the address, unless the fault is omitted.
    fn begin_on_host(&mut self, injection: Injection) -> Option<String> {
        if !self.begin(injection) {
            return None;
        }
        let address = self.machines[injection.machine].address.clone();
        self.repair_later(injection, Repair::Host(address.clone()));
        Some(address)
    }

    fn repair_disk_later(&mut self, injection: Injection, repair: Repair) {
        self.machines[injection.machine].has_bad_disk = true;
        self.repair_later(injection, repair);
    }

    fn repair_later(&mut self, injection: Injection, repair: Repair) {
        self.repairs.push(PendingRepair { due: self.world.now() + injection.time, repair });
    }
}

impl Repair {
    fn apply(self, world: &mut World) {
        match self {
            Self::Host(address) => {
                let host = world.host(&address);
                host.damage.flips = [None; 2];
                host.damage.swallows = 0;
                host.link.bytes_per_second = None;
            }
            Self::FullDisk(folder) => world.folders[folder.0].set_free_bytes(None),
            Self::HungDisk(folder) => world.set_disk_hung(folder, false),
            Self::NoDescriptors(folder) => world.folders[folder.0].set_out_of_descriptors(false),
            Self::HeldLog(folder) => world.folders[folder.0].set_held(None),
            Self::FailedSync(folder) => world.folders[folder.0].set_failing_sync(false),
        }
    }
}

fn disturb_folder(world: &mut World, id: FolderId, fault: Fault) -> Repair {
    let now = world.now();
    let folder = &mut world.folders[id.0];
    if let Fault::HungDisk = fault {
        folder.set_hung(now, true);
        Repair::HungDisk(id)
    } else if let Fault::NoDescriptors = fault {
        folder.set_out_of_descriptors(true);
        Repair::NoDescriptors(id)
    } else if let Fault::HeldLog = fault {
        folder.set_held(Some(File::Log));
        Repair::HeldLog(id)
    } else {
        folder.set_failing_sync(true);
        Repair::FailedSync(id)
    }
}

/// Each position is one bit of [`Deployment::faults`].
const FAULTS: [Fault; 21] = {
    use Fault::*;
    [
        Outage,
        Outage,
        Reset,
        SlowLink,
        FlippedBit,
        SwallowedFrames,
        FailedLookups,
        StaleLookups,
        Pause,
        Pause,
        Sleep,
        RareSteps,
        Kill,
        PowerCut,
        PowerCutOfAll,
        FullDisk,
        HungDisk,
        NoDescriptors,
        FailedSync,
        SmallLimits,
        HeldLog,
    ]
};
