//! Judges a group at rest: the fault lasts, and the users make no further calls. So all that remains is waiting.

use std::rc::Rc;
use std::time::Duration;

use hamok::operating::Problem;

use super::group::{Cost, Group, Process};
use super::rules::{CHEAP, EXPLAINED};
use super::scene::{Conduct, Scene};
use super::tasks::{CONCURRENCY, SERVED};
use super::unruly;

/// What a group has shown in the [`PERIOD`].
#[derive(Clone, Debug, Default)]
pub(super) struct Rest {
    pub(super) cost: Cost,
    /// The results of a backlog that were still stored before the period could begin.
    pub(super) late_results: u64,
    /// The jobs whose function has run, and whose result is not stored.
    pub(super) waiting_results: u64,
    /// The calls of the unruly user that have waited for the whole period.
    pub(super) waiting_calls: u64,
    /// The problem in the status of the unruly user's process.
    pub(super) problem: Option<Problem>,
}

impl Rest {
    pub(super) fn observe(group: &mut Group, scene: &Rc<Scene>, unruly: Process) -> Self {
        let late_results = await_end_of_progress(group);
        if scene.plan.conduct.never_reads() {
            group.spawn(unruly, |node| unruly::await_result(node, Rc::clone(scene)));
            group.run_for(Duration::from_secs(3));
        }

        let cost = group.measure(PERIOD);
        Self {
            cost,
            late_results,
            waiting_results: claimed_jobs(group),
            waiting_calls: scene.waiting_calls.get(),
            problem: group.node(unruly).status().problem,
        }
    }

    pub(super) fn judge(&self, scene: &Scene) {
        self.judge_explanation(scene);
        self.judge_cost(scene);
    }

    fn judge_explanation(&self, scene: &Scene) {
        let calls = self.waiting_calls;
        let problem = self.problem.as_ref().map(Problem::to_string);
        let is_explained = match scene.plan.conduct {
            Conduct::NeverReadsRequests | Conduct::NeverReadsAsks => {
                calls == 0 || problem.as_ref().is_some_and(|text| text.contains("room"))
            }
            // An ordinary wait is no problem.
            Conduct::AwaitsAsks | Conduct::AwaitsLocks | Conduct::AwaitsJobs => problem.is_none(),
            Conduct::IsRefused => calls == 0 && problem.is_some(),
            Conduct::FloodsRequests
            | Conduct::FloodsPops
            | Conduct::Fails
            | Conduct::Hangs
            | Conduct::AwaitsRequests => calls == 0,
        };
        let text = format!("{calls} calls wait, and the problem is {problem:?}");
        scene.require(is_explained, EXPLAINED, text);
    }

    fn judge_cost(&self, scene: &Scene) {
        let Self { cost, waiting_results: results, waiting_calls: calls, late_results, .. } = *self;
        let unstored = results + late_results;
        let text = format!("{unstored} functions have run without a stored result");
        scene.require(unstored <= MAX_WAITING_RESULTS, CHEAP, text);

        let shares_polls = matches!(scene.plan.conduct, Conduct::AwaitsAsks | Conduct::AwaitsLocks);
        let polls = if shares_polls { SHARED_POLLS } else { 0 };
        let is_cheap = cost.work <= IDLE.work + polls + results * KEPT_JOB.work
            && cost.log_bytes <= IDLE.log_bytes + results * KEPT_JOB.log_bytes;
        let text = format!("{calls} calls and {results} results wait {PERIOD:?} for {cost:?}");
        scene.require(is_cheap, CHEAP, text);
    }
}

/// Lets a backlog of results shrink, since storing them is work, and not waiting. Returns by how much it has shrunk.
fn await_end_of_progress(group: &mut Group) -> u64 {
    let first = claimed_jobs(group);
    loop {
        let before = claimed_jobs(group);
        group.run_for(Duration::from_secs(2));
        if claimed_jobs(group) >= before {
            return first - before;
        }
    }
}

fn claimed_jobs(group: &Group) -> u64 {
    group.node(Process::HOST).read(|view| view.jobs(SERVED.jobs()).counts().claimed as u64)
}

const PERIOD: Duration = Duration::from_secs(20);

/// A worker learns that there is no room from its first refused result. By then, it may have claimed its next jobs.
const MAX_WAITING_RESULTS: u64 = 2 * CONCURRENCY as u64;
/// About twice the cost of a period in which nothing waits.
const IDLE: Cost = Cost { work: 6_000, log_bytes: 4_000 };
/// The tasks of a process that wait for results or locks may share a fixed rate of checks.
const SHARED_POLLS: u64 = 12_000;
/// A worker extends the attempt of each job that it has, whatever the size of its result.
const KEPT_JOB: Cost = Cost { work: 100, log_bytes: 500 };
