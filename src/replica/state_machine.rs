//! Applies committed entries to the replicated state, and writes and loads its snapshots.
//!
//! Each of these tasks, and freeing discarded state, has a budget per step and continues in the
//! next step. A snapshot contains the state at one moment, although commands are applied while it
//! is written. The state that a loaded snapshot replaces remains readable until loading is
//! complete.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::backup::SKIPPED_ENTRIES;
use super::difference::{Comparison, Difference};
use super::effects::{Applied, Effect};
use super::expired_requests::ExpiredRequests;
use super::snapshot_loader::Loader;
use super::state::ReplicatedState;
use crate::commands::{Command, CommandError};
use crate::config::Config;
use crate::log::{ChunkSum, Entry, Payload, Snapshot};
use crate::tables::Journal;
use crate::tables::Next;
use crate::types::{Bytes, EntryId, GroupVersion, Index, Versions};

/// The replicated state of one node, and the tasks in progress on it.
#[derive(Debug)]
pub(crate) struct StateMachine {
    state: ReplicatedState,
    applied: EntryId,
    /// The digest of the state after the entry `applied`, if it was computed.
    digest: Option<u64>,
    limits: Limits,
    /// Whether an entry or a snapshot could not be applied. No further entries are applied.
    halted: bool,
    /// The number and the bytes of the applied entries that no snapshot covers.
    uncovered: (u64, u64),
    /// The size of the last snapshot.
    snapshot_bytes: u64,
    /// The sizes of the collections and of the replies in the last snapshot, complete or not.
    saved_bytes: (u64, u64),
    /// The size of the results of clients among those replies.
    saved_result_bytes: u64,
    /// Whether a snapshot was requested that has not begun.
    is_requested: bool,
    taking: Option<TakenSnapshot>,
    loading: Option<Loading>,
    /// The comparison with the state before a loaded snapshot. Until it is complete, nothing is
    /// applied or loaded.
    comparing: Option<Comparison>,
    /// Whether discarded state remains to be freed.
    has_discarded: bool,
    /// Operations on remote maps that completed since the last call of
    /// [`take_completed_operations`](Self::take_completed_operations).
    completed: Vec<Index>,
    duplicates: u64,
    pub(crate) expired_requests: ExpiredRequests,
    /// The end of the log at the start. An earlier process has counted the requests that expire up to there.
    pub(crate) replayed_until: Index,
    /// The last command, whose memory is reused.
    command: Command,
}

#[derive(Debug)]
struct Limits {
    hash_seed: u64,
    step_bytes: u64,
    chunk_bytes: u64,
    log_bytes: u64,
    log_entries: u64,
    snapshot_bytes: u64,
    versions: Versions,
    report_differences: bool,
}

/// A snapshot of the replicated state. Incomplete while it is being written.
#[derive(Debug)]
pub(crate) struct TakenSnapshot {
    pub(crate) last: EntryId,
    pub(crate) digest: u64,
    pub(crate) chunks: Vec<Bytes>,
    pub(crate) sum: ChunkSum,
}

/// Why a snapshot cannot be loaded.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SnapshotError {
    Damaged,
    /// The group uses this version, and the node does not support it.
    Unsupported(GroupVersion),
}

/// A snapshot being loaded.
#[derive(Debug)]
struct Loading {
    snapshot: Arc<Snapshot>,
    loader: Loader,
    next_chunk: usize,
}

impl StateMachine {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            state: ReplicatedState::new(config.seed),
            applied: EntryId::ZERO,
            digest: None,
            limits: Limits {
                hash_seed: config.seed,
                step_bytes: config.step_budget_bytes,
                chunk_bytes: config.snapshot_chunk_bytes,
                log_bytes: config.max_log_bytes,
                log_entries: config.max_log_entries,
                snapshot_bytes: config.max_snapshot_bytes,
                versions: config.versions(),
                report_differences: config.report_differences,
            },
            halted: false,
            uncovered: (0, 0),
            snapshot_bytes: 0,
            saved_bytes: (0, 0),
            saved_result_bytes: 0,
            is_requested: false,
            taking: None,
            loading: None,
            comparing: None,
            has_discarded: false,
            completed: Vec::new(),
            duplicates: 0,
            expired_requests: ExpiredRequests::default(),
            replayed_until: Index::ZERO,
            command: Command::NOTHING,
        }
    }

    pub(crate) fn state(&self) -> &ReplicatedState {
        &self.state
    }

    pub(crate) fn journal_mut(&mut self) -> &mut Journal {
        &mut self.state.collections.journal
    }

    pub(crate) fn into_state(self) -> ReplicatedState {
        self.state
    }

    pub(crate) fn last_applied(&self) -> EntryId {
        self.applied
    }

    /// Returns the digest of the state.
    pub(crate) fn digest(&self) -> u64 {
        self.digest.unwrap_or_else(|| self.state.digest())
    }

    /// Computes the digest of the state, unless it is known.
    pub(crate) fn compute_digest(&mut self) -> u64 {
        *self.digest.get_or_insert_with(|| self.state.digest())
    }

    pub(crate) fn applied(&self) -> Index {
        self.applied.index
    }

    /// Returns whether an entry or a snapshot could not be applied.
    pub(crate) fn is_halted(&self) -> bool {
        self.halted
    }

    /// Returns how many duplicate commands were applied, without effect.
    pub(crate) fn duplicates(&self) -> u64 {
        self.duplicates
    }

    /// Returns the operations on remote maps that completed since the last call.
    pub(crate) fn take_completed_operations(&mut self) -> Vec<Index> {
        core::mem::take(&mut self.completed)
    }

    pub(crate) fn is_taking_snapshot(&self) -> bool {
        self.taking.is_some()
    }

    /// Returns the size of the snapshot that is being written.
    pub(crate) fn taking_bytes(&self) -> u64 {
        self.taking.as_ref().map_or(0, |taking| taking.sum.bytes)
    }

    /// Returns whether another step would continue a task.
    #[inline]
    pub(crate) fn has_work_left(&self, committed: Index) -> bool {
        let applies = !self.halted && self.applied.index < committed;
        let loads = self.loading.is_some() || self.comparing.is_some();
        applies || loads || self.taking.is_some() || self.has_discarded || self.is_requested
    }

    /// Returns how many bytes one step may process.
    pub(crate) fn step_budget(&self) -> u64 {
        self.limits.step_bytes
    }

    /// Frees some of the memory that cleared or replaced state occupied.
    #[inline(always)]
    pub(crate) fn free_discarded(&mut self) {
        self.has_discarded = self.state.free_discarded(FREED_PER_STEP);
    }

    /// Begins to load a snapshot, which replaces one that is being loaded or written.
    pub(crate) fn begin_loading(&mut self, snapshot: Arc<Snapshot>) {
        self.state.unfreeze();
        self.taking = None;
        // The snapshot covers the entry that halted this node, or the entry is reached again after
        // it.
        self.halted = false;
        let loading =
            Loading { snapshot, loader: Loader::new(self.limits.hash_seed), next_chunk: 0 };
        if let Some(previous) = self.loading.replace(loading) {
            self.state.discard(previous.loader.into_discarded());
        }
    }

    /// Loads chunks of the snapshot within the budget. Returns the last entry that it covers when it
    /// is loaded.
    ///
    /// # Errors
    /// If it cannot be loaded. The node then halts, and keeps its old state.
    pub(crate) fn load(&mut self, budget: &mut u64) -> Option<Result<EntryId, SnapshotError>> {
        if self.comparing.is_some() || self.halted {
            return None;
        }
        let group = self.loading.as_ref()?.snapshot.head.configuration.versions();
        if let Some(version) = group.unsupported_by(self.limits.versions) {
            return Some(Err(self.stop_loading(SnapshotError::Unsupported(version))));
        }
        while *budget > 0
            && let Some(loading) = &mut self.loading
        {
            let Some(chunk) = loading.snapshot.chunks.get(loading.next_chunk) else {
                let loaded = self.finish_loading();
                self.halted |= loaded.is_err();
                return Some(loaded);
            };
            *budget = budget.saturating_sub(LOADING_COST * chunk.len_u64());
            loading.next_chunk += 1;
            if loading.loader.load(chunk).is_err() {
                return Some(Err(self.stop_loading(SnapshotError::Damaged)));
            }
        }
        None
    }

    fn stop_loading(&mut self, error: SnapshotError) -> SnapshotError {
        self.halted = true;
        let loader = self.loading.take().map(|loading| loading.loader);
        loader.into_iter().for_each(|loader| self.state.discard(loader.into_discarded()));
        error
    }

    /// Replaces the current state with the loaded one.
    fn finish_loading(&mut self) -> Result<EntryId, SnapshotError> {
        let damaged = SnapshotError::Damaged;
        let Loading { snapshot, loader, .. } = self.loading.take().ok_or(damaged)?;
        let head = &snapshot.head;
        let mut loaded = loader.finish().map_err(|_| damaged)?;
        if loaded.digest() != head.digest {
            return Err(damaged);
        }
        loaded.set_members(head.last.index, head.configuration.clone());
        let before = core::mem::replace(&mut self.state, loaded);
        (self.applied, self.digest) = (head.last, None);
        self.uncovered = (0, 0);
        (self.snapshot_bytes, self.saved_bytes) = (head.bytes, self.sizes());
        self.saved_result_bytes = self.state.client_result_bytes();
        let entries = self.limits.report_differences;
        self.comparing = Some(Comparison::new(before, head.last.index, entries));
        Ok(head.last)
    }

    /// Returns the next differences between the states before and after a snapshot was loaded.
    pub(crate) fn next_differences(&mut self) -> Vec<Difference> {
        let Some(comparing) = &mut self.comparing else { return Vec::new() };
        let state = &self.state;
        let differences: Vec<Difference> =
            core::iter::from_fn(|| comparing.next(state)).take(COMPARED_PER_STEP).collect();
        if differences.len() < COMPARED_PER_STEP
            && let Some(comparing) = self.comparing.take()
        {
            self.state.discard(comparing.into_before().into_discarded());
        }
        differences
    }

    /// Returns whether the next committed entry can be applied now.
    #[inline]
    pub(crate) fn can_apply(&self) -> bool {
        !self.halted && self.loading.is_none() && self.comparing.is_none()
    }

    /// Applies the next committed entry, and replaces `applied` by its result.
    ///
    /// # Errors
    /// The version that the entry requires, if this node does not support it. The node then halts.
    #[inline(always)]
    pub(crate) fn apply(
        &mut self,
        entry: &Entry,
        applied: &mut Applied,
    ) -> Result<(), GroupVersion> {
        let (index, size) = (entry.id().index, entry.size());
        applied.clear();
        match &entry.payload {
            Payload::Noop => applied.expired = self.state.advance(index),
            Payload::Time(ticks) => {
                applied.changes = self.state.pass_time(index, *ticks);
                self.count_expired_requests(index);
            }
            Payload::Members(configuration) => {
                self.halt_unless_supported(configuration.versions())?;
                applied.changes = self.state.set_members(index, (**configuration).clone());
                applied.expired = self.state.advance(index);
            }
            Payload::Founding(founding) => {
                self.halt_unless_supported(founding.configuration.versions())?;
                self.state.set_limits(founding.sessions, founding.remote_queue);
                self.state.set_lock_timeout(founding.lock_timeout);
                self.state.set_members(index, founding.configuration.clone());
            }
            Payload::Command(bytes) => {
                match self.command.decode_from(bytes, self.limits.versions.format) {
                    Ok(()) => self.state.apply(index, &self.command, applied),
                    Err(CommandError::TooNew(version)) => {
                        self.halted = true;
                        return Err(GroupVersion::Format(version));
                    }
                    Err(CommandError::Unreadable) => {
                        applied.expired = self.state.advance(index);
                        applied.unreadable = true;
                    }
                }
            }
        }
        (self.applied, self.digest) = (entry.id(), None);
        self.uncovered = (self.uncovered.0 + 1, self.uncovered.1 + size);
        if let Some(Effect::Completed { operation, .. }) = &applied.effect {
            self.completed.push(*operation);
        }
        self.duplicates += u64::from(applied.effect.as_ref().is_some_and(Effect::is_duplicate));
        if size > LARGEST_KEPT_COMMAND {
            self.command = Command::NOTHING;
        }
        self.begin_snapshot_if_due();
        Ok(())
    }

    fn count_expired_requests(&mut self, index: Index) {
        let ExpiredRequests { count, last_queue } =
            core::mem::take(&mut self.state.expired_requests);
        if let Some(queue) = last_queue
            && index > self.replayed_until
        {
            self.expired_requests.add(count, &queue);
        }
    }

    fn halt_unless_supported(&mut self, group: Versions) -> Result<(), GroupVersion> {
        let Some(version) = group.unsupported_by(self.limits.versions) else { return Ok(()) };
        self.halted = true;
        Err(version)
    }

    /// Freezes the state for a snapshot if enough entries were applied since the last one.
    ///
    /// They must also be as large as that snapshot. So writing snapshots costs no more than writing
    /// the log, however large the state is.
    #[inline(always)]
    fn begin_snapshot_if_due(&mut self) {
        let (entries, bytes) = self.uncovered;
        let is_long = entries >= self.limits.log_entries || bytes >= self.limits.log_bytes;
        if !is_long || bytes < self.snapshot_bytes || self.taking.is_some() {
            return;
        }
        self.begin_snapshot();
    }

    /// Lets the next snapshot begin as soon as possible.
    pub(crate) fn request_snapshot(&mut self) {
        self.is_requested = true;
    }

    /// Requests a snapshot if the last one is too large for a member, and the state has become smaller.
    /// Each is smaller by a fraction, so all of them together cost a bounded multiple of the first.
    pub(crate) fn request_smaller_snapshot(&mut self) {
        let [now, saved] = [self.sizes(), self.saved_bytes].map(|(data, replies)| data + replies);
        let fits_again = (now..saved).contains(&self.limits.snapshot_bytes);
        self.is_requested |= now < saved - saved / 64 || fits_again;
    }

    /// Begins a snapshot that was requested, or one that frees the memory and the disk space of removed data.
    #[inline(always)]
    pub(crate) fn begin_early_snapshot(&mut self) {
        if self.taking.is_some() || self.loading.is_some() {
            return;
        }
        if self.snapshot_bytes > self.limits.snapshot_bytes {
            self.request_smaller_snapshot();
        }
        if (core::mem::take(&mut self.is_requested) || self.has_shrunk()) && self.uncovered.0 > 0 {
            self.begin_snapshot();
        }
    }

    /// Returns whether most of the data in the last snapshot was removed, with or without the results of clients.
    #[inline]
    fn has_shrunk(&self) -> bool {
        let is_halved =
            |saved: u64, now: u64| saved.saturating_sub(now) > (saved / 2).max(LEAST_FREED_BYTES);
        let (saved, _) = self.saved_bytes;
        let data = self.state.data_bytes();

        is_halved(saved, data)
            || self.saved_result_bytes > LEAST_FREED_BYTES
                && is_halved(
                    saved + self.saved_result_bytes,
                    data + self.state.client_result_bytes(),
                )
    }

    /// Continues [`SKIPPED_ENTRIES`] entries later, and returns a snapshot of the result.
    pub(crate) fn into_later_snapshot(mut self) -> Option<TakenSnapshot> {
        self.applied.index = Index::try_from(self.applied.index.get() + SKIPPED_ENTRIES).ok()?;
        self.state.skip_entries(self.applied.index);
        self.digest = None;
        self.begin_snapshot();
        core::iter::repeat_with(|| self.write_snapshot(u64::MAX)).flatten().next()
    }

    fn sizes(&self) -> (u64, u64) {
        (self.state.data_bytes(), self.state.sessions.reply_bytes())
    }

    #[cold]
    fn begin_snapshot(&mut self) {
        self.state.freeze(self.applied.index);
        (self.uncovered, self.saved_bytes) = ((0, 0), self.sizes());
        self.saved_result_bytes = self.state.client_result_bytes();
        self.is_requested = false;
        self.taking = Some(TakenSnapshot {
            last: self.applied,
            digest: self.digest(),
            chunks: Vec::new(),
            sum: ChunkSum::default(),
        });
    }

    /// Writes at least one chunk of the current snapshot, and more within the budget. Returns the
    /// snapshot when it is complete.
    pub(crate) fn write_snapshot(&mut self, mut budget: u64) -> Option<TakenSnapshot> {
        let taking = self.taking.as_mut()?;
        let mut skipped = SKIPPED_PER_STEP;
        loop {
            match self.state.next_chunk(self.limits.chunk_bytes, &mut skipped) {
                Next::Some(chunk) => {
                    taking.sum.add(&chunk);
                    budget = budget.saturating_sub(chunk.len_u64());
                    taking.chunks.push(chunk);
                    if budget == 0 {
                        return None;
                    }
                }
                Next::Later => return None,
                Next::End => {
                    self.snapshot_bytes = taking.sum.bytes;
                    return self.taking.take();
                }
            }
        }
    }
}

/// The size above which a command is freed as soon as it is applied.
const LARGEST_KEPT_COMMAND: u64 = 4096;

/// The removed data that is worth a snapshot.
const LEAST_FREED_BYTES: u64 = 1 << 20;

/// The cost of loading a byte, relative to applying or writing one.
const LOADING_COST: u64 = 4;
/// The number of collections and entries compared per step.
const COMPARED_PER_STEP: usize = 1024;
/// The number of slots that have changed since the freeze and are skipped per step.
const SKIPPED_PER_STEP: u64 = 4096;
/// The number of discarded elements freed per step.
const FREED_PER_STEP: u64 = 1024;
