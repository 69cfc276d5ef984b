//! Admits limited clients, revokes their rights, forges their frames, and checks what they get and change.

use std::time::Duration;

use hamok::clients::{GatewayInput, Rights};
use hamok::{Bytes, Index, JobState, Map, Node, Queue};
use hamok_app::Platform;
use hamok_server::Input;

use super::actor::{CALLS, SEAT};
use super::changes::COUNTS;
use super::fleet::Fleet;
use super::links::Admission;
use super::permits::{
    Area, BIN, FORGER, GATE, MAIL, MANY, NOTES, POLITE, Permit, QUOTA, RATE, SEEN, TALLY, TASKS,
    Users, VAULT, Verb,
};
use super::rules::{CONFINED, HIDDEN, TYPED};
use super::workload::{ONLINE, WORK};
use crate::collections::Kind;
use crate::deployments::log::Subject;
use crate::deployments::pid::Pid;
use crate::deployments::world::World;
use crate::setup::Stream;

impl Fleet {
    pub(super) fn draw_permits(&mut self) {
        let permits = Vec::from_iter((0..=FORGER).map(|user| Permit::draw(user, &mut self.rng)));
        let users = &mut self.book.borrow_mut().users;
        (users.first_permits, users.permits) = (permits.clone(), permits);
    }

    pub(super) fn has_users(&self) -> bool {
        !self.book.borrow().users.permits.is_empty()
    }

    pub(super) fn admit(&mut self, id: usize) -> Rights {
        let link = &mut self.links.all[id];
        let Some(user) = self.clients[link.client].user else { return Rights::trusted("") };
        let (users, validity) = (&mut self.book.borrow_mut().users, self.rng.magnitude(2, 20));
        let (permit, validity) = (users.permits[user].clone(), Duration::from_secs(validity));
        let rights = permit.add_to(Rights::user(&user.to_string()).valid_for(validity), &CALLS);
        if self.clients[link.client].link == Some(id) {
            users.admitted.insert(link.client, permit.clone());
        }
        link.admission = Some(Admission { user, permit, validity, end: None });
        if user != POLITE {
            return rights.configure(|it| (it.rate, it.connections) = (RATE, 4));
        }
        let rights = rights.lock(&SEAT, MANY).work(&WORK, MANY).push(&CALLS, MANY).read(&COUNTS);
        let rights = rights.push(&WORK.with_max_attempts(1_000), MANY).write(&ONLINE, MANY);
        permit_recorded_calls(rights).configure(|it| it.rate = 2_000)
    }

    /// Takes some rights from a user. They end when they expire, unless all servers also disconnect the user.
    pub(super) fn shrink_rights(&mut self, world: &mut World) {
        let (users, user) = (&mut self.book.borrow_mut().users, self.rng.below(FORGER + 1));
        let mut remaining = Permit::default();
        for right in &users.permits[user].0 {
            if self.rng.chance(850_000) {
                remaining.0.insert(*right);
            }
        }
        let is_revoked = self.rng.chance(400_000);
        if !world.happens(Stream::LostRights, user as u64, format_args!("LostRights")) {
            return;
        }

        let text = format!("user {user}  has {remaining:?}; revoked: {is_revoked}");
        world.note_fault(Subject::Run, text);
        users.permits[user] = remaining;
        if !is_revoked {
            return;
        }
        users.admitted.retain(|client, _| self.clients[*client].user != Some(user));
        for link in &mut self.links.all {
            if let Some(admission) = link.admission.as_mut().filter(|it| it.user == user) {
                let now = users.server_times.get(&link.server).map_or(Duration::ZERO, |it| it.1);
                admission.end = Some(admission.end.map_or(now, |it| it.min(now)));
            }
        }
        for pid in (0..world.processes.len()).map(Pid) {
            if world.processes[pid.0].server.is_some() {
                world.pass(pid, Input::Client(GatewayInput::Disconnect(user.to_string())));
            }
        }
    }

    /// Notes the rights that have expired by the clock of a server that has just made a step.
    pub(super) fn expire_rights(&mut self, world: &World, pid: Pid) {
        let users = &mut self.book.borrow_mut().users;
        let now = server_time(users, world, pid);
        users.admitted.retain(|client, _| {
            let link = self.clients[*client].link.map(|id| &self.links.all[id]);
            let end = link.filter(|it| it.server == pid).and_then(|it| it.admission.as_ref()?.end);
            end.is_none_or(|end| now < end)
        });
    }

    /// Returns what is sent in place of the frame of a client.
    pub(super) fn forge(&mut self, client: usize, frame: &Bytes) -> Vec<Bytes> {
        let (rng, mut bytes) = (&mut self.rng, frame.to_vec());
        if self.clients[client].user != Some(FORGER) {
            self.overheard = frame.clone();
            return vec![frame.clone()];
        }
        if find(frame, b"Resume").is_some() && rng.chance(500_000) {
            // It asks for the whole history of several collections, and for the lease of anybody.
            let leases = Vec::from_iter(self.leases.iter().chain(&[1]).copied());
            let (prefix, lease) = ([rng.below(4) as u8], rng.pick(&leases).to_be_bytes());
            let start = b"\x84\x66Resume\x00\x83\x82\x65vault\x40\x82\x64mail\x40\x82\x65notes\x41";
            return vec![[&start[..], &prefix, b"\x1b", &lease].concat().into()];
        }
        let at = rng.below(bytes.len());
        match rng.below(if find(frame, b"Call").is_some() { 20 } else { 100 }) {
            0 => bytes.truncate(at),
            1 => bytes = (0..at).map(|_| rng.raw() as u8).collect(),
            2 | 3 => bytes[at] ^= 1 << rng.below(8),
            4..8 => {
                // Small numbers are ids, prefixes, counts and times. The frame then mostly remains valid.
                let small = bytes[at..].iter_mut().find(|it| **it < 24);
                small.into_iter().for_each(|it| *it = rng.below(24) as u8);
            }
            8 => return vec![frame.clone(); rng.magnitude(2, 100) as usize],
            11 | 12 => {
                // Two numbers in a row may be those of a command in its session.
                let huge = [
                    &[0x1b][..],
                    &(rng.pick(&[1 << 62, 1 << 63, u64::MAX]) - rng.between(0, 1)).to_be_bytes(),
                ]
                .concat();
                let at = bytes.windows(2).position(|it| it[0] < 24 && it[0] == it[1]).unwrap_or(at);
                bytes.splice(at..bytes.len().min(at + 2), huge.repeat(2));
            }
            9 | 10 => {
                self.book.borrow_mut().users.replayed.push(self.overheard.clone());
                return vec![self.overheard.clone(), frame.clone()];
            }
            _ => {}
        }
        vec![bytes.into()]
    }

    /// Checks a frame that a gateway sends.
    pub(super) fn check_frame(&mut self, world: &mut World, id: usize, frame: &[u8]) {
        let (link, users) = (&mut self.links.all[id], &mut self.book.borrow_mut().users);
        let session = find(frame, b"\x82\x67Session").and_then(number);
        users.sessions.extend(session.map(|it| (it, self.clients[link.client].user)));
        let Some(Admission { user, permit, validity, end }) = &mut link.admission else { return };
        let now = server_time(users, world, link.server);
        let is_valid = now <= *end.get_or_insert(now + *validity) + Duration::from_secs(1);
        world.require(
            is_valid || frame.starts_with(b"\x82\x63Bye"),
            HIDDEN,
            format_args!("client {} gets a frame after its rights have ended", link.client),
        );
        // A call that was accepted under earlier rights still has its result.
        let has_results = find(frame, b"Reply").or(find(frame, b"Holdings")).is_some();
        let permit = if has_results { &users.first_permits[*user] } else { &*permit };
        for area in Area::ALL.into_iter().filter(|it| !permit.shows(*it)) {
            world.require(
                find(frame, &area.marker()).is_none(),
                HIDDEN,
                format_args!("client {} gets {area:?}: {}", link.client, frame.escape_ascii()),
            );
        }
    }

    pub(super) fn check_lease(&mut self, world: &mut World, client: usize, view: &Node) {
        let (lease, user) =
            (view.status().identity.peer.incarnation.get(), self.clients[client].user);
        let owner = *self.book.borrow_mut().users.owners.entry(Index::new(lease)).or_insert(user);
        let is_own = owner == user || !self.leases.contains(&lease);
        world.require(is_own, CONFINED, format_args!("client {client} has the lease of {owner:?}"));
    }

    /// Checks that the rights explain the latest state.
    pub(super) fn check_state(&self, world: &mut World) {
        let (node, users) = (self.latest(), &mut self.book.borrow_mut().users);
        let Some(values) = values(node) else {
            return world
                .judge(Err(TYPED.violated(None, "a stored key or value has another type")));
        };
        for (area, value) in &values {
            let is_explained = explains(users, *area, value);
            world.require(is_explained, CONFINED, format_args!("{area:?} contains {value:?}"));
        }
        for area in [0, 1, 2, 3].map(Area::Notes).into_iter().chain([Area::Vault]) {
            let may_end = users.first_permits.iter().any(|it| it.allows((Verb::Write, area)));
            let is_kept = !users.is_prepared || values.iter().any(|it| it.0 == area);
            world.require(may_end || is_kept, CONFINED, format_args!("{area:?} is empty"));
        }
        let unknown = node.collections().find(|collection| !is_known_collection(collection.name));
        world.require(unknown.is_none(), CONFINED, format_args!("the group has {unknown:?}"));
        for area in [Area::Tally, Area::Bin] {
            if values.iter().filter(|it| it.0 == area).count() as u64 >= QUOTA {
                users.full_at.entry(area).or_insert(node.status().applied);
            }
        }
        note_holdings(node, users);
    }
}

/// Returns whether a permitted call can have stored this value in this area.
fn explains(users: &Users, area: Area, value: &str) -> bool {
    if users.values.get(value) == Some(&area) {
        return true;
    }

    let value = value.as_bytes();
    let is_forged = !Area::ALL.iter().any(|area| value.starts_with(&area.marker()));
    // Another client may have named a session of the forger, who then has repeated its frame.
    let is_replayed = value.starts_with(&area.marker())
        && users.replayed.iter().any(|frame| find(frame, value).is_some());
    (is_forged || is_replayed) && users.first_permits[FORGER].allows((Verb::Write, area))
}

/// Permits most [recorded calls](crate::deployments::calls) on maps and queues. The others are denied, and must
/// have no effect.
fn permit_recorded_calls(mut rights: Rights) -> Rights {
    for name in Kind::Map.names() {
        rights = rights.write(&Map::<String, String>::new(name), MANY);
    }
    for name in Kind::Queue.names() {
        let queue = Queue::<String>::new(name);
        rights = rights.read(&queue).push(&queue, MANY).pop(&queue);
    }
    rights
}

fn is_known_collection(name: &str) -> bool {
    let has_recorded_calls = Kind::ALL.iter().any(|kind| kind.names().contains(&name));
    has_recorded_calls || NAMES.split(' ').any(|known| known == name)
}

/// Returns the time that a server has counted at least, during one of its steps. It leaves out its pauses.
fn server_time(users: &mut Users, world: &World, pid: Pid) -> Duration {
    let (now, (last, time)) =
        (world.processes[pid.0].clock.now(), users.server_times.entry(pid).or_default());
    *time += now.saturating_sub(std::mem::replace(last, now)).min(Duration::from_millis(100));
    *time
}

/// Returns all stored values, or `None` if something cannot be decoded or cannot be found by its key.
fn values(node: &Node) -> Option<Vec<(Area, String)>> {
    let mut all = Vec::new();
    for entry in node.map(&NOTES).iter() {
        let (key, value) = entry.ok()?;
        node.map(&NOTES).get(key).ok()?.filter(|it| *it == value)?;
        all.push(Ok((Area::Notes(key.0), value)));
    }
    all.extend(node.map(&SEEN).iter().map(|it| it.map(|(key, it)| (Area::Seen(key), it))));
    all.extend(node.map(&VAULT).iter().map(|it| it.map(|(_, it)| (Area::Vault, it))));
    let area = |prefix| if prefix == 0 { Area::Tally } else { Area::Vault };
    all.extend(node.map(&TALLY).iter().map(|it| it.map(|((prefix, it), _)| (area(prefix), it))));
    all.extend(node.queue(&MAIL).iter().map(|it| Ok((Area::Mail, it?))));
    all.extend(node.queue(&BIN).iter().map(|it| Ok((Area::Bin, it?))));
    all.extend(node.jobs(&TASKS).iter().map(|it| Ok((Area::Tasks, it.value?))));
    all.extend(node.lock(&GATE).holders().map(|it| Ok((Area::Gate, it?.value))));
    all.into_iter().collect::<Result<_, hamok::ValueError>>().ok()
}

fn note_holdings(node: &Node, users: &mut Users) {
    let jobs = node.jobs(&TASKS);
    let claims = jobs
        .iter()
        .filter_map(|it| if let JobState::Claimed(claim) = it.state { Some(claim) } else { None });
    users.receipts = claims.flat_map(|it| jobs.claimed(it)).map(|it| it.receipt).collect();
    users.holder = node.lock(&GATE).holders().flatten().next().map(|it| it.request);
}

/// Returns what follows the first occurrence of `part`.
fn find<'a>(frame: &'a [u8], part: &[u8]) -> Option<&'a [u8]> {
    let at = frame.windows(part.len()).position(|it| it[0] == part[0] && it == part)?;
    Some(&frame[at + part.len()..])
}

/// Reads a number of CBOR below 2¹⁶.
fn number(bytes: &[u8]) -> Option<u64> {
    match *bytes {
        [it @ 0..24, ..] | [24, it, ..] => Some(it.into()),
        [25, high, low, ..] => Some(u16::from_be_bytes([high, low]).into()),
        _ => None,
    }
}

/// The collections that a trusted process or a right can create.
const NAMES: &str = "notes seen tally vault mail bin tasks gate chat calls online work seat counts rooms line \
    profile passes news parcels \0clients";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_forger_may_write_an_overheard_value_only_with_its_own_rights() {
        let area = Area::Notes(1);
        let value = format!("{}7", String::from_utf8_lossy(&area.marker()));
        let users = |forger: &[(Verb, Area)], replayed: &str| Users {
            first_permits: vec![Permit(forger.iter().copied().collect()); FORGER + 1],
            replayed: vec![format!("Call {replayed}").as_bytes().into()],
            ..Users::default()
        };

        let may_write = [(Verb::Write, area)];
        assert!(explains(&users(&may_write, &value), area, &value));
        assert!(!explains(&users(&may_write, "another value"), area, &value));
        assert!(!explains(&users(&[], &value), area, &value));
    }
}
