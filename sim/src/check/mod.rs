//! Runs a workload as a test, with many seeds.
//!
//! `selection.rs` chooses the runs, and `case.rs` is one of them. `failure.rs` explains a failure, with the command
//! from `invocation.rs`. `repetition.rs` detects a run that depends on more than its seed, `watchdog.rs` one that is
//! stuck, and `summary.rs` a test that passes without useful work.

mod case;
mod failure;
mod invocation;
mod output;
mod repetition;
mod selection;
mod summary;
mod watchdog;

use std::ops::Range;
use std::sync::Mutex;

use rayon::iter::{IntoParallelIterator, ParallelIterator};

use self::case::{Case, Harness, Origin};
use self::failure::explain;
use self::invocation::Invocation;
use self::output::print;
use self::repetition::{explain_difference, is_same_run};
use self::selection::{Limits, Selection};
use self::summary::Summary;
use crate::simulation::{Report, Simulation, Test};

/// Runs an [`Application`](crate::Application), an `adapters::Adapter` or a workload once for each seed, and panics if a run fails.
///
/// `workload` creates a new one for each run. A run fails if the workload panics, if it calls
/// [`Context::fail`](crate::workloads::Context::fail), or if an invariant of hamok is violated. The panic then
/// contains the first failing seed, and the files about a smaller run with the same failure. The seed is
/// also printed before the search for that run.
///
/// After a pass, it prints a short summary to standard error, which `cargo test` does not hide. The summary warns of
/// calls, jobs and tasks that have always failed. It can read the error of a task that returns a `Result<(), E>` if
/// `E` is a `Failure`, a boxed error, an `io::Error` or a text.
///
/// The summary has a warning in each of these cases:
///
/// - Calls, jobs, requests or tasks have mostly failed, such as those of a client without the right.
/// - A call has never had its effect, such as a transaction whose condition never holds.
/// - A task has given up each of its waits for a call, a request or a lock.
/// - A wait has lasted until the end, as in a deadlock. An idle worker, a stream and a standby for a lock cause no
///   warning. Neither does a deadlock with a task that also sleeps, or that awaits another task.
///
/// A run must only depend on its seed. So a failing seed, the first seed and every 16th after it run twice, and the
/// test fails if the two runs differ.
///
/// If one poll or callback computes or blocks for 20 seconds of real time, `check` prints the seed and the cause.
/// It then exits the process, because a thread cannot be stopped. Outside Linux, it waits four times as long.
///
/// ```
/// use hamok::embedding::{Outcome, Reply};
/// use hamok::{Map, NodeId};
/// use hamok_sim::workloads::{Context, Workload};
///
/// const SCORES: Map<String, u64> = Map::new("scores");
///
/// /// Writes 1, 2, 3, … and expects that each write returns a lower number.
/// #[derive(Default)]
/// struct Counting(u64);
///
/// impl Workload for Counting {
///     fn on_start(&mut self, context: &mut Context<'_>) {
///         context.timer(1, 0, 5_000_000);
///     }
///
///     fn on_timer(&mut self, context: &mut Context<'_>, client: u64, _: u64) {
///         self.0 += 1;
///         let (request, _ticket) = SCORES.set("alice", self.0).into_parts().expect("it encodes");
///         context.request(client, self.0, NodeId::new(1), request);
///         context.timer(client, 0, 1_000_000);
///     }
///
///     fn on_reply(&mut self, _: &mut Context<'_>, _: u64, _: u64, reply: Reply) {
///         assert!(!matches!(reply.outcome(), Outcome::Refused { .. }), "{reply}");
///     }
/// }
///
/// hamok_sim::check(0..4, Counting::default);
/// ```
///
/// # Environment
///
/// | variable | effect |
/// |---|---|
/// | `HAMOK_SIM_SEED=17` | runs only this seed |
/// | `HAMOK_SIM_SEEDS=1000..2000` | runs these seeds |
/// | `HAMOK_SIM_REPLAY=FILE` | runs a saved schedule, with the same report and files |
/// | `HAMOK_SIM_SHRINK_STEPS=5000000` | the budget of the search for a smaller run; with `HAMOK_SIM_REPLAY`, continues it |
/// | `HAMOK_SIM_STUCK_SECONDS=60` | the real time that one poll may take; 0 means no limit |
/// | `RUST_BACKTRACE=1` | prints the stack of the panic that has failed the smaller run |
///
/// # Panics
/// If a run fails.
#[track_caller]
pub fn check<W: Test>(seeds: Range<u64>, workload: impl Fn() -> W + Sync) {
    check_with(seeds, |simulation| simulation, workload);
}

/// Like [`check`], but `configure` sets the nodes, the faults and the duration of each run.
///
/// For example, `check_with(0..100, |run| run.nodes(5).fault(Fault::Stop, 0), …)` runs five servers, none of which is
/// shut down. `run.time(…)` sets the time with faults.
///
/// For an [`Application`](crate::Application) or an `Adapter`, each seed draws a round trip of 0.5 to 50 ms. For your own network, use
/// `run.round_trip(time)`, `run.bandwidth(bytes_per_second)`, and `run.fault(Fault::Drop, 50_000)` for 5 % loss. The
/// bandwidth is what each machine can send. All three also apply after the faults have ended.
///
/// ```no_run
/// # use hamok_sim::Profile;
/// # use hamok_sim::workloads::Clients;
/// hamok_sim::check_with(0..100, |run| run.profile(Profile::Storm).nodes(5), Clients::new);
/// ```
///
/// # Panics
/// If a run fails.
#[track_caller]
pub fn check_with<W: Test>(
    seeds: Range<u64>,
    configure: impl Fn(Simulation) -> Simulation + Sync,
    workload: impl Fn() -> W + Sync,
) {
    let run = |simulation: Simulation| simulation.test(workload());
    if let Err(message) = run_selected(seeds, &configure, &run) {
        panic!("{message}");
    }
}

/// Executes the runs that the environment selects. The error is the message of the failed test.
fn run_selected(
    seeds: Range<u64>,
    configure: &(dyn Fn(Simulation) -> Simulation + Sync),
    run: &(dyn Fn(Simulation) -> Report + Sync),
) -> Result<(), String> {
    let harness = &Harness {
        run,
        invocation: Invocation::current(),
        limits: Limits::from_environment()?,
        fixes_nodes: configure(Simulation::new(seeds.start)).fixes_nodes(),
    };
    let case_of = |seed| {
        let simulation = configure(Simulation::new(seed));
        Case { harness, origin: Origin::Seed(seed), simulation }
    };

    match Selection::from_environment(seeds)? {
        Selection::Seed(seed) => {
            let mut summary = Summary::default();
            summary.add(&run_alone(&case_of(seed))?);
            print(&summary.text(&harness.invocation.test));
            Ok(())
        }
        Selection::Seeds(seeds) => {
            let summary = run_seeds(seeds.clone(), &case_of)?;
            print(&summary.text(&harness.invocation.test));
            summary.require_situations(&seeds)
        }
        Selection::Schedule(path, schedule) => {
            let simulation = schedule.simulation();
            run_alone(&Case { harness, origin: Origin::File(&path), simulation })?;
            if schedule.result.is_some_and(|saved| saved.violated.is_some()) {
                print(
                    "The saved run has failed, but this one differs and passes. A change of the code also moves the \
                     faults, so run all seeds to confirm a fix.\n",
                );
            }
            Ok(())
        }
    }
}

fn run_seeds<'a>(
    mut seeds: Range<u64>,
    case_of: &(dyn Fn(u64) -> Case<'a> + Sync),
) -> Result<Summary, String> {
    // The first seed runs before any other one can change a static.
    let first = seeds.next().ok_or("there are no seeds to run")?;
    let mut summary = Summary::default();
    summary.add(&run_alone(&case_of(first))?);
    let summary = Mutex::new(summary);

    let found = seeds.into_par_iter().find_map_first(|seed| {
        let case = case_of(seed);
        let report = case.run();
        summary.lock().expect("no holder panics").add(&report);
        if report.passed() && !(seed - first).is_multiple_of(REPEATED_EVERY) {
            return None;
        }

        let again = case.run_after(&report, case.simulation.clone());
        let is_sound = report.passed() && is_same_run(&report, &again);
        (!is_sound).then(|| Box::new((case, report, again)))
    });

    if let Some(found) = found {
        let (case, report, again) = *found;
        judge(&case, &report, &again)?;
    }
    Ok(summary.into_inner().expect("no holder panics"))
}

/// Runs a case outside of rayon's threads, so that the test captures what it prints.
fn run_alone(case: &Case<'_>) -> Result<Report, String> {
    let report = case.run();
    let again = case.run_after(&report, case.simulation.clone());
    judge(case, &report, &again)?;
    Ok(report)
}

fn judge(case: &Case<'_>, report: &Report, again: &Report) -> Result<(), String> {
    if !is_same_run(report, again) {
        return Err(explain_difference(case, &case.simulation, report, &[("second run", again)]));
    }
    if report.passed() { Ok(()) } else { Err(explain(case, report)) }
}

/// One of so many passing seeds runs twice.
const REPEATED_EVERY: u64 = 16;
