//! The collections whose entries expire.

use crate::commands::CollectionKind;
use crate::types::{Name, SortedSet};

/// The collections whose entries expire, by their earliest deadline.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Deadlines {
    /// They are separate, because an ended lease remains until all of its entries are removed.
    leases: SortedSet<(u64, Name)>,
    others: SortedSet<(u64, Name)>,
}

impl Deadlines {
    /// Returns the earliest deadline, and the collection with that entry.
    #[inline]
    pub(crate) fn first(&self) -> Option<&(u64, Name)> {
        // Every step asks, and mostly there are none.
        if self.leases.is_empty() && self.others.is_empty() {
            return None;
        }
        self.others.first().into_iter().chain(self.leases.first()).min()
    }

    pub(crate) fn first_except_leases(&self) -> Option<&(u64, Name)> {
        self.others.first()
    }

    /// Returns the collections with leases that have ended before `time`.
    pub(crate) fn with_ended_leases(&self, time: u64) -> impl Iterator<Item = &Name> {
        self.leases.iter().map_while(move |(deadline, name)| (*deadline < time).then_some(name))
    }

    /// Replaces the earliest deadline of a collection.
    pub(super) fn replace(
        &mut self,
        kind: CollectionKind,
        name: &Name,
        before: Option<u64>,
        after: Option<u64>,
    ) {
        let listed =
            if kind == CollectionKind::Leases { &mut self.leases } else { &mut self.others };
        if let Some(before) = before {
            listed.remove(&(before, name.clone()));
        }
        if let Some(after) = after {
            listed.insert((after, name.clone()));
        }
    }

    pub(super) fn into_names(self) -> impl Iterator<Item = Name> {
        self.leases.into_keys().chain(self.others.into_keys()).map(|(_, name)| name)
    }
}
