//! Callers on all members change one value of 22 KB: with `update`, and with a loop of a local read and `update_if`.

use std::time::{Duration, Instant};

use hamok_tokio::{Map, Node};
use serde::{Deserialize, Serialize};

use super::Group;
use super::load::{CALLERS, Result};

#[derive(Clone, Serialize, Deserialize)]
struct Book {
    orders: Vec<Order>,
}

#[derive(Clone, Serialize, Deserialize)]
struct Order {
    trader: String,
    amount: u64,
}

#[derive(Clone, Copy, PartialEq)]
enum Method {
    Loop,
    Update,
    /// The rules refuse every second call.
    HalfRefused,
}

#[derive(Clone, Copy, Default)]
struct Tally {
    calls: u64,
    slowest: Duration,
}

const BOOKS: Map<(), Book> = Map::new("books");
const ORDERS: usize = 1_000;
const TIME: Duration = Duration::from_secs(4);

pub(super) async fn compare() -> Result<()> {
    println!(
        "| method | callers | calls per second | × the loop | entries per call | slowest call in ms: leader, followers |"
    );
    println!("|---|---|---|---|---|---|");

    for callers in CALLERS {
        let mut rate_of_loop = None;
        let methods = [
            (Method::Loop, "loop"),
            (Method::Update, "`update`"),
            (Method::HalfRefused, "`update`, half refused"),
        ];
        for (method, name) in methods {
            let group = Group::start(Ok).await?;
            let leader = &group.nodes[0];
            let order = |number| Order { trader: format!("trader number {number:06}"), amount: 0 };
            leader.retry(BOOKS.set((), Book { orders: (0..ORDERS).map(order).collect() })).await?;

            let first = leader.status().committed;
            let tallies = run(&group, method, callers).await?;
            let entries = leader.status().committed.get() - first.get();
            group.stop().await?;

            let calls = tallies.iter().map(|tally| tally.calls).sum::<u64>() as f64;
            let rate = calls / TIME.as_secs_f64();
            let ratio = rate / *rate_of_loop.get_or_insert(rate);
            let slowest = tallies.iter().take(callers as usize).map(|it| it.slowest.as_millis());
            let slowest = Vec::from_iter(slowest.map(|time| time.to_string())).join(", ");
            let per_call = entries as f64 / calls;
            println!("| {name} | {callers} | {rate:.0} | {ratio:.1} | {per_call:.3} | {slowest} |");
        }
    }
    Ok(())
}

/// Returns the tally of each member. A call that has not returned in the end only counts with its time.
async fn run(group: &Group, method: Method, callers: u64) -> Result<Vec<Tally>> {
    let end = Instant::now() + TIME;
    let mut tasks = Vec::new();
    for caller in 0..callers as usize {
        let node = group.nodes[caller % group.nodes.len()].clone();
        tasks.push(tokio::spawn(async move {
            let mut tally = Tally::default();
            while Instant::now() < end {
                let begun = Instant::now();
                let is_refused =
                    method == Method::HalfRefused && (caller as u64 + tally.calls) % 2 == 1;
                let call = call(&node, method, caller, is_refused);
                let result = tokio::time::timeout_at(end.into(), call).await;

                tally.slowest = tally.slowest.max(begun.elapsed());
                if let Ok(result) = result {
                    result?;
                    tally.calls += 1;
                }
            }
            Result::Ok(tally)
        }));
    }

    let mut tallies = vec![Tally::default(); group.nodes.len()];
    for (caller, task) in tasks.into_iter().enumerate() {
        let Tally { calls, slowest } = task.await??;
        let sum = &mut tallies[caller % group.nodes.len()];
        sum.calls += calls;
        sum.slowest = sum.slowest.max(slowest);
    }
    Ok(tallies)
}

async fn call(node: &Node, method: Method, caller: usize, is_refused: bool) -> Result<()> {
    if method != Method::Loop {
        let update = node.update(&BOOKS, (), move |book| {
            book.as_mut().ok_or("no book")?.orders[caller].amount += 1;
            if is_refused { Err("refused") } else { Ok(()) }
        });
        assert_eq!(update.await?.is_err(), is_refused);
        return Ok(());
    }

    loop {
        let Some(old) = node.read(|view| view.map(&BOOKS).get(()))? else {
            node.retry(hamok::sync()).await?;
            continue;
        };
        let mut new = old.clone();
        new.orders[caller].amount += 1;

        let swap = BOOKS.update_if((), new, old);
        if node.retry(swap).await? {
            return Ok(());
        }
    }
}
