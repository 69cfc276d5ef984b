//! A random run: clients use a group while they, their connections and the servers have faults.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use hamok::internal::SortedMap;

use super::actor::{Actor, CALLS, Owner};
use super::fleet::Fleet;
use super::parcels;
use super::permits::{FORGER, POLITE};
use super::rules::{KEEPS, ONCE, POPPED};
use super::workload::ONLINE;
use crate::deployments::deployment::Deployment;
use crate::deployments::fleet_plan::FleetPlan;
use crate::deployments::neighbours::{self, User};
use crate::deployments::programs::run_promise;
use crate::deployments::world::World;
use crate::setup::Rng;
use crate::setup::servers::{ServerProfile, ServerSetup};

pub(crate) fn run(world: &mut World, mut rng: Rng, setup: ServerSetup) {
    // A seed keeps its run only if these draws remain.
    rng.skip(2);

    let has_users = setup.scenario == Some(ServerProfile::Rights);
    let plan = FleetPlan::draw(&mut rng, setup);
    world.note(format_args!("{plan:?}"));
    let mut fleet = Fleet::new(plan, rng.fork());
    if has_users {
        fleet.draw_permits();
    }
    world.fleet = Some(Box::new(fleet));

    let recovery_time = Duration::from_micros(setup.recovery_time);
    let mut deployment = Deployment::new(world, rng, setup.deployment, recovery_time);
    deployment.start_trusted_clients(has_users);
    if has_users {
        deployment.start_limited_clients();
    }
    if plan.changes_members {
        deployment.change_members();
    }

    if !plan.is_mild {
        deployment.faults = deployment.rng.raw() & deployment.rng.raw();
    }
    let most_faults = if has_users { 16 } else { 40 };
    for _ in 0..deployment.rng.between(10, most_faults) {
        let time = deployment.time(50, 1_500);
        deployment.pass(time, true);
        deployment.world.with_clients(Fleet::inject);
    }

    deployment.calm_at = deployment.calm_at.max(deployment.world.clients().calm_at());
    deployment.heal();
    deployment.update_addresses();
    deployment.check_clients();
    deployment.check_advertised();
    if plan.is_mild && plan.has_whole_history && !plan.has_slow_links {
        deployment.check_calm_client();
    }

    if deployment.rng.chance(300_000) {
        neighbours::run(deployment.world, &mut deployment.rng, &[User::Limited, User::Trusted]);
    }
    if deployment.rng.chance(500_000) {
        let users = [User::Limited, User::Trusted, User::Trusted, User::Member];
        neighbours::run_ordinary_day(deployment.world, &mut deployment.rng, &users);
    }
    neighbours::run_errands(deployment.world, &mut deployment.rng, &[User::Limited, User::Trusted]);
    if deployment.rng.chance(300_000) {
        run_promise(deployment.world, &mut deployment.rng);
    }
}

impl Deployment<'_> {
    fn start_trusted_clients(&mut self, has_users: bool) {
        let addresses = self.addresses();
        self.world.with_clients(|fleet, world| {
            fleet.addresses = addresses;
            let count = if has_users { 1 } else { fleet.rng.between(2, 4) };
            for _ in 0..count {
                fleet.start_client(world, None);
            }
        });
        self.pass(Duration::from_secs(3), true);

        self.world.with_clients(|fleet, _| fleet.is_served = true);
    }

    fn start_limited_clients(&mut self) {
        self.await_clients(|fleet| {
            let is_prepared = fleet.book.borrow().users.is_prepared;
            (!is_prepared).then(|| "the maps have no index".into())
        });

        self.world.with_clients(|fleet, world| {
            for user in [POLITE, 1, 1, 2, FORGER] {
                fleet.start_client(world, Some(user));
            }
        });
    }

    /// Lets the operator change the group, which has had no fault yet.
    fn change_members(&mut self) {
        self.settle(|deployment, n| {
            let status = deployment.running(n).map(|pid| deployment.world.status(pid));
            let is_ready = status.is_some_and(|status| {
                let members = status.configuration;
                status.ready
                    && !members.is_joint()
                    && members.voters().count() == deployment.machines.len()
                    && members.members().all(|(_, member)| !member.metadata.is_empty())
            });
            (!is_ready).then(|| "is not ready".into())
        });
        self.operate();

        let known = &self.world.clients().addresses;
        if !self.machines.iter().any(|machine| known.contains(&machine.address)) {
            self.update_addresses();
        }
    }

    /// A client that was cut off, or has just started, knows no new address. So the operator lets the names that they have lead to the present servers.
    fn update_addresses(&mut self) {
        let present = self.addresses();
        self.world.with_clients(|fleet, _| {
            fleet.addresses = present.into_iter().cycle().take(fleet.addresses.len()).collect();
        });
    }

    fn check_clients(&mut self) {
        self.await_clients(|fleet| {
            let mut served = fleet.clients.iter().filter(|client| !client.is_unruly());
            let is_missing = served.any(|client| client.is_running() && client.node.is_none());
            is_missing.then(|| "a client has never connected".into())
        });

        let pending = Rc::new(Cell::new(0));
        self.world.with_clients(|fleet, world| fleet.make_last_calls(world, &pending));
        self.await_clients(|fleet| {
            if pending.get() > 0 { Some("a call has not ended".into()) } else { fleet.obstacle() }
        });

        self.world.with_clients(|fleet, world| {
            fleet.check_parcels(world);
            fleet.check_calls(world);
        });
    }

    /// The clients learn the address of each present server.
    fn check_advertised(&mut self) {
        if self.world.clients().plan.has_balancer {
            return;
        }

        let present = self.addresses();
        self.await_clients(|fleet| {
            for (number, client) in fleet.clients.iter().enumerate() {
                let learns = client.link.is_some_and(|id| !fleet.links.all[id].is_released);
                let missing = present.iter().find(|address| !client.addresses.contains(address));
                if learns
                    && !client.is_unruly()
                    && let Some(address) = missing
                {
                    return Some(format!("client {number} has not learned {address}"));
                }
            }
            None
        });
    }

    fn await_clients(&mut self, obstacle: impl Fn(&Fleet) -> Option<String>) {
        let fleet = self.world.clients();
        let writers = fleet.clients.iter().filter(|client| client.is_running()).count();
        let deadline = self.world.now() + self.recovery_time + fleet.plan.transfer_time(writers);

        while let Some(text) = obstacle(self.world.clients()) {
            if self.world.now() >= deadline {
                self.world.fail(KEEPS.violated(None, text));
            }
            self.pass(Duration::from_millis(300), true);
        }
    }
}

impl Fleet {
    /// Lets each client make a last call, and the last one execute the remaining jobs. `pending` counts the
    /// clients whose call has not ended.
    fn make_last_calls(&mut self, world: &World, pending: &Rc<Cell<usize>>) {
        self.book.borrow_mut().is_over = true;
        let last = self.clients.iter().rposition(|client| !client.is_unruly());

        for (number, client) in self.clients.iter_mut().enumerate() {
            let Some(node) = client.node.clone().filter(|_| !client.is_unruly()) else { continue };
            if Some(number) == last {
                let worker = Actor {
                    node: node.clone(),
                    book: Rc::clone(&self.book),
                    rng: self.rng.fork(),
                    owner: Owner::Client(number),
                };
                client.tasks.spawn(worker.work());
            }

            pending.set(pending.get() + 1);
            let pending = Rc::clone(pending);
            client.tasks.spawn(async move {
                while node.retry(ONLINE.set(number, ())).await.is_err() {}
                pending.set(pending.get() - 1);
            });
            client.wake(world.now());
        }
    }

    /// Returns what the group or a client still has to do after the faults.
    fn obstacle(&self) -> Option<String> {
        let book = self.book.borrow();
        if let Some(job) = book.pushed.difference(&book.executed).next() {
            return Some(format!("job {job:?} was not executed"));
        }

        if let Some(owner) = book.asking.first() {
            return Some(format!("{owner:?} has not got the result of its job"));
        }

        let online = self.latest().map(&ONLINE);
        let stale = online.keys().flatten().find(|number| !self.clients[*number].is_running())?;
        Some(format!("the entry of client {stale} has outlasted it"))
    }

    fn check_parcels(&self, world: &mut World) {
        let book = self.book.borrow();
        let missing = parcels::missing(&book.parcels, self.latest());
        let is_explained = missing.len() as u64 <= book.parcels.uncertain;
        world.require(is_explained, POPPED, format_args!("the parcels {missing:?} are lost"));
    }

    fn check_calls(&self, world: &mut World) {
        let executed = Vec::from_iter(self.latest().queue(&CALLS).iter().flatten());

        let mut last = SortedMap::new();
        for (client, number) in &executed {
            let before = last.insert(client, number);
            let text = format!("call {number} of client {client} follows {before:?}");
            world.require(before < Some(number), ONCE, text);
        }

        for (call, has_run) in &self.book.borrow().calls {
            let text = format!("the result of call {call:?} is wrong; it claims {has_run}");
            world.require(executed.contains(call) == *has_run, ONCE, text);
        }
    }
}
