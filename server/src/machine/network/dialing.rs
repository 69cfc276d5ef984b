//! Opens connections: to one target, to any target of an address, and repeatedly to a node.

use std::collections::VecDeque;
use std::time::Duration;

use hamok::NodeId;

use super::backoff::Backoff;
use super::handshake::{self, HandshakeError, Purpose};
use super::routes::Route;
use super::shared::Network;
use super::sockets::{Query, Socket, Sought, timed_out};
use crate::machine::identity::card::Card;
use crate::machine::io::Cause;

/// A connection to one target, until the other server has replied to the handshake.
pub(super) struct Attempt {
    socket: Socket,
    pub(super) target: String,
    purpose: Purpose,
    deadline: Duration,
    /// When the first frame was sent.
    introduced_at: Option<Duration>,
}

/// A connection whose handshake is complete.
pub(crate) struct Greeted {
    pub(super) socket: Socket,
    pub(super) card: Card,
    /// The duration of the handshake.
    pub(super) round_trip: Duration,
}

/// Tries the targets of an address in order. Each attempt begins when the one before has failed or is slow.
pub(super) struct Dial {
    pub(super) address: String,
    purpose: Purpose,
    /// The node that must reply.
    expected: Option<NodeId>,
    lookup: Option<Query>,
    targets: VecDeque<String>,
    delay: Duration,
    next_at: Duration,
    attempts: Vec<Attempt>,
    /// The failure that explains most.
    error: Option<HandshakeError>,
    deadline: Duration,
}

/// Dials a node several times per second, until it succeeds.
///
/// The dials overlap, since the system repeats a lost first packet only after a second or more. They do
/// not wait for the name server.
pub(super) struct Redial {
    id: NodeId,
    dials: Vec<Dial>,
    next_at: Duration,
    /// When the last dial began.
    dialed_at: Duration,
    /// The number of arrivals before that dial.
    arrivals: u64,
    backoff: Backoff,
    last_lookup: Option<LastLookup>,
}

struct LastLookup {
    address: String,
    begun: Duration,
    /// `None` once its result has arrived.
    query: Option<Query>,
}

pub(super) type Dialed = Result<Greeted, HandshakeError>;

/// The time for a dial that begins with a lookup.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The time for each of the overlapping dials of a [`Redial`].
const REDIAL_TIMEOUT: Duration = Duration::from_secs(3);
/// The time between its lookups, and the longest one after a server has refused a dial.
const REDIAL_PAUSE: Duration = Duration::from_secs(1);
/// Two servers that refuse each other must not wake each other without a pause.
const MIN_DELAY: Duration = Duration::from_millis(20);

impl Attempt {
    pub(super) fn new(
        network: &mut Network,
        address: &str,
        target: String,
        purpose: Purpose,
        deadline: Duration,
    ) -> Self {
        let socket = network.sockets.connect(&mut network.context, address, &target);
        Self { socket, target, purpose, deadline, introduced_at: None }
    }

    pub(super) fn poll(&mut self, network: &mut Network) -> Option<Dialed> {
        self.try_poll(network).transpose()
    }

    fn try_poll(&mut self, network: &mut Network) -> Result<Option<Greeted>, HandshakeError> {
        let socket = &self.socket;
        if self.introduced_at.is_none() && network.sockets.access(socket).is_some() {
            handshake::introduce(network, socket, self.purpose);
            self.introduced_at = Some(network.context.now);
        }

        if let Some(begun) = self.introduced_at
            && let Some(frame) = network.sockets.take_frame(socket)?
        {
            let card = handshake::read_welcome(network, &frame, self.purpose)?;
            let round_trip = network.context.now - begun;
            return Ok(Some(Greeted { socket: socket.clone(), card, round_trip }));
        }

        network.sockets.check(socket)?;
        if network.context.is_due(self.deadline) { Err(timed_out().into()) } else { Ok(None) }
    }
}

impl Dial {
    /// Only checks which process replies at an address.
    pub(super) fn probe(network: &mut Network, address: &str, limit: Duration) -> Self {
        let lookup = Some(network.sockets.resolve(&mut network.context, address, Sought::Server));
        Self { lookup, ..Self::new(address.to_owned(), None, network.context.now + limit) }
    }

    /// Asks the player at an address for a trunk.
    pub(super) fn trunk(network: &mut Network, address: &str) -> Self {
        Self { purpose: Purpose::Trunk, ..Self::probe(network, address, CONNECT_TIMEOUT) }
    }

    fn new(address: String, expected: Option<NodeId>, deadline: Duration) -> Self {
        Self {
            address,
            purpose: if expected.is_some() { Purpose::Messages } else { Purpose::Probe },
            expected,
            lookup: None,
            targets: VecDeque::new(),
            delay: Duration::ZERO,
            next_at: Duration::ZERO,
            attempts: Vec::new(),
            error: None,
            deadline,
        }
    }

    fn follow(&mut self, route: Route) {
        self.lookup = None;
        self.delay = route.attempt_delay();
        self.targets = route.targets.into();
    }

    pub(super) fn poll(&mut self, network: &mut Network) -> Option<Dialed> {
        if let Some(query) = &self.lookup {
            match network.sockets.take_targets(query) {
                Some(Ok(targets)) => {
                    let limit = network.context.limits.routes;
                    self.follow(network.routes.on_resolved(&self.address, targets, limit));
                }
                Some(Err(cause)) => return Some(Err(cause.into())),
                None if network.context.is_due(self.deadline) => {
                    return Some(Err(timed_out().into()));
                }
                None => return None,
            }
        }

        // A failure lets the next target begin at once.
        while let Some((attempt, result)) =
            take_ready(&mut self.attempts, |attempt| attempt.poll(network))
        {
            match result.and_then(|greeted| self.accept(network, &attempt.target, greeted)) {
                Ok(greeted) => return Some(Ok(greeted)),
                Err(error) => self.on_failure(error),
            }
        }

        while !self.targets.is_empty() && network.context.is_due(self.next_at) {
            let target = self.targets.pop_front().expect("a target remains");
            self.attempts.push(Attempt::new(
                network,
                &self.address,
                target,
                self.purpose,
                self.deadline,
            ));
            self.next_at = network.context.now + self.delay;
        }
        if !self.attempts.is_empty() {
            return None;
        }
        debug_assert!(self.targets.is_empty(), "a dial tries all targets before it fails");

        let no_address = || Cause::Unreachable("the name has no address".into()).into();
        Some(Err(self.error.take().unwrap_or_else(no_address)))
    }

    fn accept(&self, network: &mut Network, target: &str, greeted: Greeted) -> Dialed {
        let Some(expected) = self.expected else { return Ok(greeted) };
        if greeted.card.id != expected {
            return Err(HandshakeError::OtherNode { expected, found: greeted.card.id });
        }
        network.routes.on_connected(&self.address, target, greeted.round_trip);
        Ok(greeted)
    }

    fn on_failure(&mut self, error: HandshakeError) {
        // The reply of a server explains most, then that of its host.
        let rank = |error: &HandshakeError| (error.is_refusal(), error.is_from_ended_process());
        if self.error.as_ref().is_none_or(|earlier| rank(&error) >= rank(earlier)) {
            self.error = Some(error);
        }
        self.next_at = Duration::ZERO;
    }
}

impl Redial {
    /// Begins with the targets that are known.
    pub(super) fn new(network: &Network, id: NodeId) -> Self {
        let now = network.context.now;
        Self {
            id,
            dials: Vec::new(),
            next_at: now,
            dialed_at: now,
            arrivals: network.arrivals,
            backoff: Backoff::new(REDIAL_PAUSE),
            last_lookup: None,
        }
    }

    /// Begins with a lookup, so that a new connection follows a name that has changed.
    pub(super) fn with_lookup(network: &mut Network, id: NodeId) -> Self {
        let address = network.way_to(id).unwrap_or_default();
        let now = network.context.now;
        let next_at = now + network.routes.known(&address).attempt_delay();

        let lookup = Some(network.sockets.resolve(&mut network.context, &address, Sought::Server));
        let dials = vec![Dial { lookup, ..Dial::new(address, Some(id), now + CONNECT_TIMEOUT) }];
        Self { dials, next_at, ..Self::new(network, id) }
    }

    /// Returns the result of each dial. The others continue after a failure.
    pub(super) fn poll(&mut self, network: &mut Network) -> Option<Dialed> {
        self.poll_lookup(network);
        if let Some((_, result)) = take_ready(&mut self.dials, |dial| dial.poll(network)) {
            if let Err(error) = &result {
                let retry = network.context.now + self.backoff.next(&mut network.context);
                self.next_at = if error.is_refusal() { retry } else { retry.min(self.next_at) };
            }
            return Some(result);
        }

        // A server that has connected meanwhile may be the one that was not reachable.
        if self.dials.is_empty() && self.arrivals != network.arrivals {
            self.next_at = self.next_at.min(self.dialed_at + MIN_DELAY);
        }
        if !network.context.is_due(self.next_at) {
            return None;
        }

        self.dial(network);
        self.poll(network)
    }

    /// Begins a dial with the targets that are known, and a lookup if one is due.
    fn dial(&mut self, network: &mut Network) {
        let now = network.context.now;
        let address = network.way_to(self.id).unwrap_or_default();
        let route = network.routes.known(&address);
        self.next_at = now + route.attempt_delay();
        self.dialed_at = now;
        self.arrivals = network.arrivals;

        let needs_lookup = self.last_lookup.as_ref().is_none_or(|last| {
            let pause = if last.query.is_some() { CONNECT_TIMEOUT } else { REDIAL_PAUSE };
            last.address != address || now >= last.begun + pause
        });
        if needs_lookup {
            let query =
                Some(network.sockets.resolve(&mut network.context, &address, Sought::Server));
            self.last_lookup = Some(LastLookup { address: address.clone(), begun: now, query });
        }

        // The dials for a trunk end an outage. One more suffices to find that the process has ended.
        let is_surplus =
            network.misses_trunk(self.id) && self.dials.iter().any(|dial| dial.address == address);
        if !route.targets.is_empty() && !is_surplus {
            let mut dial = Dial::new(address, Some(self.id), now + REDIAL_TIMEOUT);
            dial.follow(route);
            self.dials.push(dial);
        }
    }

    fn poll_lookup(&mut self, network: &mut Network) {
        let Some(lookup) = &mut self.last_lookup else { return };
        let Some(query) = &lookup.query else { return };
        let Some(result) = network.sockets.take_targets(query) else { return };
        lookup.query = None;

        // After a failure, the earlier result remains.
        let Ok(targets) = result else { return };
        if network.routes.known(&lookup.address).targets.is_empty() && !targets.is_empty() {
            self.next_at = Duration::ZERO;
        }
        network.routes.on_resolved(&lookup.address, targets, network.context.limits.routes);
    }
}

/// Removes the first item for which `poll` has a result.
pub(super) fn take_ready<T, R>(
    items: &mut Vec<T>,
    mut poll: impl FnMut(&mut T) -> Option<R>,
) -> Option<(T, R)> {
    for position in 0..items.len() {
        if let Some(result) = poll(&mut items[position]) {
            return Some((items.remove(position), result));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::network::testing::Adapter;
    use crate::machine::testing::{card, id, ms};

    fn describe(result: Option<Dialed>) -> String {
        result
            .expect("it ends")
            .map_or_else(|error| error.to_string(), |greeted| greeted.card.address)
    }

    /// Returns an adapter for which the node `b` has the address `n`.
    fn adapter(name: Option<&'static str>, hosts: &'static str) -> Adapter {
        let mut adapter = Adapter { name, ..Adapter::new("a", hosts) };
        adapter.network.addresses.learn(&card("b address=n"));
        adapter
    }

    #[test]
    fn a_dial_tries_the_next_target_after_a_failure_or_a_delay() {
        for (name, hosts, dials, end, expected) in [
            (Some("xyz"), "", "x@0 y@200 z@400", 1_000, "timed out"),
            (Some("xyz"), "x: closed, y", "x@0 y@0", 0, "y"),
            (Some("xyz"), "y: closed", "x@0 y@200 z@200", 1_000, "closed"),
            (Some("xy"), "x: foreign, y: closed", "x@0 y@0", 0, "foreign"),
            (Some("xy"), "x: closed, y: foreign", "x@0 y@0", 0, "foreign"),
            (Some(""), "", "", 0, "the name has no address"),
            (None, "", "", 1_000, "timed out"),
        ] {
            let mut adapter = adapter(name, hosts);
            let mut dial = Dial::probe(&mut adapter.network, "n", ms(1_000));
            assert_eq!(describe(adapter.run(2_000, |network| dial.poll(network))), expected);
            assert_eq!(adapter.dials.join(" "), dials, "{hosts}");
            assert_eq!(adapter.now(), end, "{hosts}");
        }
    }

    #[test]
    fn dials_overlap_and_lookups_are_repeated_less_often() {
        for (name, end, dials, lookups) in [
            (Some("x"), 3_000, 15, "n@0 n@1000 n@2000"),
            (None, 6_000, 0, "n@0 n@5000"),
            (Some(""), 6_000, 0, "n@0 n@1000 n@2000 n@3000 n@4000 n@5000 n@6000"),
        ] {
            let mut adapter = adapter(name, "");
            let mut redial = Redial::new(&adapter.network, id('b'));
            adapter.run(6_000, |network| redial.poll(network));
            assert_eq!(adapter.now(), end);
            assert_eq!(adapter.dials.len(), dials);
            assert_eq!(adapter.lookups.join(" "), lookups);
        }
    }

    #[test]
    fn another_node_is_skipped_and_the_target_that_worked_is_tried_first() {
        let mut adapter = adapter(Some("xy"), "x, y: b");
        adapter.network.context.now = ms(500);
        let mut first = Redial::with_lookup(&mut adapter.network, id('b'));
        assert_eq!(describe(adapter.run(0, |network| first.poll(network))), "b");
        let mut second = Redial::new(&adapter.network, id('b'));
        assert_eq!(describe(adapter.run(0, |network| second.poll(network))), "b");

        assert_eq!(adapter.dials, ["x@500", "y@500", "y@500"]);
        assert_eq!(adapter.network.routes.known("n").attempt_delay(), ms(200));
    }

    #[test]
    fn only_refusals_slow_the_dials_down_and_a_visitor_ends_the_pause() {
        for (hosts, pause) in [("x: closed", 200..=200), ("x: foreign", 500..=1_000)] {
            let mut adapter = adapter(Some("x"), hosts);
            let mut redial = Redial::new(&adapter.network, id('b'));
            let mut pauses = Vec::new();
            for arrivals in [0, 0, 0, 0, 0, 0, 0, 0, 1, 1] {
                let before = adapter.now();
                adapter.network.arrivals = arrivals;
                adapter.run(9_000, |network| redial.poll(network));
                pauses.push(adapter.now() - before);
            }

            assert!(pause.contains(&pauses[7]) && pause.contains(&pauses[9]), "{pauses:?}");
            assert_eq!(pauses[8], 20);
        }
    }
}
