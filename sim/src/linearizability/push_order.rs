//! Rejects an order early if it pushes values into a queue in the wrong order.
//!
//! Let `y` be a value that is pushed exactly once, and `S` a completed call that observes `y` at
//! the front. Then:
//!
//! - If a call `R` completed before `S` started and observed another such value `x` at the front,
//!   `x` was pushed before `y`. Otherwise `y` would be in front of `x`. As `R` comes before `S`,
//!   `y` would still be in the queue at `R`.
//! - If a call `E` completed before `S` started and leaves the queue empty, `y` was pushed after
//!   `E`. Otherwise `y` would have been removed by `E` or earlier, and `S` could not observe it.
//! - If one call removes `x` and then `y`, `x` was pushed before `y`.
//!
//! Without these rules, the search would only notice a wrong push when the value is popped, after
//! trying all pushes in between.

use hamok::internal::{SortedMap, SortedSet};

use super::partition::SearchCall;
use crate::collections::{CallResult, Change, Operation, QueueOperation};

/// The calls that must be in the order before a value is pushed. Empty for other kinds of
/// collections.
#[derive(Debug, Default)]
pub(super) struct PushOrder<'a> {
    /// For each value that is pushed once: the start of the last call that observes it.
    last_observed: SortedMap<&'a str, usize>,
    /// For each value that is pushed once: the pushers of the values that one call removed directly
    /// before it.
    previous: SortedMap<&'a str, SortedSet<usize>>,
    /// For each call: the ends of the calls that observe its values, and its own end if it leaves
    /// the queue empty.
    ends: Vec<Vec<usize>>,
    /// The ends of all calls that are not in the order, each with its call.
    pending: SortedSet<(usize, usize)>,
}

impl<'a> PushOrder<'a> {
    /// Returns the rules for an empty order. Add all calls with `put_back` before use.
    pub(super) fn new(calls: &'a [SearchCall<'a>]) -> Self {
        let mut order = Self { ends: vec![Vec::new(); calls.len()], ..Self::default() };
        let pushers = pushers(calls);
        for (index, call) in calls.iter().enumerate() {
            let (Operation::Queue(operation), Some(result)) = (&call.operation, call.result) else {
                continue;
            };
            if leaves_empty(operation, result) {
                order.ends[index].push(call.recorded.completed);
            }
            let values = result.values();
            for value in &values {
                if let Some(&pusher) = pushers.get(value) {
                    order.ends[pusher].push(call.recorded.completed);
                    let last = order.last_observed.entry(value).or_default();
                    *last = call.recorded.invoked.max(*last);
                }
            }
            for pair in values.windows(2) {
                if let (Some(&pusher), true) = (pushers.get(pair[0]), pushers.contains_key(pair[1]))
                {
                    order.previous.entry(pair[1]).or_default().insert(pusher);
                }
            }
        }
        order
    }

    /// Adds a call to the order.
    pub(super) fn take(&mut self, index: usize) {
        for end in &self.ends[index] {
            self.pending.remove(&(*end, index));
        }
    }

    /// Removes a call from the order.
    pub(super) fn put_back(&mut self, index: usize) {
        self.pending.extend(self.ends[index].iter().map(|end| (*end, index)));
    }

    /// Returns whether a change by this call comes too early.
    pub(super) fn forbids(&self, index: usize, change: Change<&'a str>) -> bool {
        let Change::Push { value } = change else { return false };
        let start = self.last_observed.get(value).copied().unwrap_or(0);
        let mut due = self.pending.range(..(start, 0));
        due.any(|&(_, other)| other != index) || self.waits_for_another(index, value)
    }

    fn waits_for_another(&self, index: usize, value: &str) -> bool {
        let before = self.previous.get(value).into_iter().flatten();
        let pending = |other: usize| {
            self.ends[other].first().is_some_and(|end| self.pending.contains(&(*end, other)))
        };
        before.copied().any(|other| other != index && pending(other))
    }
}

/// Returns the pusher of each value that is pushed once.
fn pushers<'a>(calls: &'a [SearchCall<'a>]) -> SortedMap<&'a str, usize> {
    let mut pushers: SortedMap<&str, Option<usize>> = SortedMap::new();
    for (index, call) in calls.iter().enumerate() {
        for value in call.operation.values() {
            let is_first = !pushers.contains_key(value);
            pushers.insert(value, is_first.then_some(index));
        }
    }
    pushers.into_iter().filter_map(|(value, pusher)| Some((value, pusher?))).collect()
}

/// Returns whether the queue is empty after this operation and result.
fn leaves_empty(operation: &QueueOperation, result: &CallResult) -> bool {
    match operation {
        QueueOperation::Pop | QueueOperation::ReadFront => result.values().is_empty(),
        QueueOperation::PopMany { count } => (result.values().len() as u64) < *count,
        QueueOperation::ReadLen => *result == CallResult::Count(0),
        QueueOperation::Clear => true,
        QueueOperation::Push { .. } | QueueOperation::PushAll { .. } => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::testing::history;
    use crate::linearizability::partition::partitions;

    /// Returns whether the first call may push `1`, and the second one `2`, before the other one.
    fn may_push(events: &str) -> [bool; 2] {
        let history = history(&format!("queue; 1 push 1; {events}"));
        let part = partitions(&history.calls()).remove(0);
        [(0, "1"), (1, "2")].map(|(index, value)| {
            let mut order = PushOrder::new(&part);
            (0..2).for_each(|other| order.put_back(other));
            let forbidden = order.forbids(index, Change::Push { value });
            (0..2).for_each(|other| order.take(other));
            assert!(!order.forbids(index, Change::Push { value }), "all calls are in the order");
            !forbidden
        })
    }

    #[test]
    fn values_are_pushed_in_the_order_of_their_observation() {
        assert_eq!(may_push("2 push 2; 3 read_front -> 1; 4 pop -> 2"), [true, false]);
        assert_eq!(may_push("2 push 2; 3 pop_many 2 -> 1 2"), [true, false]);
    }

    #[test]
    fn concurrent_observations_allow_any_order() {
        assert_eq!(may_push("2 push 2; 3 pop; 4 pop -> 2; 3 -> 1 @9"), [true, true]);
    }

    #[test]
    fn a_value_observed_after_an_empty_queue_is_pushed_later() {
        let reads = ["read_front -> none", "read_len -> 0"];
        for call in reads.into_iter().chain(["pop -> none", "pop_many 1 ->", "clear -> 3"]) {
            assert!(!may_push(&format!("2 {call}; 2 pop -> 1"))[0], "{call}");
        }
    }

    #[test]
    fn a_value_that_is_pushed_twice_has_no_restrictions() {
        assert!(may_push("2 push_all 2 2; 3 pop -> 1; 4 pop -> 2")[1]);
    }
}
