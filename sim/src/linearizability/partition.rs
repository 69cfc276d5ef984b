//! Divides a history into parts that can be searched independently.
//!
//! Linearizability is local (Herlihy and Wing 1990, theorem 1): a history is linearizable if and
//! only if the calls on each object are. Each key of a map and each field of a record is an object.
//! A call on several of them joins them into one object, and a call on all of them joins the whole
//! collection. A queue is one object.

use hamok::internal::{SortedMap, SortedSet};

use crate::collections::{CallResult, Kind, Operation};
use crate::history::{Call, CallOutcome};

/// A call that the search puts in order.
#[derive(Clone, Debug)]
pub(super) struct SearchCall<'a> {
    pub(super) recorded: Call<'a>,
    /// The operation, with a common placeholder for all values that no call observed.
    pub(super) operation: Operation,
    /// The result. `None` if the outcome is unknown, and the call may or may not have had an
    /// effect.
    pub(super) result: Option<&'a CallResult>,
}

/// Divides a history into parts without common keys, fields or queues. The calls in each part are
/// ordered by their start. Calls without effect and result are left out.
pub(super) fn partitions<'a>(calls: &[Call<'a>]) -> Vec<Vec<SearchCall<'a>>> {
    let mut collections: SortedMap<(Kind, &str), Vec<SearchCall<'a>>> = SortedMap::new();
    for call in calls {
        let result = match call.outcome {
            CallOutcome::Done { result, .. } => Some(result),
            CallOutcome::Unknown if !call.operation.is_read() => None,
            CallOutcome::Unknown | CallOutcome::Refused { .. } | CallOutcome::NotExecuted => {
                continue;
            }
        };
        let operation = call.operation.clone();
        let searched = SearchCall { recorded: *call, operation, result };
        collections.entry(call.collection()).or_default().push(searched);
    }
    let mut parts: Vec<Vec<SearchCall<'a>>> = collections.into_values().flat_map(by_key).collect();
    parts.iter_mut().for_each(|part| hide_unobserved_values(part));
    parts
}

fn by_key(calls: Vec<SearchCall<'_>>) -> Vec<Vec<SearchCall<'_>>> {
    let mut groups = Groups::default();
    for call in &calls {
        let Some(keys) = call.recorded.operation.keys() else { return vec![calls] };
        for key in &keys {
            groups.join(keys[0], key);
        }
    }
    let mut parts: SortedMap<Option<usize>, Vec<SearchCall<'_>>> = SortedMap::new();
    for call in calls {
        let keys = call.recorded.operation.keys().unwrap_or_default();
        let group = keys.first().map(|key| groups.group(key));
        parts.entry(group).or_default().push(call);
    }
    parts.into_values().collect()
}

/// Groups of joined keys: a disjoint-set forest.
#[derive(Default)]
struct Groups<'a> {
    names: SortedMap<&'a str, usize>,
    parents: Vec<usize>,
}

impl<'a> Groups<'a> {
    fn join(&mut self, one: &'a str, other: &'a str) {
        let (one, other) = (self.group(one), self.group(other));
        self.parents[other] = one;
    }

    fn group(&mut self, key: &'a str) -> usize {
        let fresh = self.parents.len();
        let mut group = *self.names.entry(key).or_insert(fresh);
        if group == fresh {
            self.parents.push(fresh);
        }
        while self.parents[group] != group {
            self.parents[group] = self.parents[self.parents[group]];
            group = self.parents[group];
        }
        group
    }
}

/// Replaces the values that no result contains and no call expects by one placeholder.
///
/// Many states and calls then become equal, which saves most of the work on calls with unknown
/// outcomes.
///
/// The verdict stays the same. Proof: let `h` be the replacement. `h` keeps observed values, and
/// maps no other value to an observed one. Operations only compare stored values with expected
/// ones, which are observed. Therefore, for any order of the calls, the state with `h` is `h` of
/// the state without it, the same holds for the results, and both change something or neither does.
/// Recorded results only contain observed values, so a result matches if and only if `h` of it
/// matches. In a queue, equal placeholders still count as separate values.
fn hide_unobserved_values(part: &mut [SearchCall<'_>]) {
    let mut observed: SortedSet<String> = SortedSet::new();
    for call in &*part {
        let returned = call.result.map(CallResult::values).unwrap_or_default();
        observed.extend(call.operation.expected().into_iter().chain(returned).map(str::to_owned));
    }
    // The placeholder is longer than all observed values, and therefore different.
    let placeholder = "?".repeat(1 + observed.iter().map(String::len).max().unwrap_or(0));
    for value in part.iter_mut().flat_map(|call| call.operation.values_mut()) {
        if !observed.contains(value) {
            value.clone_from(&placeholder);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::testing::history;

    /// Returns the calls of each part.
    fn shape(events: &str) -> Vec<String> {
        let names = |part: &Vec<SearchCall<'_>>| {
            Vec::from_iter(part.iter().map(|call| call.recorded.id.to_string())).join(" ")
        };
        partitions(&history(events).calls()).iter().map(names).collect()
    }

    /// Returns the values that each call of the first part writes.
    fn values(events: &str) -> Vec<String> {
        let values = |call: &SearchCall<'_>| call.operation.values().join(" ");
        partitions(&history(events).calls())[0].iter().map(values).collect()
    }

    #[test]
    fn calls_on_different_keys_are_separate() {
        let calls = "1 set a 1 -> none; 2 set b 2 -> none; 1 read a -> 1; map other; 3 set a 3";
        assert_eq!(shape(calls), ["c1.1 c1.2", "c2.1", "c3.1"]);
    }

    #[test]
    fn a_call_on_several_keys_or_fields_joins_them() {
        let calls = "1 set a 1 -> none; 2 set b 2 -> none; 3 set c 3; 1 read_all c a -> c=3 a=1";
        assert_eq!(shape(calls), ["c2.1", "c1.1 c3.1 c1.2"]);
        assert_eq!(shape(&format!("{calls}; 2 read_len -> 3")).len(), 1);
        let calls = "record; 1 set f 1; 2 insert g 2; 3 set h 3; 4 update_instance_if f=2 if h=3";
        assert_eq!(shape(calls), ["c1.1 c3.1 c4.1", "c2.1"]);
        assert_eq!(shape(&format!("{calls}; 5 clear -> 3")).len(), 1);
    }

    #[test]
    fn a_queue_is_one_part() {
        let calls = "queue; 1 push 1 ->; 2 pop -> 1; queue other; 3 push 1 ->;
            map q; 4 set a 1 -> none; remote-map q; 5 set a 1 -> none";
        assert_eq!(shape(calls), ["c4.1", "c3.1", "c1.1 c2.1", "c5.1"]);
    }

    #[test]
    fn calls_without_effect_and_result_are_left_out() {
        let calls =
            "1 set a 1 -> not executed; 2 read a -> unknown; 3 set a 3 -> refused @4; 4 set a 4";
        assert_eq!(shape(calls), ["c4.1"]);
    }

    #[test]
    fn values_that_no_call_returns_or_expects_become_equal() {
        let calls = "1 set a long; 2 set a 2; 3 set a 3; 4 read a -> 2";
        assert_eq!(values(calls), ["??", "2", "??", ""]);
        let calls = "record; 1 insert_instance f=1 g=2; 2 update_instance_if f=3 g=4 if f=1 g=4";
        assert_eq!(values(calls), ["1 ??", "?? 4"]);
    }
}
