//! The collections by name.

use alloc::sync::Arc;
use core::borrow::Borrow;
use core::ops::Bound;

use super::collection::{Collection, CollectionRef};
use crate::types::{Name, PagedMap, make_mut};

/// The collections by name. A clone takes constant time, and later writes do not change it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Directory(Arc<PagedMap<Name, Arc<Collection>>>);

impl Directory {
    pub(crate) fn get<N: Ord + ?Sized>(&self, name: &N) -> Option<CollectionRef<'_>>
    where
        Name: Borrow<N>,
    {
        self.0.get(name).map(|collection| CollectionRef(collection))
    }

    /// Iterates over the collections after `name`, or over all, ordered by name.
    pub(crate) fn after<'a>(
        &'a self,
        name: Option<&Name>,
    ) -> impl Iterator<Item = (&'a Name, CollectionRef<'a>)> + use<'a> {
        let start = name.map_or(Bound::Unbounded, Bound::Excluded);
        self.0
            .range((start, Bound::Unbounded))
            .map(|(name, collection)| (name, CollectionRef(collection)))
    }

    #[inline]
    pub(super) fn get_mut(&mut self, name: &Name) -> Option<&mut Collection> {
        make_mut(&mut self.0).get_mut(name).map(make_mut)
    }

    pub(super) fn last(&self) -> Option<(&Name, &Collection)> {
        self.0.last().map(|(name, collection)| (name, &**collection))
    }

    pub(super) fn last_mut(&mut self) -> Option<(&Name, &mut Collection)> {
        make_mut(&mut self.0).last_mut().map(|(name, found)| (name, make_mut(found)))
    }

    pub(super) fn insert(&mut self, name: Name, collection: Collection) {
        make_mut(&mut self.0).insert(name, Arc::new(collection));
    }

    pub(super) fn remove(&mut self, name: &Name) -> Option<Collection> {
        make_mut(&mut self.0).remove(name).map(Arc::unwrap_or_clone)
    }

    pub(super) fn pop(&mut self) -> Option<Collection> {
        make_mut(&mut self.0).pop_last().map(|(_, found)| Arc::unwrap_or_clone(found))
    }
}

impl Directory {
    /// Returns the size of a collection if `current` has another version of it, and otherwise 0.
    pub(crate) fn outdated_bytes(&self, name: &Name, current: &Self) -> u64 {
        let Some(own) = self.0.get(name) else { return 0 };
        let is_current = current.0.get(name).is_some_and(|other| Arc::ptr_eq(own, other));
        if is_current { 0 } else { CollectionRef(own).bytes() }
    }

    /// Returns a copy that has only this collection, and so keeps no other in memory.
    pub(crate) fn only(&self, name: &Name) -> Self {
        let mut only = PagedMap::default();
        self.0.get(name).map(|found| only.insert(name.clone(), Arc::clone(found)));
        Self(Arc::new(only))
    }
}
