//! Applies committed entries and snapshots to the replicated state. Passes the results to the
//! application and the pending requests.

use alloc::borrow::ToOwned;

use super::engine::{Engine, Replay};
use super::history::Changes;
use super::losses::Losses;
use crate::calls::PendingCalls;
use crate::interface::{Diagnostic, Event, Output};
use crate::log::Snapshot;
use crate::replica::{Difference, Effect, Mark, ReplicatedState, SnapshotError};
use crate::types::{Bytes, Index};

impl Engine {
    /// Loads, applies and writes snapshots as far as the step's budget allows.
    #[inline(never)]
    pub(super) fn advance_state(&mut self) {
        if let Some(snapshot) = self.raft.take_installed_snapshot() {
            self.losses.on_loading_started(self.raft.identity(), self.machine.state());
            self.machine.begin_loading(snapshot);
        }
        let mut budget = self.machine.step_budget();
        if !self.machine.can_apply() {
            self.report_replay();
            self.report_differences();
            self.load_snapshot(&mut budget);
        }
        self.apply_committed(&mut budget);
        if !self.losses.is_empty() {
            for event in self.losses.take_events(self.raft.identity(), self.machine.state()) {
                self.emit(event);
            }
        }
        if self.machine.state().has_chosen_limit() {
            self.raft.settle_first_command();
        }
        self.machine.begin_early_snapshot();
        if self.machine.is_taking_snapshot()
            && let Some(taken) = self.machine.write_snapshot(budget)
        {
            let head = self.raft.snapshot_head(taken.last, taken.sum, taken.digest);
            self.raft.adopt_snapshot(Snapshot { head, chunks: taken.chunks });
            // Data may have been removed meanwhile.
            self.machine.begin_early_snapshot();
        }
        self.machine.free_discarded();
        self.raft.on_applied(self.machine.applied());
        self.raft.on_replica_status(self.machine.is_taking_snapshot(), self.machine.is_halted());
        for operation in self.machine.take_completed_operations() {
            self.execution.on_completed(operation, self.machine.state(), self.now);
        }
        if self.machine.state().queued_operations() > 0 {
            self.announce_store();
        }
    }

    /// Nothing waits for the proposal. If it is lost, the announcer repeats it after a later entry.
    #[inline(never)]
    fn announce_store(&mut self) {
        let state = self.machine.state();
        if let Some(proposal) = self.announcer.announcement(&self.raft, state, self.now) {
            self.raft.propose(self.pending.next_message(), proposal);
        }
    }

    /// Reports whether the replay begins or ends before the next entry.
    #[cold]
    fn track_replay(&mut self) {
        let Some(replay) = self.replay.as_mut().filter(|_| self.machine.can_apply()) else {
            return;
        };
        replay.has_joined |= self.machine.state().members().contains(self.raft.identity().peer);
        let Replay { last, has_joined, is_reported } = *replay;
        let next = self.machine.applied().next();
        let is_committed = next <= self.raft.committed();
        // A later leader may have replaced the end of the stored log, for example by a new command of this process.
        let is_replaced = is_committed && self.raft.entry_to_apply(next).id().term > last.term;

        if has_joined && (next > last.index || is_replaced) {
            self.replay = None;
            if is_reported {
                self.emit(Event::ReplayFinished);
            }
        } else if is_committed && self.machine.applied() > Index::ZERO {
            // The first entry only founds the group.
            self.report_replay();
        }
    }

    #[cold]
    fn report_replay(&mut self) {
        if let Some(replay) = self.replay.as_mut().filter(|replay| !replay.is_reported) {
            replay.is_reported = true;
            self.emit(Event::ReplayStarted);
        }
    }

    #[cold]
    fn load_snapshot(&mut self, budget: &mut u64) {
        let Some(loaded) = self.machine.load(budget) else { return };
        let last = match loaded {
            Ok(last) => last,
            Err(SnapshotError::Damaged) => {
                let last = self.raft.snapshot_last();
                return self.emit(Event::SnapshotRefused { last });
            }
            Err(SnapshotError::Unsupported(version)) => {
                let index = self.raft.snapshot_last().index;
                return self.emit(Event::VersionUnsupported { index, version });
            }
        };
        let index = last.index;
        self.raft.on_applied(index);
        self.history.iter_mut().for_each(|history| history.restart(index));
        self.emit(Event::SnapshotLoaded { last });
        self.losses.on_loaded(self.raft.identity(), self.machine.state(), &self.pending);
        self.pending.on_restored(index, self.machine.state());
        self.pending.serve_reads(index, self.machine.state());
        self.report_differences();
    }

    /// Reports what a loaded snapshot changed, a bounded number of differences per step.
    fn report_differences(&mut self) {
        let index = self.machine.applied();
        for difference in self.machine.next_differences() {
            match difference {
                Difference::Collection(name) if !self.pending.is_closed(&name) => {
                    let collection = name.as_str().to_owned();
                    self.emit(Event::Restored { index, collection });
                }
                Difference::Entry(change) if !self.pending.is_closed(&change.name) => {
                    self.emit(Event::Difference(change));
                }
                Difference::Collection(_) | Difference::Entry(_) | Difference::None => {}
            }
        }
    }

    fn apply_committed(&mut self, budget: &mut u64) {
        let mut prefetched =
            if self.machine.state().needs_prefetch() { Index::ZERO } else { Index::MAX };
        loop {
            if self.replay.is_some() {
                self.track_replay();
            }
            let has_entry = self.machine.applied() < self.raft.committed();
            if *budget == 0 || !self.machine.can_apply() || !has_entry {
                return;
            }

            if Bytes::PREFETCHES && self.machine.applied() >= prefetched {
                prefetched = self.prefetch();
            }
            *budget = budget.saturating_sub(self.apply_next());
        }
    }

    /// Prefetches the data for the next committed entries. Returns the index of the last one.
    #[inline(never)]
    fn prefetch(&self) -> Index {
        let applied = self.machine.applied();
        let count = self.raft.committed().since(applied).min(ReplicatedState::PREFETCHED_ENTRIES);
        if count > 1 {
            let mut entries = (1..=count).map(|next| self.raft.entry_to_apply(applied.plus(next)));
            self.machine.state().prefetch(&mut entries);
        }
        applied.plus(count)
    }

    /// Applies the next committed entry. Returns its cost in bytes of the step's budget.
    fn apply_next(&mut self) -> u64 {
        let Self { machine, raft, pending, applied, history, losses, .. } = self;
        let entry = raft.entry_to_apply(machine.applied().next());
        let (id, size) = (entry.id(), entry.size());
        let index = id.index;
        applied.only_session = pending.only_session().filter(|_| !self.verbose);
        if let Err(version) = machine.apply(entry, applied) {
            self.emit(Event::VersionUnsupported { index, version });
            return size;
        }

        let cost = size + CHANGE_COST * (applied.changes.len() as u64 + applied.indexed);
        if let Some(history) = history {
            let changes = if self.emits_changes {
                Changes::Borrowed(&applied.changes)
            } else {
                Changes::Owned(&mut applied.changes)
            };
            (history.record)(history, index, changes, machine.state().marks.at(index));
        }
        let mut emit = |event| raft.output(Output::Event(event));
        if applied.unreadable {
            emit(Event::CommandUnreadable { index });
        }
        if pending.closed().is_none_or(|closed| !closed.is_empty()) {
            applied.changes.retain(|change| !pending.is_closed(&change.name));
        }
        applied.changes.reverse(); // A drain costs more.
        while let Some(change) = applied.changes.pop() {
            emit(Event::Changed(change));
        }
        let marks = machine.state().marks.at(index).iter();
        for event in marks.filter_map(|mark| on_mark(mark, index, pending, losses)) {
            emit(event);
        }
        if let Some(payload) = applied.message.take() {
            emit(Event::Message { index, payload });
        }
        for &session in &applied.expired {
            emit(Event::Diagnostic(Diagnostic::SessionExpired { session }));
            pending.on_session_expired(session);
        }
        if self.verbose {
            machine.state().report_if_full(index).into_iter().for_each(&mut emit);
            let outcome = applied.effect.as_ref().map_or(0, Effect::digest);
            let digest = machine.compute_digest();
            emit(Event::Diagnostic(Diagnostic::Applied { entry: id, digest, outcome }));
        }
        raft.on_applied(index);
        applied.expired.iter().for_each(|session| raft.on_session_expired(*session));
        if let Some(Effect::Skipped { command }) = &applied.effect
            && let Some(next) = machine.state().next_of(command.session)
        {
            raft.on_command_skipped(command.session, next);
        }
        if let Some(proposed_at) = pending.on_applied(id, &mut applied.effect) {
            raft.on_own_command(proposed_at);
        }
        pending.serve_reads(index, machine.state());
        cost
    }

    fn emit(&mut self, event: Event) {
        self.raft.output(Output::Event(event));
    }
}

/// Returns the event for a mark, if it has one at once.
#[cold]
fn on_mark(
    mark: &Mark,
    index: Index,
    pending: &PendingCalls,
    losses: &mut Losses,
) -> Option<Event> {
    match mark {
        Mark::Replaced(name) if !pending.is_closed(name) => {
            Some(Event::Unreported { index, collection: name.as_str().to_owned() })
        }
        Mark::Lost(process, name, key) if *process == pending.identity() => {
            losses.add(name.clone(), key.clone());
            None
        }
        Mark::Replaced(_) | Mark::Lost(..) | Mark::Renewed(..) => None,
    }
}

/// The cost of a change, besides the bytes of the entry that makes it.
const CHANGE_COST: u64 = 32;
