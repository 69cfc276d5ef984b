//! When a problem is reported, and how often.

use std::time::Duration;

use hamok::{Problem, ProblemKind};

use crate::machine::io::Level;

#[derive(Debug, Default)]
pub(crate) struct Problems {
    suspected: Option<Suspicion>,
    logged: Option<Line>,
}

/// What the latest surveys have found.
#[derive(Debug)]
struct Suspicion {
    kind: ProblemKind,
    since: Duration,
}

/// The last line in the log.
#[derive(Debug)]
struct Line {
    problem: Problem,
    at: Duration,
    /// The time until it is repeated.
    delay: Duration,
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
        let since = match before {
            Some(before) if before.kind == kind => before.since,
            Some(_) | None => now,
        };
        self.suspected = Some(Suspicion { kind, since });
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
        let Some(problem) = problem else {
            self.logged = None;
            return None;
        };

        let mut delay = FIRST_REPETITION;
        if let Some(last) = &self.logged
            && last.problem.kind() == problem.kind()
        {
            let is_repetition = last.problem == problem;
            let pause = if is_repetition { last.delay } else { GRACE };
            if now - last.at < pause {
                return None;
            }
            delay = if is_repetition { MAX_REPETITION.min(last.delay * 2) } else { last.delay };
        }
        self.logged = Some(Line { problem: problem.clone(), at: now, delay });

        let level = if problem.kind() != ProblemKind::Waiting {
            Level::Error
        } else if delay > FIRST_REPETITION {
            Level::Warn
        } else {
            Level::Info
        };
        Some((level, problem))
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
