//! A client with random rights makes every call, alone and in a transaction. The table of the
//! [manual](hamok::manual::rights) decides which calls are denied.

use hamok::clients::Rights;
use hamok::embedding::Request;
use hamok::operating::{CollectionKind, Index};
use hamok::results::{Denial, JobReceipt, LockRequest};
use hamok::{
    Call, Cbor, Collection, Condition, Emitter, Field, Jobs, Lease, Leases, Lock, Map, NotExecuted,
    Queue, Record, RemoteMap, Schedule, Ticks, Transaction,
};

use self::Grant::{
    Add, AddCbor, Hold, Pop, Publish, PushJobs, PushValues, Read, ReadPrefix, Work, Write, WriteKey,
};
use super::bench::{GatewayBench, MANY, trusted};
use super::bench_client::BenchClient;
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    all_calls,
}

const MAP: Map<(u8, u8), i64> = Map::new("map");
const CBOR: Map<(u8, u8), i64, Cbor> = Map::new("cbor");
const QUEUE: Queue<u8> = Queue::new("queue");
const JOBS: Jobs<u8> = Jobs::new("jobs");
const LOCK: Lock<u8> = Lock::new("lock");
const EMITTER: Emitter<u8> = Emitter::new("emitter");
const RECORD: Record<()> = Record::new("record");
const REMOTE: RemoteMap<u8, u8> = RemoteMap::new("remote");
const SCHEDULE: Schedule<u8> = Schedule::new("schedule");
const LEASES: Leases<u8> = Leases::new("leases");
const FIELD: Field<u8> = Field::new("field");
const KEY: (u8, u8) = (1, 1);
const TIME: Ticks = Ticks::new(5_000);

/// The rights to prefixes and keys are those of [`KEY`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Grant {
    Read(&'static str),
    ReadPrefix,
    Write,
    WriteKey,
    Add,
    AddCbor,
    PushValues,
    PushJobs,
    Pop,
    Publish,
    Hold,
    Work,
}

/// Each call, and the grants of which it needs one.
#[derive(Default)]
struct Table(Vec<(Request, &'static [Grant])>);

fn all_calls(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let table = Table::new(&mut bench);
    let is_trusted = rng.chance(150_000);

    let mut rights = if is_trusted { trusted() } else { rights_to_other_data() };
    let mut grants = Vec::new();
    let ppm = *rng.pick(&[100_000, 300_000, 600_000]);
    for (grant, add) in GRANTS {
        if rng.chance(ppm) {
            grants.push(grant);
            rights = add(rights);
        }
    }

    let mut client = BenchClient::new(rights);
    for (request, sufficient) in table.0 {
        let is_permitted = is_trusted || sufficient.iter().any(|grant| grants.contains(grant));
        let expected = (!is_permitted).then_some(NotExecuted::Denied(Denial::NoRight));
        assert_eq!(client.obstacle(&mut bench, &request), expected, "{request:?} with {grants:?}");
    }

    client.expect(&mut bench, hamok::sync(), None);
    client.expect(&mut bench, MAP.unfollow(), None);
    client.expect(&mut bench, hamok::embedding::remove_owned_entries(), None);
    client.expect(&mut bench, hamok::embedding::end_process(), None);

    let mut of_members = Table::default();
    of_members.call(NONE, hamok::operating::leave());
    of_members.call(NONE, hamok::operating::take_snapshot());
    of_members.call(NONE, EMITTER.clear());
    let mut program = BenchClient::new(trusted());
    for (request, _) in of_members.0 {
        assert_eq!(
            program.obstacle(&mut bench, &request),
            Some(NotExecuted::NotForClients),
            "{request:?}"
        );
    }
    bench.finish();
}

/// Returns rights to other prefixes, other names and other kinds. They permit none of the calls.
fn rights_to_other_data() -> Rights {
    let prefix = MAP.prefix(2).expect("it is a number");
    Rights::user("ada")
        .write(&prefix, MANY)
        .add(&prefix, MANY)
        .write(&Map::<u8, u8>::new("queue"), MANY)
        .push(&Queue::<u8>::new("jobs"), MANY)
        .pop(&Queue::<u8>::new("other"))
        .read(&Queue::<u8>::new("other"))
}

impl Table {
    fn new(bench: &mut GatewayBench) -> Self {
        bench.on_member(MAP.build_index());
        bench.on_member(MAP.set(KEY, 1));
        bench.on_member(JOBS.push(1));
        bench.on_member(EMITTER.subscribe("event", ()));
        let lease = bench.on_member(LEASES.open(1, TIME));
        let claim = bench.on_member(JOBS.claim(1, TIME));
        let receipt = bench.node.jobs(&JOBS).claimed(claim).next().expect("it has the job").receipt;
        bench.on_member(JOBS.complete(receipt));

        let mut table = Self::default();
        table.add_maps(bench, lease);
        table.add_holdings(receipt);
        table.add_others(lease);
        table
    }

    fn add_maps(&mut self, bench: &GatewayBench, lease: Lease) {
        const WRITERS: &[Grant] = &[Write, WriteKey];
        const OF_KEY: &[Grant] = &[Read("map"), ReadPrefix, Write, Add, WriteKey];
        const OF_PREFIX: &[Grant] = &[Read("map"), ReadPrefix, Write, Add];
        let prefix = MAP.prefix(1).expect("it is a number");
        let export = bench.node.map(&MAP).export().expect("it is a map");
        let by_version = MAP.update_if_by(bench.node.map(&MAP), KEY, 3, |_| true);

        self.command(WRITERS, MAP.set(KEY, 2));
        self.command(WRITERS, MAP.owned().set(KEY, 2));
        self.command(WRITERS, MAP.expires_after(TIME).insert(KEY, 2));
        self.command(WRITERS, MAP.update_if(KEY, 3, 2));
        self.command(WRITERS, by_version.expect("it is readable").expect("the key exists"));
        self.command(WRITERS, MAP.expires_after(TIME).renew(KEY));
        self.command(WRITERS, MAP.remove_if(KEY, 2));
        self.command(WRITERS, MAP.remove(KEY));
        self.command(WRITERS, MAP.delete(KEY));
        self.command(&[Write], MAP.set_all([(KEY, 1), ((1, 2), 1)]));
        self.command(&[Write], prefix.delete_up_to(9));
        self.command(&[Add], MAP.add(KEY, 1));
        self.command(&[AddCbor], CBOR.add(KEY, 1));

        self.call(OF_KEY, MAP.read(KEY));
        self.call(OF_PREFIX, MAP.read_all([KEY, (1, 2)]));
        self.call(OF_PREFIX, prefix.read());
        self.call(OF_PREFIX, prefix.follow());
        self.call(&[Read("map")], MAP.read_len());
        self.call(&[Read("map")], MAP.follow());
        self.condition(OF_KEY, MAP.has(KEY, 1));
        self.condition(OF_KEY, MAP.has_key(KEY));
        self.condition(OF_KEY, MAP.lacks(KEY));
        self.condition(OF_KEY, MAP.is_within(KEY, 0..=9));
        self.condition(&[Read("map")], MAP.exists());
        self.condition(&[Read("map")], MAP.has_contents());

        self.command(NONE, MAP.owned_by(lease).set(KEY, 2));
        self.command(NONE, MAP.clear());
        self.call(NONE, MAP.create([(KEY, 1)]));
        self.call(NONE, MAP.import(&export, true).expect("it is of this map"));
        self.call(NONE, MAP.build_index());
        self.call(NONE, MAP.drop_if_empty());
        self.call(NONE, MAP.drop_collection());
    }

    fn add_holdings(&mut self, receipt: JobReceipt) {
        let request = LockRequest::at(Index::new(1));
        self.call(&[Hold], LOCK.acquire(1));
        self.call(&[Hold], LOCK.try_acquire(1));
        self.call(&[Hold], LOCK.release(request));
        self.call(&[Read("lock")], LOCK.follow());
        self.condition(&[Read("lock"), Hold], LOCK.is_held_by(request));

        self.command(&[PushJobs], JOBS.push(1));
        self.call(&[Work], JOBS.claim(1, TIME));
        self.command(&[Work], JOBS.release(receipt.claim()));
        self.command(&[Work], JOBS.complete(receipt));
        self.command(&[Work], JOBS.retry(receipt, TIME, "failed"));
        self.command(&[Work], JOBS.extend(receipt, TIME));
        self.call(&[Read("jobs")], JOBS.follow());
        self.condition(&[Read("jobs"), Work], JOBS.is_valid(receipt));
        self.command(NONE, JOBS.remove(receipt.job()));
        self.command(NONE, JOBS.retry_failed(receipt.job()));
        let clear = hamok::operating::clear_collection("jobs", CollectionKind::Jobs);
        self.call(NONE, clear.expect("the name is short").expect("jobs can be cleared"));
    }

    fn add_others(&mut self, lease: Lease) {
        self.command(&[PushValues], QUEUE.push(1));
        self.command(&[Pop], QUEUE.pop());
        self.command(NONE, QUEUE.clear());
        self.call(&[Read("queue")], QUEUE.read_front());
        self.call(&[Read("queue")], QUEUE.follow());
        self.call(&[Read("queue"), PushValues, Pop], QUEUE.ready());

        self.call(&[Publish], EMITTER.publish("event", 1));
        self.call(&[Publish], EMITTER.notify("event", 1));
        self.call(&[Read("emitter")], EMITTER.subscribe("event", ()));
        self.call(&[Read("emitter")], EMITTER.has_subscribers("event"));
        self.call(&[Read("record")], RECORD.read(&FIELD));
        self.call(&[Read("record")], RECORD.follow());
        self.command(NONE, RECORD.set(&FIELD, 1));
        self.call(&[Read("remote")], REMOTE.get(1));
        self.call(&[Read("remote")], REMOTE.follow());
        self.call(NONE, REMOTE.keys(None, 9));
        self.call(NONE, REMOTE.set(1, 1));

        self.call(&[Read("schedule")], SCHEDULE.follow());
        self.command(NONE, SCHEDULE.after(1, TIME, Transaction::new()));
        self.command(NONE, SCHEDULE.cancel(1));
        self.call(&[Read("leases")], LEASES.follow());
        self.call(NONE, LEASES.open(1, TIME));
        self.call(NONE, LEASES.renew(lease));
        self.command(NONE, LEASES.end(lease));
        self.call(NONE, hamok::embedding::submit(b"message".to_vec()));
        self.call(NONE, hamok::embedding::open_session());
    }

    #[track_caller]
    fn call<R>(&mut self, sufficient: &'static [Grant], call: Call<R>) {
        self.0.push((call.into_parts().expect("the call is valid").0, sufficient));
    }

    /// Adds a command, and a transaction in which it follows a permitted one.
    #[track_caller]
    fn command<R>(&mut self, sufficient: &'static [Grant], call: Call<R>) {
        let mut transaction = Transaction::new();
        transaction.add(MAP.delete((2, 0)));
        transaction.add(call.clone());
        self.call(sufficient, call);
        self.call(sufficient, transaction.commit());
    }

    fn condition(&mut self, sufficient: &'static [Grant], condition: Condition) {
        let mut transaction = Transaction::new();
        transaction.require(condition);
        self.call(sufficient, transaction.commit());
    }
}

const NONE: &[Grant] = &[];

type AddRight = fn(Rights) -> Rights;

const GRANTS: [(Grant, AddRight); 20] = [
    (Read("map"), |rights| rights.read(&MAP)),
    (Read("queue"), |rights| rights.read(&QUEUE)),
    (Read("jobs"), |rights| rights.read(&JOBS)),
    (Read("lock"), |rights| rights.read(&LOCK)),
    (Read("emitter"), |rights| rights.read(&EMITTER)),
    (Read("record"), |rights| rights.read(&RECORD)),
    (Read("remote"), |rights| rights.read(&REMOTE)),
    (Read("schedule"), |rights| rights.read(&SCHEDULE)),
    (Read("leases"), |rights| rights.read(&LEASES)),
    (ReadPrefix, |rights| rights.read(&MAP.prefix(1).expect("it is a number"))),
    (Write, |rights| rights.write(&MAP.prefix(1).expect("it is a number"), MANY)),
    (WriteKey, |rights| rights.write_key(&MAP, KEY).expect("it has numbers")),
    (Add, |rights| rights.add(&MAP.prefix(1).expect("it is a number"), MANY)),
    (AddCbor, |rights| rights.add(&CBOR, MANY)),
    (PushValues, |rights| rights.push(&QUEUE, MANY)),
    (PushJobs, |rights| rights.push(&JOBS, MANY)),
    (Pop, |rights| rights.pop(&QUEUE)),
    (Publish, |rights| rights.publish(&EMITTER)),
    (Hold, |rights| rights.lock(&LOCK, MANY)),
    (Work, |rights| rights.work(&JOBS, MANY)),
];
