//! Compares what a node claims in replies and in its status with the truth at that moment.

use std::collections::BTreeSet;

use hamok::{Index, NodeId, NotExecuted, Outcome, RequestId, Term, Ticks, Unknown, WaitsFor};

use super::committed_log::CommittedLog;
use super::steps::{earliest_tick, replies, requests};
use crate::observation::{Checker, Cluster, Invariant, Step, Violation};
use crate::setup::FastMap;

#[derive(Debug, Default)]
pub(super) struct Answers {
    log: CommittedLog,
    /// The highest commit index of any node.
    committed: Index,
    nodes: FastMap<NodeId, Process>,
}

#[derive(Debug, Default)]
struct Process {
    pending: FastMap<RequestId, Asked>,
    /// The last ticks for their replies.
    deadlines: BTreeSet<(u64, RequestId)>,
    /// What was committed at the start, and the term of the first leader since.
    started: (Index, Option<Term>),
}

#[derive(Debug)]
struct Asked {
    /// The earliest and the latest tick of its timeout.
    deadline: (u64, u64),
    /// What a read must include.
    reads: Option<Index>,
    is_command: bool,
}

impl Checker for Answers {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn on_group_lost(&mut self) {
        *self = Self::default();
    }

    fn on_start(&mut self, _: &Cluster<'_>, node: NodeId) -> Result<(), Violation> {
        self.nodes.insert(node, Process { started: (self.committed, None), ..Process::default() });
        Ok(())
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        let (node, after) = (|| cluster.node(step.node), step.after);
        let process = self.nodes.entry(step.node).or_default();
        let violated = |text| Err(INVARIANT.violated(Some(step.node), text));
        for (id, request) in requests(step) {
            let (node, demand) = (node(), request.demand());
            let timeout = demand.timeout.unwrap_or(node.config.request_timeout).get();
            let deadline = [earliest_tick(cluster, step), node.ticks];
            let deadline = deadline.map(|tick| tick.saturating_add(timeout)).into();
            // A read of no keys is answered at once.
            let is_read = demand.waits_for == Some(WaitsFor::Group)
                && !demand.is_command
                && request.administration().is_none()
                && replies(step).all(|reply| reply.id() != id);
            let (reads, is_command) = (is_read.then_some(self.committed), demand.is_command);
            process.pending.insert(id, Asked { deadline, reads, is_command });
            process.deadlines.extend((deadline.1 < u64::MAX).then_some((deadline.1, id)));
        }
        if after.committed > self.committed {
            self.committed = after.committed;
            self.log.update(cluster, step);
        }
        for reply in replies(step) {
            let Some(asked) = process.pending.swap_remove(&reply.id()) else { continue };
            process.deadlines.remove(&(asked.deadline.1, reply.id()));
            if !asked.allows(reply.outcome(), step, node().ticks) {
                return violated(format!("{reply}, at tick {} to {asked:?}", node().ticks));
            }
        }
        if let Some((deadline, id)) = process.deadlines.first()
            && after.idle_ticks > Ticks::new(deadline.saturating_sub(node().ticks).max(1))
        {
            return violated(format!("it is idle beyond the timeout of {id}, at tick {deadline}"));
        }
        if after.leader.is_some() {
            process.started.1.get_or_insert(step.before.term);
        }
        if after.ready && !step.before.ready {
            // A deposed leader lacks what later ones have committed.
            let (committed, term) = (process.started.0, process.started.1.unwrap_or_default());
            let needed = committed.min(self.log.last_before(Term::new(term.get() + 1)).index);
            if after.leader.is_none() || after.applied < needed {
                return violated(format!("it is ready at {}, and not at {needed}", after.applied));
            }
        }
        Ok(())
    }
}

impl Asked {
    fn allows(&self, outcome: &Outcome, step: &Step<'_>, now: u64) -> bool {
        match outcome {
            Outcome::Done { index, .. } | Outcome::Refused { index, .. } => {
                let is_local = self.is_command || self.reads.is_some();
                self.reads <= Some(*index) && (!is_local || *index <= step.after.applied)
            }
            Outcome::Partial { reason, .. } => self.allows(reason, step, now),
            Outcome::NotExecuted(NotExecuted::TimedOut | NotExecuted::NoLeader) => {
                now >= self.deadline.0
            }
            Outcome::NotExecuted(NotExecuted::NoGroup) => {
                now >= self.deadline.0 && step.before.group.is_none()
            }
            Outcome::NotExecuted(NotExecuted::Halted) => step.before.halted || step.after.halted,
            Outcome::NotExecuted(NotExecuted::TooLarge { bytes, limit }) => bytes > limit,
            Outcome::NotExecuted(NotExecuted::GroupTooOld { needed, .. }) => {
                step.before.version < *needed
            }
            Outcome::Unknown(Unknown::TimedOut) if self.is_command => now >= self.deadline.0,
            Outcome::Unknown(_) => self.reads.is_none(),
            Outcome::NotExecuted(_) => true,
        }
    }
}

const INVARIANT: Invariant = Invariant::new(
    "AN",
    "timeouts are punctual, and reads and ready nodes have what was committed",
);
