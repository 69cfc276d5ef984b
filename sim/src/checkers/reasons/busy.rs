//! Which queue was full when a call has failed as *busy*.

use hamok::WaitsFor;

use super::calls::Replied;
use crate::checkers::steps::requests;

impl Replied<'_> {
    pub(super) fn was_busy(&self) -> bool {
        let (asked, counters) = (self.asked, &self.step.after.counters);
        if asked.demand.waits_while_busy {
            return self.is_due() && counters.refused_busy > asked.refused_busy;
        }
        self.is_immediate() && self.has_full_node()
            || self.has_full_window()
            || self.has_full_leader()
    }

    /// Returns whether the results of a split call may exceed the limit for pending bytes.
    pub(super) fn has_large_results(&self) -> bool {
        let load = &self.step.before.load;
        load.pending_bytes.max(load.pending_remote_bytes) + RESULT_BYTES
            > self.config.max_pending_bytes
    }

    fn has_full_node(&self) -> bool {
        let (load, config, demand) = (&self.step.before.load, self.config, self.asked.demand);
        let of_requests = (config.max_pending_requests, config.max_pending_bytes);
        let (mut count, mut bytes, limits) = match demand.waits_for {
            Some(WaitsFor::Group) => (load.pending_requests, load.pending_bytes, of_requests),
            Some(WaitsFor::ExternalStore) => {
                let calls = if demand.is_command { 0 } else { load.remote_calls };
                (load.pending_remote_requests.max(calls), load.pending_remote_bytes, of_requests)
            }
            Some(WaitsFor::Subscribers) => {
                let limits = (config.max_pending_events, config.max_pending_event_bytes);
                (load.pending_events + load.offered_events, load.pending_event_bytes, limits)
            }
            None => return false,
        };
        let earlier = requests(self.step).take_while(|(id, _)| *id != self.id);
        for other in
            earlier.map(|(_, it)| it.demand()).filter(|it| it.waits_for == demand.waits_for)
        {
            (count, bytes) = (count + 1, bytes + other.bytes + OVERHEAD);
        }
        count >= limits.0 || bytes > 0 && bytes + demand.bytes + OVERHEAD > limits.1
    }

    /// Returns whether a command of the node has waited for a whole window of later ones.
    fn has_full_window(&self) -> bool {
        let is_split = self.config.max_keys + self.config.max_values > 0;
        let window = if is_split { 0 } else { self.config.sessions.window };
        let others = self.process.pending.values().filter(|it| it.demand.is_command);
        self.asked.demand.is_command
            && others.into_iter().any(|it| it.number + window <= self.process.commands)
    }

    fn has_full_leader(&self) -> bool {
        let (demand, steps) = (self.asked.demand, &self.queues.0);
        let is_full = |step: u64| {
            let found = steps.binary_search_by_key(&step, |it| it.0).map(|it| steps[it]);
            found.is_ok_and(|(_, bytes, reads)| match demand.is_command {
                true => {
                    let needed = bytes.saturating_add(2 * demand.bytes + 2 * OVERHEAD);
                    bytes > 0 && needed > self.config.max_uncommitted_bytes
                }
                false => reads > self.config.max_pending_reads,
            })
        };
        let kind = if demand.is_command { "ProposeReply" } else { "ReadIndexReply" };
        is_full(self.step.moment.step)
            || self.step.received_with_origin().any(|(it, sent)| {
                it.kind() == kind && it.to_string().ends_with("busy") && sent.is_none_or(is_full)
            })
    }
}

/// What a command may have in addition to its names, keys and values.
const OVERHEAD: u64 = 256;
/// The largest result of one command of a split call.
const RESULT_BYTES: u64 = 32 << 10;
