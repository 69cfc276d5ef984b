//! Checks that the notifications of one publisher arrive in a group that has recovered.
//!
//! A notification may be lost, so only those are required for which no cause of a loss remains:
//!
//! - The faults have ended, and the subscriber has since acknowledged a published event. So each of the two nodes
//!   has the current process of the other one.
//! - One notification is sent at a time, so the network cannot reorder two.
//! - The publisher has accepted the notification.
//!
//! A subscriber may still unsubscribe or restart before the publisher has applied that. This costs one notification.
//! More attempts than [`ATTEMPTS`] would hide a receiver that waits for the numbers of a former process.

use hamok::NodeId;
use hamok::internal::{SortedMap, SortedSet};

use crate::setup::SimTime;

/// The notifications that the subscribers must still get from one publisher.
#[derive(Debug, Default)]
pub(crate) struct Notifications {
    /// The subscribers of each event. No set is empty.
    awaited: SortedMap<&'static str, SortedSet<NodeId>>,
    running: Option<Attempt>,
    /// The accepted notifications of the first awaited event that a subscriber has missed.
    missed: u32,
}

#[derive(Debug)]
struct Attempt {
    event: &'static str,
    token: u64,
    due: SimTime,
    is_accepted: bool,
}

const ATTEMPTS: u32 = 3;

impl Notifications {
    /// Requires that a subscriber gets a notification of this event.
    pub(crate) fn expect(&mut self, event: &'static str, subscriber: NodeId) {
        self.awaited.entry(event).or_default().insert(subscriber);
    }

    /// Keeps the expectations for which this holds.
    pub(crate) fn retain(&mut self, is_awaited: impl Fn(&str, NodeId) -> bool) {
        self.awaited.retain(|event, subscribers| {
            subscribers.retain(|subscriber| is_awaited(event, *subscriber));
            !subscribers.is_empty()
        });

        if self.running.take_if(|attempt| !self.awaited.contains_key(attempt.event)).is_some() {
            self.missed = 0;
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.awaited.is_empty()
    }

    /// Returns the event to notify now. The request must have this token, and must arrive until `due`.
    ///
    /// # Errors
    /// If a subscriber has missed all attempts.
    pub(crate) fn next(
        &mut self,
        now: SimTime,
        token: u64,
        due: SimTime,
    ) -> Result<Option<&'static str>, String> {
        let Some(&(event, ref subscribers)) = self.awaited.first() else { return Ok(None) };
        if let Some(attempt) = &self.running {
            if now < attempt.due {
                return Ok(None);
            }
            self.missed += u32::from(attempt.is_accepted);
        }

        if self.missed >= ATTEMPTS {
            let names = Vec::from_iter(subscribers.iter().map(ToString::to_string)).join(", ");
            *self = Self::default();
            return Err(format!(
                "{ATTEMPTS} notifications of {event:?} did not reach {names}, although published events do"
            ));
        }
        self.running = Some(Attempt { event, token, due, is_accepted: false });
        Ok(Some(event))
    }

    pub(crate) fn on_accepted(&mut self, token: u64) {
        if let Some(attempt) = &mut self.running {
            attempt.is_accepted |= attempt.token == token;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SUBSCRIBER: NodeId = NodeId::new(2);

    /// Makes the attempt of this second. Each has one second to arrive.
    fn attempt(notifications: &mut Notifications, second: u64) -> Result<Option<&str>, String> {
        notifications.next(SimTime::from_secs(second), second, SimTime::from_secs(second + 1))
    }

    fn expecting(events: &[&'static str]) -> Notifications {
        let mut notifications = Notifications::default();
        for event in events {
            notifications.expect(event, SUBSCRIBER);
        }
        notifications
    }

    #[test]
    fn three_accepted_notifications_without_an_arrival_are_reported() {
        let notifications = &mut expecting(&["tick"]);
        for second in 0..10 {
            assert_eq!(attempt(notifications, second), Ok(Some("tick")));
            assert_eq!(attempt(notifications, second), Ok(None), "one is sent at a time");
            if second >= 7 {
                notifications.on_accepted(second);
            }
        }

        let text = attempt(notifications, 10).expect_err("the last three were accepted");
        assert!(text.contains("3 notifications of \"tick\" did not reach n2"), "{text}");
    }

    #[test]
    fn each_event_has_its_own_attempts() {
        let notifications = &mut expecting(&["open", "tick"]);
        for (event, seconds) in [("open", 0..3), ("tick", 3..6)] {
            for second in seconds {
                assert_eq!(attempt(notifications, second), Ok(Some(event)));
                notifications.on_accepted(second);
            }
            notifications.retain(|awaited, _| awaited != event);
        }
        assert!(notifications.is_empty());
    }
}
