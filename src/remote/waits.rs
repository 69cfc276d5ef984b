//! Notices the operations for which the leader has waited too long, and reports them to the group.
//!
//! Only the leader sees the errors of a change, but calls wait on any member. So the cause becomes a part of the
//! replicated state (`replica/stalls.rs`). A map has at most one such report, however many calls wait.

use crate::commands::{Command, StallStage, StoreError};
use crate::config::Config;
use crate::interface::Problem;
use crate::raft::Raft;
use crate::replica::ReplicatedState;
use crate::types::{Index, Name, SortedMap, SortedSet};
use crate::wire::Proposal;

/// The first operations of the queues, while they have no outcome.
#[derive(Debug)]
pub(super) struct Waits {
    patience: u64,
    entry_bytes: u64,
    waits: SortedMap<Index, Wait>,
    /// By the time of the next review.
    reviews: SortedSet<(u64, Index)>,
    /// Those that have had a review.
    stalled: SortedSet<Index>,
}

#[derive(Debug)]
struct Wait {
    map: Name,
    /// The last error of the store.
    error: Option<StoreError>,
    review_at: u64,
    is_in_batch: bool,
    /// From when on the operation itself counts as the cause.
    alone_from: u64,
    reported: Option<(StoreError, StallStage)>,
    /// The earliest time of the next report.
    report_at: u64,
}

/// The pause between two reports, as a multiple of the patience. An error may differ each time, as with a timestamp.
const REPORT_PAUSE: u64 = 10;
/// A batch that never returns does not shrink. After this multiple of the patience, its first operation can be given up.
const HANGING_BATCH: u64 = 12;
/// The executor notices at a review that an operation was given up.
const REVIEWS_PER_PATIENCE: u64 = 8;

impl Waits {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            patience: config.store_patience(),
            entry_bytes: config.max_entry_bytes,
            waits: SortedMap::new(),
            reviews: SortedSet::new(),
            stalled: SortedSet::new(),
        }
    }

    pub(super) fn begin(&mut self, operation: Index, map: Name, now: u64) {
        let review_at = now.saturating_add(self.patience);
        let wait = Wait {
            map,
            error: None,
            review_at,
            is_in_batch: false,
            alone_from: review_at,
            reported: None,
            report_at: now,
        };
        self.waits.insert(operation, wait);
        self.reviews.insert((review_at, operation));
    }

    pub(super) fn on_call(&mut self, operation: Index, is_batch: bool, now: u64) {
        let wait = self.waits.get_mut(&operation).expect("a called operation waits");
        if is_batch {
            wait.alone_from = now.saturating_add(HANGING_BATCH * self.patience);
        } else if wait.is_in_batch {
            wait.alone_from = now.saturating_add(self.patience);
        }
        wait.is_in_batch = is_batch;
    }

    pub(super) fn on_error(&mut self, operation: Index, error: &StoreError) {
        if let Some(wait) = self.waits.get_mut(&operation) {
            wait.error = Some(error.for_problem());
        }
    }

    pub(super) fn end(&mut self, operation: Index) {
        if let Some(wait) = self.waits.remove(&operation) {
            self.reviews.remove(&(wait.review_at, operation));
            self.stalled.remove(&operation);
        }
    }

    pub(super) fn clear(&mut self) {
        self.waits.clear();
        self.reviews.clear();
        self.stalled.clear();
    }

    pub(super) fn next_review(&self) -> u64 {
        self.reviews.first().map_or(u64::MAX, |(at, _)| *at)
    }

    /// Reviews the next operation that is due, and returns it. Reports its cause if that is new.
    pub(super) fn review(&mut self, raft: &mut Raft, now: u64) -> Option<Index> {
        if now < self.next_review() {
            return None;
        }
        let (_, operation) = self.reviews.pop_first()?;
        let wait = self.waits.get_mut(&operation).expect("each review has its wait");
        wait.review_at = now.saturating_add(self.patience.div_ceil(REVIEWS_PER_PATIENCE));
        self.reviews.insert((wait.review_at, operation));
        self.stalled.insert(operation);

        // The first error follows a report of silence without a pause.
        let cause = wait.cause();
        let stage = wait.stage(now);
        let is_due = wait.reported.as_ref().is_none_or(|(last_cause, last_stage)| {
            *last_stage < stage || *last_cause != cause && wait.report_at <= now
        });
        if is_due && report(operation, &cause, stage, self.entry_bytes, raft) {
            wait.reported = Some((cause, stage));
            if wait.error.is_some() {
                wait.report_at = now.saturating_add(self.patience.saturating_mul(REPORT_PAUSE));
            }
        }
        Some(operation)
    }

    /// Returns the problem of the oldest stalled operation.
    pub(super) fn problem(&self, state: &ReplicatedState, now: u64) -> Option<Problem> {
        let operation = *self.stalled.first()?;
        let wait = self.waits.get(&operation).expect("a stalled operation waits");
        // `give_up` goes by the report, so the advice must not be ahead of it.
        let stage = match &wait.reported {
            _ if state.is_given_up(operation) => StallStage::GivenUp,
            Some((_, reported)) => *reported,
            None => wait.stage(now),
        };
        Some(Problem::stalled_change(&wait.map, operation, &wait.cause(), stage))
    }
}

impl Wait {
    fn stage(&self, now: u64) -> StallStage {
        if now < self.alone_from { StallStage::InBatch } else { StallStage::Alone }
    }

    fn cause(&self) -> StoreError {
        self.error.clone().unwrap_or_else(StoreError::silence)
    }
}

/// Returns whether the report is in the log.
fn report(
    operation: Index,
    error: &StoreError,
    stage: StallStage,
    entry_bytes: u64,
    raft: &mut Raft,
) -> bool {
    let version = raft.version();
    let encode = |error| Command::ReportStall { operation, error, stage }.encode(version);
    let excess = encode(error.clone()).len_u64().saturating_sub(entry_bytes);
    raft.propose_as_leader(Proposal { needs_time: false, command: encode(error.shortened(excess)) })
}
