//! Reads the contents or the details of a follow piece by piece, while the node continues.

use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::collections::emitter::state::{Subscription, is_active};
use crate::collections::lease::state as lease;
use crate::collections::lock::state::{self as lock, Holder};
use crate::collections::writing;
use crate::commands::{ChangeKind, CollectionKind, KeySpan, LockChange};
use crate::interface::Follow;
use crate::protocol::{Detail, ToClient, Wire};
use crate::replica::ReplicatedState;
use crate::tables::{CollectionRef, Cursor, Directory, IndexedRange, Slot};
use crate::types::Configuration;

#[derive(Debug)]
pub(super) struct Contents {
    follow: Follow,
    keys: KeySpan,
    /// The collection at the moment of the update.
    directory: Directory,
    /// Only for details: the members at that moment.
    members: Option<Arc<Configuration>>,
    next: Next,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Next {
    Start,
    Slot(Cursor),
    /// Among the followed keys.
    Rank(usize),
    StartOfDetails,
    Detail(Cursor),
    End,
}

impl Contents {
    pub(super) fn new(follow: Follow, all: &Directory) -> Self {
        Self {
            directory: all.only(&follow.name),
            keys: follow.keys(),
            follow,
            members: None,
            next: Next::Start,
        }
    }

    pub(super) fn details(follow: Follow, state: &ReplicatedState) -> Self {
        let members = Some(Arc::clone(state.members()));
        Self { members, next: Next::StartOfDetails, ..Self::new(follow, state.directory()) }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.next == Next::End
    }

    /// Writes the next messages. Returns the work that is not in their size.
    pub(super) fn write_some(&mut self, frame: &mut Vec<u8>) -> usize {
        let found = self.directory.get(&self.follow.name);
        let keys = &self.keys;

        self.next = match (self.next, found) {
            (Next::Start, _) => {
                let shape = found.and_then(CollectionRef::shape);
                ToClient::contents(self.follow.clone(), shape).put(frame);
                match found {
                    Some(collection) if self.follow.is_whole() => begin(collection, frame),
                    Some(collection) => begin_part(collection, keys, frame),
                    None => Next::End,
                }
            }
            (Next::Slot(cursor), Some(collection)) => write_slot(collection, cursor, keys, frame),
            (Next::Rank(rank), Some(map)) => write_rank(map, rank, keys, frame),
            (Next::StartOfDetails, _) => self.begin_details(found, frame),
            (Next::Detail(cursor), Some(collection)) => {
                self.write_detail(collection, cursor, frame)
            }
            (Next::End, _) | (_, None) => Next::End,
        };
        SLOT_WORK
    }

    fn begin_details(&self, found: Option<CollectionRef<'_>>, frame: &mut Vec<u8>) -> Next {
        self.put_detail(Detail::Begin, frame);
        let Some(collection) = found else { return Next::End };

        match collection.kind() {
            CollectionKind::Queue | CollectionKind::Record => Next::End,
            CollectionKind::Map if !collection.has_lifetimes() => Next::End,
            CollectionKind::RemoteMap => {
                self.put_detail(Detail::of_progress(collection), frame);
                Next::End
            }
            CollectionKind::Map
            | CollectionKind::Emitter
            | CollectionKind::Lock
            | CollectionKind::Jobs
            | CollectionKind::Schedule
            | CollectionKind::Leases => Next::Detail(collection.start()),
        }
    }

    /// Writes the detail of the slot at a cursor, if it has one.
    fn write_detail(
        &self,
        collection: CollectionRef<'_>,
        cursor: Cursor,
        frame: &mut Vec<u8>,
    ) -> Next {
        let Some((_, slot, next)) = collection.slot_at(cursor) else { return Next::End };

        if collection.kind() == CollectionKind::Emitter
            && self.members.as_ref().is_some_and(|members| is_active(&slot, members))
            && let Some(Subscription { event, subscriber }) = Subscription::from_slot(&slot)
        {
            self.put_detail(Detail::Subscription(event, subscriber, slot.value), frame);
        } else if let Some(detail) = Detail::of_key(collection, &slot.key) {
            self.put_detail(detail, frame);
        }
        Next::Detail(next)
    }

    fn put_detail(&self, detail: Detail, frame: &mut Vec<u8>) {
        ToClient::Detail(self.follow.name.clone(), detail).put(frame);
    }
}

/// Returns where the items with some keys begin. A single key is written at once, and needs no index.
fn begin_part(found: CollectionRef<'_>, keys: &KeySpan, frame: &mut Vec<u8>) -> Next {
    if found.kind() != CollectionKind::Map {
        return Next::End;
    }
    if let Some(key) = keys.only_key() {
        if let Some(slot) = found.get(key) {
            write(CollectionKind::Map, &slot, frame);
        }
        return Next::End;
    }

    if found.has_complete_index() { Next::Rank(0) } else { Next::Slot(found.start()) }
}

/// Returns where the items of a collection begin. The few holders of a lock are written at once.
fn begin(found: CollectionRef<'_>, frame: &mut Vec<u8>) -> Next {
    match found.kind() {
        CollectionKind::Map
        | CollectionKind::Queue
        | CollectionKind::Record
        | CollectionKind::Leases => Next::Slot(found.start()),
        CollectionKind::Lock => {
            for Holder { request, owner, value, granted_at } in lock::holders(found) {
                let change = ChangeKind::Lock(LockChange::Acquired { request, owner, value });
                ToClient::Item(granted_at, change).put(frame);
            }
            Next::End
        }
        CollectionKind::Emitter
        | CollectionKind::RemoteMap
        | CollectionKind::Jobs
        | CollectionKind::Schedule => Next::End,
    }
}

/// Writes the item at a cursor, if its key is followed.
fn write_slot(
    collection: CollectionRef<'_>,
    cursor: Cursor,
    keys: &KeySpan,
    frame: &mut Vec<u8>,
) -> Next {
    let Some((_, slot, next)) = collection.slot_at(cursor) else { return Next::End };
    if keys.contains(&slot.key) {
        write(collection.kind(), &slot, frame);
    }
    Next::Slot(next)
}

/// Writes the entry that has this rank among the followed ones.
fn write_rank(map: CollectionRef<'_>, rank: usize, keys: &KeySpan, frame: &mut Vec<u8>) -> Next {
    let entry = IndexedRange::new(Some(map), &keys.to_range()).nth(rank);
    let Some(slot) = entry.and_then(|entry| map.get(entry.key())) else { return Next::End };
    write(CollectionKind::Map, &slot, frame);
    Next::Rank(rank + 1)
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
