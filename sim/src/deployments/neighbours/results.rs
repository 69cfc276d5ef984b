//! The replies to clients are lost, so the group must keep their results. If it cannot keep all, it drops old values
//! before popped ones, which exist nowhere else. No call runs twice.

use std::time::Duration;

use futures_util::future::{join, join_all};
use hamok::clients::Rights;
use hamok::{Failure, Map, Queue, Transaction, Unknown};

use super::errands::{Errand, Running};
use super::group::{Group, Process, Tuning};
use crate::deployments::expectation::{Checked, require, same};

const ORDERS: Queue<String> = Queue::new("orders");
const FILES: Map<usize, String> = Map::new("files");

/// The limits of the manual for one session, as this errand sets it, and for all trusted clients.
const SESSION_BYTES: u64 = 20_000;
const TABLE_BYTES: u64 = 32 << 20;
const ORDER_BYTES: usize = 1_000;

/// The results of the calls of one client.
struct Results {
    order: Result<Option<String>, Failure>,
    files: Vec<Result<Option<String>, Failure>>,
}

/// The results of one client exceed the limit of its session.
pub(super) fn run_one(mut errand: Errand) -> Checked {
    let configure = |config: &mut hamok::Config| config.sessions.max_reply_bytes = SESSION_BYTES;
    let mut group = errand.group(Tuning { configure, ..Tuning::default() });
    let sizes = Vec::from_iter((0..8).map(|_| errand.rng.magnitude(1_500, 30_000) as usize));
    store(&mut group, 1, &sizes)?;

    let client = group.connect(Rights::trusted("eve"));
    let running = lose_replies(&mut group, client, sizes.len())?;
    require_at_most(&group, SESSION_BYTES)?;
    return_and_check(&mut group, client, running, &sizes)
}

/// The results of many clients exceed the limit of all. Most of these clients never return.
pub(super) fn run_many(mut errand: Errand) -> Checked {
    let mut group = errand.group(Tuning::default());
    group.round = Duration::from_millis(50);
    let sizes = [errand.rng.between(900_000, 950_000) as usize];
    let count = 40;
    store(&mut group, count, &sizes)?;

    let first = group.connect(Rights::trusted("eve"));
    let running = lose_replies(&mut group, first, 1)?;
    for _ in 1..count {
        let client = group.connect(Rights::trusted("eve"));
        lose_replies(&mut group, client, 1)?;
        group.kill(client);
        require_at_most(&group, TABLE_BYTES)?;
    }
    return_and_check(&mut group, first, running, &sizes)
}

/// The results of a transaction do not fit into a frame. Its popped value must arrive nevertheless.
pub(super) fn run_huge(mut errand: Errand) -> Checked {
    let mut group = errand.group(Tuning::default());
    store(&mut group, 1, &[1_000_000])?;
    let client = group.connect(Rights::trusted("eve"));

    let mut transaction = Transaction::new();
    let popped = transaction.add(ORDERS.pop());
    for _ in 0..errand.rng.between(68, 70) {
        transaction.add(FILES.insert(0, ""));
    }
    let results = group.retry(client, transaction.commit())??;
    same("the popped value", results.get(popped)?, Some(order(0)))
}

fn store(group: &mut Group, orders: usize, sizes: &[usize]) -> Checked {
    // A call that runs twice gets the last order.
    for number in 0..=orders {
        group.retry(Process::HOST, ORDERS.push(order(number)))?;
    }
    for (key, size) in sizes.iter().enumerate() {
        group.retry(Process::HOST, FILES.set(key, "x".repeat(*size)))?;
    }
    Ok(())
}

/// The client pops an order, and makes calls that return the files. No reply reaches it.
fn lose_replies(group: &mut Group, client: Process, files: usize) -> Checked<Running<Results>> {
    // Its first command opens its session.
    group.retry(client, FILES.delete(files))?;
    group.set_rate(client, Some(0));

    let running = group.begin(client, async move |node| {
        let inserts = join_all((0..files).map(|key| node.retry(FILES.insert(key, ""))));
        let (order, files) = join(node.retry(ORDERS.pop()), inserts).await;
        Results { order, files }
    });
    group.run_for(3 * group.round);
    Ok(running)
}

fn require_at_most(group: &Group, limit: u64) -> Checked {
    let kept = group.node(Process::HOST).status().load.client_result_bytes;
    require(kept <= limit, format_args!("the group keeps {kept} bytes of results"))
}

fn return_and_check(
    group: &mut Group,
    client: Process,
    running: Running<Results>,
    sizes: &[usize],
) -> Checked {
    group.reset(client);
    group.set_rate(client, None);
    let results = group.finish("a call whose reply was lost", running)?;

    same("the popped value", results.order, Ok(Some(order(0))))?;
    for (result, size) in results.files.into_iter().zip(sizes) {
        let length = result.map(|file| file.map(|text| text.len()));
        let is_true = length == Ok(Some(*size))
            || length == Err(Failure::Unknown(Unknown::ResultUnavailable));
        require(is_true, format_args!("a call that returns {size} bytes ends with {length:?}"))?;
    }
    same("the remaining orders", group.retry(Process::HOST, ORDERS.read_len())?, 1)
}

fn order(number: usize) -> String {
    format!("{number:ORDER_BYTES$}")
}
