//! Random programs that use the core in one thread, without futures. Each has a model of what the manual promises.
//!
//! | file | content |
//! |---|---|
//! | `stage.rs` | a [`Cluster`](hamok::Cluster) whose nodes restart, join and leave between the calls |
//! | `events.rs`, `queues.rs` | the events of the five collections |
//! | `views.rs`, `copies.rs` | local reads; exports |
//! | `values.rs`, `records.rs` | values with each form of serde, also from other languages; the structs of records |
//! | `services.rs` | results that wait for room, and the deadlines of requests |
//! | `stores.rs` | the errors of a plain store, and `give_up` |
//! | `own_loop.rs` | one node with a `Ticker` and a `LogFile`, on a disk that loses power |

mod copies;
mod events;
mod own_loop;
mod queues;
mod records;
mod services;
mod stage;
mod stores;
mod values;
mod views;

use super::expectation::Checked;
use super::world::World;
use crate::observation::Invariant;
use crate::setup::Rng;

pub(super) const EMBEDDED: Invariant = Invariant::new(
    "EP",
    "a program on the core gets exactly the results, events and errors that the manual promises",
);

type Program = fn(Rng) -> Checked;

const PROGRAMS: [(&str, Program); 10] = [
    ("events", events::run),
    ("queues", queues::run),
    ("views", views::run),
    ("copies", copies::run),
    ("values", values::run),
    ("records", records::run),
    ("results", services::run_results),
    ("deadlines", services::run_deadlines),
    ("stores", stores::run),
    ("own loop", own_loop::run),
];

/// Runs about half of the programs.
pub(super) fn run(world: &mut World, rng: &mut Rng) {
    for (name, program) in PROGRAMS {
        let choices = rng.fork();
        if rng.chance(500_000)
            && let Err(error) = program(choices)
        {
            world.judge(Err(EMBEDDED.violated(None, format!("in the program {name:?}, {error}"))));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deployments::expectation::first_failure;

    #[test]
    fn each_program_has_the_results_of_its_model() {
        let failures: String =
            PROGRAMS.iter().filter_map(|(name, program)| first_failure(name, program)).collect();
        assert!(failures.is_empty(), "{failures}");
    }
}
