//! Makes every call with every right, and compares the result with the table in the manual.

use std::collections::BTreeSet;
use std::fmt::Write;

use hamok::clients::{AtMost, ClientInput, Rights};
use hamok::codecs::Postcard;
use hamok::embedding::{Outcome, Request, RequestId};
use hamok::operating::{CollectionKind, Index};
use hamok::results::{Denial, JobReceipt, JobTicket, LockRequest};
use hamok::{
    Call, Cbor, Collection, Condition, Emitter, Jobs, Lease, Leases, Lock, Map, NotExecuted, Queue,
    Record, RemoteMap, Schedule, Service, Ticks, Transaction,
};

use super::World;

#[derive(serde::Serialize, serde::Deserialize)]
struct Fields {
    size: u8,
}

const MAP: Map<(u8, u8), i64, Postcard> = Map::new("map");
const CBOR: Map<(u8, u8), i64, Cbor> = Map::new("cbor");
const QUEUE: Queue<u8> = Queue::new("queue");
const JOBS: Jobs<u8> = Jobs::new("jobs");
const SERVICE: Service<u8, u8> = Service::new(JOBS);
const LOCK: Lock<u8> = Lock::new("lock");
const EMITTER: Emitter<u8> = Emitter::new("emitter");
const RECORD: Record<Fields> = Record::new("record");
const REMOTE: RemoteMap<u8, u8> = RemoteMap::new("remote");
const SCHEDULE: Schedule<u8> = Schedule::new("schedule");
const LEASES: Leases<u8> = Leases::new("leases");
const NAMES: [&str; 10] =
    ["map", "cbor", "queue", "jobs", "lock", "emitter", "record", "remote", "schedule", "leases"];
const KEY: (u8, u8) = (1, 1);
const TIME: Ticks = Ticks::new(5_000);
const MANY: AtMost = AtMost(1_000);

/// The columns of the table. The calls use the prefix 1 of the maps.
fn columns(prefix: u8) -> [(&'static str, Rights); 11] {
    let user = || Rights::user("ada");
    let (map, cbor) = (MAP.prefix(prefix).unwrap(), CBOR.prefix(prefix).unwrap());
    let others =
        user().read(&QUEUE).read(&JOBS).read(&LOCK).read(&EMITTER).read(&RECORD).read(&REMOTE);
    [
        ("none", user()),
        ("read", others.read(&SCHEDULE).read(&LEASES).read(&MAP)),
        ("read a prefix", user().read(&map)),
        ("write", user().write(&map, MANY)),
        ("add", user().add(&map, MANY).add(&cbor, MANY)),
        ("push", user().push(&QUEUE, MANY).push(&JOBS, MANY)),
        ("request", user().request(&SERVICE, MANY)),
        ("pop", user().pop(&QUEUE)),
        ("publish", user().publish(&EMITTER)),
        ("lock", user().lock(&LOCK, MANY)),
        ("work", user().work(&JOBS, MANY)),
    ]
}

/// A row of the table: a call, and the same as the second part of a transaction if it can be one.
type Row = (&'static str, Request, Option<Request>);

fn row<R>(name: &'static str, call: impl Fn() -> Call<R>) -> Row {
    let mut transaction = Transaction::new();
    transaction.add(call());
    let in_transaction = transaction.commit().into_parts().ok().map(|it| it.0);
    (name, call().into_parts().unwrap().0, in_transaction)
}

fn condition(name: &'static str, condition: Condition) -> Row {
    let mut transaction = Transaction::new();
    transaction.require(condition);
    (name, transaction.commit().into_parts().unwrap().0, None)
}

macro_rules! rows {
    ($($name:literal $call:expr,)*) => { Vec::from([$(row($name, || $call)),*]) };
}

fn calls_of_maps(world: &World, lease: Lease) -> Vec<Row> {
    let (view, prefix) = (world.members[0].node.map(&MAP), MAP.prefix(1).unwrap());
    let export = view.export().unwrap();
    rows![
        "Map::set" MAP.set(KEY, 2),
        "Map::set_latest" MAP.set_latest(KEY, 2),
        "Map::set, owned" MAP.owned().set(KEY, 2),
        "Map::set, expiring" MAP.expires_after(TIME).set(KEY, 2),
        "Map::set, owned by a lease" MAP.owned_by(lease).set(KEY, 2),
        "Map::insert" MAP.insert(KEY, 2),
        "Map::update_if" MAP.update_if(KEY, 3, 2),
        "Map::update_if_by" MAP.update_if_by(view, KEY, 3, |_| true).unwrap().unwrap(),
        "Map::renew" MAP.expires_after(TIME).renew(KEY),
        "Map::remove" MAP.remove((1, 2)),
        "Map::remove_if" MAP.remove_if((1, 2), 2),
        "Map::delete" MAP.delete((1, 2)),
        "MapPrefix::delete_up_to" prefix.delete_up_to(9),
        "Map::add" MAP.add(KEY, 1),
        "Map::add, in CBOR" CBOR.add(KEY, 1),
        "Map::clear" MAP.clear(),
        "Map::create" MAP.create([(KEY, 1)]),
        "Map::import" MAP.import(&export, true).unwrap(),
        "Map::build_index" MAP.build_index(),
        "Map::read" MAP.read(KEY),
        "MapPrefix::read" prefix.read(),
        "MapPrefix::follow" prefix.follow(),
        "MapRange::follow" MAP.only(KEY).follow(),
        "Map::read_len" MAP.read_len(),
        "hamok ttl" MAP.read_time_left(KEY),
        "Map::follow" MAP.follow(),
        "Map::ready" MAP.ready(),
        "Map::drop_collection" MAP.drop_collection(),
        "Map::drop_if_empty" MAP.drop_if_empty(),
        "Map::forget_codec" MAP.forget_codec(),
    ]
}

fn other_calls(lease: Lease, receipt: JobReceipt) -> Vec<Row> {
    let (size, nothing) = (RECORD.field::<u8>("size"), Transaction::new);
    rows![
        "Queue::push" QUEUE.push(1),
        "Queue::pop" QUEUE.pop(),
        "Queue::clear" QUEUE.clear(),
        "Queue::read_front" QUEUE.read_front(),
        "Jobs::push" JOBS.push(1),
        "Service::ask" SERVICE.ask(1),
        "Service::request" SERVICE.request(1, TIME),
        "Service::forget" SERVICE.forget(JobTicket::from_bytes(&[0; 16]).unwrap()),
        "Service::read_result" SERVICE.read_result(JobTicket::from_bytes(&[0; 16]).unwrap(), Ticks::ZERO),
        "Service::complete" SERVICE.complete(receipt, 1),
        "Jobs::claim" JOBS.claim(1, TIME),
        "Jobs::release" JOBS.release(receipt.claim()),
        "Jobs::complete" JOBS.complete(receipt),
        "Jobs::retry" JOBS.retry(receipt, TIME, "failed"),
        "Jobs::decline" JOBS.decline(receipt, "unknown"),
        "Jobs::extend" JOBS.extend(receipt, TIME),
        "Jobs::remove" JOBS.remove(receipt.job()),
        "Jobs::retry_failed" JOBS.retry_failed(receipt.job()),
        "clear_collection" hamok::operating::clear_collection("jobs", CollectionKind::Jobs).unwrap().unwrap(),
        "Lock::acquire" LOCK.acquire(1),
        "Lock::release" LOCK.release(LockRequest::at(Index::new(1))),
        "Lock::follow" LOCK.follow(),
        "Emitter::publish" EMITTER.publish("event", 1),
        "Emitter::subscribe" EMITTER.subscribe("event", ()),
        "Emitter::has_subscribers" EMITTER.has_subscribers("event"),
        "Record::read" RECORD.read(&size),
        "Record::set" RECORD.set(&size, 1),
        "RemoteMap::get" REMOTE.get(1).with_timeout(Ticks::new(1)),
        "RemoteMap::keys" REMOTE.keys(None, 9),
        "RemoteMap::set" REMOTE.set(1, 1),
        "Schedule::after" SCHEDULE.after(1, TIME, nothing()),
        "Schedule::cancel" SCHEDULE.cancel(1),
        "Leases::open" LEASES.open(1, TIME),
        "Leases::renew" LEASES.renew(lease),
        "Leases::end" LEASES.end(lease),
        "submit" hamok::embedding::submit(b"message".to_vec()),
        "open_session" hamok::embedding::open_session(),
        "sync" hamok::sync(),
        "remove_owned_entries" hamok::embedding::remove_owned_entries(),
        "end_process" hamok::embedding::end_process(),
    ]
}

fn conditions(receipt: JobReceipt) -> [Row; 9] {
    [
        condition("Map::has", MAP.has(KEY, 1)),
        condition("Map::has_key", MAP.has_key(KEY)),
        condition("Map::lacks", MAP.lacks(KEY)),
        condition("Map::is_within", MAP.is_within(KEY, 0..=9)),
        condition("Map::is_within, in CBOR", CBOR.is_within(KEY, 0..=9)),
        condition("Map::exists", MAP.exists()),
        condition("Map::has_contents", MAP.has_contents()),
        condition("Lock::is_held_by", LOCK.is_held_by(LockRequest::at(Index::new(1)))),
        condition("Jobs::is_valid", JOBS.is_valid(receipt)),
    ]
}

fn start() -> (World, Vec<Row>) {
    let mut world = World::new();
    world.on_member(0, MAP.build_index()).unwrap();
    world.on_member(0, CBOR.build_index()).unwrap();
    world.on_member(0, MAP.set(KEY, 1)).unwrap();
    world.on_member(0, JOBS.push(1)).unwrap();
    world.on_member(1, EMITTER.subscribe("event", ())).unwrap();
    let lease = world.on_member(0, LEASES.open(1, TIME)).unwrap();
    let claim = world.on_member(0, JOBS.claim(1, TIME)).unwrap();
    let receipt = world.members[0].node.jobs(&JOBS).claimed(claim).next().unwrap().receipt;
    world.on_member(0, JOBS.complete(receipt)).unwrap();
    let mut rows = calls_of_maps(&world, lease);
    rows.extend(other_calls(lease, receipt).into_iter().chain(conditions(receipt)));
    (world, rows)
}

impl World {
    /// Makes a request. Returns false if it is denied, after checking that it has changed nothing.
    fn permits(&mut self, client: usize, request: &Request) -> bool {
        let collections = |it: &Self| {
            format!(
                "{:?}",
                NAMES.map(|name| it.members[0].node.collections().find(|it| it.name == name))
            )
        };
        let before = (self.members[0].node.status().applied, collections(self));
        self.requests += 1;
        let id = RequestId::new(self.requests);
        self.clients[client].inputs.push(ClientInput::Request(id, request.clone()));
        self.settle();
        self.until(|it| it.replies.contains_key(&id));
        let Outcome::NotExecuted(NotExecuted::Denied(reason)) = *self.replies[&id].outcome() else {
            return true;
        };
        assert_eq!((reason, collections(self)), (Denial::NoRight, before.1), "{request:?}");
        for name in NAMES {
            assert_eq!(
                self.members[0].node.changes_after(name, before.0),
                Some(vec![]),
                "{request:?}"
            );
        }
        false
    }

    fn permitted(&mut self, rows: &[Row], rights: Rights) -> Vec<bool> {
        let client = self.guest("guest", rights.configure(|it| it.rate = 10_000));
        let permits = |(name, call, in_transaction): &Row| {
            let is_permitted = self.permits(client, call);
            assert!(
                in_transaction.iter().all(|it| self.permits(client, it) == is_permitted),
                "{name} in a transaction"
            );
            is_permitted
        };
        rows.iter().map(permits).collect()
    }
}

#[test]
fn the_manual_has_the_table_of_all_calls_and_rights() {
    let (mut world, rows) = start();
    let columns = columns(1).map(|(name, rights)| (name, world.permitted(&rows, rights)));
    let mut groups: Vec<(String, Vec<String>)> = Vec::new();
    for (position, (call, ..)) in rows.iter().enumerate() {
        let rights = Vec::from_iter(columns.iter().filter(|it| it.1[position]).map(|it| it.0));
        let rights = match rights[..] {
            [] => "no right".into(),
            ["none", ..] if rights.len() == columns.len() => "every user".into(),
            _ => rights.join(", "),
        };
        let call = call
            .split_once(", ")
            .map_or(format!("`{call}`"), |(call, how)| format!("`{call}` ({how})"));
        match groups.iter_mut().find(|it| it.0 == rights) {
            Some(group) => group.1.push(call),
            None => groups.push((rights, vec![call])),
        }
    }
    let mut table = String::from("| permitted by | calls and conditions |\n|---|---|\n");
    groups.iter().for_each(|(rights, calls)| {
        writeln!(table, "| {rights} | {} |", calls.join(", ")).unwrap()
    });
    assert!(
        include_str!("../../../docs/rights.md").contains(&table),
        "docs/rights.md needs this table:\n{table}"
    );
}

#[test]
fn a_right_to_another_prefix_permits_no_call() {
    let (mut world, rows) = start();
    let [(_, none), _, prefix, write, add, ..] = columns(2);
    let expected = world.permitted(&rows, none);
    for (right, rights) in [prefix, write, add] {
        let differences = rows.iter().zip(world.permitted(&rows, rights)).zip(&expected);
        let differences =
            Vec::from_iter(differences.filter(|it| it.0.1 != *it.1).map(|it| it.0.0.0));
        assert_eq!(differences, ["Map::ready"], "{right}");
    }
}

#[test]
fn the_table_has_every_command_and_query_of_the_protocol() {
    let used = format!("{:?}", start().1);
    let used = BTreeSet::from_iter(used.split(|it: char| !it.is_alphanumeric()));
    let protocol = include_str!("../../../src/protocol/data.rs");
    let mut missing = Vec::new();
    for name in "Collection Map Prefix Queue Lock Jobs Schedule Lease Process"
        .split(' ')
        .map(|it| format!("{it}Command"))
        .chain(["ConditionKind", "Query", "MapQuery"].map(String::from))
    {
        let (_, variants) =
            protocol.split_once(&format!("\n    {name} {{")).expect("the protocol has it");
        let lines = variants
            .split_inclusive('\n')
            .enumerate()
            .take_while(|(number, line)| *number == 0 || line.starts_with("     "));
        let words = lines.flat_map(|(_, line)| line.split(|it: char| !it.is_alphanumeric()));
        missing.extend(words.filter(|it| it.starts_with(char::is_uppercase) && !used.contains(it)));
    }
    // `Self` and `Scheduled` are no variants. Only a gateway or a member creates the next two. `JobRoom` has no public
    // call, so `requests.rs` tests its rights.
    assert_eq!(missing, ["Self", "Self", "PushAs", "Scheduled", "ContainsEither", "JobRoom"]);
}
