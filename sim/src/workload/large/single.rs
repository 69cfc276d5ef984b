//! The kinds without bulk calls, and the list of collections. Hundreds of calls are pending at once.

use hamok::embedding::Request;
use hamok::{
    Collection, Emitter, Field, Jobs, Leases, Map, Node, Record, Schedule, Ticks, Transaction,
};

use super::group::{Group, Model, assert_same};
use crate::setup::{Rng, request_of};

/// Adds a number, and lists the stored numbers with the requests that remove them.
type Kind = (fn(u64) -> Request, fn(&Node) -> Vec<(u64, Request)>);

pub(super) const KINDS: [Kind; 6] = [
    (
        |n| request_of(RECORD.set(&field(n), n)),
        |node| {
            let numbers = node.record(&RECORD).iter().flat_map(|(name, _)| name.parse());
            numbers.map(|n| (n, request_of(RECORD.delete(&field(n))))).collect()
        },
    ),
    (
        |n| request_of(EMITTER.subscribe(&n.to_string(), n)),
        |node| {
            let found = node.emitter(&EMITTER).subscriptions().flatten();
            found.map(|(event, _, n)| (n, request_of(EMITTER.unsubscribe(&event)))).collect()
        },
    ),
    (
        |n| request_of(JOBS.with_priority(n.to_le_bytes()[0]).push(n)),
        |node| {
            let found = node.jobs(&JOBS).iter();
            found.filter_map(|it| Some((it.value.ok()?, request_of(JOBS.remove(it.id))))).collect()
        },
    ),
    (
        |n| request_of(LEASES.open(n, late(n))),
        |node| {
            let found = node.leases(&LEASES).iter().flatten();
            found.map(|(lease, n)| (n, request_of(LEASES.end(lease)))).collect()
        },
    ),
    (
        |n| request_of(SCHEDULE.after(n, late(n), Transaction::new())),
        |node| {
            let found = node.schedule(&SCHEDULE).keys().flatten();
            found.map(|n| (n, request_of(SCHEDULE.cancel(n)))).collect()
        },
    ),
    (
        |n| request_of(map(n).expires_after(late(n)).set((), n)),
        |node| {
            let found = node.collections().filter_map(|it| it.name.parse().ok());
            let found = found.filter_map(|n| node.map(&map(n)).get(()).ok()?);
            found.map(|n| (n, request_of(map(n).drop_collection()))).collect()
        },
    ),
];

const RECORD: Record<()> = Record::new("record");
const EMITTER: Emitter<(), u64> = Emitter::new("emitter");
const JOBS: Jobs<u64> = Jobs::new("jobs");
const LEASES: Leases<u64> = Leases::new("leases");
const SCHEDULE: Schedule<u64> = Schedule::new("schedule");

#[derive(Clone)]
pub(super) struct Numbers(pub(super) Kind, pub(super) hamok::internal::SortedSet<u64>);

impl Model for Numbers {
    fn len(&self) -> usize {
        self.1.len()
    }

    fn change(&mut self, group: &mut Group, rng: &mut Rng, grows: bool) {
        let (Self((add, list), numbers), count) = (self, 1 + rng.below(1_000));
        let requests = if grows {
            let drawn = std::iter::repeat_with(|| rng.between(0, 1 << 20));
            drawn.filter(|n| numbers.insert(*n)).take(count).map(*add).collect()
        } else {
            let skipped = rng.below(numbers.len().saturating_sub(count) + 1);
            let found = list(&group.leader).into_iter().skip(skipped).step_by(1 + rng.below(2));
            found.take(count).filter(|it| numbers.remove(&it.0)).map(|it| it.1).collect()
        };
        group.send_all(requests);
    }

    fn compare(&self, node: &Node) {
        let mut found = Vec::from_iter((self.0.1)(node).into_iter().map(|it| it.0));
        found.sort_unstable();
        assert_same(&found, &self.1);
    }
}

fn field(number: u64) -> Field<u64> {
    Field::named(number.to_string())
}

fn map(number: u64) -> Map<(), u64> {
    Map::named(number.to_string()).expect("the name is short")
}

/// Returns a time that does not pass in a run.
fn late(number: u64) -> Ticks {
    Ticks::new((1 << 20) + number)
}
