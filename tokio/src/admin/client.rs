//! Administration over the network.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hamok::NodeId;
use hamok::operating::Index;
use hamok_server::address;
use rustls::AlertDescription::{DecryptError, UnknownCA};
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::archive::Origin;
use super::backup::{Backup, Source};
use super::connection::Connection;
use super::error::{AdminError, Rejection};
use super::local::MemberAction;
use super::protocol::{Request, Task, decode, encode};
use crate::health::group::{CollectionSize, GroupStatus};
use crate::threads::{NodeThread, run_on};
use crate::tls::{Tls, explain};
use crate::transport::Duplex;

/// Administers a group through the address of any of its servers.
///
/// A server with TLS needs the certificate of an [operator](Tls::with_operators). One without TLS only
/// accepts connections from loopback addresses. The methods are those of [`Admin`](crate::admin::Admin), and
/// each opens a connection. If that fails, a change may still take effect.
#[derive(Clone, Debug)]
pub struct Client {
    address: String,
    cluster: Option<String>,
    tls: Option<Tls>,
    thread: Arc<NodeThread>,
}

const STATUS_TIMEOUT: Duration = Duration::from_secs(10);
const TASK_TIMEOUT: Duration = Duration::from_secs(30);
/// A server reads all data once before it sends the first piece of a backup, or completes a snapshot.
const PIECE_TIMEOUT: Duration = Duration::from_secs(300);
const SIGN_INTERVAL: Duration = Duration::from_secs(1);

impl Client {
    /// Starts a thread for the connections to a server.
    pub async fn new(address: impl Into<String>) -> Result<Self, AdminError> {
        let thread = Arc::new(NodeThread::start("hamok-node").await.map_err(AdminError::System)?);
        // A secret is no address, so its replacement only changes what errors show.
        let address = address::shown(&address.into()).to_owned();
        Ok(Self { address, cluster: None, tls: None, thread })
    }

    /// Sets the authority of the servers, and the certificate and key of an operator.
    #[must_use]
    pub fn tls(self, tls: Tls) -> Self {
        Self { tls: Some(tls), ..self }
    }

    /// Makes the server refuse all requests unless it has this [cluster name](crate::Builder::cluster).
    #[must_use]
    pub fn cluster(self, name: impl Into<String>) -> Self {
        Self { cluster: Some(name.into()), ..self }
    }

    /// Returns the state of all members, as the server finds it.
    pub async fn status(&self) -> Result<GroupStatus, AdminError> {
        Ok(self.ask(Task::Status).await?.0)
    }

    /// Begins a backup at one committed index. The server ends it if its output takes less than 8 KiB in ten seconds.
    pub async fn backup(&self) -> Result<Backup, AdminError> {
        self.download(Origin::Group).await
    }

    /// Begins a backup of what the server has applied, which may lack acknowledged changes.
    pub async fn local_backup(&self) -> Result<Backup, AdminError> {
        self.download(Origin::Server).await
    }

    /// Removes, promotes or demotes a member.
    pub async fn change_member(&self, id: NodeId, action: MemberAction) -> Result<(), AdminError> {
        self.ask::<()>(Task::Change(id, action)).await.map(drop)
    }

    /// Transfers leadership to a voter, or to the most up-to-date one.
    pub async fn transfer(&self, to: Option<NodeId>) -> Result<(), AdminError> {
        self.ask::<()>(Task::Transfer(to)).await.map(drop)
    }

    /// Returns the sizes of all collections. The largest is first.
    pub async fn collections(&self) -> Result<Vec<CollectionSize>, AdminError> {
        let ((), mut connection) = self.ask(Task::Collections).await?;
        connection.allow_large_frames();
        let frame = self.run(TASK_TIMEOUT, async move { connection.receive().await }).await;
        let frame = frame.map_err(|error| self.interrupted(&error, "before its reply"))?;
        decode(&frame).ok_or_else(|| self.failed(ErrorKind::InvalidData.into()))
    }

    /// Removes the contents of a collection. Returns the number of removed items.
    pub async fn clear_collection(&self, name: &str) -> Result<u64, AdminError> {
        Ok(self.ask(Task::Clear(name.to_owned())).await?.0)
    }

    /// Removes a collection with its contents and its types.
    pub async fn drop_collection(&self, name: &str) -> Result<(), AdminError> {
        self.ask::<()>(Task::Drop(name.to_owned())).await.map(drop)
    }

    /// Sets the limit of the state, or removes it with `None`.
    pub async fn set_state_limit(&self, bytes: Option<u64>) -> Result<(), AdminError> {
        self.ask::<()>(Task::SetLimit(bytes)).await.map(drop)
    }

    /// Makes the server take a snapshot, and returns its index once it is complete.
    pub async fn snapshot(&self) -> Result<Index, AdminError> {
        Ok(self.ask(Task::Snapshot).await?.0)
    }

    async fn download(&self, origin: Origin) -> Result<Backup, AdminError> {
        let task = Task::Backup { is_local: origin == Origin::Server };
        let (frame, mut connection) = self.first_frame(task).await?;
        self.result_in::<u8>(&frame)?;
        connection.allow_large_frames();

        let (sender, pieces) = mpsc::channel(8);
        let has_progressed = Arc::new(AtomicBool::new(false));
        let signs = Arc::clone(&has_progressed);
        self.thread.runtime.spawn(self.clone().pass_pieces(connection, sender, signs));
        Ok(Backup { origin, source: Source::Server { pieces, has_progressed } })
    }

    /// Ends with the backup, or when its receiver is dropped.
    async fn pass_pieces(
        self,
        mut connection: Connection,
        sender: mpsc::Sender<Result<Vec<u8>, AdminError>>,
        has_progressed: Arc<AtomicBool>,
    ) {
        let mut ticks = interval(SIGN_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let place = tokio::select! {
                biased;
                _ = ticks.tick() => {
                    if has_progressed.swap(false, Ordering::Relaxed) {
                        connection.send_sign().await;
                    }
                    continue;
                }
                place = sender.reserve() => place,
            };
            let Ok(place) = place else { return };

            match within(PIECE_TIMEOUT, connection.receive()).await {
                Ok(piece) if piece.is_empty() => return,
                Ok(piece) => place.send(Ok(piece)),
                Err(error) => {
                    return place.send(Err(self.interrupted(&error, "during the backup")));
                }
            }
        }
    }

    async fn ask<T: DeserializeOwned>(&self, task: Task) -> Result<(T, Connection), AdminError> {
        let (frame, connection) = self.first_frame(task).await?;
        Ok((self.result_in(&frame)?, connection))
    }

    async fn first_frame(&self, task: Task) -> Result<(Vec<u8>, Connection), AdminError> {
        let is_status = task == Task::Status;
        match self.exchange(task).await {
            Ok(reply) => Ok(reply),
            Err(error) if !is_status && is_closed(&error) && self.was_server().await => {
                Err(self.interrupted(&error, "before its reply"))
            }
            Err(error) => Err(self.failed(error)),
        }
    }

    fn result_in<T: DeserializeOwned>(&self, frame: &[u8]) -> Result<T, AdminError> {
        match decode::<Result<T, Rejection>>(frame) {
            Some(reply) => Ok(reply?),
            None if frame.starts_with(b"hamok") => {
                Err(AdminError::OtherVersion(self.address.clone()))
            }
            None => Err(self.failed(ErrorKind::InvalidData.into())),
        }
    }

    /// Sends a request, and returns the first frame of its reply.
    async fn exchange(&self, task: Task) -> io::Result<(Vec<u8>, Connection)> {
        let Self { address, cluster, tls, .. } = self.clone();
        let limit = if task == Task::Status {
            STATUS_TIMEOUT
        } else if task == Task::Snapshot {
            PIECE_TIMEOUT
        } else {
            TASK_TIMEOUT
        };
        let exchange = async move {
            let stream = TcpStream::connect(&address).await?;
            let request = encode(&Request { cluster, task });
            match tls {
                Some(tls) => send(Box::new(tls.connect(&address, stream).await?), &request).await,
                None => send_unencrypted(stream, &request).await,
            }
        };
        self.run(limit, exchange).await
    }

    async fn run<T: Send + 'static>(
        &self,
        limit: Duration,
        task: impl Future<Output = io::Result<T>> + Send + 'static,
    ) -> io::Result<T> {
        let result = run_on(&self.thread.runtime, within(limit, task)).await;
        result.unwrap_or_else(|it| Err(it.into()))
    }

    /// After a connection was closed: whether its server has stopped or restarted. Another program, or a
    /// server with other settings for TLS, closes the next connection, too.
    async fn was_server(&self) -> bool {
        let probe = || async { self.exchange(Task::Status).await.err() };
        // The listener of a process that ends may outlast its connections for a moment.
        for _ in 0..3 {
            if probe().await.is_none_or(|it| it.kind() == ErrorKind::ConnectionRefused) {
                return true;
            }
        }
        false
    }

    fn interrupted(&self, error: &io::Error, when: &str) -> AdminError {
        let cause =
            if is_closed(error) { "has stopped, or closed the connection" } else { "is silent" };
        let text = format!(
            "the server {cause} {when}; check its log, and try again or ask another server"
        );
        let (address, error) = (self.address.clone(), io::Error::new(error.kind(), text));
        AdminError::Connection { address, error }
    }

    fn failed(&self, error: io::Error) -> AdminError {
        let text = match error.get_ref().and_then(|inner| inner.downcast_ref()) {
            Some(rustls::Error::AlertReceived(UnknownCA | DecryptError)) => {
                return Rejection::NotAnOperator.into();
            }
            _ if address::split(&self.address).is_none() => {
                "an address needs a host and a port, such as 127.0.0.1:7401".into()
            }
            None if error.kind() == ErrorKind::InvalidData => {
                "it needs TLS, or it is not the address of a hamok node".into()
            }
            None if error.kind() == ErrorKind::UnexpectedEof => {
                "closed early; check that a hamok node runs there, and that both or neither use TLS"
                    .into()
            }
            Some(_) | None => explain(&error),
        };
        AdminError::Connection {
            address: self.address.clone(),
            error: io::Error::new(error.kind(), text),
        }
    }
}

/// Returns the first frame of the reply.
async fn send(stream: Box<dyn Duplex>, request: &[u8]) -> io::Result<(Vec<u8>, Connection)> {
    let mut connection = Connection::new(stream);
    connection.send(request).await?;
    Ok((connection.receive().await?, connection))
}

async fn send_unencrypted(stream: TcpStream, request: &[u8]) -> io::Result<(Vec<u8>, Connection)> {
    #[cfg(target_os = "linux")]
    let ends = hamok_server::internal::socket_owners::Ends {
        own: stream.local_addr()?,
        other: stream.peer_addr()?,
        is_outgoing: true,
    };
    let result = send(Box::new(stream), request).await;

    #[cfg(target_os = "linux")]
    if result.as_ref().is_err_and(is_closed)
        && let Some(refusal) = crate::users::explain_refusal(ends).await
    {
        return Err(refusal);
    }
    result
}

fn is_closed(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe
    )
}

async fn within<T>(limit: Duration, task: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(limit, task).await?
}
