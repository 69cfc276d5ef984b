//! The methods for threads without an executor.

use std::fmt::Display;
use std::future::ready;

use hamok::codecs::{Codec, EncodeAs};
use hamok::{Call, Failure, Jobs, Lock, Queue, Transaction, Updatable};
use hamok_app::{Job, LockGuard};
use hamok_server::Quit;
use tokio::task::unconstrained;

use crate::error::StopError;
use crate::node::Node;

/// # Without `async`
///
/// These methods are for threads without an executor. Each method fails like its async form.
///
/// ```
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use hamok_tokio::{Map, Node};
///
/// const SCORES: Map<String, u64> = Map::new("scores");
///
/// let node = Node::builder("127.0.0.1:0").in_memory().blocking_start()?;
/// node.blocking_ready()?;
/// node.blocking_retry(SCORES.set("ada", 7))?;
/// assert_eq!(node.read(|view| view.map(&SCORES).get("ada"))?, Some(7));
/// node.blocking_shutdown()?;
/// # Ok(())
/// # }
/// ```
///
/// Guards have `blocking_release`, and streams have `blocking_next`. A test with paused time must not
/// use these methods on its main thread, since the node runs there.
impl Node {
    /// Like [`ready`](crate::AppNode::ready), but blocks the thread.
    pub fn blocking_ready(&self) -> Result<(), Failure> {
        block_on(self.ready())
    }

    /// Like [`call`](crate::AppNode::call), but blocks the thread.
    pub fn blocking_call<R>(&self, call: Call<R>) -> Result<R, Failure> {
        block_on(self.call(call))
    }

    /// Like [`retry`](crate::AppNode::retry), but blocks the thread.
    pub fn blocking_retry<R>(&self, call: Call<R>) -> Result<R, Failure> {
        block_on(self.retry(call))
    }

    /// Like [`update`](crate::AppNode::update), but blocks the thread.
    pub fn blocking_update<U: Updatable, R: Send + 'static, E: Send + 'static>(
        &self,
        collection: &U,
        key: impl EncodeAs<U::Key, U::Codec>,
        function: impl Fn(&mut Option<U::Value>) -> Result<R, E> + Send + 'static,
    ) -> Result<Result<R, E>, Failure> {
        block_on(self.update(collection, key, function))
    }

    /// Like [`update_with`](crate::AppNode::update_with), but blocks the thread.
    pub fn blocking_update_with<U: Updatable, R: Send + 'static, E: Send + 'static>(
        &self,
        collection: &U,
        key: impl EncodeAs<U::Key, U::Codec>,
        function: impl Fn(&mut Option<U::Value>, &mut Transaction) -> Result<R, E> + Send + 'static,
    ) -> Result<Result<R, E>, Failure> {
        block_on(self.update_with(collection, key, function))
    }

    /// Like [`next_value`](crate::AppNode::next_value), but blocks the thread.
    pub fn blocking_next_value<T, C: Codec<T>>(&self, queue: &Queue<T, C>) -> Result<T, Failure> {
        block_on(self.next_value(queue))
    }

    /// Like [`lock`](crate::AppNode::lock), but blocks the thread.
    #[track_caller]
    pub fn blocking_lock<T, C: Codec<T>>(
        &self,
        lock: &Lock<T, C>,
        value: impl EncodeAs<T, C>,
    ) -> Result<LockGuard, Failure> {
        block_on(self.lock(lock, value))
    }

    /// Like [`try_lock`](crate::AppNode::try_lock), but blocks the thread.
    #[track_caller]
    pub fn blocking_try_lock<T, C: Codec<T>>(
        &self,
        lock: &Lock<T, C>,
        value: impl EncodeAs<T, C>,
    ) -> Result<Option<LockGuard>, Failure> {
        block_on(self.try_lock(lock, value))
    }

    /// Like [`work`](crate::AppNode::work), but blocks the thread.
    pub fn blocking_work<T, C: Codec<T>, E: Display>(
        &self,
        jobs: &Jobs<T, C>,
        mut execute: impl FnMut(Job<T>) -> Result<(), E>,
    ) -> Result<(), Failure> {
        block_on(self.work(jobs, |job| ready(execute(job))))
    }

    /// Like [`stopped`](Self::stopped), but blocks the thread.
    pub fn blocking_stopped(&self) -> Result<(), StopError> {
        block_on(self.stopped())
    }

    /// Like [`shutdown`](Self::shutdown), but blocks the thread.
    pub fn blocking_shutdown(&self) -> Result<(), StopError> {
        block_on(self.shutdown())
    }

    /// Like [`leave`](Self::leave), but blocks the thread.
    pub fn blocking_leave(&self) -> Result<(), Failure> {
        block_on(self.leave())
    }

    /// Like [`quit`](Self::quit), but blocks the thread.
    pub fn blocking_quit(&self) -> Result<Quit, StopError> {
        block_on(self.quit())
    }
}

pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
    // Within a task, tokio could otherwise wait for a yield that never happens.
    pollster::block_on(unconstrained(future))
}
