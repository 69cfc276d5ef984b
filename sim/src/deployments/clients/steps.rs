//! Starts, steps and kills the clients.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use hamok::Index;
use hamok::clients::{Client, ClientInput, GatewayInput};
use hamok_app::{ClientRunner, Platform};

use super::actor::Owner;
use super::fleet::Fleet;
use super::process::{ClientProcess, STEP};
use super::workload;
use crate::deployments::log::Subject;
use crate::deployments::process::{Clock, Tasks, Wakeup};
use crate::deployments::world::World;

impl Fleet {
    pub(super) fn start_client(&mut self, world: &mut World, user: Option<usize>) {
        let speed = if self.plan.has_skew { 700 } else { self.rng.between(950, 1_050) as u32 };
        let (clock, wakeup) = (Clock::new(&world.time, speed), Arc::new(Wakeup(false.into())));
        let client = Client::new(self.addresses.len(), self.rng.raw());
        world.note_client(self.clients.len(), "starts");
        self.clients.push(ClientProcess {
            runner: Some(ClientRunner::new(
                client,
                None,
                clock.clone(),
                Arc::clone(&wakeup).into(),
            )),
            node: None,
            user,
            link: None,
            cut_until: Duration::ZERO,
            paused_until: Duration::ZERO,
            sleep: None,
            index: Index::ZERO,
            tasks: Tasks::default(),
            inputs: Vec::new(),
            due: world.now(),
            clock,
            wakeup,
            steps: (0, 0),
        });
    }

    /// Ends a client without a word to its group.
    pub(super) fn kill_client(&mut self, world: &World, number: usize) {
        let client = &mut self.clients[number];
        (client.runner, client.node, client.tasks) = Default::default();
        self.book.borrow_mut().forget(Owner::Client(number));
        if let Some(id) = client.link.take().filter(|_| self.rng.chance(500_000)) {
            self.links.pass_to_gateway(world.now(), id, GatewayInput::Closed(id as u64));
        }
    }

    pub(super) fn step_client(&mut self, world: &mut World, number: usize) {
        let (now, client, mut outputs) = (world.now(), &mut self.clients[number], Vec::new());
        self.book.borrow_mut().users.now = now;
        if let Some(sleep) = client.sleep.take() {
            client.clock.miss(sleep);
            client.inputs.insert(0, ClientInput::Resumed);
        }
        let has_frames = client.inputs.iter().any(|it| matches!(it, ClientInput::Received(..)));
        client.wakeup.0.store(false, Relaxed);
        let runner = client.runner.as_mut().expect("it runs");
        let wait = runner.step(&mut client.inputs, &mut outputs).saturating_sub(client.clock.now());
        client.due = now + client.clock.real(wait.min(Duration::from_secs(3600))).max(STEP);
        if let Some(node) = runner.take_node() {
            let tasks = workload::of_client(
                &node,
                (number, client.user),
                &self.book,
                self.plan,
                &mut self.rng,
            );
            tasks.into_iter().for_each(|task| client.tasks.spawn(task));
            if !client.is_unruly() {
                let calls =
                    workload::recorded_calls(&node, &world.calls, &self.book, &mut self.rng);
                client.tasks.spawn(calls);
            }
            client.node = Some(node);
        }
        client.tasks.run();
        world.draw_calls(Subject::Client(number), client.link.map(|id| self.links.all[id].server));
        if client.wakeup.0.load(Relaxed) {
            client.wake(now);
        }
        client.steps =
            (now.as_secs(), if client.steps.0 == now.as_secs() { client.steps.1 + 1 } else { 1 });
        let is_calm = client.steps.1 <= MAX_STEPS_PER_SECOND;
        world.require(
            is_calm,
            super::rules::BOUNDED,
            format_args!("client {number} makes steps without end"),
        );
        outputs.into_iter().for_each(|output| self.carry_out(world, number, output));
        if has_frames {
            self.check_view(world, number);
        }
        self.check_holders(world);
    }
}

const MAX_STEPS_PER_SECOND: usize = 3_000;
