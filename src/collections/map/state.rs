//! The replicated state of a map: entries in the order in which their keys were inserted.

use alloc::vec::Vec;

use super::cbor_number;
use super::range_answer::RangeAnswer;
use crate::collections::codec::{Codec, Postcard};
use crate::commands::{Answer, AnswerData, ChangeKind, Expiry, KeyRange, MapCommand, MapQuery};
use crate::tables::{CollectionMut, CollectionRef, IndexedRange};
use crate::types::{Bytes, KeyValue, Owner};

/// Reads a map. One that does not exist reads as empty.
pub(crate) fn query(map: Option<CollectionRef<'_>>, time: u64, query: &MapQuery) -> Answer {
    Answer(match query {
        MapQuery::Get(keys) => {
            let found = keys.iter().filter_map(|key| map.and_then(|map| map.entry(key)));
            AnswerData::Entries(found.cloned().collect())
        }
        MapQuery::Range(query) => {
            RangeAnswer::read(&IndexedRange::new(map, &query.range), &query.window).encode()
        }
        MapQuery::Len => AnswerData::Count(map.map_or(0, CollectionRef::len)),
        MapQuery::TimeLeft(key) => match map.and_then(|map| map.lifetime(key)?.deadline()) {
            Some(deadline) => AnswerData::Count(deadline.saturating_sub(time)),
            None => AnswerData::Flag(map.is_some_and(|map| map.entry(key).is_some())),
        },
    })
}

/// Executes a command. Without `expiry`, new values never expire, and updates do not change when
/// their entry does.
#[inline(always)]
pub(crate) fn apply(
    map: &mut CollectionMut<'_>,
    command: &MapCommand,
    expiry: Option<Expiry>,
) -> Answer {
    let of_new = expiry.unwrap_or(Expiry::Never);
    let of_update = expiry.unwrap_or(Expiry::Unchanged);
    Answer(match command {
        MapCommand::Set(entries) => AnswerData::Entries(map.set_entries(entries, of_new)),
        MapCommand::Insert(entries) => AnswerData::Entries(map.insert_entries(entries, of_new)),
        MapCommand::UpdateIf { entry, expected } => {
            let matches = map.has_value(entry.key(), expected);
            AnswerData::Flag(matches && map.set_entry(entry, of_update).is_some())
        }
        MapCommand::UpdateIfVersion { entry, version } => {
            let matches = map.get(entry.key()).is_some_and(|slot| slot.version == *version);
            AnswerData::Flag(matches && map.set_entry(entry, of_update).is_some())
        }
        MapCommand::Remove(keys) => AnswerData::Entries(map.remove_entries(keys)),
        MapCommand::RemoveIf(entry) => {
            AnswerData::Flag(map.contains(entry) && !map.remove_entries([entry.key()]).is_empty())
        }
        MapCommand::Delete(keys) => {
            let removed = map.remove_entries(keys);
            AnswerData::Keys(removed.into_iter().map(|entry| entry.to_bytes().0).collect())
        }
        MapCommand::Clear => AnswerData::Count(map.clear_entries()),
        MapCommand::Renew(key) => {
            let entry = map.as_ref().entry(key).cloned();
            AnswerData::Flag(entry.is_some_and(|entry| map.write(entry, of_new).is_some()))
        }
        MapCommand::Add { key, number, limits } | MapCommand::AddCbor { key, number, limits } => {
            let is_cbor = matches!(command, MapCommand::AddCbor { .. });
            let existing = map.as_ref().entry(key).cloned();
            let expiry = if existing.is_some() { of_update } else { of_new };
            match add(existing.as_ref(), key, *number, *limits, is_cbor) {
                Some(sum) if existing.as_ref() != Some(&sum) => {
                    map.set_entry(&sum, expiry);
                    AnswerData::Entries([sum].into())
                }
                unchanged => AnswerData::Entries(unchanged.into_iter().collect()),
            }
        }
    })
}

/// Returns an entry with the sum, unless that is outside the limits. Returns an entry that is not a
/// number as it is, so that the caller gets an error.
fn add(
    existing: Option<&KeyValue>,
    key: &[u8],
    number: i64,
    limits: (i64, i64),
    is_cbor: bool,
) -> Option<KeyValue> {
    let decode =
        |bytes| if is_cbor { cbor_number::decode(bytes) } else { Postcard::decode(bytes).ok() };
    let before: i64 = match existing.map(|entry| decode(entry.value())) {
        Some(None) => return existing.cloned(),
        Some(Some(before)) => before,
        None => 0,
    };
    let sum = before.checked_add(number).filter(|sum| (limits.0..=limits.1).contains(sum))?;
    let value = if is_cbor {
        cbor_number::encode(sum)
    } else {
        Postcard::encode(&sum).expect("a number can be encoded")
    };
    Some(KeyValue::new(key, &value))
}

/// Removes the entries whose deadline has passed, up to a number. Returns how many were removed.
pub(crate) fn expire(map: &mut CollectionMut<'_>, limit: u64) -> u64 {
    for count in 0..limit {
        let Some(entry) = map.remove_expired() else { return count };
        map.report(ChangeKind::Expired(entry));
    }
    limit
}

/// Removes entries of an owner, up to a number. Returns how many were removed.
pub(crate) fn remove_owned(map: &mut CollectionMut<'_>, owner: Owner, limit: u64) -> u64 {
    for count in 0..limit {
        let Some(entry) = map.remove_owned(owner) else { return count };
        map.report(ChangeKind::Expired(entry));
    }
    limit
}

/// Adds keys to the index. The answer is whether any are left.
pub(crate) fn build_index(map: &mut CollectionMut<'_>) -> Answer {
    map.extend_index(MAX_INDEXED);
    Answer(AnswerData::Flag(!map.as_ref().has_complete_index()))
}

/// Removes the first entries with a prefix. The answer is whether any are left.
pub(crate) fn delete_prefix(map: &mut CollectionMut<'_>, prefix: &Bytes, limit: u64) -> Answer {
    let limit = usize::try_from(limit.min(MAX_DELETED)).expect("it is small");
    let found = IndexedRange::new(Some(map.as_ref()), &KeyRange::with_prefix(prefix));
    let found: Vec<KeyValue> = found.take(limit + 1).cloned().collect();
    map.remove_entries(found.iter().take(limit).map(KeyValue::key));
    Answer(AnswerData::Flag(found.len() > limit))
}

/// The most keys that one command adds to an index. Changing it requires a new format version.
pub(crate) const MAX_INDEXED: u64 = 1024;
/// The most entries of a prefix that one command removes. Changing it requires a new format version.
pub(super) const MAX_DELETED: u64 = 1024;

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString};
    use alloc::vec::Vec;

    use super::*;
    use crate::commands::CollectionKind;
    use crate::tables::Collections;
    use crate::tables::testing::{Draws, edited};
    use crate::types::{Bytes, Index, KeyValue, List};

    fn bytes(text: &str) -> Bytes {
        text.as_bytes().into()
    }

    fn entry(key: &str, value: &str) -> KeyValue {
        KeyValue::new(key.as_bytes(), value.as_bytes())
    }

    fn pairs(entries: &[(&str, &str)]) -> List<KeyValue> {
        entries.iter().map(|(key, value)| entry(key, value)).collect()
    }

    fn keys(keys: &[&str]) -> List<Bytes> {
        keys.iter().map(|key| bytes(key)).collect()
    }

    /// Executes a command on the map "m". Returns the answer and the changes.
    fn run(maps: &mut Collections, index: u64, command: MapCommand) -> (String, String) {
        let (answer, changes) =
            edited(maps, ("m", CollectionKind::Map), index, |map| apply(map, &command, None));
        (answer.to_string(), changes)
    }

    fn entries(maps: &Collections) -> Vec<KeyValue> {
        maps.get("m").into_iter().flat_map(CollectionRef::entries).cloned().collect()
    }

    fn content(maps: &Collections) -> String {
        let keys = entries(maps).iter().map(|entry| entry.key().into()).collect();
        query(maps.get("m"), 0, &MapQuery::Get(keys)).to_string()
    }

    #[test]
    fn each_operation_returns_its_result_and_its_changes() {
        use MapCommand::{Clear, Delete, Insert, Remove, RemoveIf, Set, UpdateIf, UpdateIfVersion};

        let update_if = |key, value, expected| {
            let (entry, expected) = (entry(key, value), bytes(expected));
            UpdateIf { entry, expected }
        };
        let update_at = |key, value, version| {
            let (entry, version) = (entry(key, value), Index::new(version));
            UpdateIfVersion { entry, version }
        };
        let remove_if = |key, expected| RemoveIf(entry(key, expected));
        // Command, answer, changes, and contents afterwards. The n-th command is entry n.
        #[rustfmt::skip]
        let script = [
            (Clear, "0", "", r#"{}"#),
            (Set(pairs(&[("a", "1"), ("", ""), ("c", "3")])), "{}", r#"insert "a" = "1"; insert "" = ""; insert "c" = "3""#, r#"{"a" = "1", "" = "", "c" = "3"}"#),
            (Set(pairs(&[("a", "1")])), r#"{"a" = "1"}"#, r#"update "a" = "1", was "1""#, r#"{"a" = "1", "" = "", "c" = "3"}"#),
            (Set(pairs(&[("d", "4"), ("d", "5")])), r#"{"d" = "4"}"#, r#"insert "d" = "4"; update "d" = "5", was "4""#, r#"{"a" = "1", "" = "", "c" = "3", "d" = "5"}"#),
            (Insert(pairs(&[("", "x"), ("e", ""), ("e", "6")])), r#"{"" = "", "e" = ""}"#, r#"insert "e" = """#, r#"{"a" = "1", "" = "", "c" = "3", "d" = "5", "e" = ""}"#),
            (Remove(keys(&["a", "z", "a", ""])), r#"{"a" = "1", "" = ""}"#, r#"remove "a", was "1"; remove "", was """#, r#"{"c" = "3", "d" = "5", "e" = ""}"#),
            (Insert(pairs(&[("a", "7")])), "{}", r#"insert "a" = "7""#, r#"{"c" = "3", "d" = "5", "e" = "", "a" = "7"}"#),
            (update_if("c", "8", "2"), "false", "", r#"{"c" = "3", "d" = "5", "e" = "", "a" = "7"}"#),
            (update_if("z", "8", ""), "false", "", r#"{"c" = "3", "d" = "5", "e" = "", "a" = "7"}"#),
            (update_if("c", "8", "3"), "true", r#"update "c" = "8", was "3""#, r#"{"c" = "8", "d" = "5", "e" = "", "a" = "7"}"#),
            (update_if("e", "", ""), "true", r#"update "e" = "", was """#, r#"{"c" = "8", "d" = "5", "e" = "", "a" = "7"}"#),
            (update_at("c", "9", 2), "false", "", r#"{"c" = "8", "d" = "5", "e" = "", "a" = "7"}"#),
            (update_at("z", "9", 0), "false", "", r#"{"c" = "8", "d" = "5", "e" = "", "a" = "7"}"#),
            (update_at("c", "9", 10), "true", r#"update "c" = "9", was "8""#, r#"{"c" = "9", "d" = "5", "e" = "", "a" = "7"}"#),
            (update_at("c", "0", 10), "false", "", r#"{"c" = "9", "d" = "5", "e" = "", "a" = "7"}"#),
            (update_at("c", "0", 14), "true", r#"update "c" = "0", was "9""#, r#"{"c" = "0", "d" = "5", "e" = "", "a" = "7"}"#),
            (remove_if("d", "4"), "false", "", r#"{"c" = "0", "d" = "5", "e" = "", "a" = "7"}"#),
            (remove_if("d", "5"), "true", r#"remove "d", was "5""#, r#"{"c" = "0", "e" = "", "a" = "7"}"#),
            (remove_if("d", "5"), "false", "", r#"{"c" = "0", "e" = "", "a" = "7"}"#),
            (remove_if("e", ""), "true", r#"remove "e", was """#, r#"{"c" = "0", "a" = "7"}"#),
            (Delete(keys(&["z", "a", "a"])), r#"{"a"}"#, r#"remove "a", was "7""#, r#"{"c" = "0"}"#),
            (Set(pairs(&[])), "{}", "", r#"{"c" = "0"}"#),
            (Delete(keys(&["z"])), "{}", "", r#"{"c" = "0"}"#),
            (Set(pairs(&[("b", "1")])), "{}", r#"insert "b" = "1""#, r#"{"c" = "0", "b" = "1"}"#),
            (Clear, "2", "clear", r#"{}"#),
            (Clear, "0", "", r#"{}"#),
        ];
        let mut maps = Collections::new(0);
        for (index, (command, answer, changes, contents)) in (1..).zip(script) {
            let shown = alloc::format!("{index}: {command:?}");
            let (was_answered, was_changed) = run(&mut maps, index, command);
            assert_eq!((&*was_answered, &*was_changed), (answer, changes), "{shown}");
            assert_eq!(content(&maps), contents, "{shown}");
        }
    }

    #[test]
    fn queries_return_entries_in_the_requested_order() {
        let mut maps = Collections::new(0);
        assert_eq!(query(maps.get("m"), 0, &MapQuery::Len).to_string(), "0");
        run(&mut maps, 1, MapCommand::Set(pairs(&[("a", "1"), ("b", ""), ("", "0")])));
        let get = MapQuery::Get(keys(&["", "z", "b", "b"]).into_vec());
        let answer = query(maps.get("m"), 0, &get);
        assert_eq!(answer.to_string(), r#"{"" = "0", "b" = "", "b" = ""}"#);
        assert_eq!(query(maps.get("m"), 0, &MapQuery::Len).to_string(), "3");
    }

    #[test]
    fn the_digest_depends_on_values_order_versions_and_next_position() {
        let digest = |commands: &[MapCommand]| {
            let mut maps = Collections::new(0);
            for (index, command) in (1..).zip(commands) {
                run(&mut maps, index, command.clone());
            }
            maps.digest()
        };
        let other_name = || {
            let mut maps = Collections::new(0);
            edited(&mut maps, ("n", CollectionKind::Map), 1, |_| ());
            maps.digest()
        };
        let set = |entries| MapCommand::Set(pairs(entries));
        let noop = || set(&[]);
        let states = [
            digest(&[]),
            digest(&[noop()]),
            digest(&[set(&[("a", "1")])]),
            digest(&[set(&[("a", "2")])]),
            digest(&[noop(), set(&[("a", "1")])]),
            digest(&[set(&[("a", "1"), ("b", "2")])]),
            digest(&[set(&[("b", "2"), ("a", "1")])]),
            digest(&[set(&[("a", "1")]), MapCommand::Clear]),
            other_name(),
        ];
        for (position, state) in states.iter().enumerate() {
            assert!(!states[..position].contains(state), "state {position}");
        }
    }

    #[test]
    fn random_operations_match_a_plain_list() {
        let mut draws = Draws::new(1);
        let mut maps = Collections::new(0);
        let mut list: Vec<KeyValue> = Vec::new();
        for index in 1..3000 {
            let drawn = entry(&draws.below(12).to_string(), &draws.below(3).to_string());
            let place = list.iter().position(|listed| listed.key() == drawn.key());
            let command = match draws.below(20) {
                0 => {
                    list.clear();
                    MapCommand::Clear
                }
                1..8 => {
                    match place {
                        Some(place) => list[place] = drawn.clone(),
                        None => list.push(drawn.clone()),
                    }
                    MapCommand::Set([drawn].into())
                }
                8..12 => {
                    if place.is_none() {
                        list.push(drawn.clone());
                    }
                    MapCommand::Insert([drawn].into())
                }
                12..16 => {
                    let updated = KeyValue::new(drawn.key(), b"updated");
                    if let Some(place) = place.filter(|place| list[*place] == drawn) {
                        list[place] = updated.clone();
                    }
                    MapCommand::UpdateIf { entry: updated, expected: drawn.value_bytes() }
                }
                _ => {
                    place.map(|place| list.remove(place));
                    MapCommand::Remove([drawn.key().into()].into())
                }
            };
            run(&mut maps, index, command);
            assert_eq!(entries(&maps), list, "after {index}");
            if draws.below(4) == 0 {
                let left = maps.free_discarded(&mut draws.below(6));
                maps.check();
                assert!(left || maps.free_discarded(&mut 0) == left, "after {index}");
            }
        }
    }
}
