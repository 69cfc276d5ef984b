//! The other ways to make a call: from a game loop, from a spawned task, from generic code, and as the host of the node.
//! A member also leaves and joins again with the same handle.

use std::time::Duration;

use futures_util::future::join;
use hamok::clients::Rights;
use hamok::operating::Membership;
use hamok::{Collection, Failure, Map, RunningNode};
use hamok_app::{AppNode, Caller, Pending};

use super::as_each;
use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::neighbours::errands::Errand;
use crate::deployments::neighbours::group::{Group, Process, Tuning};
use crate::deployments::neighbours::scene::User;
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 4;
    each_way_to_call_works,
}

const COUNT: Map<(), i64> = Map::new("count");

fn each_way_to_call_works(rng: &mut Rng) -> Checked {
    as_each(&[User::Member, User::Trusted], rng, run)
}

fn run(mut errand: Errand) -> Checked {
    let mut group = errand.group(Tuning::default());
    let user = errand.process(&mut group, Rights::user("eve"));
    let moves = errand.rng.between(1, 8) as i64;
    check_game_loop(&mut group, user, moves)?;

    let nap = errand.time(1, 2_000);
    group.perform(user, async move |node| {
        let caller = Caller::from(&node);
        same(
            "the count of the host's call",
            caller.call(COUNT.add((), 1)).await?,
            Some(moves + 1),
        )?;
        same("the status for the host", caller.status().identity, node.status().identity)?;
        same("the node for the host", caller.inspect(|it| it.status().group), node.status().group)?;

        let begun = node.uptime();
        let task = node.spawn("count", async move |node| count_generically(&node, nap).await);
        same("the result of a task", task.await, Some(Ok(Some(moves + 2))))?;
        let slept = node.uptime() - begun;
        require(
            nap <= slept && slept < nap + LATENESS,
            format_args!("a nap of {nap:?} takes {slept:?}"),
        )
    })?;

    if errand.user == User::Member {
        group.perform(user, async |node| rejoin(&node).await)?;
    }

    let endless = group.node(user).spawn("endless", async |_| std::future::pending::<()>().await);
    group.stop(user);
    group.run_tasks();
    same(
        "the result of a task whose node has stopped",
        Pending::new(endless).try_take(),
        Some(None),
    )
}

/// A loop begins a call in each frame. Each has its result once, and in the order of the calls.
fn check_game_loop(group: &mut Group, user: Process, moves: i64) -> Checked {
    let mut pending = Vec::new();
    let mut results = Vec::new();
    for frame in 0..moves + 20 {
        if frame < moves {
            let node = group.node(user).clone();
            pending.push(Pending::new(async move { node.retry(COUNT.add((), 1)).await }));
        }

        group.run_for(group.round);
        for call in &mut pending {
            results.extend(call.try_take());
        }
    }
    same("the results in a game loop", results, (1..=moves).map(|count| Ok(Some(count))).collect())
}

/// Two parts of a program ask a removed node to join again. Both get their reply.
async fn rejoin(node: &AppNode) -> Checked {
    node.call(hamok::operating::leave()).await?;
    let joined =
        join(node.call(hamok::operating::join(false)), node.call(hamok::operating::join(true)))
            .await;
    same("the results of two calls to join", joined, (Ok(()), Ok(())))?;

    node.ready().await?;
    same("the role after `join(true)`", node.status().membership, Membership::Voter)?;

    node.call(hamok::operating::join(false)).await?;
    node.call(hamok::sync()).await?;
    same("the role of a voter after `join(false)`", node.status().membership, Membership::Voter)
}

async fn count_generically(node: &impl RunningNode, nap: Duration) -> Result<Option<i64>, Failure> {
    node.sleep(nap).await;
    node.retry(COUNT.follow()).await?;
    node.call(COUNT.add((), 1)).await?;
    Ok(node.read(|view| view.map(&COUNT).get(()))?)
}

/// The time of a few calls.
const LATENESS: Duration = Duration::from_millis(700);
