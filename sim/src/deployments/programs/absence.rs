//! Lets a machine miss changes that no server can repeat, so that its streams report a gap.
//!
//! In a real group, heavy load does that to a machine that is away for a moment. A run has too few writes for it. So
//! the other servers take a snapshot and restart, after which they have neither the log nor the history before it.

use std::time::Duration;

use super::machine::Machine;
use super::stage::Stage;
use super::starts::RESTART_DELAY;

pub(super) struct Absence {
    machine: Machine,
    begun: Duration,
    phase: Phase,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Writing,
    TakingSnapshots,
    Over,
}

impl Absence {
    /// For how long the machine is cut off.
    pub(super) const TIME: Duration = Duration::from_secs(7);

    pub(super) fn begin(stage: &mut Stage, machine: Machine) -> Self {
        stage.partition(&[machine], Some(Self::TIME));
        Self { machine, begun: stage.now(), phase: Phase::Writing }
    }

    pub(super) fn is_over(&self) -> bool {
        self.phase == Phase::Over
    }

    pub(super) fn advance(&mut self, stage: &mut Stage) {
        let passed = stage.now() - self.begun;
        if self.phase == Phase::Writing && passed >= SNAPSHOTS_AFTER {
            self.phase = Phase::TakingSnapshots;
            for server in self.others(stage) {
                if let Some(process) = stage.process(server) {
                    process.spawn("operator", async |node| {
                        _ = node.call(hamok::operating::take_snapshot()).await
                    });
                }
            }
        }

        if self.phase == Phase::TakingSnapshots && passed >= CRASHES_AFTER {
            self.phase = Phase::Over;
            for server in self.others(stage) {
                stage.crash(server, Some(RESTART_DELAY));
            }
        }
    }

    fn others(&self, stage: &Stage) -> Vec<Machine> {
        let mut others = stage.servers();
        others.retain(|server| *server != self.machine && stage.has_disk(*server));
        others
    }
}

/// The others have elected a leader by then, and have made a few writes.
const SNAPSHOTS_AFTER: Duration = Duration::from_secs(5);
const CRASHES_AFTER: Duration = Duration::from_secs(6);
