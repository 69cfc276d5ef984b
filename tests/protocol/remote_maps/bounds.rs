//! A slow or changed external store must not block other work.

use hamok::{Config, Queue};

use super::*;

const JOBS: Queue<String> = Queue::new("jobs");

/// A single node with small session windows, whose external store does not answer.
fn stalled(change: impl Fn(&mut Config)) -> Group {
    let mut group = Group::settled(1, |config| {
        config.request_timeout = Ticks::new(500);
        config.max_pending_requests = 4;
        config.sessions.window = 4;
        change(config);
    });
    group.executes_calls = false;
    group
}

#[test]
fn a_stalled_operation_does_not_make_other_collections_busy() {
    let mut group = stalled(|_| {});
    let _stalled = group.submit(1, set("a", "1"));
    for number in 0..20_u32 {
        let pushed = group.call(1, JOBS.push(number.to_string()));
        assert_eq!(pushed, Ok(()), "push {number}");
    }
}

#[test]
fn operations_on_a_stalled_store_do_not_use_up_the_limit_of_other_requests() {
    let mut group = stalled(|_| {});
    let stalled: Vec<_> = (0..4).map(|key| group.submit(1, set(&key.to_string(), "1"))).collect();
    let busy = Err(Failure::NotExecuted(NotExecuted::Busy));
    assert_eq!(group.call(1, set("a", "1")), busy);
    assert_eq!(group.call(1, USERS.read(text("a"))), busy);
    assert_eq!(group.call(1, JOBS.push(text("a"))), Ok(()));
    assert!(stalled.iter().all(|pending| !group.is_answered(pending)));
    let load = group.status(1).load;
    assert_eq!((load.pending_remote_requests, load.pending_requests), (4, 0));
    assert!(load.pending_remote_bytes > 0);
}

#[test]
fn a_bulk_call_completes_beside_a_stalled_operation() {
    let mut group = stalled(|config| config.max_values = 1);
    let _stalled = group.submit(1, set("a", "1"));
    let values: Vec<String> = (0..10).map(|number| number.to_string()).collect();
    assert_eq!(group.call(1, JOBS.push_all(&values)), Ok(()));
    assert_eq!(group.node(1).queue(&JOBS).len(), 10);
}

#[test]
fn an_adoption_is_accepted_by_a_full_queue() {
    let mut group = Group::settled(1, |config| {
        config.request_timeout = Ticks::new(500);
        config.remote_queue.operations = 4;
    });
    group.call(1, set("z", "0")).unwrap();
    group.store = crate::support::store::Store::default(); // The store is empty and has no fence row.
    let pending: Vec<_> = (0..4).map(|key| group.submit(1, set(&key.to_string(), "1"))).collect();
    group.run(50);
    let refused = group.call(1, set("y", "1"));
    let reason = hamok::Refusal::RemoteQueueFull { operations: 4 };
    assert_eq!(refused, Err(Failure::Refused(reason)));
    assert_eq!(group.call(1, USERS.adopt()), Ok(()));
    for pending in pending {
        assert_eq!(group.redeem(&pending), Some(Ok(None)));
    }
}

#[test]
fn reads_are_refused_while_too_many_calls_are_unanswered() {
    let mut group = stalled(|_| {});
    let unavailable = Err(Failure::NotExecuted(NotExecuted::StoreUnavailable));
    for _ in 0..4 {
        let read = USERS.get(text("a")).with_timeout(Ticks::new(1));
        assert_eq!(group.call(1, read), unavailable);
    }
    let load = group.status(1).load;
    assert_eq!((load.remote_calls, load.pending_requests), (4, 0));
    let busy = Err(Failure::NotExecuted(NotExecuted::Busy));
    assert_eq!(group.call(1, USERS.read(text("a"))), busy);
    assert_eq!(group.call(1, JOBS.push(text("a"))), Ok(()), "other collections accept requests");
    let (at, call) = group.calls.pop_front().unwrap();
    group.answer(at, &call, RemoteResult::Unanswered);
    let pending = group.submit(1, USERS.get(text("a")));
    group.run(1);
    let (at, call) = group.calls.pop_back().unwrap();
    let result = group.store.perform(&call);
    group.answer(at, &call, result);
    assert_eq!(group.redeem(&pending), Some(Ok(None)));
}

#[test]
fn a_new_map_can_adopt_the_entries_of_a_dropped_one() {
    let mut group = Group::settled(1, |config| config.request_timeout = Ticks::new(500));
    group.call(1, set("a", "1")).unwrap();
    assert_eq!(group.call(1, USERS.drop_collection()), Ok(true));
    let waiting = group.submit(1, set("a", "2"));
    group.run(50);
    assert!(group.redeem(&waiting).is_none());
    let event = group.events_of(1).pop().unwrap();
    assert!(event.contains("not allowed"), "{event}");
    assert_eq!(group.call(1, USERS.adopt()), Ok(()));
    assert_eq!(group.redeem(&waiting), Some(Ok(Some(text("1")))), "the old entries still exist");
}
