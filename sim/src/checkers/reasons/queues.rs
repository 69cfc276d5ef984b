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
        // A status does not show what waits for the leader's disk.
        let is_known = before.durable >= before.committed
            && old.log_bytes.max(new.log_bytes) <= config.max_log_bytes.saturating_mul(3)
            && stays_leader(step);
        let bytes = if is_known { most_uncommitted(step) } else { u64::MAX };
        let is_new = |it: &Input| matches!(it, Input::Receive(_) | Input::Request(..));
        let repeats = !stays_leader(step) || !step.inputs.iter().all(is_new);
        let own = u64::from(repeats) * (old.pending_requests + old.pending_remote_requests);
        self.0.push((step.moment.step, bytes, old.pending_reads + own + step.inputs.len() as u64));
    }
}

/// Returns an upper bound of the uncommitted bytes at any moment within the step of a leader.
fn most_uncommitted(step: &Step<'_>) -> u64 {
    let Step { before, after, .. } = step;
    let appended = after.last.index.since(before.last.index);
    if appended == 0 || before.committed == after.committed {
        return before.load.uncommitted_bytes.max(after.load.uncommitted_bytes);
    }

    // All new entries may have preceded the commit. The log shows their size, unless it was also compacted.
    if after.load.log_entries != before.load.log_entries + appended {
        return u64::MAX;
    }
    before.load.uncommitted_bytes + after.load.log_bytes - before.load.log_bytes
}
