//! Small histories, judged by the checker for linearizability and by trying all orders.

use arbitrary::{Arbitrary, Result, Unstructured};
use hamok_sim::SimTime;
use hamok_sim::collections::{CallResult, Kind, Operation};
use hamok_sim::history::{Call, CallId, CallOutcome, History};
use hamok_sim::linearizability::{Verdict, search};
use hamok_sim::workloads::Moment;

use crate::models::Model;
use crate::operations::operation;

/// Overlapping calls on one collection.
#[derive(Debug)]
pub struct Calls {
    kind: Kind,
    calls: Vec<TimedCall>,
}

#[derive(Debug)]
struct TimedCall {
    operation: Operation,
    outcome: CallOutcome,
    begins: u8,
    ends: u8,
}

impl<'a> Arbitrary<'a> for Calls {
    /// Executes the operations one after the other. Most results are correct for this order, but
    /// the times of the calls may contradict it.
    fn arbitrary(u: &mut Unstructured<'a>) -> Result<Self> {
        let kind = *u.choose(&Kind::ALL)?;
        let mut model = Model::new(kind);
        let mut calls = Vec::new();
        while calls.len() < MAX_CALLS && !u.is_empty() {
            let operation = operation(u, kind)?;
            let outcome = match u.int_in_range(0..=15_u8)? {
                // An unknown outcome: the operation had no effect, or it had one.
                0 => CallOutcome::Unknown,
                1..=3 => {
                    model.execute(&operation);
                    CallOutcome::Unknown
                }
                // The result of an execution on other contents.
                4 => CallOutcome::Done { index: None, result: other_result(u, &operation)? },
                _ => CallOutcome::Done { index: None, result: model.execute(&operation) },
            };
            let begins = u.int_in_range(0..=15)?;
            let ends = begins + u.int_in_range(0..=15)?;
            calls.push(TimedCall { operation, outcome, begins, ends });
        }
        Ok(Self { kind, calls })
    }
}

fn other_result(u: &mut Unstructured<'_>, executed: &Operation) -> Result<CallResult> {
    let mut model = Model::new(executed.kind());
    for _ in 0..u.int_in_range(0..=2_u8)? {
        model.execute(&operation(u, executed.kind())?);
    }
    Ok(model.execute(executed))
}

impl Calls {
    fn history(&self) -> History {
        let mut events: Vec<(u8, bool, u64, &TimedCall)> = Vec::new();
        for (client, call) in (1..).zip(&self.calls) {
            events.push((call.begins, false, client, call));
            events.push((call.ends, true, client, call));
        }
        events.sort_by_key(|(time, ends, client, _)| (*time, *ends, *client));
        let mut history = History::new();
        for (time, ends, client, call) in events {
            let id = CallId { client, number: 1 };
            let moment = Moment { at: SimTime::from_micros(time.into()), step: 0 };
            if ends {
                history.complete(id, moment, call.outcome.clone());
            } else {
                history.invoke(id, moment, "collection", call.operation.clone());
            }
        }
        history
    }
}

/// Compares the verdict of the checker with that of trying all orders.
///
/// # Panics
/// If they differ.
pub fn run(calls: &Calls) {
    let history = calls.history();
    let explained = extend(&history.calls(), &mut Vec::new(), &Model::new(calls.kind));
    match search(&history, u64::MAX) {
        Verdict::Linearizable => assert!(explained, "no order explains {calls:#?}"),
        Verdict::Violation(text) => assert!(!explained, "{text}\n{calls:#?}"),
        Verdict::Unknown(text) => panic!("the search gave up: {text}"),
    }
}

/// Returns whether an order of the calls exists that begins with `order`, respects real time and
/// explains all results. `model` is the collection after the calls in `order`.
fn extend(calls: &[Call<'_>], order: &mut Vec<usize>, model: &Model) -> bool {
    let is_done = |index: usize| matches!(calls[index].outcome, CallOutcome::Done { .. });
    let left: Vec<usize> = (0..calls.len()).filter(|index| !order.contains(index)).collect();
    let Some(first_end) =
        left.iter().filter(|index| is_done(**index)).map(|index| calls[*index].completed).min()
    else {
        return true;
    };
    left.iter().any(|&index| {
        let call = &calls[index];
        let mut model = model.clone();
        let result = model.execute(call.operation);
        let fits = match call.outcome {
            CallOutcome::Done { result: recorded, .. } => result == *recorded,
            _ => true,
        };
        if call.invoked > first_end || !fits {
            return false;
        }
        order.push(index);
        let explained = extend(calls, order, &model);
        order.pop();
        explained
    })
}

/// Trying all orders of more calls takes too long.
const MAX_CALLS: usize = 7;
