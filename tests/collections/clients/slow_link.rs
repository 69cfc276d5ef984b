//! A link with 64 kbit/s and a round trip of 600 ms. Its buffers have no limit, so each write completes at once.

use std::collections::VecDeque;
use std::time::Duration;

use hamok::clients::{ClientInput, GatewayInput};

use super::World;

pub(super) const BYTES_PER_SECOND: u32 = 8_000;
const DELAY: Duration = Duration::from_millis(300);

pub(super) struct SlowLink {
    up: Direction<GatewayInput>,
    down: Direction<ClientInput>,
}

struct Direction<T> {
    under_way: VecDeque<Packet<T>>,
    busy_until: Duration,
}

struct Packet<T> {
    arrives_at: Duration,
    connection: u64,
    input: T,
}

impl World {
    /// Gives the only client a slow link from now on.
    pub(super) fn slow_down(&mut self) {
        self.slow_link = Some(SlowLink { up: Direction::new(), down: Direction::new() });
    }

    /// Returns the number of inputs that have entered or left the link.
    pub(super) fn deliver_slowly(&mut self) -> usize {
        let Self { slow_link, members, links, now, .. } = self;
        let SlowLink { up, down } = slow_link.as_mut().unwrap();
        let mut to_gateway =
            |id: u64, input| members[links[id as usize].2].gateway.accept(*now, input);
        let mut moved = self.to_gateways.len() + self.to_clients.len();

        for (id, input) in self.to_gateways.drain(..) {
            // The buffer belongs to the socket, so the next connection does not wait behind it.
            if let GatewayInput::Closed(_) = input {
                *up = Direction::new();
            }
            let bytes = if let GatewayInput::Received(_, frame) = &input { frame.len() } else { 0 };
            up.send(*now, id, bytes, input);
        }
        for (id, input) in self.to_clients.drain(..) {
            let bytes = if let ClientInput::Received(_, frame) = &input { frame.len() } else { 0 };
            down.send(*now, id, bytes, input);
            to_gateway(id, GatewayInput::Sent(id));
        }

        while let Some(packet) = up.receive(*now) {
            to_gateway(packet.connection, packet.input);
            moved += 1;
        }
        while let Some(packet) = down.receive(*now) {
            self.clients[links[packet.connection as usize].0].inputs.push(packet.input);
            moved += 1;
        }
        moved
    }
}

impl<T> Direction<T> {
    fn new() -> Self {
        Self { under_way: VecDeque::new(), busy_until: Duration::ZERO }
    }

    fn send(&mut self, now: Duration, connection: u64, bytes: usize, input: T) {
        let transfer = Duration::from_secs(bytes as u64) / BYTES_PER_SECOND;
        self.busy_until = self.busy_until.max(now) + transfer;
        self.under_way.push_back(Packet { arrives_at: self.busy_until + DELAY, connection, input });
    }

    fn receive(&mut self, now: Duration) -> Option<Packet<T>> {
        if self.under_way.front()?.arrives_at <= now { self.under_way.pop_front() } else { None }
    }
}
