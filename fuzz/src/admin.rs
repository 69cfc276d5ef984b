//! What people and other programs pass to a server: backups, frames of operators, invitations, HTTP and CBOR.
//!
//! The first byte of the input selects a [`Decoder`].

use std::collections::BTreeMap;

use hamok::backup::{Image, Item};
use hamok::codecs::Codec;
use hamok::embedding::{Bootstrap, Incarnation, Peer, Stored};
use hamok::operating::GroupId;
use hamok::{Cbor, Config, Node, NodeId};
use hamok_server::Invitation;
use hamok_server::internal::http::Request;
use hamok_tokio::admin::{Restoration, inspect_stream};
use hamok_tokio::internal::{decode_status, reencode_request};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::allocations::peak;
use crate::stored::{File, damaged};

/// What the bytes after the first one are.
#[derive(Clone, Copy, Debug)]
pub enum Decoder {
    /// A backup.
    Backup,
    /// The file within a backup, which gets valid checksums. Its last eight bytes choose a damage.
    FileInBackup,
    /// The request of an operator, or the reply to one.
    Operator,
    /// The text of an invitation.
    Invitation,
    /// The HTTP request at the port for clients.
    Http,
    /// A value in CBOR from another language, which the codec may have to convert.
    Value,
}

/// Has each kind of type to which the codec converts.
#[derive(Serialize, Deserialize)]
enum Value {
    A(f32, f64, u8, i128),
    B { bytes: Vec<u8>, unit: (), text: Option<String> },
    C(BTreeMap<i32, Value>),
    D,
}

/// Passes the input to its decoder.
///
/// # Panics
/// If the decoder panics, accepts a damaged backup, or returns a value that changes when it is encoded and decoded.
pub fn run(input: &[u8]) {
    let Some((first, bytes)) = input.split_first() else { return };
    match DECODERS[usize::from(*first) % DECODERS.len()] {
        Decoder::Backup => {
            is_restorable(bytes);
        }
        Decoder::FileInBackup => check_file(bytes),
        Decoder::Operator => check_frame(bytes),
        Decoder::Invitation => check_invitation(&String::from_utf8_lossy(bytes)),
        Decoder::Http => check_http(bytes),
        Decoder::Value => check_value(bytes),
    }
}

/// Returns a backup that contains a file, in blocks of this size. `tokio/src/admin/archive.rs` has the format.
#[must_use]
pub fn backup_of(file: &[u8], block_bytes: usize) -> Vec<u8> {
    let mut blocks = vec![TAKEN];
    blocks.extend(file.chunks(block_bytes));
    blocks.push(&[]);

    let mut backup = b"hamok backup\n\x01".to_vec();
    let mut sum = 0;
    for block in blocks {
        let length = block.len() as u32;
        sum = xxh3_64_with_seed(block, sum);
        backup.extend(length.to_le_bytes());
        backup.extend((!length).to_le_bytes());
        backup.extend(block);
        backup.extend(sum.to_le_bytes());
    }
    backup
}

/// Reads a backup as `hamok inspect` and `hamok restore` do.
fn is_restorable(backup: &[u8]) -> bool {
    let is_intact = match inspect_stream(backup) {
        Ok(inspection) => {
            if let Some(image) = &inspection.image {
                items(image);
            }
            inspection.fault.map(|fault| fault.to_string()).is_none()
        }
        Err(error) => {
            assert!(!error.to_string().is_empty());
            false
        }
    };

    let is_restorable = Restoration::read(backup).is_ok();
    assert!(is_intact || !is_restorable, "only the inspection finds the fault");
    is_restorable
}

fn check_file(bytes: &[u8]) {
    let Some((bytes, choice)) = bytes.split_last_chunk::<8>() else { return };
    let file = File::with_valid_checksums(bytes).bytes;
    let backup = backup_of(&file, usize::from(choice[3]) + 1);
    if !is_restorable(&backup) {
        return;
    }

    let copy = damaged(&backup, u64::from_le_bytes(*choice));
    assert!(copy == backup || !is_restorable(&copy), "a damaged backup is restored");

    // A restoration keeps its image private, and draws random ids.
    let first = Peer { id: NodeId::new(1 << 40), incarnation: Incarnation::new(1) };
    let stored = Stored::decode(&file).expect("it can be restored");
    let image = Image::for_new_group(stored, GroupId::new(1), first).expect("it can be restored");

    let written: Vec<u8> = image.frames().flatten().collect();
    let stored = Stored::decode(&written).expect("the file of an image is valid");
    let reread = Image::of_stored(stored.clone()).expect("the state of an image is valid");
    assert_eq!(items(&reread), items(&image));

    let config = Config::latest(first.id, first.incarnation, Bootstrap::Found);
    Node::restore(config, stored).expect("the first server of the new group starts");
}

fn items(image: &Image) -> Vec<(&str, Vec<Item>)> {
    image.collections().map(|contents| (contents.name(), contents.items().collect())).collect()
}

fn check_frame(frame: &[u8]) {
    let (request, used) = peak(|| reencode_request(frame));
    assert!(used <= 1024 + 8 * frame.len(), "{used} bytes for a request of {}", frame.len());
    if let Some(request) = request {
        assert_eq!(reencode_request(&request).as_ref(), Some(&request));
    }

    match decode_status(frame) {
        Some(Ok(status)) => {
            let _ = status.health();
            for member in &status.members {
                let _ = (member.name(), status.may_fail_with(member.id, !member.is_voter));
            }
        }
        Some(Err(rejection)) => drop(rejection.to_string()),
        None => {}
    }
}

fn check_invitation(text: &str) {
    match text.parse::<Invitation>() {
        Ok(invitation) => {
            let word = invitation.to_string();
            assert!(word.bytes().all(|byte| byte.is_ascii_graphic()), "{word} is not one word");
            assert_eq!(word.parse(), Ok(invitation));
            assert!(word[..word.len() - 1].parse::<Invitation>().is_err());
        }
        Err(error) => assert!(!error.to_string().is_empty()),
    }
}

fn check_http(bytes: &[u8]) {
    let whole = Request::parse(bytes, 0);
    if let Some(Request::Upgrade { key, length }) = &whole {
        assert!(key.bytes().all(|byte| byte.is_ascii_graphic()), "{key:?} could add a header");
        assert!(Request::parse(&bytes[..length - 1], 0).is_none(), "it has ended earlier");
    }

    let half = bytes.len() / 2;
    if Request::parse(&bytes[..half], 0).is_none() {
        assert_eq!(format!("{:?}", Request::parse(bytes, half)), format!("{whole:?}"));
    }
}

fn check_value(bytes: &[u8]) {
    let decoded: Result<Value, _> = Cbor::decode(bytes);
    // The encoder refuses a value that is nested too deeply.
    let Ok(Ok(encoded)) = decoded.map(|value| Cbor::encode(&value)) else { return };

    let again: Value = Cbor::decode(&encoded).expect("the codec reads what it writes");
    assert_eq!(Cbor::encode(&again).ok(), Some(encoded));
}

/// In the order of their codes.
const DECODERS: [Decoder; 6] = [
    Decoder::Backup,
    Decoder::FileInBackup,
    Decoder::Operator,
    Decoder::Invitation,
    Decoder::Http,
    Decoder::Value,
];
/// The first block of a backup that was taken from a group, at the time 0.
const TAKEN: &[u8] = &[0, 0];
