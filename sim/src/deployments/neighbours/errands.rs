//! Small programs of one user, each in its own group. Each compares its results with a model.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use hamok::clients::Rights;
use hamok_app::AppNode;

use super::group::{Group, Process, Tuning};
use super::scene::{Plan, User};
use crate::deployments::expectation::Checked;
use crate::setup::Rng;

/// What an errand gets.
pub(super) struct Errand {
    pub(super) user: User,
    pub(super) rng: Rng,
}

/// The result of a task that runs in a group.
pub(super) struct Running<T>(Rc<RefCell<Option<T>>>);

/// The time in which a task must end.
const BOUND: Duration = Duration::from_secs(20);

impl Errand {
    /// Returns a group with ordinary limits.
    pub(super) fn group(&mut self, tuning: Tuning) -> Group {
        let plan = Plan {
            max_pending_requests: 1_024,
            state_limit: 16 << 20,
            has_small_buffers: false,
            round: Duration::from_millis(25),
            ..Plan::draw(&mut self.rng, &[self.user])
        };
        Group::tuned(plan, tuning)
    }

    /// Returns the process of the user. Only a limited one needs these rights.
    pub(super) fn process(&self, group: &mut Group, rights: Rights) -> Process {
        match self.user {
            User::Member => Process::Member(2),
            User::Trusted => group.connect(Rights::trusted("eve")),
            User::Limited => group.connect(rights),
        }
    }

    /// Returns a time between these numbers of milliseconds.
    pub(super) fn time(&mut self, least: u64, most: u64) -> Duration {
        Duration::from_millis(self.rng.between(least, most))
    }
}

impl Group {
    pub(super) fn begin<T: 'static>(
        &mut self,
        process: Process,
        task: impl AsyncFnOnce(AppNode) -> T + 'static,
    ) -> Running<T> {
        let result = Rc::new(RefCell::new(None));
        let slot = Rc::clone(&result);
        self.spawn(process, async move |node| {
            let value = task(node).await;
            slot.replace(Some(value));
        });
        Running(result)
    }

    /// Runs until the task has ended. `what` names it if it does not end.
    pub(super) fn finish<T>(&mut self, what: &str, running: Running<T>) -> Checked<T> {
        self.run_until(BOUND, || running.0.borrow().is_some());
        Ok(running.0.take().ok_or_else(|| format!("{what} has not ended within {BOUND:?}"))?)
    }

    pub(super) fn perform<T: 'static>(
        &mut self,
        process: Process,
        task: impl AsyncFnOnce(AppNode) -> Checked<T> + 'static,
    ) -> Checked<T> {
        let running = self.begin(process, task);
        self.finish("a task", running)?
    }

    pub(super) fn retry<R: 'static>(
        &mut self,
        process: Process,
        call: hamok::Call<R>,
    ) -> Checked<R> {
        self.perform(process, async move |node| Ok(node.retry(call).await?))
    }
}
