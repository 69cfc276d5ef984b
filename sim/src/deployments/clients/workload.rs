//! What clients and members do with locks, jobs and ordered calls. The same functions run on both.

use std::rc::Rc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;
use hamok::results::Pusher;
use hamok::{Failure, Fence, Map, NotExecuted, Ticks, Unknown};
use hamok_app::{AppNode, Job};

use super::actor::{Actor, Book, CALLS, JobAttempt, Owner, SEAT, Task, WORK};
use super::attempts::Attempts;
use super::changes::{self, NEWS};
use super::permits::{FORGER, POLITE};
use super::rules::{EXCLUSIVE, ONCE};
use super::{cursors, parcels, ranges, services};
use crate::deployments::calls::Calls;
use crate::deployments::fleet_plan::FleetPlan;
use crate::setup::Rng;

pub(super) const ONLINE: Map<usize, ()> = Map::new("online").owned();

pub(super) fn of_member(node: &AppNode, owner: Owner, book: &Book, rng: &mut Rng) -> Vec<Task> {
    let mut actor = || Actor { node: node.clone(), book: Rc::clone(book), rng: rng.fork(), owner };
    let subscriber = node.clone();
    let subscribe = async move { drop(subscriber.retry(NEWS.subscribe("news", ())).await) };

    let mut tasks = vec![
        actor().lock().boxed_local(),
        changes::write(actor()).boxed_local(),
        subscribe.boxed_local(),
        services::ask(actor(), Pusher::Trusted { user: None }).boxed_local(),
        services::answer(actor()).boxed_local(),
    ];
    let has_users = !book.borrow().users.permits.is_empty();
    if has_users {
        tasks.push(Attempts::new(actor(), None).run().boxed_local());
    }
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
    number: usize,
    user: Option<usize>,
    book: &Book,
    plan: FleetPlan,
    rng: &mut Rng,
) -> Vec<Task> {
    // Each bit selects one task, and three quarters of them are set.
    let drawn = rng.raw() | rng.raw();
    let owner = Owner::Client(number);
    let mut actor = || Actor { node: node.clone(), book: Rc::clone(book), rng: rng.fork(), owner };
    let chosen = match user {
        None => drawn,
        // It may lock, work, push, call in order, observe, move cursors and ask.
        Some(POLITE) => 0b110_0100_1111,
        Some(FORGER) => return vec![Attempts::new(actor(), user).run().boxed_local()],
        Some(_) => {
            let attempts = Attempts::new(actor(), user).run();
            return vec![attempts.boxed_local(), services::pry(actor()).boxed_local()];
        }
    };
    let pusher = match user {
        Some(user) => Pusher::Limited { user: user.to_string() },
        None => Pusher::Trusted { user: Some(String::new()) },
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
        cursors::move_cursors(actor(), number, plan).boxed_local(),
        services::ask(actor(), pusher).boxed_local(),
        services::answer(actor()).boxed_local(),
        ranges::follow(actor()).boxed_local(),
    ];

    let mut tasks = Vec::new();
    if plan.has_large_values {
        tasks.push(changes::write_files(actor()).boxed_local());
    }
    for (bit, task) in all.into_iter().enumerate() {
        if chosen & (1 << bit) != 0 {
            tasks.push(task);
        }
    }
    tasks
}

impl Actor {
    pub(super) async fn work(mut self) {
        let node = self.node.clone();
        let book = Rc::clone(&self.book);
        let execute = |job: Job<(usize, u64)>| {
            let attempt = JobAttempt { node: node.clone(), receipt: job.receipt };
            book.borrow_mut().attempts.insert(self.owner, attempt);
            let time = Duration::from_millis(self.rng.magnitude(5, 2_000));
            execute_job(&node, &book, job.value, time)
        };

        let result = node.work(&WORK, execute).await;
        self.require(result.is_ok(), ONCE, format_args!("its worker has ended with {result:?}"));
    }

    async fn lock(mut self) {
        let longest_pause = match self.owner {
            Owner::Member(_) => 20_000,
            Owner::Client(_) => 1_500,
        };

        let mut last = None;
        while self.pause(50, longest_pause).await {
            let Ok(guard) = self.node.lock(&SEAT, ()).await else { continue };
            let fence = guard.fence().map(Fence::index);
            if fence.is_some() {
                self.require(fence > last, EXCLUSIVE, format_args!("{fence:?} follows {last:?}"));
                last = fence;
            }

            self.book.borrow_mut().guards.insert(self.owner, guard);
            self.pause(200, 8_000).await;
            self.book.borrow_mut().guards.remove(&self.owner);
        }
    }

    async fn push(mut self, client: usize) {
        let jobs = WORK.with_max_attempts(1_000);
        let mut number = 0;
        while self.pause(200, 6_000).await {
            if self.node.retry(jobs.push((client, number))).await.is_ok() {
                self.book.borrow_mut().pushed.insert((client, number));
            }
            number += 1;

            drop(self.node.call(ONLINE.set(client, ())).await);
        }
    }

    /// Makes several calls without waiting for the replies. Some of them soon time out.
    async fn call_in_order(mut self, client: usize, plan: FleetPlan) {
        let mut number = 0;
        while self.pause(20, 2_000).await {
            let mut timeouts = Vec::new();
            for _ in 0..self.rng.magnitude(1, 12) {
                let ticks = *self.rng.pick(&[None, None, Some(1), Some(4), Some(60)]);
                timeouts.push(ticks.map(Ticks::new));
            }

            let mut calls = Vec::new();
            for timeout in timeouts {
                calls.push(self.numbered_call(client, number, timeout, plan));
                number += 1;
            }
            join_all(calls).await;
        }
    }

    /// Without a timeout, the call is retried.
    async fn numbered_call(
        &self,
        client: usize,
        number: u64,
        timeout: Option<Ticks>,
        plan: FleetPlan,
    ) {
        let push = CALLS.push((client, number));
        let result = match timeout {
            Some(ticks) => self.node.call(push.with_timeout(ticks)).await,
            None => self.node.retry(push).await,
        };

        let is_explained = match &result {
            Ok(()) => true,
            Err(Failure::Unknown(Unknown::SessionExpired)) => plan.has_short_sessions,
            Err(
                Failure::Unknown(Unknown::TimedOut) | Failure::NotExecuted(NotExecuted::TimedOut),
            ) => timeout.is_some(),
            Err(_) => false,
        };
        self.require(is_explained, ONCE, format_args!("call {number} has ended with {result:?}"));

        if !matches!(result, Err(Failure::Unknown(_))) {
            self.book.borrow_mut().calls.insert((client, number), result.is_ok());
        }
    }
}

async fn execute_job(
    node: &AppNode,
    book: &Book,
    job: (usize, u64),
    time: Duration,
) -> Result<(), String> {
    let is_over = book.borrow().is_over;
    node.sleep(if is_over { Duration::ZERO } else { time }).await;
    book.borrow_mut().executed.insert(job);
    Ok(())
}
