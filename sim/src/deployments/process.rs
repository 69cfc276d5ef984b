//! A server, its clock, and the tasks of its application.

use std::cell::RefCell;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use hamok::internal::SortedMap;
use hamok::operating::{Counters, Term};
use hamok_app::{Platform, Runtime};
use hamok_server::{Connection, Error, Handle, Input, Output, Server};

use super::contract::Contract;
use super::pipe::EndId;
use super::port::Port;
use super::spec::{FolderId, Spec};

pub(super) struct Process {
    pub(super) address: String,
    pub(super) host: usize,
    pub(super) folder: Option<FolderId>,
    /// Whether its node has started from a copied folder.
    pub(super) is_copy: bool,
    /// `None` once the process has ended.
    pub(super) server: Option<Server>,
    /// What runs in place of a server.
    pub(super) program: Option<Rc<RefCell<dyn Program>>>,
    /// Only if its clients run on hosts of the network.
    pub(super) port: Option<Port>,
    pub(super) contract: Contract,
    pub(super) handle: Option<Handle>,
    /// The nodes that have started since a check took them, oldest first. `None` unless a check wants them.
    pub(super) new_nodes: Option<Vec<Handle>>,
    /// The result that the server has reported.
    pub(super) stopped: Option<Result<(), Error>>,
    pub(super) sockets: SortedMap<Connection, EndId>,
    pub(super) inputs: Vec<Input>,
    pub(super) lookups: Vec<PendingLookup>,
    pub(super) paused_until: Duration,
    /// A pause that begins after the next step in which it opens a connection.
    pub(super) pauses_on_connect: Option<Duration>,
    /// A sleep of the machine that its clock does not include.
    pub(super) sleep: Option<Duration>,
    /// The time of its first step after the last such sleep.
    pub(super) woke_at: Option<Duration>,
    pub(super) rare_steps: Option<RareSteps>,
    /// Those of its node after the last step.
    pub(super) counters: Counters,
    /// The last term in which its node was the leader.
    pub(super) led_term: Option<Term>,
    /// When it has work.
    due: Duration,
    last_step: Duration,
    /// The time between its steps, if that is fixed.
    frame: Option<Duration>,
    pub(super) clock: Arc<Clock>,
    wakeup: Arc<Wakeup>,
    tasks: Tasks,
}

/// Uses the adapter of a server, but is not a [`Server`].
pub(super) trait Program {
    /// Takes the inputs, and returns the time until the next step.
    fn step(
        &mut self,
        now: Duration,
        inputs: &mut Vec<Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration;
}

/// The result of a lookup that has not arrived.
pub(super) struct PendingLookup {
    pub(super) arrival: Duration,
    pub(super) result: Input,
}

/// For some time, a process only steps at long intervals, as in a hidden window.
#[derive(Clone, Copy)]
pub(super) struct RareSteps {
    pub(super) interval: Duration,
    pub(super) until: Duration,
}

/// All times are in nanoseconds.
pub(super) struct Clock {
    world: Arc<AtomicU64>,
    /// The time of the world that it has missed.
    missed: AtomicU64,
    /// The time of the world until which a function has [blocked](Clock::spend) the process.
    busy_until: AtomicU64,
    /// In thousandths.
    speed: u32,
    /// The id of the task that runs, plus 1. Otherwise 0.
    task: AtomicU64,
    /// Only the process of a user's application has one.
    pub(super) runtime: OnceLock<Arc<dyn Runtime>>,
}

/// Whether a task or a server was woken.
#[derive(Default)]
pub(super) struct Wakeup(AtomicBool);

#[derive(Default)]
pub(super) struct Tasks(Vec<Task>);

struct Task {
    future: Pin<Box<dyn Future<Output = ()>>>,
    wakeup: Arc<Wakeup>,
}

impl Process {
    pub(super) fn new(spec: Spec, host: usize, random: [u8; 32], time: &Arc<AtomicU64>) -> Self {
        let Spec { settings, folder, frame, speed, .. } = spec;
        let empty = Self::empty(settings.address.clone(), host, speed, time);
        let server = Server::new(settings, random, empty.clock.clone(), empty.waker());

        let stopped = server.as_ref().err().cloned().map(Err);
        Self { folder, frame, stopped, server: server.ok(), ..empty }
    }

    /// Returns a process that has neither a server nor a program yet.
    pub(super) fn empty(address: String, host: usize, speed: u32, time: &Arc<AtomicU64>) -> Self {
        let now = Duration::from_nanos(time.load(Relaxed));
        Self {
            address,
            host,
            folder: None,
            stopped: None,
            server: None,
            port: None,
            program: None,
            contract: Contract::default(),
            is_copy: false,
            handle: None,
            new_nodes: None,
            sockets: SortedMap::new(),
            inputs: Vec::new(),
            lookups: Vec::new(),
            paused_until: now,
            pauses_on_connect: None,
            sleep: None,
            woke_at: None,
            rare_steps: None,
            counters: Counters::default(),
            led_term: None,
            due: now,
            last_step: now,
            frame: None,
            clock: Clock::new(time, speed),
            wakeup: Arc::default(),
            tasks: Tasks::default(),
        }
    }

    pub(super) fn waker(&self) -> Waker {
        Arc::clone(&self.wakeup).into()
    }

    pub(super) fn has_ended(&self) -> bool {
        self.server.is_none() && self.program.is_none()
    }

    pub(super) fn next_step(&self) -> Option<Duration> {
        if self.has_ended() {
            return None;
        }

        let due = if let Some(rare) = self.rare_steps
            && self.last_step + rare.interval <= rare.until
        {
            self.last_step + rare.interval
        } else if let Some(frame) = self.frame {
            self.last_step + frame
        } else {
            self.due.max(self.last_step + STEP)
        };
        Some(due.max(self.paused_until))
    }

    pub(super) fn wake(&mut self, at: Duration) {
        self.due = self.due.min(at);
    }

    /// Makes one step with the collected inputs. Returns whether it had no cause but its timer.
    pub(super) fn step(&mut self, now: Duration, outputs: &mut Vec<Output>) -> bool {
        if let Some(sleep) = self.sleep.take() {
            self.clock.miss(sleep);
            self.woke_at = Some(now);
            self.inputs.insert(0, Input::Slept);
        }
        for lookup in self.lookups.extract_if(.., |lookup| lookup.arrival <= now) {
            self.inputs.push(lookup.result);
        }

        let was_woken = self.wakeup.take();
        let is_idle = !was_woken && self.inputs.is_empty();
        self.contract.on_inputs(&self.inputs);
        let wait = match &self.program {
            Some(program) => program.borrow_mut().step(now, &mut self.inputs, outputs),
            None => self.server.as_mut().expect("it runs").step(&mut self.inputs, outputs),
        };

        self.last_step = now;
        self.due = now + self.clock.real(wait);
        for lookup in &self.lookups {
            self.due = self.due.min(lookup.arrival);
        }
        is_idle
    }

    pub(super) fn spawn(&mut self, task: impl Future<Output = ()> + 'static) {
        self.tasks.spawn(task);
    }

    /// Lets the application continue until it waits, unless the process is paused.
    pub(super) fn run_tasks(&mut self, now: Duration) {
        let is_paused = now < self.paused_until || self.sleep.is_some();
        if !is_paused {
            self.tasks.run();
        }
        if is_paused || self.wakeup.is_set() {
            self.wake(now);
        }
    }

    /// Ends the process without a further step.
    pub(super) fn end(&mut self) {
        self.server = None;
        self.program = None;
        self.handle = None;
        self.new_nodes = None;
        self.tasks = Tasks::default();
    }
}

impl Tasks {
    pub(super) fn spawn(&mut self, future: impl Future<Output = ()> + 'static) {
        let wakeup = Arc::new(Wakeup(AtomicBool::new(true)));
        self.0.push(Task { future: Box::pin(future), wakeup });
    }

    /// Runs them until all wait.
    pub(super) fn run(&mut self) {
        while self.0.iter().any(|task| task.wakeup.is_set()) {
            for mut task in std::mem::take(&mut self.0) {
                if task.poll().is_pending() {
                    self.0.push(task);
                }
            }
        }
    }
}

impl Task {
    /// Continues the task if it was woken.
    fn poll(&mut self) -> Poll<()> {
        if !self.wakeup.take() {
            return Poll::Pending;
        }
        let waker = Waker::from(Arc::clone(&self.wakeup));
        self.future.as_mut().poll(&mut Context::from_waker(&waker))
    }
}

impl Wakeup {
    pub(super) fn set(&self) {
        self.0.store(true, Relaxed);
    }

    pub(super) fn is_set(&self) -> bool {
        self.0.load(Relaxed)
    }

    /// Clears it, and returns whether it was set.
    pub(super) fn take(&self) -> bool {
        self.0.swap(false, Relaxed)
    }
}

impl Clock {
    pub(super) fn new(world: &Arc<AtomicU64>, speed: u32) -> Arc<Self> {
        Arc::new(Self {
            world: Arc::clone(world),
            missed: AtomicU64::new(0),
            busy_until: AtomicU64::new(0),
            speed,
            task: AtomicU64::new(0),
            runtime: OnceLock::new(),
        })
    }

    pub(super) fn world_time(&self) -> Duration {
        Duration::from_nanos(self.world.load(Relaxed))
    }

    pub(super) fn set_task(&self, task: Option<u64>) {
        self.task.store(task.map_or(0, |id| id + 1), Relaxed);
    }

    pub(super) fn miss(&self, sleep: Duration) {
        self.missed.fetch_add(sleep.as_nanos() as u64, Relaxed);
    }

    /// Lets the running code take this time. The clock advances at once, and the process pauses until the world has caught up.
    pub(super) fn spend(&self, time: Duration) {
        let end = self.busy_until().max(self.world_time()) + time;
        self.busy_until.store(end.as_nanos() as u64, Relaxed);
    }

    pub(super) fn busy_until(&self) -> Duration {
        Duration::from_nanos(self.busy_until.load(Relaxed))
    }

    /// Returns how long it takes until this clock has counted a time.
    pub(super) fn real(&self, time: Duration) -> Duration {
        time.saturating_mul(1_000) / self.speed + Duration::from_nanos(2)
    }
}

impl Platform for Clock {
    fn now(&self) -> Duration {
        let time = self.world.load(Relaxed).max(self.busy_until.load(Relaxed));
        let passed = time - self.missed.load(Relaxed);
        Duration::from_nanos(passed * u64::from(self.speed) / 1_000)
    }

    fn task(&self) -> Option<u64> {
        self.task.load(Relaxed).checked_sub(1)
    }

    fn runtime(&self) -> Option<&dyn Runtime> {
        self.runtime.get().map(Arc::as_ref)
    }
}

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.set();
    }
}

/// The time that a step takes.
pub(super) const STEP: Duration = Duration::from_micros(100);
