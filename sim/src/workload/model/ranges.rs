//! Ranges and ranks of maps, as linearizable and as local reads.

use std::convert::identity;
use std::ops::{Bound, RangeBounds};

use hamok::results::RangePage;
use hamok::{Descending, Map, Node, Refusal, ViewError};

use super::draw::{Draw, Operation, pair_by};
use super::state::{Key, MAPS, State};
use super::views::{MOST_COMPARED, same};
use crate::coverage::counted;

#[derive(Clone, Copy)]
struct Range {
    at: usize,
    numbers: (Bound<u8>, Bound<u8>),
    is_reversed: bool,
}

/// The entries of a range, in its order.
struct Found {
    entries: Vec<(Key, i64)>,
    is_reversed: bool,
}

/// The fields of a [`RangePage`].
type Page = (Vec<(Key, i64)>, usize, usize, bool);

impl Draw<'_> {
    pub(super) fn range_read(&mut self) -> Option<Operation> {
        let ((at, map), key, count) = (self.map(), self.key(), usize::from(self.below(4)));
        // Most maps have no index, and one refusal is like another.
        (self.state.indexed[at] || self.below(4) == 0).then_some(())?;
        let (numbers, is_reversed) = ((self.bound(), self.bound()), self.below(2) == 0);
        let range = counted!(self.uses, map.range(numbers));
        let range = if is_reversed { counted!(self.uses, range.rev()) } else { range };
        let find = move |s: &State| s.range(Range { at, numbers, is_reversed });
        let rank = usize::from(self.below(5));
        Some(match self.below(6) {
            0 => pair_by(counted!(self.uses, range.read(count)), fields, move |s| {
                Ok(find(s)?.page(0, count))
            }),
            1 => pair_by(counted!(self.uses, range.read_from(rank, count)), fields, move |s| {
                Ok(find(s)?.page(rank, rank + count))
            }),
            2 => pair_by(counted!(self.uses, range.read_after(key, count)), fields, move |s| {
                find(s).map(|it| it.page(it.up_to(key), it.up_to(key) + count))
            }),
            3 => pair_by(counted!(self.uses, range.read_around(key, count)), fields, move |s| {
                Ok(find(s)?.around(key, count))
            }),
            4 => pair_by(counted!(self.uses, range.read_rank(key)), identity, move |s| {
                Ok(find(s)?.rank(key))
            }),
            _ => pair_by(counted!(self.uses, range.read_len()), identity, move |s| {
                Ok(find(s)?.entries.len() as u64)
            }),
        })
    }

    fn bound(&mut self) -> Bound<u8> {
        let number = self.below(4);
        let unbounded = Bound::Unbounded;
        *self.rng.pick(&[Bound::Included(number), Bound::Excluded(number), unbounded, unbounded])
    }
}

impl State {
    /// A map that does not exist reads as empty.
    pub(super) fn require_index(&self, at: usize) -> Result<(), Refusal> {
        let has_index = self.indexed[at] || !self.existing.contains(MAPS[at]);
        if has_index { Ok(()) } else { Err(Refusal::NoIndex) }
    }

    /// Compares the local reads of one range, which depends on the index of the log.
    pub(super) fn compare_ranges(&self, node: &Node, at: usize) -> Result<(), String> {
        let (map, turn) = (Map::<Key, i64>::new(MAPS[at]), self.now.index.get());
        let greatest = if turn % 3 == 0 { Bound::Excluded(3) } else { Bound::Unbounded };
        let (numbers, is_reversed) = ((Bound::Unbounded, greatest), turn % 2 == 0);
        let range = if is_reversed { map.range(numbers).rev() } else { map.range(numbers) };
        let (view, expected) =
            match (node.map(&map).range(&range), self.range(Range { at, numbers, is_reversed })) {
                (Ok(view), Ok(expected)) => (view, expected),
                (Err(ViewError::NoIndex), Err(_)) => return Ok(()),
                (view, _) => return Err(format!("the index of {}: {:?}", MAPS[at], view.err())),
            };
        let (key, first) = ((Descending(1), 1), expected.entries.iter().copied());
        same("a range", view.iter().flatten().take(MOST_COMPARED), first.take(MOST_COMPARED))?;
        same("a rank", [view.rank(key)], [Ok(expected.rank(key))])?;
        same("a page", [view.around(key, 2).map(fields)], [Ok(expected.around(key, 2))])
    }

    fn range(&self, Range { at, numbers, is_reversed }: Range) -> Result<Found, Refusal> {
        self.require_index(at)?;
        let slots = self.maps[at].0.iter().filter(|slot| numbers.contains(&slot.key.0.0));
        let mut entries: Vec<_> = slots.map(|slot| (slot.key, slot.value)).collect();
        entries.sort_unstable();
        if is_reversed {
            entries.reverse();
        }
        Ok(Found { entries, is_reversed })
    }
}

impl Found {
    fn rank(&self, key: Key) -> Option<usize> {
        self.entries.iter().position(|entry| entry.0 == key)
    }

    /// Returns the number of entries up to and including `key`.
    fn up_to(&self, key: Key) -> usize {
        self.entries.partition_point(|it| if self.is_reversed { it.0 >= key } else { it.0 <= key })
    }

    fn around(&self, key: Key, distance: usize) -> Page {
        let before = self.rank(key).unwrap_or(self.up_to(key));
        self.page(before.saturating_sub(distance), self.up_to(key) + distance)
    }

    fn page(&self, start: usize, end: usize) -> Page {
        let total = self.entries.len();
        (
            self.entries[start.min(total)..end.min(total)].to_vec(),
            start.min(total),
            total,
            end < total,
        )
    }
}

fn fields(page: RangePage<Key, i64>) -> Page {
    (page.entries, page.first_rank, page.total, page.has_more)
}
