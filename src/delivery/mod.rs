//! Sends published events from node to node, outside the log.
//!
//! Subscriptions are replicated
//! ([`ReplicatedState::subscribers`](crate::replica::ReplicatedState)). A publisher looks up the
//! subscribers in the state that it has applied, and sends each of them an [`EventMessage`].
//!
//! `event.rs` is a published event. `send_windows.rs` is the side of the publisher, and `receive_windows.rs` that of the
//! subscriber. `relayed.rs` has the events that a member receives only for its clients.
//!
//! # Published events
//!
//! The publisher sends an event again until the subscriber acknowledges it or the request times
//! out, even if the request was answered before. While neither node restarts, each event is
//! delivered at most once and in order:
//!
//! - The publisher numbers the events for each subscriber ([`SendWindows`]). Every message also
//!   contains the lowest number that the publisher may still send.
//! - The subscriber delivers the events by number ([`ReceiveWindows`]). It starts at the lowest
//!   number, skips abandoned events, and buffers events that arrive out of order.
//! - A subscriber that does not answer gets only the lowest event, once per heartbeat interval. After
//!   an election timeout it is silent, and publishers no longer wait for it.
//! - The subscriber acknowledges an event in the step that returns it to the application. An event
//!   that is acknowledged as delivered has therefore reached the application.
//!
//! # Notifications
//!
//! A notification is sent once, without acknowledgement. Its number lets the receiver drop
//! duplicates and late arrivals. A message is addressed to one life of a node, which a publisher
//! learns from the first message of that node. Members greet each other when they start or join.
//! Until the reply arrives, a publisher holds notifications, for up to one election timeout. A
//! subscriber whose log is behind the publisher's accepts a notification even if its configuration
//! does not contain the publisher yet.
//!
//! # Removed members
//!
//! To bound its memory, a subscriber removes the windows of former members when a new publisher
//! appears. A removed member may rejoin without a restart, and old copies of its messages may still
//! arrive. Each event contains `as_of`, the last index that its publisher had applied. The
//! subscriber remembers the highest `as_of` of all removed windows, and new windows accept only
//! events with a higher one. Some events may stay unacknowledged as a result, but none is delivered
//! twice.
//!
//! [`EventMessage`]: crate::wire::EventMessage

mod event;
mod receive_windows;
mod relayed;
mod send_windows;

pub(crate) use self::event::{EventLoad, PublishedEvent};
pub(crate) use self::receive_windows::{ReceiveWindows, Received};
pub(crate) use self::relayed::{RELAYS, unwrapped};
pub(crate) use self::send_windows::SendWindows;

/// Tests both sides together.
#[cfg(test)]
mod tests {
    use alloc::collections::{BTreeMap, BTreeSet};
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;
    use crate::config::{Bootstrap, Config};
    use crate::types::{Bytes, Identity, Incarnation, Index, Life, Name, NodeId, Peer, Sequence};
    use crate::wire::EventMessage;

    const SUBSCRIBER: u64 = 1;
    const PUBLISHER: u64 = 2;
    const OTHER: u64 = 3;

    #[derive(Clone, Debug)]
    enum Action {
        Publish,
        /// Lets some ticks pass, after which the publisher may retry.
        Tick(u64),
        Abandon(usize),
        /// Delivers a message. With `true` a duplicate stays on the network.
        Receive(usize, bool),
        Lose(usize),
        SetSubscribed(bool),
        RestartSubscriber,
        RestartPublisher,
        /// Removes the publisher from the group until another member has sent a message.
        Rejoin,
    }

    fn action() -> impl Strategy<Value = Action> {
        prop_oneof![
            6 => Just(Action::Publish),
            3 => (1..6_u64).prop_map(Action::Tick),
            1 => any::<usize>().prop_map(Action::Abandon),
            12 => (any::<usize>(), any::<bool>()).prop_map(|(at, copy)| Action::Receive(at, copy)),
            2 => any::<usize>().prop_map(Action::Lose),
            1 => any::<bool>().prop_map(Action::SetSubscribed),
            1 => Just(Action::RestartSubscriber),
            1 => Just(Action::RestartPublisher),
            1 => Just(Action::Rejoin),
        ]
    }

    /// A publisher, a subscriber and the network between them. Payloads are event numbers.
    struct Pair {
        send_windows: SendWindows<u64>,
        receive_windows: ReceiveWindows,
        publisher_life: u32,
        subscriber_life: u32,
        /// The messages in transit, with the lives of publisher and subscriber.
        network: Vec<((u32, u32), EventMessage)>,
        pending: BTreeMap<Sequence, u64>,
        is_subscribed: bool,
        published: u64,
        applied: u64,
        now: u64,
        /// The events delivered since the subscriber started.
        delivered: Vec<u64>,
        delivered_ever: BTreeSet<u64>,
    }

    impl Pair {
        fn new() -> Self {
            Self {
                send_windows: SendWindows::new(&config()),
                receive_windows: ReceiveWindows::new(&config()),
                publisher_life: 1,
                subscriber_life: 1,
                network: Vec::new(),
                pending: BTreeMap::new(),
                is_subscribed: true,
                published: 0,
                applied: 5,
                now: 0,
                delivered: Vec::new(),
                delivered_ever: BTreeSet::new(),
            }
        }

        fn run(&mut self, action: &Action) {
            let chosen = |at: usize, len: usize| (len > 0).then(|| at % len);
            match action {
                Action::Publish => self.publish(),
                Action::Tick(ticks) => {
                    self.now += ticks;
                    self.send_windows.on_tick(self.now);
                }
                Action::Abandon(at) => {
                    let Some(at) = chosen(*at, self.pending.len()) else { return };
                    let sequence = *self.pending.keys().nth(at).expect("`at` is below the length");
                    self.pending.remove(&sequence);
                    self.send_windows.abandon(peer(SUBSCRIBER), sequence);
                }
                Action::Receive(at, copy) => {
                    let Some(at) = chosen(*at, self.network.len()) else { return };
                    let (lives, message) = self.network[at].clone();
                    if !copy {
                        self.network.remove(at);
                    }
                    self.receive(lives, message);
                }
                Action::Lose(at) => {
                    if let Some(at) = chosen(*at, self.network.len()) {
                        self.network.remove(at);
                    }
                }
                Action::SetSubscribed(is_subscribed) => self.is_subscribed = *is_subscribed,
                Action::RestartSubscriber => {
                    self.subscriber_life += 1;
                    self.receive_windows = ReceiveWindows::new(&config());
                    self.delivered.clear();
                    self.send_windows.on_peer_started(peer(SUBSCRIBER), self.now);
                }
                Action::RestartPublisher => {
                    self.publisher_life += 1;
                    self.send_windows = SendWindows::new(&config());
                    self.pending.clear();
                }
                Action::Rejoin => self.rejoin(),
            }
            let lives = (self.publisher_life, self.subscriber_life);
            let sent = self.send_windows.take_due(|_| true).into_iter();
            self.network.extend(sent.map(|(_, message)| (lives, message)));
        }

        fn publish(&mut self) {
            self.published += 1;
            self.applied += self.published % 2;
            let event = event(self.published, self.applied);
            let sequence =
                self.send_windows.push(peer(SUBSCRIBER), self.published, event, self.now);
            self.pending.insert(sequence, self.published);
        }

        fn rejoin(&mut self) {
            let PublishedEvent { emitter, event, payload, as_of, .. } = event(0, 0);
            let number = Sequence::new(0);
            let message = EventMessage::Notify { emitter, event, payload, number, as_of };
            let from = Identity { peer: peer(OTHER), life: Life::FIRST };
            let without_publisher = |member, _| member == peer(SUBSCRIBER);
            self.receive_windows.receive(from, message, |_| false, &without_publisher);
            self.applied += 1;
        }

        /// Delivers a message, unless its receiver has restarted.
        fn receive(&mut self, lives: (u32, u32), message: EventMessage) {
            match message {
                EventMessage::Publish { sequence, ref payload, .. }
                    if lives.1 == self.subscriber_life =>
                {
                    let number = number_of(payload);
                    self.on_publish(lives, (sequence, number), message);
                }
                EventMessage::PublishReply { sequence, delivered }
                    if lives.0 == self.publisher_life =>
                {
                    let event = self.send_windows.acknowledge(peer(SUBSCRIBER), sequence, self.now);
                    assert_eq!(event, self.pending.remove(&sequence));
                    if let (Some(event), true) = (event, delivered) {
                        assert!(self.delivered_ever.contains(&event), "{event} was not delivered");
                    }
                }
                EventMessage::Publish { .. }
                | EventMessage::PublishReply { .. }
                | EventMessage::PublishWithShape { .. }
                | EventMessage::NotifyWithShape { .. }
                | EventMessage::Notify { .. }
                | EventMessage::AwaitApplied { .. }
                | EventMessage::Applied { .. } => {}
            }
        }

        fn on_publish(
            &mut self,
            lives: (u32, u32),
            (sequence, number): (Sequence, u64),
            message: EventMessage,
        ) {
            let from = Identity { peer: peer(PUBLISHER), life: Life::new(lives.0) };
            let is_subscribed = self.is_subscribed;
            let members = |member, _| member != peer(OTHER);
            let received = self.receive_windows.receive(from, message, |_| is_subscribed, &members);
            for received in received {
                match received {
                    Received::Event(emission) => self.deliver(number_of(&emission.payload)),
                    Received::Unwanted(_) => assert!(!is_subscribed),
                    Received::Reply(reply) => {
                        if let EventMessage::PublishReply { sequence: replied, delivered } = reply {
                            let was_delivered = self.delivered.contains(&number);
                            assert!(replied != sequence || delivered == was_delivered, "{number}");
                        }
                        self.network.push((lives, reply));
                    }
                    Received::Acknowledgement { .. } => panic!("the subscriber published nothing"),
                }
            }
        }

        fn deliver(&mut self, event: u64) {
            let is_in_order = self.delivered.last().is_none_or(|last| *last < event);
            assert!(is_in_order, "{event} was delivered after {:?}", self.delivered);
            self.delivered.push(event);
            self.delivered_ever.insert(event);
        }
    }

    fn config() -> Config {
        let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        config.max_inflight_messages = 3;
        config
    }

    fn peer(id: u64) -> Peer {
        Peer { id: NodeId::new(id), incarnation: Incarnation::new(id) }
    }

    fn event(number: u64, as_of: u64) -> PublishedEvent {
        PublishedEvent {
            emitter: Name::new("e").expect("the name is short"),
            event: Bytes::default(),
            payload: number.to_be_bytes().as_slice().into(),
            shape: None,
            as_of: Index::new(as_of),
        }
    }

    fn number_of(payload: &Bytes) -> u64 {
        u64::from_be_bytes((**payload).try_into().expect("the payload has 8 bytes"))
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(600))]

        #[test]
        fn events_are_delivered_at_most_once_in_order_and_before_their_acknowledgement(
            actions in prop::collection::vec(action(), 0..120),
        ) {
            let mut pair = Pair::new();
            for action in &actions {
                pair.run(action);
            }
            // Without further faults, every pending event is acknowledged.
            pair.run(&Action::RestartSubscriber);
            for _ in 0..=pair.pending.len() {
                pair.run(&Action::Tick(2));
                while !pair.network.is_empty() {
                    pair.run(&Action::Receive(0, false));
                }
            }
            prop_assert_eq!((pair.send_windows.len(), pair.pending), (0, BTreeMap::new()));
        }
    }
}
