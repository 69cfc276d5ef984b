//! What a client can follow.

use alloc::boxed::Box;

use crate::commands::{KeyRange, KeySpan};
use crate::types::{Bytes, Name};

/// A collection, or some keys of a map.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Follow {
    pub(crate) name: Name,
    /// Empty for the whole collection. For an emitter, the name of an event.
    pub(crate) prefix: Bytes,
    /// Limits what follows the prefix in a key. So a right to the prefix covers the follow, whatever its bounds are.
    pub(crate) bounds: Option<Box<KeySpan>>,
}

impl Follow {
    pub(crate) fn of_prefix(name: Name, prefix: Bytes) -> Self {
        Self { name, prefix, bounds: None }
    }

    pub(crate) fn of_range(name: Name, range: &KeyRange) -> Self {
        let prefix = range.common_prefix();
        let bounds = KeySpan::of_range(range, prefix.len());
        Self { name, prefix: prefix.into(), bounds: Some(Box::new(bounds)) }
    }

    pub(crate) fn is_whole(&self) -> bool {
        self.prefix.is_empty() && self.bounds.is_none()
    }

    pub(crate) fn keys(&self) -> KeySpan {
        match &self.bounds {
            Some(bounds) => bounds.behind(&self.prefix),
            None => KeySpan::of_prefix(&self.prefix),
        }
    }

    /// Returns the bytes of its prefix and its bounds.
    pub(crate) fn size(&self) -> u64 {
        let mut size = self.prefix.len_u64();
        if let Some(bounds) = &self.bounds {
            size += bounds.start.len_u64() + bounds.end.as_ref().map_or(0, Bytes::len_u64);
        }
        size
    }
}
