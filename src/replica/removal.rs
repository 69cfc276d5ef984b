//! Removes what has expired, and what belonged to a process or a lease that has ended.
//!
//! Each log entry removes a limited number of entries. The rest remains until the next one, which the
//! leader appends at once.

use alloc::vec::Vec;

use super::state::ReplicatedState;
use crate::collections::jobs::state as jobs;
use crate::collections::lease::state as lease;
use crate::collections::lock::state as lock;
use crate::collections::map::state as map;
use crate::commands::{Change, CollectionKind};
use crate::tables::{CollectionMut, CollectionRef, Edit};
use crate::types::{Index, Lease, Name, Owner, Ticks};

impl ReplicatedState {
    /// Advances the committed time, and lets everything expire whose deadline has passed.
    pub(crate) fn pass_time(&mut self, index: Index, ticks: u64) -> Vec<Change> {
        self.time = self.time.saturating_add(ticks);
        self.sessions.on_time_entry();
        let mut changes = Vec::new();
        let mut left = self.remove_ended(index, &mut changes);
        while left > 0
            && let Some((deadline, name)) = self.collections.first_deadline().cloned()
            && deadline < self.time
        {
            let steps = match self.collection(name.as_str()).expect("it is listed").kind() {
                CollectionKind::Schedule => {
                    let due = self.edit(index, &name, &mut changes, |it| it.remove_expired());
                    self.run_scheduled(index, &name, (due, deadline), &mut changes)
                }
                CollectionKind::Leases => self.remove_lease(index, &name, left, &mut changes),
                CollectionKind::Jobs => {
                    self.edit(index, &name, &mut changes, |jobs| jobs::expire(jobs, left))
                }
                CollectionKind::Map
                | CollectionKind::Queue
                | CollectionKind::Record
                | CollectionKind::Emitter
                | CollectionKind::RemoteMap
                | CollectionKind::Lock => {
                    self.edit(index, &name, &mut changes, |map| map::expire(map, left))
                }
            };
            left = left.saturating_sub(steps);
        }
        changes
    }

    /// Ends these owners, and removes what the processes among them have owned. Leases end with the next
    /// tick.
    pub(super) fn end_owners(&mut self, index: Index, owners: &[Owner]) -> Vec<Change> {
        let mut changes = Vec::new();
        for owner in owners {
            match *owner {
                Owner::Process(process) => _ = self.ended.insert(process),
                Owner::Lease(lease) => {
                    if let Some(name) = self.leases_with(lease).cloned() {
                        self.edit(index, &name, &mut changes, |leases| lease::end(leases, lease));
                    }
                }
            }
        }
        self.remove_ended(index, &mut changes);
        changes
    }

    /// Removes a limited number of the entries that an owner has in maps. Returns whether any are left.
    pub(super) fn remove_map_entries(
        &mut self,
        index: Index,
        owner: Owner,
        changes: &mut Vec<Change>,
    ) -> bool {
        let mut left = MAX_REMOVED;
        while left > 0
            && let Some(name) = self.map_of(owner).cloned()
        {
            left -= self.edit(index, &name, changes, |it| map::remove_owned(it, owner, left));
        }
        self.map_of(owner).is_some()
    }

    /// Returns a map that contains entries of this owner.
    fn map_of(&self, owner: Owner) -> Option<&Name> {
        let kind = |name: &Name| self.collection(name.as_str()).map(CollectionRef::kind);
        let mut names = self.collections.owners().collections_of(owner);
        names.find(|name| kind(name) == Some(CollectionKind::Map))
    }

    /// Removes what the processes have owned that have ended. Returns how many steps are left.
    fn remove_ended(&mut self, index: Index, changes: &mut Vec<Change>) -> u64 {
        let mut left = MAX_REMOVED;
        while left > 0
            && let Some(&process) = self.ended.first()
        {
            let steps = self.remove_owned(index, process.into(), left, changes);
            left = left.saturating_sub(steps);
            if !self.is_owner(process) {
                self.ended.remove(&process);
            }
        }
        left
    }

    /// Removes what the first ended lease of a collection owns, and then the lease. Returns the number
    /// of steps.
    fn remove_lease(
        &mut self,
        index: Index,
        name: &Name,
        left: u64,
        changes: &mut Vec<Change>,
    ) -> u64 {
        let ended = self.edit(index, name, changes, |leases| lease::first_ended(leases));
        let owner = Owner::Lease(ended.expect("only leases have these keys"));
        let steps = self.remove_owned(index, owner, left, changes);
        if !self.collections.owners().contains(owner) {
            self.edit(index, name, changes, lease::remove_first_ended);
        }
        steps.saturating_add(1)
    }

    /// Removes entries of an owner, and then executes the transactions that were scheduled for its end.
    /// Returns the number of steps, which is limited.
    fn remove_owned(
        &mut self,
        index: Index,
        owner: Owner,
        limit: u64,
        changes: &mut Vec<Change>,
    ) -> u64 {
        let mut steps = 0;
        while steps < limit
            && let Some((name, kind)) = self.collection_of(owner)
        {
            let (name, left) = (name.clone(), limit - steps);
            let removed = match (kind, owner) {
                (CollectionKind::Schedule, _) => {
                    let due = self.edit(index, &name, changes, |it| it.remove_owned(owner));
                    self.run_scheduled(index, &name, (due, self.time), changes)
                }
                (CollectionKind::Lock, Owner::Process(process)) => {
                    self.edit(index, &name, changes, |it| lock::remove_owned(it, process, left))
                }
                (CollectionKind::Jobs, Owner::Process(process)) => {
                    self.edit(index, &name, changes, |it| jobs::remove_owned(it, process, left))
                }
                _ => self.edit(index, &name, changes, |it| map::remove_owned(it, owner, left)),
            };
            steps = steps.saturating_add(removed);
            self.remove_free_lock(&name);
        }
        steps
    }

    /// Returns a collection that contains entries of this owner, schedules last.
    fn collection_of(&self, owner: Owner) -> Option<(&Name, CollectionKind)> {
        let names = self.collections.owners().collections_of(owner);
        let mut all =
            names.map(|name| (name, self.collection(name.as_str()).expect("it is listed").kind()));
        let other = all.clone().find(|(_, kind)| *kind != CollectionKind::Schedule);
        other.or_else(|| all.next())
    }

    /// Returns the collection that contains this lease, if it is open.
    fn leases_with(&self, lease: Lease) -> Option<&Name> {
        let kind = |name: &Name| self.collection(name.as_str()).map(CollectionRef::kind);
        let mut names = self.collections.owners().collections_of(Owner::Lease(lease));
        names.find(|name| kind(name) == Some(CollectionKind::Leases))
    }

    /// Returns how long a lease lasts without a renewal, if it is open.
    pub(crate) fn time_of(&self, lease: Lease) -> Option<Ticks> {
        lease::time_of(self.collection(self.leases_with(lease)?.as_str())?, lease)
    }

    /// Returns the open leases after this one, and how long each lasts without a renewal.
    pub(crate) fn leases_after(
        &self,
        lease: Option<Lease>,
    ) -> impl Iterator<Item = (Lease, Ticks)> {
        let later = self.collections.owners().leases_after(lease);
        later.filter_map(|lease| Some((lease, self.time_of(lease)?)))
    }

    /// Removes a lock without requests, so that locks that are no longer used need no memory.
    pub(super) fn remove_free_lock(&mut self, name: &Name) {
        let is_free =
            |found: CollectionRef<'_>| found.kind() == CollectionKind::Lock && found.len() == 0;
        if self.collection(name.as_str()).is_some_and(is_free) {
            self.collections.drop_collection(name);
        }
    }

    /// Changes a collection that exists.
    pub(super) fn edit<R>(
        &mut self,
        index: Index,
        name: &Name,
        changes: &mut Vec<Change>,
        execute: impl FnOnce(&mut CollectionMut<'_>) -> R,
    ) -> R {
        let kind = self.collection(name.as_str()).expect("it exists").kind();
        let edit = Edit { index, time: self.time, ended: &self.ended, changes };
        self.collections.edit(name, kind, edit, execute).expect("it has this kind")
    }
}

/// The most entries that a log entry removes. Each command of a scheduled transaction counts as one.
const MAX_REMOVED: u64 = 256;
