//! The collections whose entries expire.

use crate::commands::CollectionKind;
use crate::types::{Name, SortedSet};

/// The collections whose entries expire, by their earliest deadline.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Deadlines {
    /// They are separate, because an ended lease remains until all of its entries are removed.
    leases: SortedSet<(u64, Name)>,
    /// They are separate, because they wait while the state is too large.
    schedules: SortedSet<(u64, Name)>,
    others: SortedSet<(u64, Name)>,
}

impl Deadlines {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.leases.is_empty() && self.schedules.is_empty() && self.others.is_empty()
    }

    pub(crate) fn first_of_leases(&self) -> Option<&(u64, Name)> {
        self.leases.first()
    }

    /// Returns the schedules, by their earliest deadline.
    pub(crate) fn of_schedules(&self) -> impl Iterator<Item = &(u64, Name)> {
        self.schedules.iter()
    }

    /// Returns the earliest deadline of all other kinds, and the collection with that entry.
    pub(crate) fn first_of_others(&self) -> Option<&(u64, Name)> {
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
        let listed = if kind == CollectionKind::Leases {
            &mut self.leases
        } else if kind == CollectionKind::Schedule {
            &mut self.schedules
        } else {
            &mut self.others
        };
        if let Some(before) = before {
            listed.remove(&(before, name.clone()));
        }
        if let Some(after) = after {
            listed.insert((after, name.clone()));
        }
    }

    pub(super) fn into_names(self) -> impl Iterator<Item = Name> {
        [self.leases, self.schedules, self.others]
            .into_iter()
            .flat_map(SortedSet::into_iter)
            .map(|(_, name)| name)
    }
}
