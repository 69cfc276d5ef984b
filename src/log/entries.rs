//! Log entries, and validated slices of the log.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use serde::de::{Deserialize, Deserializer, Error as _};
use serde::ser::{Serialize, Serializer};
use serde::{Deserialize as DeriveDeserialize, Serialize as DeriveSerialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::config::{RemoteQueueLimits, SessionLimits};
use crate::types::{Bytes, Configuration, EntryId, GroupId, Index, List, Malformed, Term, Writer};

/// An entry of the replicated log.
#[derive(Debug, PartialEq)]
pub struct Entry {
    pub(crate) id: EntryId,
    pub(crate) payload: Payload,
}

/// The content of an entry. Append-only: the position of a variant is its code on the wire and on
/// disk.
#[derive(Clone, Debug, PartialEq, DeriveSerialize, DeriveDeserialize)]
pub(crate) enum Payload {
    /// The first entry of a leader, which commits the entries of earlier terms (Raft §8).
    Noop,
    /// The first entry of the log, and only that.
    Founding(Box<Founding>),
    /// An encoded command for the replicated state.
    Command(Bytes),
    /// A new configuration. It takes effect when it is appended (Raft §6).
    Members(Box<Configuration>),
    /// This number of ticks has passed.
    Time(u64),
}

/// The initial state of a group.
#[derive(Clone, Debug, PartialEq, DeriveSerialize, DeriveDeserialize)]
pub(crate) struct Founding {
    pub(crate) group: GroupId,
    pub(crate) configuration: Configuration,
    pub(crate) sessions: SessionLimits,
    pub(crate) remote_queue: RemoteQueueLimits,
    /// In ticks. See [`Config::lock_timeout`](crate::Config::lock_timeout).
    pub(crate) lock_timeout: u64,
}

/// Consecutive entries of a log, and the id of the entry before them.
///
/// Every value is valid: the indexes are contiguous, the terms do not decrease, and exactly the
/// first entry of the log is a `Founding`.
///
/// Clones share their memory.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct LogSlice(Arc<Entries>);

#[derive(Debug, PartialEq)]
struct Entries {
    previous: EntryId,
    last: EntryId,
    size: u64,
    list: List<Entry>,
}

impl Entry {
    /// Returns the index and term.
    #[must_use]
    pub fn id(&self) -> EntryId {
        self.id
    }

    /// Returns the encoded command, or `None` for internal entries.
    #[must_use]
    pub fn command(&self) -> Option<&[u8]> {
        match &self.payload {
            Payload::Command(bytes) => Some(bytes),
            Payload::Noop | Payload::Founding(_) | Payload::Members(_) | Payload::Time(_) => None,
        }
    }

    /// Returns the new configuration if the entry changes it.
    #[must_use]
    #[inline]
    pub fn configuration(&self) -> Option<&Configuration> {
        match &self.payload {
            Payload::Founding(founding) => Some(&founding.configuration),
            Payload::Members(configuration) => Some(configuration),
            Payload::Noop | Payload::Command(_) | Payload::Time(_) => None,
        }
    }

    /// Returns a digest of the index, term and content.
    #[must_use]
    pub fn digest(&self) -> u64 {
        let mut bytes = Vec::with_capacity(128);
        Writer(&mut bytes).data(&(self.id, &self.payload));
        xxh3_64(&bytes)
    }

    /// Returns the bytes that count against limits.
    #[inline(always)]
    pub(crate) fn size(&self) -> u64 {
        self.payload.size()
    }
}

// Not derived, so that the clone of a command needs no call.
impl Clone for Entry {
    #[inline(always)]
    fn clone(&self) -> Self {
        if let Payload::Command(command) = &self.payload {
            return Self { id: self.id, payload: Payload::Command(command.clone()) };
        }
        Self { id: self.id, payload: self.payload.clone() }
    }
}

impl Payload {
    /// Returns the bytes that an entry with this payload counts against limits.
    #[inline(always)]
    pub(crate) fn size(&self) -> u64 {
        match self {
            Self::Command(bytes) => OVERHEAD + bytes.len_u64(),
            Self::Founding(founding) => OVERHEAD + founding.configuration.size(),
            Self::Members(configuration) => OVERHEAD + configuration.size(),
            Self::Noop | Self::Time(_) => OVERHEAD,
        }
    }
}

impl LogSlice {
    /// Validates the terms and payloads of entries after `previous`.
    pub(crate) fn new(
        previous: EntryId,
        entries: impl IntoIterator<Item = (Term, Payload)>,
    ) -> Result<Self, Malformed> {
        let entries = entries.into_iter();
        // A long message may state a wrong number.
        let mut checked = List::with_capacity(entries.size_hint().1.unwrap_or(0).min(1024));
        let mut last = previous;
        for (term, payload) in entries {
            let index = Index::try_from(last.index.get() + 1).map_err(|_| Malformed)?;
            let founds = matches!(payload, Payload::Founding(_));
            if term < last.term || term == Term::ZERO || founds != (index.get() == 1) {
                return Err(Malformed);
            }
            last = EntryId::new(index, term);
            checked.push(Entry { id: last, payload });
        }
        Ok(Self::from_log(previous, checked))
    }

    /// Creates a slice of consecutive entries of a log, which are valid already.
    #[inline]
    pub(crate) fn from_log(previous: EntryId, entries: List<Entry>) -> Self {
        let size = entries.iter().map(Entry::size).sum();
        Self::with_size(previous, entries, size)
    }

    /// Like [`from_log`](Self::from_log), if the size of the entries is known.
    #[inline]
    pub(super) fn with_size(previous: EntryId, entries: List<Entry>, size: u64) -> Self {
        debug_assert!(
            entries.first().is_none_or(|first| first.id.index == previous.index.next()),
            "the slice after {previous} starts with {:?}",
            entries.first().map(Entry::id)
        );
        let last = entries.last().map_or(previous, Entry::id);
        Self(Arc::new(Entries { previous, last, size, list: entries }))
    }

    /// Returns the id of the entry before the slice.
    pub(crate) fn previous(&self) -> EntryId {
        self.0.previous
    }

    #[inline]
    pub(crate) fn entries(&self) -> &[Entry] {
        &self.0.list
    }

    /// Returns the id of the last entry, or [`previous`](Self::previous) if the slice is empty.
    pub(crate) fn last(&self) -> EntryId {
        self.0.last
    }

    pub(crate) fn size(&self) -> u64 {
        self.0.size
    }

    /// Returns about how many bytes the encoding needs.
    pub(crate) fn encoded_bytes(&self) -> usize {
        usize::try_from(self.size() - (OVERHEAD - 8) * self.entries().len() as u64).unwrap_or(0)
    }
}

impl Serialize for LogSlice {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        struct Items<'a>(&'a [Entry]);

        impl Serialize for Items<'_> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_seq(self.0.iter().map(|entry| (entry.id.term, &entry.payload)))
            }
        }

        (self.previous(), Items(self.entries())).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for LogSlice {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (previous, items) = <(EntryId, Vec<(Term, Payload)>)>::deserialize(deserializer)?;
        Self::new(previous, items).map_err(|Malformed| D::Error::custom("invalid log slice"))
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.payload {
            Payload::Noop => write!(f, "{} noop", self.id),
            Payload::Founding(founding) => {
                write!(f, "{} founding {}", self.id, founding.configuration)
            }
            Payload::Command(bytes) => write!(f, "{} command of {} bytes", self.id, bytes.len()),
            Payload::Members(configuration) => write!(f, "{} members {configuration}", self.id),
            Payload::Time(ticks) => write!(f, "{} time +{ticks}", self.id),
        }
    }
}

impl fmt::Display for LogSlice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "after {}", self.previous())?;
        match self.entries() {
            [] => f.write_str(" nothing"),
            [only] => write!(f, " {}", only.id),
            [first, .., last] => write!(f, " {}..{}", first.id, last.id),
        }
    }
}

/// The approximate memory of an entry without its command.
const OVERHEAD: u64 = 64;

#[cfg(test)]
mod tests {
    use super::*;

    fn id(index: u64, term: u64) -> EntryId {
        EntryId::new(Index::new(index), Term::new(term))
    }

    #[test]
    fn slices_with_invalid_terms_or_foundings_are_rejected() {
        let noop = |term| (Term::new(term), Payload::Noop);
        assert!(LogSlice::new(id(3, 2), [noop(2), noop(2), noop(5)]).is_ok());
        assert_eq!(LogSlice::new(id(3, 2), [noop(3), noop(2)]), Err(Malformed));
        assert_eq!(LogSlice::new(id(3, 2), [noop(1)]), Err(Malformed));
        assert_eq!(
            LogSlice::new(EntryId::ZERO, [noop(1)]),
            Err(Malformed),
            "the first entry must be a founding"
        );
        assert_eq!(LogSlice::new(EntryId::ZERO, [noop(0)]), Err(Malformed));
        assert_eq!(LogSlice::new(id(Index::MAX.get(), 1), [noop(1)]), Err(Malformed));
    }

    #[test]
    fn the_last_entry_of_an_empty_slice_is_the_previous_one() {
        let slice = LogSlice::new(id(3, 2), [(Term::new(4), Payload::Noop)]).unwrap();
        assert_eq!((slice.previous(), slice.last()), (id(3, 2), id(4, 4)));
        assert_eq!(LogSlice::new(id(3, 2), []).unwrap().last(), id(3, 2));
    }
}
