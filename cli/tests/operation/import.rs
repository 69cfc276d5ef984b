//! `dump` and `import`.

use hamok::codecs::Postcard;
use hamok::codecs::{Codec, Shape};
use hamok::internal::UncheckedRecord;
use hamok::{Cbor, Field, Jobs, Map, Queue, Record, Ticks};

use crate::support::*;
use crate::values::{
    Raw, RawMap, Served, any_json, any_text, assert_printable, random, saved_forms,
};

const ORDERS: Queue<u32, Postcard> = Queue::new("orders");
const IMPORT: &[&str] = &["import", "-", "--json"];
const REPLACE: &[&str] = &["import", "input", "--json", "--replace", "--yes"];

/// Returns the lines of a dump without their log indexes.
fn contents(served: &Served) -> Vec<Value> {
    let mut lines = Vec::new();
    for line in served.dump().lines() {
        let mut line: Value = line.parse().expect("it is JSON");
        line["index"].take();
        lines.push(line);
    }
    lines
}

/// Returns the numbers of imported, present and skipped items of each collection.
fn counts(ran: Ran) -> Value {
    let report = ran.json();
    let rows = report["collections"].as_array().expect("it has a result");
    rows.iter().map(|row| json!([row["imported"], row["present"], row["skipped"]])).collect()
}

/// Returns CBOR, damaged CBOR, or a few random bytes.
fn any_bytes(random: &mut fastrand::Rng) -> Vec<u8> {
    let mut bytes = Cbor::encode(&any_json(random, 3)).expect("CBOR contains JSON");
    let at = random.usize(..bytes.len());
    match random.u8(..3) {
        0 => bytes[at] = random.u8(..),
        1 => bytes = (0..random.u8(..6)).map(|_| random.u8(..) >> random.u8(..8)).collect(),
        _ => {}
    }
    bytes
}

#[test]
fn any_value_survives_dump_and_import() -> Result {
    let source = Served::start()?;
    let random = &mut random();
    for types in ["CBOR", "f32", "[Option<i128>]", "enum {A, B: (String)}", "player 2"] {
        let name = format!("{types}{}", any_text(random));
        let map = RawMap::named(format!("map {name}"))?;
        let entries = map.set_all((0..200).map(|_| (any_bytes(random), any_bytes(random))));
        source
            .node
            .blocking_retry(entries.with_shape(&map, Shape::new(format!("{types} => {types}"))))?;

        let queue = Queue::<Vec<u8>, Raw>::named(format!("queue {name}"))?;
        let values = queue.push_all((0..600).map(|_| any_bytes(random)));
        source.node.blocking_retry(values.with_shape(&queue, Shape::new(types)))?;
    }
    let record: &UncheckedRecord = &Record::<()>::new("record");
    for _ in 0..20 {
        let field = Field::<Vec<u8>, Raw>::named(any_text(random));
        source.node.blocking_retry(record.set(&field, any_bytes(random)))?;
        source
            .node
            .blocking_retry(RawMap::new("untyped").set(any_bytes(random), any_bytes(random)))?;
    }

    let target = Served::start()?;
    for arguments in [IMPORT, &["import", "input"], REPLACE] {
        assert_printable(
            &target.pipe(source.dump(), arguments).ends(0, r#"no types for "untyped""#),
        );
        assert!(contents(&target) == contents(&source));
    }
    Ok(())
}

#[test]
fn the_deepest_and_the_largest_value_survive() -> Result {
    const LARGE: Map<u8, String> = Map::new("large");
    let source = Served::start()?;
    let deepest = format!("{}1{}", "[".repeat(127), "]".repeat(127));
    source.pipe(&deepest, &["set", "deep", "k", "-"]).ends(0, "");
    source.node.blocking_retry(LARGE.set(0, ""))?;
    source.node.blocking_retry(LARGE.remove(0))?;
    let mut largest = "a".repeat(1 << 20);
    while source.node.blocking_retry(LARGE.set(1, &largest)).is_err() {
        largest.pop();
    }

    let target = Served::start()?;
    target.pipe(source.dump(), IMPORT).ends(0, "");
    target.pipe("", &["get", "deep", "k"]).ends(0, &deepest);
    assert!(target.node.blocking_retry(LARGE.read(1))? == Some(largest));
    Ok(())
}

#[test]
fn deadlines_and_indexes_remain_and_the_rest_is_reported() -> Result {
    let source = Served::start()?;
    source.node.blocking_retry(SCORES.build_index())?;
    source.node.blocking_retry(SCORES.expires_after(Ticks::new(100_000)).set("ada", 7))?;
    source.node.blocking_retry(SCORES.owned().set("bob", 8))?;
    source.node.blocking_retry(Jobs::<u8>::new("jobs").push(1))?;

    let target = Served::start()?;
    let ran = target.pipe(source.dump(), IMPORT).ends(0, r#"skipped 1 of "jobs": only maps"#);
    assert_eq!(counts(ran.ends(0, "an owned entry")), json!([[0, 0, 1], [1, 0, 1]]));
    let [ada] = &contents(&target)[..] else { panic!("expected one entry") };
    assert!(matches!(ada["ticks_left"].as_u64(), Some(90_000..101_000)), "{ada}");
    assert_eq!(ada["indexed"], true);
    assert_eq!(ada["types"], "String => u64");
    Ok(())
}

fn orders_and_scores() -> Result<Served> {
    let source = Served::start()?;
    source.node.blocking_retry(ORDERS.push_all([1, 1, 2]))?;
    source.node.blocking_retry(SCORES.set_all([("ada", 7), ("zoë", 8)]))?;
    Ok(source)
}

#[test]
fn existing_data_only_changes_with_replace() -> Result {
    let source = orders_and_scores()?;
    let dump = source.dump();
    let target = Served::start()?;
    target.node.blocking_retry(ORDERS.push(9))?;
    target.node.blocking_retry(SCORES.set("ada", 9))?;

    let ran = target.pipe(&dump, IMPORT).ends(3, "first in line 4: the group has another value");
    assert_eq!(counts(ran), json!([[0, 0, 3], [1, 0, 1]]));
    target.pipe(&dump, &["import", "input", "--replace"]).ends(5, "pass --yes");
    target
        .pipe(dump.replace("u32", "u16").replace("u64", "u16"), REPLACE)
        .ends(3, "other types than");
    target
        .pipe(dump.replace("\"queue", "\"record").replace("\"map", "\"queue"), REPLACE)
        .ends(3, "of kind map");
    assert_eq!(target.node.blocking_retry(ORDERS.read_front())?, Some(9));
    assert_eq!(target.node.blocking_retry(SCORES.read("ada"))?, Some(9));

    target.pipe(&dump, REPLACE).ends(0, "");
    assert_eq!(contents(&target), contents(&source));
    Ok(())
}

#[test]
fn an_import_continues_after_any_line_and_in_any_encoding() -> Result {
    let source = orders_and_scores()?;
    let dump = source.dump();
    let target = Served::start()?;
    for (end, _) in dump.match_indices('\n') {
        target.pipe(&dump[..end], IMPORT).ends(0, r#""imported":1"#);
    }
    for saved in saved_forms(&dump) {
        assert_eq!(counts(target.pipe(saved, IMPORT).ends(0, "")), json!([[0, 3, 0], [0, 2, 0]]));
    }
    assert_eq!(contents(&target), contents(&source));

    let only = target.pipe(&dump, &["import", "-", "--json", "--collection", "scores"]);
    assert_eq!(counts(only), json!([[0, 2, 0]]));
    Ok(())
}

#[test]
fn a_bad_dump_changes_nothing() -> Result {
    let dump = orders_and_scores()?.dump();
    let target = Served::start()?;
    for (text, error) in [
        (dump[..dump.len() - 9].into(), "line 5: EOF"),
        (dump.replace(r#""value":8"#, r#""value":9"#), "line 5: `value` differs from `value_hex`"),
        (dump.replace(r#""08""#, r#""8""#), "line 5: value_hex"),
        (dump.replace("scores", "orders"), "line 4: an earlier line"),
        (r#"{"key":1,"value":2}"#.into(), "output of `hamok dump`"),
        (String::new(), "the dump is empty"),
    ] {
        target.pipe(text, IMPORT).ends(6, error);
    }
    target.pipe(include_bytes!("version-1.hamok"), IMPORT).ends(6, "output of `hamok dump`");
    target.pipe(&dump, &["import", "-", "--collection", "none"]).ends(2, "no collection");
    assert_eq!(target.dump(), "");
    Ok(())
}

#[test]
fn an_import_keeps_the_limits_of_the_servers() -> Result {
    let source = Served::start()?;
    let value = |number| "a".repeat(if number == 50 { 9000 } else { 500 });
    source.node.blocking_retry(
        Map::<u8, String>::new("map").set_all((0..100).map(|key| (key, value(key)))),
    )?;
    source.node.blocking_retry(Queue::<String>::new("queue").push_all((0..100).map(value)))?;

    let target = Served::with(|config| config.max_entry_bytes = 8000)?;
    let ran = target.pipe(source.dump(), IMPORT).ends(3, "line 51: the item exceeds");
    assert_eq!(counts(ran), json!([[99, 0, 1], [50, 0, 50]]));
    Ok(())
}
