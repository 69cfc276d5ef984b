//! Aims at check-then-act: holds a task between its read and its write, while other rounds use the same key.
//!
//! The hold is a pause of the whole process, after the task has made its call and before the node has sent it. To
//! hold only that call would change the order of the node's calls, which a program may rely on.

use std::time::Duration;

use hamok::internal::SortedMap;

use super::rounds::{Acting, Race};
use super::stage::Stage;
use crate::setup::{Fault, Rng};

/// The holds that were drawn, and wait for a task.
#[derive(Default)]
pub(super) struct Traps {
    waiting: Vec<Trap>,
    /// How often the tasks of each name have begun a write after a read, outside of rounds.
    acts: SortedMap<String, u64>,
}

/// Whom a trap holds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Prey {
    Round,
    /// One that acts seldom, such as a sweeper. Otherwise the most frequent task would get all holds.
    RareTask,
}

struct Trap {
    prey: Prey,
    rng: Rng,
    expires: Duration,
}

impl Traps {
    pub(super) fn add(&mut self, prey: Prey, rng: Rng, now: Duration) {
        let wait = match prey {
            Prey::Round => Duration::from_secs(10),
            Prey::RareTask => Duration::from_secs(60),
        };
        self.waiting.push(Trap { prey, rng, expires: now + wait });
    }

    /// Perhaps holds the task that has acted in the last step.
    pub(super) fn spring(&mut self, stage: &mut Stage) {
        let Some(acting) = stage.acting.take() else { return };
        let now = stage.now();
        self.waiting.retain(|trap| now < trap.expires);

        let (prey, acts) = if acting.choices.is_some() {
            (Prey::Round, 1)
        } else {
            let acts = self.acts.entry(acting.task.clone()).or_default();
            *acts += 1;
            (Prey::RareTask, *acts)
        };

        if stage.race.until <= now
            && let Some(position) = self.waiting.iter().position(|trap| trap.prey == prey)
            && self.waiting[position].rng.between(1, acts) == 1
        {
            self.waiting.remove(position).hold(stage, acting);
        }
    }
}

impl Trap {
    fn hold(mut self, stage: &mut Stage, Acting { machine, choices, .. }: Acting) {
        let election = if stage.leader() == Some(machine) { 2_500 } else { 0 };
        let time = Duration::from_millis(election + self.rng.between(500, 2_000));
        stage.pause(machine, time, " between a read and a write");
        stage.count(Fault::Pause);
        stage.race = Race { until: stage.now() + time, choices: choices.unwrap_or_default() };
    }
}
