//! Carries out the outputs of clients and gateways, and delivers their frames.

use std::hash::Hasher;
use std::time::Duration;

use hamok::clients::{ClientInput, ClientOutput, GatewayInput, GatewayOutput};
use hamok_server::Input;

use super::fleet::Fleet;
use super::links::{Delivery, Link, TOKEN};
use crate::deployments::pid::Pid;
use crate::deployments::world::World;

impl Fleet {
    pub(super) fn deliver(&mut self, world: &mut World) {
        match self.links.under_way.pop_first().expect("it is due").1 {
            Delivery::Gateway(pid, input) if world.processes[pid.0].server.is_some() => {
                world.pass(pid, Input::Client(input))
            }
            Delivery::Gateway(..) => {}
            Delivery::Client(number, input) => self.clients[number].pass(world.now(), input),
        }
    }

    pub(super) fn pass_on(&mut self, world: &mut World, pid: Pid, output: GatewayOutput) {
        let now = world.now();
        if let GatewayOutput::Send(id, frame) = output {
            world.hash.write(&frame);
            if self.has_users() {
                self.check_frame(world, id as usize, &frame);
            }
            let at = self
                .links
                .pass_to_client(now, id as usize, |number| ClientInput::Received(number, frame));
            // The buffers of the system take a frame at once, unless the connection is blocked.
            let written = at - self.links.all[id as usize].latency;
            self.links.post(written, Delivery::Gateway(pid, GatewayInput::Sent(id)));
        } else if let GatewayOutput::Close(id, reason) = output {
            world.note_of(
                pid,
                format_args!("closes client {}: {reason:?}", self.links.all[id as usize].client),
            );
            self.links.close(now, id as usize);
        } else if let GatewayOutput::Authenticate(id, token) = output {
            let checked = now + Duration::from_micros(self.rng.magnitude(10, 30_000));
            let rights = (token == TOKEN).then(|| self.admit(id as usize));
            self.links
                .post(checked, Delivery::Gateway(pid, GatewayInput::Authenticated(id, rights)));
        }
    }

    pub(super) fn carry_out(&mut self, world: &mut World, client: usize, output: ClientOutput) {
        let (now, link) = (world.now(), self.clients[client].link);
        if let ClientOutput::Connect { connection, address } = output {
            self.book
                .borrow_mut()
                .connections
                .insert(super::actor::Owner::Client(client), connection);
            self.connect(world, client, connection, address);
        } else if let (ClientOutput::Send(frame), Some(id)) = (&output, link) {
            world.hash.write(frame);
            for frame in self.forge(client, frame) {
                self.links.pass_to_gateway(now, id, GatewayInput::Received(id as u64, frame));
            }
        } else if let ClientOutput::Close(reason) = output {
            world.note_client(client, format_args!("has lost its connection: {reason:?}"));
            self.check_goodbye(world, client, &reason);
            if let Some(id) = self.clients[client].link.take() {
                self.links.pass_to_gateway(now, id, GatewayInput::Closed(id as u64));
            }
        } else if output == ClientOutput::Ready {
            world.note_client(client, "is ready");
        }
    }

    fn connect(&mut self, world: &mut World, client: usize, number: u64, address: usize) {
        let (now, cut_until) = (world.now(), self.clients[client].cut_until);
        let latency = Duration::from_micros(self.rng.magnitude(100, self.plan.latency));
        let Some(server) = world.host(&self.addresses[address]).listener.map(Pid) else {
            let refused = ClientInput::Closed(number, "refused".into());
            return self
                .links
                .post(cut_until.max(now + latency), Delivery::Client(client, refused));
        };
        world.note_of(server, format_args!("gets client {client}"));
        let id = self.links.all.len();
        self.links.all.push(Link {
            client,
            number,
            server,
            latency,
            gateway_blocked_until: cut_until,
            client_blocked_until: cut_until,
            is_open: true,
            admission: None,
        });
        self.clients[client].link = Some(id);
        self.links.pass_to_gateway(now, id, GatewayInput::Opened(id as u64));
        self.links
            .pass_to_client(now + latency, id, |number| ClientInput::Opened(number, TOKEN.into()));
    }
}
