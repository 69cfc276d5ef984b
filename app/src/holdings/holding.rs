//! A *holding* is a request for a lock or a claim for a job, from before it is sent until it is removed.
//!
//! A guard or a worker uses it in the application's task. Its [keeper](crate::holdings::keeper) makes all calls for
//! it on the node's thread. They share its state.

use std::panic::Location;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use hamok::embedding::JobClaim;
use hamok::internal::SortedSet;
use hamok::operating::Index;
use hamok::results::{JobReceipt, LockRequest};
use hamok::{Call, Collection, Failure, Jobs, Lock, Node};

use crate::calls::interruption::Interruption;
use crate::support::watch::{Watch, locked};

#[derive(Debug)]
pub(crate) struct Holding {
    pub(crate) subject: Subject,
    pub(crate) state: Watch<State>,
    /// Its key among the holdings of the process.
    pub(crate) id: u64,
    pub(crate) stopped_workers: Arc<StoppedWorkers>,
}

/// The ids of the claims that have ended without a job, until they are removed.
pub(crate) type StoppedWorkers = Mutex<SortedSet<u64>>;

#[derive(Debug)]
pub(crate) enum Subject {
    /// With the code that has requested it.
    Lock(Lock<()>, &'static Location<'static>),
    Jobs(Jobs<()>),
}

#[derive(Debug, Default)]
pub(crate) struct State {
    /// The log entry of the request, once it is known.
    pub(crate) index: Option<Index>,
    /// Whether a client has lost a connection on which it may have sent the request.
    pub(crate) may_have_run: bool,
    /// The job of a claim, and the time until which no other worker can have it.
    pub(crate) attempt: Option<(JobReceipt, Duration)>,
    /// The time in which its worker must begin a job. Without one, it has until the first extension.
    pub(crate) patience: Option<Duration>,
    /// Whether the application has received the guard or begun the job.
    pub(crate) is_taken: bool,
    /// Whether the application must stop using it.
    pub(crate) is_revoked: bool,
    /// Set once the keeper may remove it.
    pub(crate) end: Option<End>,
    /// Whether the group no longer has it, or the node has stopped.
    pub(crate) is_over: bool,
    /// Why the application should not wait for the keeper.
    pub(crate) failure: Option<Failure>,
    /// The task that has last used it.
    pub(crate) task: Option<u64>,
    /// The checks for a stuck application since it was last used.
    pub(crate) silent_rounds: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// The attempt at a job does not count.
    Release,
    Complete,
    Fail {
        reason: String,
        delay: Duration,
    },
    /// The job cannot be decoded. In a group of format version 8, it fails instead.
    Decline {
        reason: String,
        delay: Duration,
    },
}

impl Holding {
    pub(crate) fn is_claim(&self) -> bool {
        matches!(self.subject, Subject::Jobs(_))
    }

    pub(crate) fn is_used_by(&self, task: Option<u64>) -> bool {
        let state = self.state.get();
        state.is_taken && state.end.is_none() && state.task == task
    }

    /// Whether a task waits for its lock or its job.
    pub(crate) fn is_awaited(&self) -> bool {
        let state = self.state.get();
        !state.is_taken && !state.is_revoked
    }

    /// Lets the keeper remove it. The first end counts.
    pub(crate) fn end(&self, end: End) {
        self.update(|state| state.end_with(end));
    }

    /// Ends it, unless the application has taken it.
    pub(crate) fn withdraw(&self) {
        self.update(|state| {
            if !state.is_taken {
                state.end_with(End::Release);
            }
        });
    }

    /// Fails the worker, or the task that waits for the lock or its release. The keeper removes the request later.
    ///
    /// A guard or a job that is in use remains valid for as long as the lease is confirmed.
    pub(crate) fn interrupt(&self, interruption: Interruption) {
        self.update(|state| {
            if !state.is_taken {
                let failure = if state.may_have_run {
                    interruption.unknown()
                } else {
                    interruption.not_executed()
                };
                state.failure = Some(failure);
                state.end_with(End::Release);
            } else if self.is_claim() || state.end.is_some() {
                state.failure = Some(interruption.unknown());
            }
        });
    }

    /// Records that the group no longer has it.
    pub(crate) fn finish(&self) {
        self.state.update(|state| state.is_over = true);
        locked(&self.stopped_workers).remove(&self.id);
    }

    /// Makes a change that may end it.
    fn update(&self, change: impl FnOnce(&mut State)) {
        self.state.update(|state| {
            change(state);
            if self.is_claim() && state.waits_for_removal() {
                locked(&self.stopped_workers).insert(self.id);
            }
        });
    }

    /// Waits until the group has removed it.
    pub(crate) async fn removed(&self) -> Result<(), Failure> {
        self.state.wait_for(|state| state.is_over || state.failure.is_some()).await;
        self.state.get().failure.clone().map_or(Ok(()), Err)
    }
}

impl State {
    /// Whether it has ended without a job, and the group may still have it.
    pub(crate) fn waits_for_removal(&self) -> bool {
        self.end.is_some() && self.attempt.is_none() && !self.is_over
    }

    pub(crate) fn end_with(&mut self, end: End) {
        self.is_revoked = true;
        self.end.get_or_insert(end);
    }
}

impl Subject {
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Lock(lock, _) => lock.name(),
            Self::Jobs(jobs) => jobs.name(),
        }
    }

    pub(crate) fn contains(&self, node: &Node, index: Index) -> bool {
        match self {
            Self::Lock(lock, _) => node.lock(lock).contains(LockRequest::at(index)),
            Self::Jobs(jobs) => {
                let (jobs, claim) = (node.jobs(jobs), JobClaim::at(index));
                jobs.is_waiting(claim) || jobs.attempt(claim).is_some()
            }
        }
    }

    pub(crate) fn is_granted(&self, node: &Node, index: Index) -> bool {
        match self {
            Self::Lock(lock, _) => node.lock(lock).fence(LockRequest::at(index)).is_some(),
            Self::Jobs(jobs) => node.jobs(jobs).attempt(JobClaim::at(index)).is_some(),
        }
    }

    /// Returns the requests or claims of this process.
    pub(crate) fn own(&self, node: &Node) -> Vec<Index> {
        match self {
            Self::Lock(lock, _) => node.lock(lock).own_requests().map(LockRequest::index).collect(),
            Self::Jobs(jobs) => node.jobs(jobs).own_claims().map(JobClaim::index).collect(),
        }
    }

    pub(crate) fn release(&self, index: Index) -> Call<bool> {
        match self {
            Self::Lock(lock, _) => lock.release(LockRequest::at(index)),
            Self::Jobs(jobs) => jobs.release(JobClaim::at(index)),
        }
    }
}
