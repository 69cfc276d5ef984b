//! Gives up what a process holds when its application is stuck.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::shutdown::end;
use crate::holdings::holding::End;
use crate::shared::Shared;
use crate::support::panics::contain;

/// Programs filter their logs by it, so it does not follow the path of this file.
const LOG_TARGET: &str = "hamok_app::ending";

/// The number of checks within the limit for a stuck application. Unlike its time, they do not pass
/// while the whole process is paused.
const ROUNDS: u32 = 8;

/// Gives up each holding that the application has not used for `limit`, and everything if it has done
/// nothing at all.
pub(crate) async fn watch_application(shared: Arc<Shared>, limit: Duration) {
    loop {
        shared.sleep((limit / ROUNDS).max(Duration::from_millis(1))).await;
        for holding in shared.holdings.all() {
            // This also wakes the task that waits for the holding, which is a use.
            let is_stuck = holding.state.update(|state| {
                state.silent_rounds += u32::from(state.end.is_none());
                state.end.is_none() && state.silent_rounds > ROUNDS
            });
            if is_stuck {
                let reason = format!("the application did not respond for {limit:?}");
                contain(
                    || tracing::warn!(target: LOG_TARGET, "giving up {:?}: {reason}", holding.subject.name()),
                );
                holding.withdraw();
                holding.end(End::Fail { reason, delay: Duration::ZERO });
            }
        }
        let rounds = shared.liveness.silent_rounds.fetch_add(1, Ordering::Relaxed);
        if rounds == ROUNDS {
            contain(
                || tracing::warn!(target: LOG_TARGET, "no sign of life for {limit:?}; giving up what this process owns"),
            );
        }
        if rounds >= ROUNDS {
            end(&shared).await;
        }
    }
}
