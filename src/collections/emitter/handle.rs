//! The handle and the events of a replicated event emitter.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::collections::call::{Call, Decode, Failure, Types};
use crate::collections::codec::{Codec, DefaultCodec, EncodeError, ValueError};
use crate::collections::collection::{Collection, Handle};
use crate::collections::encode_as::{EncodeAs, encode, to_find};
use crate::collections::handle_basics::handle_basics;
use crate::collections::results::{count, decode_named, flag};
use crate::collections::shapes::{check_data, types_of_value};
use crate::commands::{
    Answer, AnswerData, Change, ChangeKind, CollectionKind, EmitterChange, EmitterQuery, Query,
    SubscriptionChange,
};
use crate::interface::{Emission, Publish, RequestKind};
use crate::types::{Bytes, NodeId};

/// Named events, sent to every node that has subscribed to them.
///
/// `E` is the type of the payloads, and `M` the type of the metadata that a subscriber adds to its
/// subscription. Creating a handle is free, and it may be a constant. Handles with the same name
/// refer to the same emitter. The first command on an emitter creates it.
///
/// **Subscriptions** are replicated. A node subscribes itself; all nodes have the same list. A
/// subscription lasts until the node unsubscribes, restarts, or is no longer a member. A server also ends
/// its subscriptions when it shuts down. Every node emits an [`Event::Changed`](crate::events::Event) per
/// changed subscription. [`event`](Emitter::event) decodes it.
///
/// **Events** are sent from node to node and are not stored. A subscriber emits each one as an
/// [`Event::Emitted`](crate::events::Event), which [`emitted`](Emitter::emitted) decodes.
///
/// - [`publish`](Emitter::publish) retries until the subscribers have acknowledged the event, and
///   returns which have. A subscriber receives an event at most once per process run, and the
///   events of one publisher in order.
/// - [`notify`](Emitter::notify) sends the event once.
/// - Events of different publishers are not ordered.
///
/// Once [`subscribe`](Emitter::subscribe) has returned, each member that responds sends to the subscriber. After a restart, a node
/// sends no events until it has caught up with the group.
///
/// A **client** is not listed as a subscriber. It does not count in [`has_subscribers`](Emitter::has_subscribers), or in
/// the results of `publish` and `notify`. Its subscriptions do not depend on those of its member's program. The member
/// receives all events of the emitter on its behalf, until a minute after its last client has unsubscribed or left.
/// `publish` waits for that member as for a subscriber.
///
/// Each method returns a [`Call`], which a node executes as an [`Input::Request`](crate::embedding::Input). An
/// [`EmitterView`](crate::views::EmitterView), which [`Node::emitter`](crate::Node::emitter) returns,
/// lists the subscriptions. Statistics are in [`Counters`](crate::operating::Counters) and
/// [`Load`](crate::operating::Load). The costs below are for an emitter of *n* subscriptions, *k* of them by
/// this node, in a group of *m* members.
///
/// ```
/// use hamok::{Cluster, Emitter};
///
/// const CHAT: Emitter<String> = Emitter::new("chat");
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = Cluster::new(3)?;
/// cluster.call_on(2, CHAT.subscribe("message", ()))?;
/// let delivered = cluster.call_on(1, CHAT.publish("message", "good morning"))?;
/// assert_eq!(delivered.received, [2.into()]);
/// # Ok(())
/// # }
/// ```
pub struct Emitter<E, M = (), C = DefaultCodec> {
    handle: Handle,
    types: Types<E, M, C>,
}

/// The subscribers of a published event, ordered by id.
///
/// A node that is no longer subscribed when the event arrives, or on which the emitter is
/// [closed](Collection::close), is in neither list.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Delivered {
    /// The nodes that received the event.
    pub received: Vec<NodeId>,
    /// The nodes that had not acknowledged the event when the call completed. They may have received
    /// it, or may still receive it.
    pub unanswered: Vec<NodeId>,
}

/// A change of the subscriptions of an emitter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum EmitterEvent<M> {
    /// A node subscribed to an event.
    Subscribed {
        /// The name of the event.
        event: String,
        /// The subscriber.
        node: NodeId,
        /// The metadata of the subscription.
        metadata: M,
    },
    /// A node unsubscribed from an event, or is no longer a member.
    Unsubscribed {
        /// The name of the event.
        event: String,
        /// The former subscriber.
        node: NodeId,
        /// The metadata of the subscription.
        metadata: M,
    },
    /// The metadata of a subscription was set. It may be equal to the old one.
    MetadataUpdated {
        /// The name of the event.
        event: String,
        /// The subscriber.
        node: NodeId,
        /// The previous metadata.
        old: M,
        /// The new metadata.
        new: M,
    },
    /// The emitter was dropped, with its subscriptions.
    Dropped,
}

/// An event that a subscriber has received.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Emitted<E> {
    /// The name of the event.
    pub event: String,
    /// The payload.
    pub payload: E,
    /// The publisher.
    pub from: NodeId,
}

handle_basics!(Emitter<E, M, C>, "emitter");

impl<E, M, C> Emitter<E, M, C> {
    /// Unsubscribes the node that executes this call from an event. Returns whether it was
    /// subscribed.
    ///
    /// Emits one [`EmitterEvent::Unsubscribed`] if it was. Events may still arrive until this node
    /// has applied the change. The other subscriptions keep their order. O(log n).
    pub fn unsubscribe(&self, event: &str) -> Call<bool> {
        self.change(Ok(SubscriptionChange::Unsubscribe { event: named(event) }), flag)
    }

    /// Removes all subscriptions of the node that executes this call, even if it has closed the emitter. Returns how many there were.
    ///
    /// Emits one [`EmitterEvent::Unsubscribed`] each, ordered by the bytes of the event names. O(k
    /// log n).
    pub fn clear(&self) -> Call<u64> {
        self.change(Ok(SubscriptionChange::Clear), count)
    }

    /// Reads whether any node has subscribed to an event, linearizably. O(m log n).
    pub fn has_subscribers(&self, event: &str) -> Call<bool> {
        let query = EmitterQuery::HasSubscribers(named(event));
        let query = Query::Emitter { name: self.handle.to_name(), query };
        Call::new(self.handle.request(RequestKind::Read(query)), flag)
    }

    fn change<R>(
        &self,
        change: Result<SubscriptionChange, EncodeError>,
        decode: Decode<R>,
    ) -> Call<R> {
        let request = change.map(|change| {
            let emitter = self.handle.to_name();
            self.handle.request(RequestKind::Subscription { emitter, change, id: None })
        });
        Call::encoded(request, decode)
    }

    fn send<R>(
        &self,
        event: &str,
        payload: Result<Bytes, EncodeError>,
        answered: bool,
        decode: Decode<R>,
    ) -> Call<R> {
        let request = payload.map(|payload| {
            let (emitter, event) = (self.handle.to_name(), named(event));
            let publish = Publish { emitter, event, payload, answered, waiting_bytes: 0 };
            self.handle.request(RequestKind::Publish(publish))
        });
        Call::encoded(request, decode)
    }
}

impl<E, M, C: Codec<M>> Emitter<E, M, C> {
    /// Subscribes the node that executes this call to an event. Returns whether it is a new
    /// subscription.
    ///
    /// If the node was already subscribed, the call sets its metadata. All nodes can read the
    /// metadata. Any event name is accepted, within the size of a command
    /// ([`Config::max_entry_bytes`](crate::Config)). A node that is not a member gets
    /// [`Refusal::NotAMember`](crate::Refusal).
    ///
    /// The call returns once each other member has applied the subscription, which takes one more round trip. It does not wait
    /// for a member that has not answered for an election timeout, or has made no progress for a request timeout.
    /// It also returns at its timeout if the group has the subscription
    /// by then, and at once in a group of format version 8.
    ///
    /// Emits one [`EmitterEvent::Subscribed`] for a new subscription, which is added at the end, or
    /// one [`EmitterEvent::MetadataUpdated`]. O(log n).
    pub fn subscribe(&self, event: &str, metadata: impl EncodeAs<M, C>) -> Call<bool> {
        let change = encode::<M, C>(metadata)
            .map(|metadata| SubscriptionChange::Subscribe { event: named(event), metadata });
        self.change(change, flag).with_types(types_of_value::<M, C>())
    }

    /// Sets the metadata of a subscription of the node that executes this call, if the current
    /// metadata equals `expected`. Returns whether it did.
    ///
    /// Metadata is compared by its encoding. Without a subscription the result is `false`. Emits
    /// one [`EmitterEvent::MetadataUpdated`] on success. O(log n).
    pub fn update_metadata(
        &self,
        event: &str,
        new: impl EncodeAs<M, C>,
        expected: impl EncodeAs<M, C>,
    ) -> Call<bool> {
        let encode = || {
            let (new, expected) = (encode::<M, C>(new)?, to_find::<M, C>(expected)?);
            Ok(SubscriptionChange::UpdateMetadata { event: named(event), new, expected })
        };
        self.change(encode(), flag).with_types(types_of_value::<M, C>())
    }

    /// Decodes a change of the subscriptions. Returns `None` if it belongs to another collection.
    /// For published events, see [`emitted`](Emitter::emitted).
    ///
    /// # Errors
    /// If the metadata cannot be decoded, or the event name is not UTF-8.
    pub fn event(&self, change: &Change) -> Option<Result<EmitterEvent<M>, ValueError>> {
        let kind = change.kind_in(self.name())?;
        if let ChangeKind::Emitter(what) = kind {
            let checked = check_data(self.name(), change.shape.as_ref(), types_of_value::<M, C>());
            return Some(
                checked
                    .and_then(|()| event::<M, C>(what))
                    .map_err(|error| error.in_collection(self.name())),
            );
        }
        kind.drops(CollectionKind::Emitter).then_some(Ok(EmitterEvent::Dropped))
    }
}

impl<E, M, C: Codec<E>> Emitter<E, M, C> {
    /// Sends an event to all subscribers. Returns which of them have received it, and which have not
    /// answered.
    ///
    /// The call completes when each subscriber has acknowledged the event or is silent. A subscriber
    /// is silent if it has not answered this node for an election timeout
    /// ([`Config::election_timeout`](crate::Config)). It may still receive the event later: the event
    /// is sent again until the timeout of the call has passed, even if the call has completed.
    ///
    /// Without subscribers the call completes at once, with two empty lists.
    /// A subscriber receives the event at most once per process run, after all
    /// earlier events of this publisher that have not timed out. If the publisher has subscribed
    /// itself, it receives the event at once.
    ///
    /// - The call waits until this node is a member of a group and has caught up.
    /// - The event name and the payload together may have
    ///   [`Config::max_entry_bytes`](crate::Config).
    /// - Each subscriber has room for [`Config::max_pending_events`](crate::Config) events of
    ///   [`Config::max_pending_event_bytes`](crate::Config) that it has not acknowledged. If that room is full, the call
    ///   fails with [`NotExecuted::Busy`](crate::NotExecuted). A silent subscriber without room is left out instead.
    /// - On a server, that room has 256 MiB (`waiting_bytes`), and each event counts 512 bytes more. The default timeout does not pass
    ///   while the subscriber acknowledges earlier events.
    /// - At most [`Config::max_inflight_messages`](crate::Config) events, of at most
    ///   [`Config::max_inflight_bytes`](crate::Config), are on their way to one subscriber. A
    ///   larger event is sent if no other is on its way. A subscriber buffers as many events per publisher that arrive out of
    ///   order.
    /// - Without an answer, events are sent again after
    ///   [`Config::heartbeat_interval`](crate::Config). With a shorter timeout of the call there is
    ///   no retry.
    /// - The position in the [`Outcome`](crate::embedding::Outcome) is the last entry that the publisher has
    ///   applied. The event itself is not in the log.
    ///
    /// O(m log n), and one message per subscriber.
    pub fn publish(&self, event: &str, payload: impl EncodeAs<E, C>) -> Call<Delivered> {
        self.send(event, encode::<E, C>(payload), true, delivered)
            .with_types(types_of_value::<E, C>())
    }

    /// Sends an event to all subscribers once, without acknowledgement. Returns the number of
    /// subscribers, this node included.
    ///
    /// The event may be lost. A subscriber receives it at most once, and never after a later
    /// notification of this node. Notifications are not ordered relative to
    /// [published](Emitter::publish) events. It has the same limit of size, and takes no room. O(m log n), and one message
    /// per subscriber.
    ///
    /// An event is missing only if the network has lost or reordered messages, or if the subscriber was down or has
    /// restarted within the last round trip. That also holds for the first event between two members.
    pub fn notify(&self, event: &str, payload: impl EncodeAs<E, C>) -> Call<u64> {
        self.send(event, encode::<E, C>(payload), false, count).with_types(types_of_value::<E, C>())
    }

    /// Decodes an event that this node has received. Returns `None` if it belongs to another
    /// emitter.
    ///
    /// # Errors
    /// If the publisher has used another codec, with `Postcard` also another type. Also if the payload cannot be decoded, or the event name is not UTF-8.
    pub fn emitted(&self, emission: &Emission) -> Option<Result<Emitted<E>, ValueError>> {
        if emission.emitter() != self.name() {
            return None;
        }
        let checked = check_data(self.name(), emission.shape.as_ref(), types_of_value::<E, C>());
        Some(
            checked
                .and_then(|()| emitted::<E, C>(emission))
                .map_err(|error| error.in_collection(self.name())),
        )
    }
}

/// Encodes the name of an event.
pub(super) fn named(event: &str) -> Bytes {
    event.as_bytes().into()
}

/// Decodes the name of an event.
pub(super) fn text(event: &Bytes) -> Result<String, ValueError> {
    core::str::from_utf8(event).map(String::from).map_err(|_| ValueError::Malformed)
}

fn event<M, C: Codec<M>>(change: &EmitterChange) -> Result<EmitterEvent<M>, ValueError> {
    Ok(match change {
        EmitterChange::Subscribed { event, subscriber, metadata } => EmitterEvent::Subscribed {
            event: text(event)?,
            node: subscriber.id,
            metadata: decode_named::<M, C>(event, metadata)?,
        },
        EmitterChange::Unsubscribed { event, subscriber, metadata } => EmitterEvent::Unsubscribed {
            event: text(event)?,
            node: subscriber.id,
            metadata: decode_named::<M, C>(event, metadata)?,
        },
        EmitterChange::MetadataUpdated { event, subscriber, old, new } => {
            EmitterEvent::MetadataUpdated {
                event: text(event)?,
                node: subscriber.id,
                old: decode_named::<M, C>(event, old)?,
                new: decode_named::<M, C>(event, new)?,
            }
        }
    })
}

fn emitted<E, C: Codec<E>>(emission: &Emission) -> Result<Emitted<E>, ValueError> {
    Ok(Emitted {
        event: text(&emission.event)?,
        payload: decode_named::<E, C>(&emission.event, &emission.payload)?,
        from: emission.from.peer.id,
    })
}

fn delivered(answer: Answer) -> Result<Delivered, Failure> {
    if let AnswerData::Delivered { received, unanswered } = answer.0 {
        Ok(Delivered { received, unanswered })
    } else {
        Err(Failure::WrongReply)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::collections::call::Failure;
    use crate::collections::collection::sealed::Sealed;
    use crate::collections::map::handle::Map;
    use crate::collections::testing::{Group, text as string};
    use crate::collections::view_error::ViewError;
    use crate::commands::Answer;
    use crate::config::{Bootstrap, Config};
    use crate::interface::{Event, Input, NotExecuted, Outcome, Output, Reply};
    use crate::node::Node;
    use crate::tables::CollectionRef;
    use crate::types::{Identity, Incarnation, Life, Peer, RequestId, Ticks};

    const CHAT: Emitter<String, u8> = Emitter::new("chat");

    fn node() -> Node {
        let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        config.max_entry_bytes = 100;
        Node::new(config).expect("a valid configuration")
    }

    /// Runs a group of one until it answers. The result, and what was emitted by then.
    fn ask<R>(node: &mut Node, call: Call<R>) -> (Result<R, Failure>, Vec<Emission>) {
        let (request, ticket) = call.into_parts().expect("it encodes");
        let mut emissions = Vec::new();
        let mut reply = None;
        let mut outputs = node.step(Input::Request(RequestId::new(1), request));
        loop {
            let mut next = Vec::new();
            for output in outputs {
                match output {
                    Output::Persist(write) => next.extend(node.step(Input::Persisted(write.id()))),
                    Output::Reply(answered) => reply = Some(answered),
                    Output::Event(Event::Emitted(emission)) => emissions.push(emission),
                    Output::Send(_) | Output::Event(_) | Output::Remote(_) => {}
                }
            }
            if let Some(reply) = reply.take() {
                return (ticket.redeem(reply), emissions);
            }
            next.extend(node.step(Input::Tick(Ticks::new(1))));
            outputs = next;
        }
    }

    fn said(payload: &str) -> Emitted<String> {
        Emitted { event: string("said"), payload: string(payload), from: NodeId::new(1) }
    }

    #[test]
    fn every_method_about_subscriptions_has_its_typed_result() {
        let group = &mut Group::new();
        assert_eq!(group.run(CHAT.has_subscribers("said")), Ok(false));
        assert_eq!(group.run(CHAT.subscribe("said", 1)), Ok(true));
        assert_eq!(group.run(CHAT.subscribe("said", 2)), Ok(false));
        assert_eq!(group.run(CHAT.update_metadata("said", 3, 1)), Ok(false));
        assert_eq!(group.run(CHAT.update_metadata("said", 3, 2)), Ok(true));
        assert_eq!(group.run(CHAT.update_metadata("left", 3, 2)), Ok(false));
        assert_eq!(group.run(CHAT.has_subscribers("said")), Ok(true));
        assert_eq!(group.run(CHAT.unsubscribe("left")), Ok(false));
        assert_eq!(group.run(CHAT.unsubscribe("said")), Ok(true));
        assert_eq!(group.run(CHAT.subscribe("", 0)), Ok(true));
        assert_eq!(group.run(CHAT.subscribe("left", 0)), Ok(true));
        assert_eq!(group.run(CHAT.clear()), Ok(2));
        assert_eq!(group.run(CHAT.clear()), Ok(0));
        assert_eq!(group.run(CHAT.ready()), Ok(()));
        assert_eq!(group.collection("chat").map(CollectionRef::kind), Some(CHAT.kind()));
        assert_eq!(group.run(CHAT.drop_collection()), Ok(true));
    }

    #[test]
    fn changes_are_typed_and_told_apart_by_name() {
        let group = &mut Group::new();
        let other: Emitter<String, u8> = Emitter::named(string("other")).unwrap();
        let events = |group: &Group| -> Vec<EmitterEvent<u8>> {
            assert!(group.changes.iter().all(|change| other.event(change).is_none()));
            group.changes.iter().map(|change| CHAT.event(change).unwrap().unwrap()).collect()
        };
        let (said, node) = (|| string("said"), Group::MEMBER.id);
        group.run(CHAT.subscribe("said", 1)).unwrap();
        let subscribed = EmitterEvent::Subscribed { event: said(), node, metadata: 1 };
        assert_eq!(events(group), [subscribed]);
        group.run(CHAT.subscribe("said", 1)).unwrap();
        let updated = EmitterEvent::MetadataUpdated { event: said(), node, old: 1, new: 1 };
        assert_eq!(events(group), [updated]);
        group.run(CHAT.unsubscribe("said")).unwrap();
        let unsubscribed = EmitterEvent::Unsubscribed { event: said(), node, metadata: 1 };
        assert_eq!(events(group), [unsubscribed]);
        group.run(CHAT.drop_collection()).unwrap();
        assert_eq!(events(group), [EmitterEvent::Dropped]);
        let map: Map<u8, u8> = Map::new("chat");
        group.run(map.set(1, 2)).unwrap();
        assert!(CHAT.event(&group.changes[0]).is_none());
    }

    #[test]
    fn the_view_reads_what_is_subscribed_in_the_order_it_came() {
        let mut node = node();
        assert!(node.emitter(&CHAT).is_empty());
        for event in ["said", "left", ""] {
            ask(&mut node, CHAT.subscribe(event, 7)).0.unwrap();
        }
        let view = node.emitter(&CHAT);
        let subscriptions: Result<Vec<_>, _> = view.subscriptions().collect();
        let one = NodeId::new(1);
        let expected = ["said", "left", ""].map(|event| (string(event), one, 7));
        assert_eq!(subscriptions, Ok(expected.to_vec()));
        assert_eq!((view.len(), view.is_empty()), (3, false));
        assert_eq!(view.subscribers("left"), vec![one]);
        assert_eq!(view.subscribers("right"), vec![]);
        let wide: Emitter<String, u64> = Emitter::new("chat");
        assert_eq!(node.emitter(&wide).subscriptions().next(), Some(Ok((string("said"), one, 7))));
        let text: Emitter<String, String> = Emitter::new("chat");
        let error = ValueError::Mismatch { reason: "expected a string".into() };
        let error = error.at_key(&r#""said""#).in_collection("chat");
        assert_eq!(node.emitter(&text).subscriptions().next(), Some(Err(error)));
    }

    #[test]
    fn a_name_of_another_kind_is_refused_and_reads_as_empty() {
        let mut node = node();
        let map: Map<u8, u8> = Map::new("chat");
        assert_eq!(ask(&mut node, map.set(1, 2)).0, Ok(None));
        let view = node.emitter(&CHAT);
        assert_eq!((view.len(), view.subscribers("said")), (0, vec![]));
        assert_eq!(view.subscriptions().count(), 0);
        let actual = CollectionKind::Map;
        let refused = Failure::Refused(crate::Refusal::WrongKind { actual });
        let asked = ask(&mut node, CHAT.publish("said", string("a")));
        assert_eq!(asked, (Err(refused.clone()), vec![]));
        assert_eq!(ask(&mut node, CHAT.notify("said", string("a"))).0, Err(refused));
        assert_eq!(node.map(&map).get(1), Ok::<_, ViewError>(Some(2)));
    }

    #[test]
    fn a_node_that_subscribed_hears_itself() {
        let mut node = node();
        let (one, hello) = (NodeId::new(1), string("hello"));
        let nobody = Delivered { received: vec![], unanswered: vec![] };
        let asked = ask(&mut node, CHAT.publish("said", &hello));
        assert_eq!(asked, (Ok(nobody.clone()), vec![]));
        assert_eq!(ask(&mut node, CHAT.notify("said", &hello)), (Ok(0), vec![]));
        ask(&mut node, CHAT.subscribe("said", 7)).0.unwrap();

        let (delivered, emissions) = ask(&mut node, CHAT.publish("said", &hello));
        assert_eq!(delivered, Ok(Delivered { received: vec![one], unanswered: vec![] }));
        let emitted: Vec<_> = emissions.iter().map(|it| CHAT.emitted(it).unwrap()).collect();
        assert_eq!(emitted, [Ok(said("hello"))]);
        let (count, emissions) = ask(&mut node, CHAT.notify("said", &hello));
        assert_eq!((count, emissions.len()), (Ok(1), 1));

        let counters = node.status().counters;
        assert_eq!((counters.events_published, counters.events_delivered), (4, 2));
        assert_eq!(counters.events_acknowledged, 0);
        assert_eq!(node.status().load.unacknowledged_events, 0);
        assert_eq!(ask(&mut node, CHAT.close()).0, Ok(()));
        let asked = ask(&mut node, CHAT.publish("said", &hello)).0;
        assert_eq!(asked, Err(Failure::NotExecuted(NotExecuted::Closed)));
        assert_eq!(ask(&mut node, CHAT.reopen()).0, Ok(()));
        assert_eq!(ask(&mut node, CHAT.unsubscribe("said")).0, Ok(true));
        assert_eq!(ask(&mut node, CHAT.publish("said", &hello)), (Ok(nobody), vec![]));
    }

    #[test]
    fn what_is_too_large_is_not_sent() {
        let mut node = node();
        let call = |length: usize| CHAT.publish("said", "x".repeat(length));
        assert!(ask(&mut node, call(94)).0.is_ok());
        let too_large = NotExecuted::TooLarge { bytes: 101, limit: 100 };
        assert_eq!(ask(&mut node, call(95)).0, Err(Failure::NotExecuted(too_large)));
        let notify = CHAT.notify("said", "x".repeat(95));
        assert_eq!(ask(&mut node, notify).0, Err(Failure::NotExecuted(too_large)));
    }

    #[test]
    fn without_a_group_an_event_waits_until_its_timeout() {
        let bootstrap = Bootstrap::Join { contacts: vec![NodeId::new(9)], voter: true };
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), bootstrap);
        let mut node = Node::new(config).expect("a valid configuration");
        let publish = CHAT.publish("said", string("a")).into_parts().expect("it encodes").0;
        let notify = CHAT.notify("said", string("a")).into_parts().expect("it encodes").0;
        let mut reply = |input| {
            let replies = node.step(input).into_iter().filter_map(|output| match output {
                Output::Reply(reply) => Some(reply.outcome),
                Output::Persist(_) | Output::Send(_) | Output::Event(_) | Output::Remote(_) => None,
            });
            replies.collect::<Vec<_>>()
        };
        for request in [publish, notify] {
            let request = request.with_timeout(Ticks::new(20));
            assert_eq!(reply(Input::Request(RequestId::new(1), request)), []);
            assert_eq!(reply(Input::Tick(Ticks::new(19))), []);
            let no_group = Outcome::NotExecuted(NotExecuted::NoGroup);
            assert_eq!(reply(Input::Tick(Ticks::new(1))), [no_group]);
        }
    }

    #[test]
    fn what_does_not_decode_is_an_error_of_the_reader() {
        let peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) };
        let emission = |event: &[u8], payload: &[u8]| Emission {
            emitter: CHAT.handle().to_name(),
            event: event.into(),
            payload: payload.into(),
            from: Identity { peer, life: Life::FIRST },
            shape: Some(crate::types::Shape::new("CBOR")),
        };
        let of_said = |error: ValueError| error.at_key(&r#""said""#).in_collection("chat");
        let cases = [
            (emission(b"said", b"\x61a"), Ok(said("a"))),
            (emission(b"said", b"\x62a"), Err(of_said(ValueError::Malformed))),
            (emission(b"said", b"\x61a\0"), Err(of_said(ValueError::LeftOver { bytes: 1 }))),
            (emission(b"\xff", b"\x61a"), Err(ValueError::Malformed.in_collection("chat"))),
        ];
        for (emission, emitted) in cases {
            assert_eq!(CHAT.emitted(&emission), Some(emitted), "{emission}");
        }
        let other: Emitter<String> = Emitter::new("other");
        assert_eq!(other.emitted(&emission(b"said", b"\x61a")), None);
    }

    #[test]
    fn a_reply_to_something_else_is_recognised() {
        let (_, ticket) = CHAT.publish("said", string("a")).into_parts().expect("it encodes");
        let index = crate::operating::Index::new(3);
        let answer = Answer(crate::commands::AnswerData::Flag(true));
        let outcome = crate::embedding::Outcome::Done { index, answer };
        let reply = Reply { id: RequestId::new(1), outcome };
        assert_eq!(ticket.redeem(reply), Err(Failure::WrongReply));
    }
}
