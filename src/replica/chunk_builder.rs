//! Divides the items of a snapshot into chunks.
//!
//! The live state shares the memory of the chunks, so each node stores its data once. A chunk that
//! has not changed since the last snapshot keeps its memory.

use alloc::vec::Vec;

use super::snapshot_items::{Item, VERSION};
use crate::tables::Collections;
use crate::types::{Bytes, KeyValue, Name, Reader};

/// The beginning of the next chunk.
#[derive(Debug)]
pub(super) struct ChunkBuilder {
    encoded: Vec<u8>,
    /// The cost of the items.
    filled: u64,
    /// The collections whose slots are in the chunk, and where those begin.
    collections: Vec<(Name, usize)>,
    /// The entry of the first slot.
    first: Option<KeyValue>,
    /// The first and the last position, as far as they belong to one collection.
    positions: Option<(u64, u64)>,
}

impl ChunkBuilder {
    pub(super) fn new() -> Self {
        Self {
            encoded: Vec::from([VERSION]),
            filled: 0,
            collections: Vec::new(),
            first: None,
            positions: None,
        }
    }

    /// Adds an item. If it begins a new chunk, returns the previous one.
    ///
    /// Chunks have about `bytes` bytes: at most half more, unless they contain a single larger item.
    pub(super) fn add(&mut self, item: Item, bytes: u64, live: &mut Collections) -> Option<Bytes> {
        let before = self.encoded.len();
        item.write(&mut self.encoded);
        let cost = item_cost(self.encoded.len() - before);
        // Between these limits is always the end of a block, if the slots have similar sizes.
        let is_full = self.filled + cost > bytes + bytes / 2
            || self.filled > bytes - bytes / 4 && self.is_aligned(&item);
        let full = (is_full && before > 1).then(|| self.take(before, live));
        self.filled += cost;
        match item {
            Item::Collection { name, .. } => {
                self.collections.push((name, self.encoded.len()));
                self.positions = None;
            }
            Item::Slot(slot) => {
                let first = self.positions.map_or(slot.position, |(first, _)| first);
                self.positions = Some((first, slot.position));
                self.first.get_or_insert(slot.entry);
            }
            Item::Shape(_) | Item::IndexedFrom(_) => {
                let (_, start) = self.collections.last_mut().expect("it belongs to a collection");
                *start = self.encoded.len();
            }
            Item::Limits(..)
            | Item::Time { .. }
            | Item::StateLimit(_)
            | Item::BatchMembers(_)
            | Item::Stall(..)
            | Item::Session { .. }
            | Item::ClientSession { .. }
            | Item::Reply { .. }
            | Item::Forgotten(_)
            | Item::End { .. } => {}
        }
        full
    }

    /// Returns the last chunk, if there is one.
    pub(super) fn finish(&mut self, live: &mut Collections) -> Option<Bytes> {
        (self.encoded.len() > 1).then(|| self.take(self.encoded.len(), live))
    }

    /// Whether the slots in the chunk are all of a block of positions, and `next` is not in it. The
    /// size of a block is a power of two.
    ///
    /// Chunks that end there have the same boundaries in the next snapshot, although the data before
    /// them has another size. So they are equal if their own slots have not changed.
    fn is_aligned(&self, next: &Item) -> bool {
        let (Item::Slot(next), Some((first, last))) = (next, self.positions) else { return false };
        (first ^ next.position).leading_zeros() < (first ^ last).leading_zeros()
    }

    /// Returns the bytes before `end` as a chunk, whose memory the live state then shares. The rest begins the next one.
    fn take(&mut self, end: usize, live: &mut Collections) -> Bytes {
        let last = self.collections.last().map(|(name, _)| (name.clone(), 1));
        let collections = core::mem::replace(&mut self.collections, last.into_iter().collect());
        self.filled = 0;
        self.positions = None;

        let shared = self.first.take().and_then(|entry| entry.shared_memory());
        let unchanged = shared.filter(|memory| **memory == self.encoded[..end]);
        let is_unchanged = unchanged.is_some();
        let chunk = unchanged.unwrap_or_else(|| Bytes::copy_from(&self.encoded[..end]));
        // The version remains.
        self.encoded.drain(1..end);
        if is_unchanged {
            return chunk;
        }

        for (name, start) in collections {
            let mut reader = Reader::sharing(&chunk, start);
            live.share(&name, core::iter::from_fn(|| Item::read_slot(&mut reader)));
        }
        chunk
    }
}

/// Returns the size that an encoded item counts. Small items count more than their bytes, because
/// each has a fixed cost.
fn item_cost(bytes: usize) -> u64 {
    (bytes as u64).max(32)
}

#[cfg(test)]
mod tests {
    use alloc::sync::Arc;
    use alloc::vec;

    use super::super::effects::Applied;
    use super::super::snapshot_loader::Loader;
    use super::super::state::ReplicatedState;
    use super::*;
    use crate::commands::{
        AnswerData, ChangeKind, CollectionCommand, Command, EntryChange, MapCommand, MapQuery,
        Operation, Query, QueueCommand, SubscriptionChange,
    };
    use crate::tables::{CollectionRef, Next};
    use crate::types::{
        Configuration, Identity, Incarnation, Index, Life, NodeId, Peer, Sequence, SessionId, Shape,
    };

    const PEER: Peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) };

    fn state() -> ReplicatedState {
        let mut state = ReplicatedState::new(0);
        state.set_members(Index::new(1), Configuration::latest([PEER]));
        let owner = Identity { peer: PEER, life: Life::FIRST };
        state.applied(Index::new(1), Command::OpenSession { owner });
        state
    }

    fn name(name: &str) -> Name {
        Name::new(name).expect("short")
    }

    fn execute(
        state: &mut ReplicatedState,
        index: u64,
        collection: &str,
        command: CollectionCommand,
    ) -> Applied {
        let (session, sequence) = (SessionId::new(Index::new(1)), Sequence::new(index));
        let operation = Operation::Collection { name: name(collection), command };
        let shapes = vec![(name(collection), Shape::new("u8"))];
        let answered_below = sequence;
        let command =
            Command::ExecuteWithShapes { session, sequence, answered_below, operation, shapes };
        state.applied(Index::new(index), command)
    }

    fn set(key: u64, value: u8) -> CollectionCommand {
        let entry = KeyValue::new(&key.to_le_bytes(), &[value; 50]);
        CollectionCommand::Map(MapCommand::Set([entry].into()))
    }

    fn remove(key: u64) -> CollectionCommand {
        CollectionCommand::Map(MapCommand::Remove([Bytes::copy_from(&key.to_le_bytes())].into()))
    }

    fn snapshot(state: &mut ReplicatedState, at: u64, chunk_bytes: u64) -> Vec<Bytes> {
        state.freeze(Index::new(at));
        let mut chunks = Vec::new();
        while let Next::Some(chunk) = state.next_chunk(chunk_bytes, &mut 0) {
            chunks.push(chunk);
        }
        chunks
    }

    /// Returns the memory of all slots.
    fn memory(state: &ReplicatedState) -> Vec<Arc<[u8]>> {
        let all = state.collections().filter_map(|(name, ..)| state.collection(name.as_str()));
        let slots = all.flat_map(CollectionRef::slots);
        slots.map(|slot| slot.value.memory().clone()).collect()
    }

    fn is_in(memory: &Arc<[u8]>, chunks: &[Bytes]) -> bool {
        let mut others = chunks.iter().map(Bytes::memory);
        others.any(|other| Arc::ptr_eq(memory, other))
    }

    /// Returns how many chunks have memory of their own.
    fn new_chunks(chunks: &[Bytes], before: &[Bytes]) -> usize {
        let memory = chunks.iter().map(Bytes::memory);
        memory.filter(|memory| !is_in(memory, before)).count()
    }

    #[test]
    fn the_state_is_only_in_the_memory_of_its_snapshot() {
        let mut state = state();
        for index in (2..200).step_by(3) {
            let value = Bytes::from(vec![7; 50]);
            let change =
                SubscriptionChange::Subscribe { event: value.clone(), metadata: value.clone() };
            let subscribe = CollectionCommand::Emitter { subscriber: PEER, change };
            execute(&mut state, index, &alloc::format!("emitter {index}"), subscribe);
            execute(&mut state, index + 1, "map", set(index, 7));
            let push = CollectionCommand::Queue(QueueCommand::Push([value].into()));
            execute(&mut state, index + 2, "queue", push);
        }
        let before: Vec<_> = memory(&state).iter().map(Arc::downgrade).collect();
        let chunks = snapshot(&mut state, 200, 1000);
        assert!(before.iter().all(|memory| memory.upgrade().is_none()), "a slot has a copy");
        assert!(memory(&state).iter().all(|memory| is_in(memory, &chunks)));
        state.collections.check();

        let mut loader = Loader::new(0);
        chunks.iter().for_each(|chunk| loader.load(chunk).expect("a valid snapshot"));
        let loaded = loader.finish().expect("a complete snapshot");
        assert!(memory(&loaded).iter().all(|memory| is_in(memory, &chunks)));
    }

    #[test]
    fn unchanged_chunks_keep_their_memory() {
        let mut state = state();
        for index in 2..500 {
            execute(&mut state, index, "map", set(index, 7));
        }
        let first = snapshot(&mut state, 500, 1000);
        assert!(first.len() > 20);
        // The first chunk contains the session, and the last one the digest.
        execute(&mut state, 501, "map", set(250, 8));
        let second = snapshot(&mut state, 501, 1000);
        assert_eq!(new_chunks(&second, &first), 3);
        // Later chunks have the same boundaries, although a slot is missing before them.
        execute(&mut state, 502, "map", remove(250));
        let third = snapshot(&mut state, 502, 1000);
        assert_eq!(new_chunks(&third, &second), 3);
        drop((first, second));
        assert!(memory(&state).iter().all(|memory| is_in(memory, &third)));
    }

    #[test]
    fn slots_that_change_while_a_chunk_is_written_are_skipped() {
        let mut state = state();
        for index in 2..20 {
            execute(&mut state, index, "map", set(index, 7));
        }
        state.freeze(Index::new(20));
        let Next::Some(first) = state.next_chunk(1000, &mut 0) else { panic!("no chunk") };
        // The next chunk begins with a slot that was read already.
        let mut chunks = vec![first];
        let written = memory(&state).iter().filter(|memory| is_in(memory, &chunks)).count();
        let next = written as u64 + 2;
        execute(&mut state, 21, "map", remove(2));
        execute(&mut state, 22, "map", remove(next));
        execute(&mut state, 23, "map", set(next, 8));
        while let Next::Some(chunk) = state.next_chunk(1000, &mut 100) {
            chunks.push(chunk);
        }
        state.collections.check();
        let own = memory(&state).iter().filter(|memory| !is_in(memory, &chunks)).count();
        assert_eq!(own, 1, "only the last written slot is not in the snapshot");
    }

    #[test]
    fn answers_and_events_do_not_keep_a_chunk_in_memory() {
        let mut state = state();
        for index in 2..20 {
            execute(&mut state, index, "map", set(index, 7));
        }
        assert_eq!(snapshot(&mut state, 20, 10_000).len(), 1);
        let is_small = |entry: &KeyValue| entry.shared_memory().is_some_and(|all| all.len() < 100);
        let key = Bytes::copy_from(&2_u64.to_le_bytes());
        let query = Query::Map { name: name("map"), query: MapQuery::Get([key].into()) };
        let answer = state.query(&query).expect("a map");
        assert!(matches!(&answer.0, AnswerData::Entries(found) if found.iter().all(is_small)));
        for (index, command) in [(21, set(2, 8)), (22, remove(3))] {
            let applied = execute(&mut state, index, "map", command);
            let ChangeKind::Map(EntryChange::Update { old, .. } | EntryChange::Remove(old)) =
                &applied.changes[0].kind
            else {
                panic!("{applied:?}")
            };
            assert!(is_small(old));
        }
    }
}
