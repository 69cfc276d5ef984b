//! Starts, steps and kills the clients.

use hamok::clients::{ClientInput, GatewayInput};
use hamok_app::AppNode;

use super::actor::Owner;
use super::fleet::Fleet;
use super::permits::FORGER;
use super::process::ClientProcess;
use super::protocol::ClientModel;
use super::rules::BOUNDED;
use super::workload;
use crate::deployments::process::{Clock, Tasks};
use crate::deployments::world::{Subject, World};

impl Fleet {
    pub(super) fn start_client(&mut self, world: &mut World, user: Option<usize>) {
        let speed = if self.plan.has_skew { 700 } else { self.rng.between(950, 1_050) as u32 };
        let clock = Clock::new(&world.time, speed);
        let count = if self.plan.has_balancer { 1 } else { self.addresses.len() };
        let names = Vec::from_iter((0..count).map(|n| format!("server-{n}.test:7501")));
        let model = (user != Some(FORGER))
            .then(|| ClientModel::with_addresses(&names, self.plan.session_lifetime()));

        world.note_client(self.clients.len(), "starts");
        self.clients.push(ClientProcess {
            user,
            model,
            ..ClientProcess::new(names, self.rng.raw(), clock)
        });
    }

    /// Ends a client without notice to its group. Its system may close the connection.
    pub(super) fn kill_client(&mut self, world: &World, number: usize) {
        let client = &mut self.clients[number];
        client.runner = None;
        client.node = None;
        client.events = None;
        client.tasks = Tasks::default();
        self.book.borrow_mut().forget(Owner::Client(number));

        if let Some(id) = client.link.take()
            && self.rng.chance(500_000)
        {
            self.links.pass_to_gateway(world.now(), id, GatewayInput::Closed(id as u64));
        }
    }

    pub(super) fn step_client(&mut self, world: &mut World, number: usize) {
        let now = world.now();
        self.book.borrow_mut().users.now = now;

        let client = &mut self.clients[number];
        let has_frames =
            client.inputs.iter().any(|input| matches!(input, ClientInput::Received(..)));
        let mut outputs = Vec::new();
        if let Err(mut violation) = client.step(now, &mut outputs) {
            // If the rule is switched off, the run continues without the model.
            client.model = None;
            violation.text = format!("client {number}: {}", violation.text);
            world.judge(Err(violation));
        }
        if let Some(node) = client.take_node() {
            self.start_application(world, number, node);
        }

        let client = &mut self.clients[number];
        client.run_tasks(now);
        world.draw_calls(Subject::Client(number), client.link.map(|id| self.links.all[id].server));
        let is_calm = client.steps <= MAX_STEPS_PER_SECOND;
        world.require(is_calm, BOUNDED, format_args!("client {number} makes steps without end"));

        for output in outputs {
            self.carry_out(world, number, output);
        }
        if has_frames {
            self.check_view(world, number);
        }
        self.check_holders(world);
    }

    fn start_application(&mut self, world: &World, number: usize, node: AppNode) {
        let client = &mut self.clients[number];
        let mut tasks =
            workload::of_client(&node, number, client.user, &self.book, self.plan, &mut self.rng);
        if !client.is_unruly() {
            tasks.push(workload::recorded_calls(&node, &world.calls, &self.book, &mut self.rng));
        }

        for task in tasks {
            client.tasks.spawn(task);
        }
    }
}

const MAX_STEPS_PER_SECOND: usize = 3_000;
