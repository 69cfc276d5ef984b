//! The random numbers of a program.

use std::cell::Cell;
use std::time::Duration;

use hamok::Ticks;
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub(super) struct Dice {
    seed: u64,
    rolls: Cell<u64>,
}

impl Dice {
    pub(super) fn new(seed: u64) -> Self {
        Self { seed, rolls: Cell::new(0) }
    }

    pub(super) fn below(&self, end: u64) -> u64 {
        let roll = self.rolls.replace(self.rolls.get() + 1);
        xxh3_64_with_seed(&roll.to_le_bytes(), self.seed) % end
    }

    pub(super) fn one_in(&self, cases: u64) -> bool {
        self.below(cases) == 0
    }

    pub(super) fn pick<T: Clone>(&self, choices: &[T]) -> T {
        choices[self.below(choices.len() as u64) as usize].clone()
    }

    pub(super) fn key(&self) -> u64 {
        self.below(6)
    }

    /// Returns keys, which may repeat.
    pub(super) fn keys(&self) -> Vec<u64> {
        let count = if self.one_in(30) { 300 } else { self.below(5) };
        (0..count).map(|_| self.below(count + 3)).collect()
    }

    /// Returns a value. Most are equal to earlier ones, and a few are too large for any group.
    pub(super) fn value(&self) -> String {
        let length = match self.below(400) {
            0 => self.pick(&[100_000, 300_000, 1_100_000]),
            1..10 => self.below(20_000),
            _ => self.below(3),
        };
        "x".repeat(length as usize)
    }

    pub(super) fn entries(&self) -> Vec<(u64, String)> {
        self.keys().into_iter().map(|key| (key, "x".repeat(self.below(3) as usize))).collect()
    }

    pub(super) fn count(&self) -> u64 {
        self.pick(&[0, 1, 1, 2, 10, u64::MAX])
    }

    pub(super) fn time(&self) -> Duration {
        Duration::from_millis(self.pick(&[0, 1, 10, 100, 500, 3_000]))
    }

    pub(super) fn ticks(&self) -> Ticks {
        Ticks::new(self.pick(&[0, 1, 5, 20, 20, 100, 2_000, u64::MAX]))
    }
}
