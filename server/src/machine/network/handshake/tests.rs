//! The bytes of handshakes, and who is refused.

use hamok::embedding::Incarnation;
use hamok::operating::GroupId;

use super::*;
use crate::machine::finding::Finding;
use crate::machine::identity::card::Condition;
use crate::machine::identity::history::{History, LastEntry};
use crate::machine::io::{Connection, Output};
use crate::machine::network::testing::reply;
use crate::machine::testing::{card, network};

fn bytes_of(digits: &str) -> Vec<u8> {
    hex::decode(digits.replace(' ', "")).expect("they are hexadecimal")
}

#[test]
fn an_introduction_has_the_bytes_in_the_manual() {
    let cluster = "c".to_owned();
    let address = "a:1".to_owned();
    let hello = Introduction { cluster, id: NodeId::new(7), address, purpose: Purpose::Search };
    let mut frame = bytes::BytesMut::new();
    let extension = Extension { profile: Some(Profile::default()), is_probe: false };
    write_frame(&encode(&hello, 0, extension), &mut frame);
    let manual = include_str!("../../../../../docs/protocol.md").replace([' ', '\r', '\n'], "");
    assert!(manual.contains(&hex::encode(&frame)), "{}", hex::encode(&frame));
}

#[test]
fn a_condition_arrives_with_and_without_a_lobby() {
    let problem = hamok::operating::Problem::new(hamok::operating::ProblemKind::DiskSlow, "slow");
    let findings = vec![Finding::new(&problem, Some("a"))];
    let condition = Some(Condition { max_snapshot_bytes: 9, findings, clients: Some(3) });
    for last_entry in [None, Some(LastEntry { term: 1, index: 2 })] {
        let sent = Profile { last_entry, condition: condition.clone(), ..Profile::default() };
        let frame =
            encode(&(), 0, Extension { profile: Some(sent.clone()), ..Extension::default() });
        assert_eq!(decode::<()>(&frame).expect("it is valid").extension.profile, Some(sent));
    }
}

#[test]
fn an_address_for_clients_follows_the_released_fields_and_has_at_most_255_bytes() {
    let frame_with = |client_address| {
        let profile = Some(Profile { client_address, ..Profile::default() });
        encode(&(), 0, Extension { profile, ..Extension::default() })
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
        let frame = encode(&(), 0, Extension { profile: profile.clone(), ..Extension::default() });
        assert_eq!(decode::<()>(&frame).expect("it is valid").extension.profile, profile);
    }
}

#[test]
fn a_release_arrives_without_the_fields_before_it_unless_its_name_is_too_long() {
    for (name, arrives) in [("0.1.5".to_owned(), true), ("1".repeat(65), false)] {
        let release = Some(Release { name, newest_version: 7 });
        let profile = Some(Profile { release: release.clone(), ..Profile::default() });
        let frame = encode(&(), 0, Extension { profile, ..Extension::default() });
        let expected = Profile { release: release.filter(|_| arrives), ..Profile::default() };
        assert_eq!(decode::<()>(&frame).expect("it is valid").extension.profile, Some(expected));
    }
}

#[test]
fn the_digest_of_the_tokens_arrives_with_and_without_an_address_for_clients() {
    for client_address in [None, Some("a:1".to_owned())] {
        let sent = Profile { client_address, token_digest: Some(7), ..Profile::default() };
        let frame =
            encode(&(), 0, Extension { profile: Some(sent.clone()), ..Extension::default() });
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
        data: Some(Incarnation::new(3)),
        starts: 4,
        has_disk: true,
        group: Some(GroupId::new(5)),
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
    let frame = reply(&Card { id, address, has_group: true, members, profile });
    let expected = "68616d6f6b 01 00 07 0161 01 01070161 07 01 01 02 01 0103 04 00 01 0105 00 01 \
        0160 0107 010161 010700 010172 00 010901 00 00";
    let covered = verify(&frame).expect("it is valid").expect("it has a checksum");
    assert_eq!(hex::encode(covered), expected.replace(' ', ""));
}

#[test]
fn every_flipped_bit_and_a_missing_checksum_are_detected() {
    let card = card("b group=1 members=abc lobby=7");
    let frame =
        encode(&card, 0, Extension { profile: Some(card.profile.clone()), ..Extension::default() });
    let is_damaged = |frame: &[u8]| matches!(decode::<Card>(frame), Err(HandshakeError::Damaged));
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
        let read = |purpose| read_welcome(&network("a group=1"), &reply(&card(other)), purpose);
        assert!(read(Purpose::Search).is_ok());
        let error = read(Purpose::Messages).err();
        assert_eq!(error.map(|error| error.to_string()).unwrap_or_default(), expected);
    }
}

#[test]
fn an_address_in_a_reply_has_at_most_255_bytes() {
    for (own, of_member, expected) in [(255, 255, Some(1)), (1, 256, Some(0)), (256, 1, None)] {
        let members = vec![(NodeId::new(3), "c".repeat(of_member))];
        let frame = reply(&Card { address: "b".repeat(own), members, ..card("b") });
        let welcome = read_welcome(&network("a"), &frame, Purpose::Search).ok();
        assert_eq!(welcome.map(|card| card.members.len()), expected);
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
        encode(&introduction, 0, Extension { profile: Some(Profile::default()), is_probe: false })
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

/// What these releases send as the server 7 in the cluster `c`. Their own tests pin these bytes.
const INTRODUCTION_OF_0_1_0: &str = "68616d6f6b 01 0163 07 03613a31 01";
const INTRODUCTION_OF_0_1_2: &str = "68616d6f6b 01 0163 07 03613a31 01 03 0000 00";
const REPLY_OF_0_1_2: &str = "68616d6f6b 01 00 07 0161 01 01070161 03 01 01 02 01 0103 04 00 01 0105 00 01 \
    0160 0107 010161 010700 010172 00 010901";

const UPGRADE: &str =
    "upgrade the group to 0.1.6 first, or stop all servers and upgrade them together";
const UPDATE: &str = "that player must update the game";

/// Returns the result of an introduction, and what the server has sent at once.
fn visit(me: &str, cluster: &str, hex: &str) -> (Result<Hello, HandshakeError>, Vec<u8>) {
    let network = &mut network(me);
    network.cluster = cluster.into();
    let socket = network.sockets.adopt(Connection(1));
    let result = read_hello(network, &socket, &bytes_of(hex));
    match network.context.outputs.pop() {
        Some(Output::Send(_, reply)) => (result, reply[4..].to_vec()),
        _ => (result, Vec::new()),
    }
}

#[track_caller]
fn assert_old(error: Option<HandshakeError>, remedy: &str) {
    let error = error.expect("it is refused");
    assert!(error.to_string().ends_with(remedy), "{error}");
    assert!(error.reason() == Reason::OldRelease && error.is_refusal());
}

#[test]
fn a_release_without_checksums_is_refused_in_both_directions_with_a_remedy() {
    for (me, remedy) in [("a", UPGRADE), ("a lobby=1 led", UPDATE)] {
        for introduction in [INTRODUCTION_OF_0_1_0, INTRODUCTION_OF_0_1_2] {
            let (result, reply) = visit(me, "c", introduction);
            assert_old(result.err(), remedy);
            assert_eq!(reply, b"hamok\x02");
        }
        let result = read_welcome(&network(me), &bytes_of(REPLY_OF_0_1_2), Purpose::Search);
        assert_old(result.err(), remedy);
    }
}

#[test]
fn an_old_release_of_another_cluster_needs_no_upgrade() {
    let (result, _) = visit("a", "other", INTRODUCTION_OF_0_1_2);
    assert_eq!(result.err().map(|error| error.reason()), Some(Reason::OtherCluster));
}

/// A refused member would count as silent, and the group would switch its version for good.
#[test]
fn a_member_that_accepts_no_format_version_8_stays_connected() {
    let mut card = card("b");
    card.profile.release = Some(Release { name: "0.1.5".into(), newest_version: 7 });
    assert!(read_welcome(&network("a"), &reply(&card), Purpose::Messages).is_ok());
}
