//! The lifetimes of the entries that are removed by themselves.

use core::ops::Bound;

use super::pages::Place;
use crate::types::{Lifetime, Owner, PagedMap};

/// The limited lifetimes of the slots of one collection.
///
/// Slots with an unlimited lifetime cost nothing.
#[derive(Clone, Debug, Default)]
pub(super) struct Lifetimes {
    /// By the position of the slot.
    by_position: PagedMap<u64, Lifetime>,
    /// The place of each slot, by its lifetime and position. Those with a deadline come first.
    places: PagedMap<(Lifetime, u64), Place>,
}

impl Lifetimes {
    pub(super) fn is_empty(&self) -> bool {
        self.by_position.is_empty()
    }

    #[inline]
    pub(super) fn get(&self, position: u64) -> Lifetime {
        // Mostly, there are none.
        if self.by_position.is_empty() {
            return Lifetime::Unlimited;
        }
        self.by_position.get(&position).copied().unwrap_or(Lifetime::Unlimited)
    }

    /// Replaces the lifetime of a slot.
    pub(super) fn set(&mut self, position: u64, place: Place, lifetime: Lifetime) {
        let before = self.get(position);
        if before == lifetime {
            return;
        }
        if before != Lifetime::Unlimited {
            self.by_position.remove(&position);
            self.places.remove(&(before, position));
        }
        if lifetime != Lifetime::Unlimited {
            self.by_position.insert(position, lifetime);
            self.places.insert((lifetime, position), place);
        }
    }

    /// Records that a slot has moved.
    pub(super) fn on_moved(&mut self, position: u64, place: Place) {
        let lifetime = self.get(position);
        if lifetime != Lifetime::Unlimited {
            self.places.insert((lifetime, position), place);
        }
    }

    /// Returns the earliest deadline, and the place of its slot.
    #[inline]
    pub(super) fn first_deadline(&self) -> Option<(u64, Place)> {
        let ((lifetime, _), place) = self.places.first()?;
        Some((lifetime.deadline()?, *place))
    }

    /// Returns the places of the slots whose deadline is before `time`, ordered by deadline.
    pub(super) fn expired(&self, time: u64) -> impl Iterator<Item = Place> {
        self.places.iter().map_while(move |((lifetime, _), place)| {
            (lifetime.deadline()? < time).then_some(*place)
        })
    }

    /// Returns the place of the first slot that belongs to this owner.
    pub(super) fn first_of(&self, owner: Owner) -> Option<Place> {
        self.all_of(owner).next()
    }

    /// Returns the places of the slots that belong to this owner, in their order.
    pub(super) fn all_of(&self, owner: Owner) -> impl Iterator<Item = Place> {
        let owned = Lifetime::Owned(owner);
        let later = self.places.range(&(owned, 0)..);
        later.map_while(move |((lifetime, _), place)| (*lifetime == owned).then_some(*place))
    }

    /// Returns the owners of slots, each once.
    pub(super) fn owners(&self) -> impl Iterator<Item = Owner> {
        let mut next = (Lifetime::Until(u64::MAX), u64::MAX);
        core::iter::from_fn(move || {
            let ((lifetime, _), _) =
                self.places.range((Bound::Excluded(&next), Bound::Unbounded)).next()?;
            next = (*lifetime, u64::MAX);
            lifetime.owner()
        })
    }

    /// Frees some lifetimes, and returns how many.
    pub(super) fn free_some(&mut self) -> Option<u64> {
        self.by_position.free_page().max(self.places.free_page())
    }

    #[cfg(test)]
    pub(super) fn check(&self, position: impl Fn(Place) -> Option<u64>) {
        assert_eq!(self.by_position.iter().count(), self.places.iter().count());
        for ((lifetime, at), place) in self.places.iter() {
            assert_eq!(self.by_position.get(at), Some(lifetime));
            assert_eq!(position(*place), Some(*at));
        }
    }
}
