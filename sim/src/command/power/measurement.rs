//! How easily the simulator detects a planted bug.

use std::collections::BTreeMap;
use std::fmt;

use hamok_sim::searches::RunSize;
use serde::{Deserialize, Serialize};

/// How easily the simulator detects a planted bug.
///
/// The seeds are run in order. After a detection, the search starts again with the next seed, so
/// each detection has its own range of seeds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Measurement {
    /// The number of detections.
    pub(super) detections: u64,
    /// The number of seeds that were run, including those after the last detection.
    pub(super) seeds: u64,
    /// What a detection takes. `None` without detections, and for results that contain no times.
    pub(super) effort: Option<Effort>,
    /// The number of detections by the code of the violated invariant.
    pub(super) codes: BTreeMap<String, u64>,
    /// The first failing run after the search for a smaller one.
    pub(super) smallest: Option<Smallest>,
    /// The scripted test that fails with the bug. The tests only run after no seed has detected it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) test: Option<String>,
}

/// A run after the search for a smaller one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Smallest {
    #[serde(flatten)]
    pub(super) size: RunSize,
    /// Whether the search was completed.
    #[serde(default)]
    pub(super) is_minimal: bool,
}

/// What a detection takes, from the start of its range of seeds. Times are in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Effort {
    pub(super) seeds: Spread,
    pub(super) simulated: Spread,
    /// The real time on one core.
    pub(super) real: Spread,
}

/// The median and the range of some values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Spread {
    pub(super) median: u64,
    pub(super) min: u64,
    pub(super) max: u64,
}

/// One detection.
#[derive(Clone, Debug)]
pub(super) struct Detection {
    /// The code of the violated invariant.
    pub(super) code: String,
    pub(super) seeds: u64,
    pub(super) simulated: u64,
    pub(super) real: u64,
}

/// Microseconds, rounded to the largest suitable unit.
pub(super) struct Time(pub(super) u64);

impl Measurement {
    pub(super) fn new(seeds: u64, detections: &[Detection], smallest: Option<Smallest>) -> Self {
        let spread = |value: fn(&Detection) -> u64| Spread::of(detections.iter().map(value));
        let effort = || {
            let (seeds, simulated) = (spread(|it| it.seeds)?, spread(|it| it.simulated)?);
            Some(Effort { seeds, simulated, real: spread(|it| it.real)? })
        };
        let mut codes = BTreeMap::new();
        for Detection { code, .. } in detections {
            *codes.entry(code.clone()).or_default() += 1;
        }
        let detections = detections.len() as u64;
        Self { detections, seeds, effort: effort(), codes, smallest, test: None }
    }

    /// Returns the codes of the violated invariants, the most frequent first.
    pub(super) fn codes(&self) -> String {
        let mut codes: Vec<(&String, &u64)> = self.codes.iter().collect();
        codes.sort_by_key(|&(code, count)| (std::cmp::Reverse(count), code));
        codes.into_iter().map(|(code, _)| code.as_str()).collect::<Vec<&str>>().join(" ")
    }

    /// Compares how many seeds the bugs need on average. The bug that needs more is less.
    pub(super) fn cmp_hardest_first(&self, other: &Self) -> std::cmp::Ordering {
        let rate = |it: &Self, seeds: u64| u128::from(it.detections) * u128::from(seeds);
        let order = rate(self, other.seeds).cmp(&rate(other, self.seeds));
        order.then(other.seeds.cmp(&self.seeds))
    }
}

impl Spread {
    /// Returns `None` if there are no values. Of an even number, the median is the lower one of the
    /// two in the middle.
    fn of(values: impl Iterator<Item = u64>) -> Option<Self> {
        let mut values: Vec<u64> = values.collect();
        values.sort_unstable();
        let median = *values.get(values.len().checked_sub(1)? / 2)?;
        Some(Self { median, min: *values.first()?, max: *values.last()? })
    }

    /// Shows the values as times.
    pub(super) fn times(self) -> String {
        let [median, min, max] = [self.median, self.min, self.max].map(Time);
        format!("{median} ({min}–{max})")
    }
}

impl fmt::Display for Spread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}–{})", self.median, self.min, self.max)
    }
}

/// Shows the numbers of nodes, faults, operations and steps.
impl fmt::Display for Smallest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RunSize { nodes, faults, operations, steps, .. } = self.size;
        let bound = if self.is_minimal { "" } else { "≤ " };
        write!(f, "{bound}{nodes}/{faults}/{operations}/{steps}")
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SECOND: u64 = 1_000_000;
        match self.0 {
            0..SECOND => write!(f, "{} ms", self.0 / 1_000),
            SECOND..10_000_000 => write!(f, "{}.{} s", self.0 / SECOND, self.0 / 100_000 % 10),
            10_000_000..120_000_000 => write!(f, "{} s", self.0 / SECOND),
            120_000_000..7_200_000_000 => write!(f, "{} min", self.0 / SECOND / 60),
            _ => write!(f, "{} h", self.0 / SECOND / 3600),
        }
    }
}

/// Returns the measurement of a bug that `code` detected after these numbers of seeds.
#[cfg(test)]
pub(super) fn measured(code: &str, seeds: &[u64]) -> Measurement {
    let detection = |&seeds: &u64| Detection {
        code: code.to_owned(),
        seeds,
        simulated: seeds * 90_000_000,
        real: seeds * 250_000,
    };
    let detections: Vec<Detection> = seeds.iter().map(detection).collect();
    Measurement::new(seeds.iter().sum(), &detections, None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_measurement_contains_medians_and_ranges() {
        let measured = measured("LM", &[7, 1, 2, 40]);
        let effort = measured.effort.expect("there are detections");
        assert_eq!((measured.detections, measured.seeds), (4, 50));
        assert_eq!(effort.seeds.to_string(), "2 (1–40)");
        assert_eq!(effort.simulated.times(), "3 min (90 s–60 min)");
        assert_eq!(effort.real.times(), "500 ms (250 ms–10 s)");
        assert_eq!(Measurement::new(9, &[], None).effort, None);
    }

    #[test]
    fn bugs_that_need_more_seeds_are_harder() {
        let never = |seeds| Measurement::new(seeds, &[], None);
        let mut all = [measured("LM", &[2, 2]), never(10), measured("LM", &[5]), never(2000)];
        all.sort_by(Measurement::cmp_hardest_first);
        let seeds: Vec<u64> = all.iter().map(|it| it.seeds).collect();
        assert_eq!(seeds, [2000, 10, 5, 4]);
    }

    #[test]
    fn a_search_that_was_stopped_yields_a_bound() {
        let json = r#"{"nodes":3,"faults":1,"operations":0,"steps":90,"is_minimal":true}"#;
        let minimal: Smallest = serde_json::from_str(json).expect("it is valid");
        assert_eq!(minimal.to_string(), "3/1/0/90");
        let stopped = Smallest { is_minimal: false, ..minimal };
        assert_eq!(stopped.to_string(), "≤ 3/1/0/90");
    }

    #[test]
    fn the_most_frequent_invariant_comes_first() {
        let detection =
            |code: &str| Detection { code: code.to_owned(), seeds: 1, simulated: 1, real: 1 };
        let detections = ["AK", "LM", "LM"].map(detection);
        assert_eq!(Measurement::new(3, &detections, None).codes(), "LM AK");
    }
}
