//! The problems that servers log about themselves, and the causes that explain them.

use std::fmt;
use std::time::Duration;

use hamok::internal::SortedMap;
use hamok::operating::{Problem, ProblemKind};
use hamok_server::Level;

use super::pid::Pid;
use crate::setup::servers::{Plan, Seeds};

/// A logged problem of a kind that the status of a node can have.
#[derive(Clone, Debug)]
pub(super) struct Line {
    pub(super) at: Duration,
    pub(super) pid: Pid,
    pub(super) level: Level,
    pub(super) problem: Problem,
}

/// What has happened to a deployment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    Fault,
    /// A founder may then be left with a group that never begins.
    FaultAtFounding,
    /// A server is new, has moved or has lost its data. It may seem to succeed a voter, or list other seeds.
    Change,
    Leave,
    Stranger,
    Copy,
    LostMajority,
}

/// The causes, and until when each explains a problem.
#[derive(Debug, Default)]
pub(super) struct Causes(SortedMap<Cause, Duration>);

/// A server remembers a handshake for eight seconds, and confirms a problem two seconds later.
const MEMORY: Duration = Duration::from_secs(10);

impl Line {
    pub(super) fn is_in_status(&self) -> bool {
        let mut of_status =
            ProblemKind::ALL.iter().take_while(|kind| **kind != ProblemKind::NoLeader);
        of_status.any(|kind| *kind == self.problem.kind()) || self.problem.kind().is_refusal()
    }

    pub(super) fn has_right_level(&self) -> bool {
        (self.level == Level::Error) == (self.problem.kind() != ProblemKind::Waiting)
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { at, pid, level, problem } = self;
        let kind = problem.kind();
        write!(f, "process {} logs {kind:?} as {level:?} at {at:.1?}: {problem}", pid.0)
    }
}

impl Causes {
    pub(super) fn begin(&mut self, cause: Cause) {
        self.0.insert(cause, Duration::MAX);
    }

    pub(super) fn is_present(&self, cause: Cause) -> bool {
        self.0.get(&cause) == Some(&Duration::MAX)
    }

    /// Ends all causes, since all servers are ready.
    pub(super) fn end(&mut self, now: Duration) {
        for until in self.0.values_mut() {
            *until = (*until).min(now + MEMORY);
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "nothing causes the other kinds")]
    pub(super) fn explain(&self, line: &Line, plan: &Plan) -> bool {
        use Cause::*;

        let lasts = |cause: &Cause| self.0.get(cause).is_some_and(|until| line.at <= *until);
        let any = |causes: &[Cause]| causes.iter().any(lasts);
        let is_lobby = plan.seeds == Seeds::Invitation;

        match line.problem.kind() {
            ProblemKind::Waiting => true,
            ProblemKind::SlowNetwork => any(&[Fault, Copy, LostMajority]) || has_long_way(plan),
            ProblemKind::MessageTooLarge => any(&[Fault, Copy]),
            ProblemKind::Removed => any(&[Leave, Copy]) || any(&[Change]) && any(&[Fault]),
            ProblemKind::CopiedData => any(&[Copy]),
            ProblemKind::SecondGroup => any(&[Stranger, LostMajority, FaultAtFounding]),
            ProblemKind::WrongGroup => any(&[Stranger, LostMajority, FaultAtFounding, Change]),
            ProblemKind::MajorityLost => {
                any(&[LostMajority, FaultAtFounding, Change, Copy]) || is_lobby && any(&[Fault])
            }
            _ => false,
        }
    }
}

/// A lost segment, or the search for a rival, triples the time of a handshake.
fn has_long_way(plan: &Plan) -> bool {
    plan.link.round_trip > Duration::from_millis(100)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::{Draws, Stream};

    #[test]
    fn a_cause_explains_only_its_problems_and_ends() {
        let plan = Plan::draw(&mut Draws::new(1, &[]).rng(Stream::Plan, 0, 0));
        let mut causes = Causes::default();
        causes.begin(Cause::Stranger);
        causes.end(Duration::ZERO);

        for (kind, at, is_explained) in [
            (ProblemKind::SecondGroup, MEMORY, true),
            (ProblemKind::SecondGroup, 2 * MEMORY, false),
            (ProblemKind::CopiedData, MEMORY, false),
        ] {
            let line =
                Line { at, pid: Pid(0), level: Level::Error, problem: Problem::new(kind, "") };
            assert_eq!(causes.explain(&line, &plan), is_explained, "{line}");
        }
    }
}
