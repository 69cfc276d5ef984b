//! Compares the answers to administrators with what the group has done.

use std::collections::BTreeMap;

use hamok::{
    AdminRefusal, AdminRequest, Configuration, Event, MemberChange, MemberRole, NodeId,
    NotExecuted, Outcome, Peer, Priority, RequestId,
};

use super::committed_members::CommittedMembers;
use super::steps::{envelopes, events, replies, requests, stays_leader};
use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation};

#[derive(Debug, Default)]
pub(super) struct Administration {
    members: CommittedMembers,
    pending: BTreeMap<(NodeId, RequestId), Asked>,
    /// For each leader, whether it has asked the target of its transfer to campaign.
    has_asked: BTreeMap<NodeId, bool>,
}

#[derive(Debug)]
struct Asked {
    request: AdminRequest,
    /// A lower bound of its messages without a reply.
    unanswered: i64,
    /// The leaders that its node has had since.
    leaders: Vec<NodeId>,
    /// Whether a transfer has failed since, whose target was never asked to campaign.
    may_be_declined: bool,
}

impl Checker for Administration {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn on_group_lost(&mut self) {
        *self = Self::default();
    }

    fn on_crash(&mut self, _: &Cluster<'_>, id: NodeId) {
        self.pending.retain(|(node, _), _| *node != id);
    }

    fn subject(&self) -> Subject {
        Subject::CALL | Subject::COMMIT | Subject::UNUSUAL
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        self.members.update(cluster, step);
        for (id, request) in requests(step) {
            let Some(request) = request.administration().cloned() else { continue };
            let leaders = Vec::from_iter(step.before.leader);
            let asked = Asked { request, unanswered: 0, leaders, may_be_declined: false };
            self.pending.insert((step.node, id), asked);
        }
        if self.pending.is_empty() {
            return check_transfer_has_cause(cluster, step);
        }
        self.observe(step);
        for reply in replies(step) {
            let Some(asked) = self.pending.remove(&(step.node, reply.id())) else { continue };
            if !asked.allows(reply.outcome(), &self.members, step.after.identity.peer) {
                return Err(INVARIANT.violated(Some(step.node), format!("{reply}, to {asked:?}")));
            }
        }
        Ok(())
    }
}

impl Administration {
    fn observe(&mut self, step: &Step<'_>) {
        let (before, after) = (&step.before.counters, &step.after.counters);
        let has_asked = self.has_asked.entry(step.node).or_default();
        let failed = after.transfers_failed - before.transfers_failed;
        let is_harmless = failed > 1 || failed == 1 && !*has_asked;
        *has_asked &= after.transfers_started == before.transfers_started;
        *has_asked |= failed == 0 && envelopes(step).any(|it| it.kind() == "TimeoutNow");
        let is_alone = self.pending.keys().filter(|(node, _)| *node == step.node).count() == 1;
        for ((node, _), asked) in &mut self.pending {
            asked.may_be_declined |= is_harmless;
            if *node != step.node {
                continue;
            }
            envelopes(step)
                .for_each(|it| asked.unanswered += i64::from(is_alone && it.kind() == "Admin"));
            step.received().for_each(|it| asked.unanswered -= i64::from(it.kind() == "AdminReply"));
            for event in events(step) {
                if let Event::LeaderChanged { leader, .. } = event {
                    asked.leaders.extend(leader);
                }
            }
        }
    }
}

impl Asked {
    fn allows(&self, outcome: &Outcome, members: &CommittedMembers, me: Peer) -> bool {
        if let Outcome::NotExecuted(reason) = outcome {
            let has_failed = *reason == NotExecuted::Declined(AdminRefusal::TransferTimedOut);
            return self.unanswered <= 0 && (!has_failed || self.may_be_declined);
        }
        let Outcome::Done { index, .. } = outcome else { return true };
        match (&self.request, members.at(*index)) {
            (AdminRequest::Transfer(Some(to)), _) => self.leaders.contains(to),
            (AdminRequest::Transfer(None), _) => self.leaders.windows(2).any(|it| it[0] != it[1]),
            (AdminRequest::Join { .. }, Some(members)) => members.contains(me),
            (AdminRequest::Leave, Some(members)) => !members.contains(me),
            (AdminRequest::Change(changes), Some(members)) => {
                // Of several changes of one node, a later one may undo an earlier one.
                let is_single = |it: &&_| {
                    changes.iter().filter(|other| subject(other) == subject(it)).count() == 1
                };
                !members.is_joint()
                    && changes.iter().filter(is_single).all(|it| fulfils(members, it))
            }
            _ => false,
        }
    }
}

fn subject(change: &MemberChange) -> Option<NodeId> {
    match change {
        MemberChange::Add { peer, .. } => Some(peer.id),
        MemberChange::Remove(id) | MemberChange::Promote(id) | MemberChange::Demote(id) => {
            Some(*id)
        }
        _ => None,
    }
}

fn fulfils(members: &Configuration, change: &MemberChange) -> bool {
    let stays_learner = |peer| {
        let role = members.member(peer).map(|member| member.role);
        matches!(role, Some(MemberRole::Learner { promote: false, .. }))
    };
    match change {
        MemberChange::Add { peer, voter, .. } => {
            members.contains(*peer) && !(*voter && stays_learner(*peer))
        }
        MemberChange::Remove(id) => members.peers().chain(members.absent()).all(|it| it.id != *id),
        MemberChange::Promote(id) => members.incarnations(*id).any(|it| !stays_learner(it)),
        MemberChange::Demote(id) => members.incarnations(*id).all(stays_learner),
        _ => true,
    }
}

/// Without a request, only a leader that is unsuited or has a slow disk starts a transfer.
fn check_transfer_has_cause(cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
    let Step { before, after, .. } = step;
    let is_needless = after.counters.transfers_started > before.counters.transfers_started
        && stays_leader(step)
        && step.received().next().is_none()
        && cluster.node(step.node).config.priority == Priority::Normal
        && after.configuration.is_voter(after.identity.peer)
        && !after.halted
        && before.load.unconfirmed_writes + after.load.unconfirmed_writes == 0;
    if is_needless {
        return Err(INVARIANT.violated(Some(step.node), "a transfer has started without a cause"));
    }
    Ok(())
}

const INVARIANT: Invariant = Invariant::new(
    "AD",
    "a complete change of the group is in effect, and a declined one cannot be",
);
