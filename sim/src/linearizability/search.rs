//! The black-box search: looks for an order of the calls that explains all results.
//!
//! This is the search of Wing and Gong (1993) with the state cache of Lowe (2017). It examines one
//! part of the history at a time. It starts with an empty collection and appends calls to the
//! order. The next call must have started before any of the remaining ones ended, and the
//! sequential model must return its recorded result. Otherwise the search backtracks. It also
//! backtracks when it reaches the same state with the same set of calls a second time.
//!
//! Known log positions only determine what is tried first. They exclude no order.
//!
//! # Calls with unknown outcomes
//!
//! Such a call can take effect at any time after its start, or never. If any order explains the
//! history, there is one with the fewest such calls. Among these there is one in which they come as
//! late as possible, and among these one in which neighbours are ordered by their start wherever
//! this makes no difference. The search only needs to find this order. After a call with an unknown
//! outcome, it therefore skips the next call if
//!
//! - the state would be the same without the first one, which could be left out;
//! - the next call has a known outcome and could as well come before the first one, which could
//!   come later;
//! - the next call has an unknown outcome too, started earlier, and could as well come before the
//!   first one.
//!
//! The decision depends on the state before the first call, which is therefore a part of the cached
//! data. The cache contains fingerprints of 128 bits. A collision is less likely than a hardware
//! error.

use std::hash::Hash;

use hamok::internal::SortedSet;
use xxhash_rust::xxh3::Xxh3;

use super::partition::{SearchCall, partitions};
use super::pending_observations::PendingObservations;
use super::verdict::Verdict;
use crate::collections::{Change, State};
use crate::history::{Call, History};

/// Searches for an order of the calls that explains the history. `steps` limits the number of
/// tries.
#[must_use]
pub fn search(history: &History, steps: u64) -> Verdict {
    search_calls(&history.calls(), steps)
}

/// Searches for an order of some calls of a history.
pub(super) fn search_calls(calls: &[Call<'_>], steps: u64) -> Verdict {
    let mut left = steps;
    for part in partitions(calls) {
        let mut search = Search::new(&part);
        match search.run(&mut left) {
            Found::Order => {}
            Found::None => {
                let deepest = search.deepest.expect("the empty order is valid");
                return Verdict::Violation(deepest.explain(&part));
            }
            Found::OutOfBudget => {
                let first = &part[0].recorded;
                return Verdict::Unknown(format!(
                    "{steps} steps were not enough for {} calls, of which the first is {first}",
                    part.len(),
                ));
            }
        }
    }
    Verdict::Linearizable
}

struct Search<'a> {
    calls: &'a [SearchCall<'a>],
    /// One bit for each call: whether it is in the order.
    taken: Vec<u64>,
    /// The other calls, sorted by their start.
    left: SortedSet<usize>,
    pending: PendingObservations<'a>,
    path: Vec<Frame<'a>>,
    /// The number of completed calls that are not in the order.
    missing: usize,
    tried: SortedSet<u128>,
    deepest: Option<Deepest<'a>>,
}

/// A call of the order, and the calls that may follow it.
struct Frame<'a> {
    /// The call. `None` at the root.
    call: Option<usize>,
    state: State<&'a str>,
    /// The calls to try next, the most promising last.
    next: Vec<usize>,
}

enum Found {
    Order,
    None,
    OutOfBudget,
}

impl<'a> Search<'a> {
    fn new(calls: &'a [SearchCall<'a>]) -> Self {
        let mut search = Self {
            calls,
            taken: vec![0; calls.len().div_ceil(64)],
            left: (0..calls.len()).collect(),
            pending: PendingObservations::new(calls),
            path: Vec::new(),
            missing: calls.iter().filter(|call| call.result.is_some()).count(),
            tried: SortedSet::new(),
            deepest: None,
        };
        let kind = calls.first().expect("a part has at least one call").operation.kind();
        search.descend(None, kind.empty());
        search
    }

    fn run(&mut self, left: &mut u64) -> Found {
        while self.missing > 0 {
            let Some(frame) = self.path.last_mut() else { return Found::None };
            let Some(call) = frame.next.pop() else {
                self.ascend();
                continue;
            };
            if *left == 0 {
                return Found::OutOfBudget;
            }
            *left -= 1;
            if let Some(state) = self.next_state(call)
                && self.is_new(call, &state)
            {
                self.descend(Some(call), state);
            }
        }
        Found::Order
    }

    /// Returns the state after one more call, if this call can come next and is worth trying.
    fn next_state(&self, call: usize) -> Option<State<&'a str>> {
        let last = self.path.last()?;
        let mut state = last.state.clone();
        let mut forbidden = false;
        let fits = execute(&self.calls[call], &mut state, |change| {
            forbidden = forbidden || self.pending.forbids(call, &last.state, change);
        });
        (fits && !forbidden && self.is_needed(call, &state)).then_some(state)
    }

    /// Returns whether `next` is worth trying, with `state` as the result. It always is, unless the
    /// outcome of the last call is unknown.
    fn is_needed(&self, next: usize, state: &State<&'a str>) -> bool {
        let [.., parent, Frame { call: Some(last), .. }] = self.path.as_slice() else {
            return true;
        };
        if self.calls[*last].result.is_some() {
            return true;
        }
        let mut swapped = parent.state.clone();
        if !execute(&self.calls[next], &mut swapped, |_| {}) {
            return true;
        }
        if swapped == *state {
            return false;
        }
        let as_well = execute(&self.calls[*last], &mut swapped, |_| {}) && swapped == *state;
        let may_be_earlier = self.calls[next].result.is_some() || next < *last;
        !(as_well && may_be_earlier)
    }

    /// Adds the call and the state to the cache. Returns false if they were there.
    fn is_new(&mut self, call: usize, state: &State<&'a str>) -> bool {
        let mut set = self.taken.clone();
        set[call / 64] |= 1 << (call % 64);
        let before = self.path.last().map(|last| &last.state);
        let unknown = self.calls[call].result.is_none();
        let mut hasher = Xxh3::new();
        (set, state, unknown.then_some((call, before))).hash(&mut hasher);
        self.tried.insert(hasher.digest128())
    }

    fn descend(&mut self, call: Option<usize>, state: State<&'a str>) {
        if let Some(call) = call {
            self.taken[call / 64] |= 1 << (call % 64);
            self.left.remove(&call);
            self.pending.take(call);
            self.missing -= usize::from(self.calls[call].result.is_some());
        }
        let (next, missing) = (self.candidates(), self.missing);
        if self.deepest.as_ref().is_none_or(|deepest| missing < deepest.missing) {
            let shown = &self.path[self.path.len().saturating_sub(SHOWN - 1)..];
            let last = shown.iter().filter_map(|frame| frame.call).chain(call).collect();
            let (taken, state, next) = (self.taken.clone(), state.clone(), next.clone());
            self.deepest = Some(Deepest { missing, taken, last, state, next });
        }
        self.path.push(Frame { call, state, next });
    }

    fn ascend(&mut self) {
        let call = self.path.pop().and_then(|frame| frame.call);
        if let Some(call) = call {
            self.taken[call / 64] &= !(1 << (call % 64));
            self.left.insert(call);
            self.pending.put_back(call);
            self.missing += usize::from(self.calls[call].result.is_some());
        }
    }

    /// Returns the calls that started before any remaining call ended, the most promising last. The
    /// most promising one is the completed call with the lowest log position. Then come the calls
    /// with unknown outcomes, which may be the reason why it does not fit.
    fn candidates(&self) -> Vec<usize> {
        let mut first_end = usize::MAX;
        let mut completed = Vec::new();
        let mut unknown: Vec<usize> = Vec::new();
        for &index in &self.left {
            let call = &self.calls[index];
            if call.recorded.invoked > first_end {
                break;
            }
            if call.result.is_some() {
                first_end = first_end.min(call.recorded.completed);
                completed.push(index);
            } else if !unknown.iter().any(|&other| self.calls[other].operation == call.operation) {
                // Of two equal operations, the one that started first can replace the other.
                unknown.push(index);
            }
        }
        let position =
            |index: usize| self.calls[index].recorded.outcome.index().unwrap_or(u64::MAX);
        completed.sort_by_key(|&index| (position(index), index));
        let rest = completed.split_off(completed.len().min(1));
        completed.into_iter().chain(unknown).chain(rest).rev().collect()
    }
}

/// Executes a call on `state`. Returns whether it can come at this point. A call with an unknown
/// outcome must have an effect.
fn execute<'a>(
    call: &'a SearchCall<'a>,
    state: &mut State<&'a str>,
    mut on_change: impl FnMut(Change<&'a str>),
) -> bool {
    let mut changed = false;
    let answer = state.apply(&call.operation, |change| {
        changed = true;
        on_change(change);
    });
    match call.result {
        Some(result) => answer == *result,
        None => changed,
    }
}

/// The longest order that was found, to explain a violation.
struct Deepest<'a> {
    missing: usize,
    taken: Vec<u64>,
    last: Vec<usize>,
    state: State<&'a str>,
    next: Vec<usize>,
}

impl<'a> Deepest<'a> {
    fn explain(&self, calls: &'a [SearchCall<'a>]) -> String {
        let Self { missing, last, state, next, .. } = self;
        let mut text = "no order of the calls explains their results".to_owned();
        text += &format!("; the longest valid order lacks {missing} completed calls");
        if !last.is_empty() {
            text += "\n  it ends with";
            last.iter().for_each(|&index| text += &format!("\n    {}", calls[index].recorded));
        }
        text += &format!("\n  after which the contents are {state}");
        text += "\n  (?? stands for values that no call observed); none of these calls can follow";
        for &index in next.iter().rev().take(SHOWN) {
            text += &format!("\n    {}", calls[index].recorded);
            if let Some(other) = self.blocked_by(index, calls) {
                text += &format!("\n      (it removes what {} observed)", calls[other].recorded.id);
            }
        }
        text
    }

    /// Returns a remaining call that could not observe its result if the call at `index` came
    /// first.
    fn blocked_by(&self, index: usize, calls: &'a [SearchCall<'a>]) -> Option<usize> {
        let mut pending = PendingObservations::new(calls);
        let taken = |index: usize| self.taken[index / 64] & (1 << (index % 64)) != 0;
        (0..calls.len()).filter(|&index| taken(index)).for_each(|index| pending.take(index));
        let mut blocked = None;
        execute(&calls[index], &mut self.state.clone(), |change| {
            if pending.forbids(index, &self.state, change) {
                let mut left = (0..calls.len()).filter(|&other| !taken(other) && other != index);
                blocked = left
                    .find(|&other| pending.removes_observed(other, &self.state, change))
                    .or(blocked);
            }
        });
        blocked
    }
}

/// The maximum number of calls in an explanation.
const SHOWN: usize = 5;

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::history::testing::history;
    use crate::linearizability::testing::{
        Execution, Planned, accepted, any_order_explains, guesses,
    };

    #[test]
    fn a_stale_read_is_not_linearizable() {
        let history = history("1 set a 1 -> none; 1 set a 2 -> 1; 2 read a -> 1");
        let Verdict::Violation(text) = search(&history, 100) else { panic!("accepted") };
        assert!(text.contains(r#"the contents are {"a": "1"}"#), "{text}");
        assert!(text.contains(r#"c1.2 m.set("a", "2") = "1""#), "{text}");
        assert!(text.contains("removes what c2.1 observed"), "{text}");
    }

    #[test]
    fn overlapping_calls_may_have_any_order_whatever_their_log_positions() {
        assert!(accepted("1 set a 1; 2 set a 2; 1 -> none @5; 2 -> 1 @5"));
        assert!(accepted("1 set a 1; 2 set a 2; 1 -> 2 @5; 2 -> none @5"));
        assert!(accepted("1 set a 1; 2 set a 2; 1 -> none @9; 2 -> 1 @3"));
    }

    #[test]
    fn a_call_with_an_unknown_outcome_has_at_most_one_effect() {
        let calls = "1 set a 1 -> unknown; 2 read a -> none";
        assert!(accepted(calls), "it has no effect yet");
        let late = format!("{calls}; 2 read a -> 1");
        assert!(accepted(&late), "it took effect late");
        assert!(!accepted(&format!("{late}; 2 remove a -> 1; 2 read a -> 1")), "twice");
    }

    #[test]
    fn a_call_cannot_take_effect_before_its_start() {
        assert!(!accepted("2 read a -> 1; 1 set a 1"));
    }

    #[test]
    fn refused_and_unexecuted_calls_have_no_effect() {
        for outcome in ["not executed", "refused"] {
            let calls = format!("1 set a 1 -> {outcome}; 2 read a -> none");
            assert!(accepted(&calls) && !accepted(&format!("{calls}; 2 read a -> 1")));
        }
    }

    #[test]
    fn a_call_on_several_keys_is_atomic() {
        assert!(!accepted("1 set_all a=1 b=2; 2 read a -> 1; 2 read b -> none; 1 -> @1"));
    }

    #[test]
    fn an_exhausted_budget_is_reported() {
        let history = history("1 set a 1 -> none; 1 set a 2 -> 1");
        assert!(matches!(search(&history, 1), Verdict::Unknown(_)));
        assert_eq!(search(&history, 2), Verdict::Linearizable);
    }

    #[test]
    fn many_unobserved_calls_with_unknown_outcomes_are_cheap() {
        let unknown: String =
            (0..40).map(|client| format!("{client} set a unseen{client};")).collect();
        assert!(!accepted(&(unknown + "90 set a 1 -> none; 90 read a -> 1; 90 delete a -> false")));
    }

    proptest! {
        #[test]
        fn a_real_execution_is_accepted(plan in any::<Planned>()) {
            let run = Execution::of(&plan);
            prop_assert_eq!(search(&run.history(), 1_000_000), Verdict::Linearizable);
        }

        #[test]
        fn a_result_with_an_unknown_value_is_rejected(plan in any::<Planned>(), which in any::<usize>()) {
            let mut run = Execution::of(&plan);
            if run.corrupt_with(which, "unknown") == Some(true) {
                let verdict = search(&run.history(), 1_000_000);
                prop_assert!(matches!(verdict, Verdict::Violation(_)), "{verdict}");
            }
        }

        /// Compares the verdicts on histories that are small enough to try every order.
        #[test]
        fn it_agrees_with_an_exhaustive_search(history in guesses()) {
            let expected = any_order_explains(&history);
            let verdict = search(&history, 1_000_000);
            prop_assert_eq!(verdict == Verdict::Linearizable, expected, "{}", verdict);
        }
    }
}
