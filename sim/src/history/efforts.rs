//! What an application has tried, and how often that has succeeded.

use std::collections::BTreeMap;
use std::ops::AddAssign;

/// Counts the results of each kind of effort, such as "writes of clients to scores".
#[derive(Clone, Debug, Default)]
pub(crate) struct Efforts {
    successes: BTreeMap<String, u64>,
    /// How often each kind has had each error.
    errors: BTreeMap<String, BTreeMap<String, u64>>,
    /// The same for the calls that can succeed without an effect: those with one, and the obstacles of the others.
    effects: BTreeMap<String, u64>,
    obstacles: BTreeMap<String, BTreeMap<String, u64>>,
    /// The waits that have had a result, and those that their task has given up.
    awaited: BTreeMap<String, u64>,
    given_up: BTreeMap<String, u64>,
    /// The waits that have lasted until the end of their run.
    endless_waits: BTreeMap<String, u64>,
}

impl Efforts {
    pub(crate) fn add(&mut self, kind: String, error: Option<String>) {
        let count = match error {
            None => self.successes.entry(kind).or_default(),
            Some(error) => self.errors.entry(kind).or_default().entry(error).or_default(),
        };
        *count += 1;
    }

    pub(crate) fn add_effect(&mut self, call: String, obstacle: Option<String>) {
        let count = match obstacle {
            None => self.effects.entry(call).or_default(),
            Some(obstacle) => self.obstacles.entry(call).or_default().entry(obstacle).or_default(),
        };
        *count += 1;
    }

    pub(crate) fn add_wait(&mut self, kind: String, has_result: bool) {
        let counts = if has_result { &mut self.awaited } else { &mut self.given_up };
        *counts.entry(kind).or_default() += 1;
    }

    pub(crate) fn add_endless_wait(&mut self, wait: String) {
        *self.endless_waits.entry(wait).or_default() += 1;
    }

    /// Returns the number of calls that have succeeded, and changed nothing.
    pub(crate) fn calls_without_effect(&self) -> u64 {
        self.obstacles.values().flat_map(BTreeMap::values).sum()
    }

    /// Describes what a user should know before trusting a pass.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let mut texts = self.futile();

        // A call that polls has no effect most of the time, so one effect suffices.
        for (call, obstacles) in &self.obstacles {
            if !self.effects.contains_key(call)
                && let Some(obstacle) = most_frequent(obstacles)
            {
                let count: u64 = obstacles.values().sum();
                texts.push(format!("{call} has never had an effect ({count}): {obstacle}"));
            }
        }

        for (kind, count) in
            self.given_up.iter().filter(|(kind, _)| !self.awaited.contains_key(*kind))
        {
            texts.push(format!("all {kind} were dropped before their result ({count})"));
        }
        for (wait, count) in &self.endless_waits {
            texts.push(format!("some long waits last until the end ({count}): {wait}"));
        }
        texts
    }

    /// Describes each kind that has failed more often than not, with its most frequent error.
    fn futile(&self) -> Vec<String> {
        let mut texts = Vec::new();
        for (kind, errors) in &self.errors {
            let Some(error) = most_frequent(errors) else { continue };
            let failures: u64 = errors.values().sum();
            let successes = self.successes.get(kind).copied().unwrap_or(0);

            if successes == 0 {
                texts.push(format!("all {kind} have failed ({failures}): {error}"));
            } else if failures > successes {
                let all = failures + successes;
                texts.push(format!("most {kind} have failed ({failures} of {all}): {error}"));
            }
        }
        texts
    }
}

impl AddAssign<&Self> for Efforts {
    fn add_assign(&mut self, other: &Self) {
        add_counts(&mut self.successes, &other.successes);
        for (kind, errors) in &other.errors {
            add_counts(self.errors.entry(kind.clone()).or_default(), errors);
        }

        add_counts(&mut self.effects, &other.effects);
        for (call, obstacles) in &other.obstacles {
            add_counts(self.obstacles.entry(call.clone()).or_default(), obstacles);
        }
        add_counts(&mut self.awaited, &other.awaited);
        add_counts(&mut self.given_up, &other.given_up);
        add_counts(&mut self.endless_waits, &other.endless_waits);
    }
}

fn most_frequent(counts: &BTreeMap<String, u64>) -> Option<&String> {
    Some(counts.iter().max_by_key(|(_, count)| **count)?.0)
}

pub(super) fn add_counts(sums: &mut BTreeMap<String, u64>, counts: &BTreeMap<String, u64>) {
    for (name, count) in counts {
        *sums.entry(name.clone()).or_default() += count;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After an upgrade that changes a type, only the writes of the first release have succeeded.
    #[test]
    fn a_kind_that_mostly_fails_is_named() {
        let mut efforts = Efforts::default();
        efforts.add("writes".to_owned(), None);
        efforts.add("writes".to_owned(), Some("another type".to_owned()));
        assert_eq!(efforts.futile(), [""; 0]);

        efforts.add("writes".to_owned(), Some("another type".to_owned()));
        assert_eq!(efforts.futile(), ["most writes have failed (2 of 3): another type"]);
    }
}
