//! Compares what the workers have done with what the group has recorded.
//!
//! Some events are only correct after a fault, such as an attempt that times out. They are accepted if
//! their node was *disturbed* around that time: down, paused, cut off, or slow to reply.

use hamok::embedding::{Identity, JobClaim};
use hamok::events::JobsEvent;
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::Index;
use hamok::results::JobFailure;
use hamok::{Fence, JobId, NodeId};

use crate::setup::SimTime;

#[derive(Debug, Default)]
pub(super) struct Ledger {
    pub(super) now: SimTime,
    pub(super) stage: Stage,
    /// When the group recovered from its faults. All clocks are accurate from then on.
    pub(super) recovered: Option<SimTime>,
    /// Whether all clocks are as accurate as locks require.
    pub(super) has_good_clocks: bool,
    /// The sum of all jumps of clocks.
    pub(super) clock_jumps: u64,
    /// The processes that may still push jobs or request the lock.
    pub(super) busy: SortedSet<Identity>,
    /// The nodes whose process is shutting down.
    pub(super) shutting_down: SortedSet<NodeId>,
    /// The latest process of each node.
    pub(super) processes: SortedMap<NodeId, Identity>,
    /// By the value of the job: whether its push has succeeded, if that is known.
    pub(super) pushes: Vec<Option<bool>>,
    pub(super) executions: SortedMap<JobClaim, Execution>,
    pub(super) last_fence: Option<Fence>,
    jobs: SortedMap<usize, JobId>,
    grants: SortedMap<(JobId, Index), JobClaim>,
    owners: SortedMap<JobClaim, (Identity, SimTime)>,
    ends: SortedMap<JobClaim, (End, SimTime)>,
    /// How often the code of a job has continued after the end of its attempt.
    late_steps: SortedMap<JobClaim, u64>,
    /// By node and second.
    disturbed: SortedSet<(NodeId, u64)>,
    /// What needs a disturbance between two times.
    suspicions: Vec<(NodeId, SimTime, SimTime, String)>,
    violation: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Stage {
    #[default]
    Faults,
    /// Only the workers continue, and all jobs succeed.
    Finishing,
    Finished,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Execution {
    pub(super) node: NodeId,
    pub(super) begun: SimTime,
    pub(super) result: Returned,
}

/// How the code of a job has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Returned {
    Nothing,
    Success,
    Error,
    ErrorInShutdown,
    Panic,
}

/// How an attempt has ended in the group.
#[derive(Clone, Debug, PartialEq)]
enum End {
    Completed,
    Released,
    Failed(JobFailure),
}

pub(super) const PANIC: &str = "a job panics";
pub(super) const ERROR: &str = "\u{1d11e}";
/// How many seconds before an event its cause may be.
const AFTERMATH: u64 = 4;

fn second(time: SimTime) -> u64 {
    time.micros() / 1_000_000
}

impl Ledger {
    pub(super) fn on_disturbed(&mut self, node: NodeId) {
        self.disturb(node, 0);
    }

    pub(super) fn disturb(&mut self, node: NodeId, seconds: u64) {
        let now = second(self.now);
        self.disturbed.extend((now..=now + seconds).map(|second| (node, second)));
    }

    pub(super) fn has_good_clocks_from(&self, time: SimTime) -> bool {
        self.has_good_clocks
            || self.recovered.is_some_and(|at| second(at) + AFTERMATH < second(time))
    }

    pub(super) fn suspect(&mut self, node: NodeId, since: SimTime, text: &str) {
        self.suspicions.push((node, since, self.now, text.to_owned()));
    }

    pub(super) fn require(&mut self, holds: bool, text: impl std::fmt::Display) {
        if !holds {
            self.violation.get_or_insert_with(|| format!("{text}, at {}", self.now));
        }
    }

    /// Checks that a job whose code runs has not returned to the queue. Its worker may not have noticed
    /// that, but no extension succeeds then. So the job has at most `grace` further steps.
    pub(super) fn on_running(&mut self, claim: JobClaim, grace: u64) {
        let end = self.ends.get(&claim).map(|(end, _)| end.clone());
        let is_lost = self.has_good_clocks && end == Some(End::Failed(JobFailure::ProcessEnded));
        let late_steps = self.late_steps.entry(claim).or_default();
        *late_steps += u64::from(end.is_some());
        let may_run = !is_lost && end != Some(End::Released) && *late_steps <= grace;
        self.require(may_run, format_args!("a job runs after its attempt has ended: {end:?}"));
    }

    /// Each node reports each event.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the program causes no other events")]
    pub(super) fn on_event(&mut self, index: Index, event: JobsEvent<usize>) {
        let claim_of =
            |job| self.grants.range((job, Index::ZERO)..(job, index)).next_back().map(|it| *it.1);
        let (claim, end) = match event {
            JobsEvent::Pushed { job, value } => {
                let first = *self.jobs.entry(value).or_insert(job);
                return self
                    .require(first == job, format_args!("a retry has pushed {first} and {job}"));
            }
            JobsEvent::Claimed { claim, jobs, owner } => {
                self.owners.entry(claim).or_insert((owner, self.now));
                return self.grants.extend(jobs.iter().map(|job| ((*job, index), claim)));
            }
            JobsEvent::Completed { job } => (claim_of(job), End::Completed),
            JobsEvent::Returned { job, failure } => (claim_of(job), End::Failed(failure)),
            JobsEvent::Released { claim } => (Some(claim), End::Released),
            _ => return,
        };
        if let Some(claim) = claim {
            self.ends.entry(claim).or_insert((end, self.now));
        }
    }

    pub(super) fn check(&mut self) -> Result<(), String> {
        self.violation.take().map_or(Ok(()), Err)?;
        for (value, pushed) in self.pushes.iter().enumerate() {
            if pushed.is_some_and(|pushed| pushed != self.jobs.contains_key(&value)) {
                return Err(format!("the result of push {value} is wrong: {pushed:?}"));
            }
        }
        for (claim, (end, at)) in &self.ends {
            let execution = self.executions.get(claim);
            let result = execution.map_or(Returned::Nothing, |it| it.result);
            let text = || format!("an attempt has ended as {end:?} after {execution:?}");
            match (is_expected(result, end), execution) {
                (Some(false), _) => return Err(text()),
                (None, Some(it)) => self.suspicions.push((it.node, it.begun, *at, text())),
                // A job that never began needs a process that has ended, or was disturbed.
                (None, None) => {
                    let (owner, granted) = self.owners[claim];
                    let runs = self.processes.get(&owner.peer.id) == Some(&owner);
                    self.suspicions.extend(runs.then(|| (owner.peer.id, granted, *at, text())));
                }
                (Some(true), _) => {}
            }
        }
        for (node, from, to, text) in &self.suspicions {
            if !self.has_good_clocks_from(*from) {
                continue;
            }
            let around =
                (*node, second(*from).saturating_sub(AFTERMATH))..=(*node, second(*to) + 1);
            if self.disturbed.range(around).next().is_none() && second(*to) + 1 < second(self.now) {
                return Err(format!("{text}, although {node} was healthy from {from} to {to}"));
            }
        }
        Ok(())
    }
}

/// Returns whether an attempt may end in this way, or `None` if it may after a disturbance.
fn is_expected(result: Returned, end: &End) -> Option<bool> {
    match end {
        End::Completed => Some(result == Returned::Success),
        End::Released => Some(matches!(result, Returned::Nothing | Returned::ErrorInShutdown)),
        End::Failed(JobFailure::Reported(reason)) if !reason.contains("did not respond") => Some(
            result == Returned::Error && reason.starts_with(ERROR)
                || result == Returned::Panic && reason.contains(PANIC),
        ),
        End::Failed(_) => None,
    }
}
