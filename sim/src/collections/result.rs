//! The results of operations.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::text::{list, table, text};

/// The result of an [`Operation`](super::Operation) that was executed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum CallResult {
    /// A value, or none.
    Value(Option<String>),
    /// Values in queue order.
    Values(Vec<String>),
    /// Entries, in the order of the operation's arguments.
    Entries(Vec<(String, String)>),
    /// Keys, in the order of the operation's arguments.
    Keys(Vec<String>),
    /// Whether the operation had an effect.
    Flag(bool),
    /// A number of entries or values.
    Count(u64),
    /// No data.
    Nothing,
}

impl CallResult {
    /// Returns the values in the result.
    #[must_use]
    pub fn values(&self) -> Vec<&str> {
        match self {
            Self::Value(value) => value.iter().map(String::as_str).collect(),
            Self::Values(values) => values.iter().map(String::as_str).collect(),
            Self::Entries(entries) => entries.iter().map(|(_, value)| value.as_str()).collect(),
            Self::Keys(_) | Self::Flag(_) | Self::Count(_) | Self::Nothing => Vec::new(),
        }
    }
}

impl fmt::Display for CallResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Value(Some(value)) => f.write_str(&text(value)),
            Self::Value(None) => f.write_str("none"),
            Self::Values(values) => f.write_str(&list(values)),
            Self::Entries(entries) => f.write_str(&table(entries)),
            Self::Keys(keys) => write!(f, "{keys:?}"),
            Self::Flag(flag) => flag.fmt(f),
            Self::Count(count) => count.fmt(f),
            Self::Nothing => f.write_str("done"),
        }
    }
}
