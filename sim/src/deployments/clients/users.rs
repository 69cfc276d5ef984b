//! Admits limited clients, revokes their rights, and checks what they get and change.

use std::time::Duration;

use hamok::clients::{GatewayInput, Rights};
use hamok::codecs::Postcard;
use hamok::operating::Index;
use hamok::results::JobState;
use hamok::{Collection, Map, Node, Queue};
use hamok_app::Platform;
use hamok_server::Input;

use super::actor::{CALLS, SEAT, WORK};
use super::changes::COUNTS;
use super::checks::lease_of;
use super::cursors::CURSORS;
use super::fleet::Fleet;
use super::links::Admission;
use super::permits::{
    Area, BIN, FORGER, GATE, MAIL, MANY, NOTES, POLITE, Permit, QUOTA, RATE, SEEN, TALLY, TASKS,
    Users, VAULT, Verb,
};
use super::protocol::find;
use super::rules::{CONFINED, HIDDEN, TYPED};
use super::services::{ORDERS, REQUESTS, SECRET};
use super::workload::ONLINE;
use crate::collections::Kind;
use crate::deployments::pid::Pid;
use crate::deployments::world::{Subject, World};
use crate::setup::Stream;

/// A stored value.
struct Stored {
    area: Area,
    value: String,
}

impl Fleet {
    pub(super) fn draw_permits(&mut self) {
        let users = &mut self.book.borrow_mut().users;
        for user in 0..=FORGER {
            users.permits.push(Permit::draw(user, &mut self.rng));
        }
        users.first_permits = users.permits.clone();
    }

    pub(super) fn has_users(&self) -> bool {
        !self.book.borrow().users.permits.is_empty()
    }

    /// Returns the rights of a new connection, or of a further token.
    pub(super) fn admit(&mut self, id: usize) -> Rights {
        let link = &mut self.links.all[id];
        let client = &self.clients[link.client];
        let Some(user) = client.user else { return Rights::trusted("") };

        let users = &mut self.book.borrow_mut().users;
        let permit = users.permits[user].clone();
        let validity = match &link.admission {
            Some(admission) => admission.validity,
            None => Duration::from_secs(self.rng.magnitude(2, 20)),
        };
        let mut rights = permit.add_to(Rights::user(&user.to_string()).valid_for(validity), &CALLS);
        if user != FORGER {
            rights = rights.read(ORDERS.jobs()).push(ORDERS.jobs(), MANY);
            rights = rights.request(&REQUESTS, MANY);
        }

        if let Some(admission) = &mut link.admission {
            admission.next_permit = Some(permit);
        } else {
            // The client may have given up this connection.
            if client.link == Some(id) {
                users.admitted.insert(link.client, permit.clone());
            }
            link.admission =
                Some(Admission { user, permit, next_permit: None, validity, end: None });
        }

        if user == POLITE {
            return permit_polite_tasks(rights);
        }
        rights.configure(|limits| {
            limits.rate = RATE;
            limits.connections = 4;
        })
    }

    /// Restarts the time of rights that have not ended, if a further token permits all that they do.
    pub(super) fn renew_rights(&mut self, id: usize) {
        let link = &mut self.links.all[id];
        let Some(admission) = &mut link.admission else { return };
        let Some(next) = &admission.next_permit else { return };

        let now = self.book.borrow().users.server_times[&link.server].counted;
        if admission.permit.0.iter().all(|right| next.allows(*right)) {
            admission.end.take_if(|end| now < *end);
        }
    }

    /// Takes some rights from a user. They end when they expire, unless all servers also disconnect the user.
    pub(super) fn shrink_rights(&mut self, world: &mut World) {
        let user = self.rng.below(FORGER + 1);
        let mut remaining = Permit::default();
        for right in &self.book.borrow().users.permits[user].0 {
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
        self.book.borrow_mut().users.permits[user] = remaining;
        if is_revoked {
            self.disconnect(world, user);
        }
    }

    /// Notes the rights that have expired by the clock of a server that has just made a step.
    pub(super) fn expire_rights(&mut self, world: &World, pid: Pid) {
        let users = &mut self.book.borrow_mut().users;
        let now = advance_server_time(users, world, pid);

        let end_of_rights = |client: usize| {
            let link = &self.links.all[self.clients[client].link?];
            if link.server == pid { link.admission.as_ref()?.end } else { None }
        };
        users.admitted.retain(|client, _| end_of_rights(*client).is_none_or(|end| now < end));
    }

    /// Checks a frame that a gateway sends.
    pub(super) fn check_frame(&mut self, world: &mut World, id: usize, frame: &[u8]) {
        let link = &mut self.links.all[id];
        let client = link.client;
        let users = &mut self.book.borrow_mut().users;
        if let Some(session) = find(frame, b"\x82\x67Session").and_then(number) {
            users.sessions.insert(session, self.clients[client].user);
        }
        let Some(admission) = &mut link.admission else { return };

        let now = advance_server_time(users, world, link.server);
        let end = *admission.end.get_or_insert(now + admission.validity);
        let may_arrive = now <= end + Duration::from_secs(1) || frame.starts_with(b"\x82\x63Bye");
        world.require(
            may_arrive,
            HIDDEN,
            format_args!("client {client} gets a frame after its rights have ended"),
        );

        let is_private = admission.user == POLITE || find(frame, SECRET.as_bytes()).is_none();
        world.require(
            is_private,
            HIDDEN,
            format_args!("client {client} gets the result of another user"),
        );

        // A call that was accepted under earlier rights still has its result.
        let has_results = find(frame, b"Reply").is_some() || find(frame, b"Holdings").is_some();
        let permit =
            if has_results { &users.first_permits[admission.user] } else { &admission.permit };
        for area in Area::ALL {
            if !permit.shows(area) && find(frame, &area.marker()).is_some() {
                let text = format!("client {client} gets {area:?}: {}", frame.escape_ascii());
                world.judge(Err(HIDDEN.violated(None, text)));
            }
        }
    }

    /// Checks that a client does not have the lease of another user.
    pub(super) fn check_lease(&mut self, world: &mut World, client: usize, view: &Node) {
        let lease = lease_of(view);
        let user = self.clients[client].user;
        let owner = *self.book.borrow_mut().users.owners.entry(Index::new(lease)).or_insert(user);

        let is_own = owner == user || !self.leases.contains(&lease);
        world.require(is_own, CONFINED, format_args!("client {client} has the lease of {owner:?}"));
    }

    /// Checks that the rights explain the latest state.
    pub(super) fn check_state(&self, world: &mut World) {
        let node = self.latest();
        let users = &mut self.book.borrow_mut().users;
        let Some(values) = stored_values(node) else {
            world.judge(Err(TYPED.violated(None, "a stored key or value has another type")));
            return;
        };
        let count_in = |area| values.iter().filter(|stored| stored.area == area).count() as u64;

        for Stored { area, value } in &values {
            let is_explained = explains(users, *area, value);
            world.require(is_explained, CONFINED, format_args!("{area:?} contains {value:?}"));
        }

        // Members have written a value to each of these areas, and never remove one.
        for area in [Area::Notes(0), Area::Notes(1), Area::Notes(2), Area::Notes(3), Area::Vault] {
            let may_end =
                users.first_permits.iter().any(|permit| permit.allows((Verb::Write, area)));
            let is_kept = !users.is_prepared || count_in(area) > 0;
            world.require(may_end || is_kept, CONFINED, format_args!("{area:?} is empty"));
        }

        let unknown = node.collections().find(|found| !is_known_collection(node, found.name));
        world.require(unknown.is_none(), CONFINED, format_args!("the group has {unknown:?}"));

        for area in [Area::Tally, Area::Bin] {
            if count_in(area) >= QUOTA {
                users.full_at.entry(area).or_insert(node.status().applied);
            }
        }
        note_holdings(node, users);
    }

    /// Lets all servers end the connections of a user.
    fn disconnect(&mut self, world: &mut World, user: usize) {
        let users = &mut self.book.borrow_mut().users;
        users.admitted.retain(|client, _| self.clients[*client].user != Some(user));

        for gateway in self.gateways.values_mut() {
            gateway.on_revoked(user);
        }
        for link in &mut self.links.all {
            if let Some(admission) = &mut link.admission
                && admission.user == user
            {
                let now = users.server_times.get(&link.server).copied().unwrap_or_default().counted;
                admission.end = Some(admission.end.map_or(now, |end| end.min(now)));
            }
        }

        for pid in (0..world.processes.len()).map(Pid) {
            if world.processes[pid.0].server.is_some() {
                world.pass(pid, Input::Client(GatewayInput::Disconnect(user.to_string())));
            }
        }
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

/// Permits the tasks of the [`POLITE`] user.
fn permit_polite_tasks(rights: Rights) -> Rights {
    let rights = rights
        .lock(&SEAT, MANY)
        .work(&WORK, MANY)
        .push(&CALLS, MANY)
        .read(&COUNTS)
        .write(&CURSORS, MANY)
        .push(&WORK.with_max_attempts(1_000), MANY)
        .write(&ONLINE, MANY);
    permit_recorded_calls(rights).configure(|limits| limits.rate = 2_000)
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

fn is_known_collection(node: &Node, name: &str) -> bool {
    // The server of a player that leaves a lobby announces that in this map.
    const LOBBY: Map<String, u64, Postcard> = Map::new("hamok.lobby");
    if name == LOBBY.name() {
        let is_announcement = |(key, player): (String, u64)| key == format!("leaving/{player}");
        return node.map(&LOBBY).iter().all(|entry| entry.is_ok_and(is_announcement));
    }

    let has_recorded_calls = Kind::ALL.iter().any(|kind| kind.names().contains(&name));
    has_recorded_calls || NAMES.split(' ').any(|known| known == name)
}

/// Returns the time that a server has counted at least, during one of its steps. It leaves out its pauses.
fn advance_server_time(users: &mut Users, world: &World, pid: Pid) -> Duration {
    let now = world.processes[pid.0].clock.now();
    let time = users.server_times.entry(pid).or_default();
    time.counted += now.saturating_sub(time.clock).min(Duration::from_millis(100));
    time.clock = now;
    time.counted
}

/// Returns all stored values, or `None` if something cannot be decoded or cannot be found by its key.
fn stored_values(node: &Node) -> Option<Vec<Stored>> {
    let mut all = Vec::new();
    let mut add = |area, value| all.push(Stored { area, value });

    for entry in node.map(&NOTES).iter() {
        let (key @ (prefix, _), value) = entry.ok()?;
        if node.map(&NOTES).get(key).ok()?? != value {
            return None;
        }
        add(Area::Notes(prefix), value);
    }
    for entry in node.map(&SEEN).iter() {
        let (key, value) = entry.ok()?;
        add(Area::Seen(key), value);
    }
    for entry in node.map(&VAULT).iter() {
        let (_, value) = entry.ok()?;
        add(Area::Vault, value);
    }
    for entry in node.map(&TALLY).iter() {
        // Rights only cover the prefix 0. The text in the key is what a call has stored.
        let ((prefix, text), _) = entry.ok()?;
        add(if prefix == 0 { Area::Tally } else { Area::Vault }, text);
    }

    for value in node.queue(&MAIL).iter() {
        add(Area::Mail, value.ok()?);
    }
    for value in node.queue(&BIN).iter() {
        add(Area::Bin, value.ok()?);
    }
    for job in node.jobs(&TASKS).iter() {
        add(Area::Tasks, job.value.ok()?);
    }
    for holder in node.lock(&GATE).holders() {
        add(Area::Gate, holder.ok()?.value);
    }
    Some(all)
}

/// Notes the claims and the lock request in a state, so that other users can try to end them.
fn note_holdings(node: &Node, users: &mut Users) {
    let jobs = node.jobs(&TASKS);
    users.receipts.clear();
    for job in jobs.iter() {
        if let JobState::Claimed(claim) = job.state {
            users.receipts.extend(jobs.claimed(claim).map(|job| job.receipt));
        }
    }

    users.holder = node.lock(&GATE).holders().flatten().next().map(|holder| holder.request);
}

/// Reads a number of CBOR below 2¹⁶.
fn number(bytes: &[u8]) -> Option<u64> {
    match *bytes {
        [small @ 0..24, ..] | [24, small, ..] => Some(small.into()),
        [25, high, low, ..] => Some(u16::from_be_bytes([high, low]).into()),
        _ => None,
    }
}

/// The collections that a trusted process or a right can create.
const NAMES: &str = "orders requests cursors timeline notes seen tally vault mail bin tasks gate chat calls online work seat counts rooms line \
    profile passes news parcels \0clients \0relays";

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
