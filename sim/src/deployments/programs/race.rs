//! Aims at check-then-act: holds a task between its read and its write, while other rounds use the same key.
//!
//! The hold is a pause of the whole process, after the task has made its call and before the node has sent it. To
//! hold only that call would change the order of the node's calls, which a program may rely on.

use std::time::Duration;

use super::rounds::{Acting, Race};
use super::stage::Stage;
use crate::setup::{Fault, Rng};

/// A hold that was drawn, and waits for a task.
pub(super) struct Trap {
    rng: Rng,
    /// Periodic tasks may write far more often than rounds, so most traps ignore them.
    needs_round: bool,
    pub(super) expires: Duration,
}

impl Trap {
    pub(super) fn new(mut rng: Rng, now: Duration) -> Self {
        Self { needs_round: rng.chance(700_000), rng, expires: now + LONGEST_WAIT }
    }

    /// Holds the task that has acted in the last step, if there is one. Returns whether it has.
    pub(super) fn spring(&mut self, stage: &mut Stage) -> bool {
        let is_free = stage.race.until <= stage.now();
        let is_wanted = |it: &mut Acting| is_free && (it.choices.is_some() || !self.needs_round);
        let Some(Acting { machine, choices }) = stage.acting.take_if(is_wanted) else {
            return false;
        };

        let election = if stage.leader() == Some(machine) { 2_500 } else { 0 };
        let time = Duration::from_millis(election + self.rng.between(500, 2_000));
        stage.pause(machine, time, " between a read and a write");
        stage.count(Fault::Pause);
        stage.race = Race { until: stage.now() + time, choices: choices.unwrap_or_default() };
        true
    }
}

const LONGEST_WAIT: Duration = Duration::from_secs(10);
