//! Applications that expect what their text says, under all faults.
//!
//! | file | content |
//! |---|---|
//! | `carts.rs` | updates among other calls on the same keys, and claims that change nothing |
//! | `signals.rs` | subscriptions and owned entries of processes that pause and restart |
//! | `rooms.rs` | events beside a subscriber that does not respond, and streams after a restart |

mod carts;
mod rooms;
mod signals;

use crate::deployments::world::World;
use crate::observation::Invariant;
use crate::setup::{Rng, SimTime};
use crate::simulation::Simulation;

pub(crate) const RULES_OF_PROMISES: [Invariant; 2] = [ORDERED, INFORMED];

const ORDERED: Invariant =
    Invariant::new("UO", "updates and other calls take effect in the order in which they are made");
const INFORMED: Invariant =
    Invariant::new("EP", "a process gets the events that it has asked for, and no others");

const TIME: SimTime = SimTime::from_secs(15);

/// Draws one of the applications, and judges its run. It has its own group.
pub(crate) fn run_promise(world: &mut World, rng: &mut Rng) {
    let (name, rule, application) = match rng.between(0, 4) {
        0 | 1 => ("carts", ORDERED, carts::application()),
        2 | 3 => ("signals", INFORMED, signals::application()),
        _ => ("rooms", INFORMED, rooms::application(rng)),
    };
    let seed = rng.raw();
    let report = Simulation::new(seed).time(TIME).test(application);

    world.judge(report.verdict.violation().map_or(Ok(()), |violation| {
        Err(rule.violated(None, format!("in {name} with the seed {seed}: {violation}")))
    }));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deployments::expectation::first_failure;

    #[test]
    fn carts_have_the_order_of_their_calls() {
        crate::check_with(0..12, |run| run.time(TIME), carts::application);
    }

    #[test]
    fn signals_reach_the_processes_that_have_subscribed() {
        crate::check_with(0..20, |run| run.time(TIME), signals::application);
    }

    #[test]
    fn rooms_are_not_delayed_or_repeated_by_a_restart() {
        let failure = first_failure("rooms", |mut rng| {
            let report = Simulation::new(rng.raw()).test(rooms::application(&mut rng));
            report.verdict.violation().map_or(Ok(()), |it| Err(it.to_string().into()))
        });
        assert_eq!(failure, None);
    }
}
