//! Gives up what a process holds, before its node stops.
//!
//! The order is always the same. First, jobs and the handlers of values [end](super::draining). Then guards and fences
//! become invalid, and each request is removed once the application no longer uses it. Last, the group removes the rest
//! of what the process owns, its subscriptions, and the session of a client.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all};
use hamok::embedding::{end_process, remove_owned_entries};
use hamok::operating::CollectionKind;
use hamok::{Emitter, Failure};

use super::draining::{DROP_TIME, LOG_TARGET, RELEASE_TIME, await_pops, drain, ended};
use crate::calls::retry::Persistence::{Always, Retry};
use crate::holdings::holding::{End, Holding};
use crate::shared::Shared;
use crate::support::watch::locked;
use crate::support::work::Work;

/// Keeps a process from taking jobs, locks and values of queues, until it is dropped. Returned by
/// [`AppNode::wind_down`](crate::AppNode::wind_down).
#[derive(Debug)]
#[must_use = "the workers continue when it is dropped"]
pub struct WoundDown {
    shared: Arc<Shared>,
    /// The job or the handler that has called the shutdown.
    callers: Vec<Work>,
    is_releasing: bool,
}

/// What follows the wind-down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    Stop,
    /// The removal ends the subscriptions. If it is refused, the node still needs them.
    Removal,
}

impl WoundDown {
    fn begin(shared: &Arc<Shared>) -> Self {
        let callers = Work::of_caller(shared.key());
        shared.holdings.process.update(|process| {
            process.closing += 1;
            process.stopping_work.extend(&callers);
        });

        // Another shutdown may wait for the callers.
        shared.queues.handlings.wake();
        for holding in shared.holdings.all().iter().filter(|it| callers.contains(&Work::Job(it.id)))
        {
            holding.state.wake();
        }
        Self { shared: Arc::clone(shared), callers, is_releasing: false }
    }

    fn begin_to_release(&mut self) {
        self.shared.holdings.process.update(|process| process.releasing += 1);
        self.is_releasing = true;
    }
}

impl Drop for WoundDown {
    fn drop(&mut self) {
        let given_up = self.shared.holdings.process.update(|process| {
            process.closing -= 1;
            process.releasing -= u32::from(self.is_releasing);
            for work in &self.callers {
                let position = process.stopping_work.iter().position(|it| it == work);
                process.stopping_work.remove(position.expect("it was added"));
            }
            if process.releasing == 0 { mem::take(&mut process.given_up) } else { Vec::new() }
        });
        for event in given_up {
            locked(&self.shared.streams).publish(&event);
        }
    }
}

pub(crate) async fn wind_down(
    shared: &Arc<Shared>,
    patience: Duration,
    ending: Ending,
) -> WoundDown {
    let begun = shared.host.now();
    let mut wound_down = WoundDown::begin(shared);
    let responds = drain(shared, patience).await;

    wound_down.begin_to_release();
    let time_left = patience.saturating_sub(shared.host.now().saturating_sub(begun));
    let last_pops = async {
        if responds {
            await_pops(shared, &shared.calls.pops, patience).await;
        }
    };
    join(end_guards(shared, time_left.max(patience.min(DROP_TIME))), last_pops).await;

    let subscriptions = async {
        if ending == Ending::Stop {
            end_subscriptions(shared).await;
        }
    };
    shared.timeout(RELEASE_TIME, join(subscriptions, release(shared))).await;
    wound_down
}

/// Makes the guards invalid, and waits until they are dropped.
async fn end_guards(shared: &Shared, patience: Duration) {
    let (claims, guards): (Vec<_>, Vec<_>) =
        shared.holdings.all().into_iter().partition(|holding| holding.is_claim());
    for guard in &guards {
        guard.state.get().is_revoked = true;
        guard.withdraw();
    }

    // The caller cannot drop its guards while it waits here, unless its task runs other futures.
    let task = shared.host.task();
    let is_own = |it: &Arc<Holding>| task.is_some() && it.is_used_by(task);
    let (own, others): (Vec<_>, Vec<_>) = guards.into_iter().partition(is_own);
    join(
        shared.timeout(patience, ended(shared, &others)),
        shared.timeout(patience.min(DROP_TIME), ended(shared, &own)),
    )
    .await;

    // A job in the same task may be the one that uses them.
    if !claims.iter().any(is_own) {
        own.iter().for_each(|holding| holding.end(End::Release));
    }
    for holding in claims.iter().chain(&others).filter(|it| it.state.get().end.is_none()) {
        let name = holding.subject.name();
        tracing::warn!(target: LOG_TARGET, "{name:?} is still in use, and is left to its timeout");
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
