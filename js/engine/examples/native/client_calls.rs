//! The calls of the clients in `clients.rs`, and what their views show.

use hamok::codecs::Codec;
use hamok::embedding::{Request, end_process, remove_owned_entries};
use hamok::views::NodeView;
use hamok::{
    Ascending, Call, Cbor, Collection, Emitter, Jobs, Leases, Lock, Map, MapRange, Queue, Record,
    Schedule, Ticks,
};
use hamok_js::{Value, list, request_of};

pub(crate) const MAP: Map<(u8, u8), String, Cbor> = Map::new("m");
/// The same map, for ranges. Its bounds lie behind all stored keys of a prefix.
const SORTED: Map<(u8, Ascending<u64>), String, Cbor> = Map::new("m");
pub(crate) const QUEUE: Queue<String, Cbor> = Queue::new("q");
pub(crate) const EMITTER: Emitter<String, String, Cbor> = Emitter::new("e");
const LOCK: Lock<String, Cbor> = Lock::new("lock");
pub(crate) const JOBS: Jobs<String, Cbor> = Jobs::new("j");
const LEASES: Leases<String, Cbor> = Leases::new("l");
const RECORD: Record<()> = Record::new("r");
const SCHEDULE: Schedule<String, Cbor> = Schedule::new("s");

/// A call as TypeScript describes it, and its request.
pub(crate) type Made = (Value, Request);

pub(crate) fn choose(view: &NodeView, draw: &mut dyn FnMut(u64) -> u64) -> Made {
    let mut small = |bound| u8::try_from(draw(bound)).expect("it is small");
    let (first, second) = (small(2), small(3));
    // Some contents span frames, and some calls are too large.
    let length =
        [40_000, 40_000, 70_000].get(usize::from(small(40))).map_or(first.into(), |it| *it);
    let mut all = match small(11) {
        0 => follows(first, second > 0),
        1 | 2 => holdings(view, second),
        8 => follows_with_bounds(first, second, small(3) > 0),
        9 | 10 => latest_values(first),
        group => {
            let (key, value) = (Value::Bytes(vec![0x82, first, second]), text(length));
            let mut calls =
                if group < 6 { on_map(&key, &value, first) } else { on_others(view, &key, &value) };
            return of_engine(calls.swap_remove(usize::from(small(calls.len() as u64))));
        }
    };
    all.swap_remove(usize::from(small(all.len() as u64)))
}

fn of_engine(call: Value) -> Made {
    (call.clone(), request_of(call).expect("it is valid"))
}

/// They use only two keys, so that many are replaced.
fn latest_values(first: u8) -> Vec<Made> {
    let key = || Value::Bytes(vec![0x82, first, 0]);
    vec![
        of_engine(list!["map", "m", "setLatest", (), key(), text(2)]),
        of_engine(list!["map", "m", "setLatest", "owned", key(), text(3)]),
    ]
}

fn text(length: usize) -> Value {
    Value::Bytes(Cbor::encode(&"x".repeat(length)).expect("it is a string"))
}

fn on_map(key: &Value, value: &Value, first: u8) -> Vec<Value> {
    let (k, v, prefix) = (|| key.clone(), || value.clone(), || Value::Bytes(vec![0x82, first]));
    let bound = |is_included| list![Value::Bytes([&[0x48][..], &[first; 8]].concat()), is_included];
    vec![
        list!["map", "m", "set", (), k(), v()],
        list!["map", "m", "set", "after", 9_u32, k(), v()],
        list!["map", "m", "set", "owned", k(), v()],
        list!["map", "m", "setAll", "unchanged", list![k(), v()]],
        list!["map", "m", "setAll", (), list![]],
        list!["map", "m", "insert", (), k(), v()],
        list!["map", "m", "insertAll", "owned", list![k(), v()]],
        list!["map", "m", "updateIf", (), k(), v(), text(0)],
        list!["map", "m", "removeAll", (), list![k()]],
        list!["map", "m", "removeIf", (), k(), v()],
        list!["map", "m", "delete", (), k()],
        list!["map", "m", "deleteAll", (), list![k()]],
        list!["map", "m", "renew", "after", 30_u32, k()],
        list!["map", "m", if first == 0 { "clear" } else { "drop" }, ()],
        list!["map", "m", "create", (), list![k(), v()]],
        list!["map", "m", "buildIndex", ()],
        list!["map", "m", "read", (), k()],
        list!["map", "m", "readAll", (), list![k()]],
        list!["map", "m", "readSize", ()],
        list!["map", "q", "readSize", ()],
        list!["range", "m", "deleteUpTo", prefix(), 1_u32],
        list!["range", "m", "from", prefix(), (), (), false, 0_u32, 2_u32],
        list!["range", "m", "after", prefix(), bound(true), bound(false), true, k(), 2_u32],
        list!["range", "m", "around", prefix(), bound(false), bound(true), false, k(), 1_u32],
        list!["counters", "c", "addWithin", (), k(), "-3", "-9007199254740993", "5"],
        list!["counters", "c", "addInWindow", (), k(), "1", 20_u32],
    ]
}

fn on_others(view: &NodeView, key: &Value, value: &Value) -> Vec<Value> {
    let (k, v, small) = (|| key.clone(), || value.clone(), || text(1));
    let lease =
        view.leases(&LEASES).iter().find_map(Result::ok).map_or("1-2".into(), |it| it.0.into());
    let lease: &dyn Fn() -> Value = &|| Value::clone(&lease);
    let push = || list!["queue", "q", "push", list![small(), text(0)]];
    let calls = || list![push(), list!["map", "m", "set", (), k(), small()]];
    let lacks = || list![list!["map", "m", "lacks", k()], list!["record", "r", "lacks", "z"]];
    let has = list![list!["map", "m", "has", k()], list!["record", "r", "equals", "a", small()]];
    let holds = list![list!["lock", "lock", "held", 9_u32], list!["jobs", "j", "valid", "9-1"]];
    let owned = list![list!["map", "m", "set", "owned", k(), small()], list!["queue", "q", "pop"]];
    vec![
        push(),
        list!["queue", "q", "pop"],
        list!["queue", "q", "popMany", 3_u32],
        list!["queue", "q", "popMany", 0_u32],
        list!["queue", "q", "clear"],
        list!["queue", "q", "readFront"],
        list!["queue", "q", "readSize"],
        list!["record", "r", "create", list!["a", small()]],
        list!["record", "r", "set", "a", v()],
        list!["record", "r", "insert", "ä", v()],
        list!["record", "r", "updateIf", "a", v(), small()],
        list!["record", "r", "delete", "a"],
        list!["record", "r", "clear"],
        list!["record", "r", "read", "a"],
        list!["emitter", "e", "publish", "event", small()],
        list!["emitter", "e", "notify", "event", small()],
        list!["emitter", "e", "hasSubscribers", "event"],
        list!["jobs", "j", "push", small()],
        list!["jobs", "j", "push", small(), 2_u32, 1_u32, 1_u32, "key"],
        list!["jobs", "j", "ask", small()],
        list!["jobs", "j", "request", 9_u32, small(), 2_u32, 1_u32, 1_u32, "key"],
        list!["jobs", "j", "readRequest", "1-300", 5_u32],
        list!["jobs", "j", "forget", "1-300"],
        list!["jobs", "j", "answer", "9-1", small()],
        list!["jobs", "j", "readResult", "1-300", 5_u32],
        list!["jobs", "j", "readRoom", "OwnResults"],
        list!["jobs", "j", "readRoom", "Result", "9-1", 70_000_u32],
        list!["jobs", "j", "readRoom", "LongWait", "9-1"],
        list!["jobs", "j", "complete", "9-1"],
        list!["jobs", "j", "remove", "1"],
        list!["jobs", "j", "retryFailed", "1"],
        list!["leases", "l", "open", small(), 60_u32],
        list!["leases", "l", "renew", lease()],
        list!["leases", "l", "end", lease()],
        list!["map", "m", "set", "lease", lease(), k(), small()],
        list!["schedule", "s", "after", small(), 5_u32, lacks(), calls()],
        list!["schedule", "s", "every", small(), 40_u32, lacks(), calls()],
        list!["schedule", "s", "whenProcessEnds", small(), list![], calls()],
        list!["schedule", "s", "whenLeaseEnds", small(), lease(), list![], calls()],
        list!["schedule", "s", "cancel", small()],
        list!["group", "", "transaction", lacks(), owned],
        list!["group", "", "transaction", has, calls()],
        list!["group", "", "transaction", holds, calls()],
        list!["group", "", "sync"],
    ]
}

/// The engine has no list for these calls, so this describes them as the variant `Method`.
fn method<R>(call: Call<R>, needs_lease: bool, method: Value) -> Made {
    (list!["method", needs_lease, method], call.into_parts().expect("it is valid").0)
}

fn follow(it: &impl Collection, prefix: &[u8], is_wanted: bool) -> Made {
    let (subject, kind) =
        (list![it.name(), Value::Bytes(prefix.into())], format!("{:?}", it.kind()));
    let call = if is_wanted { it.follow() } else { it.unfollow() };
    method(call, false, list!["Follow", subject, list![kind], is_wanted])
}

fn follows(first: u8, is_wanted: bool) -> Vec<Made> {
    let prefix = || follow(&MAP.prefix(first).expect("it is a number"), &[0x82, first], is_wanted);
    let event = list!["Follow", list!["e", Value::Bytes("event".into())], list!["Emitter"], true];
    vec![
        prefix(),
        prefix(),
        follow(&MAP, &[], is_wanted),
        follow(&QUEUE, &[], is_wanted),
        follow(&RECORD, &[], is_wanted),
        follow(&LOCK, &[], is_wanted),
        follow(&JOBS, &[], is_wanted),
        follow(&LEASES, &[], is_wanted),
        follow(&SCHEDULE, &[], is_wanted),
        follow(&EMITTER, &[], is_wanted),
        method(EMITTER.subscribe("event", ""), false, event),
    ]
}

/// TypeScript computes their prefixes and bounds by itself.
fn follows_with_bounds(first: u8, second: u8, is_wanted: bool) -> Vec<Made> {
    let key = Value::Bytes(vec![0x82, first, second]);
    let bound = |number: u64, is_included: bool| {
        list![Value::Bytes(Cbor::encode(&Ascending(number)).expect("it is a number")), is_included]
    };
    let range = |start: Value, end: Value| list![Value::Bytes(vec![0x82, first]), start, end];

    vec![
        follow_range(&MAP.only((first, second)), key, is_wanted),
        follow_range(
            &SORTED.prefix_range(first, ..=255),
            range(().into(), bound(255, true)),
            is_wanted,
        ),
        follow_range(&SORTED.prefix_range(first, 7..), range(bound(7, true), ().into()), is_wanted),
        follow_range(
            &SORTED.prefix_range(first, 7..9),
            range(bound(7, true), bound(9, false)),
            is_wanted,
        ),
    ]
}

fn follow_range<K>(range: &MapRange<K, String, Cbor>, keys: Value, is_wanted: bool) -> Made {
    let call = if is_wanted { range.follow() } else { range.unfollow() };
    (list!["follow", is_wanted, keys], call.into_parts().expect("it is valid").0)
}

fn holdings(view: &NodeView, choice: u8) -> Vec<Made> {
    let lock = |command| list!["Command", "lock", list!["Lock", command]];
    let jobs = |command| list!["Command", "j", list!["Jobs", command]];
    let (mut all, time) = (Vec::new(), Ticks::new(40));
    for request in view.lock(&LOCK).own_requests().take(1) {
        all.push(method(LOCK.release(request), false, lock(list!["Release", request.index()])));
    }
    for claim in view.jobs(&JOBS).own_claims().take(1) {
        all.push(method(JOBS.release(claim), false, jobs(list!["Release", claim.index()])));
        let Some((it, _)) = view.jobs(&JOBS).attempt(claim) else { continue };
        let Value::Text(job) = it.job().into() else { unreachable!("an id is a text") };
        let receipt = || list![claim.index(), job.parse::<u64>().expect("it is a number")];
        all.push(method(JOBS.complete(it), false, jobs(list!["Complete", receipt()])));
        all.push(method(JOBS.extend(it, time), false, jobs(list!["Extend", receipt(), time])));
        all.push(method(JOBS.decline(it, "new"), false, jobs(list!["Decline", receipt(), "new"])));
        let retry = jobs(list!["Retry", receipt(), 1_u32, "bad"]);
        all.push(method(JOBS.retry(it, Ticks::new(1), "bad"), false, retry));
    }
    let acquire = |waits| lock(list!["Acquire", text(0), waits, 1_u32]);
    all.push(method(LOCK.acquire(""), true, acquire(true)));
    all.push(method(LOCK.try_acquire(""), true, acquire(false)));
    all.push(method(JOBS.claim(1, time), true, jobs(list!["Claim", 1_u32, time, true])));
    if choice == 0 {
        all.push(method(hamok::clients::close_session(), false, list!["CloseOwnSession"]));
        all.push(method(end_process(), false, list!["Process", list!["End"]]));
        all.push(method(remove_owned_entries(), false, list!["Process", list!["RemoveEntries"]]));
    }
    all
}

/// Returns the local reads. Values appear as their lengths.
pub(crate) fn describe(view: &NodeView) -> Value {
    let entry = |it: Result<((u8, u8), String), _>| {
        let ((first, second), value) = it.expect("it is readable");
        list![u32::from(first), u32::from(second), value.len()]
    };
    let prefix = |first| {
        let prefix = MAP.prefix(first).expect("it is a number");
        view.map(&MAP).with_prefix(&prefix).ok().map(|it| Value::list(it.map(entry)))
    };
    let (lock, jobs) = (view.lock(&LOCK), view.jobs(&JOBS));
    let values = || view.queue(&QUEUE).iter().map(|it| it.expect("it is readable").len());
    let holders = || lock.holders().map(|it| it.expect("it is readable").owner.peer.id);
    let leases = || view.leases(&LEASES).iter().map(|it| it.expect("it is readable").0);
    let claimed = |claim| {
        let job = jobs.claimed(claim).next()?;
        Some(list![job.receipt.job(), job.attempt, job.time_left, job.pusher, job.is_asked])
    };
    let mut claims: Vec<_> = jobs.own_claims().collect();
    claims.sort_by_key(|claim| claim.index());
    let has = |key: (u8, u8)| view.map(&MAP).contains_key(key).ok();
    list![
        view.follows(&MAP).then(|| Value::list(view.map(&MAP).iter().map(entry))),
        prefix(0),
        prefix(1),
        Value::list([(0, 0), (0, 1), (1, 0), (1, 1)].map(has)),
        view.follows(&QUEUE).then(|| Value::list(values())),
        view.follows(&LOCK).then(|| Value::list(holders())),
        view.follows(&LEASES).then(|| Value::list(leases())),
        Value::list(lock.own_requests().map(|it| list![it.index(), lock.fence(it)])),
        Value::list(claims.into_iter().map(|it| list![it.index(), claimed(it)])),
        describe_details(view),
    ]
}

fn describe_details(view: &NodeView) -> Value {
    let map = view.map(&MAP);
    let time_left = |key: (u8, u8)| map.time_left(key).expect("it has details");
    let subscriptions = || {
        let all = view.emitter(&EMITTER).subscriptions().flatten();
        all.map(|(_, subscriber, metadata)| list![subscriber, metadata.len()])
    };
    let counts = view.jobs(&JOBS).counts();

    list![
        view.has_details(&MAP)
            .then(|| Value::list([(0, 0), (0, 1), (1, 0), (1, 1)].map(time_left))),
        view.has_details(&LOCK).then(|| view.lock(&LOCK).waiting()),
        view.has_details(&JOBS).then(|| list![
            counts.ready,
            counts.delayed,
            counts.blocked,
            counts.claimed,
            counts.failed
        ]),
        view.has_details(&SCHEDULE).then(|| view.schedule(&SCHEDULE).keys().count()),
        view.has_details(&EMITTER).then(|| Value::list(subscriptions())),
    ]
}
