//! The subscriber's side: a sliding window for each publisher, which puts its events in order.

use alloc::vec::Vec;

use super::event::{PublishedEvent, WindowSize};
use crate::config::Config;
use crate::interface::Emission;
use crate::types::{
    Configuration, Identity, Index, Life, Peer, Sequence, Shape, SortedMap, SortedSet,
};
use crate::wire::EventMessage;

/// The state of this node as a receiver of events.
#[derive(Debug)]
pub(crate) struct ReceiveWindows {
    size: WindowSize,
    windows: SortedMap<Peer, ReceiveWindow>,
    /// Above the highest `as_of` of all removed windows.
    min_as_of: Index,
    delivered: u64,
    /// Those of recent events.
    shapes: [Option<Shape>; KEPT_SHAPES],
}

const KEPT_SHAPES: usize = 16;

/// What was received from one life of a publisher.
///
/// Every event from `lowest` up to, but not including, `next` was acknowledged.
#[derive(Debug)]
struct ReceiveWindow {
    life: Life,
    /// Events with a lower `as_of` may have been delivered before this window was created.
    min_as_of: Index,
    /// The highest `as_of` received.
    max_as_of: Index,
    /// The lowest number that the publisher may still send.
    lowest: Sequence,
    /// The number to deliver next.
    next: Sequence,
    /// The acknowledged numbers that were not delivered, as this node had not subscribed.
    undelivered: SortedSet<Sequence>,
    /// Events that arrived out of order.
    buffered: SortedMap<Sequence, PublishedEvent>,
    buffered_bytes: u64,
    next_notification: Sequence,
}

/// Returns whether a node that has published an event with this `as_of` may be a member.
type Members<'a> = &'a dyn Fn(Peer, Index) -> bool;

/// What to do after an event message was received.
#[derive(Debug)]
pub(crate) enum Received {
    /// Return this event to the application.
    Event(Emission),
    /// The application has not subscribed to this new event, but a client may have.
    Unwanted(Emission),
    /// Send this reply to the sender of the message.
    Reply(EventMessage),
    /// The sender has acknowledged an event that this node published.
    Acknowledgement { sequence: Sequence, delivered: bool },
}

/// How to acknowledge a published event.
#[derive(Clone, Debug, PartialEq)]
enum Response {
    /// Deliver it first.
    Deliver(PublishedEvent),
    /// This node has not subscribed.
    Decline(PublishedEvent),
    /// It was acknowledged before.
    Acknowledge { delivered: bool },
}

impl ReceiveWindows {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            size: WindowSize::new(config),
            windows: SortedMap::new(),
            min_as_of: Index::ZERO,
            delivered: 0,
            shapes: Default::default(),
        }
    }

    /// Returns an equal shape of an earlier event, with which handles have already compared their types.
    fn shared(&mut self, shape: &Shape) -> Shape {
        let known = &mut self.shapes[shape.digest() as usize / 4 % KEPT_SHAPES];
        known.take_if(|known| known != shape);
        known.get_or_insert_with(|| shape.clone()).clone()
    }

    /// Handles an event message of a member. Returns what to do, in order.
    ///
    /// `is_subscribed` returns whether this node has subscribed to an event.
    pub(crate) fn receive(
        &mut self,
        from: Identity,
        message: EventMessage,
        is_subscribed: impl Fn(&PublishedEvent) -> bool,
        members: Members<'_>,
    ) -> Vec<Received> {
        let shape = message.shape().map(|shape| self.shared(shape));
        match message {
            EventMessage::Publish { emitter, event, payload, sequence, lowest, as_of }
            | EventMessage::PublishWithShape {
                emitter,
                event,
                payload,
                sequence,
                lowest,
                as_of,
                ..
            } => {
                let event = PublishedEvent { emitter, event, payload, shape, as_of };
                let numbers = (sequence, lowest);
                let responses = self.on_publish(from, numbers, event, is_subscribed, members);
                let mut received = Vec::new();
                for (sequence, response) in responses {
                    let delivered = match response {
                        Response::Deliver(event) => {
                            received.push(self.deliver(from, event));
                            true
                        }
                        Response::Decline(event) => {
                            received.push(Received::Unwanted(event.into_emission(from)));
                            false
                        }
                        Response::Acknowledge { delivered } => delivered,
                    };
                    let reply = EventMessage::PublishReply { sequence, delivered };
                    received.push(Received::Reply(reply));
                }
                received
            }
            EventMessage::PublishReply { sequence, delivered } => {
                Vec::from([Received::Acknowledgement { sequence, delivered }])
            }
            EventMessage::AwaitApplied { .. } | EventMessage::Applied { .. } => Vec::new(),
            EventMessage::Notify { emitter, event, payload, number, as_of }
            | EventMessage::NotifyWithShape { emitter, event, payload, number, as_of, .. } => {
                let event = PublishedEvent { emitter, event, payload, shape, as_of };
                if !self.on_notify(from, number, as_of, members) {
                    Vec::new()
                } else if is_subscribed(&event) {
                    Vec::from([self.deliver(from, event)])
                } else {
                    Vec::from([Received::Unwanted(event.into_emission(from))])
                }
            }
        }
    }

    /// Drops the buffered events of publishers that are no longer members.
    pub(crate) fn on_members_changed(&mut self, members: &Configuration) {
        let removed = self.windows.iter_mut().filter(|(peer, _)| !members.contains(**peer));
        for (_, window) in removed {
            window.buffered.clear();
            window.buffered_bytes = 0;
        }
    }

    /// The number of events from other nodes that were delivered to the application.
    pub(crate) fn delivered(&self) -> u64 {
        self.delivered
    }

    /// The number of events that arrived out of order and are buffered.
    pub(crate) fn buffered_events(&self) -> u64 {
        self.windows.values().map(|window| window.buffered.len() as u64).sum()
    }

    /// The size of the buffered events.
    pub(crate) fn buffered_bytes(&self) -> u64 {
        self.windows.values().map(|window| window.buffered_bytes).sum()
    }

    fn deliver(&mut self, from: Identity, event: PublishedEvent) -> Received {
        self.delivered += 1;
        Received::Event(event.into_emission(from))
    }

    /// Returns the responses that became possible when this event arrived, in order.
    fn on_publish(
        &mut self,
        from: Identity,
        (sequence, lowest): (Sequence, Sequence),
        event: PublishedEvent,
        is_subscribed: impl Fn(&PublishedEvent) -> bool,
        members: Members<'_>,
    ) -> Vec<(Sequence, Response)> {
        let size = self.size;
        let Some(window) = self.window(from, lowest, event.as_of, members) else {
            return Vec::new();
        };
        window.advance_to(lowest);
        let mut responses = Vec::new();
        if sequence >= window.next {
            window.buffer(sequence, event, size);
        } else if sequence >= window.lowest {
            let delivered = !window.undelivered.contains(&sequence);
            responses.push((sequence, Response::Acknowledge { delivered }));
        }
        responses.extend(window.take_due(is_subscribed, size));
        responses
    }

    /// Returns whether a notification is new.
    fn on_notify(
        &mut self,
        from: Identity,
        number: Sequence,
        as_of: Index,
        members: Members<'_>,
    ) -> bool {
        let Some(window) = self.window(from, Sequence::new(0), as_of, members) else {
            return false;
        };
        let is_new = number >= window.next_notification;
        if is_new {
            window.next_notification = number.next();
        }
        is_new
    }

    /// Returns the window of a publisher, or `None` if the message may have been handled before.
    fn window(
        &mut self,
        from: Identity,
        first: Sequence,
        as_of: Index,
        members: Members<'_>,
    ) -> Option<&mut ReceiveWindow> {
        let Identity { peer, life } = from;
        if !self.windows.contains_key(&peer) {
            self.remove_non_members(members);
        }
        let min_as_of = self.min_as_of;
        let window =
            self.windows.entry(peer).or_insert_with(|| ReceiveWindow::new(life, min_as_of, first));
        if life > window.life {
            // The maximum is kept: after a restart, the publisher may have applied less than
            // before.
            *window = ReceiveWindow {
                max_as_of: window.max_as_of,
                ..ReceiveWindow::new(life, window.min_as_of, first)
            };
        }
        if life < window.life || as_of < window.min_as_of {
            return None;
        }
        window.max_as_of = window.max_as_of.max(as_of);
        Some(window)
    }

    fn remove_non_members(&mut self, members: Members<'_>) {
        let min_as_of = &mut self.min_as_of;
        self.windows.retain(|&peer, window| {
            let is_member = members(peer, window.max_as_of);
            if !is_member {
                *min_as_of = window.max_as_of.next().max(*min_as_of);
            }
            is_member
        });
    }
}

impl ReceiveWindow {
    fn new(life: Life, min_as_of: Index, first: Sequence) -> Self {
        Self {
            life,
            min_as_of,
            max_as_of: Index::ZERO,
            lowest: first,
            next: first,
            undelivered: SortedSet::new(),
            buffered: SortedMap::new(),
            buffered_bytes: 0,
            next_notification: Sequence::new(0),
        }
    }

    /// Skips the numbers below `lowest`, which the publisher does not send again.
    fn advance_to(&mut self, lowest: Sequence) {
        if lowest <= self.lowest {
            return;
        }
        self.lowest = lowest;
        self.next = self.next.max(lowest);
        while self.undelivered.first().is_some_and(|first| *first < lowest) {
            self.undelivered.pop_first();
        }
        while let Some((_, skipped)) = self.buffered.first().filter(|(first, _)| *first < lowest) {
            self.buffered_bytes -= skipped.size();
            self.buffered.pop_first();
        }
    }

    /// Stores an event until it can be delivered in order. Drops it if the window is full; the
    /// publisher sends it again.
    fn buffer(&mut self, sequence: Sequence, event: PublishedEvent, size: WindowSize) {
        let bytes = self.buffered_bytes.saturating_add(event.size());
        let has_room = (self.buffered.len() as u64) < size.events && bytes <= size.bytes;
        if !self.buffered.contains_key(&sequence) && (has_room || sequence == self.next) {
            self.buffered_bytes = bytes;
            self.buffered.insert(sequence, event);
        }
    }

    /// Returns the responses to the buffered events from `next` on, up to the first gap.
    fn take_due(
        &mut self,
        is_subscribed: impl Fn(&PublishedEvent) -> bool,
        size: WindowSize,
    ) -> Vec<(Sequence, Response)> {
        let mut responses = Vec::new();
        while let Some(event) = self.buffered.remove(&self.next) {
            self.buffered_bytes -= event.size();
            let sequence = self.next;
            if is_subscribed(&event) {
                responses.push((sequence, Response::Deliver(event)));
            } else if (self.undelivered.len() as u64) < size.events {
                self.undelivered.insert(sequence);
                responses.push((sequence, Response::Decline(event)));
            } else {
                break; // The publisher has not received the earlier replies, and will retry.
            }
            self.next = sequence.next();
        }
        responses
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString};
    use alloc::vec;

    use super::*;
    use crate::config::Bootstrap;
    use crate::types::{Bytes, Incarnation, Name, NodeId};

    fn identity(id: u64, life: u32) -> Identity {
        let peer = Peer { id: NodeId::new(id), incarnation: Incarnation::new(id) };
        Identity { peer, life: Life::new(life) }
    }

    fn members<const N: usize>(ids: &[u64; N]) -> impl Fn(Peer, Index) -> bool + use<N> {
        let ids = *ids;
        move |peer, _| ids.contains(&peer.id.get())
    }

    fn config() -> Config {
        let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        config.max_inflight_messages = 3;
        config
    }

    fn event(bytes: usize, as_of: u64) -> PublishedEvent {
        let (emitter, event) = (Name::new("e").expect("the name is short"), Bytes::default());
        let payload = vec![b'x'; bytes].into();
        PublishedEvent { emitter, event, payload, shape: None, as_of: Index::new(as_of) }
    }

    /// The responses as text: `1` delivers event 1, `=1` repeats its acknowledgement, `-1`
    /// acknowledges it without delivery.
    fn shown(responses: Vec<(Sequence, Response)>) -> String {
        let shown = responses.into_iter().map(|(sequence, response)| match response {
            Response::Deliver(_) => sequence.to_string(),
            Response::Acknowledge { delivered: true } => alloc::format!("={sequence}"),
            Response::Decline(_) | Response::Acknowledge { delivered: false } => {
                alloc::format!("-{sequence}")
            }
        });
        shown.collect::<Vec<_>>().join(" ")
    }

    fn publish(
        windows: &mut ReceiveWindows,
        from: Identity,
        numbers: (u64, u64),
        as_of: u64,
    ) -> String {
        let numbers = (Sequence::new(numbers.0), Sequence::new(numbers.1));
        let members = members(&[1, 2, 3]);
        shown(windows.on_publish(from, numbers, event(1, as_of), |_| true, &members))
    }

    #[test]
    fn events_are_delivered_in_order() {
        let mut windows = ReceiveWindows::new(&config());
        let publisher = identity(2, 1);
        // Each message has its number and the lowest number that the publisher may still send.
        #[rustfmt::skip]
        let script = [
            ((5, 4), ""),        // 4 is missing.
            ((4, 4), "4 5"),
            ((4, 4), "=4"),      // The acknowledgement was lost.
            ((7, 4), ""),        // 6 is missing.
            ((7, 5), ""),
            ((6, 5), "6 7"),
            ((10, 9), ""),       // 8 was abandoned and 9 is missing.
            ((8, 4), ""),        // 8 arrives late.
            ((9, 9), "9 10"),
            ((12, 9), ""),
            ((13, 9), ""),
            ((13, 12), "12 13"), // 11 was abandoned.
            ((14, 15), ""),      // A correct publisher never sends a number below the lowest.
            ((14, 14), ""),      // The lowest number remains 15.
            ((15, 14), "15"),
        ];
        for (numbers, responses) in script {
            assert_eq!(publish(&mut windows, publisher, numbers, 9), responses, "{numbers:?}");
        }
        assert_eq!(publish(&mut windows, identity(3, 1), (0, 0), 9), "0");
    }

    #[test]
    fn events_out_of_order_are_buffered_within_the_window() {
        let mut config = config();
        config.max_inflight_bytes = 10;
        let mut windows = ReceiveWindows::new(&config);
        let mut receive = |number, lowest, bytes| {
            let numbers = (Sequence::new(number), Sequence::new(lowest));
            let members = members(&[1, 2]);
            let from = identity(2, 1);
            let responses = windows.on_publish(from, numbers, event(bytes, 9), |_| true, &members);
            (shown(responses), windows.buffered_events(), windows.buffered_bytes())
        };
        let none = String::new;
        assert_eq!(receive(1, 0, 11), (none(), 0, 0), "the event is larger than the window");
        assert_eq!(receive(1, 0, 2), (none(), 1, 2));
        assert_eq!(receive(1, 0, 2), (none(), 1, 2), "duplicate");
        assert_eq!(receive(2, 0, 9), (none(), 1, 2), "too many bytes in total");
        assert_eq!(receive(2, 0, 4), (none(), 2, 6));
        assert_eq!(receive(5, 0, 4), (none(), 3, 10));
        assert_eq!(receive(4, 0, 0), (none(), 3, 10), "too many events");
        assert_eq!(receive(0, 0, 99), ("0 1 2".to_string(), 1, 4), "the next event always fits");
        assert_eq!(receive(4, 0, 1), (none(), 2, 5));
        assert_eq!(receive(6, 6, 1), ("6".to_string(), 0, 0), "events below 6 were abandoned");
    }

    #[test]
    fn a_restarted_publisher_gets_a_new_window() {
        let mut windows = ReceiveWindows::new(&config());
        let mut receive = |life, number| publish(&mut windows, identity(2, life), (number, 0), 9);
        assert_eq!(receive(1, 0), "0");
        assert_eq!(receive(1, 2), "", "buffered until the publisher restarts");
        assert_eq!(receive(2, 0), "0");
        assert_eq!(receive(1, 1), "");
        assert_eq!(receive(2, 0), "=0");
        assert_eq!(receive(2, 1), "1");
    }

    #[test]
    fn repeated_acknowledgements_are_equal_and_remembered_within_the_window() {
        let mut windows = ReceiveWindows::new(&config());
        let mut receive = |number, lowest, is_subscribed| {
            let numbers = (Sequence::new(number), Sequence::new(lowest));
            let (from, members) = (identity(2, 1), members(&[1, 2]));
            shown(windows.on_publish(from, numbers, event(1, 9), |_| is_subscribed, &members))
        };
        for number in 0..3 {
            assert_eq!(receive(number, 0, false), alloc::format!("-{number}"));
        }
        assert_eq!(receive(3, 0, false), "", "the publisher has received no reply yet");
        assert_eq!(receive(1, 0, true), "-1", "subscribed after the first acknowledgement");
        assert_eq!(receive(3, 2, false), "-3");
        assert_eq!(receive(1, 0, true), "");
        assert_eq!(receive(5, 3, false), "");
        assert_eq!(receive(4, 3, true), "4 5", "subscriptions are checked on delivery");
        assert_eq!(receive(3, 3, true), "-3");
    }

    #[test]
    fn late_and_duplicate_notifications_are_dropped() {
        let mut windows = ReceiveWindows::new(&config());
        let mut is_new = |number| {
            let (number, as_of) = (Sequence::new(number), Index::new(9));
            windows.on_notify(identity(2, 1), number, as_of, &members(&[1, 2]))
        };
        let new = [3, 3, 2, 5, 4, 6].map(&mut is_new);
        assert_eq!(new, [true, false, false, true, false, true]);
    }

    #[test]
    fn old_messages_of_a_member_that_rejoined_are_dropped() {
        let mut windows = ReceiveWindows::new(&config());
        assert_eq!(publish(&mut windows, identity(2, 1), (0, 0), 9), "0");
        // n2 was removed. Its window is removed when the first message of n3 arrives.
        let numbers = (Sequence::new(0), Sequence::new(0));
        let others = members(&[1, 3]);
        let responses = windows.on_publish(identity(3, 1), numbers, event(1, 4), |_| true, &others);
        assert_eq!(shown(responses), "", "as old as the events of the removed window");
        for as_of in [4, 9] {
            assert_eq!(publish(&mut windows, identity(2, 1), (0, 0), as_of), "");
        }
        assert_eq!(publish(&mut windows, identity(2, 1), (1, 0), 10), "");
        assert_eq!(publish(&mut windows, identity(2, 1), (0, 0), 9), "");
        assert_eq!(publish(&mut windows, identity(2, 1), (1, 1), 10), "1");
        assert_eq!(publish(&mut windows, identity(3, 1), (0, 0), 10), "0");
    }

    #[test]
    fn buffered_events_of_removed_members_are_dropped() {
        let mut windows = ReceiveWindows::new(&config());
        for id in [2, 3] {
            assert_eq!(publish(&mut windows, identity(id, 1), (1, 0), 9), "");
        }
        assert_eq!((windows.buffered_events(), windows.buffered_bytes()), (2, 2));
        let remaining = [1, 3].map(|id| identity(id, 1).peer);
        windows.on_members_changed(&Configuration::from_voters(remaining));
        assert_eq!((windows.buffered_events(), windows.buffered_bytes()), (1, 1));
        assert_eq!(publish(&mut windows, identity(3, 1), (0, 0), 9), "0 1");
        assert_eq!((windows.buffered_events(), windows.buffered_bytes()), (0, 0));
    }

    #[test]
    fn the_number_of_windows_is_bounded_by_the_members() {
        let mut windows = ReceiveWindows::new(&config());
        for id in 2..50 {
            let numbers = (Sequence::new(0), Sequence::new(0));
            let (event, members) = (event(1, 100 + id), members(&[1, id - 1, id]));
            let responses = windows.on_publish(identity(id, 1), numbers, event, |_| true, &members);
            assert_eq!(shown(responses), "0");
            assert!(windows.windows.len() <= 2);
        }
        let publishers: Vec<u64> = windows.windows.keys().map(|peer| peer.id.get()).collect();
        assert_eq!(publishers, vec![48, 49]);
    }
}
