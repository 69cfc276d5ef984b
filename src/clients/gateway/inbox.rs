//! The calls of a connection that wait in the gateway.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use crate::clients::ids::{CallId, ConnectionId};
use crate::commands::{JobId, Query};
use crate::interface::Request;
use crate::protocol::Call;
use crate::types::{Name, Shape, SortedMap};

#[derive(Debug, Default)]
pub(super) struct Inbox {
    /// How many frames of a limited client are not decoded yet.
    pub(super) frames: usize,
    /// The calls of a limited client that are not checked yet.
    pub(super) backlog: VecDeque<UncheckedCall>,
    /// The calls that wait for their turn with the node.
    pub(super) calls: VecDeque<WaitingCall>,
    /// The reads that the group has confirmed, and that wait for their turn to copy values.
    pub(super) reads: VecDeque<Read>,
    /// The size of the names, keys and values in `calls` and `reads`.
    pub(super) bytes: u64,
}

#[derive(Debug)]
pub(super) struct UncheckedCall {
    pub(super) call: Call,
    pub(super) arrived_at: Duration,
    /// The last call of a frame counts the memory of all calls in that frame.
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
    /// The size of the result for which it has found no room.
    pub(super) needed_bytes: u64,
}

/// The reads that wait for the end of a job, by their queues and jobs.
pub(super) type Awaited = SortedMap<(Name, JobId), Vec<WaitingRead>>;

#[derive(Debug)]
pub(super) struct WaitingRead {
    pub(super) connection: ConnectionId,
    pub(super) read: Read,
    pub(super) until: Duration,
}

impl Inbox {
    pub(super) fn backlog_bytes(&self) -> u64 {
        self.backlog.iter().map(|call| call.bytes).sum()
    }

    pub(super) fn len(&self) -> usize {
        self.calls.len() + self.reads.len()
    }
}
