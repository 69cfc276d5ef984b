//! A node in a [`Runner`], whose messages and writes take no time.
//!
//! The runner only steps when it was woken, or at the time that it has announced. A test can *hold* the requests of
//! the application layer, and then pass each to the node, lose its reply, or answer it with any outcome.

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use futures_util::FutureExt;
use hamok::embedding::{Bootstrap, Incarnation, Input, Outcome, Output, Reply, Request, RequestId};
use hamok::events::Event;
use hamok::operating::{MemberChange, Membership, change_members};
use hamok::{Call, Config, Failure, Lock, Map, Node, NodeId, NotExecuted, Ticks};
use hamok_app::{AppNode, Backend, LockGuard, Platform, Runner, Settings};

use super::client::AttachedClient;
use super::executor::{Executor, Spawned};
use super::probe::Probe;
use crate::deployments::process::Wakeup;
use crate::setup::{Rng, request_of};
use crate::world::ExternalStore;

pub(super) type Called<R> = Spawned<Result<R, Failure>>;

pub(super) const TICK: Duration = ms(50);
pub(super) const SECOND: Duration = ms(1_000);
/// How often the application layer checks what no event reports.
pub(super) const POLL: Duration = ms(100);
pub(super) const NUMBERS: Map<u64, u64> = Map::new("numbers");
pub(super) const LOCK: Lock<u64> = Lock::new("lock");

pub(super) struct AppBench {
    pub(super) probe: Arc<Probe>,
    pub(super) subject: Member,
    /// The founder of the group, if that is not the subject.
    pub(super) leader: Option<Member>,
    pub(super) client: Option<AttachedClient>,
    pub(super) is_connected: bool,
    pub(super) is_holding: bool,
    pub(super) held: VecDeque<Held>,
    executor: Executor,
}

pub(super) struct Member {
    pub(super) runner: Runner,
    pub(super) node: Option<AppNode>,
    /// All that its runner has returned.
    pub(super) events: Vec<Event>,
    pub(super) wakeup: Arc<Wakeup>,
    arrived: Vec<Input>,
    store: ExternalStore,
}

/// A request that has not reached the node.
#[derive(Debug)]
pub(super) struct Held {
    pub(super) id: RequestId,
    pub(super) request: Request,
}

pub(super) const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

pub(super) fn duration(ticks: Ticks) -> Duration {
    TICK * ticks.get() as u32
}

pub(super) fn not_executed<R>(reason: NotExecuted) -> Result<R, Failure> {
    Err(Failure::NotExecuted(reason))
}

#[track_caller]
pub(super) fn assert_between(time: Duration, earliest: Duration, latest: Duration) {
    assert!(earliest <= time && time <= latest, "after {time:?}, not {earliest:?} to {latest:?}");
}

/// Draws the settings of an only voter.
pub(super) fn alone(rng: &mut Rng) -> Settings {
    let mut config = Config::latest(SUBJECT, Incarnation::new(2), Bootstrap::Found);
    config.seed = rng.raw();
    config.request_timeout = Ticks::new(2 * rng.between(11, 18));

    let mut settings = Settings::new(config, TICK);
    settings.attempt = ms(200 * rng.between(15, 22));
    settings
}

/// Draws the settings of a learner.
pub(super) fn learner(rng: &mut Rng) -> Settings {
    let mut settings = alone(rng);
    settings.config.bootstrap = Bootstrap::Join { contacts: vec![LEADER], voter: false };
    settings
}

impl AppBench {
    /// Returns a bench whose node is ready.
    pub(super) fn new(settings: Settings) -> Self {
        let mut bench = Self::unstarted(settings);
        let ready = bench.spawn(async |node| node.ready().await);
        bench.wait(&ready);
        assert_eq!(ready.output(), Ok(()));

        if bench.leader.is_some() {
            // It takes a few heartbeats until the leader confirms the process.
            bench.run_for(4 * POLL);
        }
        bench
    }

    pub(super) fn unstarted(settings: Settings) -> Self {
        let probe = Arc::new(Probe::default());
        probe.get().now = 100 * SECOND;
        probe.get().task = Some(7);

        let mut leader = None;
        if settings.config.bootstrap != Bootstrap::Found {
            let mut config = Config::latest(LEADER, Incarnation::new(1), Bootstrap::Found);
            config.trailing_log_bytes = 0;
            config.max_entry_bytes = settings.config.max_entry_bytes;
            // A plain function is a platform, too. It does not distinguish tasks.
            let clock = Arc::clone(&probe);
            leader = Some(Member::new(Settings::new(config, TICK), Arc::new(move || clock.now())));
        }
        Self {
            subject: Member::new(settings, probe.clone()),
            probe,
            leader,
            client: None,
            is_connected: true,
            is_holding: false,
            held: VecDeque::new(),
            executor: Executor::default(),
        }
    }

    /// Connects a client to the subject, and returns its only handle.
    pub(super) fn attach_client(&mut self) -> AppNode {
        self.client = Some(AttachedClient::new(self.settings(), Arc::clone(&self.probe)));
        self.run_for(SECOND);
        self.client.as_mut().and_then(|client| client.runner.take_node()).expect("it is ready")
    }

    pub(super) fn node(&self) -> AppNode {
        self.subject.node.clone().expect("the test has kept its handle")
    }

    pub(super) fn leader_node(&self) -> AppNode {
        self.leader.as_ref().and_then(|leader| leader.node.clone()).expect("it has a leader")
    }

    pub(super) fn backend(&self) -> &Backend {
        self.subject.runner.backend()
    }

    pub(super) fn settings(&self) -> &Settings {
        self.subject.runner.settings()
    }

    pub(super) fn request_timeout(&self) -> Duration {
        duration(self.settings().config.request_timeout)
    }

    /// Returns the number of the subject's requests for [`LOCK`]. This is no sign of life.
    pub(super) fn lock_requests(&self) -> usize {
        self.subject.runner.node().lock(&LOCK).own_requests().count()
    }

    /// Continues the test in a new task.
    pub(super) fn switch_task(&self) {
        let mut readings = self.probe.get();
        readings.task = readings.task.map(|task| task + 1);
    }

    /// Starts a function with the subject's handle, and runs it as far as it gets without time.
    pub(super) fn spawn<T: 'static>(
        &mut self,
        function: impl AsyncFnOnce(AppNode) -> T + 'static,
    ) -> Spawned<T> {
        let node = self.node();
        self.start(async move { function(node).await })
    }

    pub(super) fn start<T: 'static>(
        &mut self,
        future: impl Future<Output = T> + 'static,
    ) -> Spawned<T> {
        let spawned = self.executor.spawn(self.probe.task(), future.boxed_local());
        self.settle();
        spawned
    }

    pub(super) fn call<R: 'static>(&mut self, call: Call<R>) -> Called<R> {
        self.spawn(async |node| node.call(call).await)
    }

    pub(super) fn retry<R: 'static>(&mut self, call: Call<R>) -> Called<R> {
        self.spawn(async |node| node.retry(call).await)
    }

    pub(super) fn lock(&mut self) -> Called<LockGuard> {
        self.spawn(async |node| node.lock(&LOCK, 1).await)
    }

    #[track_caller]
    pub(super) fn guard(&mut self) -> LockGuard {
        self.lock().output().expect("the lock is free")
    }

    /// Makes a call that must succeed at once.
    #[track_caller]
    pub(super) fn execute<R: 'static>(&mut self, call: Call<R>) -> R {
        self.call(call).output().expect("the call should succeed")
    }

    /// Makes a call with another handle, and waits for its success.
    #[track_caller]
    pub(super) fn execute_on<R: 'static>(&mut self, node: AppNode, call: Call<R>) -> R {
        let called = self.start(async move { node.call(call).await });
        self.wait(&called);
        called.output().expect("the call should succeed")
    }

    pub(super) fn remove_subject(&mut self) {
        self.execute_on(self.leader_node(), change_members([MemberChange::Remove(SUBJECT)]));
        self.run_until(&|bench| bench.node().status().membership == Membership::Removed);
    }

    /// Returns the oldest held request.
    #[track_caller]
    pub(super) fn take(&mut self) -> Held {
        self.settle();
        self.held.pop_front().expect("the application layer should have made a request")
    }

    /// Returns the oldest held request, which must be a retry of this call.
    #[track_caller]
    pub(super) fn expect<R>(&mut self, call: Call<R>) -> Held {
        let held = self.take();
        assert_eq!(held.request, request_of(call).until_known());
        held
    }

    /// Lets the node execute a request.
    pub(super) fn pass(&mut self, held: Held) {
        self.subject.arrived.push(Input::Request(held.id, held.request));
        self.settle();
    }

    /// Passes the held requests and all later ones.
    pub(super) fn pass_all(&mut self) {
        self.is_holding = false;
        for held in self.held.drain(..) {
            self.subject.arrived.push(Input::Request(held.id, held.request));
        }
        self.settle();
    }

    /// Lets the node execute a request, whose reply does not reach the application layer.
    pub(super) fn pass_without_reply(&mut self, held: &Held) {
        let id = RequestId::new(held.id.get() + 1_000_000);
        self.pass(Held { id, request: held.request.clone() });
    }

    /// Replies in place of the node. `None` reports that the reply is lost.
    pub(super) fn answer(&mut self, held: &Held, outcome: Option<Outcome>) {
        self.step_subject();
        let reply = outcome.map(|outcome| Reply::new(held.id, outcome));
        self.subject.runner.backend_mut().on_reply(held.id, reply);
        self.settle();
    }

    /// Replies that the oldest held request was not executed.
    #[track_caller]
    pub(super) fn reject(&mut self, reason: NotExecuted) {
        let held = self.take();
        self.answer(&held, Some(Outcome::NotExecuted(reason)));
    }

    /// Returns the time until a future completes.
    #[track_caller]
    pub(super) fn wait<T>(&mut self, spawned: &Spawned<T>) -> Duration {
        self.run_until(&|_| spawned.has_ended())
    }

    /// Returns the time until a request is held.
    #[track_caller]
    pub(super) fn wait_for_request(&mut self) -> Duration {
        self.run_until(&|bench| !bench.held.is_empty())
    }

    /// Returns the time until a condition holds.
    #[track_caller]
    pub(super) fn run_until(&mut self, holds: &dyn Fn(&Self) -> bool) -> Duration {
        let start = self.probe.now();
        let end = start + 100 * SECOND;

        self.settle();
        while !holds(self) {
            assert!(self.probe.now() < end, "the test waits in vain");
            self.advance(end);
        }
        self.probe.now() - start
    }

    pub(super) fn run_for(&mut self, time: Duration) {
        let end = self.probe.now() + time;
        self.settle();
        while self.probe.now() < end {
            self.advance(end);
        }
    }

    /// Does all work that is due.
    pub(super) fn settle(&mut self) {
        let now = self.probe.now();
        for _ in 0..2_000 {
            if self.executor.poll(&self.probe) {
                continue;
            }

            if self.subject_due() <= now {
                self.step_subject();
            } else if self.leader_due() <= now {
                self.step_leader();
            } else {
                return;
            }
        }
        panic!("the application layer never rests");
    }

    /// Requires that no lock, claim or timer remains. The test must have dropped its guards and futures.
    #[track_caller]
    pub(super) fn assert_at_rest(mut self) {
        self.pass_all();
        self.run_for(self.request_timeout() + POLL);
        assert_eq!(self.backend().next_timer(), None);
        assert_eq!(self.lock_requests(), 0);
        assert!(!self.backend().is_unused() && !self.probe.get().is_unused);

        self.subject.node = None;
        self.settle();
        assert!(self.backend().is_unused() && self.probe.get().is_unused);
    }

    fn advance(&mut self, end: Duration) {
        let next = end.min(self.subject_due()).min(self.leader_due()).max(self.probe.now());
        self.probe.get().now = next;
        self.settle();
    }

    fn subject_due(&self) -> Duration {
        let client = self.client.as_ref().map_or(Duration::MAX, AttachedClient::next_step);
        self.subject.next_step().min(client)
    }

    fn leader_due(&self) -> Duration {
        self.leader.as_ref().map_or(Duration::MAX, Member::next_step)
    }

    fn step_subject(&mut self) {
        let now = self.probe.now();
        self.subject.begin_step(now);
        if self.is_holding {
            self.subject.hold_requests(&mut self.held);
        }
        if let Some(client) = &mut self.client {
            client.before_step(now, &mut self.subject.runner);
        }

        let mut outputs = Vec::new();
        self.subject.runner.step(&mut outputs);
        if let Some(client) = &mut self.client {
            let others = outputs.into_iter().filter_map(|output| client.gateway.observe(output));
            outputs = others.collect();
            client.after_step(now, &self.subject.runner);
        }
        self.subject.carry_out(outputs, self.leader.as_mut().filter(|_| self.is_connected));
    }

    fn step_leader(&mut self) {
        let leader = self.leader.as_mut().expect("its step is due");
        leader.begin_step(self.probe.now());

        let mut outputs = Vec::new();
        leader.runner.step(&mut outputs);
        leader.carry_out(outputs, self.is_connected.then_some(&mut self.subject));
    }
}

impl Member {
    fn new(settings: Settings, platform: Arc<dyn Platform>) -> Self {
        // The application layer accepts smaller limits than a node does.
        let mut config = settings.config.clone();
        config.max_pending_bytes = 8 << 20;
        config.max_pending_event_bytes = 8 << 20;
        let core = Node::new(config).expect("the configuration is valid");

        let wakeup = Arc::new(Wakeup::default());
        let (runner, node) = Runner::new(core, settings, platform, Arc::clone(&wakeup).into());
        let store = ExternalStore::default();
        Self { runner, node: Some(node), events: Vec::new(), wakeup, arrived: Vec::new(), store }
    }

    fn next_step(&self) -> Duration {
        if self.runner.backend().is_unused() {
            // Its program would end.
            Duration::MAX
        } else if self.wakeup.is_set() || !self.arrived.is_empty() {
            Duration::ZERO
        } else {
            self.runner.next_step()
        }
    }

    fn begin_step(&mut self, now: Duration) {
        self.wakeup.take();
        assert_eq!(self.runner.tick(), now);
        for input in self.arrived.drain(..) {
            self.runner.push(input);
        }
    }

    /// Takes all requests from the backend, so that the step of the runner finds none.
    fn hold_requests(&mut self, held: &mut VecDeque<Held>) {
        let waker = Waker::from(Arc::clone(&self.wakeup));
        for _ in 0..100 {
            for (id, request) in self.runner.backend_mut().advance(&waker) {
                held.push_back(Held { id, request });
            }
            if !self.wakeup.take() {
                return;
            }
        }
        panic!("the backend never rests");
    }

    fn carry_out(&mut self, outputs: Vec<Output>, mut peer: Option<&mut Self>) {
        for output in outputs {
            match output {
                Output::Persist(write) => self.runner.push(Input::Persisted(write.id())),
                Output::Send(envelope) => {
                    if let Some(peer) = &mut peer {
                        peer.arrived.push(Input::Receive(envelope));
                    }
                }
                Output::Event(event) => self.events.push(event),
                Output::Reply(reply) => panic!("the runner returns the reply {reply}"),
                Output::Remote(call) => {
                    self.arrived.push(Input::Remote(call.id(), self.store.execute(&call, false)));
                }
            }
        }
    }
}

pub(super) const LEADER: NodeId = NodeId::new(1);
pub(super) const SUBJECT: NodeId = NodeId::new(2);
