//! How a process knows that it still has its locks, and how the leader detects that it has ended.
//!
//! A node has no clock that others share, so it cannot know when the leader gives up waiting for it.
//! But the leader gives up only after a *timeout* without a reply. So a reply that the leader has
//! received protects the process for that time.
//!
//! **The holder's side.** A heartbeat contains the number of the last round to which this node has
//! replied, as far as the leader had received the reply before it began a round that a quorum then
//! answered. From the moment when this node first sent that reply, it has its locks for
//! [`CONFIRMED`] of the timeout. The rest is for clocks that run up to 30 % too fast or too slow. The
//! node must also have applied what was committed when the leader sent the heartbeat.
//!
//! **The leader's side.** It appends the removal of what a process owns only when the last reply of
//! that run is older than the timeout, and the leader's own election, too. It removes what a former
//! run owned at once: its storage admits only one process. While the removal is in the log and not
//! committed, the leader confirms nothing to that process.
//!
//! **A process that is removed from the group** keeps that timeout: it still counts from the last reply
//! or proposal. The leader accepts neither from a node outside its latest configuration, and confirms
//! only what it has accepted. So the last contact before the removal is the last one that can protect
//! the process, and the proof below holds unchanged. A leader that was elected after the removal has
//! had no contact, and counts from its first check. If the member is added again, it counts from then.
//!
//! **Why no two processes have a lock.** Let leader *L* of term *t* confirm a reply that was sent at
//! time *s*, and let a removal be committed that was appended in term *u*.
//!
//! - *u < t*: the removal is before the first entry of *L*, which was committed when *L* confirmed
//!   the reply. So the node has applied the removal before it relies on the confirmation.
//! - *u = t*: either *L* had appended the removal before. Then it was committed, and the same holds.
//!   Or it did so later, more than the timeout after it received the reply.
//! - *u > t*: a voter for the later leader was in the quorum that answered *L*'s round. It answered
//!   first and voted later. So the election was after *s*, and the removal a timeout after that.
//!
//! A leader that has locks itself counts from the beginning of its last round that a quorum answered.
//!
//! **A removal of very many entries takes several log entries.** From the first one on, the process has
//! ended in the replicated state. Its node then reports none of its locks until all are removed.
//!
//! **A command that was executed confirms its process, too**, from the moment when the process first
//! proposed it. So a process can use a lock as soon as it has it. The leader that appended the command
//! counts its arrival as a sign of life. Removals before it in the log have been applied, and a later
//! leader had it in its log when it was elected.

use alloc::vec::Vec;

use super::ownership::{Departure, Owners, PendingRound, PostponedEnd};
use super::progress::Progress;
use super::roles::Leader;
use super::state::{Core, Raft, Role};
use crate::types::{Bytes, Configuration, Identity, Index, Owner, Peer, small_map};
use crate::wire::Proposal;

/// The leader's side.
impl Raft {
    /// Whether [`ended_owners`](Self::ended_owners) or [`silent_leases`](Self::silent_leases) has work.
    pub(crate) fn is_owner_check_due(&self) -> bool {
        self.role.as_leader().is_some_and(|it| it.owners.check_is_due || it.leases.check_is_due)
    }

    pub(crate) fn ended_owners(
        &mut self,
        owners: impl Iterator<Item = Identity> + Clone,
        is_worker: impl Fn(Identity) -> bool,
        timeout: u64,
    ) -> Vec<Identity> {
        let Role::Leader(leader) = &mut self.role else { return Vec::new() };
        leader.ended_owners(&self.core, owners, is_worker, timeout)
    }

    /// Returns how many owners a command can end without being too large.
    pub(crate) fn most_owners_to_end(&self) -> usize {
        usize::try_from(self.core.config.max_entry_bytes / OWNER_BYTES).unwrap_or(usize::MAX).max(1)
    }

    /// Appends the command that ends these owners, unless too much is uncommitted.
    pub(crate) fn end_owners(&mut self, owners: Vec<Owner>, command: Bytes) {
        if let Role::Leader(leader) = &mut self.role
            && leader
                .append_within_limits(&mut self.core, Proposal { needs_time: true, command })
                .is_ok()
        {
            let last = self.core.log.last().index;
            for owner in owners {
                leader.owners.removals.insert(owner, last);
            }
        }
    }
}

impl Leader {
    /// Prepares to confirm the replies that have been received, with the round that has just begun.
    pub(super) fn begin_confirmation(&mut self, core: &Core) {
        if self.owners.pending.is_some() || core.commit_index < self.first_index {
            return;
        }
        let replies = self.progress.iter().map(|(peer, progress)| (*peer, progress.acked_round));
        self.owners.pending = Some(PendingRound {
            round: self.round,
            started: core.clock.now,
            commit: core.commit_index,
            replies: small_map(replies),
        });
    }

    /// Confirms earlier replies once a quorum has answered `round`.
    pub(super) fn confirm_replies(&mut self, core: &mut Core, round: u64) {
        if let Some(answered) = self.owners.pending.take_if(|pending| pending.round <= round) {
            self.owners.confirmed = answered.replies;
            core.confirmation.add(answered.commit, answered.started, core.last_applied);
        }
    }

    /// Returns the last confirmed reply of a member, as the round that it answered. 0 if there is
    /// none.
    pub(super) fn confirmed_round(&self, core: &Core, peer: Peer) -> u64 {
        let removals = self.owners.removals.iter();
        let concerns = |owner: &Owner| matches!(owner, Owner::Process(it) if it.peer == peer);
        // Processes come before leases.
        let mut removals = removals.take_while(|(owner, _)| matches!(owner, Owner::Process(_)));
        if removals.any(|(owner, index)| concerns(owner) && *index > core.commit_index) {
            return 0;
        }
        self.owners.confirmed.get(&peer).copied().unwrap_or(0)
    }

    /// Keeps what decides the end of each follower that the `next` configuration lacks.
    pub(super) fn record_departures(&mut self, core: &Core, next: &Configuration) {
        for (peer, progress) in self.progress.iter() {
            if !next.contains(*peer) {
                let latest = core.peers.latest_life(*peer);
                let departure = Departure { last_contact: last_contact(progress), latest };
                self.owners.departed.insert(*peer, departure);
            }
        }
    }

    /// Returns the process runs among `owners` that have ended. Only a leader returns any, and only
    /// regularly.
    fn ended_owners(
        &mut self,
        core: &Core,
        owners: impl Iterator<Item = Identity> + Clone,
        is_worker: impl Fn(Identity) -> bool,
        timeout: u64,
    ) -> Vec<Identity> {
        let Owners { removals, departed, check_is_due, .. } = &mut self.owners;
        if !core::mem::take(check_is_due) {
            return Vec::new();
        }
        removals.retain(|_, removal| *removal > core.last_applied);
        // After a jump of the time, the leader first checks whether it still has a quorum.
        let (me, now, elapsed) = (core.me, core.clock.now, core.clock.elapsed);
        let has_ended = |owner: &Identity| {
            if *owner == me || removals.contains_key(&(*owner).into()) {
                return false;
            }

            let is_over = |latest: Option<Identity>| {
                latest.is_some_and(|latest| latest.life.number() > owner.life.number())
            };
            let latest =
                if owner.peer == me.peer { Some(me) } else { core.peers.latest_life(owner.peer) };
            if is_over(latest) {
                return true;
            }

            let last_contact = match self.progress.get(&owner.peer) {
                Some(progress) => last_contact(progress),
                None => {
                    let unknown = Departure { last_contact: elapsed, latest: None };
                    let departure = departed.entry(owner.peer).or_insert(unknown);
                    if is_over(departure.latest) {
                        return true;
                    }
                    departure.last_contact
                }
            };
            now.saturating_sub(last_contact) > timeout
        };
        let mut ended: Vec<Identity> = owners.clone().filter(has_ended).collect();
        departed.retain(|departed, _| owners.clone().any(|owner| owner.peer == *departed));
        if self.waits_for_workers(core, owners.filter(|owner| is_worker(*owner)), &ended, timeout) {
            ended.retain(|owner| !is_worker(*owner));
        }
        ended
    }

    /// Returns whether to postpone the end of workers, because others may have stopped, too. A job would
    /// otherwise go to their waiting claims, and lose an attempt with each. A later end is always safe.
    fn waits_for_workers(
        &mut self,
        core: &Core,
        mut workers: impl Iterator<Item = Identity> + Clone,
        ended: &[Identity],
        timeout: u64,
    ) -> bool {
        let Owners { postponed, removals, .. } = &mut self.owners;
        postponed.take_if(|it| !ended.contains(&it.worker));
        let Some(worker) = workers.clone().find(|it| ended.contains(it)) else { return false };
        let longest = core.config.election_timeout.get().saturating_mul(LONGEST_POSTPONEMENT);
        let until = core.clock.now.saturating_add(longest.min(timeout / 2));
        let end = *postponed.get_or_insert(PostponedEnd { worker, round: self.round, until });
        let is_known = |other: Identity| {
            other == core.me
                || ended.contains(&other)
                || removals.contains_key(&other.into())
                || self.progress.get(&other.peer).is_some_and(|it| it.acked_round >= end.round)
        };
        core.clock.now < end.until && !workers.all(is_known)
    }
}

/// The holder's side.
impl Raft {
    /// Handles the execution of a command that only this node has proposed, since this time.
    pub(crate) fn on_own_command(&mut self, proposed_at: u64) {
        self.core.confirmation.count_from(proposed_at);
    }

    /// Nothing that was sent before counts: it is not known how much time has passed.
    pub(crate) fn on_resumed(&mut self) {
        self.core.confirmation.since = None;
        self.core.confirmation.resumed_at = Some(self.core.clock.elapsed);
    }

    /// Returns the time until which no other process can have the locks of this one.
    pub(crate) fn confirmed_until(&self, timeout: u64) -> u64 {
        let (part, whole) = CONFIRMED;
        self.core
            .confirmation
            .since
            .map_or(0, |since| since.saturating_add(timeout.saturating_mul(part) / whole))
    }

    /// Returns how long no other process can have the locks of this one, without further messages.
    pub(crate) fn confirmed_for(&self, timeout: u64) -> u64 {
        if self.core.is_out_of_service() {
            return 0;
        }
        // Also counts the ticks that are not processed yet.
        self.confirmed_until(timeout).saturating_sub(self.core.clock.elapsed)
    }
}

impl Core {
    /// Handles a heartbeat to which this node replies. `confirmed` is the round of an earlier reply.
    pub(super) fn on_confirmed(&mut self, round: u64, confirmed: u64, commit: Index) {
        let confirmation = &mut self.confirmation;
        if confirmation.term != self.hard.term {
            confirmation.term = self.hard.term;
            confirmation.replies.clear();
            confirmation.last_round = 0;
        }
        while confirmation.replies.get(1).is_some_and(|(next, _)| *next <= confirmed) {
            confirmation.replies.pop_front();
        }
        if let Some(&(_, sent)) = confirmation.replies.front().filter(|(it, _)| *it <= confirmed) {
            confirmation.add(commit, sent, self.last_applied);
        }
        // A repeated heartbeat gets a second reply. Only the time of the first one is safe.
        if round > confirmation.last_round {
            confirmation.last_round = round;
            if confirmation.replies.back().is_none_or(|(_, sent)| *sent < self.clock.now) {
                confirmation.replies.push_back((round, self.clock.now));
            }
        }
        if confirmation.replies.len() > MOST_REPLIES {
            confirmation.replies.pop_front();
        }
    }
}

/// Returns when the timeout of a member began. That is never before the election, which resets its progress.
fn last_contact(progress: &Progress) -> u64 {
    progress.last_reply_at.max(progress.last_proposal_at)
}

/// How long the end of a worker waits for other workers, in election timeouts.
const LONGEST_POSTPONEMENT: u64 = 3;
/// The most bytes that an owner needs in a command.
const OWNER_BYTES: u64 = 40;
/// The part of the timeout for which a confirmation is valid: (1 − 0.3) / (1 + 0.3).
const CONFIRMED: (u64, u64) = (7, 13);
/// The number of ticks whose replies are kept. The leader confirms a reply after two rounds.
const MOST_REPLIES: usize = 32;
