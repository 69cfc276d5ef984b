//! Decides when the processes of a command must end, and when `lock` may exit. It makes no system call.

use std::time::{Duration, Instant};

pub(super) struct Supervisor {
    phase: Phase,
    /// When the phase has begun.
    since: Instant,
    awaits_daemons: bool,
    /// Whether the lock was lost while something ran that needs it.
    pub(super) has_lost_lock: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Phase {
    Running,
    /// The command has exited, and its descendants have a moment.
    Finishing,
    /// All have got SIGTERM.
    Ending,
}

/// What still runs. Of several that apply, it is the first.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Remains {
    Nothing,
    /// Only processes that `lock` may not kill.
    OutOfReach,
    Command,
    /// A descendant in another session.
    #[cfg_attr(windows, allow(dead_code, reason = "Windows does not find the descendants"))]
    Daemons,
    #[cfg_attr(windows, allow(dead_code, reason = "Windows does not find the descendants"))]
    Others,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Step {
    Wait,
    /// Wait for longer, since each check for daemons reads the list of all processes.
    AwaitDaemons,
    Terminate,
    Kill,
    Exit,
}

/// The time between two steps.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long the descendants may run after the command has exited. A filter of its output needs that.
const TIME_TO_FINISH: Duration = Duration::from_secs(1);
/// The time between SIGTERM and SIGKILL. By default, a guard ends about 7 s before its lock passes on.
const GRACE: Duration = Duration::from_secs(2);
/// A killed process with much memory, or one that waits for a disk, does not end at once.
const TIME_TO_DIE: Duration = Duration::from_secs(10);

impl Supervisor {
    pub(super) fn new(now: Instant, awaits_daemons: bool) -> Self {
        Self { phase: Phase::Running, since: now, awaits_daemons, has_lost_lock: false }
    }

    /// Check the lock after the processes, so that `is_held` covers the last moment of the command.
    pub(super) fn step(&mut self, now: Instant, remains: Remains, is_held: bool) -> Step {
        let is_awaited = self.awaits_daemons && remains == Remains::Daemons;
        let needs_lock =
            self.phase == Phase::Running || self.phase == Phase::Finishing && is_awaited;
        self.has_lost_lock |= needs_lock && !is_held;

        if matches!(remains, Remains::Nothing | Remains::OutOfReach) {
            return Step::Exit;
        }
        if self.phase == Phase::Running && remains != Remains::Command {
            self.enter(Phase::Finishing, now);
        }

        let elapsed = now - self.since;
        match self.phase {
            Phase::Running if is_held => Step::Wait,
            Phase::Finishing if is_held && is_awaited => Step::AwaitDaemons,
            Phase::Finishing if is_held && elapsed < TIME_TO_FINISH => Step::Wait,
            Phase::Running | Phase::Finishing => {
                self.enter(Phase::Ending, now);
                Step::Terminate
            }
            Phase::Ending if elapsed <= GRACE => Step::Wait,
            // A process can start another one until it is killed, so this step repeats.
            Phase::Ending if elapsed <= GRACE + TIME_TO_DIE => Step::Kill,
            Phase::Ending => Step::Exit,
        }
    }

    fn enter(&mut self, phase: Phase, now: Instant) {
        self.phase = phase;
        self.since = now;
    }
}

#[cfg(test)]
mod tests {
    use super::Remains::{Command, Daemons, Nothing, Others, OutOfReach};
    use super::Step::{AwaitDaemons, Exit, Kill, Terminate, Wait};
    use super::*;

    const HELD: bool = true;
    const LOST: bool = false;

    /// Checks the step at each time in milliseconds. Returns whether the lock counts as lost.
    #[track_caller]
    fn run(awaits_daemons: bool, steps: &[(u64, Remains, bool, Step)]) -> bool {
        let start = Instant::now();
        let mut supervisor = Supervisor::new(start, awaits_daemons);
        for &(time, remains, is_held, expected) in steps {
            let now = start + Duration::from_millis(time);
            assert_eq!(supervisor.step(now, remains, is_held), expected, "at {time} ms");
        }
        supervisor.has_lost_lock
    }

    #[test]
    fn descendants_get_one_second_then_sigterm_once_and_then_sigkill() {
        let steps = [
            (60_000, Command, HELD, Wait),
            (61_000, Others, HELD, Wait),
            (61_999, Daemons, HELD, Wait),
            (62_000, Others, HELD, Terminate),
            (64_000, Others, HELD, Wait),
            (64_001, Others, HELD, Kill),
            (74_000, Others, HELD, Kill),
            (74_001, Others, HELD, Exit),
        ];
        assert!(!run(false, &steps));
    }

    #[test]
    fn a_lost_lock_ends_the_command_at_once_and_stays_lost() {
        let steps = [
            (0, Command, LOST, Terminate),
            (2001, Command, HELD, Kill),
            (2002, OutOfReach, HELD, Exit),
        ];
        assert!(run(false, &steps));
    }

    #[test]
    fn the_lock_must_cover_the_last_moment_of_the_command_but_not_what_it_leaves() {
        assert!(!run(false, &[(0, Nothing, HELD, Exit)]));
        assert!(run(false, &[(0, Nothing, LOST, Exit)]));
        assert!(!run(false, &[(0, Daemons, HELD, Wait), (1, Daemons, LOST, Terminate)]));
    }

    #[test]
    fn an_awaited_daemon_keeps_the_lock_and_needs_it() {
        let waits = (0, Daemons, HELD, AwaitDaemons);
        assert!(run(true, &[waits, (60_000, Daemons, LOST, Terminate)]));
        assert!(!run(true, &[waits, (60_000, Others, HELD, Terminate)]));
    }
}
