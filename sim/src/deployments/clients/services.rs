//! Processes ask for the results of jobs, members and clients answer, and other users try to read those results.

use std::time::Duration;

use futures_util::future::try_join;
use hamok::results::{JobFailure, JobResult, Pusher};
use hamok::{Collection, Failure, Jobs, Service, Ticks, Unknown};
use hamok_app::{AskError, Job, RequestError};

use super::actor::{Actor, Owner};
use super::rules::{ANSWERED, HIDDEN};

/// A job has a unique number, and the pusher that its worker must see.
pub(super) const ORDERS: Service<(u64, Pusher), String> =
    Service::new(Jobs::new("orders").with_max_attempts(2));

/// Like [`ORDERS`], with limits that faults often exceed.
pub(super) const REQUESTS: Service<(u64, Pusher), String> = Service::new(Jobs::new("requests"))
    .with_deadline(Duration::from_secs(4))
    .with_time_limit(Duration::from_secs(3))
    .with_concurrency(2);

/// Each result and each reason contains it.
pub(super) const SECRET: &str = "for its pusher";

pub(super) async fn ask(mut actor: Actor, pusher: Pusher) {
    let is_member = matches!(actor.owner, Owner::Member(_));
    let shortest_pause = if is_member { 5_000 } else { 300 };

    while actor.pause(shortest_pause, 12_000).await {
        let number = actor.rng.raw();
        if actor.rng.chance(500_000) {
            request(&actor, number, pusher.clone()).await;
            continue;
        }

        let ticket = match actor.node.retry(ORDERS.ask((number, pusher.clone()))).await {
            Ok(ticket) => ticket,
            Err(Failure::Unknown(Unknown::SessionExpired)) => continue,
            Err(failure) => {
                return actor.require(
                    is_member,
                    ANSWERED,
                    format_args!("it cannot ask: {failure}"),
                );
            }
        };

        actor.book.borrow_mut().tickets.push(ticket);
        actor.book.borrow_mut().asking.insert(actor.owner);
        let result = actor.node.result_of(&ORDERS, ticket).await;
        actor.book.borrow_mut().asking.remove(&actor.owner);

        let of_group =
            [JobFailure::TimedOut, JobFailure::ProcessEnded].map(|failure| failure.to_string());
        let is_right = match result.clone() {
            Ok(text) => Ok(text) == result_for(number),
            Err(AskError::Failed(reason)) => {
                let is_possible = |error| error != reason || reports_reason(number);
                of_group.contains(&reason) || result_for(number).is_err_and(is_possible)
            }
            // A member can stop, or be removed.
            Err(AskError::Read(..)) => is_member,
            Err(_) => false,
        };
        actor.require(is_right, ANSWERED, format_args!("it gets {result:?} for {number}"));
    }
}

async fn request(actor: &Actor, number: u64, pusher: Pusher) {
    actor.book.borrow_mut().asking.insert(actor.owner);
    let result = actor.node.request(&REQUESTS, (number, pusher)).await;
    actor.book.borrow_mut().asking.remove(&actor.owner);

    let is_member = matches!(actor.owner, Owner::Member(_));
    let is_right = match &result {
        Ok(text) => Ok(text) == result_for(number).as_ref(),
        Err(RequestError::Failed) => result_for(number).is_err(),
        Err(RequestError::Rejected(_)) => is_member,
        Err(RequestError::Interrupted(Failure::Unknown(_))) => true,
        Err(RequestError::Interrupted(_)) => is_member,
        Err(RequestError::Expired | RequestError::Unknown) => true,
        Err(_) => false,
    };
    actor.require(is_right, ANSWERED, format_args!("it gets {result:?} for request {number}"));

    if matches!(result, Err(RequestError::Expired | RequestError::Rejected(_))) {
        let has_begun = actor.book.borrow_mut().requests.insert(number, false) == Some(true);
        actor.require(!has_begun, ANSWERED, format_args!("request {number} has run: {result:?}"));
    }
}

pub(super) async fn answer(mut actor: Actor) {
    loop {
        let serve = async |job: Job<(u64, Pusher)>| {
            let (number, expected) = &job.value;
            let may_begin = actor.book.borrow_mut().requests.insert(*number, true) != Some(false);
            let is_right = may_begin && job.pusher == *expected;
            actor.require(is_right, ANSWERED, format_args!("it gets the request {job:?}"));
            actor.node.sleep(Duration::from_millis(1 << (number % 13))).await;
            result_for(*number)
        };
        let execute = async |job: Job<(u64, Pusher)>| {
            let (number, expected) = &job.value;
            actor.require(job.pusher == *expected, ANSWERED, format_args!("it gets {job:?}"));
            actor.node.sleep(Duration::from_millis(1 << (number % 11))).await;

            let result = result_for(*number);
            if let Err(reason) = &result
                && reports_reason(*number)
            {
                drop(actor.node.retry(ORDERS.jobs().retry(job.receipt, Ticks::ZERO, reason)).await);
            }
            result
        };
        // The worker of a member ends while that member is outside the group.
        drop(
            try_join(actor.node.serve(&ORDERS, execute), actor.node.serve(&REQUESTS, serve)).await,
        );
        actor.pause(1_000, 2_000).await;
    }
}

/// Follows the queue, and reads with the tickets of other users.
pub(super) async fn pry(mut actor: Actor) {
    drop(actor.node.retry(ORDERS.jobs().follow()).await);
    while actor.pause(1_000, 6_000).await {
        let tickets = actor.book.borrow().tickets.clone();
        if tickets.is_empty() {
            continue;
        }

        let read = ORDERS.read_result(*actor.rng.pick(&tickets), Ticks::new(20));
        if let Ok(result) = actor.node.call(read).await {
            actor.require(result == JobResult::Gone, HIDDEN, format_args!("it reads {result:?}"));
        }
    }
}

/// A quarter of the jobs fail in each attempt.
fn result_for(number: u64) -> Result<String, String> {
    let text = format!("{number} {SECRET}");
    if number.is_multiple_of(4) { Err(text) } else { Ok(text) }
}

/// Whether the worker ends a failed attempt itself, with its reason. An error that it only returns is for its log.
fn reports_reason(number: u64) -> bool {
    number.is_multiple_of(8)
}
