//! The first frame in each direction. It identifies both nodes and their cluster.
//!
//! Each frame ends with its features, an [`Extension`], the further fields of the profile, and a checksum.
//! [The manual](hamok::manual::protocol#the-handshake) lists them.

use std::fmt;

use hamok::NodeId;
use serde::{Deserialize, Serialize};

use super::features::{HAS_BUNDLES, HAS_CHECKSUM, HAS_STREAMS, WANTS_TRUNK};
use super::shared::Network;
use super::sockets::{Socket, TooLong, write_frame};
use crate::address::MAX_ADDRESS_BYTES;
use crate::machine::identity::card::{Card, Profile, Progress, Release, fnv1a};
use crate::machine::identity::survey::Reason;
use crate::machine::io::Cause;

/// The version of the handshake and of the frames after it.
const VERSION: u8 = 1;
/// The first bytes of each handshake, in all versions. The version follows.
const MAGIC: &[u8] = b"hamok";
/// The first bytes of the handshake of an operator. Its purpose is in the place of the version.
pub const FOR_OPERATORS: &[u8] = b"hamok\x81";
/// The last bytes of a frame with a checksum. They are found without decoding what may be damaged. No other frame
/// ends with 0xff, since no text and no number does.
const CHECKSUM_MARK: &[u8] = b"sum\xff";
/// The reply to the introduction of an old release. That one reports it as another version of the protocol.
const TO_OLD_RELEASE: &[u8] = b"hamok\x02";
/// The reply to an operator has the release of each member, and its size is limited.
const MAX_RELEASE_BYTES: usize = 64;
/// Stands in the place of a missing release if a field follows. Its name is no text.
const NO_RELEASE: [u8; 3] = [1, 0xff, 0];

/// What the node that opened the connection sends.
#[derive(Debug, Serialize, Deserialize)]
struct Introduction {
    cluster: String,
    id: NodeId,
    /// The address at which it accepts connections.
    address: String,
    purpose: Purpose,
}

/// An introduction that names this cluster.
pub(super) struct Hello {
    pub(super) card: Card,
    pub(super) purpose: Purpose,
    /// Whether it is an [old player](super::old_players), whose connections only serve to refuse it.
    pub(super) is_old_player: bool,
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
    /// To carry tunnels, each of which has its own handshake. It is sent as a probe with [`WANTS_TRUNK`].
    #[serde(skip)]
    Trunk,
    /// To send refusals to an [old player](super::old_players). It is sent as `Messages`.
    #[serde(skip)]
    Refusals,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Extension {
    /// `None` in a refusal, and in a frame without a checksum.
    profile: Option<Profile>,
    is_probe: bool,
}

/// The parts of a frame.
struct Decoded<T> {
    message: T,
    features: u64,
    extension: Extension,
}

/// Why a node refuses a connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Refusal {
    /// It belongs to another cluster.
    OtherCluster { expected: String, found: String },
    /// The introduction has arrived damaged at the server with this address.
    Damaged { at: String },
}

#[derive(Debug)]
pub(super) enum HandshakeError {
    /// The connection or its TLS failed.
    Io(Cause),
    /// The other side does not speak this protocol.
    NotHamok,
    /// Its checksum is wrong or missing.
    Damaged,
    /// Its first bytes are not the length of a handshake.
    TooLong,
    OtherVersion {
        found: u8,
    },
    /// The other side is a server of a release before 0.1.6.
    OldServer,
    /// The other side is a player of release 0.1.6 or an earlier one.
    OldPlayer,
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
    /// The adapter has passed bytes before it has reported the connection as open.
    NotOpened,
}

/// Introduces this node to the one that accepted the connection.
pub(super) fn introduce(network: &mut Network, socket: &Socket, purpose: Purpose) {
    let frame = encode_introduction(network, purpose);
    send(network, socket, &frame);
}

/// Reads the reply to an introduction.
pub(super) fn read_welcome(
    network: &Network,
    frame: &[u8],
    purpose: Purpose,
) -> Result<Card, HandshakeError> {
    let Decoded { message, features, extension } = decode::<Result<Card, Refusal>>(frame)?;
    let mut card = message.map_err(HandshakeError::Refused)?;
    card.profile = extension.profile.ok_or_else(|| too_old(network))?;

    if is_old_player(network, &card, features) && purpose != Purpose::Refusals {
        return Err(HandshakeError::OldPlayer);
    }
    if card.address.len() > MAX_ADDRESS_BYTES {
        return Err(HandshakeError::NotHamok);
    }
    card.members.retain(|(_, address)| address.len() <= MAX_ADDRESS_BYTES);

    if purpose == Purpose::Messages {
        if card.is_foreign_to(&network.card()) {
            return Err(HandshakeError::OtherGroup);
        }
        if let Some(by) = card.rival() {
            return Err(HandshakeError::SeatTaken { by: by.to_owned() });
        }
    }
    Ok(card)
}

/// Reads the first frame of a connection, and refuses other versions, other clusters and old releases.
pub(super) fn read_hello(
    network: &mut Network,
    socket: &Socket,
    frame: &[u8],
) -> Result<Hello, HandshakeError> {
    let decoded = decode::<Introduction>(frame);
    if let Err(HandshakeError::OtherVersion { .. }) = decoded {
        // The start of each handshake contains the version.
        send(network, socket, &encode(&(), 0, Extension::default()));
    } else if let Err(HandshakeError::Damaged) = decoded {
        refuse(network, socket, &Refusal::Damaged { at: network.address.clone() });
    }
    let Decoded { message, features, extension } = decoded?;
    let Introduction { cluster, id, address, purpose } = message;

    if address.len() > MAX_ADDRESS_BYTES {
        return Err(HandshakeError::NotHamok);
    }
    if cluster != network.cluster {
        let refusal = Refusal::OtherCluster { expected: network.cluster.clone(), found: cluster };
        refuse(network, socket, &refusal);
        return Err(HandshakeError::Refused(refusal));
    }

    let Some(profile) = extension.profile else {
        send(network, socket, TO_OLD_RELEASE);
        return Err(too_old(network));
    };
    let has_group = profile.group.is_some();
    let card = Card { id, address, has_group, members: Vec::new(), profile };

    let is_old_player = is_old_player(network, &card, features);
    if is_old_player && !network.own.profile.has_leader {
        send(network, socket, TO_OLD_RELEASE);
        return Err(HandshakeError::OldPlayer);
    }

    let purpose = if features & WANTS_TRUNK != 0 {
        Purpose::Trunk
    } else if extension.is_probe {
        Purpose::Probe
    } else {
        purpose
    };
    Ok(Hello { card, purpose, is_old_player })
}

/// Replies with the card of this server. A server that the gate refuses finds the reason there.
pub(super) fn welcome(
    network: &mut Network,
    socket: &Socket,
    progress: Progress,
    refusal: Option<&HandshakeError>,
) {
    let mut card = network.card_with(progress);
    if let Some(HandshakeError::SeatTaken { by }) = refusal {
        card.profile.rival = Some(by.clone());
    }
    let frame = encode_reply(&card, network.player_features);
    send(network, socket, &frame);
}

fn is_old_player(network: &Network, card: &Card, features: u64) -> bool {
    card.is_in_lobby() && features & network.player_features != network.player_features
}

/// Returns the error for an old release in this cluster. The cluster of a lobby contains only players.
fn too_old(network: &Network) -> HandshakeError {
    if network.own.profile.is_in_lobby() {
        HandshakeError::OldPlayer
    } else {
        HandshakeError::OldServer
    }
}

fn refuse(network: &mut Network, socket: &Socket, refusal: &Refusal) {
    send(network, socket, &encode(&Err::<Card, _>(refusal), 0, Extension::default()));
}

fn send(network: &mut Network, socket: &Socket, frame: &[u8]) {
    network.sockets.send(&mut network.context, socket, |output| write_frame(frame, output));
}

pub(super) fn encode_introduction(network: &Network, purpose: Purpose) -> Vec<u8> {
    let Card { id, address, profile, .. } = network.card();
    let mut features = if profile.is_in_lobby() { network.player_features } else { 0 };
    if purpose == Purpose::Trunk {
        features |= WANTS_TRUNK;
    }

    let is_probe = purpose.is_probe();
    let purpose = match purpose {
        Purpose::Messages | Purpose::Refusals => Purpose::Messages,
        Purpose::Search | Purpose::Probe | Purpose::Trunk => Purpose::Search,
    };
    let introduction = Introduction { cluster: network.cluster.clone(), id, address, purpose };
    encode(&introduction, features, Extension { profile: Some(profile), is_probe })
}

pub(super) fn encode_reply(card: &Card, player_features: u64) -> Vec<u8> {
    let features = if card.is_in_lobby() { player_features } else { 0 };
    let extension = Extension { profile: Some(card.profile.clone()), is_probe: false };
    encode(&Ok::<_, Refusal>(card), features, extension)
}

/// Returns a frame with the features of every server, and these further ones.
fn encode<T: Serialize>(message: &T, further_features: u64, extension: Extension) -> Vec<u8> {
    let features = HAS_STREAMS | HAS_BUNDLES | HAS_CHECKSUM | further_features;
    let profile = extension.profile.as_ref();
    let progress = profile.and_then(|profile| profile.progress);
    let last_entry = profile.and_then(|profile| profile.last_entry);
    let condition = profile.and_then(|profile| profile.condition.as_ref());

    // Nodes ignore the bytes after those that they can decode.
    let fields = (message, features, &extension, progress, last_entry, condition);
    let mut frame = [MAGIC, &[VERSION]].concat();
    postcard::to_extend(&fields, &mut frame).expect("it is plain data");
    if let Some(profile) = profile {
        // A field is also sent if a later one is.
        let sends_release = profile.release.is_some() || profile.history.is_some();
        let sends_log_end = profile.log_end.is_some() || sends_release;
        let sends_cuts = !profile.cuts.is_empty() || sends_log_end;
        let sends_digest = profile.token_digest.is_some() || sends_cuts;
        let sends_vacated = profile.is_in_lobby() || sends_digest;
        if profile.client_address.is_some() || sends_vacated {
            postcard::to_extend(&profile.client_address, &mut frame).expect("it is plain data");
        }
        if sends_vacated {
            postcard::to_extend(&profile.vacated, &mut frame).expect("it is plain data");
        }
        if sends_digest {
            postcard::to_extend(&profile.token_digest, &mut frame).expect("it is plain data");
        }
        if sends_cuts {
            postcard::to_extend(&profile.cuts, &mut frame).expect("it is plain data");
        }
        if sends_log_end {
            postcard::to_extend(&profile.log_end, &mut frame).expect("it is plain data");
        }
        if let Some(release) = &profile.release {
            postcard::to_extend(release, &mut frame).expect("it is plain data");
        } else if sends_release {
            frame.extend(NO_RELEASE);
        }
        if let Some(history) = &profile.history {
            postcard::to_extend(history, &mut frame).expect("it is plain data");
        }
    }

    frame.extend(fnv1a(&frame).to_be_bytes());
    frame.extend(CHECKSUM_MARK);
    frame
}

/// Returns the bytes that the checksum covers, or `None` if the frame has no checksum.
fn verify(frame: &[u8]) -> Result<Option<&[u8]>, HandshakeError> {
    let Some(rest) = frame.strip_suffix(CHECKSUM_MARK) else { return Ok(None) };
    match rest.split_last_chunk() {
        Some((bytes, checksum)) if fnv1a(bytes).to_be_bytes() == *checksum => Ok(Some(bytes)),
        Some(_) | None => Err(HandshakeError::Damaged),
    }
}

fn decode<T: for<'a> Deserialize<'a>>(frame: &[u8]) -> Result<Decoded<T>, HandshakeError> {
    let verified = verify(frame)?;
    let bytes = verified.unwrap_or(frame);

    let (found, body) =
        bytes.strip_prefix(MAGIC).and_then(<[u8]>::split_first).ok_or(HandshakeError::NotHamok)?;
    if *found != VERSION {
        return Err(HandshakeError::OtherVersion { found: *found });
    }

    let (message, rest) = postcard::take_from_bytes(body).map_err(|_| HandshakeError::NotHamok)?;
    let (features, rest) = postcard::take_from_bytes(rest).unwrap_or((0, &[]));
    if verified.is_none() {
        if features & HAS_CHECKSUM != 0 {
            return Err(HandshakeError::Damaged);
        }
        // Releases up to 0.1.2 send no checksum. Their frames are only read as far as a refusal needs.
        return Ok(Decoded { message, features, extension: Extension::default() });
    }

    let (mut extension, rest): (Extension, _) =
        postcard::take_from_bytes(rest).map_err(|_| HandshakeError::NotHamok)?;
    if let Some(profile) = &mut extension.profile {
        decode_further_fields(profile, rest);
    }
    Ok(Decoded { message, features, extension })
}

/// A frame ends after its last field that is not empty.
fn decode_further_fields(profile: &mut Profile, mut rest: &[u8]) {
    profile.progress = take_field(&mut rest);
    profile.last_entry = take_field(&mut rest);
    profile.condition = take_field(&mut rest);
    profile.client_address = take_field(&mut rest);
    profile.client_address.take_if(|address| address.len() > MAX_ADDRESS_BYTES);
    profile.vacated = take_field(&mut rest);
    profile.token_digest = take_field(&mut rest);
    profile.cuts = take_field(&mut rest);
    profile.log_end = take_field(&mut rest);

    let (release, rest) = match postcard::take_from_bytes::<Release>(rest) {
        Ok((release, rest)) => (Some(release), rest),
        Err(_) => (None, rest.strip_prefix(&NO_RELEASE).unwrap_or_default()),
    };
    profile.release = release.filter(|release| release.name.len() <= MAX_RELEASE_BYTES);
    profile.history = postcard::from_bytes(rest).ok().map(Box::new);
}

/// Returns the next field, or an empty one if it is missing. No further field is read then.
fn take_field<T: for<'a> Deserialize<'a> + Default>(bytes: &mut &[u8]) -> T {
    let (field, rest) = postcard::take_from_bytes(bytes).unwrap_or_default();
    *bytes = rest;
    field
}

impl Purpose {
    /// Whether the sender claims no seat with this connection.
    pub(super) fn is_probe(self) -> bool {
        matches!(self, Self::Probe | Self::Trunk)
    }
}

impl HandshakeError {
    pub(super) fn reason(&self) -> Reason {
        match self {
            Self::Io(Cause::Refused(_)) => Reason::Closed,
            Self::Io(Cause::Unreachable(_))
            | Self::Damaged
            | Self::Refused(Refusal::Damaged { .. }) => Reason::Unreachable,
            Self::Refused(Refusal::OtherCluster { .. }) => Reason::OtherCluster,
            Self::OldServer | Self::OldPlayer => Reason::OldRelease,
            Self::Io(Cause::Incompatible(_))
            | Self::NotHamok
            | Self::TooLong
            | Self::OtherVersion { .. }
            | Self::OtherNode { .. }
            | Self::OtherGroup
            | Self::Operator
            | Self::NotOpened
            | Self::SeatTaken { .. } => Reason::Incompatible,
        }
    }

    /// Whether a process has replied, and one side does not accept the other.
    pub(super) fn is_refusal(&self) -> bool {
        self.reason().is_refusal()
    }

    /// Whether the host of the other node is reachable, but no process accepts connections.
    pub(super) fn is_from_ended_process(&self) -> bool {
        self.reason() == Reason::Closed
    }
}

impl From<Cause> for HandshakeError {
    fn from(cause: Cause) -> Self {
        Self::Io(cause)
    }
}

impl From<TooLong> for HandshakeError {
    fn from(_: TooLong) -> Self {
        Self::TooLong
    }
}

impl fmt::Display for HandshakeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => error.fmt(f),
            Self::NotHamok => f.write_str("it does not speak this protocol"),
            Self::Damaged => f.write_str("its handshake was damaged on its way"),
            Self::Refused(Refusal::Damaged { at }) => {
                write!(f, "the handshake was damaged on its way to {at}")
            }
            Self::TooLong => f.write_str("it speaks another protocol, or uses TLS"),
            Self::OtherVersion { found } => {
                write!(f, "it uses version {found} of the protocol, expected {VERSION}")
            }
            Self::OldServer => f.write_str(
                "it runs a release of hamok before 0.1.6; upgrade the group to 0.1.6 first, or stop all servers \
                 and upgrade them together",
            ),
            Self::OldPlayer => {
                f.write_str("its game uses hamok 0.1.6 or earlier; that player must update the game")
            }
            Self::OtherNode { expected, found } => {
                write!(f, "the address belongs to {found}, not to {expected}")
            }
            Self::Operator => {
                f.write_str("its certificate is that of an operator, not of a member")
            }
            Self::NotOpened => f.write_str(
                "the adapter of this server has passed its bytes without `Input::Opened`; pass that after \
                 `Input::Accepted`",
            ),
            Self::OtherGroup => f.write_str("it belongs to another group"),
            Self::SeatTaken { by } => write!(f, "{by} already runs as the same member"),
            Self::Refused(Refusal::OtherCluster { expected, found }) => {
                write!(f, "the cluster is {expected:?}, not {found:?}")
            }
        }
    }
}

#[cfg(test)]
mod tests;
