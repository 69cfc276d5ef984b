//! Log replication (Raft §5.3): a leader appends entries and sends them, followers store and
//! acknowledge them.

use super::outbox::DeferredAcknowledgement;
use super::state::{Raft, Role};
use crate::interface::{DropReason, Event, ProtocolViolation};
use crate::log::{Added, LogSlice, Payload};
use crate::types::{EntryId, Identity, Index, Peer};
use crate::wire::{AppendOutcome, Message};

/// The leader's side.
impl Raft {
    /// Appends an entry to the leader's log. It is sent at the end of the step.
    pub(super) fn append_entry(&mut self, payload: Payload) -> EntryId {
        let bytes = payload.size();
        let id = self.log.append(self.hard.term, payload);
        if let Role::Leader(leader) = &mut self.role {
            leader.uncommitted_bytes += bytes;
        }
        self.counters.entries_appended += 1;
        self.outbox.append(id.index.previous(), id.index, bytes);
        id
    }

    /// Sends what a step made due on a leader: heartbeats that confirm new reads, entries and the
    /// commit index, and a transfer's `TimeoutNow`.
    pub(super) fn send_leader_messages(&mut self) {
        let Role::Leader(leader) = &self.role else { return };
        // Reads that arrive while a round is pending share the next one.
        let may_read = self.commit_index >= leader.first_index;
        if may_read && leader.reads.awaits_round_start() && !leader.reads.awaits_round_replies() {
            self.send_heartbeats();
        }
        for &peer in self.configurations.others().iter() {
            if let Some(follower) = self.peers.latest_life(peer) {
                self.send_entries(follower);
            }
        }
        self.send_timeout_now();
    }

    /// Sends the entries that a follower lacks, as far as the window allows, or a snapshot if they
    /// are not in the log.
    fn send_entries(&mut self, to: Identity) {
        let (last, start) = (self.log.last().index, self.log.start().index);
        loop {
            let Role::Leader(leader) = &mut self.role else { return };
            let Some(progress) = leader.progress.get_mut(&to.peer) else { return };
            let next = progress.next_index();
            if next > last {
                progress.on_all_sent();
            }
            // The reply to a probe may show that the follower has the compacted entries.
            let lacks_compacted = next.previous() < start && !progress.awaits_probe_reply();
            if progress.is_sending_snapshot() || lacks_compacted {
                return self.send_snapshot(to);
            }
            let limits = (self.config.max_inflight_messages, self.config.max_inflight_bytes);
            let window = progress.free_window(next <= last, limits.0, limits.1);
            let run = window.map(|window| {
                self.log.slice_after(next.previous(), self.config.max_message_bytes.min(window))
            });
            let Some(run) = run.filter(|run| progress.fits(run.size(), limits.1)) else {
                return self.send_commit(to);
            };
            progress.on_sent(run.last().index, run.size(), leader.round);
            progress.sent_commit = self.commit_index;
            progress.last_sent_at = self.now;
            let (term, commit) = (self.hard.term, self.commit_index);
            self.send_in_group(to, Message::AppendEntries { term, entries: run, commit });
        }
    }

    /// Sends the commit index to a follower if it has advanced since the last message.
    fn send_commit(&mut self, to: Identity) {
        let (term, commit) = (self.hard.term, self.commit_index);
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(progress) = leader.progress.get_mut(&to.peer) else { return };
        if progress.sent_commit < commit {
            progress.sent_commit = commit;
            self.send_in_group(to, Message::Commit { term, commit });
        }
    }

    pub(super) fn on_append_entries_reply(&mut self, from: Identity, outcome: AppendOutcome) {
        let last = self.log.last().index;
        let log = &self.log;
        let Role::Leader(leader) = &mut self.role else {
            return self.drop_envelope(from, DropReason::Unexpected);
        };
        let Some(progress) = leader.progress.get_mut(&from.peer) else {
            return self.drop_envelope(from, DropReason::Unexpected);
        };
        progress.on_reply(self.elapsed);
        match outcome {
            AppendOutcome::Matched(index) if index > last => {
                let reason =
                    DropReason::ProtocolViolation(ProtocolViolation::InvalidAcknowledgement);
                self.drop_envelope(from, reason);
            }
            AppendOutcome::Matched(index) => {
                // The entries up to the commit index are committed already.
                if progress.on_matched(index) && index > self.commit_index {
                    self.advance_commit();
                }
            }
            AppendOutcome::Conflict { rejected, hint } => {
                let acknowledged = progress.acknowledged();
                let lost = progress.contradicts_acknowledgement(rejected, hint.index);
                // If the log does not reach back to a shared entry, the follower needs the
                // snapshot.
                let shared = log.last_up_to_term(hint.index.min(rejected.previous()), hint.term);
                // Logs that share an entry share all before it (Raft §5.3).
                if shared == Some(hint) {
                    progress.on_shared(hint.index);
                }
                let shared = shared.unwrap_or_default().index;
                if !progress.on_conflict(rejected, hint.index, shared) {
                    self.drop_envelope(from, DropReason::Unexpected);
                }
                if lost {
                    self.report_entries_lost(from, acknowledged);
                }
            }
        }
    }

    /// Handles the first message of a peer's new life, in which it may have lost messages of this
    /// term.
    pub(super) fn on_peer_started(&mut self, peer: Peer) {
        let (last, now) = (self.log.last().index, self.elapsed);
        match &mut self.role {
            Role::Leader(leader) => {
                if let Some(progress) = leader.progress.get_mut(&peer) {
                    progress.restart(last, now);
                }
            }
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {
                self.repeat_vote_request(peer);
            }
        }
    }
}

/// The follower's side.
impl Raft {
    pub(super) fn on_append_entries(&mut self, from: Identity, run: LogSlice, commit: Index) {
        if let Some(reason) = self.impossible_entries(&run) {
            return self.drop_envelope(from, DropReason::ProtocolViolation(reason));
        }
        if !self.accept_leader(from) {
            return;
        }
        let previous = run.previous();
        let start = self.log.start().index;
        if previous.index < start {
            // Compacted entries are committed, so the leader has them, too. It continues after
            // them.
            self.matched = self.matched.max(start);
            return self.acknowledge(from, start);
        }
        if !run.entries().is_empty() && self.is_overloaded() {
            return self.drop_envelope(from, DropReason::Busy);
        }
        // Raft Figure 2, `AppendEntries` 2.
        if !self.log.holds(previous) {
            return self.refuse_append(from, previous);
        }
        let matched = run.last().index;
        self.store_entries(run);
        self.matched = self.matched.max(matched);
        self.acknowledge(from, matched);
        self.on_leader_commit(commit);
    }

    /// Returns why no leader of this term can have sent these entries, if so.
    ///
    /// A leader never rewrites its log (Raft Figure 3), so entries that matched it once in this
    /// term still match it.
    fn impossible_entries(&self, run: &LogSlice) -> Option<ProtocolViolation> {
        let of_other_group = run.entries().iter().any(|entry| match &entry.payload {
            Payload::Founding(founding) => Some(founding.group) != self.hard.group,
            Payload::Noop | Payload::Command(_) | Payload::Members(_) | Payload::Time(_) => false,
        });
        if of_other_group || run.last().term > self.hard.term {
            return Some(ProtocolViolation::InvalidEntries);
        }
        let rewrites = self.log.holds(run.previous())
            && run
                .entries()
                .iter()
                .take_while(|entry| entry.id.index <= self.commit_index.max(self.matched))
                .any(|entry| !self.log.holds(entry.id));
        rewrites.then_some(ProtocolViolation::ConflictingEntries)
    }

    fn refuse_append(&mut self, from: Identity, previous: EntryId) {
        let shared = self.log.last_up_to_term(previous.index, previous.term);
        // The entry before the log's start is committed, so every leader has it.
        let hint = shared.unwrap_or(self.log.start());
        self.emit(Event::AppendRefused { leader: from.peer.id, previous, hint });
        let outcome = AppendOutcome::Conflict { rejected: previous.index, hint };
        let term = self.hard.term;
        self.send_in_group(from, Message::AppendEntriesReply { term, outcome });
    }

    /// Raft Figure 2, `AppendEntries` 3 and 4: removes conflicting entries and appends new ones.
    fn store_entries(&mut self, run: LogSlice) {
        let spliced = self.log.splice(run);
        if let Some(kept) = spliced.kept {
            let commit = self.commit_index;
            assert!(kept >= commit, "cannot truncate after {kept}: committed up to {commit}");
            self.counters.entries_truncated += spliced.removed;
            self.outbox.truncate(kept);
            self.emit(Event::LogTruncated { kept });
        }
        let Some(Added { previous, count, bytes }) = spliced.added else { return };
        self.counters.entries_appended += count;
        if self.log.after(previous).any(|entry| matches!(entry.payload, Payload::Time(_))) {
            self.restart_clock();
        }
        let rolled_back = spliced.kept.is_some_and(|kept| self.configurations.on_truncate(kept));
        if self.configurations.on_append(self.log.after(previous)) || rolled_back {
            self.on_members_changed();
        }
        self.outbox.append(previous, self.log.last().index, bytes);
    }

    /// Acknowledges the entries up to `index`: at once if they are durable, or else when they are.
    pub(super) fn acknowledge(&mut self, leader: Identity, index: Index) {
        if self.outbox.hard_state_durable() && index <= self.durable() {
            return self.send_matched(leader, index);
        }
        let deferred =
            self.outbox.deferred_acknowledgement.get_or_insert(DeferredAcknowledgement {
                leader,
                matched: index,
                acknowledged: Index::ZERO,
            });
        deferred.matched = deferred.matched.max(index);
    }

    /// Sends the durable part of the deferred acknowledgement.
    pub(super) fn send_deferred_acknowledgement(&mut self) {
        let durable = self.durable();
        let Some(deferred) = &mut self.outbox.deferred_acknowledgement else { return };
        let (leader, index) = (deferred.leader, deferred.matched.min(durable));
        let advanced = index > deferred.acknowledged;
        deferred.acknowledged = index;
        if index == deferred.matched {
            self.outbox.deferred_acknowledgement = None;
        }
        if advanced {
            self.send_matched(leader, index);
        }
    }

    fn send_matched(&mut self, leader: Identity, index: Index) {
        let (term, outcome) = (self.hard.term, AppendOutcome::Matched(index));
        self.send_in_group(leader, Message::AppendEntriesReply { term, outcome });
    }
}
