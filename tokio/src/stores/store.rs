//! The interface of external stores, and the threads on which they run.

use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::{fmt, io};

use hamok::{RemoteCall, RemoteResult};
use hamok_server::Input;
use tokio::runtime::{self, Handle, Runtime};
use tracing::instrument::WithSubscriber;

use crate::inbox::Inbox;

/// An external store for the entries of [`RemoteMap`](hamok::RemoteMap)s. Pass it to
/// [`Builder::remote_store`](crate::Builder::remote_store).
///
/// `RedisStore` and `PostgresStore` implement it with the features `redis` and `postgres`. The
/// manual of hamok explains what another store must do:
/// [remote maps](hamok::manual::remote_maps).
///
/// Calls run in a separate tokio runtime with two threads, which all nodes of the process share.
pub trait RemoteStore: Send + Sync + 'static {
    /// Performs a call. Calls run concurrently, but at most one per map changes entries.
    ///
    /// If the outcome is not known, for example because the connection was lost, return
    /// [`RemoteResult::Unanswered`]. The node then makes the call again. An implementation must
    /// detect lost connections: the node waits for each result.
    fn perform(&self, call: &RemoteCall) -> impl Future<Output = RemoteResult> + Send;
}

/// A store of any type.
#[derive(Clone)]
pub(crate) struct AnyStore(Arc<Perform>);

type Perform =
    dyn Fn(RemoteCall) -> Pin<Box<dyn Future<Output = RemoteResult> + Send>> + Send + Sync;

impl AnyStore {
    pub(crate) fn new(store: impl RemoteStore) -> Self {
        let store = Arc::new(store);
        Self(Arc::new(move |call| {
            let store = Arc::clone(&store);
            Box::pin(async move { store.perform(&call).await })
        }))
    }

    /// Returns the runtime of all stores. It never ends, since the application may share their
    /// connections.
    pub(crate) fn runtime() -> io::Result<Handle> {
        static RUNTIME: Mutex<Option<Runtime>> = Mutex::new(None);
        let mut slot = RUNTIME.lock().unwrap_or_else(PoisonError::into_inner);
        let mut builder = runtime::Builder::new_multi_thread();
        builder.worker_threads(2).thread_name("hamok-store").enable_all();
        let runtime = slot.take().map_or_else(|| builder.build(), Ok)?;
        Ok(slot.insert(runtime).handle().clone())
    }

    /// Performs a call in the background, and sends its result to the driver.
    pub(crate) fn perform(&self, call: RemoteCall, runtime: &Handle, driver: Arc<Inbox>) {
        let (id, map) = (call.id(), call.map().to_owned());
        let result = runtime.spawn((self.0)(call).with_current_subscriber());
        tokio::spawn(async move {
            // The node needs a result even if the store panicked.
            let result = result.await.unwrap_or(RemoteResult::Unanswered);
            if let RemoteResult::Refused(_) = result {
                tracing::debug!(map, "the store returned: {result}");
            }
            // If the node has stopped, a later one repeats the call.
            driver.push(Input::Remote(id, result));
        });
    }
}

impl fmt::Debug for AnyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AnyStore").finish_non_exhaustive()
    }
}
