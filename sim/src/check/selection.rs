//! Which runs a test executes, and within which limits.

use std::fs::File;
use std::io::BufReader;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use crate::simulation::Schedule;

/// The runs that a test executes.
#[derive(Debug, PartialEq)]
pub(super) enum Selection {
    Seeds(Range<u64>),
    Seed(u64),
    Schedule(PathBuf, Box<Schedule>),
}

impl Selection {
    /// Returns what the environment selects, or else these seeds.
    ///
    /// # Errors
    /// If the value of a variable is not valid.
    pub(super) fn from_environment(seeds: Range<u64>) -> Result<Self, String> {
        Self::parse(seeds, &variable)
    }

    fn parse(
        seeds: Range<u64>,
        variable: &dyn Fn(&'static str) -> Option<String>,
    ) -> Result<Self, String> {
        let error = |name: &str, text: &str, expected: &dyn std::fmt::Display| {
            format!("{name}={text}: {expected}")
        };
        if let Some(path) = variable(REPLAY) {
            let file = File::open(&path).map_err(|reason| error(REPLAY, &path, &reason))?;
            let schedule = Schedule::read(BufReader::new(file));
            let schedule = schedule.map_err(|reason| error(REPLAY, &path, &reason))?;
            return Ok(Self::Schedule(path.into(), Box::new(schedule)));
        }
        if let Some(text) = variable(SEED) {
            let seed = text.parse().map_err(|_| error(SEED, &text, &"expected a number"))?;
            return Ok(Self::Seed(seed));
        }
        if let Some(text) = variable(SEEDS) {
            let ends = text.split_once("..").and_then(|(first, end)| {
                let range = first.parse().ok()?..end.parse().ok()?;
                (!range.is_empty()).then_some(range)
            });
            let expected = "expected a range, such as 1000..2000";
            return ends.map(Self::Seeds).ok_or_else(|| error(SEEDS, &text, &expected));
        }
        Ok(Self::Seeds(seeds))
    }
}

/// The limits that the environment can change.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    /// The budget of the search for a smaller run, unless it is the default.
    pub(super) shrink_steps: Option<u64>,
    /// The real time that one poll may take. Zero means no limit.
    pub(super) stuck_after: Duration,
    /// The size of the stack of a run.
    pub(super) stack_bytes: usize,
}

impl Limits {
    /// # Errors
    /// If the value of a variable is not valid.
    pub(super) fn from_environment() -> Result<Self, String> {
        let stuck_after = number(STUCK_SECONDS)?.map_or(STUCK_AFTER, Duration::from_secs);
        let least = variable("RUST_MIN_STACK").and_then(|bytes| bytes.parse().ok());
        let stack_bytes = least.unwrap_or(0).max(STACK_BYTES);
        Ok(Self { shrink_steps: number(SHRINK_STEPS)?, stuck_after, stack_bytes })
    }
}

fn number(name: &'static str) -> Result<Option<u64>, String> {
    let Some(text) = variable(name) else { return Ok(None) };
    text.parse().map(Some).map_err(|_| format!("{name}={text}: expected a number"))
}

#[expect(clippy::disallowed_methods, reason = "the user selects the runs")]
fn variable(name: &'static str) -> Option<String> {
    std::env::var(name).ok()
}

/// That of a main thread on Linux.
const STACK_BYTES: usize = 8 << 20;
const STUCK_AFTER: Duration = Duration::from_secs(20);

pub(super) const SHRINK_STEPS: &str = "HAMOK_SIM_SHRINK_STEPS";
pub(super) const STUCK_SECONDS: &str = "HAMOK_SIM_STUCK_SECONDS";
pub(super) const SEED: &str = "HAMOK_SIM_SEED";
pub(super) const REPLAY: &str = "HAMOK_SIM_REPLAY";
const SEEDS: &str = "HAMOK_SIM_SEEDS";

#[cfg(test)]
mod tests {
    use super::*;

    fn select(name: &'static str, value: &str) -> Result<Selection, String> {
        let variable = |asked| (asked == name).then(|| value.to_owned());
        Selection::parse(0..9, &variable)
    }

    #[test]
    fn the_environment_selects_the_runs() {
        assert_eq!(select("", ""), Ok(Selection::Seeds(0..9)));
        assert_eq!(select(SEED, "17"), Ok(Selection::Seed(17)));
        assert_eq!(select(SEEDS, "5..7"), Ok(Selection::Seeds(5..7)));
    }

    #[test]
    fn an_invalid_value_is_an_error() {
        assert_eq!(select(SEED, "x"), Err("HAMOK_SIM_SEED=x: expected a number".to_owned()));
        for text in ["5", "7..7", "a..b", ""] {
            assert!(select(SEEDS, text).is_err(), "{text:?}");
        }
        assert!(select(REPLAY, "/there/is/no/such/file").is_err());
    }
}
