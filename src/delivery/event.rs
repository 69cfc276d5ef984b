//! Published events and the size of the windows that hold them.

use crate::config::Config;
use crate::interface::Emission;
use crate::types::{Bytes, Identity, Index, Name, Sequence, Shape};
use crate::wire::EventMessage;

/// An event on its way from its publisher to a subscriber.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PublishedEvent {
    pub(crate) emitter: Name,
    pub(crate) event: Bytes,
    pub(crate) payload: Bytes,
    /// That of the payload, if it is known.
    pub(crate) shape: Option<Shape>,
    /// The last index that the publisher had applied when it looked up the subscribers.
    pub(crate) as_of: Index,
}

/// The most events and bytes in one window.
#[derive(Clone, Copy, Debug)]
pub(super) struct WindowSize {
    pub(super) events: u64,
    pub(super) bytes: u64,
}

/// The number of some events, and the size of their names and payloads.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct EventLoad {
    pub(crate) events: u64,
    pub(crate) bytes: u64,
}

impl EventLoad {
    pub(crate) fn add(&mut self, bytes: u64) {
        self.events += 1;
        self.bytes += bytes;
    }

    pub(crate) fn remove(&mut self, bytes: u64) {
        self.events -= 1;
        self.bytes -= bytes;
    }
}

impl PublishedEvent {
    /// The length of the event and its payload in bytes.
    pub(super) fn size(&self) -> u64 {
        self.event.len_u64().saturating_add(self.payload.len_u64())
    }

    pub(crate) fn into_emission(self, from: Identity) -> Emission {
        let Self { emitter, event, payload, shape, .. } = self;
        Emission { emitter, event, payload, from, shape }
    }

    pub(super) fn into_publish(self, sequence: Sequence, lowest: Sequence) -> EventMessage {
        let Self { emitter, event, payload, shape, as_of } = self;
        match shape {
            Some(shape) => EventMessage::PublishWithShape {
                emitter,
                event,
                payload,
                sequence,
                lowest,
                as_of,
                shape,
            },
            None => EventMessage::Publish { emitter, event, payload, sequence, lowest, as_of },
        }
    }

    pub(super) fn into_notify(self, number: Sequence) -> EventMessage {
        let Self { emitter, event, payload, shape, as_of } = self;
        match shape {
            Some(shape) => {
                EventMessage::NotifyWithShape { emitter, event, payload, number, as_of, shape }
            }
            None => EventMessage::Notify { emitter, event, payload, number, as_of },
        }
    }
}

impl WindowSize {
    pub(super) fn new(config: &Config) -> Self {
        Self { events: config.max_inflight_messages, bytes: config.max_inflight_bytes }
    }
}
