//! The frames between an operator and a server.
//!
//! A connection carries one [`Request`] and its reply, a `Result` with a `Rejection`. Both begin with
//! [`FOR_OPERATORS`]. A backup follows its reply in frames, of which the last one is empty. A list of
//! collections follows its reply in one frame, since the size of a reply is limited.
//!
//! The buffers of TCP hide for minutes that a backup is read slowly. So a server adds [`WANTS_SIGNS`] to its reply,
//! and the client then sends a byte in each second in which it has written a part of the backup.

use hamok::NodeId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::error::Rejection;
use super::local::MemberAction;
use crate::health::group::GroupStatus;
use hamok_server::FOR_OPERATORS;

/// A client of release 0.1.6 sends no signs without it.
pub(super) const WANTS_SIGNS: u8 = 1;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Request {
    /// The cluster that the operator expects.
    pub(super) cluster: Option<String>,
    pub(super) task: Task,
}

/// Append-only: the position of a variant is its code on the wire.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Task {
    Status,
    Backup { is_local: bool },
    Change(NodeId, MemberAction),
    Transfer(Option<NodeId>),
    Collections,
    Clear(String),
    Drop(String),
    SetLimit(Option<u64>),
    Snapshot,
}

/// Decodes a request as a server does, and encodes it again. Only for the fuzz targets.
#[must_use]
pub fn reencode_request(frame: &[u8]) -> Option<Vec<u8>> {
    decode::<Request>(frame).map(|request| encode(&request))
}

/// Decodes the reply to a request for the status, as a client does. Only for the fuzz targets.
#[must_use]
pub fn decode_status(frame: &[u8]) -> Option<Result<GroupStatus, Rejection>> {
    decode(frame)
}

pub(super) fn encode(message: &impl Serialize) -> Vec<u8> {
    let mut bytes = FOR_OPERATORS.to_vec();
    postcard::to_extend(message, &mut bytes).expect("it serialises into memory");
    bytes
}

pub(super) fn decode<T: DeserializeOwned>(frame: &[u8]) -> Option<T> {
    postcard::from_bytes(frame.strip_prefix(FOR_OPERATORS)?).ok()
}
