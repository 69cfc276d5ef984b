//! The latest changes of a node, so that a client or a stream can continue where it was.
//!
//! It stores them as messages for clients, in a few large buffers. If it kept the values themselves, each write
//! would allocate and free memory that is in no cache.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use crate::commands::{Change, ChangeKind, CollectionKind, JobId, JobsChange, LockChange};
use crate::protocol::{Items, ToClient, Wire};
use crate::replica::Mark;
use crate::types::{Index, Name};

#[derive(Debug)]
pub(crate) struct History {
    /// Calls [`add`](Self::add). Through this pointer, a program without a history contains no encoder.
    pub(super) record: fn(&mut Self, Index, &[Change], &[Mark]),
    items: VecDeque<Recorded>,
    /// The keys and the messages of the items.
    buffers: VecDeque<Vec<u8>>,
    /// The buffer that was removed last.
    spare: Option<Vec<u8>>,
    /// How many buffers were removed.
    first_buffer: usize,
    bytes: u64,
    pub(super) limit: u64,
    /// It has everything after this index.
    complete_after: Index,
    /// How many of the last items a gateway has not read. They are kept, even above the limit.
    unread: Option<usize>,
    /// Whether a snapshot was loaded since the gateway has read.
    has_gap: bool,
}

/// A change or a mark.
#[derive(Debug)]
pub(crate) struct Recorded {
    index: Index,
    pub(crate) name: Name,
    pub(crate) kind: CollectionKind,
    /// Where the lease was opened whose client gets a lock or jobs.
    pub(crate) granted_to: Option<Index>,
    pub(crate) ended_job: Option<JobId>,
    has_key: bool,
    buffer: usize,
    /// Where its key begins, where its message begins, and where that ends.
    places: [usize; 3],
}

impl History {
    pub(super) fn new(complete_after: Index) -> Self {
        let (items, buffers, first_buffer, bytes, limit, unread, has_gap) = Default::default();
        Self {
            record: Self::add,
            items,
            buffers,
            spare: None,
            first_buffer,
            bytes,
            limit,
            complete_after,
            unread,
            has_gap,
        }
    }

    fn add(&mut self, index: Index, changes: &[Change], marks: &[Mark]) {
        for change in changes {
            let subject = (&change.name, change.kind(), change.map_key());
            let item = self.push(index, subject, &|out| change.put_message(out));
            item.granted_to = granted_to(change);
            item.ended_job = change.ended_job();
        }
        for mark in marks {
            match mark {
                Mark::Renewed(name, key) => {
                    let message = ToClient::Renewed(index, name.clone(), key.clone());
                    self.push(index, (name, CollectionKind::Map, Some(key)), &|out| {
                        message.put(out)
                    })
                }
                Mark::Replaced(name) => {
                    self.push(index, (name, CollectionKind::Map, None), &|_| {})
                }
            };
        }
        if self.bytes > self.limit {
            self.remove_oldest();
        }
    }

    /// Removes a little more than necessary. Old items are in no cache, and it is faster to read many at once.
    fn remove_oldest(&mut self) {
        while self.bytes > self.limit - self.limit / 1024
            && self.items.len() > self.unread.unwrap_or(0)
            && let Some(oldest) = self.items.pop_front()
        {
            (self.complete_after, self.bytes) = (oldest.index, self.bytes - oldest.size());
            if oldest.buffer > self.first_buffer {
                self.spare = self.buffers.pop_front().filter(|it| it.len() <= BUFFER_BYTES);
                self.first_buffer += 1;
            }
        }
    }

    fn push(
        &mut self,
        index: Index,
        (name, kind, key): (&Name, CollectionKind, Option<&[u8]>),
        write: &dyn Fn(&mut Vec<u8>),
    ) -> &mut Recorded {
        if self.buffers.back().is_none_or(|last| last.len() + SPARE_BYTES > BUFFER_BYTES) {
            self.begin_buffer();
        }
        let buffer = self.first_buffer + self.buffers.len() - 1;
        let out = self.buffers.back_mut().expect("one was added");
        let start = out.len();
        out.extend_from_slice(key.unwrap_or_default());
        let middle = out.len();
        write(out);
        let (name, has_key, places) = (name.clone(), key.is_some(), [start, middle, out.len()]);
        let item = Recorded {
            index,
            name,
            kind,
            granted_to: None,
            ended_job: None,
            has_key,
            buffer,
            places,
        };
        self.bytes += item.size();
        self.unread.iter_mut().for_each(|unread| *unread += 1);
        self.items.push_back(item);
        self.items.back_mut().expect("it was just added")
    }

    /// Replaces the last buffer by a copy, and reuses its memory. That is in a cache, so small writes to it are fast.
    #[cold]
    fn begin_buffer(&mut self) {
        let mut next = self.spare.take().unwrap_or_else(|| Vec::with_capacity(BUFFER_BYTES));
        match self.buffers.back_mut() {
            Some(last) if last.len() <= BUFFER_BYTES => {
                next.clone_from(last);
                core::mem::swap(last, &mut next);
            }
            // A large message may have doubled its size.
            Some(last) => last.shrink_to_fit(),
            None => {}
        }
        next.clear();
        self.buffers.push_back(next);
    }

    /// Continues after a snapshot that covers this index.
    pub(super) fn restart(&mut self, index: Index) {
        (self.items, self.buffers, self.bytes) = Default::default();
        (self.complete_after, self.unread, self.has_gap) = (index, self.unread.map(|_| 0), true);
    }

    pub(crate) fn after(&self, index: Index) -> Option<impl ExactSizeIterator<Item = &Recorded>> {
        let first = self.items.partition_point(|item| item.index <= index);
        (index >= self.complete_after).then(|| self.items.range(first..))
    }

    /// Returns whether something is missing before the new items, and their number.
    pub(crate) fn take_unread(&mut self) -> (bool, usize) {
        (core::mem::take(&mut self.has_gap), self.unread.replace(0).unwrap_or(0))
    }

    pub(crate) fn last(&self, count: usize) -> impl Iterator<Item = &Recorded> {
        self.items.range(self.items.len() - count..)
    }

    /// Returns the key if only one entry of a map is concerned, and the message for clients. That is empty if an
    /// import has replaced the contents.
    pub(crate) fn read(&self, item: &Recorded) -> (Option<&[u8]>, &[u8]) {
        let (buffer, [start, middle, end]) =
            (&self.buffers[item.buffer - self.first_buffer], item.places);
        (item.has_key.then(|| &buffer[start..middle]), &buffer[middle..end])
    }

    pub(super) fn change(&self, item: &Recorded) -> Option<Change> {
        let message = Items::new(self.read(item).1).message().expect("this node has encoded it");
        if let Some(ToClient::Change(change)) = message { Some(change) } else { None }
    }
}

impl Recorded {
    /// Does not depend on the platform.
    fn size(&self) -> u64 {
        ITEM_BYTES + (self.places[2] - self.places[0]) as u64
    }
}

fn granted_to(change: &Change) -> Option<Index> {
    let (ChangeKind::Lock(LockChange::Acquired { owner, .. })
    | ChangeKind::Jobs(JobsChange::Claimed { owner, .. })) = change.kind
    else {
        return None;
    };
    Some(owner.lease()?.opened_at)
}

const BUFFER_BYTES: usize = 16 << 10;
/// A buffer with less room gets no further item, which might have to move it.
const SPARE_BYTES: usize = 1 << 10;
const ITEM_BYTES: u64 = 96;

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::commands::EntryChange;
    use crate::types::KeyValue;

    #[test]
    fn reused_buffers_keep_the_latest_changes_within_the_limit() {
        let (mut history, mut changes) = (History::new(Index::ZERO), Vec::new());
        history.limit = 300_000;
        for number in 1..2_000_usize {
            let size = if number % 300 == 0 { 40_000 } else { number * 37 % 1_500 };
            let entry = KeyValue::new(&number.to_le_bytes(), &vec![number.to_le_bytes()[0]; size]);
            let (index, kind) =
                (Index::new(number as u64), ChangeKind::Map(EntryChange::Insert(entry)));
            changes.push(Change { index, name: Name::constant("map"), kind, shape: None });
            history.add(index, &changes[number - 1..], &[]);
            assert!(history.buffers.iter().map(Vec::capacity).sum::<usize>() < 380_000);
        }
        assert!((250_000..=300_000).contains(&history.bytes));
        let kept =
            history.after(history.complete_after).unwrap().map(|it| history.change(it).unwrap());
        assert!(kept.eq(changes.into_iter().filter(|it| it.index > history.complete_after)));
    }
}
