//! Which targets of an address to try, and when.

use std::time::Duration;

use hamok::internal::SortedMap;

/// The results of the latest lookups. An outage often includes the name server.
#[derive(Debug, Default)]
pub(super) struct Routes(SortedMap<String, Route>);

/// How to reach an address.
#[derive(Clone, Debug, Default)]
pub(super) struct Route {
    pub(super) targets: Vec<String>,
    /// The target that was last used for messages.
    used: Option<String>,
    /// The round trip of that handshake.
    round_trip: Duration,
}

/// The time before the next attempt begins, besides a round trip (RFC 8305, section 5).
pub(super) const ATTEMPT_DELAY: Duration = Duration::from_millis(200);
/// A longer handshake shows a paused process or lost packets, and not a long way.
const MAX_ROUND_TRIP: Duration = Duration::from_secs(1);

impl Routes {
    /// Stores the result of a lookup. The targets keep their order. At most `limit` results are kept.
    pub(super) fn on_resolved(
        &mut self,
        address: &str,
        targets: Vec<String>,
        limit: usize,
    ) -> Route {
        if self.0.len() >= limit {
            self.0.clear();
        }
        debug_assert!(self.0.len() < limit, "there is room for another route");

        let route = self.0.entry(address.to_owned()).or_default();
        route.targets = targets;
        route.clone()
    }

    /// Returns the result of the latest lookup. The target that was last used comes first.
    pub(super) fn known(&self, address: &str) -> Route {
        let mut route = self.0.get(address).cloned().unwrap_or_default();
        route.targets.sort_by_key(|target| Some(target) != route.used.as_ref());
        route
    }

    pub(super) fn on_connected(&mut self, address: &str, target: &str, round_trip: Duration) {
        if let Some(route) = self.0.get_mut(address) {
            route.used = Some(target.into());
            route.round_trip = round_trip.min(MAX_ROUND_TRIP);
        }
    }
}

impl Route {
    /// Returns the time after which another attempt begins. It includes a round trip, so that a distant
    /// server does not get a second handshake for each connection.
    pub(super) fn attempt_delay(&self) -> Duration {
        ATTEMPT_DELAY + self.round_trip
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::ms;

    #[test]
    fn the_routes_are_bounded_and_the_latest_is_known() {
        let limit = 5;
        let mut routes = Routes::default();
        for number in 0..2 * limit + 3 {
            let address = number.to_string();
            routes.on_resolved(&address, vec![address.clone()], limit);
            assert_eq!(routes.known(&address).targets, [address]);
            assert_eq!(routes.0.len(), number % limit + 1);
        }
    }

    #[test]
    fn the_next_attempt_waits_for_a_round_trip_of_at_most_a_second() {
        let mut routes = Routes::default();
        routes.on_resolved("n", Vec::new(), 1);
        for (round_trip, delay) in [(30, 230), (5_000, 1_200)] {
            routes.on_connected("n", "x", ms(round_trip));
            assert_eq!(routes.known("n").attempt_delay(), ms(delay));
        }
    }
}
