//! Locks that are released when their guard is dropped.

use std::time::Duration;

use hamok::{Call, Failure, Fence, Lock, LockRequest, Unknown};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::calls::completed;
use crate::node::Node;

/// A lock that this process holds. Returned by [`Node::lock`].
///
/// It needs no renewal. But the process loses it if it cannot reach the group for too long. So check
/// [`fence`](LockGuard::fence) before each action, or stop when [`lost`](LockGuard::lost) returns.
/// On Linux and macOS, this counts the time in which the machine sleeps. The clocks of a paused
/// virtual machine may stand still. Then only the fence protects a resource.
///
/// When the guard is dropped, the lock is released in the background. The node runs at least until
/// then, unless it is [shut down](Node::shutdown).
#[derive(Debug)]
pub struct LockGuard {
    node: Node,
    lock: Lock<()>,
    request: LockRequest,
    is_released: bool,
    runtime: Handle,
}

/// The longest time between two checks whether a lock was granted. Usually, an event comes first.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Requests a lock and waits for it. `acquire` is the call that makes the request.
pub(crate) async fn lock(
    node: &Node,
    lock: Lock<()>,
    acquire: Call<LockRequest>,
) -> Result<LockGuard, Failure> {
    let mut changes = node.changes(&lock);
    loop {
        let guard = request(node.clone(), lock.clone(), acquire.clone()).await?;
        while guard.exists() {
            if guard.fence().is_some() {
                return Ok(guard);
            }
            tokio::select! {
                change = changes.next() => if change.is_none() {
                    return Err(Failure::Unknown(Unknown::Stopped));
                },
                () = sleep(CHECK_INTERVAL) => {}
            }
        }
        // The group has removed the request, because it did not reach this process for too long, or
        // the node itself. Then the next request fails.
    }
}

/// Makes the request. If the caller does not wait for the result, the request is withdrawn.
async fn request(
    node: Node,
    lock: Lock<()>,
    acquire: Call<LockRequest>,
) -> Result<LockGuard, Failure> {
    completed(async move {
        let request = node.retry(acquire).await?;
        Ok(LockGuard { node, lock, request, is_released: false, runtime: Handle::current() })
    })
    .await
}

impl LockGuard {
    /// Returns the fence of the lock, or `None` if another process may have the lock.
    ///
    /// Send the fence with each access to a resource that can [check](Fence::check) it.
    #[must_use]
    pub fn fence(&self) -> Option<Fence> {
        self.node.fence(&self.lock, self.request).map(|(fence, _)| fence)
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
        while let Some((_, until)) = self.node.fence(&self.lock, self.request) {
            until.passed().await;
        }
    }

    /// Releases the lock, and waits until it is released.
    ///
    /// # Errors
    /// If the node has stopped. The group then releases the lock after a timeout.
    pub async fn release(mut self) -> Result<(), Failure> {
        self.start_release().await.unwrap_or(Err(Failure::Unknown(Unknown::Stopped)))
    }

    fn exists(&self) -> bool {
        self.node.read(|view| view.lock(&self.lock).contains(self.request))
            && !self.node.is_removed()
    }

    fn start_release(&mut self) -> JoinHandle<Result<(), Failure>> {
        self.is_released = true;
        let release = self.lock.release(self.request);
        let node = self.node.clone();
        self.runtime.spawn(async move { node.retry(release).await.map(drop) })
    }
}

impl Drop for LockGuard {
    fn drop(&mut self) {
        if !self.is_released {
            drop(self.start_release());
        }
    }
}
