//! The process beside each node: the backend of the application layer, and a function of the application.
//!
//! `node.rs` is the handle that the function gets.

mod node;

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{self, Wake};
use std::time::Duration;

use hamok::embedding::{Outcome, Reply, Request, RequestId};
use hamok::events::Event;
use hamok::internal::SortedMap;
use hamok::{Config, Node, NodeId, Ticks, Unknown};
use hamok_app::{Backend, Host, Settings};

use self::node::SimulatedHost;
pub(crate) use self::node::SimulatedNode;
use crate::observation::Violation;
use crate::setup::SimTime;
use crate::workload::api::Workload;
use crate::workload::context::Context;
use crate::world::{Code, catch_panic, watched};

/// What runs in each process.
pub(crate) trait Program {
    type Task: Future<Output = ()> + Unpin;
    /// The client number of a process is this plus the id of its node.
    const FIRST_CLIENT: u64 = 0;

    fn start(&self, node: SimulatedNode) -> Self::Task;

    fn configure(&self, _: &mut Settings) {}

    /// Returns whether the next reply is lost, so that the outcome of its request is unknown.
    fn loses_reply(&self) -> bool {
        false
    }
}

pub(crate) struct Processes<P: Program> {
    pub(crate) program: P,
    /// Whether requests are also sent while clients are quiet.
    pub(crate) ignores_quiet: bool,
    running: SortedMap<NodeId, Process<P>>,
}

struct Process<P: Program> {
    /// The number of the process run. It is part of the token of each request.
    start: u64,
    /// `None` once it has returned.
    task: Option<P::Task>,
    task_wakeup: Arc<Wakeup>,
    backend: Backend,
    backend_wakeup: Arc<Wakeup>,
    node: SimulatedNode,
    /// The requests that wait, because clients are quiet.
    held: Vec<(RequestId, Request)>,
    /// The requests without a reply: when they were sent, on the clock of the node, and their own
    /// timeout, or zero.
    pending: SortedMap<RequestId, (u64, Ticks)>,
    /// The time of its earliest timer, on that clock.
    alarm: Option<u64>,
    /// Whether a request has failed, or the process was not confirmed, since this was last read.
    was_disturbed: bool,
    /// The simulated time of the latest poll.
    polled_at: SimTime,
    /// The number of polls at that time.
    polls: u64,
    config: Config,
}

#[derive(Default)]
struct Wakeup(AtomicBool);

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Wakeup {
    fn take(&self) -> bool {
        self.0.swap(false, Ordering::Relaxed)
    }
}

impl<P: Program> Processes<P> {
    pub(crate) fn new(program: P) -> Self {
        Self { program, ignores_quiet: false, running: SortedMap::new() }
    }

    /// Returns whether the node has failed to serve its process promptly since the last call.
    pub(crate) fn was_disturbed(&mut self, context: &Context<'_>, id: NodeId) -> bool {
        let Some(process) = self.running.get_mut(&id) else { return true };
        let is_slow =
            |(sent, _): &(u64, Ticks)| context.local_time(id).saturating_sub(*sent) > PROMPT;
        std::mem::take(&mut process.was_disturbed)
            || !context.is_awake(id)
            || !process.held.is_empty()
            || process.pending.values().any(is_slow)
    }

    /// Starts or ends the process if its node has started or ended, and lets it continue.
    fn update(
        &mut self,
        context: &mut Context<'_>,
        id: NodeId,
        input: impl FnOnce(&mut Process<P>),
    ) {
        let start = context.starts(id);
        if self.running.get(&id).is_some_and(|it| it.start != start || context.node(id).is_none()) {
            let mut process = self.running.remove(&id).expect("it was just found");
            process.node.host.lent().last = context.crashed(id).map(Node::view);
            if let Err(panic) = process.drop_task() {
                context.fail_at(id, panic);
            }
        }
        if context.node(id).is_none() {
            return;
        }
        let process =
            self.running.entry(id).or_insert_with(|| Process::new(context, id, &self.program));
        process.run(context, input);
        if context.is_awake(id) {
            process.set_alarm(context);
            if self.ignores_quiet || !context.is_quiet() {
                process.send(context);
            }
        }
    }
}

impl<P: Program> Process<P> {
    fn new(context: &Context<'_>, id: NodeId, program: &P) -> Self {
        let mut settings =
            Settings::new(context.config(id), Duration::from_micros(context.plan().tick));
        program.configure(&mut settings);
        let host = Arc::<SimulatedHost>::default();
        let (backend, app) = Backend::new(host.clone(), settings);
        let node = SimulatedNode { id, app, host };
        Self {
            start: context.starts(id),
            task: Some(program.start(node.clone())),
            task_wakeup: Arc::new(Wakeup(true.into())),
            backend,
            backend_wakeup: Arc::default(),
            node,
            held: Vec::new(),
            pending: SortedMap::new(),
            alarm: None,
            was_disturbed: true,
            polled_at: SimTime::ZERO,
            polls: 0,
            config: context.config(id),
        }
    }

    /// Lends the node to the process until it waits.
    fn run(&mut self, context: &mut Context<'_>, input: impl FnOnce(&mut Self)) {
        let id = self.node.id;
        let mut lent = self.node.host.lent();
        lent.now = Duration::from_micros(context.local_time(id));
        lent.confirmed_for = Duration::from_micros(context.confirmed_for(id));
        self.was_disturbed |= lent.confirmed_for.is_zero();
        lent.node = context.exchange_node(id, None);
        drop(lent);
        let result = catch_panic(|| {
            input(self);
            if !context.is_awake(id) {
                return Ok(());
            }
            self.end_lost_requests(context);
            self.poll(context.now())
        });
        let result = result.unwrap_or_else(Err);
        if result.is_err() {
            // The first failure is the one to report.
            _ = self.drop_task();
        }

        context.exchange_node(id, self.node.host.lent().node.take());
        if let Err(text) = result {
            context.fail_at(id, text);
        }
    }

    /// Runs the destructors of the application, which may read their node. Returns their panic.
    fn drop_task(&mut self) -> Result<(), String> {
        let mut lent = self.node.host.lent();
        if lent.node.is_none() && lent.last.is_none() {
            // A workload around the servers need not forward `on_end`.
            lent.node = Node::new(self.config.clone()).ok();
        }
        drop(lent);

        let task = self.task.take();
        watched(self.code(), self.polled_at, || catch_panic(|| drop(task)))
    }

    fn code(&self) -> Code {
        Code::Task("n", self.node.id.get())
    }

    fn poll(&mut self, at: SimTime) -> Result<(), String> {
        if self.polled_at != at {
            self.polled_at = at;
            self.polls = 0;
        }

        let now = self.node.host.now();
        loop {
            self.held.extend(self.backend.advance(&Arc::clone(&self.backend_wakeup).into()));
            if self.node.host.lent().blocked_until <= now && self.task_wakeup.take() {
                self.polls += 1;
                if self.polls > MOST_POLLS {
                    return Err(format!(
                        "the function never lets time pass: it was polled {MOST_POLLS} times at {at}. \
                         Add a sleep to a loop that only yields, or whose calls end at once"
                    ));
                }

                let waker = Arc::clone(&self.task_wakeup).into();
                let context = &mut task::Context::from_waker(&waker);
                watched(self.code(), at, || {
                    self.task.take_if(|task| Pin::new(task).poll(context).is_ready());
                });
            } else if !self.backend_wakeup.take() {
                return Ok(());
            }
        }
    }

    /// Ends requests that have no reply after their timeout. A node loses those that reach it while
    /// it is suspended.
    fn end_lost_requests(&mut self, context: &Context<'_>) {
        let now = context.local_time(self.node.id);
        let plan = context.plan();
        self.pending.retain(|&id, &mut (sent, timeout)| {
            let limit = plan.knobs.request_timeout.max(timeout.get()).saturating_mul(2 * plan.tick);
            let is_lost = now.saturating_sub(sent) > limit;
            if is_lost {
                self.backend.on_reply(id, None);
            }
            !is_lost
        });
    }

    fn send(&mut self, context: &mut Context<'_>) {
        let node = self.node.id;
        for (id, request) in self.held.drain(..) {
            let timeout = request.demand().timeout.unwrap_or(Ticks::ZERO);
            self.pending.insert(id, (context.local_time(node), timeout));
            let token = |id: RequestId| self.start << 32 | id.get();
            let request = match request.cancelled() {
                Some(cancelled) => request.with_cancelled(RequestId::new(token(cancelled))),
                None => request,
            };
            context.request_here(P::FIRST_CLIENT + node.get(), token(id), node, request);
        }
    }

    /// Sets a timer if the backend needs one before the next regular update.
    fn set_alarm(&mut self, context: &mut Context<'_>) {
        let (id, next) = (self.node.id, self.backend.next_timer());
        let Some(Ok(next)) = next.map(|it| u64::try_from(it.as_nanos().div_ceil(1000))) else {
            return;
        };
        if next < self.alarm.unwrap_or(context.local_time(id) + 2 * UPDATE_INTERVAL) {
            self.alarm = Some(next);
            context.timer(P::FIRST_CLIENT + id.get(), next.max(1), context.time_until(id, next));
        }
    }
}

impl<P: Program> Workload for Processes<P> {
    fn on_start(&mut self, context: &mut Context<'_>) {
        for node in context.plan().node_ids() {
            context.timer(P::FIRST_CLIENT + node.get(), UPDATE, UPDATE_INTERVAL);
        }
    }

    fn on_reply(&mut self, context: &mut Context<'_>, client: u64, token: u64, reply: Reply) {
        let arrives = !self.program.loses_reply();
        self.update(context, NodeId::new(client - P::FIRST_CLIENT), |process| {
            // The token of an earlier process run results in no pending id.
            let id = RequestId::new(token ^ process.start << 32);
            if process.pending.remove(&id).is_some() {
                process.was_disturbed |= !matches!(
                    reply.outcome(),
                    Outcome::Done { .. } | Outcome::Unknown(Unknown::SessionExpired)
                );
                process.backend.on_reply(id, arrives.then_some(reply));
            }
        });
    }

    fn on_timer(&mut self, context: &mut Context<'_>, client: u64, token: u64) {
        if token == UPDATE {
            context.timer(client, UPDATE, UPDATE_INTERVAL);
        }
        self.update(context, NodeId::new(client - P::FIRST_CLIENT), |process| {
            process.alarm.take_if(|alarm| *alarm <= token);
        });
    }

    fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        let Some(process) = self.running.get_mut(&node) else { return };
        process.backend.on_event(event);
        if process.backend_wakeup.take() || process.task_wakeup.0.load(Ordering::Relaxed) {
            self.update(context, node, |_| {});
        }
    }

    /// Leaves each process a view of its node, since its destructors run after the world has ended.
    fn on_end(&mut self, context: &mut Context<'_>) -> Result<(), Violation> {
        for (&id, process) in &self.running {
            let node = context.node(id).or(context.crashed(id));
            process.node.host.lent().last = node.map(Node::view);
        }
        Ok(())
    }

    fn is_idle(&self) -> bool {
        self.running.values().all(|process| process.pending.is_empty())
    }
}

impl<P: Program> Drop for Processes<P> {
    /// Raises only the first panic of a destructor, since a second one would abort the process.
    fn drop(&mut self) {
        let mut result = Ok(());
        for process in self.running.values_mut() {
            result = result.and(process.drop_task());
        }

        if let Err(panic) = result
            && !std::thread::panicking()
        {
            panic!("after the run, a destructor of the application {panic}");
        }
    }
}

/// The most polls of one function while no time passes.
const MOST_POLLS: u64 = 100_000;
/// The token of the regular timer. That of an alarm is its time.
const UPDATE: u64 = 0;
const UPDATE_INTERVAL: u64 = 100_000;
/// The time within which a healthy group replies.
const PROMPT: u64 = 200_000;
