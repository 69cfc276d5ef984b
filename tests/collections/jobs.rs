//! Job queues.

use std::error::Error;

use hamok::embedding::{Sequence, open_session};
use hamok::events::Event;
use hamok::results::{JobFailure, JobState};
use hamok::{Cluster, Collection, Jobs, Ticks};

const JOBS: Jobs<String> = Jobs::new("jobs").with_max_attempts(3);
const TIME: Ticks = Ticks::new(1_000);

type Result = std::result::Result<(), Box<dyn Error>>;

#[test]
fn a_job_that_crashes_its_workers_is_set_aside() -> Result {
    let mut cluster = Cluster::new(3)?;
    let job = cluster.call(JOBS.push("poison"))?;
    for attempt in 1..=3 {
        let claim = cluster.call_on(3, JOBS.claim(1, TIME))?;
        let claimed = cluster.node(3).jobs(&JOBS).claimed(claim).next().expect("it is ready");
        assert_eq!(claimed.attempt, attempt);
        cluster.crash(3);
        cluster.restart(3);
        cluster.advance(Ticks::new(20));
    }
    assert_eq!(cluster.call(JOBS.try_claim(1, TIME))?, None);
    let failed = cluster.node(1).jobs(&JOBS).get(job).expect("it is kept");
    assert_eq!(failed.state, JobState::Failed(JobFailure::ProcessEnded));
    Ok(())
}

#[test]
fn a_completion_with_an_unknown_outcome_can_be_repeated() -> Result {
    let mut cluster = Cluster::new(3)?;
    cluster.call(JOBS.push("resize"))?;
    let session = cluster.call(open_session())?;
    let claim = cluster.call_on(1, JOBS.claim(1, TIME))?;
    let job = cluster.node(1).jobs(&JOBS).claimed(claim).next().expect("there is one");
    let (request, ticket) = JOBS.complete(job.receipt).into_parts()?;
    let request = request.in_session(session, Sequence::new(1), Sequence::new(1));
    for node in [1, 2] {
        let reply = cluster.request(node, request.clone());
        assert!(ticket.clone().redeem(reply)?, "n{node}");
    }
    assert!(!cluster.call(JOBS.complete(job.receipt))?);
    Ok(())
}

#[test]
fn a_claim_without_a_deadline_causes_no_log_entries() -> Result {
    let mut cluster = Cluster::new(1)?;
    cluster.call(JOBS.push("archive"))?;
    cluster.call(JOBS.claim(1, Ticks::FOREVER))?;
    cluster.advance(Ticks::new(20));
    let last = cluster.node(1).status().last;
    cluster.advance(Ticks::new(1_000));
    assert_eq!(cluster.node(1).status().last, last);
    Ok(())
}

#[test]
fn jobs_are_counted_by_state_also_from_a_snapshot() -> Result {
    let counts = |node: &hamok::Node| {
        let it = node.jobs(&JOBS).counts();
        assert_eq!(it.total(), node.jobs(&JOBS).iter().count());
        [it.failed, it.claimed, it.ready, it.delayed, it.blocked]
    };
    let mut cluster = Cluster::with_config(3, |config| config.max_log_entries = 2)?;
    assert_eq!(counts(cluster.node(1)), [0; 5]);
    let failed = cluster.call(JOBS.with_max_attempts(1).push("fails"))?;
    cluster.call(JOBS.claim(1, Ticks::new(1)))?;
    cluster.advance(Ticks::new(20));
    let ordered = JOBS.with_ordering_key("ada")?;
    for (jobs, count) in [(ordered, 6), (JOBS, 4), (JOBS.with_delay(Ticks::FOREVER), 4)] {
        (0..count).try_for_each(|_| cluster.call(jobs.push("job")).map(drop))?;
    }
    cluster.call_on(1, JOBS.claim(2, TIME))?;
    for _ in 0..2 {
        cluster.call(hamok::embedding::submit(vec![0; 100_000]))?;
    }
    cluster.crash(3);
    cluster.restart(3);
    cluster.call_on(3, hamok::sync())?;
    assert!(cluster.take_events(3).iter().any(|it| matches!(it, Event::SnapshotLoaded { .. })));
    assert!(cluster.nodes().all(|node| counts(node) == [1, 2, 3, 4, 5]));

    let earlier = cluster.node(3).view();
    cluster.call_on(3, JOBS.retry_failed(failed))?;
    assert_eq!(counts(cluster.node(3)), [0, 2, 4, 4, 5]);
    assert_eq!(earlier.jobs(&JOBS).counts().failed, 1);
    cluster.call_on(3, JOBS.drop_collection())?;
    cluster.call_on(3, JOBS.push("again"))?;
    assert_eq!(counts(cluster.node(3)), [0, 0, 1, 0, 0]);
    Ok(())
}
