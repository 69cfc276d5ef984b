//! Workers of a service that lack room for their results, or that fail. Once the cause has ended, nothing of it may remain.

use std::collections::BTreeSet;

use hamok::embedding::JobClaim;
use hamok::operating::set_state_limit;
use hamok::results::{JobReceipt, RequestState};
use hamok::{Failure, Jobs, NodeId, Refusal, Service, Ticks};

use super::stage::Stage;
use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 100;
    results_wait_for_room,
    only_untouched_requests_expire,
}

const REPORTS: Service<u64, String> = Service::new(Jobs::new("reports"));
const LONG: Ticks = Ticks::new(10_000);
/// The budget of results then holds two of them.
const SMALL_LIMIT: u64 = 100_000;
const RESULT_BYTES: usize = 8_000;

/// A job that a worker has.
#[derive(Clone, Copy)]
struct Attempt {
    claim: JobClaim,
    receipt: JobReceipt,
    number: u64,
}

/// The workers of one node.
struct Workers {
    stage: Stage,
    node: NodeId,
    /// The claims without a job.
    idle: Vec<JobClaim>,
    /// The attempts whose result the group has refused.
    blocked: Vec<Attempt>,
    /// The jobs that have no result.
    open: BTreeSet<u64>,
}

/// Results fill their budget. Attempts then end in any way, until there is room again.
fn results_wait_for_room(rng: &mut Rng) -> Checked {
    let mut workers = Workers::new(rng.fork())?;
    workers.stage.call(set_state_limit(Some(SMALL_LIMIT)))?;
    for number in 0..workers.stage.rng.between(6, 12) {
        workers.stage.call(REPORTS.ask(number))?;
        workers.open.insert(number);
    }

    for _ in 0..workers.stage.rng.between(6, 14) {
        match workers.stage.rng.below(5) {
            0 => workers.end_blocked_attempt()?,
            _ => workers.work()?,
        }
    }

    workers.stage.call(set_state_limit(None))?;
    for claim in std::mem::take(&mut workers.idle) {
        workers.call(REPORTS.jobs().release(claim))?;
    }
    while !workers.blocked.is_empty() {
        workers.end_blocked_attempt()?;
    }

    for _ in 0..workers.open.len() {
        workers.work()?;
    }
    same("the jobs that no worker gets, although there is room", workers.open, BTreeSet::new())
}

/// A request only counts as expired if no worker has had it.
fn only_untouched_requests_expire(rng: &mut Rng) -> Checked {
    let mut workers = Workers::new(rng.fork())?;
    let deadline = workers.stage.rng.between(10, 30);
    let mut tickets = Vec::new();
    for number in 0..4 {
        tickets.push(workers.call(REPORTS.request(number, Ticks::new(deadline)))?);
    }

    // Some workers answer. The others hang, so that their attempts end before or after the deadline.
    let mut expected = vec![RequestState::Expired; tickets.len()];
    for _ in 0..workers.stage.rng.between(1, 3) {
        let time = Ticks::new(workers.stage.rng.between(3, 40));
        let claim = workers.call(REPORTS.jobs().claim_for_worker(time))?;
        let attempt = workers.attempt_of(claim)?.ok_or("a worker gets no request")?;

        expected[attempt.number as usize] = RequestState::Unknown;
        if workers.stage.rng.chance(300_000) {
            workers.call(REPORTS.complete(attempt.receipt, "done"))?;
            expected[attempt.number as usize] = RequestState::Answered("done".to_owned());
        }
    }

    workers.stage.cluster.advance(Ticks::new(60));
    let late = workers.call(REPORTS.jobs().claim_for_worker(LONG))?;
    require(workers.attempt_of(late)?.is_none(), "a worker gets a request after its deadline")?;

    let mut found = Vec::new();
    for ticket in tickets {
        found.push(workers.call(REPORTS.read_request(ticket, Ticks::ZERO))?);
    }
    same("the states of requests", found, expected)
}

impl Workers {
    fn new(rng: Rng) -> Checked<Self> {
        let mut stage = Stage::new(rng)?;
        let node = stage.any_member();
        Ok(Self { stage, node, idle: Vec::new(), blocked: Vec::new(), open: BTreeSet::new() })
    }

    fn call<R>(&mut self, call: hamok::Call<R>) -> Result<R, Failure> {
        self.stage.cluster.call_on(self.node, call)
    }

    /// A further worker claims a job. Each worker that has got one tries to store its result.
    fn work(&mut self) -> Checked {
        let claim = self.call(REPORTS.jobs().claim_for_worker(LONG))?;
        self.idle.push(claim);

        for claim in std::mem::take(&mut self.idle) {
            match self.attempt_of(claim)? {
                Some(attempt) => self.complete(attempt)?,
                None => self.idle.push(claim),
            }
        }
        Ok(())
    }

    fn complete(&mut self, attempt: Attempt) -> Checked {
        match self.call(REPORTS.complete(attempt.receipt, "x".repeat(RESULT_BYTES))) {
            Err(Failure::Refused(Refusal::ResultsFull { .. })) => self.blocked.push(attempt),
            stored => {
                let is_first = stored? && self.open.remove(&attempt.number);
                require(is_first, format_args!("job {} has lost its attempt", attempt.number))?;
            }
        }
        Ok(())
    }

    /// A worker stops, reports a failure, or sends its result again. Or an operator removes its job.
    fn end_blocked_attempt(&mut self) -> Checked {
        if self.blocked.is_empty() {
            return Ok(());
        }

        let attempt = self.blocked.swap_remove(self.stage.rng.below(self.blocked.len()));
        let call = match self.stage.rng.below(5) {
            0 | 1 => REPORTS.jobs().release(attempt.claim),
            2 => REPORTS.jobs().retry(attempt.receipt, Ticks::ZERO, "no room"),
            3 => {
                self.open.remove(&attempt.number);
                REPORTS.jobs().remove(attempt.receipt.job())
            }
            _ => return self.complete(attempt),
        };
        require(self.call(call)?, "an attempt has ended while its result was waiting")
    }

    fn attempt_of(&self, claim: JobClaim) -> Checked<Option<Attempt>> {
        let jobs = self.stage.cluster.node(self.node).jobs(REPORTS.jobs());
        let Some(job) = jobs.claimed(claim).next() else { return Ok(None) };
        Ok(Some(Attempt { claim, receipt: job.receipt, number: job.value? }))
    }
}
