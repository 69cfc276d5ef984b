//! When a problem is reported, and how often.

use std::time::Duration;

use hamok::{Problem, ProblemKind};
use tokio::time::Instant;

#[derive(Debug, Default)]
pub(crate) struct Problems {
    /// What the latest surveys have found, and since when.
    suspected: Option<(ProblemKind, Instant)>,
    /// The last line, its time, and the time until it is repeated.
    logged: Option<(Problem, Instant, Duration)>,
}

/// How long a problem must last. Servers that start or elect a leader pass through some.
const GRACE: Duration = Duration::from_secs(2);
const FIRST_REPETITION: Duration = Duration::from_secs(10);
const MAX_REPETITION: Duration = Duration::from_secs(50);

impl Problems {
    /// Returns what a survey has found, once it is certain enough to be reported.
    pub(crate) fn confirm(&mut self, found: Option<Problem>, is_founding: bool) -> Option<Problem> {
        let before = self.suspected.take();
        let kind = found.as_ref()?.kind();
        let since = before.filter(|it| it.0 == kind).map_or_else(Instant::now, |it| it.1);
        self.suspected = Some((kind, since));
        let is_certain = matches!(kind, ProblemKind::SecondGroup | ProblemKind::CopiedData)
            || kind == ProblemKind::Waiting && is_founding;
        found.filter(|_| is_certain || since.elapsed() >= GRACE)
    }

    /// Logs the current problem if it is new, and then at increasing intervals.
    pub(crate) fn log(&mut self, problem: Option<Problem>) {
        let before = self.logged.take();
        let Some(problem) = problem else { return };
        let delay = match &before {
            Some((last, at, delay)) if last.kind() == problem.kind() => {
                if at.elapsed() < if *last == problem { *delay } else { GRACE } {
                    self.logged = before;
                    return;
                }
                if *last == problem { MAX_REPETITION.min(*delay * 2) } else { *delay }
            }
            Some(_) | None => FIRST_REPETITION,
        };
        if problem.kind() != ProblemKind::Waiting {
            tracing::error!("{problem}");
        } else if delay > FIRST_REPETITION {
            tracing::warn!("{problem}");
        } else {
            tracing::info!("{problem}");
        }
        self.logged = Some((problem, Instant::now(), delay));
    }
}

/// Whether a problem that a survey has found is over once the node has a leader.
pub(crate) fn ends_with_leader(problem: &Problem) -> bool {
    use ProblemKind::{CopiedData, SameAddress, SecondGroup};
    !matches!(problem.kind(), CopiedData | SameAddress | SecondGroup)
}

/// Chooses between the problem of the core node and the one that a survey has found.
pub(crate) fn most_useful(core: Option<Problem>, found: Option<Problem>) -> Option<Problem> {
    // The survey detects a missing majority, too. It names addresses, and the commands of a server.
    let core = core.filter(|it| it.kind() != ProblemKind::Waiting);
    // The survey has the cause of what the core observes on the network, unless it only waits.
    let rank = |problem: &Problem| {
        let kind = problem.kind();
        (
            matches!(kind, ProblemKind::Removed | ProblemKind::SnapshotTooLarge),
            kind != ProblemKind::Waiting,
        )
    };
    // Of equal ones, this returns the last.
    core.into_iter().chain(found).max_by_key(rank)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_core_does_not_hide_a_better_diagnosis_of_the_survey() {
        use ProblemKind::*;
        for (core, found, expected) in [
            (Waiting, None, None),
            (Waiting, Some(Waiting), Some("survey")),
            (Waiting, Some(MajorityLost), Some("survey")),
            (SecondGroup, Some(SecondGroup), Some("survey")),
            (SlowNetwork, Some(CopiedData), Some("survey")),
            (SlowNetwork, Some(Waiting), Some("core")),
            (MessageTooLarge, None, Some("core")),
            (Removed, Some(SecondGroup), Some("core")),
        ] {
            let found = found.map(|kind| Problem::new(kind, "survey"));
            let chosen = most_useful(Some(Problem::new(core, "core")), found);
            assert_eq!(chosen.map(|it| it.to_string()).as_deref(), expected, "{core:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_lasting_problem_is_repeated_at_least_once_a_minute() {
        let (mut problems, mut lines) = (Problems::default(), Vec::new());
        for second in 0..180 {
            let found = Problem::new(ProblemKind::MajorityLost, "lost");
            let confirmed = problems.confirm(Some(found), false);
            problems.log(confirmed);
            if problems.logged.as_ref().is_some_and(|(_, at, _)| at.elapsed().is_zero()) {
                lines.push(second);
            }
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!(lines, [2, 12, 32, 72, 122, 172]);
    }
}
