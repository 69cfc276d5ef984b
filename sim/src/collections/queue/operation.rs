//! The operations on queues.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::collections::access::{Access, Action, Returns};
use crate::collections::text::{Text, Texts};

/// An operation on one queue of text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
pub enum QueueOperation {
    /// Appends a value.
    Push {
        /// The value.
        value: String,
    },
    /// Appends values atomically.
    PushAll {
        /// The values.
        values: Vec<String>,
    },
    /// Removes and returns the front value.
    Pop,
    /// Removes and returns values from the front atomically.
    PopMany {
        /// The maximum number of values.
        count: u64,
    },
    /// Removes all values and returns their number.
    Clear,
    /// Returns the front value.
    ReadFront,
    /// Returns the number of values.
    ReadLen,
}

impl QueueOperation {
    pub(crate) fn access(&self) -> Access<'_> {
        let write = |name, returns| Access::new(name, Action::Write, returns);
        match self {
            Self::Push { value } => write("push", Returns::Nothing).writing(vec![("", value)]),
            Self::PushAll { values } => write("push_all", Returns::Nothing)
                .writing(values.iter().map(|value| ("", value.as_str())).collect()),
            Self::Pop => write("pop", Returns::Value),
            Self::PopMany { .. } => write("pop_many", Returns::Values),
            Self::Clear => write("clear", Returns::Count),
            Self::ReadFront => Access::new("read_front", Action::Read, Returns::Value),
            Self::ReadLen => Access::new("read_len", Action::Read, Returns::Count),
        }
    }

    pub(crate) fn values_mut(&mut self) -> Vec<&mut String> {
        match self {
            Self::Push { value } => vec![value],
            Self::PushAll { values } => values.iter_mut().collect(),
            Self::Pop | Self::PopMany { .. } | Self::Clear | Self::ReadFront | Self::ReadLen => {
                Vec::new()
            }
        }
    }
}

impl fmt::Display for QueueOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Push { value } => write!(f, "push({})", Text(value)),
            Self::PushAll { values } => write!(f, "push_all({})", Texts(values)),
            Self::Pop => f.write_str("pop()"),
            Self::PopMany { count } => write!(f, "pop_many({count})"),
            Self::Clear => f.write_str("clear()"),
            Self::ReadFront => f.write_str("read_front()"),
            Self::ReadLen => f.write_str("read_len()"),
        }
    }
}
