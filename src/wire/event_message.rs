//! Messages that deliver published events.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::types::{Bytes, Index, Name, Sequence, Shape};

/// A message between members about a published event. Append-only: the position of a variant is its
/// code on the wire.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum EventMessage {
    /// An event that the receiver acknowledges. `lowest` is the lowest sequence number that the
    /// sender still retries. `as_of` is the index up to which the sender had applied when it looked
    /// up the subscribers.
    Publish {
        emitter: Name,
        event: Bytes,
        payload: Bytes,
        sequence: Sequence,
        lowest: Sequence,
        as_of: Index,
    },
    /// Acknowledges an event. `delivered` is false if the receiver does not subscribe to it.
    PublishReply { sequence: Sequence, delivered: bool },
    /// An event without acknowledgement. `number` increases with each `Notify` to the same
    /// receiver.
    Notify { emitter: Name, event: Bytes, payload: Bytes, number: Sequence, as_of: Index },
    /// `Publish` with the shape of its payload. From format version 9 on.
    PublishWithShape {
        emitter: Name,
        event: Bytes,
        payload: Bytes,
        sequence: Sequence,
        lowest: Sequence,
        as_of: Index,
        shape: Shape,
    },
    /// The same for `Notify`.
    NotifyWithShape {
        emitter: Name,
        event: Bytes,
        payload: Bytes,
        number: Sequence,
        as_of: Index,
        shape: Shape,
    },
    /// Asks the receiver to report its progress until it has applied this index. From format version 9 on.
    AwaitApplied { index: Index },
    /// The sender has applied this index.
    Applied { index: Index },
}

impl EventMessage {
    pub(crate) fn shape(&self) -> Option<&Shape> {
        match self {
            Self::PublishWithShape { shape, .. } | Self::NotifyWithShape { shape, .. } => {
                Some(shape)
            }
            Self::Publish { .. }
            | Self::PublishReply { .. }
            | Self::Notify { .. }
            | Self::AwaitApplied { .. }
            | Self::Applied { .. } => None,
        }
    }

    /// Returns the size of the event name and the payload.
    pub(crate) fn size(&self) -> u64 {
        match self {
            Self::Publish { event, payload, .. }
            | Self::Notify { event, payload, .. }
            | Self::PublishWithShape { event, payload, .. }
            | Self::NotifyWithShape { event, payload, .. } => {
                event.len_u64().saturating_add(payload.len_u64())
            }
            Self::PublishReply { .. } | Self::AwaitApplied { .. } | Self::Applied { .. } => 0,
        }
    }

    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Publish { .. } | Self::PublishWithShape { .. } => "Publish",
            Self::PublishReply { .. } => "PublishReply",
            Self::Notify { .. } | Self::NotifyWithShape { .. } => "Notify",
            Self::AwaitApplied { .. } => "AwaitApplied",
            Self::Applied { .. } => "Applied",
        }
    }
}

/// Omits the name of the message.
impl fmt::Display for EventMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Publish { emitter, event, payload, sequence, lowest, as_of }
            | Self::PublishWithShape { emitter, event, payload, sequence, lowest, as_of, .. } => {
                write!(
                    f,
                    "#{sequence} (lowest #{lowest}): {emitter:?} {event} {payload} as of {as_of}"
                )
            }
            Self::PublishReply { sequence, delivered: true } => write!(f, "#{sequence} delivered"),
            Self::PublishReply { sequence, delivered: false } => {
                write!(f, "#{sequence} not subscribed")
            }
            Self::Notify { emitter, event, payload, number, as_of }
            | Self::NotifyWithShape { emitter, event, payload, number, as_of, .. } => {
                write!(f, "#{number}: {emitter:?} {event} {payload} as of {as_of}")
            }
            Self::AwaitApplied { index } | Self::Applied { index } => write!(f, "{index}"),
        }
    }
}
