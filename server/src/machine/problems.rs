//! When a problem is reported, and how often.

use std::time::Duration;

use hamok::{Problem, ProblemKind};

use crate::machine::io::Level;

#[derive(Debug, Default)]
pub(crate) struct Problems {
    /// What the latest surveys have found, and since when.
    suspected: Option<(ProblemKind, Duration)>,
    /// The last line, its time, and the time until it is repeated.
    logged: Option<(Problem, Duration, Duration)>,
}

/// How long a problem must last. Servers that start or elect a leader pass through some.
const GRACE: Duration = Duration::from_secs(2);
const FIRST_REPETITION: Duration = Duration::from_secs(10);
const MAX_REPETITION: Duration = Duration::from_secs(50);

impl Problems {
    /// Returns what a survey has found, once it is certain enough to be reported.
    pub(crate) fn confirm(
        &mut self,
        found: Option<Problem>,
        is_founding: bool,
        now: Duration,
    ) -> Option<Problem> {
        let before = self.suspected.take();
        let kind = found.as_ref()?.kind();
        let since = before.filter(|it| it.0 == kind).map_or(now, |it| it.1);
        self.suspected = Some((kind, since));
        let is_certain = matches!(kind, ProblemKind::SecondGroup | ProblemKind::CopiedData)
            || kind == ProblemKind::Waiting && is_founding;
        found.filter(|_| is_certain || now - since >= GRACE)
    }

    /// Returns a line for the current problem if it is new, and then at increasing intervals.
    pub(crate) fn line(
        &mut self,
        problem: Option<Problem>,
        now: Duration,
    ) -> Option<(Level, Problem)> {
        let before = self.logged.take();
        let problem = problem?;
        let delay = match &before {
            Some((last, at, delay)) if last.kind() == problem.kind() => {
                if now - *at < if *last == problem { *delay } else { GRACE } {
                    self.logged = before;
                    return None;
                }
                if *last == problem { MAX_REPETITION.min(*delay * 2) } else { *delay }
            }
            Some(_) | None => FIRST_REPETITION,
        };
        self.logged = Some((problem.clone(), now, delay));
        let waiting = if delay > FIRST_REPETITION { Level::Warn } else { Level::Info };
        Some((if problem.kind() == ProblemKind::Waiting { waiting } else { Level::Error }, problem))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lasting_problem_is_repeated_at_least_once_a_minute() {
        let mut problems = Problems::default();
        let lines = (0..180).filter(|second| {
            let (found, now) =
                (Problem::new(ProblemKind::MajorityLost, "lost"), Duration::from_secs(*second));
            let confirmed = problems.confirm(Some(found), false, now);
            problems.line(confirmed, now).is_some()
        });
        assert_eq!(lines.collect::<Vec<_>>(), [2, 12, 32, 72, 122, 172]);
    }
}
