//! The frames between an operator and a server.
//!
//! A connection carries one [`Request`] and its reply, a `Result` with a `Rejection`. Both begin with
//! [`FOR_OPERATORS`]. A backup follows its reply in frames, of which the last one is empty.

use hamok::NodeId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::local::MemberAction;
use hamok_server::FOR_OPERATORS;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Request {
    /// The cluster that the operator expects.
    pub(super) cluster: Option<String>,
    pub(super) task: Task,
}

/// Append-only: the position of a variant is its code on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Task {
    Status,
    Backup { is_local: bool },
    Change(NodeId, MemberAction),
    Transfer(Option<NodeId>),
}

pub(super) fn encode(message: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(message, FOR_OPERATORS.to_vec()).expect("it serialises into memory")
}

pub(super) fn decode<T: DeserializeOwned>(frame: &[u8]) -> Option<T> {
    postcard::from_bytes(frame.strip_prefix(FOR_OPERATORS)?).ok()
}
