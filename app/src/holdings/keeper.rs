//! The task that makes all calls for a [holding](crate::holdings::holding): it requests, extends and removes it.
//!
//! It runs in the backend. So it continues if the application drops a future or blocks its thread.

use std::ops::Deref;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use hamok::embedding::JobClaim;
use hamok::operating::Index;
use hamok::results::{Denial, JobReceipt};
use hamok::{Call, Failure, Jobs, NotExecuted, Refusal, Unknown, sync};

use super::holding::{End, Holding, Subject};
use super::state::User;
use crate::calls::interruption::is_interruption;
use crate::calls::retry::Persistence::Always;
use crate::polls::conditions::Condition;
use crate::shared::Shared;
use crate::support::watch::{Watch, locked, unless, yield_now};

/// The application's side of a holding. The holding is released when this is dropped.
#[derive(Debug)]
pub(crate) struct Held {
    holding: Arc<Holding>,
    pub(crate) shared: Arc<Shared>,
    /// The task under which the process lists it, once it is taken.
    listed_under: Mutex<Option<u64>>,
}

struct Keeper {
    holding: Arc<Holding>,
    shared: Arc<Shared>,
}

/// The pause after the removal of a request has failed.
const REMOVAL_PAUSE: Duration = Duration::from_secs(1);
/// The pause after a request that the group will accept soon.
const REQUEST_PAUSE: Duration = Duration::from_millis(100);
/// Workers that stop within this time count as stopping together.
const TOGETHER: Duration = Duration::from_millis(20);

impl Held {
    /// Begins a holding with this call. `index` returns the request that the call has made, if any.
    pub(crate) async fn request<R: Send + 'static>(
        shared: &Arc<Shared>,
        subject: Subject,
        call: Call<R>,
        index: fn(R) -> Option<Index>,
    ) -> Result<Self, Failure> {
        let Some(holding) = register(shared, subject).await else {
            yield_now().await;
            return Err(Failure::NotExecuted(NotExecuted::Stopped));
        };
        let keeper = Keeper { holding: Arc::clone(&holding), shared: Arc::clone(shared) };
        shared.spawn(async move {
            if let Some(index) = keeper.request(call, index).await {
                keeper.keep(index).await;
            }
            keeper.shared.holdings.process.get().holdings.remove(&keeper.holding.id);
            keeper.holding.finish();
        });
        Ok(Self { holding, shared: Arc::clone(shared), listed_under: Mutex::default() })
    }

    /// Records that the application uses the holding. Returns whether it may.
    pub(crate) fn touch(&self) -> bool {
        self.shared.keep_alive();
        let task = self.shared.host.task();
        let mut state = self.state.get();
        let has_moved = state.is_taken && state.task != task;
        (state.task, state.silent_rounds) = (task, 0);
        let may_use = !state.is_revoked;
        drop(state);

        if has_moved {
            self.list_under(task);
        }
        may_use
    }

    /// Takes it for the task that has last touched it. Returns false if it is too late.
    pub(crate) fn take(&self) -> bool {
        let mut state = self.state.get();
        if state.is_revoked {
            return false;
        }
        state.is_taken = true;
        let task = state.task;
        drop(state);

        self.list_under(task);
        true
    }

    fn list_under(&self, task: Option<u64>) {
        let mut listed = locked(&self.listed_under);
        let mut process = self.shared.holdings.process.get();
        process.by_user.remove(&self.user(*listed));
        process.by_user.insert(self.user(task), Arc::clone(&self.holding));
        *listed = task;
    }

    fn user(&self, task: Option<u64>) -> User {
        User { task, collection: self.subject.name().to_owned(), holding: self.id }
    }
}

/// Adds a holding to the process, unless the node stops.
///
/// The caller waits for the end of a shutdown, since a program that ends with its failure would interrupt
/// the shutdown. A job or a holder of a lock fails at once, since the shutdown waits for it.
async fn register(shared: &Shared, subject: Subject) -> Option<Arc<Holding>> {
    let is_lock = matches!(subject, Subject::Lock(..));
    let is_awaited = || is_lock && shared.used_by_caller(None).is_some();
    loop {
        let changed = shared.holdings.process.changed();
        let is_closing = {
            let mut process = shared.holdings.process.get();
            if process.is_open() {
                process.last_holding += 1;
                let id = process.last_holding;
                let stopped_workers = Arc::clone(&shared.holdings.stopped_workers);
                let holding =
                    Arc::new(Holding { subject, state: Watch::default(), id, stopped_workers });
                process.holdings.insert(id, Arc::clone(&holding));
                return Some(holding);
            } else if process.is_stopped {
                return None;
            }
            process.closing > 0
        };
        if is_closing && is_awaited() {
            return None;
        }
        changed.await;
    }
}

impl Deref for Held {
    type Target = Holding;

    fn deref(&self) -> &Holding {
        &self.holding
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.end(End::Release);

        let user = self.user(*locked(&self.listed_under));
        self.shared.holdings.process.get().by_user.remove(&user);
    }
}

impl Keeper {
    /// Makes the request. After an unknown outcome, it removes what may remain, and tries again.
    async fn request<R>(&self, call: Call<R>, index: fn(R) -> Option<Index>) -> Option<Index> {
        while self.holding.state.get().end.is_none() {
            let applied = self.shared.applied();
            let search = self.shared.calls.acquisitions.get().begin_search(applied);
            let result = self.call(call.clone()).await.map(index);
            if let Err(failure @ Failure::Unknown(_)) = &result {
                if is_interruption(failure) {
                    // A copy may still be on its way. It cannot run after a later command of its session.
                    self.call_when_admitted(self.holding.subject.release(Index::ZERO)).await;
                }
                self.remove_lost(search).await;
            }
            self.shared.calls.acquisitions.get().end_search(search);
            match result {
                Ok(index) => return index,
                Err(Failure::Unknown(Unknown::SessionExpired | Unknown::ResultUnavailable)) => {}
                // The group is still removing what the process has owned.
                Err(Failure::Refused(Refusal::ProcessEnded)) => {
                    self.shared.sleep(REQUEST_PAUSE).await
                }
                Err(failure) if is_interruption(&failure) => return None,
                Err(failure) => self.fail(failure),
            }
        }
        None
    }

    async fn remove_lost(&self, search: u64) {
        // If this fails, the node has stopped, and the group removes all of its requests.
        self.call_when_admitted(sync()).await;
        let own = self.shared.inspect(|node| self.holding.subject.own(node));
        let have_ended = self.shared.calls.acquisitions.get().pending_calls_ended();
        self.shared.calls.acquisitions.wait_for(have_ended).await;
        for index in own {
            if self.shared.calls.acquisitions.get().is_lost(search, index) {
                self.remove(index, End::Release).await;
            }
        }
    }

    async fn keep(&self, index: Index) {
        let Self { holding, shared } = self;
        shared.holdings.process.get().by_index.insert(index, Arc::clone(holding));
        holding.state.update(|state| state.index = Some(index));
        let ended = || holding.state.wait_for(|state| state.end.is_some());
        if let Subject::Jobs(jobs) = &holding.subject {
            unless(ended(), self.supervise(jobs, JobClaim::at(index))).await;
            // A job that has begun only returns once its worker has stopped it.
            holding.state.update(|state| state.is_revoked = true);
            holding.withdraw();
        }
        ended().await;
        let end = holding.state.get().end.clone().expect("it was awaited");
        if end != End::Complete && holding.state.get().attempt.is_some() {
            self.await_stopped_workers().await;
        }
        self.remove(index, end).await;
        shared.holdings.process.get().by_index.remove(&index);
    }

    /// Waits for a job, and extends its attempt. Returns when that is no longer possible or needed.
    async fn supervise(&self, jobs: &Jobs<()>, claim: JobClaim) {
        let Self { holding, shared } = self;
        let Some((receipt, time_left)) = self.served(jobs, claim).await else { return };
        let attempt = shared.attempt_time();
        let interval = shared.settings.attempt / 4;
        // The clocks of the group may be faster than this one.
        let mut valid_until = shared.host.now() + time_left / 2;
        let mut pause = interval.min(time_left / 4);
        let mut patience = self.patience().filter(|patience| *patience < pause);
        loop {
            holding.state.update(|state| state.attempt = Some((receipt, valid_until)));
            if let Some(patience) = patience.take() {
                let extends_at = shared.host.now() + pause;
                shared.sleep(patience).await;
                self.return_unless_begun();
                pause = extends_at.saturating_sub(shared.host.now());
            }
            shared.sleep(pause).await;
            self.return_unless_begun();

            let sent = shared.host.now();
            while !self.outlasts(jobs, claim, attempt.saturating_mul(2)) {
                match self.call(jobs.extend(receipt, shared.settings.ticks(attempt))).await {
                    Ok(true) => break,
                    Err(Failure::Unknown(_)) => {}
                    Ok(false) | Err(_) => return,
                }
            }
            valid_until = sent + attempt / 2;
            pause = (sent + interval).saturating_sub(shared.host.now());
        }
    }

    fn patience(&self) -> Option<Duration> {
        let patience = self.holding.state.get().patience?;
        let slow_until = self.shared.holdings.process.get().slow_until;
        Some(patience.max(slow_until.saturating_sub(self.shared.host.now())))
    }

    /// Returns the job to its queue if the worker has not begun it. Its thread may be blocked, or its frames have stopped.
    ///
    /// The other idle workers of the process are probably blocked, too, and the job would wait for each in turn. So
    /// their claims end with this one. A worker that still runs claims again at once.
    fn return_unless_begun(&self) {
        if self.holding.is_awaited() {
            for other in self.shared.holdings.all() {
                if other.is_claim() && other.subject.name() == self.holding.subject.name() {
                    other.withdraw();
                }
            }
        } else {
            // The poll of a running job is its sign of life.
            self.holding.state.wake();
        }
    }

    /// Returns whether an attempt has more time left. The group gives it years once its result waits for room.
    fn outlasts(&self, jobs: &Jobs<()>, claim: JobClaim, time: Duration) -> bool {
        let attempt = self.shared.inspect(|node| node.jobs(jobs).attempt(claim));
        attempt.is_some_and(|(_, left)| left > self.shared.settings.ticks(time))
    }

    /// Waits until a claim has a job. Returns `None` if the group has removed the claim or the node.
    async fn served(&self, jobs: &Jobs<()>, claim: JobClaim) -> Option<(JobReceipt, Duration)> {
        let shared = &self.shared;
        loop {
            let changed = self.holding.state.changed();
            let is_confirmed = !shared.host.confirmed_for().is_zero();
            let found = shared.inspect(|node| {
                let jobs = node.jobs(jobs);
                jobs.attempt(claim).ok_or_else(|| jobs.is_waiting(claim))
            });
            match found {
                Ok((receipt, left)) if is_confirmed => {
                    return Some((receipt, shared.settings.duration(left)));
                }
                Ok(_) | Err(true) => {}
                Err(false) => return None,
            }
            if unless(Condition::ClaimsEnded.polled(shared), changed).await.is_none()
                && shared.is_removed()
            {
                return None;
            }
        }
    }

    /// Waits until the waiting claims of stopped workers are removed, so that none of them gets the job.
    async fn await_stopped_workers(&self) {
        if self.holding.state.get().end == Some(End::Release) {
            self.shared.sleep(TOGETHER).await;
        }

        // Those that stop meanwhile count, too, unless they are new.
        let newest = self.shared.holdings.process.get().last_holding;
        let mut next = 0;
        loop {
            let stopped =
                locked(&self.shared.holdings.stopped_workers).range(next..).next().copied();
            let Some(id) = stopped.filter(|id| *id <= newest) else { return };
            next = id + 1;

            let other = self.shared.holdings.process.get().holdings.get(&id).cloned();
            if let Some(other) = other.filter(|it| it.subject.name() == self.holding.subject.name())
            {
                other.state.wait_for(|state| !state.waits_for_removal()).await;
            }
        }
    }

    /// Repeats the last call until the request no longer exists. The calls are idempotent, so a new
    /// session may repeat them.
    async fn remove(&self, index: Index, mut end: End) {
        while self.shared.inspect(|node| self.holding.subject.contains(node, index)) {
            match (self.call(self.last_call(index, &end)).await, &mut end) {
                (Ok(_) | Err(Failure::Refused(Refusal::ProcessEnded)), _) => return,
                (Err(failure), _) if is_interruption(&failure) => {
                    Condition::Admitted.polled(&self.shared).await;
                }
                (Err(Failure::Unknown(_)), _) => {}
                (
                    Err(Failure::NotExecuted(NotExecuted::TooLarge { .. })),
                    End::Fail { reason, .. } | End::Decline { reason, .. },
                ) if !reason.is_empty() => {
                    *reason = reason.chars().take(reason.chars().count() / 2).collect();
                }
                (
                    Err(Failure::NotExecuted(NotExecuted::GroupTooOld { .. })),
                    End::Decline { reason, delay },
                ) => end = End::Fail { reason: reason.clone(), delay: *delay },
                (Err(failure), _) => {
                    self.fail(failure);
                    self.shared.sleep(REMOVAL_PAUSE).await;
                }
            }
        }
    }

    fn last_call(&self, index: Index, end: &End) -> Call<bool> {
        let (subject, attempt) = (&self.holding.subject, self.holding.state.get().attempt);
        let (Subject::Jobs(jobs), Some((receipt, _))) = (subject, attempt) else {
            return subject.release(index);
        };
        match end {
            End::Release => subject.release(index),
            End::Complete => jobs.complete(receipt),
            End::Decline { reason, .. } => jobs.decline(receipt, reason),
            End::Fail { reason, delay } => {
                jobs.retry(receipt, self.shared.settings.ticks(*delay), reason)
            }
        }
    }

    async fn call<R>(&self, call: Call<R>) -> Result<R, Failure> {
        loop {
            match self.complete(call.clone()).await {
                // A worker must not lose its job because another client of its user is too fast.
                Err(Failure::NotExecuted(NotExecuted::Denied(Denial::TooFast))) => {}
                result => return result,
            }

            self.shared.sleep(REQUEST_PAUSE).await;
            if let Some(failure) = self.holding.state.get().failure.clone().filter(is_interruption)
            {
                return Err(failure);
            }
        }
    }

    /// Repeats a call without a result for as long as the servers refuse the client.
    async fn call_when_admitted<R>(&self, call: Call<R>) {
        while self.call(call.clone()).await.is_err_and(|failure| is_interruption(&failure)) {}
    }

    /// Repeats a call until its outcome is known. The application does not wait for a removed node.
    async fn complete<R>(&self, call: Call<R>) -> Result<R, Failure> {
        let shared = &self.shared;
        let mut call = pin!(shared.call(call, Always));
        if let Some(result) = shared.timeout(Condition::Excluded.interval(shared), &mut call).await
        {
            return result;
        }

        loop {
            if let Some(failure) = shared.exclusion() {
                self.fail(failure);
                return call.await;
            }
            if let Some(result) = unless(Condition::Excluded.polled(shared), &mut call).await {
                return result;
            }
        }
    }

    fn fail(&self, failure: Failure) {
        self.holding.state.get().failure = Some(failure);
        self.holding.withdraw();
    }
}
