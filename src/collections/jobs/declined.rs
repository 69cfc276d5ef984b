//! Jobs that a worker cannot decode, because another version of the program has pushed them.
//!
//! Such a job leaves the list of ready jobs, and each further process gets it once. So it stops no other job, and once all
//! processes have declined it, nothing happens until a new one claims.
//!
//! The jobs with the same *decliners* form a group. A claim looks at the groups, and not at each job. It does so only when it
//! arrives, and a declined job only looks at the waiting claims. So no waiting claim has a declined job that it could get.

use alloc::vec::Vec;
use core::cmp::Reverse;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::slots::{
    Job, Key, SlotValue, first_declined, first_ready, groups_of_decliners, read, remove,
    waiting_claims, write,
};
use crate::commands::{Expiry, JobClaim, JobId};
use crate::tables::{CollectionMut, CollectionRef};
use crate::types::{Identity, Writer};

/// The digests of the processes that have declined a job, in ascending order.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Decliners(Vec<u64>);

impl SlotValue for Decliners {}

impl Decliners {
    fn contains(&self, process: Identity) -> bool {
        self.0.binary_search(&digest(&process)).is_ok()
    }

    fn add(&mut self, process: Identity) {
        if self.0.len() <= MAX_DECLINERS
            && let Err(position) = self.0.binary_search(&digest(&process))
        {
            self.0.insert(position, digest(&process));
        }
    }
}

/// Returns whether so many processes have declined a job that further attempts count. The list then grows no more.
pub(super) fn has_too_many(jobs: CollectionRef<'_>, id: JobId) -> bool {
    decliners_of(jobs, id).is_some_and(|decliners| decliners.0.len() > MAX_DECLINERS)
}

/// Records that a process has declined a job. Returns the first waiting claim of a process that has not.
pub(super) fn record(
    jobs: &mut CollectionMut<'_>,
    id: JobId,
    process: Identity,
) -> Option<JobClaim> {
    let mut decliners = decliners_of(jobs.as_ref(), id).unwrap_or_default();
    decliners.add(process);
    write(jobs, &Key::DeclinedBy(id), &decliners, Expiry::Never);

    let mut waiting = waiting_claims(jobs.as_ref());
    let next = waiting.find(|(_, owner)| !decliners.contains(*owner) && !jobs.has_ended(*owner));
    next.map(|(claim, _)| claim)
}

/// Lets a job that was [recorded](record) wait for another process.
pub(super) fn list(jobs: &mut CollectionMut<'_>, id: JobId, job: &Job) {
    let decliners = decliners_of(jobs.as_ref(), id).unwrap_or_default();
    let group = digest(&decliners);
    write(jobs, &Key::Decliners(group), &decliners, Expiry::Never);
    write(jobs, &Key::Declined { group, priority: job.priority, job: id }, &(), Expiry::Never);
}

/// Ends the wait of a job, if it is listed here.
pub(super) fn unlist(jobs: &mut CollectionMut<'_>, id: JobId, job: &Job) {
    let Some(decliners) = decliners_of(jobs.as_ref(), id) else { return };
    let group = digest(&decliners);
    remove(jobs, &Key::Declined { group, priority: job.priority, job: id });
    if first_declined(jobs.as_ref(), group).is_none() {
        remove(jobs, &Key::Decliners(group));
    }
}

/// Removes all that is recorded here for a job that ends.
pub(super) fn forget(jobs: &mut CollectionMut<'_>, id: JobId, job: &Job) {
    if jobs.as_ref().job_totals().declined > 0 {
        unlist(jobs, id, job);
        remove(jobs, &Key::DeclinedBy(id));
    }
}

/// Returns the first waiting job that a process has not declined, with its priority.
pub(super) fn first_for(jobs: CollectionRef<'_>, process: Identity) -> Option<(u8, JobId)> {
    if jobs.job_totals().undecodable == 0 {
        return None;
    }
    let groups = groups_of_decliners::<Decliners>(jobs);
    let open = groups.filter(|(_, decliners)| !decliners.contains(process));
    let firsts = open.filter_map(|(group, _)| first_declined(jobs, group));
    firsts.max_by_key(|(priority, job)| (*priority, Reverse(*job)))
}

/// Returns whether a declined job with this priority precedes all ready jobs.
pub(super) fn comes_first(jobs: CollectionRef<'_>, priority: u8) -> bool {
    first_ready(jobs).is_none_or(|first| first.key.priority() <= Some(priority))
}

fn decliners_of(jobs: CollectionRef<'_>, id: JobId) -> Option<Decliners> {
    read(jobs, &Key::DeclinedBy(id))
}

fn digest(value: &impl Serialize) -> u64 {
    let mut bytes = Vec::new();
    Writer(&mut bytes).data(value);
    xxh3_64(&bytes)
}

/// It is part of the meaning of a command, so changing it requires a new format version.
const MAX_DECLINERS: usize = 256;
