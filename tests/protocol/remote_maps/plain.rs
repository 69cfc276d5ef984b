//! Plain stores, which have no row.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use hamok::codecs::Bytes;
use hamok::events::Event;
use hamok::stores::{MemoryStore, PlainError, PlainPage, PlainStore, RemoteCall, RemoteResult};
use hamok::{Cluster, Failure, RemoteMap, Ticks, Unknown};

use super::{USERS, set, text, with_pending_calls};

const NUMBERS: RemoteMap<u8, u8> = RemoteMap::new("numbers");
const LOST: Failure = Failure::Unknown(Unknown::ResultUnavailable);

fn perform(store: &MemoryStore, call: &RemoteCall) -> RemoteResult {
    match pin!(call.perform_on(store)).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(Ok(result)) => result,
        other @ (Poll::Ready(Err(_)) | Poll::Pending) => panic!("{other:?}"),
    }
}

#[test]
fn every_method_works_on_a_plain_store() {
    let mut cluster = Cluster::new(3).unwrap();
    cluster.set_plain_store(MemoryStore::default());

    assert_eq!(cluster.call(NUMBERS.set_all([(1, 1), (2, 2), (1, 3)])), Ok(vec![(1, 1)]));
    assert_eq!(
        cluster.call(NUMBERS.insert_all([(2, 9), (3, 3), (3, 9)])),
        Ok(vec![(2, 2), (3, 3)])
    );
    assert_eq!(cluster.call(NUMBERS.update_if(1, 4, 1)), Ok(false));
    assert_eq!(cluster.call(NUMBERS.update_if(1, 4, 3)), Ok(true));
    assert_eq!(cluster.call(NUMBERS.adopt()), Ok(()));
    assert_eq!(cluster.call_on(2, NUMBERS.read_all([3, 7, 1])), Ok(vec![(3, 3), (1, 4)]));

    let page = cluster.call(NUMBERS.read_entries(None, 2)).unwrap();
    assert_eq!(page.items, [(1, 4), (2, 2)]);
    let page = cluster.call(NUMBERS.keys(page.next.as_ref(), 2)).unwrap();
    assert_eq!((page.items, page.next), (vec![3], None));

    assert_eq!(cluster.call(NUMBERS.remove_if(1, 3)), Ok(false));
    assert_eq!(cluster.call(NUMBERS.remove_if(1, 4)), Ok(true));
    assert_eq!(cluster.call(NUMBERS.without_events().delete_all([2, 2, 7])), Ok(vec![2]));
    assert_eq!(cluster.call(NUMBERS.read_len()), Ok(1));
    assert_eq!(cluster.call(NUMBERS.clear()), Ok(1));
    assert_eq!(cluster.call(NUMBERS.remove(3)), Ok(None));
}

#[test]
fn an_abandoned_call_can_run_again_and_overwrite_a_later_change() {
    let (mut group, leader, _) = with_pending_calls(1);
    let store = MemoryStore::default();
    let inserted = group.submit(leader, USERS.insert(text("a"), text("1")));
    let (_, abandoned) = group.only_call();
    perform(&store, &abandoned);
    group.answer(leader, &abandoned, RemoteResult::Unanswered);

    let removed = group.submit(leader, USERS.remove(text("a")));
    let other = group.submit(leader, set("b", "2"));
    for _ in 0..3 {
        group.run_until(|group| !group.calls.is_empty());
        let (_, call) = group.only_call();
        group.answer(leader, &call, perform(&store, &call));
    }
    assert_eq!(group.redeem(&inserted), Some(Err(LOST)), "it has found its own value");
    assert_eq!(group.redeem(&removed), Some(Ok(Some(text("1")))));
    assert_eq!(group.redeem(&other), Some(Ok(None)));

    perform(&store, &abandoned);
    let read = group.submit(leader, USERS.read_all([text("a"), text("b")]));
    let (_, call) = group.only_call();
    group.answer(leader, &call, perform(&store, &call));
    assert_eq!(group.redeem(&read), Some(Ok(vec![(text("a"), text("1")), (text("b"), text("2"))])));
}

#[test]
fn a_new_leader_reports_a_gap_only_if_the_old_one_may_have_run_the_change() {
    for has_run in [false, true] {
        let (mut group, old, follower) = with_pending_calls(3);
        let store = MemoryStore::default();
        group.submit(follower, set("a", "1"));
        let (_, call) = group.only_call();
        group.answer(old, &call, perform(&store, &call));

        let removed = group.submit(follower, USERS.remove(text("a")));
        let (_, abandoned) = group.only_call();
        if has_run {
            perform(&store, &abandoned);
        }
        let missing = group.submit(follower, USERS.remove(text("b")));
        group.isolate(old);
        for _ in 0..2 {
            group.run_until(|group| !group.calls.is_empty());
            let (new, call) = group.only_call();
            assert_ne!(new, old);
            group.answer(new, &call, perform(&store, &call));
        }
        group.run(3);

        let expected = if has_run { Err(LOST) } else { Ok(Some(text("1"))) };
        assert_eq!(group.redeem(&removed), Some(expected));
        assert_eq!(group.redeem(&missing), Some(Ok(None)), "no earlier call has had it");
        let is_gap = |event: &Event| matches!(event, Event::Unreported { .. });
        assert_eq!(group.events.iter().any(|(_, event)| is_gap(event)), has_run);
    }
}

/// A store whose shard with the odd keys can be down.
struct Shards {
    entries: Mutex<BTreeMap<Bytes, Bytes>>,
    is_down: Arc<AtomicBool>,
    error: PlainError,
}

impl PlainStore for Shards {
    async fn read(&self, _: &str, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>, PlainError> {
        if self.is_down.load(Relaxed) && keys.iter().any(|key| key[0] % 2 == 1) {
            return Err(self.error.clone());
        }
        let entries = self.entries.lock().unwrap();
        Ok(keys.iter().map(|key| entries.get(key).cloned()).collect())
    }

    async fn write(&self, _: &str, entries: &[(Bytes, Bytes)]) -> Result<(), PlainError> {
        self.entries.lock().unwrap().extend(entries.iter().cloned());
        Ok(())
    }

    async fn remove(&self, _: &str, _: &[Bytes]) -> Result<(), PlainError> {
        unreachable!("the test removes nothing")
    }

    async fn clear(&self, _: &str) -> Result<(), PlainError> {
        unreachable!("the test removes nothing")
    }

    async fn count(&self, _: &str) -> Result<u64, PlainError> {
        Err(self.error.clone())
    }

    async fn list(&self, _: &str, _: Option<&Bytes>, _: u64) -> Result<PlainPage, PlainError> {
        Err(self.error.clone())
    }
}

#[test]
fn a_change_outlasts_the_failover_of_its_shard_only_if_the_store_reports_an_outage() {
    let message = || "the shard fails over".to_owned();
    for (error, waits) in
        [(PlainError::Outage(message()), true), (PlainError::Unavailable(message()), false)]
    {
        let is_down = Arc::new(AtomicBool::new(true));
        let mut cluster = Cluster::new(3).unwrap();
        cluster.set_plain_store(Shards {
            entries: Mutex::default(),
            is_down: Arc::clone(&is_down),
            error,
        });
        assert_eq!(cluster.call(NUMBERS.set(2, 2)), Ok(None));

        let result = cluster.call(NUMBERS.set(1, 1).with_timeout(Ticks::new(300)));
        assert_eq!(matches!(result, Err(Failure::Store(_))), !waits, "{result:?}");
        let problem = cluster.node(1).status().problem;
        assert_eq!(problem.is_some_and(|it| it.to_string().contains(&message())), waits);

        is_down.store(false, Relaxed);
        cluster.advance(Ticks::new(200));
        assert_eq!(cluster.call(NUMBERS.read(1)), Ok(waits.then_some(1)));
    }
}
