//! Jobs in backups.

use alloc::vec::Vec;

use super::slots::{Job, Key, decode};
use super::state::{Context, apply};
use crate::commands::{JobId, JobsCommand};
use crate::tables::CollectionMut;
use crate::types::KeyValue;

/// Ends all claims. Their attempts do not count, so even a last one returns its job to the queue.
pub(crate) fn release_all(jobs: &mut CollectionMut<'_>) {
    let claims = jobs.as_ref().entries().filter_map(|entry| match Key::decode(entry.key())? {
        Key::Waiting(claim) | Key::Claim(claim) => Some(claim),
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
    });
    // A waiting claim that gets a released job keeps its id, and is released in its turn.
    for claim in claims.collect::<Vec<_>>() {
        apply(jobs, &JobsCommand::Release(claim), Context::default());
    }
}

/// Returns the job in a slot. The other slots only order the jobs.
pub(crate) fn job_in(entry: &KeyValue) -> Option<(JobId, Job)> {
    let Key::Job(id) = Key::decode(entry.key())? else { return None };
    Some((id, decode(entry.value())?))
}
