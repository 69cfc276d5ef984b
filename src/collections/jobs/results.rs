//! The results of jobs whose pushers await them.
//!
//! Each result has an *offset*: the size of the earlier results of its pusher. A slot `Kept(pusher, offset)` contains its
//! job, and `Kept(pusher, END)` the next offset. So the size of a pusher's results is a difference, and each of these slots
//! can expire by itself. A failed job needs none of them, since it stays in the queue.

use alloc::string::ToString;

use super::slots::{Job, KeptResult, Key, first_kept, read, remove, write};
use crate::commands::{AnswerData, Expiry, JobId, JobState, Origin, Pusher, ResultQuery};
use crate::tables::{CollectionMut, CollectionRef};
use crate::types::Bytes;

/// The answer while the job has not ended.
pub(crate) const PENDING: AnswerData = AnswerData::Flag(true);

/// Stores a result. It removes the oldest ones of the same pusher that exceed the limit together with it.
pub(super) fn keep(
    jobs: &mut CollectionMut<'_>,
    job: JobId,
    origin: Origin,
    result: Option<Bytes>,
) {
    let pusher =
        Bytes::from(postcard::to_allocvec(&origin.pusher).expect("it serialises into memory"));
    let kept = |offset| Key::Kept(pusher.clone(), offset);
    let limit = match origin.pusher {
        Pusher::Trusted { .. } => MAX_TRUSTED_BYTES,
        Pusher::Limited { .. } | Pusher::Unknown => MAX_LIMITED_BYTES,
    };

    let offset: u64 = read(jobs.as_ref(), &kept(END)).unwrap_or(0);
    let end = offset.saturating_add(RESULT_OVERHEAD + result.as_ref().map_or(0, Bytes::len_u64));
    while let Some(oldest) = first_kept(jobs.as_ref(), &pusher)
        && end.saturating_sub(oldest) > limit
    {
        let id = read(jobs.as_ref(), &kept(oldest)).expect("the slots of jobs are valid");
        remove(jobs, &Key::Result(JobId(id)));
        remove(jobs, &kept(oldest));
    }

    let expiry = Expiry::After(KEPT_TICKS);
    write(jobs, &Key::Result(job), &KeptResult { origin, result }, expiry);
    write(jobs, &kept(offset), &job.0, expiry);
    write(jobs, &kept(END), &end, expiry);
}

/// Reads a result. For a limited user, the job of another one does not exist.
pub(crate) fn query(jobs: Option<CollectionRef<'_>>, query: &ResultQuery) -> AnswerData {
    let Some(jobs) = jobs else { return AnswerData::Nothing };
    let id = query.ticket.job;

    if let Some(KeptResult { origin, result }) = read(jobs, &Key::Result(id))
        && may_read(query, &origin)
    {
        return AnswerData::Values(result.into_iter().collect());
    }

    if let Some(Job { origin: Some(origin), state, .. }) = read::<Job>(jobs, &Key::Job(id))
        && may_read(query, &origin)
    {
        let JobState::Failed(failure) = state else { return PENDING };
        return AnswerData::Keys([Bytes::from(failure.to_string().into_bytes())].into());
    }
    AnswerData::Nothing
}

fn may_read(query: &ResultQuery, origin: &Origin) -> bool {
    let is_permitted = match (&query.user, &origin.pusher) {
        (None, _) => true,
        (Some(reader), Pusher::Limited { user }) => **reader == *user.as_bytes(),
        (Some(_), Pusher::Trusted { .. } | Pusher::Unknown) => false,
    };
    is_permitted && origin.asked_at == Some(query.ticket.asked_at)
}

const END: u64 = u64::MAX;

// These numbers are part of the meaning of a command, so changing one requires a new format version.
const KEPT_TICKS: u64 = 12_000;
const RESULT_OVERHEAD: u64 = 1 << 10;
const MAX_LIMITED_BYTES: u64 = 4 << 20;
const MAX_TRUSTED_BYTES: u64 = 64 << 20;
