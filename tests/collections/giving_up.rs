//! Collections that are dropped if they are empty.

use hamok::operating::CollectionKind;
use hamok::{
    Cluster, Collection, Failure, Jobs, Map, Queue, Refusal, Schedule, Ticks, Transaction,
};

const MATCH: Map<u64, u64> = Map::new("match 17");

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

#[test]
fn a_map_is_dropped_with_its_last_entry() -> Result {
    let mut cluster = Cluster::new(3)?;
    cluster.call(MATCH.set_all([(1, 0), (2, 0)]))?;
    let wrong_kind = Failure::Refused(Refusal::WrongKind { actual: CollectionKind::Map });
    assert_eq!(cluster.call(Queue::<u64>::new("match 17").drop_if_empty()), Err(wrong_kind));
    for (player, is_last) in [(1, false), (2, true)] {
        let mut leave = Transaction::new();
        leave.add(MATCH.delete(player));
        let dropped = leave.add(MATCH.drop_if_empty());
        assert_eq!(cluster.call(leave.commit())??.get(dropped)?, is_last);
    }
    assert!(!cluster.call(MATCH.drop_if_empty())?);
    assert!(cluster.nodes().all(|node| node.collection_kind(MATCH.name()).is_none()));
    Ok(())
}

#[test]
fn a_waiting_claim_keeps_its_job_queue() -> Result {
    const JOBS: Jobs<u64> = Jobs::new("jobs");
    let mut cluster = Cluster::new(1)?;
    let claim = cluster.call(JOBS.claim(1, Ticks::new(100)))?;
    assert!(!cluster.call(JOBS.drop_if_empty())?);
    cluster.call(JOBS.release(claim))?;
    assert!(cluster.call(JOBS.drop_if_empty())?);
    Ok(())
}

#[test]
fn a_scheduled_transaction_can_give_up_its_own_schedule() -> Result {
    const LATER: Schedule<u64> = Schedule::new("later");
    let mut cluster = Cluster::new(3)?;
    cluster.call(MATCH.owned().set(1, 0))?;
    let mut clean = Transaction::new();
    clean.add(MATCH.drop_if_empty());
    clean.add(LATER.drop_if_empty());
    cluster.call(LATER.when_process_ends(1, clean))?;
    cluster.call(hamok::embedding::end_process())?;
    assert_eq!(
        [MATCH.name(), LATER.name()].map(|it| cluster.node(2).collection_kind(it)),
        [None, None]
    );
    Ok(())
}
