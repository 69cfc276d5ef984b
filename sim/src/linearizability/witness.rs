//! Checks that the order of the log is a linearization.
//!
//! Every executed write has its own log position, and every read has the position of the state that
//! it read. This order must respect real time:
//!
//! - The position of a write is higher than that of every call that completed before the write
//!   started.
//! - The position of a read is at least that of every call that completed before the read started.
//!   The position of a read of a remote map is that of the last operation on this map, and is only
//!   compared with calls on the same map.
//!
//! The order must also explain the history. When the log is replayed on the sequential model, each
//! call must return its recorded result and make the changes that the nodes reported at its
//! position. Changes without a known call must belong to calls with unknown outcomes, at most one
//! position for each call.

use hamok::internal::{SortedMap, SortedSet};

use crate::collections::{Change, Kind, State};
use crate::history::{Call, CallOutcome, History};
use crate::setup::SimTime;

/// The changes that nodes reported.
#[derive(Clone, Debug, Default)]
pub(crate) struct Effects<'a> {
    /// By log position.
    pub(crate) at: SortedMap<u64, Effect<'a>>,
    /// The last log position that any node has applied.
    pub(crate) applied: u64,
    /// The collections before the first change. The others begin empty.
    pub(crate) inherited: SortedMap<(Kind, &'a str), State<&'a str>>,
}

/// The changes of one log entry. They all concern one collection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Effect<'a> {
    pub(crate) kind: Kind,
    pub(crate) name: &'a str,
    /// In order.
    pub(crate) changes: Vec<Change<&'a str>>,
    /// The time when the first node applied the entry.
    pub(crate) applied_at: SimTime,
}

/// Checks a history against the changes in the log.
///
/// # Errors
/// A description of the first contradiction.
pub(crate) fn witness(history: &History, effects: &Effects<'_>) -> Result<(), String> {
    let calls = history.calls();
    let floors = check_order(&calls)?;
    let writes = writes_by_position(&calls, effects)?;
    let states = effects.inherited.clone();
    let mut replay = Replay { calls: &calls, floors: &floors, states, unexplained: vec![] };
    let mut reads = reads_by_position(&calls)?.into_iter().peekable();
    let positions: SortedSet<u64> = writes.keys().chain(effects.at.keys()).copied().collect();
    for position in positions {
        while let Some((_, read)) = reads.next_if(|(saw, _)| *saw < position) {
            replay.call(read, &[])?;
        }
        match (writes.get(&position), effects.at.get(&position)) {
            (Some(call), Some(effect)) if (effect.kind, effect.name) != call.collection() => {
                let text = format!("entry {position} changed another collection than this call");
                return Err(format!("{text}\n    {call}"));
            }
            (Some(call), effect) => replay.call(call, effect.map_or(&[], |it| &it.changes))?,
            (None, Some(effect)) => replay.effect(position, effect)?,
            (None, None) => {}
        }
    }
    reads.try_for_each(|(_, read)| replay.call(read, &[]))?;
    replay.attribute()
}

/// Checks that the log positions respect real time. Returns, for each call, the highest position of
/// the calls that completed before its start.
///
/// # Errors
/// The two calls in the wrong order.
pub(crate) fn check_order(calls: &[Call<'_>]) -> Result<Vec<u64>, String> {
    let mut ends: Vec<(usize, usize)> =
        calls.iter().enumerate().map(|(index, call)| (call.completed, index)).collect();
    ends.sort_unstable();
    let mut ends = ends.into_iter().peekable();
    let mut highest = Highest::default();
    let mut floors = Vec::with_capacity(calls.len());
    for call in calls {
        while let Some((_, ended)) = ends.next_if(|(end, _)| *end < call.invoked) {
            highest.note(&calls[ended], ended);
        }
        let floor = highest.of_all.map_or(0, |(position, _)| position);
        floors.push(floor);
        let (Some(own), Some((before, earlier))) = (position(call), highest.before(call)) else {
            continue;
        };
        // A read can have the same position as the write whose effect it observed.
        let least = if call.operation.is_read() { before } else { before + 1 };
        if own < least {
            return Err(format!(
                "the log contradicts real time: this call completed\n    {}\n  \
                 before this one started, which has an earlier position in the log, {own}\n    {call}",
                calls[earlier]
            ));
        }
    }
    Ok(floors)
}

/// The highest log positions of completed calls, each with the index of the call.
#[derive(Default)]
struct Highest<'a> {
    of_all: Option<(u64, usize)>,
    /// By the map's name.
    of_remote: SortedMap<&'a str, (u64, usize)>,
}

impl<'a> Highest<'a> {
    fn note(&mut self, call: &Call<'a>, index: usize) {
        let Some(position) = position(call) else { return };
        self.of_all = self.of_all.max(Some((position, index)));
        if call.operation.kind().reads_report_last_operation() {
            let highest = self.of_remote.entry(call.name).or_default();
            *highest = (position, index).max(*highest);
        }
    }

    /// Returns the highest position of the calls that must come before this one.
    ///
    /// A read of a remote map has the position of the last operation on this map. Other calls may
    /// have observed later entries without an operation on it, so the read is only compared with
    /// calls on the same map.
    fn before(&self, call: &Call<'a>) -> Option<(u64, usize)> {
        if call.operation.kind().reads_report_last_operation() && call.operation.is_read() {
            self.of_remote.get(call.name).copied()
        } else {
            self.of_all
        }
    }
}

/// Returns the log position of an executed call.
fn position(call: &Call<'_>) -> Option<u64> {
    match call.outcome {
        CallOutcome::Done { index, .. } => *index,
        CallOutcome::Refused { .. } | CallOutcome::NotExecuted | CallOutcome::Unknown => None,
    }
}

fn writes_by_position<'a>(
    calls: &'a [Call<'a>],
    effects: &Effects<'_>,
) -> Result<SortedMap<u64, &'a Call<'a>>, String> {
    let mut writes: SortedMap<u64, &Call<'_>> = SortedMap::new();
    for call in calls.iter().filter(|call| !call.operation.is_read()) {
        let position = match call.outcome {
            CallOutcome::Done { index, .. } => index.ok_or_else(|| lacks_position(call))?,
            CallOutcome::Refused { index: Some(index) } => {
                if effects.at.contains_key(index) {
                    return Err(format!("this call was refused, but had an effect\n    {call}"));
                }
                continue;
            }
            CallOutcome::Refused { index: None }
            | CallOutcome::NotExecuted
            | CallOutcome::Unknown => continue,
        };
        if position > effects.applied {
            return Err(format!(
                "no node has applied an entry after {}, but this call completed\n    {call}",
                effects.applied
            ));
        }
        if let Some(other) = writes.insert(position, call) {
            return Err(format!("two calls have the same log position\n    {other}\n    {call}"));
        }
    }
    Ok(writes)
}

/// Returns the completed reads, sorted by position.
fn reads_by_position<'a>(calls: &'a [Call<'a>]) -> Result<Vec<(u64, &'a Call<'a>)>, String> {
    let mut reads = Vec::new();
    for call in calls.iter().filter(|call| call.operation.is_read()) {
        if let CallOutcome::Done { index, .. } = call.outcome {
            reads.push((index.ok_or_else(|| lacks_position(call))?, call));
        }
    }
    reads.sort_by_key(|(position, _)| *position);
    Ok(reads)
}

fn lacks_position(call: &Call<'_>) -> String {
    format!("this call has no log position\n    {call}")
}

/// Replays the log on the sequential models.
struct Replay<'a> {
    calls: &'a [Call<'a>],
    /// For each call, the highest position of the calls that must come before it.
    floors: &'a [u64],
    states: SortedMap<(Kind, &'a str), State<&'a str>>,
    /// The effects without a known call.
    unexplained: Vec<Unexplained>,
}

/// An effect without a known call, and the calls that could have caused it.
struct Unexplained {
    text: String,
    /// The indexes of these calls.
    suspects: Vec<usize>,
}

impl<'a> Replay<'a> {
    fn call(&mut self, call: &Call<'a>, reported: &[Change<&str>]) -> Result<(), String> {
        let kind = call.operation.kind();
        let state = self.states.entry(call.collection()).or_insert_with(|| kind.empty());
        let before = state.clone();
        let mut changes = Vec::new();
        let answer = state.apply(call.operation, |change| changes.push(change));
        if let CallOutcome::Done { result, .. } = call.outcome
            && answer != *result
        {
            return Err(format!(
                "by the log this call returns {answer}\n    {call}\n  \
                 the contents before it are {before}"
            ));
        }
        if changes != reported {
            return Err(format!(
                "the nodes reported other changes than this call makes: {}\n    {call}",
                listed(reported)
            ));
        }
        Ok(())
    }

    fn effect(&mut self, position: u64, effect: &Effect<'a>) -> Result<(), String> {
        let Effect { kind, name, .. } = *effect;
        let state = self.states.entry((kind, name)).or_insert_with(|| kind.empty());
        let text = format!("entry {position} on {kind} {name:?}: {}", listed(&effect.changes));
        let suspects = self.calls.iter().enumerate().filter(|(index, call)| {
            matches!(call.outcome, CallOutcome::Unknown)
                && call.collection() == (kind, name)
                && call.invoked_at <= effect.applied_at
                && position > self.floors[*index]
                && makes(call, state, &effect.changes)
        });
        let suspects = suspects.map(|(index, _)| index).collect();
        if !effect.changes.iter().all(|change| state.apply_change(*change)) {
            return Err(format!("these changes contradict the earlier ones: {text}"));
        }
        self.unexplained.push(Unexplained { text, suspects });
        Ok(())
    }

    /// Assigns a different call to each effect without a known call: a maximum matching by
    /// augmenting paths.
    fn attribute(&self) -> Result<(), String> {
        let mut effect_of: SortedMap<usize, usize> = SortedMap::new();
        for (index, effect) in self.unexplained.iter().enumerate() {
            let mut visited = vec![false; self.calls.len()];
            if !self.assign(index, &mut effect_of, &mut visited) {
                let names = effect.suspects.iter().map(|&call| self.calls[call].id.to_string());
                let reason = match Vec::from_iter(names).join(" or ").as_str() {
                    "" => "no call with an unknown outcome fits".to_owned(),
                    names => format!("{names} would have taken effect twice"),
                };
                return Err(format!("no call explains this change: {}; {reason}", effect.text));
            }
        }
        Ok(())
    }

    fn assign(
        &self,
        effect: usize,
        effect_of: &mut SortedMap<usize, usize>,
        visited: &mut [bool],
    ) -> bool {
        for &call in &self.unexplained[effect].suspects {
            if std::mem::replace(&mut visited[call], true) {
                continue;
            }
            let other = effect_of.get(&call).copied();
            if other.is_none_or(|other| self.assign(other, effect_of, visited)) {
                effect_of.insert(call, effect);
                return true;
            }
        }
        false
    }
}

/// Returns whether the call makes exactly these changes to `state`.
fn makes(call: &Call<'_>, state: &State<&str>, changes: &[Change<&str>]) -> bool {
    let mut made = Vec::new();
    state.clone().apply(call.operation, |change| made.push(change));
    made == changes
}

fn listed(changes: &[Change<&str>]) -> String {
    if changes.is_empty() {
        return "nothing".to_owned();
    }
    let shown: Vec<String> = changes.iter().map(ToString::to_string).collect();
    shown.join("; ")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::history::testing::history;
    use crate::linearizability::testing::{Execution, Planned};

    const INSERTED: Change<&str> = Change::Insert { key: "a", value: "1" };
    const REMOVED: Change<&str> = Change::Remove { key: "a", value: "1" };
    const PUSHED: [Change<&str>; 2] = [Change::Push { value: "1" }, Change::Push { value: "2" }];
    const FIRST: Change<&str> = Change::Pop { value: "1" };
    const SECOND: Change<&str> = Change::Pop { value: "2" };
    const ACCEPTED: &str = "accepted";
    const REAL_TIME: &str = "the log contradicts real time";

    /// Judges a script with the reported changes, by position. They are those of the queue `q` if they
    /// begin with [`PUSHED`], and otherwise those of the map `m`.
    #[track_caller]
    fn assert_verdict(events: &str, reported: &[(u64, &[Change<&str>])], expected: &str) {
        let is_queue = reported.first().is_some_and(|(_, changes)| *changes == PUSHED);
        let kind = if is_queue { Kind::Queue } else { Kind::Map };
        let (name, applied_at) = (kind.test_name(), SimTime::from_micros(1_000));
        let mut effects = Effects { applied: 100, ..Effects::default() };
        for (index, changes) in reported {
            effects.at.insert(*index, Effect { kind, name, changes: changes.to_vec(), applied_at });
        }
        let text = witness(&history(events), &effects).err().unwrap_or(ACCEPTED.to_owned());
        assert!(text.contains(expected), "{events}: {text}");
    }

    #[test]
    fn a_write_comes_after_all_completed_calls() {
        let calls = "1 set a 1 -> none @5; 2 insert b 2 -> none @4";
        let other = Change::Insert { key: "b", value: "2" };
        assert_verdict(calls, &[(5, &[INSERTED]), (4, &[other])], REAL_TIME);
        assert_verdict("1 read a -> none @5; 2 set a 1 -> none @5", &[(5, &[INSERTED])], REAL_TIME);
    }

    #[test]
    fn a_read_observes_all_completed_writes_and_what_completed_reads_observed() {
        assert_verdict("1 set a 1 -> none @5; 2 read a -> 1 @5", &[(5, &[INSERTED])], ACCEPTED);
        assert_verdict("1 set a 1 -> none @5; 2 read a -> none @4", &[(5, &[INSERTED])], REAL_TIME);
        let calls = "3 set a 1; 1 read a -> 1 @5; 2 read a -> none @4; 3 -> none @5";
        assert_verdict(calls, &[(5, &[INSERTED])], REAL_TIME);
    }

    #[test]
    fn each_result_must_match_the_log() {
        let calls = "1 set a 1 -> none; 1 read a -> 2";
        assert_verdict(calls, &[(1, &[INSERTED])], "this call returns \"1\"");
    }

    #[test]
    fn two_calls_cannot_have_the_same_position() {
        let calls = "1 set a 1; 2 delete b; 1 -> none @5; 2 -> false @5";
        assert_verdict(calls, &[(5, &[INSERTED])], "two calls have the same log position");
    }

    #[test]
    fn the_changes_must_match_the_reported_ones() {
        assert_verdict("1 set a 1 -> none", &[], "other changes than this call makes: nothing");
        assert_verdict("1 set a 2 -> none", &[(1, &[INSERTED])], "than this call makes: insert");
    }

    #[test]
    fn a_completed_call_needs_an_applied_entry() {
        assert_verdict("1 delete a -> false @101", &[], "no node has applied an entry after 100");
    }

    #[test]
    fn a_call_with_an_unknown_outcome_explains_one_change() {
        let calls = "1 set a 1 -> unknown; 1 remove a";
        let reported = [(3, &[INSERTED][..]), (7, &[REMOVED]), (8, &[INSERTED])];
        (0..3).for_each(|count| assert_verdict(calls, &reported[..count], ACCEPTED));
        assert_verdict(calls, &reported, "c1.1 would have taken effect twice");
    }

    #[test]
    fn a_call_with_an_unknown_outcome_comes_after_all_completed_calls() {
        let calls = "1 delete b -> false @5; 2 set a 1";
        assert_verdict(calls, &[(6, &[INSERTED])], ACCEPTED);
        assert_verdict(calls, &[(4, &[INSERTED])], "no call explains");
    }

    #[test]
    fn calls_are_assigned_to_changes_by_matching() {
        // Only c1 can explain the second removal, so c2 must explain the first one.
        let calls = "1 remove a; 2 remove_if a 1; 3 set a 1 -> none @1; 3 set a 2 -> none @3";
        let second = Change::Insert { key: "a", value: "2" };
        let gone = Change::Remove { key: "a", value: "2" };
        let reported = [(1, &[INSERTED][..]), (2, &[REMOVED]), (3, &[second]), (4, &[gone])];
        assert_verdict(calls, &reported, ACCEPTED);
    }

    #[test]
    fn refused_and_unexecuted_calls_have_no_effect() {
        for (calls, reason) in [
            ("1 set a 1 -> not executed", "no call explains"),
            ("1 set a 1 -> refused", "no call explains"),
            ("1 set a 1 -> refused @3", "was refused, but had an effect"),
        ] {
            assert_verdict(calls, &[], ACCEPTED);
            assert_verdict(calls, &[(3, &[INSERTED])], reason);
        }
    }

    #[test]
    fn changes_must_not_contradict_earlier_ones() {
        assert_verdict("1 set a 1", &[(3, &[REMOVED])], "contradict the earlier ones");
    }

    #[test]
    fn a_pop_removes_the_front_value() {
        let check = |pop: &str, popped: &[Change<&str>], expected: &str| {
            let calls = format!("queue; 1 push_all 1 2 ->; 1 {pop}");
            assert_verdict(&calls, &[(1, &PUSHED), (2, popped)], expected);
        };
        check("pop", &[FIRST], ACCEPTED);
        check("pop", &[SECOND], "contradict the earlier ones");
        check("pop", &[FIRST, SECOND], "no call explains");
        check("pop -> 1", &[FIRST], ACCEPTED);
        for wrong in [&[][..], &[SECOND], &[FIRST, SECOND], &[Change::Clear]] {
            check("pop -> 1", wrong, "other changes than this call makes");
        }
    }

    #[test]
    fn a_pop_with_an_unknown_outcome_explains_one_removal() {
        let calls = "queue; 1 push_all 1 2 ->; 1 pop";
        let reported = [(1, &PUSHED[..]), (2, &[FIRST]), (3, &[SECOND])];
        assert_verdict(calls, &reported, "c1.2 would have taken effect twice");
        assert_verdict(&format!("{calls}; 2 pop_many 1"), &reported, ACCEPTED);
    }

    #[test]
    fn an_entry_changes_the_collection_of_its_call() {
        for call in ["remote-map m; 1 set a 1", "record m; 1 set a 1", "queue m; 1 push 1"] {
            let calls = format!("{call} -> none");
            assert_verdict(&calls, &[(1, &[INSERTED])], "another collection than this call");
        }
        assert_verdict("record m; 1 set a 1", &[(1, &[INSERTED])], "no call explains");
    }

    /// Other calls have observed later entries, but without operations on this map.
    #[test]
    fn a_read_of_a_remote_map_has_the_position_of_its_last_operation() {
        let calls = "remote-map; 1 delete a -> false @4; queue; 1 pop -> none @9;
            remote-map other; 1 delete a -> false @10; remote-map";
        assert_verdict(&format!("{calls}; 1 read a -> none @4"), &[], ACCEPTED);
        assert_verdict(&format!("{calls}; 1 read a -> none @3"), &[], REAL_TIME);
        // Later calls come after such a read.
        for kind in [Kind::RemoteMap, Kind::Map] {
            let calls = format!("remote-map; 1 read a -> none @4; {kind}; 1 delete a -> false @4");
            assert_verdict(&calls, &[], REAL_TIME);
        }
    }

    proptest! {
        #[test]
        fn a_real_execution_is_accepted(plan in any::<Planned>()) {
            let run = Execution::of(&plan);
            prop_assert_eq!(witness(&run.history(), &run.effects()), Ok(()));
        }

        #[test]
        fn any_wrong_result_is_rejected(
            plan in any::<Planned>(),
            which in any::<usize>(),
            value in "[0-9]{1,2}",
        ) {
            let mut run = Execution::of(&plan);
            if run.corrupt_with(which, &value).is_some() {
                prop_assert!(witness(&run.history(), &run.effects()).is_err());
            }
        }

        /// Removals can belong to another call, but each value has one writer.
        #[test]
        fn a_value_written_twice_is_rejected(plan in any::<Planned>(), which in any::<usize>()) {
            let run = Execution::of(&plan);
            let mut effects = run.effects();
            let writes = |change: &Change<&str>| change.written().is_some();
            let writes: Vec<Effect<'_>> =
                effects.at.values().filter(|it| it.changes.iter().any(writes)).cloned().collect();
            if let Some(again) = writes.get(which % (writes.len() + 1)).cloned() {
                effects.applied += 1;
                effects.at.insert(effects.applied, again);
                prop_assert!(witness(&run.history(), &effects).is_err());
            }
        }
    }
}
