//! Administration over the network.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use hamok::NodeId;
use rustls::AlertDescription::{DecryptError, UnknownCA};
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::archive::Origin;
use super::backup::{Backup, Source};
use super::connection::Connection;
use super::error::{AdminError, Rejection};
use super::local::MemberAction;
use super::protocol::{Request, Task, decode, encode};
use crate::health::group::GroupStatus;
use crate::threads::NodeThread;
use crate::tls::{Tls, explain};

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
/// A server reads all data once before it sends the first piece of a backup.
const PIECE_TIMEOUT: Duration = Duration::from_secs(300);

impl Client {
    /// Starts a thread for the connections to a server.
    pub async fn new(address: impl Into<String>) -> Result<Self, AdminError> {
        let thread = Arc::new(NodeThread::start().await.map_err(AdminError::System)?);
        Ok(Self { address: address.into(), cluster: None, tls: None, thread })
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

    /// Begins a backup at one committed index. The server ends it if it is not read for ten seconds.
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

    async fn download(&self, origin: Origin) -> Result<Backup, AdminError> {
        let ((), mut connection) =
            self.ask(Task::Backup { is_local: origin == Origin::Server }).await?;
        connection.allow_large_frames();
        let ((sender, pieces), client) = (mpsc::channel(8), self.clone());
        self.thread.runtime.spawn(async move {
            loop {
                match within(PIECE_TIMEOUT, connection.receive()).await {
                    Ok(piece) if piece.is_empty() => return Ok(()),
                    Ok(piece) => sender.send(Ok(piece)).await?,
                    Err(error) => return sender.send(Err(client.failed(error))).await,
                }
            }
        });
        Ok(Backup { origin, source: Source::Server(pieces) })
    }

    async fn ask<T: DeserializeOwned>(&self, task: Task) -> Result<(T, Connection), AdminError> {
        let Self { address, cluster, tls, .. } = self.clone();
        let limit = if task == Task::Status { STATUS_TIMEOUT } else { TASK_TIMEOUT };
        let exchange = self.thread.runtime.spawn(within(limit, async move {
            let stream = TcpStream::connect(&address).await?;
            let mut connection = match tls {
                Some(tls) => Connection::new(Box::new(tls.connect(&address, stream).await?)),
                None => Connection::new(Box::new(stream)),
            };
            connection.send(&encode(&Request { cluster, task })).await?;
            Ok((connection.receive().await?, connection))
        }));
        let result = AbortOnDropHandle::new(exchange).await.unwrap_or_else(|it| Err(it.into()));
        let (frame, connection) = result.map_err(|error| self.failed(error))?;
        match decode::<Result<T, Rejection>>(&frame) {
            Some(reply) => Ok((reply?, connection)),
            None if frame.starts_with(b"hamok") => {
                Err(AdminError::OtherVersion(self.address.clone()))
            }
            None => Err(self.failed(ErrorKind::InvalidData.into())),
        }
    }

    fn failed(&self, error: io::Error) -> AdminError {
        let text = match error.get_ref().and_then(|inner| inner.downcast_ref()) {
            Some(rustls::Error::AlertReceived(UnknownCA | DecryptError)) => {
                return Rejection::NotAnOperator.into();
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

async fn within<T>(limit: Duration, task: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(limit, task).await?
}
