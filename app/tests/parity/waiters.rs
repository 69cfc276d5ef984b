//! A waiter costs nothing until its turn comes. Each timer reads the clock, so those readings measure the work.

use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use hamok::{Collection, Jobs, Lock, Queue};
use hamok_app::AppNode;

use crate::group::{Group, trusted};

const LOCK: Lock<()> = Lock::new("lock");
const JOBS: Jobs<()> = Jobs::new("jobs");
const CHORES: Queue<()> = Queue::new("chores");

/// Polls only those that were woken.
type Tasks<'a> = FuturesUnordered<LocalBoxFuture<'a, ()>>;

fn waiters(node: &AppNode, count: usize) -> Tasks<'_> {
    let tasks = Tasks::new();
    for _ in 0..count {
        tasks.push(node.lock(&LOCK, ()).map(drop).boxed_local());
        tasks.push(node.work(&JOBS, async |_| Ok::<(), String>(())).map(drop).boxed_local());
        tasks.push(node.next_value(&CHORES).map(drop).boxed_local());
        tasks.push(node.ready().map(drop).boxed_local());
    }
    tasks
}

/// Returns how often the clock was read meanwhile.
fn run(group: &mut Group, tasks: &mut Tasks<'_>, ticks: u64) -> u64 {
    let before = group.clock_readings();
    for _ in 0..ticks {
        while tasks.next().now_or_never() == Some(Some(())) {}
        group.pass(1);
    }
    group.clock_readings() - before
}

fn idle_cost(group: &mut Group, tasks: &mut Tasks<'_>) -> u64 {
    run(group, tasks, 400);
    run(group, tasks, 200)
}

#[track_caller]
fn assert_constant(cost: fn(&mut Group, AppNode, usize) -> u64) {
    // A read is repeated once it is among the 1,024 pending calls. The larger number exceeds that bound.
    let [few, many] = [60, 600].map(|count| {
        let mut group = Group::new(0);
        group.on_member(LOCK.acquire(()));
        let client = group.connect(trusted());
        cost(&mut group, client, count)
    });
    assert!(many <= few + few / 2, "{few} readings beside few waiters, and {many} beside many");
}

#[test]
fn idle_time_costs_the_same_beside_more_waiters() {
    assert_constant(|group, client, count| idle_cost(group, &mut waiters(&client, count)));
    assert_constant(|group, _, count| {
        let member = group.member.clone();
        idle_cost(group, &mut waiters(&member, count))
    });
}

#[test]
fn an_outage_costs_the_same_beside_more_waiters() {
    assert_constant(|group, client, count| {
        group.offline(|group| idle_cost(group, &mut waiters(&client, count)))
    });
}

#[test]
fn a_refused_token_costs_the_same_beside_more_waiters() {
    assert_constant(|group, client, count| {
        let mut tasks = waiters(&client, count);
        run(group, &mut tasks, 20);
        group.offline(|group| group.clients[0].rights = None);
        run(group, &mut tasks, 400);
        assert!(tasks.is_empty());
        idle_cost(group, &mut tasks)
    });
}

#[test]
fn many_claims_that_end_together_are_replaced_together() {
    let mut group = Group::new(0);
    let member = group.member.clone();
    let mut tasks = waiters(&member, 300);
    run(&mut group, &mut tasks, 700);

    assert!(group.on_member(JOBS.drop_collection()));
    run(&mut group, &mut tasks, 30);
    assert_eq!(member.read(|node| node.jobs(&JOBS).own_claims().count()), 300);
}
