//! What the tasks of an application have done, as data.

use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hamok::JobId;
use hamok::internal::SortedMap;
use hamok::internal::describe::LocalRead;
use hamok::operating::Index;
use hamok_app::internal::observation::{Activity, Progress};

use super::ledger::{Entry, Ledger};
use crate::recording::Place;

/// A run that is not recorded only keeps the activities that have not ended, to report what its tasks wait for.
#[derive(Default)]
pub(crate) struct Trail {
    pub(super) is_recorded: bool,
    /// The time of the world in nanoseconds.
    pub(super) time: Arc<AtomicU64>,
    pub(super) tasks: Vec<Task>,
    pub(super) acts: SortedMap<u64, Act>,
    pub(super) reads: Vec<Read>,
    pub(super) notes: Vec<Note>,
    pub(super) last_polled: Option<TaskId>,
    pub(crate) culprit: Option<Culprit>,
    /// That of the last event.
    pub(super) now: Stamp,
    pub(super) ledger: Ledger,
    /// Whether the last poll has begun a write that follows a read.
    pub(super) has_acted: bool,
}

/// The tasks that have failed the run.
#[derive(Clone, Copy)]
pub(crate) enum Culprit {
    LastPolled,
    OpenRounds,
    FinalCheck,
}

/// A server or a client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Actor {
    pub(crate) name: String,
    pub(crate) lane: Place,
}

/// The position of a task among all tasks of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TaskId(pub(super) usize);

pub(super) struct Task {
    pub(super) actor: Actor,
    pub(super) name: String,
    /// See [`Stamp::work`].
    pub(super) work: u64,
    /// The streams that had no item in its last poll.
    pub(super) awaited_streams: Vec<u64>,
    empty_sleeps: u32,
    is_in_round: bool,
    /// Whether its piece of work has read anything since its last write.
    has_read: bool,
    pub(super) spawned_at: Duration,
    /// When it has last begun an activity or an attempt.
    pub(super) active_at: Duration,
    /// The end of its process.
    pub(super) killed: Option<Stamp>,
}

/// When and where something has happened.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Stamp {
    pub(super) at: Duration,
    /// Counts the events of the run.
    pub(super) order: u64,
    pub(super) task: Option<TaskId>,
    /// Identifies a *piece of work*: a round, an attempt at a job, or what else a task does between those.
    pub(super) work: u64,
}

/// An activity with its progress so far.
pub(super) struct Act {
    pub(super) activity: Activity,
    pub(super) begun: Stamp,
    pub(super) steps: Vec<(Stamp, Progress)>,
    pub(super) ended: Option<Stamp>,
    /// Whether it may rightly wait for ever.
    pub(super) is_idle: bool,
}

pub(super) struct Read {
    pub(super) stamp: Stamp,
    pub(super) applied: Index,
    pub(super) seen: LocalRead,
}

pub(super) struct Note {
    pub(super) stamp: Stamp,
    pub(super) actor: Option<Actor>,
    pub(super) kind: Mention,
    pub(super) text: String,
}

/// The kind of a line that the simulator or the application writes itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mention {
    Phase,
    Fault,
    /// A process or its function starts or ends.
    Start,
    /// A round of `repeat` begins.
    Round,
    Note,
    /// A warning or an error in the log of the application.
    Warning,
}

/// The name of the task for each attempt at the final check.
pub(crate) const FINAL_CHECK: &str = "final check";
/// The note with which an upgraded process starts.
pub(crate) const SECOND_RELEASE: &str = "starts with the second release";
/// A shorter sleep takes less time than a step of the node.
const SHORTEST_WAIT: Duration = Duration::from_micros(10);
/// Limits the memory of a program that reads or logs in a busy loop.
pub(super) const MOST_EVENTS: usize = 100_000;

impl Trail {
    pub(crate) fn add_task(&mut self, actor: Actor, name: &str) -> TaskId {
        let work = self.stamp().order;
        let name = name.to_owned();
        self.tasks.push(Task {
            actor,
            name,
            work,
            awaited_streams: Vec::new(),
            empty_sleeps: 0,
            is_in_round: false,
            has_read: false,
            spawned_at: self.now.at,
            active_at: self.now.at,
            killed: None,
        });
        TaskId(self.tasks.len() - 1)
    }

    pub(crate) fn note(&mut self, actor: Option<Actor>, kind: Mention, text: &str) {
        if kind == Mention::Round {
            self.set_in_round(true);
        }
        if self.is_recorded && self.notes.len() < MOST_EVENTS {
            let stamp = self.stamp();
            self.notes.push(Note { stamp, actor, kind, text: text.to_owned() });
        }
    }

    /// Begins or ends a round of the current task.
    pub(crate) fn set_in_round(&mut self, is_in_round: bool) {
        self.next_work();
        if let Some(task) = self.now.task {
            self.tasks[task.0].is_in_round = is_in_round;
        }
    }

    pub(super) fn failed_tasks(&self) -> Vec<TaskId> {
        let mut tasks = (0..self.tasks.len()).map(TaskId);
        match self.culprit {
            None => Vec::new(),
            Some(Culprit::LastPolled) => Vec::from_iter(self.last_polled),
            Some(Culprit::FinalCheck) => {
                Vec::from_iter(tasks.rfind(|task| self.tasks[task.0].name == FINAL_CHECK))
            }
            Some(Culprit::OpenRounds) => {
                let is_open = |task: &Task| task.is_in_round && task.killed.is_none();
                tasks.filter(|task| is_open(&self.tasks[task.0])).collect()
            }
        }
    }

    /// Lets the current task begin another piece of work.
    fn next_work(&mut self) {
        if let Some(task) = self.now.task {
            self.tasks[task.0].work = self.stamp().order;
            self.tasks[task.0].has_read = false;
            self.tasks[task.0].active_at = self.now.at;
        }
    }

    /// Lets a task continue the piece of work of an attempt. With `serve`, one task runs several attempts at once.
    fn resume_attempt(&mut self, number: u64) {
        if let Some(act) = self.acts.get(&number)
            && let Some((begun, Progress::Attempt(..))) = act.steps.first()
            && let Some(task) = self.now.task
        {
            self.tasks[task.0].work = begun.work;
        }
    }

    /// Records that the tasks of a process will not run again.
    pub(crate) fn end_process(&mut self, actor: &Actor) {
        let stamp = self.stamp();
        for (number, task) in self.tasks.iter_mut().enumerate() {
            if task.actor == *actor && task.killed.is_none() {
                task.killed = Some(Stamp { task: Some(TaskId(number)), work: task.work, ..stamp });
            }
        }
    }

    /// Returns how often a task has slept for no time since it last waited for anything else.
    pub(crate) fn empty_sleeps(&self, task: TaskId) -> u32 {
        self.tasks[task.0].empty_sleeps
    }

    /// Returns whether the last poll has begun a write that follows a read.
    pub(crate) fn take_write_after_read(&mut self) -> bool {
        take(&mut self.has_acted)
    }

    /// Returns the counts, at the end of the run.
    pub(crate) fn take_ledger(&mut self) -> Ledger {
        for act in self.acts.values().filter(|act| act.ended.is_none()) {
            let task = &self.tasks[act.task().0];
            act.count(task, task.killed, &mut self.ledger);
        }

        let end = self.stamp().at;
        for wait in self.endless_waits(end) {
            self.ledger.efforts.add_endless_wait(wait);
        }
        self.ledger.calls.sort_by_key(|call| call.begun);
        take(&mut self.ledger)
    }

    pub(super) fn begin(&mut self, activity: Activity) -> u64 {
        if let Some(task) = self.now.task {
            let task = &mut self.tasks[task.0];
            if matches!(activity, Activity::Sleep(time) if time < SHORTEST_WAIT) {
                task.empty_sleeps += 1;
            } else if !matches!(activity, Activity::Read(_)) {
                task.empty_sleeps = 0;
            }

            if matches!(&activity, Activity::Call(call) if call.is_command()) {
                self.has_acted |= take(&mut task.has_read);
            } else if matches!(activity, Activity::Call(_) | Activity::Read(_)) {
                task.has_read = true;
            }
        }

        let begun = self.stamp();
        if let Some(task) = begun.task {
            self.tasks[task.0].active_at = begun.at;
        }
        let act = Act { activity, begun, steps: Vec::new(), ended: None, is_idle: false };
        self.acts.insert(begun.order, act);
        begun.order
    }

    pub(super) fn progress(&mut self, number: u64, progress: Progress) {
        if matches!(progress, Progress::Resumed) {
            return self.resume_attempt(number);
        }
        if matches!(progress, Progress::Attempt(..)) {
            self.next_work();
        }
        let stamp = self.stamp();
        let Some(act) = self.acts.get_mut(&number) else { return };
        if matches!(progress, Progress::Ended) {
            act.count(&self.tasks[act.task().0], Some(stamp), &mut self.ledger);
        }

        match (progress, &act.activity) {
            (Progress::Ended, Activity::Sleep(_)) => _ = self.acts.remove(&number),
            (Progress::Ended, _) if !self.is_recorded => _ = self.acts.remove(&number),
            (Progress::Ended, _) => act.ended = Some(stamp),
            (Progress::Pending, _) => {
                let task = stamp.task.expect("only tasks are observed");
                self.tasks[task.0].awaited_streams.push(number);
            }
            (Progress::Idle, _) => act.is_idle = true,
            (Progress::Lost, _) if act.is_lost() => {}
            (_, Activity::Stream(_)) if !self.is_recorded => {}
            (progress, _) => act.steps.push((stamp, progress)),
        }
    }

    pub(super) fn stamp(&mut self) -> Stamp {
        self.now.at = Duration::from_micros(self.time.load(Ordering::Relaxed) / 1_000);
        self.now.order += 1;
        self.now.work = self.now.task.map_or(0, |task| self.tasks[task.0].work);
        self.now
    }

    pub(super) fn task_of(&self, act: &Act) -> &Task {
        &self.tasks[act.task().0]
    }
}

impl Task {
    pub(super) fn owners(&self) -> &'static str {
        if matches!(self.actor.lane, Place::GatewayClient(_)) { "clients" } else { "servers" }
    }
}

impl Act {
    pub(super) fn task(&self) -> TaskId {
        self.begun.task.expect("only tasks are observed")
    }

    fn count(&self, task: &Task, ended: Option<Stamp>, ledger: &mut Ledger) {
        if task.name == FINAL_CHECK {
            return;
        }
        ledger.add(&Entry {
            activity: &self.activity,
            last: self.steps.last().map(|(_, progress)| progress),
            task: &task.name,
            owners: task.owners(),
            begun: self.begun.at.as_micros() as u64,
            ended: ended.map(|stamp| stamp.at.as_micros() as u64),
            is_dropped: ended.is_some() && task.killed.is_none() && !self.is_idle,
        });
    }

    /// Returns the request by which a guard has got its lock.
    pub(super) fn lock_request(&self) -> Option<Index> {
        let (_, Progress::Locked(request)) = self.steps.first()? else { return None };
        Some(*request)
    }

    /// Returns the job that a worker has begun.
    pub(super) fn job(&self) -> Option<JobId> {
        let (_, Progress::Attempt(job, _)) = self.steps.first()? else { return None };
        Some(*job)
    }

    pub(super) fn is_lost(&self) -> bool {
        matches!(self.steps.last(), Some((_, Progress::Lost)))
    }
}
