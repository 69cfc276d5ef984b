//! `get`, `set` and `watch`, beside a program in Rust.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Command;

use hamok::codecs::{Bytes, Codec, Postcard};
use hamok::{Cbor, EncodeError, Map, Queue, Record, RemoteMap, Ticks, ValueError};
use hamok_tokio::{ClientPort, Collection, Node};

use crate::support::*;
use crate::values::{RawMap, Served};

/// The subcommands that look for some keys of the map `@`.
const SEARCHES: [&str; 8] = [
    "get @ ada",
    "ttl @ ada",
    "get @ --prefix a",
    "get @ --prefix a --limit 1",
    "get @ --prefix a --prefix 1 --keys",
    "count @ --prefix a",
    "watch @ --prefix a",
    "delete @ --prefix a --yes",
];

/// Keeps the bytes as they are.
enum Raw {}

impl Codec<Bytes> for Raw {
    fn encode(bytes: &Bytes) -> std::result::Result<Vec<u8>, EncodeError> {
        Ok(bytes.to_vec())
    }

    fn decode(bytes: &[u8]) -> std::result::Result<Bytes, ValueError> {
        Ok(bytes.into())
    }
}

pub(crate) fn start() -> Result<(TempDir, Node, String)> {
    const TOKEN: &str = "0123456789abcdef";
    let (root, [address, clients]) = (TempDir::new()?, addresses());
    fs::write(root.path().join("hamok.tokens"), TOKEN)?;
    let node = server(&address, &[]).clients(ClientPort::new(&clients, TOKEN)).blocking_start()?;
    block_on(node.ready())?;
    Ok((root, node, clients))
}

#[test]
fn set_leaves_no_old_value_in_the_group() -> Result {
    let (root, node, at) = start()?;
    for value in ["first", "second"] {
        hamok(&root, &format!("set {at} m k {value}")).ends(0, "Stored");
    }
    wait_until(|| node.status().load.client_result_bytes == 0);
    Ok(())
}

#[test]
fn json_has_the_bytes_of_typescript() -> Result {
    const RAW: Map<Bytes, Bytes, Raw> = Map::new("m");
    let (root, node, at) = start()?;
    let key = Bytes::from(&b"\x61k"[..]);
    for (argument, bytes, shown) in [
        ("ada", "63616461", r#""ada""#),
        ("7", "07", "7"),
        (r#""7""#, "6137", r#""7""#),
        ("[-2.0]", "8121", "[-2]"),
        ("1.5", "fb3ff8000000000000", "1.5"),
        ("1e+16", "fb4341c37937e08000", "1e+16"),
        ("0.9856906946328695", "fb3fef8ac7362d6e29", "0.9856906946328695"),
        ("18446744073709551615", "1bffffffffffffffff", "18446744073709551615"),
        ("x://y?", "66783a2f2f793f", r#""x://y?""#),
        (r#"{"b":null,"aa":[true]}"#, "a262616181f56162f6", r#"{"aa":[true],"b":null}"#),
        (r#"{"Ａ":1,"😀":2}"#, "a264f09f98800263efbca101", r#"{"Ａ":1,"😀":2}"#),
    ] {
        hamok(&root, &format!("set {at} m k {argument}")).ends(0, "Stored");
        assert_eq!(
            node.blocking_retry(RAW.read(&key))?.map(|it| hex::encode(&*it)),
            Some(bytes.into())
        );
        assert_eq!(hamok(&root, &format!("get {at} m k")).ends(0, "").output.trim(), shown);
    }
    // A `Set` of TypeScript, and no CBOR at all.
    node.blocking_retry(RAW.set(&key, Bytes::from(hex::decode("d901028101")?)))?;
    hamok(&root, &format!("get {at} m k")).ends(0, "[1]");
    node.blocking_retry(RAW.set(&key, Bytes::from(vec![0xff])))?;
    hamok(&root, &format!("get {at} m k")).ends(6, "--json shows its bytes");
    let replaced = hamok(&root, &format!("set {at} m k 1 --json")).json();
    assert_eq!(replaced, json!({ "key": "k", "value": 1, "old_hex": "ff" }));
    Ok(())
}

#[test]
fn each_failure_has_its_exit_code() -> Result {
    let (root, node, at) = start()?;
    node.blocking_retry(SCORES.set("ada", 7))?;
    node.blocking_retry(Queue::<u8>::new("queue").push(1))?;
    for (line, code, text) in [
        ("get @ none ada", 7, r#"has no key "ada""#),
        ("set @ m k {1", 2, "the value is not valid JSON"),
        ("set @ m k -", 2, "the standard input is not valid JSON"),
        ("get @,server2 m", 2, "not an address"),
        ("get ws://me:hunter2@@ m", 2, "is not shown"),
        ("get @ m --token-file none", 1, "not a token"),
        ("get @ scores ada", 5, "codec"),
        ("get @ scores", 5, "codec"),
        ("set @ scores ada 1", 5, "codec"),
        ("watch @ queue", 5, "queue"),
    ] {
        hamok(&root, &line.replace(" @", &format!(" {at}"))).ends(code, text);
    }
    stop(&node);
    hamok(&root, &format!("get {at} m --timeout 1")).ends(4, "no server has accepted");
    Ok(())
}

#[test]
fn no_read_shows_another_codec_or_kind_as_empty() -> Result {
    #[derive(serde::Serialize, serde::Deserialize)]
    struct Settings {
        ada: u8,
    }
    const INDEXED: Map<String, u64, Postcard> = Map::new("indexed");
    let served = Served::start()?;
    let node = &served.node;
    node.blocking_retry(SCORES.set("ada", 7))?;
    node.blocking_retry(INDEXED.set_all((0..1100).map(|number| (format!("a{number}"), 7))))?;
    while node.blocking_retry(INDEXED.build_index())? {}
    node.blocking_retry(Queue::<u8, Postcard>::new("queue").push(1))?;
    node.blocking_retry(Record::<Settings, Postcard>::new("record").create(&Settings { ada: 7 }))?;
    node.blocking_retry(RemoteMap::<String, u8, Postcard>::new("remote").set("ada", 7))?;

    let refused = |name: &str, line: &str, reason: &str| {
        let line = line.replace('@', name);
        let ran = served.pipe("", &line.split(' ').collect::<Vec<_>>());
        assert_eq!(ran.ends(5, reason).output, "", "{line}");
    };
    for (name, reason) in [
        ("scores", "codec"),
        ("indexed", "codec"),
        ("queue", "kind queue"),
        ("record", "kind record"),
        ("remote", "kind remote map"),
    ] {
        for line in SEARCHES[1..].iter().chain(&["watch @"]) {
            refused(name, line, reason);
        }
        for line in ["get @ ada", "get @", "get @ --keys --limit 1", "set @ ada 8"] {
            refused(name, line, if name == "queue" { reason } else { "codec" });
        }
        for line in ["jobs @", "holder @", "subscribe @", "subscribe @ news"] {
            refused(name, line, "the collection is of kind");
        }
        refused(name, "pop @", "the collection ");
    }
    refused("record", "count @", "kind record");
    refused("remote", "count @", "kind remote map");
    assert_eq!(served.pipe("", &["count", "scores"]).json(), 1);
    assert_eq!(served.pipe("", &["count", "queue"]).json(), 1);

    hamok(&served.root, "dump data --collection remote").ends(5, "external store");
    for line in ["dump data", "inspect data", &format!("collections {}", served.address)] {
        hamok(&served.root, line).ends(0, "external store");
    }
    Ok(())
}

#[test]
fn the_command_shares_records_and_remote_maps_with_a_program() -> Result {
    #[derive(Debug, PartialEq, serde::Serialize, serde::Deserialize)]
    struct Settings {
        ada: u8,
    }
    const RECORD: Record<Settings> = Record::new("record");
    const REMOTE: RemoteMap<String, u8> = RemoteMap::new("remote");
    let served = Served::start()?;
    served.node.blocking_retry(RECORD.create(&Settings { ada: 7 }))?;
    served.node.blocking_retry(REMOTE.set("ada", 7))?;

    for name in ["record", "remote"] {
        assert_eq!(served.pipe("", &["get", name, "ada"]).json(), 7);
        served.pipe("", &["get", name, "bob"]).ends(7, "bob");
        served.pipe("", &["set", name, "ada", "1", "--if-absent"]).ends(5, "");
        served.pipe("", &["set", name, "ada", "1", "--if-value", "6"]).ends(5, "");
        served.pipe("", &["set", name, "ada", "8", "--if-value", "7"]).ends(0, "");
        served.pipe("", &["get", name]).ends(0, "8");
        served.pipe("", &["set", name, "ada", "9"]).ends(0, "");
    }
    assert_eq!(
        served.node.blocking_retry(RECORD.read_instance())?.instance(),
        Ok(Settings { ada: 9 })
    );
    assert_eq!(served.node.blocking_retry(REMOTE.get("ada"))?, Some(9));
    Ok(())
}

#[test]
fn no_key_is_shown_as_absent_in_a_map_without_a_recorded_codec() -> Result {
    let served = Served::start()?;
    let entries = (0..1100).map(|number| (format!("ada{number}").into_bytes(), vec![7]));
    let (small, indexed) = (RawMap::new("small"), RawMap::new("indexed"));
    served.node.blocking_retry(small.set(b"ada".to_vec(), vec![7]))?;
    served.node.blocking_retry(indexed.set_all(entries))?;
    while served.node.blocking_retry(indexed.build_index())? {}

    for name in ["small", "indexed"] {
        for line in SEARCHES.map(|line| line.replace('@', name)) {
            served.pipe("", &line.split(' ').collect::<Vec<_>>()).ends(5, "recorded no codec");
        }
    }
    served.pipe("", &["get", "small"]).ends(0, "616461");
    served.pipe("", &["get", "small", "--hex", "616461"]).ends(0, "07");
    served.pipe("", &["get", "small", "--hex", "61"]).ends(7, "has no key");
    Ok(())
}

#[test]
fn watch_ends_if_its_map_is_created_with_another_codec_or_kind() -> Result {
    let (root, node, at) = start()?;
    let mut watchers = Vec::new();
    for (line, reason) in [("scores --prefix a", "codec"), ("queue", "kind queue")] {
        let mut command = Command::new("timeout");
        command.args(["60", HAMOK, "watch", &at]).args(line.split(' ')).current_dir(&root);
        let mut watch = spawn(command.env_remove("HAMOK_CA").env_remove("HAMOK_TOKEN_FILE"))?;
        BufReader::new(watch.stdout.as_mut().ok_or("no output")?).read_line(&mut String::new())?;
        watchers.push((watch, reason));
    }

    node.blocking_retry(SCORES.set("ada", 7))?;
    node.blocking_retry(Queue::<u8>::new("queue").push(1))?;
    for (watch, reason) in watchers {
        let ended = watch.wait_with_output()?;
        assert_eq!(ended.status.code(), Some(5));
        assert!(String::from_utf8(ended.stderr)?.contains(reason));
    }
    Ok(())
}

#[test]
fn watch_prints_the_entries_and_changes_of_its_prefix() -> Result {
    const SEATS: Map<(String, u8), u8, Cbor> = Map::new("seats");
    let (root, node, at) = start()?;
    let seat = |room: &str, number| (room.to_owned(), number);
    node.blocking_retry(SEATS.set_all([(seat("a", 1), 1), (seat("ab", 1), 2)]))?;
    let export = node.read(|view| view.map(&SEATS).export())?;
    let mut command = Command::new("timeout");
    command.args(["60", HAMOK, "watch", &at, "seats", "--prefix", "a"]).current_dir(&root);
    let mut watch = spawn(command.env_remove("HAMOK_CA").env_remove("HAMOK_TOKEN_FILE"))?;
    let mut lines = BufReader::new(watch.stdout.take().ok_or("no output")?).lines();
    let mut expect = |event: &str, mut expected: Value| -> Result {
        let line: Value = serde_json::from_str(&lines.next().ok_or("it has ended")??)?;
        (expected["event"], expected["index"]) = (event.into(), line["index"].as_u64().into());
        assert_eq!(line, expected);
        Ok(())
    };
    let entry = |number: u8, value: u8| json!({ "key": ["a", number], "value": value });
    expect("contents", json!({ "entries": 1 }))?;
    expect("entry", entry(1, 1))?;
    node.blocking_retry(SEATS.set_all([(seat("b", 1), 3), (seat("a", 1), 4)]))?;
    expect("update", entry(1, 4))?;
    node.blocking_retry(SEATS.remove(seat("a", 1)))?;
    expect("remove", entry(1, 4))?;
    node.blocking_retry(SEATS.expires_after(Ticks::new(1)).set(seat("a", 2), 5))?;
    expect("insert", entry(2, 5))?;
    expect("expired", entry(2, 5))?;
    node.blocking_retry(SEATS.drop_collection())?;
    expect("clear", json!({}))?;
    node.blocking_retry(SEATS.import(&export, false)?)?;
    expect("contents", json!({ "entries": 1 }))?;
    expect("entry", entry(1, 1))?;

    // Like `head`, the reader leaves.
    after_release(|| drop(lines));
    node.blocking_retry(SEATS.clear())?;
    assert!(watch.wait()?.success());
    Ok(())
}
