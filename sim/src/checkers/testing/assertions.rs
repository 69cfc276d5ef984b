//! Assertions about checkers.

use super::recording::{Nodes, Recording};
use crate::observation::{Checker, Cluster, EndOfRun, Violation};

/// Asserts that the checker reports a violation whose text contains `words`.
#[track_caller]
pub(crate) fn assert_reports<C: Checker + Default>(recording: &Recording, words: &str) {
    let result = recording.replay(&mut C::default());
    assert_eq!(result.as_ref().expect_err(words).invariant, C::default().invariant());
    assert_violation(result, words);
}

/// Asserts that the result is a violation whose text contains `words`.
#[track_caller]
pub(crate) fn assert_violation(result: Result<(), Violation>, words: &str) {
    let violation = result.expect_err(words);
    assert!(violation.text.contains(words), "{violation}");
}

/// Passes the end of a run without nodes to a checker.
pub(crate) fn check_end(mut checker: impl Checker, end: EndOfRun<'_>) -> Result<(), Violation> {
    checker.on_end(&Cluster { nodes: &Nodes::new() }, &end)
}
