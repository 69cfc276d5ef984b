//! Requests, and the budget of results.

use hamok::clients::{AtMost, Rights};
use hamok::internal::RoomFor;
use hamok::operating::set_state_limit;
use hamok::results::RequestState::{Answered, Expired, Failed, Pending, Unknown};
use hamok::results::{ClaimedJob, Denial, JobResult, JobTicket, RequestState};
use hamok::{Cluster, Failure, Jobs, NotExecuted, Refusal, Service, Ticks, Transaction};

use super::World;

const JOBS: Jobs<u8> = Jobs::new("orders");
const ORDERS: Service<u8, String> = Service::new(JOBS);
const TIME: Ticks = Ticks::new(500);
const SOON: Ticks = Ticks::new(20);

fn claim(cluster: &mut Cluster, limit: usize, time: Ticks) -> Vec<ClaimedJob<u8>> {
    let Some(claim) = cluster.call_on(1, JOBS.try_claim(limit, time)).unwrap() else {
        return Vec::new();
    };
    cluster.node(1).jobs(&JOBS).claimed(claim).collect()
}

fn state(cluster: &mut Cluster, ticket: JobTicket) -> RequestState<String> {
    cluster.call(ORDERS.read_request(ticket, Ticks::ZERO)).unwrap()
}

#[track_caller]
fn assert_empty(cluster: &Cluster) {
    let node = cluster.node(1);
    let bytes = node.collections().next().unwrap().bytes;
    assert!(bytes < 512 + 64, "{bytes} bytes are left");
    assert_eq!(node.status().load.job_result_bytes, 0);
}

#[test]
fn each_outcome_is_kept_until_it_is_forgotten() {
    let mut cluster = Cluster::new(1).unwrap();
    let tickets = [0, 1, 2, 3].map(|value| cluster.call(ORDERS.request(value, SOON)).unwrap());
    let jobs = claim(&mut cluster, 3, TIME);
    cluster.advance(Ticks::new(50));
    assert_eq!(state(&mut cluster, tickets[0]), Pending, "a request that has begun may finish");

    cluster.call(ORDERS.complete(jobs[0].receipt, "done")).unwrap();
    cluster.call(JOBS.retry(jobs[1].receipt, Ticks::ZERO, "private")).unwrap();
    cluster.call(JOBS.release(jobs[2].receipt.claim())).unwrap();

    let states = tickets.map(|ticket| state(&mut cluster, ticket));
    assert_eq!(states, [Answered("done".into()), Failed, Unknown, Expired]);
    let failed = cluster.call(ORDERS.read_result(tickets[1], Ticks::ZERO));
    assert_eq!(failed, Ok(JobResult::Failed(String::new())));

    let forgotten = tickets.map(|ticket| cluster.call(ORDERS.forget(ticket)).unwrap());
    assert_eq!(forgotten, [true, true, false, true]);
    assert_empty(&cluster);
}

#[test]
fn a_request_runs_again_after_a_fault_but_not_after_its_deadline() {
    let mut cluster = Cluster::new(1).unwrap();
    let ticket = cluster.call(ORDERS.request(0, Ticks::new(100))).unwrap();

    for attempt in [1, 2] {
        assert_eq!(claim(&mut cluster, 1, SOON)[0].attempt, attempt);
        cluster.advance(Ticks::new(40));
    }
    cluster.advance(Ticks::new(40));

    assert_eq!(state(&mut cluster, ticket), Unknown, "it may have run, so it has not expired");
    assert_empty(&cluster);
}

#[test]
fn no_request_of_a_burst_begins_after_its_deadline() {
    let mut cluster = Cluster::new(1).unwrap();
    for _ in 0..1024 {
        cluster.call(ORDERS.request(0, TIME)).unwrap();
    }
    let refused = cluster.call(ORDERS.request(0, TIME));
    assert_eq!(refused, Err(Failure::Refused(Refusal::TooManyRequests)));
    let counts = cluster.node(1).jobs(&JOBS).counts();
    assert_eq!((counts.ready, counts.blocked), (8, 1016));
    assert_eq!(claim(&mut cluster, 200, TIME).len() + claim(&mut cluster, 200, TIME).len(), 256);

    cluster.advance(Ticks::new(700));
    assert!(claim(&mut cluster, 9, TIME).is_empty());
    cluster.advance(Ticks::new(13_000));
    assert_empty(&cluster);
}

#[test]
fn a_forgotten_request_does_not_begin_and_leaves_no_result() {
    let mut cluster = Cluster::new(1).unwrap();
    let in_order = Service::<u8, String>::new(JOBS.with_ordering_key("key").unwrap());
    let tickets = [0, 1, 2].map(|value| cluster.call(in_order.request(value, TIME)).unwrap());
    let running = claim(&mut cluster, 9, TIME).remove(0);

    cluster.call(ORDERS.forget(tickets[0])).unwrap();
    cluster.call(ORDERS.forget(tickets[1])).unwrap();
    assert_eq!(cluster.call(ORDERS.complete(running.receipt, "late")), Ok(true));

    let next = claim(&mut cluster, 9, TIME).remove(0);
    assert_eq!(next.value, Ok(2));
    cluster.call(JOBS.remove(next.receipt.job())).unwrap();
    assert_empty(&cluster);
}

#[test]
fn results_have_their_own_budget_and_survive_a_restart() {
    let mut cluster = Cluster::new(1).unwrap();
    cluster.call(set_state_limit(Some(50_000))).unwrap();
    let tickets = [0, 1, 2].map(|value| cluster.call(ORDERS.request(value, TIME)).unwrap());
    let jobs = claim(&mut cluster, 3, TIME);
    let answer = |number: usize| ORDERS.complete(jobs[number].receipt, "x".repeat(60_000));

    cluster.call(answer(0)).unwrap();
    let load = cluster.node(1).status().load;
    assert!(load.data_bytes < 2_000 && load.job_result_bytes > 60_000, "{load:?}");
    cluster.call(JOBS.push(9)).unwrap();

    let full = Failure::Refused(Refusal::ResultsFull { limit: 10_000 });
    let mut transaction = Transaction::new();
    transaction.add(answer(1));
    assert_eq!(cluster.call(transaction.commit()).err(), Some(full.clone()));
    assert_eq!(cluster.call(answer(1)), Err(full.clone()));
    assert_eq!(cluster.call(ORDERS.ask(3)), Err(full));

    cluster.call(ORDERS.forget(tickets[0])).unwrap();
    assert_eq!(cluster.call(answer(1)), Ok(true));

    let before = cluster.node(1).status().load.job_result_bytes;
    cluster.call(hamok::operating::take_snapshot()).unwrap();
    cluster.advance(SOON);
    cluster.restart(1);
    cluster.advance(Ticks::new(40));
    assert!(cluster.node(1).stored().snapshot().is_some());
    assert_eq!(cluster.node(1).status().load.job_result_bytes, before);
}

#[test]
fn the_requests_of_a_user_limit_and_concern_only_that_user() {
    let mut world = World::new();
    let rights = |user| Rights::user(user).request(&ORDERS, AtMost(10)).push(&JOBS, AtMost(1));
    let [ada, bob] = ["ada", "bob"].map(|user| world.guest(user, rights(user)));

    let tickets =
        Vec::from_iter((0..10).map(|_| world.call(ada, ORDERS.request(0, TIME)).unwrap()));
    let full = Failure::NotExecuted(NotExecuted::Denied(Denial::Full { limit: 10 }));
    assert_eq!(world.call(ada, ORDERS.request(0, TIME)), Err(full));

    world.call(bob, ORDERS.request(1, TIME)).unwrap();
    world.call(bob, JOBS.push(2)).unwrap();
    assert_eq!(world.call(bob, ORDERS.forget(tickets[0])), Ok(false));
    assert_eq!(world.call(bob, ORDERS.read_request(tickets[0], Ticks::ZERO)), Ok(Unknown));

    let claim = world.on_member(0, JOBS.claim(99, TIME)).unwrap();
    let jobs = Vec::from_iter(world.members[0].node.jobs(&JOBS).claimed(claim));
    assert!(jobs.iter().map(|job| job.value.clone().unwrap()).eq([0, 0, 0, 0, 0, 0, 0, 0, 1, 2]));

    let stranger = world.guest("eve", Rights::user("eve"));
    let denied = Err(Failure::NotExecuted(NotExecuted::Denied(Denial::NoRight)));
    assert_eq!(world.call(stranger, JOBS.read_room(RoomFor::Request)), denied);
    assert_eq!(world.call(bob, JOBS.read_room(RoomFor::Request)), Ok(()));
    let receipt = jobs[0].receipt;
    for of_ada in [RoomFor::Result { receipt, bytes: 1 }, RoomFor::LongWait(receipt)] {
        assert_eq!(world.call(bob, JOBS.read_room(of_ada)), denied);
    }

    world.on_member(0, ORDERS.complete(jobs[0].receipt, "of ada")).unwrap();
    assert_eq!(world.call(bob, ORDERS.forget(tickets[0])), Ok(false));
    assert_eq!(world.call(ada, ORDERS.forget(tickets[0])), Ok(true));
    assert_eq!(world.members[0].node.jobs(&JOBS).counts().ready, 1, "the next one has its place");
}

#[test]
fn a_request_overtakes_the_backlog_of_another_user() {
    let mut world = World::new();
    let ada = world.guest("ada", Rights::user("ada").request(&ORDERS, AtMost(1)));
    for _ in 0..20 {
        world.on_member(0, ORDERS.request(0, TIME)).unwrap();
    }
    world.call(ada, ORDERS.request(1, TIME)).unwrap();

    let claim = world.on_member(0, JOBS.claim(99, TIME)).unwrap();
    let jobs = Vec::from_iter(world.members[0].node.jobs(&JOBS).claimed(claim));
    assert_eq!((jobs.len(), jobs.iter().position(|job| job.value == Ok(1))), (21, Some(8)));
}
