//! What nodes know about processes and leases that own something. `locks.rs` and `leases.rs` contain the
//! rules.

use alloc::collections::VecDeque;

use litemap::LiteMap;

use crate::types::{Identity, Index, Lease, Owner, Peer, SortedMap, SortedSet, Term};

/// What a leader knows about the processes that own something.
#[derive(Debug, Default)]
pub(super) struct Owners {
    /// The round that a quorum has to answer before the replies that came earlier are confirmed.
    pub(super) pending: Option<PendingRound>,
    /// The last confirmed reply of each member, as the round that it answered.
    pub(super) confirmed: LiteMap<Peer, u64>,
    /// The log entries that end an owner, until they are applied.
    pub(super) removals: SortedMap<Owner, Index>,
    /// The owners that are not members.
    pub(super) departed: LiteMap<Peer, Departure>,
    /// Whether to look for owners that have ended.
    pub(super) check_is_due: bool,
    pub(super) postponed: Option<PostponedEnd>,
}

/// What a leader keeps of a member that it has removed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Departure {
    /// When its timeout began.
    pub(super) last_contact: u64,
    /// Its latest process run. Earlier ones have no timeout.
    pub(super) latest: Option<Identity>,
}

/// The end of a worker, which waits until it is known whether the other workers still run.
#[derive(Clone, Copy, Debug)]
pub(super) struct PostponedEnd {
    pub(super) worker: Identity,
    /// A reply to this round of heartbeats shows that a worker runs.
    pub(super) round: u64,
    pub(super) until: u64,
}

/// A round of heartbeats that a quorum has not answered yet.
#[derive(Debug)]
pub(super) struct PendingRound {
    pub(super) round: u64,
    pub(super) started: u64,
    pub(super) commit: Index,
    /// The last reply of each member before the round began.
    pub(super) replies: LiteMap<Peer, u64>,
}

/// What a leader knows about the open leases.
#[derive(Debug, Default)]
pub(super) struct Leases {
    /// The last lease that it has listed. Later ones have greater ids.
    pub(super) latest: Option<Lease>,
    pub(super) listed: SortedMap<Lease, Renewal>,
    /// When to check each of them: at its end, unless it is renewed until then, or earlier.
    pub(super) ends: SortedSet<(u64, Lease)>,
    /// Until when the leader waits before it ends the silent leases that have claims.
    pub(super) postponed: Option<u64>,
    /// Whether to look for leases that have ended.
    pub(super) check_is_due: bool,
}

#[derive(Debug)]
pub(super) struct Renewal {
    /// When it was last renewed, or else listed.
    pub(super) at: u64,
    /// How long it lasts without another one.
    pub(super) time: u64,
}

/// What a node knows about its own locks.
#[derive(Debug, Default)]
pub(super) struct Confirmation {
    /// The first round of this term to which this node replied in each of the last ticks, and when.
    pub(super) replies: VecDeque<(u64, u64)>,
    pub(super) term: Term,
    /// The last round of this term to which this node replied.
    pub(super) last_round: u64,
    /// Counts from this time, once the entry is applied.
    pending: Option<(Index, u64)>,
    pub(super) since: Option<u64>,
    /// When the process was last suspended. What it had sent until then does not count.
    pub(super) resumed_at: Option<u64>,
}

impl Renewal {
    pub(super) fn end(&self) -> u64 {
        self.at.saturating_add(self.time)
    }
}

impl Confirmation {
    /// Adds a confirmation that counts from `since`, once the entry at `index` is applied.
    pub(super) fn add(&mut self, index: Index, since: u64, applied: Index) {
        // Under load, the newest one always waits. So the one that waits already has precedence.
        self.pending.get_or_insert((index, since));
        self.on_applied(applied);
    }

    pub(super) fn on_applied(&mut self, applied: Index) {
        if let Some((_, since)) = self.pending.take_if(|(index, _)| *index <= applied) {
            self.count_from(since);
        }
    }

    pub(super) fn count_from(&mut self, since: u64) {
        if self.resumed_at < Some(since) {
            self.since = self.since.max(Some(since));
        }
    }
}
