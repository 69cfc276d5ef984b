//! The limit of the state, and the ways to make room.

use hamok::embedding::Sequence;
use hamok::operating::{
    CollectionKind, clear_collection, drop_collection, set_state_limit, take_snapshot,
};
use hamok::results::JobState;
use hamok::{
    Call, Cluster, Collection, Emitter, Failure, Jobs, Leases, Lock, Map, Queue, Refusal, Schedule,
    Ticks, Transaction,
};

use super::group::Group;

const FLOOD: Queue<Vec<u8>> = Queue::new("flood");
const SEATS: Map<u64, u64> = Map::new("seats");
const JOBS: Jobs<u64> = Jobs::new("jobs");
const LATER: Schedule<u64> = Schedule::new("later");
const LIMIT: u64 = 100_000;
const FULL: Failure = Failure::Refused(Refusal::StateFull { limit: LIMIT });
const LONG: Ticks = Ticks::new(200);

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

fn limited(nodes: u64) -> Result<Cluster> {
    Ok(Cluster::with_config(nodes, |it| it.state_limit = Some(LIMIT))?)
}

/// Adds one value, after which the state has about this size.
fn fill(cluster: &mut Cluster, bytes: u64) -> Result {
    let missing = bytes - cluster.node(1).status().load.data_bytes;
    Ok(cluster.call(FLOOD.push(vec![0; missing as usize]))?)
}

fn transaction<R>(call: Call<R>) -> Transaction {
    let mut transaction = Transaction::new();
    transaction.add(call);
    transaction
}

fn limits(cluster: &Cluster) -> Vec<Option<u64>> {
    cluster.nodes().map(|node| node.status().load.state_limit).collect()
}

#[test]
fn a_new_group_has_three_quarters_of_the_snapshot_limit_of_its_founder() -> Result {
    let mut cluster = Cluster::with_config(3, |it| it.max_snapshot_bytes = it.id.get() * 40_000)?;
    cluster.advance(LONG);
    assert_eq!(limits(&cluster), [Some(30_000); 3]);

    // No later leader sets it again.
    cluster.call(set_state_limit(None))?;
    cluster.call(hamok::operating::transfer_leadership(Some(3.into())))?;
    cluster.advance(LONG);
    assert_eq!(limits(&cluster), [None; 3]);
    Ok(())
}

#[test]
fn a_full_state_refuses_what_adds_data_and_nothing_else() -> Result {
    let (lock, leases) = (Lock::<()>::new("lock"), Leases::<()>::new("leases"));
    let mut cluster = limited(3)?;
    cluster.call(SEATS.set_all([(1, 1), (2, 2), (3, 3)]))?;
    cluster.call(JOBS.push(1))?;
    fill(&mut cluster, LIMIT + 1000)?;

    let mut both = transaction(SEATS.remove(1));
    both.add(SEATS.set(4, 4));
    assert_eq!(cluster.call(both.commit()).err(), Some(FULL));
    assert_eq!(cluster.call(SEATS.insert(4, 4)), Err(FULL));
    assert_eq!(cluster.call(FLOOD.push(vec![])), Err(FULL));
    assert_eq!(cluster.call(JOBS.push(2)), Err(FULL));
    assert_eq!(cluster.call(leases.open((), LONG)), Err(FULL));
    assert_eq!(cluster.call(LATER.after(1, LONG, transaction(SEATS.clear()))), Err(FULL));
    assert_eq!(cluster.call(Map::<u8, u8>::new("new").create([(1, 1)])), Err(FULL));
    assert!(FULL.to_string().contains("100000"));

    assert_eq!(cluster.call(SEATS.read(1))?, Some(1));
    assert_eq!(cluster.call(SEATS.remove(1))?, Some(1));
    assert!(!cluster.call(SEATS.create([(1, 1)]))?);
    cluster.call(transaction(SEATS.remove(2)).commit())??;
    let claim = cluster.call(JOBS.claim(1, LONG))?;
    let job = cluster.node(1).jobs(&JOBS).claimed(claim).next().ok_or("no job")?;
    assert!(cluster.call(JOBS.complete(job.receipt))?);
    let request = cluster.call(lock.acquire(()))?;
    assert!(cluster.call(lock.release(request))?);
    cluster.call(Emitter::<u8>::new("news").subscribe("all", ()))?;
    cluster.call(hamok::embedding::open_session())?;
    // Otherwise, removals could fill the state with empty collections.
    assert_eq!(cluster.call(Queue::<u8>::new("other").pop())?, None);
    assert_eq!(cluster.node(2).collection_kind("other"), None);

    assert_eq!(cluster.call(SEATS.set(4, 4)), Err(FULL));
    cluster.call(FLOOD.pop())?;
    assert_eq!(cluster.call(SEATS.set(4, 4)), Ok(None));
    Ok(())
}

#[test]
fn a_repeated_call_keeps_its_first_result_also_through_a_snapshot() -> Result {
    let mut cluster = Cluster::with_config(3, |it| {
        (it.state_limit, it.trailing_log_bytes) = (Some(LIMIT), 0);
    })?;
    let (session, first) = (cluster.call(hamok::embedding::open_session())?, Sequence::new(1));
    let set = |key| SEATS.set(key, 0).in_session(session, Sequence::new(key), first);
    cluster.call(set(1))?;
    fill(&mut cluster, LIMIT + 1000)?;
    assert_eq!((cluster.call(set(1)), cluster.call(set(2))), (Ok(None), Err(FULL)));

    let index = cluster.call(take_snapshot())?;
    assert_eq!(cluster.node(1).status().snapshot.index, index);
    let added = cluster.add()?;
    let (old, new) = (cluster.node(1).status(), cluster.node(added).status());
    assert_eq!((new.counters.snapshots_installed, new.digest), (1, old.digest));
    assert_eq!((new.load.data_bytes, new.load.state_limit), (old.load.data_bytes, Some(LIMIT)));
    assert!(new.load.data_bytes > new.load.state_bytes);

    cluster.call(FLOOD.clear())?;
    assert_eq!((cluster.call_on(added, set(2)), cluster.call(set(3))), (Err(FULL), Ok(None)));
    Ok(())
}

#[test]
fn due_transactions_may_exceed_the_limit_by_a_tenth_and_then_wait() -> Result {
    let mut cluster = limited(3)?;
    let large = |number| transaction(FLOOD.push(vec![number; 4000]));
    cluster.call(LATER.every(0, Ticks::new(10), large(0)))?;
    cluster.call(LATER.when_process_ends(1, transaction(SEATS.set(1, 1))))?;
    fill(&mut cluster, LIMIT + 1000)?;
    cluster.advance(LONG);
    assert_eq!(cluster.node(2).queue(&FLOOD).len(), 4);

    // The end of a process does not wait, and the log does not grow.
    cluster.call(hamok::embedding::end_process())?;
    cluster.call(Lock::<()>::new("lock").acquire(()))?;
    let last = cluster.node(1).status().last;
    cluster.advance(LONG);
    assert_eq!((cluster.node(1).status().last, cluster.node(1).map(&SEATS).len()), (last, 0));

    cluster.call(FLOOD.clear())?;
    cluster.advance(Ticks::new(5));
    assert_eq!(cluster.call(SEATS.read(1))?, Some(1));
    assert_eq!(cluster.node(2).queue(&FLOOD).len(), 1);
    Ok(())
}

#[test]
fn a_schedule_that_removes_data_overtakes_those_that_wait() -> Result {
    let mut cluster = limited(1)?;
    cluster.call(LATER.after(1, Ticks::new(10), transaction(SEATS.set(1, 1))))?;
    cluster.call(Schedule::<u8>::new("cleanup").after(1, LONG, transaction(FLOOD.clear())))?;
    fill(&mut cluster, 2 * LIMIT)?;
    cluster.advance(Ticks::new(100));
    assert_eq!(cluster.call(SEATS.read(1))?, None);
    cluster.advance(LONG);
    assert_eq!(cluster.call(SEATS.read(1))?, Some(1));
    Ok(())
}

#[test]
fn time_passes_until_a_transaction_is_due_although_it_will_wait() -> Result {
    let mut cluster = limited(1)?;
    cluster.call(LATER.after(1, Ticks::new(1000), transaction(SEATS.set(1, 1))))?;
    fill(&mut cluster, 2 * LIMIT)?;
    cluster.advance(LONG);
    assert!(cluster.node(1).status().time > Ticks::new(150));
    Ok(())
}

#[test]
fn a_job_may_exceed_the_limit_by_a_tenth_and_then_keeps_its_attempts() -> Result {
    let mut cluster = limited(1)?;
    cluster.call(JOBS.with_max_attempts(1).push(1))?;
    let second = cluster.call(JOBS.with_max_attempts(1).push(2))?;
    fill(&mut cluster, LIMIT + 1000)?;
    let attempt = |cluster: &mut Cluster| -> Result<_> {
        let claim = cluster.call(JOBS.claim(1, LONG))?;
        Ok(cluster.node(1).jobs(&JOBS).claimed(claim).next().ok_or("no job")?.receipt)
    };
    let complete = |receipt| {
        let mut both = transaction(FLOOD.push(vec![0; 20_000]));
        both.add(JOBS.complete(receipt));
        both.commit()
    };
    let receipt = attempt(&mut cluster)?;
    cluster.call(complete(receipt))??;

    let receipt = attempt(&mut cluster)?;
    assert_eq!(cluster.call(complete(receipt)).err(), Some(FULL));
    // There is room again before the worker reports the failure.
    cluster.call(FLOOD.clear())?;
    cluster.call(JOBS.retry(receipt, Ticks::ZERO, "full"))?;

    let receipt = attempt(&mut cluster)?;
    cluster.call(JOBS.retry(receipt, Ticks::ZERO, "its own fault"))?;
    let job = cluster.node(1).jobs(&JOBS).iter().next().ok_or("no job")?;
    assert!(matches!((job.id == second, job.state), (true, JobState::Failed(_))));
    Ok(())
}

#[test]
fn collections_are_cleared_and_dropped_by_their_names() -> Result {
    let mut cluster = limited(3)?;
    let before = cluster.call(JOBS.push(1))?;
    cluster.call(LATER.after(1, LONG, transaction(SEATS.set(9, 9))))?;
    cluster.call(SEATS.set(1, 1))?;
    fill(&mut cluster, 2 * LIMIT)?;
    let all = cluster.node(1).collections().map(|it| (it.bytes, it.name.to_owned(), it.kind));
    let all: Vec<_> = all.collect();
    assert_eq!(all.iter().max_by_key(|it| it.0).map(|it| it.1.as_str()), Some(FLOOD.name()));
    assert_eq!(cluster.node(1).status().load.data_bytes, all.iter().map(|it| it.0).sum());

    for (_, name, kind) in &all {
        assert_eq!(cluster.call(clear_collection(name, *kind)?.ok_or("no call")?)?, 1, "{name}");
    }
    cluster.advance(Ticks::new(2 * LONG.get()));
    assert!(cluster.node(3).collections().all(|it| it.len == 0));
    assert!(cluster.call(JOBS.push(2))? > before);
    for (_, name, kind) in &all {
        assert!(cluster.call(drop_collection(name, *kind)?)?);
    }
    assert_eq!(cluster.node(3).status().load.data_bytes, 0);
    assert!(clear_collection("lock", CollectionKind::Lock)?.is_none());
    Ok(())
}

#[test]
fn a_smaller_state_reaches_a_node_that_has_refused_the_snapshot() -> Result {
    // Either the leader has the same limit, or it only sees the refusal.
    for limit_of_leader in [50_000, u64::MAX] {
        let mut cluster = Cluster::with_config(3, move |it| {
            it.max_snapshot_bytes = if it.id.get() == 3 { 50_000 } else { limit_of_leader };
            it.trailing_log_bytes = 0;
        })?;
        cluster.call(set_state_limit(None))?;
        cluster.crash(3);
        cluster.call(FLOOD.push_all(vec![vec![0; 10_000]; 6]))?;
        cluster.call(take_snapshot())?;
        cluster.restart(3);
        cluster.advance(LONG);
        assert!(cluster.node(3).status().problem.is_some());

        cluster.call(FLOOD.pop_many(2))?;
        // The session stores the popped values until the next command.
        cluster.call(SEATS.remove(1))?;
        cluster.advance(LONG);
        assert_eq!(cluster.node(3).queue(&FLOOD).len(), 4);
        assert_eq!(cluster.node(3).status().problem, None);
    }
    Ok(())
}

#[test]
fn removed_data_leaves_the_snapshot_and_the_log_without_further_writes() -> Result {
    let mut cluster = Cluster::with_config(3, |it| it.max_log_bytes = 1 << 20)?;
    for _ in 0..6 {
        cluster.call(FLOOD.push(vec![0; 500_000]))?;
    }
    cluster.call(FLOOD.clear())?;
    cluster.advance(LONG);
    for load in cluster.nodes().map(|node| node.status().load) {
        assert!(load.snapshot_bytes < 10_000 && load.log_bytes < 1 << 20, "{load:?}");
    }
    Ok(())
}

#[test]
fn a_write_behind_the_drop_of_its_map_has_the_room_that_the_drop_has_made() -> Result {
    let mut group = Group::settled(3, |_| {});
    let leader = group.leader();
    let without_map = group.status(leader).load.data_bytes;
    group.call(leader, SEATS.set(1, 1))?;
    group.call(leader, set_state_limit(Some(without_map + 1)))?;

    group.request(leader, SEATS.drop_collection());
    assert_eq!(group.call(leader, SEATS.set(2, 2)), Ok(None));
    Ok(())
}
