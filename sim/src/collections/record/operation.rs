//! The operations on records. A record is one object whose fields are stored separately.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::collections::access::{Access, Action, Returns, borrowed};
use crate::collections::text::{Pairs, Text};

/// An operation on one record with text fields.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
pub enum RecordOperation {
    /// Sets a field and returns its previous value.
    Set {
        /// The field.
        field: String,
        /// Its value.
        value: String,
    },
    /// Sets a field if it has no value. Returns its existing value.
    Insert {
        /// The field.
        field: String,
        /// Its value.
        value: String,
    },
    /// Sets a field if it has the expected value.
    UpdateIf {
        /// The field.
        field: String,
        /// Its value.
        value: String,
        /// The expected value.
        expected: String,
    },
    /// Deletes the value of a field.
    Delete {
        /// The field.
        field: String,
    },
    /// Deletes the values of all fields and returns their number.
    Clear,
    /// Returns the value of a field.
    Read {
        /// The field.
        field: String,
    },
    /// Returns the values of several fields atomically.
    ReadInstance {
        /// The fields.
        fields: Vec<String>,
    },
    /// Sets the fields that have no value. Returns those that have one.
    InsertInstance {
        /// The fields and their values.
        entries: Vec<(String, String)>,
    },
    /// Sets fields if all expected values match, atomically.
    UpdateInstanceIf {
        /// The fields and their values.
        entries: Vec<(String, String)>,
        /// The fields to compare and their expected values.
        expected: Vec<(String, String)>,
    },
}

impl RecordOperation {
    pub(crate) fn access(&self) -> Access<'_> {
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

    pub(crate) fn values_mut(&mut self) -> Vec<&mut String> {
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
            Self::Set { field, value } => write!(f, "set({field:?}, {})", Text(value)),
            Self::Insert { field, value } => write!(f, "insert({field:?}, {})", Text(value)),
            Self::UpdateIf { field, value, expected } => {
                write!(f, "update_if({field:?}, {}, {})", Text(value), Text(expected))
            }
            Self::Delete { field } => write!(f, "delete({field:?})"),
            Self::Clear => f.write_str("clear()"),
            Self::Read { field } => write!(f, "read({field:?})"),
            Self::ReadInstance { fields } => write!(f, "read_instance({fields:?})"),
            Self::InsertInstance { entries } => {
                write!(f, "insert_instance({})", Pairs(entries))
            }
            Self::UpdateInstanceIf { entries, expected } => {
                write!(f, "update_instance_if({}, {})", Pairs(entries), Pairs(expected))
            }
        }
    }
}
