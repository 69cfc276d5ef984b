//! The replicated state of leases.
//!
//! The key of a lease begins with the index of the log entry that opened it. An open lease owns its
//! own slot. To end the lease, the slot gets a deadline that passes with the next tick. The group then
//! removes everything that the lease owns, in several entries if it is very much, and at last the slot.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::commands::{Answer, AnswerData, ChangeKind, Expiry, LeaseChange, LeaseCommand};
use crate::tables::{CollectionMut, CollectionRef, Slot};
use crate::types::{Bytes, Index, KeyValue, Lease, Lifetime, Owner, Ticks};

/// The value of a slot.
#[derive(Debug, Serialize, Deserialize)]
struct Terms {
    /// How long the lease lasts without a renewal, in ticks.
    time: u64,
    value: Bytes,
}

/// Returns how long a lease lasts without a renewal, if it is open.
pub(crate) fn time_of(leases: CollectionRef<'_>, lease: Lease) -> Option<Ticks> {
    leases.lifetime(&key(lease))?.owner()?;
    terms(leases.entry(&key(lease))?.value()).map(|terms| Ticks::new(terms.time))
}

/// Returns the value of a lease, if it is open.
pub(crate) fn value_of(leases: CollectionRef<'_>, lease: Lease) -> Option<Bytes> {
    leases.lifetime(&key(lease))?.owner()?;
    terms(leases.entry(&key(lease))?.value()).map(|terms| terms.value)
}

/// Returns whether a slot is valid, apart from its lifetime. Snapshots are checked with it.
pub(crate) fn is_valid(slot: &Slot) -> bool {
    lease_of(&slot.key).is_some() && terms(&slot.value).is_some()
}

/// Returns whether the slot with this key can have this lifetime.
pub(crate) fn is_valid_lifetime(key: &[u8], lifetime: Lifetime) -> bool {
    match lifetime {
        Lifetime::Until(_) => true,
        Lifetime::Owned(owner) => lease_of(key).map(Owner::Lease) == Some(owner),
        Lifetime::Unlimited => false,
    }
}

pub(crate) fn apply(leases: &mut CollectionMut<'_>, command: &LeaseCommand) -> Answer {
    Answer(match command {
        LeaseCommand::Open { value, time, mark } => {
            let lease = Lease { opened_at: leases.index(), mark: *mark };
            let terms = Terms { time: *time, value: value.clone() };
            let terms = postcard::to_vec(&terms).expect("it serialises into memory");
            let expiry = Expiry::WithOwner(Some(Owner::Lease(lease)));
            leases.write(KeyValue::new(&key(lease), &terms), expiry);
            leases.report(ChangeKind::Lease(LeaseChange::Opened { lease, value: value.clone() }));
            let lease = postcard::to_vec(&lease).expect("it serialises into memory");
            AnswerData::Values([Bytes::from(lease)].into())
        }
        LeaseCommand::End(lease) => AnswerData::Flag(end(leases, *lease)),
    })
}

/// Lets a lease end with the next tick. Returns whether it was open.
pub(crate) fn end(leases: &mut CollectionMut<'_>, lease: Lease) -> bool {
    let is_open = time_of(leases.as_ref(), lease).is_some();
    if let Some(entry) = leases.as_ref().entry(&key(lease)).filter(|_| is_open).cloned() {
        leases.write(entry, Expiry::After(0));
    }
    is_open
}

/// Returns the leases that have ended before `time` and are not removed, in the order of their ends.
pub(crate) fn ended(leases: CollectionRef<'_>, time: u64) -> impl Iterator<Item = Lease> {
    leases.expired(time).filter_map(|entry| lease_of(entry.key()))
}

/// Removes a lease that has ended.
pub(crate) fn remove(leases: &mut CollectionMut<'_>, lease: Lease) {
    if let Some(Terms { value, .. }) = leases.remove(&key(lease)).and_then(|it| terms(it.value())) {
        leases.report(ChangeKind::Lease(LeaseChange::Ended { lease, value }));
    }
}

/// Returns the lease with this key, or `None` if it is none.
pub(crate) fn lease_of(key: &[u8]) -> Option<Lease> {
    let (opened_at, mark) = key.split_first_chunk::<8>()?;
    let opened_at = Index::try_from(u64::from_be_bytes(*opened_at)).ok()?;
    Some(Lease { opened_at, mark: u64::from_be_bytes(mark.try_into().ok()?) })
}

fn key(Lease { opened_at, mark }: Lease) -> Vec<u8> {
    [opened_at.get(), mark].map(u64::to_be_bytes).concat()
}

fn terms(value: &[u8]) -> Option<Terms> {
    postcard::from_bytes(value).ok()
}

/// Returns the change that has opened the lease in this slot.
pub(crate) fn opening(slot: &Slot) -> Option<ChangeKind> {
    let (lease, value) = (lease_of(&slot.key)?, terms(&slot.value)?.value);
    Some(ChangeKind::Lease(LeaseChange::Opened { lease, value }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::{CollectionCommand, CollectionKind, Operation};
    use crate::tables::Collections;
    use crate::tables::testing::edited;
    use crate::types::{Identity, Incarnation, Life, Name, NodeId, Peer};

    const NAME: (&str, CollectionKind) = ("l", CollectionKind::Leases);

    /// Opens a lease with entry 5 of a new group, from this process run.
    fn open(life: u32) -> (Collections, Lease) {
        let peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) };
        let command = LeaseCommand::Open { value: Bytes::default(), time: 9, mark: 0 };
        let (name, command) = (Name::new("l").expect("short"), CollectionCommand::Lease(command));
        let mut operation = Operation::Collection { name, command };
        operation.set_owner(Identity { peer, life: Life::new(life) });
        let Operation::Collection { command: CollectionCommand::Lease(command), .. } = operation
        else {
            unreachable!("it is the same command")
        };
        let mut leases = Collections::new(0);
        edited(&mut leases, NAME, 5, |leases| apply(leases, &command));
        let opened = leases.get("l").expect("it exists").first().expect("it has a slot");
        (leases, lease_of(&opened.key).expect("a lease"))
    }

    #[test]
    fn a_lease_of_another_group_is_not_open() {
        let ((first, lease), (_, other)) = (open(1), open(2));
        let leases = first.get("l").expect("it exists");
        assert_eq!(time_of(leases, lease), Some(Ticks::new(9)));
        assert_eq!(time_of(leases, other), None);
        assert_eq!(lease.opened_at, other.opened_at);
    }
}
