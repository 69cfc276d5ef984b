//! One member and its clients, without faults. In each round, the frames of the last one arrive.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use hamok::clients::{
    Client, ClientInput, ClientOutput, Gateway, GatewayInput, GatewayOutput, GatewaySettings,
    Rights,
};
use hamok::{Bootstrap, Config, Incarnation, Input, Node, NodeId, Output};
use hamok_app::{AppNode, ClientRunner, Runner, Settings};

use crate::deployments::process::{Clock, Tasks, Wakeup};

pub(super) struct Group {
    pub(super) member: AppNode,
    pub(super) tasks: Tasks,
    pub(super) round: Duration,
    runner: Runner,
    wakeup: Arc<Wakeup>,
    gateway: Gateway,
    users: Vec<User>,
    /// The user of each open connection of the gateway.
    links: BTreeMap<u64, usize>,
    last_link: u64,
    time: Arc<AtomicU64>,
    clock: Arc<Clock>,
}

struct User {
    /// `None` once its process has ended.
    runner: Option<ClientRunner>,
    rights: Rights,
    tasks: Tasks,
    inputs: Vec<ClientInput>,
    wakeup: Arc<Wakeup>,
    due: Duration,
    /// The numbers of its last connection, for the gateway and for the client.
    link: u64,
    connection: u64,
}

impl Group {
    pub(super) fn new(round: Duration, configure: impl FnOnce(&mut Config)) -> Self {
        let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        configure(&mut config);
        let gateway = Gateway::new(GatewaySettings::default(), &config, TICK);
        let node = Node::new(config.clone()).expect("the settings are valid");

        let time = Arc::default();
        let clock = Clock::new(&time, 1_000);
        let settings = Settings::new(config, TICK);
        let wakeup = Arc::new(Wakeup::default());
        let (runner, member) =
            Runner::new(node, settings, clock.clone(), Arc::clone(&wakeup).into());
        let mut group = Self {
            member,
            tasks: Tasks::default(),
            round,
            runner,
            wakeup,
            gateway,
            users: Vec::new(),
            links: BTreeMap::new(),
            last_link: 0,
            time,
            clock,
        };
        group.run_for(Duration::from_secs(2));
        group
    }

    /// Starts a client, and runs these tasks on it. Returns its number.
    pub(super) fn connect(
        &mut self,
        rights: Rights,
        start: impl FnOnce(AppNode, &mut Tasks),
    ) -> usize {
        let number = self.users.len();
        let wakeup = Arc::new(Wakeup::default());
        let client = Client::new(1, number as u64);
        let runner =
            ClientRunner::new(client, None, self.clock.clone(), Arc::clone(&wakeup).into());
        self.users.push(User {
            runner: Some(runner),
            rights,
            tasks: Tasks::default(),
            inputs: Vec::new(),
            wakeup,
            due: Duration::ZERO,
            link: 0,
            connection: 0,
        });

        self.run_for(Duration::from_millis(500));
        let user = &mut self.users[number];
        let node = user.runner.as_mut().and_then(ClientRunner::take_node);
        start(node.expect("nothing prevents its connection"), &mut user.tasks);
        number
    }

    /// Ends a client at once, as a crash does.
    pub(super) fn kill(&mut self, number: usize) {
        self.users[number].runner = None;
        self.users[number].tasks = Tasks::default();
        self.close(self.users[number].link);
    }

    pub(super) fn clock(&self) -> Arc<Clock> {
        Arc::clone(&self.clock)
    }

    pub(super) fn run_for(&mut self, time: Duration) {
        let end = self.clock.world_time() + time;
        while self.clock.world_time() < end {
            self.time.fetch_add(self.round.as_nanos() as u64, Relaxed);
            for number in 0..self.users.len() {
                self.step_client(number);
            }

            self.tasks.run();
            self.step_member();
            while self.wakeup.take() || self.runner.next_step() <= self.clock.world_time() {
                self.step_member();
            }
        }
    }

    fn step_client(&mut self, number: usize) {
        let now = self.clock.world_time();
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
            if let Some(Output::Persist(write)) = self.gateway.observe(output) {
                self.runner.push(Input::Persisted(write.id()));
            }
        }

        let mut outputs = Vec::new();
        self.gateway.flush(now, &mut self.runner.node(), &mut outputs);
        for output in outputs {
            self.carry_out(now, output);
        }
    }

    fn carry_out(&mut self, now: Duration, output: GatewayOutput) {
        if let GatewayOutput::Send(link, frame) = output {
            let Some(&number) = self.links.get(&link) else { return };
            let user = &mut self.users[number];
            user.inputs.push(ClientInput::Received(user.connection, frame));
            self.gateway.accept(now, GatewayInput::Sent(link));
        } else if let GatewayOutput::Authenticate(link, _) = output {
            let rights = self.links.get(&link).map(|number| self.users[*number].rights.clone());
            self.gateway.accept(now, GatewayInput::Authenticated(link, rights));
        } else if let GatewayOutput::Close(link, _) = output {
            self.close(link);
        }
    }

    fn open(&mut self, number: usize, connection: u64) {
        self.last_link += 1;
        self.links.insert(self.last_link, number);

        let user = &mut self.users[number];
        user.link = self.last_link;
        user.connection = connection;
        user.inputs.push(ClientInput::Opened(connection, "token".into()));
        self.gateway.accept(self.clock.world_time(), GatewayInput::Opened(user.link));
    }

    fn close(&mut self, link: u64) {
        let Some(number) = self.links.remove(&link) else { return };
        let user = &mut self.users[number];
        user.inputs.push(ClientInput::Closed(user.connection, "closed".into()));
        self.gateway.accept(self.clock.world_time(), GatewayInput::Closed(link));
    }
}

pub(super) const TICK: Duration = Duration::from_millis(50);
