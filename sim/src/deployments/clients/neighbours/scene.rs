//! The limits and the conduct that a seed draws, and what the tasks have seen.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::deployments::process::Clock;
use crate::setup::Rng;

#[derive(Clone, Copy, Debug)]
pub(super) struct Plan {
    pub(super) conduct: Conduct,
    pub(super) is_trusted: bool,
    /// The number of the unruly user's tasks.
    pub(super) tasks: u64,
    pub(super) quota: u64,
    pub(super) max_pending_requests: u64,
    pub(super) state_limit: u64,
    pub(super) result_bytes: usize,
    pub(super) serves_on_client: bool,
    pub(super) round: Duration,
}

/// What the unruly user does with all of its tasks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Conduct {
    FloodsRequests,
    FloodsPops,
    Fails,
    Hangs,
    NeverReadsRequests,
    NeverReadsAsks,
    /// No worker serves its queue.
    AwaitsRequests,
    AwaitsAsks,
    AwaitsLocks,
    AwaitsJobs,
}

/// What the tasks share.
pub(super) struct Scene {
    pub(super) plan: Plan,
    pub(super) clock: Arc<Clock>,
    pub(super) is_over: Cell<bool>,
    pub(super) last_number: Cell<u64>,
    /// The numbers of the requests whose function has begun.
    pub(super) begun: RefCell<BTreeSet<u64>>,
    /// The calls of the other users that have ended in time.
    pub(super) completed: Cell<u64>,
    pub(super) violation: RefCell<Option<String>>,
}

impl Plan {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        let conduct = *rng.pick(&Conduct::ALL);
        let is_trusted = rng.chance(500_000);
        let is_large = rng.chance(100_000);
        let mut tasks = if is_large { 1_100 } else { *rng.pick(&[40, 40, 200]) };
        // A trusted user has more places than one worker.
        if is_trusted && conduct == Conduct::Hangs {
            tasks = 40;
        }
        // Workers get asked jobs in their order, and no quota bounds those of a trusted user.
        if is_trusted && conduct == Conduct::NeverReadsAsks {
            tasks = tasks.min(200);
        }

        Self {
            conduct,
            is_trusted,
            tasks,
            quota: *rng.pick(&[4, 100]),
            max_pending_requests: if is_large { 1_024 } else { *rng.pick(&[16, 1_024]) },
            state_limit: if is_large { 4 << 20 } else { 256 << 10 },
            result_bytes: *rng.pick(&[10, 1_000, 8_000]),
            serves_on_client: rng.chance(500_000),
            round: Duration::from_millis(*rng.pick(&[5, 10, 25])),
        }
    }
}

impl Conduct {
    pub(super) const ALL: [Self; 10] = [
        Self::FloodsRequests,
        Self::FloodsPops,
        Self::Fails,
        Self::Hangs,
        Self::NeverReadsRequests,
        Self::NeverReadsAsks,
        Self::AwaitsRequests,
        Self::AwaitsAsks,
        Self::AwaitsLocks,
        Self::AwaitsJobs,
    ];

    pub(super) fn only_waits(self) -> bool {
        matches!(
            self,
            Self::AwaitsRequests | Self::AwaitsAsks | Self::AwaitsLocks | Self::AwaitsJobs
        )
    }
}

impl Scene {
    pub(super) fn new(plan: Plan, clock: Arc<Clock>) -> Self {
        Self {
            plan,
            clock,
            is_over: Cell::new(false),
            last_number: Cell::new(0),
            begun: RefCell::default(),
            completed: Cell::new(0),
            violation: RefCell::default(),
        }
    }

    pub(super) fn require(&self, holds: bool, text: impl std::fmt::Display) {
        if !holds {
            let time = self.clock.world_time();
            self.violation.borrow_mut().get_or_insert_with(|| format!("at {time:.2?}, {text}"));
        }
    }
}
