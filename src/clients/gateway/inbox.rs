//! The calls of one connection that wait in the gateway.

use alloc::collections::VecDeque;
use core::time::Duration;

use crate::commands::Query;
use crate::interface::Request;
use crate::types::Shape;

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
    pub(super) id: u64,
    pub(super) request: Request,
    pub(super) arrived_at: Duration,
}

#[derive(Debug)]
pub(super) struct Read {
    pub(super) id: u64,
    pub(super) query: Query,
    /// The types that the client has stated.
    pub(super) shape: Option<Shape>,
}

impl Inbox {
    pub(super) fn len(&self) -> usize {
        self.calls.len() + self.reads.len()
    }
}
