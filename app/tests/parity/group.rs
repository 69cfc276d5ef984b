//! A group of one member, and its clients. Frames arrive at once.

use std::collections::{BTreeMap, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::Waker;
use std::time::Duration;

use futures_util::FutureExt;
use hamok::clients::{
    Client, ClientInput, ClientOutput, Gateway, GatewayInput, GatewayOutput, GatewaySettings,
    Rights,
};
use hamok::embedding::{Bootstrap, Incarnation, Input, Output};
use hamok::operating::Status;
use hamok::views::NodeView;
use hamok::{Call, Config, Failure, Node, NodeId};
use hamok_app::{AppNode, ClientRunner, Platform, Runner, Settings};

use crate::store::Store;

const TICK: Duration = Duration::from_millis(50);

pub(crate) struct Group {
    pub(crate) member: AppNode,
    pub(crate) gateway: Gateway,
    pub(crate) clients: Vec<Process>,
    runner: Runner,
    clock: Arc<Clock>,
    pub(crate) store: Store,
    /// The time that the store takes for a call.
    pub(crate) store_delay: Duration,
    /// Its results, by the time of their arrival.
    store_results: VecDeque<(Duration, Input)>,
    /// The client of each open connection.
    links: BTreeMap<u64, usize>,
    last_link: u64,
}

pub(crate) struct Process {
    /// `None` refuses its token.
    pub(crate) rights: Option<Rights>,
    /// After this many further frames for the client, the next one is lost with its connection.
    pub(crate) frames_left: Option<u64>,
    /// Whether the frames that it sends are lost.
    pub(crate) is_mute: bool,
    is_offline: bool,
    runner: ClientRunner,
    inputs: Vec<ClientInput>,
    /// The numbers of its last connection, for the gateway and for the client.
    link: u64,
    connection: u64,
}

#[derive(Default)]
struct Clock {
    milliseconds: AtomicU64,
    readings: AtomicU64,
    has_broken_hooks: AtomicBool,
}

impl Group {
    pub(crate) fn new(history_bytes: u64) -> Self {
        Self::with_config(history_bytes, |_| {})
    }

    pub(crate) fn with_config(history_bytes: u64, configure: impl FnOnce(&mut Config)) -> Self {
        Self::with_settings(history_bytes, |settings| configure(&mut settings.config))
    }

    pub(crate) fn with_settings(history_bytes: u64, configure: impl FnOnce(&mut Settings)) -> Self {
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        let mut settings = Settings::new(config, TICK);
        configure(&mut settings);

        let config = settings.config.clone();
        let gateway = Gateway::new(GatewaySettings::default(), &config, TICK);
        let mut node = Node::new(config).unwrap();
        node.keep_history(history_bytes);

        let clock = Arc::new(Clock::default());
        let (runner, member) = Runner::new(node, settings, clock.clone(), Waker::noop().clone());
        let mut group = Self {
            member,
            gateway,
            clients: Vec::new(),
            runner,
            clock,
            store: Store::default(),
            store_delay: Duration::ZERO,
            store_results: VecDeque::new(),
            links: BTreeMap::new(),
            last_link: 0,
        };
        group.pass(40);
        group
    }

    pub(crate) fn connect(&mut self, rights: Rights) -> AppNode {
        let number = self.clients.len();
        let client = Client::new(1, number as u64);
        self.clients.push(Process {
            rights: Some(rights),
            frames_left: None,
            is_mute: false,
            is_offline: false,
            runner: ClientRunner::new(client, None, self.clock.clone(), Waker::noop().clone()),
            inputs: Vec::new(),
            link: 0,
            connection: 0,
        });

        self.pass(10);
        self.clients[number].runner.take_node().expect("it has connected")
    }

    /// Ends the connection of the first client. It can reconnect after `outage`.
    pub(crate) fn offline<R>(&mut self, outage: impl FnOnce(&mut Self) -> R) -> R {
        self.clients[0].is_offline = true;
        self.close(self.clients[0].link);
        let result = outage(self);
        self.clients[0].is_offline = false;
        result
    }

    #[track_caller]
    pub(crate) fn call<R>(&mut self, node: &AppNode, call: Call<R>) -> R {
        self.wait(node.retry(call)).unwrap()
    }

    #[track_caller]
    pub(crate) fn on_member<R>(&mut self, call: Call<R>) -> R {
        self.call(&self.member.clone(), call)
    }

    #[track_caller]
    pub(crate) fn wait<R>(&mut self, future: impl Future<Output = R>) -> R {
        let mut future = pin!(future);
        for _ in 0..10_000 {
            if let Some(result) = future.as_mut().now_or_never() {
                return result;
            }
            if !self.settle() {
                self.clock.milliseconds.fetch_add(5, Ordering::Relaxed);
            }
        }
        panic!("it waits for ever");
    }

    /// Lets the optional hooks of the platform panic.
    pub(crate) fn break_hooks(&self) {
        self.clock.has_broken_hooks.store(true, Ordering::Relaxed);
    }

    pub(crate) fn clock_readings(&self) -> u64 {
        self.clock.readings.load(Ordering::Relaxed)
    }

    /// Continues until the beginning of a later tick.
    pub(crate) fn pass(&mut self, ticks: u64) {
        let tick = u64::try_from(TICK.as_millis()).unwrap();
        for _ in 0..ticks {
            let now = self.clock.milliseconds.load(Ordering::Relaxed);
            self.clock.milliseconds.store((now + 1).next_multiple_of(tick), Ordering::Relaxed);
            self.settle();
        }
    }

    /// Makes steps until nothing happens without time. Returns whether something has happened.
    fn settle(&mut self) -> bool {
        for round in 0..10_000 {
            let mut is_active = false;
            for number in 0..self.clients.len() {
                is_active |= self.step_client(number);
            }
            is_active |= self.step_member();
            if !is_active {
                return round > 0;
            }
        }
        panic!("steps without end");
    }

    fn step_client(&mut self, number: usize) -> bool {
        let process = &mut self.clients[number];
        let mut outputs = Vec::new();
        let has_inputs = !process.inputs.is_empty();
        process.runner.step(&mut process.inputs, &mut outputs);

        let is_active = has_inputs || !outputs.is_empty();
        for output in outputs {
            let link = self.clients[number].link;
            if let ClientOutput::Connect { connection, .. } = output {
                self.open(number, connection);
            } else if let ClientOutput::Send(frame) = output {
                if !self.clients[number].is_mute {
                    self.gateway.accept(self.clock.now(), GatewayInput::Received(link, frame));
                }
            } else if let ClientOutput::Close(_) = output {
                self.close(link);
            }
        }
        is_active
    }

    fn step_member(&mut self) -> bool {
        let now = self.runner.tick();
        let mut requests = Vec::new();
        self.gateway.requests(&mut self.runner.node(), &mut |request| requests.push(request));
        for request in requests {
            self.runner.push(request);
        }

        let mut outputs = Vec::new();
        self.runner.step(&mut outputs);
        let mut is_active = !outputs.is_empty();
        for output in outputs {
            match self.gateway.observe(output) {
                Some(Output::Persist(write)) => self.runner.push(Input::Persisted(write.id())),
                Some(Output::Remote(call)) => {
                    let result = Input::Remote(call.id(), self.store.perform(&call));
                    self.store_results.push_back((now + self.store_delay, result));
                }
                Some(_) | None => {}
            }
        }

        while self.store_results.front().is_some_and(|(at, _)| *at <= now) {
            self.runner.push(self.store_results.pop_front().unwrap().1);
            is_active = true;
        }

        let mut outputs = Vec::new();
        is_active |= self.gateway.flush(now, &mut self.runner.node(), &mut outputs) <= now;
        is_active |= !outputs.is_empty();
        for output in outputs {
            self.carry_out(output);
        }
        is_active
    }

    fn carry_out(&mut self, output: GatewayOutput) {
        let now = self.clock.now();
        if let GatewayOutput::Send(link, frame) = output {
            let Some(&number) = self.links.get(&link) else { return };
            let process = &mut self.clients[number];
            if process.frames_left.take_if(|left| *left == 0).is_some() {
                self.close(link);
                return;
            }

            process.frames_left = process.frames_left.map(|left| left - 1);
            process.inputs.push(ClientInput::Received(process.connection, frame));
            self.gateway.accept(now, GatewayInput::Sent(link));
        } else if let GatewayOutput::Authenticate(link, _) = output {
            let rights = self.clients[self.links[&link]].rights.clone();
            self.gateway.accept(now, GatewayInput::Authenticated(link, rights));
        } else if let GatewayOutput::Close(link, _) = output {
            self.close(link);
        }
    }

    fn open(&mut self, number: usize, connection: u64) {
        let process = &mut self.clients[number];
        if process.is_offline {
            process.inputs.push(ClientInput::Closed(connection, "offline".into()));
            return;
        }

        self.last_link += 1;
        self.links.insert(self.last_link, number);
        process.link = self.last_link;
        process.connection = connection;
        process.inputs.push(ClientInput::Opened(connection, "token".into()));
        self.gateway.accept(self.clock.now(), GatewayInput::Opened(process.link));
    }

    fn close(&mut self, link: u64) {
        let Some(number) = self.links.remove(&link) else { return };
        let process = &mut self.clients[number];
        process.inputs.push(ClientInput::Closed(process.connection, "closed".into()));
        self.gateway.accept(self.clock.now(), GatewayInput::Closed(link));
    }
}

impl Clock {
    fn run_hook(&self) {
        assert!(!self.has_broken_hooks.load(Ordering::Relaxed), "this is part of the test");
    }
}

impl Platform for Clock {
    fn now(&self) -> Duration {
        self.readings.fetch_add(1, Ordering::Relaxed);
        Duration::from_millis(self.milliseconds.load(Ordering::Relaxed))
    }

    fn complete_status(&self, _: &mut Status) {
        self.run_hook();
    }

    fn await_readers(&self, _: &NodeView) {
        self.run_hook();
    }

    fn on_call(&self, _: Option<&Failure>, _: Duration) {
        self.run_hook();
    }

    fn on_unused(&self) {
        self.run_hook();
    }
}

pub(crate) fn trusted() -> Rights {
    Rights::trusted("program")
}
