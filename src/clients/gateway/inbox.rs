//! The calls and frames of a connection that wait in the gateway.

use alloc::collections::VecDeque;
use core::time::Duration;

use crate::clients::ids::{CallId, ConnectionId};
use crate::commands::Query;
use crate::interface::Request;
use crate::types::{Bytes, Shape};

#[derive(Debug, Default)]
pub(super) struct Inbox {
    /// The calls that wait for their turn with the node.
    pub(super) calls: VecDeque<WaitingCall>,
    /// The reads that the group has confirmed, and that wait for their turn to copy values.
    pub(super) reads: VecDeque<Read>,
    /// The size of the names, keys and values in both.
    pub(super) bytes: u64,
}

#[derive(Debug)]
pub(super) struct WaitingCall {
    pub(super) id: CallId,
    pub(super) request: Request,
    pub(super) arrived_at: Duration,
}

#[derive(Debug)]
pub(super) struct Read {
    pub(super) id: CallId,
    pub(super) query: Query,
    /// The types that the client has stated.
    pub(super) shape: Option<Shape>,
}

/// The frame of a limited client. It waits until the gateway can read the node, which its checks need.
#[derive(Debug)]
pub(super) struct UncheckedFrame {
    pub(super) connection: ConnectionId,
    pub(super) frame: Bytes,
}

impl Inbox {
    pub(super) fn len(&self) -> usize {
        self.calls.len() + self.reads.len()
    }
}
