//! Operations and reads that an external store executes, and their results.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

use super::map::EntryChange;
use super::size::{size_of_pairs, size_of_values};
use super::store_error::StoreError;
use crate::types::{Bytes, KeyValue};

/// An operation on the entries of one [`RemoteMap`](crate::RemoteMap), which the external store
/// executes atomically.
///
/// Encoded in the log: append only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Hash)]
#[non_exhaustive]
pub enum RemoteOperation {
    /// Sets the value of each key, in order. Returns [`RemoteAnswer::Values`]: the previous value
    /// of each.
    Set(Vec<(Bytes, Bytes)>),
    /// Sets the value of each key that has none, in order. Returns [`RemoteAnswer::Values`]: the
    /// existing value of each, or `None` if the new value was inserted.
    Insert(Vec<(Bytes, Bytes)>),
    /// Sets the value of a key if its current value is `expected`. Returns [`RemoteAnswer::Flags`]
    /// with one element: whether it did.
    UpdateIf {
        /// The key.
        key: Bytes,
        /// The new value.
        value: Bytes,
        /// The expected current value.
        expected: Bytes,
    },
    /// Removes keys. Returns [`RemoteAnswer::Values`]: the previous value of each.
    Remove(Vec<Bytes>),
    /// Removes a key if its current value is `expected`. Returns [`RemoteAnswer::Flags`] with one
    /// element: whether it did.
    RemoveIf {
        /// The key.
        key: Bytes,
        /// The expected current value.
        expected: Bytes,
    },
    /// Removes keys without returning their values. Returns [`RemoteAnswer::Flags`]: whether each
    /// key had a value.
    Delete(Vec<Bytes>),
    /// Removes all entries, but not the map's [`RemoteRow`](crate::stores::RemoteRow). Returns
    /// [`RemoteAnswer::Count`]: the number of entries removed.
    Clear,
    /// Changes no entries. The call only updates the map's [`RemoteRow`](crate::stores::RemoteRow). Returns
    /// [`RemoteAnswer::Nothing`]. It also takes the place of an operation that was
    /// [given up](crate::RemoteMap::give_up).
    Adopt,
}

/// A read of the entries that an external store keeps for one [`RemoteMap`](crate::RemoteMap).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum RemoteQuery {
    /// Reads the values of keys. Returns [`RemoteAnswer::Values`].
    Get(Vec<Bytes>),
    /// Counts the entries. Returns [`RemoteAnswer::Count`].
    Len,
    /// Reads a page of keys, in any stable order. Returns [`RemoteAnswer::Keys`].
    Keys {
        /// The `next` of the previous page, or `None` for the first page.
        cursor: Option<Bytes>,
        /// The approximate number of items to return.
        limit: u64,
    },
    /// Reads a page of entries, in any stable order. Returns [`RemoteAnswer::Entries`].
    Entries {
        /// The `next` of the previous page, or `None` for the first page.
        cursor: Option<Bytes>,
        /// The approximate number of items to return.
        limit: u64,
    },
}

/// The successful result of an operation or a read on an external store.
///
/// Encoded in the log: append only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Hash)]
#[non_exhaustive]
pub enum RemoteAnswer {
    /// The operation has no result.
    Nothing,
    /// The value of each requested key, in order, or `None`.
    Values(Vec<Option<Bytes>>),
    /// A flag for each requested key, in order.
    Flags(Vec<bool>),
    /// A number of entries.
    Count(u64),
    /// A page of keys.
    Keys {
        /// The keys.
        keys: Vec<Bytes>,
        /// The cursor of the next page, or `None` if this is the last one.
        next: Option<Bytes>,
    },
    /// A page of entries.
    Entries {
        /// The entries.
        entries: Vec<(Bytes, Bytes)>,
        /// The cursor of the next page, or `None` if this is the last one.
        next: Option<Bytes>,
    },
    /// The operation succeeded, but its result does not fit into a log entry. Valid for every
    /// operation.
    ///
    /// The call ends with [`Unknown::ResultUnavailable`](crate::Unknown::ResultUnavailable), and the nodes emit
    /// [`Event::Unreported`](crate::events::Event::Unreported) instead of its changes.
    TooLarge {
        /// The size of the result's keys and values in bytes.
        bytes: u64,
    },
    /// A [plain store](crate::stores::PlainStore) has failed with this error, and may still execute the operation. Valid for
    /// every operation.
    ///
    /// The operation is not repeated, and ends as after `TooLarge`.
    Uncertain(StoreError),
}

/// The final outcome of an operation on an external store. Repeated calls return the same outcome.
///
/// Encoded in the log: append only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Hash)]
pub enum RemoteOutcome {
    /// The operation succeeded, with this result.
    Done(RemoteAnswer),
    /// The store rejected the operation permanently and changed nothing.
    Failed(StoreError),
}

/// A command for the queue of a remote map.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum RemoteCommand {
    Run {
        operation: RemoteOperation,
        /// Whether to report the changes.
        events: bool,
    },
    /// The calls up to this one [adopt](crate::stores::RemoteFence::adopt) the row of the external store.
    Adopt,
    /// Gives up the stalled operation. It is answered at once, and not queued.
    GiveUp,
}

/// What is known of an operation that its store has not completed in time. Encoded in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum StallStage {
    /// Another operation of its batch may be the cause.
    InBatch,
    Alone,
    /// The leader no longer passes it to the store.
    GivenUp,
}

impl RemoteOperation {
    /// Returns the keys that the operation names, in order. A key can appear several times.
    #[must_use]
    pub fn keys(&self) -> Vec<Bytes> {
        match self {
            Self::Set(entries) | Self::Insert(entries) => {
                entries.iter().map(|(key, _)| key.clone()).collect()
            }
            Self::UpdateIf { key, .. } | Self::RemoveIf { key, .. } => [key.clone()].into(),
            Self::Remove(keys) | Self::Delete(keys) => keys.clone(),
            Self::Clear | Self::Adopt => Vec::new(),
        }
    }

    /// Returns the size of its keys and values in bytes.
    pub(crate) fn size(&self) -> u64 {
        match self {
            Self::Set(entries) | Self::Insert(entries) => size_of_pairs(entries),
            Self::UpdateIf { key, value, expected } => {
                key.len_u64() + value.len_u64() + expected.len_u64()
            }
            Self::Remove(keys) | Self::Delete(keys) => size_of_values(keys),
            Self::RemoveIf { key, expected } => key.len_u64() + expected.len_u64(),
            Self::Clear | Self::Adopt => 0,
        }
    }

    /// Returns whether the answer has the variant and the length that this operation requires, or
    /// is valid for every operation.
    #[must_use]
    pub fn may_answer(&self, answer: &RemoteAnswer) -> bool {
        match (self, answer) {
            (Self::Set(entries) | Self::Insert(entries), RemoteAnswer::Values(values)) => {
                entries.len() == values.len()
            }
            (Self::Remove(keys), RemoteAnswer::Values(values)) => keys.len() == values.len(),
            (Self::Delete(keys), RemoteAnswer::Flags(flags)) => keys.len() == flags.len(),
            (Self::UpdateIf { .. } | Self::RemoveIf { .. }, RemoteAnswer::Flags(flags)) => {
                flags.len() == 1
            }
            (Self::Clear, RemoteAnswer::Count(_))
            | (Self::Adopt, RemoteAnswer::Nothing)
            | (_, RemoteAnswer::TooLarge { .. } | RemoteAnswer::Uncertain(_)) => true,
            (
                Self::Set(_)
                | Self::Insert(_)
                | Self::UpdateIf { .. }
                | Self::Remove(_)
                | Self::RemoveIf { .. }
                | Self::Delete(_)
                | Self::Clear
                | Self::Adopt,
                _,
            ) => false,
        }
    }

    /// Returns the changes that the operation made, given its answer.
    pub(crate) fn changes(&self, answer: &RemoteAnswer) -> Vec<EntryChange> {
        let remove = |key: &Bytes, value: &Bytes| EntryChange::Remove(KeyValue::new(key, value));
        let values = match answer {
            RemoteAnswer::Values(values) => values.as_slice(),
            RemoteAnswer::Nothing
            | RemoteAnswer::Flags(_)
            | RemoteAnswer::Count(_)
            | RemoteAnswer::Keys { .. }
            | RemoteAnswer::Entries { .. }
            | RemoteAnswer::TooLarge { .. }
            | RemoteAnswer::Uncertain(_) => &[],
        };
        let is_applied = matches!(answer, RemoteAnswer::Flags(flags) if flags.contains(&true));
        match self {
            Self::Set(entries) => {
                let written = entries.iter().zip(values);
                written.map(|((key, value), old)| written_entry(key, value, old.as_ref())).collect()
            }
            Self::Insert(entries) => {
                let inserted = entries.iter().zip(values).filter(|(_, old)| old.is_none());
                inserted.map(|((key, value), _)| written_entry(key, value, None)).collect()
            }
            Self::UpdateIf { key, value, expected } if is_applied => {
                [written_entry(key, value, Some(expected))].into()
            }
            Self::Remove(keys) => {
                let removed = keys.iter().zip(values);
                removed.filter_map(|(key, old)| Some(remove(key, old.as_ref()?))).collect()
            }
            Self::RemoveIf { key, expected } if is_applied => [remove(key, expected)].into(),
            Self::Clear if matches!(answer, RemoteAnswer::Count(count) if *count > 0) => {
                [EntryChange::Clear].into()
            }
            // The answer to a deletion does not contain the removed values.
            Self::Delete(_)
            | Self::UpdateIf { .. }
            | Self::RemoveIf { .. }
            | Self::Clear
            | Self::Adopt => Vec::new(),
        }
    }
}

impl RemoteQuery {
    /// Returns the size of its keys in bytes.
    pub(crate) fn size(&self) -> u64 {
        match self {
            Self::Get(keys) => size_of_values(keys),
            Self::Len => 0,
            Self::Keys { cursor, .. } | Self::Entries { cursor, .. } => {
                cursor.as_ref().map_or(0, Bytes::len_u64)
            }
        }
    }

    /// Returns whether the answer has the variant and the length that this query requires.
    #[must_use]
    pub fn may_answer(&self, answer: &RemoteAnswer) -> bool {
        match (self, answer) {
            (Self::Get(keys), RemoteAnswer::Values(values)) => keys.len() == values.len(),
            (Self::Len, RemoteAnswer::Count(_))
            | (Self::Keys { .. }, RemoteAnswer::Keys { .. })
            | (Self::Entries { .. }, RemoteAnswer::Entries { .. }) => true,
            (Self::Get(_) | Self::Len | Self::Keys { .. } | Self::Entries { .. }, _) => false,
        }
    }
}

impl RemoteAnswer {
    /// Returns the size of its keys and values in bytes.
    #[must_use]
    pub fn size(&self) -> u64 {
        let cursor = |next: &Option<Bytes>| next.as_ref().map_or(0, Bytes::len_u64);
        match self {
            Self::Nothing | Self::Count(_) | Self::TooLarge { .. } => 0,
            Self::Values(values) => values.iter().flatten().map(Bytes::len_u64).sum(),
            Self::Flags(flags) => flags.len() as u64,
            Self::Uncertain(error) => error.as_str().len() as u64,
            Self::Keys { keys, next } => size_of_values(keys) + cursor(next),
            Self::Entries { entries, next } => size_of_pairs(entries) + cursor(next),
        }
    }
}

impl RemoteOutcome {
    /// The outcome of an operation that may have taken effect. Every release can read it.
    pub(crate) const UNKNOWN: Self = Self::Done(RemoteAnswer::TooLarge { bytes: 0 });

    /// Returns whether the outcome does not show what the operation has done.
    pub(crate) fn is_unknown(&self) -> bool {
        matches!(self, Self::Done(RemoteAnswer::TooLarge { .. } | RemoteAnswer::Uncertain(_)))
    }

    /// Encodes the outcome for the map's [`RemoteRow`](crate::stores::RemoteRow).
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("an outcome serialises into memory")
    }

    /// Decodes an outcome of [`encode`](RemoteOutcome::encode). Returns `None` if the bytes are
    /// malformed.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        match postcard::take_from_bytes(bytes) {
            Ok((outcome, [])) => Some(outcome),
            Ok(_) | Err(_) => None,
        }
    }
}

impl fmt::Display for RemoteOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Set(entries) => write!(f, "set {} entries", entries.len()),
            Self::Insert(entries) => write!(f, "insert {} entries", entries.len()),
            Self::UpdateIf { key, value, expected } => {
                write!(f, "update {key} = {value} if {expected}")
            }
            Self::Remove(keys) => write!(f, "remove {} keys", keys.len()),
            Self::RemoveIf { key, expected } => write!(f, "remove {key} if {expected}"),
            Self::Delete(keys) => write!(f, "delete {} keys", keys.len()),
            Self::Clear => f.write_str("clear"),
            Self::Adopt => f.write_str("adopt"),
        }
    }
}

impl fmt::Display for RemoteAnswer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nothing => f.write_str("nothing"),
            Self::Values(values) => {
                let shown = values.iter().map(|value| match value {
                    Some(value) => alloc::format!("{value}"),
                    None => String::from("none"),
                });
                write!(f, "[{}]", shown.collect::<Vec<_>>().join(", "))
            }
            Self::Flags(flags) => write!(f, "{flags:?}"),
            Self::Count(count) => count.fmt(f),
            Self::Keys { keys, .. } => write!(f, "{} keys", keys.len()),
            Self::Entries { entries, .. } => write!(f, "{} entries", entries.len()),
            Self::Uncertain(error) => write!(f, "uncertain: {error}"),
            Self::TooLarge { bytes } => {
                write!(f, "result of {bytes} bytes is too large for the log")
            }
        }
    }
}

impl fmt::Display for RemoteOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Done(answer) => answer.fmt(f),
            Self::Failed(error) => write!(f, "failed: {error}"),
        }
    }
}

/// Returns the change that writes an entry, given its previous value.
fn written_entry(key: &Bytes, value: &Bytes, old: Option<&Bytes>) -> EntryChange {
    let new = KeyValue::new(key, value);
    match old {
        Some(old) => EntryChange::Update { old: KeyValue::new(key, old), new },
        None => EntryChange::Insert(new),
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;
    use alloc::vec;

    use super::*;

    fn bytes(text: &str) -> Bytes {
        text.as_bytes().into()
    }

    fn pairs(entries: &[(&str, &str)]) -> Vec<(Bytes, Bytes)> {
        entries.iter().map(|(key, value)| (bytes(key), bytes(value))).collect()
    }

    fn values(values: &[Option<&str>]) -> RemoteAnswer {
        RemoteAnswer::Values(values.iter().map(|value| value.map(bytes)).collect())
    }

    #[test]
    fn changes_are_derived_from_the_operation_and_its_answer() {
        use RemoteOperation::{Adopt, Clear, Delete, Insert, Remove, RemoveIf, Set, UpdateIf};

        let update_if = || UpdateIf { key: bytes("a"), value: bytes("2"), expected: bytes("1") };
        let remove_if = || RemoveIf { key: bytes("a"), expected: bytes("1") };
        let two = || pairs(&[("a", "1"), ("a", "2")]);
        let keys = || vec![bytes("a"), bytes("b")];
        let flags = |flags: &[bool]| RemoteAnswer::Flags(flags.to_vec());
        #[rustfmt::skip]
        let cases = [
            (Set(two()), values(&[None, Some("1")]), r#"insert "a" = "1"; update "a" = "2", was "1""#),
            (Set(vec![]), values(&[]), ""),
            (Insert(two()), values(&[None, Some("1")]), r#"insert "a" = "1""#),
            (Insert(two()), values(&[Some(""), Some("")]), ""),
            (update_if(), flags(&[true]), r#"update "a" = "2", was "1""#),
            (update_if(), flags(&[false]), ""),
            (Remove(keys()), values(&[None, Some("")]), r#"remove "b", was """#),
            (remove_if(), flags(&[true]), r#"remove "a", was "1""#),
            (remove_if(), flags(&[false]), ""),
            (Delete(keys()), flags(&[true, false]), ""),
            (Clear, RemoteAnswer::Count(2), "clear"),
            (Clear, RemoteAnswer::Count(0), ""),
            (Adopt, RemoteAnswer::Nothing, ""),
        ];
        let answers: Vec<RemoteAnswer> =
            cases.iter().map(|(_, answer, _)| answer.clone()).collect();
        for (operation, answer, changes) in cases {
            assert!(operation.may_answer(&answer), "{operation}: {answer}");
            let text = |change| crate::commands::ChangeKind::Map(change).to_string();
            let changed: Vec<String> = operation.changes(&answer).into_iter().map(text).collect();
            assert_eq!(changed.join("; "), changes, "{operation}: {answer}");
            for other in answers.iter().filter(|other| !operation.may_answer(other)) {
                assert_ne!(answer, *other, "{operation}");
            }
        }
    }

    #[test]
    fn answers_with_a_wrong_variant_or_length_are_detected() {
        let set = RemoteOperation::Set(pairs(&[("a", "1")]));
        let wrong = [values(&[]), values(&[None, None]), RemoteAnswer::Nothing];
        assert!(wrong.iter().all(|answer| !set.may_answer(answer)));
        let get = RemoteQuery::Get(vec![bytes("a")]);
        assert!(get.may_answer(&values(&[None])));
        assert!(wrong.iter().all(|answer| !get.may_answer(answer)));
    }

    #[test]
    fn outcomes_are_decoded_as_encoded_and_errors_are_truncated() {
        let long = "é".repeat(1 << 10);
        let error = StoreError::new(&long);
        assert_eq!(error.as_str().len(), 1 << 10);
        for outcome in
            [RemoteOutcome::Failed(error), RemoteOutcome::Done(values(&[None, Some("")]))]
        {
            let bytes = outcome.encode();
            assert_eq!(RemoteOutcome::decode(&bytes), Some(outcome));
            assert_eq!(RemoteOutcome::decode(&bytes[1..]), None);
            assert_eq!(RemoteOutcome::decode(&[&bytes[..], &[0]].concat()), None);
        }
    }
}
