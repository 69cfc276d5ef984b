//! The operations on maps.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::collections::access::{Access, Action, Returns, borrowed};
use crate::collections::text::{Pairs, Text};

/// An operation on one map of text, replicated or in an external store.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
#[expect(
    missing_docs,
    reason = "most are the method of `hamok::Map` with the same name and arguments"
)]
pub enum MapOperation {
    Set {
        key: String,
        value: String,
    },
    SetAll {
        entries: Vec<(String, String)>,
    },
    Insert {
        key: String,
        value: String,
    },
    InsertAll {
        entries: Vec<(String, String)>,
    },
    UpdateIf {
        key: String,
        value: String,
        expected: String,
    },
    Remove {
        key: String,
    },
    RemoveAll {
        keys: Vec<String>,
    },
    RemoveIf {
        key: String,
        expected: String,
    },
    Delete {
        key: String,
    },
    DeleteAll {
        keys: Vec<String>,
    },
    Clear,
    /// A transaction, only on replicated maps: if `key` has the value `expected`, it is removed, and
    /// `target` gets `value`.
    MoveIf {
        key: String,
        expected: String,
        target: String,
        value: String,
    },
    Read {
        key: String,
    },
    ReadAll {
        keys: Vec<String>,
    },
    ReadLen,
}

impl MapOperation {
    pub(crate) fn access(&self) -> Access<'_> {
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

    pub(crate) fn values_mut(&mut self) -> Vec<&mut String> {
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
            Self::Set { key, value } => write!(f, "set({key:?}, {})", Text(value)),
            Self::SetAll { entries } => write!(f, "set_all({})", Pairs(entries)),
            Self::Insert { key, value } => write!(f, "insert({key:?}, {})", Text(value)),
            Self::InsertAll { entries } => write!(f, "insert_all({})", Pairs(entries)),
            Self::UpdateIf { key, value, expected } => {
                write!(f, "update_if({key:?}, {}, {})", Text(value), Text(expected))
            }
            Self::Remove { key } => write!(f, "remove({key:?})"),
            Self::RemoveAll { keys } => write!(f, "remove_all({keys:?})"),
            Self::RemoveIf { key, expected } => {
                write!(f, "remove_if({key:?}, {})", Text(expected))
            }
            Self::Delete { key } => write!(f, "delete({key:?})"),
            Self::DeleteAll { keys } => write!(f, "delete_all({keys:?})"),
            Self::Clear => f.write_str("clear()"),
            Self::MoveIf { key, expected, target, value } => {
                write!(f, "move_if({key:?}, {}, {target:?}, {})", Text(expected), Text(value))
            }
            Self::Read { key } => write!(f, "read({key:?})"),
            Self::ReadAll { keys } => write!(f, "read_all({keys:?})"),
            Self::ReadLen => f.write_str("read_len()"),
        }
    }
}
