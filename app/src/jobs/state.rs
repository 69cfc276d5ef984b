//! What the workers of a process wait for. The callers in `services/` wait for the same room, so they use it, too.

use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use hamok::internal::SortedMap;
use hamok::operating::Problem;
use hamok::results::{JobReceipt, Pusher};
use hamok::{Config, Jobs};

use crate::support::reports::Reports;
use crate::support::semaphore::Semaphore;
use crate::support::watch::{Watch, locked};

/// What the workers and the callers of all job queues in a process share.
pub(crate) struct JobState {
    /// For the reads that a gateway delays until their jobs end. They are pending calls for all that time.
    pub(crate) long_reads: Arc<Semaphore>,
    /// For the other reads, which would otherwise all be due at once.
    pub(crate) short_reads: Arc<Semaphore>,
    /// By their job queues, and by who waits in them.
    wait_queues: Mutex<SortedMap<(String, Waiters), Weak<Semaphore>>>,
    pub(crate) attempts: Mutex<SortedMap<JobReceipt, Arc<Answering>>>,
    pub(crate) shortages: Mutex<Shortages>,
    pub(crate) expiry_reports: Mutex<Reports>,
}

/// Who waits in a wait queue. Only the first ones in it make calls.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Waiters {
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
    pub(crate) all: SortedMap<u64, Shortage>,
    pub(crate) last_id: u64,
}

pub(crate) struct Shortage {
    pub(crate) since: Duration,
    pub(crate) problem: Problem,
}

impl Waiters {
    pub(crate) fn of_results(pusher: &Pusher, bytes: u64) -> Self {
        let is_trusted = matches!(pusher, Pusher::Trusted { .. });
        Self::Results {
            user: pusher.user().map(str::to_owned),
            is_trusted,
            size_class: bytes.leading_zeros(),
        }
    }
}

impl JobState {
    pub(crate) fn new(config: &Config) -> Self {
        let quarter = config.max_pending_requests / 4;
        Self {
            long_reads: Semaphore::new(quarter.min(MAX_LONG_READS)),
            short_reads: Semaphore::new(quarter.max(1)),
            wait_queues: Mutex::default(),
            attempts: Mutex::default(),
            shortages: Mutex::default(),
            expiry_reports: Mutex::default(),
        }
    }

    pub(crate) fn answering(&self, receipt: JobReceipt) -> Option<Arc<Answering>> {
        locked(&self.attempts).get(&receipt).cloned()
    }

    pub(crate) fn wait_queue(&self, queue: &str, waiters: Waiters) -> Arc<Semaphore> {
        let count = if matches!(waiters, Waiters::Pushes { .. }) { MAX_REPEATED_PUSHES } else { 1 };
        let key = (queue.to_owned(), waiters);

        let mut wait_queues = locked(&self.wait_queues);
        if let Some(semaphore) = wait_queues.get(&key).and_then(Weak::upgrade) {
            return semaphore;
        }

        wait_queues.retain(|_, semaphore| semaphore.strong_count() > 0);
        let semaphore = Semaphore::new(count);
        wait_queues.insert(key, Arc::downgrade(&semaphore));
        semaphore
    }
}

/// A gateway delays no more reads for one connection.
const MAX_LONG_READS: u64 = 256;
const MAX_REPEATED_PUSHES: u64 = 16;
