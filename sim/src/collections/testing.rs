//! How tests write operations and results, and tables of them.
//!
//! An operation is a method and its arguments: `set a 1`, `set_all a=1 b=2`, `push_all 1 2` or
//! `update_instance_if a=1 if b=2`. A result is `none`, `true`, `3`, `a=1 b=2`, `1 2`, or nothing
//! for an empty list and for operations without a result.

use super::kinds::{Kind, Operation};
use super::result::CallResult;
use super::state::Change;

/// An operation and results that it may or may not return.
pub(crate) type Guesses = (&'static str, &'static [&'static str]);

/// Parses an operation.
pub(crate) fn parse(kind: Kind, text: &str) -> Operation {
    let mut words = text.split(' ').map(str::to_owned);
    let method = words.next().expect("a method");
    kind.parse(&method, words.collect())
}

/// Parses a result of `operation`.
pub(crate) fn result(operation: &Operation, text: &str) -> CallResult {
    let words: Vec<String> =
        text.split(' ').filter(|word| !word.is_empty()).map(str::to_owned).collect();
    let kinds = [
        CallResult::Value((text != "none").then(|| text.to_owned())),
        CallResult::Flag(text == "true"),
        CallResult::Count(text.parse().unwrap_or_default()),
        CallResult::Keys(words.clone()),
        CallResult::Values(words.clone()),
        CallResult::Nothing,
        CallResult::Entries(if text.contains('=') { pairs(&words) } else { vec![] }),
    ];
    kinds.into_iter().find(|kind| operation.returns(kind)).expect("each operation returns one type")
}

/// Parses entries, written as `key=value`.
pub(crate) fn pairs(words: &[String]) -> Vec<(String, String)> {
    let pair = |word: &String| {
        let (key, value) = word.split_once('=').expect("key=value");
        (key.to_owned(), value.to_owned())
    };
    words.iter().map(pair).collect()
}

/// Executes the operations of a table on one collection, and compares their results and changes. A
/// copy that only applies the reported changes must end up equal.
#[track_caller]
pub(crate) fn assert_follows(kind: Kind, table: &[(&str, &str, &str)]) {
    let operations: Vec<Operation> = table.iter().map(|row| parse(kind, row.0)).collect();
    let (mut state, mut copy) = (kind.empty(), kind.empty());
    for (operation, (_, returned, changes)) in operations.iter().zip(table) {
        let mut reported: Vec<Change<&str>> = Vec::new();
        let answer = state.apply(operation, |change| reported.push(change));
        assert_eq!(answer, result(operation, returned), "{operation}");
        let shown: Vec<String> = reported.iter().map(ToString::to_string).collect();
        assert_eq!(shown.join("; "), *changes, "{operation}");
        assert!(reported.into_iter().all(|change| copy.apply_change(change)), "{operation}");
        assert_eq!(state, copy, "{operation}");
    }
}
