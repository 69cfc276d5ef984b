//! When a case is logged. `problems.rs` decides that for the problem in the status of the node.

use std::time::Duration;

use hamok::internal::SortedMap;
use hamok::operating::{ProblemKind, Severity};

use super::facts::Case;
use crate::machine::io::{Level, Output};

#[derive(Debug, Default)]
pub(super) struct Log {
    /// When each current case was first found.
    since: SortedMap<Key, Duration>,
    /// When each case was last logged.
    logged: SortedMap<Key, Duration>,
}

/// Identifies a case over time.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    kind: &'static str,
    subject: String,
}

impl Key {
    fn of(case: &Case) -> Self {
        Self { kind: case.problem.kind().name(), subject: case.subject.clone() }
    }
}

const REPETITION: Duration = Duration::from_secs(60);

impl Log {
    /// Returns a line for each case that has lasted long enough, and then every minute. A notice appears once.
    pub(super) fn lines(
        &mut self,
        cases: Vec<Case>,
        now: Duration,
        election_timeout: Duration,
    ) -> Vec<Output> {
        let since = |case: &Case| self.since.get(&Key::of(case)).copied().unwrap_or(now);
        self.since = cases.iter().map(|case| (Key::of(case), since(case))).collect();
        self.logged.retain(|key, at| now - *at < REPETITION || self.since.contains_key(key));

        let mut lines = Vec::new();
        for case in cases {
            let key = Key::of(&case);
            let kind = case.problem.kind();
            let age = case.age.max(now - self.since[&key]);
            let patience = patience(kind);
            if age < election_timeout.saturating_mul(patience) {
                continue;
            }

            let is_notice = kind.severity() == Severity::Notice;
            // The patience limits the lines about a case that comes and goes.
            let has_returned = |at: &Duration| patience > 0 && now - *at > age;
            let is_due = |at: &Duration| has_returned(at) || !is_notice && now - *at >= REPETITION;
            if self.logged.get(&key).is_none_or(is_due) {
                self.logged.insert(key, now);
                let level = if is_notice { Level::Info } else { Level::Warn };
                lines.push(Output::Problem(level, case.problem));
            }
        }
        lines
    }
}

/// Returns for how many election timeouts a problem must last until it is logged. Elections and restarts
/// take less.
#[expect(clippy::wildcard_enum_match_arm, reason = "the list of kinds is open")]
fn patience(kind: ProblemKind) -> u32 {
    match kind {
        ProblemKind::NoLeader | ProblemKind::NoStateLimit => 8,
        ProblemKind::MemberMissing | ProblemKind::ServerNotJoined | ProblemKind::TooFewServers => {
            40
        }
        // The tokens are replaced on one server after the other.
        ProblemKind::TokensDiffer => 40,
        // A new server first receives all data.
        ProblemKind::MemberNotReady | ProblemKind::MembersChanging => 120,
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the seconds in which a problem is logged.
    fn logged(kind: ProblemKind, applies: impl Fn(u64) -> bool) -> Vec<u64> {
        let mut log = Log::default();
        let mut seconds = Vec::new();
        for second in 0..200 {
            let cases = Vec::from_iter(applies(second).then(|| Case::new(kind, String::new())));
            let lines = log.lines(cases, Duration::from_secs(second), Duration::from_millis(500));
            if !lines.is_empty() {
                seconds.push(second);
            }
        }
        seconds
    }

    #[test]
    fn each_kind_is_logged_within_a_minute_and_then_every_minute() {
        for kind in ProblemKind::ALL {
            let lines = logged(*kind, |_| true);
            let count = if kind.severity() == Severity::Notice { 1 } else { 3 };
            let expected: Vec<u64> = (0..count).map(|minute| lines[0] + 60 * minute).collect();
            assert!(
                lines[0] <= 60 && lines[..lines.len().min(3)] == expected,
                "{kind:?}: {lines:?}"
            );
        }
    }

    #[test]
    fn a_problem_that_comes_and_goes_does_not_fill_the_log() {
        assert_eq!(logged(ProblemKind::DiskSlow, |second| second % 2 == 0), [0, 60, 120, 180]);
        assert_eq!(logged(ProblemKind::NoLeader, |second| second % 4 != 0), [0; 0]);
        assert_eq!(logged(ProblemKind::NoLeader, |second| second < 20 && second != 9), [4, 14]);
    }

    #[test]
    fn a_problem_that_a_restart_can_cause_is_logged_later() {
        for (kind, first) in [
            (ProblemKind::DiskSlow, 0),
            (ProblemKind::NoLeader, 4),
            (ProblemKind::MemberMissing, 20),
            (ProblemKind::MemberNotReady, 60),
        ] {
            assert_eq!(logged(kind, |second| second >= 3)[0], 3 + first, "{kind:?}");
        }
    }

    #[test]
    fn a_notice_appears_again_only_after_it_has_ended() {
        assert_eq!(logged(ProblemKind::NoStateLimit, |second| second != 100), [4, 105]);
    }

    #[test]
    fn each_subject_has_its_own_line() {
        let cases =
            ["a", "b", "a"].map(|name| Case::new(ProblemKind::DiskSlow, String::new()).about(name));
        let lines = Log::default().lines(cases.into(), Duration::ZERO, Duration::ZERO);
        assert!(matches!(lines[..], [Output::Problem(Level::Warn, _), _]), "{lines:?}");
    }
}
