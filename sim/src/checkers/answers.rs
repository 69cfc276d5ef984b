//! Compares what a node claims in replies and in its status with the truth at that moment.

use hamok::embedding::RequestId;
use hamok::internal::SortedSet;
use hamok::operating::{Index, Term};
use hamok::{NodeId, Ticks};

use super::committed_log::CommittedLog;
use super::committed_members::CommittedMembers;
use super::reasons::{self, Asked, Ignored, Queues, Replied, Sessions};
use super::rule::Rule;
use super::steps::{earliest_tick, replies, requests};
use crate::observation::{Cluster, Invariant, Step, Subject};
use crate::setup::FastMap;

#[derive(Debug, Default)]
pub(super) struct Answers {
    log: CommittedLog,
    /// The highest commit index of any node.
    committed: Index,
    nodes: FastMap<NodeId, Process>,
    sessions: Sessions,
    members: CommittedMembers,
    queues: Queues,
    remote_queues: reasons::RemoteQueues,
    ignored: Ignored,
}

#[derive(Debug, Default)]
struct Process {
    calls: reasons::Process,
    /// The last ticks for their replies.
    deadlines: SortedSet<(u64, RequestId)>,
    /// What was committed at the start, and the term of the first leader since.
    started: (Index, Option<Term>),
}

impl Rule for Answers {
    const INVARIANT: Invariant = Invariant::new(
        "AN",
        "each outcome of a call and each end of a session has a cause, and ready nodes have what was committed",
    );
    const SUBJECTS: &[Subject] = &[Subject::EVERYTHING];
    const IS_PER_GROUP: bool = true;

    fn on_start(&mut self, _: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        self.nodes.insert(node, Process { started: (self.committed, None), ..Process::default() });
        Ok(())
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let (node, after) = (cluster.node(step.node), step.after);
        let process = self.nodes.entry(step.node).or_default();
        process.add_calls(cluster, step, self.committed);
        if after.committed > self.committed {
            self.committed = after.committed;
            self.log.update(cluster, step);
            self.members.update(cluster, step);
        }
        self.sessions.update(cluster, step)?;
        self.queues.update(step, node);
        self.remote_queues.update(cluster, step);
        if let Some(request) = self.ignored.find(cluster, step, &self.sessions) {
            return Err(format!("the leader ignores {request}"));
        }
        process.calls.update(step, node.ticks);
        for reply in replies(step) {
            let (id, ticks) = (reply.id(), (earliest_tick(cluster, step), node.ticks));
            let Some(asked) = process.calls.pending.get(&id) else { continue };
            let (sessions, members, queues) = (&self.sessions, &self.members, &self.queues);
            let (config, committed, process) = (&node.config, self.committed, &process.calls);
            let replied = Replied {
                id,
                asked,
                step,
                config,
                ticks,
                committed,
                process,
                sessions,
                members,
                queues,
                remote_queues: &self.remote_queues,
            };
            if !replied.is_explained(reply.outcome()) {
                return Err(format!("{reply}, at tick {} to {asked:?}", node.ticks));
            }
        }
        process.remove_answered(step);
        process.calls.update_disk(step, || earliest_tick(cluster, step));
        if let Some((deadline, id)) = process.deadlines.first()
            && after.idle_ticks > Ticks::new(deadline.saturating_sub(node.ticks).max(1))
        {
            return Err(format!("it is idle beyond the timeout of {id}, at tick {deadline}"));
        }
        if after.leader.is_some() {
            process.started.1.get_or_insert(step.before.term);
        }
        if after.ready && !step.before.ready {
            // A deposed leader lacks what later ones have committed.
            let (committed, term) = (process.started.0, process.started.1.unwrap_or_default());
            let needed = committed.min(self.log.last_before(Term::new(term.get() + 1)).index);
            if after.leader.is_none() || after.applied < needed {
                return Err(format!("it is ready at {}, and not at {needed}", after.applied));
            }
        }
        Ok(())
    }
}

impl Process {
    fn remove_answered(&mut self, step: &Step<'_>) {
        for reply in replies(step) {
            self.calls.on_reply(reply);
            let Some(asked) = self.calls.pending.swap_remove(&reply.id()) else { continue };
            self.deadlines.remove(&(asked.deadline.1, reply.id()));
        }
    }

    fn add_calls(&mut self, cluster: &Cluster<'_>, step: &Step<'_>, committed: Index) {
        let node = cluster.node(step.node);
        for (id, request) in requests(step) {
            let (demand, calls) = (request.demand(), &mut self.calls);
            let timeout = demand.timeout.unwrap_or(node.config.request_timeout).get();
            let deadline = [earliest_tick(cluster, step), node.ticks];
            let deadline: (u64, u64) = deadline.map(|tick| tick.saturating_add(timeout)).into();
            let called = (step.moment.step, committed, step.before.applied);
            calls.commands += u64::from(demand.is_command);
            let (number, refused_busy) = (calls.commands, step.before.counters.refused_busy);
            let (request, position) = (request.clone(), calls.calls);
            let asked = Asked { request, demand, deadline, called, number, position, refused_busy };
            calls.calls += 1;
            calls.pending.insert(id, asked);
            self.deadlines.extend((deadline.1 < u64::MAX).then_some((deadline.1, id)));
        }
    }
}

#[cfg(test)]
mod tests {
    use hamok::Config;

    use super::*;
    use crate::checkers::testing::{RecordedEvent, Recording, assert_reports};

    #[test]
    fn the_queue_of_a_remote_map_is_only_full_if_its_operations_exceed_the_limit() {
        let mut recording = Recording::of_full_remote_queue(250);
        assert_eq!(recording.replay(&mut Answers::default()), Ok(()));

        for event in &mut recording.events {
            if let RecordedEvent::Step(step) = event {
                step.node_state().config.remote_queue.bytes = 400;
            }
        }
        assert_reports::<Answers>(&recording, "refused");
    }

    /// A node whose counters leak reports a load that would explain its refusals.
    #[test]
    fn a_call_is_only_busy_if_the_waiting_calls_or_entries_reach_a_limit() {
        let limits: [fn(&mut Config, u64); 3] = [
            |config, factor| config.max_pending_requests = 4 * factor,
            |config, factor| config.max_pending_bytes = 3_000 * factor,
            |config, factor| config.max_uncommitted_bytes = 3_000 * factor,
        ];
        for set_limit in limits {
            let mut recording = Recording::of_burst(|config| set_limit(config, 1));
            assert_eq!(recording.replay(&mut Answers::default()), Ok(()));

            for event in &mut recording.events {
                if let RecordedEvent::Step(step) = event {
                    set_limit(&mut step.node_state().config, 2);
                    let load = &mut step.before.load;
                    load.pending_requests *= 2;
                    load.pending_bytes *= 2;
                    load.uncommitted_bytes *= 2;
                }
            }
            assert_reports::<Answers>(&recording, "busy");
        }
    }
}
