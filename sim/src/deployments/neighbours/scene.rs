//! The limits and the conduct that a seed draws, and what the tasks have seen.

use std::cell::{Cell, RefCell};
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use hamok::internal::SortedSet;

use super::rules::FAIR;
use crate::deployments::process::Clock;
use crate::observation::{Invariant, Violation};
use crate::setup::Rng;

#[derive(Clone, Copy, Debug)]
pub(super) struct Plan {
    pub(super) conduct: Conduct,
    pub(super) user: User,
    /// The number of the unruly user's tasks.
    pub(super) tasks: u64,
    pub(super) quota: u64,
    pub(super) max_pending_requests: u64,
    pub(super) state_limit: u64,
    pub(super) result_bytes: usize,
    pub(super) worker: Worker,
    pub(super) serves_on_client: bool,
    /// Whether only a few results fit into the pending and the waiting calls of the first member.
    pub(super) has_small_buffers: bool,
    pub(super) round: Duration,
}

/// What the unruly user is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum User {
    Limited,
    Trusted,
    /// The group then has three members, and no clients.
    Member,
}

/// How the unruly user's service stores its results.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Worker {
    Serves,
    /// The manual's recipe for changes that take effect once.
    CompletesInTransaction,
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
    /// Its token stays refused while it waits with each kind of call.
    IsRefused,
}

/// What the tasks share.
pub(super) struct Scene {
    pub(super) plan: Plan,
    pub(super) clock: Arc<Clock>,
    pub(super) is_over: Cell<bool>,
    last_number: Cell<u64>,
    /// The numbers of the jobs whose function has begun.
    pub(super) begun: RefCell<SortedSet<u64>>,
    /// The calls of the other users that have ended in time.
    pub(super) completed: Cell<u64>,
    /// The calls of the unruly user that have not ended.
    pub(super) waiting_calls: Cell<u64>,
    /// The first violation of each rule.
    pub(super) violations: RefCell<Vec<Violation>>,
}

impl Plan {
    pub(super) fn draw(rng: &mut Rng, users: &[User]) -> Self {
        let user = *rng.pick(users);
        let mut conduct = *rng.pick(&Conduct::ALL);
        // A member has no token.
        if user == User::Member && conduct == Conduct::IsRefused {
            conduct = Conduct::NeverReadsAsks;
        }

        let is_trusted = user != User::Limited;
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

        let worker = *rng.pick(&[Worker::Serves, Worker::CompletesInTransaction]);

        Self {
            conduct,
            user,
            tasks,
            quota: *rng.pick(&[4, 100]),
            max_pending_requests: if is_large { 1_024 } else { *rng.pick(&[16, 1_024]) },
            state_limit: if is_large { 4 << 20 } else { 256 << 10 },
            result_bytes: *rng.pick(&[10, 1_000, 8_000]),
            worker,
            serves_on_client: user != User::Member && rng.chance(500_000),
            has_small_buffers: rng.chance(500_000),
            round: Duration::from_millis(*rng.pick(&[5, 10, 25])),
        }
    }

    /// Whether the others use the unruly user's service. All members are one user, so for a member, the
    /// fault is that of the whole queue.
    pub(super) fn shares_service(self) -> bool {
        self.user != User::Member
    }
}

impl Conduct {
    pub(super) const ALL: [Self; 11] = [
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
        Self::IsRefused,
    ];

    pub(super) fn never_reads(self) -> bool {
        matches!(self, Self::NeverReadsRequests | Self::NeverReadsAsks)
    }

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
            waiting_calls: Cell::new(0),
            violations: RefCell::default(),
        }
    }

    pub(super) fn next_number(&self) -> u64 {
        self.last_number.update(|number| number + 1);
        self.last_number.get()
    }

    /// No worker has a fault, and each job that fails has one attempt. So no function may begin twice.
    pub(super) fn begin(&self, what: &str, number: u64) {
        let is_first = self.begun.borrow_mut().insert(number);
        self.require(is_first, FAIR, format_args!("{what} {number} runs again without a fault"));
    }

    pub(super) async fn count_as_waiting<T>(&self, call: impl Future<Output = T>) -> T {
        self.waiting_calls.update(|calls| calls + 1);
        let outcome = call.await;
        self.waiting_calls.update(|calls| calls - 1);
        outcome
    }

    pub(super) fn require(&self, holds: bool, rule: Invariant, text: impl Display) {
        let mut violations = self.violations.borrow_mut();
        if !holds && violations.iter().all(|violation| violation.invariant != rule) {
            let time = self.clock.world_time();
            let text = format!("at {time:.2?}, {text}, with {:?}", self.plan);
            violations.push(rule.violated(None, text));
        }
    }
}
