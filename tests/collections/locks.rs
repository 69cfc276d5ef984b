//! Locks, and map entries that belong to a process.

use std::error::Error;

use hamok::events::{Event, LockEvent, MapEvent};
use hamok::{Cluster, Collection, Failure, Lock, Map, Refusal, Ticks};

const LOCK: Lock<u64> = Lock::new("lock");
const ONLINE: Map<u64, u64> = Map::new("online").owned();
/// Longer than the group needs to detect that a process has ended.
const LONG: Ticks = Ticks::new(130);

type Result = std::result::Result<(), Box<dyn Error>>;

fn holder(cluster: &Cluster) -> Option<u64> {
    let holder = cluster.node(1).lock(&LOCK).holder().expect("the value is a number");
    holder.map(|holder| holder.value)
}

#[test]
fn only_the_process_of_a_request_can_release_it() -> Result {
    let mut cluster = Cluster::new(3)?;
    let first = cluster.call_on(1, LOCK.acquire(1))?;
    let second = cluster.call_on(2, LOCK.acquire(2))?;
    assert_eq!(cluster.call_on(3, LOCK.try_acquire(3))?, None);
    assert_eq!(cluster.node(3).lock(&LOCK).waiting(), 1);
    assert!(!cluster.call_on(2, LOCK.release(first))?);
    assert_eq!(holder(&cluster), Some(1));
    assert!(cluster.node(2).lock(&LOCK).fence(first).is_none());

    let old = cluster.node(1).lock(&LOCK).fence(first).expect("held");
    assert!(cluster.call_on(1, LOCK.release(first))?);
    let new = cluster.node(2).lock(&LOCK).fence(second).expect("held");
    assert_eq!(old.check(new), hamok::FenceCheck::Stale);
    assert!(cluster.call_on(2, LOCK.release(second))?);
    assert!(!cluster.call_on(2, LOCK.release(second))?);
    assert_eq!(holder(&cluster), None);
    assert!(cluster.call_on(3, LOCK.try_acquire(3))?.is_some());
    Ok(())
}

#[test]
fn requests_of_processes_that_have_ended_or_given_up_are_skipped() -> Result {
    let mut cluster = Cluster::new(3)?;
    let first = cluster.call_on(1, LOCK.acquire(1))?;
    cluster.call_on(3, LOCK.acquire(2))?;
    let given_up = cluster.call_on(2, LOCK.acquire(3))?;
    cluster.call_on(2, LOCK.acquire(4))?;
    cluster.crash(3);
    cluster.advance(LONG);
    assert!(cluster.call_on(2, LOCK.release(given_up))?);
    assert!(cluster.call_on(1, LOCK.release(first))?);
    assert_eq!(holder(&cluster), Some(4));
    Ok(())
}

#[test]
fn a_lock_exists_only_while_it_is_held() -> Result {
    let mut cluster = Cluster::new(3)?;
    let request = cluster.call_on(1, LOCK.acquire(1))?;
    let lost = cluster.call_on(1, LOCK.acquire(2))?;
    assert!(cluster.node(1).lock(&LOCK).own_requests().eq([request, lost]));
    assert!(cluster.node(2).lock(&LOCK).own_requests().next().is_none());
    let refused = cluster.call(LOCK.drop_collection());
    assert_eq!(refused, Err(Failure::Refused(Refusal::LockHeld)));
    assert!(cluster.call_on(1, LOCK.release(request))?);
    assert!(cluster.call_on(1, LOCK.release(lost))?);
    assert_eq!(cluster.node(1).collection_kind("lock"), None);

    cluster.call_on(2, LOCK.acquire(3))?;
    cluster.crash(2);
    cluster.advance(LONG);
    assert_eq!(cluster.node(1).collection_kind("lock"), None);
    Ok(())
}

#[test]
fn all_nodes_follow_who_holds_the_lock() -> Result {
    let mut cluster = Cluster::new(3)?;
    cluster.call_on(1, LOCK.acquire(1))?;
    cluster.call_on(2, LOCK.acquire(2))?;
    cluster.take_events(3);
    cluster.crash(1);
    cluster.advance(LONG);
    let mut changes = Vec::new();
    for event in cluster.take_events(3) {
        let Event::Changed(change) = event else { continue };
        match LOCK.event(&change).transpose()? {
            Some(LockEvent::Acquired { value, owner, .. }) => changes.push((value, owner, true)),
            Some(LockEvent::Released { value, owner, .. }) => changes.push((value, owner, false)),
            other => panic!("{other:?}"),
        }
    }
    let changes: Vec<_> = changes
        .into_iter()
        .map(|(value, owner, holds)| {
            assert_eq!(owner.peer.id.get(), value);
            (value, holds)
        })
        .collect();
    assert_eq!(changes, [(1, false), (2, true)]);
    Ok(())
}

#[test]
fn thousands_of_entries_end_with_their_process() -> Result {
    const COUNT: u64 = 3_000;
    let mut cluster = Cluster::new(3)?;
    cluster.call_on(2, ONLINE.set_all((0..COUNT).map(|key| (key, key))))?;
    cluster.call_on(1, ONLINE.set(COUNT, 0))?;
    cluster.take_events(3);
    cluster.crash(2);
    cluster.advance(LONG);
    let mut ended = Vec::new();
    for event in cluster.take_events(3) {
        let Event::Changed(change) = event else { continue };
        if let Some(MapEvent::Expired { key, .. }) = ONLINE.event(&change).transpose()? {
            ended.push(key);
        }
    }
    assert_eq!(ended, (0..COUNT).collect::<Vec<_>>());
    assert_eq!(cluster.node(1).map(&ONLINE).len(), 1);
    Ok(())
}

#[test]
fn entries_of_a_former_run_end_unless_the_new_run_writes_them_again() -> Result {
    let mut cluster = Cluster::new(3)?;
    cluster.call_on(2, ONLINE.set_all([(1, 0), (2, 0)]))?;
    cluster.restart(2);
    cluster.call_on(2, ONLINE.set(2, 1))?;
    cluster.advance(Ticks::new(20));
    let left: std::result::Result<Vec<_>, _> = cluster.node(1).map(&ONLINE).iter().collect();
    assert_eq!(left?, [(2, 1)]);
    cluster.advance(LONG);
    assert_eq!(cluster.node(1).map(&ONLINE).len(), 1);
    Ok(())
}

#[test]
fn exports_do_not_contain_owned_entries() -> Result {
    let mut cluster = Cluster::new(1)?;
    let unowned: Map<u64, u64> = Map::new("online");
    cluster.call(ONLINE.set(1, 1))?;
    cluster.call(unowned.set(2, 2))?;
    let export = cluster.node(1).map(&ONLINE).export()?;
    cluster.call(unowned.import(&export, false)?)?;
    let left: std::result::Result<Vec<_>, _> = cluster.node(1).map(&ONLINE).iter().collect();
    assert_eq!(left?, [(2, 2)]);
    Ok(())
}
