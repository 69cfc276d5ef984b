//! A map with an index, deadlines and owners, and a queue. Both change by bulk calls.

use std::collections::VecDeque;

use hamok::codecs::{Codec, DefaultCodec};
use hamok::internal::SortedMap;
use hamok::{Ascending, Collection, Lease, Leases, Node, Queue, Ticks};

use super::group::{Group, Key, MAP, Model, assert_same};
use crate::setup::Rng;

const QUEUE: Queue<i64> = Queue::new("queue");
const LEASES: Leases<()> = Leases::new("leases");

#[derive(Clone, Default)]
pub(super) struct Contents {
    /// Each entry has its position, its value and its lifetime.
    map: SortedMap<Key, (i64, i64, Lifetime)>,
    queue: VecDeque<i64>,
    last_value: i64,
    is_indexed: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Lifetime {
    Unlimited,
    Until(u64),
    Process,
    Lease(Lease),
}

impl Model for Contents {
    fn len(&self) -> usize {
        self.map.len()
    }

    fn change(&mut self, group: &mut Group, rng: &mut Rng, grows: bool) {
        self.expire(&group.leader);
        let count = 1 + rng.below(3_000);
        if rng.chance(if grows { 850_000 } else { 100_000 }) {
            self.add(group, rng, count);
        } else {
            self.remove(group, rng, count);
        }
        self.expire(&group.leader);
        // Each call extends the index by a part, so other changes meet an incomplete index.
        if self.is_indexed {
            let (from, rank, limit) = (rng.between(0, 2), rng.below(self.len()), rng.below(1_300));
            let page = group.call(MAP.range(from..).rev().read_from(rank, limit));
            let range = self.map.range((Ascending(from), Ascending(0))..);
            let expected = range.rev().skip(rank).take(limit.min(1_024));
            assert_same(page.entries, expected.map(|(key, it)| (*key, it.1)));
        } else if !grows || rng.chance(100_000) {
            let calls = if grows { 99 } else { *rng.pick(&[1, 1, 99]) };
            self.is_indexed = (0..calls).any(|_| !group.call(MAP.build_index()));
        }
    }

    fn compare(&self, node: &Node) {
        let (map, time) = (node.map(&MAP), node.status().time.get());
        let deadline = |it| if let Lifetime::Until(deadline) = it { Some(deadline) } else { None };
        let mut entries = Vec::from_iter(self.map.iter().map(|(key, it)| (*key, *it)));
        entries.retain(|(_, it)| deadline(it.2).is_none_or(|deadline| deadline >= time));
        if self.is_indexed {
            let all = map.range(&MAP.range(..)).expect("the index is complete");
            assert_same(all.iter().flatten(), entries.iter().map(|(key, it)| (*key, it.1)));
            for (rank, (key, _)) in entries.iter().enumerate().step_by(37) {
                assert_eq!(all.rank(key), Ok(Some(rank)));
            }
        }
        entries.sort_unstable_by_key(|(_, it)| it.0);
        let left = |it| Ok(deadline(it).map(|deadline| Ticks::new(deadline - time)));
        let found = map.iter().flatten().map(|(key, value)| (key, value, map.time_left(key)));
        assert_same(found, entries.iter().map(|(key, it)| (*key, it.1, left(it.2))));
        assert_same(map.values().rev().flatten(), entries.iter().rev().map(|(_, it)| it.1));
        assert_same(node.queue(&QUEUE).iter().flatten(), self.queue.iter().copied());
        assert_size(node, QUEUE.name(), self.queue.iter().map(encoded_len));
        // The key and the value each follow their length.
        let sizes = entries.iter().map(|(key, it)| 2 + encoded_len(key) + encoded_len(&it.1));
        assert_size(node, MAP.name(), sizes);
        assert_eq!((map.len(), node.queue(&QUEUE).len()), (entries.len(), self.queue.len()));
    }
}

impl Contents {
    /// Writes keys that ascend, descend or are scattered.
    fn add(&mut self, group: &mut Group, rng: &mut Rng, count: usize) {
        let (first, stride) = (rng.raw(), *rng.pick(&[1, 3, u64::MAX, 7_919]));
        let key = |n: u64| (Ascending((n >> 13) % 4), Ascending(n % (1 << 13)));
        let keys = (0..).map(|n: u64| key(first.wrapping_add(n.wrapping_mul(stride))));
        let entries = Vec::from_iter(keys.zip(self.last_value + 1..).take(count));
        let ticks = rng.between(5, 200);
        let (map, lifetime) = match rng.below(6) {
            0 | 1 => (MAP.expires_after(Ticks::new(ticks)), None),
            2 => (MAP.owned(), Some(Lifetime::Process)),
            3 => {
                let lease = group.call(LEASES.open((), Ticks::new(1 << 30)));
                (MAP.owned_by(lease), Some(Lifetime::Lease(lease)))
            }
            _ => (MAP, Some(Lifetime::Unlimited)),
        };
        let replaced = group.call(map.set_all(entries.iter().copied()));
        let lifetime = lifetime.unwrap_or(Lifetime::Until(self.expire(&group.leader) + ticks));
        let expected = entries.iter().filter_map(|&(key, value)| {
            let entry = self.map.entry(key).or_insert((value, 0, lifetime));
            let (_, old, _) = std::mem::replace(entry, (entry.0, value, lifetime));
            (old > 0).then_some((key, old))
        });
        assert_same(replaced, expected);
        self.last_value = entries[count - 1].1;
        self.queue.extend(entries.iter().map(|it| it.1));
        group.call(QUEUE.push_all(entries.iter().map(|it| it.1)));
    }

    fn remove(&mut self, group: &mut Group, rng: &mut Rng, count: usize) {
        let popped = self.queue.drain(..count.min(self.queue.len()));
        assert_same(group.call(QUEUE.pop_many(count as u64)), popped);
        let Some((&key, &(.., lifetime))) = self.map.iter().nth(rng.below(self.len())) else {
            return;
        };
        match (rng.below(20), lifetime) {
            (0, _) => {
                assert_eq!(group.call(MAP.clear()), std::mem::take(&mut self.map).len() as u64);
                assert_eq!(group.call(QUEUE.clear()), self.queue.drain(..).len() as u64);
            }
            (1, _) => (self.is_indexed, self.map) = (!group.call(MAP.drop_collection()), [].into()),
            (2..7, _) if self.is_indexed => {
                let keys = self.map.keys().filter(|it| it.0 == key.0).take(count.min(1_024));
                Vec::from_iter(keys.copied()).iter().for_each(|it| _ = self.map.remove(it));
                let prefix = MAP.prefix(key.0).expect("it can be encoded");
                let has_more = group.call(prefix.delete_up_to(count as u64));
                assert_eq!(has_more, self.map.keys().any(|it| it.0 == key.0));
            }
            (..13, Lifetime::Until(_)) => group.wait(rng.between(1, 100)),
            (..13, Lifetime::Process) => {
                while group.call(hamok::embedding::remove_owned_entries()) {}
                self.map.retain(|_, it| it.2 != lifetime);
            }
            (..13, Lifetime::Lease(lease)) => {
                group.call(LEASES.end(lease));
                // A lease ends with the next tick that counts. The first tick of a node does not.
                group.wait(2);
                self.map.retain(|_, it| it.2 != lifetime);
            }
            _ => {
                let keys = self.map.range(key..).chain(self.map.range(..key).rev());
                let keys = keys.step_by(*rng.pick(&[1, 1, 2, 7])).take(count);
                let entries = Vec::from_iter(keys.map(|(key, it)| (*key, it.1)));
                entries.iter().for_each(|it| _ = self.map.remove(&it.0));
                assert_same(group.call(MAP.remove_all(entries.iter().map(|it| it.0))), entries);
            }
        }
    }

    /// Removes the entries whose deadline has passed. Returns the time.
    fn expire(&mut self, node: &Node) -> u64 {
        let time = node.status().time.get();
        self.map.retain(|_, it| !matches!(it.2, Lifetime::Until(deadline) if deadline < time));
        time
    }
}

/// Asserts the size by which the limit of the state refuses calls. It includes a description of the types.
fn assert_size(node: &Node, name: &str, sizes: impl ExactSizeIterator<Item = u64>) {
    // Expired entries count until they are removed.
    let found = node.collections().find(|it| it.name == name && it.len == sizes.len() as u64);
    let least = 512 + sizes.map(|bytes| 64 + bytes).sum::<u64>();
    assert_eq!(found.filter(|it| !(least..least + 100).contains(&it.bytes)), None, "{least}");
}

fn encoded_len<T>(value: &T) -> u64
where
    DefaultCodec: Codec<T>,
{
    DefaultCodec::encode(value).expect("it can be encoded").len() as u64
}
