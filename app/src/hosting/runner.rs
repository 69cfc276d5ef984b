//! Runs a node in real time, together with the application layer.

use std::ops::{Deref, DerefMut};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::task::Waker;
use std::time::Duration;
use std::{fmt, mem};

use hamok::clients::Gateway;
use hamok::embedding::{Input, Output, Ticker};
use hamok::operating::Status;
use hamok::views::NodeView;
use hamok::{Failure, Node};

use super::backend::Backend;
use super::frames::{Frames, State};
use super::platform::Platform;
use crate::host::{Host, Settings};
use crate::node::AppNode;
use crate::support::panics::{contain, shield};
use crate::support::tasks::Runtime;
use crate::support::watch::locked;

/// Owns a node and its [`Backend`], and converts time to ticks.
///
/// The program that runs it provides the network and the storage, and repeats these steps:
///
/// 1. Read what has arrived. Then call [`tick`](Runner::tick), and [`push`](Runner::push) the inputs.
/// 2. Call [`step`](Runner::step), and carry out the outputs.
/// 3. Wait for the waker, another input, or the time of the [next step](Runner::next_step).
///
/// A step that is more than half an election timeout late is a [pause](hamok::manual::bare_core#pauses). The
/// node then receives only the ticks that are safe for its group.
pub struct Runner {
    host: Arc<RunnerHost>,
    backend: Backend,
    waker: Waker,
    ticker: Ticker,
    /// When the node has work. `None` once it has stopped.
    due: Option<Duration>,
    inputs: Vec<Input>,
    outputs: Vec<Output>,
}

/// Exclusive access to the node of a [`Runner`]. Reads of the application may wait until it is dropped.
pub struct NodeGuard<'a>(MutexGuard<'a, Replica>);

struct RunnerHost {
    replica: Mutex<Replica>,
    platform: Arc<dyn Platform>,
    /// Only set in a game.
    frames: OnceLock<Frames>,
}

struct Replica {
    node: Node,
    /// The time until which this process can use its locks.
    locks_until: Duration,
    /// What the reads since the last step have seen.
    view: Option<NodeView>,
}

impl Runner {
    /// Returns the runner of a node, and the handle for its application. Calls wake `waker`.
    #[must_use]
    pub fn new(
        node: Node,
        settings: Settings,
        platform: Arc<dyn Platform>,
        waker: Waker,
    ) -> (Self, AppNode) {
        let replica = Mutex::new(Replica { node, locks_until: Duration::ZERO, view: None });
        let host = Arc::new(RunnerHost { replica, platform, frames: OnceLock::new() });
        let ticker = Ticker::new(&settings.config, settings.tick);
        let (backend, node) = Backend::new(host.clone(), settings);
        let (due, inputs, outputs) = (Some(Duration::ZERO), Vec::new(), Vec::new());
        (Self { host, backend, waker: shield(waker), ticker, due, inputs, outputs }, node)
    }

    /// Reads the clock, adds the ticks to the inputs of the next step, and returns the time.
    ///
    /// Call it after the messages were read, and before they are pushed. Otherwise a pause in between
    /// makes them seem older than they are, and locks are not safe.
    pub fn tick(&mut self) -> Duration {
        let now = self.host.platform.now();
        if self.due.is_some() {
            self.ticker.advance(now, || NodeGuard(locked(&self.host.replica)), &mut self.inputs);
        }
        now
    }

    /// Adds an input for the next step. The ids of requests belong to the application layer, except for those of
    /// a [`Gateway`].
    pub fn push(&mut self, input: Input) {
        self.inputs.push(input);
    }

    /// Passes the inputs and the calls of the application to the node. Adds all outputs to `outputs`, except
    /// the replies to those calls. The streams of the application have already received the events.
    ///
    /// Once the node has [stopped](Runner::stop), it only runs the timers of the application.
    pub fn step(&mut self, outputs: &mut Vec<Output>) {
        let requests = self.backend.advance(&self.waker);
        self.inputs.extend(requests.map(|(id, request)| Input::Request(id, request)));
        if self.due.is_none() {
            return self.inputs.clear();
        }

        self.due = Some(self.host.step(&mut self.ticker, &mut self.inputs, &mut self.outputs));
        for output in self.outputs.drain(..) {
            match output {
                Output::Reply(reply) if !Gateway::owns(reply.id()) => {
                    self.backend.on_reply(reply.id(), Some(reply))
                }
                Output::Event(ref event) => {
                    self.backend.on_event(event);
                    outputs.push(output);
                }
                Output::Reply(_) | Output::Persist(_) | Output::Send(_) | Output::Remote(_) => {
                    outputs.push(output)
                }
            }
        }
    }

    /// Steps only the node, for `hamok-server`. Its machine has the ticker and the inputs, and its layer above
    /// passes the outputs to the [backend](Runner::backend_mut).
    #[doc(hidden)]
    pub fn step_node(
        &mut self,
        ticker: &mut Ticker,
        inputs: &mut Vec<Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration {
        let due = self.host.step(ticker, inputs, outputs);
        self.due = Some(due);
        due
    }

    /// Lets frequent reads continue during steps, which then copy what they change. Only for `hamok-server`.
    #[doc(hidden)]
    pub fn serve_frames(&self) {
        self.host.frames.get_or_init(Frames::default);
    }

    /// Lets [`AppNode::settled_view`] return the present state, unless a task of the backend still has work. Call it once
    /// the backend has got all outputs. Only for `hamok-server`.
    #[doc(hidden)]
    pub fn settle(&self) {
        if let Some(frames) = self.host.frames.get()
            && !self.backend.has_due_tasks()
        {
            frames.settle();
        }
    }

    /// Returns the backend, for the caller of [`step_node`](Runner::step_node).
    #[doc(hidden)]
    pub fn backend_mut(&mut self) -> &mut Backend {
        &mut self.backend
    }

    /// Returns whether inputs wait for the next step.
    #[must_use]
    pub fn has_inputs(&self) -> bool {
        !self.inputs.is_empty()
    }

    /// Returns the [time](Platform::now) of the next step, at the latest.
    #[must_use]
    pub fn next_step(&self) -> Duration {
        let due = if self.has_inputs() { Some(Duration::ZERO) } else { self.due };
        due.into_iter().chain(self.backend.next_timer()).min().unwrap_or(Duration::MAX)
    }

    /// Returns the node, for its methods other than [`step`](Node::step). Its status lacks what
    /// [`Platform::complete_status`] adds.
    #[must_use]
    pub fn node(&self) -> NodeGuard<'_> {
        NodeGuard(locked(&self.host.replica))
    }

    /// Returns the settings with which it was created.
    #[must_use]
    pub fn settings(&self) -> &Settings {
        &self.backend.shared.settings
    }

    /// Returns the backend of the application layer.
    #[must_use]
    pub fn backend(&self) -> &Backend {
        &self.backend
    }

    /// Ends all calls, guards, workers and streams. The node makes no further step, but can still be read.
    pub fn stop(&mut self) {
        drop(mem::take(&mut self.inputs));
        self.due = None;
        self.backend.stop();
    }
}

impl RunnerHost {
    /// Passes the inputs to the node, and returns when it has work again.
    ///
    /// The view and the time for locks change under the same lock as the node. Otherwise a guard on another
    /// thread would stay valid after [`Input::Resumed`].
    fn step(
        &self,
        ticker: &mut Ticker,
        inputs: &mut Vec<Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration {
        let mut replica = locked(&self.replica);
        if !inputs.is_empty() {
            if let Some(view) = replica.view.take() {
                contain(|| self.platform.await_readers(&view));
            }
            replica.node.step_all(inputs.drain(..), outputs);
            replica.locks_until = ticker.locks_until(&replica.node);

            if let Some(frames) = self.frames.get() {
                let locks_until = replica.locks_until;
                frames.on_step(|| State {
                    view: replica.node.view(),
                    locks_until,
                    step: frames.steps(),
                });
            }
        }
        ticker.plan(replica.node.idle_ticks())
    }

    /// Returns the state after the last step.
    fn state(&self) -> State {
        if let Some(state) = self.published() {
            return state;
        }

        let mut replica = locked(&self.replica);
        let Replica { node, view, locks_until } = &mut *replica;
        let view = view.get_or_insert_with(|| node.view()).clone();
        let step = self.frames.get().map_or(0, Frames::steps);
        let state = State { view, locks_until: *locks_until, step };
        if let Some(frames) = self.frames.get() {
            frames.begin(state.clone());
        }
        state
    }

    fn view_of(&self, State { view, locks_until, .. }: State) -> NodeView {
        let is_outdated = view.locks_confirmed_for().get() > 0 && locks_until <= self.now();
        if is_outdated { view.without_locks() } else { view }
    }

    fn published(&self) -> Option<State> {
        self.frames.get()?.read()
    }
}

impl Host for RunnerHost {
    fn now(&self) -> Duration {
        self.platform.now()
    }

    fn inspect(&self, read: &mut dyn FnMut(&Node)) {
        read(&locked(&self.replica).node);
    }

    fn inspect_state(&self, read: &mut dyn FnMut(&Node)) {
        if self.frames.get().is_some() { read(&self.state().view) } else { self.inspect(read) }
    }

    fn view(&self) -> NodeView {
        self.view_of(self.state())
    }

    fn settled_view(&self) -> Option<NodeView> {
        let state = self.state();
        self.frames.get()?.is_settled(&state).then(|| self.view_of(state))
    }

    fn status(&self) -> Status {
        let mut status = match self.frames.get() {
            Some(_) => self.state().view.status(),
            None => locked(&self.replica).node.status(),
        };
        contain(|| self.platform.complete_status(&mut status));
        status
    }

    fn confirmed_for(&self) -> Duration {
        let until = match self.published() {
            Some(state) => state.locks_until,
            None => locked(&self.replica).locks_until,
        };
        until.saturating_sub(self.now())
    }

    fn task(&self) -> Option<u64> {
        self.platform.task()
    }

    fn runtime(&self) -> Option<&dyn Runtime> {
        self.platform.runtime()
    }

    fn gets_no_vote(&self) -> bool {
        self.platform.gets_no_vote()
    }

    fn on_call(&self, failure: Option<&Failure>, duration: Duration) {
        contain(|| self.platform.on_call(failure, duration));
    }

    fn on_unused(&self) {
        contain(|| self.platform.on_unused());
    }
}

impl Deref for NodeGuard<'_> {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.0.node
    }
}

impl DerefMut for NodeGuard<'_> {
    fn deref_mut(&mut self) -> &mut Node {
        &mut self.0.node
    }
}

/// Shows neither the seed of the hash nor the data, which may contain passwords and tokens.
impl fmt::Debug for Runner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Runner").field("due", &self.due).finish_non_exhaustive()
    }
}

impl fmt::Debug for NodeGuard<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeGuard").finish_non_exhaustive()
    }
}
