//! Correct sequences of calls on each kind of collection, and wrong results for them. Both methods
//! must accept the first and reject the second.

use super::testing::{accepted, effects};
use super::{Verdict, search, witness};
use crate::collections::Kind;
use crate::collections::testing::parse;
use crate::history::testing::{Script, history};
use crate::setup::SimTime;

/// Consecutive calls with their results.
type Calls<'a> = &'a [(&'a str, &'a str)];

/// The index of a call, a wrong result for it, and its meaning.
type WrongResult<'a> = (usize, &'a str, &'a str);

#[track_caller]
fn assert_verdicts(kind: Kind, calls: Calls<'_>, wrong_results: &[WrongResult<'_>]) {
    let operations = calls.iter().map(|(operation, _)| parse(kind, operation));
    let writes = operations.filter(|operation| !operation.is_read());
    let log = Vec::from_iter(writes.map(|write| (write, SimTime::from_micros(1_000))));
    // The verdicts of the search and of the witness.
    let verdicts = |calls: Calls<'_>| {
        let call = |(index, (call, result))| format!("; {} {call} -> {result}", index % 3);
        let calls: String = (0_usize..).zip(calls.iter().copied()).map(call).collect();
        let events = format!("{kind}{calls}");
        (accepted(&events), witness(&history(&events), &effects(&log)).is_ok())
    };
    assert_eq!(verdicts(calls), (true, true));
    for (index, answer, meaning) in wrong_results {
        let mut wrong = calls.to_vec();
        wrong[*index].1 = answer;
        assert_eq!(verdicts(&wrong), (false, false), "{meaning}");
    }
}

#[test]
fn queues() {
    let calls = [
        ("pop", "none"),
        ("push 1", ""),
        ("push_all 2 3", ""),
        ("read_front", "1"),
        ("pop", "1"),
        ("pop", "2"),
        ("read_front", "3"),
        ("push 4", ""),
        ("push 5", ""),
        ("read_len", "3"),
        ("pop_many 2", "3 4"),
        ("push 6", ""),
        ("clear", "2"),
        ("pop", "none"),
        ("pop_many 3", ""),
    ];
    let wrong_results = [
        (0, "1", "a value is popped before it is pushed"),
        (3, "none", "a read misses a value"),
        (3, "2", "a read returns a value behind the front"),
        (4, "2", "a value is skipped"),
        (4, "none", "a pop misses a value"),
        (5, "1", "a value is popped twice"),
        (6, "2", "a read returns a removed value"),
        (9, "2", "a value is lost"),
        (9, "4", "a value is counted twice"),
        (10, "4 3", "values are out of order"),
        (10, "3", "too few values are popped"),
        (10, "3 5", "a value is skipped"),
        (10, "3 4 5", "too many values are popped"),
        (12, "1", "a clear leaves a value"),
        (13, "6", "a cleared value is still there"),
        (14, "5 6", "a cleared value is still there"),
    ];
    assert_verdicts(Kind::Queue, &calls, &wrong_results);
}

#[test]
fn records() {
    let calls = [
        ("set f 1", "none"),
        ("insert f 2", "1"),
        ("read f", "1"),
        ("insert_instance f=3 g=4", "f=1"),
        ("read_instance g f h", "g=4 f=1"),
        ("update_instance_if f=5 g=5 if f=1 g=0", "false"),
        ("read f", "1"),
        ("update_instance_if f=6 g=6 if f=1 g=4", "true"),
        ("read_instance f g", "f=6 g=6"),
        ("update_if g 7 6", "true"),
        ("read g", "7"),
        ("delete f", "true"),
        ("update_instance_if g=8 if f=6", "false"),
        ("clear", "1"),
        ("read_instance f g", ""),
    ];
    let wrong_results = [
        (0, "1", "an empty record has a value"),
        (1, "none", "an insert overwrites"),
        (2, "2", "an insert overwrites, despite its result"),
        (3, "f=1 g=4", "an insert returns its own value"),
        (3, "", "an insert overwrites"),
        (4, "g=4 f=3", "an insert overwrites, despite its result"),
        (4, "f=1 g=4", "fields are in the wrong order"),
        (5, "true", "an update ignores a different value"),
        (6, "5", "an update is partial: it sets the matching field"),
        (7, "false", "an update ignores that all values match"),
        (8, "f=1 g=6", "an update is partial: one field is unchanged"),
        (8, "f=6", "an update is partial: one field is lost"),
        (9, "false", "an update ignores that all values match"),
        (10, "6", "a read is stale"),
        (11, "false", "an existing value is not found"),
        (12, "true", "a missing field matches"),
        (13, "2", "a deleted field is counted"),
        (14, "g=7", "a cleared value is still there"),
    ];
    assert_verdicts(Kind::Record, &calls, &wrong_results);
}

#[test]
fn maps() {
    let calls = [
        ("set a 1", "none"),
        ("insert a 2", "1"),
        ("read a", "1"),
        ("insert_all a=3 b=4", "a=1"),
        ("read_all a b", "a=1 b=4"),
        ("update_if a 5 2", "false"),
        ("remove b", "4"),
        ("read_len", "1"),
        ("clear", "1"),
        ("read a", "none"),
    ];
    let wrong_results = [
        (1, "none", "an insert overwrites"),
        (2, "2", "an insert overwrites, despite its result"),
        (4, "a=3 b=4", "an insert overwrites, despite its result"),
        (5, "true", "an update ignores a different value"),
        (6, "none", "an existing value is not found"),
        (7, "2", "a read is stale"),
        (9, "1", "a cleared value is still there"),
    ];
    for kind in [Kind::Map, Kind::RemoteMap] {
        assert_verdicts(kind, &calls, &wrong_results);
    }
}

/// Of two concurrent updates with the same expected values, one is executed completely.
#[test]
fn concurrent_updates_of_a_record() {
    let cases = [
        ("true", "false", "f=2 g=2", true),
        ("false", "true", "f=3 g=3", true),
        ("true", "true", "f=3 g=3", false),
        ("false", "false", "f=1 g=1", false),
        ("true", "false", "f=3 g=3", false),
        ("true", "false", "f=2 g=3", false),
        ("true", "false", "f=2 g=1", false),
    ];
    for (one, other, after, right) in cases {
        let calls = format!(
            "record; 3 insert_instance f=1 g=1 ->;
            1 update_instance_if f=2 g=2 if f=1 g=1; 2 update_instance_if g=3 f=3 if g=1 f=1;
            1 -> {one}; 2 -> {other}; 3 read_instance f g -> {after}"
        );
        assert_eq!(accepted(&calls), right, "{calls}");
    }
}

/// Two values that are pushed concurrently may have any order, but all pops must see the same one.
#[test]
fn concurrent_pushes_and_pops() {
    let cases = [
        ("1", "2", "none", true),
        ("2", "1", "none", true),
        ("1", "none", "2", false),
        ("none", "1", "2", false),
        ("1", "1", "none", false),
        ("2", "2", "1", false),
    ];
    for (one, other, after, right) in cases {
        let pushes = "queue; 1 push 1; 2 push 2; 1 ->; 2 ->";
        let calls = format!("{pushes}; 3 pop; 4 pop; 3 -> {one}; 4 -> {other}; 5 pop -> {after}");
        assert_eq!(accepted(&calls), right, "{calls}");
    }
}

#[test]
fn a_push_or_pop_with_an_unknown_outcome_has_at_most_one_effect() {
    let after = |calls: &str| accepted(&format!("queue; 1 push_all 1 2 3 ->; 2 pop; {calls}"));
    assert!(after("3 push 4; 1 pop -> 2"), "1 was popped");
    assert!(after("3 push 4; 1 pop -> 2; 1 pop_many 9 -> 3 4"), "4 was pushed");
    assert!(!after("3 push 4; 1 pop -> 2; 1 pop_many 9 -> 3 4; 1 pop -> 4"), "4 was pushed twice");
    assert!(!after("1 pop -> 3"), "1 and 2 were popped");
}

/// Without the rules for the order of pushes, the search would try every set of unknown pushes at
/// every position.
#[test]
fn many_pushes_with_unknown_outcomes_are_cheap() {
    let mut script = Script::new();
    (1..=12).for_each(|n| _ = script.play(&format!("queue; {n} push unknown{n} -> unknown")));
    (1..=12).for_each(|n| _ = script.play(&format!("{n} push known{n} ->")));
    (1..=12).for_each(|n| _ = script.play(&format!("{n} pop -> unknown{n}; {n} pop -> known{n}")));
    assert_eq!(search(&script.history, 1_000), Verdict::Linearizable);
    let verdict = search(script.play("1 pop -> known12"), 1_000);
    assert!(matches!(verdict, Verdict::Violation(_)), "{verdict}");
}

/// Collections of different kinds are separate, even if they have the same name.
#[test]
fn collections_with_the_same_name() {
    let calls = "map same; 1 set a 1 -> none; queue same; 1 push 1 ->;
        record same; 1 set f 1 -> none; remote-map same; 1 insert a 1 -> none";
    assert!(accepted(&format!("{calls}; 1 read a -> 1")));
    for read in ["map same; 1 read a", "queue same; 1 read_front", "record same; 1 read f"] {
        assert!(accepted(&format!("{calls}; {read} -> 1")), "{read}");
        assert!(!accepted(&format!("{calls}; {read} -> none")), "{read}");
    }
}
