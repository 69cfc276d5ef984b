//! A client, its clock, and the tasks of its application.

use std::sync::Arc;
use std::time::Duration;

use hamok::Index;
use hamok::clients::ClientInput;
use hamok_app::{AppNode, ClientRunner};

use super::permits::POLITE;
use crate::deployments::process::{Clock, Tasks, Wakeup};

pub(super) struct ClientProcess {
    /// `None` once the process has ended.
    pub(super) runner: Option<ClientRunner>,
    pub(super) node: Option<AppNode>,
    /// `None` if it is trusted.
    pub(super) user: Option<usize>,
    pub(super) link: Option<usize>,
    pub(super) cut_until: Duration,
    pub(super) paused_until: Duration,
    /// The time that its clock misses while it sleeps.
    pub(super) sleep: Option<Duration>,
    /// That of its last checked view.
    pub(super) index: Index,
    pub(super) tasks: Tasks,
    pub(super) inputs: Vec<ClientInput>,
    pub(super) due: Duration,
    pub(super) clock: Arc<Clock>,
    pub(super) wakeup: Arc<Wakeup>,
    /// The steps in the current second.
    pub(super) steps: (u64, usize),
}

pub(super) const STEP: Duration = Duration::from_micros(100);

impl ClientProcess {
    pub(super) fn next_step(&self) -> Option<Duration> {
        self.runner.as_ref().map(|_| self.due.max(self.paused_until))
    }

    pub(super) fn pass(&mut self, now: Duration, input: ClientInput) {
        self.inputs.push(input);
        self.wake(now);
    }

    pub(super) fn wake(&mut self, now: Duration) {
        self.due = self.due.min(now + STEP);
    }

    /// Returns whether it makes forbidden calls, so that it cannot expect any service.
    pub(super) fn is_unruly(&self) -> bool {
        self.user.is_some_and(|it| it != POLITE)
    }

    pub(super) fn is_running(&self) -> bool {
        self.runner.is_some()
    }
}
