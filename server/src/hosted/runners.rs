//! The slot of a server whose node other threads read.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::time::Duration;

use hamok::embedding::Ticker;
use hamok::{Config, Node};
use hamok_app::{AppNode, Backend, Runner};

use super::overview::Overview;
use crate::machine::context::SLICE;
use crate::machine::io::Input;
use crate::machine::slot::Slot;
use crate::settings::Settings;

/// Keeps each node in a [`Runner`], with its application layer.
pub(super) struct Runners {
    /// That of the node that runs, or of the next one.
    pub(super) overview: Arc<Overview>,
    /// It remains after its node has ended, for the timers of the application.
    pub(super) current: Option<Runner>,
    /// The nodes that a recovery has replaced, until the application has dropped their handles.
    replaced: Vec<Runner>,
    /// The handle of a node that has started, until the server emits it.
    pub(super) started: Option<AppNode>,
}

impl Runners {
    pub(super) fn new(overview: Overview) -> Self {
        Self { overview: Arc::new(overview), current: None, replaced: Vec::new(), started: None }
    }

    /// Runs the timers and the tasks of the application layer, and adds its calls to `inputs`.
    pub(super) fn take_requests(&mut self, inputs: &mut Vec<Input>) {
        // A backend that has stopped makes no requests.
        for runner in self.replaced.iter_mut().chain(&mut self.current) {
            let requests = runner.backend_mut().advance(&self.overview.waker);
            inputs.extend(requests.map(|(id, request)| Input::Request(id, request)));
        }
        self.replaced.retain(|runner| !runner.backend().is_unused());
        self.settle();
    }

    /// Call it only once the backend has got all outputs of the node.
    pub(super) fn settle(&self) {
        if let Some(runner) = &self.current {
            runner.settle();
        }
    }

    pub(super) fn backend(&mut self) -> &mut Backend {
        self.current.as_mut().expect("the node has started").backend_mut()
    }

    /// Ends the calls, guards, workers and streams of the node.
    pub(super) fn stop(&mut self) {
        if let Some(runner) = &mut self.current {
            runner.stop();
        }
    }

    /// Returns the time at which the application layer needs a step.
    pub(super) fn next_timer(&self, now: Duration) -> Duration {
        let mut next = Duration::MAX;
        for backend in self.backends().filter(|backend| !backend.is_unused()) {
            if let Some(timer) = backend.next_timer() {
                // The timers of the adapter may stand still while the computer sleeps.
                next = next.min(timer).min(now.saturating_add(SLICE));
            }
        }
        next
    }

    /// Returns whether the application has dropped the handles of all nodes.
    pub(super) fn are_unused(&self) -> bool {
        self.backends().all(Backend::is_unused)
    }

    fn backends(&self) -> impl Iterator<Item = &Backend> {
        self.replaced.iter().chain(&self.current).map(Runner::backend)
    }
}

impl Slot for Runners {
    fn start(&mut self, node: Node, config: &Config, settings: &Settings) {
        let mut for_app = hamok_app::Settings::new(config.clone(), settings.tick);
        for_app.stuck_after = settings.stuck_after;
        for_app.waiting_bytes = settings.waiting_bytes;
        for_app.stream_bytes = settings.stream_bytes;

        let waker = self.overview.waker.clone();
        let (runner, app) = Runner::new(node, for_app, self.overview.clone(), waker);
        if settings.lobby.is_some() {
            runner.serve_frames();
        }
        self.replaced.extend(self.current.replace(runner));
        self.started = Some(app);
    }

    fn node(&self) -> impl Deref<Target = Node> {
        self.current.as_ref().expect("the node has started").node()
    }

    fn node_mut(&mut self) -> impl DerefMut<Target = Node> {
        self.current.as_ref().expect("the node has started").node()
    }

    fn step(
        &mut self,
        ticker: &mut Ticker,
        inputs: &mut Vec<hamok::embedding::Input>,
        outputs: &mut Vec<hamok::embedding::Output>,
    ) -> Duration {
        self.current.as_mut().expect("the node has started").step_node(ticker, inputs, outputs)
    }
}
