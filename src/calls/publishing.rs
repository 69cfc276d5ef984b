//! Publishes events to the subscribers, and collects their acknowledgements.
//!
//! Subscribers without an acknowledgement are not an error. The reply lists them.
//!
//! A publish is answered when each subscriber has acknowledged the event or is silent, that is, has
//! not answered this node for an election timeout. The event is still sent to the silent ones until
//! the deadline.
//!
//! Each subscriber has its own room for unacknowledged events, so one that is slow or down delays no event for another. If that
//! room is full, a publish to a subscriber that responds fails with `Busy`. A silent one is left out, since nothing waits for it.

use alloc::vec::Vec;

use super::pending::RequestKey;
use super::table::PendingCalls;
use crate::commands::{ALL_SHAPES_FROM_VERSION, Answer, AnswerData, CollectionKind, Refusal};
use crate::delivery::{EventLoad, PublishedEvent, RELAYS};
use crate::interface::{Emission, Event, NotExecuted, Outcome, Output, Publish, WaitsFor};
use crate::raft::Raft;
use crate::replica::ReplicatedState;
use crate::types::{Peer, Sequence, Shape, SortedMap};

impl PendingCalls {
    /// The number of outstanding acknowledgements.
    pub(crate) fn unacknowledged_events(&self) -> u64 {
        self.send_windows.len()
    }

    /// Handles the acknowledgement of a subscriber, which may be a duplicate.
    pub(crate) fn on_acknowledged(
        &mut self,
        from: Peer,
        sequence: Sequence,
        delivered: bool,
        now: u64,
    ) {
        let Some(key) = self.send_windows.acknowledge(from, sequence, now) else { return };
        self.event_counters.acknowledged += u64::from(delivered);
        if let Some(publish) = self.pending.get_mut(&key).and_then(|pending| pending.publish_mut())
        {
            publish.unacknowledged.remove(&from);
            publish.received.extend(delivered.then_some(from.id));
        }
        self.answer_publish(key);
    }

    /// Stores a new event until the end of the step, if this node has a gateway.
    pub(crate) fn pass_to_gateway(&mut self, emission: &Emission) {
        if self.reserved.is_some() {
            self.for_clients.push(emission.clone());
        }
    }

    /// Answers a publish that waits for no subscriber.
    pub(super) fn answer_publish(&mut self, key: RequestKey) {
        let Some(publish) = self.pending.get(&key).and_then(|pending| pending.publish()) else {
            return;
        };
        if publish.unacknowledged.keys().any(|subscriber| !self.send_windows.is_silent(*subscriber))
        {
            return;
        }
        let outcome = publish.outcome(self.applied);
        if publish.unacknowledged.is_empty() {
            self.finish(key, outcome);
        } else {
            self.answer_early(key, outcome);
        }
    }

    pub(super) fn forward_publish(
        &mut self,
        key: RequestKey,
        raft: &mut Raft,
        state: &ReplicatedState,
        now: u64,
    ) {
        let Some(publish) = self.pending.get(&key).and_then(|pending| pending.publish()) else {
            return;
        };
        if publish.is_sent {
            return; // The windows retry it.
        }
        if !self.can_publish(raft) {
            self.deferred_publishes.insert(key);
            return;
        }
        let (publish, stated) = (publish.publish.clone(), publish.shape.clone());
        let has_shapes = raft.version() >= ALL_SHAPES_FROM_VERSION;
        if !has_shapes && stated.as_ref().is_some_and(Shape::is_default) {
            return self.wait_for_version(key, ALL_SHAPES_FROM_VERSION, raft, now);
        }
        if let Some(outcome) = self.publish_refusal(&publish, stated.as_ref(), state) {
            return self.finish(key, outcome);
        }

        // A client of 0.1.6 states none.
        let of_emitter = || state.shape(&publish.emitter).filter(|shape| shape.is_cbor()).cloned();
        let shape = stated.or_else(of_emitter).filter(|_| has_shapes);
        self.publish(key, publish, shape.as_ref().map(Shape::without_parts), raft, state, now);
    }

    /// Whether this node is a member and has caught up since its start. Before that, it may lack
    /// subscriptions.
    pub(super) fn can_publish(&self, raft: &Raft) -> bool {
        raft.is_member() && raft.catch_up_index().is_some_and(|index| self.applied >= index)
    }

    /// Returns whether an event may be added to these.
    pub(super) fn has_room_for_event(&self, load: EventLoad, publish: &Publish) -> bool {
        let size = publish.content_size();
        let memory = load.bytes + size + load.events * EVENT_BYTES;
        self.usages.of(WaitsFor::Subscribers).with(load.events, load.bytes).has_room(size)
            || memory < publish.waiting_bytes
    }

    /// Postpones the deadline of a patient publish while the events before it are acknowledged. Returns whether it has.
    pub(super) fn extend_publish(&mut self, key: RequestKey, now: u64) -> bool {
        let publish = self.pending.get(&key).and_then(|pending| pending.publish());
        let Some(publish) = publish.filter(|publish| publish.is_patient) else { return false };

        let subscribers = publish.unacknowledged.keys();
        let progress =
            subscribers.filter_map(|peer| self.send_windows.acknowledged_at(*peer)).max();
        let deadline = progress.map_or(0, |at| at.saturating_add(self.limits.timeout));
        if deadline > now {
            self.set_deadline(key, deadline);
        }
        deadline > now
    }

    /// Sends the messages that the windows allow.
    pub(super) fn send_published(&mut self, raft: &mut Raft) {
        if !self.send_windows.has_due() {
            return;
        }
        let messages = self.send_windows.take_due(|peer| raft.can_address(peer));
        for (to, message) in messages {
            raft.send_event_message(to, message);
        }
    }

    /// Returns why an event cannot be published, if it cannot.
    fn publish_refusal(
        &self,
        publish: &Publish,
        stated: Option<&Shape>,
        state: &ReplicatedState,
    ) -> Option<Outcome> {
        let (bytes, limit) = (publish.content_size(), self.limits.entry_bytes);
        if bytes > limit {
            return Some(Outcome::NotExecuted(NotExecuted::TooLarge { bytes, limit }));
        }

        let emitter = state.collection(publish.emitter.as_str())?;
        // The emitter records the shape of its metadata. That only shows which codec the subscribers have.
        let has_other_codec = stated.is_some_and(|stated| match emitter.shape() {
            Some(recorded) => recorded.is_cbor() != stated.is_cbor(),
            None => stated.is_default() && emitter.len() > 0,
        });
        let reason = if emitter.kind() != CollectionKind::Emitter {
            Refusal::WrongKind { actual: emitter.kind() }
        } else if has_other_codec {
            Refusal::OtherShape
        } else {
            return None;
        };
        Some(Outcome::Refused { index: self.applied, reason })
    }

    /// Sends an event to all nodes that have subscribed, according to the applied state.
    fn publish(
        &mut self,
        key: RequestKey,
        publish: Publish,
        shape: Option<Shape>,
        raft: &mut Raft,
        state: &ReplicatedState,
        now: u64,
    ) {
        let mut subscribers: Vec<Peer> =
            state.subscribers(&publish.emitter, &publish.event).collect();
        let me = self.me.peer;
        if self.may_be_of_former_run(&publish.emitter, &publish.event) {
            subscribers.retain(|peer| *peer != me);
        }
        let name = publish.emitter.as_str().as_bytes().into();
        let relays: Vec<Peer> =
            state.subscribers(&RELAYS, &name).filter(|peer| !subscribers.contains(peer)).collect();
        let receivers = || subscribers.iter().chain(&relays).copied().filter(|peer| *peer != me);
        let Some(skipped) = self.skipped_receivers(key, &publish, receivers()) else {
            self.count_busy(WaitsFor::Subscribers);
            return self.finish(key, Outcome::NotExecuted(NotExecuted::Busy));
        };

        let Publish { emitter, event, payload, answered, .. } = publish;
        let event = PublishedEvent { emitter, event, payload, shape, as_of: self.applied };
        self.event_counters.published += 1;

        let is_subscribed = subscribers.contains(&me);
        let emission = event.clone().into_emission(self.me);
        self.pass_to_gateway(&emission);
        if is_subscribed {
            self.event_counters.delivered += 1;
            self.outputs.push(Output::Event(Event::Emitted(emission)));
        }

        let mut unacknowledged = SortedMap::new();
        for peer in receivers().filter(|peer| !skipped.contains(peer)) {
            let event = if relays.contains(&peer) { event.wrapped() } else { event.clone() };
            if answered {
                unacknowledged.insert(peer, self.send_windows.push(peer, key, event, now));
            } else {
                self.notify(peer, event, raft, now);
            }
        }

        if !answered {
            let answer = Answer(AnswerData::Count(subscribers.len() as u64));
            return self.finish(key, Outcome::Done { index: self.applied, answer });
        }
        if let Some(publish) = self.pending.get_mut(&key).and_then(|pending| pending.publish_mut())
        {
            self.unsent_events.remove(publish.publish.content_size());
            publish.is_sent = true;
            publish.skipped = skipped;
            publish.relays = relays;
            publish.unacknowledged = unacknowledged;
            publish.received.extend(is_subscribed.then_some(me.id));
        }
        self.answer_publish(key);
    }

    /// Returns the silent receivers without room for an event, or `None` if one that responds has no room.
    fn skipped_receivers(
        &self,
        key: RequestKey,
        publish: &Publish,
        receivers: impl Iterator<Item = Peer>,
    ) -> Option<Vec<Peer>> {
        let mut skipped = Vec::new();
        for peer in receivers {
            if !publish.answered || self.has_room_for_event(self.send_windows.load(peer), publish) {
                continue;
            }
            if self.send_windows.is_silent(peer) {
                skipped.push(peer);
            } else if !self.is_of_client(self.pending.get(&key)?.id) {
                return None;
            }
        }
        Some(skipped)
    }

    /// Sends an event once.
    fn notify(&mut self, to: Peer, event: PublishedEvent, raft: &mut Raft, now: u64) {
        let notification = self.send_windows.notification(event);
        if raft.can_address(to) {
            // The receiver would drop held notifications that arrive after this one.
            self.send_published(raft);
        } else {
            self.send_windows.hold(to, notification.clone(), now);
        }
        // If the member has sent no message yet, this sends a `Hello` instead.
        raft.send_event_message(to, notification);
    }
}

/// About the memory of a pending event, without its name and its payload.
const EVENT_BYTES: u64 = 512;
