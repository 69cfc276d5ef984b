//! The application of `--real-servers`: each server writes steadily.

use std::time::Duration;

use hamok::Map;

use super::application::Application;
use crate::history::Tally;
use crate::simulation::{Report, Simulation};

const COUNTERS: Map<u64, u64> = Map::new("counters");
const PAUSE: Duration = Duration::from_millis(50);

/// Executes a run whose plan is [that of a measurement](crate::Plan::of_measurement).
#[must_use]
pub fn measure(simulation: Simulation) -> (Report, Tally) {
    let report = simulation.test(Application::new(async |node| {
        for count in 0.. {
            // The report counts the failures.
            _ = node.retry(COUNTERS.set(node.number() as u64, count)).await;
            node.sleep(PAUSE).await;
        }
    }));
    let tally = report.work.as_ref().expect("it has an application").calls.clone();
    (report, tally)
}
