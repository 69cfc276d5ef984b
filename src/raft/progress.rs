//! A leader's view of one follower: which entries it has, and what may be sent next.
//!
//! A follower is in one of three states, as in etcd. *Probe* sends one message at a time until a
//! shared entry is found. *Replicate* sends entries ahead of their acknowledgements, within a
//! window. *Snapshot* sends a snapshot in chunks, since the log lacks the entries that the follower
//! needs.

use alloc::collections::VecDeque;

use super::announcements::{Announcements, Demand};
use crate::log::{OutgoingSnapshot, SnapshotId};
use crate::types::{Bytes, Index, Versions};
use crate::wire::Capabilities;

const BURST_MESSAGES: u64 = 8;
/// Ordinary losses seldom hit that many bursts in a row.
const MAX_FAILED_BURSTS: u8 = 10;

/// A leader's view of one follower.
#[derive(Debug)]
pub(super) struct Progress {
    /// The follower's log matches the leader's up to here, and is durable. Never decreases in one
    /// life of the follower.
    match_index: Index,
    /// The follower's log matches the leader's at least up to here, durable or not.
    received: Index,
    /// The next entry to send. Always between `match_index + 1` and the end of the leader's log +
    /// 1.
    next_index: Index,
    state: State,
    /// The last round of heartbeats that the follower replied to.
    pub(super) acked_round: u64,
    /// Whether the follower has replied since the last quorum check.
    pub(super) active: bool,
    /// Whether the follower was inactive at the last quorum check.
    silent: bool,
    /// The commit index that was last sent to the follower.
    pub(super) sent_commit: Index,
    /// What other followers may have committed before this life of the follower became known.
    at_start: Demand,
    pub(super) announcing: Announcing,
    loss_check: Option<LossCheck>,
    /// The follower has caught up if it matches this index. A heartbeat from `goal_ends` on sets the next one.
    goal: Index,
    goal_ends: u64,
    /// Entries before this index were sent again. Further conflicts about them come from the first
    /// copies. If entries were lost again, the next heartbeat shows it.
    resent_below: Index,
    /// How often in a row a burst of messages was sent again, and did not arrive either.
    failed_bursts: u8,
    /// Entries before this index are sent one message at a time. A follower only accepts messages in order, so on a link that
    /// reorders each burst, it could otherwise fall behind for good.
    single_below: Index,
    /// The follower has received a snapshot, and was not sent all entries after it.
    continues_snapshot: bool,
    /// The highest index that this incarnation has acknowledged to this leader, in any life.
    acknowledged: Index,
    pub(super) last_reply_at: u64,
    /// When entries or chunks of a snapshot were last sent.
    pub(super) last_sent_at: u64,
    /// When the last command of this member arrived.
    pub(super) last_proposal_at: u64,
    /// `None` until the first reply to a heartbeat.
    pub(super) capabilities: Option<Capabilities>,
}

/// What decides the [announcements](super::follower_commit) to one life of a follower.
#[derive(Debug, Default)]
pub(super) struct Announcing {
    /// The time at which the follower's request ends.
    pub(super) requested_until: u64,
    /// The last entry with a command of the follower.
    pub(super) last_command: Index,
    /// The highest index that was announced to the follower.
    pub(super) announced: Index,
}

#[derive(Debug)]
enum State {
    /// Searches for the last shared entry, with one message at a time.
    Probe {
        sent: Option<SentProbe>,
    },
    /// Sends entries without waiting for the acknowledgement of earlier ones.
    Replicate {
        inflight: VecDeque<InflightEntries>,
        bytes: u64,
    },
    Snapshot(SnapshotProgress),
}

/// An unanswered probe.
#[derive(Clone, Copy, Debug)]
struct SentProbe {
    /// The round of heartbeats in which it was sent.
    round: u64,
    /// Its last entry, or the one before `next_index` if it has none.
    last: Index,
    bytes: u64,
}

/// The state when a round of heartbeats was sent. A reply to this round or a later one shows which
/// of the entries before `next_index` have arrived.
#[derive(Clone, Copy, Debug)]
struct LossCheck {
    round: u64,
    match_index: Index,
    next_index: Index,
}

/// A sent and unacknowledged message with entries.
#[derive(Debug)]
struct InflightEntries {
    last: Index,
    bytes: u64,
}

#[derive(Debug)]
struct SnapshotProgress {
    snapshot: OutgoingSnapshot,
    /// How many chunks the follower has stored, counted from the first. `None` until its first
    /// reply.
    stored: Option<u64>,
    /// The next chunk to send.
    next: u64,
    /// The sizes of the sent and unacknowledged chunks, which end before `next`.
    inflight: VecDeque<u64>,
    bytes: u64,
    /// The round of heartbeats in which a chunk was last sent or acknowledged. Once the follower
    /// replies to a later round, unacknowledged chunks count as lost and are sent again.
    sent_in: u64,
}

impl Progress {
    pub(super) fn new(last: Index, now: u64, at_start: Demand) -> Self {
        Self {
            match_index: Index::ZERO,
            received: Index::ZERO,
            next_index: last.next(),
            state: State::Probe { sent: None },
            acked_round: 0,
            active: false,
            silent: false,
            sent_commit: Index::ZERO,
            at_start,
            announcing: Announcing::default(),
            loss_check: None,
            goal: last,
            goal_ends: now,
            resent_below: Index::ZERO,
            failed_bursts: 0,
            single_below: Index::ZERO,
            continues_snapshot: false,
            acknowledged: Index::ZERO,
            last_reply_at: now,
            last_sent_at: now,
            last_proposal_at: now,
            capabilities: None,
        }
    }

    /// Starts again with a probe, for a follower that has restarted.
    pub(super) fn restart(&mut self, last: Index, now: u64, at_start: Demand) {
        let acknowledged = self.acknowledged;
        *self = Self { acknowledged, ..Self::new(last, now, at_start) };
    }

    pub(super) fn match_index(&self) -> Index {
        self.match_index
    }

    pub(super) fn next_index(&self) -> Index {
        self.next_index
    }

    /// Returns the leader's commit index, or 0 while it may lack entries that a follower had committed
    /// before this one started. That is rule 3 of the [`announcements`](super::announcements).
    pub(super) fn commit_to_send(&self, commit: Index, announcements: &Announcements) -> Index {
        if announcements.is_met(self.at_start, commit) { commit } else { Index::ZERO }
    }

    /// Whether the follower was neither sent this commit index, nor has reached it by itself.
    pub(super) fn lacks_commit(&self, commit: Index) -> bool {
        self.sent_commit < commit && self.announcing.announced.min(self.match_index) < commit
    }

    pub(super) fn is_replicating(&self) -> bool {
        matches!(self.state, State::Replicate { .. })
    }

    pub(super) fn is_sending_snapshot(&self) -> bool {
        matches!(self.state, State::Snapshot(_))
    }

    /// Returns the last entry of the snapshot that is being sent.
    pub(super) fn snapshot_index(&self) -> Option<Index> {
        match &self.state {
            State::Snapshot(sending) => Some(sending.snapshot.last().index),
            State::Probe { .. } | State::Replicate { .. } => None,
        }
    }

    /// Returns the last entry of the snapshot that is being sent, if the follower has replied that it stores
    /// nothing of it. The snapshot may be too large for it.
    pub(super) fn refused_snapshot(&self) -> Option<Index> {
        let is_refused = matches!(&self.state, State::Snapshot(it) if it.stored == Some(0));
        self.snapshot_index().filter(|_| is_refused)
    }

    /// Whether a probe has no reply.
    pub(super) fn awaits_probe_reply(&self) -> bool {
        matches!(self.state, State::Probe { sent: Some(_) })
    }

    /// Returns the entry after which the follower needs the log, if it receives a snapshot or was
    /// not sent all entries after it. Without them, it would need one snapshot after the other.
    pub(super) fn needed_after(&self) -> Option<Index> {
        let next = self.continues_snapshot.then(|| self.next_index.previous());
        self.snapshot_index().or(next)
    }

    /// Records that the follower was sent the last entry of the log.
    pub(super) fn on_all_sent(&mut self) {
        self.continues_snapshot = false;
    }

    /// Returns the number of unacknowledged messages, and their bytes.
    pub(super) fn inflight(&self) -> (u64, u64) {
        match &self.state {
            State::Probe { .. } => (0, 0),
            State::Replicate { inflight, bytes } => (inflight.len() as u64, *bytes),
            State::Snapshot(sending) => (sending.inflight.len() as u64, sending.bytes),
        }
    }

    /// Whether the follower is known to have normal priority in elections.
    pub(super) fn has_normal_priority(&self) -> bool {
        self.capabilities.is_some_and(|capabilities| !capabilities.low_priority)
    }

    /// Whether the follower is known to support the versions of the group.
    pub(super) fn supports(&self, group: Versions) -> bool {
        self.capabilities.is_some_and(|it| group.unsupported_by(it.versions).is_none())
    }

    pub(super) fn on_reply(&mut self, now: u64) {
        self.active = true;
        self.last_reply_at = now;
    }

    /// Starts a new activity period. Returns whether the follower was inactive in the one that
    /// ends, and not in the one before.
    pub(super) fn check_activity(&mut self) -> bool {
        let was_active = core::mem::replace(&mut self.active, false);
        let was_silent = core::mem::replace(&mut self.silent, !was_active);
        !was_active && !was_silent
    }

    /// Returns the highest index that this incarnation has acknowledged, in any life.
    pub(super) fn acknowledged(&self) -> Index {
        self.acknowledged
    }

    /// Whether the follower seems to have lost entries that it had acknowledged: it rejected the
    /// entry at `rejected`, and `hint` is the last one that its log may share with the leader's. A
    /// late reply gives the same impression, so the follower has to confirm it.
    pub(super) fn contradicts_acknowledgement(&self, rejected: Index, hint: Index) -> bool {
        let has_restarted = self.match_index < self.acknowledged;
        hint < self.acknowledged && (has_restarted || rejected <= self.acknowledged)
    }

    /// Whether the reply to a round of heartbeats shows that the follower lost entries which it had
    /// acknowledged in this life. `matched` is how far its log matches.
    pub(super) fn heartbeat_reply_shows_loss(&self, round: u64, matched: Index) -> bool {
        self.loss_check.is_some_and(|sent| round >= sent.round && matched < sent.match_index)
    }

    /// Returns how many bytes of entries may be sent now, or `None` if no message may be sent.
    ///
    /// `has_more`: whether the log has entries from `next_index` on. A probe may be sent without
    /// entries.
    pub(super) fn free_window(
        &self,
        has_more: bool,
        max_messages: u64,
        max_bytes: u64,
    ) -> Option<u64> {
        match &self.state {
            State::Probe { sent } => sent.is_none().then_some(max_bytes),
            State::Replicate { inflight, bytes } => {
                let max_messages =
                    if self.next_index < self.single_below { 1 } else { max_messages };
                (has_more && (inflight.len() as u64) < max_messages && *bytes < max_bytes)
                    .then(|| max_bytes - bytes)
            }
            State::Snapshot(_) => None,
        }
    }

    /// Whether entries of that size fit into the window. An empty window takes entries of any size.
    pub(super) fn fits(&self, size: u64, max_bytes: u64) -> bool {
        match &self.state {
            State::Probe { .. } => true,
            State::Replicate { inflight, bytes } => {
                inflight.is_empty() || bytes + size <= max_bytes
            }
            State::Snapshot(_) => false,
        }
    }

    /// Records that entries up to `last` were sent during a round of heartbeats.
    pub(super) fn on_sent(&mut self, last: Index, size: u64, round: u64) {
        match &mut self.state {
            State::Probe { sent } => *sent = Some(SentProbe { round, last, bytes: size }),
            State::Replicate { inflight, bytes } => {
                inflight.push_back(InflightEntries { last, bytes: size });
                *bytes += size;
                self.next_index = last.next();
            }
            State::Snapshot(_) => unreachable!("entries were sent during a snapshot transfer"),
        }
    }

    /// Makes the commit index the next goal, unless the follower still has time to reach the last one.
    ///
    /// Raft thesis §4.2.1: a server has caught up if it completes a round within an election timeout. With a new goal
    /// at each heartbeat, a distant one would never catch up while the group writes.
    pub(super) fn renew_goal(&mut self, commit: Index, now: u64, election_timeout: u64) {
        if self.has_caught_up() || now >= self.goal_ends {
            self.goal = commit;
            self.goal_ends = now.saturating_add(election_timeout);
        }
    }

    pub(super) fn has_caught_up(&self) -> bool {
        self.match_index >= self.goal
    }

    pub(super) fn on_heartbeat_sent(&mut self, round: u64) {
        let Self { match_index, next_index, .. } = *self;
        self.loss_check.get_or_insert(LossCheck { round, match_index, next_index });
    }

    /// Handles an acknowledgement: the follower's log matches up to `index` and is durable. Returns
    /// whether `match_index` advanced.
    pub(super) fn on_matched(&mut self, index: Index) -> bool {
        let advanced = index > self.match_index;
        self.match_index = self.match_index.max(index);
        self.acknowledged = self.acknowledged.max(index);
        self.on_received(index);
        advanced
    }

    /// Records that the follower has the entries up to `index`, durable or not.
    pub(super) fn on_shared(&mut self, index: Index) {
        self.received = self.received.max(index);
    }

    /// Handles a conflict: the follower lacks the entry at `rejected`, and its log may match up to
    /// `hint`. `shared` is the last entry up to there that this log has, too. Returns false if the
    /// reply does not answer the last message.
    ///
    /// Raft §5.3: after a conflict, the leader decreases `next_index` and tries again.
    pub(super) fn on_conflict(&mut self, rejected: Index, hint: Index, shared: Index) -> bool {
        // A late reply is from a time when the follower had fewer entries.
        let is_current = hint >= self.received
            && match &self.state {
                State::Probe { .. } => rejected.next() == self.next_index,
                // The message with the entry after `rejected` must have been sent.
                State::Replicate { .. } => {
                    rejected >= self.resent_below && rejected.next() < self.next_index
                }
                State::Snapshot(_) => false,
            };
        if is_current {
            if self.is_replicating() {
                self.resent_below = self.next_index;
            }
            self.next_index = shared.max(self.match_index).next();
            self.state = State::Probe { sent: None };
            self.loss_check = None;
        }
        is_current
    }

    /// Handles the reply to a round of heartbeats. `matched` is how far the follower's log matches,
    /// durable or not.
    ///
    /// This distinguishes a lost message from a slow disk: entries that were sent before the round
    /// and are not in the follower's log were lost, and are sent again.
    pub(super) fn on_heartbeat_reply(&mut self, round: u64, matched: Index) {
        if round < self.acked_round {
            return; // A later reply has overtaken this one.
        }
        self.acked_round = round;
        match &mut self.state {
            State::Probe { sent } => {
                if sent.is_some_and(|sent| sent.round < round) {
                    *sent = None;
                    self.resent_below = self.resent_below.max(self.next_index);
                }
                self.on_received(matched);
            }
            State::Replicate { .. } => {
                let Some(sent) = self.loss_check else { return };
                if round >= sent.round {
                    self.loss_check = None;
                    // A later acknowledgement may have overtaken this reply.
                    let matched = matched.max(self.match_index);
                    if matched.next() < sent.next_index {
                        self.resend_after(matched);
                    }
                }
            }
            State::Snapshot(sending) => {
                if matched >= sending.snapshot.last().index {
                    self.on_received(matched);
                } else if sending.sent_in < round {
                    sending.continue_from(sending.stored.unwrap_or(0));
                    sending.sent_in = round;
                }
            }
        }
    }

    /// Handles that all entries up to `index` have arrived: ends a probe or a snapshot, and frees
    /// the window.
    fn on_received(&mut self, index: Index) {
        self.received = self.received.max(index);
        match &mut self.state {
            // Every log matches up to 0. That shows nothing about a probe.
            State::Probe { sent } if index.next() >= self.next_index && index > Index::ZERO => {
                // Another message may have shown this. The entries in the probe are still on their
                // way then.
                let arriving = sent.filter(|sent| sent.last > index);
                let entries =
                    arriving.map(|SentProbe { last, bytes, .. }| InflightEntries { last, bytes });
                if let Some(SentProbe { last, .. }) = arriving {
                    self.next_index = last.next();
                    self.resent_below = self.resent_below.max(last.next());
                }
                let bytes = arriving.map_or(0, |sent| sent.bytes);
                self.state = State::Replicate { inflight: entries.into_iter().collect(), bytes };
            }
            State::Probe { .. } => {}
            State::Replicate { inflight, bytes } => {
                while let Some(entries) = inflight.front()
                    && entries.last <= index
                {
                    *bytes -= entries.bytes;
                    inflight.pop_front();
                }

                // Frees the memory that a burst took.
                if inflight.is_empty() && inflight.capacity() > MAX_SPARE_INFLIGHT {
                    *inflight = VecDeque::new();
                }
            }
            State::Snapshot(sending) if index >= sending.snapshot.last().index => {
                self.continues_snapshot = true;
                self.state = State::Replicate { inflight: VecDeque::new(), bytes: 0 };
            }
            State::Snapshot(_) => return,
        }
        self.next_index = self.next_index.max(index.next());
    }

    fn resend_after(&mut self, matched: Index) {
        let has_failed = matched.next() < self.resent_below && self.inflight().0 >= BURST_MESSAGES;
        self.failed_bursts = if has_failed { self.failed_bursts + 1 } else { 0 };
        if self.failed_bursts == MAX_FAILED_BURSTS {
            self.failed_bursts = 0;
            self.single_below = self.next_index;
        }

        self.resent_below = self.next_index;
        self.state = State::Replicate { inflight: VecDeque::new(), bytes: 0 };
        self.next_index = matched.next();
    }

    pub(super) fn begin_snapshot(&mut self, snapshot: OutgoingSnapshot, round: u64) {
        self.loss_check = None;
        self.next_index = snapshot.last().index.next();
        self.state = State::Snapshot(SnapshotProgress {
            snapshot,
            stored: None,
            next: 0,
            inflight: VecDeque::new(),
            bytes: 0,
            sent_in: round,
        });
    }

    /// Returns the next chunk to send and its number, if the window allows one.
    ///
    /// The first chunk is sent alone: its reply contains the number of chunks that are stored from
    /// an earlier attempt.
    pub(super) fn next_chunk(
        &mut self,
        round: u64,
        max_messages: u64,
        max_bytes: u64,
    ) -> Option<(SnapshotId, u64, Bytes)> {
        let State::Snapshot(sending) = &mut self.state else { return None };
        let is_window_empty = sending.inflight.is_empty();
        let is_first = sending.stored.unwrap_or(0) == 0;
        if (is_first && !is_window_empty) || sending.inflight.len() as u64 >= max_messages {
            return None;
        }
        let chunk = sending.snapshot.chunk(sending.next)?;
        if !is_window_empty && sending.bytes.saturating_add(chunk.len_u64()) > max_bytes {
            return None;
        }
        let number = sending.next;
        sending.next += 1;
        sending.bytes += chunk.len_u64();
        sending.inflight.push_back(chunk.len_u64());
        sending.sent_in = round;
        Some((sending.snapshot.id(), number, chunk))
    }

    /// Handles a reply: the follower has stored the first `stored` chunks. Returns that number for
    /// the first reply, `None` for others.
    pub(super) fn on_chunks_stored(
        &mut self,
        id: SnapshotId,
        stored: u64,
        round: u64,
    ) -> Option<u64> {
        let State::Snapshot(sending) = &mut self.state else { return None };
        if sending.snapshot.id() != id || stored > sending.snapshot.chunk_count() {
            return None;
        }
        // The number only decreases to 0, when the follower needs all chunks again. Otherwise this
        // reply is old.
        if sending.stored.is_some_and(|before| 0 < stored && stored < before) {
            return None;
        }
        let before = sending.stored.replace(stored);
        if stored == 0 && before.unwrap_or(0) == 0 {
            // The follower rejected the first chunk. The next round of heartbeats sends it again.
            return before.is_none().then_some(0);
        }
        if before.is_none() || stored == 0 || stored > sending.next {
            sending.continue_from(stored);
        } else {
            let first = sending.next - sending.inflight.len() as u64;
            for _ in first..stored.max(first) {
                sending.bytes -= sending.inflight.pop_front().unwrap_or(0);
            }
        }
        sending.sent_in = round;
        before.is_none().then_some(stored)
    }
}

impl SnapshotProgress {
    fn continue_from(&mut self, chunk: u64) {
        self.next = chunk;
        self.inflight.clear();
        self.bytes = 0;
    }
}

/// An empty window keeps memory for at most this many messages.
const MAX_SPARE_INFLIGHT: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::{Log, Payload};
    use crate::types::{EntryId, Term};

    fn index(index: u64) -> Index {
        Index::new(index)
    }

    fn replicating(matched: u64) -> Progress {
        let mut progress = Progress::new(index(matched), 0, Demand::default());
        assert!(progress.on_matched(index(matched)));
        progress
    }

    #[test]
    fn a_probe_waits_for_its_reply_or_a_later_round() {
        let mut progress = Progress::new(index(9), 0, Demand::default());
        assert!(progress.free_window(false, 1, 1).is_some());
        progress.on_sent(index(9), 0, 3);
        assert_eq!(progress.free_window(true, 1, 1), None);
        progress.on_heartbeat_reply(3, Index::ZERO);
        assert_eq!(progress.free_window(true, 1, 1), None, "the probe may still arrive");
        progress.on_heartbeat_reply(4, Index::ZERO);
        assert!(progress.free_window(true, 1, 1).is_some());
    }

    #[test]
    fn a_conflict_decreases_the_next_index_once() {
        let mut progress = Progress::new(index(9), 0, Demand::default());
        progress.on_sent(index(9), 0, 1);
        assert!(progress.on_conflict(index(9), index(4), index(4)));
        assert_eq!(progress.next_index(), index(5));
        assert!(
            !progress.on_conflict(index(9), index(2), index(2)),
            "a duplicate of the same reply"
        );
        assert_eq!(progress.next_index(), index(5));
    }

    #[test]
    fn a_follower_catches_up_although_only_the_first_message_of_each_burst_counts() {
        let mut progress = replicating(1);
        let mut matched = index(1);
        // The log grows by two entries in each round.
        let catches_up = (1..40).any(|round| {
            let last = index(50 + 2 * round);
            loop {
                let first = progress.next_index();
                while progress.free_window(progress.next_index() <= last, 64, 1_000).is_some() {
                    progress.on_sent(progress.next_index(), 1, round);
                }
                if first != matched.next() || first == progress.next_index() {
                    break;
                }
                matched = first;
                progress.on_matched(matched);
            }
            progress.on_heartbeat_sent(round + 1);
            progress.on_heartbeat_reply(round + 1, matched);
            matched.plus(BURST_MESSAGES) > last
        });
        assert!(catches_up, "it only has {matched}");
    }

    #[test]
    fn acknowledgements_free_the_window() {
        let mut progress = replicating(3);
        progress.on_sent(index(5), 100, 1);
        progress.on_sent(index(6), 50, 1);
        assert_eq!(progress.inflight(), (2, 150));
        assert_eq!(progress.free_window(true, 2, 1000), None);
        assert_eq!(progress.free_window(true, 9, 150), None);
        assert_eq!(progress.free_window(true, 9, 170), Some(20));
        assert!(progress.fits(20, 170) && !progress.fits(21, 170));
        assert!(progress.on_matched(index(5)));
        assert_eq!(progress.inflight(), (1, 50));
        assert_eq!(progress.free_window(true, 2, 1000), Some(950));
        assert!(!progress.on_matched(index(4)), "an older acknowledgement");
        assert_eq!(progress.match_index(), index(5));
    }

    #[test]
    fn entries_missing_after_a_later_round_are_sent_again() {
        let mut progress = replicating(3);
        progress.on_sent(index(5), 100, 7);
        progress.on_heartbeat_sent(8);
        progress.on_sent(index(6), 50, 8);
        progress.on_heartbeat_reply(8, index(5));
        assert_eq!(
            progress.next_index(),
            index(7),
            "5 has arrived, 6 was sent after the heartbeat"
        );
        progress.on_heartbeat_sent(9);
        progress.on_heartbeat_reply(9, index(5));
        assert_eq!(progress.next_index(), index(6), "6 was lost");
        assert_eq!(progress.match_index(), index(3), "5 has arrived, but is not durable");
    }

    #[test]
    fn reordered_messages_are_sent_again_once() {
        let mut progress = replicating(3);
        for last in 4..=7 {
            progress.on_sent(index(last), 1, 1);
        }
        // 5, 6 and 7 arrive before 4, so the follower rejects the entries before them.
        assert!(progress.on_conflict(index(4), index(3), index(3)));
        progress.on_sent(index(4), 1, 1);
        assert!(progress.on_matched(index(4)));
        progress.on_sent(index(7), 3, 1);
        for rejected in [5, 6] {
            assert!(!progress.on_conflict(index(rejected), index(3), index(3)), "{rejected}");
        }
        assert_eq!(progress.next_index(), index(8));
        progress.on_sent(index(8), 1, 1);
        progress.on_sent(index(9), 1, 1);
        assert!(progress.on_conflict(index(8), index(7), index(7)), "8 is a new entry");
    }

    #[test]
    fn a_probe_is_not_repeated_when_another_message_answers_it() {
        let mut progress = Progress::new(index(9), 0, Demand::default());
        progress.on_sent(index(9), 0, 1);
        assert!(progress.on_conflict(index(9), index(4), index(4)));
        progress.on_sent(index(7), 30, 2);
        progress.on_heartbeat_reply(2, index(4));
        assert_eq!((progress.next_index(), progress.inflight()), (index(8), (1, 30)));
        assert!(
            !progress.on_conflict(index(9), index(4), index(4)),
            "the reply to the first probe again"
        );
        assert!(!progress.on_conflict(index(7), index(4), index(4)), "nothing was sent after 7");
        assert_eq!(progress.next_index(), index(8));
    }

    #[test]
    fn the_reply_to_the_first_copy_of_a_probe_repeats_nothing() {
        let mut progress = Progress::new(index(9), 0, Demand::default());
        progress.on_sent(index(9), 0, 1);
        progress.on_heartbeat_reply(2, Index::ZERO);
        progress.on_sent(index(9), 0, 2);
        assert!(progress.on_conflict(index(9), index(7), index(7)));
        progress.on_sent(index(8), 1, 2);
        assert!(progress.on_matched(index(8)));
        progress.on_sent(index(9), 1, 2);
        progress.on_sent(index(10), 1, 2);
        assert!(!progress.on_conflict(index(9), index(8), index(8)));
        assert_eq!(progress.next_index(), index(11));
    }

    #[test]
    fn a_late_conflict_does_not_repeat_a_probe() {
        let mut progress = replicating(3);
        progress.on_sent(index(4), 1, 1);
        progress.on_sent(index(5), 1, 1);
        assert!(progress.on_conflict(index(4), index(3), index(3)));
        progress.on_sent(index(5), 2, 1);
        assert!(
            !progress.on_conflict(index(3), index(2), index(2)),
            "the follower has acknowledged 3"
        );
        assert_eq!(progress.free_window(true, 9, 9), None, "the probe may still arrive");
        progress.on_heartbeat_reply(2, index(3));
        assert_eq!(progress.next_index(), index(4), "it was lost");
        assert!(progress.free_window(true, 9, 9).is_some());
    }

    #[test]
    fn a_conflict_that_a_later_one_has_overtaken_is_ignored() {
        let mut progress = replicating(3);
        for last in 4..=9 {
            progress.on_sent(index(last), 1, 1);
        }
        progress.on_shared(index(5));
        assert!(progress.on_conflict(index(8), index(5), index(5)));
        assert!(!progress.on_conflict(index(5), index(3), index(3)), "it has 4 and 5 since");
        assert_eq!(progress.next_index(), index(6));
    }

    #[test]
    fn a_heartbeat_reply_that_a_later_one_has_overtaken_is_ignored() {
        let mut progress = replicating(3);
        progress.on_heartbeat_sent(1);
        progress.on_heartbeat_reply(2, index(5));
        progress.on_sent(index(6), 1, 2);
        progress.on_heartbeat_sent(3);
        progress.on_heartbeat_reply(3, index(6));
        progress.on_heartbeat_sent(4);
        progress.on_heartbeat_reply(2, index(3));
        assert_eq!((progress.next_index(), progress.acked_round), (index(7), 3));
    }

    #[test]
    fn a_late_heartbeat_reply_does_not_repeat_entries() {
        let mut progress = replicating(3);
        progress.on_sent(index(4), 1, 7);
        progress.on_heartbeat_sent(8);
        assert!(progress.on_matched(index(4)));
        progress.on_sent(index(5), 1, 8);
        progress.on_heartbeat_reply(8, index(3));
        assert_eq!(progress.next_index(), index(6));
    }

    #[test]
    fn a_conflict_never_decreases_the_next_index_to_a_matched_entry() {
        let mut progress = replicating(3);
        progress.on_sent(index(5), 100, 1);
        progress.on_sent(index(6), 100, 1);
        assert!(!progress.on_conflict(index(3), index(1), index(1)));
        assert!(
            !progress.on_conflict(index(5), index(1), index(1)),
            "the follower has received 3 since"
        );
        assert_eq!(progress.next_index(), index(7));
        assert!(progress.on_conflict(index(5), index(3), index(3)));
        assert_eq!(progress.next_index(), index(4));
    }

    fn log(terms: &[u64]) -> Log {
        let mut log = Log::default();
        for &term in terms {
            log.append(Term::new(term), Payload::Noop);
        }
        log
    }

    /// Returns how many probes find the last shared entry, and its index.
    fn probe(leader: &[u64], follower: &[u64]) -> (usize, u64) {
        let (leader, follower) = (log(leader), log(follower));
        let mut progress = Progress::new(leader.last().index, 0, Demand::default());
        for probes in 1.. {
            let previous = progress.next_index().previous();
            progress.on_sent(previous, 0, 1);
            let term = leader.term_at(previous).expect("neither log is compacted");
            if follower.holds(EntryId::new(previous, term)) {
                return (probes, previous.get());
            }
            let hint = follower.last_up_to_term(previous, term).expect("neither log is compacted");
            let shared = leader.last_up_to_term(hint.index.min(previous.previous()), hint.term);
            let shared = shared.expect("neither log is compacted").index;
            assert!(progress.on_conflict(previous, shared, shared), "the reply to the last probe");
        }
        unreachable!("index 0 is always shared")
    }

    /// The logs of Raft Figure 7, and others in which one conflict skips several terms (Raft §5.3).
    #[test]
    fn the_last_shared_entry_is_found_in_a_few_probes_whatever_the_logs() {
        let figure_7 = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
        for (leader, follower, expected) in [
            (&figure_7[..], &[1, 1, 1, 4, 4, 5, 5, 6, 6][..], (2, 9)),
            (&figure_7, &[1, 1, 1, 4], (2, 4)),
            (&figure_7, &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6], (1, 10)),
            (&figure_7, &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7], (1, 10)),
            (&figure_7, &[1, 1, 1, 4, 4, 4, 4], (2, 5)),
            (&figure_7, &[1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3], (2, 3)),
            (&[1, 2, 2, 4, 4, 4, 4], &[1, 2, 2, 4, 4, 4, 4, 4, 4], (1, 7)),
            (&[1, 3, 3, 3, 5, 5, 5, 5, 5], &[1, 3, 3, 3, 3, 4, 4, 4, 4], (2, 4)),
            (&[1, 2, 3, 4, 5, 6, 7], &[1, 1, 1, 1, 1, 1, 1], (2, 1)),
            (&[1, 1, 1, 1, 1, 9], &[1, 2, 3, 4, 5, 6], (3, 1)),
            (&[1, 2, 2, 2, 6, 6], &[1, 2, 3, 3, 5, 5], (3, 2)),
            (&[1, 4, 4, 7, 7, 7], &[1, 2, 2, 5, 5, 5], (3, 1)),
            (&[5, 5, 5], &[], (2, 0)),
            (&[5, 5, 5], &[1, 1, 1, 1], (2, 0)),
        ] {
            assert_eq!(probe(leader, follower), expected, "{leader:?} {follower:?}");
        }
    }
}
