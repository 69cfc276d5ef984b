//! Commands and queries of records. Their changes are those of map entries.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::size::size_of_entries;
use crate::types::{Bytes, KeyValue, List};

/// An operation on a record.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum RecordCommand {
    Set(KeyValue),
    Insert(List<KeyValue>),
    UpdateIf { fields: List<KeyValue>, expected: List<KeyValue> },
    Delete { field: Bytes },
    Clear,
}

/// A read of a record.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum RecordQuery {
    Get(Vec<Bytes>),
}

impl RecordCommand {
    /// Returns the fields that the command may write.
    pub(crate) fn written(&self) -> &[KeyValue] {
        match self {
            Self::Set(field) => core::slice::from_ref(field),
            Self::Insert(fields) | Self::UpdateIf { fields, .. } => fields,
            Self::Delete { .. } | Self::Clear => &[],
        }
    }

    /// Returns the fields whose values it expects.
    pub(crate) fn compared(&self) -> &[KeyValue] {
        if let Self::UpdateIf { expected, .. } = self { expected } else { &[] }
    }

    pub(super) fn size(&self) -> u64 {
        match self {
            Self::Set(field) => field.len_u64(),
            Self::Insert(fields) => size_of_entries(fields),
            Self::UpdateIf { fields, expected } => {
                size_of_entries(fields) + size_of_entries(expected)
            }
            Self::Delete { field } => field.len_u64(),
            Self::Clear => 0,
        }
    }
}
