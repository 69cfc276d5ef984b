//! The connections of clients. Like TCP, each delivers in order, and delays what it cannot deliver.

use std::collections::BTreeMap;
use std::time::Duration;

use hamok::clients::{ClientInput, GatewayInput};

use super::permits::Permit;
use crate::deployments::pid::Pid;

pub(super) const TOKEN: &str = "token";

#[derive(Default)]
pub(super) struct Links {
    /// The position of each is its number at the gateway.
    pub(super) all: Vec<Link>,
    /// By the time of their arrival, and then in the order in which they were sent.
    under_way: BTreeMap<(Duration, u64), Delivery>,
    sent: u64,
}

pub(super) struct Link {
    pub(super) client: usize,
    /// Its number at the client.
    pub(super) number: u64,
    pub(super) server: Pid,
    pub(super) latency: Duration,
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

/// The rights of the connection of a limited client.
pub(super) struct Admission {
    pub(super) user: usize,
    pub(super) permit: Permit,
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

impl Link {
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
        self.under_way.first_key_value().map(|((time, _), _)| *time)
    }

    pub(super) fn take_next(&mut self) -> Option<Delivery> {
        self.under_way.pop_first().map(|(_, delivery)| delivery)
    }

    pub(super) fn post(&mut self, at: Duration, delivery: Delivery) {
        self.sent += 1;
        self.under_way.insert((at, self.sent), delivery);
    }

    /// Returns when something that is sent now arrives.
    fn arrival(&mut self, now: Duration, id: usize, direction: Direction) -> Duration {
        let link = &mut self.all[id];
        link.block(direction, now + link.latency)
    }

    pub(super) fn pass_to_gateway(&mut self, now: Duration, id: usize, input: GatewayInput) {
        let at = self.arrival(now, id, Direction::ToGateway);
        self.post(at, Delivery::Gateway(self.all[id].server, input));
    }

    /// `input` gets the number of the connection at the client. Returns when it arrives.
    pub(super) fn pass_to_client(
        &mut self,
        now: Duration,
        id: usize,
        input: impl FnOnce(u64) -> ClientInput,
    ) -> Duration {
        let at = self.arrival(now, id, Direction::ToClient);
        self.post(at, Delivery::Client(self.all[id].client, input(self.all[id].number)));
        at
    }

    pub(super) fn close(&mut self, now: Duration, id: usize) {
        self.all[id].is_open = false;
        self.pass_to_client(now, id, |number| ClientInput::Closed(number, "closed".into()));
    }

    /// Ends a connection at both ends. What is under way still arrives.
    pub(super) fn reset(&mut self, now: Duration, id: usize) {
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
