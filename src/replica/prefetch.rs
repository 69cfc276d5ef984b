//! Loads the entries that the next commands replace into the caches of the processor.
//!
//! In a large map, a write waits for memory three times: for the index, the slot and the entry. The processor
//! can wait for many loads at once, but only if few instructions are between them. Nothing here affects a result.

use alloc::vec::Vec;

use super::state::ReplicatedState;
use crate::commands::Command;
use crate::log::Entry;

impl ReplicatedState {
    /// The most log entries to pass to [`prefetch`](Self::prefetch) at a time.
    pub(crate) const PREFETCHED_ENTRIES: u64 = 32;

    /// Returns whether the data is too large to stay in the caches.
    #[inline]
    pub(crate) fn needs_prefetch(&self) -> bool {
        self.data_bytes() > CACHED_BYTES
    }

    #[inline(never)]
    pub(crate) fn prefetch(&self, entries: &mut dyn Iterator<Item = &Entry>) {
        let mut written = Vec::with_capacity(entries.size_hint().0);
        written.extend(entries.filter_map(|entry| Command::written_key(entry.command()?)));
        for writes in written.chunk_by(|a, b| a.0 == b.0).filter(|it| it.len() > 1) {
            if let Some(map) = str::from_utf8(writes[0].0).ok().and_then(|it| self.collection(it)) {
                map.prefetch(writes.iter().map(|(_, key)| *key));
            }
        }
    }
}

const CACHED_BYTES: u64 = 1 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::Statement;
    use crate::commands::{CollectionCommand, MapCommand, Operation};
    use crate::types::{Index, KeyValue, Name, Sequence, SessionId};

    #[test]
    fn the_key_of_a_write_is_found_once_it_is_complete() {
        let command = CollectionCommand::Map(MapCommand::Set([KeyValue::new(b"ada", b"7")].into()));
        let operation = Operation::Collection { name: Name::constant("scores"), command };
        let id = (SessionId::new(Index::new(300)), Sequence::new(70_000), Sequence::new(1));
        let bytes = Command::encode_execution(
            id,
            &operation,
            &Statement::NOTHING,
            None,
            1,
            &mut Vec::new(),
        );
        for end in 0..=bytes.len() {
            let expected = (end + 2 >= bytes.len()).then_some((&b"scores"[..], &b"ada"[..]));
            assert_eq!(Command::written_key(&bytes[..end]), expected);
        }
    }
}
