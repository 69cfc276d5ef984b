//! Upgrades the machines of an application, one at a time.

use std::time::Duration;

use super::machine::Machine;
use super::stage::Stage;
use crate::setup::{Rng, Stream};

pub(super) struct Rollout {
    /// The last one is next.
    remaining: Vec<Machine>,
    due: Duration,
    /// The longest wait after a machine.
    longest_gap: Duration,
    rng: Rng,
}

impl Rollout {
    /// Plans the upgrade so that both releases run alone and together within `time`.
    pub(super) fn new(stage: &Stage, time: Duration) -> Self {
        let mut rng = stage.world.draws.rng(Stream::Upgrade, 0, 0);
        let mut remaining = stage.all();
        remaining.retain(|machine| stage.description.upgrades(machine.is_server()));
        remaining.sort_by_cached_key(|machine| (machine.is_server(), rng.raw()));

        let due = stage.now() + time * rng.between(10, 35) as u32 / 100;
        let longest_gap = time / 2 / remaining.len().max(1) as u32;
        Self { remaining, due, longest_gap, rng }
    }

    /// Returns the machine whose upgrade is next, or has not ended.
    pub(super) fn next(&self) -> Option<Machine> {
        self.remaining.last().copied()
    }

    pub(super) fn advance(&mut self, stage: &mut Stage) {
        let Some(machine) = self.next().filter(|_| self.due <= stage.now()) else { return };

        if stage.runs_second_release(machine) || stage.is_removed(machine) {
            self.remaining.pop();
            self.due = stage.now() + self.longest_gap * self.rng.between(10, 100) as u32 / 100;
        } else if !stage.machines[&machine].is_upgraded && stage.may_end(machine) {
            stage.slot(machine).is_upgraded = true;
            stage.shut_down(machine);
        }
    }
}

impl Stage {
    fn runs_second_release(&self, machine: Machine) -> bool {
        self.process(machine).is_some()
            && self.running(machine).is_some_and(|running| running.is_upgraded)
    }
}
