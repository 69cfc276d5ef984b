//! The state of each role: follower, pre-candidate, candidate and leader.

use alloc::vec::Vec;
use core::cmp::Ordering;

use litemap::LiteMap;

use super::announcements::Announcements;
use super::ownership::{Leases, Owners};
use super::progress::Progress;
use super::proposal_order::EarlyProposals;
use super::read_queue::ReadQueue;
use crate::types::{Bytes, Identity, Index, Life, NodeId, Peer, SessionId, SortedSet, Ticks};
use crate::wire::{AdminOutcome, Capabilities, JoinRole, Task};

#[derive(Debug)]
pub(super) struct Follower {
    pub(super) leader: Option<Identity>,
    /// The end of the minimum election timeout. It restarts when the leader sends a message, and when
    /// this node grants a vote.
    pub(super) earliest_election: u64,
    /// The time until which the leader counts as alive. Only its messages extend it.
    pub(super) leader_alive_until: u64,
    /// How much longer than the minimum the election timeout is.
    random_delay: u64,
}

/// Asks the voters whether it could win an election, without starting a new term.
#[derive(Debug)]
pub(super) struct PreCandidate {
    pub(super) granted: SortedSet<Peer>,
    pub(super) deadline: u64,
}

#[derive(Debug)]
pub(super) struct Candidate {
    pub(super) granted: SortedSet<Peer>,
    /// Whether its own vote is durable. Before that the vote does not count and no other is
    /// requested.
    pub(super) own_vote_durable: bool,
    /// Whether the leader requested this election.
    pub(super) transfer: bool,
    pub(super) deadline: u64,
}

#[derive(Debug)]
pub(super) struct Leader {
    pub(super) progress: LiteMap<Peer, Progress>,
    /// The proposals received from each incarnation of a node. An entry outlives the membership of
    /// its node: the node may rejoin, and late copies of its commands may arrive again.
    pub(super) seen_proposals: LiteMap<Peer, DuplicateFilter>,
    /// The open sessions in which a command was skipped during this leadership.
    pub(super) early_proposals: LiteMap<SessionId, EarlyProposals>,
    /// The number of the last round of heartbeats. Unique within a term.
    pub(super) round: u64,
    /// Reads also cause heartbeats, which postpone the next one.
    pub(super) next_heartbeat: u64,
    /// When to look for silent members. Reads do not postpone it.
    pub(super) next_check: u64,
    pub(super) next_quorum_check: u64,
    pub(super) reads: ReadQueue,
    pub(super) announcements: Announcements,
    pub(super) owners: Owners,
    pub(super) leases: Leases,
    /// The index of this term's first entry.
    pub(super) first_index: Index,
    /// The last entry with time, or the first entry of this term.
    pub(super) last_time_entry: Index,
    /// Whether this step has appended an entry with all time that has passed.
    pub(super) has_appended_time: bool,
    pub(super) has_appended_first_command: bool,
    pub(super) uncommitted_bytes: u64,
    pub(super) admin: AdminQueue,
    /// The last round of heartbeats before this leader last changed the members.
    pub(super) round_at_change: u64,
    /// The last round of heartbeats before the policy of a lobby has named its promotable learners.
    pub(super) round_at_nomination: u64,
    /// Removed members, to be notified once their removal is committed.
    pub(super) removed_members: Vec<Identity>,
    /// Nodes that asked to join and have not yet answered the leader's `Hello`.
    pub(super) applicants: LiteMap<NodeId, Applicant>,
    pub(super) transfer: Option<Transfer>,
    /// A leader that should not lead does not start a transfer before this time.
    pub(super) next_automatic_transfer: u64,
    /// The last write that the disk of this node has confirmed, and when the leader noticed it.
    pub(super) last_confirmed: (u64, u64),
}

/// The admin requests that a leader has received.
#[derive(Debug, Default)]
pub(super) struct AdminQueue {
    /// The latest request of each incarnation of a node, as its life and number.
    pub(super) latest: LiteMap<Peer, (Life, u64)>,
    /// The requests that have not begun, in the order of their arrival. At most one per node.
    pub(super) waiting: Vec<(AdminRequester, Task)>,
    /// The last round of heartbeats before which no request waited.
    pub(super) waits_since_round: u64,
    /// The requests that the membership change in progress fulfils.
    pub(super) running: Vec<AdminRequester>,
    /// The answer to this leader's request to remove itself. It waits until the handover can begin.
    pub(super) own_removal: Option<(AdminRequester, AdminOutcome)>,
    /// Whether a further change has begun since that removal. Only one may delay the handover.
    pub(super) has_delayed_handover: bool,
    /// The answers that wait for a quorum to reply to a round of heartbeats, ordered by that round.
    pub(super) unconfirmed: Vec<(u64, AdminRequester, AdminOutcome)>,
}

/// The sender of an admin request, and the number it gave to the request.
#[derive(Clone, Copy, Debug)]
pub(super) struct AdminRequester {
    /// `None` for this node itself.
    pub(super) node: Option<Identity>,
    pub(super) number: u64,
}

/// A node that asked to join.
#[derive(Debug)]
pub(super) struct Applicant {
    pub(super) joiner: Identity,
    pub(super) role: JoinRole,
    pub(super) metadata: Bytes,
    pub(super) capabilities: Capabilities,
    /// The number of the `Hello` that it has to answer.
    pub(super) hello: u64,
}

/// A leadership transfer in progress.
#[derive(Debug)]
pub(super) struct Transfer {
    pub(super) to: Peer,
    pub(super) deadline: u64,
    /// The round of heartbeats in which `TimeoutNow` was last sent.
    pub(super) timeout_now_round: Option<u64>,
    pub(super) requester: Option<AdminRequester>,
}

/// Detects repeated numbers from one node with a window of the highest ones.
#[derive(Debug)]
pub(super) struct DuplicateFilter {
    life: Life,
    highest: u64,
    /// The numbers in the window that were received, modulo its size.
    received: [u64; WINDOW as usize / 64],
}

/// A node may repeat all of its pending commands at once. If the network reorders them, the first one must
/// still be in the window, since all others wait for it.
const WINDOW: u64 = 4096;

impl Follower {
    pub(super) fn new(
        leader: Option<Identity>,
        now: u64,
        min_timeout: Ticks,
        timeout: u64,
    ) -> Self {
        let min_timeout = min_timeout.get();
        let earliest_election = now.saturating_add(min_timeout);
        Self {
            leader,
            earliest_election,
            leader_alive_until: earliest_election,
            random_delay: timeout - min_timeout,
        }
    }

    pub(super) fn deadline(&self) -> u64 {
        self.earliest_election.saturating_add(self.random_delay)
    }
}

impl Leader {
    pub(super) fn next_tick(&self) -> u64 {
        let transfer = self.transfer.as_ref().map_or(u64::MAX, |transfer| transfer.deadline);
        self.next_heartbeat.min(self.next_check).min(self.next_quorum_check).min(transfer)
    }
}

impl DuplicateFilter {
    pub(super) fn new(life: Life) -> Self {
        Self { life, highest: 0, received: [0; WINDOW as usize / 64] }
    }

    /// Records a number and returns whether it is new. Numbers below the window, and those of an
    /// earlier life, count as repeated.
    pub(super) fn insert(&mut self, life: Life, number: u64) -> bool {
        match life.cmp(&self.life) {
            Ordering::Less => return false,
            Ordering::Equal => {}
            Ordering::Greater => *self = Self::new(life),
        }
        let place = |number: u64| ((number % WINDOW / 64) as usize, 1 << (number % 64));
        for before in self.highest.max(number.saturating_sub(WINDOW))..number {
            let (word, bit) = place(before + 1);
            self.received[word] &= !bit;
        }
        self.highest = self.highest.max(number);
        let (word, bit) = place(number);
        if self.highest - number >= WINDOW || self.received[word] & bit != 0 {
            return false;
        }
        self.received[word] |= bit;
        true
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use super::*;
    use crate::tables::testing::Draws;

    #[test]
    fn each_number_of_a_life_is_new_once() {
        let mut filter = DuplicateFilter::new(Life::FIRST);
        let new = [5, 5, 3, 5, 3, 4102, 6, 5, 7, 9000, 8198, 4904, 4905]
            .map(|number| filter.insert(Life::FIRST, number));
        assert_eq!(
            new,
            [true, false, true, false, false, true, false, false, true, true, true, false, true]
        );
        assert!(filter.insert(Life::new(2), 5), "each life has its own numbers");
        assert!(!filter.insert(Life::FIRST, 9001), "the first life has ended");
        assert!(!filter.insert(Life::new(2), 5));
    }

    #[test]
    fn the_filter_equals_a_plain_set_around_the_end_of_its_window() {
        let (mut filter, mut plain) = (DuplicateFilter::new(Life::FIRST), BTreeSet::new());
        let mut draws = Draws::new(0);
        for _ in 0..20_000 {
            let highest = plain.last().copied().unwrap_or(0);
            let distance = [0, 64, WINDOW - 2][draws.below(3) as usize] + draws.below(5);
            let is_later = draws.below(2 + distance / 8) == 0;
            let number =
                if is_later { highest + distance } else { highest.saturating_sub(distance) };
            let is_new = number + WINDOW > highest && plain.insert(number);
            assert_eq!(filter.insert(Life::FIRST, number), is_new, "{number} after {highest}");
        }
        assert!(plain.last() > Some(&(10 * WINDOW)));
    }
}
