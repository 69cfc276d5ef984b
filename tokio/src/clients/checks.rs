//! Runs the function of the program that checks tokens. The gateway limits the number and the time of the checks.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use hamok::clients::{GatewayInput, Rights};
use hamok_server::Input;
use tokio::runtime::Handle;
use tokio_util::task::AbortOnDropHandle;

use crate::inbox::Inbox;

pub(super) struct Checks {
    check: Check,
    runtime: Handle,
    inbox: Arc<Inbox>,
    /// By their connections. It may contain finished ones.
    tasks: BTreeMap<u64, AbortOnDropHandle<()>>,
}

pub(super) type Check = Arc<dyn Fn(String) -> BoxFuture<'static, Verdict> + Send + Sync>;
pub(super) type Verdict = Result<Option<Rights>, Unavailable>;

pub(super) struct Unavailable;

/// Passes its verdict when it is dropped. So a check also has exactly one if it is cancelled or its runtime ends.
struct Reply {
    connection: u64,
    verdict: Verdict,
    inbox: Arc<Inbox>,
}

impl Checks {
    pub(super) fn new(check: Check, runtime: Handle, inbox: Arc<Inbox>) -> Self {
        Self { check, runtime, inbox, tasks: BTreeMap::new() }
    }

    pub(super) fn begin(&mut self, connection: u64, token: String) {
        let check = Arc::clone(&self.check);
        let reply = Reply { connection, verdict: Err(Unavailable), inbox: Arc::clone(&self.inbox) };
        let task = self.runtime.spawn(async move {
            let checked = AssertUnwindSafe(async { check(token).await }).catch_unwind().await;
            // A panic refuses the token.
            reply.send(checked.unwrap_or(Ok(None)));
        });

        self.tasks.retain(|_, task| !task.is_finished());
        self.tasks.insert(connection, AbortOnDropHandle::new(task));
    }

    pub(super) fn cancel(&mut self, connection: u64) {
        self.tasks.remove(&connection);
    }
}

impl Reply {
    fn send(mut self, verdict: Verdict) {
        self.verdict = verdict;
    }
}

impl Drop for Reply {
    fn drop(&mut self) {
        self.inbox.push(Input::Client(match &mut self.verdict {
            Ok(rights) => GatewayInput::Authenticated(self.connection, rights.take()),
            Err(Unavailable) => GatewayInput::CheckUnavailable(self.connection),
        }));
    }
}
