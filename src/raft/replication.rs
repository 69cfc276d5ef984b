//! Log replication (Raft §5.3): a leader appends entries and sends them, followers store and
//! acknowledge them.

use super::outbox::DeferredAcknowledgement;
use super::roles::Leader;
use super::state::{Core, Raft, Role};
use crate::interface::{Diagnostic, DropReason, Event, ProtocolViolation};
use crate::log::{Added, LogSlice, Payload};
use crate::types::{EntryId, Identity, Index, Peer};
use crate::wire::{AppendOutcome, Message};

/// The leader's side.
impl Raft {
    /// Handles the first message of a peer's new life, in which it may have lost messages of this
    /// term.
    pub(super) fn on_peer_started(&mut self, peer: Peer) {
        let (last, now) = (self.core.log.last().index, self.core.clock.elapsed);
        match &mut self.role {
            Role::Leader(leader) => {
                if let Some(progress) = leader.progress.get_mut(&peer) {
                    let at_start = leader.announcements.demand(leader.round + 1);
                    progress.restart(last, now, at_start);
                }
            }
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {
                self.repeat_vote_request(peer);
            }
        }
    }
}

impl Leader {
    /// Appends an entry to the leader's log. It is sent at the end of the step.
    #[inline]
    pub(super) fn append_entry(&mut self, core: &mut Core, payload: Payload) -> EntryId {
        let bytes = payload.size();
        let id = core.log.append(core.hard.term, payload);
        self.uncommitted_bytes += bytes;
        core.counters.entries_appended += 1;
        core.outbox.append(id.index.previous(), id.index, bytes);
        id
    }

    /// Sends what a step made due on a leader: heartbeats that confirm new reads, entries and the
    /// commit index, and a transfer's `TimeoutNow`.
    pub(super) fn send_leader_messages(&mut self, core: &mut Core) {
        // Reads that arrive while a round is pending share the next one.
        let may_read = core.commit_index >= self.first_index;
        if may_read && self.reads.awaits_round_start() && !self.reads.awaits_round_replies() {
            self.send_heartbeats(core);
        }
        for position in 0..core.configurations.others().len() {
            let peer = core.configurations.others()[position];
            if let Some(follower) = core.peers.latest_life(peer) {
                self.send_entries(core, follower);
            }
        }
        self.send_timeout_now(core);
    }

    /// Sends the entries that a follower lacks, as far as the window allows, or a snapshot if they
    /// are not in the log. An announcement or the commit index follows them if it has advanced.
    fn send_entries(&mut self, core: &mut Core, to: Identity) {
        let (last, start) = (core.log.last().index, core.log.start().index);
        let Some(progress) = self.progress.get_mut(&to.peer) else { return };
        let term = core.hard.term;
        let commit = progress.commit_to_send(core.commit_index, &self.announcements);

        loop {
            let next = progress.next_index();
            if next > last {
                progress.on_all_sent();
            }
            // The reply to a probe may show that the follower has the compacted entries.
            let lacks_compacted = next.previous() < start && !progress.awaits_probe_reply();
            if progress.is_sending_snapshot() || lacks_compacted {
                return self.send_snapshot(core, to);
            }
            let limits = (core.config.max_inflight_messages, core.config.max_inflight_bytes);
            let window = progress.free_window(next <= last, limits.0, limits.1);
            let run = window.map(|window| {
                core.log.share_after(next.previous(), core.config.max_message_bytes.min(window))
            });
            let Some(run) = run.filter(|run| progress.fits(run.size(), limits.1)) else {
                break;
            };
            progress.on_sent(run.last().index, run.size(), self.round);
            progress.sent_commit = commit;
            progress.last_sent_at = core.clock.now;
            core.send_in_group(to, Message::AppendEntries { term, entries: run, commit });
        }

        if let Some(stored) = Self::due_announcement(core, self.first_index, progress, to.peer) {
            self.announcements.add(to, stored, self.round);
            progress.announcing.announced = stored;
            progress.sent_commit = commit;
            core.send_in_group(to, Message::Stored { term, commit, stored });
        } else if progress.lacks_commit(commit) {
            progress.sent_commit = commit;
            core.send_in_group(to, Message::Commit { term, commit });
        }
    }

    pub(super) fn on_append_entries_reply(
        &mut self,
        core: &mut Core,
        from: Identity,
        outcome: AppendOutcome,
    ) {
        let last = core.log.last().index;
        let log = &core.log;
        let Some(progress) = self.progress.get_mut(&from.peer) else {
            return core.drop_envelope(from, DropReason::Unexpected);
        };
        progress.on_reply(core.clock.elapsed);
        match outcome {
            AppendOutcome::Matched(index) if index > last => {
                let reason =
                    DropReason::ProtocolViolation(ProtocolViolation::InvalidAcknowledgement);
                core.drop_envelope(from, reason);
            }
            AppendOutcome::Matched(index) => {
                // The entries up to the commit index are committed already.
                if progress.on_matched(index) && index > core.commit_index {
                    self.advance_commit(core);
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
                    core.drop_envelope(from, DropReason::Unexpected);
                }
                if lost {
                    core.report_entries_lost(from, acknowledged);
                }
            }
        }
    }
}

/// The follower's side.
impl Raft {
    pub(super) fn on_append_entries(&mut self, from: Identity, run: LogSlice, commit: Index) {
        if let Some(reason) = self.core.impossible_entries(&run) {
            return self.core.drop_envelope(from, DropReason::ProtocolViolation(reason));
        }
        if self.accept_leader(from) {
            self.core.append_from_leader(from, run, commit);
        }
    }
}

impl Core {
    fn append_from_leader(&mut self, from: Identity, run: LogSlice, commit: Index) {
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
        // Only the first entry of the log founds a group.
        let of_other_group = run.entries().first().is_some_and(|entry| match &entry.payload {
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
        self.emit(Event::Diagnostic(Diagnostic::AppendRefused {
            leader: from.peer.id,
            previous,
            hint,
        }));
        let outcome = AppendOutcome::Conflict { rejected: previous.index, hint };
        let term = self.hard.term;
        self.send_in_group(from, Message::AppendEntriesReply { term, outcome });
    }

    /// Raft Figure 2, `AppendEntries` 3 and 4: removes conflicting entries and appends new ones.
    fn store_entries(&mut self, run: LogSlice) {
        let spliced = self.log.splice(run.clone());
        if let Some(kept) = spliced.kept {
            let commit = self.commit_index;
            assert!(kept >= commit, "cannot truncate after {kept}: committed up to {commit}");
            self.counters.entries_truncated += spliced.removed;
            self.outbox.truncate(kept);
            self.emit(Event::Diagnostic(Diagnostic::LogTruncated { kept }));
        }
        let Some(Added { previous, count, bytes }) = spliced.added else { return };
        self.counters.entries_appended += count;

        let known = run.entries().iter().take_while(|entry| entry.id.index <= previous).count();
        let added = &run.entries()[known..];
        for entry in added {
            if entry.payload.restarts_clock() {
                self.restart_clock();
                break;
            }
        }

        let rolled_back = spliced.kept.is_some_and(|kept| self.configurations.on_truncate(kept));
        if self.configurations.on_append(added) || rolled_back {
            self.on_members_changed();
        }
        self.outbox.append(previous, self.log.last().index, bytes);
    }

    /// Returns the index up to which the disk is known to have the log of this term's leader.
    pub(super) fn durably_matched(&self) -> Index {
        if self.outbox.hard_state_durable() {
            self.durable().min(self.matched)
        } else {
            Index::ZERO
        }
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
