//! The application of `--real-servers`: each server writes steadily.

use std::time::Duration;

use hamok::{Map, Ticks};
use hamok_server::Settings;

use super::application::Application;
use crate::history::Tally;
use crate::setup::{Plan, SimTime};
use crate::simulation::{Report, Simulation};

const COUNTERS: Map<u64, u64> = Map::new("counters");
const PAUSE: Duration = Duration::from_millis(50);

/// Executes a run whose plan is [that of a measurement](crate::Plan::of_measurement).
#[must_use]
pub fn measure(simulation: Simulation) -> (Report, Tally) {
    let mut writers = Application::new(async |node| {
        for count in 0.. {
            // The report counts the failures.
            _ = node.retry(COUNTERS.set(node.number() as u64, count)).await;
            node.sleep(PAUSE).await;
        }
    });
    if let Some(time) = simulation.plan_or(Plan::of_measurement).election_timeout {
        writers = writers.settings(move |settings| set_election_timeout(settings, time));
    }

    let report = simulation.test(writers);
    let tally = report.work.as_ref().expect("it has an application").calls.clone();
    (report, tally)
}

/// Also raises the timeout of locks, if the node would refuse it otherwise.
fn set_election_timeout(settings: &mut Settings, time: SimTime) {
    let ticks = time.micros().div_ceil(settings.tick.as_micros() as u64);
    settings.configure_further(move |config| {
        config.election_timeout = Ticks::new(ticks);
        config.lock_timeout = config.lock_timeout.max(Ticks::new(ticks.saturating_mul(2)));
    });
}
