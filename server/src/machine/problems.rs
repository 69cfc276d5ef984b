//! When a problem is reported, and how often.

use std::time::Duration;

use hamok::operating::{Problem, ProblemKind};

use crate::machine::io::{Level, Output};

#[derive(Debug, Default)]
pub(crate) struct Problems {
    suspected: Option<Suspicion>,
    logged: Option<Line>,
}

/// How far a server has come in finding its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// It has neither a group nor a node to contact.
    Founding,
    InContact,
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
        stage: Stage,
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
            || kind == ProblemKind::Waiting && stage == Stage::Founding;
        if is_certain || now - since >= GRACE { found } else { None }
    }

    /// Returns a line for the current problem if it is new, and then at increasing intervals.
    pub(crate) fn line(&mut self, problem: Option<Problem>, now: Duration) -> Option<Output> {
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

        let level = if matches!(
            problem.kind(),
            ProblemKind::StoreFailing | ProblemKind::SlowSteps | ProblemKind::UndecodableJobs
        ) {
            Level::Warn
        } else if problem.kind() != ProblemKind::Waiting {
            Level::Error
        } else if delay > FIRST_REPETITION {
            Level::Warn
        } else {
            Level::Info
        };
        Some(Output::Problem(level, problem))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::ms;

    #[test]
    fn a_lasting_problem_is_repeated_at_least_once_a_minute() {
        let mut problems = Problems::default();
        let mut lines = Vec::new();
        for second in 0..180 {
            let now = Duration::from_secs(second);
            let found = Problem::new(ProblemKind::MajorityLost, "lost");
            let confirmed = problems.confirm(Some(found), Stage::InContact, now);
            if problems.line(confirmed, now).is_some() {
                lines.push(second);
            }
        }
        assert_eq!(lines, [2, 12, 32, 72, 122, 172]);
    }

    #[test]
    fn an_uncertain_problem_must_last_for_two_seconds() {
        use ProblemKind::{CopiedData, SecondGroup, Waiting, WrongGroup};

        let mut problems = Problems::default();
        for (now, kind, stage, expected) in [
            (0, SecondGroup, Stage::InContact, true),
            (0, CopiedData, Stage::InContact, true),
            (0, Waiting, Stage::Founding, true),
            (1_000, WrongGroup, Stage::Founding, false),
            (2_999, WrongGroup, Stage::Founding, false),
            (3_000, WrongGroup, Stage::Founding, true),
            (3_000, Waiting, Stage::InContact, false),
        ] {
            let confirmed = problems.confirm(Some(Problem::new(kind, "")), stage, ms(now));
            assert_eq!(confirmed.is_some(), expected, "{kind:?} at {now}");
        }
    }

    #[test]
    fn waiting_becomes_a_warning_when_it_is_repeated() {
        use ProblemKind::{Waiting, WrongGroup};

        let mut problems = Problems::default();
        for (now, kind, text, expected) in [
            (1_000, Waiting, "a", Some(Level::Info)),
            (2_999, Waiting, "b", None),
            (3_000, Waiting, "b", Some(Level::Info)),
            (12_999, Waiting, "b", None),
            (13_000, Waiting, "b", Some(Level::Warn)),
            (13_000, WrongGroup, "b", Some(Level::Error)),
        ] {
            let line = problems.line(Some(Problem::new(kind, text)), ms(now));
            let level = if let Some(Output::Problem(level, _)) = line { Some(level) } else { None };
            assert_eq!(level, expected, "{now}");
        }
    }
}
