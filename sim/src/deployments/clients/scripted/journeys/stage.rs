//! The network of a journey, and the rules that hold after each of its steps.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hamok::Lock;
use hamok::clients::{
    ClientEvent, ClientInput, ClientOutput, GatewayInput, GatewayOutput, Goodbye, Rights,
};
use hamok_app::LockGuard;

use super::member::Member;
use crate::deployments::clients::links::{Delivery, Direction, Line, Link, Links};
use crate::deployments::clients::process::ClientProcess;
use crate::deployments::clients::protocol::ClientModel;
use crate::deployments::pid::Pid;
use crate::deployments::process::Clock;
use crate::setup::Rng;

pub(super) const SEAT: Lock<()> = Lock::new("seat");
pub(super) const BALANCER: &str = "balancer.test:443";
pub(super) const SERVERS: [&str; 4] = ["a.test:7501", "b.test:7501", "c.test:7501", "d.test:7501"];

pub(super) struct ClientStage {
    pub(super) now: Duration,
    pub(super) member: Member,
    pub(super) client: ClientProcess,
    pub(super) links: Links,
    /// The conditions of new connections.
    pub(super) line: Line,
    pub(super) is_released: bool,
    /// The servers to which the balancer passes the next connections. After them, it takes the first server.
    pub(super) routes: VecDeque<usize>,
    /// The server of each attempt so far.
    pub(super) attempts: Vec<usize>,
    /// The token that the program of the client presents.
    pub(super) token: String,
    /// The tokens that the servers accept.
    pub(super) accounts: BTreeMap<String, Rights>,
    pub(super) check: Check,
    /// The number of checks that have begun.
    pub(super) checks: usize,
    pub(super) guard: Option<LockGuard>,
    pub(super) promise: Promise,
    /// What the application has received, and the journey has not expected yet.
    pub(super) reports: Vec<ClientEvent>,
    servers: [Server; SERVERS.len()],
    /// The connection whose handshake waits for a frozen server.
    hanging: Option<u64>,
    time: Arc<AtomicU64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Server {
    Running,
    /// It refuses connections.
    Stopped,
    /// It completes a handshake only once it runs again.
    Frozen,
    /// It is frozen behind a proxy that completes the handshake.
    Mute,
}

/// What the check of a token does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Check {
    Takes(Duration),
    Hangs,
    IsUnavailable,
}

/// What the faults so far must leave of the lock of the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Promise {
    ValidGuard,
    Lease,
    Nothing,
}

impl ClientStage {
    /// Starts a client with these addresses. Its token has these rights.
    pub(super) fn new(addresses: &[&str], rights: Rights, rng: &mut Rng) -> Self {
        let now = Duration::from_secs(100);
        let time = Arc::new(AtomicU64::new(now.as_nanos() as u64));
        let addresses = Vec::from_iter(addresses.iter().map(ToString::to_string));
        let mut client = ClientProcess::new(addresses.clone(), rng.raw(), Clock::new(&time, 1_000));
        client.model = Some(ClientModel::with_addresses(&addresses, 0));

        Self {
            now,
            member: Member::new(1, now),
            client,
            links: Links::default(),
            line: Line::draw_slow(rng),
            is_released: false,
            routes: VecDeque::new(),
            attempts: Vec::new(),
            token: "token".into(),
            accounts: BTreeMap::from([("token".into(), rights)]),
            check: Check::Takes(Duration::from_millis(rng.magnitude(1, 100))),
            checks: 0,
            guard: None,
            promise: Promise::ValidGuard,
            reports: Vec::new(),
            servers: [Server::Running; SERVERS.len()],
            hanging: None,
            time,
        }
    }

    /// Changes a server. Unless it runs, its connections never work again.
    pub(super) fn set_server(&mut self, server: usize, state: Server) {
        self.servers[server] = state;
        if self.attempts.last() == Some(&server)
            && let Some(connection) = self.hanging.take()
        {
            self.shake_hands(connection, server);
            if state == Server::Running {
                // The attempt may have too little time left.
                self.link().may_end = true;
            }
        }

        let Some(id) = self.client.link else { return };
        if self.links.all[id].server != Pid(server) {
            return;
        }

        match state {
            Server::Running => {}
            Server::Stopped => self.links.reset(self.now, id),
            Server::Frozen | Server::Mute => {
                self.silence(Direction::ToGateway);
                self.silence(Direction::ToClient);
            }
        }
    }

    /// Lets the connection deliver nothing further in one direction.
    pub(super) fn silence(&mut self, direction: Direction) {
        let link = self.link();
        link.may_end = true;
        link.block(direction, NEVER);
    }

    pub(super) fn link(&mut self) -> &mut Link {
        &mut self.links.all[self.client.link.expect("the client has a connection")]
    }

    /// Does the next work. Returns false if none is due until `end`, which then is the time.
    pub(super) fn advance(&mut self, end: Duration) -> bool {
        let delivery = self.links.next_time().unwrap_or(NEVER);
        let due = delivery.min(self.member.due).min(self.client.due);
        self.now = due.min(end).max(self.now);
        self.time.store(self.now.as_nanos() as u64, Ordering::Relaxed);
        if due > end {
            return false;
        }

        if due == delivery {
            match self.links.take_next().expect("it is due") {
                Delivery::Gateway(_, input) => self.member.accept(self.now, input),
                Delivery::Client(_, input) => self.client.pass(self.now, input),
            }
        } else if due == self.member.due {
            let applied = self.member.node.status().applied;
            self.step_member();
            if self.member.node.status().applied > applied {
                self.check_guard();
            }
        } else {
            self.step_client();
            self.check_guard();
        }
        true
    }

    pub(super) fn is_locked(&self) -> bool {
        self.member.node.lock(&SEAT).holders().next().is_some()
    }

    #[track_caller]
    pub(super) fn require(&self, holds: bool, text: std::fmt::Arguments<'_>) {
        assert!(holds, "{text}, at {:.2?} on {:?}", self.now, self.line);
    }

    fn check_guard(&self) {
        let Some(guard) = &self.guard else { return };
        let is_valid = guard.fence().is_some();
        let is_locked = self.is_locked();
        self.require(is_locked || !is_valid, format_args!("a guard outlasts its lock"));

        let is_kept = match self.promise {
            Promise::ValidGuard => is_valid,
            Promise::Lease => is_locked,
            Promise::Nothing => true,
        };
        self.require(
            is_kept,
            format_args!("the client loses its {:?} without a cause", self.promise),
        );
    }

    fn check_cause(&self, id: usize, side: &str, reason: &Goodbye) {
        let has_cause = self.links.all[id].may_end || self.member.is_isolated;
        self.require(
            has_cause,
            format_args!("the {side} disconnects as {reason:?} without a cause"),
        );
    }

    fn step_member(&mut self) {
        for output in self.member.step(self.now) {
            if let GatewayOutput::Send(id, frame) = output {
                self.links.send_to_client(self.now, id as usize, frame);
            } else if let GatewayOutput::Close(id, reason) = output {
                self.check_cause(id as usize, "gateway", &reason);
                self.links.close(self.now, id as usize);
            } else if let GatewayOutput::Authenticate(id, token) = output {
                self.check_token(id, &token);
            } else if let GatewayOutput::CancelCheck(id) = output {
                self.member.accept(self.now, GatewayInput::CheckUnavailable(id));
            }
        }
    }

    /// The result is that of the moment at which the check begins.
    fn check_token(&mut self, id: u64, token: &str) {
        self.checks += 1;
        let rights = self.accounts.get(token).cloned();
        let link = &mut self.links.all[id as usize];
        link.may_end |= rights.is_none() || !matches!(self.check, Check::Takes(_));

        let server = link.server;
        match self.check {
            Check::Takes(time) => {
                let input = GatewayInput::Authenticated(id, rights);
                self.links.post(self.now + time, Delivery::Gateway(server, input));
            }
            Check::Hangs => {}
            Check::IsUnavailable => {
                self.member.accept(self.now, GatewayInput::CheckUnavailable(id))
            }
        }
    }

    fn step_client(&mut self) {
        let mut outputs = Vec::new();
        if let Err(violation) = self.client.step(self.now, &mut outputs) {
            self.require(false, format_args!("{}", violation.text));
        }
        self.client.take_node();
        if let Some(model) = &self.client.model
            && let Some(node) = &self.client.node
            && let Err(text) = node.read(|view| model.check_status(view))
        {
            self.require(false, format_args!("{text}"));
        }
        self.client.run_tasks(self.now);

        for output in outputs {
            self.carry_out(output);
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "an adapter ignores the other outputs")]
    fn carry_out(&mut self, output: ClientOutput) {
        match output {
            ClientOutput::Connect { connection, address } => self.dial(connection, address),
            ClientOutput::Send(frame) => {
                if let Some(id) = self.client.link {
                    self.links.send_to_gateway(self.now, id, frame);
                }
            }
            ClientOutput::Close(reason) => {
                self.hanging = None;
                if let Some(id) = self.client.link.take() {
                    self.links.all[id].may_end |= self.member.is_isolated;
                    self.check_cause(id, "client", &reason);
                    self.links.pass_to_gateway(self.now, id, GatewayInput::Closed(id as u64));
                }
            }
            ClientOutput::TokenNeeded(connection) => {
                self.client.pass(self.now, ClientInput::Token(connection, self.token.clone()));
            }
            ClientOutput::Report(report) => self.reports.push(report),
            ClientOutput::Addresses(addresses) => self.client.addresses = addresses,
            _ => {}
        }
    }

    fn dial(&mut self, connection: u64, address: usize) {
        let direct = SERVERS.iter().position(|server| *server == self.client.addresses[address]);
        let server = direct.or_else(|| self.routes.pop_front()).unwrap_or(0);
        self.attempts.push(server);
        self.shake_hands(connection, server);
    }

    fn shake_hands(&mut self, connection: u64, server: usize) {
        // TCP and TLS take a round trip each, before the one of WebSocket.
        let round_trip = 2 * self.line.latency;
        let secured = self.now + 2 * round_trip;
        match self.servers[server] {
            Server::Running => {
                let mut link = Link::new(0, connection, Pid(server), self.line);
                link.is_released = self.is_released;
                link.may_end = self.has_other_group() || !self.accounts.contains_key(&self.token);
                self.client.link = Some(self.links.open(secured, link, &self.token));
            }
            Server::Stopped => {
                let refused = ClientInput::Closed(connection, "refused".into());
                self.links.post(self.now + round_trip, Delivery::Client(0, refused));
            }
            Server::Frozen => self.hanging = Some(connection),
            Server::Mute => {
                let opened = ClientInput::Opened(connection, self.token.clone());
                self.links.post(secured + round_trip, Delivery::Client(0, opened));
            }
        }
    }

    fn has_other_group(&self) -> bool {
        let group = self.member.node.status().group;
        self.client.node.as_ref().is_some_and(|node| node.status().group != group)
    }
}

const NEVER: Duration = Duration::from_secs(1_000_000);
