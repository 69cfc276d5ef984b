//! What clients and members do with locks, jobs and ordered calls. The same functions run on both.

use std::rc::Rc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;
use hamok::{Failure, Jobs, Map, Ticks, Unknown};
use hamok_app::AppNode;

use super::actor::{Actor, Book, CALLS, Owner, SEAT, Task};
use super::attempts::Attempts;
use super::changes::{self, NEWS};
use super::parcels;
use super::permits::POLITE;
use super::rules::{EXCLUSIVE, ONCE};
use crate::deployments::calls::Calls;
use crate::deployments::fleet_plan::FleetPlan;
use crate::setup::Rng;

pub(super) const ONLINE: Map<usize, ()> = Map::new("online").owned();
pub(super) const WORK: Jobs<(usize, u64)> = Jobs::new("work");

pub(super) fn of_member(node: &AppNode, owner: Owner, book: &Book, rng: &mut Rng) -> Vec<Task> {
    let mut actor = || Actor { node: node.clone(), book: Rc::clone(book), rng: rng.fork(), owner };
    let subscriber = node.clone();
    let subscribe = async move { drop(subscriber.retry(NEWS.subscribe("news", ())).await) };
    let mut tasks = vec![
        actor().lock().boxed_local(),
        changes::write(actor()).boxed_local(),
        subscribe.boxed_local(),
    ];
    let has_users = !book.borrow().users.permits.is_empty();
    tasks.extend(has_users.then(|| Attempts::new(actor(), None).run().boxed_local()));
    tasks
}

/// Returns the task whose calls enter the history.
pub(super) fn recorded_calls(node: &AppNode, calls: &Calls, book: &Book, rng: &mut Rng) -> Task {
    let book = Rc::clone(book);
    let goes_on = move || !book.borrow().is_over;
    calls.clone().make(node.clone(), rng.fork(), 2_000, goes_on).boxed_local()
}

pub(super) fn of_client(
    node: &AppNode,
    (number, user): (usize, Option<usize>),
    book: &Book,
    plan: FleetPlan,
    rng: &mut Rng,
) -> Vec<Task> {
    let (chosen, owner) = (rng.raw() | rng.raw(), Owner::Client(number));
    let mut actor = || Actor { node: node.clone(), book: Rc::clone(book), rng: rng.fork(), owner };
    let chosen = match user {
        None => chosen,
        // It may lock, work, push, call in order and observe.
        Some(POLITE) => 0b100_1111,
        Some(_) => return vec![Attempts::new(actor(), user).run().boxed_local()],
    };
    let all = [
        actor().lock().boxed_local(),
        actor().work().boxed_local(),
        actor().push(number).boxed_local(),
        actor().call_in_order(number, plan).boxed_local(),
        changes::write(actor()).boxed_local(),
        changes::follow(actor()).boxed_local(),
        changes::observe(actor(), plan).boxed_local(),
        changes::listen(actor()).boxed_local(),
        parcels::exchange(actor(), plan).boxed_local(),
    ];
    all.into_iter()
        .zip(0..)
        .filter(|(_, bit)| chosen >> bit & 1 == 1)
        .map(|(task, _)| task)
        .collect()
}

impl Actor {
    async fn lock(mut self) {
        let mut last = None;
        while self
            .pause(50, if matches!(self.owner, Owner::Member(_)) { 20_000 } else { 1_500 })
            .await
        {
            let Ok(guard) = self.node.lock(&SEAT, ()).await else { continue };
            let fence = guard.fence().map(hamok::Fence::index);
            self.require(
                fence.is_none() || fence > last,
                EXCLUSIVE,
                format_args!("{fence:?} follows {last:?}"),
            );
            last = fence.or(last);
            self.book.borrow_mut().guards.insert(self.owner, guard);
            self.pause(200, 8_000).await;
            self.book.borrow_mut().guards.remove(&self.owner);
        }
    }

    pub(super) async fn work(mut self) {
        let (node, book, owner) = (self.node.clone(), Rc::clone(&self.book), self.owner);
        let execute = |job: hamok_app::Job<(usize, u64)>| {
            book.borrow_mut().attempts.insert(owner, (node.clone(), job.receipt));
            let (time, node, book) =
                (Duration::from_millis(self.rng.magnitude(5, 2_000)), &node, &book);
            async move {
                node.sleep(if book.borrow().is_over { Duration::ZERO } else { time }).await;
                book.borrow_mut().executed.insert(job.value);
                Ok::<(), String>(())
            }
        };
        let result = node.work(&WORK, execute).await;
        self.require(result.is_ok(), ONCE, format_args!("its worker has ended with {result:?}"));
    }

    async fn push(mut self, client: usize) {
        let jobs = WORK.with_max_attempts(1_000);
        for number in 0.. {
            if !self.pause(200, 6_000).await {
                return;
            }
            if self.node.retry(jobs.push((client, number))).await.is_ok() {
                self.book.borrow_mut().pushed.insert((client, number));
            }
            drop(self.node.call(ONLINE.set(client, ())).await);
        }
    }

    /// Makes several calls without waiting for the replies. Some of them soon time out.
    async fn call_in_order(mut self, client: usize, plan: FleetPlan) {
        let mut next = 0;
        while self.pause(20, 2_000).await {
            let numbers = next..next + self.rng.magnitude(1, 12);
            let timeouts = Vec::from_iter(
                numbers.clone().map(|_| *self.rng.pick(&[None, None, Some(1), Some(4), Some(60)])),
            );
            let call = async |(number, timeout): (u64, Option<u64>)| {
                let push = CALLS.push((client, number));
                let result = match timeout {
                    Some(ticks) => self.node.call(push.with_timeout(Ticks::new(ticks))).await,
                    None => self.node.retry(push).await,
                };
                let is_explained = match &result {
                    Ok(()) => true,
                    Err(Failure::Unknown(Unknown::SessionExpired)) => plan.has_short_sessions,
                    Err(
                        Failure::Unknown(Unknown::TimedOut)
                        | Failure::NotExecuted(hamok::NotExecuted::TimedOut),
                    ) => timeout.is_some(),
                    Err(_) => false,
                };
                self.require(
                    is_explained,
                    ONCE,
                    format_args!("call {number} has ended with {result:?}"),
                );
                if !matches!(result, Err(Failure::Unknown(_))) {
                    self.book.borrow_mut().calls.insert((client, number), result.is_ok());
                }
            };
            next = numbers.end;
            join_all(numbers.zip(timeouts).map(call)).await;
        }
    }
}
