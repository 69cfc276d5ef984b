//! Runs the scripted tests with a planted bug that the random runs have missed.

use std::ops::Range;
use std::path::Path;
use std::process::Command;

use super::child;
use super::trial::BrokenControl;
use crate::command::output::Error;

/// The unit tests of the simulator that contains the planted bugs, and the runs to make.
#[derive(Debug)]
pub(super) struct ScriptedTests<'a> {
    pub(super) program: &'a Path,
    /// The seeds for each test.
    pub(super) seeds: Range<u64>,
    /// The microseconds in which rounds of a bug start.
    pub(super) time_limit: u64,
    /// The microseconds for each seed of a round, after which the running test counts as hung.
    pub(super) longest_seed: u64,
}

/// The result of the test program for some seeds.
struct Round {
    /// The first test that has failed, crashed or hung.
    failed: Option<String>,
    micros: u64,
}

/// The part of their path that all scripted tests share.
const ALL: &str = "::scripted::";
/// A round runs all tests, also after a failure. So the first rounds have few seeds.
const MOST_SEEDS_OF_ROUND: u64 = 16;

impl ScriptedTests<'_> {
    /// Returns the name of the first test that fails with a bug. The same seeds must pass without the bug.
    pub(super) fn detect(&self, bug: &str) -> Result<Result<Option<String>, BrokenControl>, Error> {
        let mut first = self.seeds.start;
        let mut left = self.time_limit;
        while first < self.seeds.end && left > 0 {
            let count = (first - self.seeds.start).clamp(1, MOST_SEEDS_OF_ROUND);
            let seeds = first..self.seeds.end.min(first.saturating_add(count));
            first = seeds.end;

            let round = self.run(bug, &[ALL], &seeds)?;
            left = left.saturating_sub(round.micros);
            let Some(test) = round.failed else { continue };

            let only_this = ["--exact", &test];
            if self.run("", &only_this, &seeds)?.failed.is_some() {
                let text = format!("the test {test}, with the seeds {seeds:?}");
                return Ok(Err(BrokenControl { seed: seeds.start, text }));
            }
            // On a busy machine, the earlier tests may have used up the time of the round.
            if self.run(bug, &only_this, &seeds)?.failed.is_some() {
                return Ok(Ok(Some(test)));
            }
        }
        Ok(Ok(None))
    }

    /// Runs the selected tests with a bug, or without one if `bug` is empty.
    fn run(&self, bug: &str, selection: &[&str], seeds: &Range<u64>) -> Result<Round, Error> {
        let mut program = Command::new(self.program);
        program.env("HAMOK_PLANTED", bug).env("HAMOK_SIM_SEEDS", format!("{seeds:?}"));
        program.env_remove("RUST_TEST_NOCAPTURE").args(["--test-threads", "1"]).args(selection);
        let limit = self.longest_seed.saturating_mul(seeds.end - seeds.start);
        let ended = child::run(&mut program, limit)?;

        // With one thread, the name of a test is printed before it runs.
        let mut tests = ended.output.lines().filter_map(name_and_verdict).peekable();
        if tests.peek().is_none() {
            let reason = format!("no scripted test has run: {}", ended.errors);
            return Err(Error::internal(&self.program.display(), &reason));
        }

        let failed = tests.find(|(_, verdict)| *verdict != "ok");
        Ok(Round { failed: failed.map(|(name, _)| name.to_owned()), micros: ended.micros })
    }
}

fn name_and_verdict(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix("test ")?.split_once(" ... ")
}

#[cfg(unix)]
#[cfg(test)]
mod tests {
    use super::*;

    /// Tries a bug on a shell script whose second test does this.
    fn detect(test: &str) -> Result<Option<String>, BrokenControl> {
        let folder = tempfile::tempdir().expect("it can be created");
        let script = format!("echo 'test a ... ok'; printf 'test b ... '; {test}\necho ok");
        let program = &child::script(folder.path(), &script);

        let tests =
            ScriptedTests { program, seeds: 7..20, time_limit: u64::MAX, longest_seed: 2_000_000 };
        tests.detect("X1").expect("it runs")
    }

    #[test]
    fn a_test_that_fails_crashes_or_hangs_detects_the_bug() {
        for failure in ["echo FAILED", "kill -9 $$", "sleep 60"] {
            let detected = detect(&format!("[ -z $HAMOK_PLANTED ] || {failure}"));
            assert_eq!(detected.expect("the control passes").as_deref(), Some("b"), "{failure}");
        }
    }

    #[test]
    fn the_rounds_end_with_the_last_seed() {
        let fails_at = |seeds| format!("[ $HAMOK_PLANTED$HAMOK_SIM_SEEDS != X1{seeds} ] || exit 1");
        assert!(matches!(detect(&fails_at("15..20")), Ok(Some(_))));
        assert!(matches!(detect(&fails_at("15..23")), Ok(None)));
    }

    #[test]
    fn a_test_that_also_fails_without_the_bug_detects_nothing() {
        assert!(matches!(detect("echo FAILED"), Err(BrokenControl { seed: 7, .. })));
    }
}
