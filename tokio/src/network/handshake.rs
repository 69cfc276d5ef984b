//! The first frame in each direction. It identifies both nodes and their cluster.

use std::fmt;
use std::io::{self, ErrorKind};

use hamok::NodeId;
use serde::{Deserialize, Serialize};

use super::Context;
use super::connection::Connection;
use super::link::FEATURES;
use crate::error::MAX_ADDRESS_BYTES;

/// The version of the handshake and of the frames after it.
const VERSION: u8 = 1;
/// The first bytes of each handshake, in all versions. The version follows.
const MAGIC: &[u8] = b"hamok";

/// What the node that opened the connection sends.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Hello {
    pub(super) cluster: String,
    pub(super) id: NodeId,
    /// The address at which it accepts connections.
    pub(super) address: String,
    pub(super) purpose: Purpose,
}

/// Why a node opens a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Purpose {
    /// To send messages. The connection replaces an earlier one.
    Messages,
    /// Only for the handshake.
    Search,
}

/// What the other node replies.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Welcome {
    pub(super) id: NodeId,
    /// The address at which it accepts connections.
    pub(super) address: String,
    /// Whether it belongs to a group.
    pub(super) has_group: bool,
    /// The addresses of the members of its group.
    pub(super) members: Vec<(NodeId, String)>,
}

/// Why a node refuses a connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Refusal {
    /// It belongs to another cluster.
    OtherCluster { expected: String, found: String },
}

#[derive(Debug)]
pub(super) enum HandshakeError {
    /// The connection failed.
    Io(io::Error),
    /// The other side has no valid certificate, or does not use TLS.
    Tls(io::Error),
    /// The other side does not speak this protocol.
    NotHamok,
    OtherVersion {
        found: u8,
    },
    /// The address belongs to another node than before.
    OtherNode {
        expected: NodeId,
        found: NodeId,
    },
    Refused(Refusal),
}

/// Introduces this node to the one that accepted the connection.
pub(super) async fn introduce(
    connection: &mut Connection,
    context: &Context,
    purpose: Purpose,
) -> Result<Welcome, HandshakeError> {
    let (cluster, address) = (context.cluster.clone(), context.address.clone());
    send(connection, &Hello { cluster, id: context.id, address, purpose }).await?;
    let reply: Result<Welcome, Refusal> = receive(connection).await?;
    let welcome = reply.map_err(HandshakeError::Refused)?;
    if welcome.address.len() > MAX_ADDRESS_BYTES {
        return Err(HandshakeError::NotHamok);
    }
    let mut addresses = context.addresses();
    for (id, address) in &welcome.members {
        if address.len() <= MAX_ADDRESS_BYTES && *id != context.id {
            addresses.add(*id, address.clone());
        }
    }
    Ok(welcome)
}

/// Welcomes the node that opened the connection, or refuses it.
pub(super) async fn welcome(
    connection: &mut Connection,
    context: &Context,
) -> Result<Hello, HandshakeError> {
    let hello = receive(connection).await;
    if let Err(HandshakeError::OtherVersion { .. }) = hello {
        // The start of each handshake contains the version.
        send(connection, &()).await?;
    }
    let hello: Hello = hello?;
    if hello.address.len() > MAX_ADDRESS_BYTES {
        return Err(HandshakeError::NotHamok);
    }
    if hello.cluster != context.cluster {
        let (expected, found) = (context.cluster.clone(), hello.cluster);
        let refusal = Refusal::OtherCluster { expected, found };
        send::<Result<Welcome, _>>(connection, &Err(&refusal)).await?;
        return Err(HandshakeError::Refused(refusal));
    }
    let members = {
        let mut addresses = context.addresses();
        // A node that searches for its group may not have its final id.
        if hello.purpose == Purpose::Messages && hello.id != context.id {
            addresses.set(hello.id, hello.address.clone());
        }
        addresses.members().map(|(id, address)| (id, address.to_owned())).collect()
    };
    let (id, address) = (context.id, context.address.clone());
    let welcome = Welcome { id, address, has_group: context.has_group(), members };
    send::<Result<_, Refusal>>(connection, &Ok(welcome)).await?;
    Ok(hello)
}

async fn send<T: Serialize>(
    connection: &mut Connection,
    message: &T,
) -> Result<(), HandshakeError> {
    let start = [MAGIC, &[VERSION]].concat();
    // Nodes ignore the bytes after those that they can decode.
    let message = (message, FEATURES);
    let bytes = postcard::to_extend(&message, start).map_err(|_| HandshakeError::NotHamok)?;
    Ok(connection.send([bytes]).await?)
}

async fn receive<T: for<'a> Deserialize<'a>>(
    connection: &mut Connection,
) -> Result<T, HandshakeError> {
    let bytes = connection.receive().await?;
    let (found, body) =
        bytes.strip_prefix(MAGIC).and_then(<[u8]>::split_first).ok_or(HandshakeError::NotHamok)?;
    if *found != VERSION {
        return Err(HandshakeError::OtherVersion { found: *found });
    }
    let (message, rest) = postcard::take_from_bytes(body).map_err(|_| HandshakeError::NotHamok)?;
    connection.features = postcard::from_bytes(rest).unwrap_or(0);
    Ok(message)
}

impl HandshakeError {
    /// Whether the host of the other node is reachable, but no process accepts connections.
    pub(super) fn is_from_ended_process(&self) -> bool {
        matches!(self, Self::Io(error) if error.kind() == ErrorKind::ConnectionRefused)
    }
}

impl From<io::Error> for HandshakeError {
    fn from(error: io::Error) -> Self {
        // In TLS 1.3, a client reads the refusal of its certificate in place of the first frame.
        if error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>()) {
            return Self::Tls(error);
        }
        // Not a frame of the handshake.
        if error.kind() == ErrorKind::InvalidData { Self::NotHamok } else { Self::Io(error) }
    }
}

impl fmt::Display for HandshakeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => error.fmt(f),
            Self::Tls(error) => write!(f, "TLS: {}", crate::tls::explain(error)),
            Self::NotHamok => f.write_str("it does not speak this protocol, or uses TLS"),
            Self::OtherVersion { found } => {
                write!(f, "it uses version {found} of the protocol, expected {VERSION}")
            }
            Self::OtherNode { expected, found } => {
                write!(f, "the address belongs to {found}, not to {expected}")
            }
            Self::Refused(Refusal::OtherCluster { expected, found }) => {
                write!(f, "the cluster is {expected:?}, not {found:?}")
            }
        }
    }
}
