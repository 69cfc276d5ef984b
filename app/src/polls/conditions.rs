//! Polls what no event reports. All tasks that wait for a condition share one poll, which ends with the last of them.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use event_listener::EventListener;
use hamok::operating::Index;

use super::obstacles::obstacle;
use crate::shared::Shared;
use crate::support::panics::{Shielded, shielded};
use crate::support::watch::locked;

#[derive(Clone, Copy)]
pub(crate) enum Condition {
    /// The node was removed, or a lobby refuses it.
    Excluded,
    /// The client is connected.
    Admitted,
    /// Waiting cannot make the node ready.
    Obstructed,
    /// Waiting requests for locks may have ended.
    RequestsEnded,
    /// The same for claims. Workers are idle for a long time, so it is polled less often.
    ClaimsEnded,
}

impl Condition {
    /// Completes at the next poll at which the condition holds. It never completes once the node has stopped.
    pub(crate) fn polled(self, shared: &Arc<Shared>) -> Shielded<EventListener> {
        let poll = &shared.polls[self as usize];
        let listener = shielded(poll.has_held.listen());
        let was_running = mem::replace(&mut *locked(&poll.is_running), true);
        if !was_running {
            shared.spawn(self.poll(Arc::clone(shared)));
        }
        listener
    }

    pub(crate) fn interval(self, shared: &Shared) -> Duration {
        match self {
            Self::RequestsEnded => Duration::from_millis(100),
            Self::Obstructed => Duration::from_millis(250),
            Self::Admitted | Self::ClaimsEnded => Duration::from_secs(1),
            Self::Excluded => shared.settings.duration(shared.settings.config.request_timeout),
        }
    }

    async fn poll(self, shared: Arc<Shared>) {
        let poll = &shared.polls[self as usize];
        let mut next_request = Index::ZERO;
        loop {
            shared.sleep(self.interval(&shared)).await;
            {
                let mut is_running = locked(&poll.is_running);
                if poll.has_held.total_listeners() == 0 {
                    *is_running = false;
                    return;
                }
            }

            let holds = match self {
                Self::Excluded => shared.exclusion().is_some(),
                Self::Admitted => shared.host.status().ready,
                Self::Obstructed => obstacle(shared.host.status()).is_some(),
                Self::RequestsEnded | Self::ClaimsEnded => {
                    shared.is_removed() || check_requests(&shared, &mut next_request)
                }
            };
            if holds {
                poll.has_held.notify(usize::MAX);
            }
        }
    }
}

/// Checks the next few requests and claims. Returns whether the group has removed one that waits.
///
/// The group usually removes all requests of a process together, so a sample detects that.
fn check_requests(shared: &Shared, next: &mut Index) -> bool {
    let mut sample = Vec::new();
    let process = shared.holdings.process.get();
    let all = process.by_index.range(*next..).chain(process.by_index.range(..*next));
    for (index, holding) in all.take(SAMPLE) {
        sample.push((*index, Arc::clone(holding)));
        *next = *index;
    }
    drop(process);

    let mut has_ended = false;
    for (index, holding) in sample {
        if !holding.is_awaited() {
            continue;
        }

        if !shared.inspect(|node| holding.subject.contains(node, index)) {
            // Otherwise each poll would find it again while the thread of its task is blocked.
            holding.withdraw();
            has_ended = true;
        } else if shared.inspect(|node| holding.subject.is_granted(node, index)) {
            // A closed collection reports no grant.
            holding.state.wake();
        }
    }
    has_ended
}

const SAMPLE: usize = 32;
