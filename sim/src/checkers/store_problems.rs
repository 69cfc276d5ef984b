//! Checks that a lasting wait for an external store is a problem, and that such a problem has a cause and ends.
//!
//! All times are ticks of the node that reports the problem.

use hamok::embedding::{Input, Output, RequestId, WaitsFor};
use hamok::internal::SortedMap;
use hamok::operating::{Index, ProblemKind, Role};
use hamok::stores::{RemoteCallId, RemoteResult};
use hamok::{Config, NodeId};

use super::remote_log::RemoteEntry;
use super::rule::Rule;
use super::steps::{earliest_tick, replies, requests};
use crate::collections::fence_of;
use crate::observation::{Cluster, Invariant, Step, Subject, newly_committed};
use crate::setup::FastMap;

#[derive(Debug, Default)]
pub(super) struct StoreProblems {
    /// The last entry that was read.
    committed: Index,
    /// The changes that a leader has reported, and the entries of those reports.
    stalls: SortedMap<Index, Index>,
    /// The changes that have ended, and the entries of their ends.
    ends: SortedMap<Index, Index>,
    nodes: FastMap<NodeId, Process>,
}

#[derive(Debug, Default)]
struct Process {
    /// The changes for which it has called the store in this term, and has got no outcome.
    waits: SortedMap<Index, Wait>,
    /// Since when it has had queued changes.
    queued_since: Option<u64>,
    /// The pending reads of remote maps, and when they began.
    reads: SortedMap<RequestId, u64>,
    /// When it has last had a slow read.
    slow_read_at: Option<u64>,
}

#[derive(Debug)]
struct Wait {
    since: u64,
    last_call: RemoteCallId,
}

/// A node that has work left may not have handled all of its ticks.
#[derive(Clone, Copy)]
struct Now {
    earliest: u64,
    latest: u64,
}

impl Rule for StoreProblems {
    const INVARIANT: Invariant = Invariant::new(
        "RM",
        "members report a failing store within seconds, and only while calls wait",
    );
    const SUBJECTS: &[Subject] = &[Subject::EVERYTHING];
    const IS_PER_GROUP: bool = true;

    fn on_start(&mut self, _: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        self.nodes.swap_remove(&node);
        Ok(())
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        for entry in newly_committed(cluster, step, self.committed.get()) {
            self.committed = entry.id().index;
            let (entries, operation) = match RemoteEntry::of(entry) {
                Some(RemoteEntry::Stall { operation }) => (&mut self.stalls, operation),
                Some(RemoteEntry::Completion { operation, .. }) => (&mut self.ends, operation),
                Some(RemoteEntry::Call { .. }) | None => continue,
            };
            entries.entry(operation).or_insert(self.committed);
        }

        let node = cluster.node(step.node);
        let now = Now { earliest: earliest_tick(cluster, step), latest: node.ticks };
        let process = self.nodes.entry(step.node).or_default();
        process.follow_changes(step, now);
        process.follow_reads(step, now, &node.config);

        match &step.after.problem {
            None => self.check_silence(step, now, &node.config),
            Some(problem) if problem.kind() == ProblemKind::StoreFailing => {
                let has_cause = self.has_cause(&problem.to_string(), step, now, &node.config);
                if has_cause { Ok(()) } else { Err(format!("no call waits that long: {problem}")) }
            }
            // A status has only one problem.
            Some(_) => Ok(()),
        }
    }
}

impl StoreProblems {
    /// Checks a node that reports no problem.
    fn check_silence(&self, step: &Step<'_>, now: Now, config: &Config) -> Result<(), String> {
        let after = step.after;
        // A node whose disk fails may apply entries that no log shows yet.
        if after.load.queued_operations == 0
            || after.leader.is_none()
            || after.applied > self.committed
        {
            return Ok(());
        }

        for (change, wait) in &self.nodes[&step.node].waits {
            if now.earliest > wait.since + long_wait(config) && self.is_open(*change, step) {
                return Err(format!(
                    "change {change} waits since tick {}, without a problem",
                    wait.since
                ));
            }
        }
        for (change, reported) in &self.stalls {
            if *reported <= after.applied && self.is_open(*change, step) {
                return Err(format!("it does not show the leader's problem with change {change}"));
            }
        }
        Ok(())
    }

    fn has_cause(&self, text: &str, step: &Step<'_>, now: Now, config: &Config) -> bool {
        let process = &self.nodes[&step.node];
        let Some(change) = change_in(text) else {
            return process
                .slow_read_at
                .is_some_and(|at| now.earliest <= at + 2 * long_wait(config));
        };

        let timeout = config.election_timeout.get();
        let has_waited = process.queued_since.is_some_and(|since| now.latest >= since + timeout);
        self.is_open(change, step) && (has_waited || self.stalls.contains_key(&change))
    }

    fn is_open(&self, change: Index, step: &Step<'_>) -> bool {
        self.ends.get(&change).is_none_or(|end| *end > step.after.applied)
    }
}

impl Process {
    fn follow_changes(&mut self, step: &Step<'_>, now: Now) {
        let Step { before, after, .. } = step;
        if after.load.queued_operations == 0 {
            self.queued_since = None;
            return self.waits.clear();
        }
        self.queued_since.get_or_insert(now.earliest);
        if after.role != Role::Leader || after.halted || before.term != after.term {
            return self.waits.clear();
        }

        for input in step.inputs {
            if let Input::Remote(
                call,
                RemoteResult::Completed(_) | RemoteResult::PlainCompleted(_),
            ) = input
            {
                self.waits.retain(|_, wait| wait.last_call != *call);
            }
        }
        for output in step.outputs {
            if let Output::Remote(call) = output
                && let Some(fence) = fence_of(call)
            {
                let since = self.waits.get(&fence.index).map_or(now.latest, |wait| wait.since);
                self.waits.insert(fence.index, Wait { since, last_call: call.id() });
            }
        }
    }

    fn follow_reads(&mut self, step: &Step<'_>, now: Now, config: &Config) {
        for (id, request) in requests(step) {
            let demand = request.demand();
            if demand.waits_for == Some(WaitsFor::ExternalStore) && !demand.is_command {
                self.reads.insert(id, now.earliest);
            }
        }

        let slow = config.election_timeout.get() / 2;
        if self.reads.values().any(|since| now.latest >= since + slow) {
            self.slow_read_at = Some(now.latest);
        }
        for reply in replies(step) {
            self.reads.remove(&reply.id());
        }
    }
}

/// Returns the time after which a user expects an explanation.
fn long_wait(config: &Config) -> u64 {
    config
        .max_remote_retry
        .get()
        .saturating_add(4 * config.election_timeout.get())
        .min(u64::MAX / 4)
}

/// Returns the change that the text of a problem names.
fn change_in(text: &str) -> Option<Index> {
    let (_, rest) = text.split_once("cannot execute change ")?;
    Some(Index::new(rest.split_once(':')?.0.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use hamok::operating::Problem;

    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    #[test]
    fn the_leader_and_the_followers_report_a_lasting_wait() {
        assert_eq!(Recording::of_stall().replay(&mut StoreProblems::default()), Ok(()));

        for (role, words) in [(Role::Leader, "waits since"), (Role::Follower, "does not show")] {
            let recording = Recording::of_stall().with_change(|step| {
                let is_late = step.node_state().ticks > 125;
                is_late && step.after.role == role && step.after.problem.take().is_some()
            });
            assert_reports::<StoreProblems>(&recording, words);
        }
    }

    #[test]
    fn a_problem_neither_precedes_nor_outlasts_its_wait() {
        let correct = Recording::of_stall();
        let of_change = correct.steps().find_map(|step| step.after.problem.clone());
        let of_read = Some(Problem::new(ProblemKind::StoreFailing, "a read keeps failing"));

        for (problem, queued_before, queued) in
            [(&of_change, 0, 1), (&of_change, 1, 0), (&of_read, 0, 1)]
        {
            let mut recording = Recording::of_stall();
            let step = recording.find_step(|step| {
                step.before.load.queued_operations == queued_before
                    && step.after.load.queued_operations == queued
            });
            step.after.problem.clone_from(problem);
            assert_reports::<StoreProblems>(&recording, "no call waits");
        }
    }
}
