//! Ends silent processes and leases, and reports whether this process can use its locks.

use alloc::vec::Vec;

use super::engine::Engine;
use crate::commands::Command;
use crate::interface::{Event, Output};
use crate::types::Lease;
use crate::types::Owner;

impl Engine {
    /// Lets a leader end the processes and leases that were silent for too long.
    #[cold]
    pub(super) fn end_silent_owners(&mut self) {
        let state = self.machine.state();
        let processes = state.owners().filter(|process| !state.has_ended(*process));
        let is_worker = |process| state.is_worker(process);
        let processes = self.raft.ended_owners(processes, is_worker, state.lock_timeout());
        let is_open = |lease| state.time_of(lease).is_some();
        let has_claims = |lease: Lease| lease.client().is_some_and(is_worker);
        let leases =
            self.raft.silent_leases(|latest| state.leases_after(latest), is_open, has_claims);
        let processes = processes.into_iter().map(Owner::Process);
        let owners = processes.chain(leases.into_iter().map(Owner::Lease));
        // The others follow after the next check.
        let owners: Vec<Owner> = owners.take(self.raft.most_owners_to_end()).collect();
        if !owners.is_empty() {
            let command = Command::EndOwners(owners.clone()).encode(self.raft.version());
            self.raft.end_owners(owners, command);
        }
    }

    /// Reports whether this process can use its locks, if that has changed.
    #[inline]
    pub(super) fn report_locks(&mut self) {
        let is_confirmed = self.owns_entries() && self.now < self.locks_confirmed_until();
        if is_confirmed == self.locks_confirmed {
            return;
        }
        self.locks_confirmed = is_confirmed;
        if is_confirmed {
            self.raft.output(Output::Event(Event::LocksConfirmed));
        } else if self.owns_entries() {
            self.raft.output(Output::Event(Event::LocksUncertain));
        }
    }

    /// Returns when [`report_locks`](Self::report_locks) has to report a change, unless another
    /// input arrives before.
    pub(super) fn next_lock_report(&self) -> u64 {
        if self.locks_confirmed { self.locks_confirmed_until() } else { u64::MAX }
    }

    fn locks_confirmed_until(&self) -> u64 {
        self.raft.confirmed_until(self.lock_timeout())
    }

    /// Returns the silence in ticks after which this process loses its locks. 0 if it has lost them,
    /// although some are not removed yet.
    pub(super) fn lock_timeout(&self) -> u64 {
        let state = self.machine.state();
        if state.has_ended(self.raft.identity()) { 0 } else { state.lock_timeout() }
    }

    #[inline]
    fn owns_entries(&self) -> bool {
        self.machine.state().is_owner(self.raft.identity())
    }
}
