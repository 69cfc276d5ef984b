//! How a leader detects that a lease is no longer renewed.
//!
//! Renewals are not logged. A renewal is a linearizable read of the lease, and the leader remembers
//! when it arrived.
//!
//! **A lease that was renewed lasts for its time**, whichever node leads. Let a leader of term *t*
//! confirm a renewal, and let the end of the lease be committed that was appended in term *u*.
//!
//! - *u < t*: the end is before the first entry of the leader, so the read includes it.
//! - *u = t*: either the leader had appended the end before. Then it confirms no renewal until the
//!   end is applied. Or it did so later, once the time had passed.
//! - *u > t*: a voter for the later leader was in the quorum that confirmed the read. It answered
//!   first and voted later, and the later leader counts from its own election at the earliest.

use alloc::vec::Vec;

use super::ownership::{Leases, Renewal};
use super::roles::Leader;
use super::state::{Core, Raft, Role};
use crate::types::{Lease, Owner, Ticks};

impl Raft {
    pub(crate) fn silent_leases<I: Iterator<Item = (Lease, Ticks)>>(
        &mut self,
        opened_after: impl FnOnce(Option<Lease>) -> I,
        is_open: impl Fn(Lease) -> bool,
        is_worker: impl Fn(Lease) -> bool,
    ) -> Vec<Lease> {
        let Role::Leader(leader) = &mut self.role else { return Vec::new() };
        leader.silent_leases(&self.core, opened_after, is_open, is_worker)
    }
}

impl Leader {
    /// Records the renewal of a lease. Returns false if its end is in the log.
    pub(super) fn renew_lease(&mut self, core: &Core, lease: Lease) -> bool {
        // A lease that is not listed yet will be counted from a later time.
        if let Some(renewal) = self.leases.listed.get_mut(&lease) {
            renewal.at = core.clock.elapsed;
        }
        !self.owners.removals.contains_key(&Owner::Lease(lease))
    }

    /// Returns the leases that were not renewed in time. Only a leader returns any. `opened_after`
    /// returns the open leases after one, and for how long each lasts without a renewal.
    fn silent_leases<I: Iterator<Item = (Lease, Ticks)>>(
        &mut self,
        core: &Core,
        opened_after: impl FnOnce(Option<Lease>) -> I,
        is_open: impl Fn(Lease) -> bool,
        is_worker: impl Fn(Lease) -> bool,
    ) -> Vec<Lease> {
        let Leases { latest, listed, ends, postponed, check_is_due } = &mut self.leases;
        if !core::mem::take(check_is_due) {
            return Vec::new();
        }
        // Until then, a leader that was suspended has noticed that it has no quorum.
        let election_timeout = core.config.election_timeout.get();
        let shortest = election_timeout.saturating_mul(2);
        // Leases that end earlier are forgotten then.
        let next_check =
            core.clock.now.saturating_add(election_timeout.saturating_mul(LONGEST_CHECK));
        for (lease, time) in opened_after(*latest).take(MOST_AT_ONCE) {
            let renewal = Renewal { at: core.clock.elapsed, time: time.get().max(shortest) };
            ends.insert((renewal.end().min(next_check), lease));
            listed.insert(lease, renewal);
            *latest = Some(lease);
        }
        let mut silent = Vec::new();
        while silent.len() < MOST_AT_ONCE
            && let Some(&(end, lease)) = ends.first().filter(|(end, _)| *end < core.clock.now)
        {
            ends.remove(&(end, lease));
            if !is_open(lease) {
                listed.remove(&lease);
                continue;
            }
            let renewal = listed.get(&lease).expect("leases with an end are listed");
            let mut end = renewal.end();
            // Clients renew five times per lease time. So after this wait, all that have stopped together are
            // silent, and no job passes from one of them to the next.
            if end < core.clock.now && is_worker(lease) {
                end = *postponed.get_or_insert(core.clock.now.saturating_add(renewal.time / 4));
            }
            if end < core.clock.now && !self.owners.removals.contains_key(&Owner::Lease(lease)) {
                silent.push(lease);
            }
            ends.insert((end.clamp(core.clock.now, next_check), lease));
        }
        postponed.take_if(|end| *end < core.clock.now && silent.len() < MOST_AT_ONCE);
        silent
    }
}

/// The most leases that a leader lists or ends in one step.
const MOST_AT_ONCE: usize = 1024;
/// The longest time until a leader checks a lease again, in election timeouts.
const LONGEST_CHECK: u64 = 100;
