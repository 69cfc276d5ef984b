//! Repeats saved runs, and compares them with their saved results.

use std::fs;
use std::path::{self, Path};

use hamok_sim::Report;
use hamok_sim::internal::shell_word;
use hamok_sim::searches::Schedule;

use super::arguments::{ReplayArguments, RunOutputArguments, ShrinkArguments, ShrinkingArguments};
use super::execution::{Execution, Options, execute};
use super::output::{Error, Exit, note};
use super::runs::{self, Origin};

pub(super) fn replay(arguments: &ReplayArguments) -> Result<Exit, Error> {
    let saved = SavedRun::read(&arguments.file)?;
    saved.check_paths(&arguments.output)?;
    let execution = saved.repeat(None)?;
    runs::present(&execution, &saved.origin(&execution.report), &arguments.output)
}

/// Runs a failing schedule again, and searches for a smaller run.
pub(super) fn shrink(arguments: &ShrinkArguments) -> Result<Exit, Error> {
    let ShrinkArguments { file, steps, show, output } = arguments;
    let saved = SavedRun::read(file)?;
    let files = RunOutputArguments {
        save: None,
        history: None,
        show: show.clone(),
        shrinking: ShrinkingArguments { shrink_steps: *steps },
        output: output.clone(),
    };
    saved.check_paths(&files)?;

    let execution = saved.repeat(Some(*steps))?;
    if execution.report.verdict.violation().is_none() {
        note("note: the run has no violation, so there is nothing to shrink");
    }

    runs::present(&execution, &saved.origin(&execution.report), &files)
}

struct SavedRun<'a> {
    path: &'a Path,
    schedule: Schedule,
}

impl<'a> SavedRun<'a> {
    /// `--save` may replace the file with the same run. A page or a history would destroy it.
    fn check_paths(&self, arguments: &RunOutputArguments) -> Result<(), Error> {
        let input = self.path.canonicalize().ok().filter(|path| path.is_file());
        for path in [&arguments.history, &arguments.show.html].into_iter().flatten() {
            if input.is_some() && path.canonicalize().ok() == input {
                let text = format!("{} holds the saved run; name another file", path.display());
                return Err(Error::usage(&text));
            }
        }
        runs::check_paths(arguments)
    }

    fn read(path: &'a Path) -> Result<Self, Error> {
        let bytes = fs::read(path).map_err(|error| Error::file(path, &error))?;
        let schedule = Schedule::read(&bytes[..]).map_err(|error| Error::file(path, &error))?;
        Ok(Self { path, schedule })
    }

    /// Executes the run. Fails if it needs the code of an application.
    fn repeat(&self, shrink_steps: Option<u64>) -> Result<Execution, Error> {
        let is_application =
            self.schedule.plan.needs_application() && !self.schedule.plan.is_measurement();
        if is_application || self.schedule.test.is_some() {
            let advice = self.advice(shrink_steps);
            let reason =
                format!("this run needs your application, which hamok-sim lacks\n{advice}");
            return Err(Error::file(self.path, &reason));
        }

        Ok(execute(&self.schedule, Options::default()))
    }

    /// Explains how the test of an application repeats or shrinks the run.
    fn advice(&self, shrink_steps: Option<u64>) -> String {
        // Cargo runs a test in the folder of its package.
        let path = path::absolute(self.path).unwrap_or_else(|_| self.path.to_owned());
        let mut variables = format!("HAMOK_SIM_REPLAY={}", shell_word(path.display()));
        if let Some(steps) = shrink_steps {
            variables.push_str(&format!(" HAMOK_SIM_SHRINK_STEPS={steps}"));
        }

        let test = self.schedule.test.as_deref().filter(|name| !name.is_empty());
        let test = shell_word(test.unwrap_or("NAME_OF_THE_TEST"));
        format!("Run its test in your project:\n    {variables} cargo test {test}")
    }

    fn origin(&self, report: &Report) -> Origin<'a> {
        Origin {
            command: format!("hamok-sim replay {}", shell_word(self.path.display())),
            file: Some(self.path),
            difference: self.difference(report),
        }
    }

    /// Describes how a run differs from the saved one, if it does.
    fn difference(&self, report: &Report) -> Option<String> {
        let found = outcome(violated_by(report));
        let saved = self.schedule.result.as_ref()?;
        let has_same_trace = saved.trace == format!("{:016x}", report.trace_hash);
        if has_same_trace && self.violated() == violated_by(report) {
            return None;
        }

        let expected = outcome(self.violated());
        let mut lines = vec![
            format!(
                "this run has {found}; the saved one had {expected} and the trace {}",
                saved.trace
            ),
            "the code or the file has changed, or the saved run had another workload".to_owned(),
        ];
        if saved.violated.is_some() && report.passed() {
            lines.push("a changed run can miss the bug, so confirm a fix with a swarm".to_owned());
        }
        Some(lines.join("\n"))
    }

    fn violated(&self) -> Option<&str> {
        self.schedule.result.as_ref()?.violated.as_deref()
    }
}

fn violated_by(report: &Report) -> Option<&str> {
    report.verdict.violation().map(|violation| violation.invariant.code)
}

fn outcome(violated: Option<&str>) -> String {
    violated.map_or("no violation".to_owned(), |code| format!("a violation of {code}"))
}
