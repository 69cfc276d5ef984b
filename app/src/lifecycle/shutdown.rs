//! Gives up what a process holds, before its node stops.
//!
//! The order is always the same. First, guards and fences become invalid. Then each request is removed
//! once the application no longer uses it. Last, the group removes the rest of what the process owns,
//! its subscriptions, and the session of a client.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all, join3};
use hamok::embedding::{end_process, remove_owned_entries};
use hamok::operating::CollectionKind;
use hamok::{Emitter, Failure};

use crate::calls::retry::Persistence::{Always, Retry};
use crate::holdings::holding::{End, Holding};
use crate::shared::Shared;
use crate::support::watch::locked;

/// Programs filter their logs by it, so it does not follow the path of this file.
const LOG_TARGET: &str = "hamok_app::ending";

/// Keeps a process from taking jobs, locks and values of queues, until it is dropped. Returned by
/// [`AppNode::wind_down`](crate::AppNode::wind_down).
#[derive(Debug)]
#[must_use = "the workers continue when it is dropped"]
pub struct WoundDown(Arc<Shared>);

impl Drop for WoundDown {
    fn drop(&mut self) {
        let given_up = self.0.holdings.process.update(|process| {
            process.closing -= 1;
            if process.closing == 0 { mem::take(&mut process.given_up) } else { Vec::new() }
        });
        for event in given_up {
            locked(&self.0.streams).publish(&event);
        }
    }
}

/// What follows the wind-down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    Stop,
    /// The removal ends the subscriptions. If it is refused, the node still needs them.
    Removal,
}

/// How long a node that stops waits for a group that does not respond.
pub(crate) const RELEASE_TIME: Duration = Duration::from_secs(2);
/// How long it waits for the guards of the task that stops it.
const OWN_PATIENCE: Duration = Duration::from_millis(500);

pub(crate) async fn wind_down(
    shared: &Arc<Shared>,
    patience: Duration,
    ending: Ending,
) -> WoundDown {
    shared.holdings.process.update(|process| process.closing += 1);
    let wound_down = WoundDown(Arc::clone(shared));
    let holdings = shared.holdings.all();
    for holding in &holdings {
        holding.state.get().is_revoked |= !holding.is_claim();
        holding.withdraw();
    }
    // The caller cannot drop its guards while it waits here, unless its task runs other futures.
    let task = shared.host.task();
    let is_own = |it: &Arc<Holding>| !it.is_claim() && task.is_some() && it.is_used_by(task);
    let (own, others): (Vec<_>, Vec<_>) = holdings.into_iter().partition(is_own);
    join3(
        await_values(shared, patience),
        shared.timeout(patience, unused(&others)),
        shared.timeout(patience.min(OWN_PATIENCE), unused(&own)),
    )
    .await;
    // A job in the same task may be the one that uses them.
    if !others.iter().any(|it| it.is_used_by(task)) {
        own.iter().for_each(|holding| holding.end(End::Release));
    }
    for holding in others.iter().filter(|it| it.state.get().end.is_none()) {
        let name = holding.subject.name();
        tracing::warn!(target: LOG_TARGET, "{name:?} is still in use after {patience:?}, and is left to its timeout");
    }

    let subscriptions = async {
        if ending == Ending::Stop {
            end_subscriptions(shared).await;
        }
    };
    shared.timeout(RELEASE_TIME, join(subscriptions, release(shared))).await;
    wound_down
}

/// Waits for the pops that are under way, and then for the handlers of their values.
async fn await_values(shared: &Shared, patience: Duration) {
    await_pops(shared, patience.max(RELEASE_TIME)).await;

    let handled = shared.queues.handlings.wait_for(|count| *count == 0);
    if shared.timeout(patience, handled).await.is_none() {
        tracing::warn!(
            target: LOG_TARGET,
            "a popped value is still being handled after {patience:?}, so it may be lost"
        );
    }
}

/// Waits until no pop is under way, or the pops have made no progress for this time.
async fn await_pops(shared: &Shared, patience: Duration) {
    loop {
        let progress = shared.calls.pops.changed();
        if *shared.calls.pops.get() == 0 {
            return;
        }
        if shared.timeout(patience, progress).await.is_none() {
            tracing::warn!(target: LOG_TARGET, "a pop has no result after {patience:?}, so its value may be lost");
            return;
        }
    }
}

async fn unused(holdings: &[Arc<Holding>]) {
    for holding in holdings {
        holding.state.wait_for(|state| state.end.is_some()).await;
    }
}

/// If this fails, the node ends them after its next start. Those of a client end with its connection.
async fn end_subscriptions(shared: &Shared) {
    if shared.holdings.process.get().is_client {
        return;
    }

    let names: Vec<String> =
        shared.inspect(|node| node.subscribed_emitters().map(str::to_owned).collect());
    let emitters = names.into_iter().filter_map(|name| Emitter::<()>::named(name).ok());
    join_all(emitters.map(|emitter| shared.call(emitter.clear(), Always))).await;
}

async fn release(shared: &Arc<Shared>) {
    await_removals(shared).await;
    // A claim without a worker, or a lock without a guard, may still be in use.
    if shared.holdings.all().is_empty()
        && !owns(shared, &[CollectionKind::Jobs, CollectionKind::Lock])
    {
        end(shared).await;
    } else if owns(shared, &[CollectionKind::Map]) {
        while let Ok(true) | Err(Failure::Unknown(_)) =
            shared.call(remove_owned_entries(), Always).await
        {}
    }
    close_session(shared).await;
}

/// Lets a client whose last handle was dropped close its session, once its locks and claims are released.
pub(crate) fn on_unused(shared: &Arc<Shared>) {
    if !shared.holdings.process.get().is_client {
        return;
    }

    shared.holdings.process.get().is_closing_session = true;
    let task = Arc::clone(shared);
    shared.spawn(async move {
        await_removals(&task).await;
        close_session(&task).await;
        task.holdings.process.get().is_closing_session = false;
    });
}

/// A client without a connection does not wait for one. The group limits what open sessions keep.
async fn close_session(shared: &Shared) {
    let is_client = shared.holdings.process.get().is_client;
    if is_client && shared.host.status().ready {
        drop(shared.call(hamok::clients::close_session(), Retry).await);
    }
}

async fn await_removals(shared: &Shared) {
    for holding in shared.holdings.all() {
        holding.state.wait_for(|state| state.end.is_none() || state.is_over).await;
    }
}

fn owns(shared: &Shared, kinds: &[CollectionKind]) -> bool {
    shared.inspect(|node| kinds.iter().any(|kind| node.owns_any(*kind)))
}

/// Removes everything that the process owns, unless it has a holding. It gets none until the outcome is
/// known, since a late command would remove a lock that is in use.
pub(super) async fn end(shared: &Arc<Shared>) {
    use CollectionKind::{Jobs, Lock, Map, Schedule};
    if !owns(shared, &[Map, Lock, Jobs, Schedule]) {
        return;
    }
    let may_end = shared.holdings.process.update(|process| {
        process.ending += u32::from(process.holdings.is_empty());
        process.holdings.is_empty()
    });
    if may_end {
        let task = Arc::clone(shared);
        shared.spawn(async move {
            // A group with servers of an earlier version refuses it.
            while let Err(Failure::Unknown(_)) = task.call(end_process(), Always).await {}
            task.holdings.process.update(|process| process.ending -= 1);
        });
        shared.holdings.process.wait_for(|process| process.ending == 0 || process.is_stopped).await;
    }
}
