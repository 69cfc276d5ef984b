//! The state of a collection, and its changes.

use std::collections::VecDeque;
use std::{fmt, mem};

use hamok::internal::SortedMap;

use super::text::{list, table};

/// The contents of one collection.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum State<T> {
    /// The values of a map or a remote map by key, or those of a record by field.
    Entries(SortedMap<T, T>),
    /// The values of a queue, from front to back.
    Queue(VecDeque<T>),
}

/// A change of one entry, a change at the back or the front of a queue, or the removal of all values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change<T> {
    Insert { key: T, value: T },
    Update { key: T, old: T, new: T },
    Remove { key: T, value: T },
    Push { value: T },
    Pop { value: T },
    Clear,
}

/// What a node reports about a collection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Report {
    Change(Change<String>),
    /// Whether the queue is empty after the changes of the same log entry.
    IsEmpty(bool),
    /// The external store rejected the operation.
    Failed,
}

impl<T: Ord> State<T> {
    /// Applies a reported change. Returns false if the state contradicts it.
    pub(crate) fn apply_change(&mut self, change: Change<T>) -> bool {
        match (self, change) {
            (Self::Entries(it), Change::Insert { key, value }) => it.insert(key, value).is_none(),
            (Self::Entries(it), Change::Update { key, old, new }) => {
                it.insert(key, new) == Some(old)
            }
            (Self::Entries(it), Change::Remove { key, value }) => it.remove(&key) == Some(value),
            (Self::Entries(it), Change::Clear) => !mem::take(it).is_empty(),
            (Self::Queue(it), Change::Push { value }) => {
                it.push_back(value);
                true
            }
            (Self::Queue(it), Change::Pop { value }) => it.pop_front() == Some(value),
            (Self::Queue(it), Change::Clear) => !mem::take(it).is_empty(),
            (Self::Entries(_) | Self::Queue(_), _) => false,
        }
    }

    /// Returns whether the collection is empty.
    pub(crate) fn is_empty(&self) -> bool {
        match self {
            Self::Entries(entries) => entries.is_empty(),
            Self::Queue(values) => values.is_empty(),
        }
    }
}

impl<'a> State<&'a str> {
    /// Returns the values with their keys. The key of a queue's values is `""`.
    pub(crate) fn entries(&self) -> Vec<(&'a str, &'a str)> {
        match self {
            Self::Entries(entries) => entries.iter().map(|(key, value)| (*key, *value)).collect(),
            Self::Queue(values) => values.iter().map(|value| ("", *value)).collect(),
        }
    }
}

impl Change<String> {
    /// Returns the same change with borrowed values.
    pub(crate) fn borrowed(&self) -> Change<&str> {
        match self {
            Self::Insert { key, value } => Change::Insert { key, value },
            Self::Update { key, old, new } => Change::Update { key, old, new },
            Self::Remove { key, value } => Change::Remove { key, value },
            Self::Push { value } => Change::Push { value },
            Self::Pop { value } => Change::Pop { value },
            Self::Clear => Change::Clear,
        }
    }

    /// Returns the key of the entry that was changed.
    pub(crate) fn key(&self) -> Option<&str> {
        match self {
            Self::Insert { key, .. } | Self::Update { key, .. } | Self::Remove { key, .. } => {
                Some(key)
            }
            Self::Push { .. } | Self::Pop { .. } | Self::Clear => None,
        }
    }
}

impl<T: AsRef<str>> Change<T> {
    /// Returns the value that was written.
    pub(crate) fn written(&self) -> Option<&str> {
        match self {
            Self::Insert { value, .. } | Self::Update { new: value, .. } | Self::Push { value } => {
                Some(value.as_ref())
            }
            Self::Remove { .. } | Self::Pop { .. } | Self::Clear => None,
        }
    }
}

impl<T: fmt::Debug> fmt::Display for Change<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Insert { key, value } => write!(f, "insert {key:?} = {value:?}"),
            Self::Update { key, old, new } => write!(f, "update {key:?} = {new:?}, was {old:?}"),
            Self::Remove { key, value } => write!(f, "remove {key:?}, was {value:?}"),
            Self::Push { value } => write!(f, "add {value:?}"),
            Self::Pop { value } => write!(f, "remove {value:?}"),
            Self::Clear => f.write_str("clear"),
        }
    }
}

/// Shown as `{"a": "1"}` or `["1", "2"]`.
impl<T: AsRef<str>> fmt::Display for State<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Entries(entries) => f.write_str(&table(&Vec::from_iter(entries))),
            Self::Queue(values) => f.write_str(&list(values)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_contradictory_change_is_rejected() {
        let (map, queue) = (State::Entries([("a", "1")].into()), State::Queue(["1", "2"].into()));
        assert!(queue.clone().apply_change(Change::Pop { value: "1" }));
        for (state, change) in [
            (&map, Change::Insert { key: "a", value: "2" }),
            (&map, Change::Update { key: "a", old: "2", new: "3" }),
            (&map, Change::Remove { key: "a", value: "2" }),
            (&map, Change::Remove { key: "b", value: "1" }),
            (&State::Entries([].into()), Change::Clear),
            (&queue, Change::Pop { value: "2" }),
            (&State::Queue([].into()), Change::Pop { value: "1" }),
            (&State::Queue([].into()), Change::Clear),
        ] {
            assert!(!state.clone().apply_change(change), "{change} in {state}");
        }
    }
}
