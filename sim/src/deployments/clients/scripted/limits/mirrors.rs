//! A client and its member change collections of each kind. The client's events, local reads and holdings must equal
//! those of the member.

use std::collections::BTreeSet;
use std::mem::take;

use hamok::embedding::JobClaim;
use hamok::events::Event;
use hamok::operating::CollectionKind;
use hamok::results::LockRequest;
use hamok::{
    Call, Collection, Emitter, Field, Jobs, Leases, Lock, Map, Node, Queue, Record, RemoteMap,
    Schedule, Ticks, Transaction,
};

use super::bench::{GatewayBench, trusted};
use super::bench_client::BenchClient;
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    random_changes,
    events,
    reused_names,
}

const MAP: Map<u64, u64> = Map::new("map");
const QUEUE: Queue<u64> = Queue::new("queue");
const RECORD: Record<()> = Record::new("record");
const LOCK: Lock<u64> = Lock::new("lock").with_permits(2);
const JOBS: Jobs<u64> = Jobs::new("jobs");
const LEASES: Leases<u64> = Leases::new("leases");
const REMOTE: RemoteMap<u64, u64> = RemoteMap::new("remote");
const SCHEDULE: Schedule<u64> = Schedule::new("schedule");
const EMITTER: Emitter<u64> = Emitter::new("emitter");
const FIELD: Field<u64> = Field::new("field");
const TIME: Ticks = Ticks::new(5_000);

struct Mirrors {
    bench: GatewayBench,
    client: BenchClient,
    followed: BTreeSet<String>,
    /// Those that the client has made, also ended ones.
    requests: Vec<LockRequest>,
    claims: Vec<JobClaim>,
}

fn random_changes(rng: &mut Rng) {
    let mut mirrors = Mirrors {
        bench: GatewayBench::new(),
        client: BenchClient::new(trusted()),
        followed: BTreeSet::new(),
        requests: Vec::new(),
        claims: Vec::new(),
    };

    for _ in 0..60 {
        mirrors.toggle_follow(rng);
        if rng.chance(150_000) {
            mirrors.client.disconnect(&mut mirrors.bench);
        }
        mirrors.change_data(rng);
        mirrors.change_holdings(rng);
        // The leader removes what has ended.
        mirrors.bench.tick();

        mirrors.client.expect(&mut mirrors.bench, hamok::sync(), None);
        mirrors.compare_followed();
        mirrors.compare_holdings();
    }
    mirrors.bench.finish();
}

/// A client gets the events to which it has subscribed, each once, and not those whose names only begin alike.
fn events(rng: &mut Rng) {
    let names = ["a", "ab", "b"];
    let mut bench = GatewayBench::new();
    let mut client = BenchClient::new(trusted());
    for name in names {
        bench.on_member(EMITTER.subscribe(name, ()));
    }

    let mut wanted = BTreeSet::new();
    for _ in 0..12 {
        let name = *rng.pick(&names);
        if rng.chance(600_000) {
            assert_eq!(
                client.call(&mut bench, EMITTER.subscribe(name, ())),
                Ok(wanted.insert(name))
            );
        } else {
            assert_eq!(client.call(&mut bench, EMITTER.unsubscribe(name)), Ok(wanted.remove(name)));
        }
        let wants_all = rng.chance(200_000);
        client.expect(
            &mut bench,
            if wants_all { EMITTER.follow() } else { EMITTER.unfollow() },
            None,
        );

        for name in names {
            client.events.clear();
            client.expect(&mut bench, EMITTER.publish(name, 1), None);
            assert_eq!(
                client.events.len(),
                usize::from(wants_all || wanted.contains(name)),
                "{name} of {wanted:?}"
            );
        }
    }
    bench.finish();
}

/// The name of an empty collection passes to one of another type or kind, while a client follows it.
fn reused_names(_: &mut Rng) {
    let mut bench = GatewayBench::new();
    let mut client = BenchClient::new(trusted());
    let texts = Queue::<String>::new("queue");
    let map = Map::<u64, u64>::new("queue");
    client.expect(&mut bench, QUEUE.follow(), None);
    bench.on_member(QUEUE.push(1));
    bench.on_member(QUEUE.pop());
    assert!(bench.on_member(QUEUE.drop_if_empty()));

    client.expect(&mut bench, texts.push("text"), None);
    assert_eq!(client.view(&bench).queue(&texts).iter().next(), Some(Ok("text".into())));
    bench.on_member(texts.pop());
    assert!(bench.on_member(texts.drop_if_empty()));

    client.expect(&mut bench, map.set(1, 2), None);
    assert_eq!(client.view(&bench).map(&map).get(1), Ok(Some(2)));
    bench.finish();
}

impl Mirrors {
    fn toggle_follow(&mut self, rng: &mut Rng) {
        let is_wanted = rng.chance(700_000);
        match rng.below(8) {
            0 => self.set_follow(&MAP, is_wanted),
            1 => self.set_follow(&QUEUE, is_wanted),
            2 => self.set_follow(&RECORD, is_wanted),
            3 => self.set_follow(&LOCK, is_wanted),
            4 => self.set_follow(&JOBS, is_wanted),
            5 => self.set_follow(&LEASES, is_wanted),
            6 => self.set_follow(&REMOTE, is_wanted),
            _ => self.set_follow(&SCHEDULE, is_wanted),
        }
    }

    fn set_follow(&mut self, collection: &impl Collection, is_wanted: bool) {
        let call = if is_wanted {
            self.followed.insert(collection.name().into());
            collection.follow()
        } else {
            self.followed.remove(collection.name());
            collection.unfollow()
        };
        self.client.expect(&mut self.bench, call, None);
        assert_eq!(self.client.view(&self.bench).follows(collection), is_wanted);
        self.client.events.clear();
    }

    fn change_data(&mut self, rng: &mut Rng) {
        let key = rng.between(0, 3);
        let value = rng.raw();
        let lease = self.bench.node.leases(&LEASES).iter().flatten().next();
        match (rng.below(16), lease) {
            (0 | 1, _) => self.call(MAP.set(key, value), rng),
            (2, _) => self.call(MAP.owned().set(key, value), rng),
            (3, _) => self.call(MAP.remove(key), rng),
            (4, _) => self.call(MAP.drop_collection(), rng),
            (5 | 6, _) => self.call(QUEUE.push_all([key, value]), rng),
            (7, _) => self.call(QUEUE.pop(), rng),
            (8, _) => self.call(QUEUE.clear(), rng),
            (9, _) => self.call(RECORD.set(&FIELD, value), rng),
            (10, _) => self.call(RECORD.clear(), rng),
            (11, _) => self.call(REMOTE.set(key, value), rng),
            (12, _) => self.call(SCHEDULE.when_process_ends(key, Transaction::new()), rng),
            (13, Some((lease, _))) => self.call(LEASES.end(lease), rng),
            _ => self.call(LEASES.open(value, TIME), rng),
        }
    }

    fn change_holdings(&mut self, rng: &mut Rng) {
        let Self { bench, client, requests, claims, .. } = self;
        let view = client.view(bench);
        let of_client = view.lock(&LOCK).own_requests().next();
        let of_member = bench.node.lock(&LOCK).own_requests().next();
        let attempt = claims.iter().find_map(|claim| view.jobs(&JOBS).attempt(*claim));

        match (rng.below(16), of_client, of_member, attempt) {
            (0..2, ..) => {
                requests.push(client.call(bench, LOCK.acquire(rng.raw())).expect("it succeeds"))
            }
            (2..4, ..) => _ = bench.on_member(LOCK.acquire(0)),
            (4..6, Some(request), ..) => client.expect(bench, LOCK.release(request), None),
            (6..8, _, Some(request), _) => _ = bench.on_member(LOCK.release(request)),
            (8..11, ..) => {
                claims.push(client.call(bench, JOBS.claim(2, TIME)).expect("it succeeds"))
            }
            (11..14, .., Some((receipt, _))) => client.expect(bench, JOBS.complete(receipt), None),
            (14, ..) if rng.chance(400_000) => {
                client.expect(bench, hamok::embedding::end_process(), None)
            }
            _ => _ = bench.on_member(JOBS.push(rng.raw())),
        }
    }

    /// Makes a call on the client or on the member.
    #[track_caller]
    fn call<R>(&mut self, call: Call<R>, rng: &mut Rng) {
        if rng.chance(500_000) {
            self.client.expect(&mut self.bench, call, None);
        } else {
            self.bench.on_member(call);
        }
    }

    fn compare_followed(&mut self) {
        let mut found = take(&mut self.client.events);
        found.retain(|event| !matches!(event, Event::LocksConfirmed));
        let mut expected = take(&mut self.bench.events);
        expected.retain(|event| matches!(event, Event::Changed(change) if self.followed.contains(change.collection())));
        assert_eq!(found, expected);

        let view = self.client.view(&self.bench);
        for name in &self.followed {
            assert_eq!(contents(&view, name), contents(&self.bench.node, name), "{name}");
        }
        for collection in view.collections() {
            let may_be_owned = matches!(collection.name, "lock" | "jobs");
            assert!(
                may_be_owned || self.followed.contains(collection.name),
                "it keeps {collection:?}"
            );
        }
    }

    fn compare_holdings(&self) {
        let view = self.client.view(&self.bench);
        let member = &self.bench.node;
        for &request in &self.requests {
            let holds =
                member.lock(&LOCK).holders().flatten().any(|holder| holder.request == request);
            assert_eq!(view.lock(&LOCK).contains(request), member.lock(&LOCK).contains(request));
            assert_eq!(view.lock(&LOCK).fence(request).is_some(), holds);
            if member.lock(&LOCK).contains(request) {
                assert_eq!(self.client.grants.contains(&request.index()), holds);
            }
        }

        for &claim in &self.claims {
            let jobs = |node: &Node| {
                Vec::from_iter(
                    node.jobs(&JOBS)
                        .claimed(claim)
                        .map(|job| (job.receipt, job.attempt, job.value)),
                )
            };
            assert_eq!(jobs(&view), jobs(member));
            assert_eq!(view.jobs(&JOBS).is_waiting(claim), member.jobs(&JOBS).is_waiting(claim));
            assert!(jobs(member).is_empty() || self.client.grants.contains(&claim.index()));
        }

        assert_eq!(
            view.owns_any(CollectionKind::Lock),
            view.lock(&LOCK).own_requests().count() > 0
        );
        assert_eq!(view.owns_any(CollectionKind::Jobs), view.jobs(&JOBS).own_claims().count() > 0);
    }
}

/// Returns what a follower can read of a collection.
fn contents(node: &Node, name: &str) -> String {
    match name {
        "map" => format!("{:?}", Vec::from_iter(node.map(&MAP).iter())),
        "queue" => format!("{:?}", Vec::from_iter(node.queue(&QUEUE).iter())),
        "record" => format!("{:?}", Vec::from_iter(node.record(&RECORD).iter())),
        "lock" => format!("{:?}", Vec::from_iter(node.lock(&LOCK).holders())),
        "leases" => format!("{:?}", Vec::from_iter(node.leases(&LEASES).iter())),
        _ => String::new(),
    }
}
