//! Executes a run in its world: that of nodes, or that of whole servers.

use hamok_sim::history::{History, Tally};
use hamok_sim::internal::deployments::{self, ServerProfile, Simulated};
use hamok_sim::searches::{Plan, Schedule, Stopwatch};
use hamok_sim::{Report, Settings};

use super::output::RealTime;

/// The results of a run.
pub(super) struct Execution {
    pub(super) report: Report,
    pub(super) history: History,
    pub(super) tally: Tally,
    /// Only whole servers have one.
    pub(super) log: Option<String>,
    /// The duration in microseconds of real time.
    pub(super) wall: u64,
}

/// What a run collects in addition. It does not change the run.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Options {
    pub(super) records_steps: bool,
    /// Whether the log contains all events.
    pub(super) is_verbose: bool,
}

/// Returns the run of a seed: of whole servers if there is a scenario.
pub(super) fn schedule_of(
    scenario: Option<ServerProfile>,
    settings: &Settings,
    seed: u64,
) -> Schedule {
    match scenario {
        Some(scenario) => Schedule::new(seed, scenario.plan(settings, seed)),
        None if settings.has_real_servers => {
            Schedule::new(seed, Plan::of_measurement(settings, seed))
        }
        None => Schedule::new(seed, Plan::draw(settings, seed)),
    }
}

pub(super) fn execute(schedule: &Schedule, options: Options) -> Execution {
    let time = RealTime::start();
    let mut simulation = schedule.simulation();
    if options.records_steps {
        simulation = simulation.record_steps();
    }

    if schedule.plan.scenario().is_some() {
        let Simulated { report, history, tally, trace } =
            deployments::simulate(simulation, options.is_verbose);
        return Execution { report, history, tally, log: Some(trace), wall: time.micros() };
    }
    if schedule.plan.is_measurement() {
        let (report, tally) = deployments::measure(simulation);
        return Execution {
            report,
            history: History::new(),
            tally,
            log: None,
            wall: time.micros(),
        };
    }
    let (report, clients) = simulation.run_clients();
    Execution {
        report,
        history: clients.history().clone(),
        tally: clients.tally().clone(),
        log: None,
        wall: time.micros(),
    }
}
