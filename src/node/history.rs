//! The latest changes of a node, so that a client or a stream can continue where it was.
//!
//! It stores most of them as messages for clients, in a few large buffers. If it kept the values themselves, each write
//! would allocate and free memory that is in no cache. For a [large write](SharedWrite), that costs less than the copy.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::shared_write::SharedWrite;
use crate::commands::{Change, ChangeKind, CollectionKind, JobId, JobsChange, LockChange};
use crate::protocol::{Items, ToClient, Wire};
use crate::replica::Mark;
use crate::types::{Bytes, Index, Name};

#[derive(Debug)]
pub(crate) struct History {
    /// Calls [`add`](Self::add). Through this pointer, a program without a history contains no encoder.
    pub(super) record: fn(&mut Self, Index, Changes<'_>, &[Mark]),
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

/// The changes of one log entry.
pub(super) enum Changes<'a> {
    Borrowed(&'a [Change]),
    /// The history empties the list, and so needs no clones.
    Owned(&'a mut Vec<Change>),
}

/// A change or a mark.
#[derive(Debug)]
pub(crate) struct Recorded {
    index: Index,
    pub(crate) name: Name,
    content: Content,
}

#[derive(Debug)]
enum Content {
    Encoded(Encoded),
    Shared(SharedWrite),
}

#[derive(Debug)]
struct Encoded {
    kind: CollectionKind,
    granted_to: Option<Index>,
    ended_job: Option<JobId>,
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

    fn add(&mut self, index: Index, changes: Changes<'_>, marks: &[Mark]) {
        match changes {
            Changes::Borrowed(changes) => {
                for change in changes {
                    if SharedWrite::can_store(change) {
                        self.add_shared(change.clone());
                    } else {
                        self.add_encoded(change);
                    }
                }
            }
            Changes::Owned(changes) => {
                for change in changes.drain(..) {
                    if SharedWrite::can_store(&change) {
                        self.add_shared(change);
                    } else {
                        self.add_encoded(&change);
                    }
                }
            }
        }

        for mark in marks {
            self.add_mark(index, mark);
        }
        if self.bytes > self.limit {
            self.remove_oldest();
        }
    }

    fn add_shared(&mut self, change: Change) {
        let message_bytes = change.message_bytes();
        let Change { index, name, kind, shape } = change;
        let content = Content::Shared(SharedWrite::new(kind, shape, message_bytes));
        self.push(Recorded { index, name, content });
    }

    fn add_encoded(&mut self, change: &Change) {
        let mut encoded =
            self.encode(change.kind(), change.map_key(), &|out| change.put_message(out));
        encoded.granted_to = granted_to(change);
        encoded.ended_job = change.ended_job();

        let content = Content::Encoded(encoded);
        self.push(Recorded { index: change.index, name: change.name.clone(), content });
    }

    fn add_mark(&mut self, index: Index, mark: &Mark) {
        let (name, encoded) = match mark {
            Mark::Renewed(name, key) => {
                let message = ToClient::Renewed(index, name.clone(), key.clone());
                (name, self.encode(CollectionKind::Map, Some(key), &|out| message.put(out)))
            }
            Mark::Replaced(name) => (name, self.encode(CollectionKind::Map, None, &|_| {})),
            Mark::Lost(..) => return,
        };
        self.push(Recorded { index, name: name.clone(), content: Content::Encoded(encoded) });
    }

    #[inline]
    fn push(&mut self, item: Recorded) {
        debug_assert!(self.items.back().is_none_or(|last| last.index <= item.index));
        self.bytes += item.size();
        self.unread.iter_mut().for_each(|unread| *unread += 1);
        self.items.push_back(item);
    }

    /// Removes a little more than necessary. Old items are in no cache, and it is faster to read many at once.
    fn remove_oldest(&mut self) {
        let removable = self.items.len() - self.unread.unwrap_or(0);
        let mut count = 0;
        while count < removable && self.bytes > self.limit - self.limit / 1024 {
            let item = &self.items[count];
            if Bytes::PREFETCHES
                && let Content::Shared(write) = &item.content
            {
                write.prefetch_for_drop();
            }
            self.bytes -= item.size();
            count += 1;
        }

        for oldest in self.items.drain(..count) {
            self.complete_after = oldest.index;
            if oldest.encoded().is_some_and(|encoded| encoded.buffer > self.first_buffer) {
                self.spare = self.buffers.pop_front().filter(|it| it.len() <= BUFFER_BYTES);
                self.first_buffer += 1;
            }
        }
    }

    fn encode(
        &mut self,
        kind: CollectionKind,
        key: Option<&[u8]>,
        write: &dyn Fn(&mut Vec<u8>),
    ) -> Encoded {
        if self.buffers.back().is_none_or(|last| last.len() + SPARE_BYTES > BUFFER_BYTES) {
            self.begin_buffer();
        }
        let buffer = self.first_buffer + self.buffers.len() - 1;
        let out = self.buffers.back_mut().expect("one was added");
        let start = out.len();
        out.extend_from_slice(key.unwrap_or_default());
        let middle = out.len();
        write(out);

        let places = [start, middle, out.len()];
        Encoded { kind, granted_to: None, ended_job: None, has_key: key.is_some(), buffer, places }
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

    /// Returns the key if only one entry of a map is concerned.
    pub(crate) fn key<'a>(&'a self, item: &'a Recorded) -> Option<&'a [u8]> {
        match &item.content {
            Content::Encoded(encoded) => {
                let [start, middle, _] = encoded.places;
                encoded.has_key.then(|| &self.buffer_of(encoded)[start..middle])
            }
            Content::Shared(write) => Some(write.key()),
        }
    }

    /// Appends the message for clients.
    pub(crate) fn put_message(&self, item: &Recorded, out: &mut Vec<u8>) {
        match &item.content {
            Content::Encoded(encoded) => out.extend_from_slice(self.message_of(encoded)),
            Content::Shared(write) => {
                write.to_change(item.index, item.name.clone()).put_message(out)
            }
        }
    }

    pub(super) fn change(&self, item: &Recorded) -> Option<Change> {
        let encoded = match &item.content {
            Content::Encoded(encoded) => self.message_of(encoded),
            Content::Shared(write) => return Some(write.to_change(item.index, item.name.clone())),
        };
        let message = Items::new(encoded).message().expect("this node has encoded it");
        if let Some(ToClient::Change(change)) = message { Some(change) } else { None }
    }

    fn buffer_of(&self, encoded: &Encoded) -> &[u8] {
        &self.buffers[encoded.buffer - self.first_buffer]
    }

    fn message_of(&self, encoded: &Encoded) -> &[u8] {
        let [_, middle, end] = encoded.places;
        &self.buffer_of(encoded)[middle..end]
    }
}

impl Recorded {
    pub(crate) fn kind(&self) -> CollectionKind {
        self.encoded().map_or(CollectionKind::Map, |encoded| encoded.kind)
    }

    /// Returns where the lease was opened whose client gets a lock or jobs.
    pub(crate) fn granted_to(&self) -> Option<Index> {
        self.encoded()?.granted_to
    }

    pub(crate) fn ended_job(&self) -> Option<JobId> {
        self.encoded()?.ended_job
    }

    /// Returns whether the collection has changed without events, for example by an import. It then has no message.
    pub(crate) fn replaces_contents(&self) -> bool {
        self.message_bytes() == 0
    }

    pub(crate) fn message_bytes(&self) -> u64 {
        match &self.content {
            Content::Encoded(Encoded { places: [_, middle, end], .. }) => (end - middle) as u64,
            Content::Shared(write) => write.message_bytes,
        }
    }

    /// Does not depend on the platform.
    fn size(&self) -> u64 {
        let key = self.encoded().map_or(0, |encoded| encoded.places[1] - encoded.places[0]);
        ITEM_BYTES + key as u64 + self.message_bytes()
    }

    fn encoded(&self) -> Option<&Encoded> {
        match &self.content {
            Content::Encoded(encoded) => Some(encoded),
            Content::Shared(_) => None,
        }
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
    use crate::types::{KeyValue, Shape};

    #[test]
    fn both_forms_return_the_same_key_and_message() {
        for size in [0, 90, 300, 70_000] {
            let key = vec![1; size];
            let [old, new] = [2, 3].map(|byte| KeyValue::new(&key, &vec![byte; size]));
            let change = Change {
                index: Index::MAX,
                name: Name::new(&"n".repeat(100)).unwrap(),
                kind: ChangeKind::Map(EntryChange::Update { old, new }),
                shape: Some(Shape::new("s".repeat(size))),
            };
            let mut expected = Vec::new();
            change.put_message(&mut expected);

            let history = history_of(change);
            let item = &history.items[0];
            let mut message = Vec::new();
            history.put_message(item, &mut message);

            assert_eq!(item.encoded().is_none(), size >= 300);
            assert!(message == expected && history.key(item) == Some(&key));
            assert_eq!(item.message_bytes(), message.len() as u64);
        }
    }

    #[test]
    fn a_write_keeps_its_own_command_in_memory_but_no_bulk_command() {
        for (others, references) in [(30, 3), (3_000, 1)] {
            let entry = KeyValue::new(b"key", &[7; 300]);
            let command = Bytes::from([&vec![0; others], entry.encoded()].concat());
            let new = KeyValue::from_encoded(command.slice(others..command.len()));
            let kind = ChangeKind::Map(EntryChange::Update { old: new.clone(), new });

            let name = Name::constant("map");
            let _history = history_of(Change { index: Index::new(1), name, kind, shape: None });
            assert_eq!(alloc::sync::Arc::strong_count(command.memory()), references);
        }
    }

    fn history_of(change: Change) -> History {
        let mut history = History::new(Index::ZERO);
        history.limit = u64::MAX;

        let mut changes = vec![change];
        history.add(changes[0].index, Changes::Owned(&mut changes), &[]);
        assert_eq!(changes, [], "the node emits those that remain");
        history
    }

    #[test]
    fn reused_buffers_keep_the_latest_changes_within_the_limit() {
        assert_keeps_latest_changes(EntryChange::Remove);
    }

    #[test]
    fn shared_writes_count_against_the_limit() {
        assert_keeps_latest_changes(EntryChange::Insert);
    }

    fn assert_keeps_latest_changes(change: fn(KeyValue) -> EntryChange) {
        let (mut history, mut changes) = (History::new(Index::ZERO), Vec::new());
        history.limit = 300_000;
        for number in 1..2_000_usize {
            let size = if number % 300 == 0 { 40_000 } else { number * 37 % 1_500 };
            let entry = KeyValue::new(&number.to_le_bytes(), &vec![number.to_le_bytes()[0]; size]);
            let (index, kind) = (Index::new(number as u64), ChangeKind::Map(change(entry)));
            changes.push(Change { index, name: Name::constant("map"), kind, shape: None });
            history.add(index, Changes::Borrowed(&changes[number - 1..]), &[]);
            assert!(history.buffers.iter().map(Vec::capacity).sum::<usize>() < 380_000);
        }
        assert!((250_000..=300_000).contains(&history.bytes));
        let kept =
            history.after(history.complete_after).unwrap().map(|it| history.change(it).unwrap());
        assert!(kept.eq(changes.into_iter().filter(|it| it.index > history.complete_after)));
    }
}
