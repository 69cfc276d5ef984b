//! What a follower may have [committed by itself](super::follower_commit), as far as its leader can tell.
//!
//! An announcement is *open* until the leader's commit index reaches it. It never expires: the follower
//! may have acknowledged the write, and then have crashed, lost its link or ended its request. Three
//! rules keep such a write visible.
//!
//! 1. **A read covers all that was announced when its round of heartbeats began.** Otherwise a read at
//!    another node would miss the write.
//! 2. **The leader answers a read only with an index that it has committed.** The follower may never
//!    store the announced entry. The next leader may then lack it, and its log may stay shorter. A
//!    reader that waits for that index would wait until its timeout.
//! 3. **A node that starts gets no commit index until it covers what was announced before.** A node is
//!    [ready](crate::operating::Status::ready) once it has applied the first one. The leader enforces this, so it
//!    also holds for nodes of older releases.
//!
//! **A slow disk stalls neither a read nor a start.** Both would wait until some follower has stored
//! the announced entries. But a follower commits only what it has stored, and its reply to a heartbeat
//! reports that index. Let it reply to a round that began after the read or the start, and let the leader
//! have committed what it reports. Then the leader's commit index covers all that the follower had
//! committed before, and nothing needs to wait for the rest. Only the life that got the announcement can
//! give that reply: the next one reports 0 at first, whatever its predecessor has committed.

use alloc::vec::Vec;

use crate::types::{Identity, Index};

/// The open announcements of a leader, at most one for each life of a follower.
#[derive(Debug, Default)]
pub(super) struct Announcements {
    open: Vec<Announcement>,
}

#[derive(Debug)]
struct Announcement {
    to: Identity,
    index: Index,
    /// The leader has committed all that the follower had committed when this round of heartbeats began.
    covered_round: u64,
}

/// What followers may have committed by themselves at one moment, such as the start of a node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Demand {
    /// The highest index that was announced and not committed then, or 0.
    pub(super) announced: Index,
    /// The first round of heartbeats after that moment.
    pub(super) round: u64,
}

impl Announcements {
    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// Returns what a commit index must cover from now on. `round` is the next round of heartbeats.
    pub(super) fn demand(&self, round: u64) -> Demand {
        let announced = self.open.iter().map(|it| it.index).max().unwrap_or_default();
        Demand { announced, round }
    }

    /// Whether the leader's commit index covers all that followers had committed at the time of a demand.
    #[inline]
    pub(super) fn is_met(&self, demand: Demand, commit: Index) -> bool {
        demand.announced <= commit || self.open.iter().all(|it| it.covered_round >= demand.round)
    }

    /// Records an announcement that is sent after the start of `round`.
    pub(super) fn add(&mut self, to: Identity, index: Index, round: u64) {
        match self.open.iter_mut().find(|it| it.to == to) {
            Some(earlier) => earlier.index = earlier.index.max(index),
            None => self.open.push(Announcement { to, index, covered_round: round }),
        }
    }

    pub(super) fn on_commit(&mut self, commit: Index) {
        self.open.retain(|it| it.index > commit);
    }

    /// Handles the reply to a round of heartbeats, in which a follower reports its `durable` index.
    pub(super) fn on_reply(&mut self, from: Identity, round: u64, durable: Index, commit: Index) {
        // The follower may commit an entry, and the leader then append a joint configuration. Under that one,
        // their two copies may not let the leader commit the entry, so reads must still wait for it.
        if durable <= commit
            && let Some(announcement) = self.open.iter_mut().find(|it| it.to == from)
        {
            announcement.covered_round = announcement.covered_round.max(round);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{Incarnation, Life, NodeId, Peer};

    fn follower(id: u64, life: u32) -> Identity {
        let peer = Peer { id: NodeId::new(id), incarnation: Incarnation::new(id) };
        Identity { peer, life: Life::new(life) }
    }

    const COMMIT: Index = Index::new(6);

    #[test]
    fn a_commit_meets_a_demand_whatever_was_announced_later() {
        let mut announcements = Announcements::default();
        announcements.add(follower(2, 1), Index::new(7), 3);
        announcements.add(follower(3, 1), Index::new(8), 3);
        let demand = announcements.demand(4);
        announcements.add(follower(2, 1), Index::new(9), 4);

        for (commit, is_met) in [(7, false), (8, true)] {
            announcements.on_commit(Index::new(commit));
            assert_eq!(announcements.is_met(demand, Index::new(commit)), is_met);
        }
        assert_eq!(announcements.demand(5).announced, Index::new(9));

        announcements.on_commit(Index::new(9));
        assert!(announcements.is_empty());
    }

    #[test]
    fn a_further_announcement_does_not_replace_a_reply() {
        let mut announcements = Announcements::default();
        announcements.add(follower(2, 1), Index::new(7), 3);
        let demand = announcements.demand(4);

        announcements.add(follower(2, 1), Index::new(8), 4);
        assert!(!announcements.is_met(demand, COMMIT), "the follower may have committed entry 7");
    }

    #[test]
    fn replies_meet_a_demand_once_each_life_has_reported_no_more_than_is_committed() {
        let mut announcements = Announcements::default();
        announcements.add(follower(2, 1), Index::new(9), 3);
        announcements.add(follower(3, 1), Index::new(9), 3);
        let demand = announcements.demand(4);

        announcements.on_reply(follower(3, 1), 4, COMMIT, COMMIT);
        announcements.on_reply(follower(2, 1), 3, COMMIT, COMMIT);
        announcements.on_reply(follower(2, 2), 4, Index::ZERO, COMMIT);
        announcements.on_reply(follower(2, 1), 4, Index::new(7), COMMIT);
        assert!(!announcements.is_met(demand, COMMIT));

        announcements.on_reply(follower(2, 1), 5, COMMIT, COMMIT);
        announcements.on_reply(follower(2, 1), 3, COMMIT, COMMIT);
        assert!(announcements.is_met(demand, COMMIT), "a late reply changes nothing");
    }
}
