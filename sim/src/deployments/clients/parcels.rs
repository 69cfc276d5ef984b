//! Clients push and pop values of very different sizes, and close their sessions in between.
//!
//! Some gateways have room for only a few of these values. So pops wait, are skipped, and are refused.

use futures_util::future::join_all;
use hamok::clients::close_session;
use hamok::internal::SortedSet;
use hamok::{Failure, Node, NotExecuted, Queue, Unknown};

use super::actor::{Actor, Parcels};
use super::rules::{ONCE, POPPED};
use crate::deployments::fleet_plan::FleetPlan;

/// A unique number, and padding.
const PARCELS: Queue<(u64, String)> = Queue::new("parcels");

pub(super) async fn exchange(mut actor: Actor, plan: FleetPlan) {
    while actor.pause(200, 5_000).await {
        let mut parcels = Vec::new();
        for _ in 0..actor.rng.between(1, 6) {
            let padding = "x".repeat(*actor.rng.pick(&[0, 0, 60, 400]));
            parcels.push((actor.rng.raw(), padding));
        }
        if actor.node.retry(PARCELS.push_all(parcels.clone())).await.is_ok() {
            let numbers = parcels.iter().map(|(number, _)| *number);
            actor.book.borrow_mut().parcels.pushed.extend(numbers);
        }

        let counts = [(); 3].map(|()| actor.rng.between(1, 3));
        join_all(counts.map(|count| pop(&actor, count, plan))).await;

        if actor.rng.chance(200_000) {
            let result = actor.node.retry(close_session()).await;
            actor.require(result.is_ok(), ONCE, format_args!("closing has ended with {result:?}"));
        }
    }
}

async fn pop(actor: &Actor, count: u64, plan: FleetPlan) {
    actor.book.borrow_mut().parcels.uncertain += count;
    let values = match actor.node.retry(PARCELS.pop_many(count)).await {
        Ok(values) => values,
        Err(Failure::NotExecuted(NotExecuted::TooLarge { bytes, limit })) if bytes > limit => {
            Vec::new()
        }
        // A client reports a refusal like this if it has sent several copies. The values must remain all the same.
        Err(Failure::Unknown(Unknown::TimedOut)) => Vec::new(),
        Err(Failure::Unknown(Unknown::SessionExpired)) if plan.has_short_sessions => return,
        Err(failure) => {
            return actor.require(false, POPPED, format_args!("a pop has ended with {failure:?}"));
        }
    };

    actor.book.borrow_mut().parcels.uncertain -= count;
    for (number, _) in values {
        let is_new = actor.book.borrow_mut().parcels.popped.insert(number);
        actor.require(is_new, POPPED, format_args!("parcel {number} was popped twice"));
    }
}

/// Returns the pushed values that are neither in the queue nor with a client.
pub(super) fn missing(parcels: &Parcels, latest: &Node) -> SortedSet<u64> {
    let mut missing = SortedSet::from_iter(parcels.pushed.difference(&parcels.popped).copied());
    for (number, _) in latest.queue(&PARCELS).iter().flatten() {
        missing.remove(&number);
    }
    missing
}
