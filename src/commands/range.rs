//! Reads of a range of keys. They never enter the log.

use crate::types::Bytes;

/// Consecutive keys, ordered by their bytes, and the direction in which they are read and ranked.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct KeyRange {
    pub(crate) start: Boundary,
    /// If it precedes `start`, the range is empty.
    pub(crate) end: Boundary,
    pub(crate) is_reversed: bool,
}

/// A place between two keys.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Boundary {
    /// Before all keys with this prefix.
    Before(Bytes),
    /// After all keys with this prefix.
    After(Bytes),
}

/// A read of some entries of a range.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RangeQuery {
    pub(crate) range: KeyRange,
    pub(crate) window: Window,
}

/// The entries of a range that a read returns.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Window {
    From { rank: usize, limit: usize },
    After { key: Bytes, limit: usize },
    Around { key: Bytes, distance: usize },
}

impl KeyRange {
    pub(crate) fn with_prefix(prefix: &Bytes) -> Self {
        let (start, end) = (Boundary::Before(prefix.clone()), Boundary::After(prefix.clone()));
        Self { start, end, is_reversed: false }
    }

    /// Returns a prefix that all keys in the range have.
    pub(crate) fn common_prefix(&self) -> &[u8] {
        let (Boundary::Before(start) | Boundary::After(start)) = &self.start;
        let (Boundary::Before(end) | Boundary::After(end)) = &self.end;
        &start[..start.iter().zip(end.iter()).take_while(|(one, other)| one == other).count()]
    }
}

impl Boundary {
    /// Returns whether the boundary comes after `key`.
    pub(crate) fn follows(&self, key: &[u8]) -> bool {
        match self {
            Self::Before(prefix) => key < &**prefix,
            Self::After(prefix) => key < &**prefix || key.starts_with(prefix),
        }
    }

    fn size(&self) -> u64 {
        let (Self::Before(prefix) | Self::After(prefix)) = self;
        prefix.len_u64()
    }
}

impl RangeQuery {
    pub(super) fn size(&self) -> u64 {
        let key = match &self.window {
            Window::From { .. } => 0,
            Window::After { key, .. } | Window::Around { key, .. } => key.len_u64(),
        };
        // The two boundaries of a prefix share their memory.
        self.range.start.size().max(self.range.end.size()) + key
    }
}
