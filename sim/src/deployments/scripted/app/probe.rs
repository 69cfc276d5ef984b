//! The platform of a bench. A test sets what it returns, and reads what its hooks have received.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hamok::Failure;
use hamok::operating::{Configuration, Problem, Status};
use hamok::views::NodeView;
use hamok_app::Platform;

#[derive(Default)]
pub(super) struct Probe(Mutex<Readings>);

#[derive(Default)]
pub(super) struct Readings {
    pub(super) now: Duration,
    /// The task that runs. A spawned future belongs to the task that has spawned it.
    pub(super) task: Option<u64>,
    /// Replaces that of the status.
    pub(super) problem: Option<Problem>,
    /// Replaces that of the status.
    pub(super) configuration: Option<Arc<Configuration>>,
    pub(super) calls: Vec<Measured>,
    pub(super) waits_for_readers: u64,
    pub(super) is_unused: bool,
}

#[derive(Debug, PartialEq)]
pub(super) struct Measured {
    pub(super) failure: Option<Failure>,
    pub(super) duration: Duration,
}

impl Probe {
    pub(super) fn get(&self) -> MutexGuard<'_, Readings> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Platform for Probe {
    fn now(&self) -> Duration {
        self.get().now
    }

    fn task(&self) -> Option<u64> {
        self.get().task
    }

    fn complete_status(&self, status: &mut Status) {
        let readings = self.get();
        if let Some(problem) = &readings.problem {
            status.problem = Some(problem.clone());
        }
        if let Some(configuration) = &readings.configuration {
            status.configuration = Arc::clone(configuration);
        }
    }

    fn await_readers(&self, _: &NodeView) {
        self.get().waits_for_readers += 1;
    }

    fn on_call(&self, failure: Option<&Failure>, duration: Duration) {
        self.get().calls.push(Measured { failure: failure.cloned(), duration });
    }

    fn on_unused(&self) {
        self.get().is_unused = true;
    }
}
