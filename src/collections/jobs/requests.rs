//! What a *request* adds to an asked job, so that no user can keep the workers from the others.
//!
//! - **Places.** Only a request with one of its user's places becomes ready. It keeps the place until it ends. The other
//!   requests of that user are blocked, and get the places in the order of their ids.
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
    let Some(request) = find(jobs.as_ref(), id).filter(|request| !request.has_place) else {
        return true;
    };

    let pusher = job.pusher();
    let places = match pusher {
        Pusher::Trusted { .. } => TRUSTED_PLACES,
        Pusher::Limited { .. } | Pusher::Unknown => LIMITED_PLACES,
    };
    let user = encode_pusher(&pusher);
    if account_of(jobs.as_ref(), &user).places >= places {
        write(jobs, &Key::Line(user, id), &(), Expiry::Never);
        return false;
    }

    write(jobs, &Key::Request(id), &Request { has_place: true, ..request }, Expiry::Unchanged);
    change_account(jobs, &pusher, |account| account.places += 1);
    true
}

/// Ends a request whose job is removed. Returns the next request of its user, if that can take its place.
pub(super) fn close(
    jobs: &mut CollectionMut<'_>,
    id: JobId,
    job: &Job,
    request: Request,
    ending: Option<Ending>,
) -> Option<JobId> {
    let pusher = job.pusher();
    let user = encode_pusher(&pusher);
    remove(jobs, &Key::Request(id));
    remove(jobs, &Key::Line(user.clone(), id));

    let mut outcome_bytes = 0;
    if let (Some(ending), Some(origin)) = (ending, job.origin.clone())
        && !request.is_forgotten
    {
        let key = Key::Outcome(id);
        write(jobs, &key, &KeptOutcome { origin, ending }, Expiry::After(KEPT_TICKS));
        outcome_bytes = jobs.as_ref().entry(&key.encode()).map_or(0, result_bytes);
    }

    // The numbers of a snapshot are not checked against its slots.
    change_account(jobs, &pusher, |account| {
        account.requests = account.requests.saturating_sub(1);
        account.places = account.places.saturating_sub(request.has_place.into());
        account.outcome_bytes = account.outcome_bytes.saturating_add(outcome_bytes);
    });

    let next = first_in_line(jobs.as_ref(), &user).filter(|_| request.has_place)?;
    remove(jobs, &Key::Line(user, next));
    Some(next)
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
pub(super) const MAX_REQUESTS: u64 = 1024;
