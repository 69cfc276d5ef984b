//! The task that runs a client: it passes what has arrived, and carries out the outputs.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Wake};
use std::time::Duration;

use hamok::clients::{Client, ClientInput, ClientOutput, Goodbye};
use hamok_app::internal::panics::contain;
use hamok_app::{AppNode, ClientRunner};
use hamok_server::os;
use tokio::runtime::Handle;
use tokio::sync::{Notify, oneshot};
use tokio::task::unconstrained;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use super::connect::{Connect, ConnectError};
use super::connection::{Connection, Shared};
use super::hooks::Hooks;
use super::target::without_query;
use crate::platform;

pub(super) struct Driver {
    runner: ClientRunner,
    shared: Arc<Shared>,
    hooks: Arc<Hooks>,
    wakeup: Arc<Wakeup>,
    /// The configured addresses without their queries, and then the learned ones.
    addresses: Vec<String>,
    /// The current connection or attempt.
    connection: Option<Connection>,
    /// The last failure of each address since the client was last ready.
    failures: BTreeMap<String, Goodbye>,
    /// `None` once the first connection has succeeded or failed.
    start: Option<Start>,
    /// Counts the attempts from a random number on.
    turn: usize,
    _running: mpsc::Sender<()>,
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
        let hooks = Arc::new(Hooks::new(ended, caller.clone()));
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
            addresses: settings
                .addresses
                .iter()
                .map(|address| without_query(address).into())
                .collect(),
            connection: None,
            failures: BTreeMap::new(),
            start: Some(Start { started, deadline: os::now().saturating_add(settings.timeout) }),
            turn: usize::from(seed.to_le_bytes()[0]),
            shared: Arc::new(Shared { settings, caller }),
            _running: running,
        }
    }

    /// Runs the client until its start fails, it is stopped, or it has no handles.
    pub(super) async fn run(&mut self, stop: CancellationToken) {
        let wakeup = Arc::clone(&self.wakeup);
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
                () = poll_fn(|context| self.poll_inputs(context, &mut inputs)) => continue,
                () = wakeup.0.notified() => {}
                // The pings and pongs of WebSocket can use up tokio's budget for this task without any input.
                () = unconstrained(&mut alarm) => {}
            }

            // The other clients get their turn, and further calls share the next frame.
            tokio::task::yield_now().await;
        }
    }

    fn poll_inputs(
        &mut self,
        context: &mut Context<'_>,
        inputs: &mut Vec<ClientInput>,
    ) -> Poll<()> {
        if let Some(connection) = &mut self.connection {
            connection.poll(context, inputs);
        }
        if inputs.is_empty() { Poll::Pending } else { Poll::Ready(()) }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the runner handles the other outputs")]
    fn carry_out(&mut self, output: ClientOutput) {
        match output {
            ClientOutput::Send(frame) => {
                if let Some(connection) = &mut self.connection {
                    connection.send(frame);
                }
            }
            ClientOutput::Connect { connection, address } => self.connect(connection, address),
            ClientOutput::TokenNeeded(_) => {
                if let Some(connection) = &mut self.connection {
                    connection.renew_token(Arc::clone(&self.shared));
                }
            }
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
        let address = &self.addresses[position];
        let target = self.shared.settings.target_at(position, address);

        let mut connection = Connection::new(number, address.clone());
        connection.open(Arc::clone(&self.shared), target, self.turn);
        self.connection = Some(connection);
    }

    fn on_closed(&mut self, reason: Goodbye) {
        let Some(Connection { address, .. }) = self.connection.take() else { return };

        // A start that fails returns its reasons instead.
        if self.start.is_none() {
            if reason.is_refusal() && self.failures.get(&address) != Some(&reason) {
                contain(|| tracing::warn!(%address, %reason, "the client cannot connect"));
            } else if self.failures.is_empty() {
                contain(|| tracing::info!(%address, %reason, "the client has lost its connection"));
            }
        }
        self.failures.insert(address, reason);
    }

    fn on_ready(&mut self) {
        self.failures.clear();
        let Some(start) = self.start.take() else {
            contain(|| tracing::info!("the client is connected again"));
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

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{SinkExt, StreamExt};
    use tokio::net::{TcpListener, TcpStream};
    use tokio::time::timeout;
    use tokio_websockets::{Message, ServerBuilder, WebSocketStream};

    use super::*;
    use crate::clients::socket::{OpenSocket, limit};

    const PATIENCE: Duration = Duration::from_secs(30);

    /// Has a client that runs on the thread of the test.
    struct MockServer {
        listener: TcpListener,
        _started: oneshot::Receiver<Result<AppNode, ConnectError>>,
    }

    impl MockServer {
        async fn start(configure: impl FnOnce(Connect) -> Connect) -> Self {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let settings =
                configure(Connect::new(vec![listener.local_addr().unwrap().to_string()]));
            let (sender, started) = oneshot::channel();
            let mut driver = Driver::new(settings, 1, sender, None);
            tokio::spawn(async move { driver.run(CancellationToken::new()).await });
            Self { listener, _started: started }
        }

        /// Returns the next connection after its first frame.
        async fn accept(&self) -> WebSocketStream<TcpStream> {
            let (stream, _) = timeout(PATIENCE, self.listener.accept()).await.unwrap().unwrap();
            let (_, mut socket) = ServerBuilder::new().accept(stream).await.unwrap();
            assert!(socket.next().await.unwrap().unwrap().is_binary());
            socket
        }
    }

    #[tokio::test]
    async fn endless_pongs_do_not_stop_the_timers() {
        let settings = Connect::new(vec!["127.0.0.1:1".into()]).timeout(Duration::from_millis(200));
        let (sender, started) = oneshot::channel();
        let mut driver = Driver::new(settings, 1, sender, None);

        // This replaces the first attempt to connect. Each 16 of these bytes are a masked pong.
        driver.runner.step(&mut Vec::new(), &mut Vec::new());
        let pongs = Box::new(tokio::io::join(tokio::io::repeat(0x8a), tokio::io::sink()));
        let socket = ServerBuilder::new().serve(limit(pongs, u64::MAX));
        driver.connection = Some(Connection::with_socket(OpenSocket::new(socket, None)));
        tokio::spawn(async move { driver.run(CancellationToken::new()).await });

        let result = timeout(PATIENCE, started).await.expect("the timer has fired").unwrap();
        assert!(matches!(result, Err(ConnectError::TimedOut(_))));
    }

    #[tokio::test]
    async fn a_closed_connection_is_confirmed_and_replaced_without_a_timeout() {
        let server = MockServer::start(|settings| settings).await;
        let mut socket = server.accept().await;

        socket.send(Message::close(None, "")).await.unwrap();
        assert!(socket.next().await.unwrap().unwrap().is_close());
        drop(socket);

        timeout(Duration::from_millis(1500), server.accept()).await.expect("it connects again");
    }

    #[tokio::test]
    async fn a_source_of_tokens_that_panics_is_asked_again() {
        let (calls, counted) = tokio::sync::watch::channel(0);
        let get = move || {
            calls.send_modify(|count| *count += 1);
            assert!(*calls.borrow() > 1, "this test provokes it");
            std::future::ready(Ok("token".to_owned()))
        };

        let server = MockServer::start(|settings| settings.token_from(get)).await;
        server.accept().await;
        assert_eq!(*counted.borrow(), 2);
    }
}
