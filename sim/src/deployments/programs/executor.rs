//! Runs the tasks of one process. No other code polls a future of the application.

use std::mem::swap;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{self, Poll, Wake, Waker};
use std::time::Duration;

use futures_util::future::LocalBoxFuture;

use super::context::{Context, NewTask};
use super::dice::Dice;
use super::rounds::Acting;
use crate::deployments::process::Wakeup;
use crate::setup::SimTime;
use crate::story::TaskId;
use crate::world::{Code, collect_panics, watched};

pub(super) struct Executor {
    pub(super) context: Rc<Context>,
    /// In a random order.
    tasks: Vec<Task>,
    /// The id of the next task. The first one is the application's function.
    next_id: u64,
    /// Whether any task was woken.
    wakeup: Arc<Wakeup>,
    /// For how long its tasks have run without waiting.
    busy_for: Duration,
    /// The last task that has begun a write after a read.
    pub(super) acting: Option<Acting>,
}

struct Task {
    id: u64,
    in_story: TaskId,
    name: String,
    future: LocalBoxFuture<'static, ()>,
    dice: Dice,
    waker: Arc<TaskWaker>,
}

struct TaskWaker {
    task: Wakeup,
    executor: Arc<Wakeup>,
}

/// Why an executor has returned before all its tasks wait.
pub(super) enum Incident {
    Panics {
        task: String,
        /// They include those that the task has caught, as a worker does.
        messages: Vec<String>,
        /// Whether one has ended the application's function.
        ends_process: bool,
    },
    /// The task with this name has not waited for [`LONGEST_WORK`].
    NeverWaits(String),
    /// The task with this name has reached [`MOST_EMPTY_SLEEPS`].
    SleepsForNoTime(String),
}

impl Executor {
    pub(super) fn new(context: Rc<Context>) -> Self {
        Self {
            context,
            tasks: Vec::new(),
            next_id: 0,
            wakeup: Arc::default(),
            busy_for: Duration::ZERO,
            acting: None,
        }
    }

    /// Returns the earliest time at which a task can continue.
    pub(super) fn next_time(&self) -> Option<Duration> {
        let has_work = self.wakeup.is_set() || self.context.has_spawned();
        has_work.then(|| self.context.blocked_until.get())
    }

    /// Runs the tasks until all wait. Tasks that only yield use up time, so that their node can make its steps.
    pub(super) fn run(&mut self, now: Duration) -> Result<(), Incident> {
        for _ in 0..PASSES_PER_SLICE {
            if self.next_time().is_none_or(|time| now < time) {
                self.busy_for = Duration::ZERO;
                return Ok(());
            }
            self.take_spawned();
            self.poll_woken(now)?;
        }

        self.context.blocked_until.update(|until| until.max(now + SLICE));
        self.busy_for += SLICE;
        self.take_spawned();
        match self.tasks.iter().find(|task| task.waker.task.is_set()) {
            Some(task) if self.busy_for >= LONGEST_WORK => {
                Err(Incident::NeverWaits(task.name.clone()))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Describes each task that has not ended.
    pub(super) fn waits(&self) -> Vec<String> {
        let trail = self.context.run.journal.capture.trail();
        let describe =
            |task: &Task| format!("task {:?} {}", task.name, trail.state_of(task.in_story));
        self.tasks.iter().map(describe).collect()
    }

    /// Drops all tasks. Returns the panics of their destructors.
    pub(super) fn clear(&mut self) -> Vec<String> {
        let mut panics = Vec::new();
        self.take_spawned();
        while let Some(task) = self.tasks.pop() {
            watch(&self.context, || collect_panics(&mut panics, || drop(task)));
            self.take_spawned();
        }
        panics
    }

    fn take_spawned(&mut self) {
        for NewTask { name, future, mut dice } in self.context.take_spawned() {
            let waker =
                Arc::new(TaskWaker { task: Wakeup::default(), executor: Arc::clone(&self.wakeup) });
            waker.wake_by_ref();

            let actor = self.context.machine.actor();
            let in_story = self.context.run.journal.capture.trail().add_task(actor, &name);
            let position = dice.rng.below(self.tasks.len() + 1);
            self.tasks
                .insert(position, Task { id: self.next_id, in_story, name, future, dice, waker });
            self.next_id += 1;
        }
    }

    /// Polls each woken task once, unless one blocks the process or panics.
    fn poll_woken(&mut self, now: Duration) -> Result<(), Incident> {
        self.wakeup.take();
        for position in (0..self.tasks.len()).rev() {
            if !self.tasks[position].waker.task.take() {
                continue;
            }

            let result = watch(&Rc::clone(&self.context), || self.poll(position));
            if result.is_err() || now < self.context.blocked_until.get() {
                self.wakeup.set();
                return result;
            }
        }
        Ok(())
    }

    fn poll(&mut self, position: usize) -> Result<(), Incident> {
        let task = &mut self.tasks[position];
        let waker = Waker::from(Arc::clone(&task.waker));
        let mut messages = Vec::new();

        swap(&mut task.dice, &mut self.context.dice());
        self.context.clock.set_task(Some(task.id));
        let poll = self.context.run.journal.capture.observe(task.in_story, || {
            collect_panics(&mut messages, || {
                task.future.as_mut().poll(&mut task::Context::from_waker(&waker))
            })
        });
        self.context.clock.set_task(None);
        swap(&mut task.dice, &mut self.context.dice());
        if self.context.run.journal.capture.trail().take_write_after_read() {
            self.acting = Some(Acting {
                machine: self.context.machine,
                task: task.name.clone(),
                choices: task.dice.choices.clone(),
            });
        }

        let empty_sleeps = self.context.run.journal.capture.trail().empty_sleeps(task.in_story);
        let mut result = Ok(());
        if !messages.is_empty() {
            let ends_process = poll.is_none() && task.id == 0;
            result = Err(Incident::Panics { task: task.name.clone(), messages, ends_process });
        } else if empty_sleeps >= MOST_EMPTY_SLEEPS {
            result = Err(Incident::SleepsForNoTime(task.name.clone()));
        }
        if poll != Some(Poll::Pending) {
            self.tasks.remove(position);
        }
        result
    }
}

/// The verdict has been given by then, so the panics do not count.
impl Drop for Executor {
    fn drop(&mut self) {
        self.clear();
    }
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.task.set();
        self.executor.set();
    }
}

/// Lets the watchdog of a test see that code of this process runs.
fn watch<T>(context: &Context, run: impl FnOnce() -> T) -> T {
    let prefix = if context.machine.is_server() { "server " } else { "client " };
    let now = SimTime::from_micros(context.clock.world_time().as_micros() as u64);
    watched(Code::Task(prefix, context.machine.number() as u64), now, run)
}

/// This number of passes over the woken tasks takes one [`SLICE`] of time.
const PASSES_PER_SLICE: usize = 200;
const SLICE: Duration = Duration::from_millis(10);
/// It is longer than a shutdown, during which all calls fail at once.
pub(super) const LONGEST_WORK: Duration = Duration::from_secs(10);
/// Each such sleep causes a step of the node, so a loop of them would need millions of steps.
pub(super) const MOST_EMPTY_SLEEPS: u32 = 20_000;
