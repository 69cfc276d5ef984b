//! How the world drives the clients.

use std::any::Any;
use std::time::Duration;

use hamok::clients::GatewayOutput;
use hamok_server::Server;

use super::actor::Owner;
use super::fleet::Fleet;
use super::process::ClientProcess;
use super::workload;
use crate::deployments::fleet_plan::FleetPlan;
use crate::deployments::pid::Pid;
use crate::deployments::world::{AnyFleet, World};

impl AnyFleet for Fleet {
    fn plan(&self) -> FleetPlan {
        self.plan
    }

    fn on_output(&mut self, world: &mut World, pid: Pid, output: GatewayOutput) {
        self.pass_on(world, pid, output);
    }

    fn on_server_step(&mut self, world: &mut World, pid: Pid) {
        self.check_server(world, pid);
    }

    fn next_time(&self) -> Option<Duration> {
        self.clients.iter().filter_map(ClientProcess::next_step).chain(self.links.next_time()).min()
    }

    /// Delivers the next frame, or makes the next step of a client.
    fn advance(&mut self, world: &mut World) {
        let now = world.now();
        let is_due = |time: Option<Duration>| time.is_some_and(|time| time <= now);
        if is_due(self.links.next_time()) {
            return self.deliver(world);
        }

        let number = self.clients.iter().position(|client| is_due(client.next_step()));
        let number = number.expect("something is due");
        self.step_client(world, number);
    }

    fn on_server_started(&mut self, world: &mut World, pid: Pid) {
        // A server of another group has no port for clients.
        if world.processes[pid.0].server.as_ref().and_then(Server::clients).is_none() {
            return;
        }

        let node = (**world.node(pid)).clone();
        for task in workload::of_member(&node, Owner::Member(pid.0), &self.book, &mut self.rng) {
            world.processes[pid.0].spawn(task);
        }

        let calls = workload::recorded_calls(&node, &world.calls, &self.book, &mut self.rng);
        world.processes[pid.0].spawn(calls);
    }

    fn on_server_ended(&mut self, world: &World, pid: Pid, has_power: bool) {
        self.book.borrow_mut().forget(Owner::Member(pid.0));
        self.links.on_server_ended(world.now(), pid, has_power);
    }
}

impl World {
    pub(super) fn clients(&self) -> &Fleet {
        let fleet: &dyn Any = self.fleet.as_deref().expect("it has clients");
        fleet.downcast_ref().expect("it is a fleet")
    }

    pub(super) fn with_clients(&mut self, act: impl FnOnce(&mut Fleet, &mut Self)) {
        self.with_fleet(|fleet, world| {
            let fleet: &mut dyn Any = fleet;
            act(fleet.downcast_mut().expect("it is a fleet"), world);
        });
    }
}
