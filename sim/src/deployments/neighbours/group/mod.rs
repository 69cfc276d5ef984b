//! Members, and clients of the first one, without faults. In each round, the frames of the last one arrive.
//! Messages between members take no time. `connections.rs` has the connections of the clients.

mod connections;

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use hamok::clients::{
    Client, ClientInput, ClientOutput, Gateway, GatewayInput, GatewayOutput, GatewaySettings,
    Rights,
};
use hamok::codecs::Bytes;
use hamok::embedding::{Bootstrap, Incarnation, Input, Output};
use hamok::internal::SortedMap;
use hamok::stores::RemoteResult;
use hamok::{Config, Node, NodeId};
use hamok_app::{AppNode, ClientRunner, Platform, Runner, Runtime, Settings};

use super::scene::{Plan, User};
use crate::deployments::process::{Clock, Tasks, Wakeup};
use crate::world::ExternalStore;

pub(super) struct Group {
    pub(super) round: Duration,
    /// The remote map whose store does not respond.
    pub(super) unavailable_map: Option<&'static str>,
    pub(super) checks: Checks,
    /// The outputs of the gateway that concern no connection of a client, or only its adapter.
    pub(super) for_adapter: Vec<GatewayOutput>,
    store: ExternalStore,
    /// The tasks that the library has spawned.
    spawned: Tasks,
    members: Vec<Member>,
    gateway: Gateway,
    users: Vec<ClientProcess>,
    /// The user of each open connection of the gateway.
    links: SortedMap<u64, usize>,
    last_link: u64,
    time: Arc<AtomicU64>,
    meter: Arc<Meter>,
    /// What the first member has appended, while that is measured.
    log_bytes: Option<u64>,
}

/// What the checks of tokens do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Checks {
    Work,
    Hang,
    AreUnavailable,
}

/// The settings that a plan does not draw.
pub(super) struct Tuning {
    pub(super) configure: fn(&mut Config),
    pub(super) gateway: GatewaySettings,
    /// For [`Node::keep_history`].
    pub(super) history_bytes: u64,
}

#[derive(Clone, Copy)]
pub(super) enum Process {
    Member(usize),
    Client(usize),
}

/// What all processes have spent, in units that are the same in every run.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Cost {
    /// The polls of tasks, and the readings of the clock. The library's own tasks read it for each timer and each call.
    pub(super) work: u64,
    pub(super) log_bytes: u64,
}

/// The clock of all processes, which counts their work.
struct Meter {
    clock: Arc<Clock>,
    work: AtomicU64,
    /// The tasks that have not begun.
    spawned: Mutex<Vec<SpawnedTask>>,
}

type SpawnedTask = Pin<Box<dyn Future<Output = ()> + Send>>;

struct Member {
    runner: Runner,
    node: AppNode,
    tasks: Tasks,
    wakeup: Arc<Wakeup>,
}

struct ClientProcess {
    /// `None` once it has ended.
    runner: Option<ClientRunner>,
    node: Option<AppNode>,
    /// `None` if its token is refused.
    rights: Option<Rights>,
    /// Its only valid token.
    token: u64,
    tasks: Tasks,
    inputs: Vec<ClientInput>,
    wakeup: Arc<Wakeup>,
    due: Duration,
    /// The numbers of its last connection, for the gateway and for the client.
    link: u64,
    connection: u64,
    /// The number of its connections so far.
    connections: u64,
    /// The frames on their way to it, and the bytes of them that have arrived.
    frames: VecDeque<Bytes>,
    arrived_bytes: u64,
    /// The rate of its link in that direction, if it has a limit.
    bytes_per_second: Option<u64>,
}

impl Default for Tuning {
    fn default() -> Self {
        Self { configure: |_| {}, gateway: GatewaySettings::default(), history_bytes: 0 }
    }
}

impl Group {
    pub(super) fn new(plan: Plan) -> Self {
        Self::tuned(plan, Tuning::default())
    }

    pub(super) fn tuned(plan: Plan, tuning: Tuning) -> Self {
        let time = Arc::default();
        let clock = Clock::new(&time, 1_000);
        let meter = Arc::new(Meter { clock, work: AtomicU64::new(0), spawned: Mutex::default() });
        let count = if plan.user == User::Member { 3 } else { 1 };
        let members = Vec::from_iter((1..=count).map(|id| Member::new(id, plan, &tuning, &meter)));
        let config = &members[0].runner.settings().config;

        let mut group = Self {
            round: TICK,
            unavailable_map: None,
            checks: Checks::Work,
            for_adapter: Vec::new(),
            store: ExternalStore::default(),
            spawned: Tasks::default(),
            gateway: Gateway::new(tuning.gateway, config, TICK),
            members,
            users: Vec::new(),
            links: SortedMap::new(),
            last_link: 0,
            time,
            meter,
            log_bytes: None,
        };
        group.run_for(Duration::from_secs(4));
        group.round = plan.round;
        group
    }

    pub(super) fn connect(&mut self, rights: Rights) -> Process {
        let number = self.users.len();
        let wakeup = Arc::new(Wakeup::default());
        let client = Client::new(1, number as u64);
        let runner =
            ClientRunner::new(client, None, self.meter.clone(), Arc::clone(&wakeup).into());
        self.users.push(ClientProcess {
            runner: Some(runner),
            node: None,
            rights: Some(rights),
            token: 0,
            tasks: Tasks::default(),
            inputs: Vec::new(),
            wakeup,
            due: Duration::ZERO,
            link: 0,
            connection: 0,
            connections: 0,
            frames: VecDeque::new(),
            arrived_bytes: 0,
            bytes_per_second: None,
        });

        self.run_for(Duration::from_millis(500));
        let user = &mut self.users[number];
        user.node = user.runner.as_mut().and_then(ClientRunner::take_node);
        Process::Client(number)
    }

    pub(super) fn node(&self, process: Process) -> &AppNode {
        match process {
            Process::Member(number) => &self.members[number].node,
            Process::Client(number) => self.users[number].node.as_ref().expect("it has connected"),
        }
    }

    pub(super) fn spawn<F>(&mut self, process: Process, task: impl FnOnce(AppNode) -> F)
    where
        F: Future<Output = ()> + 'static,
    {
        let mut task = Box::pin(task(self.node(process).clone()));
        let meter = Arc::clone(&self.meter);
        let counted = poll_fn(move |context| {
            meter.work.fetch_add(1, Relaxed);
            task.as_mut().poll(context)
        });
        match process {
            Process::Member(number) => self.members[number].tasks.spawn(counted),
            Process::Client(number) => self.users[number].tasks.spawn(counted),
        }
    }

    /// Ends all calls of a process, as the last step of a shutdown does. Its tasks continue.
    pub(super) fn stop(&mut self, process: Process) {
        match process {
            Process::Member(number) => self.members[number].runner.stop(),
            Process::Client(number) => {
                self.users[number].runner = None;
                self.users[number].tasks.run();
                self.close(self.users[number].link);
            }
        }
    }

    /// Ends a client at once, as a crash does.
    pub(super) fn kill(&mut self, client: Process) {
        let Process::Client(number) = client else { unreachable!("the members stay") };
        self.users[number].runner = None;
        self.users[number].tasks = Tasks::default();
        self.close(self.users[number].link);
    }

    pub(super) fn clock(&self) -> Arc<Clock> {
        Arc::clone(&self.meter.clock)
    }

    pub(super) fn measure(&mut self, time: Duration) -> Cost {
        self.meter.work.store(0, Relaxed);
        self.log_bytes = Some(0);
        self.run_for(time);

        let log_bytes = self.log_bytes.take().expect("it was set above");
        Cost { work: self.meter.work.load(Relaxed), log_bytes }
    }

    pub(super) fn run_for(&mut self, time: Duration) {
        let end = self.now() + time;
        while self.now() < end {
            self.time.fetch_add(self.round.as_nanos() as u64, Relaxed);
            for number in 0..self.users.len() {
                self.step_client(number);
            }

            self.run_tasks();
            self.step_host();
            let now = self.now();
            while let Some(number) = self.members.iter().position(|member| member.has_work(now)) {
                if number == 0 { self.step_host() } else { self.step_follower(number) }
            }
        }
    }

    /// Runs the tasks of the members, and the spawned ones.
    pub(super) fn run_tasks(&mut self) {
        for member in &mut self.members {
            member.tasks.run();
        }

        let new = std::mem::take(&mut *self.meter.spawned.lock().expect("a panic ends the run"));
        for task in new {
            self.spawned.spawn(task);
        }
        self.spawned.run();
    }

    /// Runs for at most this time.
    pub(super) fn run_until(&mut self, time: Duration, holds: impl Fn() -> bool) {
        let end = self.now() + time;
        while !holds() && self.now() < end {
            self.run_for(self.round);
        }
    }

    fn now(&self) -> Duration {
        self.meter.clock.world_time()
    }

    fn step_client(&mut self, number: usize) {
        self.advance_link(number);
        let now = self.now();
        let user = &mut self.users[number];
        let Some(runner) = &mut user.runner else { return };
        user.tasks.run();
        if !user.wakeup.take() && user.inputs.is_empty() && now < user.due {
            return;
        }

        let mut outputs = Vec::new();
        user.due = runner.step(&mut user.inputs, &mut outputs);
        while user.wakeup.take() {
            user.due = runner.step(&mut user.inputs, &mut outputs);
        }

        for output in outputs {
            let link = self.users[number].link;
            if let ClientOutput::Connect { connection, .. } = output {
                self.open(number, connection);
            } else if let ClientOutput::Send(frame) = output {
                self.gateway.accept(now, GatewayInput::Received(link, frame));
            } else if let ClientOutput::Close(_) = output {
                self.close(link);
            } else if let ClientOutput::TokenNeeded(connection) = output {
                let user = &mut self.users[number];
                user.inputs.push(ClientInput::Token(connection, user.token.to_string()));
            }
        }
    }

    fn step_host(&mut self) {
        let runner = &mut self.members[0].runner;
        let now = runner.tick();
        let mut requests = Vec::new();
        self.gateway.requests(&mut runner.node(), &mut |request| requests.push(request));
        for request in requests {
            runner.push(request);
        }

        for output in self.members[0].step() {
            if let (Output::Persist(write), Some(bytes)) = (&output, &mut self.log_bytes)
                && !write.starts_file()
            {
                *bytes += write.clone().into_frames().map(|frame| frame.len() as u64).sum::<u64>();
            }
            if let Some(output) = self.gateway.observe(output) {
                self.pass_on(0, output);
            }
        }

        let mut outputs = Vec::new();
        self.gateway.flush(now, &mut self.members[0].runner.node(), &mut outputs);
        for output in outputs {
            self.carry_out(output);
        }
    }

    fn step_follower(&mut self, number: usize) {
        self.members[number].runner.tick();
        for output in self.members[number].step() {
            self.pass_on(number, output);
        }
    }

    fn pass_on(&mut self, from: usize, output: Output) {
        if let Output::Persist(write) = output {
            self.members[from].runner.push(Input::Persisted(write.id()));
        } else if let Output::Send(envelope) = output {
            let receiver = &mut self.members[envelope.to().get() as usize - 1].runner;
            receiver.tick();
            receiver.push(Input::Receive(envelope));
        } else if let Output::Remote(call) = output {
            let is_down = self.unavailable_map == Some(call.map());
            let result =
                if is_down { RemoteResult::Unanswered } else { self.store.execute(&call, false) };
            self.members[from].runner.push(Input::Remote(call.id(), result));
        }
    }
}

impl Process {
    /// The leader, which has the gateway.
    pub(super) const HOST: Self = Self::Member(0);
}

impl Member {
    fn new(id: u64, plan: Plan, tuning: &Tuning, meter: &Arc<Meter>) -> Self {
        let bootstrap = match id {
            1 => Bootstrap::Found,
            _ => Bootstrap::Join { contacts: vec![NodeId::new(1)], voter: true },
        };
        let mut config = Config::latest(NodeId::new(id), Incarnation::new(1), bootstrap);
        config.max_pending_requests = plan.max_pending_requests;
        config.state_limit = Some(plan.state_limit);
        (tuning.configure)(&mut config);

        let mut settings = Settings::new(config, TICK);
        if id == 1 && plan.has_small_buffers {
            settings.config.max_pending_bytes = 32 << 10;
            settings.waiting_bytes = 16 << 10;
        }

        let mut node = Node::new(settings.config.clone()).expect("the settings are valid");
        if tuning.history_bytes > 0 {
            node.keep_history(tuning.history_bytes);
        }
        let wakeup = Arc::new(Wakeup::default());
        let (runner, node) = Runner::new(node, settings, meter.clone(), Arc::clone(&wakeup).into());
        Self { runner, node, tasks: Tasks::default(), wakeup }
    }

    fn has_work(&self, now: Duration) -> bool {
        self.wakeup.is_set() || self.runner.next_step() <= now
    }

    fn step(&mut self) -> Vec<Output> {
        self.wakeup.take();
        let mut outputs = Vec::new();
        self.runner.step(&mut outputs);
        outputs
    }
}

impl Platform for Meter {
    fn now(&self) -> Duration {
        self.work.fetch_add(1, Relaxed);
        self.clock.now()
    }

    fn runtime(&self) -> Option<&dyn Runtime> {
        Some(self)
    }
}

impl Runtime for Meter {
    fn spawn(&self, _: &str, task: SpawnedTask) {
        self.spawned.lock().expect("a panic ends the run").push(task);
    }

    fn random(&self, end: u64) -> u64 {
        self.work.load(Relaxed) % end
    }
}

pub(super) const TICK: Duration = Duration::from_millis(50);
