//! Reads the contents of a follow piece by piece, while the node continues.

use alloc::vec::Vec;

use crate::collections::lease::state as lease;
use crate::collections::lock::state::{self as lock, Holder};
use crate::collections::writing;
use crate::commands::{ChangeKind, CollectionKind, KeyRange, LockChange};
use crate::interface::Follow;
use crate::protocol::{ToClient, Wire};
use crate::tables::{CollectionRef, Cursor, Directory, IndexedRange, Slot};

#[derive(Debug)]
pub(super) struct Contents {
    follow: Follow,
    /// The collection at the moment of the update.
    directory: Directory,
    next: Next,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Next {
    Start,
    Slot(Cursor),
    /// Among the keys with the prefix.
    Rank(usize),
    End,
}

impl Contents {
    pub(super) fn new(follow: Follow, all: &Directory) -> Self {
        Self { directory: all.only(&follow.name), follow, next: Next::Start }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.next == Next::End
    }

    /// Writes the next messages. Returns the work that is not in their size.
    pub(super) fn write_some(&mut self, frame: &mut Vec<u8>) -> usize {
        let (found, prefix) = (self.directory.get(&self.follow.name), &self.follow.prefix);
        self.next = match (self.next, found) {
            (Next::Start, _) => {
                let shape = found.and_then(CollectionRef::shape).cloned();
                ToClient::Contents(self.follow.clone(), shape).put(frame);
                found.map_or(Next::End, |found| begin(found, prefix, frame))
            }
            (Next::Slot(cursor), Some(found)) => {
                found.slot_at(cursor).map_or(Next::End, |(_, slot, next)| {
                    if slot.key.starts_with(prefix) {
                        write(found.kind(), &slot, frame);
                    }
                    Next::Slot(next)
                })
            }
            (Next::Rank(rank), Some(map)) => {
                let entry = IndexedRange::new(found, &KeyRange::with_prefix(prefix)).nth(rank);
                entry.and_then(|entry| map.get(entry.key())).map_or(Next::End, |slot| {
                    write(CollectionKind::Map, &slot, frame);
                    Next::Rank(rank + 1)
                })
            }
            (Next::End, _) | (_, None) => Next::End,
        };
        SLOT_WORK
    }
}

fn begin(found: CollectionRef<'_>, prefix: &[u8], frame: &mut Vec<u8>) -> Next {
    match found.kind() {
        CollectionKind::Map if !prefix.is_empty() && found.has_complete_index() => Next::Rank(0),
        CollectionKind::Map => Next::Slot(found.start()),
        _ if !prefix.is_empty() => Next::End,
        CollectionKind::Queue | CollectionKind::Record | CollectionKind::Leases => {
            Next::Slot(found.start())
        }
        CollectionKind::Lock => {
            for Holder { request, owner, value, granted_at } in lock::holders(found) {
                ToClient::Item(
                    granted_at,
                    ChangeKind::Lock(LockChange::Acquired { request, owner, value }),
                )
                .put(frame);
            }
            Next::End
        }
        CollectionKind::Emitter
        | CollectionKind::RemoteMap
        | CollectionKind::Jobs
        | CollectionKind::Schedule => Next::End,
    }
}

fn write(kind: CollectionKind, slot: &Slot, frame: &mut Vec<u8>) {
    let change = if kind == CollectionKind::Leases {
        lease::opening(slot)
    } else {
        writing(kind, slot, None)
    };
    if let Some(change) = change {
        ToClient::Item(slot.version, change).put(frame);
    }
}

const SLOT_WORK: usize = 16;
