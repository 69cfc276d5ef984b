//! What happens when processes and leases end, and in which order.

use hamok::embedding::{Sequence, end_process, open_session, remove_owned_entries};
use hamok::events::Event;
use hamok::operating::{MemberChange, change_members, take_snapshot, transfer_leadership};
use hamok::{Cluster, Collection, Jobs, Leases, Lock, Map, Schedule, Ticks, Transaction};

use super::group::Group;

// Its name comes first.
const CROWD: Map<u64, u64> = Map::new("crowd");
const FEW: Map<u64, u64> = Map::new("few");
const JOBS: Jobs<u64> = Jobs::new("jobs");
const LOCK: Lock<u64> = Lock::new("lock");
const LATER: Schedule<u64> = Schedule::new("later");
const PLAYERS: Leases<u64> = Leases::new("players");
const TIMED: Map<u64, u64> = Map::new("timed");
const MANY: u64 = 2_000;
const LONG: Ticks = Ticks::new(10_000);

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

/// Returns a group that node 1 leads.
fn group(nodes: u64) -> Result<Cluster> {
    let mut cluster = Cluster::new(nodes)?;
    cluster.call(transfer_leadership(Some(1.into())))?;
    Ok(cluster)
}

/// Returns how many entries of the crowd were removed before the first change of each collection.
fn removed_before<const N: usize>(cluster: &mut Cluster, names: [&str; N]) -> [u64; N] {
    assert!(cluster.nodes().all(|node| node.map(&CROWD).is_empty()));
    let (mut removed, mut before) = (0, [None; N]);
    for event in cluster.take_events(1) {
        let Event::Changed(change) = event else { continue };
        removed += u64::from(change.collection() == CROWD.name());
        if let Some(position) = names.iter().position(|name| *name == change.collection()) {
            before[position].get_or_insert(removed);
        }
    }
    before.map(|removed| removed.expect("it has changed"))
}

#[test]
fn a_process_ends_itself_once_and_can_own_new_things() -> Result {
    let mut cluster = group(3)?;
    let lease = cluster.call(PLAYERS.open(1, LONG))?;
    cluster.call(LOCK.acquire(1))?;
    cluster.call(FEW.owned().set(1, 1))?;
    cluster.call_on(2, FEW.owned().set(2, 2))?;
    let (session, first) = (cluster.call(open_session())?, Sequence::new(1));
    let end = end_process().in_session(session, first, first);
    cluster.call(end.clone())?;
    assert!(cluster.call_on(2, LOCK.try_acquire(2))?.is_some());
    assert!(cluster.node(2).leases(&PLAYERS).contains(lease));
    cluster.call(FEW.owned().set(3, 3))?;
    cluster.call(end)?;
    assert_eq!(cluster.node(2).map(&FEW).keys().collect::<Vec<_>>(), [Ok(2), Ok(3)]);
    Ok(())
}

#[test]
fn a_process_removes_its_entries_and_keeps_its_locks() -> Result {
    let mut cluster = group(3)?;
    cluster.call(LOCK.acquire(1))?;
    cluster.call(CROWD.owned().set_all((0..300).map(|key| (key, 0))))?;
    cluster.call(FEW.owned().set(1, 1))?;
    cluster.call_on(2, FEW.owned().set(2, 2))?;
    assert!(cluster.call(remove_owned_entries())?);
    assert!(!cluster.call(remove_owned_entries())?);
    assert_eq!([CROWD, FEW].map(|map| cluster.node(3).map(&map).len()), [0, 1]);
    assert!(cluster.call_on(2, LOCK.try_acquire(2))?.is_none());
    Ok(())
}

#[test]
fn many_entries_of_a_process_only_delay_its_transactions() -> Result {
    let mut cluster = group(5)?;
    cluster.call(JOBS.push(1))?;
    cluster.call_on(4, CROWD.owned().set_all((0..MANY).map(|key| (key, 0))))?;
    cluster.call_on(4, JOBS.claim(1, LONG))?;
    cluster.call_on(4, LATER.when_process_ends(1, Transaction::new()))?;
    cluster.call_on(5, LOCK.acquire(1))?;
    cluster.call_on(5, FEW.owned().set(1, 1))?;
    cluster.crash(4);
    cluster.crash(5);
    cluster.take_events(1);
    cluster.advance(Ticks::new(150));
    let [later, others @ ..] = removed_before(&mut cluster, ["later", "jobs", "lock", "few"]);
    assert!(others.iter().all(|it| *it <= 256), "{others:?}");
    assert_eq!(later, MANY);
    Ok(())
}

#[test]
fn many_entries_of_a_lease_delay_no_deadline_and_no_other_lease() -> Result {
    let mut cluster = group(3)?;
    let (large, small) =
        (cluster.call(PLAYERS.open(1, LONG))?, cluster.call(PLAYERS.open(2, LONG))?);
    cluster.call(CROWD.owned_by(large).set_all((0..MANY).map(|key| (key, 0))))?;
    cluster.call(FEW.owned_by(small).set(1, 1))?;
    let mut end = Transaction::new();
    end.add(PLAYERS.end(large));
    end.add(PLAYERS.end(small));
    end.add(TIMED.expires_after(Ticks::ZERO).set(1, 1));
    cluster.call(end.commit())??;
    cluster.take_events(1);
    cluster.advance(Ticks::new(20));
    let others = removed_before(&mut cluster, ["few", "players", "timed"]);
    assert!(others.iter().all(|it| *it <= 256), "{others:?}");
    assert!(cluster.call(PLAYERS.drop_collection())?, "both leases are removed");
    Ok(())
}

/// Gives a job to node 4, and lets claims of nodes 5 and 2 wait. Returns a function for the attempt of node 2.
fn start_workers(cluster: &mut Cluster) -> Result<impl Fn(&Cluster) -> Option<u32> + use<>> {
    cluster.call(JOBS.push(1))?;
    cluster.call_on(4, JOBS.claim(1, LONG))?;
    cluster.call_on(5, JOBS.claim(1, LONG))?;
    let claim = cluster.call_on(2, JOBS.claim(1, LONG))?;
    Ok(move |cluster: &Cluster| {
        cluster.node(2).jobs(&JOBS).claimed(claim).next().map(|job| job.attempt)
    })
}

#[test]
fn a_job_skips_a_worker_that_died_shortly_after_its_own() -> Result {
    let mut cluster = group(5)?;
    let attempt = start_workers(&mut cluster)?;
    cluster.crash(4);
    cluster.advance(Ticks::new(20));
    cluster.crash(5);
    cluster.advance(Ticks::new(97));
    assert_eq!(attempt(&cluster), None, "no process ends early");
    cluster.advance(Ticks::new(10));
    assert_eq!(attempt(&cluster), Some(2));
    Ok(())
}

#[test]
fn a_job_skips_a_worker_that_restarts_shortly_after_its_own() -> Result {
    let mut cluster = group(5)?;
    let attempt = start_workers(&mut cluster)?;
    cluster.crash(4);
    cluster.crash(5);
    for node in [4, 5] {
        cluster.restart(node);
        cluster.advance(Ticks::new(15));
    }
    assert_eq!(attempt(&cluster), Some(2));
    Ok(())
}

#[test]
fn the_leader_waits_for_other_workers_only_briefly() -> Result {
    for (is_down, ticks) in [(false, 8), (true, 38)] {
        let mut cluster = group(5)?;
        let _ = start_workers(&mut cluster)?;
        cluster.call_on(4, FEW.owned().set(1, 1))?;
        if is_down {
            cluster.crash(5);
        }
        cluster.crash(4);
        cluster.restart(4);
        cluster.advance(Ticks::new(ticks));
        assert!(cluster.node(1).map(&FEW).is_empty(), "after {ticks} ticks");
    }
    Ok(())
}

#[test]
fn the_former_run_of_a_member_that_is_removed_after_its_restart_has_no_timeout() -> Result {
    let mut is_reached = false;
    for delay in 0..4 {
        let mut cluster = Cluster::with_config(3, |config| {
            config.heartbeat_interval = Ticks::new(4);
            config.election_timeout = Ticks::new(20);
        })?;
        cluster.call(transfer_leadership(Some(1.into())))?;
        cluster.call_on(3, FEW.owned().set(1, 1))?;
        cluster.advance(Ticks::new(delay));

        cluster.restart(3);
        cluster.call(change_members([MemberChange::Remove(3.into())]))?;
        is_reached |= !cluster.node(1).map(&FEW).is_empty();

        cluster.advance(Ticks::new(8));
        assert!(cluster.node(1).map(&FEW).is_empty(), "with a delay of {delay} ticks");
    }

    assert!(is_reached, "the leader has always looked for ended owners before the removal");
    Ok(())
}

#[test]
fn a_member_that_was_cut_off_learns_what_it_has_lost_from_the_log_or_from_a_snapshot() {
    for has_snapshot in [false, true] {
        let mut group = Group::settled(3, |config| config.trailing_log_bytes = 0);
        let (leader, silent) = (group.leader(), group.follower());
        for keys in [0..600, 600..601] {
            group.call(silent, FEW.owned().set_all(keys.map(|key| (key, 0)))).unwrap();
        }
        group.call(silent, LATER.when_process_ends(7, Transaction::new())).unwrap();
        group.call(silent, FEW.delete(600)).unwrap();

        group.isolate(silent);
        group.run(200);
        group.call(leader, FEW.owned().set(0, 1)).unwrap();
        if has_snapshot {
            group.call(leader, take_snapshot()).unwrap();
            group.run(10);
        }
        group.take_events(silent);
        group.heal();
        group.run(60);

        let events = group.take_events(silent);
        let is_snapshot = |event: &Event| matches!(event, Event::SnapshotLoaded { .. });
        assert_eq!(events.iter().any(is_snapshot), has_snapshot);
        let mut lost = Vec::new();
        for event in events {
            let Event::OwnershipLost(keys) = event else { continue };
            lost.push(FEW.lost(&keys).or_else(|| LATER.lost(&keys)).unwrap().unwrap());
        }
        assert_eq!(lost, [Vec::from_iter(0..600), vec![7]]);
    }
}
