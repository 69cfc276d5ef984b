//! The committed time of the group, which only advances by entries of the log.
//!
//! A node has no clock, and its ticks may be faster or slower than those of others. So the leader
//! appends the number of ticks that it has counted, and the replicated state adds them up.
//!
//! **No interval is counted twice**, however often the leader changes. An entry with time contains
//! only ticks that ended before it was appended, and that began after the previous one was: each
//! node restarts its count when such an entry of another leader enters its log. A tick that had
//! begun by then is left out. The count also restarts with an installed snapshot, which may contain
//! any time up to its creation, and with each life.
//!
//! So after a command at time *t*, the committed time exceeds *t + n* only once more than *n* ticks
//! have passed since, of which the first may have been in progress. This holds because the leader
//! appends the time before each command that depends on it. Losing an entry only loses time.
//!
//! **An outage adds little time.** Without a majority the time stands still. An entry contains at
//! most four election timeouts, and a leader appends the next one only after it has applied the last.

use super::roles::Leader;
use super::state::{Core, Raft, Role};
use crate::log::Payload;

impl Raft {
    /// Records how many ticks have passed in this life, including those that are not processed yet.
    pub(crate) fn set_elapsed(&mut self, elapsed: u64) {
        self.core.clock.elapsed = elapsed;
    }

    /// Appends the time that has passed, if the replicated state needs it. `remaining` is the time
    /// until its next deadline has passed.
    pub(crate) fn commit_time(&mut self, remaining: Option<u64>) {
        let now = self.core.clock.now;
        if let Role::Leader(leader) = &mut self.role
            && leader.next_time_entry(&self.core, remaining) <= now
        {
            leader.append_time(&mut self.core, now);
        }
    }

    pub(crate) fn next_time_entry(&self, remaining: Option<u64>) -> u64 {
        self.role.as_leader().map_or(u64::MAX, |it| it.next_time_entry(&self.core, remaining))
    }
}

impl Leader {
    /// Returns when to append the time that has passed. `u64::MAX` if only another input can make
    /// that necessary.
    fn next_time_entry(&self, core: &Core, remaining: Option<u64>) -> u64 {
        let Some(remaining) = remaining else { return u64::MAX };
        let is_pending = self.last_time_entry > core.last_applied;
        if is_pending || self.is_transferring() || !self.has_room_for(core, Payload::Time(0).size())
        {
            return u64::MAX;
        }
        let patience = core.config.election_timeout.get();
        core.clock.counted_from.saturating_add(remaining.min(patience))
    }

    /// Returns whether a command that depends on the time needs an entry with time before it. Commands
    /// of the same step share one.
    ///
    /// This holds even if no tick has passed here: the ticks of this node may be slow, or it has just
    /// started. The entry makes all other nodes restart their count.
    pub(super) fn needs_time_entry(&self) -> bool {
        !self.has_appended_time
    }

    /// Appends the ticks that have passed until then.
    pub(super) fn append_time(&mut self, core: &mut Core, until: u64) {
        let limit = LONGEST_ENTRY.saturating_mul(core.config.election_timeout.get());
        let passed = until.saturating_sub(core.clock.counted_from).min(limit);
        core.clock.counted_from = core.clock.counted_from.max(until);
        let id = self.append_entry(core, Payload::Time(passed));
        self.last_time_entry = id.index;
        self.has_appended_time = true;
    }
}

impl Core {
    /// Starts to count with the next tick: the log or a snapshot contains the time up to now.
    pub(super) fn restart_clock(&mut self) {
        self.clock.counted_from = self.clock.elapsed.saturating_add(1);
    }
}

/// The longest time in one entry, in election timeouts.
const LONGEST_ENTRY: u64 = 4;
