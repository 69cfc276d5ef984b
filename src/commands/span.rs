//! Consecutive keys in a form that can be compared: a prefix, a range or one key.

use super::change::Change;
use super::range::{Boundary, KeyRange};
use crate::types::Bytes;

/// The keys from `start` up to `end`, in the order of their bytes. The default has all keys. Only for `hamok-app`.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeySpan {
    pub(crate) start: Bytes,
    /// It is excluded. `None` is after all keys.
    pub(crate) end: Option<Bytes>,
}

impl KeySpan {
    /// Returns the keys that begin with these bytes.
    pub fn of_prefix(prefix: &[u8]) -> Self {
        Self { start: prefix.into(), end: first_after(prefix) }
    }

    /// Returns whether a change concerns one of its keys, or a whole collection.
    pub fn is_affected_by(&self, change: &Change) -> bool {
        change.map_key().is_none_or(|key| self.contains(key))
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        *self.start <= *key && self.ends_after(key)
    }

    /// Returns the keys of a range, without their first `skipped` bytes, which all of them share.
    pub(crate) fn of_range(range: &KeyRange, skipped: usize) -> Self {
        let first_key = |boundary: &Boundary| match boundary {
            Boundary::Before(prefix) => Some(prefix[skipped..].into()),
            Boundary::After(prefix) => first_after(&prefix[skipped..]),
        };
        match first_key(&range.start) {
            Some(start) => Self { start, end: first_key(&range.end) },
            None => Self { start: Bytes::default(), end: Some(Bytes::default()) },
        }
    }

    /// Returns the keys in which `prefix` is followed by one of these keys.
    pub(crate) fn behind(&self, prefix: &[u8]) -> Self {
        let end = match &self.end {
            Some(end) => Some([prefix, end].concat().into()),
            None => first_after(prefix),
        };
        Self { start: [prefix, &self.start].concat().into(), end }
    }

    pub(crate) fn to_range(&self) -> KeyRange {
        let end = match &self.end {
            Some(end) => Boundary::Before(end.clone()),
            None => Boundary::After(Bytes::default()),
        };
        KeyRange { start: Boundary::Before(self.start.clone()), end, is_reversed: false }
    }

    /// Returns its key, if it has exactly one.
    pub(crate) fn only_key(&self) -> Option<&[u8]> {
        let before_end = self.end.as_ref()?.strip_suffix(&[0])?;
        (*before_end == *self.start).then_some(before_end)
    }

    /// Returns the keys that both have, if there are any.
    pub(crate) fn intersection(&self, other: &Self) -> Option<Self> {
        let start = (&self.start).max(&other.start);
        if !self.ends_after(start) || !other.ends_after(start) {
            return None;
        }

        let end = self.end.iter().chain(&other.end).min().cloned();
        Some(Self { start: start.clone(), end })
    }

    pub(crate) fn ends_after(&self, key: &[u8]) -> bool {
        self.end.as_ref().is_none_or(|end| *key < **end)
    }
}

/// Returns the first key after all keys with this prefix.
fn first_after(prefix: &[u8]) -> Option<Bytes> {
    let last = prefix.iter().rposition(|byte| *byte < u8::MAX)?;
    let mut key = prefix[..=last].to_vec();
    key[last] += 1;
    Some(key.into())
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    /// Returns all keys of up to `len` bytes from both ends of the alphabet.
    fn keys(len: usize) -> Vec<Vec<u8>> {
        let mut all = Vec::from([Vec::new()]);
        if len > 0 {
            for rest in keys(len - 1) {
                all.extend([0, 1, 255].map(|first| [&[first], &rest[..]].concat()));
            }
        }
        all
    }

    fn ranges(len: usize) -> Vec<KeyRange> {
        let mut boundaries = Vec::new();
        for key in keys(len) {
            boundaries.push(Boundary::Before(key.clone().into()));
            boundaries.push(Boundary::After(key.into()));
        }

        let mut all = Vec::new();
        for start in &boundaries {
            for end in &boundaries {
                all.push(KeyRange { start: start.clone(), end: end.clone(), is_reversed: false });
            }
        }
        all
    }

    #[test]
    fn a_span_behind_the_common_prefix_has_the_keys_of_its_range() {
        for range in ranges(2) {
            let prefix = range.common_prefix();
            let span = KeySpan::of_range(&range, prefix.len()).behind(prefix);
            for key in keys(3) {
                let expected = !range.start.follows(&key) && range.end.follows(&key);
                assert_eq!(span.contains(&key), expected, "{key:?} in {range:?}");
            }
        }
    }

    #[test]
    fn intersections_agree_with_their_keys() {
        let mut spans = Vec::from_iter(ranges(1).iter().map(|range| KeySpan::of_range(range, 0)));
        spans.sort();
        spans.dedup();
        let keys: [&[u8]; 5] = [&[], &[0], &[1], &[2], &[255]];

        for one in &spans {
            for other in &spans {
                let both = one.intersection(other);
                for key in keys {
                    let is_found = both.as_ref().is_some_and(|both| both.contains(key));
                    assert_eq!(is_found, one.contains(key) && other.contains(key));
                }
            }
        }
    }
}
