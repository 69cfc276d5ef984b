//! The load that the clients of a run generate.

use serde::{Deserialize, Serialize};

use super::knobs::Knobs;
use super::random::Rng;

/// The load that clients generate. Shares are in parts per million, times in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Load {
    /// The minimum and maximum pause of a client between two operations.
    pub think: (u64, u64),
    /// The time after which a client retries a request.
    pub timeout: u64,
    /// The number of attempts after which a client gives up.
    pub attempts: u64,
    /// The number of keys.
    pub keys: u64,
    /// Linearizable reads among all operations.
    pub reads: u32,
    /// Operations on several keys among those on maps.
    pub bulk: u32,
    /// Operations on queues.
    pub queues: u32,
    /// Operations on records.
    pub records: u32,
    /// Operations on remote maps. The rest is on maps.
    pub remote_maps: u32,
    /// Whether a task beside each node subscribes to events and publishes them.
    pub emitters: bool,
    /// Operations sent without a session.
    pub sessionless: u32,
    /// Operations that exceed the size limit of an entry.
    pub oversized: u32,
    /// Operations whose sequence number is beyond the window of the session.
    pub outside_window: u32,
    /// Operations with a long value.
    pub long_values: u32,
    /// The maximum length of a long value, in bytes.
    pub longest_value: u64,
    /// Seconds that begin a period without writes.
    pub quiet: u32,
    /// Seconds that begin a burst: all clients write without a pause.
    pub burst: u32,
    /// Writes of the value that their key probably has, and bulk operations that name a key twice.
    #[serde(default)]
    pub repeats: u32,
}

impl Load {
    pub(crate) fn new() -> Self {
        Self {
            think: (50_000, 1_850_000),
            timeout: 2_000_000,
            attempts: 6,
            keys: 8,
            reads: 300_000,
            bulk: 100_000,
            queues: 250_000,
            records: 200_000,
            remote_maps: 200_000,
            emitters: true,
            sessionless: 100_000,
            oversized: 1_000,
            outside_window: 2_000,
            long_values: 30_000,
            longest_value: LONGEST_VALUE,
            quiet: 20_000,
            burst: 20_000,
            repeats: REPEATS,
        }
    }

    pub(super) fn drawn(knobs: &Knobs, rng: &mut Rng) -> Self {
        let think = rng.magnitude(30_000, 400_000);
        let made = Self {
            think: (think, think * rng.magnitude(2, 8)),
            timeout: knobs.election_timeout * 100_000 * rng.between(1, 4),
            attempts: rng.between(1, 8),
            keys: rng.between(4, 16),
            reads: *rng.pick(&[50_000, 300_000, 600_000]),
            bulk: *rng.pick(&[0, 50_000, 150_000]),
            queues: *rng.pick(&[0, 100_000, 200_000, 400_000]),
            records: *rng.pick(&[0, 100_000, 200_000, 300_000]),
            remote_maps: *rng.pick(&[0, 100_000, 200_000, 300_000]),
            emitters: rng.chance(500_000),
            sessionless: *rng.pick(&[0, 50_000, 500_000]),
            oversized: *rng.pick(&[0, 2_000, 20_000]),
            outside_window: *rng.pick(&[0, 0, 10_000]),
            long_values: *rng.pick(&[0, 30_000, 500_000]),
            quiet: *rng.pick(&[0, 20_000, 60_000]),
            burst: *rng.pick(&[0, 20_000, 60_000]),
            longest_value: LONGEST_VALUE,
            repeats: REPEATS,
        };
        made.with_long_values(rng)
    }

    /// Makes long values frequent and very long in a fifth of the runs: their snapshots have many
    /// parts.
    fn with_long_values(self, rng: &mut Rng) -> Self {
        if rng.chance(800_000) {
            return self;
        }
        Self { long_values: 600_000, longest_value: 12_000, ..self }
    }
}

/// The default maximum length of a long value.
const LONGEST_VALUE: u64 = 400;
/// The other values are unique, so that the checkers can find their writers.
const REPEATS: u32 = 150_000;
