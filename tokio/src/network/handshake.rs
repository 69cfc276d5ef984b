//! The first frame in each direction. It identifies both nodes and their cluster.
//!
//! Each frame ends with the features of the transport, an [`Extension`] and the progress of the server.
//! Servers of the first release send none of them, and ignore them.

use std::fmt;
use std::io::{self, ErrorKind};

use hamok::NodeId;
use serde::{Deserialize, Serialize};

use super::connection::Connection;
use super::context::Context;
use super::link::FEATURES;
use crate::error::MAX_ADDRESS_BYTES;
use crate::identity::card::{Card, Profile};
use crate::identity::survey::Cause;

/// The version of the handshake and of the frames after it.
const VERSION: u8 = 1;
/// The first bytes of each handshake, in all versions. The version follows.
const MAGIC: &[u8] = b"hamok";
/// The first bytes of the handshake of an operator. Its purpose is in the place of the version, since servers
/// of the first release reply to an unknown version, but not to an unknown [`Purpose`].
pub(crate) const FOR_OPERATORS: &[u8] = b"hamok\x81";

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
    /// Only to check which process replies. It is sent as `Search`, and causes no further probe.
    #[serde(skip)]
    Probe,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Extension {
    profile: Option<Profile>,
    is_probe: bool,
}

/// What the other node replies.
pub(super) type Welcome = Card;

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
    /// The other side belongs to another group.
    OtherGroup,
    /// Another process runs in the seat of the node that opened the connection.
    SeatTaken {
        by: String,
    },
    Refused(Refusal),
    /// The other side acts as a node, with the certificate of an operator.
    Operator,
}

/// Introduces this node to the one that accepted the connection.
pub(super) async fn introduce(
    connection: &mut Connection,
    context: &Context,
    purpose: Purpose,
) -> Result<Welcome, HandshakeError> {
    let (me, is_probe) = (context.card(), purpose == Purpose::Probe);
    let purpose = if is_probe { Purpose::Search } else { purpose };
    let (cluster, address) = (context.cluster.clone(), context.address.clone());
    let extension = Extension { profile: me.profile.clone(), is_probe };
    send(connection, &Hello { cluster, id: me.id, address, purpose }, extension).await?;
    let frame = connection.receive().await?;
    let (reply, extension) = decode::<Result<Welcome, Refusal>>(connection, &frame)?;
    let mut welcome =
        Card { profile: extension.profile, ..reply.map_err(HandshakeError::Refused)? };
    if welcome.address.len() > MAX_ADDRESS_BYTES {
        return Err(HandshakeError::NotHamok);
    }
    welcome.members.retain(|(_, address)| address.len() <= MAX_ADDRESS_BYTES);
    if purpose == Purpose::Messages {
        if welcome.is_foreign_to(&me) {
            return Err(HandshakeError::OtherGroup);
        }
        if let Some(by) = welcome.profile.as_mut().and_then(|profile| profile.rival.take()) {
            return Err(HandshakeError::SeatTaken { by });
        }
    }
    Ok(welcome)
}

/// Reads the first frame of a connection, and refuses other versions and clusters.
pub(super) async fn receive_hello(
    connection: &mut Connection,
    context: &Context,
    frame: &[u8],
) -> Result<(Hello, Card), HandshakeError> {
    let hello = decode::<Hello>(connection, frame);
    if let Err(HandshakeError::OtherVersion { .. }) = hello {
        // The start of each handshake contains the version.
        send(connection, &(), Extension::default()).await?;
    }
    let (mut hello, Extension { profile, is_probe }) = hello?;
    if hello.address.len() > MAX_ADDRESS_BYTES {
        return Err(HandshakeError::NotHamok);
    }
    if hello.cluster != context.cluster {
        let (expected, found) = (context.cluster.clone(), hello.cluster);
        let refusal = Refusal::OtherCluster { expected, found };
        send::<Result<Welcome, _>>(connection, &Err(&refusal), Extension::default()).await?;
        return Err(HandshakeError::Refused(refusal));
    }
    if is_probe {
        hello.purpose = Purpose::Probe;
    }
    let has_group = profile.as_ref().is_some_and(|profile| profile.group.is_some());
    let (id, address) = (hello.id, hello.address.clone());
    Ok((hello, Card { id, address, has_group, members: Vec::new(), profile }))
}

pub(super) async fn send_welcome(
    connection: &mut Connection,
    mut welcome: Welcome,
) -> Result<(), HandshakeError> {
    let extension = Extension { profile: welcome.profile.take(), is_probe: false };
    send::<Result<_, Refusal>>(connection, &Ok(welcome), extension).await
}

async fn send<T: Serialize>(
    connection: &mut Connection,
    message: &T,
    extension: Extension,
) -> Result<(), HandshakeError> {
    let start = [MAGIC, &[VERSION]].concat();
    // Nodes ignore the bytes after those that they can decode.
    let progress = extension.profile.as_ref().and_then(|profile| profile.progress);
    let message = (message, FEATURES, extension, progress);
    let bytes = postcard::to_extend(&message, start).map_err(|_| HandshakeError::NotHamok)?;
    Ok(connection.send([bytes]).await?)
}

fn decode<T: for<'a> Deserialize<'a>>(
    connection: &mut Connection,
    bytes: &[u8],
) -> Result<(T, Extension), HandshakeError> {
    let (found, body) =
        bytes.strip_prefix(MAGIC).and_then(<[u8]>::split_first).ok_or(HandshakeError::NotHamok)?;
    if *found != VERSION {
        return Err(HandshakeError::OtherVersion { found: *found });
    }
    let (message, rest) = postcard::take_from_bytes(body).map_err(|_| HandshakeError::NotHamok)?;
    let (features, rest) = postcard::take_from_bytes(rest).unwrap_or((0, &[]));
    connection.features = features;
    if rest.is_empty() {
        return Ok((message, Extension::default()));
    }
    let (mut extension, rest): (Extension, _) =
        postcard::take_from_bytes(rest).map_err(|_| HandshakeError::NotHamok)?;
    if let Some(profile) = &mut extension.profile {
        profile.progress = postcard::from_bytes(rest).unwrap_or(None);
    }
    Ok((message, extension))
}

impl HandshakeError {
    pub(super) fn cause(&self) -> Cause {
        match self {
            Self::Io(_) if self.is_from_ended_process() => Cause::Closed,
            Self::Io(_) => Cause::Unreachable,
            Self::Refused(Refusal::OtherCluster { .. }) => Cause::OtherCluster,
            Self::Tls(_)
            | Self::NotHamok
            | Self::OtherVersion { .. }
            | Self::OtherNode { .. }
            | Self::OtherGroup
            | Self::Operator
            | Self::SeatTaken { .. } => Cause::Incompatible,
        }
    }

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
            Self::Operator => {
                f.write_str("its certificate is that of an operator, not of a member")
            }
            Self::OtherGroup => f.write_str("it belongs to another group"),
            Self::SeatTaken { by } => write!(f, "{by} already runs as the same member"),
            Self::Refused(Refusal::OtherCluster { expected, found }) => {
                write!(f, "the cluster is {expected:?}, not {found:?}")
            }
        }
    }
}
