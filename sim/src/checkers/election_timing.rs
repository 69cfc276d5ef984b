//! Checks what lets a follower start or support an election, even during faults.

use hamok::NodeId;
use hamok::embedding::{Input, Peer, Priority};
use hamok::events::{Diagnostic, Event, VoteRefusal};
use hamok::internal::SortedSet;
use hamok::operating::Role;

use super::rule::Rule;
use super::steps::{earliest_tick, envelopes, events, is_quorum};
use crate::observation::{Cluster, Invariant, Step, Subject};
use crate::setup::FastMap;

#[derive(Debug, Default)]
pub(super) struct ElectionTiming(FastMap<NodeId, Follower>);

/// The ticks are `None` once the follower was informed that the process of its leader has ended.
#[derive(Debug, Default)]
struct Follower {
    /// The last heartbeat of its current leader, and the last message of any kind.
    heartbeat: Option<u64>,
    contact: Option<u64>,
    /// The last vote that it has granted.
    vote: Option<u64>,
    pre_votes: SortedSet<Peer>,
}

impl Rule for ElectionTiming {
    const INVARIANT: Invariant = Invariant::new(
        "EN",
        "a follower waits for its election timeout, longer with a low priority",
    );
    const SUBJECTS: &[Subject] = &[Subject::MESSAGE, Subject::UNUSUAL];

    fn on_start(&mut self, _: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        self.0.swap_remove(&node);
        Ok(())
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let Step { before, after, node: id, .. } = *step;
        if before.role == Role::Leader && after.role == Role::Leader {
            return Ok(());
        }
        let follower = self.0.entry(id).or_default();
        let is_same = (before.term, before.leader) == (after.term, after.leader);
        let has_ended = step
            .inputs
            .iter()
            .any(|it| matches!(it, Input::PeerEnded(ended) if Some(*ended) == before.leader));
        let has_contact = step.received().any(|it| Some(it.from().peer.id) == after.leader);
        follower.contact =
            if has_contact { Some(cluster.node(id).ticks) } else { follower.contact };
        if before.role == Role::Leader {
            return Ok(());
        }
        follower.heartbeat.take_if(|_| has_ended);
        if let Some(text) = follower
            .early_pre_vote(cluster, step, is_same)
            .or_else(|| follower.election_without_cause(step))
            .or_else(|| follower.campaign_after_vote(cluster, step))
        {
            return Err(text);
        }
        for event in events(step).filter(|_| is_same) {
            let timeout = || cluster.node(id).config.election_timeout.get();
            if let Event::Diagnostic(Diagnostic::VoteRefused {
                reason: VoteRefusal::LeaderAlive { leader, .. },
                ..
            }) = event
                && step.received().all(|it| it.from().peer.id != *leader)
                && follower.contact.is_none_or(|at| earliest_tick(cluster, step) >= at + timeout())
            {
                return Err("it refuses a vote for a leader that is silent or has ended".to_owned());
            }
        }
        follower.contact.take_if(|_| has_ended && !has_contact);
        if !is_same {
            follower.heartbeat = None;
        } else if !has_ended && events(step).any(|event| matches!(event, Event::Heartbeat { .. })) {
            follower.heartbeat = Some(earliest_tick(cluster, step));
        }
        Ok(())
    }
}

impl Follower {
    fn early_pre_vote(
        &self,
        cluster: &Cluster<'_>,
        step: &Step<'_>,
        is_same: bool,
    ) -> Option<String> {
        let heard = self.heartbeat.filter(|_| step.before.leader.is_some())?;
        let campaigns = step.after.role == Role::PreCandidate && step.received().next().is_none();
        let grants = is_same && envelopes(step).any(|it| it.kind() == "PreVoteGranted");
        let node = (campaigns || grants).then(|| cluster.node(step.node))?;
        let factor = if campaigns && node.config.priority == Priority::Low { 3 } else { 1 };
        let (what, ticks) = (if campaigns { "started" } else { "granted" }, node.ticks - heard);
        (ticks < factor * node.config.election_timeout.get())
            .then(|| format!("it {what} a pre-vote {ticks} ticks after a heartbeat"))
    }

    /// A voter gives the candidate an election timeout (Raft, Figure 2).
    fn campaign_after_vote(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Option<String> {
        let refuses = |it: &Event| {
            matches!(
                it,
                Event::Diagnostic(Diagnostic::VoteRefused { .. })
                    | Event::Diagnostic(Diagnostic::EnvelopeDropped { .. })
            )
        };
        if step.received().any(|it| it.kind() == "RequestVote") && !events(step).any(refuses) {
            self.vote = (step.after.role == Role::Follower).then(|| earliest_tick(cluster, step));
        }
        self.vote.take_if(|_| step.before.leader.or(step.after.leader).is_some());
        let (voted, node) = (
            self.vote.take_if(|_| step.after.role == Role::PreCandidate)?,
            cluster.node(step.node),
        );
        (node.ticks < voted + node.config.election_timeout.get())
            .then(|| "it started a pre-vote soon after it had voted".to_owned())
    }

    fn election_without_cause(&mut self, step: &Step<'_>) -> Option<String> {
        let Step { before, after, .. } = step;
        let starts = after.counters.elections_started > before.counters.elections_started;
        if !starts && after.role != Role::PreCandidate {
            self.pre_votes.clear();
            return None;
        }
        let grants = step.received().filter(|it| it.kind() == "PreVoteGranted");
        self.pre_votes.extend(grants.map(|it| it.from().peer).chain([after.identity.peer]));
        let has_quorum = [before, after]
            .iter()
            .any(|it| is_quorum(&it.configuration, |it| self.pre_votes.contains(&it)));
        let is_asked = step.received().any(|it| it.kind() == "TimeoutNow");
        (starts && !has_quorum && !is_asked)
            .then(|| "it started an election without a quorum of pre-votes".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use hamok::embedding::Output;

    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    /// In one step, a node without a leader receives a message, refuses a vote, and loses its leader again.
    fn refusal_for(leader: impl Fn(NodeId) -> NodeId) -> Recording {
        Recording::correct().with_change(|step| {
            let (None, Some(sender)) = (step.before.leader, step.after.leader) else {
                return false;
            };
            let is_first_contact = sender != step.node && step.before.term == step.after.term;
            if is_first_contact {
                let (candidate, term) = (step.node, step.after.term);
                let reason = VoteRefusal::LeaderAlive { leader: leader(sender) };
                let event = Event::Diagnostic(Diagnostic::VoteRefused {
                    candidate,
                    term,
                    pre_vote: true,
                    reason,
                });
                step.outputs.push(Output::Event(event));
                step.after.leader = None;
            }
            is_first_contact
        })
    }

    #[test]
    fn only_a_message_of_the_named_leader_explains_a_refusal_in_the_same_step() {
        assert_eq!(refusal_for(|sender| sender).replay(&mut ElectionTiming::default()), Ok(()));
        assert_reports::<ElectionTiming>(&refusal_for(|_| NodeId::new(9)), "is silent");
    }
}
