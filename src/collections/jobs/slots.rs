//! The slots that contain jobs and claims.
//!
//! The first byte of a key determines what the slot is. Within each group, the order of the keys is
//! the order in which jobs are claimed and claims are served.

use alloc::vec::Vec;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};

use crate::commands::{
    Expiry, JobClaim, JobId, JobState, JobTicket, JobTotals, Origin, Pusher, WORKER_LIMIT,
};
use crate::tables::{CollectionMut, CollectionRef, Slot, size_of_slot};
use crate::types::{Bytes, Identity, Index, KeyValue, Lifetime, Name, Writer};

/// A job and its progress.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Job<V = Bytes> {
    pub(crate) value: V,
    pub(crate) priority: u8,
    /// How many attempts have begun.
    pub(crate) attempts: u32,
    pub(crate) max_attempts: u32,
    pub(crate) ordering_key: Option<Name>,
    pub(crate) state: JobState,
    /// Without one, a job has the bytes that it had before format version 5.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "unless_missing")]
    pub(crate) origin: Option<Origin>,
}

impl Job {
    /// Returns whether its pusher awaits a result.
    pub(super) fn is_asked(&self) -> bool {
        self.origin.as_ref().is_some_and(|origin| origin.asked_at.is_some())
    }

    pub(super) fn pusher(&self) -> Pusher {
        self.origin.as_ref().map_or(Pusher::Unknown, |origin| origin.pusher.clone())
    }
}

/// The result of a completed job.
#[derive(Serialize, Deserialize)]
pub(super) struct KeptResult {
    pub(super) origin: Origin,
    /// `None` if the worker has completed the job without one.
    pub(super) result: Option<Bytes>,
}

/// A claim that waits for jobs.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct WaitingClaim {
    pub(crate) limit: u64,
    pub(crate) ticks: u64,
}

/// A served claim with `WORKER_LIMIT`. Other claims only have the list of jobs, so both can be read as that list.
#[derive(Serialize, Deserialize)]
pub(super) struct WorkerClaim {
    pub(super) jobs: Vec<JobId>,
    pub(super) is_of_worker: bool,
}

/// What a request records besides its job.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Request {
    /// If it has one of the places of its user: the id that a new job would have got when it took the place.
    pub(super) placed_at: Option<u64>,
    /// Whether a worker has got it.
    pub(super) may_have_run: bool,
    /// Whether no further worker may get it.
    pub(super) is_last_attempt: bool,
    /// Whether its pusher no longer waits.
    pub(super) is_forgotten: bool,
}

/// How a request has ended. If that is unknown, nothing is kept.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Ending {
    /// The worker has completed it, with or without a result.
    Completed(Option<Bytes>),
    Failed,
    Expired,
}

#[derive(Serialize, Deserialize)]
pub(super) struct KeptOutcome {
    pub(super) origin: Origin,
    pub(super) ending: Ending,
}

/// What one user has in a queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Account {
    pub(super) requests: u64,
    /// How many of the requests have a place.
    pub(super) places: u64,
    /// How many of those no worker has got yet.
    pub(super) unclaimed: u64,
    /// The size of the slots with the outcomes of its requests.
    pub(super) outcome_bytes: u64,
}

/// The value of a slot.
pub(super) trait SlotValue: Serialize {
    /// Returns the state of a job, so that the totals need not decode it.
    fn job_state(&self) -> Option<&JobState> {
        None
    }
}

impl SlotValue for Job {
    fn job_state(&self) -> Option<&JobState> {
        Some(&self.state)
    }
}

impl SlotValue for Account {}
impl SlotValue for KeptOutcome {}
impl SlotValue for KeptResult {}
impl SlotValue for Request {}
impl SlotValue for WaitingClaim {}
impl SlotValue for WorkerClaim {}
impl SlotValue for Vec<JobId> {}
impl SlotValue for u64 {}
impl SlotValue for () {}

/// What a slot is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Key {
    /// A job. Until its deadline, it is delayed or claimed.
    Job(JobId),
    /// A job that is ready. Higher priorities come first.
    Ready(u8, JobId),
    /// A request that is ready. It is ordered like a job whose id is `placed_at`.
    ReadyRequest { priority: u8, placed_at: u64, job: JobId },
    /// A job that waits for others with the same ordering key.
    Blocked(Name, JobId),
    /// A job with this ordering key is ready, delayed or claimed.
    Turn(Name),
    /// A claim that waits. Belongs to the process of the worker.
    Waiting(JobClaim),
    /// A claim with these jobs. Belongs to the process of the worker.
    Claim(JobClaim),
    /// A job without attempts left.
    Failed(JobId),
    /// The result of a completed job, until its deadline.
    Result(JobId),
    /// Orders the results of an encoded pusher; see `results.rs`.
    Kept(Bytes, u64),
    /// A job that is a request, until its deadline; see `service_jobs.rs`.
    Request(JobId),
    /// A request that waits for a place of its encoded pusher.
    Line(Bytes, JobId),
    /// The account of an encoded pusher.
    Account(Bytes),
    /// The outcome of a request, until its deadline.
    Outcome(JobId),
    /// A claimed job of an encoded pusher, whose result waits for room; see `ready.rs`.
    Unstored(Bytes, JobId),
    /// A ready job that workers skip, with the key that it had.
    Aside(Bytes),
    /// The same job, with its encoded pusher before that key.
    AsideByUser(Bytes),
    /// Further jobs must be set aside, at its deadline.
    Unfinished,
    /// The processes that have declined a job; see `declined.rs`.
    DeclinedBy(JobId),
    /// A group of waiting jobs with the same decliners, by their digest.
    Decliners(u64),
    /// A ready job in such a group. Higher priorities come first.
    Declined { group: u64, priority: u8, job: JobId },
}

impl Key {
    pub(super) fn encode(&self) -> Vec<u8> {
        match self {
            Self::Job(job) => encoded(JOB, &[], job.0),
            Self::Ready(priority, job) => encoded(READY, &[u8::MAX - priority], job.0),
            Self::ReadyRequest { priority, placed_at, job } => {
                [Self::Ready(*priority, JobId(*placed_at)).encode(), job.0.to_be_bytes().into()]
                    .concat()
            }
            Self::Blocked(name, job) => [blocked(name), job.0.to_be_bytes().into()].concat(),
            Self::Turn(name) => [&[TURN], name.as_str().as_bytes()].concat(),
            Self::Waiting(claim) => encoded(WAITING, &[], claim.0.get()),
            Self::Claim(claim) => encoded(CLAIM, &[], claim.0.get()),
            Self::Failed(job) => encoded(FAILED, &[], job.0),
            Self::Result(job) => encoded(RESULT, &[], job.0),
            Self::Kept(pusher, offset) => encoded(KEPT, pusher, *offset),
            Self::Request(job) => encoded(REQUEST, &[], job.0),
            Self::Line(pusher, job) => encoded(LINE, pusher, job.0),
            Self::Account(pusher) => [&[ACCOUNT], &**pusher].concat(),
            Self::Outcome(job) => encoded(OUTCOME, &[], job.0),
            Self::Unstored(pusher, job) => encoded(UNSTORED, pusher, job.0),
            Self::Aside(rest) => [&[ASIDE], &**rest].concat(),
            Self::AsideByUser(rest) => [&[ASIDE_BY_USER], &**rest].concat(),
            Self::Unfinished => Vec::from([UNFINISHED]),
            Self::DeclinedBy(job) => encoded(DECLINED_BY, &[], job.0),
            Self::Decliners(group) => encoded(DECLINERS, &[], *group),
            Self::Declined { group, priority, job } => encoded(
                DECLINED,
                &[&group.to_be_bytes()[..], &[u8::MAX - priority]].concat(),
                job.0,
            ),
        }
    }

    /// Returns the priority of a ready job.
    pub(super) fn priority(&self) -> Option<u8> {
        let (Self::Ready(priority, _) | Self::ReadyRequest { priority, .. }) = self else {
            return None;
        };
        Some(*priority)
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (kind, rest) = bytes.split_first()?;
        match *kind {
            TURN => return name(rest).map(Self::Turn),
            ACCOUNT => return Some(Self::Account(rest.into())),
            ASIDE => return Some(Self::Aside(rest.into())),
            ASIDE_BY_USER => return Some(Self::AsideByUser(rest.into())),
            UNFINISHED => return rest.is_empty().then_some(Self::Unfinished),
            _ => {}
        }

        let (middle, number) = rest.split_last_chunk()?;
        let number = u64::from_be_bytes(*number);
        let claim = || Index::try_from(number).ok().map(JobClaim);
        match (*kind, middle) {
            (JOB, []) => Some(Self::Job(JobId(number))),
            (READY, [priority]) => Some(Self::Ready(u8::MAX - priority, JobId(number))),
            (READY, [priority, placed_at @ ..]) => Some(Self::ReadyRequest {
                priority: u8::MAX - priority,
                placed_at: u64::from_be_bytes(placed_at.try_into().ok()?),
                job: JobId(number),
            }),
            (BLOCKED, [length, key @ ..]) if key.len() == usize::from(*length) => {
                Some(Self::Blocked(name(key)?, JobId(number)))
            }
            (WAITING, []) => claim().map(Self::Waiting),
            (CLAIM, []) => claim().map(Self::Claim),
            (FAILED, []) => Some(Self::Failed(JobId(number))),
            (RESULT, []) => Some(Self::Result(JobId(number))),
            (KEPT, pusher) => Some(Self::Kept(pusher.into(), number)),
            (REQUEST, []) => Some(Self::Request(JobId(number))),
            (LINE, pusher) => Some(Self::Line(pusher.into(), JobId(number))),
            (OUTCOME, []) => Some(Self::Outcome(JobId(number))),
            (UNSTORED, pusher) => Some(Self::Unstored(pusher.into(), JobId(number))),
            (DECLINED_BY, []) => Some(Self::DeclinedBy(JobId(number))),
            (DECLINERS, []) => Some(Self::Decliners(number)),
            (DECLINED, [group @ .., priority]) => Some(Self::Declined {
                group: u64::from_be_bytes(group.try_into().ok()?),
                priority: u8::MAX - priority,
                job: JobId(number),
            }),
            _ => None,
        }
    }
}

/// Returns whether a slot is valid, apart from its lifetime. Snapshots are checked with it.
pub(crate) fn is_valid(slot: &Slot) -> bool {
    match Key::decode(&slot.key) {
        Some(Key::Job(_)) => decode::<Job>(&slot.value).is_some(),
        Some(Key::Waiting(_)) => decode::<WaitingClaim>(&slot.value).is_some(),
        Some(Key::Claim(_)) => decode::<Vec<JobId>>(&slot.value).is_some(),
        Some(
            Key::Ready(..)
            | Key::ReadyRequest { .. }
            | Key::Blocked(..)
            | Key::Turn(_)
            | Key::Failed(_)
            | Key::Line(..)
            | Key::Unstored(..)
            | Key::Aside(_)
            | Key::AsideByUser(_)
            | Key::Unfinished
            | Key::Declined { .. },
        ) => slot.value.is_empty(),
        Some(Key::DeclinedBy(_) | Key::Decliners(_)) => decode::<Vec<u64>>(&slot.value).is_some(),
        Some(Key::Result(_)) => decode::<KeptResult>(&slot.value).is_some(),
        Some(Key::Kept(..)) => decode::<u64>(&slot.value).is_some(),
        Some(Key::Request(_)) => decode::<Request>(&slot.value).is_some(),
        Some(Key::Account(_)) => decode::<Account>(&slot.value).is_some(),
        Some(Key::Outcome(_)) => decode::<KeptOutcome>(&slot.value).is_some(),
        None => false,
    }
}

/// Returns whether the slot with this key can have this lifetime.
pub(crate) fn is_valid_lifetime(key: &[u8], lifetime: Lifetime) -> bool {
    match Key::decode(key) {
        Some(
            Key::Job(_)
            | Key::Result(_)
            | Key::Kept(..)
            | Key::Request(_)
            | Key::Outcome(_)
            | Key::Unfinished,
        ) => lifetime.owner().is_none(),
        Some(Key::Waiting(_) | Key::Claim(_)) => lifetime.process().is_some(),
        Some(_) | None => lifetime == Lifetime::Unlimited,
    }
}

/// A ready job, and the key that orders it.
pub(super) struct Listed {
    pub(super) key: Key,
    pub(super) job: JobId,
}

impl Listed {
    fn decode(bytes: &[u8]) -> Option<Self> {
        let key = Key::decode(bytes)?;
        let (Key::Ready(_, job) | Key::ReadyRequest { job, .. }) = key else { return None };
        Some(Self { key, job })
    }
}

/// Returns the first ready job that is not set aside.
pub(super) fn first_ready(jobs: CollectionRef<'_>) -> Option<Listed> {
    Listed::decode(jobs.first_key(&[READY])?)
}

pub(super) fn first_aside(jobs: CollectionRef<'_>) -> Option<Listed> {
    Listed::decode(&jobs.first_key(&[ASIDE])?[1..])
}

pub(super) fn first_aside_of(jobs: CollectionRef<'_>, pusher: &[u8]) -> Option<Listed> {
    let prefix = [&[ASIDE_BY_USER], pusher].concat();
    Listed::decode(&jobs.first_key(&prefix)?[prefix.len()..])
}

/// Returns whether at least this many results of an encoded pusher wait for room.
pub(super) fn has_unstored(jobs: CollectionRef<'_>, pusher: &[u8], count: usize) -> bool {
    jobs.with_prefix([&[UNSTORED], pusher].concat().into()).take(count).count() == count
}

/// Returns the first claim that waits.
pub(super) fn first_waiting(jobs: CollectionRef<'_>) -> Option<JobClaim> {
    if let Key::Waiting(claim) = first(jobs, &[WAITING])? { Some(claim) } else { None }
}

/// Returns the first waiting claim that takes jobs which are set aside. O(n) for *n* idle workers.
pub(super) fn first_manual_claim(jobs: CollectionRef<'_>) -> Option<JobClaim> {
    jobs.with_prefix([WAITING][..].into()).find_map(|slot| {
        let Key::Waiting(claim) = Key::decode(&slot.key)? else { return None };
        (decode::<WaitingClaim>(&slot.value)?.limit != WORKER_LIMIT).then_some(claim)
    })
}

/// Returns the waiting claims in their order, with their processes.
pub(super) fn waiting_claims(
    jobs: CollectionRef<'_>,
) -> impl Iterator<Item = (JobClaim, Identity)> {
    jobs.with_prefix([WAITING][..].into()).filter_map(move |slot| {
        let Key::Waiting(claim) = Key::decode(&slot.key)? else { return None };
        Some((claim, jobs.lifetime(&slot.key)?.process()?))
    })
}

/// Returns the groups of declined jobs, with their decliners.
pub(super) fn groups_of_decliners<T: DeserializeOwned>(
    jobs: CollectionRef<'_>,
) -> impl Iterator<Item = (u64, T)> {
    jobs.with_prefix([DECLINERS][..].into()).filter_map(|slot| {
        let Key::Decliners(group) = Key::decode(&slot.key)? else { return None };
        Some((group, decode(&slot.value)?))
    })
}

/// Returns the first job of such a group, with its priority.
pub(super) fn first_declined(jobs: CollectionRef<'_>, group: u64) -> Option<(u8, JobId)> {
    let Key::Declined { priority, job, .. } = first(jobs, &encoded(DECLINED, &[], group))? else {
        return None;
    };
    Some((priority, job))
}

/// Returns the first job that waits for others with this ordering key.
pub(super) fn first_blocked(jobs: CollectionRef<'_>, ordering_key: &Name) -> Option<JobId> {
    if let Key::Blocked(_, job) = first(jobs, &blocked(ordering_key))? { Some(job) } else { None }
}

/// Returns the lowest offset among the kept results of an encoded pusher.
pub(super) fn first_kept(jobs: CollectionRef<'_>, pusher: &[u8]) -> Option<u64> {
    if let Key::Kept(_, offset) = first(jobs, &[&[KEPT], pusher].concat())? {
        Some(offset)
    } else {
        None
    }
}

/// Returns the first request that waits for a place of an encoded pusher.
pub(super) fn first_in_line(jobs: CollectionRef<'_>, pusher: &[u8]) -> Option<JobId> {
    if let Key::Line(_, job) = first(jobs, &[&[LINE], pusher].concat())? { Some(job) } else { None }
}

/// Returns the bytes that stand for a pusher in keys. Those of no other pusher begin with them.
pub(super) fn encode_pusher(pusher: &Pusher) -> Bytes {
    Bytes::from(postcard::to_vec(pusher).expect("it serialises into memory"))
}

/// Returns whether a ticket belongs to a job with this origin, and whether its reader may see that job.
pub(super) fn may_read(ticket: JobTicket, limited_user: Option<&[u8]>, origin: &Origin) -> bool {
    let is_permitted = match (limited_user, &origin.pusher) {
        (None, _) => true,
        (Some(reader), Pusher::Limited { user }) => reader == user.as_bytes(),
        (Some(_), Pusher::Trusted { .. } | Pusher::Unknown) => false,
    };
    is_permitted && origin.asked_at == Some(ticket.asked_at)
}

/// Returns the number of jobs. O(1).
pub(crate) fn len(jobs: CollectionRef<'_>) -> u64 {
    jobs.job_totals().counts.total() as u64
}

/// Adds a slot to the totals of its queue.
pub(crate) fn count(totals: &mut JobTotals, added: &KeyValue) {
    count_with_state(totals, added, state_in(added).as_ref());
}

fn count_with_state(totals: &mut JobTotals, added: &KeyValue, state: Option<&JobState>) {
    if let Some(state) = state {
        *totals.counts.of(state) += 1;
    }
    if let Some(count) = counter_of(totals, added) {
        *count += 1;
    }
    totals.result_bytes += result_bytes(added);
}

/// Returns all jobs, ordered by their id.
pub(super) fn jobs(jobs: CollectionRef<'_>) -> impl Iterator<Item = (JobId, Job)> {
    jobs.with_prefix([JOB][..].into()).filter_map(|slot| {
        let Key::Job(id) = Key::decode(&slot.key)? else { return None };
        Some((id, decode(&slot.value)?))
    })
}

/// Returns the ids of the jobs without attempts left.
pub(super) fn failed(jobs: CollectionRef<'_>) -> impl Iterator<Item = JobId> {
    let slots = jobs.with_prefix([FAILED][..].into());
    slots.filter_map(
        |slot| {
            if let Key::Failed(job) = Key::decode(&slot.key)? { Some(job) } else { None }
        },
    )
}

/// Returns the value of a slot.
pub(super) fn read<T: DeserializeOwned>(jobs: CollectionRef<'_>, key: &Key) -> Option<T> {
    decode(jobs.entry(&key.encode())?.value())
}

/// Writes a slot. The slots of jobs only change here and in [`remove`], which keep the totals.
pub(super) fn write(
    jobs: &mut CollectionMut<'_>,
    key: &Key,
    value: &impl SlotValue,
    expiry: Expiry,
) {
    let mut encoded = Vec::with_capacity(USUAL_BYTES);
    Writer(&mut encoded).data(value);
    let entry = KeyValue::new(&key.encode(), &encoded);

    count_with_state(jobs.job_totals_mut(), &entry, value.job_state());
    if let Some(old) = jobs.write(entry, expiry) {
        uncount(jobs.job_totals_mut(), &old);
    }
}

/// Removes a slot. Returns whether it existed.
pub(super) fn remove(jobs: &mut CollectionMut<'_>, key: &Key) -> bool {
    let Some(old) = jobs.remove(&key.encode()) else { return false };
    uncount(jobs.job_totals_mut(), &old);
    true
}

/// Returns the size of a slot if it belongs to a result, and otherwise 0.
pub(super) fn result_bytes(entry: &KeyValue) -> u64 {
    match entry.key().first() {
        Some(&(RESULT | KEPT | OUTCOME)) => size_of_slot(entry.encoded()),
        Some(_) | None => 0,
    }
}

/// Decodes the value of a slot.
pub(super) fn decode<T: DeserializeOwned>(value: &[u8]) -> Option<T> {
    postcard::from_bytes(value).ok()
}

fn unless_missing<'de, D: Deserializer<'de>>(rest: D) -> Result<Option<Origin>, D::Error> {
    Ok(Option::deserialize(rest).unwrap_or(None))
}

/// Returns the state of the job in a slot, without copying its value.
pub(super) fn state_in(entry: &KeyValue) -> Option<JobState> {
    let value = entry.key().starts_with(&[JOB]).then(|| entry.value())?;
    postcard::from_bytes::<Job<&[u8]>>(value).ok().map(|job| job.state)
}

fn uncount(totals: &mut JobTotals, removed: &KeyValue) {
    if let Some(state) = state_in(removed) {
        *totals.counts.of(&state) -= 1;
    }
    if let Some(count) = counter_of(totals, removed) {
        *count -= 1;
    }
    totals.result_bytes -= result_bytes(removed);
}

fn counter_of<'a>(totals: &'a mut JobTotals, entry: &KeyValue) -> Option<&'a mut u64> {
    match *entry.key().first()? {
        REQUEST => Some(&mut totals.requests),
        UNSTORED => Some(&mut totals.waiting_results),
        ASIDE => Some(&mut totals.set_aside),
        DECLINED_BY => Some(&mut totals.declined),
        DECLINED => Some(&mut totals.undecodable),
        _ => None,
    }
}

fn first(jobs: CollectionRef<'_>, prefix: &[u8]) -> Option<Key> {
    Key::decode(jobs.first_key(prefix)?)
}

fn encoded(kind: u8, middle: &[u8], number: u64) -> Vec<u8> {
    let mut key = Vec::with_capacity(1 + middle.len() + size_of::<u64>());
    key.push(kind);
    key.extend_from_slice(middle);
    key.extend_from_slice(&number.to_be_bytes());
    key
}

/// Returns how the keys of blocked jobs with this ordering key begin.
fn blocked(ordering_key: &Name) -> Vec<u8> {
    let text = ordering_key.as_str().as_bytes();
    let length = u8::try_from(text.len()).expect("a name has at most 255 bytes");
    [&[BLOCKED, length], text].concat()
}

fn name(bytes: &[u8]) -> Option<Name> {
    Name::new(core::str::from_utf8(bytes).ok()?).ok()
}

/// How long a result is kept. Changing it requires a new format version.
pub(super) const KEPT_TICKS: u64 = 12_000;

/// Enough for the values of most slots.
const USUAL_BYTES: usize = 512;

const JOB: u8 = b'j';
const READY: u8 = b'r';
const BLOCKED: u8 = b'b';
const TURN: u8 = b't';
const WAITING: u8 = b'w';
const CLAIM: u8 = b'c';
const FAILED: u8 = b'f';
const RESULT: u8 = b'a';
const KEPT: u8 = b'k';
const REQUEST: u8 = b'q';
const LINE: u8 = b'l';
const ACCOUNT: u8 = b'u';
const OUTCOME: u8 = b'o';
const UNSTORED: u8 = b'n';
const ASIDE: u8 = b's';
const ASIDE_BY_USER: u8 = b'p';
const UNFINISHED: u8 = b'e';
const DECLINED_BY: u8 = b'y';
const DECLINERS: u8 = b'g';
const DECLINED: u8 = b'd';
