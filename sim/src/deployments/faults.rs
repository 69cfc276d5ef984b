//! What can go wrong in a world. Faults that last end by themselves.

use std::time::Duration;

use super::network::Outage;
use super::pid::Pid;
use super::world::World;

/// Which packets of a host an outage affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    /// Those from and to it.
    Host,
    Incoming,
    Outgoing,
    /// Those between it and the host of this process.
    From(Pid),
    /// Those between any hosts.
    All,
    /// The same, and a firewall replies with resets.
    AllRejected,
}

impl World {
    pub fn kill(&mut self, pid: Pid) {
        self.note_of(pid, "is killed");
        self.end(pid, true);
    }

    /// Ends a process, and what its disk has not synced. Its host is silent for this time.
    pub fn cut_power(&mut self, pid: Pid, time: Duration) {
        self.note_of(pid, "loses power");
        self.end(pid, false);
        if let Some(folder) = self.processes[pid.0].folder {
            self.folders[folder.0].power_cut();
        }
        self.cut(pid, Cut::Host, time);
    }

    /// Stops a process. Its system keeps accepting connections and bytes.
    pub fn pause(&mut self, pid: Pid, time: Duration) {
        self.note_of(pid, format_args!("pauses for {time:.2?}"));
        let (now, process) = (self.now(), &mut self.processes[pid.0]);
        process.paused_until = process.paused_until.max(now + time);
    }

    /// Stops the machine of a process, and its clock.
    pub fn sleep(&mut self, pid: Pid, time: Duration) {
        if self.processes[pid.0].paused_until <= self.now() && self.processes[pid.0].sleep.is_none()
        {
            self.note_of(pid, "sleeps, and its clock stops");
            self.processes[pid.0].sleep = Some(time);
        }
        self.pause(pid, time);
        self.cut(pid, Cut::Host, time);
    }

    pub fn cut(&mut self, pid: Pid, cut: Cut, time: Duration) {
        self.note_of(pid, format_args!("loses packets for {time:.2?}: {cut:?}"));
        let host = Some(self.processes[pid.0].host);
        let (one, other) = match cut {
            Cut::Host | Cut::Outgoing => (host, None),
            Cut::Incoming => (None, host),
            Cut::From(other) => (host, Some(self.processes[other.0].host)),
            Cut::All | Cut::AllRejected => (None, None),
        };
        let (now, rejects) = (self.now(), cut == Cut::AllRejected);
        let outage = Outage { from: one, to: other, rejects, until: now + time };
        self.network.outages.retain(|it| now < it.until);
        self.network.outages.push(outage);
        if matches!(cut, Cut::Host | Cut::From(_)) {
            self.network.outages.push(Outage { from: other, to: one, ..outage });
        }
    }

    /// Resets about half of the connections of a process.
    pub fn reset(&mut self, pid: Pid) {
        self.note_of(pid, "has connections that are reset");
        for end in self.processes[pid.0].sockets.values() {
            if self.rng.chance(500_000) {
                self.network.reset(*end);
            }
        }
    }
}
