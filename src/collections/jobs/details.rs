//! All jobs and claims of a queue: how a member reads them for a client, and how the client stores them.

use alloc::vec::Vec;

use super::slots::{Job, Key, WaitingClaim, decode, remove, write};
use crate::commands::{Expiry, JobClaim, JobId, JobState, Origin};
use crate::tables::CollectionMut;
use crate::types::{Bytes, Identity, KeyValue, Lifetime, Shape};

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct JobDetail {
    pub(crate) value: Bytes,
    pub(crate) shape: Option<Shape>,
    pub(crate) attempts: u32,
    pub(crate) state: JobState,
    /// The end of its delay or its attempt, in the time of the group.
    pub(crate) deadline: Option<u64>,
    pub(crate) origin: Option<Origin>,
}

/// Returns the job in a slot, if it contains one.
pub(crate) fn job_in(
    entry: &KeyValue,
    lifetime: Lifetime,
    shape: Option<&Shape>,
) -> Option<JobDetail> {
    let Job { value, attempts, state, origin, .. } = decode::<Job>(entry.value())?;
    Some(JobDetail {
        value,
        shape: shape.map(Shape::without_parts),
        attempts,
        state,
        deadline: lifetime.deadline(),
        origin,
    })
}

pub(crate) fn job_id_in(entry: &KeyValue) -> Option<JobId> {
    if let Key::Job(id) = Key::decode(entry.key())? { Some(id) } else { None }
}

/// Returns the claim in a slot and its jobs, if it contains one.
pub(crate) fn claim_in(entry: &KeyValue) -> Option<(JobClaim, Vec<JobId>)> {
    match Key::decode(entry.key())? {
        Key::Waiting(claim) => Some((claim, Vec::new())),
        Key::Claim(claim) => Some((claim, decode(entry.value())?)),
        Key::Job(_)
        | Key::Ready(..)
        | Key::ReadyRequest { .. }
        | Key::Blocked(..)
        | Key::Turn(_)
        | Key::Failed(_)
        | Key::Result(_)
        | Key::Kept(..)
        | Key::Request(_)
        | Key::Line(..)
        | Key::Account(_)
        | Key::Outcome(_)
        | Key::Unstored(..)
        | Key::Aside(_)
        | Key::AsideByUser(_)
        | Key::Unfinished
        | Key::DeclinedBy(_)
        | Key::Decliners(_)
        | Key::Declined { .. } => None,
    }
}

/// Writes or removes a job. The time of the edit must be 0.
pub(crate) fn store_job(queue: &mut CollectionMut<'_>, id: JobId, job: Option<JobDetail>) {
    remove(queue, &Key::Failed(id));
    let Some(JobDetail { value, attempts, state, deadline, origin, .. }) = job else {
        remove(queue, &Key::Job(id));
        return;
    };

    if matches!(state, JobState::Failed(_)) {
        write(queue, &Key::Failed(id), &(), Expiry::Never);
    }
    let job = Job {
        value,
        priority: 0,
        attempts,
        max_attempts: attempts,
        ordering_key: None,
        state,
        origin,
    };
    write(queue, &Key::Job(id), &job, deadline.map_or(Expiry::Never, Expiry::After));
}

/// Writes a claim, or removes it if it has no owner.
pub(crate) fn store_claim(
    queue: &mut CollectionMut<'_>,
    claim: JobClaim,
    owner: Option<Identity>,
    jobs: Vec<JobId>,
) {
    remove(queue, &Key::Waiting(claim));
    remove(queue, &Key::Claim(claim));
    let Some(owner) = owner else { return };

    let owned = Expiry::WithOwner(Some(owner.into()));
    if jobs.is_empty() {
        write(queue, &Key::Waiting(claim), &WaitingClaim { limit: 1, ticks: 0 }, owned);
    } else {
        write(queue, &Key::Claim(claim), &jobs, owned);
    }
}
