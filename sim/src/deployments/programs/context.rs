//! What the application's code shares with the simulator.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;

use super::journal::{Journal, Kind};
use super::machine::Machine;
use super::rounds::Loops;
use crate::deployments::process::Clock;
use crate::setup::Rng;

/// The part that all processes of a run share.
pub(super) struct RunContext {
    pub(super) journal: Journal,
    /// Whether each [stated](super::Application::sometimes) situation was reached.
    pub(super) situations: RefCell<BTreeMap<String, bool>>,
    pub(super) faults_have_ended: Cell<bool>,
}

/// The part of one process.
pub(super) struct Context {
    pub(super) run: Rc<RunContext>,
    pub(super) machine: Machine,
    pub(super) clock: Arc<Clock>,
    /// While a task runs, this is its own generator.
    pub(super) rng: RefCell<Rng>,
    /// The tasks that the executor has not taken yet.
    pub(super) spawned: RefCell<Vec<NewTask>>,
    pub(super) loops: Loops,
    /// No task runs before this time of the world.
    pub(super) blocked_until: Cell<Duration>,
    /// Whether the node was ready, so that the application's function was called.
    pub(super) has_begun: Cell<bool>,
    /// Whether a client has completed its shutdown.
    pub(super) has_exited: Cell<bool>,
}

pub(super) struct NewTask {
    pub(super) name: String,
    pub(super) future: LocalBoxFuture<'static, ()>,
    pub(super) rng: Rng,
}

impl RunContext {
    pub(super) fn new(journal: Journal) -> Self {
        Self { journal, situations: RefCell::default(), faults_have_ended: Cell::new(false) }
    }
}

impl Context {
    pub(super) fn new(run: Rc<RunContext>, machine: Machine, clock: Arc<Clock>, rng: Rng) -> Self {
        Self {
            run,
            machine,
            clock,
            rng: RefCell::new(rng),
            spawned: RefCell::default(),
            loops: Loops::default(),
            blocked_until: Cell::default(),
            has_begun: Cell::new(false),
            has_exited: Cell::new(false),
        }
    }

    pub(super) fn spawn(&self, name: &str, future: impl Future<Output = ()> + 'static) {
        let rng = self.rng.borrow_mut().fork();
        let task = NewTask { name: name.to_owned(), future: Box::pin(future), rng };
        self.spawned.borrow_mut().push(task);
    }

    pub(super) fn log(&self, kind: Kind, text: impl Into<String>) {
        self.run.journal.add(Some(self.machine), kind, text);
    }
}
