//! Accepted connections, until they carry messages or end.

use std::mem;
use std::time::Duration;

use hamok::internal::SortedMap;

use super::gate::Gate;
use super::handshake::{self, FOR_OPERATORS, HandshakeError, Purpose};
use super::incoming::Incoming;
use super::link::receiver::Receiver;
use super::shared::Network;
use super::sockets::{MAX_STALL, Socket, timed_out};
use super::trunks::Trunks;
use crate::machine::identity::card::Progress;
use crate::machine::io::{Access, Connection, Level, Output};

#[derive(Default)]
pub(super) struct Visits {
    /// The oldest is first.
    open: Vec<Visit>,
    /// When each reason to refuse a host was logged as a warning.
    refused: SortedMap<Refused, Duration>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Refused {
    host: String,
    reason: String,
}

struct Visit {
    socket: Socket,
    from: String,
    deadline: Duration,
    /// Set once the first frame has arrived.
    gate: Option<Gate>,
    is_welcome: bool,
}

/// The state of a visit that has not failed.
enum Outcome {
    Pending,
    Complete,
}

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The time after which the same refusal is logged as a warning again.
const WARNING_INTERVAL: Duration = Duration::from_secs(60 * 60);
const MAX_WARNINGS: usize = 256;

impl Visits {
    pub(super) fn accept(&mut self, network: &mut Network, connection: Connection, from: String) {
        if let Some(socket) = network.sockets.accept(&mut network.context, connection) {
            self.add(network, socket, from);
        }
    }

    pub(super) fn add(&mut self, network: &Network, socket: Socket, from: String) {
        let limit = network.context.limits.visits;
        while self.open.len() >= limit {
            self.open.remove(0);
        }

        let deadline = network.context.now + HANDSHAKE_TIMEOUT;
        self.open.push(Visit { socket, from, deadline, gate: None, is_welcome: false });
        debug_assert!(self.open.len() <= limit, "visits");
    }

    /// Whether a connection may get a reply in the next poll.
    pub(super) fn needs_reply(&self) -> bool {
        self.open.iter().any(|visit| !visit.is_welcome)
    }

    /// Advances the handshakes, and passes the connections for messages to `incoming`.
    pub(super) fn poll(
        &mut self,
        network: &mut Network,
        incoming: &mut Incoming,
        trunks: &mut Trunks,
        progress: &dyn Fn() -> Progress,
    ) {
        for mut visit in mem::take(&mut self.open) {
            match visit.poll(network, incoming, trunks, progress) {
                Ok(Outcome::Pending) => self.open.push(visit),
                Ok(Outcome::Complete) => self.open.retain(|older| !visit.supersedes(older)),
                Err(error) => report(&mut self.refused, network, &error, &visit.from),
            }
        }

        let now = network.context.now;
        debug_assert!(self.open.iter().all(|visit| visit.deadline > now), "no visit is stale");
        debug_assert!(self.refused.len() <= MAX_WARNINGS, "logged refusals");
    }
}

impl Visit {
    /// Whether the sender has given up an older connection, given that it uses this one. The first frames of the
    /// older one may still arrive. They would replace the current stream, and deliver messages out of order.
    fn supersedes(&self, older: &Self) -> bool {
        let (Some(gate), Some(older_gate)) = (&self.gate, &older.gate) else { return false };
        self.is_welcome
            && older.is_welcome
            && gate.hello.card.is_same_process(&older_gate.hello.card)
    }

    /// Reads the introduction, replies to it, and waits until the sender uses the connection.
    fn poll(
        &mut self,
        network: &mut Network,
        incoming: &mut Incoming,
        trunks: &mut Trunks,
        progress: &dyn Fn() -> Progress,
    ) -> Result<Outcome, HandshakeError> {
        let socket = &self.socket;
        if self.gate.is_none()
            && let Some(frame) = network.sockets.take_frame(socket)?
        {
            if frame.starts_with(FOR_OPERATORS) {
                network.sockets.check(socket)?;
                let connection = network.sockets.release(socket).ok_or(HandshakeError::NotHamok)?;
                network.context.outputs.push(Output::Operator(connection, frame.freeze()));
                return Ok(Outcome::Complete);
            }

            require_member(network, socket)?;
            self.gate = Some(Gate::new(handshake::read_hello(network, socket, &frame)?));
        }

        if !self.is_welcome
            && let Some(gate) = &mut self.gate
            && let Some(verdict) = gate.poll(network)
        {
            handshake::welcome(network, socket, progress(), verdict.as_ref().err());
            if gate.hello.purpose == Purpose::Trunk {
                // Also with another group, so that surveys find a recovered lobby.
                trunks.accept(network, socket.clone(), &gate.hello);
            }
            if gate.hello.purpose != Purpose::Messages {
                network.arrivals += 1;
                return Ok(Outcome::Complete);
            }

            verdict?;
            // A player may have dialed the private address of another home, and reached itself or a neighbour.
            // If that hurried the next attempts, they would never pause.
            if !gate.hello.card.is_in_lobby() {
                network.arrivals += 1;
            }
            network.sockets.allow_envelopes(socket);
            self.is_welcome = true;
            self.deadline = network.context.now + MAX_STALL;
        }

        // The sender may open several connections, and starts its stream on only one.
        if self.is_welcome
            && let Some(Gate { hello, .. }) = &self.gate
            && let Some(receiver) =
                Receiver::start(&mut network.context, &mut network.sockets, socket)?
        {
            if hello.is_old_player {
                incoming.old_players.admit(network, hello.card.process(), receiver);
            } else {
                incoming.admit(network, &hello.card, receiver);
            }
            return Ok(Outcome::Complete);
        }

        network.sockets.check(socket)?;
        if network.context.is_due(self.deadline) {
            Err(timed_out().into())
        } else {
            Ok(Outcome::Pending)
        }
    }
}

fn require_member(network: &mut Network, socket: &Socket) -> Result<(), HandshakeError> {
    match network.sockets.access(socket) {
        Some(Access::Member) => Ok(()),
        Some(Access::Operator) => Err(HandshakeError::Operator),
        None => Err(HandshakeError::NotOpened),
    }
}

/// Logs each reason to refuse a host once as a warning, and then only for debugging.
fn report(
    refused: &mut SortedMap<Refused, Duration>,
    network: &mut Network,
    error: &HandshakeError,
    from: &str,
) {
    let now = network.context.now;
    refused.retain(|_, logged| now - *logged < WARNING_INTERVAL);

    let host = from.rsplit_once(':').map_or(from, |(host, _)| host);
    let key = Refused { host: host.to_owned(), reason: error.to_string() };
    let mut level = Level::Debug;
    if error.is_refusal() && refused.len() < MAX_WARNINGS && !refused.contains_key(&key) {
        refused.insert(key, now);
        level = Level::Warn;
    }
    network.context.log(level, format!("refused a connection: {error} from={from}"));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::network::sockets::write_frame;
    use crate::machine::network::testing::start_of_stream;
    use crate::machine::testing::{ms, network};

    /// Returns the introduction of the node 2 at `b`, for messages.
    fn hello() -> Vec<u8> {
        handshake::encode_introduction(&network("b"), Purpose::Messages)
    }

    #[test]
    fn a_stream_that_starts_closes_the_older_connections_of_its_process() {
        let network = &mut Network::new("a".into(), "hamok".into(), [0; 32]);
        let mut visits = Visits::default();
        for (number, process) in [(0, 7), (1, 8), (2, 7), (3, 7)] {
            let mut card = network.card();
            card.profile.process = process;
            let hello = handshake::Hello { card, purpose: Purpose::Messages, is_old_player: false };
            visits.accept(network, Connection::accepted(number), number.to_string());
            let visit = visits.open.last_mut().expect("it was accepted");
            visit.gate = Some(Gate::new(hello));
            visit.is_welcome = true;
        }

        network.sockets.on_received(Connection::accepted(2), &start_of_stream(5));
        visits.poll(network, &mut Incoming::default(), &mut Trunks::default(), &Progress::default);

        let open: Vec<&str> = visits.open.iter().map(|visit| visit.from.as_str()).collect();
        assert_eq!(open, ["1", "3"]);
    }

    #[test]
    fn a_visit_above_the_limit_closes_the_oldest_one() {
        let network = &mut Network::new("a".into(), "hamok".into(), [0; 32]);
        let mut visits = Visits::default();
        let limit = network.context.limits.visits;
        let mut accept = |number| {
            visits.accept(network, Connection::accepted(number), "b:1".into());
            network.end_step(Duration::ZERO);
            let closed = |output| if let Output::Close(id) = output { Some(id) } else { None };
            Vec::from_iter(network.context.outputs.drain(..).filter_map(closed))
        };
        for number in 0..limit as u64 {
            assert_eq!(accept(number), []);
        }
        assert_eq!(accept(1000), [Connection::accepted(0)]);
        assert_eq!(accept(1001), [Connection::accepted(1)]);
    }

    #[test]
    fn refusals_above_the_limit_are_no_warnings_until_earlier_ones_expire() {
        let network = &mut Network::new("a".into(), "hamok".into(), [0; 32]);
        let mut refused = SortedMap::new();
        let mut level = |host: usize, now| {
            network.context.now = now;
            report(&mut refused, network, &HandshakeError::NotHamok, &format!("host{host}:1"));
            let Some(Output::Notice(level, _)) = network.context.outputs.pop() else {
                panic!("no line")
            };
            level
        };
        for host in 0..MAX_WARNINGS {
            assert_eq!(level(host, Duration::ZERO), Level::Warn);
        }
        assert_eq!(level(MAX_WARNINGS, Duration::ZERO), Level::Debug);
        assert_eq!(level(MAX_WARNINGS, WARNING_INTERVAL), Level::Warn);
    }

    #[test]
    fn a_visitor_has_five_seconds_for_its_introduction_and_for_the_start_of_its_stream() {
        for (is_introduced, deadline) in [(false, 6_000), (true, 7_000)] {
            let network = &mut network("a");
            let mut visits = Visits::default();
            network.context.now = ms(1_000);
            visits.accept(network, Connection(1), "b:1".into());
            network.sockets.on_opened(Connection(1), Access::Member);
            if is_introduced {
                write_frame(&hello(), network.sockets.input(&visits.open[0].socket));
            }

            for (now, is_open) in [(2_000, true), (deadline - 1, true), (deadline, false)] {
                network.context.now = ms(now);
                visits.poll(
                    network,
                    &mut Incoming::default(),
                    &mut Trunks::default(),
                    &Progress::default,
                );
                assert_eq!(visits.open.len(), usize::from(is_open));
                assert_eq!(visits.needs_reply(), is_open && !is_introduced);
            }
            assert_eq!(network.arrivals, u64::from(is_introduced));
        }
    }

    #[test]
    fn only_the_access_of_an_operator_is_blamed_on_a_certificate() {
        for (access, cause) in [(None, "`Input::Opened`"), (Some(Access::Operator), "certificate")]
        {
            let network = &mut network("a");
            let mut visits = Visits::default();
            visits.accept(network, Connection(1), "b:1".into());
            if let Some(access) = access {
                network.sockets.on_opened(Connection(1), access);
            }
            write_frame(&hello(), network.sockets.input(&visits.open[0].socket));
            visits.poll(
                network,
                &mut Incoming::default(),
                &mut Trunks::default(),
                &Progress::default,
            );

            let Some(Output::Notice(Level::Warn, line)) = network.context.outputs.pop() else {
                panic!("no warning")
            };
            assert!(line.contains(cause), "{line}");
            assert_eq!(line.contains("certificate"), access.is_some(), "{line}");
        }
    }

    #[test]
    fn a_refusal_of_one_host_is_a_warning_once_an_hour() {
        let network = &mut network("a");
        let mut refused = SortedMap::new();
        for (second, error, from, expected) in [
            (9, timed_out().into(), "b:1", Level::Debug),
            (9, HandshakeError::TooLong, "b:1", Level::Warn),
            (3_608, HandshakeError::TooLong, "b:2", Level::Debug),
            (3_609, HandshakeError::TooLong, "b:3", Level::Warn),
        ] {
            network.context.now = Duration::from_secs(second);
            report(&mut refused, network, &error, from);
            let line = network.context.outputs.pop();
            assert!(
                matches!(line, Some(Output::Notice(level, _)) if level == expected),
                "{line:?}"
            );
        }
    }
}
