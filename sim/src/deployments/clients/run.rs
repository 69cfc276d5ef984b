//! A random run: clients use a group while they, their connections and the servers have faults.

use std::any::Any;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use super::actor::{Actor, CALLS, Owner};
use super::fleet::Fleet;
use super::parcels;
use super::permits::{FORGER, POLITE};
use super::rules::{KEEPS, ONCE, POPPED};
use super::workload::ONLINE;
use crate::deployments::deployment::{Deployment, Plan, Seeds};
use crate::deployments::fleet_plan::FleetPlan;
use crate::deployments::proxy::Dialect;
use crate::deployments::world::World;
use crate::setup::Rng;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Reset,
    /// The connection delivers nothing to the gateway, so that its calls arrive after those of the next one.
    StalledCalls,
    /// The client does not read.
    StalledUpdates,
    Cut,
    Pause,
    Sleep,
    Kill,
}

pub(crate) fn run(world: &mut World, mut rng: Rng, plan: Plan, has_users: bool) {
    let plan = Plan {
        seeds: Seeds::All,
        dialect: Dialect::Current,
        is_game: false,
        size: plan.size.min(3),
        has_disks: true,
        ..plan
    };
    let for_clients @ FleetPlan { is_mild, .. } = FleetPlan::draw(&mut rng, plan.has_short_log);
    world.note(format_args!("{for_clients:?}"));
    let (addresses, clients, links, book, views, leases, overheard) = Default::default();
    world.fleet = Some(Box::new(Fleet {
        plan: for_clients,
        rng: rng.fork(),
        addresses,
        clients,
        links,
        book,
        views,
        leases,
        overheard,
    }));
    let mut deployment = Deployment::new(world, rng, Plan { max_servers: plan.size, ..plan });
    // Its large values would only take time.
    deployment.world.checks.workload = None;
    let addresses = deployment.machines.iter().map(|it| it.address.clone()).collect();
    deployment.world.with_clients(|fleet, world| {
        fleet.addresses = addresses;
        has_users.then(|| fleet.draw_permits());
        let trusted = if has_users { 1 } else { fleet.rng.between(2, 4) };
        (0..trusted).for_each(|_| fleet.start_client(world, None));
    });
    deployment.pass(Duration::from_secs(3), true);
    // A founder that fails before it has responded keeps the group at version 1, which has no commands of clients.
    deployment.await_clients(|fleet| {
        let version = fleet.views.last_key_value().map(|(_, view)| view.status().version);
        (version < Some(4)).then(|| "the group has an old version".into())
    });
    if has_users {
        deployment.start_limited_clients();
    }
    deployment.faults = if is_mild { 0 } else { deployment.rng.raw() & deployment.rng.raw() };
    for _ in 0..deployment.rng.between(10, if has_users { 16 } else { 40 }) {
        let time = deployment.time(50, 1_500);
        deployment.pass(time, true);
        deployment.world.with_clients(Fleet::inject);
    }
    let end =
        deployment.world.clients().clients.iter().map(|it| it.cut_until.max(it.paused_until)).max();
    deployment.calm_at = deployment.calm_at.max(end.unwrap_or_default());
    deployment.heal();
    deployment.check_clients();
}

impl Fleet {
    fn inject(&mut self, world: &mut World) {
        if self.has_users() && self.rng.chance(300_000) {
            return self.shrink_rights(world);
        }
        self.disturb_client(world);
    }

    fn disturb_client(&mut self, world: &mut World) {
        use Fault::{Cut, Kill, Pause, Reset, Sleep, StalledCalls, StalledUpdates};
        let running =
            Vec::from_iter((0..self.clients.len()).filter(|it| self.clients[*it].is_running()));
        let (number, now) = (*self.rng.pick(&running), world.now());
        let fault = *self.rng.pick(&[
            Reset,
            Reset,
            Reset,
            StalledCalls,
            StalledCalls,
            StalledUpdates,
            StalledUpdates,
            Cut,
            Cut,
            Pause,
            Sleep,
            Kill,
        ]);
        let time = Duration::from_millis(
            self.rng.magnitude(100, if self.plan.is_mild { 500 } else { 12_000 }),
        );
        let client = &mut self.clients[number];
        if now < client.paused_until || now < client.cut_until {
            return;
        }
        world.note(format_args!("client {number}  has {fault:?} for {time:.2?}"));
        let mut block = |directions: &[usize]| {
            for (id, direction) in
                client.link.iter().flat_map(|id| directions.iter().map(move |it| (*id, *it)))
            {
                let until = &mut self.links.all[id].blocked_until[direction];
                *until = (*until).max(now + time);
            }
        };
        match fault {
            Reset => client.link.into_iter().for_each(|id| self.links.reset(now, id)),
            StalledCalls => block(&[0]),
            StalledUpdates => block(&[1]),
            Cut => {
                block(&[0, 1]);
                client.cut_until = now + time;
            }
            Pause | Sleep => {
                (client.paused_until, client.sleep) =
                    (now + time, matches!(fault, Sleep).then_some(time));
                client.wake(now);
            }
            Kill => {
                self.kill_client(world, number);
                self.start_client(world, self.clients[number].user);
            }
        }
    }

    /// Lets each client make a last call, and the last one execute the remaining jobs. Returns the number of
    /// clients whose call has not ended.
    fn finish(&mut self, world: &World) -> Rc<Cell<usize>> {
        let last = self.clients.iter().rposition(|it| !it.is_unruly());
        let pending = Rc::new(Cell::new(0));
        self.book.borrow_mut().is_over = true;
        for (number, client) in self.clients.iter_mut().enumerate() {
            let Some(node) = client.node.clone().filter(|_| !client.is_unruly()) else { continue };
            if Some(number) == last {
                let (node, book, rng) = (node.clone(), Rc::clone(&self.book), self.rng.fork());
                client.tasks.spawn(Actor { node, book, rng, owner: Owner::Client(number) }.work());
            }
            pending.set(pending.get() + 1);
            let pending = Rc::clone(&pending);
            client.tasks.spawn(async move {
                while node.retry(ONLINE.set(number, ())).await.is_err() {}
                pending.set(pending.get() - 1);
            });
            client.wake(world.now());
        }
        pending
    }

    /// Returns what the group or a client still has to do after the faults.
    fn obstacle(&self) -> Option<String> {
        let (book, online) = (self.book.borrow(), self.latest().map(&ONLINE));
        let stale = online.keys().flatten().find(|number| !self.clients[*number].is_running());
        let job = book
            .pushed
            .difference(&book.executed)
            .next()
            .map(|job| format!("job {job:?} was not executed"));
        job.or(stale.map(|number| format!("the entry of client {number} has outlasted it")))
    }

    fn check_calls(&mut self, world: &mut World) {
        let (executed, book) =
            (Vec::from_iter(self.latest().queue(&CALLS).iter().flatten()), self.book.borrow());
        let missing = parcels::missing(&book.parcels, self.latest());
        let is_explained = missing.len() as u64 <= book.parcels.uncertain;
        world.require(is_explained, POPPED, format_args!("the parcels {missing:?} are lost"));

        let mut last = BTreeMap::new();
        for (client, number) in &executed {
            let before = last.insert(client, number);
            world.require(
                before < Some(number),
                ONCE,
                format_args!("call {number} of client {client} follows {before:?}"),
            );
        }
        for (call, has_run) in &book.calls {
            let is_true = executed.contains(call) == *has_run;
            world.require(
                is_true,
                ONCE,
                format_args!("the result of call {call:?} is wrong; it claims {has_run}"),
            );
        }
    }
}

impl World {
    fn clients(&self) -> &Fleet {
        let fleet = self.fleet.as_deref().and_then(|it| (it as &dyn Any).downcast_ref());
        fleet.expect("it has clients")
    }

    fn with_clients(&mut self, act: impl FnOnce(&mut Fleet, &mut Self)) {
        self.with_fleet(|it, world| {
            act((it as &mut dyn Any).downcast_mut().expect("it is a fleet"), world)
        });
    }
}

impl Deployment<'_> {
    fn start_limited_clients(&mut self) {
        self.await_clients(|fleet| {
            (!fleet.book.borrow().users.is_prepared).then(|| "the maps have no index".into())
        });
        self.world.with_clients(|fleet, world| {
            [POLITE, 1, 1, 2, FORGER].into_iter().for_each(|it| fleet.start_client(world, Some(it)))
        });
    }

    fn check_clients(&mut self) {
        let is_up = |it: &super::process::ClientProcess| {
            !it.is_running() || it.is_unruly() || it.node.is_some()
        };
        self.await_clients(|fleet| {
            (!fleet.clients.iter().all(is_up)).then(|| "a client has never connected".into())
        });
        let mut pending = Rc::default();
        self.world.with_clients(|fleet, world| pending = fleet.finish(world));
        self.await_clients(|fleet| {
            (pending.get() > 0).then(|| "a call has not ended".into()).or_else(|| fleet.obstacle())
        });
        self.world.with_clients(Fleet::check_calls);
    }

    fn await_clients(&mut self, obstacle: impl Fn(&Fleet) -> Option<String>) {
        let begun = self.world.now();
        while let Some(text) = obstacle(self.world.clients()) {
            self.world.require(self.world.now() < begun + RECOVERY_TIME, KEEPS, text);
            self.pass(Duration::from_millis(300), true);
        }
    }
}

/// Two of the longest waits before a connection, on a slow clock.
const RECOVERY_TIME: Duration = Duration::from_secs(90);
