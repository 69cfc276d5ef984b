//! Checks that each request takes effect at most once and gets exactly one reply. A request with
//! the outcome *refused* or *not executed* never takes effect.

use hamok::embedding::RequestId;
use hamok::internal::SortedMap;
use hamok::operating::Membership;
use hamok::{NodeId, Ticks};

use super::reported_changes::{ReportedChange, ReportedChanges};
use super::rule::Rule;
use super::steps::{replies, requests};
use crate::collections::Kind;
use crate::history::{Call, CallId, CallOutcome, History};
use crate::observation::{Cluster, EndOfRun, Invariant, LivenessResult, Step, Subject, Violation};
use crate::setup::SimTime;

/// Counts the requests that each node must answer. At the end, finds the call that wrote each value
/// in the collections. The linearizability checker examines removals.
#[derive(Debug, Default)]
pub(super) struct ExactlyOnce {
    changes: ReportedChanges,
    /// The requests without a reply, with the time of the request, and its timeout unless that is the default.
    pending: SortedMap<NodeId, SortedMap<RequestId, (SimTime, Option<Ticks>)>>,
}

impl ExactlyOnce {
    /// Counts requests and replies, and compares the number of pending requests with the status of
    /// the node.
    fn count(&mut self, step: &Step<'_>) -> Result<(), String> {
        if requests(step).next().is_none() && replies(step).next().is_none() {
            return Ok(());
        }
        let pending = self.pending.entry(step.node).or_default();
        for (id, request) in requests(step) {
            pending.entry(id).or_insert((step.moment.at, request.demand().timeout));
        }
        for reply in replies(step) {
            if pending.remove(&reply.id()).is_none() {
                return Err(format!("a reply without a pending request: {reply}"));
            }
            // A command without a timeout waits for all earlier ones, which a busy group answers slowly.
            for (id, (since, timeout)) in pending.iter_mut() {
                if *id > reply.id() && *timeout == Some(Ticks::FOREVER) {
                    *since = step.moment.at;
                }
            }
        }
        let load = &step.after.load;
        let reported = load.pending_requests + load.pending_remote_requests + load.pending_events;
        let counted = pending.len() as u64;
        if counted != reported {
            return Err(format!(
                "{counted} requests have no reply, but the node reports {reported}"
            ));
        }
        Ok(())
    }

    /// Checks that no request is without a reply after the recovery.
    fn check_all_answered(
        &self,
        cluster: &Cluster<'_>,
        end: &EndOfRun<'_>,
        liveness: &LivenessResult,
    ) -> Result<(), Violation> {
        for (node, pending) in &self.pending {
            let healthy = liveness.healthy.contains(node) && cluster.node(*node).up;
            // Without a timeout, a command waits for as long as its node is outside the group. A removed node
            // gets no further entries, even if a late message names a leader.
            // A command also waits for the external store, whose queue LV judges.
            let status = cluster.node(*node).status.as_ref();
            let can_proceed = status.is_some_and(|status| {
                let is_in_group =
                    status.leader.is_some() && status.membership != Membership::Removed;
                is_in_group && status.load.queued_operations == 0
            });
            for (id, (requested, timeout)) in pending {
                let waited = end.moment.at.since((*requested).max(liveness.began));
                if healthy
                    && (*timeout != Some(Ticks::FOREVER) || can_proceed)
                    && waited > longest_wait(cluster, *node, *timeout, liveness)
                {
                    let text = format!("request {id} from {requested} has no reply");
                    return Err(Self::INVARIANT.violated(Some(*node), text));
                }
            }
        }
        Ok(())
    }
}

/// Returns twice the request timeout, or twice a longer one of the request, in
/// microseconds. The duration of a tick follows from the
/// liveness phase, which takes at least 40 minimum election timeouts.
fn longest_wait(
    cluster: &Cluster<'_>,
    node: NodeId,
    timeout: Option<Ticks>,
    liveness: &LivenessResult,
) -> u64 {
    let config = &cluster.node(node).config;
    let elections = config.election_timeout.get().saturating_mul(40).max(1);
    let tick = liveness.deadline.since(liveness.began) / elections;
    let own = timeout.filter(|timeout| *timeout != Ticks::FOREVER).unwrap_or(Ticks::ZERO);
    config.request_timeout.max(own).get().saturating_mul(2).saturating_mul(tick)
}

impl Rule for ExactlyOnce {
    const INVARIANT: Invariant =
        Invariant::new("EO", "each request takes effect at most once and gets exactly one reply");
    const SUBJECTS: &[Subject] = &[Subject::CALL, Subject::COLLECTIONS];

    fn on_group_lost(&mut self) {
        self.changes = ReportedChanges::default();
    }

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.changes.add(step);
        self.count(step)
    }

    fn on_start(&mut self, _: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        self.pending.remove(&node);
        Ok(())
    }

    fn on_crash(&mut self, _: &Cluster<'_>, node: NodeId) {
        self.pending.remove(&node);
    }

    fn on_end(&mut self, cluster: &Cluster<'_>, end: &EndOfRun<'_>) -> Result<(), Violation> {
        if let Some(liveness) = end.liveness {
            self.check_all_answered(cluster, end, liveness)?;
        }
        let changes = self.changes.in_history(end.history);
        let result = changes.and_then(|changes| check_writers(&changes, end.history));
        result.map_err(|text| Self::INVARIANT.violated(None, text))
    }
}

/// The call that wrote each value of each collection, or `None` if several did.
type Writers<'a> = SortedMap<((Kind, &'a str), &'a str), Option<&'a Call<'a>>>;

/// Checks that each written value belongs to one call, and each call wrote at one log position.
fn check_writers(changes: &[ReportedChange], history: &History) -> Result<(), String> {
    let calls = history.calls();
    let writers = writers(&calls);
    let mut effects: SortedMap<CallId, u64> = SortedMap::new();
    for ReportedChange { index, kind, name, change, .. } in changes {
        let Some(value) = change.written() else { continue };
        let Some(writer) = writers.get(&((*kind, name), value)) else {
            return Err(format!("entry {index} wrote {value:?}, but no call did"));
        };
        // If several calls write the same value, the writer is unknown.
        let Some(call) = writer else { continue };
        let first = *effects.entry(call.id).or_insert(*index);
        if first != *index {
            return Err(format!("this call took effect twice, at {first} and {index}\n    {call}"));
        }
        match call.outcome {
            CallOutcome::Done { index: Some(reported), .. } if reported != index => {
                return Err(format!("this call took effect at {index}\n    {call}"));
            }
            CallOutcome::Refused { .. } | CallOutcome::NotExecuted => {
                return Err(format!(
                    "this call took effect at {index}, despite its outcome\n    {call}"
                ));
            }
            CallOutcome::Done { .. } | CallOutcome::Unknown => {}
        }
    }
    Ok(())
}

/// Returns the writer of each value.
fn writers<'a>(calls: &'a [Call<'a>]) -> Writers<'a> {
    let mut writers = Writers::new();
    for call in calls {
        for value in call.operation.values() {
            let writer = writers.entry((call.collection(), value)).or_insert(Some(call));
            if writer.is_some_and(|writer| writer.id != call.id) {
                *writer = None;
            }
        }
    }
    writers
}

#[cfg(test)]
mod tests {
    use hamok::embedding::Output;

    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_reports, empty_end};
    use crate::collections::Change;
    use crate::history::testing::Script;

    fn replies(step: &RecordedStep) -> bool {
        step.outputs.iter().any(|output| matches!(output, Output::Reply(_)))
    }

    /// Returns a change to the map `m`.
    fn insert(index: u64, value: &str) -> ReportedChange {
        let (key, value) = ("a".to_owned(), value.to_owned());
        let (name, change) = ("m".to_owned(), Change::Insert { key, value });
        ReportedChange { index, kind: Kind::Map, name, change, applied_at: SimTime::ZERO }
    }

    #[track_caller]
    fn assert_contradiction(script: &Script, changes: &[ReportedChange], expected: &str) {
        let text = check_writers(changes, &script.history).expect_err(expected);
        assert!(text.contains(expected), "{text}");
    }

    #[test]
    fn a_second_reply_is_reported() {
        let mut recording = Recording::correct();
        let step = recording.find_step(replies);
        step.outputs.extend(step.outputs.clone());
        assert_reports::<ExactlyOnce>(&recording, "without a pending request");
    }

    #[test]
    fn a_missing_reply_is_reported() {
        let mut recording = Recording::correct();
        let step = recording.find_step(replies);
        step.outputs.retain(|output| !matches!(output, Output::Reply(_)));
        assert_reports::<ExactlyOnce>(&recording, "requests have no reply");
    }

    /// Returns whether the checker reports a request that the node of the step has not answered for these seconds.
    fn is_overdue(step: &RecordedStep, timeout: Option<Ticks>, seconds: u64) -> bool {
        let liveness = LivenessResult {
            began: SimTime::ZERO,
            deadline: SimTime::from_secs(40),
            healthy: step.nodes.keys().copied().collect(),
            write_served: None,
            read_served: None,
            agreed: None,
            disagreement: String::new(),
        };
        let mut checker = ExactlyOnce::default();
        let requests = SortedMap::from([(RequestId::new(7), (SimTime::ZERO, timeout))]);
        checker.pending.insert(step.node, requests);

        let moment = crate::workloads::Moment { at: SimTime::from_secs(seconds), step: 1 };
        let end = EndOfRun { moment, ..empty_end() };
        checker.check_all_answered(&Cluster { nodes: &step.nodes }, &end, &liveness).is_err()
    }

    #[test]
    fn a_request_without_a_reply_is_reported_at_the_end() {
        let recording = Recording::correct();
        let last = recording.steps().last().expect("the recording has steps");

        // The request timeout is 50 ticks of 0.1 s. The checker allows twice this time.
        assert!(!is_overdue(last, None, 9));
        assert!(is_overdue(last, None, 11));
    }

    #[test]
    fn only_a_command_without_a_timeout_may_wait_on_a_removed_node_that_names_a_leader() {
        let mut recording = Recording::correct();
        let step = recording.find_step(replies);
        assert!(is_overdue(step, Some(Ticks::FOREVER), 11));

        let status = step.node_state().status.as_mut().expect("it runs");
        assert!(status.leader.is_some());
        status.membership = Membership::Removed;

        assert!(!is_overdue(step, Some(Ticks::FOREVER), 11));
        assert!(is_overdue(step, None, 11));
    }

    #[test]
    fn each_value_has_one_writer_and_each_call_one_position() {
        let mut script = Script::new();
        script.begin(1, "set a 1");
        assert_eq!(check_writers(&[insert(5, "1")], &script.history), Ok(()));
        assert_contradiction(&script, &[insert(5, "2")], "but no call did");
        assert_contradiction(&script, &[insert(5, "1"), insert(7, "1")], "at 5 and 7");
        script.answer(1, 6, "none");
        assert_eq!(check_writers(&[insert(6, "1")], &script.history), Ok(()));
        assert_contradiction(&script, &[insert(5, "1")], "took effect at 5");
    }

    #[test]
    fn an_effect_despite_the_outcome_is_reported() {
        for outcome in [CallOutcome::NotExecuted, CallOutcome::Refused { index: Some(5) }] {
            let mut script = Script::new();
            script.begin(1, "set a 1");
            script.end(1, outcome);
            assert_eq!(check_writers(&[], &script.history), Ok(()));
            assert_contradiction(&script, &[insert(5, "1")], "despite its outcome");
        }
    }

    #[test]
    fn a_value_that_two_calls_write_is_ignored() {
        let mut script = Script::new();
        script.begin(1, "set a 1");
        script.begin(2, "set a 1");
        assert_eq!(check_writers(&[insert(5, "1"), insert(7, "1")], &script.history), Ok(()));
    }
}
