//! Explorations of everything that can happen within small bounds.

use std::cell::Cell;

use hamok_sim::reports::ExplorationResult;
use hamok_sim::searches::{Exploration, ExplorationVerdict, Stopwatch};
use indicatif::{ProgressBar, ProgressStyle};

use super::arguments::ExploreArguments;
use super::output::{Error, Exit, RealTime, print, style};
use super::power;
use super::values::micros;

pub(super) fn explore(arguments: &ExploreArguments) -> Result<Exit, Error> {
    let exploration = Exploration { bounds: arguments.bounds(), max_states: arguments.states };
    if !arguments.planted.is_empty() {
        return power::explore(&arguments.planted, &exploration, arguments.limit);
    }
    let (time, bar) = (RealTime::start(), progress_bar());
    let limit = arguments.limit.map_or(u64::MAX, micros);
    let calls = Cell::new(0_u64);
    let report = exploration.run(&|states| {
        calls.set(calls.get() + 1);
        if !calls.get().is_multiple_of(INTERVAL) {
            return true;
        }
        bar.set_position(states);
        time.micros() < limit
    });
    bar.finish_and_clear();
    let result =
        ExplorationResult { exploration: &exploration, report: &report, wall: time.micros() };
    print(&result.render(style(arguments.format, false)))?;
    Ok(match report.verdict {
        ExplorationVerdict::Complete => Exit::Pass,
        ExplorationVerdict::Incomplete => Exit::Unknown,
        ExplorationVerdict::Violated { .. } => Exit::Violation,
    })
}

fn progress_bar() -> ProgressBar {
    let style = ProgressStyle::with_template("{pos} states, {per_sec}, {elapsed}");
    ProgressBar::new_spinner().with_style(style.expect("the template is valid"))
}

/// The time is compared, and the progress updated, after this number of states.
const INTERVAL: u64 = 1_000;
