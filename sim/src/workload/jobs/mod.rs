//! A worker beside each node that pushes and executes jobs.
//!
//! The answers and the events must be those of a correct queue: no job is lost, each attempt ends once,
//! and jobs with the same ordering key are never executed at the same time.

mod model;

use std::collections::BTreeMap;

use hamok::{
    Event, JobClaim, JobId, JobReceipt, Jobs, NameTooLong, NodeId, Reply, Request, Ticket, Ticks,
};

use super::call_log::{CallLog, index_of};
use super::context::Context;
use super::instant::Instant;
use super::pending_call::{self, PendingCall};
use super::rounds::{self, Rounds};
use crate::history::Tally;
use crate::observation::{Invariant, Violation};
use crate::setup::{Rng, Stream, parts_of};
use model::{Answer, MAX_ATTEMPTS, MOST_CLAIMED, Operation, Queue, Value};

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Job);
const JOBS: Jobs<Value> = Jobs::new("jobs").with_max_attempts(MAX_ATTEMPTS);

/// The workers of all nodes.
#[derive(Debug, Default)]
pub(super) struct Workers {
    workers: BTreeMap<NodeId, Worker>,
    log: CallLog<Queue>,
}

#[derive(Debug, Default)]
struct Worker {
    /// An attempt that it has begun. It may have ended.
    attempt: Option<JobReceipt>,
    /// With the number of the call in the log.
    pending: PendingCall<(u64, AnyTicket)>,
    rounds: u64,
}

#[derive(Debug)]
enum AnyTicket {
    Push(Ticket<JobId>),
    Claim(Ticket<JobClaim>),
    TryClaim(Ticket<Option<JobClaim>>),
    Flag(Ticket<bool>),
}

impl rounds::Task for Workers {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.workers = ROUNDS.start(context);
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally) {
        let Some(worker) = self.workers.get_mut(&node) else { return };
        worker.pending.on_round(context, node, tally);
        worker.rounds += 1;
        let round = worker.rounds;
        if !context.is_quiet() && context.happens(Stream::Job, node.get(), round) {
            self.send(context, node, tally);
        }
        ROUNDS.pause(context, node, round);
    }

    fn on_reply(
        &mut self,
        _: &mut Context<'_>,
        (node, token): (NodeId, u64),
        reply: Reply,
        tally: &mut Tally,
    ) {
        let Some(worker) = self.workers.get_mut(&node) else { return };
        let Some((label, (number, ticket))) = worker.pending.take(token) else { return };
        let index = index_of(&reply);
        let answer = match ticket {
            AnyTicket::Push(ticket) => ticket.redeem(reply).map(|job| Answer::Job(Some(job))),
            AnyTicket::Claim(ticket) => ticket.redeem(reply).map(|it| Answer::Claim(Some(it))),
            AnyTicket::TryClaim(ticket) => ticket.redeem(reply).map(Answer::Claim),
            AnyTicket::Flag(ticket) => ticket.redeem(reply).map(Answer::Flag),
        };
        pending_call::count(label, &answer, tally);
        self.log.end(number, index, answer);
    }

    fn on_event(&mut self, context: &mut Context<'_>, _: NodeId, event: &Event) {
        if let Event::Changed(change) = event
            && let Some(Ok(event)) = JOBS.event(change)
        {
            self.log.report(change.index().get(), event, Instant::now(context));
        }
    }

    fn on_end(&mut self, context: &Context<'_>) -> Result<(), Violation> {
        let Some(latest) = context.latest_member() else { return Ok(()) };
        let replayed =
            self.log.replay(Queue::new(context.plan().clone()), latest.status().applied.get());
        let result = replayed.and_then(|queue| queue.compare(latest.jobs(&JOBS)));
        result.map_err(|text| CORRECT.violated(None, text))
    }
}

impl Workers {
    fn send(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally) {
        let worker = self.workers.get_mut(&node).expect("each node has a worker");
        let Some(running) = context.node(node).filter(|_| worker.pending.is_none()) else { return };
        let mut rng = context.rng(Stream::Job, node.get(), worker.rounds);
        let jobs = running.jobs(&JOBS);
        let claimed = jobs.own_claims().find_map(|claim| jobs.claimed(claim).next());
        let waiting = jobs.own_claims().find(|claim| jobs.is_waiting(*claim));
        // Sometimes it continues with an attempt that has ended.
        let receipt = match worker.attempt {
            Some(attempt) if rng.chance(200_000) => Some(attempt),
            _ => claimed.map(|job| job.receipt),
        };
        worker.attempt = receipt.or(worker.attempt);
        let failed = jobs.failed().next();
        let time = Ticks::new(context.plan().knobs.election_timeout * rng.between(1, 20));
        let operation = match (rng.between(0, 19), receipt) {
            (0..=7, Some(receipt)) => Operation::Complete(receipt),
            (8, Some(receipt)) => Operation::Retry(receipt),
            (9, Some(receipt)) => Operation::Extend(receipt, time),
            (10, Some(receipt)) => Operation::Release(receipt.claim()),
            (11, Some(receipt)) => Operation::Remove(receipt.job()),
            // Large snapshots would make the run slow.
            (0..=9, _) if jobs.iter().nth(MAX_JOBS).is_none() => {
                Operation::Push(draw_value(node, worker.rounds, &mut rng))
            }
            (number, _) => match (waiting, failed) {
                (Some(claim), _) if number < 12 => Operation::Release(claim),
                (Some(_), _) => return,
                (None, Some(job)) if number < 12 => Operation::RetryFailed(job.id),
                (None, _) => Operation::Claim { node, time, waits: number > 14 },
            },
        };
        let (label, request, ticket) = call(&operation, time).expect("the key is short");
        let number = self.log.begin(operation, Instant::now(context));
        worker.pending.begin(worker.rounds, label, (number, ticket), tally);
        context.request_here(ROUNDS.client_of(node), worker.rounds, node, request);
    }
}

fn draw_value(node: NodeId, round: u64, rng: &mut Rng) -> Value {
    let ordering_key = (*rng.pick(&["", "a", "b"])).to_owned();
    let (is_delayed, is_urgent) = (rng.chance(200_000), rng.chance(200_000));
    Value { node, round, ordering_key, is_delayed, is_urgent }
}

/// Returns the call of an operation. Delays have this time.
fn call(
    operation: &Operation,
    time: Ticks,
) -> Result<(&'static str, Request, AnyTicket), NameTooLong> {
    let flag = |label, call| {
        let (request, ticket) = parts_of(call);
        (label, request, AnyTicket::Flag(ticket))
    };
    Ok(match operation {
        Operation::Push(value) => {
            let mut jobs = JOBS.with_priority(value.is_urgent.into());
            if !value.ordering_key.is_empty() {
                jobs = jobs.with_ordering_key(&value.ordering_key)?;
            }
            if value.is_delayed {
                jobs = jobs.with_delay(time);
            }
            let (request, ticket) = parts_of(jobs.push(value));
            ("jobs.push", request, AnyTicket::Push(ticket))
        }
        Operation::Claim { time, waits: true, .. } => {
            let (request, ticket) = parts_of(JOBS.claim(MOST_CLAIMED, *time));
            ("jobs.claim", request, AnyTicket::Claim(ticket))
        }
        Operation::Claim { time, waits: false, .. } => {
            let (request, ticket) = parts_of(JOBS.try_claim(MOST_CLAIMED, *time));
            ("jobs.try_claim", request, AnyTicket::TryClaim(ticket))
        }
        Operation::Release(claim) => flag("jobs.release", JOBS.release(*claim)),
        Operation::Complete(receipt) => flag("jobs.complete", JOBS.complete(*receipt)),
        Operation::Retry(receipt) => flag("jobs.retry", JOBS.retry(*receipt, time, "failed")),
        Operation::Extend(receipt, time) => flag("jobs.extend", JOBS.extend(*receipt, *time)),
        Operation::Remove(job) => flag("jobs.remove", JOBS.remove(*job)),
        Operation::RetryFailed(job) => flag("jobs.retry_failed", JOBS.retry_failed(*job)),
    })
}

pub(super) const CORRECT: Invariant = Invariant::new(
    "JB",
    "no job is lost, and each is executed by one worker at a time, in the order of its key",
);
const MAX_JOBS: usize = 15;
