//! What the group does after it has refused a result.

use hamok::embedding::JobClaim;
use hamok::operating::{set_state_limit, take_snapshot};
use hamok::results::{ClaimedJob, JobReceipt};
use hamok::{Call, Cluster, Failure, Jobs, Refusal, Service, Ticks};

const JOBS: Jobs<u16> = Jobs::new("reports").with_max_attempts(1);
const REPORTS: Service<u16, String> = Service::new(JOBS);
const PAYMENTS: Jobs<u16> = Jobs::new("payments").with_max_attempts(1);
const TIME: Ticks = Ticks::new(5_000);

/// Asks the jobs from 1 to `count`, and fills the budget with the result of another one.
fn without_room(size: u64, count: u16) -> Cluster {
    let mut cluster = Cluster::new(size).unwrap();
    cluster.call(set_state_limit(Some(1_000_000))).unwrap();
    for value in 0..=count {
        cluster.call(REPORTS.ask(value)).unwrap();
    }

    let first = take(&mut cluster, JOBS.claim(1, TIME));
    cluster.call(REPORTS.complete(first.receipt, "x".repeat(200_000))).unwrap();
    cluster
}

fn job_of(cluster: &Cluster, claim: JobClaim) -> Option<ClaimedJob<u16>> {
    let node = cluster.node(1);
    node.jobs(&JOBS).claimed(claim).chain(node.jobs(&PAYMENTS).claimed(claim)).next()
}

#[track_caller]
fn take(cluster: &mut Cluster, claim: Call<JobClaim>) -> ClaimedJob<u16> {
    let claim = cluster.call_on(1, claim).unwrap();
    job_of(cluster, claim).expect("the claim has a job")
}

fn refuse_result(cluster: &mut Cluster, claim: Call<JobClaim>) -> JobReceipt {
    let receipt = take(cluster, claim).receipt;
    let refused = cluster.call(REPORTS.complete(receipt, "late"));
    assert!(matches!(refused, Err(Failure::Refused(Refusal::ResultsFull { .. }))));
    receipt
}

#[test]
fn a_refused_result_only_excuses_its_own_manual_attempt() {
    let mut cluster = without_room(1, 2);
    cluster.call(PAYMENTS.push(17)).unwrap();
    let payment = take(&mut cluster, PAYMENTS.claim(1, TIME)).receipt;
    let manual = refuse_result(&mut cluster, JOBS.claim(1, TIME));
    let of_worker = refuse_result(&mut cluster, JOBS.claim_for_worker(TIME));

    for (queue, receipt) in [(PAYMENTS, payment), (JOBS, manual), (JOBS, of_worker)] {
        assert_eq!(cluster.call(queue.retry(receipt, Ticks::ZERO, "failed")), Ok(true));
    }
    assert_eq!([PAYMENTS, JOBS].map(|queue| cluster.node(1).jobs(&queue).counts().failed), [1, 1]);
    assert_eq!(take(&mut cluster, JOBS.claim(1, TIME)).receipt.job(), manual.job());
}

#[test]
fn workers_skip_a_long_backlog_and_get_it_later_in_its_order() {
    let mut cluster = without_room(3, 600);
    cluster.call(JOBS.push(999)).unwrap();
    let waiting = [(); 2].map(|()| refuse_result(&mut cluster, JOBS.claim_for_worker(TIME)));

    let claim = cluster.call_on(1, JOBS.claim_for_worker(TIME)).unwrap();
    assert!(job_of(&cluster, claim).is_none(), "one command sets only some jobs aside");
    cluster.advance(Ticks::new(5));
    assert_eq!(job_of(&cluster, claim).unwrap().value, Ok(999));

    let idle = cluster.call_on(1, JOBS.claim_for_worker(TIME)).unwrap();
    assert_eq!(
        take(&mut cluster, JOBS.claim(1, TIME)).value,
        Ok(3),
        "a manual claim skips nothing"
    );

    cluster.call_on(2, take_snapshot()).unwrap();
    cluster.advance(Ticks::new(5));
    cluster.restart(2);
    cluster.advance(Ticks::new(60));
    assert_eq!(cluster.node(2).queue_without_room(), Some("reports"));
    assert!(job_of(&cluster, idle).is_none());

    for receipt in waiting {
        cluster.call(JOBS.remove(receipt.job())).unwrap();
    }
    assert_eq!(job_of(&cluster, idle).unwrap().value, Ok(4));
    for value in 5..=600 {
        assert_eq!(take(&mut cluster, JOBS.claim_for_worker(TIME)).value, Ok(value));
    }
    assert_eq!(cluster.node(2).queue_without_room(), None);
    assert_eq!(cluster.node(2).status().digest, cluster.node(1).status().digest);
}

#[test]
fn each_member_counts_the_requests_that_no_worker_has_got_and_a_restart_does_not_repeat_that() {
    let mut cluster = Cluster::new(3).unwrap();
    for value in 0..3 {
        cluster.call(REPORTS.request(value, Ticks::new(20))).unwrap();
    }
    take(&mut cluster, JOBS.claim(1, TIME));
    cluster.advance(Ticks::new(40));
    cluster.restart(3);
    cluster.advance(Ticks::new(60));

    assert_eq!([1, 2, 3].map(|id| cluster.node(id).status().counters.requests_expired), [2, 2, 0]);
    assert_eq!(cluster.node(1).queue_of_expired_request(), Some("reports"));
}
