//! The command accepts what it prints.

use std::collections::BTreeMap;
use std::fs;

use fastrand::Rng;
use hamok::Cbor;
use hamok::codecs::{Codec, Shape};

use crate::support::*;
use crate::values::{RawMap, Served, any_text, random};

type Entries = BTreeMap<Vec<u8>, Vec<u8>>;

const DATE: &str = "2026-01-01T00:00:00.000Z";

fn cbor(value: impl serde::Serialize + serde::de::DeserializeOwned) -> Vec<u8> {
    Cbor::encode(&value).expect("CBOR contains it")
}

/// Returns a byte string, an array or a map with fewer than 24 parts.
fn container(major: u8, parts: &[Vec<u8>]) -> Vec<u8> {
    [vec![major << 5 | parts.len() as u8], parts.concat()].concat()
}

/// Returns a `Set` or a `Map` of TypeScript.
fn tagged(tag: u8, major: u8, mut parts: Vec<Vec<u8>>) -> Vec<u8> {
    parts.sort();
    parts.dedup();
    [vec![0xd9, 1, tag], container(major, &parts)].concat()
}

fn structure(names: &[&str], mut field: impl FnMut() -> Vec<u8>) -> Vec<u8> {
    let fields: Vec<_> =
        names.iter().map(|name| [cbor(name.to_string()), field()].concat()).collect();
    container(5, &fields)
}

/// Returns what the codec `Cbor` of Rust or a codec of TypeScript writes for some type.
fn any_item(random: &mut Rng, levels: u8) -> Vec<u8> {
    const FLOATS: [f64; 7] = [2.0, -0.0, 0.1, 1e16, f64::NAN, f64::INFINITY, f64::NEG_INFINITY];
    let count = random.usize(..4);
    let kind = random.u8(..if levels == 0 { 10 } else { 17 });
    let mut parts = |items: usize| -> Vec<Vec<u8>> {
        let mut part = || (0..items).flat_map(|_| any_item(random, levels - 1)).collect();
        (0..count).map(|_| part()).collect()
    };

    match kind {
        // False, true, null and undefined.
        0 => vec![random.u8(0xf4..=0xf7)],
        1 => cbor(random.i128(..) >> random.u8(..128)),
        2 => cbor(random.u8(..)),
        3 => cbor(FLOATS[random.usize(..FLOATS.len())]),
        4 => cbor(FLOATS[random.usize(..FLOATS.len())] as f32),
        5 => cbor(f64::from_bits(random.u64(..) & !(1 << 52))),
        6 => cbor(any_text(random)),
        7 => cbor([DATE, "NaN", "1", "-", "[1]"][random.usize(..5)].to_owned()),
        8 => [vec![0xc0], cbor(DATE.to_owned())].concat(),
        9 => container(2, &(0..count).map(|_| vec![random.u8(..)]).collect::<Vec<_>>()),
        10 | 11 => container(4, &parts(1)),
        12 => tagged(2, 4, parts(1)),
        13 => tagged(3, 5, parts(2)),
        14 => container(5, &parts(2)),
        _ => {
            let mut names = ["room", "id", "7", "é"];
            random.shuffle(&mut names);
            structure(&names[..count], || any_item(random, levels - 1))
        }
    }
}

/// No two of the keys are printed alike.
fn any_entries(random: &mut Rng) -> Entries {
    let mut keys = vec![
        structure(&["room", "id"], || cbor(7)),
        structure(&["h", "g", "f", "e", "d", "c", "b", "a"], || cbor(1.0_f32)),
        container(2, &[vec![1], vec![2]]),
        [vec![0xc0], cbor(DATE.to_owned())].concat(),
        cbor(2.0),
        cbor(0.1_f32),
        cbor(f64::NAN),
        cbor(u128::MAX),
    ];
    keys.extend((1000..1100).map(|number| container(4, &[cbor(number), any_item(random, 2)])));
    keys.into_iter().map(|key| (key, any_item(random, 3))).collect()
}

impl Served {
    fn fill(&self, name: &'static str, entries: &Entries) -> Result {
        let map = RawMap::new(name);
        self.node
            .blocking_retry(map.set_all(entries).with_shape(&map, Shape::new("CBOR => CBOR")))?;
        Ok(())
    }

    fn entries(&self, name: &'static str) -> Entries {
        self.node.read(|view| view.map(&RawMap::new(name)).iter().flatten().collect())
    }

    #[track_caller]
    fn output(&self, arguments: &[&str]) -> String {
        self.pipe("", arguments).ends(0, "").output
    }
}

#[test]
fn any_printed_entry_works_in_get_set_delete_and_import() -> Result {
    let served = Served::start()?;
    let entries = any_entries(&mut random());
    served.fill("m", &entries)?;
    let printed = served.pipe("", &["get", "m"]).ends(0, "pass --hex").output;
    let lines: Vec<Value> =
        printed.lines().map(str::parse).collect::<std::result::Result<_, _>>()?;

    let exact = served.output(&["get", "m", "--hex"]);
    served.pipe(exact, &["import", "-", "--collection", "copy"]).ends(0, "");
    assert!(served.entries("copy") == entries);
    served.pipe(&printed, &["import", "-", "--collection", "new"]).ends(0, "");
    assert_eq!(served.entries("new").len(), entries.len());
    served.pipe(&printed, &["import", "-", "--collection", "m"]).ends(0, "");
    assert!(served.entries("m") == entries);
    served
        .pipe(&printed, &["import", "-", "--collection", "copy", "--replace", "--yes"])
        .ends(0, "");
    assert!(served.entries("copy").keys().eq(entries.keys()));

    // The keys of the top level are at both ends.
    for (position, line) in lines.iter().enumerate() {
        let Some(key) = line.get("key").map(Value::to_string) else { continue };
        if key.starts_with("[10") && position % 20 != 0 {
            continue;
        }
        assert_eq!(served.pipe("", &["get", "m", "--json", "--", &key]).json(), *line);
        served.output(&["set", "m", "--", &key, &line["value"].to_string()]);
    }
    assert!(served.entries("m").keys().eq(entries.keys()));

    for (field, flag) in [("key", "--yes"), ("key_hex", "--hex")] {
        let keys = lines.iter().filter_map(|line| line.get(field));
        let text = |key: &Value| {
            if flag == "--hex" { key.to_string().replace('"', "") } else { key.to_string() }
        };
        let keys: Vec<String> = keys.map(text).collect();
        let mut arguments = vec!["delete", "m", flag, "--"];
        arguments.extend(keys.iter().map(String::as_str));
        assert_eq!(served.output(&arguments).trim(), keys.len().to_string());
    }
    assert_eq!(served.entries("m"), Entries::new());
    Ok(())
}

#[test]
fn keys_that_are_printed_alike_are_never_guessed() -> Result {
    let served = Served::start()?;
    let keys = ["820102", "420102", "d90102820102"];
    served.fill("m", &keys.iter().flat_map(hex::decode).map(|key| (key, cbor(0))).collect())?;

    assert_eq!(served.output(&["delete", "m", "[1,2]"]), "1\n");
    served.pipe("", &["delete", "m", "[1,2]"]).ends(5, "one of 420102, d90102820102");
    served.output(&["delete", "m", "--hex", keys[2]]);
    assert_eq!(served.output(&["add", "m", "[1,2]", "5"]), "5\n");
    served.output(&["expire", "m", "[1,2]", "1d"]);
    assert_eq!(served.output(&["ttl", "m", "[1,2]"]), "86400\n");
    assert_eq!(served.output(&["get", "m", "--hex", keys[1]]), "05\n");
    Ok(())
}

#[test]
fn a_literal_is_any_text() -> Result {
    let served = Served::start()?;
    for text in ["-", "--", "--help", "", "1.10", "{", "a:1", "-----BEGIN CERTIFICATE-----\nQUJD"] {
        let set = served.pipe("the script's input", &["set", "--literal", "--", "m", text, text]);
        assert_eq!(set.ends(0, "").errors, "");
        assert_eq!(served.output(&["get", "--literal", "--bytes", "--", "m", text]), text);
    }
    served.output(&["push", "--literal", "--", "q", "-", "-"]);
    assert_eq!(served.output(&["pop", "q", "--raw"]), "-\n");

    served.pipe("", &["set", "--string", "--", "m", "k", "-"]).ends(0, "with --literal");
    served.pipe("", &["set", "m", "k", "-----BEGIN KEY"]).ends(2, "write -- before");
    Ok(())
}

#[test]
fn a_file_comes_back_byte_for_byte() {
    with_server(
        r#"head -c 200000 /dev/urandom >binary; printf '\377\376a\0\r\0\n\0' >utf16; printf 'a\n\n' >text; : >empty
        for file in binary utf16 text empty; do
            hamok set files $file - --bytes <$file; hamok get files $file --bytes | cmp - $file
        done
        hamok set files text - --string <text; hamok get files text --bytes | cmp - text
        hamok push q - --bytes <binary; hamok pop q --bytes | cmp - binary
        hamok push q 7; exits 6 hamok pop q --bytes; prints 7 hamok pop q"#,
    );
}

#[test]
fn plain_lines_are_imported_or_change_nothing() -> Result {
    let served = Served::start()?;
    let good = r#"{"key":"a","value":null}"#;
    for (line, error) in [
        (r#"{"key":"b"}"#, "has no `value`"),
        (r#"{"value":1}"#, "has no `key`"),
        (r#"{"key":89000000000000000001,"value":1}"#, "would become"),
        (r#"{"key":1.10,"value":1}"#, "would become 1.1;"),
        (r#"{"key":"b","value":[0.10000000000000001]}"#, "would become 0.1;"),
        (r#"{"key":"b","value":{"a":1,"a":2}}"#, "repeats a name"),
        (r#"{"event":"remove","key":"b","value":1}"#, "is an event"),
        (r#"{"types":"String => u8","key":"b","value":1}"#, "other types than CBOR"),
        (r#"["b",1]"#, "not an object"),
    ] {
        let ran = served.pipe(format!("{good}\n{line}"), &["import", "-", "--collection", "m"]);
        ran.ends(6, "line 2: ").ends(6, error);
    }
    assert_eq!(served.dump(), "");

    // A pair of UTF-16 crosses the end of a piece, wherever the text begins.
    let (deepest, long) = (format!("{}1{}", "[".repeat(127), "]".repeat(127)), "😀a".repeat(5000));
    let lines = format!(
        "{good}\n{{\"key\":[1],\"value\":{deepest}}}\n{}",
        json!({ "collection": "m", "kind": "map", "key": "long", "value": long })
    );
    let utf16: Vec<u8> = lines.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let import =
        |parts: &[&[u8]]| served.pipe(parts.concat(), &["import", "-", "--collection", "m"]);
    let mark = b"\xff\xfe";
    let half_of_pair = b"\x3d\xd8";
    import(&[&utf16]).ends(6, "line 1: ").ends(6, "save it as UTF-8");
    import(&[mark, &utf16, half_of_pair]).ends(6, "line 3: ").ends(6, "save it as UTF-8");
    import(&[mark, &utf16]).ends(0, "");
    assert_eq!(served.output(&["get", "m", "a"]), "null\n");
    assert_eq!(served.output(&["get", "m", "[1]"]).trim(), deepest);
    assert_eq!(served.output(&["get", "m", "long", "--bytes"]), long);

    fs::write(
        served.root.path().join("queue"),
        r#"{"collection":"q","kind":"queue","value":7.00}"#,
    )?;
    served.output(&["import", "queue"]);
    assert_eq!(served.output(&["pop", "q"]), "7\n");
    Ok(())
}
