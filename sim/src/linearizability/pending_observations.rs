//! Rejects an order early if it removes a value that a later call must still observe.
//!
//! If only one call writes a value, the value appears once. It must not be overwritten or removed
//! before all calls that observed it are in the order. [`PushOrder`] contains more rules for
//! queues.

use hamok::internal::SortedMap;

use super::partition::SearchCall;
use super::push_order::PushOrder;
use crate::collections::{Change, State};

/// The observations of completed calls that are not in the order yet.
#[derive(Debug)]
pub(super) struct PendingObservations<'a> {
    /// The number of pending observations of each entry. Only entries with a single writer are
    /// counted.
    pending: SortedMap<(&'a str, &'a str), usize>,
    /// The entries that each call observed.
    observed: Vec<Vec<(&'a str, &'a str)>>,
    push_order: PushOrder<'a>,
}

impl<'a> PendingObservations<'a> {
    pub(super) fn new(calls: &'a [SearchCall<'a>]) -> Self {
        let mut writers: SortedMap<(&str, &str), usize> = SortedMap::new();
        for entry in calls.iter().flat_map(|call| call.operation.written()) {
            *writers.entry(entry).or_default() += 1;
        }
        let written_once = |entry: &(&str, &str)| writers.get(entry) == Some(&1);
        let observed = |call: &'a SearchCall<'a>| {
            let entries = call.result.map(|result| call.operation.observed(result));
            entries.into_iter().flatten().filter(written_once).collect()
        };
        let observed = calls.iter().map(observed).collect();
        let push_order = PushOrder::new(calls);
        let mut new = Self { pending: SortedMap::new(), observed, push_order };
        (0..calls.len()).for_each(|index| new.put_back(index));
        new
    }

    /// Adds a call to the order.
    pub(super) fn take(&mut self, index: usize) {
        for entry in &self.observed[index] {
            if let Some(pending) = self.pending.get_mut(entry) {
                *pending -= 1;
            }
        }
        self.push_order.take(index);
    }

    /// Removes a call from the order.
    pub(super) fn put_back(&mut self, index: usize) {
        for entry in &self.observed[index] {
            *self.pending.entry(*entry).or_default() += 1;
        }
        self.push_order.put_back(index);
    }

    /// Returns whether a change by this call removes what other calls must still observe, or comes
    /// too early.
    pub(super) fn forbids(
        &self,
        index: usize,
        before: &State<&'a str>,
        change: Change<&'a str>,
    ) -> bool {
        self.push_order.forbids(index, change)
            || removes(before, change, |entry| {
                let own =
                    self.observed[index].iter().filter(|observed| **observed == entry).count();
                self.pending.get(&entry).is_some_and(|pending| *pending > own)
            })
    }

    /// Returns whether a change removes what the call at `index` observed.
    pub(super) fn removes_observed(
        &self,
        index: usize,
        before: &State<&'a str>,
        change: Change<&'a str>,
    ) -> bool {
        removes(before, change, |entry| self.observed[index].contains(&entry))
    }
}

/// Returns whether a change removes an entry for which `matters` is true.
fn removes<'a>(
    before: &State<&'a str>,
    change: Change<&'a str>,
    mut matters: impl FnMut((&'a str, &'a str)) -> bool,
) -> bool {
    match change {
        Change::Insert { .. } | Change::Push { .. } => false,
        Change::Update { key, old, new } => old != new && matters((key, old)),
        Change::Remove { key, value } => matters((key, value)),
        Change::Pop { value } => matters(("", value)),
        Change::Clear => before.entries().into_iter().any(matters),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::collections::Kind;
    use crate::history::testing::history;
    use crate::linearizability::partition::partitions;

    const REMOVE: Change<&str> = Change::Remove { key: "a", value: "1" };

    /// Returns whether the call at `index` must not make this change before all other calls.
    fn forbids(events: &str, index: usize, before: &State<&str>, change: Change<&str>) -> bool {
        let history = history(events);
        PendingObservations::new(&partitions(&history.calls())[0]).forbids(index, before, change)
    }

    #[test]
    fn a_value_is_kept_until_all_calls_have_observed_it() {
        let calls = "1 set a 1 -> none; 2 read a -> 1; 3 set a 2 -> 1; 4 update_if a 3 2 -> true";
        let history = history(calls);
        let part = partitions(&history.calls()).remove(0);
        let (mut pending, before) = (PendingObservations::new(&part), &Kind::Map.empty());
        let overwrite = |new| Change::Update { key: "a", old: "1", new };
        assert!(!pending.forbids(2, before, Change::Insert { key: "a", value: "2" }));
        assert!(pending.forbids(2, before, overwrite("2")), "c2 has not read it");
        assert!(pending.forbids(3, before, REMOVE));
        pending.take(1);
        assert!(!pending.forbids(2, before, overwrite("2")), "c3 itself is the last observer");
        assert!(pending.forbids(3, before, overwrite("3")));
        pending.put_back(1);
        assert!(pending.forbids(2, before, overwrite("2")));
    }

    #[test]
    fn a_clear_removes_every_entry() {
        let calls = "1 set a 1 -> none; 2 read a -> 1; 3 clear -> 1";
        assert!(!forbids(calls, 2, &Kind::Map.empty(), Change::Clear));
        assert!(forbids(calls, 2, &State::Entries([("a", "1")].into()), Change::Clear));
    }

    #[test]
    fn a_value_with_two_writers_may_appear_again() {
        let calls = "1 set a 1 -> none; 2 set a 1 -> 1; 3 remove a -> 1";
        assert!(!forbids(calls, 0, &Kind::Map.empty(), REMOVE));
    }

    #[test]
    fn a_queue_value_is_kept_for_its_observer() {
        let calls = "queue; 1 push 1 ->; 2 pop; 3 clear; 4 pop -> 1";
        let before = &State::Queue(["1"].into());
        assert!(forbids(calls, 1, before, Change::Pop { value: "1" }));
        assert!(forbids(calls, 2, before, Change::Clear));
        assert!(!forbids(calls, 3, before, Change::Pop { value: "1" }));
    }

    #[test]
    fn expected_fields_are_observed_by_a_successful_update() {
        let calls = "record; 1 insert_instance f=1 g=2 ->; 2 set f 3 -> 1;
            3 update_instance_if f=4 if f=1 g=2 -> true";
        let change = Change::Update { key: "f", old: "1", new: "3" };
        assert!(forbids(calls, 1, &Kind::Record.empty(), change));
    }
}
