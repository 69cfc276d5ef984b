//! The checks of the rules that hold after every step.

use std::fmt::Debug;

use hamok::clients::Goodbye;
use hamok::internal::SortedSet;
use hamok::results::JobState;
use hamok::{Collection, Leases, Node, ViewError};

use super::actor::{JobAttempt, Owner, SEAT, WORK};
use super::changes::{COUNTS, FILES, LINE, PASSES, PROFILE, ROOM_COUNT, ROOMS};
use super::fleet::Fleet;
use super::permits::{FORGER, MAIL, NOTES, notes};
use super::ranges;
use super::rules::{BOUNDED, CAUSES, EXCLUSIVE, KEEPS, SLOW_LINKS, VIEWS};
use crate::deployments::pid::Pid;
use crate::deployments::world::World;

const CLIENT_LEASES: Leases<()> = Leases::new("\0clients");

impl Fleet {
    pub(super) fn check_server(&mut self, world: &mut World, pid: Pid) {
        let Some(server) = &world.processes[pid.0].server else { return };
        let gateway = self.gateways.entry(pid).or_default();
        let Some((runner, status)) = server.runner().zip(server.clients()) else {
            // The step in which a server stops may also have sent an update.
            if let Some(runner) = server.runner() {
                let node = runner.node();
                self.views.entry(node.status().applied).or_insert_with(|| node.view());
            }
            return gateway.on_step_without_gateway();
        };

        let node = runner.node();
        let of_node = node.status();
        let applied = of_node.applied;
        let is_latest = self.views.last().is_none_or(|(last, _)| *last < applied);
        self.views.entry(applied).or_insert_with(|| node.view());
        drop(node);

        let verdict = gateway.check_step(world.now(), &of_node, status);
        world.judge(
            verdict.map_err(|text| CAUSES.violated(None, format!("process {} {text}", pid.0))),
        );

        let stores_nothing = status.leases == 0 && status.follows == 0 && status.waiting_bytes == 0;
        let is_bounded = status.clients > 0 || stores_nothing;
        world.require(is_bounded, BOUNDED, format_args!("process {} has {status:?}", pid.0));

        if is_latest {
            self.check_leases(world);
        }
        if self.has_users() {
            self.expire_rights(world, pid);
            if is_latest {
                self.check_state(world);
            }
        }
        self.check_holders(world);
    }

    /// Reports what the tasks have found. Compares the guards and the running jobs with the latest state of the group.
    pub(super) fn check_holders(&self, world: &mut World) {
        let violations = std::mem::take(&mut self.book.borrow_mut().violations);
        for violation in violations {
            world.judge(Err(violation));
        }

        let book = self.book.borrow();
        for (owner, guard) in &book.guards {
            if self.is_awake(world, *owner) && guard.fence().is_some() {
                let holder = self.latest().lock(&SEAT).holders().flatten().next();
                let has_lock = holder.is_some_and(|holder| holder.request == guard.request());
                require_holding(world, has_lock, *owner, "lock");
            }
        }

        for (owner, JobAttempt { node, receipt }) in &book.attempts {
            if self.is_awake(world, *owner) && node.has_job(*receipt) {
                let state = self.latest().jobs(&WORK).get(receipt.job()).map(|job| job.state);
                let has_job = state == Some(JobState::Claimed(receipt.claim()));
                require_holding(world, has_job, *owner, "job");
            }
        }
    }

    /// Checks the cause for which a gateway ends a connection.
    pub(super) fn check_closing(
        &mut self,
        world: &mut World,
        pid: Pid,
        id: usize,
        reason: &Goodbye,
    ) {
        let Some(connection) = self.gateways.entry(pid).or_default().on_closed(id, reason) else {
            return;
        };
        let link = &self.links.all[id];
        let has_cause = self.clients[link.client].user == Some(FORGER)
            || connection.may_end(reason, world.now(), &world.processes[pid.0], link, self.plan);
        world.require(
            has_cause,
            CAUSES,
            format_args!("client {} is closed as {reason:?} without a cause", link.client),
        );
    }

    pub(super) fn check_goodbye(&self, world: &mut World, number: usize, reason: &Goodbye) {
        use Goodbye::{Denied, Expired, TimedOut, TooSlow, Transport, Unavailable};

        let client = &self.clients[number];
        let is_possible = matches!(reason, TimedOut | TooSlow | Transport(_) | Unavailable)
            || (client.user.is_some() && *reason == Expired)
            || (client.is_unruly() && matches!(reason, Denied(_)))
            || client.user == Some(FORGER);
        world.require(
            is_possible,
            VIEWS,
            format_args!("client {number} is disconnected as {reason:?}"),
        );

        // The models require silence for each timeout. Short faults and slow links must not cause that.
        if self.plan.is_mild && *reason == TimedOut && !client.is_unruly() {
            let has_cause = client.link.is_none_or(|id| self.links.all[id].may_end);
            world.require(
                has_cause,
                SLOW_LINKS,
                format_args!("client {number} gives up a working server"),
            );
        }
    }

    pub(super) fn check_view(&mut self, world: &mut World, number: usize) {
        let Some(node) = &self.clients[number].node else { return };
        let view = node.read(Node::view);
        if let Some(drawing) = &mut world.drawing {
            drawing.name_client(number, view.status().identity.peer.id);
        }
        if self.has_users() {
            self.check_lease(world, number, &view);
        }
        if self.clients[number].user == Some(FORGER) {
            return;
        }

        if let Some(model) = &self.clients[number].model
            && let Err(text) = model.check_status(&view)
        {
            world.judge(Err(CAUSES.violated(None, format!("client {number}: {text}"))));
        }

        let index = view.status().applied;
        let before = std::mem::replace(&mut self.clients[number].index, index);
        let difference = match self.views.get(&index) {
            Some(_) if index < before => Err(format!("it was at {before}")),
            Some(member) => Views { client: &view, member }.compare(),
            None => Err("no member has been there".into()),
        };

        if let Err(text) = difference {
            let text = format!("client {number} at index {index}: {text}");
            world.judge(Err(VIEWS.violated(None, text)));
        }
    }

    /// Returns the latest state of the group.
    pub(super) fn latest(&self) -> &Node {
        let (_, view) = self.views.last().expect("a server has made a step");
        view
    }

    /// Checks the clients whose leases have ended in the latest state.
    fn check_leases(&mut self, world: &mut World) {
        let open = open_leases(self.latest());
        let ended = SortedSet::from_iter(self.leases.difference(&open).copied());
        self.leases = open;
        if ended.is_empty() {
            return;
        }

        for (number, client) in self.clients.iter().enumerate() {
            let Some(node) = client.node.as_ref().filter(|_| !client.is_unruly()) else { continue };
            let view = node.read(Node::view);
            if !ended.contains(&lease_of(&view)) {
                continue;
            }

            world.note_client(number, "loses its lease");
            let is_certain = client.sleep.is_none() && view.locks_confirmed_for().get() > 0;
            let text = format!("client {number} is certain of an ended lease");
            world.require(!is_certain, EXCLUSIVE, text);
            let text =
                format!("client {number} has lost its lease within the TTL of a confirmed ping");
            world.require(client.may_lose_lease(self.plan.fastest_server()), CAUSES, text);
            world.require(!self.plan.is_mild, KEEPS, format!("client {number} has lost its lease"));
        }
    }

    fn is_awake(&self, world: &World, owner: Owner) -> bool {
        match owner {
            Owner::Member(pid) => world.processes[pid].sleep.is_none(),
            Owner::Client(number) => self.clients[number].sleep.is_none(),
        }
    }
}

/// The views of a client and of a member at the same index.
struct Views<'a> {
    client: &'a Node,
    member: &'a Node,
}

impl Views<'_> {
    fn compare(&self) -> Result<(), String> {
        self.same(&COUNTS, |view| Vec::from_iter(view.map(&COUNTS).iter()))?;
        self.same(&FILES, |view| {
            Vec::from_iter(
                view.map(&FILES).iter().map(|file| file.map(|(key, text)| (key, text.len()))),
            )
        })?;
        self.same(&LINE, |view| Vec::from_iter(view.queue(&LINE).iter()))?;
        self.same(&PROFILE, |view| Vec::from_iter(view.record(&PROFILE).iter()))?;
        self.same(&SEAT, |view| Vec::from_iter(view.lock(&SEAT).holders()))?;
        self.same(&MAIL, |view| Vec::from_iter(view.queue(&MAIL).iter()))?;
        for prefix in 0..3 {
            let read = |view: &Node| [0, 1, 2].map(|key| view.map(&NOTES).get((prefix, key)));
            self.same(&notes(prefix), read)?;
        }

        if self.client.has_details(&WORK) {
            self.same(&WORK, |view| {
                Vec::from_iter(view.jobs(&WORK).iter().map(|job| (job.value, job.state)))
            })?;
        }
        if self.client.has_details(&PASSES) {
            self.same(&PASSES, |view| Vec::from_iter(view.leases(&PASSES).iter()))?;
        }

        ranges::compare(self.client, self.member)?;
        self.compare_passes()?;
        self.compare_rooms()
    }

    /// Without details, a client shows a lease until everything that it has owned is removed, so it may have more.
    fn compare_passes(&self) -> Result<(), String> {
        if !self.client.follows(&PASSES) {
            return Ok(());
        }

        for (lease, _) in self.member.leases(&PASSES).iter().flatten() {
            if !self.client.leases(&PASSES).contains(lease) {
                return Err(format!("it lacks {lease}"));
            }
        }
        Ok(())
    }

    fn compare_rooms(&self) -> Result<(), String> {
        let mut followed = 0;
        for room in 0..ROOM_COUNT {
            let prefix = ROOMS.prefix(room).expect("it is a number");
            self.same(&prefix, |view| {
                [0, 1, 2].map(|seat| entry_with_version(view, (room, seat)))
            })?;

            let is_followed = self.client.follows(&prefix);
            match self.client.map(&ROOMS).with_prefix(&prefix) {
                Ok(entries) if is_followed => followed += entries.count(),
                Err(ViewError::NotFollowed) if !is_followed => {}
                Ok(_) | Err(_) => {
                    return Err(format!("a read of room {room} ignores what it follows"));
                }
            }
        }

        let len = self.client.map(&ROOMS).len();
        if len != followed {
            return Err(format!("it has {len} entries, and follows {followed}"));
        }
        Ok(())
    }

    /// Compares what `read` returns, if the client follows the collection.
    fn same<T: Debug + PartialEq>(
        &self,
        collection: &impl Collection,
        read: impl Fn(&Node) -> T,
    ) -> Result<(), String> {
        if !self.client.follows(collection) {
            return Ok(());
        }

        let found = read(self.client);
        let expected = read(self.member);
        if found != expected {
            return Err(format!("{} has {found:?} instead of {expected:?}", collection.name()));
        }
        Ok(())
    }
}

/// Returns the number of the lease of a client. It is its incarnation.
pub(super) fn lease_of(view: &Node) -> u64 {
    view.status().identity.peer.incarnation.get()
}

fn open_leases(state: &Node) -> SortedSet<u64> {
    let leases = state.leases(&CLIENT_LEASES).iter().flatten();
    // A lease only shows its index as text.
    leases
        .filter_map(|(lease, ())| lease.to_string().strip_prefix("lease ")?.parse().ok())
        .collect()
}

/// Returns an entry of the rooms, and a request whose condition contains the version of the entry.
fn entry_with_version(view: &Node, key: (u64, u64)) -> impl Debug + PartialEq + use<> {
    let call = ROOMS.update_if_by(view.map(&ROOMS), key, 0, |_| true);
    let request = call.map(|call| call.map(|call| call.into_parts().map(|(request, _)| request)));
    (view.map(&ROOMS).get(key), request)
}

fn require_holding(world: &mut World, has_it: bool, owner: Owner, what: &str) {
    if !has_it {
        let text = format!("{owner:?} is certain of a {what} that it does not have");
        world.judge(Err(EXCLUSIVE.violated(None, text)));
    }
}
