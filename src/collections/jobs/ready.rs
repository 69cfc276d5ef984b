//! Which ready job a claim gets, so that a user without room for results keeps no worker from the other users.
//!
//! When the group refuses a result, it marks that attempt until the attempt ends. A user with two such marks is *paused* in
//! this queue: workers get none of its jobs that have a result. So a user has no more waiting results than were being
//! computed at its second refusal, and nothing is reserved.
//!
//! A worker's claim *sets aside* each job that it skips, so no later claim looks at it again. These jobs return one at a time:
//! the first when the pause ends, and the next whenever a ready job of their user is claimed or removed. So a user that is not
//! paused always has its first job in the list of ready jobs, the order is kept, and a long backlog is moved only once.
//!
//! A manual claim takes the first job of both lists.

use super::service_jobs;
use super::slots::{
    Job, Key, Listed, WaitingClaim, WorkerClaim, encode_pusher, first_aside, first_aside_of,
    first_manual_claim, first_ready, first_waiting, has_unstored, read, remove, write,
};
use crate::commands::{Expiry, JobClaim, JobId, JobReceipt, WORKER_LIMIT};
use crate::tables::{CollectionMut, CollectionRef};
use crate::types::Bytes;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Claimer {
    /// It waits with a refused result.
    Worker,
    /// It may let its attempt fail after a refusal, which then does not count.
    Manual,
}

/// Finds the claims and the jobs for one command, with a bounded effort.
pub(super) struct Search {
    /// The number of jobs that this search may still skip.
    left: u64,
}

impl Search {
    pub(super) fn new() -> Self {
        Self { left: MAX_SET_ASIDE }
    }

    /// Returns the first waiting claim for which there is a job.
    pub(super) fn next_claim(&mut self, jobs: &mut CollectionMut<'_>) -> Option<JobClaim> {
        let first = first_waiting(jobs.as_ref())?;
        let totals = jobs.as_ref().job_totals();
        if totals.waiting_results == 0 && totals.set_aside == 0 {
            return first_job(jobs).map(|_| first);
        }

        let claim: WaitingClaim = read(jobs.as_ref(), &Key::Waiting(first))?;
        if self.next_job(jobs, claim).is_some() {
            return Some(first);
        }
        first_job(jobs).and_then(|_| first_manual_claim(jobs.as_ref()))
    }

    pub(super) fn next_job(
        &mut self,
        jobs: &mut CollectionMut<'_>,
        claim: WaitingClaim,
    ) -> Option<Listed> {
        if claim.limit != WORKER_LIMIT {
            return first_job(jobs);
        }

        loop {
            let first = first_ready(jobs.as_ref())?;
            let Some(user) = paused_user_of(jobs.as_ref(), first.job) else {
                return unless_late(jobs, first);
            };

            if self.left == 0 {
                // Its expiry begins the next search, even if no further command arrives.
                write(jobs, &Key::Unfinished, &(), Expiry::After(0));
                return None;
            }
            self.left -= 1;

            remove(jobs, &first.key);
            for key in keys_aside(&user, &first.key) {
                write(jobs, &key, &(), Expiry::Never);
            }
        }
    }
}

/// Returns the job that a manual claim gets.
pub(super) fn first_job(jobs: &CollectionMut<'_>) -> Option<Listed> {
    let mut first = first_ready(jobs.as_ref());
    if jobs.as_ref().job_totals().set_aside > 0 {
        let both = first.into_iter().chain(first_aside(jobs.as_ref()));
        first = both.min_by_key(|listed| listed.key.encode());
    }
    unless_late(jobs, first?)
}

/// Removes a ready job from its list. The list in a forged snapshot may name a job that does not exist.
pub(super) fn unlist(jobs: &mut CollectionMut<'_>, key: &Key, job: Option<&Job>) {
    remove(jobs, key);
    if jobs.as_ref().job_totals().set_aside == 0 {
        return;
    }

    let user = encode_pusher(&job.map(Job::pusher).unwrap_or_default());
    for key in keys_aside(&user, key) {
        remove(jobs, &key);
    }
    return_next(jobs, &user);
}

/// Records that the result of an attempt waits for room.
///
/// A worker's attempt gets a deadline that never comes, so its wait needs no extensions. It still ends with its process.
pub(crate) fn on_result_refused(jobs: &mut CollectionMut<'_>, receipt: JobReceipt) {
    let Some(job) = read::<Job>(jobs.as_ref(), &Key::Job(receipt.job)) else { return };
    write(jobs, &mark_of(receipt.job, &job), &(), Expiry::Never);

    if refused(jobs.as_ref(), receipt, &job) == Some(Claimer::Worker) {
        write(jobs, &Key::Job(receipt.job), &job, Expiry::After(WAITING_TICKS));
    }
}

/// Returns who has an attempt whose result was refused. Returns nothing for other attempts.
pub(super) fn refused(jobs: CollectionRef<'_>, receipt: JobReceipt, job: &Job) -> Option<Claimer> {
    if jobs.job_totals().waiting_results == 0 {
        return None;
    }
    jobs.entry(&mark_of(receipt.job, job).encode())?;

    let claim: Option<WorkerClaim> = read(jobs, &Key::Claim(receipt.claim));
    Some(if claim.is_some_and(|claim| claim.is_of_worker) {
        Claimer::Worker
    } else {
        Claimer::Manual
    })
}

pub(super) fn on_attempt_ended(jobs: &mut CollectionMut<'_>, id: JobId, job: &Job) {
    if jobs.as_ref().job_totals().waiting_results > 0 && remove(jobs, &mark_of(id, job)) {
        return_next(jobs, &encode_pusher(&job.pusher()));
    }
}

/// Returns the first job that is set aside to the list of ready jobs, unless its user is paused.
fn return_next(jobs: &mut CollectionMut<'_>, user: &Bytes) {
    if is_paused(jobs.as_ref(), user) {
        return;
    }
    let Some(next) = first_aside_of(jobs.as_ref(), user) else { return };

    for key in keys_aside(user, &next.key) {
        remove(jobs, &key);
    }
    write(jobs, &next.key, &(), Expiry::Never);
}

/// Returns the encoded pusher of a job that workers skip.
fn paused_user_of(jobs: CollectionRef<'_>, id: JobId) -> Option<Bytes> {
    if jobs.job_totals().waiting_results == 0 {
        return None;
    }

    let job = read::<Job>(jobs, &Key::Job(id)).filter(Job::is_asked)?;
    let user = encode_pusher(&job.pusher());
    is_paused(jobs, &user).then_some(user)
}

fn is_paused(jobs: CollectionRef<'_>, user: &Bytes) -> bool {
    has_unstored(jobs, user, MARKS_OF_PAUSE)
}

/// `expire` must remove a late request before a claim gets the next job.
fn unless_late(jobs: &CollectionMut<'_>, first: Listed) -> Option<Listed> {
    (!service_jobs::is_late(jobs, first.job)).then_some(first)
}

fn mark_of(id: JobId, job: &Job) -> Key {
    Key::Unstored(encode_pusher(&job.pusher()), id)
}

fn keys_aside(user: &[u8], ready: &Key) -> [Key; 2] {
    let order = ready.encode();
    [Key::AsideByUser([user, &order].concat().into()), Key::Aside(order.into())]
}

// These numbers are part of the meaning of a command, so changing one requires a new format version.
/// One large result that waits does not stop the small ones of its user.
const MARKS_OF_PAUSE: usize = 2;
const MAX_SET_ASIDE: u64 = 256;
const WAITING_TICKS: u64 = 1 << 40;
