//! Commands, queries and changes of maps.

use alloc::boxed::Box;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::range::RangeQuery;
use super::size::{size_of_entries, size_of_values};
use crate::types::{Bytes, Identity, Index, KeyValue, Lifetime, List, Malformed, Owner, Reader};

/// An operation on a map. A list of one serves the calls on a single key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum MapCommand {
    Set(List<KeyValue>),
    Insert(List<KeyValue>),
    UpdateIf {
        entry: KeyValue,
        expected: Bytes,
    },
    UpdateIfVersion {
        entry: KeyValue,
        version: Index,
    },
    Remove(List<Bytes>),
    RemoveIf(KeyValue),
    Delete(List<Bytes>),
    Clear,
    /// Changes only when the entry expires.
    Renew(Bytes),
    /// Adds to a number, unless the sum is outside these limits. A key without a value counts as 0.
    Add {
        key: Bytes,
        number: i64,
        limits: (i64, i64),
    },
    /// Like `Add`, for numbers in CBOR.
    AddCbor {
        key: Bytes,
        number: i64,
        limits: (i64, i64),
    },
}

/// An operation that needs the index of a map.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum PrefixCommand {
    /// Creates the index, or adds a limited number of keys that it lacks.
    BuildIndex,
    /// Removes the first entries whose keys begin with these bytes.
    Delete { prefix: Bytes, limit: u64 },
}

/// When an entry expires after it was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Expiry {
    Never,
    /// The time does not change. A new entry never expires.
    Unchanged,
    /// After this number of ticks.
    After(u64),
    /// When this owner ends. `None` until a node executes the request, whose process it is.
    WithOwner(Option<Owner>),
}

/// A read of a map.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum MapQuery {
    Get(Vec<Bytes>),
    Len,
    /// Needs the complete index.
    Range(Box<RangeQuery>),
    TimeLeft(Bytes),
}

/// A change of one entry, or the removal of all entries.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) enum EntryChange {
    Insert(KeyValue),
    /// Both entries have the same key.
    Update {
        old: KeyValue,
        new: KeyValue,
    },
    Remove(KeyValue),
    Clear,
}

impl MapCommand {
    pub(super) fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(match reader.number()? {
            0 => Self::Set(reader.list(Reader::entry)?),
            1 => Self::Insert(reader.list(Reader::entry)?),
            2 => Self::UpdateIf { entry: reader.entry()?, expected: reader.bytes()? },
            3 => Self::UpdateIfVersion { entry: reader.entry()?, version: reader.index()? },
            4 => Self::Remove(reader.list(Reader::bytes)?),
            5 => Self::RemoveIf(reader.entry()?),
            6 => Self::Delete(reader.list(Reader::bytes)?),
            7 => Self::Clear,
            8 => Self::Renew(reader.bytes()?),
            9 => Self::Add {
                key: reader.bytes()?,
                number: reader.signed_number()?,
                limits: (reader.signed_number()?, reader.signed_number()?),
            },
            10 => Self::AddCbor {
                key: reader.bytes()?,
                number: reader.signed_number()?,
                limits: (reader.signed_number()?, reader.signed_number()?),
            },
            _ => return Err(Malformed),
        })
    }

    /// Returns the entries in the command that it may write.
    pub(crate) fn written(&self) -> &[KeyValue] {
        match self {
            Self::Set(entries) | Self::Insert(entries) => entries,
            Self::UpdateIf { entry, .. } | Self::UpdateIfVersion { entry, .. } => {
                core::slice::from_ref(entry)
            }
            Self::Remove(_)
            | Self::RemoveIf(_)
            | Self::Delete(_)
            | Self::Clear
            | Self::Renew(_)
            | Self::Add { .. }
            | Self::AddCbor { .. } => &[],
        }
    }

    pub(super) fn size(&self) -> u64 {
        match self {
            Self::Set(entries) | Self::Insert(entries) => size_of_entries(entries),
            Self::UpdateIf { entry, expected } => entry.len_u64() + expected.len_u64(),
            Self::UpdateIfVersion { entry, .. } | Self::RemoveIf(entry) => entry.len_u64(),
            Self::Remove(keys) | Self::Delete(keys) => size_of_values(keys),
            Self::Renew(key) | Self::Add { key, .. } | Self::AddCbor { key, .. } => key.len_u64(),
            Self::Clear => 0,
        }
    }
}

impl Expiry {
    /// Sets the owner to this process if there is to be one.
    pub(super) fn set_owner(&mut self, process: Identity) {
        if let Self::WithOwner(owner) = self {
            owner.get_or_insert(process.into());
        }
    }

    pub(super) fn owner(self) -> Option<Owner> {
        if let Self::WithOwner(owner) = self { owner } else { None }
    }

    /// Returns the lifetime of an entry that is written at the committed time `now`.
    #[inline]
    pub(crate) fn lifetime(self, now: u64, before: Lifetime) -> Lifetime {
        match self {
            Self::Never | Self::WithOwner(None) => Lifetime::Unlimited,
            Self::Unchanged => before,
            Self::After(ticks) => Lifetime::Until(now.saturating_add(ticks)),
            Self::WithOwner(Some(owner)) => Lifetime::Owned(owner),
        }
    }
}
