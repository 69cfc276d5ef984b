//! The requests that the emitter tasks send.

use hamok::Cbor;
use hamok::embedding::{Request, Ticket};
use hamok::results::Delivered;
use hamok::{Call, Emitter};

use crate::setup::Rng;
use crate::setup::parts_of;

/// The emitter that all tasks use.
pub(crate) const EVENTS: Emitter<String, String, Cbor> = Emitter::new("events");
/// The names of the events.
pub(crate) const NAMES: [&str; 3] = ["open", "tick", "close"];

/// A request without a reply, and the type of its result.
#[derive(Clone, Debug)]
pub(crate) enum PendingRequest {
    Publish { payload: String, ticket: Ticket<Delivered> },
    Notify(Ticket<u64>),
    Flag(&'static str, Ticket<bool>),
    Clear(Ticket<u64>),
}

impl PendingRequest {
    /// Returns the kind and the method, such as `emitter.publish`.
    pub(crate) fn label(&self) -> &'static str {
        match self {
            Self::Publish { .. } => "emitter.publish",
            Self::Notify(_) => "emitter.notify",
            Self::Flag(label, _) => label,
            Self::Clear(_) => "emitter.clear",
        }
    }
}

/// Draws a request. `metadata` is what this node last stored with its subscription.
pub(crate) fn draw(
    rng: &mut Rng,
    event: &str,
    payload: String,
    metadata: &String,
) -> (Request, PendingRequest) {
    match rng.between(0, 99) {
        0..45 => publish(event, payload),
        45..58 => notify(event, &payload),
        58..80 => flag("emitter.subscribe", EVENTS.subscribe(event, &payload)),
        80..86 => flag("emitter.unsubscribe", EVENTS.unsubscribe(event)),
        86..91 => {
            let update = EVENTS.update_metadata(event, &payload, metadata);
            flag("emitter.update_metadata", update)
        }
        91..98 => flag("emitter.has_subscribers", EVENTS.has_subscribers(event)),
        _ => {
            let (request, ticket) = parts_of(EVENTS.clear());
            (request, PendingRequest::Clear(ticket))
        }
    }
}

/// Returns the request that publishes an event.
pub(crate) fn publish(event: &str, payload: String) -> (Request, PendingRequest) {
    let (request, ticket) = parts_of(EVENTS.publish(event, &payload));
    (request, PendingRequest::Publish { payload, ticket })
}

/// Returns the request that sends a notification.
pub(crate) fn notify(event: &str, payload: &String) -> (Request, PendingRequest) {
    let (request, ticket) = parts_of(EVENTS.notify(event, payload));
    (request, PendingRequest::Notify(ticket))
}

fn flag(label: &'static str, call: Call<bool>) -> (Request, PendingRequest) {
    let (request, ticket) = parts_of(call);
    (request, PendingRequest::Flag(label, ticket))
}
