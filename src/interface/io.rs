//! The inputs and outputs of a [`Node`](crate::Node).

use alloc::vec::Vec;
use core::fmt;

use super::event::Event;
use super::outcome::Reply;
use super::request::Request;
use crate::commands::{RemoteCall, RemoteResult};
use crate::log::Write;
use crate::types::{NodeId, RemoteCallId, RequestId, Ticks, WriteId};
use crate::wire::Envelope;

/// An input of a node. Pass it to [`Node::step`](crate::Node::step).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Input {
    /// Time passed.
    ///
    /// `Tick(n)` is equivalent to n times `Tick(1)`, for n up to 2³². The work per step is limited.
    /// While [`Node::idle_ticks`](crate::Node::idle_ticks) returns 0, work remains: pass `Tick(0)`
    /// before any other input.
    Tick(Ticks),
    /// The process was suspended for an unknown time.
    ///
    /// Pass this first, instead of the ticks of that time. The node then does not report its
    /// [locks](crate::Lock) as held until the group has confirmed them again.
    ///
    /// After a [pause](crate::manual::bare_core#pauses), it is always safe to pass this input and at most half an
    /// election timeout of ticks. Do pass some ticks, or time stops for a node whose steps are always late. If your
    /// clock does not count the sleep of the machine, also pass this input whenever the machine wakes.
    ///
    /// A [`Ticker`](crate::embedding::Ticker) has a finer rule, with which a process keeps its locks through short pauses.
    Resumed,
    /// The process of this node has probably ended, for example because its machine refuses connections.
    ///
    /// Optional. If it led the group, the others elect a new leader sooner. A mistake only causes an
    /// unnecessary election.
    PeerEnded(NodeId),
    /// An envelope for this node arrived.
    Receive(Envelope),
    /// This write and all earlier ones are durable.
    ///
    /// One confirmation covers all earlier writes, so several writes can share one sync. If you confirm a write that is
    /// not durable, acknowledged changes may be lost. If you never confirm a write, the node stops making progress and
    /// reports the problem `DiskSlow`, but nothing is lost.
    Persisted(WriteId),
    /// This write failed, and all later ones are void.
    ///
    /// The node emits [`Event::StorageFailed`] and is then out of service. Once the disk is
    /// writable again, the node can be [restored](crate::Node::restore) from it.
    PersistFailed(WriteId),
    /// The application makes a request. Its id must differ from those of all pending requests.
    Request(RequestId, Request),
    /// A call to an external store returned this result.
    ///
    /// Return one result per call, and only to the life of the node that made the call. Call ids
    /// are reused after a restart.
    Remote(RemoteCallId, RemoteResult),
}

/// An output of a node, for the embedder to process.
///
/// Writes must be performed in order. Apart from that, no output has to wait for another.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// Perform this write. Then return [`Input::Persisted`], once it and all earlier writes are
    /// durable.
    Persist(Write),
    /// Send this envelope to the node [`Envelope::to`]. It may be lost, delayed, duplicated or
    /// reordered.
    Send(Envelope),
    /// The reply to a request. Every request gets exactly one.
    Reply(Reply),
    /// Something happened on the node.
    Event(Event),
    /// Make this call to an external store. Then return its result as [`Input::Remote`]. Emitted
    /// only if the group uses a [`RemoteMap`](crate::RemoteMap).
    Remote(RemoteCall),
}

/// Moves outputs to the end of `to`, without a copy if possible.
#[inline(always)]
pub(crate) fn move_outputs(from: &mut Vec<Output>, to: &mut Vec<Output>) {
    if from.is_empty() {
        return;
    }
    if to.is_empty() && to.capacity() >= from.len() {
        core::mem::swap(from, to);
    } else {
        to.append(from);
    }
}

impl fmt::Display for Output {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Persist(write) => write!(f, "persist {write}"),
            Self::Send(envelope) => write!(f, "send {envelope}"),
            Self::Reply(reply) => write!(f, "reply {reply}"),
            Self::Event(event) => write!(f, "event {event}"),
            Self::Remote(call) => write!(f, "call {call}"),
        }
    }
}
