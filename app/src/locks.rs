//! Locks that are released when their guard is dropped.

use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;

use hamok::internal::describe::UntypedCall;
use hamok::operating::Index;
use hamok::results::LockRequest;
use hamok::{Call, Collection, Failure, Fence, Lock, Unknown};

use crate::holdings::holding::{End, Subject};
use crate::holdings::keeper::Held;
use crate::polls::conditions::Condition;
use crate::shared::InUse;
use crate::support::observation::{Activity, Observed, Progress};
use crate::support::watch::unless;

/// A lock that this process holds. Returned by [`lock`](crate::AppNode::lock).
///
/// It needs no renewal. But the process loses it if it cannot reach the group for too long, and when
/// its node shuts down. So check [`fence`](LockGuard::fence) before each action, or stop when
/// [`lost`](LockGuard::lost) returns. On Linux, macOS and Windows, this counts the time in which the machine
/// sleeps. The clocks of a paused virtual machine may stand still. Then only the fence protects a
/// resource.
///
/// When the guard is dropped, the lock is released in the background. If the node has no other handle,
/// it runs up to two seconds longer for that.
#[derive(Debug)]
pub struct LockGuard {
    held: Held,
    lock: Lock<()>,
    request: LockRequest,
    observed: Observed,
    /// Is dropped after `held`, so that the node releases the lock before it stops.
    _node: Arc<InUse>,
}

/// A lock, and the code that requests it.
pub(crate) struct Wanted {
    lock: Lock<()>,
    place: &'static Location<'static>,
}

/// The wait after which a task is warned that it already has the lock.
const SUSPICIOUS: Duration = Duration::from_secs(3);

impl Wanted {
    #[track_caller]
    pub(crate) fn new(name: &str) -> Self {
        let lock = Lock::named(name.to_owned()).expect("the name has the right length");
        Self { lock, place: Location::caller() }
    }

    /// Waits for the lock. Returns `None` if the call makes no request.
    pub(crate) async fn acquire<R: Send + 'static>(
        self,
        node: &Arc<InUse>,
        call: Call<R>,
        index: fn(R) -> Option<Index>,
    ) -> Result<Option<LockGuard>, Failure> {
        let observed =
            Observed::begin(|| Activity::Lock(self.lock.name().to_owned(), UntypedCall::of(&call)));
        let report = |failure: &Failure| observed.fail(failure);

        let mut is_first = true;
        loop {
            let subject = Subject::Lock(self.lock.clone(), self.place);
            let held =
                Held::request(&node.0, subject, call.clone(), index).await.inspect_err(report);
            let held =
                held.map_err(|it| if is_first { it } else { Failure::Unknown(Unknown::Stopped) })?;
            match self.granted(&held).await.inspect_err(report)? {
                Some(request) if held.take() => {
                    observed.report(|| Progress::Locked(request.index()));
                    let _node = Arc::clone(node);
                    return Ok(Some(LockGuard { held, lock: self.lock, request, observed, _node }));
                }
                None if held.touch() && held.state.get().index.is_none() => {
                    observed.report(|| Progress::NotLocked);
                    return Ok(None);
                }
                // The request is removed, because this process was silent, is stuck or stops.
                Some(_) | None => is_first = false,
            }
        }
    }

    /// Waits until a request holds the lock. Returns `None` if it never will.
    async fn granted(&self, held: &Held) -> Result<Option<LockRequest>, Failure> {
        let shared = &held.shared;
        let mut warn_at = Some(shared.host.now() + SUSPICIOUS);
        loop {
            let changed = held.state.changed();
            held.touch();
            let index = match &*held.state.get() {
                state if state.is_revoked || state.is_over => {
                    return state.failure.clone().map_or(Ok(None), Err);
                }
                state => state.index,
            };
            let Some(index) = index else {
                changed.await;
                continue;
            };

            let request = LockRequest::at(index);
            if fence(held, &self.lock, request).is_some() {
                return Ok(Some(request));
            }
            if !shared.inspect(|node| held.subject.contains(node, index)) || shared.is_removed() {
                return Ok(None);
            }

            let now = shared.host.now();
            if warn_at.take_if(|at| *at <= now).is_some() {
                self.warn_if_held(held);
            }
            let woken = unless(Condition::RequestsEnded.polled(shared), changed);
            match warn_at {
                Some(at) => _ = shared.timeout(at - now, woken).await,
                None => _ = woken.await,
            }
        }
    }

    fn warn_if_held(&self, waiting: &Held) {
        let (name, here) = (self.lock.name(), self.place);
        if waiting.shared.host.task().is_some()
            && let Some(other) = waiting.shared.used_by_caller(Some(name))
            && let Subject::Lock(_, there) = &other.subject
        {
            tracing::warn!(
                "a task waits at {here} for the lock {name:?}, which it has locked at {there}; \
                 release the first guard"
            );
        }
    }
}

fn fence(held: &Held, lock: &Lock<()>, request: LockRequest) -> Option<Fence> {
    let mut fence = None;
    held.shared.host.inspect_state(&mut |node| fence = node.lock(lock).fence(request));
    let is_usable = held.touch() && !held.shared.host.confirmed_for().is_zero();
    fence.filter(|_| is_usable)
}

impl LockGuard {
    /// Returns the fence of the lock, or `None` if another process may have the lock.
    ///
    /// Send the fence with each access to a resource that can [check](Fence::check) it.
    #[must_use]
    pub fn fence(&self) -> Option<Fence> {
        let fence = fence(&self.held, &self.lock, self.request);
        if fence.is_none() {
            self.observed.report(|| Progress::Lost);
        }
        fence
    }

    /// Returns the request by which this process holds the lock.
    ///
    /// With [`Lock::is_held_by`], a [transaction](hamok::Transaction) only runs while the lock is held.
    #[must_use]
    pub fn request(&self) -> LockRequest {
        self.request
    }

    /// Waits until another process may have the lock. Cancel-safe.
    pub async fn lost(&self) {
        let shared = &self.held.shared;
        loop {
            let changed = self.held.state.changed();
            if self.fence().is_none() {
                return;
            }
            shared.timeout(shared.host.confirmed_for(), changed).await;
        }
    }

    /// Releases the lock, and waits until it is released.
    ///
    /// # Errors
    /// If the node has stopped or was removed. The group then releases the lock after a timeout.
    pub async fn release(self) -> Result<(), Failure> {
        self.held.end(End::Release);
        self.held.removed().await
    }

    /// Like [`release`](LockGuard::release), but blocks the thread.
    ///
    /// # Errors
    /// Like `release`.
    pub fn blocking_release(self) -> Result<(), Failure> {
        pollster::block_on(self.release())
    }
}
