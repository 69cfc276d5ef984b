//! Every local read.

use hamok::operating::CollectionKind;
use hamok::{Ascending, Node};

use crate::data::*;

/// The source code of each read, and its result.
pub(crate) type Reads = Vec<(&'static str, String)>;

macro_rules! reads {
    ($($read:expr),+ $(,)?) => {
        vec![$((stringify!($read), format!("{:?}", $read))),+]
    };
}

const KEYS: [u64; 3] = [0, 1, 2];

pub(crate) fn players(view: &Node, _: &Ids) -> Reads {
    let map = view.map(&PLAYERS);
    let with_version = |key| {
        let call = PLAYERS.update_if_by(map, key, player(0), |_| true).ok()??;
        Some(call.into_parts().ok()?.0)
    };
    reads![
        (map.len(), map.is_empty()),
        KEYS.map(|key| (map.get(key), map.contains_key(key))),
        KEYS.map(|key| map.time_left(key)),
        KEYS.map(|key| map.owner(key)),
        KEYS.map(with_version),
        map.get_all(KEYS),
        (all(map.keys()), all(map.values()), all(map.iter())),
        map.export(),
    ]
}

pub(crate) fn ranks(view: &Node, _: &Ids) -> Reads {
    reads![all(view.map(&RANKS).iter()), view.map(&RANKS).export()]
}

pub(crate) fn prefix<const LEAGUE: u64>(view: &Node, _: &Ids) -> Reads {
    let map = view.map(&RANKS);
    let key = (LEAGUE, Ascending(1));
    let range = || map.range(&RANKS.prefix_range(LEAGUE, 0..3));
    reads![
        KEYS.map(|rank| map.get((LEAGUE, Ascending(rank)))),
        map.with_prefix(&league(LEAGUE)).map(all),
        range().map(|range| (range.len(), range.is_empty(), range.rank(key), all(range.iter()))),
        range().map(|range| (range.iter_after(key).map(all), range.around(key, 1))),
    ]
}

pub(crate) fn queue(view: &Node, _: &Ids) -> Reads {
    let queue = view.queue(&QUEUE);
    reads![(queue.len(), queue.is_empty()), queue.peek(), all(queue.iter()), queue.export()]
}

pub(crate) fn record(view: &Node, _: &Ids) -> Reads {
    let record = view.record(&RECORD);
    reads![
        (record.len(), record.is_empty()),
        record.instance(),
        all(record.iter()),
        record.export()
    ]
}

pub(crate) fn team(view: &Node, _: &Ids) -> Reads {
    reads![view.record(&TEAM).get(&CAPTAIN)]
}

pub(crate) fn remote(view: &Node, _: &Ids) -> Reads {
    let remote = view.remote_map(&REMOTE);
    reads![remote.executed(), remote.queued()]
}

pub(crate) fn topics(view: &Node, _: &Ids) -> Reads {
    let emitter = view.emitter(&TOPICS);
    reads![
        (emitter.len(), emitter.is_empty()),
        emitter.subscribers("a"),
        all(emitter.subscriptions())
    ]
}

pub(crate) fn jobs(view: &Node, ids: &Ids) -> Reads {
    let jobs = view.jobs(&JOBS);
    // A client also subtracts the time since its last ping from what is left of an attempt.
    let claimed = |claim| {
        let jobs = jobs.claimed(claim);
        all(jobs.map(|job| {
            (
                job.receipt,
                job.fence,
                job.attempt,
                job.value,
                job.pusher,
                job.is_asked,
                job.time_left.get() > 99,
            )
        }))
    };
    reads![
        jobs.counts(),
        all(jobs.iter()),
        all(jobs.failed()),
        each(&ids.jobs, |job| jobs.get(job)),
        each(&ids.claims, |claim| jobs.is_waiting(claim)),
        each(&ids.claims, |claim| jobs.attempt(claim).map(|(receipt, _)| receipt)),
        each(&ids.claims, claimed),
    ]
}

pub(crate) fn lock(view: &Node, ids: &Ids) -> Reads {
    let lock = view.lock(&LOCK);
    reads![
        (lock.holder(), all(lock.holders())),
        lock.waiting(),
        each(&ids.requests, |request| lock.contains(request)),
    ]
}

pub(crate) fn leases(view: &Node, ids: &Ids) -> Reads {
    let leases = view.leases(&LEASES);
    reads![
        all(leases.iter()),
        each(&ids.leases, |lease| (leases.contains(lease), leases.get(lease)))
    ]
}

pub(crate) fn schedule(view: &Node, _: &Ids) -> Reads {
    let schedule = view.schedule(&SCHEDULE);
    reads![
        (schedule.len(), schedule.is_empty()),
        KEYS.map(|key| schedule.contains_key(key)),
        all(schedule.keys()),
    ]
}

/// Reads what the process owns, which needs no follow. The results contain no ids.
pub(crate) fn own(view: &Node, ids: &Ids) -> Reads {
    let lock = view.lock(&LOCK);
    let jobs = view.jobs(&JOBS);
    let kinds =
        [CollectionKind::Map, CollectionKind::Lock, CollectionKind::Jobs, CollectionKind::Schedule];
    reads![
        kinds.map(|kind| view.owns_any(kind)),
        each(&ids.requests, |request| lock.own_requests().any(|own| own == request)),
        each(&ids.requests, |request| lock.fence(request).is_some()),
        all(jobs.own_claims().map(|claim| all(jobs.claimed(claim).map(|job| job.value)))),
        view.schema_version(),
    ]
}

fn all<T>(items: impl Iterator<Item = T>) -> Vec<T> {
    items.collect()
}

fn each<T: Copy, R>(ids: &[T], read: impl Fn(T) -> R) -> Vec<R> {
    ids.iter().copied().map(read).collect()
}
