//! The replicated state of an emitter: which nodes subscribe to which events, with their metadata.
//!
//! The key of a subscription is the subscriber followed by the event. The subscriptions of a node
//! that leaves are therefore adjacent. To find the subscribers of an event, every member is looked
//! up; a group has few.
//!
//! The subscriptions of an absent member are kept, but are not part of the emitter's contents until
//! the member returns.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::commands::{
    Answer, AnswerData, ChangeKind, EmitterChange, EmitterQuery, Expiry, SubscriptionChange,
};
use crate::tables::{CollectionMut, CollectionRef, Slot};
use crate::types::{Bytes, Configuration, Incarnation, KeyValue, NodeId, Peer};

/// The event and the subscriber of a subscription.
pub(crate) struct Subscription {
    pub(crate) event: Bytes,
    pub(crate) subscriber: Peer,
}

impl Subscription {
    /// Returns the subscription in a slot of an emitter, or `None` if the slot is malformed.
    pub(crate) fn from_slot(slot: &Slot) -> Option<Self> {
        let (id, rest) = slot.key.split_first_chunk::<8>()?;
        let (incarnation, event) = rest.split_first_chunk::<8>()?;
        let id = NodeId::new(u64::from_be_bytes(*id));
        let incarnation = Incarnation::new(u64::from_be_bytes(*incarnation));
        Some(Self { event: event.into(), subscriber: Peer { id, incarnation } })
    }
}

/// What happened to a node that is or was a member of the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Transition {
    /// It left the group.
    Left,
    /// It was removed because it did not respond. It may return.
    BecameAbsent,
    /// It was absent, and is a member again.
    Returned,
    /// It was absent, and the group has forgotten it.
    Forgotten,
}

/// Reads the subscriptions. An emitter that does not exist has none.
pub(crate) fn query(
    emitter: Option<CollectionRef<'_>>,
    members: &Configuration,
    query: &EmitterQuery,
) -> Answer {
    let EmitterQuery::HasSubscribers(event) = query;
    Answer(AnswerData::Flag(subscribers(emitter, members, event).next().is_some()))
}

/// Returns the members that subscribe to an event. O(m log n) for m members and n subscriptions.
pub(crate) fn subscribers<'a>(
    emitter: Option<CollectionRef<'a>>,
    members: &'a Configuration,
    event: &'a Bytes,
) -> impl Iterator<Item = Peer> + use<'a> {
    let emitter = emitter.into_iter();
    emitter.flat_map(move |emitter| {
        members.peers().filter(move |peer| emitter.get(&key(*peer, event)).is_some())
    })
}

/// Returns the events to which a node subscribes.
pub(crate) fn events_of(
    emitter: CollectionRef<'_>,
    subscriber: Peer,
) -> impl Iterator<Item = Bytes> {
    emitter
        .with_prefix(prefix(subscriber))
        .filter_map(|slot| Some(Subscription::from_slot(&slot)?.event))
}

/// Returns the number of subscriptions of members. O(1), plus the subscriptions of absent ones.
pub(crate) fn len(emitter: CollectionRef<'_>, members: &Configuration) -> u64 {
    let absent = members.absent().flat_map(|peer| emitter.with_prefix(prefix(peer)));
    emitter.len() - absent.count() as u64
}

/// Whether a subscription is part of the emitter's contents: its subscriber is a member.
pub(crate) fn is_active(slot: &Slot, members: &Configuration) -> bool {
    Subscription::from_slot(slot).is_some_and(|found| members.contains(found.subscriber))
}

/// Changes the subscriptions of one node.
pub(crate) fn apply(
    emitter: &mut CollectionMut<'_>,
    subscriber: Peer,
    change: &SubscriptionChange,
) -> Answer {
    Answer(match change {
        SubscriptionChange::Subscribe { event, metadata } => {
            AnswerData::Flag(subscribe(emitter, subscriber, event, metadata))
        }
        SubscriptionChange::Unsubscribe { event } => {
            AnswerData::Flag(unsubscribe(emitter, subscriber, event))
        }
        SubscriptionChange::UpdateMetadata { event, new, expected } => {
            let current = emitter.get(&key(subscriber, event));
            let matches = current.is_some_and(|slot| slot.value == *expected);
            AnswerData::Flag(matches && !subscribe(emitter, subscriber, event, new))
        }
        SubscriptionChange::Clear => AnswerData::Count(clear(emitter, subscriber)),
    })
}

/// Removes, deactivates or activates the subscriptions of a node after a change of the members.
pub(crate) fn on_transition(
    emitter: &mut CollectionMut<'_>,
    subscriber: Peer,
    transition: Transition,
) {
    if transition == Transition::Left {
        clear(emitter, subscriber);
        return;
    }
    for (event, metadata) in subscriptions(emitter, subscriber) {
        match transition {
            Transition::Left | Transition::Forgotten => {
                // The change was reported when the node became absent.
                emitter.remove(&key(subscriber, &event));
            }
            Transition::BecameAbsent => {
                report(emitter, EmitterChange::Unsubscribed { event, subscriber, metadata });
            }
            Transition::Returned => {
                // Moves it to the end, where every new subscription is.
                emitter.remove(&key(subscriber, &event));
                subscribe(emitter, subscriber, &event, &metadata);
            }
        }
    }
}

/// Returns the change that removes the subscription in a slot.
pub(crate) fn removal(slot: &Slot) -> Option<ChangeKind> {
    let Subscription { event, subscriber } = Subscription::from_slot(slot)?;
    let metadata = Bytes::copy_from(&slot.value);
    let change = EmitterChange::Unsubscribed { event, subscriber, metadata };
    Some(ChangeKind::Emitter(Box::new(change)))
}

/// Returns the change that adds the subscription in a slot, or updates its metadata if `old` is the
/// previous slot.
pub(crate) fn writing(slot: &Slot, old: Option<&Slot>) -> Option<ChangeKind> {
    let Subscription { event, subscriber } = Subscription::from_slot(slot)?;
    let metadata = Bytes::copy_from(&slot.value);
    let change = match old.map(|old| Bytes::copy_from(&old.value)) {
        Some(old) => EmitterChange::MetadataUpdated { event, subscriber, old, new: metadata },
        None => EmitterChange::Subscribed { event, subscriber, metadata },
    };
    Some(ChangeKind::Emitter(Box::new(change)))
}

/// Removes all subscriptions of a node. Returns how many there were.
fn clear(emitter: &mut CollectionMut<'_>, subscriber: Peer) -> u64 {
    let subscriptions = subscriptions(emitter, subscriber);
    for (event, _) in &subscriptions {
        unsubscribe(emitter, subscriber, event);
    }
    subscriptions.len() as u64
}

/// Returns the events and metadata of a node's subscriptions, ordered by event.
fn subscriptions(emitter: &CollectionMut<'_>, subscriber: Peer) -> Vec<(Bytes, Bytes)> {
    let slots = emitter.as_ref().with_prefix(prefix(subscriber));
    let copy =
        |slot: Slot| Some((Subscription::from_slot(&slot)?.event, Bytes::copy_from(&slot.value)));
    slots.filter_map(copy).collect()
}

/// Adds a subscription, or updates its metadata. Returns whether it is new.
fn subscribe(
    emitter: &mut CollectionMut<'_>,
    subscriber: Peer,
    event: &Bytes,
    metadata: &Bytes,
) -> bool {
    let old = emitter.write(KeyValue::new(&key(subscriber, event), metadata), Expiry::Never);
    let is_new = old.is_none();
    let (event, metadata) = (event.clone(), metadata.clone());
    report(
        emitter,
        match old {
            Some(old) => {
                let old = old.value_bytes();
                EmitterChange::MetadataUpdated { event, subscriber, old, new: metadata }
            }
            None => EmitterChange::Subscribed { event, subscriber, metadata },
        },
    );
    is_new
}

/// Removes a subscription. Returns whether it existed.
fn unsubscribe(emitter: &mut CollectionMut<'_>, subscriber: Peer, event: &Bytes) -> bool {
    let Some(removed) = emitter.remove(&key(subscriber, event)) else { return false };
    let (event, metadata) = (event.clone(), removed.value_bytes());
    report(emitter, EmitterChange::Unsubscribed { event, subscriber, metadata });
    true
}

fn report(emitter: &mut CollectionMut<'_>, change: EmitterChange) {
    emitter.report(ChangeKind::Emitter(Box::new(change)));
}

/// Returns the start of the keys of a node's subscriptions.
fn prefix(subscriber: Peer) -> Bytes {
    key(subscriber, &Bytes::default())
}

/// Returns the key of a subscription.
pub(super) fn key(subscriber: Peer, event: &Bytes) -> Bytes {
    let Peer { id, incarnation } = subscriber;
    [&id.get().to_be_bytes()[..], &incarnation.get().to_be_bytes(), event].concat().into()
}

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString};

    use super::*;
    use crate::commands::CollectionKind;
    use crate::tables::Collections;
    use crate::tables::testing::edited;
    use crate::types::Index;

    fn bytes(text: &str) -> Bytes {
        text.as_bytes().into()
    }

    fn peer(id: u64, incarnation: u64) -> Peer {
        Peer { id: NodeId::new(id), incarnation: Incarnation::new(incarnation) }
    }

    fn run(
        emitters: &mut Collections,
        subscriber: Peer,
        change: SubscriptionChange,
    ) -> (String, String) {
        let (answer, changes) = edited(emitters, ("e", CollectionKind::Emitter), 1, |emitter| {
            apply(emitter, subscriber, &change)
        });
        (answer.to_string(), changes)
    }

    #[test]
    fn each_operation_returns_its_result_and_its_changes() {
        use SubscriptionChange::{Clear, Subscribe, Unsubscribe, UpdateMetadata};

        let subscribe =
            |event, metadata| Subscribe { event: bytes(event), metadata: bytes(metadata) };
        let update = |event, new, expected| UpdateMetadata {
            event: bytes(event),
            new: bytes(new),
            expected: bytes(expected),
        };
        let (one, again, two) = (peer(1, 7), peer(1, 8), peer(2, 7));
        #[rustfmt::skip]
        let script = [
            (one, subscribe("tick", "m"), "true", r#""tick" subscribed by n1#7 ("m")"#),
            (one, subscribe("tick", "m"), "false", r#""tick" of n1#7 is "m", was "m""#),
            (one, subscribe("", ""), "true", r#""" subscribed by n1#7 ("")"#),
            (again, subscribe("tick", "x"), "true", r#""tick" subscribed by n1#8 ("x")"#),
            (two, subscribe("tick", "y"), "true", r#""tick" subscribed by n2#7 ("y")"#),
            (two, update("tick", "z", "m"), "false", ""),
            (two, update("tock", "z", ""), "false", ""),
            (two, update("tick", "z", "y"), "true", r#""tick" of n2#7 is "z", was "y""#),
            (two, Unsubscribe { event: bytes("tock") }, "false", ""),
            (one, Clear, "2", r#""" unsubscribed by n1#7 (""); "tick" unsubscribed by n1#7 ("m")"#),
            (one, Clear, "0", ""),
            (two, Unsubscribe { event: bytes("tick") }, "true", r#""tick" unsubscribed by n2#7 ("z")"#),
        ];
        let mut emitters = Collections::new(0);
        for (subscriber, change, answer, changes) in script {
            let shown = alloc::format!("{subscriber}: {change:?}");
            let (was_answered, was_changed) = run(&mut emitters, subscriber, change);
            assert_eq!((&*was_answered, &*was_changed), (answer, changes), "{shown}");
        }
        let members = Configuration::from_voters([one, again, two]);
        let event = bytes("tick");
        assert!(subscribers(emitters.get("e"), &members, &event).eq([again]));
        let has_subscribers = |event| EmitterQuery::HasSubscribers(bytes(event));
        assert_eq!(
            query(emitters.get("e"), &members, &has_subscribers("tick")).to_string(),
            "true"
        );
        assert_eq!(
            query(emitters.get("e"), &members, &has_subscribers("tock")).to_string(),
            "false"
        );
        assert_eq!(query(None, &members, &has_subscribers("tick")).to_string(), "false");
    }

    #[test]
    fn the_subscriptions_of_an_absent_member_are_inactive_until_it_returns() {
        let (one, two) = (peer(1, 7), peer(2, 7));
        let members = Configuration::from_voters([one, two]);
        let without_one = members.without_silent(one).expect("n2 remains").leave_joint();
        let mut emitters = Collections::new(0);
        for (subscriber, event) in [(one, "a"), (one, "b"), (two, "a")] {
            let (event, metadata) = (bytes(event), bytes("m"));
            run(&mut emitters, subscriber, SubscriptionChange::Subscribe { event, metadata });
        }
        #[rustfmt::skip]
        let script = [
            (Transition::BecameAbsent, &without_one, 1,
                r#""a" unsubscribed by n1#7 ("m"); "b" unsubscribed by n1#7 ("m")"#),
            (Transition::Returned, &members, 3,
                r#""a" subscribed by n1#7 ("m"); "b" subscribed by n1#7 ("m")"#),
            (Transition::BecameAbsent, &without_one, 1,
                r#""a" unsubscribed by n1#7 ("m"); "b" unsubscribed by n1#7 ("m")"#),
            (Transition::Forgotten, &members, 1, ""),
        ];
        for (transition, members, active, expected) in script {
            let ((), changes) =
                edited(&mut emitters, ("e", CollectionKind::Emitter), 2, |emitter| {
                    on_transition(emitter, one, transition);
                });
            assert_eq!(changes, expected, "{transition:?}");
            let emitter = emitters.get("e").expect("it exists");
            assert_eq!(len(emitter, members), active, "{transition:?}");
            let slots = emitter.slots().filter(|slot| is_active(slot, members));
            assert_eq!(slots.count() as u64, active, "{transition:?}");
        }
    }

    #[test]
    fn a_subscription_is_decoded_from_its_key() {
        let slot =
            Slot { key: key(peer(3, 9), &bytes("é")), value: bytes(""), version: Index::ZERO };
        let Subscription { event, subscriber } =
            Subscription::from_slot(&slot).expect("long enough");
        assert_eq!((event, subscriber), (bytes("é"), peer(3, 9)));
        let slot = Slot { key: bytes("too short"), ..slot };
        assert!(Subscription::from_slot(&slot).is_none());
    }
}
