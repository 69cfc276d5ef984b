//! The updates that wait for each key.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

use event_listener::Event;
use futures_channel::oneshot;
use hamok::codecs::Bytes;
use hamok::embedding::Outcome;
use hamok::internal::update_parts::{Batch, LineId, Queue as Turns, Subject};
use hamok::internal::{SentResult, SortedMap, SortedSet};
use hamok::{Failure, NotExecuted, Unknown};

use super::warnings::{Key, Warnings};
use crate::support::panics::{Sender, contained};
use crate::support::tasks::Runtime;
use crate::support::watch::{Watch, locked};

/// The lines of a process. A line is listed for as long as its committer runs.
#[derive(Default)]
pub(crate) struct Updates {
    pub(super) listed: Mutex<Listed>,
    pub(crate) warnings: Mutex<Warnings>,
    pub(super) order: Order,
}

/// What the lines share with the [scheduler](crate::calls).
pub(super) struct Order {
    /// That of the last update in any line.
    pub(super) last_number: AtomicU64,
    /// The updates after this number wait for an earlier command. It never falls below a number that it has admitted.
    pub(super) barrier: AtomicU64,
    /// Counts the commands of the application that are on their way to the node.
    pub(super) commands: AtomicU64,
    /// Whether an update has ended for which a call waits.
    pub(super) has_progress: AtomicBool,
}

#[derive(Default)]
pub(super) struct Listed {
    pub(super) lines: SortedMap<Key, Arc<Line>>,
    /// The lines whose first update waits for the barrier, by its number.
    pub(super) behind_barrier: SortedMap<u64, Arc<Line>>,
    /// The lines that have asked for a turn, by the name of their queue.
    watching: SortedMap<String, SortedMap<Key, Arc<Line>>>,
    last_id: Option<LineId>,
    /// The updates whose callers wait, in all lines.
    waiting: usize,
    is_closed: bool,
}

pub(super) struct Line {
    pub(super) key: Key,
    /// It reports a change when its callers have [deserted](Queue::is_deserted) it, or when the turns have changed.
    pub(super) queue: Watch<Queue>,
    /// Asks callers to take the [run](Queue::run).
    pub(super) is_due: Event,
}

#[derive(Default)]
pub(super) struct Queue {
    /// The updates without an ending, by their numbers.
    pub(super) updates: SortedMap<u64, Waiting>,
    /// The fields that its updates have used, if it is the line of a record.
    pub(super) fields: SortedSet<Bytes>,
    /// How many calls wait for the updates up to each of these numbers.
    pub(super) awaited: SortedMap<u64, usize>,
    /// The updates up to this number may have an effect.
    pub(super) sent_through: u64,
    pub(super) run: Option<Run>,
}

pub(super) struct Waiting {
    pub(super) subject: Arc<Subject>,
    /// Its caller owns it, so the backend never drops a value of the application.
    pub(super) function: Weak<dyn Function>,
    ending: Sender<Ending>,
}

/// The function of an update, and its latest result.
pub(super) trait Function: Send + Sync {
    /// Returns false if it belongs to a later batch.
    fn apply(&self, batch: &mut Batch) -> bool;
}

/// A request of the committer to run the first functions of the line.
pub(super) struct Run {
    pub(super) batch: Batch,
    pub(super) most_updates: usize,
    pub(super) done: oneshot::Sender<Proposal>,
}

/// A batch, with the numbers of its updates.
pub(super) struct Proposal {
    pub(super) batch: Batch,
    pub(super) numbers: Vec<u64>,
}

#[derive(Clone)]
pub(super) enum Ending {
    /// The latest result of the function holds, as of this commit or read.
    Confirmed(Outcome),
    Failed(Failure),
    /// The result of a job within the update has no room.
    NoRoom(Failure, SentResult),
}

/// The place of an update in its line. The update is withdrawn when this is dropped.
pub(super) struct Place<'a> {
    updates: &'a Updates,
    pub(super) line: Arc<Line>,
    number: u64,
    pub(super) ending: oneshot::Receiver<Ending>,
    /// Whether the line is new, so that it needs a committer.
    pub(super) is_first: bool,
}

impl Default for Order {
    fn default() -> Self {
        Self {
            last_number: AtomicU64::new(0),
            barrier: AtomicU64::new(u64::MAX),
            commands: AtomicU64::new(0),
            has_progress: AtomicBool::new(false),
        }
    }
}

impl Order {
    pub(super) fn barrier(&self) -> u64 {
        self.barrier.load(Ordering::SeqCst)
    }
}

impl Updates {
    pub(super) fn join(
        &self,
        subject: &Arc<Subject>,
        function: Weak<dyn Function>,
    ) -> Result<Place<'_>, NotExecuted> {
        let mut listed = locked(&self.listed);
        if listed.is_closed {
            return Err(NotExecuted::Stopped);
        }
        if listed.waiting >= MAX_WAITING {
            return Err(NotExecuted::Busy);
        }

        let key = (subject.name().to_owned(), subject.key().to_vec());
        let is_first = !listed.lines.contains_key(&key);
        let new_line = || Line { key: key.clone(), queue: Watch::default(), is_due: Event::new() };
        let line = listed.lines.entry(key.clone()).or_insert_with(|| Arc::new(new_line())).clone();

        let mut queue = line.queue.get();
        if queue.updates.len() >= MAX_WAITING_FOR_KEY {
            return Err(NotExecuted::Busy);
        }
        let previous = queue.updates.values().next_back();
        if key.1.is_empty() && previous.is_none_or(|it| !it.subject.has_equal_handle(subject)) {
            queue.fields.extend(subject.keys().cloned());
        }

        let number = self.order.last_number.fetch_add(1, Ordering::SeqCst) + 1;
        let (sender, ending) = oneshot::channel();
        let waiting = Waiting { subject: Arc::clone(subject), function, ending: contained(sender) };
        queue.updates.insert(number, waiting);
        drop(queue);

        listed.waiting += 1;
        Ok(Place { updates: self, line, number, ending, is_first })
    }

    pub(super) fn next_id(&self, runtime: &dyn Runtime) -> LineId {
        let last = locked(&self.listed).last_id;
        let id = match last {
            Some(last) => LineId { line: last.line.wrapping_add(1), ..last },
            None => LineId { process: runtime.random(u64::MAX), line: 0 },
        };
        locked(&self.listed).last_id = Some(id);
        id
    }

    /// Returns whether it has removed the line. `turns` is the name of its queue.
    pub(super) fn remove_if_empty(&self, line: &Line, turns: &str) -> bool {
        let mut listed = locked(&self.listed);
        if !line.queue.get().updates.is_empty() {
            return false;
        }

        listed.lines.remove(&line.key);
        if let Some(watching) = listed.watching.get_mut(turns) {
            watching.remove(&line.key);
            if watching.is_empty() {
                listed.watching.remove(turns);
            }
        }
        true
    }

    /// Wakes a line after each change of its queue, until the line is removed.
    pub(super) fn watch(&self, turns: &str, line: &Arc<Line>) {
        let mut listed = locked(&self.listed);
        listed
            .watching
            .entry(turns.to_owned())
            .or_default()
            .insert(line.key.clone(), Arc::clone(line));
    }

    /// Handles a change of a collection. After a snapshot, the next renewal of each place lets its line look again.
    pub(crate) fn on_change(&self, collection: &str) {
        if collection.starts_with(Turns::PREFIX) {
            let listed = locked(&self.listed);
            let lines = listed.watching.get(collection).into_iter().flat_map(SortedMap::values);
            lines.for_each(|line| line.queue.wake());
        }
    }

    /// Fails all updates. Those that have been sent get `unknown`.
    pub(crate) fn end_all(&self, not_executed: &Failure, unknown: &Failure) {
        let lines: Vec<Arc<Line>> = locked(&self.listed).lines.values().cloned().collect();
        let mut ended = Vec::new();
        for line in &lines {
            let mut queue = line.queue.get();
            for (number, update) in std::mem::take(&mut queue.updates) {
                let failure = if number <= queue.sent_through { unknown } else { not_executed };
                ended.push((update, failure));
            }
        }

        for (update, failure) in ended {
            drop(update.ending.send(Ending::Failed(failure.clone())));
        }
        for line in lines {
            line.queue.wake();
        }
    }

    /// Fails all updates, and all later ones.
    pub(crate) fn close(&self) {
        locked(&self.listed).is_closed = true;
        let not_executed = Failure::NotExecuted(NotExecuted::Stopped);
        self.end_all(&not_executed, &Failure::Unknown(Unknown::Stopped));
        locked(&self.listed).lines.clear();
        locked(&self.listed).watching.clear();
        locked(&self.listed).behind_barrier.clear();
    }
}

impl Line {
    /// Ends the updates up to this number. A waker may drop its task, so nothing is locked meanwhile.
    pub(super) fn end(&self, through: u64, ending: &Ending) {
        let mut queue = self.queue.get();
        let later = queue.updates.split_off(&(through + 1));
        let ended = std::mem::replace(&mut queue.updates, later).into_values();
        queue.sent_through = 0;
        drop(queue);

        for update in ended {
            drop(update.ending.send(ending.clone()));
        }
    }
}

impl Queue {
    /// Returns whether no caller waits for the current round any longer.
    fn is_deserted(&self) -> bool {
        let first = self.updates.keys().next();
        first.is_none_or(|first| (1..*first).contains(&self.sent_through))
    }

    /// Returns the last update up to a number that shares the timeout of the first one, as do all between them.
    pub(super) fn last_with_first_timeout(&self, through: u64) -> u64 {
        let timeout = self.updates.values().next().map(|first| first.subject.timeout());
        let updates = self.updates.range(..=through);
        let same = updates.take_while(|(_, update)| Some(update.subject.timeout()) == timeout);
        same.last().map_or(0, |(number, _)| *number)
    }

    /// Returns the updates that no held command precedes.
    pub(super) fn begun(
        &self,
        order: &Order,
    ) -> impl DoubleEndedIterator<Item = (&u64, &Waiting)> + use<'_> {
        self.updates.range(..=order.barrier())
    }

    /// Returns the first of those, for as long as they have this handle.
    pub(super) fn first_with<'a>(
        &'a self,
        subject: &'a Subject,
        order: &Order,
    ) -> impl Iterator<Item = (&'a u64, &'a Waiting)> + use<'a> {
        self.begun(order).take_while(|(_, update)| update.subject.has_equal_handle(subject))
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        locked(&self.updates.listed).waiting -= 1;

        let mut queue = self.line.queue.get();
        let withdrawn = queue.updates.remove(&self.number);
        // The remaining ones may all be behind the barrier.
        let has_begun = queue.begun(&self.updates.order).next().is_some();
        let is_deserted = withdrawn.is_some() && (queue.is_deserted() || !has_begun);
        drop(queue);

        if is_deserted {
            self.line.queue.wake();
        }
    }
}

const MAX_WAITING: usize = 65_536;
/// It leaves room for the updates of other keys.
const MAX_WAITING_FOR_KEY: usize = 16_384;
