//! The handle of a client, and the task that runs it.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;
use std::task::Wake;
use std::time::Duration;

use futures_util::future::BoxFuture;
use hamok::clients::{self, ClientInput, ClientOutput, Goodbye};
use hamok::{Bytes, Call, Failure, RunningNode};
use hamok_app::{AppNode, ClientRunner, Platform};
use hamok_server::os;
use tokio::runtime::Handle;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::{Notify, OnceCell, oneshot};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::connect::{Connect, ConnectError};
use super::socket;
use crate::threads::NodeThread;
use crate::{measure, platform};

/// A process that uses a group [without joining it](hamok::manual::clients).
///
/// It has the calls, reads, locks, workers and streams of an [`AppNode`], to which it dereferences. Local reads
/// and streams work on what it [follows](hamok::Collection::follow). It reconnects by itself, to any member.
///
/// ```no_run
/// use hamok_tokio::{Client, Collection, Map};
///
/// const SCORES: Map<String, u64> = Map::new("scores");
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let client = Client::connect(["127.0.0.1:7501", "127.0.0.1:7502"]).token("secret").await?;
/// client.retry(SCORES.follow()).await?;
/// client.retry(SCORES.set("ada", 7)).await?;
/// assert_eq!(client.read(|view| view.map(&SCORES).get("ada"))?, Some(7));
/// # Ok(())
/// # }
/// ```
///
/// Clones share one connection, which ends when the last clone and guard is dropped. All clients of a process
/// share one thread, so a blocked application loses no lock. The futures run on any executor.
#[derive(Clone, Debug)]
pub struct Client {
    app: AppNode,
    stop: CancellationToken,
}

/// Runs one client.
struct Driver {
    settings: Arc<Connect>,
    runner: ClientRunner,
    arrivals: UnboundedSender<ClientInput>,
    /// The position of the current address, the frames for it, and its task.
    connection: Option<(usize, UnboundedSender<socket::Outgoing>, AbortOnDropHandle<()>)>,
    /// Until the first connection: who waits for it, and the last failure of each address.
    start: Option<(Started, BTreeMap<String, Goodbye>)>,
    /// Whether a lost connection was logged.
    is_down: bool,
    caller: Option<Handle>,
    turn: usize,
}

type Started = oneshot::Sender<Result<AppNode, ConnectError>>;

#[derive(Default)]
struct Wakeup(Notify);

struct Clock;

const SHUTDOWN_TIME: Duration = Duration::from_secs(5);

/// Timers stand still while the machine sleeps, so the client reads its clock this often.
const LONGEST_WAIT: Duration = Duration::from_secs(5);

impl Client {
    /// Connects to one of the [ports for clients](crate::ClientPort) at these addresses, each as `host:port`.
    ///
    /// List all members that serve clients, or a name or a load balancer that leads to them.
    pub fn connect(addresses: impl IntoIterator<Item = impl Into<String>>) -> Connect {
        Connect::new(addresses.into_iter().map(Into::into).collect())
    }

    /// Gives up the locks, jobs and owned entries of this client, and then closes its session and its connection.
    ///
    /// Running jobs get five seconds to complete. Without this call, the group removes those things only after
    /// the time of the client's lease. Later calls of all clones fail with `Stopped`.
    pub async fn shutdown(&self) {
        let _wound_down = self.app.wind_down(SHUTDOWN_TIME).await;
        let mut events = self.app.events();
        self.stop.cancel();
        while events.next().await.is_some() {}
    }

    pub(super) async fn start(settings: Connect) -> Result<Self, ConnectError> {
        static THREAD: OnceCell<NodeThread> = OnceCell::const_new();
        let thread = THREAD.get_or_try_init(|| NodeThread::start("hamok-client")).await;
        let thread = thread.map_err(ConnectError::System)?;
        let seed = getrandom::u64()
            .map_err(|error| ConnectError::System(std::io::Error::other(error.to_string())))?;
        let (stop, (started, result)) = (CancellationToken::new(), oneshot::channel());
        thread.runtime.spawn(Driver::run(
            settings,
            seed,
            started,
            stop.clone(),
            Handle::try_current().ok(),
        ));
        Ok(Self { app: result.await.expect("the driver reports how the start ends")?, stop })
    }
}

impl Driver {
    async fn run(
        settings: Connect,
        seed: u64,
        started: Started,
        stop: CancellationToken,
        caller: Option<Handle>,
    ) {
        let (wakeup, (arrivals, mut arrived)) = (Arc::<Wakeup>::default(), unbounded_channel());
        let (client, give_up_at) = (
            clients::Client::new(settings.addresses.len(), seed),
            os::now().saturating_add(settings.timeout),
        );
        let runner = ClientRunner::new(
            client,
            settings.stuck_after,
            Arc::new(Clock),
            Arc::clone(&wakeup).into(),
        );
        let (settings, start) = (Arc::new(settings), Some((started, BTreeMap::new())));
        let (connection, is_down, turn) = (None, false, usize::from(seed.to_le_bytes()[0]));
        let mut driver =
            Self { settings, runner, arrivals, connection, start, is_down, caller, turn };
        let (mut inputs, mut outputs) = (Vec::new(), Vec::new());
        let (mut alarm, mut stopped) =
            (Box::pin(sleep_until(Instant::now())), Box::pin(stop.cancelled()));
        loop {
            let mut next = driver.runner.step(&mut inputs, &mut outputs);
            outputs.drain(..).for_each(|output| driver.carry_out(output));
            if let Some((started, failures)) =
                driver.start.take_if(|it| give_up_at <= os::now() || it.0.is_closed())
            {
                drop(started.send(Err(ConnectError::TimedOut(failures.into_iter().collect()))));
            }
            match driver.runner.backend() {
                None if driver.start.is_some() => next = next.min(give_up_at),
                Some(backend) if !backend.is_unused() => {}
                None | Some(_) => return,
            }
            // An early step costs less than to move the timer after each one.
            let deadline = Instant::now() + next.saturating_sub(os::now()).min(LONGEST_WAIT);
            if alarm.is_elapsed() || deadline < alarm.deadline() {
                alarm.as_mut().reset(deadline);
            }
            tokio::select! {
                biased;
                () = &mut stopped => return,
                _ = arrived.recv_many(&mut inputs, usize::MAX) => {}
                () = wakeup.0.notified() => {}
                () = &mut alarm => {}
            }
            // The connection and the other clients get their turn, and further calls share the next frame.
            tokio::task::yield_now().await;
        }
    }

    fn carry_out(&mut self, output: ClientOutput) {
        if let ClientOutput::Send(frame) = output {
            // The connection may have ended, which the client is about to learn.
            self.connection
                .as_ref()
                .map(|(_, frames, _)| frames.send((frame, clients::MAX_FRAME_BYTES)));
        } else if let ClientOutput::Connect { connection, address } = output {
            self.connect(connection, address);
        } else if let ClientOutput::Close(reason) = output {
            self.on_closed(reason);
        } else if output == ClientOutput::Ready {
            self.on_ready();
        }
    }

    fn connect(&mut self, number: u64, position: usize) {
        let (settings, arrivals, (sender, frames)) =
            (Arc::clone(&self.settings), self.arrivals.clone(), unbounded_channel());
        self.turn = self.turn.wrapping_add(1);
        let (turn, caller) = (self.turn, self.caller.clone());
        let task = tokio::spawn(async move {
            let pass = |input| drop(arrivals.send(input));
            let opened = async {
                let token = settings.next_token(caller).await?;
                Ok::<_, std::io::Error>((
                    settings.open(&settings.addresses[position], turn).await?,
                    token,
                ))
            };
            let reason = match Box::pin(opened).await {
                Ok((socket, token)) => {
                    pass(ClientInput::Opened(number, token));
                    let report = |frame: Option<Bytes>| {
                        frame.into_iter().for_each(|it| pass(ClientInput::Received(number, it)))
                    };
                    socket::run(socket, frames, report).await
                }
                Err(error) => error.to_string(),
            };
            pass(ClientInput::Closed(number, reason));
        });
        self.connection = Some((position, sender, AbortOnDropHandle::new(task)));
    }

    fn on_closed(&mut self, reason: Goodbye) {
        let Some((position, ..)) = self.connection.take() else { return };
        let address = self.settings.addresses[position].clone();
        let is_final =
            matches!(reason, Goodbye::Unauthorized | Goodbye::Incompatible | Goodbye::WrongGroup);
        if let Some((started, _)) = self.start.take_if(|_| is_final) {
            drop(started.send(Err(ConnectError::Refused { address, reason })));
        } else if let Some((_, failures)) = &mut self.start {
            failures.insert(address, reason);
        } else if is_final {
            tracing::warn!(%address, %reason, "the client cannot connect");
        } else if !std::mem::replace(&mut self.is_down, true) {
            tracing::info!(%address, %reason, "the client has lost its connection");
        }
    }

    fn on_ready(&mut self) {
        if std::mem::take(&mut self.is_down) {
            tracing::info!("the client is connected again");
        }
        let Some(((started, _), node)) = self.start.take().zip(self.runner.take_node()) else {
            return;
        };
        if let (Some(caller), Some(limit), Some(backend)) =
            (&self.caller, self.settings.stuck_after, self.runner.backend())
        {
            platform::show_life(caller, backend, limit);
        }
        // Without a handle, the client stops.
        drop(started.send(Ok(node)));
    }
}

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

impl Platform for Clock {
    fn now(&self) -> Duration {
        os::now()
    }

    fn task(&self) -> Option<u64> {
        Some(platform::current_task())
    }

    fn on_call(&self, failure: Option<&Failure>, duration: Duration) {
        measure::call(failure, duration);
    }
}

impl Deref for Client {
    type Target = AppNode;

    fn deref(&self) -> &AppNode {
        &self.app
    }
}

impl RunningNode for Client {
    async fn call<R: Send>(&self, call: Call<R>) -> Result<R, Failure> {
        self.app.call(call).await
    }

    async fn retry<R: Send>(&self, call: Call<R>) -> Result<R, Failure> {
        self.app.retry(call).await
    }

    fn read<R>(&self, read: impl FnOnce(&hamok::Node) -> R) -> R {
        self.app.read(read)
    }

    async fn sleep(&self, duration: Duration) {
        self.app.sleep(duration).await;
    }
}

impl IntoFuture for Connect {
    type Output = Result<Client, ConnectError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async {
            self.check()?;
            Client::start(self).await
        })
    }
}
