//! A member, its clients and the tasks of a program, in one thread.
//!
//! Only what has work makes a step, so this file adds no cost that grows. Time only passes while a call waits for it.

use std::collections::{BTreeSet, VecDeque};
use std::pin::pin;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures_util::future::{AbortHandle, LocalBoxFuture, abortable};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use hamok::clients::{
    Client, ClientInput, ClientOutput, Gateway, GatewayInput, GatewayOutput, GatewaySettings,
    Rights,
};
use hamok::embedding::{Bootstrap, Incarnation, Input, Output, WriteId};
use hamok::{Call, Config, Node, NodeId};
use hamok_app::{AppNode, ClientRunner, Platform, Runner, Settings};

use super::signal::Signals;

/// Where a program runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Member,
    Client,
}

pub(super) struct Program {
    pub(super) side: Side,
    /// That of the member or of the first client.
    pub(super) node: AppNode,
    pub(super) member: AppNode,
    /// While this is set, it collects the writes, which are not confirmed.
    pub(super) held_writes: Option<VecDeque<WriteId>>,
    pub(super) signals: Rc<Signals>,
    tasks: FuturesUnordered<LocalBoxFuture<'static, ()>>,
    /// Whether a task or the member was woken.
    has_work: Arc<Flag>,
    runner: Runner,
    gateway: Gateway,
    next_flush: Duration,
    /// The position of a client is the number of its connection at the gateway.
    clients: Vec<Option<Process>>,
    /// The clients that have inputs or were woken.
    due: Arc<Mutex<BTreeSet<usize>>>,
    /// The time of the next step of each client.
    timers: BTreeSet<(Duration, usize)>,
    clock: Arc<Clock>,
}

/// A task, which ends when this is dropped.
pub(super) struct Task(AbortHandle);

struct Process {
    runner: ClientRunner,
    inputs: Vec<ClientInput>,
    /// The client's number for its connection.
    connection: u64,
    next_step: Duration,
}

/// In microseconds.
#[derive(Default)]
struct Clock(AtomicU64);

#[derive(Default)]
struct Flag(AtomicBool);

struct ClientWaker {
    due: Arc<Mutex<BTreeSet<usize>>>,
    number: usize,
}

const TICK: Duration = Duration::from_millis(50);

impl Program {
    pub(super) fn new(side: Side) -> Self {
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        let mut limits = GatewaySettings::default();
        limits.max_clients = usize::MAX;
        let gateway = Gateway::new(limits, &config, TICK);
        let mut core = Node::new(config.clone()).expect("the configuration is valid");
        core.keep_history(1 << 20);

        let clock = Arc::new(Clock::default());
        let has_work = Arc::new(Flag::default());
        let settings = Settings::new(config, TICK);
        let (runner, member) = Runner::new(core, settings, clock.clone(), has_work.clone().into());
        let mut program = Self {
            side,
            node: member.clone(),
            member: member.clone(),
            held_writes: None,
            signals: Rc::default(),
            tasks: FuturesUnordered::new(),
            has_work,
            runner,
            gateway,
            next_flush: Duration::MAX,
            clients: Vec::new(),
            due: Arc::default(),
            timers: BTreeSet::new(),
            clock,
        };

        program.wait(member.ready()).expect("it founds a group");
        // By then, the group has its latest format version.
        program.wait(member.sleep(Duration::from_secs(2)));
        if side == Side::Client {
            program.node = program.connect().1;
        }
        program
    }

    /// Returns the number and the handle of a new client.
    pub(super) fn connect(&mut self) -> (usize, AppNode) {
        let number = self.clients.len();
        let waker = Waker::from(Arc::new(ClientWaker { due: self.due.clone(), number }));
        waker.wake_by_ref();
        let runner =
            ClientRunner::new(Client::new(1, number as u64), None, self.clock.clone(), waker);
        let process =
            Process { runner, inputs: Vec::new(), connection: 0, next_step: Duration::MAX };
        self.clients.push(Some(process));

        self.settle();
        let process = self.clients[number].as_mut().expect("it was just added");
        (number, process.runner.take_node().expect("it connects at once"))
    }

    /// Ends a client whose handles are dropped.
    pub(super) fn disconnect(&mut self, number: usize) {
        self.settle();
        let process = self.clients[number].take().expect("it is connected");
        self.timers.remove(&(process.next_step, number));
        self.tell_gateway(GatewayInput::Closed(number as u64));
    }

    pub(super) fn spawn(&mut self, future: impl Future + 'static) -> Task {
        let (future, handle) = abortable(future);
        self.tasks.push(future.map(drop).boxed_local());
        self.has_work.wake_by_ref();
        Task(handle)
    }

    /// Makes a call on the side of the program.
    pub(super) fn call<R>(&mut self, call: Call<R>) -> R {
        self.call_on(&self.node.clone(), call)
    }

    pub(super) fn call_on<R>(&mut self, node: &AppNode, call: Call<R>) -> R {
        self.wait(node.retry(call)).expect("the call succeeds")
    }

    pub(super) fn wait<R>(&mut self, future: impl Future<Output = R>) -> R {
        let mut future = pin!(future);
        let limit = self.clock.now() + Duration::from_secs(5);
        loop {
            if let Some(result) = future.as_mut().now_or_never() {
                return result;
            }
            if !self.settle() {
                self.pass_time();
                assert!(self.clock.now() < limit, "it waits for ever");
            }
        }
    }

    pub(super) fn idle(&mut self, time: Duration) {
        self.wait(self.member.clone().sleep(time));
        self.settle();
    }

    /// Confirms the oldest write that is held.
    pub(super) fn confirm_write(&mut self) {
        let write = self.held_writes.as_mut().and_then(VecDeque::pop_front);
        self.runner.push(Input::Persisted(write.expect("a write is held")));
    }

    /// Makes steps until nothing more happens without time. Returns whether it has made one.
    pub(super) fn settle(&mut self) -> bool {
        let mut has_stepped = false;
        loop {
            let client = self.due.lock().expect("nothing panics").pop_first();
            let is_due = self.runner.next_step().min(self.next_flush) <= self.clock.now();
            if let Some(number) = client {
                self.step_client(number);
            } else if self.has_work.0.swap(false, Ordering::Relaxed) || is_due {
                self.poll_tasks();
                self.step_member();
            } else {
                return has_stepped;
            }
            has_stepped = true;
        }
    }

    /// Sets the clock to the next timer.
    fn pass_time(&mut self) {
        let client = self.timers.first().map_or(Duration::MAX, |(time, _)| *time);
        let next = self.runner.next_step().min(self.next_flush).min(client);
        self.clock.0.fetch_max(next.as_nanos().div_ceil(1000) as u64, Ordering::Relaxed);

        let mut due = self.due.lock().expect("nothing panics");
        for (_, number) in self.timers.range(..=(self.clock.now(), usize::MAX)) {
            due.insert(*number);
        }
    }

    fn poll_tasks(&mut self) {
        let waker = Waker::from(self.has_work.clone());
        let context = &mut Context::from_waker(&waker);
        while self.tasks.poll_next_unpin(context) == Poll::Ready(Some(())) {}
    }

    fn step_client(&mut self, number: usize) {
        let Some(process) = &mut self.clients[number] else { return };
        let mut outputs = Vec::new();
        self.timers.remove(&(process.next_step, number));
        process.next_step = process.runner.step(&mut process.inputs, &mut outputs);
        self.timers.insert((process.next_step, number));
        if process.next_step <= self.clock.now() {
            self.due.lock().expect("nothing panics").insert(number);
        }

        for output in outputs {
            if let ClientOutput::Connect { connection, .. } = output {
                self.clients[number].as_mut().expect("it has stepped").connection = connection;
                self.tell_client(number, |id| ClientInput::Opened(id, "token".into()));
                self.tell_gateway(GatewayInput::Opened(number as u64));
            } else if let ClientOutput::Send(frame) = output {
                self.tell_gateway(GatewayInput::Received(number as u64, frame));
            } else if let ClientOutput::Close(reason) = output {
                panic!("a client closes its connection: {reason:?}");
            }
        }
    }

    fn step_member(&mut self) {
        let now = self.runner.tick();
        let mut requests = Vec::new();
        self.gateway.requests(&mut self.runner.node(), &mut |request| requests.push(request));
        for request in requests {
            self.runner.push(request);
        }

        let mut outputs = Vec::new();
        self.runner.step(&mut outputs);
        for output in outputs {
            let Some(Output::Persist(write)) = self.gateway.observe(output) else { continue };
            match &mut self.held_writes {
                Some(held) => held.push_back(write.id()),
                None => self.runner.push(Input::Persisted(write.id())),
            }
        }

        let mut outputs = Vec::new();
        self.next_flush = self.gateway.flush(now, &mut self.runner.node(), &mut outputs);
        for output in outputs {
            if let GatewayOutput::Send(number, frame) = output {
                self.tell_client(number as usize, |id| ClientInput::Received(id, frame));
                self.tell_gateway(GatewayInput::Sent(number));
            } else if let GatewayOutput::Authenticate(number, _) = output {
                let rights = Some(Rights::trusted("program"));
                self.tell_gateway(GatewayInput::Authenticated(number, rights));
            } else if let GatewayOutput::Close(_, reason) = output {
                panic!("the gateway closes a connection: {reason}");
            }
        }
    }

    fn tell_client(&mut self, number: usize, input: impl FnOnce(u64) -> ClientInput) {
        let Some(process) = &mut self.clients[number] else { return };
        process.inputs.push(input(process.connection));
        self.due.lock().expect("nothing panics").insert(number);
    }

    fn tell_gateway(&mut self, input: GatewayInput) {
        self.gateway.accept(self.clock.now(), input);
        self.has_work.wake_by_ref();
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Platform for Clock {
    fn now(&self) -> Duration {
        Duration::from_micros(self.0.load(Ordering::Relaxed))
    }
}

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Wake for ClientWaker {
    fn wake(self: Arc<Self>) {
        self.due.lock().expect("nothing panics").insert(self.number);
    }
}
