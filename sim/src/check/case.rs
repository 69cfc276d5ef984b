//! One seed or one saved run of a test.

use std::backtrace::BacktraceStatus;
use std::fmt;
use std::path::Path;

use super::invocation::Invocation;
use super::selection::{Limits, REPLAY, SEED, SHRINK_STEPS};
use super::watchdog::guard;
use crate::reports::labelled;
use crate::reports::shell_word;
use crate::simulation::{Report, RunVerdict, Simulation};
use crate::world::{Stack, catch_panic, record_stacks, report_abort};

/// What all runs of a test share.
pub(super) struct Harness<'a> {
    pub(super) run: &'a (dyn Fn(Simulation) -> Report + Sync),
    pub(super) invocation: Invocation,
    pub(super) limits: Limits,
    /// Whether the test has set the number of nodes.
    pub(super) fixes_nodes: bool,
}

/// A run that the user can select.
pub(super) struct Case<'a> {
    pub(super) harness: &'a Harness<'a>,
    pub(super) origin: Origin<'a>,
    pub(super) simulation: Simulation,
}

/// How the user selects a run.
#[derive(Clone, Copy)]
pub(super) enum Origin<'a> {
    Seed(u64),
    File(&'a Path),
}

impl Harness<'_> {
    /// Returns the shell command that executes one run.
    pub(super) fn command(&self, origin: Origin<'_>) -> String {
        let test = &self.invocation.command;
        match origin {
            Origin::Seed(seed) => format!("{SEED}={seed} {test}"),
            Origin::File(path) => format!("{REPLAY}={} {test}", shell_word(path.display())),
        }
    }
}

impl Case<'_> {
    pub(super) fn run(&self) -> Report {
        let run = self.harness.run;
        let simulation = self.simulation.clone();
        self.execute(None, || run(simulation))
    }

    /// Executes this run again, or a variant of it. If that gets no verdict, the message contains that of `first`.
    pub(super) fn run_after(&self, first: &Report, simulation: Simulation) -> Report {
        let run = self.harness.run;
        self.execute(Some(first), || run(simulation))
    }

    /// Like `run_after`. With `RUST_BACKTRACE`, it also prints the stack of the panic that fails the run.
    pub(super) fn run_with_stack(&self, first: &Report, simulation: Simulation) -> Report {
        let run = self.harness.run;
        let (report, stacks) = self.execute(Some(first), || record_stacks(|| run(simulation)));

        let text = report.verdict.violation().map_or("", |violation| &violation.text);
        if let Some(Stack { message, frames }) =
            stacks.iter().rfind(|it| text.contains(&it.message))
            && frames.status() == BacktraceStatus::Captured
        {
            // The test harness shows this with the failure, as it does for any other panic.
            eprintln!("\n{message}\nstack backtrace:\n{frames}");
        }
        report
    }

    pub(super) fn command(&self) -> String {
        self.harness.command(self.origin)
    }

    fn execute<T: Send>(&self, first: Option<&Report>, run: impl FnOnce() -> T + Send) -> T {
        let stuck = |cause: &str| self.describe_abort("STUCK", cause, first);
        let abort = self.describe_abort("ABORT", ABORT_CAUSE, first);
        let run = || report_abort(abort, || catch_panic(run));

        // The message about a stack overflow has only the name of the thread.
        let name = format!("{}; reproduce: {}", self.origin, self.command());
        match guard(name, self.harness.limits, &stuck, run) {
            Ok(result) => result,
            // For example in the function that creates the workload, or in a destructor.
            Err(panic) => panic!("{}", self.describe_abort("PANIC", &panic, first)),
        }
    }

    /// Describes a run that has no verdict.
    fn describe_abort(&self, label: &str, cause: &str, first: Option<&Report>) -> String {
        let mut lines = Vec::new();
        if let Some(first) = first {
            lines.push(("first run", outcome(first)));
            let later = format!(
                "A repetition or a smaller run ended as follows. {SHRINK_STEPS}=0 omits the smaller runs."
            );
            lines.push(("", later));
        }
        lines.push((label, cause.to_owned()));

        let test = &self.harness.invocation.test;
        if !test.is_empty() {
            lines.push(("test", test.clone()));
        }
        lines.push(("reproduce", self.command()));
        format!("{} fails\n\n{}", self.origin, labelled(&lines))
    }
}

impl fmt::Display for Origin<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Seed(seed) => write!(f, "seed {seed}"),
            Self::File(path) => write!(f, "the run in {}", path.display()),
        }
    }
}

/// Describes how a run has ended.
pub(super) fn outcome(report: &Report) -> String {
    let end = format!("{}, trace {:016x}", report.ended, report.trace_hash);
    match &report.verdict {
        RunVerdict::Passed => format!("passed: {end}"),
        RunVerdict::Violated(violation) => format!("failed: {end}\n{violation}"),
        RunVerdict::Unknown(reason) => format!("unknown: {end}\n{reason}"),
    }
}

const ABORT_CAUSE: &str =
    "the panics below end the process, as when a destructor panics during a panic";
