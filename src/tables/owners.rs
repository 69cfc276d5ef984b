//! The process runs and leases that own entries, and in which collections.

use core::ops::Bound;

use crate::commands::CollectionKind;
use crate::types::{Identity, Index, Lease, Lifetime, Name, Owner, SortedMap};

/// The owners of entries.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Owners {
    /// The number of entries in each collection, by owner.
    entries: SortedMap<Owner, SortedMap<(CollectionKind, Name), u64>>,
}

impl Owners {
    /// Returns the process runs that own entries.
    pub(crate) fn processes(&self) -> impl Iterator<Item = Identity> + Clone {
        self.entries.keys().map_while(|owner| match owner {
            Owner::Process(process) => Some(*process),
            Owner::Lease(_) => None,
        })
    }

    /// Returns the leases after this one that own entries, or all of them.
    pub(crate) fn leases_after(&self, lease: Option<Lease>) -> impl Iterator<Item = Lease> {
        let first = Lease { opened_at: Index::ZERO, mark: 0 };
        let after = Owner::Lease(lease.unwrap_or(first));
        self.entries.range((Bound::Excluded(&after), Bound::Unbounded)).filter_map(|(owner, _)| {
            match owner {
                Owner::Process(_) => None,
                Owner::Lease(lease) => Some(*lease),
            }
        })
    }

    pub(crate) fn contains(&self, owner: Owner) -> bool {
        self.entries.contains_key(&owner)
    }

    pub(crate) fn collections(&self, owner: Owner) -> impl Iterator<Item = &Name> {
        self.entries.get(&owner).into_iter().flat_map(SortedMap::keys).map(|(_, name)| name)
    }

    /// Returns the first collection of a kind that contains entries of this owner. O(log n).
    pub(crate) fn first_collection(&self, owner: Owner, kind: CollectionKind) -> Option<&Name> {
        self.collections_of_kind(owner, kind).next()
    }

    pub(crate) fn collections_of_kind(
        &self,
        owner: Owner,
        kind: CollectionKind,
    ) -> impl Iterator<Item = &Name> {
        let first = (kind, Name::new("").expect("it is short"));
        let later = self.entries.get(&owner).map(|all| all.range(&first..));
        later
            .into_iter()
            .flatten()
            .map_while(move |((found, name), _)| (*found == kind).then_some(name))
    }

    /// Records that an entry of a collection has another lifetime, has been added or is removed.
    pub(super) fn on_changed(
        &mut self,
        kind: CollectionKind,
        name: &Name,
        before: Lifetime,
        after: Lifetime,
    ) {
        if before == after {
            return;
        }
        if let Some(owner) = after.owner() {
            let collections = self.entries.entry(owner).or_default();
            *collections.entry((kind, name.clone())).or_default() += 1;
        }
        if let Some(owner) = before.owner() {
            let collections = self.entries.get_mut(&owner).expect("owners are listed");
            let count =
                collections.get_mut(&(kind, name.clone())).expect("owned entries are counted");
            *count -= 1;
            if *count == 0 {
                self.remove(owner, kind, name);
            }
        }
    }

    /// Records that a collection has lost all entries of an owner.
    pub(super) fn remove(&mut self, owner: Owner, kind: CollectionKind, name: &Name) {
        if let Some(collections) = self.entries.get_mut(&owner) {
            collections.remove(&(kind, name.clone()));
            if collections.is_empty() {
                self.entries.remove(&owner);
            }
        }
    }

    pub(super) fn into_names(self) -> impl Iterator<Item = Name> {
        self.entries.into_values().flat_map(|counts| counts.into_iter().map(|((_, name), _)| name))
    }
}
