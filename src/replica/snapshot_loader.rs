//! Rebuilds the replicated state from the chunks of a snapshot.

use super::session::{Session, StoredReply};
use super::snapshot_items::{Item, VERSION};
use super::state::ReplicatedState;
use crate::collections::jobs::slots as jobs;
use crate::collections::lease::state as lease;
use crate::collections::{QueuedOperations, is_valid_slot};
use crate::commands::CollectionKind;
use crate::tables::{Collections, Discarded, SnapshotSlot};
use crate::types::{Bytes, Lifetime, Reader};

/// A state that is being rebuilt. Discard it after an error.
#[derive(Debug)]
pub(crate) struct Loader {
    state: ReplicatedState,
    section: Section,
}

/// Why a snapshot cannot be loaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unreadable {
    /// It has this later version.
    TooNew(u8),
    /// It is truncated or cannot be decoded.
    Malformed,
    /// Its items do not describe a valid state.
    Impossible,
}

/// The section of the snapshot that was reached. It determines which items may follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Section {
    Start,
    Time,
    Sessions,
    Collections,
    End,
}

impl Loader {
    pub(crate) fn new(hash_seed: u64) -> Self {
        Self { state: ReplicatedState::new(hash_seed), section: Section::Start }
    }

    /// Loads the next chunk, whose memory the state then shares.
    pub(crate) fn load(&mut self, chunk: &Bytes) -> Result<(), Unreadable> {
        let (version, rest) = chunk.split_first().ok_or(Unreadable::Malformed)?;
        if *version > VERSION {
            return Err(Unreadable::TooNew(*version));
        }
        if *version < VERSION || rest.is_empty() {
            return Err(Unreadable::Malformed);
        }
        let mut items = Reader::sharing(chunk, 1);
        while items.peek().is_some() {
            let item = Item::read(&mut items).map_err(|_| Unreadable::Malformed)?;
            self.section = self.add(item).ok_or(Unreadable::Impossible)?;
        }
        Ok(())
    }

    /// Returns the state after all chunks were loaded.
    pub(crate) fn finish(self) -> Result<ReplicatedState, Unreadable> {
        match self.section {
            Section::End => Ok(self.state),
            Section::Start | Section::Time | Section::Sessions | Section::Collections => {
                Err(Unreadable::Malformed)
            }
        }
    }

    /// Discards the state. O(1).
    pub(crate) fn into_discarded(self) -> Discarded {
        self.state.into_discarded()
    }

    /// Adds an item and returns its section, or `None` if the item is not valid at this place.
    fn add(&mut self, item: Item) -> Option<Section> {
        let ReplicatedState { sessions, collections, queued, .. } = &mut self.state;
        let in_sessions = self.section == Section::Sessions;
        let in_collections = self.section == Section::Collections;
        let (is_valid, section) = match item {
            Item::Limits(..)
            | Item::Time { .. }
            | Item::StateLimit(_)
            | Item::BatchMembers(_)
            | Item::Stall(..) => {
                return self.add_head(&item);
            }
            Item::Session { id, owner, last_used, answered_below } => {
                let session = Session::new(owner, last_used, answered_below);
                (in_sessions && sessions.load(id, session), Section::Sessions)
            }
            Item::ClientSession { id, user, last_used, answered_below } => {
                let session = Session::of_client(user.as_deref(), last_used, answered_below);
                (in_sessions && sessions.load_for_client(id, session), Section::Sessions)
            }
            Item::Reply { sequence, index, result } => {
                let reply = StoredReply::new(index, result.into());
                (in_sessions && sessions.load_executed(sequence, Some(reply)), Section::Sessions)
            }
            Item::Forgotten(sequence) => {
                (in_sessions && sessions.load_executed(sequence, None), Section::Sessions)
            }
            Item::Collection { name, metadata, next_position } => {
                let is_allowed = in_sessions || in_collections;
                (
                    is_allowed && collections.load(name, metadata, next_position),
                    Section::Collections,
                )
            }
            Item::Shape(shape) => {
                (in_collections && collections.load_shape(shape), Section::Collections)
            }
            Item::IndexedFrom(from) => {
                (in_collections && collections.load_index(from), Section::Collections)
            }
            Item::Slot(slot) => {
                let is_valid = in_collections && accepts_slot(collections, queued, &slot);
                (is_valid && collections.load_slot(slot), Section::Collections)
            }
            Item::End { digest } => {
                let is_allowed = in_sessions || in_collections;
                let is_complete = is_allowed && collections.is_last_complete();
                (is_complete && digest == self.state.digest(), Section::End)
            }
        };
        is_valid.then_some(section)
    }

    /// Adds one of the items that precede the sessions.
    fn add_head(&mut self, item: &Item) -> Option<Section> {
        let state = &mut self.state;
        match (self.section, item) {
            (Section::Start, Item::Limits(sessions, queues, lock_timeout)) => {
                state.set_limits(*sessions, *queues);
                state.set_lock_timeout(*lock_timeout);
                Some(Section::Time)
            }
            (Section::Time, Item::Time { time, entries, ended }) => {
                state.ended = ended.iter().copied().collect();
                state.time = *time;
                state.sessions.set_time_entries(*entries);
                Some(Section::Sessions)
            }
            (Section::Sessions, Item::StateLimit(limit)) if state.sessions.len() == 0 => {
                state.limit.replace(*limit).is_none().then_some(Section::Sessions)
            }
            (Section::Sessions, Item::Stall(operation, stall)) if state.sessions.len() == 0 => {
                state
                    .stalls
                    .insert(*operation, stall.clone())
                    .is_none()
                    .then_some(Section::Sessions)
            }
            (Section::Sessions, Item::BatchMembers(members)) if state.sessions.len() == 0 => {
                let is_valid = state.batch_members.is_empty() && !members.is_empty();
                state.batch_members.clone_from(members);
                is_valid.then_some(Section::Sessions)
            }
            _ => None,
        }
    }
}

/// Returns whether the collection that was loaded last may contain the slot. Registers the
/// operation of a remote map, and counts a job.
fn accepts_slot(
    collections: &mut Collections,
    queued: &mut QueuedOperations,
    slot: &SnapshotSlot,
) -> bool {
    let Some((name, kind)) = collections.last_loaded() else { return false };
    let has_valid_lifetime = match kind {
        CollectionKind::Map => true,
        CollectionKind::Lock => slot.lifetime.process().is_some(),
        CollectionKind::Leases => lease::is_valid_lifetime(slot.entry.key(), slot.lifetime),
        CollectionKind::Schedule => slot.lifetime != Lifetime::Unlimited,
        CollectionKind::Jobs => jobs::is_valid_lifetime(slot.entry.key(), slot.lifetime),
        CollectionKind::Queue
        | CollectionKind::Record
        | CollectionKind::Emitter
        | CollectionKind::RemoteMap => slot.lifetime == Lifetime::Unlimited,
    };
    let is_valid = is_valid_slot(kind, &slot.into())
        && has_valid_lifetime
        && (kind != CollectionKind::RemoteMap || queued.insert(slot.version, name.clone()));

    if is_valid && kind == CollectionKind::Jobs {
        collections.count_loaded(|totals| jobs::count(totals, &slot.entry));
    }
    is_valid
}

#[cfg(test)]
mod tests {
    use alloc::vec;
    use alloc::vec::Vec;

    use super::super::snapshot_items::EncodedResult;
    use super::*;
    use crate::config::{RemoteQueueLimits, SessionLimits};
    use crate::tables::Metadata;
    use crate::types::{
        Identity, Incarnation, Index, KeyValue, Life, Lifetime, Name, NodeId, Peer, Sequence,
        SessionId,
    };

    fn limits() -> Item {
        let sessions =
            SessionLimits { max_sessions: 2, window: 4, max_reply_bytes: 40, lifetime_entries: 9 };
        Item::Limits(sessions, RemoteQueueLimits::default(), 100)
    }

    fn session(opened: u64, node: Option<u64>) -> Item {
        let owner = node.map(|id| Identity {
            peer: Peer { id: NodeId::new(id), incarnation: Incarnation::new(1) },
            life: Life::FIRST,
        });
        Item::Session {
            id: SessionId::new(Index::new(opened)),
            owner,
            last_used: Index::new(5),
            answered_below: Sequence::new(3),
        }
    }

    fn reply(sequence: u64) -> Item {
        Item::Reply {
            sequence: Sequence::new(sequence),
            index: Index::new(5),
            result: EncodedResult::Queued,
        }
    }

    fn forgotten(sequence: u64) -> Item {
        Item::Forgotten(Sequence::new(sequence))
    }

    fn collection(name: &str, next_position: u64) -> Item {
        let name = Name::new(name).expect("short");
        Item::Collection { name, metadata: Metadata::new(CollectionKind::Map), next_position }
    }

    fn slot(position: u64, key: &str) -> Item {
        let entry = KeyValue::new(key.as_bytes(), b"v");
        Item::Slot(SnapshotSlot {
            position,
            entry,
            version: Index::new(4),
            lifetime: Lifetime::Unlimited,
        })
    }

    fn time() -> Item {
        Item::Time { time: 7, entries: 0, ended: Vec::new() }
    }

    /// Loads the limits, the time and these items.
    fn load(items: &[Item]) -> (Loader, Result<(), Unreadable>) {
        let mut chunk = Vec::from([VERSION]);
        for item in [&limits(), &time()].into_iter().chain(items) {
            postcard::to_extend(item, &mut chunk).expect("an item serialises into memory");
        }
        let mut loader = Loader::new(0);
        let result = loader.load(&chunk.into());
        (loader, result)
    }

    #[test]
    fn items_that_describe_no_valid_state_are_rejected() {
        let after_end = |item| {
            let digest = load(&[]).0.state.digest();
            vec![Item::End { digest }, item]
        };
        // Valid items, and items that must not follow them.
        let cases = [
            (
                vec![],
                vec![limits(), time(), reply(3), forgotten(3), slot(0, "k"), session(6, None)],
            ),
            (vec![], vec![collection("m", u64::MAX), Item::End { digest: 0 }]),
            (vec![session(2, Some(1))], vec![session(2, None), session(1, None)]),
            (vec![session(2, Some(1))], vec![session(3, Some(1)), limits(), slot(0, "k")]),
            (vec![session(2, Some(1)), session(3, Some(2))], vec![session(4, None)]),
            (vec![session(2, None)], vec![reply(2), reply(7), forgotten(2), forgotten(7)]),
            (vec![session(2, None), reply(4)], vec![reply(4), reply(3), forgotten(4)]),
            (vec![session(2, None), reply(3), reply(6)], vec![reply(5)]),
            (vec![session(2, None), reply(3), reply(4)], vec![reply(5)]),
            (vec![session(2, None), forgotten(4)], vec![forgotten(4), forgotten(3), reply(4)]),
            (vec![session(2, None), collection("m", 0)], vec![session(3, None), reply(3)]),
            (vec![session(2, None), collection("m", 0)], vec![forgotten(3), limits()]),
            (vec![collection("m", 2)], vec![collection("m", 2), collection("l", 2), slot(2, "k")]),
            (vec![collection("m", 9), slot(4, "k")], vec![slot(4, "l"), slot(3, "l")]),
            (vec![collection("m", 9), slot(4, "k")], vec![slot(5, "k"), slot(9, "l")]),
            (after_end(session(2, None)), vec![]),
            (after_end(collection("m", 0)), vec![]),
            (after_end(limits()), vec![]),
        ];
        for (items, rejected) in cases {
            if rejected.is_empty() {
                assert_eq!(load(&items).1, Err(Unreadable::Impossible), "{items:?}");
                continue;
            }
            assert_eq!(load(&items).1, Ok(()), "{items:?}");
            for item in rejected {
                let items = [&*items, &[item]].concat();
                assert_eq!(load(&items).1, Err(Unreadable::Impossible), "{items:?}");
            }
        }
    }

    #[test]
    fn a_snapshot_requires_an_end() {
        let items = [session(2, Some(1)), reply(3), forgotten(4), collection("m", 2), slot(1, "")];
        let (loader, result) = load(&items);
        assert_eq!(result, Ok(()));
        let digest = loader.state.digest();
        assert_eq!(loader.finish().map(drop), Err(Unreadable::Malformed));
        let (loader, result) = load(&[&items[..], &[Item::End { digest }]].concat());
        assert_eq!(result, Ok(()));
        let state = loader.finish().expect("a complete snapshot");
        assert_eq!(state.digest(), digest);
        assert_eq!(
            state
                .collection("m")
                .and_then(|map| map.get(&Bytes::default()))
                .map(|slot| slot.version),
            Some(Index::new(4))
        );
    }

    #[test]
    fn later_versions_are_distinguished_from_malformed_bytes() {
        let cases: [(&[u8], Unreadable); 5] = [
            (&[], Unreadable::Malformed),
            (&[VERSION], Unreadable::Malformed),
            (&[0, 0, 1, 1, 1, 1], Unreadable::Malformed),
            (&[VERSION, 9], Unreadable::Malformed),
            (&[VERSION + 1], Unreadable::TooNew(VERSION + 1)),
        ];
        for (chunk, error) in cases {
            assert_eq!(Loader::new(0).load(&chunk.into()), Err(error), "{chunk:?}");
        }
    }
}
