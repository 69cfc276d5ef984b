//! Removes what has expired, and what belonged to a process or a lease that has ended.
//!
//! Each log entry removes a limited number of entries. The rest remains until the next one, which the
//! leader appends at once.
//!
//! An owner with very many entries delays nothing but the transactions for its own end. Deadlines have a separate
//! budget, ended owners share theirs, and each loses its locks and jobs first.

use alloc::vec::Vec;

use super::marks::Mark;
use super::state::ReplicatedState;
use crate::collections::jobs::state as jobs;
use crate::collections::lease::state as lease;
use crate::collections::lock::state as lock;
use crate::collections::map::state as map;
use crate::commands::{Change, ChangeKind, CollectionKind};
use crate::tables::{CollectionMut, CollectionRef, Edit};
use crate::types::{Identity, Index, KeyValue, Lease, Lifetime, Name, Owner, Ticks};

impl ReplicatedState {
    /// Advances the committed time, and lets everything expire whose deadline has passed.
    pub(crate) fn pass_time(&mut self, index: Index, ticks: u64) -> Vec<Change> {
        self.time = self.time.saturating_add(ticks);
        self.sessions.on_time_entry();
        let mut changes = Vec::new();
        let mut left = self.remove_ended(index, &mut changes);
        while left > 0
            && let Some((deadline, name)) =
                self.next_deadline(!self.rules().shares_removals).cloned()
            && deadline < self.time
        {
            let steps = match self.collection(name.as_str()).expect("it is listed").kind() {
                CollectionKind::Schedule => {
                    let due = self.edit(index, &name, &mut changes, |it| it.remove_expired());
                    self.run_scheduled(index, &name, due, deadline, &mut changes)
                }
                CollectionKind::Leases => {
                    let (_, lease) =
                        self.ended_leases().next().expect("only leases have these keys");
                    self.remove_lease(index, &name, lease, left, &mut changes)
                }
                CollectionKind::Jobs => {
                    let expired =
                        self.edit(index, &name, &mut changes, |jobs| jobs::expire(jobs, left));
                    self.expired_requests.add(expired.requests, &name);
                    expired.slots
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

    /// Returns the earliest deadline that does not wait for room, and the collection with that entry.
    pub(super) fn next_deadline(&self, with_leases: bool) -> Option<&(u64, Name)> {
        let deadlines = self.collections.deadlines();
        let lease = deadlines.first_of_leases().filter(|_| with_leases);
        [deadlines.first_of_others(), self.next_schedule(), lease].into_iter().flatten().min()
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
                        // A client ends like a process, so its waiting claims get no further jobs.
                        self.ended.extend(lease.client());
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
        self.collections.owners().first_collection(owner, CollectionKind::Map)
    }

    /// Removes what ended owners have owned. Returns how many steps are left for deadlines.
    fn remove_ended(&mut self, index: Index, changes: &mut Vec<Change>) -> u64 {
        if self.rules().shares_removals {
            self.remove_in_turns(index, changes);
            return MAX_REMOVED;
        }
        let mut left = MAX_REMOVED;
        while left > 0
            && let Some(&process) = self.ended.first()
        {
            left = left.saturating_sub(self.remove_process(index, process, left, changes));
        }
        left
    }

    /// Gives the ended processes and leases equal shares of the budget, and then of what they have not used.
    fn remove_in_turns(&mut self, index: Index, changes: &mut Vec<Change>) {
        let mut left = MAX_REMOVED;
        while left > 0 {
            let processes: Vec<Identity> = self.ended.iter().copied().collect();
            let leases: Vec<(Name, Lease)> = self.ended_leases().take(MAX_SHARING_LEASES).collect();
            let owners = (processes.len() + leases.len()) as u64;
            if owners == 0 {
                return;
            }
            let share = (left / owners).max(1);
            for process in processes {
                let steps = self.remove_process(index, process, share.min(left), changes);
                left = left.saturating_sub(steps);
            }
            for (name, lease) in leases {
                if left == 0 {
                    return;
                }
                let steps = self.remove_lease(index, &name, lease, share.min(left), changes);
                left = left.saturating_sub(steps);
            }
        }
    }

    /// Returns the leases whose removal is due, with their collections.
    fn ended_leases(&self) -> impl Iterator<Item = (Name, Lease)> {
        self.collections.deadlines().with_ended_leases(self.time).flat_map(|name| {
            let leases = self.collection(name.as_str()).expect("it is listed");
            lease::ended(leases, self.time).map(|lease| (name.clone(), lease))
        })
    }

    /// Removes what an ended process owns. Returns the number of steps.
    fn remove_process(
        &mut self,
        index: Index,
        process: Identity,
        limit: u64,
        changes: &mut Vec<Change>,
    ) -> u64 {
        let steps = self.remove_owned(index, process.into(), limit, changes);
        if !self.collections.owners().contains(process.into()) {
            self.ended.remove(&process);
        }
        steps
    }

    /// Removes what an ended lease owns, and then the lease. Returns the number of steps.
    fn remove_lease(
        &mut self,
        index: Index,
        name: &Name,
        lease: Lease,
        limit: u64,
        changes: &mut Vec<Change>,
    ) -> u64 {
        let owner = Owner::Lease(lease);
        let steps = self.remove_owned(index, owner, limit, changes);
        if !self.collections.owners().contains(owner) {
            self.edit(index, name, changes, |leases| lease::remove(leases, lease));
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
            let removed = match (kind, Lifetime::Owned(owner).process()) {
                (CollectionKind::Schedule, _) => {
                    let due = self.edit(index, &name, changes, |it| it.remove_owned(owner));
                    self.mark_lost(index, owner, &name, due.iter());
                    self.run_scheduled(index, &name, due, self.time, changes)
                }
                (CollectionKind::Lock, Some(process)) => {
                    self.edit(index, &name, changes, |it| lock::remove_owned(it, process, left))
                }
                (CollectionKind::Jobs, Some(process)) => {
                    self.edit(index, &name, changes, |it| jobs::remove_owned(it, process, left))
                }
                _ => {
                    let earlier = changes.len();
                    let removed =
                        self.edit(index, &name, changes, |it| map::remove_owned(it, owner, left));
                    self.mark_lost(
                        index,
                        owner,
                        &name,
                        changes[earlier..].iter().filter_map(expired),
                    );
                    removed
                }
            };
            steps = steps.saturating_add(removed);
            self.remove_free_lock(&name);
        }
        steps
    }

    fn mark_lost<'a>(
        &mut self,
        index: Index,
        owner: Owner,
        name: &Name,
        entries: impl Iterator<Item = &'a KeyValue>,
    ) {
        let Owner::Process(process) = owner else { return };
        for entry in entries {
            self.marks.add(index, Mark::Lost(process, name.clone(), entry.key().into()));
        }
    }

    /// Returns a collection that contains entries of this owner, schedules last.
    fn collection_of(&self, owner: Owner) -> Option<(&Name, CollectionKind)> {
        use CollectionKind::{Jobs, Leases, Lock, Map, Schedule};

        let first = |kind| Some((self.collections.owners().first_collection(owner, kind)?, kind));
        let mut others = [Lock, Jobs, Map, Leases].into_iter().filter_map(first);
        let other = if self.rules().shares_removals { others.next() } else { others.min() };
        other.or_else(|| first(Schedule))
    }

    /// Returns the collection that contains this lease, if it is open.
    fn leases_with(&self, lease: Lease) -> Option<&Name> {
        self.collections.owners().first_collection(Owner::Lease(lease), CollectionKind::Leases)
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

fn expired(change: &Change) -> Option<&KeyValue> {
    if let ChangeKind::Expired(entry) = &change.kind { Some(entry) } else { None }
}

/// The most ended leases that share the budget at a time. Changing it requires a new format version.
const MAX_SHARING_LEASES: usize = 64;
/// The most entries that a log entry removes within one budget. Each command of a scheduled transaction
/// counts as one.
const MAX_REMOVED: u64 = 256;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::Expiry;
    use crate::types::{Incarnation, Life, NodeId, Peer, Versions};

    fn fill(state: &mut ReplicatedState, name: &str, entries: u64, expiry: Expiry) {
        let (name, changes) = (Name::new(name).expect("it is short"), &mut Vec::new());
        let edit = Edit { index: Index::new(1), time: 0, ended: &state.ended, changes };
        let filled = state.collections.edit(&name, CollectionKind::Map, edit, |map| {
            for key in 0..entries {
                map.write(KeyValue::new(&key.to_be_bytes(), &[]), expiry);
            }
        });
        filled.expect("it is a map");
    }

    #[test]
    fn a_process_with_100_000_entries_delays_no_deadline_from_version_3_on() {
        let peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) };
        let owner = Owner::Process(Identity { peer, life: Life::FIRST });
        let mut state = ReplicatedState::new(0);
        fill(&mut state, "owned", 100_000, Expiry::WithOwner(Some(owner)));
        fill(&mut state, "timed", 1, Expiry::After(0));
        state.end_owners(Index::new(2), &[owner]);
        for (index, format, expired) in [(3, 2, 0), (4, 3, 1)] {
            state.members = state.members.with_versions(Versions { format, schema: 0 }).into();
            let changes = state.pass_time(Index::new(index), 1);
            let count = |name| changes.iter().filter(|it| it.collection() == name).count();
            assert_eq!((count("owned"), count("timed")), (256, expired));
        }
    }
}
