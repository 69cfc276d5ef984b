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
//! **Commands on jobs share the time of their tick.** Such a command itself restarts the count
//! of each node whose log it enters, like an entry with no ticks. So the leader omits that entry.
//!
//! **No tick is carried past a command.** The entry before a command covers all ticks that have passed,
//! processed or not. The count then restarts, also if the entry has left out some of them. So a command
//! after a long quiet time gets its deadline after that time was added, and never expires early.
//!
//! **An outage adds little time.** Without a majority the time stands still. An
//! entry contains all ticks *in contact*: those between two signs of a leader or a majority that are at
//! most an election timeout apart. The signs are a heartbeat, a won election, and a passed check of the
//! quorum. An entry contains at most four election timeouts of other ticks.
//! A leader appends the next entry only after it has applied the last. Ticks in contact
//! are among the counted ones, so the proof above still holds.
//!
//! **A stable leader loses no time.** It checks its quorum once per election timeout. So at most one
//! election timeout of its ticks is not in contact yet, which fits into the entry.
//!
//! **A change of the leader loses at most an election and one interval.** The count of the next leader
//! restarts with the last entry that it has received, or with its life. The lost ticks are those of one
//! entry that was not committed or not appended yet, and those without a leader.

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

    #[inline]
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
        core.clock.counted_from.saturating_add(remaining.min(core.time_interval(remaining)))
    }

    /// Returns whether a command that depends on the time needs an entry with time before it. Commands
    /// of the same step share one.
    ///
    /// This holds even if no tick has passed here: the ticks of this node may be slow, or it has just
    /// started. The entry makes all other nodes restart their count, unless the command does that itself.
    pub(super) fn needs_time_entry(&self, core: &Core, command: &Payload) -> bool {
        if self.has_appended_time {
            return false;
        }
        core.clock.counted_from < core.clock.elapsed || !command.restarts_clock()
    }

    /// Appends the ticks that have passed until then.
    pub(super) fn append_time(&mut self, core: &mut Core, until: u64) {
        let without_contact = WITHOUT_CONTACT.saturating_mul(core.config.election_timeout.get());
        let limit = without_contact.saturating_add(core.clock.in_contact);
        let passed = until.saturating_sub(core.clock.counted_from).min(limit);
        (core.clock.counted_from, core.clock.in_contact) = (core.clock.counted_from.max(until), 0);
        let id = self.append_entry(core, Payload::Time(passed));
        self.last_time_entry = id.index;
        self.has_appended_time = until >= core.clock.elapsed;
    }
}

impl Core {
    /// Starts to count with the next tick: the log or a snapshot contains the time up to now.
    pub(super) fn restart_clock(&mut self) {
        (self.clock.counted_from, self.clock.in_contact) =
            (self.clock.elapsed.saturating_add(1), 0);
    }

    /// Records a sign of a leader or a majority.
    pub(super) fn count_contact(&mut self) {
        let clock = &mut self.clock;
        let previous = core::mem::replace(&mut clock.last_contact, clock.now);
        if clock.now - previous <= self.config.election_timeout.get() {
            clock.in_contact += clock.now.saturating_sub(previous.max(clock.counted_from));
        }
    }

    /// Returns the time between two entries, if the next deadline is `remaining` ticks away.
    ///
    /// A restart loses the ticks since the last entry. If processes lived shorter than one interval, a
    /// distant deadline would never come. So a long interval is at most the age of the process at its start.
    fn time_interval(&self, remaining: u64) -> u64 {
        let timeout = self.config.election_timeout.get();
        let longest = self.clock.counted_from.max(FIRST_INTERVAL.saturating_mul(timeout));
        (remaining / INTERVALS_TO_DEADLINE).clamp(timeout, longest)
    }
}

/// The most other ticks in one entry, in election timeouts.
const WITHOUT_CONTACT: u64 = 4;
const INTERVALS_TO_DEADLINE: u64 = 60;
/// The longest interval of a new process, in election timeouts. It is a minute by default.
const FIRST_INTERVAL: u64 = 120;
