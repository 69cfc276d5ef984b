//! A program whose jobs fail, panic, block and take long, and which drops its futures at any time.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::{BoxFuture, join, join_all, join4, select};
use hamok::Cbor;
use hamok::events::MapEvent;
use hamok::internal::SortedMap;
use hamok::{Failure, FenceCheck, Jobs, Lock, Map, NotExecuted, Unknown};
use hamok_app::{Job, LockGuard, Settings};

use super::ledger::{ERROR, Execution, Ledger, PANIC, Returned, Stage};
use crate::setup::{Fault, Plan, Rng, SimTime};
use crate::workload::processes::{Program, SimulatedNode};

pub(super) const JOBS: Jobs<usize> = Jobs::new("application jobs").with_max_attempts(u32::MAX);
pub(super) const LOCK: Lock<(), Cbor> = Lock::new("application lock");
const COUNTS: Map<u64, i64> = Map::new("application counts");
const ONLINE: Map<u64, ()> = Map::new("application servers").owned();

const ATTEMPT: Duration = Duration::from_secs(8);
/// Longer than an attempt, and shorter than the limit for a stuck application.
const LONG: Duration = Duration::from_secs(10);
const STUCK_AFTER: Duration = Duration::from_secs(15);
const STUCK: Duration = Duration::from_secs(22);
const STEP: Duration = Duration::from_millis(250);
/// The steps in half of an attempt, for which a worker trusts an extension.
const GRACE: u64 = (ATTEMPT.as_millis() / 2 / STEP.as_millis()) as u64 + 2;

#[derive(Clone)]
pub(super) struct App {
    ledger: Arc<Mutex<Ledger>>,
    rng: Arc<Mutex<Rng>>,
    /// Whether a process may end itself. The task for locks reads its node directly, and would not stop.
    may_end: bool,
    /// Whether the nodes run without pauses, on good clocks.
    is_steady: bool,
    /// The typical pause of a task, in milliseconds. It keeps the load equal in groups of all sizes.
    pause: u64,
}

struct Server {
    app: App,
    node: SimulatedNode,
    /// Increases when a shutdown begins or ends. So it is odd during one.
    shutdowns: AtomicU64,
    has_blocked: AtomicBool,
}

impl App {
    pub(super) fn new(plan: &Plan, rng: Rng) -> Self {
        let clocks = [Fault::Drift, Fault::ClockStall, Fault::ClockJump];
        let mut ledger = Ledger::default();
        ledger.has_good_clocks = plan.locks || clocks.iter().all(|fault| plan.rate(*fault) == 0);
        let is_steady = ledger.has_good_clocks && plan.rate(Fault::Pause) == 0;
        let (ledger, rng) = (Arc::new(ledger.into()), Arc::new(rng.into()));
        Self {
            ledger,
            rng,
            is_steady,
            may_end: !plan.locks,
            pause: 1000 * (plan.nodes + plan.spares),
        }
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn rng(&self) -> MutexGuard<'_, Rng> {
        self.rng.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Program for App {
    type Task = BoxFuture<'static, ()>;
    const FIRST_CLIENT: u64 = 1 << 40;

    fn configure(&self, settings: &mut Settings) {
        (settings.attempt, settings.stream_items) = (ATTEMPT, 2);
        settings.stuck_after = self.may_end.then_some(STUCK_AFTER);
    }

    fn loses_reply(&self) -> bool {
        self.rng().chance(50_000)
    }

    fn start(&self, node: SimulatedNode) -> Self::Task {
        let it = Server { app: self.clone(), node, shutdowns: 0.into(), has_blocked: false.into() };
        Box::pin(async move {
            let process = it.node.status().identity;
            it.app.ledger().processes.insert(process.peer.id, process);
            it.app.ledger().shutting_down.remove(&process.peer.id);
            let users = async {
                it.app.ledger().busy.insert(process);
                join4(it.push(), it.lock(), it.lock(), it.shut_down()).await;
                it.app.ledger().busy.remove(&process);
            };
            let finished = async {
                while it.stage() != Stage::Finished {
                    it.node.keep_alive();
                    it.node.sleep(STEP).await;
                }
            };
            select(Box::pin(finished), Box::pin(join4(users, it.work(), it.work(), it.follow())))
                .await;
        })
    }
}

impl Server {
    fn stage(&self) -> Stage {
        self.app.ledger().stage
    }

    fn now(&self) -> SimTime {
        self.app.ledger().now
    }

    fn below(&self, limit: u64) -> u64 {
        self.app.rng().between(0, limit - 1)
    }

    /// Returns a time up to this many milliseconds, of any order of magnitude.
    fn time(&self, longest: u64) -> Duration {
        Duration::from_millis(self.app.rng().magnitude(1, longest))
    }

    /// Pauses for up to this many typical pauses. Returns whether the faults continue.
    async fn pause(&self, times: u64) -> bool {
        let mut left = Duration::from_millis(self.below(times * self.app.pause));
        while !left.is_zero() && self.stage() == Stage::Faults {
            self.node.sleep(left.min(4 * STEP)).await;
            left = left.saturating_sub(4 * STEP);
        }
        self.stage() == Stage::Faults
    }

    async fn push(&self) {
        while self.pause(3).await {
            let value = self.app.ledger().pushes.len();
            self.app.ledger().pushes.push(None);
            let (pushed, ()) = join(self.node.retry(JOBS.push(value)), self.count()).await;
            let mut ledger = self.app.ledger();
            ledger.require(!matches!(pushed, Err(Failure::Refused(_))), "a retry was refused");
            if !matches!(pushed, Err(Failure::Unknown(_))) {
                ledger.pushes[value] = Some(pushed.is_ok());
            }
        }
    }

    /// Adds to a count and reads it, without waiting in between. The results show the order of the calls.
    async fn count(&self) {
        let key = self.below(2);
        let add = async |_| match self.below(3) {
            0 => self.node.call(COUNTS.add(key, 1)).await,
            _ => self.node.retry(COUNTS.add(key, 1)).await,
        };
        let additions = join_all((0..if self.below(3) == 0 { 6 } else { 1 }).map(add));
        let (sums, read) = join(additions, self.node.call(COUNTS.read(key))).await;
        let mut sums: Vec<i64> = sums.into_iter().flatten().flatten().collect();
        sums.extend(read.ok().map(|count| count.unwrap_or(0)));
        let text = format!("calls have lost their order: {sums:?}");
        self.app.ledger().require(sums.is_sorted(), text);
    }

    async fn work(&self) {
        loop {
            // The beginning of the job that runs, or was interrupted.
            let running = Mutex::new(None);
            let (stop, drop_after) = (self.time(60_000) * 20, self.time(60_000) * 20);
            let work = self
                .node
                .work_until(&JOBS, self.node.sleep(stop), |job| self.execute(job, &running));
            if let Some(result) = self.node.timeout(drop_after, work).await {
                self.replace_job(&running, None);
                self.check_failure("a worker", result.err());
            }
            self.node.sleep(self.time(2000)).await;
        }
    }

    fn replace_job(&self, running: &Mutex<Option<SimTime>>, next: Option<SimTime>) {
        if let Some(begun) = std::mem::replace(&mut *running.lock().expect("no panic"), next) {
            self.app.ledger().suspect(self.node.id(), begun, "a job was interrupted");
        }
    }

    /// Only a node that is no member, or has stopped, lets a worker or a request for a lock fail.
    fn check_failure(&self, what: &str, failure: Option<Failure>) {
        let is_expected = matches!(
            failure,
            None | Some(
                Failure::NotExecuted(
                    NotExecuted::Removed | NotExecuted::Stopped | NotExecuted::Halted
                ) | Failure::Unknown(Unknown::Stopped | Unknown::TimedOut)
                    | Failure::Refused(hamok::Refusal::NotAMember)
            )
        );
        self.app.ledger().require(is_expected, format_args!("{what} has failed: {failure:?}"));
    }

    async fn execute(
        &self,
        job: Job<usize>,
        running: &Mutex<Option<SimTime>>,
    ) -> Result<(), String> {
        let (claim, node, begun) = (job.receipt.claim(), self.node.id(), self.now());
        self.replace_job(running, Some(begun));
        let execution = Execution { node, begun, result: Returned::Nothing };
        let earlier = self.app.ledger().executions.insert(claim, execution);
        self.app.ledger().require(earlier.is_none(), "an attempt is executed twice");
        let kind =
            if self.stage() == Stage::Faults && job.attempt < 3 { self.below(24) } else { 24 };
        match kind {
            0 => self.block().await,
            1..4 => {
                for _ in 0..LONG.as_millis() / STEP.as_millis() {
                    self.app.ledger().on_running(claim, GRACE);
                    self.node.sleep(STEP).await;
                }
            }
            _ => self.node.sleep(self.time(1000)).await,
        }
        let result = match kind {
            4..7 => Returned::Panic,
            7..10 if self.shutdowns.load(Relaxed) % 2 == 1 => Returned::ErrorInShutdown,
            7..10 => Returned::Error,
            _ => Returned::Success,
        };
        self.app.ledger().executions.insert(claim, Execution { result, ..execution });
        *running.lock().expect("no panic") = None;
        assert!(result != Returned::Panic, "{PANIC}");
        // The longest errors do not fit into a log entry.
        if result == Returned::Success {
            Ok(())
        } else {
            Err(ERROR.repeat(if kind == 7 { 2000 } else { 1 }))
        }
    }

    /// Blocks the application, once per process.
    async fn block(&self) {
        if self.has_blocked.swap(true, Relaxed) {
            return;
        }
        let is_stuck = self.app.may_end && self.below(2) == 0;
        if is_stuck {
            self.app.ledger().disturb(self.node.id(), STUCK.as_secs());
        }
        self.node.block(if is_stuck { STUCK } else { LONG }).await;
        let has_given_up = !is_stuck || !self.app.is_steady;
        self.app.ledger().require(has_given_up, "a stuck application has kept its job");
    }

    async fn lock(&self) {
        while self.pause(4).await {
            self.node.timeout(self.time(10_000) * 3, self.lock_once()).await;
        }
    }

    async fn lock_once(&self) {
        let guard = if self.below(4) == 0 {
            self.node.try_lock(&LOCK, ()).await
        } else {
            self.node.lock(&LOCK, ()).await.map(Some)
        };
        match guard {
            Ok(Some(guard)) => {
                self.hold(&guard).await;
                if self.below(2) == 0 {
                    self.check_failure("a release", guard.release().await.err());
                }
            }
            other => self.check_failure("a request for the lock", other.err()),
        }
    }

    async fn hold(&self, guard: &LockGuard) {
        let (begun, shutdowns) = (self.now(), self.shutdowns.load(Relaxed));
        for _ in 0..=self.below(12) {
            let has_shut_down = shutdowns % 2 == 1 || shutdowns != self.shutdowns.load(Relaxed);
            match guard.fence() {
                Some(fence) => {
                    let mut ledger = self.app.ledger();
                    let is_latest =
                        fence.check(ledger.last_fence.replace(fence)) == FenceCheck::Accept;
                    let is_exclusive = is_latest || !ledger.has_good_clocks_from(begun);
                    ledger.require(is_exclusive, "a guard is valid after a later one");
                    ledger.require(!has_shut_down, "a guard is valid after a shutdown");
                }
                None if has_shut_down => return,
                None => return self.app.ledger().suspect(self.node.id(), begun, "a lock was lost"),
            }
            self.node.timeout(STEP, guard.lost()).await;
        }
    }

    /// Winds down and continues, as after a `leave` that has failed.
    async fn shut_down(&self) {
        let id = self.node.id();
        while self.app.may_end && self.pause(20).await {
            let begun = self.now();
            let had_blocked = self.has_blocked.load(Relaxed);
            let is_online = self.node.retry(ONLINE.set(id.get(), ())).await.is_ok();
            self.shutdowns.fetch_add(1, Relaxed);
            self.app.ledger().shutting_down.insert(id);
            let _wound_down = self.node.wind_down(self.time(3000)).await;
            self.app.ledger().shutting_down.remove(&id);
            let remains = self.node.read(|node| node.map(&ONLINE).get(id.get())) != Ok(None);
            let was_blocked = !had_blocked && self.has_blocked.load(Relaxed);
            if is_online && remains && !was_blocked {
                self.app.ledger().suspect(
                    id,
                    begun,
                    "an owned entry has remained after a shutdown",
                );
            }
            self.shutdowns.fetch_add(1, Relaxed);
        }
    }

    /// Keeps a copy of a map, and is often too slow for its changes.
    async fn follow(&self) {
        let mut changes = self.node.changes(&COUNTS);
        loop {
            let mut copy: SortedMap<u64, i64> =
                changes.catch_up(|node| node.map(&COUNTS).iter().flatten().collect());
            while let Some(Ok(event)) = changes.next().await {
                let fits = if let MapEvent::Update { key, old, new } = event {
                    copy.insert(key, new) == Some(old)
                } else {
                    matches!(event, MapEvent::Insert { key, value } if copy.insert(key, value).is_none())
                };
                self.app.ledger().require(fits, "a stream has skipped or repeated a change");
                match self.below(4) {
                    0 => break,
                    1 => self.node.sleep(self.time(5000)).await,
                    _ => {}
                }
            }
        }
    }
}
