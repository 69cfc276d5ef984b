//! What a *request* adds to an asked job, so that no user can keep the workers from the others.
//!
//! - **Places.** Only a request with one of its user's places becomes ready. It keeps the place until it ends. The other
//!   requests of that user are blocked, and get the places in the order of their ids. A trusted user has many places, but
//!   only a few of them for requests that no worker has got yet. Workers get requests in the order in which they took their
//!   places. So no user has many requests before that of another.
//! - **Deadline.** The slot `Key::Request` expires at the deadline. A waiting request then ends. One that a worker has may
//!   finish, but gets no further attempt.
//! - **End.** A request never stays in the queue as failed. Its outcome is kept until its pusher forgets it.
//!
//! `state.rs` calls these functions, and changes the jobs themselves.

use super::slots::{
    Account, Ending, Job, KEPT_TICKS, KeptOutcome, Key, Request, decode, encode_pusher,
    first_in_line, may_read, read, remove, result_bytes, write,
};
use crate::commands::{Expiry, JobId, JobTicket, Pusher};
use crate::tables::{CollectionMut, CollectionRef};
use crate::types::Bytes;

/// Returns the number of a user's requests that have not ended.
pub(crate) fn count_of(jobs: CollectionRef<'_>, pusher: &Pusher) -> u64 {
    account_of(jobs, &encode_pusher(pusher)).requests
}

pub(super) fn account_of(jobs: CollectionRef<'_>, user: &Bytes) -> Account {
    read(jobs, &Key::Account(user.clone())).unwrap_or_default()
}

/// Returns the record of a job that is a request.
pub(super) fn find(jobs: CollectionRef<'_>, id: JobId) -> Option<Request> {
    if jobs.job_totals().requests == 0 { None } else { read(jobs, &Key::Request(id)) }
}

/// Returns whether a job is a request whose deadline has passed, but whose slot has not expired yet.
pub(super) fn is_late(jobs: &CollectionMut<'_>, id: JobId) -> bool {
    if jobs.as_ref().job_totals().requests == 0 {
        return false;
    }
    let lifetime = jobs.as_ref().lifetime(&Key::Request(id).encode());
    lifetime.and_then(|lifetime| lifetime.deadline()).is_some_and(|deadline| deadline < jobs.time())
}

/// Makes a new job a request.
pub(super) fn open(jobs: &mut CollectionMut<'_>, id: JobId, pusher: &Pusher, deadline: u64) {
    write(jobs, &Key::Request(id), &Request::default(), Expiry::After(deadline));
    change_account(jobs, pusher, |account| account.requests = account.requests.saturating_add(1));
}

/// Returns whether a job may become ready. A request takes a place for that, or else joins the line of its user.
pub(super) fn take_place(jobs: &mut CollectionMut<'_>, id: JobId, job: &Job) -> bool {
    let Some(request) = find(jobs.as_ref(), id).filter(|request| request.placed_at.is_none())
    else {
        return true;
    };

    let pusher = job.pusher();
    if !has_free_place(jobs.as_ref(), &pusher) {
        write(jobs, &Key::Line(encode_pusher(&pusher), id), &(), Expiry::Never);
        return false;
    }

    let placed_at = Some(jobs.next_position());
    write(jobs, &Key::Request(id), &Request { placed_at, ..request }, Expiry::Unchanged);
    change_account(jobs, &pusher, |account| {
        account.places += 1;
        account.unclaimed += 1;
    });
    true
}

/// Returns the slot that lists a job while it is ready.
pub(super) fn ready_key(jobs: CollectionRef<'_>, id: JobId, job: &Job) -> Key {
    match find(jobs, id).and_then(|request| request.placed_at) {
        Some(placed_at) => Key::ReadyRequest { priority: job.priority, placed_at, job: id },
        None => Key::Ready(job.priority, id),
    }
}

/// Records that a worker has got a job, if that is a request.
pub(super) fn on_claimed(jobs: &mut CollectionMut<'_>, id: JobId, job: &Job) {
    let Some(request) = find(jobs.as_ref(), id).filter(|request| !request.may_have_run) else {
        return;
    };
    write(jobs, &Key::Request(id), &Request { may_have_run: true, ..request }, Expiry::Unchanged);
    change_account(jobs, &job.pusher(), |account| {
        account.unclaimed = account.unclaimed.saturating_sub(1);
    });
}

/// Removes the first request from the line of a user, if there is a place for it.
pub(super) fn leave_line(jobs: &mut CollectionMut<'_>, pusher: &Pusher) -> Option<JobId> {
    let user = encode_pusher(pusher);
    let next =
        first_in_line(jobs.as_ref(), &user).filter(|_| has_free_place(jobs.as_ref(), pusher))?;
    remove(jobs, &Key::Line(user, next));
    Some(next)
}

/// Ends a request whose job is removed.
pub(super) fn close(
    jobs: &mut CollectionMut<'_>,
    id: JobId,
    job: &Job,
    request: Request,
    ending: Option<Ending>,
) {
    let pusher = job.pusher();
    remove(jobs, &Key::Request(id));
    remove(jobs, &Key::Line(encode_pusher(&pusher), id));

    let mut outcome_bytes = 0;
    if let (Some(ending), Some(origin)) = (ending, job.origin.clone())
        && !request.is_forgotten
    {
        let key = Key::Outcome(id);
        write(jobs, &key, &KeptOutcome { origin, ending }, Expiry::After(KEPT_TICKS));
        outcome_bytes = jobs.as_ref().entry(&key.encode()).map_or(0, result_bytes);
    }

    let had_place = request.placed_at.is_some();
    let was_unclaimed = had_place && !request.may_have_run;
    // The numbers of a snapshot are not checked against its slots.
    change_account(jobs, &pusher, |account| {
        account.requests = account.requests.saturating_sub(1);
        account.places = account.places.saturating_sub(had_place.into());
        account.unclaimed = account.unclaimed.saturating_sub(was_unclaimed.into());
        account.outcome_bytes = account.outcome_bytes.saturating_add(outcome_bytes);
    });
}

/// Removes the outcome of a request, if it is that of this ticket and this pusher may read it. Returns whether it did.
pub(super) fn forget_outcome(
    jobs: &mut CollectionMut<'_>,
    ticket: JobTicket,
    limited_user: Option<&[u8]>,
) -> bool {
    let kept: Option<KeptOutcome> = read(jobs.as_ref(), &Key::Outcome(ticket.job));
    let is_own = kept.is_some_and(|kept| may_read(ticket, limited_user, &kept.origin));
    if is_own {
        remove_outcome(jobs, ticket.job);
    }
    is_own
}

pub(super) fn remove_outcome(jobs: &mut CollectionMut<'_>, id: JobId) {
    let key = Key::Outcome(id);
    let Some(entry) = jobs.as_ref().entry(&key.encode()) else { return };
    let bytes = result_bytes(entry);
    let kept: KeptOutcome = decode(entry.value()).expect("the slots of jobs are valid");

    remove(jobs, &key);
    change_account(jobs, &kept.origin.pusher, |account| {
        account.outcome_bytes = account.outcome_bytes.saturating_sub(bytes);
    });
}

fn has_free_place(jobs: CollectionRef<'_>, pusher: &Pusher) -> bool {
    let places = match pusher {
        Pusher::Trusted { .. } => TRUSTED_PLACES,
        Pusher::Limited { .. } | Pusher::Unknown => LIMITED_PLACES,
    };
    let account = account_of(jobs, &encode_pusher(pusher));
    account.places < places && account.unclaimed < MAX_UNCLAIMED
}

/// A user without requests and outcomes has no slot.
fn change_account(
    jobs: &mut CollectionMut<'_>,
    pusher: &Pusher,
    change: impl FnOnce(&mut Account),
) {
    let user = encode_pusher(pusher);
    let mut account = account_of(jobs.as_ref(), &user);
    change(&mut account);

    if account == Account::default() {
        remove(jobs, &Key::Account(user));
    } else {
        write(jobs, &Key::Account(user), &account, Expiry::Never);
    }
}

// These numbers are part of the meaning of a command, so changing one requires a new format version.
const LIMITED_PLACES: u64 = 8;
const TRUSTED_PLACES: u64 = 256;
const MAX_UNCLAIMED: u64 = 8;
pub(super) const MAX_REQUESTS: u64 = 1024;
