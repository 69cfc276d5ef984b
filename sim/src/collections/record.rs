//! Records: their operations, what clients send, and what nodes report. A record is one object whose
//! fields are stored separately.

use std::fmt;

use hamok::Cbor;
use hamok::events::RecordEvent;
use hamok::{Field, Node, Record};
use serde::{Deserialize, Serialize, Serializer};

use super::access::{Access, Action, Returns, borrowed};
use super::call::{AnyTicket, ClientCall, typed};
use super::generator::{Drawn, Generator};
use super::state::{Change, Report, State};
use super::text::{table, text};

/// An operation on one record with text fields.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the fields are the arguments of the method")]
pub enum RecordOperation {
    /// Sets a field and returns its previous value.
    Set { field: String, value: String },
    /// Sets a field if it has no value. Returns its existing value.
    Insert { field: String, value: String },
    /// Sets a field if it has the expected value.
    UpdateIf { field: String, value: String, expected: String },
    /// Deletes the value of a field.
    Delete { field: String },
    /// Deletes the values of all fields and returns their number.
    Clear,
    /// Returns the value of a field.
    Read { field: String },
    /// Returns the values of several fields atomically.
    ReadInstance { fields: Vec<String> },
    /// Sets the fields that have no value. Returns those that have one.
    InsertInstance { entries: Vec<(String, String)> },
    /// Sets fields if all expected values match, atomically.
    UpdateInstanceIf { entries: Vec<(String, String)>, expected: Vec<(String, String)> },
}

impl RecordOperation {
    pub(super) fn access(&self) -> Access<'_> {
        use Returns::{Count, Entries, Found, Matched, Value};

        let [read, write, insert] = [Action::Read, Action::Write, Action::Insert]
            .map(|action| move |name, returns| Access::new(name, action, returns));
        match self {
            Self::Set { field, value } => write("set", Value).writing(vec![(field, value)]),
            Self::Insert { field, value } => insert("insert", Value).writing(vec![(field, value)]),
            Self::UpdateIf { field, value, expected } => write("update_if", Matched)
                .expecting(vec![(field, expected)])
                .writing(vec![(field, value)]),
            Self::Delete { field } => write("delete", Found).of([field]),
            Self::Clear => write("clear", Count),
            Self::Read { field } => read("read", Value).of([field]),
            Self::ReadInstance { fields } => read("read_instance", Entries).of(fields),
            Self::InsertInstance { entries } => {
                insert("insert_instance", Entries).writing(borrowed(entries))
            }
            Self::UpdateInstanceIf { entries, expected } => write("update_instance_if", Matched)
                .expecting(borrowed(expected))
                .writing(borrowed(entries)),
        }
    }

    pub(super) fn values_mut(&mut self) -> Vec<&mut String> {
        match self {
            Self::Set { value, .. } | Self::Insert { value, .. } | Self::UpdateIf { value, .. } => {
                vec![value]
            }
            Self::InsertInstance { entries } | Self::UpdateInstanceIf { entries, .. } => {
                entries.iter_mut().map(|(_, value)| value).collect()
            }
            Self::Delete { .. } | Self::Clear | Self::Read { .. } | Self::ReadInstance { .. } => {
                Vec::new()
            }
        }
    }
}

impl fmt::Display for RecordOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Set { field, value } => write!(f, "set({field:?}, {})", text(value)),
            Self::Insert { field, value } => write!(f, "insert({field:?}, {})", text(value)),
            Self::UpdateIf { field, value, expected } => {
                write!(f, "update_if({field:?}, {}, {})", text(value), text(expected))
            }
            Self::Delete { field } => write!(f, "delete({field:?})"),
            Self::Clear => f.write_str("clear()"),
            Self::Read { field } => write!(f, "read({field:?})"),
            Self::ReadInstance { fields } => write!(f, "read_instance({fields:?})"),
            Self::InsertInstance { entries } => {
                write!(f, "insert_instance({})", table(entries))
            }
            Self::UpdateInstanceIf { entries, expected } => {
                write!(f, "update_instance_if({}, {})", table(entries), table(expected))
            }
        }
    }
}

/// A record with text fields.
pub(super) type TextRecord = Record<Instance, Cbor>;

/// The type of the clients' records.
#[derive(Clone, Debug, Default, Deserialize)]
#[expect(dead_code, reason = "only the names are used")]
pub(crate) struct Instance {
    f0: String,
    f1: String,
    f2: String,
}

/// The names of the fields of an [`Instance`].
const FIELDS: [&str; 3] = ["f0", "f1", "f2"];

/// An [`Instance`] with some of its fields.
#[derive(Default, Serialize)]
struct Partial {
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "bare")]
    f0: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "bare")]
    f1: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "bare")]
    f2: Option<String>,
}

/// Serializes a present field as its plain value.
fn bare<S: Serializer>(value: &Option<String>, serializer: S) -> Result<S::Ok, S::Error> {
    value.as_deref().unwrap_or_default().serialize(serializer)
}

impl Partial {
    fn of(entries: &[(String, String)]) -> Self {
        let value = |name: &str| {
            let found = entries.iter().rev().find(|(field, _)| field == name);
            found.map(|(_, value)| value.clone())
        };
        Self { f0: value("f0"), f1: value("f1"), f2: value("f2") }
    }
}

/// The names of the records. Some operations use all fields, so each record is one partition of the
/// search and must stay small.
pub(super) const NAMES: [&str; 3] = ["record1", "record2", "record3"];

/// Draws an operation on a record.
pub(super) fn draw(generator: &mut Generator<'_>, reads: bool) -> Drawn<RecordOperation> {
    let name = *generator.rng.pick(&NAMES);
    let operation = if reads { generator.record_read() } else { generator.record_write(name) };
    let call = call(&TextRecord::new(name), &operation);
    Drawn { name, operation, call }
}

fn call(record: &TextRecord, operation: &RecordOperation) -> ClientCall {
    use AnyTicket::{Count, Fields, Flag, Value};
    use RecordOperation as Op;
    let named = |name: &String| Field::<String, Cbor>::named(name.clone());
    match operation {
        Op::Set { field, value } => typed(record.set(&named(field), value), Value),
        Op::Insert { field, value } => typed(record.insert(&named(field), value), Value),
        Op::UpdateIf { field, value, expected } => {
            typed(record.update_if(&named(field), value, expected), Flag)
        }
        Op::Delete { field } => typed(record.delete(&named(field)), Flag),
        Op::Clear => typed(record.clear(), Count),
        Op::Read { field } => typed(record.read(&named(field)), Value),
        Op::ReadInstance { .. } => typed(record.read_instance(), AnyTicket::Instance),
        Op::InsertInstance { entries } => {
            typed(record.insert_instance(&Partial::of(entries)), Fields)
        }
        Op::UpdateInstanceIf { entries, expected } => {
            typed(record.update_instance_if(&Partial::of(entries), &Partial::of(expected)), Flag)
        }
    }
}

impl Generator<'_> {
    fn record_write(&mut self, record: &'static str) -> RecordOperation {
        let field = (*self.rng.pick(&FIELDS)).to_owned();
        let value = self.value_for(record, &field);
        let expected = self.last_values.get(record, &field);
        match self.rng.between(0, 99) {
            0..26 => RecordOperation::Set { field, value },
            26..42 => RecordOperation::Insert { field, value },
            42..58 => RecordOperation::UpdateIf { field, value, expected },
            58..72 => RecordOperation::Delete { field },
            72..75 => RecordOperation::Clear,
            75..84 => RecordOperation::InsertInstance { entries: self.some_entries() },
            _ => self.update_of_instance(record),
        }
    }

    fn record_read(&mut self) -> RecordOperation {
        if self.rng.chance(600_000) {
            RecordOperation::Read { field: (*self.rng.pick(&FIELDS)).to_owned() }
        } else {
            RecordOperation::ReadInstance { fields: FIELDS.map(str::to_owned).into() }
        }
    }

    /// Compares some fields with the last known values, and sets some, possibly others.
    fn update_of_instance(&mut self, record: &'static str) -> RecordOperation {
        let (entries, compared) = (self.some_entries(), self.some_fields());
        let entry = |name: String| (name.clone(), self.last_values.get(record, &name));
        let expected = compared.into_iter().map(entry).collect();
        RecordOperation::UpdateInstanceIf { entries, expected }
    }

    fn some_entries(&mut self) -> Vec<(String, String)> {
        (0..).zip(self.some_fields()).map(|(part, name)| (name, self.value(part))).collect()
    }

    /// Returns one to three different fields in declaration order.
    fn some_fields(&mut self) -> Vec<String> {
        let (first, count) = (self.rng.between(0, 2), self.rng.between(1, 3));
        let (first, count) = (first as usize, count as usize);
        FIELDS.iter().skip(first).take(count).map(|&name| name.to_owned()).collect()
    }
}

/// Reads a reported change. Returns `None` if it is not a change to a record with text fields.
pub(super) fn report(change: &hamok::events::Change) -> Option<Report> {
    let record = Record::<(), Cbor>::named(change.collection().to_owned()).ok()?;
    let text = |bytes| Field::<String, Cbor>::new("").decode(&bytes).ok();
    let change = match record.event(change)? {
        RecordEvent::Insert { field: key, value } => Change::Insert { key, value: text(value)? },
        RecordEvent::Update { field: key, old, new } => {
            Change::Update { key, old: text(old)?, new: text(new)? }
        }
        RecordEvent::Remove { field: key, value } => Change::Remove { key, value: text(value)? },
        RecordEvent::Clear => Change::Clear,
        RecordEvent::Dropped | _ => return None,
    };
    Some(Report::Change(change))
}

/// Returns the fields of a record on one node.
pub(super) fn contents(node: &Node, name: &'static str) -> State<String> {
    let text = |value: &hamok::results::FieldValue| {
        Field::<String, Cbor>::new("").decode(value).unwrap_or_default()
    };
    let record = node.record(&Record::<(), Cbor>::new(name));
    State::Entries(record.iter().map(|(field, value)| (field, text(&value))).collect())
}
