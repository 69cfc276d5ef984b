//! The latest changes of a node, so that a client or a stream can continue where it was.

use alloc::collections::VecDeque;
use core::hash::{Hash, Hasher};

use crate::commands::{Change, ChangeKind, EntryChange, QueueChange};
use crate::replica::Mark;
use crate::types::{Index, Name};

#[derive(Debug, Default)]
pub(crate) struct History {
    /// With their sizes.
    items: VecDeque<(Recorded, u64)>,
    pub(crate) bytes: u64,
    pub(super) limit: u64,
    /// It has everything after this index.
    complete_after: Index,
    /// How many of the last items a gateway has not read. They are kept, even above the limit.
    unread: Option<usize>,
    /// Whether a snapshot was loaded since the gateway has read.
    has_gap: bool,
}

#[derive(Clone, Debug, Hash)]
pub(crate) enum Recorded {
    Change(Change),
    Mark(Index, Mark),
}

impl History {
    pub(super) fn new(complete_after: Index) -> Self {
        Self { complete_after, ..Self::default() }
    }

    #[inline(never)]
    pub(super) fn record(&mut self, index: Index, changes: &[Change], marks: &[Mark]) {
        let marks = marks.iter().map(|mark| Recorded::Mark(index, mark.clone()));
        for item in changes.iter().map(|it| Recorded::Change(detached(it))).chain(marks) {
            let mut size = Size(size_of::<(Recorded, u64)>() as u64);
            item.hash(&mut size);
            self.bytes += size.0;
            self.items.push_back((item, size.0));
            self.unread.iter_mut().for_each(|unread| *unread += 1);
        }
        while self.bytes > self.limit
            && self.items.len() > self.unread.unwrap_or(0)
            && let Some((oldest, size)) = self.items.pop_front()
        {
            (self.complete_after, self.bytes) = (oldest.index(), self.bytes - size);
        }
    }

    /// Continues after a snapshot that covers this index.
    pub(super) fn restart(&mut self, index: Index) {
        let (limit, unread) = (self.limit, self.unread.map(|_| 0));
        *self = Self { limit, unread, complete_after: index, has_gap: true, ..Self::default() };
    }

    pub(crate) fn after(&self, index: Index) -> Option<impl ExactSizeIterator<Item = &Recorded>> {
        let first = self.items.partition_point(|(item, _)| item.index() <= index);
        (index >= self.complete_after).then(|| self.items.range(first..).map(|(item, _)| item))
    }

    /// Returns whether something is missing before the new items, and those items.
    pub(crate) fn take_unread(&mut self) -> (bool, impl Iterator<Item = &Recorded>) {
        let first = self.items.len() - self.unread.replace(0).unwrap_or(0);
        (core::mem::take(&mut self.has_gap), self.items.range(first..).map(|(item, _)| item))
    }
}

impl Recorded {
    fn index(&self) -> Index {
        match self {
            Self::Change(Change { index, .. }) | Self::Mark(index, _) => *index,
        }
    }

    /// Returns the collection, and the key if only one entry of a map is concerned.
    pub(crate) fn subject(&self) -> (&Name, Option<&[u8]>) {
        match self {
            Self::Change(change) => (&change.name, change.map_key()),
            Self::Mark(_, Mark::Renewed(name, key)) => (name, Some(key)),
            Self::Mark(_, Mark::Replaced(name)) => (name, None),
        }
    }
}

/// Returns a copy that does not keep the message with its command in memory.
fn detached(change: &Change) -> Change {
    use EntryChange::{Insert, Update};
    let mut change = change.clone();
    if let ChangeKind::Map(Insert(new) | Update { new, .. })
    | ChangeKind::Record(Insert(new) | Update { new, .. }) = &mut change.kind
    {
        new.detach(MOST_WASTE);
    } else if let ChangeKind::Queue(QueueChange::Add { value }) = &mut change.kind {
        value.detach(MOST_WASTE);
    }
    change
}

/// Counts the bytes of what is hashed.
struct Size(u64);

impl Hasher for Size {
    fn write(&mut self, bytes: &[u8]) {
        self.0 += bytes.len() as u64;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

const MOST_WASTE: usize = 64;
