//! What an application has tried, and whether that has ever succeeded.

use std::collections::BTreeMap;
use std::ops::AddAssign;

/// Counts the results of each kind of effort, such as "writes of clients to scores".
#[derive(Clone, Debug, Default)]
pub(crate) struct Efforts {
    successes: BTreeMap<String, u64>,
    /// How often each kind has had each error.
    errors: BTreeMap<String, BTreeMap<String, u64>>,
}

impl Efforts {
    pub(crate) fn add(&mut self, kind: String, error: Option<String>) {
        let count = match error {
            None => self.successes.entry(kind).or_default(),
            Some(error) => self.errors.entry(kind).or_default().entry(error).or_default(),
        };
        *count += 1;
    }

    /// Describes each kind that has always failed, with its most frequent error.
    pub(crate) fn futile(&self) -> Vec<String> {
        let mut texts = Vec::new();
        for (kind, errors) in &self.errors {
            if !self.successes.contains_key(kind)
                && let Some((error, _)) = errors.iter().max_by_key(|(_, count)| **count)
            {
                let count: u64 = errors.values().sum();
                texts.push(format!("all {kind} have failed ({count}): {error}"));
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
    }
}

pub(super) fn add_counts(sums: &mut BTreeMap<String, u64>, counts: &BTreeMap<String, u64>) {
    for (name, count) in counts {
        *sums.entry(name.clone()).or_default() += count;
    }
}
