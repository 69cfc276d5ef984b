//! Runs the table in `values_and_rights.txt`, which the server in Node.js must also pass.

use hamok::clients::{AtMost, Rights};
use hamok::{Cbor, Failure, Map, NotExecuted};
use serde::{Deserialize, Serialize};

use super::World;
use super::rights::Raw;

type Key = (String, String);

const NOTES: Map<Key, String, Cbor> = Map::new("notes");

#[derive(Serialize, Deserialize)]
struct Point {
    x: u16,
    y: u16,
    note: Option<String>,
}

#[derive(Serialize, Deserialize)]
enum State {
    Idle,
    Busy(u8),
}

#[test]
fn each_value_has_its_outcome() {
    let rights = Rights::user("ada")
        .write(&Map::<u8, Point, Cbor>::new("point"), AtMost(1))
        .write(&Map::<u8, String, Cbor>::new("text"), AtMost(1))
        .write(&Map::<u8, f64, Cbor>::new("float"), AtMost(1))
        .write(&Map::<u8, Vec<State>, Cbor>::new("states"), AtMost(1));
    let mut world = World::new();
    let guest = world.guest("ada", rights);

    for [name, bytes, expected, description] in rows("value") {
        let map = Map::<Vec<u8>, Vec<u8>, Raw>::new(name);
        let failure = world.call(guest, map.set(vec![0], bytes_of(bytes))).err();
        assert_eq!(outcome(failure), expected, "{description}");
    }
}

#[test]
fn overlapping_rights_have_their_outcome_in_both_orders() {
    for [listed, existing, written, expected, description] in rows("rights") {
        let mut world = World::new();
        let mut listed = Vec::from_iter(listed.split(' '));

        for token in ["forward", "reversed"] {
            world.on_member(0, NOTES.clear()).unwrap();
            world.on_member(0, NOTES.build_index()).unwrap();
            world.on_member(0, NOTES.set_all(entries(existing))).unwrap();
            let mut rights = Rights::user("ada");
            for right in &listed {
                rights = match right.split_once('+') {
                    None => permit(rights, &NOTES, right),
                    Some((keys, "owned")) => permit(rights, &NOTES.owned(), keys),
                    Some((keys, "float")) => permit::<f64>(rights, &Map::new("notes"), keys),
                    Some(_) => panic!("{right} is no right"),
                };
            }

            let guest = world.guest(token, rights);
            let failure = world.call(guest, NOTES.set_all(entries(written))).err();
            assert_eq!(outcome(failure), expected, "{description}: {listed:?}");
            listed.reverse();
        }
    }
}

fn rows<const N: usize>(kind: &str) -> Vec<[&'static str; N]> {
    let mut rows = Vec::new();
    for line in include_str!("values_and_rights.txt").lines() {
        let mut cells = line.split('|').map(str::trim);
        if cells.next() == Some(kind) {
            rows.push(Vec::from_iter(cells).try_into().unwrap());
        }
    }
    assert!(!rows.is_empty());
    rows
}

fn bytes_of(text: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    for word in text.split_whitespace() {
        let (digits, count) = word.split_once('*').unwrap_or((word, "1"));
        bytes.extend(hex::decode(digits.repeat(count.parse().unwrap())).unwrap());
    }
    bytes
}

fn permit<V>(rights: Rights, map: &Map<Key, V, Cbor>, keys: &str) -> Rights
where
    V: Serialize + serde::de::DeserializeOwned,
{
    match keys.split_once(':') {
        None => rights.write_key(map, key(keys)).unwrap(),
        Some(("*", most)) => rights.write(map, AtMost(most.parse().unwrap())),
        Some((room, most)) => {
            rights.write(&map.prefix(room).unwrap(), AtMost(most.parse().unwrap()))
        }
    }
}

fn entries(keys: &str) -> impl Iterator<Item = (Key, &str)> {
    keys.split_whitespace().map(|text| (key(text), "note"))
}

fn key(text: &str) -> Key {
    let (room, name) = text.split_once('/').unwrap();
    (room.into(), name.into())
}

fn outcome(failure: Option<Failure>) -> String {
    match failure {
        None => "Stored".into(),
        Some(Failure::NotExecuted(NotExecuted::Denied(denial))) => {
            format!("{denial:?}").split(' ').next().unwrap().into()
        }
        Some(other) => other.to_string(),
    }
}
