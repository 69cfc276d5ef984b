//! The first frame in each direction. It identifies both nodes and their cluster.
//!
//! Each frame ends with the features of the transport, an [`Extension`] and the progress of the server.
//! Its last entry in a lobby, its condition, its address for clients, the fields of a player and a checksum follow. Servers of the
//! first release send none of them, and ignore them. Releases up to 0.1.2 neither send nor read the last three.

use std::fmt;

use hamok::NodeId;
use serde::{Deserialize, Serialize};

use super::link::FEATURES;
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
/// The first bytes of the handshake of an operator. Its purpose is in the place of the version, since servers
/// of the first release reply to an unknown version, but not to an unknown purpose.
pub const FOR_OPERATORS: &[u8] = b"hamok\x81";
/// The last bytes of a frame with a checksum. They are found without decoding what may be damaged. No other frame
/// ends with 0xff, since no text and no number does.
const CHECKSUM_MARK: &[u8] = b"sum\xff";
/// The feature that announces a checksum. It reveals a frame whose end is missing or damaged.
const HAS_CHECKSUM: u64 = 4;
/// The feature of a player that supports [trunks](super::trunks).
const HAS_TRUNKS: u64 = 8;
/// The sender of an introduction asks for a trunk.
const WANTS_TRUNK: u64 = 16;
/// The reply to an operator has the release of each member, and its size is limited.
const MAX_RELEASE_BYTES: usize = 64;
/// Stands in the place of a missing release if a field follows. Its name is no text, so release 0.1.5 ignores it.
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
    /// The features of the transport that the other side supports.
    pub(super) features: u64,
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
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Extension {
    profile: Option<Profile>,
    is_probe: bool,
    /// It is sent among the features.
    #[serde(skip)]
    wants_trunk: bool,
}

/// What the other node replies.
pub(super) struct Welcome {
    pub(super) card: Card,
    /// The features of the transport that it supports.
    pub(super) features: u64,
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
    let Card { id, address, profile, .. } = network.card();
    let is_probe = purpose.is_probe();
    let wants_trunk = purpose == Purpose::Trunk;
    let purpose = if is_probe { Purpose::Search } else { purpose };

    let introduction = Introduction { cluster: network.cluster.clone(), id, address, purpose };
    send(network, socket, &introduction, Extension { profile, is_probe, wants_trunk });
}

/// Reads the reply to an introduction.
pub(super) fn read_welcome(
    network: &Network,
    frame: &[u8],
    purpose: Purpose,
) -> Result<Welcome, HandshakeError> {
    let Decoded { message, features, extension } = decode::<Result<Card, Refusal>>(frame)?;
    let mut card = message.map_err(HandshakeError::Refused)?;
    card.profile = extension.profile;

    if card.address.len() > MAX_ADDRESS_BYTES {
        return Err(HandshakeError::NotHamok);
    }
    card.members.retain(|(_, address)| address.len() <= MAX_ADDRESS_BYTES);

    if purpose == Purpose::Messages {
        // If the cards leave a doubt, the node decides: each message names its group.
        let me = network.card();
        if card.is_foreign_to(&me) && !card.may_be_in_group_of(&me) {
            return Err(HandshakeError::OtherGroup);
        }
        if let Some(by) = card.rival() {
            return Err(HandshakeError::SeatTaken { by: by.to_owned() });
        }
    }
    Ok(Welcome { card, features })
}

/// Reads the first frame of a connection, and refuses other versions and clusters.
pub(super) fn read_hello(
    network: &mut Network,
    socket: &Socket,
    frame: &[u8],
) -> Result<Hello, HandshakeError> {
    let decoded = decode::<Introduction>(frame);
    if let Err(HandshakeError::OtherVersion { .. }) = decoded {
        // The start of each handshake contains the version.
        send(network, socket, &(), Extension::default());
    } else if let Err(HandshakeError::Damaged) = decoded {
        let refusal = Refusal::Damaged { at: network.address.clone() };
        send(network, socket, &Err::<Card, _>(refusal), Extension::default());
    }
    let Decoded { message, features, extension } = decoded?;
    let Introduction { cluster, id, address, purpose } = message;

    if address.len() > MAX_ADDRESS_BYTES {
        return Err(HandshakeError::NotHamok);
    }
    if cluster != network.cluster {
        let refusal = Refusal::OtherCluster { expected: network.cluster.clone(), found: cluster };
        send(network, socket, &Err::<Card, _>(&refusal), Extension::default());
        return Err(HandshakeError::Refused(refusal));
    }

    let Extension { profile, is_probe, wants_trunk } = extension;
    let has_group = profile.as_ref().is_some_and(|profile| profile.group.is_some());
    let card = Card { id, address, has_group, members: Vec::new(), profile };
    let purpose = if wants_trunk {
        Purpose::Trunk
    } else if is_probe {
        Purpose::Probe
    } else {
        purpose
    };
    Ok(Hello { card, purpose, features })
}

/// Replies with the card of this server. A server that the gate refuses finds the reason there.
pub(super) fn welcome(
    network: &mut Network,
    socket: &Socket,
    progress: Progress,
    refusal: Option<&HandshakeError>,
) {
    let mut card = network.card_with(progress);
    let mut profile = card.profile.take();
    if let Some(HandshakeError::SeatTaken { by }) = refusal
        && let Some(profile) = &mut profile
    {
        profile.rival = Some(by.clone());
    }

    send(network, socket, &Ok::<_, Refusal>(card), Extension { profile, ..Extension::default() });
}

fn send<T: Serialize>(network: &mut Network, socket: &Socket, message: &T, extension: Extension) {
    let frame = encode(message, extension);
    network.sockets.send(&mut network.context, socket, |output| write_frame(&frame, output));
}

fn encode<T: Serialize>(message: &T, extension: Extension) -> Vec<u8> {
    let profile = extension.profile.as_ref();
    let progress = profile.and_then(|profile| profile.progress);
    let last_entry = profile.and_then(|profile| profile.last_entry);
    let condition = profile.and_then(|profile| profile.condition.as_ref());

    let mut features = FEATURES | HAS_CHECKSUM;
    if profile.is_some_and(|profile| profile.has_trunks) {
        features |= HAS_TRUNKS;
    }
    if extension.wants_trunk {
        features |= WANTS_TRUNK;
    }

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
        let sends_vacated = profile.has_trunks || sends_digest;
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
    if features & HAS_CHECKSUM != 0 && verified.is_none() {
        return Err(HandshakeError::Damaged);
    }
    if rest.is_empty() {
        return Ok(Decoded { message, features, extension: Extension::default() });
    }

    let (mut extension, rest): (Extension, _) =
        postcard::take_from_bytes(rest).map_err(|_| HandshakeError::NotHamok)?;
    if let Some(profile) = &mut extension.profile {
        let (progress, rest) = postcard::take_from_bytes(rest).unwrap_or((None, &[]));
        let (last_entry, rest) = postcard::take_from_bytes(rest).unwrap_or((None, &[]));
        let (condition, rest) = postcard::take_from_bytes(rest).unwrap_or((None, &[]));
        profile.progress = progress;
        profile.last_entry = last_entry;
        profile.condition = condition;

        // This address receives tokens. Without a checksum, it could be a damaged part of another field.
        if verified.is_some() {
            let (address, rest): (Option<String>, _) =
                postcard::take_from_bytes(rest).unwrap_or((None, &[]));
            profile.client_address = address.filter(|address| address.len() <= MAX_ADDRESS_BYTES);

            let (vacated, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
            profile.vacated = vacated;
            let (token_digest, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
            profile.token_digest = token_digest;
            let (cuts, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
            profile.cuts = cuts;
            let (log_end, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
            profile.log_end = log_end;
            let (release, rest) = match postcard::take_from_bytes::<Release>(rest) {
                Ok((release, rest)) => (Some(release), rest),
                Err(_) => (None, rest.strip_prefix(&NO_RELEASE).unwrap_or_default()),
            };
            profile.history = postcard::from_bytes(rest).ok().map(Box::new);
            profile.release = release.filter(|release| release.name.len() <= MAX_RELEASE_BYTES);

            profile.has_trunks = features & HAS_TRUNKS != 0;
            extension.wants_trunk = features & WANTS_TRUNK != 0;
        }
    }
    Ok(Decoded { message, features, extension })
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
mod tests {
    use super::*;
    use crate::machine::finding::Finding;
    use crate::machine::identity::card::Condition;
    use crate::machine::identity::history::{History, LastEntry};
    use crate::machine::io::{Connection, Output};
    use crate::machine::network::testing::reply;
    use crate::machine::testing::{card, network};

    fn hex(frame: &[u8]) -> String {
        frame.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    #[test]
    fn an_introduction_has_the_bytes_in_the_manual() {
        let cluster = "c".to_owned();
        let address = "a:1".to_owned();
        let hello = Introduction { cluster, id: NodeId::new(7), address, purpose: Purpose::Search };
        let mut frame = bytes::BytesMut::new();
        write_frame(&encode(&hello, Extension::default()), &mut frame);
        let manual = include_str!("../../../../docs/protocol.md").replace(' ', "");
        assert!(manual.lines().any(|line| line == hex(&frame)), "{}", hex(&frame));
        let Decoded { features, extension, .. } =
            decode::<Introduction>(&frame[4..18]).expect("0.1.0 sends it");
        assert!(features == 0 && extension.profile.is_none());
    }

    #[test]
    fn a_condition_arrives_with_and_without_a_lobby() {
        let problem = hamok::Problem::new(hamok::ProblemKind::DiskSlow, "slow");
        let findings = vec![Finding::new(&problem, Some("a"))];
        let condition = Some(Condition { max_snapshot_bytes: 9, findings, clients: Some(3) });
        for last_entry in [None, Some(LastEntry { term: 1, index: 2 })] {
            let sent = Profile { last_entry, condition: condition.clone(), ..Profile::default() };
            let frame =
                encode(&(), Extension { profile: Some(sent.clone()), ..Extension::default() });
            assert_eq!(decode::<()>(&frame).expect("it is valid").extension.profile, Some(sent));
        }
    }

    #[test]
    fn an_address_for_clients_follows_the_released_fields_and_has_at_most_255_bytes() {
        let frame_with = |client_address| {
            let profile = Some(Profile { client_address, ..Profile::default() });
            encode(&(), Extension { profile, ..Extension::default() })
        };
        let without = frame_with(None);
        let released = verify(&without).expect("it is valid").expect("it has a checksum");

        for (bytes, arrives) in [(255, true), (256, false)] {
            let frame = frame_with(Some("a".repeat(bytes)));
            assert!(frame.starts_with(released));
            let profile = decode::<()>(&frame).expect("it is valid").extension.profile;
            assert_eq!(profile.expect("it was sent").client_address.is_some(), arrives);
        }
    }

    #[test]
    fn a_history_arrives_with_a_release_and_without_one() {
        for release in [Some(Release { name: "0.1.6".into(), newest_version: 7 }), None] {
            let history = Some(Box::new(History::of(&[(1, 5), (2, 3)])));
            let profile = Some(Profile { release, history, ..Profile::default() });
            let frame = encode(&(), Extension { profile: profile.clone(), ..Extension::default() });
            assert_eq!(decode::<()>(&frame).expect("it is valid").extension.profile, profile);
        }
    }

    #[test]
    fn a_release_arrives_without_the_fields_before_it_unless_its_name_is_too_long() {
        for (name, arrives) in [("0.1.5".to_owned(), true), ("1".repeat(65), false)] {
            let release = Some(Release { name, newest_version: 7 });
            let profile = Some(Profile { release: release.clone(), ..Profile::default() });
            let frame = encode(&(), Extension { profile, ..Extension::default() });
            let expected = Profile { release: release.filter(|_| arrives), ..Profile::default() };
            assert_eq!(
                decode::<()>(&frame).expect("it is valid").extension.profile,
                Some(expected)
            );
        }
    }

    #[test]
    fn the_digest_of_the_tokens_arrives_with_and_without_an_address_for_clients() {
        for client_address in [None, Some("a:1".to_owned())] {
            let sent = Profile { client_address, token_digest: Some(7), ..Profile::default() };
            let frame =
                encode(&(), Extension { profile: Some(sent.clone()), ..Extension::default() });
            assert_eq!(decode::<()>(&frame).expect("it is valid").extension.profile, Some(sent));
        }
    }

    #[test]
    fn a_reply_keeps_its_released_bytes() {
        let id = NodeId::new(7);
        let address = "a".to_owned();
        let profile = Profile {
            process: 1,
            pid: 2,
            is_running: true,
            data: Some(hamok::Incarnation::new(3)),
            starts: 4,
            has_disk: true,
            group: Some(hamok::GroupId::new(5)),
            has_lost_majority: true,
            seeds: [0x60].into(),
            founders: [id].into(),
            contacts: vec![address.clone()],
            disks: vec![(id, false)],
            rival: Some("r".into()),
            progress: Some(Progress { index: 9, is_ready: true }),
            ..Profile::default()
        };
        let members = vec![(id, address.clone())];
        let card = Card { id, address, has_group: true, members, profile: None };
        let frame = encode(
            &Ok::<_, Refusal>(card),
            Extension { profile: Some(profile), ..Extension::default() },
        );
        let expected = "68616d6f6b 01 00 07 0161 01 01070161 07 01 01 02 01 0103 04 00 01 0105 00 01 \
            0160 0107 010161 010700 010172 00 010901 00 00";
        let covered = verify(&frame).expect("it is valid").expect("it has a checksum");
        assert_eq!(hex(covered), expected.replace(' ', ""));
    }

    #[test]
    fn every_flipped_bit_and_a_missing_checksum_are_detected() {
        let card = card("b group=1 members=abc lobby=7");
        let frame =
            encode(&card, Extension { profile: card.profile.clone(), ..Extension::default() });
        let is_damaged =
            |frame: &[u8]| matches!(decode::<Card>(frame), Err(HandshakeError::Damaged));
        assert!(decode::<Card>(&frame).is_ok());

        for bit in 0..8 * frame.len() {
            let mut flipped = frame.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(is_damaged(&flipped), "{bit}");
        }
        for missing in 1..20 {
            assert!(is_damaged(&frame[..frame.len() - missing]), "{missing}");
        }
        assert!(!HandshakeError::Damaged.is_refusal(), "the next attempt may succeed");
    }

    #[test]
    fn only_a_connection_for_messages_is_refused_for_its_group_or_its_seat() {
        for (other, expected) in [
            ("b group=1", ""),
            ("b group=2", "it belongs to another group"),
            ("b rival=x", "x already runs as the same member"),
        ] {
            let read =
                |purpose| read_welcome(&network("a group=1"), &reply(&card(other), 0), purpose);
            assert!(read(Purpose::Search).is_ok());
            let error = read(Purpose::Messages).err();
            assert_eq!(error.map(|error| error.to_string()).unwrap_or_default(), expected);
        }
    }

    #[test]
    fn an_address_in_a_reply_has_at_most_255_bytes() {
        for (own, of_member, expected) in [(255, 255, Some(1)), (1, 256, Some(0)), (256, 1, None)] {
            let members = vec![(NodeId::new(3), "c".repeat(of_member))];
            let frame = reply(&Card { address: "b".repeat(own), members, ..card("b") }, 0);
            let welcome = read_welcome(&network("a"), &frame, Purpose::Search).ok();
            assert_eq!(welcome.map(|welcome| welcome.card.members.len()), expected);
        }
    }

    #[test]
    fn another_version_or_cluster_gets_a_reply_and_another_protocol_none() {
        let hello = |cluster: &str, bytes| {
            let introduction = Introduction {
                cluster: cluster.into(),
                id: NodeId::new(2),
                address: "b".repeat(bytes),
                purpose: Purpose::Search,
            };
            encode(&introduction, Extension::default())
        };
        for (frame, expected, replies) in [
            (hello("hamok", 255), "", 0),
            (hello("hamok", 256), "it does not speak this protocol", 0),
            (hello("other", 1), "the cluster is \"hamok\", not \"other\"", 1),
            (b"hamok\x02".to_vec(), "it uses version 2 of the protocol, expected 1", 1),
            (CHECKSUM_MARK.to_vec(), "its handshake was damaged on its way", 1),
            (b"hamok\x01".to_vec(), "it does not speak this protocol", 0),
        ] {
            let network = &mut network("a");
            let socket = network.sockets.adopt(Connection(1));
            let error = read_hello(network, &socket, &frame).err();
            assert_eq!(error.map(|error| error.to_string()).unwrap_or_default(), expected);
            assert_eq!(network.context.outputs.len(), replies, "{expected}");
        }
    }

    #[test]
    fn each_purpose_and_the_last_entry_of_a_player_arrive() {
        for purpose in [Purpose::Messages, Purpose::Search, Purpose::Probe] {
            let network = &mut network("a group=1 lobby=7");
            let socket = network.sockets.adopt(Connection(1));
            introduce(network, &socket, purpose);
            let Some(Output::Send(_, frame)) = network.context.outputs.pop() else {
                panic!("nothing was sent")
            };

            let hello = read_hello(network, &socket, &frame[4..]).expect("it is valid");
            assert_eq!(hello.purpose, purpose);
            assert_eq!(hello.card, network.card());
        }
    }
}
