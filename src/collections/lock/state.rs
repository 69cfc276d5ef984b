//! The replicated state of a lock: a queue of requests, whose first ones hold the lock.
//!
//! The key of a request is the index of the log entry that added it. Each request belongs to a
//! process run. When a request becomes one of the first, it is written again, so that its version is
//! the entry that granted the lock.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::commands::{Answer, AnswerData, ChangeKind, Expiry, LockChange, LockCommand};
use crate::tables::{CollectionMut, CollectionRef, Slot};
use crate::types::{Bytes, Identity, Index, KeyValue, Lifetime, Writer};

/// A request that holds a lock.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Holder {
    pub(crate) request: Index,
    pub(crate) owner: Identity,
    pub(crate) value: Bytes,
    /// The log entry that granted the lock.
    pub(crate) granted_at: Index,
}

/// The value of a slot.
#[derive(Debug, Serialize, Deserialize)]
struct Request {
    /// How many requests hold the lock at the same time. Equal for all requests of a lock.
    permits: u32,
    value: Bytes,
}

/// Returns the requests that hold a lock, in order.
pub(crate) fn holders(lock: CollectionRef<'_>) -> impl Iterator<Item = Holder> {
    let permits = usize::try_from(permits(lock).unwrap_or(0)).unwrap_or(usize::MAX);
    lock.slots().take(permits).filter_map(move |slot| {
        let (request, owner) = (request_of(&slot.key)?, lock.lifetime(&slot.key)?.process()?);
        let Request { value, .. } = postcard::from_bytes(&slot.value).ok()?;
        Some(Holder { request, owner, value, granted_at: slot.version })
    })
}

/// Returns how many requests can hold a lock, or `None` if there are no requests.
pub(crate) fn permits(lock: CollectionRef<'_>) -> Option<u32> {
    // The first field of its `Request`, without a copy of the value.
    postcard::take_from_bytes(&lock.first()?.value).ok().map(|(permits, _)| permits)
}

/// Returns the log entry that has added the request with this key, or `None` if it is none.
pub(crate) fn request_of(key: &[u8]) -> Option<Index> {
    let key = <[u8; 8]>::try_from(key).ok()?;
    Index::try_from(u64::from_be_bytes(key)).ok()
}

/// Returns whether a slot contains a request.
pub(crate) fn is_valid(slot: &Slot) -> bool {
    request_of(&slot.key).is_some() && postcard::from_bytes::<Request>(&slot.value).is_ok()
}

/// Executes a command of a process run.
pub(crate) fn apply(
    lock: &mut CollectionMut<'_>,
    owner: Identity,
    command: &LockCommand,
) -> Answer {
    Answer(match command {
        LockCommand::Acquire { waits: false, permits, .. }
            if lock.as_ref().len() >= u64::from(*permits) =>
        {
            AnswerData::Nothing
        }
        LockCommand::Acquire { value, permits, .. } => {
            let request = lock.index();
            edit(lock, |lock| append(lock, request, owner, value, *permits));
            AnswerData::Index(request)
        }
        LockCommand::Release { request } => {
            let key = key(*request);
            let lifetime = lock.as_ref().lifetime(&key);
            let is_own = lifetime.and_then(Lifetime::process) == Some(owner);
            if is_own {
                edit(lock, |lock| drop(lock.remove(&key)));
            }
            AnswerData::Flag(is_own)
        }
    })
}

/// Removes requests of a process run, up to a number. Returns how many were removed.
pub(crate) fn remove_owned(lock: &mut CollectionMut<'_>, owner: Identity, limit: u64) -> u64 {
    let mut removed = 0;
    edit(lock, |lock| {
        while removed < limit && lock.remove_owned(owner.into()).is_some() {
            removed += 1;
        }
    });
    removed
}

/// Changes the requests. Then grants the lock to those that have become the first ones.
fn edit(lock: &mut CollectionMut<'_>, change: impl FnOnce(&mut CollectionMut<'_>)) {
    let before: Vec<Holder> = holders(lock.as_ref()).collect();
    change(lock);
    let after: Vec<Holder> = holders(lock.as_ref()).collect();
    // Requests are ordered by their index.
    let is_in =
        |all: &[Holder], request| all.binary_search_by_key(&request, |it| it.request).is_ok();
    for Holder { request, owner, value, .. } in
        before.iter().filter(|it| !is_in(&after, it.request))
    {
        let (request, owner, value) = (*request, *owner, value.clone());
        lock.report(ChangeKind::Lock(LockChange::Released { request, owner, value }));
    }
    for Holder { request, owner, value, granted_at } in after {
        if is_in(&before, request) {
            continue;
        }
        let key = key(request);
        if granted_at != lock.index()
            && let Some(entry) = lock.as_ref().entry(&key).cloned()
        {
            lock.write(entry, Expiry::Unchanged);
        }
        lock.report(ChangeKind::Lock(LockChange::Acquired { request, owner, value }));
    }
}

/// Returns the key of a request.
pub(crate) fn key(request: Index) -> [u8; 8] {
    request.get().to_be_bytes()
}

/// Adds a request at the end of the queue, or replaces it in its place, without an event.
pub(crate) fn append(
    lock: &mut CollectionMut<'_>,
    request: Index,
    owner: Identity,
    value: &Bytes,
    permits: u32,
) {
    // Room for both numbers, so that the buffer does not grow.
    let mut bytes = Vec::with_capacity(value.len() + 16);
    Writer(&mut bytes).data(&Request { permits, value: value.clone() });
    let entry = KeyValue::new(&key(request), &bytes);
    lock.write(entry, Expiry::WithOwner(Some(owner.into())));
}

/// A request of a client, as the client receives it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct HeldRequest {
    pub(crate) request: Index,
    pub(crate) value: Bytes,
    /// `None` while it waits.
    pub(crate) granted_at: Option<Index>,
}

/// Returns the entry of a request, if it belongs to this owner.
pub(crate) fn own_entry(
    lock: CollectionRef<'_>,
    owner: Identity,
    request: Index,
) -> Option<&KeyValue> {
    let key = key(request);
    lock.entry(&key).filter(|_| lock.lifetime(&key).and_then(Lifetime::process) == Some(owner))
}

/// Returns those of these requests that belong to this owner.
pub(crate) fn held_by(
    lock: CollectionRef<'_>,
    owner: Identity,
    requests: &[Index],
) -> Vec<HeldRequest> {
    let granted: Vec<Holder> = holders(lock).filter(|it| it.owner == owner).collect();
    let held = |&request: &Index| {
        let entry = own_entry(lock, owner, request)?;
        let Request { value, .. } = postcard::from_bytes(entry.value()).ok()?;
        let granted_at = granted.iter().find(|it| it.request == request).map(|it| it.granted_at);
        Some(HeldRequest { request, value, granted_at })
    };
    requests.iter().filter_map(held).collect()
}

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString};
    use alloc::vec::Vec;

    use super::*;
    use crate::commands::CollectionKind;
    use crate::tables::Collections;
    use crate::tables::testing::edited;
    use crate::types::{Incarnation, Life, NodeId, Peer};

    const NAME: (&str, CollectionKind) = ("l", CollectionKind::Lock);

    fn owner(id: u64) -> Identity {
        let peer = Peer { id: NodeId::new(id), incarnation: Incarnation::new(1) };
        Identity { peer, life: Life::FIRST }
    }

    fn acquire(waits: bool) -> LockCommand {
        LockCommand::Acquire { value: Bytes::from(&b"v"[..]), waits, permits: 1 }
    }

    fn release(request: u64) -> LockCommand {
        LockCommand::Release { request: Index::new(request) }
    }

    fn holder_of(locks: &Collections) -> Option<(u64, u64, u64)> {
        let found = holders(locks.get("l")?).next()?;
        Some((found.request.get(), found.owner.peer.id.get(), found.granted_at.get()))
    }

    #[test]
    fn requests_are_granted_in_order() {
        let mut locks = Collections::new(0);
        // The n-th command is entry n: owner, command, answer, and the holder afterwards.
        let script = [
            (1, acquire(true), "1", Some((1, 1, 1))),
            (2, acquire(false), "nothing", Some((1, 1, 1))),
            (2, acquire(true), "3", Some((1, 1, 1))),
            (1, acquire(true), "4", Some((1, 1, 1))),
            (3, acquire(true), "5", Some((1, 1, 1))),
            (2, release(1), "false", Some((1, 1, 1))),
            (1, release(1), "true", Some((3, 2, 7))),
            (1, release(1), "false", Some((3, 2, 7))),
            (1, release(4), "true", Some((3, 2, 7))),
            (2, release(3), "true", Some((5, 3, 10))),
            (3, release(5), "true", None),
            (2, acquire(false), "12", Some((12, 2, 12))),
        ];
        for (index, (id, command, answer, held)) in (1..).zip(script) {
            let (found, _) =
                edited(&mut locks, NAME, index, |lock| apply(lock, owner(id), &command));
            assert_eq!(found.to_string(), answer, "{index}");
            assert_eq!(holder_of(&locks), held, "{index}");
        }
    }

    #[test]
    fn several_requests_hold_a_lock_with_permits() {
        let mut locks = Collections::new(0);
        let acquire = |waits| LockCommand::Acquire { value: Bytes::default(), waits, permits: 2 };
        // The n-th command is entry n: owner, command, answer, and all holders afterwards.
        let script = [
            (1, acquire(false), "1", "1@1"),
            (2, acquire(false), "2", "1@1 2@2"),
            (3, acquire(false), "nothing", "1@1 2@2"),
            (3, acquire(true), "4", "1@1 2@2"),
            (1, acquire(true), "5", "1@1 2@2"),
            (2, release(2), "true", "1@1 4@6"),
            (1, release(1), "true", "4@6 5@7"),
            (3, release(4), "true", "5@7"),
        ];
        for (index, (id, command, answer, held)) in (1..).zip(script) {
            let (found, _) =
                edited(&mut locks, NAME, index, |lock| apply(lock, owner(id), &command));
            assert_eq!(found.to_string(), answer, "{index}");
            let holders = holders(locks.get("l").expect("it exists"));
            let shown: Vec<String> =
                holders.map(|it| alloc::format!("{}@{}", it.request, it.granted_at)).collect();
            assert_eq!(shown.join(" "), held, "{index}");
        }
    }

    #[test]
    fn the_requests_of_a_process_that_has_ended_are_removed_together() {
        let mut locks = Collections::new(0);
        for (index, id) in (1..).zip([1, 1, 2, 1, 3]) {
            edited(&mut locks, NAME, index, |lock| apply(lock, owner(id), &acquire(true)));
        }
        let mut end = |index, id, limit| -> (u64, String) {
            edited(&mut locks, NAME, index, |lock| remove_owned(lock, owner(id), limit))
        };
        assert_eq!(end(6, 1, 2).0, 2);
        assert_eq!(end(7, 1, 9).0, 1);
        let (removed, changes) = end(8, 2, 9);
        assert_eq!(removed, 1);
        assert!(changes.contains("released by") && changes.contains("requested at 5"), "{changes}");
        assert_eq!(holder_of(&locks), Some((5, 3, 8)));
        assert_eq!(locks.owners().processes().collect::<Vec<_>>(), [owner(3)]);
    }
}
