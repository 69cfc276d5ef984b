//! The connections of clients. Like TCP, each delivers in order, and delays what it cannot deliver.

use std::time::Duration;

use hamok::clients::{ClientInput, GatewayInput};
use hamok::codecs::Bytes;
use hamok::internal::SortedMap;

use super::permits::Permit;
use super::protocol::Pieces;
use crate::deployments::fleet_plan::SLOWEST_LINE;
use crate::deployments::pid::Pid;
use crate::setup::Rng;

pub(super) const TOKEN: &str = "token";

#[derive(Default)]
pub(super) struct Links {
    /// The position of each is its number at the gateway.
    pub(super) all: Vec<Link>,
    /// By the time of their arrival, and then in the order in which they were sent.
    under_way: SortedMap<(Duration, u64), Delivery>,
    sent: u64,
}

pub(super) struct Link {
    pub(super) client: usize,
    /// Its number at the client.
    pub(super) number: u64,
    pub(super) server: Pid,
    pub(super) line: Line,
    /// Whether it has version 1 of the protocol, as with a peer of release 0.1.2.
    pub(super) is_released: bool,
    /// Whether a fault has happened that explains its end.
    pub(super) may_end: bool,
    pub(super) pieces_to_client: Pieces,
    /// Nothing arrives at the gateway before this time.
    pub(super) gateway_blocked_until: Duration,
    /// Nothing arrives at the client before this time.
    pub(super) client_blocked_until: Duration,
    /// Whether the gateway has it.
    pub(super) is_open: bool,
    pub(super) admission: Option<Admission>,
    /// The number of frames in both directions.
    pub(super) frames: u64,
}

/// The quality of a connection, in each direction.
#[derive(Clone, Copy, Debug)]
pub(super) struct Line {
    pub(super) latency: Duration,
    pub(super) bytes_per_second: Option<u32>,
}

/// The rights of the connection of a limited client.
pub(super) struct Admission {
    pub(super) user: usize,
    pub(super) permit: Permit,
    /// That of the last further token.
    pub(super) next_permit: Option<Permit>,
    pub(super) validity: Duration,
    /// In the time that the server counts. It is known once the server has sent a frame.
    pub(super) end: Option<Duration>,
}

pub(super) enum Delivery {
    Gateway(Pid, GatewayInput),
    Client(usize, ClientInput),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Direction {
    ToGateway,
    ToClient,
}

impl Line {
    /// Draws a bandwidth from 64 kbit/s, and a round trip of up to 600 ms. Both extremes are frequent.
    pub(super) fn draw_slow(rng: &mut Rng) -> Self {
        let milliseconds = if rng.chance(400_000) { 300 } else { rng.magnitude(1, 300) };
        let rate =
            if rng.chance(400_000) { SLOWEST_LINE } else { rng.magnitude(SLOWEST_LINE, 2_000_000) };
        Self { latency: Duration::from_millis(milliseconds), bytes_per_second: Some(rate as u32) }
    }

    /// Returns how long these bytes occupy the line.
    pub(super) fn time_of(self, bytes: usize) -> Duration {
        self.bytes_per_second
            .map_or(Duration::ZERO, |rate| Duration::from_secs(bytes as u64) / rate)
    }
}

impl Link {
    pub(super) fn new(client: usize, number: u64, server: Pid, line: Line) -> Self {
        Self {
            client,
            number,
            server,
            line,
            is_released: false,
            may_end: false,
            pieces_to_client: Pieces::default(),
            gateway_blocked_until: Duration::ZERO,
            client_blocked_until: Duration::ZERO,
            is_open: true,
            admission: None,
            frames: 0,
        }
    }

    /// Lets nothing further arrive before `until`. Returns the earliest time of the next arrival.
    pub(super) fn block(&mut self, direction: Direction, until: Duration) -> Duration {
        let blocked_until = match direction {
            Direction::ToGateway => &mut self.gateway_blocked_until,
            Direction::ToClient => &mut self.client_blocked_until,
        };
        *blocked_until = until.max(*blocked_until);
        *blocked_until
    }
}

impl Links {
    pub(super) fn next_time(&self) -> Option<Duration> {
        self.under_way.first().map(|((time, _), _)| *time)
    }

    pub(super) fn take_next(&mut self) -> Option<Delivery> {
        self.under_way.pop_first().map(|(_, delivery)| delivery)
    }

    pub(super) fn post(&mut self, at: Duration, delivery: Delivery) {
        self.sent += 1;
        self.under_way.insert((at, self.sent), delivery);
    }

    /// Returns when the last of these bytes arrives, if they are sent now.
    fn arrival(
        &mut self,
        now: Duration,
        id: usize,
        direction: Direction,
        bytes: usize,
    ) -> Duration {
        let link = &mut self.all[id];
        let first = link.block(direction, now + link.line.latency);
        link.block(direction, first + link.line.time_of(HEADER_BYTES + bytes))
    }

    /// Adds a connection, on which the client presents this token. Returns its number at the gateway.
    pub(super) fn open(&mut self, now: Duration, link: Link, token: &str) -> usize {
        let id = self.all.len();
        let latency = link.line.latency;
        self.all.push(link);

        self.pass_to_gateway(now, id, GatewayInput::Opened(id as u64));
        self.pass_to_client(now + latency, id, |number| ClientInput::Opened(number, token.into()));
        id
    }

    pub(super) fn send_to_gateway(&mut self, now: Duration, id: usize, mut frame: Bytes) {
        if self.all[id].is_released
            && let Some(token) = frame.strip_prefix(b"\x83\x65Hello\x82\x01\x02")
        {
            frame = [b"\x83\x65Hello\x81\x01", token].concat().into();
        }

        let at = self.arrival(now, id, Direction::ToGateway, frame.len());
        let input = GatewayInput::Received(id as u64, frame);
        self.post(at, Delivery::Gateway(self.all[id].server, input));
    }

    pub(super) fn send_to_client(&mut self, now: Duration, id: usize, frame: Bytes) {
        let at = self.arrival(now, id, Direction::ToClient, frame.len());
        let Link { client, number, server, line, .. } = self.all[id];
        self.post(at, Delivery::Client(client, ClientInput::Received(number, frame)));

        // The buffers of the system take a frame long before a slow line has carried it.
        let written = at.saturating_sub(line.latency + line.time_of(BUFFER_BYTES)).max(now);
        self.post(written, Delivery::Gateway(server, GatewayInput::Sent(id as u64)));
    }

    pub(super) fn pass_to_gateway(&mut self, now: Duration, id: usize, input: GatewayInput) {
        let at = self.arrival(now, id, Direction::ToGateway, 0);
        self.post(at, Delivery::Gateway(self.all[id].server, input));
    }

    /// `input` gets the number of the connection at the client.
    fn pass_to_client(&mut self, now: Duration, id: usize, input: impl FnOnce(u64) -> ClientInput) {
        let at = self.arrival(now, id, Direction::ToClient, 0);
        self.post(at, Delivery::Client(self.all[id].client, input(self.all[id].number)));
    }

    pub(super) fn close(&mut self, now: Duration, id: usize) {
        self.all[id].is_open = false;
        self.pass_to_client(now, id, |number| ClientInput::Closed(number, "closed".into()));
    }

    /// Ends a connection at both ends. What is under way still arrives.
    pub(super) fn reset(&mut self, now: Duration, id: usize) {
        self.all[id].may_end = true;
        self.close(now, id);
        self.pass_to_gateway(now, id, GatewayInput::Closed(id as u64));
    }

    /// The system of a server closes its connections, unless the machine has lost power.
    pub(super) fn on_server_ended(&mut self, now: Duration, pid: Pid, has_power: bool) {
        if !has_power {
            return;
        }

        for id in 0..self.all.len() {
            let link = &self.all[id];
            if link.server == pid && link.is_open {
                self.close(now, id);
            }
        }
    }
}

/// What IP, TCP, TLS and WebSocket add to a frame.
const HEADER_BYTES: usize = 80;
/// The largest send buffer of Linux, by default.
const BUFFER_BYTES: usize = 4 << 20;
