//! A simple model of a job queue, which searches all jobs after each change for those that can
//! continue, and a test that compares it with the replicated state.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::slots::{self, Key};
use super::state::{Context, apply, expire, remove_owned};
use crate::commands::{
    CollectionKind, JobClaim, JobCounts, JobFailure, JobId, JobOptions, JobReceipt, JobState,
    JobsCommand,
};
use crate::tables::testing::{Draws, edited};
use crate::tables::{CollectionRef, Collections};
use crate::types::{Identity, Incarnation, Index, Life, Name, NodeId, Peer};

#[derive(Debug, PartialEq)]
struct Job {
    priority: u8,
    key: Option<Name>,
    attempts: u32,
    deadline: Option<u64>,
    state: JobState,
}

#[derive(Debug, Default)]
struct Model {
    jobs: BTreeMap<JobId, Job>,
    /// The owner, the limit and the ticks of each claim.
    claims: BTreeMap<JobClaim, (Identity, u64, u64)>,
    waiting: BTreeSet<JobClaim>,
}

#[derive(Debug)]
enum Action {
    Run(JobsCommand),
    PassTime,
    EndOwner(Identity),
}

impl Job {
    fn is_failed(&self) -> bool {
        matches!(self.state, JobState::Failed(_))
    }

    /// Without a deadline, `settle` decides whether the job is ready.
    fn enqueue(&mut self, deadline: Option<u64>) {
        self.deadline = deadline;
        let has_turn = matches!(self.state, JobState::Claimed(_) | JobState::Delayed);
        self.state = match deadline {
            _ if self.key.is_some() && !has_turn => JobState::Blocked,
            Some(_) => JobState::Delayed,
            None => JobState::Ready,
        };
    }

    fn end_attempt(&mut self, failure: JobFailure, deadline: Option<u64>) {
        if self.attempts < MAX_ATTEMPTS {
            self.enqueue(deadline);
        } else {
            (self.state, self.deadline) = (JobState::Failed(failure), None);
        }
    }
}

impl Model {
    /// Executes an action. `answer` is what the replicated state has returned.
    fn execute(&mut self, now: u64, action: &Action, answer: &str) {
        let is_true = match action {
            Action::Run(JobsCommand::Push { options, .. }) => {
                let (priority, key) = (options.priority, options.ordering_key.clone());
                let mut job =
                    Job { priority, key, attempts: 0, deadline: None, state: JobState::Ready };
                job.enqueue(after(now, options.delay));
                self.jobs.insert(JobId(answer.parse().expect("an id")), job);
                None
            }
            Action::Run(JobsCommand::Claim { owner, limit, ticks, waits }) => {
                let is_accepted =
                    *waits || self.jobs.values().any(|job| job.state == JobState::Ready);
                if is_accepted {
                    let claim = JobClaim(Index::new(now));
                    self.claims.insert(claim, (owner.expect("it is set"), *limit, *ticks));
                    self.waiting.insert(claim);
                }
                assert_eq!(answer != "nothing", is_accepted);
                None
            }
            Action::Run(JobsCommand::Release(claim)) => Some(self.release(*claim)),
            Action::Run(JobsCommand::Complete(receipt)) => {
                let is_valid = self.claimed(*receipt).is_some();
                if is_valid {
                    self.jobs.remove(&receipt.job);
                }
                Some(is_valid)
            }
            Action::Run(JobsCommand::Retry { receipt, delay, reason }) => {
                let found = self.claimed(*receipt);
                let failure = JobFailure::Reported(reason.clone());
                Some(found.map(|job| job.end_attempt(failure, after(now, *delay))).is_some())
            }
            Action::Run(JobsCommand::Extend { receipt, ticks }) => {
                let found = self.claimed(*receipt);
                Some(found.map(|job| job.deadline = Some(now + ticks)).is_some())
            }
            Action::Run(JobsCommand::Remove(id)) => Some(self.jobs.remove(id).is_some()),
            Action::Run(JobsCommand::RetryFailed(id)) => {
                let failed = self.jobs.get_mut(id).filter(|job| job.is_failed());
                Some(failed.map(|job| (job.attempts = 0, job.enqueue(None))).is_some())
            }
            Action::Run(
                JobsCommand::PushAs { .. }
                | JobsCommand::Ask { .. }
                | JobsCommand::Answer { .. }
                | JobsCommand::Request { .. }
                | JobsCommand::Forget { .. }
                | JobsCommand::Decline { .. },
            ) => unreachable!("it is not drawn"),
            Action::PassTime => self.pass_time(now),
            Action::EndOwner(owner) => self.end_owner(*owner),
        };
        if let Some(expected) = is_true {
            assert_eq!(answer, expected.to_string(), "{action:?}");
        }
        self.settle(now);
    }

    fn release(&mut self, claim: JobClaim) -> bool {
        let claimed = self.jobs.values_mut().filter(|job| job.state == JobState::Claimed(claim));
        let returned = claimed.map(|job| (job.attempts -= 1, job.enqueue(None))).count();
        self.waiting.remove(&claim) || returned > 0
    }

    fn claimed(&mut self, JobReceipt { claim, job }: JobReceipt) -> Option<&mut Job> {
        self.jobs.get_mut(&job).filter(|job| job.state == JobState::Claimed(claim))
    }

    fn pass_time(&mut self, now: u64) -> Option<bool> {
        let due = |job: &&mut Job| job.deadline.is_some_and(|deadline| deadline < now);
        for job in self.jobs.values_mut().filter(due) {
            if matches!(job.state, JobState::Claimed(_)) {
                job.end_attempt(JobFailure::TimedOut, None);
            } else {
                job.enqueue(None);
            }
        }
        None
    }

    fn end_owner(&mut self, owner: Identity) -> Option<bool> {
        for job in self.jobs.values_mut() {
            if matches!(&job.state, JobState::Claimed(claim) if self.claims[claim].0 == owner) {
                job.end_attempt(JobFailure::ProcessEnded, None);
            }
        }
        self.waiting.retain(|claim| self.claims[claim].0 != owner);
        None
    }

    /// Lets the next job with each ordering key continue, and gives the first jobs to the first
    /// claims.
    fn settle(&mut self, now: u64) {
        let has_turn = |job: &&Job| !job.is_failed() && job.state != JobState::Blocked;
        let continuing = self.jobs.values().filter(has_turn);
        let mut turns: BTreeSet<Name> = continuing.filter_map(|job| job.key.clone()).collect();
        for job in self.jobs.values_mut().filter(|job| job.state == JobState::Blocked) {
            if turns.insert(job.key.clone().expect("only jobs with a key are blocked")) {
                let is_delayed = job.deadline.is_some();
                job.state = if is_delayed { JobState::Delayed } else { JobState::Ready };
            }
        }
        while let Some(claim) = self.waiting.first().copied() {
            let ready = self.jobs.iter_mut().filter(|(_, job)| job.state == JobState::Ready);
            let mut ready: Vec<_> = ready.collect();
            if ready.is_empty() {
                return;
            }
            ready.sort_by_key(|(id, job)| (u8::MAX - job.priority, **id));
            let (_, limit, ticks) = self.claims[&claim];
            for ((_, job), _) in ready.into_iter().zip(0..limit) {
                job.attempts += 1;
                (job.state, job.deadline) = (JobState::Claimed(claim), Some(now + ticks));
            }
            self.waiting.remove(&claim);
        }
    }

    /// Draws an action, mostly one that has an effect.
    fn draw(&self, draws: &mut Draws) -> Action {
        let mut small = |bound| draws.below(bound);
        let position = usize::try_from(small(self.jobs.len().max(1) as u64)).expect("small");
        let drawn = self.jobs.iter().nth(position);
        let id = drawn.map_or(JobId(0), |(id, _)| *id);
        let claim = match drawn.map(|(_, job)| &job.state) {
            Some(JobState::Claimed(claim)) => *claim,
            _ => self.waiting.first().copied().unwrap_or(JobClaim(Index::new(1))),
        };
        let receipt = JobReceipt { claim, job: id };
        let peer = Peer { id: NodeId::new(small(3)), incarnation: Incarnation::new(1) };
        let owner = Identity { peer, life: Life::FIRST };
        Action::Run(match small(20) {
            0..6 => {
                let key = ["", "a", "b"][usize::try_from(small(3)).expect("small")];
                let ordering_key = (!key.is_empty()).then(|| Name::new(key).expect("short"));
                let (delay, priority) = (small(3) * 4, u8::from(small(3) == 0));
                let options =
                    JobOptions { delay, priority, max_attempts: MAX_ATTEMPTS, ordering_key };
                JobsCommand::Push { value: b"v"[..].into(), options }
            }
            6..11 => JobsCommand::Claim {
                owner: Some(owner),
                limit: 1 + small(3),
                ticks: 9,
                waits: small(2) == 0,
            },
            11..13 => JobsCommand::Complete(receipt),
            13 => JobsCommand::Retry { receipt, delay: small(2) * 5, reason: String::new() },
            14 => JobsCommand::Extend { receipt, ticks: small(20) },
            15 => JobsCommand::Release(claim),
            16 => JobsCommand::Remove(id),
            17 => JobsCommand::RetryFailed(id),
            18 => return Action::EndOwner(owner),
            _ => return Action::PassTime,
        })
    }

    /// Returns how many slots the replicated state needs.
    fn slots(&self) -> usize {
        let listed = |job: &&Job| !matches!(job.state, JobState::Claimed(_) | JobState::Delayed);
        let has_turn = |job: &&Job| !job.is_failed() && job.state != JobState::Blocked;
        let turns = self.jobs.values().filter(has_turn).filter(|job| job.key.is_some()).count();
        let claims: BTreeSet<_> = self
            .jobs
            .values()
            .filter_map(
                |job| if let JobState::Claimed(claim) = job.state { Some(claim) } else { None },
            )
            .collect();
        let listed = self.jobs.values().filter(listed).count();
        self.jobs.len() + listed + turns + claims.len() + self.waiting.len()
    }
}

fn after(now: u64, delay: u64) -> Option<u64> {
    (delay > 0).then_some(now + delay)
}

#[test]
fn random_operations_match_the_model() {
    for seed in 0..30 {
        let mut draws = Draws::new(seed);
        let (mut queues, mut model) = (Collections::new(0), Model::default());
        for now in 1..300 {
            let action = model.draw(&mut draws);
            let (answer, _) =
                edited(&mut queues, ("j", CollectionKind::Jobs), now, |jobs| match &action {
                    Action::Run(command) => apply(jobs, command, Context::default()).to_string(),
                    Action::PassTime => expire(jobs, u64::MAX).slots.to_string(),
                    Action::EndOwner(owner) => remove_owned(jobs, *owner, u64::MAX).to_string(),
                });
            model.execute(now, &action, &answer);

            let jobs = queues.get("j").expect("any action creates it");
            let found = slots::jobs(jobs).map(|(id, job)| (id, plain(jobs, id, job)));
            assert_eq!(found.collect::<BTreeMap<_, _>>(), model.jobs, "{action:?} at {now}");
            assert_eq!(jobs.len(), model.slots() as u64, "{action:?} at {now}");
            let mut counts = JobCounts::default();
            model.jobs.values().for_each(|job| *counts.of(&job.state) += 1);
            assert_eq!(jobs.job_totals().counts, counts, "{action:?} at {now}");
        }
    }
}

fn plain(jobs: CollectionRef<'_>, id: JobId, job: slots::Job) -> Job {
    let deadline = jobs.lifetime(&Key::Job(id).encode()).and_then(|lifetime| lifetime.deadline());
    let slots::Job { priority, ordering_key: key, attempts, state, .. } = job;
    Job { priority, key, attempts, deadline, state }
}

const MAX_ATTEMPTS: u32 = 2;
