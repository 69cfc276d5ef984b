//! Lets time pass in a random deployment, while faults occur.

use std::time::Duration;

use super::deployment::{Deployment, Repair};
use super::faults::Cut;
use super::pid::Pid;
use super::world::World;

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
}

const FAULTS: [Fault; 19] = {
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
    ]
};

impl Deployment<'_> {
    /// Runs for about this time. Restarts servers soon after they have ended, if `supervises`.
    pub(super) fn pass(&mut self, time: Duration, supervises: bool) {
        let end = self.world.now() + time;
        while self.world.now() < end {
            let time = self.time(1, 600).min(end - self.world.now());
            self.world.run_for(time);
            self.repair();
            self.supervise(if supervises { 400_000 } else { 0 });
            let (kind, n) = (self.rng.between(0, FAULTS.len() as u64 - 1), self.any());
            if let Some(pid) = self.machines[n].pid
                && self.faults & 1 << kind != 0
                && self.rng.chance(300_000)
            {
                self.inject(FAULTS[kind as usize], n, pid);
            }
        }
    }

    /// Waits until all faults have ended, and starts all servers.
    pub(super) fn heal(&mut self) {
        self.faults = 0;
        self.pass(self.calm_at.saturating_sub(self.world.now()), true);
        self.repair();
        // The error of a disk may not have reached its server yet.
        if self.machines.iter().any(|it| it.has_bad_disk) {
            self.world.run_for(Duration::from_millis(500));
        }
        self.world.note("the faults have ended");
        self.supervise(1_000_000);
    }

    /// Starts the servers while names lead each half only to that half, for longer than founders wait.
    pub(super) fn split_names(&mut self) {
        self.world.note("each half of the servers only finds itself");
        for half in self.machines.chunks(self.machines.len().div_ceil(2)) {
            let targets: Vec<String> = half.iter().map(|it| it.address.clone()).collect();
            targets.iter().for_each(|it| self.world.host(it).resolves_to = Some(targets.clone()));
        }
        self.pass(Duration::from_secs(7), true);
        self.machines.iter().for_each(|it| self.world.host(&it.address).resolves_to = None);
    }

    fn repair(&mut self) {
        let now = self.world.now();
        self.repairs.extract_if(.., |it| it.0 <= now).for_each(|(_, repair)| repair(self.world));
    }

    fn inject(&mut self, fault: Fault, n: usize, pid: Pid) {
        // Guards are only at risk if their holder is silent for a lock timeout.
        let is_silencing = matches!(fault, Fault::Outage | Fault::Pause | Fault::Sleep);
        let holder =
            self.world.checks.holder().filter(|_| is_silencing && self.rng.chance(250_000));
        let least = if holder.is_some() { 6_000 } else { 50 };
        let (pid, time, other) = (holder.map_or(pid, Pid), self.time(least, 9_000), self.any());
        let (other, until) = (self.machines[other].pid.unwrap_or(pid), self.world.now() + time);
        let (world, host) = (&mut *self.world, self.machines[n].address.clone());
        self.calm_at = self.calm_at.max(until);
        match fault {
            Fault::Outage => {
                use Cut::{All, AllRejected, From, Host, Incoming, Outgoing};
                let cuts = [Host, Host, Incoming, Outgoing, From(other), All, AllRejected];
                world.cut(pid, *self.rng.pick(&cuts), time);
            }
            Fault::Reset => world.reset(pid),
            Fault::Pause => world.pause(pid, time),
            Fault::Sleep => world.sleep(pid, time),
            Fault::FailedLookups => world.names().fails_until = until,
            Fault::StaleLookups => world.names().is_stale_until = until,
            Fault::FlippedBit => {
                world.host(&host).damage.flips[self.rng.between(0, 1) as usize] =
                    Some(self.rng.magnitude(16, 50_000) as usize)
            }
            Fault::SwallowedFrames => {
                world.host(&host).damage.swallows = self.rng.magnitude(1, 20_000) as usize
            }
            Fault::SlowLink => {
                world.host(&host).link.bytes_per_second =
                    Some(self.rng.magnitude(20_000, 500_000) as u32);
            }
            Fault::RareSteps => {
                let frame = Duration::from_millis(self.rng.between(100, 500));
                world.processes[pid.0].rare_steps = (frame, until);
            }
            Fault::Kill
            | Fault::PowerCut
            | Fault::PowerCutOfAll
            | Fault::FullDisk
            | Fault::HungDisk
            | Fault::FailedSync
            | Fault::NoDescriptors => {
                return self.inject_on_disk(fault, n, pid, time);
            }
        }
        if !matches!(fault, Fault::Outage | Fault::Reset | Fault::Pause | Fault::Sleep) {
            world.note_of(pid, format_args!("has {fault:?} for {time:.2?}"));
        }
        if matches!(fault, Fault::FlippedBit | Fault::SwallowedFrames | Fault::SlowLink) {
            let repair = move |world: &mut World| {
                let host = world.host(&host);
                (host.damage.flips, host.damage.swallows, host.link.bytes_per_second) =
                    Default::default();
            };
            self.repairs.push((until, Box::new(repair)));
        }
    }

    /// Without a disk, the end of a server loses data, so only the operator causes it.
    fn inject_on_disk(&mut self, fault: Fault, n: usize, pid: Pid, time: Duration) {
        let Some(folder) = self.machines[n].folder else { return };
        let world = &mut *self.world;
        let now = world.now();
        let repair: Repair = if let Fault::FullDisk = fault {
            world.folders[folder.0].set_free_bytes(Some(self.rng.magnitude(1, 5_000) - 1));
            Box::new(move |world| world.folders[folder.0].set_free_bytes(None))
        } else if let Fault::HungDisk = fault {
            world.folders[folder.0].set_hung(now, true);
            Box::new(move |world| world.folders[folder.0].set_hung(world.network.now, false))
        } else if let Fault::NoDescriptors = fault {
            world.folders[folder.0].set_out_of_descriptors(true);
            Box::new(move |world| world.folders[folder.0].set_out_of_descriptors(false))
        } else if let Fault::FailedSync = fault {
            world.folders[folder.0].set_failing_sync(true);
            Box::new(move |world| world.folders[folder.0].set_failing_sync(false))
        } else if let Fault::Kill = fault {
            return world.kill(pid);
        } else {
            let is_hit = |it: &Pid| *it == pid || matches!(fault, Fault::PowerCutOfAll);
            let hit = self.machines.iter().filter_map(|it| it.pid).filter(is_hit);
            return hit.for_each(|it| world.cut_power(it, time / 4));
        };
        world.note_of(pid, format_args!("has {fault:?} for {time:.2?}"));
        self.machines[n].has_bad_disk = true;
        self.repairs.push((now + time, repair));
    }
}
