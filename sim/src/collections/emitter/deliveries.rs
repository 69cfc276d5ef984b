//! Checks that events are delivered at most once per process run of the receiver, in the order in
//! which each publisher sent them, and that publishers get correct lists of receivers.

use crate::setup::FastMap;
use hamok::NodeId;
use hamok::embedding::Identity;
use hamok::internal::SortedSet;

/// All events that were sent, and who received them.
#[derive(Debug, Default)]
pub(crate) struct Deliveries {
    /// By payload. No two events have the same.
    sent: FastMap<String, SentEvent>,
    /// By receiver and publisher: the number of the last event. Published events and notifications
    /// are ordered separately.
    last_received: FastMap<(Identity, Identity, bool), u64>,
}

/// An event that was sent.
#[derive(Debug)]
pub(crate) struct SentEvent {
    pub(crate) publisher: Identity,
    pub(crate) event: &'static str,
    /// Increases with each event of the publisher.
    pub(crate) number: u64,
    /// Whether receivers acknowledge it.
    pub(crate) acknowledged: bool,
    pub(crate) received: SortedSet<NodeId>,
}

impl Deliveries {
    /// Records an event that is sent.
    pub(crate) fn send(&mut self, payload: String, event: SentEvent) {
        self.sent.insert(payload, event);
    }

    /// Returns the name of the event with this payload.
    pub(crate) fn event(&self, payload: &str) -> &'static str {
        self.sent[payload].event
    }

    /// Returns whether the event with this payload was sent as a notification.
    pub(crate) fn is_notification(&self, payload: &str) -> bool {
        self.sent.get(payload).is_some_and(|sent| !sent.acknowledged)
    }

    /// Checks an event that a node received.
    ///
    /// # Errors
    /// A description of the violation.
    pub(crate) fn receive(
        &mut self,
        receiver: Identity,
        publisher: Identity,
        event: &str,
        payload: &str,
    ) -> Result<(), String> {
        let Some(sent) = self.sent.get_mut(payload) else {
            return Err(format!("{receiver} received {payload}, which was never sent"));
        };
        if sent.publisher != publisher || sent.event != event {
            return Err(format!(
                "{receiver} received {payload} as {event} from {publisher}, but {} sent it as {}",
                sent.publisher, sent.event
            ));
        }
        let key = (receiver, publisher, sent.acknowledged);
        let last = self.last_received.insert(key, sent.number);
        if let Some(last) = last.filter(|last| *last >= sent.number) {
            return Err(format!(
                "{receiver} received event {} of {publisher} after event {last}",
                sent.number
            ));
        }
        sent.received.insert(receiver.peer.id);
        Ok(())
    }

    /// Checks the list of receivers that a publisher got.
    ///
    /// # Errors
    /// A description of the violation.
    pub(crate) fn check_receivers(
        &self,
        payload: &str,
        reported: &SortedSet<NodeId>,
        unacknowledged: &[NodeId],
    ) -> Result<(), String> {
        let sent = &self.sent[payload];
        if let Some(node) = reported.difference(&sent.received).next() {
            return Err(format!(
                "{node} is reported as a receiver of {payload}, but did not get it"
            ));
        }
        if let Some(node) = unacknowledged.iter().find(|node| reported.contains(node)) {
            return Err(format!(
                "{node} is reported both as a receiver of {payload} and as silent"
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use hamok::embedding::{Incarnation, Life, Peer};

    use super::*;

    fn life(id: u64, life: u32) -> Identity {
        let peer = Peer { id: NodeId::new(id), incarnation: Incarnation::new(1) };
        Identity { peer, life: Life::new(life) }
    }

    /// Node 1 has sent three events. The last one is a notification.
    fn deliveries() -> Deliveries {
        let mut deliveries = Deliveries::default();
        for (number, acknowledged) in [(1, true), (2, true), (3, false)] {
            let (publisher, received) = (life(1, 1), SortedSet::new());
            let event = SentEvent { publisher, event: "tick", number, acknowledged, received };
            deliveries.send(number.to_string(), event);
        }
        deliveries
    }

    fn receive(to: &mut Deliveries, receiver: Identity, payload: &str) -> Result<(), String> {
        to.receive(receiver, life(1, 1), "tick", payload)
    }

    #[test]
    fn events_that_arrive_once_and_in_order_are_accepted() {
        let deliveries = &mut deliveries();
        for payload in ["1", "3", "2"] {
            let received = receive(deliveries, life(2, 1), payload);
            assert_eq!(received, Ok(()), "notifications have their own order");
        }
        assert_eq!(receive(deliveries, life(2, 2), "1"), Ok(()), "again after a restart");
        assert_eq!(receive(deliveries, life(3, 1), "2"), Ok(()), "the first one may be lost");
    }

    #[test]
    fn repeated_reordered_and_unknown_events_are_reported() {
        let deliveries = &mut deliveries();
        assert_eq!(receive(deliveries, life(2, 1), "2"), Ok(()));
        assert!(receive(deliveries, life(2, 1), "2").is_err(), "twice");
        assert!(receive(deliveries, life(2, 1), "1").is_err(), "out of order");
        assert!(receive(deliveries, life(2, 1), "9").is_err(), "never sent");
        let other = deliveries.receive(life(3, 1), life(2, 1), "tick", "1");
        assert!(other.is_err(), "another publisher");
        let other = deliveries.receive(life(3, 1), life(1, 1), "tock", "1");
        assert!(other.is_err(), "another event");
    }

    #[test]
    fn a_wrong_list_of_receivers_is_reported() {
        let deliveries = &mut deliveries();
        receive(deliveries, life(2, 1), "1").expect("it was sent");
        let set = |ids: &[u64]| ids.iter().map(|id| NodeId::new(*id)).collect();
        let check = |reported: &[u64], silent: &[NodeId]| {
            deliveries.check_receivers("1", &set(reported), silent)
        };
        assert_eq!(check(&[], &[]), Ok(()), "the acknowledgement may be lost");
        assert_eq!(check(&[2], &[NodeId::new(3)]), Ok(()));
        assert!(check(&[2, 3], &[]).is_err(), "node 3 has not received it");
        assert!(check(&[2], &[NodeId::new(2)]).is_err(), "both a receiver and silent");
    }
}
