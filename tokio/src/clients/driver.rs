//! The task that runs a client: it passes what has arrived, and carries out the outputs.

use std::collections::BTreeMap;
use std::io;
use std::pin::pin;
use std::sync::{Arc, mpsc};
use std::task::Wake;
use std::time::Duration;

use hamok::clients::{Client, ClientInput, ClientOutput, Goodbye};
use hamok_app::{AppNode, ClientRunner};
use hamok_server::os;
use tokio::runtime::Handle;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::connect::{Connect, ConnectError};
use super::hooks::Hooks;
use super::socket::{self, Outgoing, Progress};
use super::target::{Target, without_query};
use crate::platform;

pub(super) struct Driver {
    runner: ClientRunner,
    shared: Arc<Shared>,
    hooks: Arc<Hooks>,
    wakeup: Arc<Wakeup>,
    arrived: UnboundedReceiver<ClientInput>,
    /// The configured addresses without their queries, and then the learned ones.
    addresses: Vec<String>,
    connection: Option<Connection>,
    /// The last failure of each address since the client was last ready.
    failures: BTreeMap<String, Goodbye>,
    /// `None` once the first connection has succeeded or failed.
    start: Option<Start>,
    /// Counts the attempts from a random number on.
    turn: usize,
    _running: mpsc::Sender<()>,
}

/// What the tasks of a connection use.
struct Shared {
    settings: Connect,
    /// The runtime that has connected the client.
    caller: Option<Handle>,
    arrivals: UnboundedSender<ClientInput>,
}

/// The current connection or attempt. It ends when it is dropped.
struct Connection {
    address: String,
    frames: UnboundedSender<Outgoing>,
    /// The task of the socket, and those that wait for further tokens.
    tasks: Vec<AbortOnDropHandle<()>>,
}

struct Start {
    started: Started,
    deadline: Duration,
}

type Started = oneshot::Sender<Result<AppNode, ConnectError>>;

#[derive(Default)]
struct Wakeup(Notify);

/// Timers stand still while the machine sleeps, so the client reads its clock this often.
const LONGEST_WAIT: Duration = Duration::from_secs(5);

impl Driver {
    /// Returns a driver that runs on this thread.
    pub(super) fn new(
        settings: Connect,
        seed: u64,
        started: Started,
        caller: Option<Handle>,
    ) -> Self {
        let (running, ended) = mpsc::channel();
        let (arrivals, arrived) = unbounded_channel();
        let hooks = Arc::new(Hooks::new(ended));
        let wakeup = Arc::<Wakeup>::default();
        let known = settings.addresses.iter().map(|address| settings.as_advertised(address));
        let client = Client::with_addresses(known.collect(), seed);

        Self {
            runner: ClientRunner::new(
                client,
                settings.stuck_after,
                hooks.clone(),
                wakeup.clone().into(),
            ),
            hooks,
            wakeup,
            arrived,
            addresses: settings
                .addresses
                .iter()
                .map(|address| without_query(address).into())
                .collect(),
            connection: None,
            failures: BTreeMap::new(),
            start: Some(Start { started, deadline: os::now().saturating_add(settings.timeout) }),
            turn: usize::from(seed.to_le_bytes()[0]),
            shared: Arc::new(Shared { settings, caller, arrivals }),
            _running: running,
        }
    }

    /// Runs the client until its start fails, it is stopped, or it has no handles.
    pub(super) async fn run(&mut self, stop: CancellationToken) {
        let mut inputs = Vec::new();
        let mut outputs = Vec::new();
        let mut alarm = pin!(sleep_until(Instant::now()));
        let mut stopped = pin!(stop.cancelled());

        loop {
            let mut next_step = self.runner.step(&mut inputs, &mut outputs);
            for output in outputs.drain(..) {
                self.carry_out(output);
            }

            self.end_failed_start();
            if let Some(start) = &self.start {
                next_step = next_step.min(start.deadline);
            } else if self.runner.backend().is_none_or(|backend| backend.is_unused()) {
                return;
            }

            // An early step costs less than to move the timer after each one.
            let deadline = Instant::now() + next_step.saturating_sub(os::now()).min(LONGEST_WAIT);
            if alarm.is_elapsed() || deadline < alarm.deadline() {
                alarm.as_mut().reset(deadline);
            }
            tokio::select! {
                biased;
                () = &mut stopped => return,
                _ = self.arrived.recv_many(&mut inputs, usize::MAX) => {}
                () = self.wakeup.0.notified() => {}
                () = &mut alarm => {}
            }

            // The connection and the other clients get their turn, and further calls share the next frame.
            tokio::task::yield_now().await;
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the runner handles the other outputs")]
    fn carry_out(&mut self, output: ClientOutput) {
        match output {
            ClientOutput::Send(frame) => {
                if let Some(connection) = &self.connection {
                    // The connection may have ended, which the next input reports.
                    drop(connection.frames.send(Outgoing { frame, limit: None }));
                }
            }
            ClientOutput::Connect { connection, address } => self.connect(connection, address),
            ClientOutput::TokenNeeded(connection) => self.renew_token(connection),
            ClientOutput::Addresses(addresses) => self.learn(&addresses),
            ClientOutput::Close(reason) => self.on_closed(reason),
            ClientOutput::Ready => self.on_ready(),
            _ => {}
        }
    }

    fn learn(&mut self, all: &[String]) {
        let configured = self.shared.settings.addresses.len();
        self.addresses.truncate(configured);
        self.addresses.extend_from_slice(&all[configured..]);
    }

    fn connect(&mut self, number: u64, position: usize) {
        self.turn = self.turn.wrapping_add(1);
        let turn = self.turn;
        let shared = Arc::clone(&self.shared);
        let target = shared.settings.target_at(position, &self.addresses[position]);
        let (sender, frames) = unbounded_channel();

        let task = tokio::spawn(async move {
            let ended = shared.serve(number, target, turn, frames).await;
            shared
                .pass(ClientInput::Closed(number, ended.unwrap_or_else(|error| error.to_string())));
        });
        self.connection = Some(Connection {
            address: self.addresses[position].clone(),
            frames: sender,
            tasks: vec![AbortOnDropHandle::new(task)],
        });
    }

    fn renew_token(&mut self, number: u64) {
        let Some(connection) = &mut self.connection else { return };
        let shared = Arc::clone(&self.shared);
        let task = tokio::spawn(async move {
            match shared.next_token().await {
                Ok(token) => shared.pass(ClientInput::Token(number, token)),
                Err(error) => tracing::warn!(%error, "the client cannot renew its token"),
            }
        });

        connection.tasks.retain(|task| !task.is_finished());
        connection.tasks.push(AbortOnDropHandle::new(task));
    }

    fn on_closed(&mut self, reason: Goodbye) {
        let Some(Connection { address, .. }) = self.connection.take() else { return };

        // A start that fails returns its reasons instead.
        if self.start.is_none() {
            if reason.is_refusal() && self.failures.get(&address) != Some(&reason) {
                tracing::warn!(%address, %reason, "the client cannot connect");
            } else if self.failures.is_empty() {
                tracing::info!(%address, %reason, "the client has lost its connection");
            }
        }
        self.failures.insert(address, reason);
    }

    fn on_ready(&mut self) {
        self.failures.clear();
        let Some(start) = self.start.take() else {
            tracing::info!("the client is connected again");
            return;
        };

        let node = self.runner.take_node().expect("the client is ready for the first time");
        let backend = self.runner.backend().expect("a node has a backend");
        self.hooks.on_started(backend);
        if let Some(caller) = &self.shared.caller
            && let Some(limit) = self.shared.settings.stuck_after
        {
            platform::show_life(caller, backend, limit);
        }

        // Without a handle, the client stops.
        drop(start.started.send(Ok(node)));
    }

    /// Ends a start that is late, or that one server has refused and no other one has accepted.
    fn end_failed_start(&mut self) {
        let Some(start) = &self.start else { return };
        let is_late = start.deadline <= os::now() || start.started.is_closed();
        let has_tried_all =
            self.addresses.iter().all(|address| self.failures.contains_key(address));

        let error = match self.failures.iter().find(|(_, reason)| reason.is_refusal()) {
            Some((_, Goodbye::TokenTooLong)) => ConnectError::TokenTooLong,
            Some((address, reason)) if is_late || has_tried_all => {
                ConnectError::Refused { address: address.clone(), reason: reason.clone() }
            }
            None if is_late => ConnectError::TimedOut(self.failures.clone().into_iter().collect()),
            Some(_) | None => return,
        };
        if let Some(start) = self.start.take() {
            drop(start.started.send(Err(error)));
        }
    }
}

impl Shared {
    /// Opens a connection, and moves its frames. Returns why it has ended.
    async fn serve(
        &self,
        number: u64,
        target: Option<Target>,
        turn: usize,
        frames: UnboundedReceiver<Outgoing>,
    ) -> io::Result<String> {
        let target = target.ok_or_else(|| io::Error::other("the advertised address is invalid"))?;
        let token = self.next_token().await?;
        // In a box, since the task would otherwise keep the memory of the handshake.
        let socket = Box::pin(self.settings.open(&target, turn)).await?;
        self.pass(ClientInput::Opened(number, token));

        let report = |progress| {
            if let Progress::Received(frame) = progress {
                self.pass(ClientInput::Received(number, frame));
            }
        };
        Ok(socket::run(socket, None, frames, report).await)
    }

    async fn next_token(&self) -> io::Result<String> {
        self.settings.next_token(self.caller.clone()).await
    }

    fn pass(&self, input: ClientInput) {
        // The driver may have ended.
        drop(self.arrivals.send(input));
    }
}

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}
