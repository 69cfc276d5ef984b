//! A server, its clock, and the tasks of its application.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use hamok::{Counters, Term};
use hamok_app::Platform;
use hamok_server::{Connection, Error, Handle, Input, Output, Server};

use super::pipe::EndId;
use super::spec::{FolderId, Spec};

pub(super) struct Process {
    pub(super) address: String,
    pub(super) host: usize,
    pub(super) folder: Option<FolderId>,
    /// `None` once the process has ended.
    pub(super) server: Option<Server>,
    pub(super) handle: Option<Handle>,
    /// The result that the server has reported.
    pub(super) stopped: Option<Result<(), Error>>,
    pub(super) sockets: BTreeMap<Connection, EndId>,
    pub(super) inputs: Vec<Input>,
    /// The results of lookups, and when they arrive.
    pub(super) lookups: Vec<(Duration, Input)>,
    pub(super) paused_until: Duration,
    /// A pause that begins after the next step in which it opens a connection.
    pub(super) pauses_on_connect: Option<Duration>,
    /// A sleep of the machine that its clock does not include.
    pub(super) sleep: Option<Duration>,
    /// The time between its steps until some time, as in a hidden window.
    pub(super) rare_steps: (Duration, Duration),
    /// Those of its node after the last step.
    pub(super) counters: Counters,
    /// The last term in which its node was the leader.
    pub(super) led_term: Option<Term>,
    /// When it has work.
    due: Duration,
    last_step: Duration,
    frame: Option<Duration>,
    pub(super) clock: Arc<Clock>,
    wakeup: Arc<Wakeup>,
    tasks: Tasks,
}

type Task = Pin<Box<dyn Future<Output = ()>>>;

/// All times are in nanoseconds.
pub(super) struct Clock {
    world: Arc<AtomicU64>,
    /// The time of the world that it has missed.
    missed: AtomicU64,
    speed: u32,
}

pub(super) struct Wakeup(pub(super) AtomicBool);

#[derive(Default)]
pub(super) struct Tasks(Vec<(Task, Arc<Wakeup>)>);

/// The time that a step takes.
const STEP: Duration = Duration::from_micros(100);

impl Process {
    pub(super) fn new(spec: Spec, host: usize, random: [u8; 32], time: &Arc<AtomicU64>) -> Self {
        let Spec { settings, folder, frame, speed, .. } = spec;
        let clock = Clock::new(time, speed);
        let (address, wakeup) = (settings.address.clone(), Arc::new(Wakeup(false.into())));
        let server = Server::new(settings, random, clock.clone(), Arc::clone(&wakeup).into());
        let now = Duration::from_nanos(time.load(Relaxed));
        Self {
            address,
            host,
            folder,
            stopped: server.as_ref().err().cloned().map(Err),
            server: server.ok(),
            handle: None,
            sockets: BTreeMap::new(),
            inputs: Vec::new(),
            lookups: Vec::new(),
            paused_until: now,
            pauses_on_connect: None,
            sleep: None,
            rare_steps: Default::default(),
            counters: Counters::default(),
            led_term: None,
            due: now,
            last_step: now,
            frame,
            clock,
            wakeup,
            tasks: Tasks::default(),
        }
    }

    pub(super) fn next_step(&self) -> Option<Duration> {
        self.server.as_ref()?;
        let (rare, until) = self.rare_steps;
        let due = match self.frame {
            _ if self.last_step + rare <= until && !rare.is_zero() => self.last_step + rare,
            Some(frame) => self.last_step + frame,
            None => self.due.max(self.last_step + STEP),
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
            self.inputs.insert(0, Input::Slept);
        }
        self.inputs.extend(self.lookups.extract_if(.., |it| it.0 <= now).map(|it| it.1));
        let is_idle = !self.wakeup.0.swap(false, Relaxed) && self.inputs.is_empty();
        let wait = self.server.as_mut().expect("it runs").step(&mut self.inputs, outputs);
        let wait = self.clock.real(wait);
        self.due = self.lookups.iter().map(|it| it.0).fold(now + wait, Duration::min);
        self.last_step = now;
        is_idle
    }

    pub(super) fn spawn(&mut self, task: impl Future<Output = ()> + 'static) {
        self.tasks.spawn(task);
    }

    /// Lets the application continue until it waits, unless the process is paused.
    pub(super) fn run_tasks(&mut self, now: Duration) {
        let runs = self.paused_until <= now && self.sleep.is_none();
        if runs {
            self.tasks.run();
        }
        if !runs || self.wakeup.0.load(Relaxed) {
            self.wake(now);
        }
    }

    /// Ends the process without a further step.
    pub(super) fn end(&mut self) {
        (self.server, self.handle) = (None, None);
        self.tasks = Tasks::default();
    }
}

impl Tasks {
    pub(super) fn spawn(&mut self, task: impl Future<Output = ()> + 'static) {
        self.0.push((Box::pin(task), Arc::new(Wakeup(true.into()))));
    }

    /// Runs them until all wait.
    pub(super) fn run(&mut self) {
        while self.0.iter().any(|(_, wakeup)| wakeup.0.load(Relaxed)) {
            self.0.retain_mut(|(task, wakeup)| {
                let waker = || Waker::from(Arc::clone(wakeup));
                !wakeup.0.swap(false, Relaxed)
                    || task.as_mut().poll(&mut Context::from_waker(&waker())).is_pending()
            });
        }
    }
}

impl Clock {
    pub(super) fn new(world: &Arc<AtomicU64>, speed: u32) -> Arc<Self> {
        Arc::new(Self { world: Arc::clone(world), missed: AtomicU64::new(0), speed })
    }

    pub(super) fn miss(&self, sleep: Duration) {
        self.missed.fetch_add(sleep.as_nanos() as u64, Relaxed);
    }

    /// Returns how long it takes until this clock has counted a time.
    pub(super) fn real(&self, time: Duration) -> Duration {
        time.saturating_mul(1_000) / self.speed + Duration::from_nanos(2)
    }
}

impl Platform for Clock {
    fn now(&self) -> Duration {
        let passed = self.world.load(Relaxed) - self.missed.load(Relaxed);
        Duration::from_nanos(passed * u64::from(self.speed) / 1_000)
    }
}

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Relaxed);
    }
}
