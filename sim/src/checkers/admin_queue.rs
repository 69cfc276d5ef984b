//! The requests of administrators that a leader may still execute.

use hamok::NodeId;
use hamok::embedding::{Envelope, Identity, Peer};
use hamok::events::{Diagnostic, Event};
use hamok::internal::{AdminRequest, SortedSet};
use hamok::operating::{MemberChange, MemberRole};

use super::steps::{envelopes, events, is_quorum};
use crate::observation::Step;

#[derive(Debug, Default)]
pub(super) struct Waiting {
    /// The latest requests of the other nodes: the sender, the number and, until the answer, the text.
    received: Vec<(Identity, u64, String)>,
    /// Those that the leader has certainly accepted.
    accepted: SortedSet<(Identity, u64)>,
    /// The leader's own requests that have ended with an unknown outcome.
    pub(super) abandoned: Vec<AdminRequest>,
    /// A round of heartbeats that has begun after the leader could execute them, and who has replied to it.
    round: Option<(u64, SortedSet<Peer>)>,
    /// The tick at which that round was chosen.
    round_chosen_at: u64,
    /// The latest round that has begun since then.
    latest_round: u64,
    /// Whether a removal has waited for the voters, so that `round` only confirms its answer.
    is_confirming: bool,
}

impl Waiting {
    pub(super) fn add_received(&mut self, step: &Step<'_>) {
        for envelope in step.received().filter(|it| it.kind() == "Admin") {
            let (from, (number, text)) = (envelope.from(), numbered(envelope));
            let is_late = |it: &(Identity, u64, String)| it.0 == from && it.1 >= number;
            if !self.received.iter().any(|it| is_late(it) && it.2.is_empty()) {
                self.received.push((from, number, text));
                self.accepted.extend((!drops(step)).then_some((from, number)));
                self.round = None;
            }
        }
    }

    /// Returns whether the text of a request has these words. `own` are the pending ones of the leader.
    pub(super) fn contains<'a>(
        &'a self,
        own: impl Iterator<Item = &'a AdminRequest>,
        leader: NodeId,
        words: &str,
    ) -> bool {
        let own = own.chain(&self.abandoned).map(|request| match request {
            AdminRequest::Change(changes) => changes.iter().map(|it| format!("{it} ")).collect(),
            AdminRequest::Join { voter: true } => format!("promote {leader}"),
            AdminRequest::Leave => format!("-{leader}"),
            AdminRequest::Transfer(_) => "transfer".to_owned(),
            AdminRequest::Join { .. } | _ => String::new(),
        });
        let mut texts = own.chain(self.received.iter().map(|it| it.2.clone()));
        texts.any(|text| format!(" {text} ").contains(&format!(" {words} ")))
    }

    /// Returns whether a request only removes members. `own` are the pending ones of the leader.
    pub(super) fn has_removal<'a>(&'a self, own: impl Iterator<Item = &'a AdminRequest>) -> bool {
        let is_own = own.chain(&self.abandoned).any(|request| match request {
            AdminRequest::Change(changes) => {
                changes.iter().all(|change| matches!(change, MemberChange::Remove(_)))
            }
            AdminRequest::Leave => true,
            AdminRequest::Join { .. } | AdminRequest::Transfer(_) | _ => false,
        });

        let mut received =
            self.received.iter().filter_map(|(.., text)| text.strip_prefix("change "));
        is_own || received.any(|changes| changes.split(' ').all(|change| change.starts_with('-')))
    }

    /// Returns whether another node has requested a transfer, and has no answer yet.
    pub(super) fn has_received_transfer(&self) -> bool {
        self.received.iter().any(|(.., text)| text.starts_with("transfer"))
    }

    /// Drops the requests that the step has answered or replaced.
    pub(super) fn drop_ended(&mut self, step: &Step<'_>) {
        for envelope in envelopes(step).filter(|it| it.kind() == "AdminReply") {
            let (to, number) = (envelope.receiver(), numbered(envelope).0);
            // A request behind a removal needs a round that begins after the answer to that removal.
            let is_removal = |it: &(Identity, u64, String)| {
                Some(it.0) == to && it.1 == number && it.2.starts_with("change -")
            };
            self.round.take_if(|_| self.received.iter().any(is_removal));

            let answered = self.received.iter_mut().filter(|it| Some(it.0) == to && it.1 == number);
            answered.for_each(|(.., text)| text.clear());
            self.accepted.retain(|it| (Some(it.0), it.1) != (to, number));
        }
        // A dropped message replaces no request, and a batch does not show which one was dropped.
        for envelope in step.received().filter(|it| it.kind() == "Admin" && !drops(step)) {
            let (from, number) = (envelope.from(), numbered(envelope).0);
            self.received.retain(|it| it.0 != from || it.1 >= number);
        }
    }

    /// Returns whether a request still waits, although no change was in progress for a whole round of heartbeats.
    ///
    /// A removal in a lobby waits until each voter has replied or is silent, for at most `patience` ticks.
    pub(super) fn is_neglected(
        &mut self,
        step: &Step<'_>,
        has_own: bool,
        now: u64,
        patience: u64,
    ) -> bool {
        let (after, members) = (step.after, &step.after.configuration);
        let is_promoted = |role| matches!(role, MemberRole::Learner { promote: true, .. });
        let is_free = (has_own || !self.accepted.is_empty())
            && after.fence.is_some()
            && after.transferring_to.is_none()
            && after.committed >= after.configuration_index
            && members.is_voter(after.identity.peer)
            && !members.members().any(|(_, it)| is_promoted(it.role))
            && !members.is_joint()
            && super::steps::requests(step).all(|(_, it)| it.administration().is_none());
        let sent = envelopes(step).filter(|it| is_free && it.kind() == "Heartbeat").last();
        self.latest_round = sent.map_or(self.latest_round, round_of);
        let Some((round, replied)) = self.round.as_mut().filter(|_| is_free) else {
            self.is_confirming = false;
            self.round = sent.map(|it| (round_of(it) + 1, [after.identity.peer].into()));
            self.round_chosen_at = now;
            return false;
        };
        // As in the check of the quorum, only the replies of a member's current life count.
        for event in events(step) {
            if let Event::Diagnostic(Diagnostic::PeerStarted { identity }) = event {
                replied.remove(&identity.peer);
            }
        }
        let replies = step.received().filter(|it| it.kind() == "HeartbeatReply" && !drops(step));
        replied.extend(replies.filter(|it| round_of(it) >= *round).map(|it| it.from().peer));

        let may_wait = now < self.round_chosen_at + patience
            && members.voters().any(|voter| !replied.contains(&voter));
        let is_due =
            !may_wait && replied.len() > 1 && is_quorum(members, |it| replied.contains(&it));

        // An answer without a change needs a round that begins after that wait. Other rounds may come first.
        if is_due && patience > 0 && !self.is_confirming && self.latest_round > *round {
            self.round = Some((self.latest_round, [after.identity.peer].into()));
            self.is_confirming = true;
            return false;
        }
        is_due
    }
}

/// Returns the number and the text of an admin request or of its reply.
pub(super) fn numbered(envelope: &Envelope) -> (u64, String) {
    let text = envelope.to_string();
    let parts = text.rsplit_once(" #").and_then(|(_, rest)| rest.split_once(' '));
    let (number, text) = parts.expect("it has a number and a text");
    (number.parse().expect("it is a number"), text.to_owned())
}

fn round_of(envelope: &Envelope) -> u64 {
    let text = envelope.to_string();
    let round = text.split(' ').skip_while(|word| *word != "round").nth(1);
    round.and_then(|it| it.parse().ok()).expect("it has a round")
}

fn drops(step: &Step<'_>) -> bool {
    events(step).any(|event| matches!(event, Event::Diagnostic(Diagnostic::EnvelopeDropped { .. })))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_request_of_removals_may_wait_for_all_voters() {
        let remove = MemberChange::Remove(NodeId::new(2));
        let promote = MemberChange::Promote(NodeId::new(3));

        for (request, may_wait) in [
            (AdminRequest::Leave, true),
            (AdminRequest::Change(vec![remove.clone()]), true),
            (AdminRequest::Change(vec![remove, promote]), false),
            (AdminRequest::Transfer(None), false),
        ] {
            assert_eq!(Waiting::default().has_removal([&request].into_iter()), may_wait);
        }
    }
}
