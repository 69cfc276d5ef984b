//! Collects the status of a node from its components.

use alloc::sync::Arc;

use super::Node;
use super::engine::Engine;
use super::source::Source;
use crate::interface::{Counters, Load, Problem, Status, WaitsFor};
use crate::types::{Name, Ticks};

impl Node {
    /// Returns a job queue with a result that waits for room. Only for `hamok-server`.
    #[doc(hidden)]
    #[must_use]
    pub fn queue_without_room(&self) -> Option<&str> {
        let Source::Engine(engine) = &self.0 else { return None };
        engine.machine.state().queue_without_room().map(Name::as_str)
    }

    /// Returns the queue of the last request in [`Counters::requests_expired`]. Only for `hamok-server`.
    #[doc(hidden)]
    #[must_use]
    pub fn queue_of_expired_request(&self) -> Option<&str> {
        let Source::Engine(engine) = &self.0 else { return None };
        engine.machine.expired_requests.last_queue.as_ref().map(Name::as_str)
    }
}

impl Engine {
    pub(super) fn current_status(&self) -> Status {
        let raft = &self.raft;
        Status {
            identity: raft.identity(),
            group: raft.group(),
            role: raft.role(),
            term: raft.term(),
            leader: raft.leader(),
            fence: raft.fence(),
            configuration: Arc::clone(raft.configuration()),
            configuration_index: raft.configuration_index(),
            membership: raft.membership(),
            halted: self.machine.is_halted(),
            transferring_to: raft.transferring_to(),
            version: raft.version(),
            schema_version: raft.schema_version(),
            snapshot: raft.snapshot_last(),
            compacted: raft.compacted(),
            last: raft.last(),
            durable: raft.durable(),
            committed: raft.committed(),
            applied: self.machine.applied(),
            time: Ticks::new(self.machine.state().time()),
            digest: self.machine.digest(),
            ready: raft.leader().is_some()
                && self.machine.state().accepts_calls()
                && raft.catch_up_index().is_some_and(|index| self.machine.applied() >= index),
            idle_ticks: self.idle_ticks(),
            load: self.load(),
            counters: self.counters(),
            problem: raft
                .problem()
                .or_else(|| self.pending.switch_problem(raft, self.now))
                .or_else(|| self.store_problem())
                .or_else(|| raft.leader().and_then(|_| self.machine.state().problem_of_jobs())),
        }
    }

    /// Without a leader, the store is not the reason why calls wait.
    fn store_problem(&self) -> Option<Problem> {
        self.raft.leader()?;
        let state = self.machine.state();
        let of_change = self.execution.problem(state, self.now).or_else(|| state.stall_problem());
        of_change.or_else(|| self.pending.read_problem(self.now))
    }

    fn load(&self) -> Load {
        let leader = self.raft.leader_load();
        let (log_entries, log_bytes) = self.raft.log_size();
        let offered_events = self.pending.offered_events;
        let [pending, remote, events] =
            [WaitsFor::Group, WaitsFor::ExternalStore, WaitsFor::Subscribers]
                .map(|waits_for| self.pending.usage(waits_for));
        Load {
            pending_requests: pending.requests,
            pending_bytes: pending.bytes,
            pending_remote_requests: remote.requests,
            pending_remote_bytes: remote.bytes,
            pending_events: events.requests - offered_events,
            offered_events,
            pending_event_bytes: events.bytes,
            pending_reads: leader.pending_reads,
            uncommitted_bytes: leader.uncommitted_bytes,
            inflight_bytes: leader.inflight_bytes,
            inflight_messages: leader.inflight_messages,
            deferred_messages: self.raft.deferred_messages(),
            unconfirmed_writes: self.raft.unconfirmed_writes(),
            log_entries,
            log_bytes,
            snapshot_bytes: self.raft.snapshot_bytes() + self.machine.taking_bytes(),
            state_bytes: self.raft.snapshot_bytes(),
            data_bytes: self.machine.state().limited_bytes(),
            job_result_bytes: self.machine.state().result_budget().map_or(0, |budget| budget.used),
            state_limit: self.machine.state().limit(),
            incoming_snapshot_bytes: self.raft.incoming_snapshot_bytes(),
            sessions: self.machine.state().sessions(),
            client_result_bytes: self.machine.state().client_result_bytes(),
            queued_operations: self.machine.state().queued_operations(),
            remote_calls: self.execution.len() + self.pending.remote_calls(),
            unacknowledged_events: self.pending.unacknowledged_events(),
            buffered_events: self.receive_windows.buffered_events(),
            buffered_event_bytes: self.receive_windows.buffered_bytes(),
        }
    }

    fn counters(&self) -> Counters {
        let mut counters = *self.raft.counters();
        counters.duplicates_suppressed = self.machine.duplicates();
        counters.requests_expired = self.machine.expired_requests.count;
        counters.refused_busy = self.pending.refused_busy();
        counters.remote_calls_made = self.calls.made();
        counters.remote_calls_retried =
            self.execution.repeated() + self.pending.remote_reads_repeated();
        counters.remote_calls_refused = self.execution.refused();
        let events = self.pending.event_counters();
        counters.events_published = events.published;
        counters.events_delivered = events.delivered + self.receive_windows.delivered();
        counters.events_acknowledged = events.acknowledged;
        counters.events_refused = events.refused;
        counters
    }
}
