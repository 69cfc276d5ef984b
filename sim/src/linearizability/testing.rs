//! Random histories for tests: of correct executions, and small ones with guessed results.

use proptest::collection;
use proptest::prelude::*;

use super::search::search;
use super::verdict::Verdict;
use super::witness::{Effect, Effects};
use crate::collections::testing::{parse, result};
use crate::collections::{CallResult, Kind, Operation, State};
use crate::history::testing::history;
use crate::history::{Call, CallId, CallOutcome, History, HistoryEvent};
use crate::setup::SimTime;

/// The random decisions of an execution.
#[derive(Clone, Debug)]
pub(super) struct Planned {
    /// The kinds of the collections, one of each.
    kinds: Vec<Kind>,
    choices: Vec<u32>,
}

/// A correct execution. Every call takes effect at one moment between its start and its end. Calls
/// with unknown outcomes can also take effect later or never.
pub(super) struct Execution {
    events: Vec<HistoryEvent>,
    /// The executed writes with their times, in order.
    log: Vec<(Operation, SimTime)>,
}

#[derive(Clone)]
enum Client {
    Idle,
    Waiting(Operation, CallId),
    Answered(CallId, u64, CallResult),
}

impl Execution {
    pub(super) fn of(plan: &Planned) -> Self {
        let mut run = Self { events: vec![], log: vec![] };
        let mut clients = vec![Client::Idle; 4];
        let mut given_up: Vec<Operation> = Vec::new();
        for (step, choice) in plan.choices.iter().enumerate() {
            let at = SimTime::from_micros(step as u64);
            let (who, what) = (*choice as usize % clients.len(), choice / 4);
            let client = clients[who].clone();
            clients[who] = match client {
                Client::Idle if what % 5 == 0 && !given_up.is_empty() => {
                    let operation = given_up.swap_remove(what as usize % given_up.len());
                    run.take_effect(operation, at);
                    Client::Idle
                }
                Client::Idle => {
                    let call = CallId { client: who as u64, number: step as u64 };
                    let kind = plan.kinds[what as usize / 64 % plan.kinds.len()];
                    let operation = parse(kind, &kind.example(what, &call.to_string()));
                    let (name, invoked) = (kind.test_name().to_owned(), operation.clone());
                    run.events.push(HistoryEvent::Invoke { call, at, name, operation: invoked });
                    Client::Waiting(operation, call)
                }
                Client::Waiting(operation, call) if what % 7 == 0 => {
                    let outcome = CallOutcome::Unknown;
                    run.events.push(HistoryEvent::Complete { call, at, outcome });
                    if !operation.is_read() {
                        given_up.push(operation);
                    }
                    Client::Idle
                }
                Client::Waiting(operation, call) => {
                    let (index, result) = run.take_effect(operation, at);
                    Client::Answered(call, index, result)
                }
                Client::Answered(call, index, result) => {
                    let outcome = CallOutcome::Done { index: Some(index), result };
                    run.events.push(HistoryEvent::Complete { call, at, outcome });
                    Client::Idle
                }
            };
        }
        run
    }

    pub(super) fn history(&self) -> History {
        recorded(&self.events)
    }

    pub(super) fn effects(&self) -> Effects<'_> {
        effects(&self.log)
    }

    /// Replaces one result by a wrong one. Returns whether the wrong result contains `value`, or
    /// `None` if there is no result to replace.
    pub(super) fn corrupt_with(&mut self, which: usize, value: &str) -> Option<bool> {
        let results = self.events.iter_mut().filter_map(|event| match event {
            HistoryEvent::Complete { outcome: CallOutcome::Done { result, .. }, .. } => {
                (*result != CallResult::Nothing).then_some(result)
            }
            HistoryEvent::Complete { .. } | HistoryEvent::Invoke { .. } => None,
        });
        let mut results: Vec<&mut CallResult> = results.collect();
        let index = which.checked_rem(results.len())?;
        let text = value.to_owned();
        let (wrong, contains_value) = match &*results[index] {
            CallResult::Value(Some(old)) if old == value => (CallResult::Value(None), false),
            CallResult::Value(_) => (CallResult::Value(Some(text)), true),
            CallResult::Values(_) => (CallResult::Values(vec![text]), true),
            CallResult::Entries(_) => (CallResult::Entries(vec![(text.clone(), text)]), true),
            CallResult::Keys(_) => (CallResult::Keys(vec![text]), true),
            CallResult::Flag(flag) => (CallResult::Flag(!flag), false),
            CallResult::Count(count) => (CallResult::Count(count + 1), false),
            CallResult::Nothing => return None,
        };
        *results[index] = wrong;
        Some(contains_value)
    }

    /// Executes an operation. Returns its log position and result. Reads have no position of their
    /// own.
    fn take_effect(&mut self, operation: Operation, at: SimTime) -> (u64, CallResult) {
        let kind = operation.kind();
        let result = contents(kind, &self.log).apply(&operation, |_| {});
        let is_read = operation.is_read();
        if !is_read {
            self.log.push((operation, at));
        }
        let same_kind = |(operation, _): &(Operation, SimTime)| operation.kind() == kind;
        let last = match kind.reads_report_last_operation() {
            true => self.log.iter().rposition(same_kind).map_or(0, |index| index + 1),
            false => self.log.len(),
        };
        (last as u64, result)
    }
}

/// Returns whether the search accepts the history of a script. It must decide.
pub(super) fn accepted(events: &str) -> bool {
    let verdict = search(&history(events), 100_000);
    assert!(!matches!(verdict, Verdict::Unknown(_)), "{verdict}");
    verdict == Verdict::Linearizable
}

/// Returns the changes that nodes report for these writes.
pub(super) fn effects(log: &[(Operation, SimTime)]) -> Effects<'_> {
    let mut effects = Effects { applied: log.len() as u64, ..Effects::default() };
    for (index, (operation, at)) in log.iter().enumerate() {
        let (kind, mut changes) = (operation.kind(), Vec::new());
        contents(kind, &log[..index]).apply(operation, |change| changes.push(change));
        if !changes.is_empty() {
            let effect = Effect { kind, name: kind.test_name(), changes, applied_at: *at };
            effects.at.insert(index as u64 + 1, effect);
        }
    }
    effects
}

/// Returns the contents of a collection after these writes.
fn contents(kind: Kind, log: &[(Operation, SimTime)]) -> State<&str> {
    let mut state = kind.empty();
    for (operation, _) in log.iter().filter(|(it, _)| it.kind() == kind) {
        state.apply(operation, |_| {});
    }
    state
}

impl Arbitrary for Planned {
    type Parameters = ();
    type Strategy = BoxedStrategy<Self>;

    /// Draws one collection of one kind, or one of each kind.
    fn arbitrary_with((): ()) -> Self::Strategy {
        let single = Kind::ALL.map(|kind| vec![kind]);
        let kinds = prop::sample::select([&single[..], &[Kind::ALL.to_vec()]].concat());
        let choices = collection::vec(any::<u32>(), 0..80);
        (kinds, choices).prop_map(|(kinds, choices)| Self { kinds, choices }).boxed()
    }
}

/// Draws small histories of overlapping calls with guessed results.
pub(super) fn guesses() -> impl Strategy<Value = History> {
    let tables = Kind::ALL.map(|kind| (kind, kind.guesses()));
    let call = (0..12_usize, 0..6_usize, any::<prop::sample::Index>(), 0..8_usize);
    let calls = collection::vec(call, 1..7);
    (prop::sample::select(tables.to_vec()), calls).prop_map(|((kind, guessed), calls)| {
        let mut events = Vec::new();
        for (number, (from, length, operation, answer)) in (1..).zip(calls) {
            let call = CallId { client: number, number: 1 };
            let (operation, guesses) = operation.get(guessed);
            let operation = parse(kind, operation);
            // The numbers beyond the guesses stand for an unknown outcome.
            let done =
                |it: &&str| CallOutcome::Done { index: None, result: result(&operation, it) };
            let outcome = guesses.get(answer).map_or(CallOutcome::Unknown, done);
            let (at, name) = (SimTime::ZERO, kind.test_name().to_owned());
            events.push((from, 0, HistoryEvent::Invoke { call, at, name, operation }));
            events.push((from + length, 1, HistoryEvent::Complete { call, at, outcome }));
        }
        events.sort_by_key(|(time, kind, _)| (*time, *kind));
        let events: Vec<HistoryEvent> = events.into_iter().map(|(.., event)| event).collect();
        recorded(&events)
    })
}

/// Returns whether any order of the calls on one collection explains the history. Tries all orders.
pub(super) fn any_order_explains(history: &History) -> bool {
    let calls = history.calls();
    let empty = calls[0].operation.kind().empty();
    extend(&calls, &mut vec![false; calls.len()], &empty)
}

fn extend<'a>(calls: &[Call<'a>], taken: &mut Vec<bool>, state: &State<&'a str>) -> bool {
    let left: Vec<usize> = (0..calls.len()).filter(|&index| !taken[index]).collect();
    let done = |index: &usize| matches!(calls[*index].outcome, CallOutcome::Done { .. });
    if !left.iter().any(done) {
        return true;
    }
    let first_end = left.iter().copied().filter(|index| done(index));
    let first_end = first_end.map(|index| calls[index].completed).min().unwrap_or(usize::MAX);
    left.iter().any(|&index| {
        let mut state = state.clone();
        let answer = state.apply(calls[index].operation, |_| {});
        let fits = match calls[index].outcome {
            CallOutcome::Done { result, .. } => answer == *result,
            CallOutcome::Unknown => true,
            CallOutcome::Refused { .. } | CallOutcome::NotExecuted => false,
        };
        if !fits || calls[index].invoked > first_end {
            return false;
        }
        taken[index] = true;
        let explained = extend(calls, taken, &state);
        taken[index] = false;
        explained
    })
}

fn recorded(events: &[HistoryEvent]) -> History {
    let mut history = History::new();
    events.iter().for_each(|event| history.push(event.clone()).expect("the event is valid"));
    history
}
