//! Calls on a job queue.

use std::cmp::Reverse;

use hamok::embedding::JobClaim;
use hamok::events::JobsEvent;
use hamok::results::{JobFailure, JobReceipt, JobState};
use hamok::{Call, Collection, JobId, Jobs, Ticks};

use super::draw::{Draw, Operation, pair, pair_by};
use super::removal::BUDGET;
use super::state::{Changed, Claim, JOBS, Job, State};
use super::table::{Expiry, Owner};
use crate::coverage::counted;

/// Pairs a call that returns whether it has found its subject.
fn change(
    call: Call<bool>,
    apply: impl Fn(&mut State) -> Option<()> + Send + Sync + 'static,
) -> Operation {
    let operation = pair(call, move |s| {
        let found = apply(s).is_some();
        s.serve_claims();
        found
    });
    operation.creating(JOBS)
}

impl Draw<'_> {
    fn delay(&mut self) -> Ticks {
        if self.below(3) == 0 { self.ticks() } else { Ticks::ZERO }
    }

    pub(super) fn job_push(&mut self) -> Option<Operation> {
        (self.state.jobs.0.len() < 8).then_some(())?;
        let (value, delay, priority) = (self.value(), self.delay(), self.below(3));
        let max_attempts = u32::from(self.below(3)) + 1;
        let ordering_key = *self.rng.pick(&[None, Some("a"), Some("a"), Some("ab")]);
        self.push_job((value, delay, priority), max_attempts, ordering_key)
    }

    pub(super) fn push_job(
        &mut self,
        (value, delay, priority): (i64, Ticks, u8),
        max_attempts: u32,
        ordering_key: Option<&'static str>,
    ) -> Option<Operation> {
        let jobs = Jobs::<i64>::new(JOBS);
        let jobs = counted!(self.uses, jobs.with_timeout(self.timeout()));
        let jobs = counted!(self.uses, jobs.with_delay(delay));
        let jobs = counted!(self.uses, jobs.with_priority(priority));
        let mut jobs = counted!(self.uses, jobs.with_max_attempts(max_attempts));
        if let Some(key) = ordering_key {
            jobs = counted!(self.uses, jobs.with_ordering_key(key)).ok()?;
        }
        let state = JobState::Ready;
        let new = Job { value, priority, ordering_key, attempts: 0, max_attempts, state };
        let operation = pair_by(counted!(self.uses, jobs.push(value)), Some, move |s| {
            let Some(&Changed::Jobs(JobsEvent::Pushed { job, .. })) = s.next_reported() else {
                return Ok(None);
            };
            s.expected.push(Changed::Jobs(JobsEvent::Pushed { job, value }));
            s.enqueue(job, new.clone(), delay);
            s.serve_claims();
            Ok(Some(job))
        });
        Some(operation.adding().creating(JOBS))
    }

    /// Draws a call that cannot be part of a transaction.
    pub(super) fn job_claim(&mut self) -> Option<Operation> {
        // A long attempt outlasts the process of its worker.
        let long = Ticks::new(self.knobs.election_timeout * self.rng.between(1, 20));
        let time = if self.below(2) == 0 { long } else { self.ticks() };
        let limit =
            if self.state.jobs.0.len() as u64 >= BUDGET { 256 } else { self.below(4).into() };
        let jobs = Jobs::<i64>::new(JOBS);
        let owner = self.process;
        let claim =
            Claim { owner, limit: usize::max(limit, 1), time: time.get(), jobs: Vec::new() };
        let operation = match self.below(20) {
            0 => {
                return Some(pair(jobs.drop_collection(), |s| {
                    (s.jobs, s.claims) = Default::default();
                    s.drop_collection(JOBS, Changed::Jobs(JobsEvent::Dropped))
                }));
            }
            1..12 if self.state.claims.0.len() < 6 => {
                pair(counted!(self.uses, jobs.claim(limit, time)), move |s| s.claim(claim.clone()))
            }
            _ => pair(counted!(self.uses, jobs.try_claim(limit, time)), move |s| {
                s.first_ready().map(|_| s.claim(claim.clone()))
            }),
        };
        Some(operation.creating(JOBS).owned_by(Some(Owner::Process(owner))))
    }

    pub(super) fn job_attempt(&mut self) -> Option<Operation> {
        let (jobs, receipt) = (Jobs::<i64>::new(JOBS), self.any(self.receipts)?);
        let (job, time, delay) = (receipt.job(), self.ticks(), self.delay());
        Some(match self.below(3) {
            0 => {
                let mut operation = change(counted!(self.uses, jobs.complete(receipt)), move |s| {
                    s.attempt(receipt).and_then(|_| s.remove_job(job, JobsEvent::Completed { job }))
                });
                operation.effect.completes = true;
                operation
            }
            1 => change(counted!(self.uses, jobs.retry(receipt, delay, "no")), move |s| {
                let mut attempt = s.attempt(receipt)?;
                attempt.attempts -= u32::from(s.last_refusal > receipt.claim().index());
                s.jobs.write(&mut s.now, job, attempt, Expiry::Unchanged);
                s.fail(job, JobFailure::Reported("no".into()), delay);
                Some(())
            }),
            _ => change(counted!(self.uses, jobs.extend(receipt, time)), move |s| {
                let attempt = s.attempt(receipt)?;
                s.jobs.write(&mut s.now, job, attempt, Expiry::After(time.get())).map(drop)
            }),
        })
    }

    pub(super) fn job_change(&mut self) -> Option<Operation> {
        let (jobs, job) = (Jobs::<i64>::new(JOBS), self.any(&self.state.jobs.keys())?);
        Some(match self.below(3) {
            0 => change(counted!(self.uses, jobs.remove(job)), move |s| {
                s.remove_job(job, JobsEvent::Removed { job })
            }),
            1 => change(counted!(self.uses, jobs.retry_failed(job)), move |s| {
                let failed =
                    s.jobs.get(job).filter(|it| matches!(it.state, JobState::Failed(_)))?;
                s.expected.push(Changed::Jobs(JobsEvent::Retried { job }));
                s.enqueue(job, Job { attempts: 0, ..failed }, Ticks::ZERO);
                Some(())
            }),
            _ => {
                let mut claims = self.state.claims.keys();
                claims.extend(self.any(self.receipts).map(JobReceipt::claim));
                let claim = self.any(&claims)?;
                let call = counted!(self.uses, jobs.release(claim));
                change(call, move |s| s.release(claim)).with_steps(BUDGET)
            }
        })
    }
}

impl State {
    pub(super) fn attempt(&self, receipt: JobReceipt) -> Option<Job> {
        self.jobs.get(receipt.job()).filter(|job| job.state == JobState::Claimed(receipt.claim()))
    }

    /// Ends up to `limit` delays and attempts. Returns how many.
    pub(super) fn expire_jobs(&mut self, limit: u64) -> u64 {
        let due = self.jobs.due(self.now.time);
        for (&id, _) in due.iter().zip(0..limit) {
            let job = self.job(id);
            if let JobState::Claimed(_) = job.state {
                self.fail(id, JobFailure::TimedOut, Ticks::ZERO);
            } else if job.state == JobState::Delayed {
                self.offer(id, job, Expiry::Never);
            } else {
                self.jobs.write(&mut self.now, id, job, Expiry::Never);
            }
        }
        self.serve_claims();
        limit.min(due.len() as u64)
    }

    /// Ends claims of an owner. Each claim and each of its jobs counts against `limit`.
    pub(super) fn remove_claims(&mut self, owner: Owner, limit: u64) -> u64 {
        let mut steps = 0;
        while steps < limit
            && let Some(&claim) = self.claims.owned(owner).first()
        {
            let jobs = self.claims.remove(claim).expect("it was listed").jobs;
            steps += 1 + jobs.len() as u64;
            jobs.into_iter().for_each(|id| self.fail(id, JobFailure::ProcessEnded, Ticks::ZERO));
        }
        self.serve_claims();
        steps.min(limit)
    }

    fn job(&self, id: JobId) -> Job {
        self.jobs.get(id).expect("it was listed")
    }

    fn claim(&mut self, claim: Claim) -> JobClaim {
        let (id, expiry) =
            (JobClaim::at(self.now.index), Expiry::With(Owner::Process(claim.owner)));
        self.claims.write(&mut self.now, id, claim, expiry);
        self.serve_claims();
        id
    }

    fn first_ready(&self) -> Option<JobId> {
        let ready = self.jobs.0.iter().filter(|slot| slot.value.state == JobState::Ready);
        ready.min_by_key(|slot| Reverse(slot.value.priority)).map(|slot| slot.key)
    }

    fn serve_claims(&mut self) {
        while self.first_ready().is_some()
            && let Some(first) = self.claims.0.iter().position(|it| it.value.jobs.is_empty())
        {
            let mut slot = self.claims.0.remove(first);
            let (claim, Claim { owner, limit, time, .. }) = (slot.key, slot.value.clone());
            if self.ended.contains(&owner) {
                continue;
            }
            while let Some(id) = self.first_ready().filter(|_| slot.value.jobs.len() < limit) {
                let job = self.job(id);
                let job =
                    Job { attempts: job.attempts + 1, state: JobState::Claimed(claim), ..job };
                self.jobs.write(&mut self.now, id, job, Expiry::After(time));
                slot.value.jobs.push(id);
            }
            let jobs = slot.value.jobs.clone();
            self.expected.push(Changed::Jobs(JobsEvent::Claimed { claim, owner, jobs }));
            self.claims.0.push(slot);
        }
    }

    fn enqueue(&mut self, id: JobId, job: Job, delay: Ticks) {
        if self.is_taken(job.ordering_key) {
            self.jobs.write(
                &mut self.now,
                id,
                Job { state: JobState::Blocked, ..job },
                after(delay),
            );
        } else {
            self.offer(id, job, after(delay));
        }
    }

    fn offer(&mut self, id: JobId, job: Job, expiry: Expiry) {
        let state = if expiry == Expiry::Never { JobState::Ready } else { JobState::Delayed };
        self.jobs.write(&mut self.now, id, Job { state, ..job }, expiry);
    }

    /// Whether a job with this ordering key has its turn.
    fn is_taken(&self, key: Option<&str>) -> bool {
        let mut jobs =
            self.jobs.0.iter().filter(|it| key.is_some() && it.value.ordering_key == key);
        jobs.any(|it| !matches!(it.value.state, JobState::Blocked | JobState::Failed(_)))
    }

    /// Removes a job from its claim. Lets a job continue whose ordering key has become free.
    fn after_attempt(&mut self, id: JobId) {
        self.claims.0.retain(|claim| claim.value.jobs != [id]);
        self.claims.0.iter_mut().for_each(|claim| claim.value.jobs.retain(|job| *job != id));
        let mut blocked = self.jobs.0.iter().filter(|it| it.value.state == JobState::Blocked);
        if let Some(next) = blocked.find(|it| !self.is_taken(it.value.ordering_key)) {
            let expiry = next.deadline.map_or(Expiry::Never, |_| Expiry::Unchanged);
            self.offer(next.key, next.value.clone(), expiry);
        }
    }

    fn fail(&mut self, id: JobId, failure: JobFailure, delay: Ticks) {
        let job = self.job(id);
        if job.attempts < job.max_attempts {
            self.expected.push(Changed::Jobs(JobsEvent::Returned { job: id, failure }));
            self.offer(id, job, after(delay));
        } else {
            let (value, state) = (job.value, JobState::Failed(failure.clone()));
            self.expected.push(Changed::Jobs(JobsEvent::Failed { job: id, value, failure }));
            self.jobs.write(&mut self.now, id, Job { state, ..job }, Expiry::Never);
        }
        self.after_attempt(id);
    }

    fn remove_job(&mut self, id: JobId, event: JobsEvent<i64>) -> Option<()> {
        self.jobs.remove(id)?;
        self.expected.push(Changed::Jobs(event));
        self.after_attempt(id);
        Some(())
    }

    fn release(&mut self, claim: JobClaim) -> Option<()> {
        let jobs = self.claims.remove(claim)?.jobs;
        self.expected.extend(jobs.first().map(|_| Changed::Jobs(JobsEvent::Released { claim })));
        for id in jobs {
            let job = self.job(id);
            self.offer(id, Job { attempts: job.attempts - 1, ..job }, Expiry::Never);
        }
        Some(())
    }
}

fn after(delay: Ticks) -> Expiry {
    if delay == Ticks::ZERO { Expiry::Never } else { Expiry::After(delay.get()) }
}
