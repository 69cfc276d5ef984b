//! Checks that the external store executes each operation of a remote map once, in log order, and
//! only for the current leader.
//!
//! The rule keeps its own records. It does not look at the rows that the store keeps for this
//! purpose.

use hamok::events::Change;
use hamok::internal::SortedMap;
use hamok::operating::{GroupId, Index, Term};
use hamok::stores::{RemoteAction, RemoteCall, RemoteFence, RemoteOutcome, RemoteResult};

use super::rule::CollectionRule;

/// The executed operations of each remote map.
#[derive(Debug, Default)]
pub(crate) struct ExecutionOrder {
    maps: SortedMap<String, ExecutedOperations>,
}

#[derive(Debug, Default)]
struct ExecutedOperations {
    group: Option<GroupId>,
    /// The highest term of an accepted call.
    highest_term: Term,
    outcomes: SortedMap<Index, RemoteOutcome>,
}

impl CollectionRule for ExecutionOrder {
    fn code(&self) -> &'static str {
        "RM"
    }

    fn name(&self) -> &'static str {
        "the external store executes operations once, in log order, for the current leader"
    }

    /// Every reported change belongs to an operation that the store has executed.
    fn on_change(&mut self, change: &Change, _: bool) -> Result<(), String> {
        let Some(operation) = change.operation() else { return Ok(()) };
        let map = self.maps.get(change.collection());
        if map.is_some_and(|map| map.outcomes.contains_key(&operation)) {
            return Ok(());
        }
        Err(format!("the external store has not executed the operation of this change: {change}"))
    }

    fn on_call(&mut self, call: &RemoteCall, result: &RemoteResult) -> Result<(), String> {
        let (RemoteResult::Completed(outcome) | RemoteResult::PlainCompleted(outcome)) = result
        else {
            return Ok(());
        };
        let (fence, operations) = match call.action() {
            RemoteAction::Execute { fence, .. } | RemoteAction::Fail { fence, .. } => {
                (fence, vec![fence.index])
            }
            RemoteAction::ExecuteBatch { fence, batch } => {
                (fence, batch.operations().iter().map(|(index, _)| *index).collect())
            }
            RemoteAction::Read(_) | _ => return Ok(()),
        };

        let map = self.maps.entry(call.map().to_owned()).or_default();
        // A plain store has its own rule, in `world/plain_store.rs`.
        if matches!(result, RemoteResult::PlainCompleted(_)) {
            map.outcomes.insert(fence.index, outcome.clone());
            return Ok(());
        }
        map.execute(fence, &operations, outcome).map_err(|text| format!("{text}: {call}"))
    }

    fn reset(&mut self) {
        *self = Self::default();
    }
}

impl ExecutedOperations {
    /// The store accepted a call: it executed the first of its operations, or returned stored outcomes.
    fn execute(
        &mut self,
        fence: &RemoteFence,
        operations: &[Index],
        outcome: &RemoteOutcome,
    ) -> Result<(), String> {
        if self.group != Some(fence.group) {
            *self = Self { group: Some(fence.group), ..Self::default() };
        }
        if fence.term < self.highest_term {
            return Err(format!("a leader of {} called before", self.highest_term));
        }
        self.highest_term = fence.term;

        let outcomes = outcome.to_batch().unwrap_or_else(|| vec![(fence.index, outcome.clone())]);
        if self.outcomes.contains_key(&fence.index) {
            if !outcomes.iter().any(|(index, _)| *index == fence.index) {
                return Err("the stored outcomes lack the first operation".to_owned());
            }
            for (index, outcome) in &outcomes {
                let first = self.outcomes.get(index);
                if first != Some(outcome) {
                    return Err(format!(
                        "the outcome of {index} was {first:?} and is {outcome} now"
                    ));
                }
            }
            return Ok(());
        }

        let last = self.outcomes.last().map_or(Index::ZERO, |(index, _)| *index);
        if fence.index <= last {
            return Err(format!("the later operation {last} was executed before"));
        }
        // A map that was dropped begins anew, and `adopt` permits that.
        let begins_anew = fence.adopt && fence.previous == Index::ZERO;
        if fence.previous != last && !begins_anew {
            return Err(format!("the last executed operation is {last}"));
        }
        let executed: Vec<Index> = outcomes.iter().map(|(index, _)| *index).collect();
        if executed.first() != Some(&fence.index) || !operations.starts_with(&executed) {
            return Err(format!("the store has executed {executed:?}"));
        }
        if !operations.is_sorted_by(|earlier, later| earlier < later) {
            return Err(format!("the batch is not in log order: {operations:?}"));
        }
        self.outcomes.extend(outcomes);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use hamok::Cbor;
    use hamok::embedding::{Bootstrap, Incarnation, Input, Output, RequestId};
    use hamok::events::Event;
    use hamok::{Config, Node, NodeId, RemoteMap, Ticks};

    use super::*;
    use crate::setup::request_of;
    use crate::world::ExternalStore;

    const FAR: RemoteMap<String, String, Cbor> = RemoteMap::new("far");

    /// Returns the calls of a single node for three operations, with the results of a correct
    /// store, and the changes that the node reports.
    fn calls() -> (Vec<(RemoteCall, RemoteResult)>, Vec<Change>) {
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        let mut node = Node::new(config).expect("the defaults are valid");
        let mut store = ExternalStore::default();
        let (mut calls, mut changes) = (Vec::new(), Vec::new());
        let mut inputs = vec![Input::Tick(Ticks::new(1))];
        for number in 1..=3 {
            let call = FAR.set(number.to_string(), "v".to_owned());
            inputs.push(Input::Request(RequestId::new(number), request_of(call)));
        }
        for _ in 0..40 {
            inputs.push(Input::Tick(Ticks::new(1)));
            for input in std::mem::take(&mut inputs) {
                for output in node.step(input) {
                    match output {
                        Output::Persist(write) => inputs.push(Input::Persisted(write.id())),
                        Output::Remote(call) => {
                            let result = store.execute(&call, false);
                            inputs.push(Input::Remote(call.id(), result.clone()));
                            calls.push((call, result));
                        }
                        Output::Event(Event::Changed(change)) => changes.push(change),
                        Output::Send(_) | Output::Reply(_) | Output::Event(_) => {}
                    }
                }
            }
        }
        assert_eq!((calls.len(), changes.len()), (3, 3));
        (calls, changes)
    }

    fn check(calls: &[(RemoteCall, RemoteResult)]) -> Result<(), String> {
        let mut rule = ExecutionOrder::default();
        calls.iter().try_for_each(|(call, result)| rule.on_call(call, result))
    }

    #[test]
    fn correct_and_repeated_calls_are_accepted() {
        let (calls, _) = calls();
        assert_eq!(check(&calls), Ok(()));
        let repeated: Vec<_> = calls.iter().flat_map(|call| [call.clone(), call.clone()]).collect();
        assert_eq!(check(&repeated), Ok(()), "an operation may be repeated");
    }

    #[test]
    fn operations_out_of_order_or_with_another_outcome_are_reported() {
        let (calls, _) = calls();
        let [first, second, third] = [0, 1, 2].map(|place| calls[place].clone());
        let other =
            RemoteResult::Completed(RemoteOutcome::Done(hamok::stores::RemoteAnswer::Count(7)));
        let invalid = [
            vec![first.clone(), third.clone()],
            vec![second.clone()],
            vec![first.clone(), (first.0.clone(), other.clone())],
        ];
        for calls in invalid {
            assert!(check(&calls).is_err(), "{calls:?}");
        }
        // Calls without an answer have no effect on the rule.
        let refused =
            |(call, _): &(RemoteCall, RemoteResult)| (call.clone(), RemoteResult::Unanswered);
        assert_eq!(check(&[refused(&third), first, second, third.clone()]), Ok(()));
    }

    #[test]
    fn a_call_of_a_deposed_leader_is_reported() {
        let (RemoteAction::Execute { fence, .. }, outcome) = (
            calls().0[0].0.action().clone(),
            RemoteOutcome::Done(hamok::stores::RemoteAnswer::Nothing),
        ) else {
            panic!("it is a write");
        };
        let mut map = ExecutedOperations::default();
        map.execute(&fence, &[fence.index], &outcome).expect("the first");
        map.highest_term = Term::new(fence.term.get() + 1);
        let text = map.execute(&fence, &[fence.index], &outcome).expect_err("it was deposed");
        assert!(text.contains("a leader of"), "{text}");
    }

    #[test]
    fn a_change_without_an_executed_operation_is_reported() {
        let (calls, changes) = calls();
        let mut rule = ExecutionOrder::default();
        for ((call, result), change) in calls.iter().zip(&changes) {
            assert!(rule.on_change(change, false).is_err(), "{change}");
            rule.on_call(call, result).expect("a correct call");
            assert_eq!(rule.on_change(change, false), Ok(()));
        }
    }
}
