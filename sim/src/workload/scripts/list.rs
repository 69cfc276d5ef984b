//! The scripts. Each ends with the call that removes its collection.

use std::ops::Range;

use hamok::embedding::{ready, submit};
use hamok::internal::UncheckedRecord;
use hamok::results::{Fields, Page};
use hamok::{
    Ascending, Cbor, Collection, Emitter, Failure, Map, Node, NotExecuted, Queue, Record,
    RemoteMap, Ticks, sync,
};
use serde::{Deserialize, Serialize};

use super::step::{Script, equal, returns};
use crate::coverage::counted;

pub(super) const SCRIPTS: [fn(&mut Script); 10] = [
    map,
    counters,
    queue,
    record,
    unchecked_record,
    prefixes,
    ranges,
    remote_writes,
    remote_reads,
    node_calls,
];

const SHORT: &str = "the name is short";

fn entries(keys: Range<u64>, value: u64) -> Vec<(u64, u64)> {
    keys.map(|key| (key, value)).collect()
}

fn map(s: &mut Script) {
    let map = Map::<u64, u64>::named(s.name.clone()).expect(SHORT);
    let (map, n) = (map.expires_after(Ticks::FOREVER).with_timeout(s.timeout), s.count);
    let handle = map.clone();
    // All parts of a call must have the expiry of its handle.
    let read = move |node: &Node| -> Vec<(u64, u64)> {
        let view = node.map(&handle);
        view.iter().flatten().filter(|(key, _)| view.time_left(key) != Ok(None)).collect()
    };
    let call = counted!(s.uses, map.set_all(entries(0..n, 1)));
    s.bulk(call, (n, s.entries), read.clone(), |done| (Vec::new(), entries(0..done, 1)));
    let call = counted!(s.uses, map.insert_all(entries(0..2 * n, 2)));
    s.bulk(call, (2 * n, s.entries), read.clone(), move |done| {
        (entries(0..done.min(n), 1), [entries(0..n, 1), entries(n..done, 2)].concat())
    });
    let call = counted!(s.uses, map.remove_all(0..n));
    s.bulk(call, (n, s.keys), read.clone(), move |done| {
        (entries(0..done, 1), [entries(done..n, 1), entries(n..2 * n, 2)].concat())
    });
    let call = counted!(s.uses, map.delete_all(n..2 * n));
    s.bulk(call, (n, s.keys), read, move |done| {
        ((n..n + done).collect(), entries(n + done..2 * n, 2))
    });
    returns!(s, map.drop_collection(), true);
}

/// The group adds these numbers in the encoding of TypeScript. Its length changes at powers of 256.
fn counters(s: &mut Script) {
    let map = Map::<u8, i64, Cbor>::named(s.name.clone()).expect(SHORT);
    let edge = [24, 1 << 8, 1 << 16, 1 << 32][s.count as usize % 4];
    returns!(s, map.set(1, edge - 1), None);
    returns!(s, map.add(1, 1), Some(edge));
    returns!(s, map.add_within(1, -2 * edge - 1, -edge..=edge), None);
    returns!(s, map.add(1, -2 * edge - 1), Some(-edge - 1));
    returns!(s, map.add(1, i64::MIN), None);
    returns!(s, map.read(1), Some(-edge - 1));
    returns!(s, map.drop_collection(), true);
}

pub(super) fn queue(s: &mut Script) {
    let queue = Queue::<u64>::named(s.name.clone()).expect(SHORT);
    let queue = counted!(s.uses, queue.with_timeout(s.timeout));
    let (handle, n) = (queue.clone(), s.count);
    let read = move |node: &Node| -> Vec<u64> { node.queue(&handle).iter().flatten().collect() };
    returns!(s, queue.create([0]), true);
    let call = counted!(s.uses, queue.push_all(1..n));
    s.bulk(call, (n - 1, s.values), read.clone(), |done| ((), (0..=done).collect()));
    // It requests more values than there are.
    let call = counted!(s.uses, queue.pop_many(n + 2));
    s.bulk(call, (n + 2, s.values.min(1024)), read, move |done| {
        ((0..done.min(n)).collect(), (done..n).collect())
    });
    returns!(s, queue.create([7]), false);
    returns!(s, queue.drop_collection(), true);
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Wide {
    a: u8,
    b: u8,
    c: u8,
    d: u8,
    e: u8,
    f: u8,
}

fn record(s: &mut Script) {
    let record = Record::<Wide, Cbor>::named(s.name.clone()).expect(SHORT);
    let record = counted!(s.uses, record.with_timeout(s.timeout));
    let (handle, field) = (record.clone(), counted!(s.uses, record.field("f")));
    returns!(s, record.create(&Wide { f: 6, ..Wide::default() }), true);
    returns!(s, record.read(&field), Some(6_u8));
    let (local, instance) = (record.clone(), Wide { f: 6, ..Wide::default() });
    s.reads(move |node| node.record(&local).instance().ok(), Some(instance));
    returns!(s, record.clear(), 6);
    let call = counted!(s.uses, record.insert_instance(&Wide::default()));
    let read = move |node: &Node| node.record(&handle).len() as u64;
    s.bulk(call, (6, s.entries), read, |done| (Fields::default(), done));
    returns!(s, record.drop_collection(), true);
}

fn unchecked_record(s: &mut Script) {
    let checked = Record::<Wide, Cbor>::named(s.name.clone()).expect(SHORT);
    let (record, field): (&UncheckedRecord<Cbor>, _) = (&checked, checked.field("f"));
    let with = |f| Wide { f, ..Wide::default() };
    returns!(s, record.insert_instance(&with(1)), Fields::default());
    returns!(s, record.create(&with(2)), false);
    returns!(s, record.insert(&field, 2), Some(1_u8));
    returns!(s, record.set(&field, 2), Some(1));
    returns!(s, record.update_if(&field, 3, 2), true);
    returns!(s, record.update_instance_if(&with(4), &with(3)), true);
    returns!(s, checked.drop_collection(), true);
}

fn prefixes(s: &mut Script) {
    let map = Map::<(u8, u8, u8, u8), ()>::named(s.name.clone()).expect(SHORT);
    let keys = [(1, 1, 1, 1), (1, 1, 2, 1), (1, 2, 1, 1)];
    returns!(s, map.build_index(), false);
    returns!(s, map.set_all(keys.map(|key| (key, ()))), Vec::new());
    for count in [2, 1] {
        let prefix = match count {
            2 => counted!(s.uses, map.prefix2(1, 1)),
            _ => counted!(s.uses, map.prefix3(1, 1, 1)),
        };
        s.then(prefix.expect("numbers can be encoded").read(), move |_, page| {
            equal("the page", &page.entries, &keys.map(|key| (key, ()))[..count].to_vec())
        });
    }
    returns!(s, map.drop_collection(), true);
}

fn ranges(s: &mut Script) {
    type Number = Ascending<i16>;
    let map = Map::<(u8, Number, Number, Number), ()>::named(s.name.clone()).expect(SHORT);
    let keys = [(1, 0, 0, -1), (1, 0, 0, 256), (1, 0, 255, 0), (1, 9, 0, 0), (2, 0, 0, 0)];
    let keys = keys.map(|(a, b, c, d)| (a, Ascending(b), Ascending(c), Ascending(d)));
    returns!(s, map.build_index(), false);
    returns!(s, map.set_all(keys.map(|key| (key, ()))), Vec::new());
    for rank in [2, 1, 0] {
        let range = match rank {
            2 => counted!(s.uses, map.prefix_range(1, -5..)),
            1 => counted!(s.uses, map.prefix2_range(1, Ascending(0), ..=255)),
            _ => counted!(s.uses, map.prefix3_range(1, Ascending(0), Ascending(0), -1..257)),
        };
        let (local, later) = ((map.clone(), range.clone()), 2..2 + rank);
        s.expect(range.rev().read_rank(keys[1]), Ok(Some(rank)));
        let read = move |node: &Node| {
            let view = node.map(&local.0).range(&local.1).ok()?;
            Some(Vec::from_iter(view.iter_after(keys[1]).ok()?.flatten().map(|it| it.0)))
        };
        s.reads(read, Some(keys[later].to_vec()));
    }
    returns!(s, map.drop_collection(), true);
}

pub(super) fn remote_writes(s: &mut Script) {
    let map = RemoteMap::<u64, u64, Cbor>::named(s.name.clone()).expect(SHORT);
    let (map, n) = (counted!(s.uses, map.with_timeout(s.timeout)), s.count);
    let map = counted!(s.uses, map.without_events());
    returns!(s, map.adopt(), ());
    s.bulk(map.set_all(entries(0..n, 1)), (n, s.entries), |_| (), |_| (Vec::new(), ()));
    let call = map.insert_all(entries(0..2 * n, 2));
    s.bulk(call, (2 * n, s.entries), |_| (), move |done| (entries(0..done.min(n), 1), ()));
    s.bulk(map.remove_all(0..n), (n, s.keys), |_| (), |done| (entries(0..done, 1), ()));
    s.bulk(
        map.delete_all(0..2 * n),
        (2 * n, s.keys),
        |_| (),
        move |done| ((n..done).collect(), ()),
    );
    returns!(s, map.read_is_empty(), true);
    returns!(s, map.drop_collection(), true);
}

fn remote_reads(s: &mut Script) {
    let map = RemoteMap::<u64, u64, Cbor>::named(s.name.clone()).expect(SHORT);
    let (first, second) = (map.clone(), map.clone());
    returns!(s, map.set_all(entries(0..2, 1)), Vec::new());
    returns!(s, map.sync(), ());
    returns!(s, map.len(), 2);
    returns!(s, map.is_empty(), false);
    returns!(s, map.get(1), Some(1));
    returns!(s, map.get_all(1..3), entries(1..2, 1));
    returns!(s, map.contains_key(0), true);
    returns!(s, map.read_contains_key(2), false);
    returns!(s, map.entries(None, 5), Page { items: entries(0..2, 1), next: None });
    let call = counted!(s.uses, map.keys(None, 1));
    s.then(call, move |s, Page { items, next }| {
        returns!(s, first.read_keys(next.as_ref(), 5), Page { items: vec![1], next: None });
        returns!(s, first.read_entries(next.as_ref(), 5), Page { items: vec![(1, 1)], next: None });
        equal("the page", &items, &vec![0])
    });
    let call = counted!(s.uses, map.get_stored(0));
    s.then(call, move |s, stored| {
        let stored = stored.ok_or("the value is missing")?;
        returns!(s, second.update_if_unchanged(0, 2, &stored), true);
        returns!(s, second.update_if_unchanged(0, 3, &stored), false);
        Ok(())
    });
    returns!(s, map.drop_collection(), true);
}

fn node_calls(s: &mut Script) {
    let emitter = Emitter::<(), (), Cbor>::named(s.name.clone()).expect(SHORT);
    let emitter = counted!(s.uses, emitter.with_timeout(s.timeout));
    returns!(s, ready(), ());
    returns!(s, sync(), ());
    returns!(s, emitter.follow(), ());
    returns!(s, emitter.unfollow(), ());
    returns!(s, emitter.close(), ());
    s.expect(emitter.has_subscribers("any"), Err(Failure::NotExecuted(NotExecuted::Closed)));
    returns!(s, emitter.reopen(), ());
    returns!(s, emitter.ready(), ());
    let call = counted!(s.uses, submit(vec![1]));
    let call = counted!(s.uses, call.with_timeout(s.timeout));
    s.then(call, |s, first| {
        s.then(submit(vec![2]), move |_, second| equal("the order", &(first < second), &true));
        Ok(())
    });
    returns!(s, emitter.drop_collection(), false);
}
