//! The replicated state of a job queue.
//!
//! Ready jobs and waiting claims never exist at the same time: after each change, the first jobs go
//! to the first claims. Only a request that is about to expire delays that, and workers skip the jobs of some users; see `ready.rs`.
//! A process also skips the jobs that it has declined; see `declined.rs`.

use alloc::string::String;
use alloc::vec::Vec;

use super::ready::{self, Claimer, Search};
use super::slots::{
    Ending, Job, Key, Request, WaitingClaim, WorkerClaim, decode, first_blocked, may_read, read,
    remove, write,
};
use super::{declined, results, service_jobs};
use crate::commands::{
    Answer, AnswerData, ChangeKind, Expiry, JobClaim, JobFailure, JobId, JobOptions, JobReceipt,
    JobState, JobTicket, JobsChange, JobsCommand, MAX_CLAIMED, Origin, Pusher, WORKER_LIMIT,
};
use crate::tables::{CollectionMut, CollectionRef};
use crate::types::{Bytes, Identity, Lifetime, Name, Owner};

/// What the rest of the state contributes to a command.
#[derive(Clone, Copy, Default)]
pub(crate) struct Context {
    /// If the command ends a failed attempt, that attempt does not count.
    pub(crate) is_excused: bool,
    /// If the command pushes a job and names no pusher, the job records a trusted one.
    pub(crate) is_trusted: bool,
    /// Whether the claims of workers differ from manual ones in this format version.
    pub(crate) has_worker_claims: bool,
}

/// What [`expire`] has ended.
#[derive(Clone, Copy, Default)]
pub(crate) struct Expired {
    pub(crate) slots: u64,
    /// The requests that no worker has got.
    pub(crate) requests: u64,
}

/// Executes a command.
pub(crate) fn apply(
    jobs: &mut CollectionMut<'_>,
    command: &JobsCommand,
    context: Context,
) -> Answer {
    let Context { is_excused, is_trusted, has_worker_claims } = context;
    let unnamed = is_trusted.then_some(Pusher::Trusted { user: None });

    let answer = match command {
        JobsCommand::Push { value, options } => {
            let origin = unnamed.map(|pusher| Origin { pusher, asked_at: None });
            AnswerData::Count(push(jobs, value, options, origin, None).0)
        }
        JobsCommand::PushAs { value, options, pusher } => {
            let origin = Origin { pusher: Pusher::clone(pusher), asked_at: None };
            AnswerData::Count(push(jobs, value, options, Some(origin), None).0)
        }
        JobsCommand::Ask { value, options, pusher } => {
            ask(jobs, value, options, pusher.as_deref().cloned().or(unnamed), None)
        }
        JobsCommand::Request { value, options, deadline, pusher } => {
            ask(jobs, value, options, pusher.as_deref().cloned().or(unnamed), Some(*deadline))
        }
        JobsCommand::Forget { ticket, pusher } => {
            AnswerData::Flag(forget(jobs, *ticket, pusher.as_deref()))
        }
        JobsCommand::Claim { owner, limit, ticks, waits } => {
            let least = if has_worker_claims && *waits { WORKER_LIMIT } else { 1 };
            let request = WaitingClaim { limit: (*limit).clamp(least, MAX_CLAIMED), ticks: *ticks };
            claim(jobs, *owner, request, *waits)
        }
        JobsCommand::Release(claim) => AnswerData::Flag(release(jobs, *claim)),
        JobsCommand::Complete(receipt) => AnswerData::Flag(complete(jobs, *receipt, None)),
        JobsCommand::Answer { receipt, result } => {
            AnswerData::Flag(complete(jobs, *receipt, Some(result)))
        }
        JobsCommand::Retry { receipt, delay, reason } => {
            AnswerData::Flag(retry(jobs, *receipt, *delay, reason, is_excused))
        }
        JobsCommand::Decline { receipt, reason } => {
            AnswerData::Flag(decline(jobs, *receipt, reason))
        }
        JobsCommand::Extend { receipt, ticks } => {
            let found = job_of(jobs.as_ref(), *receipt);
            if let Some(job) = &found
                && ready::refused(jobs.as_ref(), *receipt, job) != Some(Claimer::Worker)
            {
                write(jobs, &Key::Job(receipt.job), job, Expiry::After(*ticks));
            }
            AnswerData::Flag(found.is_some())
        }
        JobsCommand::Remove(id) => AnswerData::Flag(remove_job(jobs, *id, None)),
        JobsCommand::RetryFailed(id) => AnswerData::Flag(retry_failed(jobs, *id)),
    };
    serve_claims(jobs);
    Answer(answer)
}

/// Ends up to `limit` delays, attempts, requests and slots of results whose deadline has passed.
pub(crate) fn expire(jobs: &mut CollectionMut<'_>, limit: u64) -> Expired {
    let mut expired = Expired::default();
    while expired.slots < limit
        && let Some(key) = jobs.first_expired().and_then(|entry| Key::decode(entry.key()))
    {
        expired.slots += 1;
        if let Key::Job(id) = key {
            expire_job(jobs, id);
        } else if let Key::Request(id) = key {
            let request =
                service_jobs::find(jobs.as_ref(), id).expect("the slots of jobs are valid");
            expired.requests += u64::from(!request.may_have_run);
            stop_request(jobs, id, request);
        } else if let Key::Outcome(id) = key {
            service_jobs::remove_outcome(jobs, id);
        } else {
            remove(jobs, &key);
        }
    }
    serve_claims(jobs);
    expired
}

/// Ends claims of a process run that has ended, until they have had `limit` jobs together. Returns
/// how many claims and jobs there were, or `limit` if there were more.
pub(crate) fn remove_owned(jobs: &mut CollectionMut<'_>, owner: Identity, limit: u64) -> u64 {
    let mut removed = 0;
    while removed < limit
        && let Some(claim) = jobs.remove_owned(owner.into())
    {
        removed += 1;
        let is_waiting = matches!(Key::decode(claim.key()), Some(Key::Waiting(_)));
        let claimed: Vec<JobId> = if is_waiting { Vec::new() } else { ids(claim.value()) };
        for id in claimed {
            if let Some(job) = read(jobs.as_ref(), &Key::Job(id)) {
                end_attempt(jobs, id, job, JobFailure::ProcessEnded, 0);
            }
            removed += 1;
        }
    }
    serve_claims(jobs);
    removed.min(limit)
}

fn expire_job(jobs: &mut CollectionMut<'_>, id: JobId) {
    let job: Job = read(jobs.as_ref(), &Key::Job(id)).expect("the slots of jobs are valid");
    match job.state {
        JobState::Claimed(claim) => {
            leave_claim(jobs, claim, id);
            end_attempt(jobs, id, job, JobFailure::TimedOut, 0);
        }
        JobState::Delayed => admit(jobs, id, job, Expiry::Never),
        JobState::Ready | JobState::Blocked | JobState::Failed(_) => {
            write(jobs, &Key::Job(id), &job, Expiry::Never);
        }
    }
}

/// Removes a request or its outcome, unless it belongs to another user than a limited pusher.
fn forget(jobs: &mut CollectionMut<'_>, ticket: JobTicket, pusher: Option<&Pusher>) -> bool {
    let limited_user = match pusher {
        Some(Pusher::Limited { user }) => Some(user.as_bytes()),
        Some(Pusher::Trusted { .. }) | None => None,
        Some(Pusher::Unknown) => return false,
    };

    let origin = read::<Job>(jobs.as_ref(), &Key::Job(ticket.job)).and_then(|job| job.origin);
    if origin.is_some_and(|origin| may_read(ticket, limited_user, &origin))
        && let Some(request) = service_jobs::find(jobs.as_ref(), ticket.job)
    {
        stop_request(jobs, ticket.job, Request { is_forgotten: true, ..request });
        return true;
    }
    service_jobs::forget_outcome(jobs, ticket, limited_user)
}

/// Lets no further worker get a request. One that has it may finish.
fn stop_request(jobs: &mut CollectionMut<'_>, id: JobId, request: Request) {
    write(jobs, &Key::Request(id), &Request { is_last_attempt: true, ..request }, Expiry::Never);

    let job = read::<Job>(jobs.as_ref(), &Key::Job(id));
    if !job.is_some_and(|job| matches!(job.state, JobState::Claimed(_))) {
        remove_job(jobs, id, (!request.may_have_run).then_some(Ending::Expired));
    }
}

fn ask(
    jobs: &mut CollectionMut<'_>,
    value: &Bytes,
    options: &JobOptions,
    pusher: Option<Pusher>,
    deadline: Option<u64>,
) -> AnswerData {
    let asked_at = jobs.index();
    let origin = Origin { pusher: pusher.unwrap_or_default(), asked_at: Some(asked_at) };
    let job = push(jobs, value, options, Some(origin), deadline);
    AnswerData::Keys([Bytes::copy_from(&JobTicket { job, asked_at }.to_bytes())].into())
}

/// Adds a job. With a deadline, it is a request.
fn push(
    jobs: &mut CollectionMut<'_>,
    value: &Bytes,
    options: &JobOptions,
    origin: Option<Origin>,
    deadline: Option<u64>,
) -> JobId {
    let id = JobId(jobs.next_position());
    let job = Job {
        value: value.clone(),
        priority: options.priority,
        attempts: 0,
        max_attempts: options.max_attempts,
        ordering_key: options.ordering_key.clone(),
        state: JobState::Ready,
        origin,
    };
    report(jobs, JobsChange::Pushed { job: id, value: value.clone() });
    if let Some(deadline) = deadline {
        service_jobs::open(jobs, id, &job.pusher(), deadline);
    }
    enqueue(jobs, id, job, options.delay);
    id
}

/// Adds a job that no worker has. It may have to wait for others with the same ordering key.
fn enqueue(jobs: &mut CollectionMut<'_>, id: JobId, mut job: Job, delay: u64) {
    if let Some(name) = &job.ordering_key {
        let turn = Key::Turn(name.clone());
        if jobs.as_ref().entry(&turn.encode()).is_some() {
            write(jobs, &Key::Blocked(name.clone(), id), &(), Expiry::Never);
            job.state = JobState::Blocked;
            return write(jobs, &Key::Job(id), &job, after(delay));
        }
        write(jobs, &turn, &(), Expiry::Never);
    }
    admit(jobs, id, job, after(delay));
}

/// Makes a job ready, or lets it wait until its deadline or for a place. No earlier job with its ordering key is left.
fn admit(jobs: &mut CollectionMut<'_>, id: JobId, mut job: Job, expiry: Expiry) {
    job.state = if expiry != Expiry::Never {
        JobState::Delayed
    } else if service_jobs::take_place(jobs, id, &job) {
        JobState::Ready
    } else {
        JobState::Blocked
    };
    write(jobs, &Key::Job(id), &job, expiry);
    if job.state == JobState::Ready {
        write(jobs, &service_jobs::ready_key(jobs.as_ref(), id, &job), &(), Expiry::Never);
    }
}

fn claim(
    jobs: &mut CollectionMut<'_>,
    owner: Option<Identity>,
    request: WaitingClaim,
    waits: bool,
) -> AnswerData {
    let declined = owner.and_then(|owner| declined::first_for(jobs.as_ref(), owner));
    if !waits && declined.is_none() && ready::first_job(jobs).is_none() {
        return AnswerData::Nothing;
    }

    let claim = JobClaim(jobs.index());
    write(jobs, &Key::Waiting(claim), &request, Expiry::WithOwner(owner.map(Owner::from)));
    if let Some((priority, id)) = declined {
        if !declined::comes_first(jobs.as_ref(), priority) {
            serve_claims(jobs);
        }
        serve_declined(jobs, claim, id);
    }
    AnswerData::Index(jobs.index())
}

/// Gives a declined job to a claim, if that still waits.
fn serve_declined(jobs: &mut CollectionMut<'_>, claim: JobClaim, id: JobId) {
    let Some(job) = read::<Job>(jobs.as_ref(), &Key::Job(id)) else { return };
    let Some((owner, request)) = end_wait(jobs, claim) else { return };
    declined::unlist(jobs, id, &job);
    begin_attempt(jobs, id, job, claim, request);
    grant(jobs, claim, owner, request, Vec::from([id]));
}

/// Removes a waiting claim. Returns it, unless its process has ended.
fn end_wait(jobs: &mut CollectionMut<'_>, claim: JobClaim) -> Option<(Identity, WaitingClaim)> {
    let key = Key::Waiting(claim).encode();
    let owner = jobs.as_ref().lifetime(&key).and_then(Lifetime::process);
    let request = jobs.remove(&key).and_then(|entry| decode(entry.value()));
    owner.filter(|owner| !jobs.has_ended(*owner)).zip(request)
}

/// Gives the first jobs to the first claims, and removes those of processes that have ended.
fn serve_claims(jobs: &mut CollectionMut<'_>) {
    let mut search = Search::new();
    while let Some(claim) = search.next_claim(jobs) {
        if let Some((owner, request)) = end_wait(jobs, claim) {
            serve(jobs, &mut search, claim, owner, request);
        }
    }
}

fn serve(
    jobs: &mut CollectionMut<'_>,
    search: &mut Search,
    claim: JobClaim,
    owner: Identity,
    request: WaitingClaim,
) {
    let mut claimed = Vec::new();
    while (claimed.len() as u64) < request.limit.max(1)
        && let Some(listed) = search.next_job(jobs, request)
    {
        let id = listed.job;
        let job = read::<Job>(jobs.as_ref(), &Key::Job(id));
        ready::unlist(jobs, &listed.key, job.as_ref());

        let Some(job) = job else { continue };
        begin_attempt(jobs, id, job, claim, request);
        claimed.push(id);
    }
    grant(jobs, claim, owner, request, claimed);
}

fn begin_attempt(
    jobs: &mut CollectionMut<'_>,
    id: JobId,
    mut job: Job,
    claim: JobClaim,
    request: WaitingClaim,
) {
    job.attempts += 1;
    job.state = JobState::Claimed(claim);
    write(jobs, &Key::Job(id), &job, Expiry::After(request.ticks));

    service_jobs::on_claimed(jobs, id, &job);
    advance_line(jobs, &job);
}

/// Records that a claim has got its jobs.
fn grant(
    jobs: &mut CollectionMut<'_>,
    claim: JobClaim,
    owner: Identity,
    request: WaitingClaim,
    claimed: Vec<JobId>,
) {
    let owned = Expiry::WithOwner(Some(owner.into()));
    if request.limit == WORKER_LIMIT {
        let value = WorkerClaim { jobs: claimed.clone(), is_of_worker: true };
        write(jobs, &Key::Claim(claim), &value, owned);
    } else {
        write(jobs, &Key::Claim(claim), &claimed, owned);
    }
    report(jobs, JobsChange::Claimed { claim, owner, jobs: claimed });
}

fn complete(jobs: &mut CollectionMut<'_>, receipt: JobReceipt, result: Option<&Bytes>) -> bool {
    let Some(job) = job_of(jobs.as_ref(), receipt) else { return false };
    leave_claim(jobs, receipt.claim, receipt.job);
    ready::on_attempt_ended(jobs, receipt.job, &job);
    remove(jobs, &Key::Job(receipt.job));
    declined::forget(jobs, receipt.job, &job);
    if service_jobs::find(jobs.as_ref(), receipt.job).is_some() {
        close_request(jobs, receipt.job, &job, Some(Ending::Completed(result.cloned())));
    } else if let Some(origin) = job.origin.filter(|origin| origin.asked_at.is_some()) {
        results::keep(jobs, receipt.job, origin, result.cloned());
    }
    report(jobs, JobsChange::Completed { job: receipt.job });
    pass_turn(jobs, job.ordering_key.as_ref());
    true
}

fn retry(
    jobs: &mut CollectionMut<'_>,
    receipt: JobReceipt,
    delay: u64,
    reason: &str,
    is_excused: bool,
) -> bool {
    let Some(mut job) = job_of(jobs.as_ref(), receipt) else { return false };
    let is_excused =
        is_excused || ready::refused(jobs.as_ref(), receipt, &job) == Some(Claimer::Manual);
    job.attempts = job.attempts.saturating_sub(is_excused.into());
    leave_claim(jobs, receipt.claim, receipt.job);
    end_attempt(jobs, receipt.job, job, JobFailure::Reported(String::from(reason)), delay);
    true
}

fn decline(jobs: &mut CollectionMut<'_>, receipt: JobReceipt, reason: &str) -> bool {
    let JobReceipt { claim, job: id } = receipt;
    let owner = jobs.as_ref().lifetime(&Key::Claim(claim).encode()).and_then(Lifetime::process);
    let Some((mut job, owner)) = job_of(jobs.as_ref(), receipt).zip(owner) else { return false };
    leave_claim(jobs, claim, id);

    let next_claim = declined::record(jobs, id, owner);
    let is_request = service_jobs::find(jobs.as_ref(), id).is_some();
    let cannot_wait = is_request && (next_claim.is_none() || !may_return(jobs.as_ref(), id));
    if cannot_wait || declined::has_too_many(jobs.as_ref(), id) {
        end_attempt(jobs, id, job, JobFailure::Reported(reason.into()), 0);
        return true;
    }

    ready::on_attempt_ended(jobs, id, &job);
    let public = if job.is_asked() { String::new() } else { reason.into() };
    report(jobs, JobsChange::Returned { job: id, failure: JobFailure::Reported(public) });

    job.attempts = job.attempts.saturating_sub(1);
    job.state = JobState::Ready;
    write(jobs, &Key::Job(id), &job, Expiry::Never);
    declined::list(jobs, id, &job);
    if let Some(next_claim) = next_claim {
        serve_declined(jobs, next_claim, id);
    }
    true
}

/// Ends an attempt that has failed.
fn end_attempt(
    jobs: &mut CollectionMut<'_>,
    id: JobId,
    mut job: Job,
    failure: JobFailure,
    delay: u64,
) {
    ready::on_attempt_ended(jobs, id, &job);

    // Limited clients may follow the changes, and the reason is only for the user who has asked.
    let is_reported = matches!(failure, JobFailure::Reported(_));
    let is_private = job.is_asked() && is_reported;
    let public = if is_private { JobFailure::Reported(String::new()) } else { failure.clone() };

    // A request only runs again after a fault of its worker.
    let is_request = service_jobs::find(jobs.as_ref(), id).is_some();
    let may_repeat = !(is_request && is_reported) && job.attempts < job.max_attempts;
    if may_repeat && may_return(jobs.as_ref(), id) {
        report(jobs, JobsChange::Returned { job: id, failure: public });
        return admit(jobs, id, job, after(delay));
    }

    job.state = JobState::Failed(failure);
    write(jobs, &Key::Job(id), &job, Expiry::Never);
    write(jobs, &Key::Failed(id), &(), Expiry::Never);
    report(jobs, JobsChange::Failed { job: id, value: job.value, failure: public });
    pass_turn(jobs, job.ordering_key.as_ref());
    if is_request {
        remove_job(jobs, id, is_reported.then_some(Ending::Failed));
    }
}

/// Returns whether a job that a worker has had may go to another one.
fn may_return(jobs: CollectionRef<'_>, id: JobId) -> bool {
    service_jobs::find(jobs, id).is_none_or(|request| !request.is_last_attempt)
}

/// Ends a job's request, if it is one.
fn close_request(jobs: &mut CollectionMut<'_>, id: JobId, job: &Job, ending: Option<Ending>) {
    if let Some(request) = service_jobs::find(jobs.as_ref(), id) {
        service_jobs::close(jobs, id, job, request, ending);
        advance_line(jobs, job);
    }
}

/// Lets the next request of a job's user take a place that has become free.
fn advance_line(jobs: &mut CollectionMut<'_>, job: &Job) {
    if jobs.as_ref().job_totals().requests > 0
        && let Some(next) = service_jobs::leave_line(jobs, &job.pusher())
        && let Some(job) = read(jobs.as_ref(), &Key::Job(next))
    {
        admit(jobs, next, job, Expiry::Never);
    }
}

fn release(jobs: &mut CollectionMut<'_>, claim: JobClaim) -> bool {
    if remove(jobs, &Key::Waiting(claim)) {
        return true;
    }
    let Some(entry) = jobs.remove(&Key::Claim(claim).encode()) else { return false };
    report(jobs, JobsChange::Released { claim });
    for id in ids(entry.value()) {
        if let Some(mut job) = read::<Job>(jobs.as_ref(), &Key::Job(id)) {
            ready::on_attempt_ended(jobs, id, &job);
            job.attempts = job.attempts.saturating_sub(1);
            admit(jobs, id, job, Expiry::Never);
            if !may_return(jobs.as_ref(), id) {
                remove_job(jobs, id, None);
            }
        }
    }
    true
}

/// Removes a job in any state. If it is a request, its pusher can then read `ending`.
fn remove_job(jobs: &mut CollectionMut<'_>, id: JobId, ending: Option<Ending>) -> bool {
    let Some(job) = read::<Job>(jobs.as_ref(), &Key::Job(id)) else { return false };
    remove(jobs, &Key::Job(id));
    declined::forget(jobs, id, &job);
    report(jobs, JobsChange::Removed { job: id });

    let mut has_turn = true;
    match (&job.state, &job.ordering_key) {
        // A request that waits for a place already has its turn.
        (JobState::Blocked, Some(name)) => {
            has_turn = !remove(jobs, &Key::Blocked(name.clone(), id))
        }
        (JobState::Failed(_), _) => {
            remove(jobs, &Key::Failed(id));
            has_turn = false;
        }
        (JobState::Ready, _) => {
            ready::unlist(jobs, &service_jobs::ready_key(jobs.as_ref(), id, &job), Some(&job))
        }
        (JobState::Claimed(claim), _) => {
            leave_claim(jobs, *claim, id);
            ready::on_attempt_ended(jobs, id, &job);
        }
        (JobState::Delayed | JobState::Blocked, _) => {}
    }

    close_request(jobs, id, &job, ending);
    if has_turn {
        pass_turn(jobs, job.ordering_key.as_ref());
    }
    true
}

fn retry_failed(jobs: &mut CollectionMut<'_>, id: JobId) -> bool {
    if !remove(jobs, &Key::Failed(id)) {
        return false;
    }
    let Some(mut job) = read::<Job>(jobs.as_ref(), &Key::Job(id)) else { return false };
    job.attempts = 0;
    report(jobs, JobsChange::Retried { job: id });
    enqueue(jobs, id, job, 0);
    true
}

/// Returns whether an attempt has not ended.
pub(crate) fn is_valid(jobs: CollectionRef<'_>, receipt: JobReceipt) -> bool {
    job_of(jobs, receipt).is_some()
}

/// Returns the job of an attempt that has not ended.
fn job_of(jobs: CollectionRef<'_>, receipt: JobReceipt) -> Option<Job> {
    let job: Job = read(jobs, &Key::Job(receipt.job))?;
    (job.state == JobState::Claimed(receipt.claim)).then_some(job)
}

/// Removes a job from its claim, and the claim after its last job.
fn leave_claim(jobs: &mut CollectionMut<'_>, claim: JobClaim, job: JobId) {
    let key = Key::Claim(claim);
    let mut claimed: Vec<JobId> = read(jobs.as_ref(), &key).unwrap_or_default();
    claimed.retain(|id| *id != job);
    if claimed.is_empty() {
        remove(jobs, &key);
    } else {
        write(jobs, &key, &claimed, Expiry::Unchanged);
    }
}

/// Lets the next job with an ordering key continue.
fn pass_turn(jobs: &mut CollectionMut<'_>, ordering_key: Option<&Name>) {
    let Some(name) = ordering_key else { return };
    let Some(id) = first_blocked(jobs.as_ref(), name) else {
        remove(jobs, &Key::Turn(name.clone()));
        return;
    };
    remove(jobs, &Key::Blocked(name.clone(), id));
    let Some(job) = read(jobs.as_ref(), &Key::Job(id)) else { return };
    let lifetime = jobs.as_ref().lifetime(&Key::Job(id).encode());
    let is_delayed = lifetime.and_then(|lifetime| lifetime.deadline()).is_some();
    admit(jobs, id, job, if is_delayed { Expiry::Unchanged } else { Expiry::Never });
}

fn after(delay: u64) -> Expiry {
    if delay == 0 { Expiry::Never } else { Expiry::After(delay) }
}

fn ids(value: &[u8]) -> Vec<JobId> {
    decode(value).expect("the slots of jobs are valid")
}

fn report(jobs: &mut CollectionMut<'_>, change: JobsChange) {
    jobs.report(ChangeKind::Jobs(change));
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;
    use crate::commands::CollectionKind;
    use crate::tables::Collections;
    use crate::tables::testing::edited;
    use crate::types::{Incarnation, Index, Life, NodeId, Peer};

    const NAME: (&str, CollectionKind) = ("j", CollectionKind::Jobs);

    fn owner(id: u64) -> Identity {
        let peer = Peer { id: NodeId::new(id), incarnation: Incarnation::new(1) };
        Identity { peer, life: Life::FIRST }
    }

    fn push(priority: u8, key: Option<&str>, delay: u64) -> JobsCommand {
        let ordering_key = key.map(|key| Name::new(key).expect("short"));
        let options = JobOptions { delay, priority, max_attempts: 2, ordering_key };
        JobsCommand::Push { value: b"v"[..].into(), options }
    }

    fn claim(process: u64, limit: u64, ticks: u64, waits: bool) -> JobsCommand {
        JobsCommand::Claim { owner: Some(owner(process)), limit, ticks, waits }
    }

    fn receipt(claim: u64, job: u64) -> JobReceipt {
        JobReceipt { claim: JobClaim(Index::new(claim)), job: JobId(job) }
    }

    /// What the commands of a test do: the n-th one is entry n, and the committed time is n.
    enum Action {
        Run(JobsCommand),
        PassTime,
        EndOwner(u64),
    }

    fn execute(queues: &mut Collections, index: u64, action: &Action) -> (String, String) {
        edited(queues, NAME, index, |jobs| match action {
            Action::Run(command) => apply(jobs, command, Context::default()).to_string(),
            Action::PassTime => expire(jobs, 100).slots.to_string(),
            Action::EndOwner(id) => remove_owned(jobs, owner(*id), 100).to_string(),
        })
    }

    #[test]
    fn jobs_go_to_claims_in_order_and_return_when_an_attempt_fails() {
        use Action::{EndOwner, PassTime, Run};

        let retry = |claim, job, delay| {
            let reason = "full".into();
            Run(JobsCommand::Retry { receipt: receipt(claim, job), delay, reason })
        };
        let complete = |claim, job| Run(JobsCommand::Complete(receipt(claim, job)));
        #[rustfmt::skip]
        let script = [
            (Run(claim(1, 1, 9, false)), "nothing", ""),
            (Run(push(0, None, 0)), "0", r#"job 0 pushed: "v""#),
            (Run(push(1, None, 0)), "2", r#"job 2 pushed: "v""#),
            (Run(claim(1, 1, 9, true)), "4", "1 claimed by n1#1.1, requested at 4"),
            (complete(4, 0), "false", ""),
            (complete(4, 2), "true", "job 2 completed"),
            (Run(claim(2, 5, 2, true)), "7", "1 claimed by n2#1.1, requested at 7"),
            (Run(claim(1, 5, 9, true)), "8", ""),
            (PassTime, "0", ""),
            (PassTime, "1", "job 0 returned: not completed in time; 1 claimed by n1#1.1, requested at 8"),
            (complete(7, 0), "false", ""),
            (retry(8, 0, 3), "true", "job 0 failed: full"),
            (Run(JobsCommand::RetryFailed(JobId(0))), "true", "job 0 is tried again"),
            (Run(claim(3, 1, 9, false)), "14", "1 claimed by n3#1.1, requested at 14"),
            (retry(14, 0, 2), "true", "job 0 returned: full"),
            (Run(claim(3, 1, 9, true)), "16", ""),
            (PassTime, "0", ""),
            (PassTime, "1", "1 claimed by n3#1.1, requested at 16"),
            (Run(JobsCommand::Extend { receipt: receipt(16, 0), ticks: 1 }), "true", ""),
            (Run(JobsCommand::Release(JobClaim(Index::new(16)))), "true", "claim released, requested at 16"),
            (Run(claim(3, 1, 9, true)), "21", "1 claimed by n3#1.1, requested at 21"),
            (EndOwner(3), "2", "job 0 failed: the process of the worker has ended"),
            (Run(JobsCommand::Remove(JobId(0))), "true", "job 0 removed"),
            (Run(JobsCommand::Remove(JobId(0))), "false", ""),
        ];
        let mut queues = Collections::new(0);
        for (index, (action, answer, changes)) in (1..).zip(&script) {
            let found = execute(&mut queues, index, action);
            assert_eq!((&*found.0, &*found.1), (*answer, *changes), "{index}");
        }
        assert_eq!(queues.get("j").expect("it exists").len(), 0, "nothing is left");
    }
}
