//! Observes a task while it is polled.

use std::cell::{RefCell, RefMut};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use hamok::internal::describe::{LocalRead, ReadObserver};
use hamok_app::internal::observation::{Activity, Observer, Progress, set_observer};
use tracing_core::{Dispatch, Event, Level, dispatcher};

use super::logs;
use super::trail::{MOST_EVENTS, Mention, Read, TaskId, Trail};

/// Writes the [`Trail`] of one run.
pub(crate) struct Capture {
    trail: Rc<RefCell<Trail>>,
    logs: Dispatch,
}

/// The poll that runs on this thread.
struct Current {
    trail: Rc<RefCell<Trail>>,
    /// Those of the current local read.
    views: Vec<View>,
}

struct View {
    collection: String,
    /// The keys and prefixes that were read.
    accessed: Vec<Vec<u8>>,
}

thread_local! {
    static CURRENT: RefCell<Option<Current>> = const { RefCell::new(None) };
}

static OBSERVER: Observer = Observer { begin, progress, reads: ReadObserver { open, access } };

impl Capture {
    pub(crate) fn new(time: Arc<AtomicU64>, is_recorded: bool) -> Self {
        let trail = Rc::new(RefCell::new(Trail { is_recorded, time, ..Trail::default() }));
        // The fields of a log line may have effects, so a run that is not recorded must format them, too.
        Self { trail, logs: logs::subscriber(log) }
    }

    pub(crate) fn trail(&self) -> RefMut<'_, Trail> {
        self.trail.borrow_mut()
    }

    /// Attributes what happens in `poll` to a task. `poll` must catch the panics of the task.
    pub(crate) fn observe<T>(&self, task: TaskId, poll: impl FnOnce() -> T) -> T {
        let mut trail = self.trail();
        trail.now.task = Some(task);
        trail.last_polled = Some(task);
        trail.tasks[task.0].awaited_streams.clear();
        drop(trail);

        CURRENT.set(Some(Current { trail: Rc::clone(&self.trail), views: Vec::new() }));
        logs::set_task(&self.logs, task.0);
        set_observer(Some(&OBSERVER));
        let result = dispatcher::with_default(&self.logs, poll);
        set_observer(None);
        CURRENT.set(None);

        self.trail().now.task = None;
        result
    }
}

fn with_current<T: Default>(act: impl FnOnce(&mut Trail, &mut Vec<View>) -> T) -> T {
    CURRENT.with_borrow_mut(|current| match current {
        Some(Current { trail, views }) => act(&mut trail.borrow_mut(), views),
        None => T::default(),
    })
}

fn begin(activity: Activity) -> u64 {
    with_current(|trail, _| trail.begin(activity))
}

fn progress(number: u64, progress: Progress) {
    with_current(|trail, views| {
        let Some(Activity::Read(node)) = trail.acts.get(&number).map(|act| &act.activity) else {
            return trail.progress(number, progress);
        };

        // The trail must not keep the view, or the node would have to copy its data.
        let node = node.clone();
        trail.acts.remove(&number);
        for View { collection, mut accessed } in views.drain(..) {
            if accessed.is_empty() {
                accessed.push(Vec::new());
            }
            accessed.dedup();
            for prefix in accessed {
                let seen = LocalRead::of(&node, &collection, &prefix);
                let stamp = trail.stamp();
                trail.reads.push(Read { stamp, applied: node.status().applied, seen });
            }
        }
    });
}

fn open(collection: &str) -> usize {
    with_current(|trail, views| {
        let number = views.len();
        if trail.is_recorded && trail.reads.len() + number < MOST_EVENTS {
            views.push(View { collection: collection.to_owned(), accessed: Vec::new() });
        }
        number
    })
}

fn access(view: usize, prefix: &[u8]) {
    with_current(|_, views| {
        if let Some(view) = views.get_mut(view) {
            view.accessed.push(prefix.to_owned());
        }
    });
}

/// Adds a line to the story of the task that runs, if there is one.
pub(crate) fn note_of_task(text: impl FnOnce() -> String) {
    with_current(|trail, _| {
        if trail.is_recorded {
            trail.note(None, Mention::Note, &text());
        }
    });
}

fn log(event: &Event<'_>, text: &str) {
    // The story has its own lines about attempts at jobs.
    if event.metadata().target() == "hamok_app::workers" {
        return;
    }

    let is_warning = *event.metadata().level() <= Level::WARN;
    let kind = if is_warning { Mention::Warning } else { Mention::Note };
    with_current(|trail, _| trail.note(None, kind, text));
}
