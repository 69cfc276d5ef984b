//! Shows the progress of a swarm: as a bar on a terminal, and as lines in a log.

use std::time::Duration;

use hamok_sim::searches::SwarmReport;
use indicatif::{FormattedDuration, ProgressBar, ProgressFinish, ProgressStyle};

use super::output::note;

pub(super) struct Progress {
    /// It is hidden unless standard error is a terminal.
    bar: ProgressBar,
    /// The number of seeds after which the swarm ends.
    seeds: Option<u64>,
    /// The time after which the swarm ends.
    limit: Option<Duration>,
    /// The time since the start at which the log gets its next line.
    next_line: Duration,
}

impl Progress {
    pub(super) fn new(seeds: Option<u64>, limit: Option<Duration>) -> Self {
        let style = ProgressStyle::with_template("{bar:20} {msg}").expect("the template is valid");
        let bar = ProgressBar::new(1).with_style(style).with_finish(ProgressFinish::AndClear);
        Self { bar, seeds, limit, next_line: FIRST_LINE }
    }

    pub(super) fn update(&mut self, report: &SwarmReport, elapsed: Duration) {
        let failed = report.failures.len() + report.nondeterministic.len();
        let total = self.seeds.map_or(String::new(), |seeds| format!(" of {seeds}"));
        let time = FormattedDuration(elapsed);
        let mut text = format!("{}{total} seeds in {time}, {failed} failed", report.seeds);

        if let Some(left) = self.time_left(report.seeds, elapsed) {
            text.push_str(&format!(", {} left", FormattedDuration(left)));
            self.bar.set_length(elapsed.saturating_add(left).as_secs().max(1));
            self.bar.set_position(elapsed.as_secs());
        }

        if !self.bar.is_hidden() {
            self.bar.set_message(text);
        } else if elapsed >= self.next_line {
            note(&format!("progress: {text}"));
            self.next_line = elapsed + elapsed.min(LONGEST_SILENCE);
        }
    }

    /// Prints a text that stays above the bar.
    pub(super) fn note(&self, text: &str) {
        self.bar.suspend(|| note(text));
    }

    fn time_left(&self, done: u64, elapsed: Duration) -> Option<Duration> {
        let by_limit = self.limit.map(|limit| limit.saturating_sub(elapsed));
        let by_seeds = self.seeds.filter(|_| done > 0).and_then(|seeds| {
            let seconds_per_seed = elapsed.as_secs_f64() / done as f64;
            Duration::try_from_secs_f64(seconds_per_seed * seeds.saturating_sub(done) as f64).ok()
        });
        by_limit.into_iter().chain(by_seeds).min()
    }
}

const FIRST_LINE: Duration = Duration::from_secs(4);
const LONGEST_SILENCE: Duration = Duration::from_secs(60);
