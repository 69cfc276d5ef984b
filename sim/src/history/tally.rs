//! Counts of outcomes.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::AddAssign;

use hamok::Failure;
use serde::{Deserialize, Serialize};

use super::call::CallOutcome;
use super::efforts::add_counts;

/// The number of operations by outcome, in total and for each kind of operation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Tally {
    /// All operations.
    pub total: Outcomes,
    /// Each kind of operation, such as `queue.pop`.
    pub by_operation: BTreeMap<String, Outcomes>,
    /// The number of operations that were not executed for each reason, such as `no leader`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub reasons: BTreeMap<String, u64>,
    /// Whether the faults of a run have ended before any operation was done.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    was_idle_with_faults: bool,
}

/// The number of operations by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Outcomes {
    /// Started.
    pub started: u64,
    /// Executed.
    pub done: u64,
    /// Committed and refused.
    pub refused: u64,
    /// Not executed.
    pub not_executed: u64,
    /// Unknown.
    pub unknown: u64,
}

impl Tally {
    /// Returns whether no operation was done while faults could occur.
    pub(crate) const fn is_idle(&self) -> bool {
        self.total.done == 0 || self.was_idle_with_faults
    }

    /// Records that the faults of the run have ended.
    pub(crate) const fn end_faults(&mut self) {
        self.was_idle_with_faults |= self.total.done == 0;
    }

    /// Counts an operation that starts.
    pub(crate) fn begin(&mut self, operation: &str) {
        self.total.started += 1;
        self.of(operation).started += 1;
    }

    /// Counts the outcome of a started operation.
    pub(crate) fn end(&mut self, operation: &str, outcome: &CallOutcome) {
        self.total.count(outcome);
        self.of(operation).count(outcome);
    }

    /// Counts the reason why an operation was not executed. It is the name of the variant, as words.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the others have no further reason")]
    pub(crate) fn explain(&mut self, failure: &Failure) {
        let variant = match failure {
            Failure::NotExecuted(reason) => format!("{reason:?}"),
            Failure::Refused(reason) => format!("{reason:?}"),
            other => format!("{other:?}"),
        };
        let name = variant.split(|letter: char| !letter.is_alphanumeric()).next();
        *self.reasons.entry(words_of(name.unwrap_or_default(), ' ')).or_default() += 1;
    }

    fn of(&mut self, operation: &str) -> &mut Outcomes {
        self.by_operation.entry(operation.to_owned()).or_default()
    }
}

impl Outcomes {
    fn count(&mut self, outcome: &CallOutcome) {
        match outcome {
            CallOutcome::Done { .. } => self.done += 1,
            CallOutcome::Refused { .. } => self.refused += 1,
            CallOutcome::NotExecuted => self.not_executed += 1,
            CallOutcome::Unknown => self.unknown += 1,
        }
    }
}

impl AddAssign<&Self> for Tally {
    fn add_assign(&mut self, other: &Self) {
        self.total += other.total;
        add_counts(&mut self.reasons, &other.reasons);
        for (operation, outcomes) in &other.by_operation {
            *self.of(operation) += *outcomes;
        }
    }
}

impl AddAssign for Outcomes {
    fn add_assign(&mut self, other: Self) {
        self.started += other.started;
        self.done += other.done;
        self.refused += other.refused;
        self.not_executed += other.not_executed;
        self.unknown += other.unknown;
    }
}

impl fmt::Display for Outcomes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { started, done, refused, not_executed, unknown } = self;
        write!(
            f,
            "{started}: {done} done, {refused} refused, {not_executed} not executed, {unknown} \
             unknown"
        )?;

        match started.saturating_sub(done + refused + not_executed + unknown) {
            0 => Ok(()),
            open => write!(f, ", {open} still open"),
        }
    }
}

/// Spells a name such as `NoLeader` as words in lower case.
pub(crate) fn words_of(name: &str, separator: char) -> String {
    let mut words = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !words.is_empty() {
            words.push(separator);
        }
        words.push(letter.to_ascii_lowercase());
    }
    words
}
