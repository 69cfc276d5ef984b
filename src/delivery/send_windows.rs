//! The publisher's side: a sliding window of unacknowledged events for each subscriber.

use alloc::vec::Vec;

use super::event::{EventLoad, PublishedEvent, WindowSize};
use crate::config::Config;
use crate::types::{Peer, Sequence, SortedMap, SortedSet};
use crate::wire::EventMessage;

/// The events that this node has published and whose acknowledgement is outstanding.
///
/// `R` identifies the request of an event. The pending requests bound the [load](Self::load) of each subscriber.
///
/// A subscriber that does not answer gets only the lowest event, once per retry interval. Its first
/// answer restores the window, and all events in it are sent again. After an election timeout
/// without an answer, the subscriber counts as silent.
#[derive(Debug)]
pub(crate) struct SendWindows<R> {
    size: WindowSize,
    /// The time after which an event is sent again.
    retry: u64,
    /// The time after which a subscriber without an answer is silent. Notifications are held for
    /// the same time.
    silence: u64,
    /// The subscribers with unacknowledged events.
    windows: SortedMap<Peer, SendWindow<R>>,
    /// Subscribers to which there may be something to send.
    due: SortedSet<Peer>,
    /// Above every number of a removed window, since receivers may remember those numbers.
    unused: Sequence,
    next_notification: Sequence,
    /// Notifications for members that have sent no message yet, with the time of publication.
    held: SortedMap<Peer, Vec<(u64, EventMessage)>>,
}

/// The unacknowledged events for one subscriber.
#[derive(Debug)]
struct SendWindow<R> {
    next: Sequence,
    unacknowledged: SortedMap<Sequence, (R, PublishedEvent)>,
    load: EventLoad,
    /// All lower numbers were sent at least once.
    sent_below: Sequence,
    /// Whether to send the lowest number again.
    repeat_lowest: bool,
    /// The time of the last answer, or of the first event if that is later: a subscriber owes no
    /// answer while nothing is sent to it.
    waiting_since: u64,
    retry_at: u64,
    /// The latest time at which the lowest event may have been sent.
    sent_at: u64,
    contact: Contact,
    /// Above the highest number that was acknowledged.
    acknowledged_below: Sequence,
    acknowledged_at: Option<u64>,
}

/// Whether a subscriber answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Contact {
    Answering,
    /// A retry interval has passed without an answer.
    Late,
    /// An election timeout has passed without an answer.
    Silent,
}

impl<R: Copy> SendWindows<R> {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            size: WindowSize::new(config),
            retry: config.heartbeat_interval.get(),
            silence: config.election_timeout.get(),
            windows: SortedMap::new(),
            due: SortedSet::new(),
            unused: Sequence::new(0),
            next_notification: Sequence::new(0),
            held: SortedMap::new(),
        }
    }

    /// Queues an event for a subscriber. Returns its sequence number.
    pub(crate) fn push(
        &mut self,
        to: Peer,
        request: R,
        event: PublishedEvent,
        now: u64,
    ) -> Sequence {
        let (first, retry_at) = (self.unused, now.saturating_add(self.retry));
        let new = || SendWindow::new(first, now, retry_at);
        let window = self.windows.entry(to).or_insert_with(new);
        let sequence = window.next;
        window.next = sequence.next();
        window.load.add(event.size());
        window.unacknowledged.insert(sequence, (request, event));
        self.due.insert(to);
        sequence
    }

    /// Postpones the expired timers of subscribers whose lowest event waits for a slow link.
    /// `is_delayed` returns that for a subscriber and the time at which an event was sent.
    pub(crate) fn postpone(&mut self, now: u64, is_delayed: impl Fn(Peer, u64) -> bool) {
        for (&peer, window) in self.windows.iter_mut() {
            let is_due = window.retry_at.min(window.silent_at(self.silence)) <= now;
            if is_due && is_delayed(peer, window.sent_at) {
                window.waiting_since = now;
                window.retry_at = now.saturating_add(self.retry);
            } else if window.retry_at <= now {
                window.sent_at = now;
            }
        }
    }

    /// Schedules the retries. Returns the requests with an event for a subscriber that has just
    /// become silent.
    pub(crate) fn on_tick(&mut self, now: u64) -> Vec<R> {
        let mut affected = Vec::new();
        for (&peer, window) in self.windows.iter_mut() {
            if window.retry_at <= now {
                window.retry_at = now.saturating_add(self.retry);
                window.repeat_lowest = true;
                self.due.insert(peer);
                if window.contact == Contact::Answering {
                    window.contact = Contact::Late;
                }
            }
            if window.silent_at(self.silence) <= now {
                window.contact = Contact::Silent;
                affected.extend(window.unacknowledged.values().map(|(request, _)| *request));
            }
        }
        affected
    }

    /// The time of the next retry, or at which a subscriber becomes silent; `u64::MAX` if there is
    /// none.
    #[inline]
    pub(crate) fn next_timer(&self) -> u64 {
        if self.windows.is_empty() {
            return u64::MAX;
        }
        let timers =
            self.windows.values().map(|window| window.retry_at.min(window.silent_at(self.silence)));
        timers.min().unwrap_or(u64::MAX)
    }

    /// Whether a subscriber has unacknowledged events, but has not answered for an election timeout.
    pub(crate) fn is_silent(&self, peer: Peer) -> bool {
        self.windows.get(&peer).is_some_and(|window| window.contact == Contact::Silent)
    }

    /// Returns the events that a subscriber has not acknowledged.
    pub(crate) fn load(&self, peer: Peer) -> EventLoad {
        self.windows.get(&peer).map_or_else(EventLoad::default, |window| window.load)
    }

    /// Returns when a subscriber that still owes acknowledgements has last sent one.
    pub(crate) fn acknowledged_at(&self, peer: Peer) -> Option<u64> {
        self.windows.get(&peer)?.acknowledged_at
    }

    /// Removes an event that its subscriber has acknowledged. Returns the request that published
    /// it, or `None` if the event was removed before.
    pub(crate) fn acknowledge(&mut self, from: Peer, sequence: Sequence, now: u64) -> Option<R> {
        if let Some(window) = self.windows.get_mut(&from).filter(|window| window.is_new(sequence)) {
            window.acknowledged_below = window.acknowledged_below.max(sequence.next());
            window.acknowledged_at = Some(now);
            if window.on_answer(now, self.retry) {
                window.sent_below = window.lowest();
                self.due.insert(from);
            }
        }
        self.remove(from, sequence, Some(sequence.next()))
    }

    /// Removes an event that was not acknowledged in time.
    pub(crate) fn abandon(&mut self, to: Peer, sequence: Sequence) {
        self.remove(to, sequence, None);
    }

    /// Creates the message for an event that is sent once and not acknowledged.
    pub(crate) fn notification(&mut self, event: PublishedEvent) -> EventMessage {
        let number = self.next_notification;
        self.next_notification = number.next();
        event.into_notify(number)
    }

    /// Holds a notification until its receiver sends a message. Drops it if the window is full.
    pub(crate) fn hold(&mut self, to: Peer, notification: EventMessage, now: u64) {
        self.drop_expired(now);
        let held = self.held.entry(to).or_default();
        let bytes: u64 = held.iter().map(|(_, message)| message.size()).sum();
        if (held.len() as u64) < self.size.events && bytes < self.size.bytes {
            held.push((now, notification));
        }
    }

    /// Sends all events again to a member that has started. It has received none of them.
    pub(crate) fn on_peer_started(&mut self, peer: Peer, now: u64) {
        self.drop_expired(now);
        if let Some(window) = self.windows.get_mut(&peer) {
            window.on_answer(now, self.retry);
            window.sent_below = window.lowest();
        }
        self.due.insert(peer);
    }

    /// Whether there may be messages to send.
    pub(crate) fn has_due(&self) -> bool {
        !self.due.is_empty()
    }

    /// Returns the messages to send. `is_known` returns whether a member has sent a message.
    pub(crate) fn take_due(
        &mut self,
        is_known: impl Fn(Peer) -> bool,
    ) -> Vec<(Peer, EventMessage)> {
        let mut messages = Vec::new();
        while let Some(to) = self.due.pop_first() {
            if is_known(to) {
                let held = self.held.remove(&to).unwrap_or_default();
                messages.extend(held.into_iter().map(|(_, message)| (to, message)));
            }
            if let Some(window) = self.windows.get_mut(&to) {
                messages
                    .extend(window.take_due(self.size).into_iter().map(|message| (to, message)));
            }
        }
        messages
    }

    /// The number of outstanding acknowledgements.
    pub(crate) fn len(&self) -> u64 {
        self.windows.values().map(|window| window.unacknowledged.len() as u64).sum()
    }

    /// Removes an event. `receiver_next` is the number that the receiver expects next, if it is
    /// known.
    fn remove(
        &mut self,
        to: Peer,
        sequence: Sequence,
        receiver_next: Option<Sequence>,
    ) -> Option<R> {
        let window = self.windows.get_mut(&to)?;
        let was_lowest = window.lowest() == sequence;
        let (request, event) = window.unacknowledged.remove(&sequence)?;
        window.load.remove(event.size());
        let lowest = window.lowest();
        if was_lowest && window.contact != Contact::Silent {
            // The receiver may be waiting for a removed event. This message contains the new lowest
            // number.
            window.repeat_lowest = receiver_next != Some(lowest);
        }
        if window.unacknowledged.is_empty() {
            self.unused = self.unused.max(window.next);
            self.windows.remove(&to);
            self.due.remove(&to);
        } else {
            self.due.insert(to); // The window has moved.
        }
        Some(request)
    }

    fn drop_expired(&mut self, now: u64) {
        let oldest = now.saturating_sub(self.silence);
        self.held.retain(|_, held| {
            held.retain(|(at, _)| *at >= oldest);
            !held.is_empty()
        });
    }
}

impl<R> SendWindow<R> {
    fn new(first: Sequence, now: u64, retry_at: u64) -> Self {
        Self {
            next: first,
            unacknowledged: SortedMap::new(),
            sent_below: first,
            repeat_lowest: false,
            waiting_since: now,
            retry_at,
            sent_at: now,
            contact: Contact::Answering,
            acknowledged_below: first,
            acknowledged_at: None,
            load: EventLoad::default(),
        }
    }

    /// Whether an acknowledgement is new. A late duplicate does not show that the subscriber still
    /// answers.
    fn is_new(&self, sequence: Sequence) -> bool {
        sequence >= self.acknowledged_below || self.unacknowledged.contains_key(&sequence)
    }

    /// Returns whether the answer was late, so that events may be lost.
    fn on_answer(&mut self, now: u64, retry: u64) -> bool {
        self.waiting_since = now;
        self.sent_at = now;
        self.retry_at = now.saturating_add(retry);
        core::mem::replace(&mut self.contact, Contact::Answering) != Contact::Answering
    }

    /// The time at which the subscriber becomes silent.
    fn silent_at(&self, silence: u64) -> u64 {
        match self.contact {
            Contact::Answering | Contact::Late => self.waiting_since.saturating_add(silence),
            Contact::Silent => u64::MAX,
        }
    }

    /// The lowest unacknowledged number.
    fn lowest(&self) -> Sequence {
        self.unacknowledged.first().map_or(self.next, |(sequence, _)| *sequence)
    }

    /// Returns the messages within the window that are new or must be sent again. The first event
    /// is sent even if it is larger than the window.
    fn take_due(&mut self, size: WindowSize) -> Vec<EventMessage> {
        let lowest = self.lowest();
        let repeats_lowest = core::mem::take(&mut self.repeat_lowest);
        let mut room = match self.contact {
            Contact::Answering => size.events,
            Contact::Late | Contact::Silent => u64::from(repeats_lowest),
        };
        let mut bytes = 0_u64;
        let mut messages = Vec::new();
        for (&sequence, (_, event)) in &self.unacknowledged {
            bytes = bytes.saturating_add(event.size());
            let fits = sequence == lowest || bytes <= size.bytes;
            if room == 0 || !fits {
                break;
            }
            room -= 1;
            if sequence >= self.sent_below || (sequence == lowest && repeats_lowest) {
                messages.push(event.clone().into_publish(sequence, lowest));
            }
            self.sent_below = self.sent_below.max(sequence.next());
        }
        messages
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString};
    use alloc::vec;

    use super::*;
    use crate::config::Bootstrap;
    use crate::types::{Bytes, Incarnation, Index, Name, NodeId, Ticks};

    fn peer(id: u64) -> Peer {
        Peer { id: NodeId::new(id), incarnation: Incarnation::new(id) }
    }

    fn event(bytes: usize) -> PublishedEvent {
        let (event, payload) = (Bytes::default(), Bytes::from(alloc::vec![b'x'; bytes]));
        let emitter = Name::new("e").expect("the name is short");
        PublishedEvent { emitter, event, payload, shape: None, as_of: Index::new(7) }
    }

    fn windows(events: u64, bytes: u64) -> SendWindows<&'static str> {
        let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        config.max_inflight_messages = events;
        config.max_inflight_bytes = bytes;
        config.election_timeout = Ticks::new(10);
        SendWindows::new(&config)
    }

    /// The messages to send, each as `receiver:number/lowest number`.
    fn due(windows: &mut SendWindows<&'static str>) -> String {
        let messages = windows.take_due(|_| true).into_iter().map(|(to, message)| match &message {
            EventMessage::Publish { sequence, lowest, .. } => {
                alloc::format!("{}:{sequence}/{lowest}", to.id)
            }
            EventMessage::PublishReply { .. }
            | EventMessage::Notify { .. }
            | EventMessage::PublishWithShape { .. }
            | EventMessage::NotifyWithShape { .. }
            | EventMessage::AwaitApplied { .. }
            | EventMessage::Applied { .. } => {
                panic!("unexpected message {message}")
            }
        });
        messages.collect::<Vec<_>>().join(" ")
    }

    fn sequence(number: u64) -> Sequence {
        Sequence::new(number)
    }

    #[test]
    fn each_subscriber_has_its_own_numbers() {
        let mut windows = windows(8, 100);
        let numbers = [1, 2, 1].map(|id| windows.push(peer(id), "a", event(1), 0).to_string());
        assert_eq!(numbers, ["0", "0", "1"]);
        assert_eq!(due(&mut windows), "n1:0/0 n1:1/0 n2:0/0");
        assert_eq!((due(&mut windows), windows.len()), (String::new(), 3));
    }

    #[test]
    fn events_beyond_the_window_are_sent_when_it_moves() {
        let cases = [(2, 100, 1), (9, 8, 4), (9, 3, 4)];
        let first = ["n2:0/0 n2:1/0", "n2:0/0 n2:1/0", "n2:0/0"];
        let second = ["n2:2/1", "n2:2/1", "n2:1/1"];
        for (at, (events, bytes, size)) in cases.into_iter().enumerate() {
            let mut windows = windows(events, bytes);
            for request in ["a", "b", "c", "d"] {
                windows.push(peer(2), request, event(size), 0);
            }
            assert_eq!(due(&mut windows), first[at], "{events} events, {bytes} bytes");
            assert_eq!(windows.acknowledge(peer(2), sequence(0), 0), Some("a"));
            assert_eq!(due(&mut windows), second[at], "{events} events, {bytes} bytes");
        }
    }

    #[test]
    fn without_an_answer_only_the_lowest_event_is_sent_again() {
        let mut windows = windows(2, 100);
        for request in ["a", "b", "c"] {
            windows.push(peer(2), request, event(1), 0);
        }
        assert_eq!(due(&mut windows), "n2:0/0 n2:1/0");
        assert_eq!((windows.on_tick(1), windows.next_timer()), (vec![], 2));
        assert_eq!(due(&mut windows), "");
        for now in [2, 4] {
            assert_eq!((windows.on_tick(now), windows.next_timer()), (vec![], now + 2));
            assert_eq!(due(&mut windows), "n2:0/0");
        }
        windows.abandon(peer(2), sequence(0));
        assert_eq!(due(&mut windows), "n2:1/1", "the subscriber may wait for the removed event");
        windows.push(peer(2), "d", event(1), 5);
        assert_eq!(due(&mut windows), "");
        windows.acknowledge(peer(2), sequence(1), 7);
        assert_eq!(due(&mut windows), "n2:2/2 n2:3/2", "all later ones may be lost");
        assert_eq!(windows.next_timer(), 9);
        windows.on_tick(9);
        assert_eq!(due(&mut windows), "n2:2/2");
        windows.on_peer_started(peer(2), 9);
        assert_eq!(due(&mut windows), "n2:2/2 n2:3/2");
        windows.on_peer_started(peer(3), 9);
        assert_eq!(due(&mut windows), "");
    }

    #[test]
    fn a_subscriber_is_silent_after_an_election_timeout_without_an_answer() {
        let mut windows = windows(8, 100);
        let run = |windows: &mut SendWindows<&'static str>, from: u64, to: u64| {
            (from..=to).flat_map(|now| windows.on_tick(now)).collect::<Vec<_>>()
        };
        windows.push(peer(2), "a", event(1), 100);
        windows.push(peer(2), "b", event(1), 105);
        assert_eq!(run(&mut windows, 101, 105), [""; 0]);
        windows.acknowledge(peer(2), sequence(0), 105);
        assert_eq!(run(&mut windows, 106, 114), [""; 0], "the answer was 9 ticks ago");
        windows.push(peer(2), "c", event(1), 114);
        assert!(!windows.is_silent(peer(2)));
        assert_eq!(run(&mut windows, 115, 130), ["b", "c"], "once");
        windows.push(peer(2), "d", event(1), 130);
        assert!(windows.is_silent(peer(2)) && !windows.is_silent(peer(3)));
        due(&mut windows);
        windows.abandon(peer(2), sequence(1));
        assert_eq!(due(&mut windows), "", "a silent subscriber gets only the retries");
        windows.acknowledge(peer(2), sequence(0), 131);
        assert!(windows.is_silent(peer(2)), "a late duplicate is no answer");
        windows.acknowledge(peer(2), sequence(1), 131);
        assert!(!windows.is_silent(peer(2)), "the answer to an abandoned event counts, too");
        assert_eq!(run(&mut windows, 132, 141), ["c", "d"]);
        windows.on_peer_started(peer(2), 141);
        assert!(!windows.is_silent(peer(2)));
    }

    #[test]
    fn a_subscriber_to_which_nothing_is_sent_owes_no_answer() {
        let mut windows = windows(8, 100);
        windows.push(peer(2), "a", event(1), 0);
        windows.acknowledge(peer(2), sequence(0), 1);
        assert_eq!((windows.on_tick(1000), windows.next_timer()), (vec![], u64::MAX));
        windows.push(peer(2), "b", event(1), 1000);
        assert_eq!(windows.on_tick(1009), [""; 0]);
        assert!(!windows.is_silent(peer(2)));
        assert_eq!(windows.on_tick(1010), ["b"]);
        windows.abandon(peer(2), sequence(1));
        windows.push(peer(2), "c", event(1), 1020);
        assert!(!windows.is_silent(peer(2)), "it may have returned in the meantime");
    }

    #[test]
    fn an_acknowledgement_counts_once_and_in_any_order() {
        let mut windows = windows(8, 100);
        for request in ["a", "b"] {
            windows.push(peer(2), request, event(1), 0);
        }
        due(&mut windows);
        assert_eq!(windows.acknowledge(peer(2), sequence(1), 0), Some("b"));
        assert_eq!(windows.acknowledge(peer(2), sequence(1), 0), None);
        assert_eq!(windows.acknowledge(peer(3), sequence(0), 0), None);
        windows.push(peer(2), "c", event(1), 0);
        assert_eq!(due(&mut windows), "n2:2/0");
    }

    #[test]
    fn a_receiver_learns_which_events_were_abandoned() {
        let mut windows = windows(3, 100);
        for request in ["a", "b", "c", "d", "e"] {
            windows.push(peer(2), request, event(1), 0);
        }
        assert_eq!(due(&mut windows), "n2:0/0 n2:1/0 n2:2/0");
        windows.abandon(peer(2), sequence(0));
        assert_eq!(due(&mut windows), "n2:1/1 n2:3/1");
        windows.abandon(peer(2), sequence(2));
        assert_eq!(due(&mut windows), "n2:4/1", "the lowest number is still 1");
        windows.acknowledge(peer(2), sequence(1), 0);
        assert_eq!(due(&mut windows), "n2:3/3", "the receiver expects 2");
        windows.acknowledge(peer(2), sequence(3), 0);
        assert_eq!(due(&mut windows), "", "the receiver expects 4, which is next");
    }

    #[test]
    fn notifications_are_held_for_a_limited_time_and_within_the_window() {
        let held = |windows: &mut SendWindows<&'static str>, id| {
            let taken = windows.take_due(|_| true).into_iter();
            let taken = taken.filter(|(to, _)| *to == peer(id)).map(|(_, message)| message);
            taken.map(|message| message.to_string()).collect::<Vec<_>>().join(" ")
        };
        let mut windows = windows(2, 100);
        for (to, now) in [(2, 5), (2, 6), (2, 7), (3, 9)] {
            let notification = windows.notification(event(0));
            windows.hold(peer(to), notification, now);
        }
        assert_eq!(held(&mut windows, 2), "", "the receiver has sent no message");
        windows.on_peer_started(peer(2), 16);
        assert_eq!(held(&mut windows, 2), r#"#1: "e" "" "" as of 7"#);
        windows.on_peer_started(peer(2), 16);
        assert_eq!(held(&mut windows, 2), "");
        windows.on_peer_started(peer(3), 20);
        assert_eq!(held(&mut windows, 3), "", "the notification has expired");
        assert!(windows.held.is_empty());
    }

    #[test]
    fn numbers_are_not_reused() {
        let mut windows = windows(8, 100);
        for to in [2, 2, 3] {
            windows.push(peer(to), "a", event(1), 0);
        }
        for (to, number) in [(2, 0), (2, 1), (3, 0)] {
            windows.abandon(peer(to), sequence(number));
        }
        assert_eq!(windows.len(), 0);
        windows.push(peer(3), "b", event(1), 0);
        assert_eq!(due(&mut windows), "n3:2/2");
    }
}
