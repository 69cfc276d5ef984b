//! The interface of external stores, and the threads on which they run.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};
use std::{fmt, io};

use hamok::operating::{GroupId, Index};
use hamok::stores::{
    PlainStore, RemoteAction, RemoteCall, RemoteOperation, RemoteResult, StoreError,
};
use hamok_app::internal::panics::contain;
use hamok_server::Input;
use tokio::runtime::{self, Handle, Runtime};
use tokio::task::AbortHandle;
use tracing::instrument::WithSubscriber;

use crate::inbox::Inbox;

/// An external store for the entries of [`RemoteMap`](hamok::RemoteMap)s. Pass it to
/// [`Builder::remote_store`](crate::Builder::remote_store).
///
/// `RedisStore` and `PostgresStore` implement it with the features `redis` and `postgres`.
/// [`RemoteCall`] explains what another store must do. A store without transactions implements [`PlainStore`] instead.
///
/// Calls run in a separate tokio runtime with two threads, which all nodes of the process share. So they must not
/// block; put blocking work into `tokio::task::spawn_blocking`.
pub trait RemoteStore: Send + Sync + 'static {
    /// Performs a call. Calls run concurrently, but at most one per map changes entries. If its change is
    /// [given up](hamok::RemoteMap::give_up), the future is dropped.
    ///
    /// If the outcome is not known, for example because the connection was lost, return
    /// [`RemoteResult::Unavailable`] or `Unanswered`. The node then makes the call again. An implementation must
    /// detect lost connections: the node waits for each result.
    fn perform(&self, call: &RemoteCall) -> impl Future<Output = RemoteResult> + Send;

    /// Returns whether [`perform`](Self::perform) executes [batches](hamok::stores::RemoteBatch), which are many times
    /// faster under load. The default is false.
    ///
    /// A group uses batches only while the stores of all its members execute them.
    fn executes_batches(&self) -> bool {
        false
    }
}

/// A store of any type.
#[derive(Clone)]
pub(crate) struct AnyStore {
    perform: Arc<Perform>,
    pub(crate) executes_batches: bool,
    /// The last call of each change that may still run.
    changes: Arc<Mutex<BTreeMap<(GroupId, Index), AbortHandle>>>,
}

/// Lets a plain store perform calls.
pub(crate) struct Plain<S> {
    store: S,
    warning: Once,
}

impl<S> Plain<S> {
    pub(crate) fn new(store: S) -> Self {
        Self { store, warning: Once::new() }
    }
}

impl<S: PlainStore + Send + Sync + 'static> RemoteStore for Plain<S> {
    async fn perform(&self, call: &RemoteCall) -> RemoteResult {
        self.warning.call_once(|| tracing::warn!("{}", hamok::internal::PLAIN_STORE_WARNING));
        let result = call.run_on(&self.store).await;
        if let RemoteResult::Unavailable(error) | RemoteResult::Unreadable(error) = &result {
            let error = error.without_secrets();
            tracing::warn!(map = call.map(), %error, "the store did not execute a call");
        }
        result
    }
}

type Perform =
    dyn Fn(RemoteCall) -> Pin<Box<dyn Future<Output = RemoteResult> + Send>> + Send + Sync;

impl AnyStore {
    pub(crate) fn new(store: impl RemoteStore) -> Self {
        let executes_batches = store.executes_batches();
        let store = Arc::new(store);
        let perform: Arc<Perform> = Arc::new(move |call| {
            let store = Arc::clone(&store);
            Box::pin(async move { store.perform(&call).await })
        });
        Self { perform, executes_batches, changes: Arc::default() }
    }

    /// Returns the runtime of all stores. It never ends, since the application may share their
    /// connections.
    pub(crate) fn runtime() -> io::Result<Handle> {
        static RUNTIME: Mutex<Option<Runtime>> = Mutex::new(None);
        let mut slot = lock(&RUNTIME);
        let mut builder = runtime::Builder::new_multi_thread();
        builder.worker_threads(2).thread_name("hamok-store").enable_all();
        let runtime = slot.take().map_or_else(|| builder.build(), Ok)?;
        Ok(slot.insert(runtime).handle().clone())
    }

    /// Performs a call in the background, and sends its result to the driver.
    pub(crate) fn perform(&self, call: RemoteCall, runtime: &Handle, driver: Arc<Inbox>) {
        let (id, map) = (call.id(), call.map().to_owned());
        let change = self.begin_change(call.action());
        let result = runtime.spawn((self.perform)(call).with_current_subscriber());
        let task = result.id();
        if let Some(change) = change {
            lock(&self.changes).insert(change, result.abort_handle());
        }

        let changes = Arc::clone(&self.changes);
        tokio::spawn(async move {
            // The node needs a result even if the store panicked.
            let panicked = |_| RemoteResult::Unavailable(StoreError::new("the store has panicked"));
            let result = result.await.unwrap_or_else(panicked);
            if let Some(change) = change {
                let mut changes = lock(&changes);
                if changes.get(&change).is_some_and(|last| last.id() == task) {
                    changes.remove(&change);
                }
            }

            if let RemoteResult::Refused(_) = result {
                contain(|| tracing::debug!(map, "the store returned: {result}"));
            }
            // If the node has stopped, a later one repeats the call.
            driver.push(Input::Remote(id, result));
        });
    }

    /// Returns the change that a call executes. If the call gives one up, this stops its earlier call. That one may hang
    /// in a read, and would then write after the later changes.
    fn begin_change(&self, action: &RemoteAction) -> Option<(GroupId, Index)> {
        match action {
            RemoteAction::Execute { fence, operation: RemoteOperation::Adopt } => {
                lock(&self.changes).remove(&(fence.group, fence.index))?.abort();
                None
            }
            RemoteAction::Execute { fence, .. } | RemoteAction::ExecuteBatch { fence, .. } => {
                Some((fence.group, fence.index))
            }
            RemoteAction::Read(_) | RemoteAction::Fail { .. } | _ => None,
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl fmt::Debug for AnyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AnyStore").finish_non_exhaustive()
    }
}
