//! Events for the clients of a member whose program has not subscribed.
//!
//! A member whose clients follow an emitter subscribes in the reserved emitter [`RELAYS`], with the name of the
//! followed emitter as the event. A publisher sends such a member one message for each event: the event itself if the
//! member's program has subscribed, and otherwise the event wrapped as one of `RELAYS`. Both share one window, so they
//! keep their order. The receiver passes both to its gateway, and never a wrapped one to its program.

use super::event::PublishedEvent;
use crate::interface::Emission;
use crate::types::Name;

/// The reserved emitter that lists which members relay which emitters to their clients.
pub(crate) const RELAYS: Name = Name::constant("\0relays");

impl PublishedEvent {
    /// Returns this event as one of [`RELAYS`]. Its name has the length of the emitter's name, and then both names.
    pub(crate) fn wrapped(&self) -> Self {
        let name = self.emitter.as_str().as_bytes();
        let length = u8::try_from(name.len()).expect("a name has at most 255 bytes");
        let event = [&[length], name, &self.event].concat().into();
        Self { emitter: RELAYS, event, ..self.clone() }
    }
}

/// Returns an event as it was published, or `None` if its wrapping is malformed.
pub(crate) fn unwrapped(emission: Emission) -> Option<Emission> {
    if emission.emitter != RELAYS {
        return Some(emission);
    }

    let (&length, names) = emission.event.split_first()?;
    let (emitter, event) = names.split_at_checked(length.into())?;
    let emitter = Name::new(core::str::from_utf8(emitter).ok()?).ok()?;
    Some(Emission { emitter, event: event.into(), ..emission })
}
