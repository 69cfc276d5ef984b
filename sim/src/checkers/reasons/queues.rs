//! The load of the leaders over time.

use hamok::{Config, Input, Role};

use crate::checkers::steps::stays_leader;
use crate::observation::Step;

/// Upper bounds of what waited at a leader, by the number of its step: bytes of entries, and reads.
#[derive(Debug, Default)]
pub(crate) struct Queues(pub(super) Vec<(u64, u64, u64)>);

impl Queues {
    pub(crate) fn update(&mut self, step: &Step<'_>, config: &Config) {
        let Step { before, after, .. } = step;
        if before.role != Role::Leader && after.role != Role::Leader {
            return;
        }
        let (old, new) = (&before.load, &after.load);
        // A status does not show what has passed through within the step, or waits for the leader's disk.
        let is_known = (before.committed == after.committed || before.last == after.last)
            && before.durable >= before.committed
            && old.log_bytes.max(new.log_bytes) <= config.max_log_bytes.saturating_mul(3)
            && stays_leader(step);
        let bytes =
            if is_known { old.uncommitted_bytes.max(new.uncommitted_bytes) } else { u64::MAX };
        let is_new = |it: &Input| matches!(it, Input::Receive(_) | Input::Request(..));
        let repeats = !stays_leader(step) || !step.inputs.iter().all(is_new);
        let own = u64::from(repeats) * (old.pending_requests + old.pending_remote_requests);
        self.0.push((step.moment.step, bytes, old.pending_reads + own + step.inputs.len() as u64));
    }
}
