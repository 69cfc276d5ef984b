//! Drills of the application layer, whose results and times are known exactly.
//!
//! A server fixes most settings of that layer, does not use the loop of [`Runner`](hamok_app::Runner), and steps so
//! often that a lost wake-up does not show. So each drill has its own node, on a [`Bench`](bench::Bench).
//!
//! | file | content |
//! |---|---|
//! | `bench.rs`, `executor.rs`, `probe.rs`, `client.rs`, `worker.rs` | the node, its tasks, its platform, a client, and a worker that a drill controls |
//! | `turns.rs`, `retries.rs` | when a call reaches the node, when it is repeated, and how it ends |
//! | `guards.rs`, `jobs.rs`, `streams.rs` | locks, workers and streams |
//! | `every_change.rs`, `sources.rs`, `writer.rs` | each kind of stream returns every change, or a gap |
//! | `ending.rs` | shutdowns, dropped handles and stuck applications |
//! | `running.rs` | timers, readiness, the runner and its platform |

mod bench;
mod client;
mod ending;
mod every_change;
mod executor;
mod guards;
mod jobs;
mod probe;
mod retries;
mod running;
mod sources;
mod streams;
mod turns;
mod worker;
mod writer;

use self::bench::Drill;
use super::world::World;
use crate::observation::Invariant;
use crate::setup::Stream;
use crate::world::catch_panic;

pub(super) const EXACT: Invariant =
    Invariant::new("AL", "the application layer returns the documented results, on time");

const DRILLS: [&[Drill]; 8] = [
    turns::DRILLS,
    retries::DRILLS,
    guards::DRILLS,
    jobs::DRILLS,
    streams::DRILLS,
    ending::DRILLS,
    running::DRILLS,
    sources::DRILLS,
];
/// The share of the drills that a run has, in parts per million.
const SHARE: u32 = 400_000;

/// Runs some of the drills. They take none of the world's time.
pub(super) fn run(world: &mut World) {
    for (file, drills) in (0..).zip(DRILLS) {
        for (number, drill) in (0..).zip(drills) {
            if !world.draws.chance(SHARE, Stream::ApplicationDrill, file, number) {
                continue;
            }

            let mut rng = world.draws.rng(Stream::ApplicationDrill, file, number);
            let result = catch_panic(|| drill(&mut rng));
            world.judge(result.map_err(|text| EXACT.violated(None, text)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::Draws;

    #[test]
    fn all_drills_pass() {
        for drill in DRILLS.concat() {
            for seed in 0..20 {
                drill(&mut Draws::new(seed, &[]).rng(Stream::ApplicationDrill, 0, 0));
            }
        }
    }
}
