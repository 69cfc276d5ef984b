//! What the callers and the workers of services wait for. `room.rs` and `storing.rs` have the waits themselves.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use hamok::{Config, JobReceipt, Jobs, Problem, Pusher};

use crate::interruption::Interruptions;
use crate::places::Places;
use crate::reports::Reports;
use crate::watch::{Watch, locked};

/// What the callers and the workers of all services in a process share.
pub(crate) struct Waits {
    /// For the reads that a gateway delays until their jobs end. They are pending calls for all that time.
    pub(crate) long_reads: Arc<Places>,
    /// For the other reads, which would otherwise all be due at once.
    pub(crate) short_reads: Arc<Places>,
    /// By their queues.
    lines: Mutex<BTreeMap<(String, Line), Weak<Places>>>,
    pub(crate) attempts: Mutex<BTreeMap<JobReceipt, Arc<Answering>>>,
    pub(crate) shortages: Mutex<Shortages>,
    pub(crate) interruptions: Interruptions,
    pub(crate) expiry_reports: Mutex<Reports>,
}

/// Waiters of one queue, of which only the first ones make calls.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Line {
    /// Refused pushes. Requests have other limits than asked jobs.
    Pushes { are_requests: bool },
    /// The refused results of one user, of about one size. A small result may have room before a large one.
    Results { user: Option<String>, is_trusted: bool, size_class: u32 },
    /// Callers whose jobs have not ended. The first one checks whether a lack of room delays them.
    Callers,
}

/// An attempt of a worker at a job whose pusher awaits a result.
pub(crate) struct Answering {
    pub(crate) queue: Jobs<()>,
    pub(crate) receipt: JobReceipt,
    pub(crate) pusher: Pusher,
    /// The size of its result, while that waits for room.
    pub(crate) unstored: Watch<Option<u64>>,
}

/// The waits of a process that the group has refused, from the oldest to the latest.
#[derive(Default)]
pub(crate) struct Shortages {
    pub(crate) all: BTreeMap<u64, Shortage>,
    pub(crate) last_id: u64,
}

pub(crate) struct Shortage {
    pub(crate) since: Duration,
    pub(crate) problem: Problem,
}

impl Line {
    pub(crate) fn of_results(pusher: &Pusher, bytes: u64) -> Self {
        let is_trusted = matches!(pusher, Pusher::Trusted { .. });
        Self::Results {
            user: pusher.user().map(str::to_owned),
            is_trusted,
            size_class: bytes.leading_zeros(),
        }
    }
}

impl Waits {
    pub(crate) fn new(config: &Config) -> Self {
        let quarter = config.max_pending_requests / 4;
        Self {
            long_reads: Places::new(quarter.min(MAX_LONG_READS)),
            short_reads: Places::new(quarter.max(1)),
            lines: Mutex::default(),
            attempts: Mutex::default(),
            shortages: Mutex::default(),
            interruptions: Interruptions::default(),
            expiry_reports: Mutex::default(),
        }
    }

    pub(crate) fn line_of(&self, queue: &str, line: Line) -> Arc<Places> {
        let count = if matches!(line, Line::Pushes { .. }) { MAX_REPEATED_PUSHES } else { 1 };
        let key = (queue.to_owned(), line);

        let mut lines = locked(&self.lines);
        if let Some(line) = lines.get(&key).and_then(Weak::upgrade) {
            return line;
        }

        lines.retain(|_, line| line.strong_count() > 0);
        let line = Places::new(count);
        lines.insert(key, Arc::downgrade(&line));
        line
    }
}

/// A gateway delays no more reads for one connection.
const MAX_LONG_READS: u64 = 256;
const MAX_REPEATED_PUSHES: u64 = 16;
