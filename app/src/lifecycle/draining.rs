//! The first part of a shutdown: the jobs and the handlers of popped values end, and no new ones begin.
//!
//! They may need any call for that. So locks and other pops work as usual meanwhile.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;

use crate::calls::pops::PopCount;
use crate::holdings::holding::Holding;
use crate::shared::Shared;
use crate::support::work::Work;

/// Programs filter their logs by it, so it does not follow the path of this file.
pub(super) const LOG_TARGET: &str = "hamok_app::ending";
/// How long a node that stops waits for a group that does not respond.
pub(crate) const RELEASE_TIME: Duration = Duration::from_secs(2);
/// How long it waits for a task that only has to drop something.
pub(super) const DROP_TIME: Duration = Duration::from_millis(500);

/// Returns false if it has given up on a pop, since the group does not respond.
pub(super) async fn drain(shared: &Shared, patience: Duration) -> bool {
    let mut claims = shared.holdings.all();
    claims.retain(|holding| holding.is_claim());
    for claim in &claims {
        claim.withdraw();
    }

    let (responds, ()) =
        join(await_values(shared, patience), end_jobs(shared, &claims, patience)).await;
    responds
}

/// Waits for the pops of consumers, and then for the handlers of their values.
async fn await_values(shared: &Shared, patience: Duration) -> bool {
    let responds = await_pops(shared, &shared.queues.rounds, patience).await;

    if shared.timeout(patience, handled(shared)).await.is_none() {
        tracing::warn!(
            target: LOG_TARGET,
            "a popped value is still being handled after {patience:?}, so it may be lost"
        );
    }
    responds
}

/// Waits until none of these pops is under way. Returns false if the pops have made no progress for a while.
pub(super) async fn await_pops(shared: &Shared, pops: &PopCount, patience: Duration) -> bool {
    let patience = patience.max(RELEASE_TIME);
    loop {
        let progress = shared.calls.pops.changed();
        if *pops.get() == 0 {
            return true;
        }
        if shared.timeout(patience, progress).await.is_none() {
            tracing::warn!(target: LOG_TARGET, "a pop has no result after {patience:?}, so its value may be lost");
            return false;
        }
    }
}

async fn handled(shared: &Shared) {
    loop {
        let changed = shared.queues.handlings.changed();
        let stopping = shared.holdings.process.get().calls_shutdown(Work::Value);
        if *shared.queues.handlings.get() <= stopping {
            return;
        }
        changed.await;
    }
}

/// Interrupts the jobs that outlast the patience. Each worker then drops its future, and releases the job.
async fn end_jobs(shared: &Shared, claims: &[Arc<Holding>], patience: Duration) {
    if shared.timeout(patience, ended(shared, claims)).await.is_some() {
        return;
    }

    for claim in claims.iter().filter(|claim| is_awaited(shared, claim)) {
        claim.state.update(|state| state.is_revoked = true);
    }
    shared.timeout(DROP_TIME, ended(shared, claims)).await;
}

/// Waits until the application no longer uses these holdings.
pub(super) async fn ended(shared: &Shared, holdings: &[Arc<Holding>]) {
    for holding in holdings {
        loop {
            let changed = holding.state.changed();
            if !is_awaited(shared, holding) {
                break;
            }
            changed.await;
        }
    }
}

/// To drop a job that calls the shutdown would drop the shutdown.
fn is_awaited(shared: &Shared, holding: &Holding) -> bool {
    let stopping = shared.holdings.process.get().calls_shutdown(Work::Job(holding.id));
    stopping == 0 && holding.state.get().end.is_none()
}
