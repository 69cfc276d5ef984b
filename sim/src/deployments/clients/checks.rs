//! The checks of the rules that hold after every step.

use std::fmt::Debug;

use hamok::clients::Goodbye;
use hamok::{Collection, JobState, Leases, Node, ViewError};

use super::actor::{Owner, SEAT};
use super::changes::{COUNTS, LINE, PASSES, PROFILE, ROOM_COUNT, ROOMS};
use super::fleet::Fleet;
use super::permits::{FORGER, MAIL, NOTES, notes};
use super::rules::{BOUNDED, EXCLUSIVE, KEEPS, VIEWS};
use super::workload::WORK;
use crate::deployments::pid::Pid;
use crate::deployments::world::World;

const CLIENT_LEASES: Leases<()> = Leases::new("\0clients");

impl Fleet {
    pub(super) fn check_server(&mut self, world: &mut World, pid: Pid) {
        let Some(server) = &world.processes[pid.0].server else { return };
        let Some(runner) = server.runner() else { return };
        let (node, status) = (runner.node(), server.clients().unwrap_or_default());
        let applied = node.status().applied;
        let is_latest = self.views.last_key_value().is_none_or(|(last, _)| *last < applied);
        self.views.entry(applied).or_insert_with(|| node.view());
        drop(node);
        let is_bounded = status.clients > 0
            || (status.leases, status.follows, status.waiting_bytes) == (0, 0, 0);
        world.require(is_bounded, BOUNDED, format_args!("process {} has {status:?}", pid.0));
        if is_latest {
            self.check_leases(world);
        }
        if self.has_users() {
            self.expire_rights(world, pid);
            is_latest.then(|| self.check_state(world));
        }
        self.check_holders(world);
    }

    fn check_leases(&mut self, world: &mut World) {
        let leases = self.latest().leases(&CLIENT_LEASES).iter().flatten();
        // A lease only shows its index as text. It is the incarnation of its client.
        let open = leases
            .filter_map(|(lease, ())| lease.to_string().strip_prefix("lease ")?.parse().ok())
            .collect();
        let before = std::mem::replace(&mut self.leases, open);
        for (number, client) in self
            .clients
            .iter()
            .enumerate()
            .filter(|it| !before.is_subset(&self.leases) && !it.1.is_unruly())
        {
            let Some(view) = client.node.as_ref().map(|node| node.read(Node::view)) else {
                continue;
            };
            let lease = view.status().identity.peer.incarnation.get();
            if before.contains(&lease) && !self.leases.contains(&lease) {
                world.note_client(number, "loses its lease");
                let is_certain = client.sleep.is_none() && view.locks_confirmed_for().get() > 0;
                world.require(
                    !is_certain,
                    EXCLUSIVE,
                    format_args!("client {number} is certain of an ended lease"),
                );
                world.require(
                    !self.plan.is_mild,
                    KEEPS,
                    format_args!("client {number} has lost its lease"),
                );
            }
        }
    }

    /// Compares the guards and the running jobs with the latest state of the group.
    pub(super) fn check_holders(&self, world: &mut World) {
        for violation in std::mem::take(&mut self.book.borrow_mut().violations) {
            world.judge(Err(violation));
        }

        let book = self.book.borrow();
        let is_awake = |owner: &Owner| match *owner {
            Owner::Member(pid) => world.processes[pid].sleep.is_none(),
            Owner::Client(number) => self.clients[number].sleep.is_none(),
        };
        let mut guards =
            book.guards.iter().filter(|(owner, guard)| is_awake(owner) && guard.fence().is_some());
        let holder = || self.latest().lock(&SEAT).holders().flatten().next().map(|it| it.request);
        let lock = guards
            .find(|(_, guard)| holder() != Some(guard.request()))
            .map(|(owner, _)| (owner, "lock"));
        let mut attempts = book
            .attempts
            .iter()
            .filter(|(owner, (node, receipt))| is_awake(owner) && node.has_job(*receipt));
        let job = attempts.find(|(_, (_, receipt))| {
            let state = self.latest().jobs(&WORK).get(receipt.job()).map(|it| it.state);
            state != Some(JobState::Claimed(receipt.claim()))
        });
        if let Some((owner, what)) = lock.or(job.map(|(owner, _)| (owner, "job"))) {
            let text = format!("{owner:?} is certain of a {what} that it does not have");
            world.judge(Err(EXCLUSIVE.violated(None, text)));
        }
    }

    pub(super) fn check_goodbye(&self, world: &mut World, client: usize, reason: &Goodbye) {
        use Goodbye::{Denied, Expired, TimedOut, TooSlow, Transport, Unavailable};
        let it = &self.clients[client];
        let is_possible = matches!(reason, TimedOut | TooSlow | Transport(_) | Unavailable)
            || it.user.is_some() && *reason == Expired
            || it.is_unruly() && matches!(reason, Denied(_))
            || it.user == Some(FORGER);
        world.require(
            is_possible,
            VIEWS,
            format_args!("client {client} is disconnected as {reason:?}"),
        );
    }

    pub(super) fn check_view(&mut self, world: &mut World, number: usize) {
        let Some(view) = self.clients[number].node.as_ref().map(|node| node.read(Node::view))
        else {
            return;
        };
        if let Some(drawing) = &mut world.drawing {
            drawing.name_client(number, view.status().identity.peer.id);
        }
        if self.has_users() {
            self.check_lease(world, number, &view);
        }
        if self.clients[number].user == Some(FORGER) {
            return;
        }
        let index = view.status().applied;
        let before = std::mem::replace(&mut self.clients[number].index, index);
        let difference = match self.views.get(&index) {
            Some(_) if index < before => Err(format!("it was at {before}")),
            Some(member) => compare(&view, member),
            None => Err("no member has been there".into()),
        };
        if let Err(text) = difference {
            let text = format!("client {number} at index {index}: {text}");
            world.judge(Err(VIEWS.violated(None, text)));
        }
    }

    pub(super) fn latest(&self) -> &Node {
        self.views.last_key_value().expect("a server has made a step").1
    }
}

fn compare(client: &Node, member: &Node) -> Result<(), String> {
    let views = (client, member);
    same(views, &COUNTS, |it| Vec::from_iter(it.map(&COUNTS).iter()))?;
    same(views, &LINE, |it| Vec::from_iter(it.queue(&LINE).iter()))?;
    same(views, &PROFILE, |it| Vec::from_iter(it.record(&PROFILE).iter()))?;
    same(views, &SEAT, |it| Vec::from_iter(it.lock(&SEAT).holders()))?;
    same(views, &MAIL, |it| Vec::from_iter(it.queue(&MAIL).iter()))?;
    for prefix in 0..3 {
        same(views, &notes(prefix), |it| [0, 1, 2].map(|key| it.map(&NOTES).get((prefix, key))))?;
    }
    // A client shows a lease until everything that it has owned is removed.
    let shows_lease = |lease| !client.follows(&PASSES) || client.leases(&PASSES).contains(lease);
    if let Some((lease, _)) =
        member.leases(&PASSES).iter().flatten().find(|(lease, _)| !shows_lease(*lease))
    {
        return Err(format!("it lacks {lease}"));
    }
    let mut followed = 0;
    for room in 0..ROOM_COUNT {
        let prefix = ROOMS.prefix(room).expect("it is a number");
        // The condition of the call has the version of the entry.
        let entry = |it: &Node, seat| {
            let call = ROOMS.update_if_by(it.map(&ROOMS), (room, seat), 0, |_| true);
            let request =
                call.map(|call| call.map(|call| call.into_parts().map(|(request, _)| request)));
            (it.map(&ROOMS).get((room, seat)), request)
        };
        same(views, &prefix, |it| [0, 1, 2].map(|seat| entry(it, seat)))?;
        match client.map(&ROOMS).with_prefix(&prefix) {
            Ok(entries) if client.follows(&prefix) => followed += entries.count(),
            Err(ViewError::NotFollowed) if !client.follows(&prefix) => {}
            Ok(_) | Err(_) => return Err(format!("a read of room {room} ignores what it follows")),
        }
    }
    let len = client.map(&ROOMS).len();
    if len == followed {
        Ok(())
    } else {
        Err(format!("it has {len} entries, and follows {followed}"))
    }
}

fn same<T: Debug + PartialEq>(
    (client, member): (&Node, &Node),
    of: &impl Collection,
    read: impl Fn(&Node) -> T,
) -> Result<(), String> {
    if !client.follows(of) {
        return Ok(());
    }
    let (found, expected) = (read(client), read(member));
    if found == expected {
        Ok(())
    } else {
        Err(format!("{} has {found:?} instead of {expected:?}", of.name()))
    }
}
