//! Remote maps on a store in memory: which node calls the store, when, and with which result.

mod batches;
mod bounds;
mod calls;
mod damage;
mod failing;
mod many_maps;
mod plain;
mod schedules;

use std::collections::BTreeMap;

use hamok::embedding::Sequence;
use hamok::events::{Event, RemoteMapEvent};
use hamok::operating::{Index, Role, transfer_leadership};
use hamok::results::BulkResult;
use hamok::stores::{
    RemoteAction, RemoteAnswer, RemoteCall, RemoteCallId, RemoteFence, RemoteOperation,
    RemoteOutcome, RemoteRefusal, RemoteResult, StoreError,
};
use hamok::{Collection, Failure, Map, NodeId, NotExecuted, Refusal, RemoteMap, Ticks, Unknown};

use crate::support::Text;
use crate::support::group::Group;

const USERS: RemoteMap<String, String, Text> = RemoteMap::new("users");
const OTHERS: RemoteMap<String, String, Text> = RemoteMap::new("others");

fn text(text: &str) -> String {
    text.to_owned()
}

fn set(key: &str, value: &str) -> hamok::Call<Option<String>> {
    USERS.set(text(key), text(value))
}

fn fence(call: &RemoteCall) -> RemoteFence {
    match call.action() {
        RemoteAction::Execute { fence, .. } | RemoteAction::ExecuteBatch { fence, .. } => *fence,
        other @ (RemoteAction::Read(_) | _) => panic!("{other:?} executes nothing"),
    }
}

fn ended(answer: RemoteAnswer) -> RemoteResult {
    RemoteResult::Completed(RemoteOutcome::Done(answer))
}

/// A group whose calls the test answers, with its leader and a follower.
fn with_pending_calls(count: u64) -> (Group, u64, u64) {
    let mut group = Group::settled(count, |config| config.request_timeout = Ticks::new(500));
    group.executes_calls = false;
    let leader = group.leader();
    let follower = if count == 1 { leader } else { group.follower() };
    (group, leader, follower)
}

// Calls.

#[test]
fn the_leader_calls_the_store_and_all_nodes_report_the_change() {
    let (mut group, leader, follower) = with_pending_calls(3);
    let pending = group.submit(follower, set("a", "1"));
    assert_eq!(group.status(leader).load.remote_calls, 1);
    let (caller, call) = group.only_call();
    assert_eq!((caller, call.map()), (leader, "users"));
    let RemoteFence { term, index, previous, adopt, .. } = fence(&call);
    assert_eq!((previous, adopt), (Index::ZERO, false));
    assert_eq!(term, group.status(leader).term);
    assert!(group.redeem(&pending).is_none(), "the request waits for the store");

    let result = group.store.perform(&call);
    group.answer(caller, &call, result);
    assert_eq!(group.redeem(&pending), Some(Ok(None)));
    group.run(5);
    for at in 1..=3 {
        let view = group.node(at).remote_map(&USERS);
        assert_eq!((view.executed(), view.queued()), (index, 0));
        let changed: Vec<&Event> = group.remote_events(at);
        let [Event::Changed(change)] = changed[..] else { panic!("{changed:?}") };
        let insert = RemoteMapEvent::Insert { key: text("a"), value: text("1") };
        assert_eq!(USERS.event(change), Some(Ok(insert)));
        assert!(OTHERS.event(change).is_none());
    }
    let status = group.status(leader);
    assert_eq!((status.load.remote_calls, status.counters.remote_calls_made), (0, 1));
    assert_eq!(status.counters.remote_calls_retried, 0);
}

#[test]
fn operations_of_one_map_are_executed_one_at_a_time_and_in_order() {
    let (mut group, leader, follower) = with_pending_calls(3);
    let pending: Vec<_> =
        ["1", "2", "3"].map(|value| group.submit(follower, set("a", value))).into();
    let other = OTHERS.insert(text("b"), text("x"));
    let other = group.submit(leader, other);
    assert_eq!(group.calls.len(), 2, "one call per map");
    assert_eq!(group.node(leader).remote_map(&USERS).queued(), 3);

    let mut previous = Index::ZERO;
    for (nth, pending) in pending.iter().enumerate() {
        let at = group.calls.iter().position(|(_, call)| call.map() == "users");
        group.calls.swap(0, at.expect("the next operation is called"));
        let next = fence(&group.calls[0].1);
        assert_eq!(next.previous, previous);
        previous = next.index;
        group.execute_next();
        let before = nth.checked_sub(1).map(|_| nth.to_string());
        assert_eq!(group.redeem(pending), Some(Ok(before)));
    }
    assert!(group.redeem(&other).is_none(), "maps do not wait for each other");
    group.execute_next();
    assert_eq!(group.redeem(&other), Some(Ok(None)));
    assert_eq!(group.store.text("users"), "a=3");
}

#[test]
fn an_unsuccessful_call_is_retried_after_doubling_pauses() {
    let mut group = Group::settled(1, |config| {
        config.request_timeout = Ticks::new(500);
        (config.remote_retry, config.max_remote_retry) = (Ticks::new(2), Ticks::new(9));
    });
    group.executes_calls = false;
    let refusal = RemoteResult::Refused(RemoteRefusal::OutOfOrder { last: Index::new(1) });
    let mut pauses = Vec::new();
    let mut ids = Vec::new();
    let pending = [group.submit(1, set("a", "1")), group.submit(1, set("a", "2"))];
    for nth in 0..10 {
        let (at, call) = group.only_call();
        ids.push(call.id());
        if nth == 5 {
            let result = group.store.perform(&call);
            group.answer(at, &call, result);
            continue;
        }
        let unsuccessful = if nth % 2 == 0 { RemoteResult::Unanswered } else { refusal.clone() };
        group.answer(at, &call, unsuccessful);
        let begun = group.now;
        group.run_until(|group| !group.calls.is_empty());
        pauses.push(group.now - begun);
    }
    assert_eq!(pauses, [2, 4, 8, 9, 9, 2, 4, 8, 9]);
    assert!(ids.is_sorted_by(|one, next| one < next), "call ids must increase: {ids:?}");
    let counters = group.status(1).counters;
    assert_eq!((counters.remote_calls_made, counters.remote_calls_retried), (11, 9));
    assert_eq!(counters.remote_calls_refused, 4);
    let events = group.events_of(1);
    assert_eq!(
        events.iter().filter(|event| event.contains("not allowed")).count(),
        4,
        "{events:?}"
    );
    group.execute_next();
    assert!(
        pending.iter().all(|pending| group.redeem(pending).is_some_and(|result| result.is_ok()))
    );
}

#[test]
fn a_result_that_does_not_fit_the_call_is_ignored() {
    let (mut group, leader, _) = with_pending_calls(1);
    let pending = group.submit(leader, set("a", "1"));
    let read =
        RemoteResult::Read { row: None, outcome: RemoteOutcome::Done(RemoteAnswer::Nothing) };
    for misfit in [ended(RemoteAnswer::Count(1)), ended(RemoteAnswer::Values(vec![])), read] {
        let (at, call) = group.only_call();
        group.answer(at, &call, misfit);
        assert_eq!(group.events_of(leader).pop(), Some(format!("result of {} ignored", call.id())));
        group.run(10);
    }
    group.answer(leader, &group.calls[0].1.clone(), RemoteResult::Unanswered);
    // Each call has one result. Later ones are ignored.
    let call = group.calls.pop_front().expect("a call").1;
    group.answer(leader, &call, ended(RemoteAnswer::Values(vec![None])));
    assert!(group.redeem(&pending).is_none());
    group.step(
        leader,
        [hamok::embedding::Input::Remote(RemoteCallId::new(99), RemoteResult::Unanswered)],
    );
    assert_eq!(group.events_of(leader).pop(), Some(text("result of x99 ignored")));
    group.run(100);
    group.execute_next();
    assert_eq!(group.redeem(&pending), Some(Ok(None)));
}

// Changes of the leader.

#[test]
fn a_new_leader_repeats_the_call_and_the_old_one_is_refused() {
    let (mut group, old, _) = with_pending_calls(3);
    let pending = group.submit(old, USERS.insert(text("a"), text("1")));
    let (_, stale) = group.only_call();
    group.isolate(old);
    group.run_until(|group| !group.calls.is_empty());
    // It steps down, since it has no majority.
    group.run_until(|group| group.status(old).role == Role::Follower);
    assert_eq!(group.status(old).load.remote_calls, 1, "its call is still pending");

    let (new, call) = group.only_call();
    assert_ne!(new, old);
    let (before, after) = (fence(&stale), fence(&call));
    assert_eq!((after.index, after.previous), (before.index, before.previous));
    assert!(after.term > before.term);
    let result = group.store.perform(&call);
    group.answer(new, &call, result);

    let late = group.store.perform(&stale);
    let refused = RemoteRefusal::StaleTerm { highest: after.term };
    assert_eq!(late, RemoteResult::Refused(refused));
    group.answer(old, &stale, late);
    assert_eq!(group.events_of(old).pop(), Some(format!("result of {} ignored", stale.id())));
    assert_eq!(group.status(old).load.remote_calls, 0);
    group.heal();
    group.run(30);
    assert_eq!(group.redeem(&pending), Some(Ok(None)), "the insert is reported once");
    assert_eq!(group.store.executed.values().max(), Some(&1));
}

#[test]
fn a_new_leader_reports_the_result_of_the_old_call() {
    let (mut group, old, follower) = with_pending_calls(3);
    let pending = group.submit(follower, USERS.insert(text("a"), text("1")));
    let (_, call) = group.only_call();
    // The call takes effect, but its result is lost with the leader.
    assert_eq!(group.store.perform(&call), ended(RemoteAnswer::Values(vec![None])));
    group.kill(old);
    group.executes_calls = true;
    group.run_until(|group| group.is_answered(&pending));
    assert_eq!(
        group.redeem(&pending),
        Some(Ok(None)),
        "a repeated insert must not find its own value"
    );
    assert_eq!(group.store.executed.values().max(), Some(&1));
    group.restore(old);
    group.run(30);
    assert_eq!(group.node(old).remote_map(&USERS).queued(), 0);
}

#[test]
fn a_new_leader_continues_after_the_committed_results() {
    let (mut group, old, follower) = with_pending_calls(3);
    let pending = [group.submit(follower, set("a", "1")), group.submit(follower, set("a", "2"))];
    group.execute_next();
    let first = group.store.executed.keys().next().copied();
    let (_, lost) = group.only_call();
    group.kill(old);
    group.run_until(|group| !group.calls.is_empty());
    let (new, call) = group.only_call();
    assert_eq!(Some(fence(&call).previous), first);
    assert_eq!(fence(&call).index, fence(&lost).index);
    let result = group.store.perform(&call);
    group.answer(new, &call, result);
    assert_eq!(group.redeem(&pending[1]), Some(Ok(Some(text("1")))));
}

/// An adopting call is accepted whatever the fence row contains. A new leader must therefore apply
/// the first entry of its term before it makes a call.
#[test]
fn a_new_leader_makes_no_call_before_its_first_entry_is_applied() {
    let (mut group, old, follower) = with_pending_calls(3);
    let pending = [group.submit(follower, set("a", "1")), group.submit(follower, set("a", "2"))];
    group.submit(follower, USERS.adopt());
    group.run(5);
    // The followers have the first result in their logs, but have not received its commit index.
    let (_, first) = group.only_call();
    let result = group.store.perform(&first);
    group.step(old, [hamok::embedding::Input::Remote(first.id(), result)]);
    group.settle_rounds(2);
    let (_, second) = group.only_call();
    assert!(fence(&second).adopt);
    assert_eq!(group.node(follower).remote_map(&USERS).queued(), 3);
    group.store.perform(&second);
    group.kill(old);
    group.run_until(|group| !group.calls.is_empty());
    assert_eq!(fence(&group.calls[0].1).index, fence(&second).index);
    group.execute_next();
    assert_eq!(group.redeem(&pending[1]), Some(Ok(Some(text("1")))));
    assert_eq!(group.store.text("users"), "a=2");
    assert!(group.store.executed.values().all(|times| *times == 1));
}

#[test]
fn a_result_that_cannot_be_appended_is_proposed_again() {
    let (mut group, leader, follower) = with_pending_calls(3);
    let pending = group.submit(leader, set("a", "1"));
    let (_, call) = group.only_call();
    // The leader starts a transfer to a node that it cannot reach.
    group.isolate(follower);
    let to = NodeId::new(follower);
    group.submit(leader, transfer_leadership(Some(to)));
    let result = group.store.perform(&call);
    group.answer(leader, &call, result);
    group.run(3);
    assert!(group.redeem(&pending).is_none());
    assert_eq!(group.status(leader).transferring_to, Some(to));
    group.run(30);
    assert_eq!(group.leader(), leader, "the transfer fails");
    assert_eq!(group.redeem(&pending), Some(Ok(None)));
    assert_eq!(group.status(leader).counters.remote_calls_made, 1);
}

#[test]
fn operations_continue_after_a_restart_of_all_nodes() {
    let mut group = Group::settled(3, |config| {
        config.request_timeout = Ticks::new(500);
        (config.max_log_entries, config.trailing_log_bytes) = (5, 0);
    });
    group.executes_calls = false;
    let leader = group.leader();
    for value in 0..20 {
        group.submit(leader, set("a", &value.to_string()));
    }
    let performed = 3;
    for _ in 0..performed {
        group.execute_next();
    }
    // One more call takes effect, but its result is lost.
    let (_, call) = group.only_call();
    group.store.perform(&call);
    (1..=3).for_each(|at| group.kill(at));
    (1..=3).for_each(|at| group.restore(at));
    group.executes_calls = true;
    group.run_until(|group| (1..=3).all(|at| group.node(at).remote_map(&USERS).queued() == 0));
    assert_eq!(group.store.text("users"), "a=19");
    assert_eq!(group.store.executed.len(), 20);
    assert!(group.store.executed.values().all(|times| *times == 1));
}

// Rows of maps, errors and limits.

#[test]
fn an_adoption_takes_over_the_entries_of_another_group() {
    let mut group = Group::settled(1, |config| config.request_timeout = Ticks::new(500));
    group.call(1, set("a", "1")).expect("the map is empty");
    group.store.change_group("users");
    let waiting = group.submit(1, set("a", "2"));
    group.run(20);
    let events = group.events_of(1).pop().expect("an event is reported");
    assert!(events.contains("not allowed: the entries belong to"), "{events}");
    assert!(group.redeem(&waiting).is_none(), "the operation waits for an adoption");
    group.executes_calls = false;
    let adopted = group.submit(1, USERS.adopt());
    let after = group.submit(1, set("a", "3"));
    group.run(100);
    let adopts: Vec<bool> = (0..3)
        .map(|_| {
            let adopt = fence(&group.calls[0].1).adopt;
            group.execute_next();
            adopt
        })
        .collect();
    assert_eq!(adopts, [true, true, false], "all operations up to the adoption");
    assert_eq!(group.redeem(&waiting), Some(Ok(Some(text("1")))));
    assert_eq!(group.redeem(&adopted), Some(Ok(())));
    assert_eq!(group.redeem(&after), Some(Ok(Some(text("2")))));
}

#[test]
fn a_late_call_that_adopts_is_refused() {
    let (mut group, leader, _) = with_pending_calls(1);
    group.submit(leader, set("a", "1"));
    group.submit(leader, set("a", "2"));
    group.submit(leader, USERS.adopt());
    let mut late = None;
    for adopts in [false, true] {
        let (at, call) = group.only_call();
        assert_eq!(fence(&call).adopt, adopts, "calls adopt after the adoption is applied");
        group.answer(at, &call, RemoteResult::Unanswered);
        group.run(10);
        late = Some(call);
    }
    let late = late.expect("a call was not answered");
    group.execute_next();
    group.execute_next();
    let last = *group.store.executed.keys().last().expect("two operations were executed");
    let refused = RemoteResult::Refused(RemoteRefusal::OutOfOrder { last });
    assert_eq!(group.store.perform(&late), refused);
    assert_eq!(group.store.text("users"), "a=2");
}

#[test]
fn an_error_of_the_store_is_a_result_and_an_event() {
    let mut group = Group::settled(1, |_| {});
    group.store.failing = Some(StoreError::new("disk full"));
    let error = Err(Failure::Store(StoreError::new("disk full")));
    assert_eq!(group.call(1, set("a", "1")), error);
    let event = group.remote_events(1).pop().expect("an event is reported");
    let Event::Changed(change) = event else { panic!("{event}") };
    let index = *group.store.executed.keys().next().expect("the operation was executed");
    let failed = RemoteMapEvent::ApplyFailed { index, error: StoreError::new("disk full") };
    assert_eq!(USERS.event(change), Some(Ok(failed)));
    group.store.failing = None;
    assert_eq!(group.call(1, set("a", "1")), Ok(None), "the next operation is executed");
}

#[test]
fn a_result_larger_than_an_entry_is_dropped() {
    let mut group = Group::settled(1, |config| config.max_entry_bytes = 200);
    let long = "x".repeat(1000);
    group.store.put("users", "a", &long);
    let forgotten = Err(Failure::Unknown(Unknown::ResultUnavailable));
    assert_eq!(group.call(1, USERS.remove(text("a"))), forgotten);
    assert_eq!(group.store.text("users"), "", "the removal took effect");
    assert_eq!(
        group.events_of(1),
        [""; 0],
        "there is no event, because it would contain the value"
    );
    group.store.failing = Some(StoreError::new(&long));
    let failed = group.call(1, set("a", "1"));
    let Err(Failure::Store(error)) = failed else { panic!("{failed:?}") };
    assert!((100..200).contains(&error.as_str().len()), "{error}");
    group.store.failing = None;
    assert_eq!(group.call(1, set("a", "1")), Ok(None));
}

#[test]
fn an_operation_completes_whatever_the_entry_limit() {
    for entry_bytes in 1..40 {
        let mut group = Group::settled(1, |config| config.max_entry_bytes = entry_bytes);
        group.store.put("users", "a", &"x".repeat(100_000));
        match group.call(1, USERS.remove(text("a"))) {
            Err(Failure::Unknown(Unknown::ResultUnavailable)) => {}
            // The operation itself is too large.
            Err(Failure::NotExecuted(_)) if entry_bytes < 30 => {}
            other => panic!("{entry_bytes}: {other:?}"),
        }
    }
}

#[test]
fn the_queue_is_bounded() {
    let mut group = Group::settled(1, |config| config.remote_queue.operations = 2);
    group.executes_calls = false;
    let pending = [0; 3].map(|_| group.submit(1, set("a", "1")));
    let full = Refusal::RemoteQueueFull { operations: 2 };
    assert_eq!(group.redeem(&pending[2]), Some(Err(Failure::Refused(full))));
    let dropped = group.call(1, USERS.drop_collection());
    let queued = Refusal::OperationsQueued { operations: 2 };
    assert_eq!(dropped, Err(Failure::Refused(queued)));
    group.execute_next();
    let once_more = group.submit(1, set("a", "1"));
    group.execute_next();
    group.execute_next();
    assert_eq!(group.redeem(&once_more), Some(Ok(Some(text("1")))));
    assert_eq!(group.call(1, USERS.drop_collection()), Ok(true));
    let event = group.remote_events(1).pop().expect("an event is reported");
    let Event::Changed(change) = event else { panic!("{event}") };
    assert_eq!(USERS.event(change), Some(Ok(RemoteMapEvent::Dropped)));
}

// Methods.

#[test]
fn every_method_returns_its_typed_result() {
    let group = &mut Group::settled(1, |_| {});
    let (a, b, c) = (text("a"), text("b"), text("c"));
    let pair = |key: &str, value: &str| (text(key), text(value));
    assert_eq!(group.call(1, USERS.set(&a, text("1"))), Ok(None));
    assert_eq!(group.call(1, USERS.set(&a, text("2"))), Ok(Some(text("1"))));
    let more = USERS.set_all([pair("a", "3"), pair("b", ""), pair("b", "x")]);
    assert_eq!(group.call(1, more), Ok(vec![pair("a", "2"), pair("b", "")]));
    assert_eq!(group.call(1, USERS.insert(&a, text("9"))), Ok(Some(text("3"))));
    let more = USERS.insert_all([pair("a", "9"), pair("c", "1"), pair("c", "9")]);
    assert_eq!(group.call(1, more), Ok(vec![pair("a", "3"), pair("c", "1")]));
    assert_eq!(group.call(1, USERS.update_if(&c, text("2"), text("1"))), Ok(true));
    assert_eq!(group.call(1, USERS.update_if(&c, text("9"), text("1"))), Ok(false));
    let held = group.call(1, USERS.get_stored(&c)).unwrap().expect("the key has a value");
    assert_eq!(held.value, "2");
    assert_eq!(group.call(1, USERS.update_if_unchanged(&c, text("3"), &held)), Ok(true));
    assert_eq!(group.call(1, USERS.update_if_unchanged(&c, text("4"), &held)), Ok(false));
    assert_eq!(group.call(1, USERS.get_stored(text("x"))), Ok(None));

    assert_eq!(group.call(1, USERS.get(&c)), Ok(Some(text("3"))));
    assert_eq!(group.call(1, USERS.read(text("x"))), Ok(None));
    let keys = [&c, &text("x"), &a];
    let both = Ok(vec![pair("c", "3"), pair("a", "3")]);
    assert_eq!(group.call(1, USERS.get_all(keys)), both);
    assert_eq!(group.call(1, USERS.read_all(keys)), both);
    assert_eq!(group.call(1, USERS.contains_key(&b)), Ok(true));
    assert_eq!(group.call(1, USERS.read_contains_key(text("x"))), Ok(false));
    assert_eq!(group.call(1, USERS.len()), Ok(3));
    assert_eq!(group.call(1, USERS.read_len()), Ok(3));
    assert_eq!(group.call(1, USERS.is_empty()), Ok(false));
    assert_eq!(group.call(1, USERS.read_is_empty()), Ok(false));
    let page = group.call(1, USERS.keys(None, 2)).unwrap();
    assert_eq!(page.items, [text("a"), text("b")]);
    let page = group.call(1, USERS.read_keys(page.next.as_ref(), 2)).unwrap();
    assert_eq!((page.items, page.next), (vec![text("c")], None));
    let page = group.call(1, USERS.entries(None, 2)).unwrap();
    assert_eq!(page.items, [pair("a", "3"), pair("b", "x")]);
    let page = group.call(1, USERS.read_entries(page.next.as_ref(), 2)).unwrap();
    assert_eq!((page.items, page.next), (vec![pair("c", "3")], None));

    assert_eq!(group.call(1, USERS.remove_if(&c, text("9"))), Ok(false));
    assert_eq!(group.call(1, USERS.remove_if(&c, text("3"))), Ok(true));
    assert_eq!(group.call(1, USERS.remove(&a)), Ok(Some(text("3"))));
    assert_eq!(group.call(1, USERS.remove_all([&a, &b])), Ok(vec![pair("b", "x")]));
    assert_eq!(group.call(1, USERS.clear()), Ok(0));
    assert_eq!(group.call(1, USERS.adopt()), Ok(()));
    assert_eq!(group.call(1, USERS.sync()), Ok(()));
    assert_eq!(group.call(1, USERS.ready()), Ok(()));
}

#[test]
fn a_deletion_fetches_values_only_for_events() {
    const QUIET: RemoteMap<String, String, Text> = RemoteMap::new("users").without_events();
    for (map, events) in [(&USERS, 4), (&QUIET, 0)] {
        let group = &mut Group::settled(1, |_| {});
        group.store.put("users", "a", "1");
        group.store.put("users", "b", "2");
        group.store.put("users", "c", "3");
        group.store.put("users", "d", "4");
        group.executes_calls = false;
        let pending = group.submit(1, map.delete(text("d")));
        let RemoteAction::Execute { operation, .. } = group.calls[0].1.action() else {
            panic!("{:?}", group.calls)
        };
        let carries_values = matches!(operation, RemoteOperation::Remove(_));
        assert_eq!(carries_values, events > 0, "{operation:?}");
        group.execute_next();
        assert_eq!(group.redeem(&pending), Some(Ok(true)));
        group.executes_calls = true;
        assert_eq!(group.call(1, map.delete(text("a"))), Ok(true));
        assert_eq!(group.call(1, map.delete(text("a"))), Ok(false));
        let keys = [text("b"), text("x"), text("c")];
        let gone = group.call(1, map.delete_all(&keys));
        assert_eq!(gone, Ok(vec![text("b"), text("c")]));
        assert_eq!(group.events_of(1).len(), events, "{:?}", group.events_of(1));
    }
}

#[test]
fn a_large_bulk_call_is_split_into_operations() {
    let mut group = Group::settled(1, |config| {
        (config.max_keys, config.max_entry_bytes) = (2, 300);
    });
    let pairs = ["a", "b", "c", "d", "e"].map(|key| (text(key), text("1")));
    assert_eq!(group.call(1, USERS.set_all(pairs.clone())), Ok(vec![]));
    assert_eq!(group.store.executed.len(), 3);
    let keys = pairs.clone().map(|(key, _)| key);
    let removed = group.call(1, USERS.remove_all(&keys));
    assert_eq!(removed, Ok(pairs.clone().into()));

    // The result of one operation is too large.
    group.call(1, USERS.set_all(pairs)).expect("the entries fit");
    group.store.put("users", "c", &"x".repeat(1000));
    let pending = group.submit(1, USERS.remove_all(&keys));
    group.run(20);
    let reason = Box::new(Failure::Unknown(Unknown::ResultUnavailable));
    let partial = Failure::Partial { next: 2, reason };
    assert_eq!(group.redeem(&pending), Some(Err(partial)));
    let (ticket, reply) = group.reply(pending);
    let redeemed = ticket.redeem_partial(reply).expect("some keys were removed");
    let BulkResult::Partial { results, .. } = redeemed else { panic!("{redeemed:?}") };
    assert_eq!(results, [(text("a"), text("1")), (text("b"), text("1"))]);
    assert_eq!(group.store.text("users"), "e=1");
}

// Reads.

#[test]
fn a_direct_read_needs_only_the_store() {
    let (mut group, _, follower) = with_pending_calls(3);
    group.store.put("users", "a", "1");
    group.isolate(follower);
    group.run(50);
    let pending = group.submit(follower, USERS.get(text("a")));
    assert_eq!(group.calls[0].0, follower, "the follower makes the call");
    assert_eq!(group.status(follower).load.remote_calls, 1);
    group.execute_next();
    assert_eq!(group.redeem(&pending), Some(Ok(Some(text("1")))));
}

#[test]
fn a_linearizable_read_waits_only_for_earlier_operations() {
    let (mut group, leader, follower) = with_pending_calls(3);
    group.submit(leader, set("a", "1"));
    let read = group.submit(follower, USERS.read(text("a")));
    let synced = group.submit(follower, USERS.sync());
    group.run(5);
    group.submit(leader, set("a", "2"));
    group.run(5);
    assert_eq!(group.calls.len(), 1, "the call of the first operation");
    group.execute_next();
    group.run(1);
    let (by, call) = group.calls.pop_back().expect("the read makes a call");
    assert_eq!(by, follower);
    let result = group.store.perform(&call);
    group.answer(by, &call, result);
    assert_eq!(group.redeem(&read), Some(Ok(Some(text("1")))));
    assert_eq!(group.redeem(&synced), Some(Ok(())));
    assert_eq!(group.calls.len(), 1, "the call of the second operation is still pending");
}

#[test]
fn a_linearizable_read_ignores_a_stale_replica_of_the_store() {
    let (mut group, leader, _) = with_pending_calls(1);
    let behind = group.store.clone();
    group.submit(leader, set("a", "1"));
    group.execute_next();
    let read = group.submit(leader, USERS.read(text("a")));
    group.run(3);
    for mut store in [behind, group.store.clone()] {
        assert!(group.redeem(&read).is_none());
        let (at, call) = group.only_call();
        let result = store.perform(&call);
        group.answer(at, &call, result);
        group.run(3);
    }
    assert_eq!(group.redeem(&read), Some(Ok(Some(text("1")))));
    assert_eq!(group.status(leader).counters.remote_calls_retried, 1);
}

#[test]
fn a_linearizable_read_does_not_return_entries_of_another_group() {
    let mut group = Group::settled(1, |config| config.request_timeout = Ticks::new(500));
    group.call(1, set("a", "ours")).expect("the map is empty");
    group.store.change_group("users");
    group.store.put("users", "a", "theirs");
    let read = || USERS.read(text("a"));
    let unavailable = Err(Failure::NotExecuted(NotExecuted::StoreUnavailable));
    assert_eq!(group.call(1, read().with_timeout(Ticks::new(40))), unavailable);
    let events = group.events_of(1);
    let reason = "read of \"users\" not allowed: the entries belong to";
    assert!(events.iter().any(|event| event.starts_with(reason)), "{events:?}");
    let direct = USERS.get(text("a"));
    assert_eq!(group.call(1, direct), Ok(Some(text("theirs"))), "a direct read returns it");
    assert_eq!(group.call(1, USERS.adopt()), Ok(()));
    assert_eq!(group.call(1, read()), Ok(Some(text("theirs"))));
}

#[test]
fn an_unanswered_read_is_retried_until_its_timeout() {
    let (mut group, leader, _) = with_pending_calls(1);
    let call = USERS.get(text("a")).with_timeout(Ticks::new(40));
    let pending = group.submit(leader, call);
    let (begun, mut at) = (group.now, Vec::new());
    let mut last = None;
    while group.redeem(&pending).is_none() {
        if let Some((by, call)) = group.calls.pop_front() {
            at.push(group.now - begun);
            group.answer(by, &call, RemoteResult::Unanswered);
            last = Some(call);
        }
        group.run(1);
    }
    assert_eq!(at, [0, 2, 6, 14, 30]);
    let unavailable = Err(Failure::NotExecuted(NotExecuted::StoreUnavailable));
    assert_eq!((group.now - begun, group.redeem(&pending)), (40, Some(unavailable)));
    let last = last.expect("the read made a call");
    let result = group.store.perform(&last);
    group.answer(leader, &last, result);
    assert_eq!(group.events_of(leader).pop(), Some(format!("result of {} ignored", last.id())));
}

#[test]
fn a_sync_behind_a_pending_operation_times_out() {
    let (mut group, leader, _) = with_pending_calls(1);
    group.submit(leader, set("a", "1"));
    let pending = group.submit(leader, USERS.sync().with_timeout(Ticks::new(20)));
    group.run(21);
    let unavailable = Err(Failure::NotExecuted(NotExecuted::StoreUnavailable));
    assert_eq!(group.redeem(&pending), Some(unavailable));
}

#[test]
fn reads_of_a_collection_of_another_kind_are_refused() {
    const MAP: Map<String, String, Text> = Map::new("users");
    let mut group = Group::settled(1, |_| {});
    group.call(1, MAP.set(text("a"), text("1"))).expect("the name is free");
    let wrong = Failure::Refused(Refusal::WrongKind { actual: MAP.kind() });
    assert_eq!(group.call(1, USERS.get(text("a"))), Err(wrong.clone()));
    assert_eq!(group.call(1, USERS.read_len()), Err(wrong.clone()));
    assert_eq!(group.call(1, USERS.sync()), Err(wrong.clone()));
    assert_eq!(group.call(1, set("a", "1")), Err(wrong));
    assert_eq!(group.node(1).remote_map(&USERS).executed(), Index::ZERO);
}

#[test]
fn closing_ends_requests_but_not_queued_operations() {
    let (mut group, leader, _) = with_pending_calls(1);
    let queued = group.submit(leader, set("a", "1"));
    let read = group.submit(leader, USERS.read(text("a")));
    let direct = group.submit(leader, USERS.get(text("a")));
    group.run(3);
    group.submit(leader, USERS.close());
    assert_eq!(group.redeem(&queued), Some(Err(Failure::Unknown(Unknown::Closed))));
    let closed = || Some(Err(Failure::NotExecuted(NotExecuted::Closed)));
    assert_eq!(group.redeem(&read), closed());
    assert_eq!(group.redeem(&direct), closed());
    group.execute_next();
    group.execute_next();
    assert_eq!(group.store.text("users"), "a=1", "the queue belongs to the group");
    assert_eq!(group.node(leader).remote_map(&USERS).queued(), 0);
    assert_eq!(
        group.events_of(leader).len(),
        1,
        "only the late result: {:?}",
        group.events_of(leader)
    );
}

// Pending requests.

#[test]
fn a_queued_operation_that_times_out_has_an_unknown_outcome() {
    let (mut group, leader, _) = with_pending_calls(3);
    let pending = group.submit(leader, set("a", "1").with_timeout(Ticks::new(20)));
    group.run(21);
    let unknown = Err(Failure::Unknown(Unknown::TimedOut));
    assert_eq!(group.redeem(&pending), Some(unknown));
    group.execute_next();
    assert_eq!(group.store.text("users"), "a=1", "the operation takes effect later");
}

#[test]
fn an_operation_completes_after_its_session_has_expired() {
    let mut group = Group::settled(1, |config| {
        config.request_timeout = Ticks::new(500);
        config.sessions.lifetime_entries = 5;
    });
    group.executes_calls = false;
    let session = group.call(1, hamok::embedding::open_session()).expect("a leader exists");
    let number = Sequence::new(1);
    let queued = group.submit(1, set("a", "1").in_session(session, number, number));
    let own = group.submit(1, set("a", "2"));
    // Both sessions expire because of other commands.
    for _ in 0..20 {
        let next = group.call(1, hamok::embedding::open_session()).expect("a leader exists");
        let call = set("b", "1").in_session(next, number, number).with_timeout(Ticks::new(1));
        group.submit(1, call);
    }
    assert!(group.redeem(&queued).is_none() && group.redeem(&own).is_none());
    let expired = group.submit(1, set("a", "1").in_session(session, number, number));
    let unknown = Err(Failure::Unknown(Unknown::SessionExpired));
    assert_eq!(group.redeem(&expired), Some(unknown));
    while !group.calls.is_empty() {
        group.execute_next();
    }
    assert_eq!(group.redeem(&queued), Some(Ok(None)));
    assert_eq!(group.redeem(&own), Some(Ok(Some(text("1")))));
    assert!(group.store.executed.values().all(|times| *times == 1));
}

#[test]
fn a_snapshot_contains_the_result_of_a_pending_operation() {
    let mut group = Group::settled(3, |config| {
        config.request_timeout = Ticks::new(5000);
        (config.max_log_entries, config.trailing_log_bytes) = (8, 0);
    });
    group.executes_calls = false;
    let (leader, follower) = (group.leader(), group.follower());
    let pending = group.submit(follower, set("a", "1"));
    group.run(3);
    group.isolate(follower);
    group.executes_calls = true;
    let (at, call) = group.only_call();
    let result = group.store.perform(&call);
    group.answer(at, &call, result);
    for value in 0..30 {
        group
            .call(leader, set("b", &value.to_string()))
            .expect("two of three nodes are a majority");
    }
    assert!(group.redeem(&pending).is_none());
    group.heal();
    group.run(100);
    assert!(group.status(follower).counters.snapshots_installed > 0);
    assert_eq!(group.redeem(&pending), Some(Ok(None)));
    let executed = |at: u64| group.node(at).remote_map(&USERS).executed();
    assert_eq!(executed(follower), executed(leader));
}

#[test]
fn a_retried_operation_waits_for_the_queued_one() {
    let (mut group, leader, follower) = with_pending_calls(3);
    let session = group.submit(leader, hamok::embedding::open_session());
    group.run(3);
    let session = group.redeem(&session).expect("a leader exists").expect("a session");
    let number = Sequence::new(1);
    let call = || USERS.insert(text("a"), text("1")).in_session(session, number, number);
    let first = group.submit(leader, call());
    let again = group.submit(follower, call());
    group.run(3);
    assert_eq!(group.node(leader).remote_map(&USERS).queued(), 1);
    group.execute_next();
    let later = group.submit(follower, call());
    group.run(3);
    for pending in [first, again, later] {
        assert_eq!(group.redeem(&pending), Some(Ok(None)));
    }
    assert_eq!(group.store.executed, BTreeMap::from([(executed(&group, leader), 1)]));
}

fn executed(group: &Group, at: u64) -> Index {
    group.node(at).remote_map(&USERS).executed()
}

#[test]
fn a_value_that_does_not_decode_fails_only_its_reader() {
    let numbers: RemoteMap<String, u64> = RemoteMap::new("users");
    let texts: RemoteMap<String, String> = RemoteMap::new("users");
    let mut group = Group::settled(1, |_| {});
    assert_eq!(group.call(1, texts.set(text("a"), text("long"))), Ok(None));
    let read = group.call(1, numbers.get(text("a")));
    assert!(matches!(read, Err(Failure::Value(_))), "{read:?}");
    assert_eq!(group.call(1, numbers.contains_key(text("a"))), Ok(true));
}

#[test]
fn removed_values_that_do_not_decode_are_returned_as_bytes() {
    let numbers: RemoteMap<String, u64> = RemoteMap::new("users");
    let texts: RemoteMap<String, String> = RemoteMap::new("users");
    let mut group = Group::settled(1, |_| {});
    assert_eq!(group.call(1, texts.set_all([("a", "x"), ("b", "y")])), Ok(vec![]));
    let removed = |key: &[u8], value: &[u8]| {
        let reason = Box::new(hamok::ValueError::Undecodable {
            collection: "users".into(),
            key: Some(format!(r#""{}""#, char::from(key[1])).into()),
            reason: Box::new(hamok::ValueError::Mismatch { reason: "expected u64".into() }),
        });
        let (keys, values) = (vec![key.into()], vec![value.into()]);
        Failure::Value(hamok::ValueError::Removed { reason, keys, values })
    };
    assert_eq!(group.call(1, numbers.remove("a")), Err(removed(b"\x61a", b"\x61x")));
    assert_eq!(group.call(1, numbers.remove_all(["a", "b"])), Err(removed(b"\x61b", b"\x61y")));
}
