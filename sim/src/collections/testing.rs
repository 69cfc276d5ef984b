//! How tests write operations and results, and tables of them.
//!
//! An operation is a method and its arguments: `set a 1`, `set_all a=1 b=2`, `push_all 1 2` or
//! `update_instance_if a=1 if b=2`. A result is `none`, `true`, `3`, `a=1 b=2`, `1 2`, or nothing
//! for an empty list and for operations without a result.

use serde_json::{Value, json};

use super::kinds::{Kind, Operation};
use super::result::CallResult;
use super::state::Change;

/// An operation and results that it may or may not return.
pub(crate) type Guesses = (&'static str, &'static [&'static str]);

/// An operation, its result and its changes.
type Executed = (&'static str, &'static str, &'static str);

impl Kind {
    /// Returns the name of a collection of this kind in tests.
    pub(crate) fn test_name(self) -> &'static str {
        match self {
            Self::Map => "m",
            Self::Queue => "q",
            Self::Record => "r",
            Self::RemoteMap => "t",
        }
    }

    /// Returns one of many operations, by number. Its values begin with `label`.
    pub(crate) fn example(self, number: u32, label: &str) -> String {
        match self {
            Self::Map | Self::RemoteMap => map_example(number, label),
            Self::Queue => queue_example(number, label),
            Self::Record => record_example(number, label),
        }
    }

    /// Returns operations, each with results that it may or may not return.
    pub(crate) fn guesses(self) -> &'static [Guesses] {
        match self {
            Self::Map | Self::RemoteMap => &MAP_GUESSES,
            Self::Queue => &QUEUE_GUESSES,
            Self::Record => &RECORD_GUESSES,
        }
    }

    /// Returns a sequence with every operation.
    pub(crate) fn sequence(self) -> &'static [Executed] {
        match self {
            Self::Map | Self::RemoteMap => MAP_SEQUENCE,
            Self::Queue => QUEUE_SEQUENCE,
            Self::Record => RECORD_SEQUENCE,
        }
    }
}

/// Parses an operation.
pub(crate) fn parse(kind: Kind, text: &str) -> Operation {
    let mut words: Vec<String> = text.split(' ').map(str::to_owned).collect();
    let (method, key) = (words.remove(0), if kind == Kind::Record { "field" } else { "key" });
    let named = |names: &[&str]| Value::from_iter(names.iter().copied().zip(words.clone()));
    let fields = match method.as_str() {
        "set" | "insert" | "update_if" => named(&[key, "value", "expected"]),
        "read" | "delete" | "remove" | "remove_if" => named(&[key, "expected"]),
        "move_if" => named(&[key, "expected", "target", "value"]),
        "set_all" | "insert_all" | "insert_instance" => json!({ "entries": pairs(&words) }),
        "read_all" | "delete_all" | "remove_all" => json!({ "keys": words }),
        "read_instance" => json!({ "fields": words }),
        "update_instance_if" => {
            let lists: Vec<_> = words.split(|word| word == "if").map(pairs).collect();
            json!({ "entries": lists[0], "expected": lists[1] })
        }
        "push" => named(&["value"]),
        "push_all" => json!({ "values": words }),
        "pop_many" => json!({ "count": words[0].parse::<u64>().expect("a number") }),
        _ => Value::Null,
    };
    let kind = kind.name().replace('-', "_");
    serde_json::from_value(json!({ kind: { method: fields } })).expect(text)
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
fn pairs(words: &[String]) -> Vec<(String, String)> {
    let pair = |word: &String| {
        let (key, value) = word.split_once('=').expect("key=value");
        (key.to_owned(), value.to_owned())
    };
    words.iter().map(pair).collect()
}

fn map_example(choice: u32, call: &str) -> String {
    let [key, other] = [0, 1].map(|next| ["a", "b", "c"][(choice as usize / 17 + next) % 3]);
    match choice % 17 {
        0 | 1 => format!("set {key} {call}"),
        2 => format!("insert {key} {call}"),
        3 => format!("set_all a={call}.0 c={call}.1"),
        4 => format!("insert_all b={call}.0 a={call}.1"),
        5 => format!("update_if {key} {call} c0.0"),
        6 => format!("remove {key}"),
        7 => "remove_all b a".to_owned(),
        8 => format!("remove_if {key} c1.1"),
        9 => format!("delete {key}"),
        10 => "delete_all c b".to_owned(),
        11 => "clear".to_owned(),
        12 | 13 => format!("read {key}"),
        14 => "read_all a b c".to_owned(),
        15 => format!("move_if {key} c0.0 {other} {call}"),
        _ => "read_len".to_owned(),
    }
}

fn queue_example(choice: u32, call: &str) -> String {
    match choice % 16 {
        0..6 => format!("push {call}"),
        6 => format!("push_all {call}.0 {call}.1 {call}.2"),
        7..11 => "pop".to_owned(),
        11 => format!("pop_many {}", choice / 16 % 4),
        12 => "clear".to_owned(),
        13 | 14 => "read_front".to_owned(),
        _ => "read_len".to_owned(),
    }
}

fn record_example(choice: u32, call: &str) -> String {
    let field = ["f", "g", "h"][choice as usize / 16 % 3];
    match choice % 16 {
        0..3 => format!("set {field} {call}"),
        3 | 4 => format!("insert {field} {call}"),
        5 => format!("update_if {field} {call} c0.0"),
        6 => format!("delete {field}"),
        7 => "clear".to_owned(),
        8..10 => format!("read {field}"),
        10 | 11 => "read_instance h f g".to_owned(),
        12 => format!("insert_instance g={call}.0 f={call}.1"),
        13 => format!("update_instance_if f={call}.0 h={call}.1 if"),
        14 => format!("update_instance_if {field}={call} if f=c0.0 g=c1.1"),
        _ => format!("update_instance_if {field}={call} if {field}=c0.0"),
    }
}

const MAP_GUESSES: [Guesses; 13] = [
    ("set a v1", &["none", "v2", "v3", "v4"]),
    ("set a v2", &["none", "v1", "v3", "v4"]),
    ("insert a v3", &["none", "v1", "v2", "v4"]),
    ("set_all a=v4 b=w4", &["", "a=v1", "a=v2 b=w5", "b=w5"]),
    ("insert_all b=w5 a=v5", &["", "a=v1", "b=w4 a=v2"]),
    ("update_if a v6 v1", &["true", "false"]),
    ("remove a", &["none", "v1", "v2", "v3", "v4"]),
    ("delete a", &["true", "false"]),
    ("remove_if a v2", &["true", "false"]),
    ("clear", &["0", "1", "2"]),
    ("move_if a v1 b w7", &["true", "false"]),
    ("read a", &["none", "v1", "v2", "v3", "v6"]),
    ("read_len", &["0", "1", "2"]),
];

/// Some values are pushed by several calls, or twice by one.
const QUEUE_GUESSES: [Guesses; 13] = [
    ("push v1", &["", "", "", "", ""]),
    ("push v1", &["", "", ""]),
    ("push v2", &["", "", "", "", ""]),
    ("push v3", &["", "", ""]),
    ("push_all v4 v5", &["", "", "", ""]),
    ("push_all v6 v6", &["", "", ""]),
    ("pop", &["none", "v1", "v2", "v3", "v4", "v5", "v6"]),
    ("pop", &["v1", "v2", "v4", "v3"]),
    ("pop_many 2", &["v1 v2", "v2 v1", "v4 v5", "v1", "v4", ""]),
    ("pop_many 3", &["v1 v4 v5", "v4 v5 v2", "v6 v6", "v2 v3", "v5 v1"]),
    ("clear", &["0", "1", "2", "3"]),
    ("read_front", &["none", "v1", "v2", "v4", "v5", "v6"]),
    ("read_len", &["0", "1", "2", "3"]),
];

const RECORD_GUESSES: [Guesses; 12] = [
    ("set f v1", &["none", "v2", "v3", "v5"]),
    ("set g w1", &["none", "w4", "w5"]),
    ("insert f v2", &["none", "v1", "v3", "v4"]),
    ("update_if f v3 v1", &["true", "false"]),
    ("insert_instance f=v4 g=w4", &["", "f=v1", "g=w1", "f=v1 g=w1", "f=v2 g=w5"]),
    ("update_instance_if f=v5 g=w5 if f=v1 g=w1", &["true", "true", "false"]),
    ("update_instance_if g=w6 if f=v4", &["true", "true", "false"]),
    ("delete f", &["true", "false"]),
    ("clear", &["0", "1", "2"]),
    ("read f", &["none", "v1", "v2", "v3", "v5"]),
    ("read_instance g f", &["", "f=v1", "g=w5 f=v5", "g=w1 f=v5", "g=w4 f=v4"]),
    ("read g", &["none", "w1", "w4", "w5", "w6"]),
];

const MAP_SEQUENCE: &[Executed] = &[
    ("set a 1", "none", r#"insert "a" = "1""#),
    ("set a 1", "1", r#"update "a" = "1", was "1""#),
    ("insert a 2", "1", ""),
    // The key and the value are empty.
    ("insert  ", "none", r#"insert "" = """#),
    (
        "set_all b=3 =4 b=5",
        "= b=3",
        r#"insert "b" = "3"; update "" = "4", was ""; update "b" = "5", was "3""#,
    ),
    ("insert_all b=6 c=7 c=8", "b=5 c=7", r#"insert "c" = "7""#),
    ("update_if c 9 8", "false", ""),
    ("update_if c 9 7", "true", r#"update "c" = "9", was "7""#),
    ("update_if z 9 ", "false", ""),
    ("read_len", "4", ""),
    ("read_all c z a", "c=9 a=1", ""),
    ("remove_if c 7", "false", ""),
    ("remove_if c 9", "true", r#"remove "c", was "9""#),
    ("remove c", "none", ""),
    ("remove ", "4", r#"remove "", was "4""#),
    ("remove_all a a z", "a=1", r#"remove "a", was "1""#),
    ("delete a", "false", ""),
    ("delete b", "true", r#"remove "b", was "5""#),
    ("clear", "0", ""),
    ("set_all d=1 e=2", "", r#"insert "d" = "1"; insert "e" = "2""#),
    ("delete_all z e", "e", r#"remove "e", was "2""#),
    ("read d", "1", ""),
    ("move_if d 1 e 3", "true", r#"remove "d", was "1"; insert "e" = "3""#),
    ("move_if e 1 f 4", "false", ""),
    ("clear", "1", "clear"),
    ("read_len", "0", ""),
];

const QUEUE_SEQUENCE: &[Executed] = &[
    ("pop", "none", ""),
    ("read_front", "none", ""),
    ("push 1", "", "add \"1\""),
    ("push_all 2 2 3", "", "add \"2\"; add \"2\"; add \"3\""),
    ("read_front", "1", ""),
    ("read_len", "4", ""),
    ("pop", "1", "remove \"1\""),
    ("pop_many 0", "", ""),
    ("pop_many 2", "2 2", "remove \"2\"; remove \"2\""),
    ("push 4", "", "add \"4\""),
    ("pop_many 5", "3 4", "remove \"3\"; remove \"4\""),
    ("pop_many 5", "", ""),
    ("clear", "0", ""),
    ("push_all 5 6", "", "add \"5\"; add \"6\""),
    ("clear", "2", "clear"),
    ("read_len", "0", ""),
    ("pop", "none", ""),
];

const RECORD_SEQUENCE: &[Executed] = &[
    ("read f", "none", ""),
    ("set f 1", "none", "insert \"f\" = \"1\""),
    ("set f 1", "1", "update \"f\" = \"1\", was \"1\""),
    ("insert f 2", "1", ""),
    ("insert g 2", "none", "insert \"g\" = \"2\""),
    ("update_if f 3 2", "false", ""),
    ("update_if f 3 1", "true", "update \"f\" = \"3\", was \"1\""),
    ("update_if z 3 1", "false", ""),
    ("read_instance g z f", "g=2 f=3", ""),
    ("insert_instance f=4 h=5 g=6 h=7", "f=3 g=2 h=5", "insert \"h\" = \"5\""),
    // One of the expected fields differs, or is missing: none is set.
    ("update_instance_if f=8 g=9 if f=3 g=3", "false", ""),
    ("update_instance_if f=8 g=9 if f=3 z=1", "false", ""),
    (
        "update_instance_if f=8 i=9 if f=3 h=5",
        "true",
        "update \"f\" = \"8\", was \"3\"; insert \"i\" = \"9\"",
    ),
    // Nothing is expected of any field.
    ("update_instance_if f=1 if", "true", "update \"f\" = \"1\", was \"8\""),
    ("delete z", "false", ""),
    ("delete i", "true", "remove \"i\", was \"9\""),
    ("read f", "1", ""),
    ("clear", "3", "clear"),
    ("clear", "0", ""),
    ("read_instance f g", "", ""),
];

/// A copy that only applies the reported changes must end up equal.
#[test]
fn every_operation_returns_and_changes_what_the_documentation_says() {
    for kind in Kind::ALL {
        let operations = Vec::from_iter(kind.sequence().iter().map(|row| parse(kind, row.0)));
        let (mut state, mut copy) = (kind.empty(), kind.empty());
        for (operation, (_, returned, changes)) in operations.iter().zip(kind.sequence()) {
            let mut reported: Vec<Change<&str>> = Vec::new();
            let answer = state.apply(operation, |change| reported.push(change));
            assert_eq!(answer, result(operation, returned), "{operation}");
            let shown: Vec<String> = reported.iter().map(ToString::to_string).collect();
            assert_eq!(shown.join("; "), *changes, "{operation}");
            assert!(reported.into_iter().all(|change| copy.apply_change(change)), "{operation}");
            assert_eq!(state, copy, "{operation}");
        }
    }
}
