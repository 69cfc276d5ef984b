//! Carries out the outputs of clients and gateways, and delivers their frames.

use std::hash::Hasher;
use std::time::Duration;

use hamok::clients::{ClientInput, ClientOutput, GatewayInput, GatewayOutput};
use hamok::codecs::Bytes;
use hamok_server::Input;

use super::actor::Owner;
use super::fleet::Fleet;
use super::links::{Delivery, Line, Link, TOKEN};
use crate::deployments::pid::Pid;
use crate::deployments::world::World;

impl Fleet {
    pub(super) fn deliver(&mut self, world: &mut World) {
        match self.links.take_next().expect("it is due") {
            Delivery::Gateway(pid, input) if world.processes[pid.0].server.is_some() => {
                self.gateways.entry(pid).or_default().on_input(world.now(), &input);
                if let GatewayInput::Authenticated(id, Some(_)) = input {
                    self.renew_rights(id as usize);
                }
                world.pass(pid, Input::Client(input));
            }
            Delivery::Gateway(..) => {}
            Delivery::Client(number, input) => self.clients[number].pass(world.now(), input),
        }
    }

    /// Carries out an output of the gateway of a server.
    pub(super) fn pass_on(&mut self, world: &mut World, pid: Pid, output: GatewayOutput) {
        if let GatewayOutput::Send(id, frame) = output {
            self.send_to_client(world, pid, id as usize, frame);
        } else if let GatewayOutput::Close(id, reason) = output {
            let client = self.links.all[id as usize].client;
            world.note_of(pid, format_args!("closes client {client}: {reason:?}"));
            self.check_closing(world, pid, id as usize, &reason);
            self.links.close(world.now(), id as usize);
        } else if let GatewayOutput::Authenticate(id, token) = output {
            self.check_token(world, id, &token);
        }
    }

    fn check_token(&mut self, world: &World, id: u64, token: &str) {
        let link = &self.links.all[id as usize];
        let server = link.server;
        // Short rights would have no time left for their renewal.
        let is_slow = self.plan.has_slow_links && self.clients[link.client].user.is_none();
        let longest = if is_slow && !self.book.borrow().is_over { 3_800_000 } else { 30_000 };
        let checked =
            world.now() + Duration::from_micros(self.rng.magnitude(longest / 3_000, longest));

        let input = if token == TOKEN {
            GatewayInput::Authenticated(id, Some(self.admit(id as usize)))
        } else if link.admission.is_some() {
            GatewayInput::CheckUnavailable(id)
        } else {
            GatewayInput::Authenticated(id, None)
        };
        self.links.post(checked, Delivery::Gateway(server, input));
    }

    /// Carries out an output of a client.
    pub(super) fn carry_out(&mut self, world: &mut World, client: usize, output: ClientOutput) {
        if let ClientOutput::Connect { connection, address } = output {
            self.book.borrow_mut().connections.insert(Owner::Client(client), connection);
            self.connect(world, client, connection, address);
        } else if let ClientOutput::Send(frame) = &output {
            self.send_to_gateway(world, client, frame);
        } else if let ClientOutput::Close(reason) = output {
            world.note_client(client, format_args!("has lost its connection: {reason:?}"));
            self.check_goodbye(world, client, &reason);
            if let Some(id) = self.clients[client].link.take() {
                self.links.pass_to_gateway(world.now(), id, GatewayInput::Closed(id as u64));
            }
        } else if output == ClientOutput::Ready {
            world.note_client(client, "is ready");
        } else if let ClientOutput::Addresses(addresses) = output {
            self.clients[client].addresses = addresses;
        } else if let ClientOutput::TokenNeeded(connection) = output {
            self.clients[client].pass(world.now(), ClientInput::Token(connection, TOKEN.into()));
        }
    }

    fn send_to_client(&mut self, world: &mut World, pid: Pid, id: usize, frame: Bytes) {
        world.hash.write(&frame);
        self.links.all[id].frames += 1;
        self.gateways.entry(pid).or_default().on_frame(world.now(), id, &frame);
        if self.has_users() {
            let whole = self.links.all[id].pieces_to_client.unwrap(&frame);
            self.check_frame(world, id, &whole);
        }

        self.links.send_to_client(world.now(), id, frame);
    }

    fn send_to_gateway(&mut self, world: &mut World, client: usize, frame: &Bytes) {
        let Some(id) = self.clients[client].link else { return };
        world.hash.write(frame);
        self.links.all[id].frames += 1;

        for frame in self.forge(client, frame) {
            self.links.send_to_gateway(world.now(), id, frame);
        }
    }

    fn connect(&mut self, world: &mut World, client: usize, number: u64, address: usize) {
        let now = world.now();
        let cut_until = self.clients[client].cut_until;
        let line = if self.plan.has_slow_links {
            Line::draw_slow(&mut self.rng)
        } else {
            let latency = Duration::from_micros(self.rng.magnitude(100, self.plan.latency));
            Line { latency, bytes_per_second: None }
        };
        let target = if self.plan.has_balancer {
            self.rng.pick(&self.addresses)
        } else {
            self.addresses.get(address).unwrap_or(&self.clients[client].addresses[address])
        };

        let Some(server) = world.host(target).listener else {
            let refused = Delivery::Client(client, ClientInput::Closed(number, "refused".into()));
            self.links.post(cut_until.max(now + line.latency), refused);
            return;
        };

        world.note_of(server, format_args!("gets client {client}"));
        let needs_pieces = self.plan.has_slow_links && self.plan.has_large_values;
        let link = Link {
            is_released: !needs_pieces && self.rng.chance(200_000),
            may_end: !self.is_served,
            gateway_blocked_until: cut_until,
            client_blocked_until: cut_until,
            ..Link::new(client, number, server, line)
        };
        self.clients[client].link = Some(self.links.open(now, link, TOKEN));
    }
}
