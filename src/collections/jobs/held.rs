//! The claims of a client: how its member reads them, and how the client stores them for its views.

use alloc::vec::Vec;

use super::details::{JobDetail, claim_in, store_claim, store_job};
use super::slots::{Job, Key, decode, read, state_in};
use crate::commands::{JobClaim, JobId, JobState, Origin};
use crate::tables::{CollectionMut, CollectionRef};
use crate::types::{Bytes, Identity, Index, KeyValue, Lifetime};

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct HeldClaim {
    pub(crate) claim: JobClaim,
    /// Empty while the claim waits.
    pub(crate) jobs: Vec<HeldJob>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct HeldJob {
    pub(crate) id: JobId,
    pub(crate) value: Bytes,
    pub(crate) attempts: u32,
    /// In the time of the group.
    pub(crate) deadline: u64,
    pub(crate) origin: Option<Origin>,
}

/// Returns those of these claims that belong to this owner.
pub(crate) fn held_by(
    jobs: CollectionRef<'_>,
    owner: Identity,
    claims: &[Index],
) -> Vec<HeldClaim> {
    let job = |id| {
        let Job { value, attempts, origin, .. } = read::<Job>(jobs, &Key::Job(id))?;
        let deadline = jobs.lifetime(&Key::Job(id).encode())?.deadline()?;
        Some(HeldJob { id, value, attempts, deadline, origin })
    };
    let held = |&index: &Index| {
        let (claim, ids) = claim_in(own_entry(jobs, owner, index)?)?;
        Some(HeldClaim { claim, jobs: ids.into_iter().filter_map(job).collect() })
    };
    claims.iter().filter_map(held).collect()
}

/// Returns the entry of a claim, if it belongs to this owner.
pub(crate) fn own_entry(
    jobs: CollectionRef<'_>,
    owner: Identity,
    claim: Index,
) -> Option<&KeyValue> {
    for key in [Key::Waiting(JobClaim(claim)), Key::Claim(JobClaim(claim))] {
        let key = key.encode();
        if jobs.lifetime(&key).and_then(Lifetime::process) == Some(owner) {
            return jobs.entry(&key);
        }
    }
    None
}

/// Returns the claim that an entry contains, or that has the job in it.
pub(crate) fn claim_of(entry: &KeyValue) -> Option<Index> {
    if let Key::Waiting(claim) | Key::Claim(claim) = Key::decode(entry.key())? {
        return Some(claim.0);
    }
    if let JobState::Claimed(claim) = state_in(entry)? { Some(claim.0) } else { None }
}

/// Returns the keys of the jobs in the entry of a claim. A waiting claim has none.
pub(crate) fn keys_of_jobs(claim: &KeyValue) -> impl Iterator<Item = impl AsRef<[u8]>> {
    let is_served = matches!(Key::decode(claim.key()), Some(Key::Claim(_)));
    let ids: Option<Vec<JobId>> = if is_served { decode(claim.value()) } else { None };
    ids.into_iter().flatten().map(|id| Key::Job(id).encode())
}

/// Writes a claim with these jobs. The time of the edit must be 0.
pub(crate) fn store(
    queue: &mut CollectionMut<'_>,
    owner: Identity,
    claim: JobClaim,
    jobs: &[HeldJob],
) {
    store_claim(queue, claim, Some(owner), jobs.iter().map(|job| job.id).collect());
    for HeldJob { id, value, attempts, deadline, origin } in jobs.iter().cloned() {
        let state = JobState::Claimed(claim);
        let job =
            JobDetail { value, shape: None, attempts, state, deadline: Some(deadline), origin };
        store_job(queue, id, Some(job));
    }
}

/// Returns the owner of a claim, unless it has ended.
pub(crate) fn owner_of(jobs: CollectionRef<'_>, claim: JobClaim) -> Option<Identity> {
    let keys = [Key::Waiting(claim), Key::Claim(claim)];
    keys.iter().find_map(|key| jobs.lifetime(&key.encode())?.process())
}
