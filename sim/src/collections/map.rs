//! Maps: their operations, what clients send, and what nodes report.

use std::fmt;

use hamok::events::MapEvent;
use hamok::{Map, Node, Transaction};
use serde::{Deserialize, Serialize};

use super::access::{Access, Action, Returns, borrowed};
use super::call::{AnyTicket, ClientCall, typed};
use super::generator::{Drawn, Generator};
use super::state::{Change, Report, State};
use super::text::{table, text};

/// An operation on one map of text, replicated or in an external store.
///
/// `MoveIf` is a transaction, only on replicated maps: if `key` has the value `expected`, it is
/// removed, and `target` gets `value`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the others are the methods of `hamok::Map` with the same names")]
pub enum MapOperation {
    Set { key: String, value: String },
    SetAll { entries: Vec<(String, String)> },
    Insert { key: String, value: String },
    InsertAll { entries: Vec<(String, String)> },
    UpdateIf { key: String, value: String, expected: String },
    Remove { key: String },
    RemoveAll { keys: Vec<String> },
    RemoveIf { key: String, expected: String },
    Delete { key: String },
    DeleteAll { keys: Vec<String> },
    Clear,
    MoveIf { key: String, expected: String, target: String, value: String },
    Read { key: String },
    ReadAll { keys: Vec<String> },
    ReadLen,
}

impl MapOperation {
    pub(super) fn access(&self) -> Access<'_> {
        use Returns::{Count, Entries, Found, Keys, Matched, Value};

        let [read, write, insert] = [Action::Read, Action::Write, Action::Insert]
            .map(|action| move |name, returns| Access::new(name, action, returns));
        match self {
            Self::Set { key, value } => write("set", Value).writing(vec![(key, value)]),
            Self::SetAll { entries } => write("set_all", Entries).writing(borrowed(entries)),
            Self::Insert { key, value } => insert("insert", Value).writing(vec![(key, value)]),
            Self::InsertAll { entries } => insert("insert_all", Entries).writing(borrowed(entries)),
            Self::UpdateIf { key, value, expected } => write("update_if", Matched)
                .expecting(vec![(key, expected)])
                .writing(vec![(key, value)]),
            Self::Remove { key } => write("remove", Value).of([key]),
            Self::RemoveAll { keys } => write("remove_all", Entries).of(keys),
            Self::RemoveIf { key, expected } => {
                write("remove_if", Matched).expecting(vec![(key, expected)]).of([key])
            }
            Self::Delete { key } => write("delete", Found).of([key]),
            Self::DeleteAll { keys } => write("delete_all", Keys).of(keys),
            Self::Clear => write("clear", Count),
            Self::MoveIf { key, expected, target, value } => write("move_if", Matched)
                .expecting(vec![(key, expected)])
                .of([key])
                .writing(vec![(target, value)]),
            Self::Read { key } => read("read", Value).of([key]),
            Self::ReadAll { keys } => read("read_all", Entries).of(keys),
            Self::ReadLen => read("read_len", Count),
        }
    }

    pub(super) fn values_mut(&mut self) -> Vec<&mut String> {
        if let Self::SetAll { entries } | Self::InsertAll { entries } = self {
            entries.iter_mut().map(|(_, value)| value).collect()
        } else if let Self::Set { value, .. }
        | Self::Insert { value, .. }
        | Self::UpdateIf { value, .. }
        | Self::MoveIf { value, .. } = self
        {
            vec![value]
        } else {
            Vec::new()
        }
    }
}

impl fmt::Display for MapOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Set { key, value } => write!(f, "set({key:?}, {})", text(value)),
            Self::SetAll { entries } => write!(f, "set_all({})", table(entries)),
            Self::Insert { key, value } => write!(f, "insert({key:?}, {})", text(value)),
            Self::InsertAll { entries } => write!(f, "insert_all({})", table(entries)),
            Self::UpdateIf { key, value, expected } => {
                write!(f, "update_if({key:?}, {}, {})", text(value), text(expected))
            }
            Self::Remove { key } => write!(f, "remove({key:?})"),
            Self::RemoveAll { keys } => write!(f, "remove_all({keys:?})"),
            Self::RemoveIf { key, expected } => {
                write!(f, "remove_if({key:?}, {})", text(expected))
            }
            Self::Delete { key } => write!(f, "delete({key:?})"),
            Self::DeleteAll { keys } => write!(f, "delete_all({keys:?})"),
            Self::Clear => f.write_str("clear()"),
            Self::MoveIf { key, expected, target, value } => {
                write!(f, "move_if({key:?}, {}, {target:?}, {})", text(expected), text(value))
            }
            Self::Read { key } => write!(f, "read({key:?})"),
            Self::ReadAll { keys } => write!(f, "read_all({keys:?})"),
            Self::ReadLen => f.write_str("read_len()"),
        }
    }
}

/// A map of text to text.
pub(super) type TextMap = Map<String, String>;

/// The names of the maps that clients use.
///
/// Operations on the first map use one key each. The search for a linearization can therefore
/// examine every key on its own. Operations on the other maps use several keys or all. Each of
/// these maps is one partition of the search and must stay small.
pub(super) type Names = [&'static str; 5];

/// The names of the replicated maps.
pub(super) const NAMES: Names = ["keys", "bulk1", "bulk2", "bulk3", "bulk4"];

/// Returns the call of an operation. Maps and remote maps have the same methods, but no common trait.
macro_rules! call_on {
    ($map:ident, $operation:expr) => {{
        use AnyTicket::{Count, Entries, Flag, Keys, Value};
        use MapOperation as Op;
        match $operation {
            Op::Set { key, value } => typed($map.set(key, value), Value),
            Op::SetAll { entries } => typed($map.set_all(pairs(entries)), Entries),
            Op::Insert { key, value } => typed($map.insert(key, value), Value),
            Op::InsertAll { entries } => typed($map.insert_all(pairs(entries)), Entries),
            Op::UpdateIf { key, value, expected } => {
                typed($map.update_if(key, value, expected), Flag)
            }
            Op::Remove { key } => typed($map.remove(key), Value),
            Op::RemoveAll { keys } => typed($map.remove_all(keys), Entries),
            Op::RemoveIf { key, expected } => typed($map.remove_if(key, expected), Flag),
            Op::Delete { key } => typed($map.delete(key), Flag),
            Op::DeleteAll { keys } => typed($map.delete_all(keys), Keys),
            Op::Clear => typed($map.clear(), Count),
            Op::MoveIf { .. } => unreachable!("a transaction is not a method of a map"),
            Op::Read { key } => typed($map.read(key), Value),
            Op::ReadAll { keys } => typed($map.read_all(keys), Entries),
            Op::ReadLen => typed($map.read_len(), Count),
        }
    }};
}
pub(super) use call_on;

/// Draws an operation on a map.
pub(super) fn draw(generator: &mut Generator<'_>, reads: bool) -> Drawn<MapOperation> {
    if let Some(drawn) = generator.update_by_predicate(reads) {
        return drawn;
    }
    let transaction = generator.transaction(reads);
    let (name, operation) = transaction.unwrap_or_else(|| operation(generator, &NAMES, reads));
    let call = call(&TextMap::new(name), &operation);
    Drawn { name, operation, call }
}

/// Draws an operation on one of the maps with these names.
pub(super) fn operation(
    generator: &mut Generator<'_>,
    [keys, bulk @ ..]: &Names,
    reads: bool,
) -> (&'static str, MapOperation) {
    match (generator.rng.chance(generator.load.bulk), reads) {
        (true, true) => (*generator.rng.pick(bulk), generator.bulk_read()),
        (true, false) => (*generator.rng.pick(bulk), generator.bulk_write()),
        (false, true) => (*keys, MapOperation::Read { key: generator.key() }),
        (false, false) => (*keys, generator.map_write(keys)),
    }
}

fn call(map: &TextMap, operation: &MapOperation) -> ClientCall {
    let MapOperation::MoveIf { key, expected, target, value } = operation else {
        return call_on!(map, operation);
    };
    let mut transaction = Transaction::new();
    transaction.require(map.has(key, expected));
    transaction.add(map.remove(key));
    transaction.add(map.set(target, value));
    typed(transaction.commit(), AnyTicket::Transaction)
}

/// `update_if_by` also fails after a write of the same value, so it equals `update_if` only for these keys.
fn has_unique_values(key: &str) -> bool {
    key.ends_with(['1', '3', '5', '7', '9'])
}

impl Generator<'_> {
    fn map_write(&mut self, map: &'static str) -> MapOperation {
        let key = self.key();
        if self.rng.chance(self.load.oversized) && self.knobs.max_entry_bytes <= OVERSIZED {
            let length = usize::try_from(self.knobs.max_entry_bytes).expect("it is small");
            return MapOperation::Set { key, value: "x".repeat(length) };
        }
        let value = if has_unique_values(&key) { self.value(0) } else { self.value_for(map, &key) };
        let expected = self.last_values.get(map, &key);
        match self.rng.between(0, 99) {
            0..30 => MapOperation::Set { key, value },
            30..50 => MapOperation::Insert { key, value },
            50..68 => MapOperation::UpdateIf { key, value, expected },
            68..80 => MapOperation::Remove { key },
            80..90 => MapOperation::RemoveIf { key, expected },
            _ => MapOperation::Delete { key },
        }
    }

    /// Draws an `update_if_by`, if the node next to the client runs and has a value for the key.
    fn update_by_predicate(&mut self, reads: bool) -> Option<Drawn<MapOperation>> {
        if reads || !self.rng.chance(BY_PREDICATE) {
            return None;
        }
        let (key, value) = (self.key(), self.value(0));
        if !has_unique_values(&key) {
            return None;
        }

        let mut expected = String::new();
        let map = TextMap::new(NAMES[0]);
        let call = map.update_if_by(self.node?.map(&map), &key, &value, |found| {
            expected.clone_from(found);
            true
        });
        // Forged messages may have written bytes that are not text.
        let call = typed(call.ok()??, AnyTicket::Flag);
        let operation = MapOperation::UpdateIf { key, value, expected };
        Some(Drawn { name: NAMES[0], operation, call })
    }

    /// Draws a transaction on two entries of a map for bulk operations.
    fn transaction(&mut self, reads: bool) -> Option<(&'static str, MapOperation)> {
        if reads || !self.rng.chance(TRANSACTIONS) {
            return None;
        }
        let (name, first) = (*self.rng.pick(&NAMES[1..]), self.rng.between(0, 2));
        let [key, target] = [first, (first + 1) % 3].map(|number| format!("b{number}"));
        let (expected, value) = (self.last_values.get(name, &key), self.value(0));
        Some((name, MapOperation::MoveIf { key, expected, target, value }))
    }

    fn bulk_write(&mut self) -> MapOperation {
        let keys = self.bulk_keys();
        let key = keys[0].clone();
        match self.rng.between(0, 99) {
            0..25 => MapOperation::SetAll { entries: self.entries_of(keys) },
            25..45 => MapOperation::InsertAll { entries: self.entries_of(keys) },
            45..60 => MapOperation::RemoveAll { keys },
            60..75 => MapOperation::DeleteAll { keys },
            75..85 => MapOperation::Clear,
            _ => MapOperation::Set { key, value: self.value(0) },
        }
    }

    /// A key that occurs twice often has the same value twice.
    fn entries_of(&mut self, keys: Vec<String>) -> Vec<(String, String)> {
        let mut entries: Vec<(String, String)> = Vec::new();
        for (key, part) in keys.into_iter().zip(0..) {
            let earlier = entries.iter().find(|(other, _)| *other == key);
            let value = match earlier {
                Some((_, value)) if self.rng.chance(500_000) => value.clone(),
                Some(_) | None => self.value(part),
            };
            entries.push((key, value));
        }
        entries
    }

    fn bulk_read(&mut self) -> MapOperation {
        if self.rng.chance(400_000) {
            MapOperation::ReadLen
        } else {
            MapOperation::ReadAll { keys: self.bulk_keys() }
        }
    }

    fn key(&mut self) -> String {
        format!("k{}", self.rng.between(1, self.load.keys))
    }

    /// Returns one to three different keys in any order. Sometimes one of them follows again.
    fn bulk_keys(&mut self) -> Vec<String> {
        let (first, count) = (self.rng.between(0, 2), self.rng.between(1, 3));
        let mut keys = Vec::from_iter((0..count).map(|step| format!("b{}", (first + step) % 3)));
        if self.repeats() {
            keys.push(self.rng.pick(&keys).clone());
        }
        keys
    }
}

/// Reads a reported change. Returns `None` if it is not a change to a map of text.
pub(super) fn report(change: &hamok::events::Change) -> Option<Report> {
    let map = TextMap::named(change.collection().to_owned()).ok()?;
    let change = match map.event(change)?.ok()? {
        MapEvent::Insert { key, value } => Change::Insert { key, value },
        MapEvent::Update { key, old, new } => Change::Update { key, old, new },
        MapEvent::Remove { key, value } => Change::Remove { key, value },
        MapEvent::Clear => Change::Clear,
        MapEvent::Dropped | _ => return None,
    };
    Some(Report::Change(change))
}

/// Returns the contents of a map on one node.
pub(super) fn contents(node: &Node, name: &'static str) -> State<String> {
    State::Entries(node.map(&TextMap::new(name)).iter().filter_map(Result::ok).collect())
}

/// Returns entries as arguments of a call.
pub(super) fn pairs(
    entries: &[(String, String)],
) -> impl DoubleEndedIterator<Item = (&String, &String)> {
    entries.iter().map(|(key, value)| (key, value))
}

/// The share of writes that use a predicate on the node's copy, in parts per million.
const BY_PREDICATE: u32 = 120_000;
/// The share of writes that are transactions, in parts per million.
const TRANSACTIONS: u32 = 60_000;
/// Oversized values are only drawn if the limit is at most this.
const OVERSIZED: u64 = 64 << 10;
