//! The handle of a client.

use std::io;
use std::ops::Deref;
use std::pin::pin;
use std::time::Duration;

use futures_util::future::BoxFuture;
use hamok::{Call, Failure, RunningNode};
use hamok_app::AppNode;
use hamok_app::internal::panics::shielded;
use tokio::runtime::Handle;
use tokio::sync::{OnceCell, oneshot};
use tokio_util::sync::CancellationToken;

use super::connect::{Connect, ConnectError};
use super::driver::Driver;
use crate::threads::NodeThread;

/// A process that uses a group [without joining it](hamok::manual::clients).
///
/// It has the calls, reads, locks, workers and streams of an [`AppNode`], to which it dereferences. Local reads
/// and streams work on what it [follows](hamok::Collection::follow). It reconnects by itself, to any member.
///
/// Without a connection, `status().ready` is false. Once you have begun to read a stream of a client, 64 MiB of
/// items can wait in it, whatever their number.
///
/// **Slow links.** A worker keeps its job during a transfer of up to ten minutes, but the time of `Jobs::claim`
/// passes. If a link becomes several times slower during a transfer, pings wait behind the bytes that are under
/// way. The client then reconnects, and repeats the transfer at the new speed. It keeps its lease, but a guard may
/// end, and a call without `retry` may time out.
///
/// **Comparisons.** `update_if`, `remove_if` and `has` match an [older form](hamok::manual::changing_types) of a
/// value, as on a member. If the client does not follow the key, it first reads the value. That costs one round
/// trip, for which later calls wait, and counts against the rate of a limited user. With `Postcard`, whose types
/// cannot change, the client omits this read and compares the encoding.
///
/// ```no_run
/// use hamok_tokio::{Client, Collection, Map};
///
/// const SCORES: Map<String, u64> = Map::new("scores");
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let token = std::env::var("HAMOK_TOKEN")?;
/// let client = Client::connect(["127.0.0.1:7501", "127.0.0.1:7502"]).token(token).await?;
/// client.retry(SCORES.follow()).await?;
/// client.retry(SCORES.set("ada", 7)).await?;
/// assert_eq!(client.read(|view| view.map(&SCORES).get("ada"))?, Some(7));
/// # Ok(())
/// # }
/// ```
///
/// Clones share one connection, which ends when the last clone and guard is dropped. That drop blocks for about
/// two seconds at most while a lock or a job is being released, so a program may return from `main` with a guard.
///
/// All clients of a process share one thread, so a blocked application loses no lock, unless it must provide
/// [a token](Connect::token_from). The futures run on any executor.
#[derive(Clone, Debug)]
pub struct Client {
    app: AppNode,
    stop: CancellationToken,
}

const SHUTDOWN_TIME: Duration = Duration::from_secs(5);

impl Client {
    /// Connects to one of the [ports for clients](crate::ClientPort) at these addresses.
    ///
    /// An address is `host:port`, or a URL such as `wss://example.com/hamok`. Addresses without a scheme use TLS if
    /// [`tls`](Connect::tls) is called, or any URL has `wss`.
    ///
    /// List all members that serve clients, or a name or a load balancer that leads to them. The client also
    /// learns the addresses that members [advertise](crate::ClientPort::advertise), and tries those last.
    ///
    /// The default port is 443 for `wss`, and 80 for `ws`.
    ///
    /// After a lost connection, the client tries another address, after a random back-off of up to 250 ms. While
    /// all addresses fail, that limit doubles: up to 1 s until the TTL of the client's lease has passed, 2 s while a
    /// call waits, 5 s if it follows or has owned something, and otherwise 30 s. The client also moves if its member
    /// has not answered a ping for a fifth of the lease's TTL.
    ///
    /// It leaves a frozen server after up to 6 s, and then makes short attempts until it reaches another one. With
    /// the default TTL, that leaves 9 s to keep its lease. If a balancer completes the WebSocket handshake itself,
    /// each attempt takes 2 s or more. The lease then survives two failed attempts in a row.
    pub fn connect(addresses: impl IntoIterator<Item = impl Into<String>>) -> Connect {
        Connect::new(addresses.into_iter().map(Into::into).collect())
    }

    /// Gives up the locks, jobs and owned entries of this client, and then closes its session and its connection.
    ///
    /// Running jobs get five seconds to complete, and the group then gets two. Otherwise, or without this call, it
    /// removes those things only after the time of the client's lease. Later calls of all clones fail with `Stopped`.
    pub async fn shutdown(&self) {
        let _wound_down = self.app.wind_down(SHUTDOWN_TIME).await;
        let mut events = self.app.events();
        self.stop.cancel();
        while events.next().await.is_some() {}
    }

    pub(super) async fn start(settings: Connect) -> Result<Self, ConnectError> {
        static THREAD: OnceCell<NodeThread> = OnceCell::const_new();
        let thread = pin!(THREAD.get_or_try_init(|| NodeThread::start("hamok-client")));
        let thread = shielded(thread).await.map_err(ConnectError::System)?;
        let seed = getrandom::u64()
            .map_err(|error| ConnectError::System(io::Error::other(error.to_string())))?;

        let stop = CancellationToken::new();
        let stopped = stop.clone();
        let caller = Handle::try_current().ok();
        let (started, result) = oneshot::channel();
        thread
            .runtime
            .spawn(async move { Driver::new(settings, seed, started, caller).run(stopped).await });

        let app = shielded(result).await.expect("the driver reports how the start ends")?;
        Ok(Self { app, stop })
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

    fn into_future(mut self) -> Self::IntoFuture {
        Box::pin(async move {
            self.prepare()?;
            Client::start(self).await
        })
    }
}
