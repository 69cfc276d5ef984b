//! Batches of operations, and reads that share a call.

use hamok::embedding::{Input, RequestId};
use hamok::events::{Diagnostic, Event};
use hamok::operating::{Index, take_snapshot, transfer_leadership};
use hamok::stores::{
    RemoteAction, RemoteCall, RemoteOutcome, RemoteQuery, RemoteRefusal, RemoteResult, StoreError,
};
use hamok::{Config, NodeId, Ticks};

use super::{USERS, fence, set, text};
use crate::support::group::{Group, Pending, config, join};

type Sets = Vec<Pending<Option<String>>>;

/// Three nodes that have announced their stores. The test answers all further calls.
pub(super) fn group_with(configure: impl Fn(&mut Config)) -> Group {
    let mut group = Group::settled(3, |config| {
        config.store_executes_batches = true;
        config.request_timeout = Ticks::new(500);
        configure(config);
    });
    group.executes_calls = false;
    group.submit(group.leader(), set("first", "1"));
    group.run(3);
    group.execute_next();
    group
}

/// Queues sets of one key to 0, 1, and so on, behind an operation that then completes.
fn queue_sets(group: &mut Group, at: u64, count: usize) -> Sets {
    group.submit(at, set("other", "1"));
    let sets = (0..count).map(|value| group.submit(at, set("k", &value.to_string()))).collect();
    group.execute_next();
    sets
}

fn operations(call: &RemoteCall) -> usize {
    if let RemoteAction::ExecuteBatch { batch, .. } = call.action() {
        batch.operations().len()
    } else {
        1
    }
}

/// Executes all calls, and returns their numbers of operations.
fn execute_all(group: &mut Group) -> Vec<usize> {
    let mut sizes = Vec::new();
    while let Some((_, call)) = group.calls.front() {
        sizes.push(operations(call));
        group.execute_next();
    }
    sizes
}

#[track_caller]
fn assert_each_ran_once(group: &mut Group, sets: &Sets) {
    group.executes_calls = true;
    execute_all(group);
    group.run_until(|group| sets.iter().all(|set| group.is_answered(set)));
    for (value, set) in sets.iter().enumerate() {
        let previous = value.checked_sub(1).map(|previous| previous.to_string());
        assert_eq!(group.redeem(set), Some(Ok(previous)));
    }
    assert_eq!(group.store.executed.values().max(), Some(&1));
}

fn restart_with_older_store(group: &mut Group, id: u64) {
    group.kill(id);
    let mut config = group.configs[&id].clone();
    config.store_executes_batches = false;
    group.start(config);
    group.run(5);
}

#[test]
fn queued_operations_share_a_call_and_keep_their_results_and_events() {
    let mut group = group_with(|_| {});
    let follower = group.follower();
    let sets = queue_sets(&mut group, follower, 5);
    group.take_events(follower);

    assert_eq!(execute_all(&mut group), [5]);
    assert_each_ran_once(&mut group, &sets);
    assert_eq!(group.take_changes(follower).len(), 5);
}

#[test]
fn clear_and_adopt_are_in_no_batch() {
    let mut group = group_with(|_| {});
    let leader = group.leader();
    for _ in 0..3 {
        group.submit(leader, set("a", "1"));
    }
    let cleared = group.submit(leader, USERS.clear());
    group.submit(leader, set("a", "1"));
    group.submit(leader, USERS.adopt());
    group.submit(leader, set("a", "1"));
    group.submit(leader, set("a", "1"));

    assert_eq!(execute_all(&mut group), [1, 2, 1, 1, 1, 2]);
    assert_eq!(group.redeem(&cleared), Some(Ok(2)));
}

#[test]
fn batches_grow_up_to_the_budget_and_shrink_to_what_the_store_executes() {
    let mut group = group_with(|config| config.step_budget_bytes = 150 * (64 + 4));
    let leader = group.leader();
    let sets = queue_sets(&mut group, leader, 500);
    group.execute_next();
    group.execute_next();
    assert_eq!((group.store.executed.len(), operations(&group.calls[0].1)), (2 + 64 + 128, 150));

    group.store.longest_batch = Some(3);
    assert_eq!(execute_all(&mut group)[..3], [150, 6, 6]);
    assert_each_ran_once(&mut group, &sets);
}

#[test]
fn a_new_leader_with_a_longer_batch_gets_the_stored_outcomes_and_the_late_call_is_refused() {
    let mut group = group_with(|_| {});
    let (old, follower) = (group.leader(), group.follower());
    let mut sets = queue_sets(&mut group, follower, 3);
    let (_, late) = group.only_call();
    group.store.perform(&late);
    sets.extend(["3", "4"].map(|value| group.submit(follower, set("k", value))));

    // The new leader knows the store of the old one, although that is down.
    group.kill(old);
    group.run_until(|group| !group.calls.is_empty());
    assert_eq!(execute_all(&mut group), [5, 2]);

    let result = group.store.perform(&late);
    assert!(matches!(result, RemoteResult::Refused(RemoteRefusal::StaleTerm { .. })));
    assert_each_ran_once(&mut group, &sets);
}

/// Lets the store execute a batch of 6, of which the leader commits only the first 2 outcomes.
fn commit_a_part_of_a_batch(group: &mut Group, at: u64) -> Sets {
    let sets = queue_sets(group, at, 6);
    let (leader, call) = group.only_call();
    let RemoteResult::Completed(outcome) = group.store.perform(&call) else { panic!("{call}") };
    let outcomes = outcome.to_batch().expect("it is a batch");
    let part = RemoteOutcome::of_batch(outcomes[..2].iter().map(|(index, it)| (*index, it)));
    group.answer(leader, &call, RemoteResult::Completed(part));

    assert_eq!(group.node(leader).remote_map(&USERS).queued(), 4);
    group.calls.clear();
    sets
}

#[test]
fn a_new_leader_completes_the_rest_of_a_batch_also_if_it_adopts_the_map() {
    let mut group = group_with(|_| {});
    let (old, follower) = (group.leader(), group.follower());
    let sets = commit_a_part_of_a_batch(&mut group, follower);
    group.submit(follower, USERS.adopt());

    group.kill(old);
    group.run_until(|group| !group.calls.is_empty());
    assert!(fence(&group.calls[0].1).adopt);
    assert_each_ran_once(&mut group, &sets);
}

#[test]
fn a_leader_whose_store_refuses_the_rest_of_a_batch_hands_over() {
    let mut group = group_with(|_| {});
    let (leader, older) = (group.leader(), group.follower());
    let third = 6 - leader - older;
    let sets = commit_a_part_of_a_batch(&mut group, third);
    restart_with_older_store(&mut group, older);
    group.submit(leader, transfer_leadership(Some(NodeId::new(older))));
    group.run_until(|group| !group.calls.is_empty());

    // A store with its own copy of the released comparison only looks at the last operation of the row.
    let (caller, call) = group.only_call();
    assert_eq!((caller, operations(&call)), (older, 1));
    let last = group.store.rows["users"].last;
    group.answer(older, &call, RemoteResult::Refused(RemoteRefusal::OutOfOrder { last }));

    group.run_until(|group| group.calls.iter().any(|(caller, _)| *caller != older));
    assert_ne!(group.leader(), older);
    assert_each_ran_once(&mut group, &sets);
}

#[test]
fn a_store_that_has_lost_data_causes_no_handover() {
    let mut group = group_with(|config| config.store_executes_batches = config.id.get() != 1);
    assert!(group.call(2, transfer_leadership(Some(NodeId::new(1)))).is_ok());
    queue_sets(&mut group, 1, 3);

    let (_, call) = group.only_call();
    let refusal = RemoteRefusal::OutOfOrder { last: Index::new(1) };
    group.answer(1, &call, RemoteResult::Refused(refusal));
    group.run(5);
    assert_eq!(group.leader(), 1);
}

#[test]
fn batches_need_the_stores_of_all_members() {
    let sizes = |group: &mut Group| {
        let leader = group.leader();
        queue_sets(group, leader, 3);
        execute_all(group)
    };

    let mut group = group_with(|_| {});
    let follower = group.follower();
    assert_eq!(sizes(&mut group), [3]);
    restart_with_older_store(&mut group, follower);
    assert_eq!(sizes(&mut group), [1, 1, 1]);

    let mut group = group_with(|_| {});
    group.start(config(4, join(1)));
    group.run_until(|group| group.status(group.leader()).configuration.peers().count() == 4);
    assert_eq!(sizes(&mut group), [1, 1, 1]);
}

#[test]
fn a_snapshot_contains_the_stores_of_the_members() {
    let mut group = group_with(|config| config.trailing_log_bytes = 0);
    for id in 1..=3 {
        group.call(id, take_snapshot()).expect("it is taken");
        group.kill(id);
        group.restore(id);
    }
    group.kill(3);
    group.run_until(|group| group.find_leader().is_some());
    group.run(30);

    queue_sets(&mut group, 1, 3);
    assert_eq!(execute_all(&mut group), [3]);
}

#[test]
fn reads_of_one_step_share_a_call_and_are_repeated_alone_if_it_fails() {
    let mut group = group_with(|_| {});
    let read = |group: &mut Group, first: u64| {
        let (first_request, first_ticket) = USERS.get(text("first")).into_parts().unwrap();
        let (second_request, second_ticket) = USERS.get(text("none")).into_parts().unwrap();
        let ids = [first, first + 1].map(RequestId::new);
        group.step(
            1,
            [Input::Request(ids[0], first_request), Input::Request(ids[1], second_request)],
        );
        move |group: &Group| {
            let reply = |at: usize| group.replies[&ids[at]].clone();
            [first_ticket.redeem(reply(0)), second_ticket.redeem(reply(1))]
        }
    };
    let expected = [Ok(Some(text("1"))), Ok(None)];

    let results = read(&mut group, 1000);
    let action = group.calls[0].1.action();
    assert!(matches!(action, RemoteAction::Read(RemoteQuery::Get(keys)) if keys.len() == 2));
    assert_eq!(execute_all(&mut group).len(), 1);
    assert_eq!(results(&group), expected);

    let results = read(&mut group, 2000);
    let (_, call) = group.only_call();
    let outcome = RemoteOutcome::Failed(StoreError::new("one of the values is unreadable"));
    group.answer(1, &call, RemoteResult::Read { row: None, outcome });
    group.run_until(|group| !group.calls.is_empty());
    assert_eq!(execute_all(&mut group).len(), 2);
    assert_eq!(results(&group), expected);
    assert!(
        !group
            .events
            .iter()
            .any(|(_, it)| matches!(it, Event::Diagnostic(Diagnostic::RemoteResultIgnored { .. })))
    );
}

/// Executes all calls with at most `limit` operations, and fails the others. Returns the sizes of both.
fn execute_within(group: &mut Group, limit: usize) -> (Vec<usize>, Vec<usize>) {
    let (mut executed, mut failed) = (Vec::new(), Vec::new());
    while let Some((_, call)) = group.calls.front() {
        let size = operations(call);
        if size <= limit {
            executed.push(size);
            group.execute_next();
        } else {
            failed.push(size);
            let (at, call) = group.only_call();
            group.answer(at, &call, RemoteResult::Unanswered);
        }
    }
    (executed, failed)
}

#[test]
fn batches_stay_near_the_limit_of_the_store_also_in_the_next_burst() {
    for limit in [1, 7, 25] {
        let mut group = group_with(|_| {});
        let leader = group.leader();
        let sets = queue_sets(&mut group, leader, 500);

        let (executed, failed) = execute_within(&mut group, limit);
        assert_eq!(executed.iter().sum::<usize>(), 500);
        assert!(executed.len() <= 2 * 500 / limit, "{executed:?}");
        assert!(failed.len() <= 6 + executed.len() / 20, "{failed:?}");
        assert_each_ran_once(&mut group, &sets);

        group.executes_calls = false;
        queue_sets(&mut group, leader, 64);
        let (_, failed) = execute_within(&mut group, limit);
        assert!(failed.len() <= 1, "{failed:?}");
    }
}

#[test]
fn batches_grow_again_after_an_outage_and_a_late_one_repeats_nothing() {
    let mut group = group_with(|_| {});
    let leader = group.leader();
    let sets = queue_sets(&mut group, leader, 255);
    let (_, late) = group.calls[0].clone();
    assert_eq!(execute_within(&mut group, 0).1, [64, 32, 16, 8, 4, 2, 1]);

    group.run_until(|group| !group.calls.is_empty());
    group.execute_next();
    group.store.perform(&late);
    assert_eq!(execute_all(&mut group), [2, 4, 8, 16, 32, 64, 128]);
    assert_each_ran_once(&mut group, &sets);
}
