//! The date of a machine, as [`AppNode::system_time`](hamok_app::AppNode::system_time) returns it.

use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::machine::Machine;
use crate::deployments::world::World;
use crate::setup::{Rng, Stream};
use crate::story::note_of_task;

/// It survives the processes of its machine.
pub(super) struct Date {
    /// The time of the world, in nanoseconds.
    time: Arc<AtomicU64>,
    /// Its error without a fault.
    skew: Jump,
    /// Each lasts until a time of the world.
    jumps: Mutex<Vec<(Jump, Duration)>>,
    is_read: AtomicBool,
}

#[derive(Clone, Copy)]
pub(super) enum Jump {
    Forward(Duration),
    Back(Duration),
}

impl Date {
    pub(super) fn of(world: &World, machine: Machine) -> Self {
        let largest = world.draws.rng(Stream::Drift, u64::MAX, 1).magnitude(1_000, MAX_SKEW_MICROS);
        let mut rng = world.draws.rng(Stream::Drift, machine.key(), 1);
        let size = Duration::from_micros(rng.between(0, largest));
        Self {
            time: Arc::clone(&world.time),
            skew: Jump::in_any_direction(size, &mut rng),
            jumps: Mutex::default(),
            is_read: AtomicBool::new(false),
        }
    }

    /// Returns the time since 1970.
    pub(super) fn read(&self) -> Duration {
        self.is_read.store(true, Relaxed);
        let now = Duration::from_micros(self.time.load(Relaxed) / 1_000);
        let truth = START + now;

        let mut date = self.skew.apply(truth);
        for (jump, _) in self.jumps().iter().filter(|(_, until)| now < *until) {
            date = jump.apply(date);
        }

        note_of_task(|| {
            let side = if date < truth { "behind" } else { "ahead" };
            let (seconds, error) = (date.as_secs_f64(), date.abs_diff(truth));
            format!("reads the date → {seconds:.3} s, which is {error:.1?} {side}")
        });
        date
    }

    pub(super) fn is_read(&self) -> bool {
        self.is_read.load(Relaxed)
    }

    pub(super) fn add_jump(&self, jump: Jump, until: Duration) {
        self.jumps().push((jump, until));
    }

    pub(super) fn correct(&self) {
        self.jumps().clear();
    }

    fn jumps(&self) -> MutexGuard<'_, Vec<(Jump, Duration)>> {
        self.jumps.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Jump {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        let size = Duration::from_millis(rng.magnitude(500, MAX_JUMP_MILLIS));
        Self::in_any_direction(size, rng)
    }

    fn in_any_direction(size: Duration, rng: &mut Rng) -> Self {
        *rng.pick(&[Self::Forward(size), Self::Back(size)])
    }

    fn apply(self, date: Duration) -> Duration {
        match self {
            Self::Forward(size) => date.saturating_add(size).min(LAST_DATE),
            Self::Back(size) => date.saturating_sub(size),
        }
    }
}

impl fmt::Display for Jump {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Forward(size) => write!(f, "forward by {size:.1?}"),
            Self::Back(size) => write!(f, "back by {size:.1?}"),
        }
    }
}

/// Half a minute before the year 2030 in UTC, so that each run contains the end of a day and of a year.
const START: Duration = Duration::from_secs(1_893_456_000 - 30);
/// The year 9999, which all systems can represent.
const LAST_DATE: Duration = Duration::from_secs(253_402_300_799);
const MAX_SKEW_MICROS: u64 = 1_000_000;
const MAX_JUMP_MILLIS: u64 = 2 * 3_600_000;
