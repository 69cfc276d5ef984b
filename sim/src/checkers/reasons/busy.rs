//! Which queue was full when a call has failed as *busy*.

use hamok::embedding::WaitsFor;

use super::calls::Replied;
use super::queues::{ENTRY_BYTES, is_busy};

impl Replied<'_> {
    pub(super) fn was_busy(&self) -> bool {
        let (asked, counters) = (self.asked, &self.step.after.counters);
        if asked.demand.waits_while_busy {
            return self.is_due() && counters.refused_busy > asked.refused_busy;
        }
        // An event waits until its node has caught up. Only then are its subscribers known, and their room.
        let is_judged_now = self.is_immediate() || self.waits_for(WaitsFor::Subscribers);
        is_judged_now && self.has_full_node() || self.has_full_window() || self.has_full_leader()
    }

    /// Returns whether the results of a split call may exceed the limit for pending bytes.
    pub(super) fn has_large_results(&self) -> bool {
        let load = &self.step.before.load;
        load.pending_bytes.max(load.pending_remote_bytes) + RESULT_BYTES
            > self.config.max_pending_bytes
    }

    fn has_full_node(&self) -> bool {
        let (load, config, demand) = (&self.step.before.load, self.config, self.asked.demand);
        let (mut count, mut bytes) = self.waiting_before();
        let (max_count, max_bytes) = match demand.waits_for {
            Some(WaitsFor::Group | WaitsFor::ExternalStore) => {
                (config.max_pending_requests, config.max_pending_bytes)
            }
            Some(WaitsFor::Subscribers) => {
                // An event counts until it is acknowledged, which may be after its reply.
                count += load.pending_events + load.offered_events;
                bytes += load.pending_event_bytes;
                (config.max_pending_events, config.max_pending_event_bytes)
            }
            None => return false,
        };
        if self.waits_for(WaitsFor::ExternalStore) && !demand.is_command {
            count = count.max(load.remote_calls);
        }

        count >= max_count || bytes > 0 && bytes + demand.bytes + OVERHEAD > max_bytes
    }

    /// Adds up the number and the size of the earlier calls that wait for the same party.
    fn waiting_before(&self) -> (u64, u64) {
        let (mut count, mut bytes) = (0, 0);
        for other in self.process.pending.values() {
            let is_in_status =
                self.waits_for(WaitsFor::Subscribers) && other.called.0 < self.step.moment.step;
            if other.position >= self.asked.position
                || other.demand.waits_for != self.asked.demand.waits_for
                || is_in_status
            {
                continue;
            }

            count += 1;
            bytes += other.demand.bytes + OVERHEAD;
            // A split call also keeps the results of its parts.
            if other.demand.is_command && self.splits_calls() {
                bytes += RESULT_BYTES;
            }
        }
        (count, bytes)
    }

    pub(super) fn splits_calls(&self) -> bool {
        self.config.max_keys + self.config.max_values > 0
    }

    /// Returns whether a command of the node has waited for a whole window of later ones.
    fn has_full_window(&self) -> bool {
        let window = if self.splits_calls() { 0 } else { self.config.sessions.window };
        let others = self.process.pending.values().filter(|it| it.demand.is_command);
        // That may be one with which the node itself ends a former subscription.
        let may_be_own =
            !self.process.has_ended_former_run && window <= self.process.commands + OWN_COMMANDS;
        self.asked.demand.is_command
            && (may_be_own
                || others.into_iter().any(|it| it.number + window <= self.process.commands))
    }

    fn has_full_leader(&self) -> bool {
        let demand = self.asked.demand;
        let is_full = |step: u64| {
            let Some(waiting) = self.queues.at(step) else { return false };
            if !demand.is_command {
                return waiting.reads > self.config.max_pending_reads;
            }
            // In the log, each key and value also has its length.
            let needed = waiting.bytes.saturating_add(2 * demand.bytes + COMMAND_OVERHEAD);
            waiting.bytes > 0 && needed > self.config.max_uncommitted_bytes
        };

        let kind = if demand.is_command { "ProposeReply" } else { "ReadIndexReply" };
        is_full(self.step.moment.step)
            || self.step.received_with_origin().any(|(envelope, sent)| {
                envelope.kind() == kind && is_busy(envelope) && sent.is_none_or(is_full)
            })
    }
}

/// What a node may add to the size of a request.
const OVERHEAD: u64 = 32;
/// What a command needs in the log besides its request: two entries, since the time may precede it, its id and its types.
const COMMAND_OVERHEAD: u64 = 2 * ENTRY_BYTES + 128;
/// The largest result of one command of a split call.
const RESULT_BYTES: u64 = 32 << 10;
/// The most subscriptions that a node of a run has.
const OWN_COMMANDS: u64 = 3;
