//! What a task waits for. The text is the same whether the run is recorded or not.

use std::time::Duration;

use hamok::internal::SortedSet;
use hamok::internal::describe::Catalog;
use hamok_app::internal::observation::Activity;

use super::line::{CALL_WIDTH, clipped};
use super::trail::{Act, Task, TaskId, Trail};

impl Trail {
    /// Returns what a task holds and awaits, such as "holds the lock a, and waits for a job of mails".
    pub(crate) fn state_of(&self, task: TaskId) -> String {
        let mut held = Vec::new();
        let mut awaited = Vec::new();
        for (number, act) in self.acts.iter().filter(|(_, act)| act.ended.is_none()) {
            let is_own = if let Activity::Stream(_) = act.activity {
                self.tasks[task.0].awaited_streams.contains(number)
            } else {
                act.begun.task == Some(task)
            };
            if is_own {
                match holding(act) {
                    Some(text) => held.push(text),
                    None => awaited.push(self.awaited(act)),
                }
            }
        }

        awaited.dedup();
        if awaited.len() > MOST_WAITS {
            let further = awaited.split_off(MOST_WAITS).len();
            awaited.push(format!("{further} more"));
        }
        if awaited.is_empty() {
            awaited.push("something outside of hamok, such as a task or a channel".to_owned());
        }
        held.push(format!("waits for {}", awaited.join(", and for ")));
        held.join(", and ")
    }

    /// Describes each wait that has lasted for long when the run ends, unless a correct program may wait like that.
    pub(super) fn endless_waits(&self, end: Duration) -> Vec<String> {
        let is_long = |since: Duration| since + LONG_WAIT <= end;
        let open = Vec::from_iter(self.acts.values().filter(|act| {
            act.ended.is_none() && self.task_of(act).killed.is_none() && is_long(act.begun.at)
        }));
        let deadlocked = self.deadlocked(&open, end);

        let mut waits = Vec::new();
        for act in open {
            let awaited = match &act.activity {
                Activity::Call(call) if !act.is_idle => match call.collection() {
                    Some(name) => format!("a call on {name}"),
                    None => "a call".to_owned(),
                },
                Activity::Outcome(name, _) if !self.is_being_executed(name) => {
                    format!("the outcome of a job of {name}")
                }
                Activity::Ready => "ready()".to_owned(),
                Activity::Lock(name, _)
                    if act.steps.is_empty() && deadlocked.contains(&act.task()) =>
                {
                    format!("the lock {name}, in a deadlock")
                }
                Activity::Job(name)
                    if matches!(act.steps[..], [(begun, _)] if is_long(begun.at))
                        && self.stands_still(act.task(), end) =>
                {
                    format!("the function of a job of {name}")
                }
                Activity::Call(_)
                | Activity::Lock(..)
                | Activity::Job(_)
                | Activity::Outcome(..)
                | Activity::Read(_)
                | Activity::Stream(_)
                | Activity::Sleep(_)
                | Activity::Return(_) => continue,
            };
            let task = self.task_of(act);
            waits.push(format!("task {:?} of {} waits for {awaited}", task.name, task.owners()));
        }
        waits
    }

    /// Returns the tasks that wait for a lock whose holders all wait like that. A standby waits for a holder that does not.
    fn deadlocked(&self, open: &[&Act], end: Duration) -> SortedSet<TaskId> {
        let mut waits = Vec::new();
        for act in open {
            if let Activity::Lock(name, _) = &act.activity
                && act.steps.is_empty()
                && self.stands_still(act.task(), end)
            {
                waits.push((act.task(), Vec::from_iter(self.guards_of(name).map(Act::task))));
            }
        }

        loop {
            let blocked = SortedSet::from_iter(waits.iter().map(|(task, _)| *task));
            let count = waits.len();
            waits.retain(|(_, holders)| {
                !holders.is_empty() && holders.iter().all(|holder| blocked.contains(holder))
            });
            if waits.len() == count {
                return blocked;
            }
        }
    }

    /// Returns whether a task has begun nothing for long, and has no wait after which it may continue.
    fn stands_still(&self, id: TaskId, end: Duration) -> bool {
        let task = &self.tasks[id.0];
        let is_busy = |task: &Task| task.killed.is_none() && end < task.active_at + LONG_WAIT;
        let may_continue = |act: &Act| {
            let is_idle_worker = matches!(act.activity, Activity::Job(_)) && act.steps.is_empty();
            let waits = act.is_idle || is_idle_worker || matches!(act.activity, Activity::Sleep(_));
            act.task() == id && act.ended.is_none() && waits
        };
        // It may await a task that it has just spawned, or have passed its guard to it.
        let last_moment = task.active_at..task.active_at + Duration::from_millis(1);
        let is_helper =
            |other: &&Task| other.actor == task.actor && last_moment.contains(&other.spawned_at);

        !is_busy(task)
            && task.awaited_streams.is_empty()
            && !self.acts.values().any(may_continue)
            && !self.tasks.iter().filter(is_helper).any(is_busy)
    }

    /// Returns whether a worker runs a function for a job of this queue.
    fn is_being_executed(&self, queue: &str) -> bool {
        self.acts.values().any(|act| {
            let is_open = act.ended.is_none() && self.task_of(act).killed.is_none();
            matches!(&act.activity, Activity::Job(name) if name == queue)
                && is_open
                && act.job().is_some()
        })
    }

    /// Returns the guards of a lock that running tasks have.
    pub(super) fn guards_of(&self, lock: &str) -> impl Iterator<Item = &Act> {
        self.acts.values().filter(move |act| {
            matches!(&act.activity, Activity::Lock(name, _) if name == lock)
                && act.lock_request().is_some()
                && act.ended.is_none()
                && !act.is_lost()
                && self.task_of(act).killed.is_none()
        })
    }

    pub(super) fn awaited(&self, act: &Act) -> String {
        match &act.activity {
            Activity::Call(call) => {
                let mut catalog = Catalog::default();
                catalog.add_call(call);
                clipped(&catalog.call(call, None).text, CALL_WIDTH)
            }
            Activity::Lock(name, _) => {
                let mut text = format!("the lock {name}");
                for guard in self.guards_of(name) {
                    let holder = self.task_of(guard);
                    text += &format!(" (held by {}, task {:?})", holder.actor.name, holder.name);
                }
                text
            }
            Activity::Job(name) => match act.job() {
                Some(job) => format!("the group to end {job} of {name}"),
                None => format!("a job of {name}"),
            },
            Activity::Outcome(name, job) => format!("the outcome of {job} of {name}"),
            Activity::Stream(Some(name)) => format!("the stream of {name}"),
            Activity::Stream(None) => "an event of the group".to_owned(),
            Activity::Ready => "ready()".to_owned(),
            Activity::Sleep(time) => format!("sleep({time:?})"),
            Activity::Read(_) => "a local read".to_owned(),
            Activity::Return(_) => "its end".to_owned(),
        }
    }
}

fn holding(act: &Act) -> Option<String> {
    match (&act.activity, act.steps.len()) {
        (Activity::Lock(name, _), 1) => Some(format!("holds the lock {name}")),
        (Activity::Lock(name, _), 2..) => Some(format!("has lost the lock {name}")),
        (Activity::Job(name), 1) => Some(format!("executes {} of {name}", act.job()?)),
        _ => None,
    }
}

const MOST_WAITS: usize = 3;
/// A run ends at least this long after its faults.
const LONG_WAIT: Duration = Duration::from_secs(10);
