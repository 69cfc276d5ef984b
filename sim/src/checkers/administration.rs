//! Compares the answers to administrators with what the group has done.
//!
//! An answer must be true at some time between the call and the reply. A *current* leader is one whose
//! term is not older than that of any leader that was elected before the call.

use std::collections::BTreeMap;

use hamok::{
    AdminRefusal, AdminRequest, ChangeRefusal, Configuration, Envelope, Event, Identity, Index,
    MemberChange, MemberRole, NextRole, NodeId, NotExecuted, Outcome, Peer, Priority, RequestId,
    Role, Term,
};

use super::committed_members::CommittedMembers;
use super::steps::{elections, envelopes, events, replies, requests, stays_leader};
use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation};

#[derive(Debug, Default)]
pub(super) struct Administration {
    members: CommittedMembers,
    pending: BTreeMap<(NodeId, RequestId), Asked>,
    /// For each leader, whether it has asked the target of its transfer to campaign.
    has_asked: BTreeMap<NodeId, bool>,
    /// The latest term with a leader, and that leader.
    elected: Option<(Term, NodeId)>,
    waiting: BTreeMap<NodeId, Waiting>,
}

/// The requests that a leader may still execute.
#[derive(Debug, Default)]
struct Waiting {
    /// The latest requests of the other nodes: the sender, the number and, until the answer, the text.
    received: Vec<(Identity, u64, String)>,
    /// The leader's own requests that have ended with an unknown outcome.
    abandoned: Vec<AdminRequest>,
}

#[derive(Debug)]
struct Asked {
    request: AdminRequest,
    /// A lower bound of its messages without a reply.
    unanswered: i64,
    /// The number of the last one. A leader handles all copies with one number as one message.
    last_number: Option<u64>,
    /// The leaders that its node has had since.
    leaders: Vec<NodeId>,
    /// Whether a transfer has failed since, whose target was never asked to campaign.
    may_be_declined: bool,
    /// The last committed configuration at the time of the call.
    members_at: Index,
    /// The nodes that have been a current leader.
    current: Vec<NodeId>,
    /// Whether a later request of its node to join or leave has replaced it.
    is_replaced: bool,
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
        self.waiting.remove(&id);
    }

    fn subject(&self) -> Subject {
        Subject::CALL | Subject::COMMIT | Subject::UNUSUAL
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        for (id, request) in requests(step) {
            let Some(request) = request.administration().cloned() else { continue };
            self.on_call(step, id, request);
        }
        self.members.update(cluster, step);
        self.elected = self.elected.max(elections(step).last().map(|term| (term, step.node)));
        self.check_causes(cluster, step)?;
        self.observe(step);
        for reply in replies(step) {
            let Some(asked) = self.pending.remove(&(step.node, reply.id())) else { continue };
            if !asked.allows(reply.outcome(), &self.members, step.after.identity.peer) {
                return Err(INVARIANT.violated(Some(step.node), format!("{reply}, to {asked:?}")));
            }
            if let (Outcome::Unknown(_), Some(waiting)) =
                (reply.outcome(), self.waiting.get_mut(&step.node))
            {
                waiting.abandoned.push(asked.request);
            }
        }
        Ok(())
    }
}

impl Administration {
    fn on_call(&mut self, step: &Step<'_>, id: RequestId, request: AdminRequest) {
        if matches!(request, AdminRequest::Join { .. } | AdminRequest::Leave) {
            let earlier = self.pending.iter_mut().filter(|((node, _), _)| *node == step.node);
            earlier.for_each(|(_, asked)| asked.is_replaced |= asked.request != request);
        }
        let asked = Asked {
            request,
            unanswered: 0,
            last_number: None,
            leaders: Vec::from_iter(step.before.leader),
            may_be_declined: false,
            members_at: self.members.last_index(),
            current: Vec::from_iter(self.elected.map(|(_, leader)| leader)),
            is_replaced: false,
        };
        self.pending.insert((step.node, id), asked);
    }

    /// Checks that a leader only executes the latest request of a node, before it has answered it, and
    /// in the term in which it arrived.
    fn check_causes(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        if !stays_leader(step) {
            self.waiting.remove(&step.node);
        }
        if step.after.role != Role::Leader {
            return Ok(());
        }
        let waiting = self.waiting.entry(step.node).or_default();
        waiting.add_received(step);
        let own = self.pending.iter().filter(|((node, _), _)| *node == step.node);
        let own = own.map(|(_, asked)| &asked.request).chain(&waiting.abandoned);
        let is_requested = |word: &str, is_cause: &dyn Fn(&AdminRequest) -> bool| {
            own.clone().any(is_cause)
                || waiting.received.iter().any(|(.., text)| text.split(' ').any(|it| it == word))
        };
        for id in removed_on_request(step) {
            let removes = |request: &AdminRequest| {
                *request == AdminRequest::Leave && id == step.node
                    || matches!(request, AdminRequest::Change(all) if all.contains(&MemberChange::Remove(id)))
            };
            if !is_requested(&format!("-{id}"), &removes) {
                let text = format!("{id} is removed, but no request for this may still run");
                return Err(INVARIANT.violated(Some(step.node), text));
            }
        }
        if !is_requested("transfer", &|it| matches!(it, AdminRequest::Transfer(_))) {
            check_transfer_has_cause(cluster, step)?;
        }
        waiting.drop_ended(step);
        Ok(())
    }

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
            if let Some((_, leader)) = self.elected.filter(|it| asked.current.last() != Some(&it.1))
            {
                asked.current.push(leader);
            }
            if *node != step.node {
                continue;
            }
            for envelope in envelopes(step).filter(|it| is_alone && it.kind() == "Admin") {
                let number = Some(numbered(envelope).0);
                asked.unanswered +=
                    i64::from(std::mem::replace(&mut asked.last_number, number) != number);
            }
            step.received().for_each(|it| asked.unanswered -= i64::from(it.kind() == "AdminReply"));
            for event in events(step) {
                if let Event::LeaderChanged { leader, .. } = event {
                    asked.leaders.extend(leader);
                }
            }
        }
    }
}

impl Waiting {
    fn add_received(&mut self, step: &Step<'_>) {
        for envelope in step.received().filter(|it| it.kind() == "Admin") {
            let (from, (number, text)) = (envelope.from(), numbered(envelope));
            let is_late = |it: &(Identity, u64, String)| it.0 == from && it.1 >= number;
            if !self.received.iter().any(|it| is_late(it) && it.2.is_empty()) {
                self.received.push((from, number, text));
            }
        }
    }

    /// Drops the requests that the step has answered or replaced.
    fn drop_ended(&mut self, step: &Step<'_>) {
        for envelope in envelopes(step).filter(|it| it.kind() == "AdminReply") {
            let (to, number) = (envelope.receiver(), numbered(envelope).0);
            let answered = self.received.iter_mut().filter(|it| Some(it.0) == to && it.1 == number);
            answered.for_each(|(.., text)| text.clear());
        }
        // A dropped message replaces no request, and a batch does not show which one was dropped.
        if !events(step).any(|event| matches!(event, Event::EnvelopeDropped { .. })) {
            for envelope in step.received().filter(|it| it.kind() == "Admin") {
                let (from, number) = (envelope.from(), numbered(envelope).0);
                self.received.retain(|it| it.0 != from || it.1 >= number);
            }
        }
    }
}

/// Returns the number and the text of an admin request or of its reply.
fn numbered(envelope: &Envelope) -> (u64, String) {
    let text = envelope.to_string();
    let parts = text.rsplit_once(" #").and_then(|(_, rest)| rest.split_once(' '));
    let (number, text) = parts.expect("it has a number and a text");
    (number.parse().expect("it is a number"), text.to_owned())
}

/// Returns the nodes whose removal a leader begins, unless it replaces them or they are silent.
fn removed_on_request(step: &Step<'_>) -> Vec<NodeId> {
    let Step { before, after, .. } = step;
    let stays = |members: &Configuration, id| {
        let leaves = MemberRole::Outgoing { next: NextRole::Removed };
        members.members().any(|(peer, member)| peer.id == id && member.role != leaves)
            || members.absent().any(|peer| peer.id == id)
    };
    if !stays_leader(step)
        || before.configuration_index == after.configuration_index
        || before.counters.promotions != after.counters.promotions
    {
        return Vec::new();
    }
    let ids = before.configuration.peers().map(|peer| peer.id);
    ids.filter(|&id| stays(&before.configuration, id) && !stays(&after.configuration, id)).collect()
}

impl Asked {
    fn allows(&self, outcome: &Outcome, members: &CommittedMembers, me: Peer) -> bool {
        if let Outcome::NotExecuted(reason) = outcome {
            let mut since = members.since(self.members_at);
            let NotExecuted::Declined(reason) = reason else { return self.unanswered <= 0 };
            // No copy of a last voter's request runs later, so it is enough that none has run.
            let has_stayed = self.request == AdminRequest::Leave
                && *reason == AdminRefusal::Change(ChangeRefusal::NoVoterLeft)
                && members.since(self.members_at).all(|it| it.contains(me));
            return (self.unanswered <= 0 || has_stayed)
                && since.any(|it| self.is_refused(*reason, it, me));
        }
        let Outcome::Done { index, .. } = outcome else { return true };
        // `leave` and a replaced `join` may complete with an entry that this node has received.
        let is_recent = *index >= self.members_at
            || self.is_replaced && matches!(self.request, AdminRequest::Join { .. });
        match (&self.request, members.at(*index)) {
            (AdminRequest::Transfer(Some(to)), _) => {
                self.leaders.contains(to) && self.current.contains(to)
            }
            (AdminRequest::Transfer(None), _) => {
                self.leaders.windows(2).any(|it| it[0] != it[1] && self.current.contains(&it[1]))
            }
            (AdminRequest::Leave, Some(members)) => !members.contains(me),
            _ if !is_recent => false,
            (AdminRequest::Join { .. }, Some(members)) => members.contains(me),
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

    /// Whether the reason for a refusal is true while these are the members.
    fn is_refused(&self, reason: AdminRefusal, members: &Configuration, me: Peer) -> bool {
        let leaves = |id: &NodeId| {
            *id == me.id && self.request == AdminRequest::Leave
                || matches!(&self.request, AdminRequest::Change(changes) if changes.iter().any(|it| subject(it) == Some(*id)))
        };
        let voters: Vec<NodeId> = members.new_voters().map(|peer| peer.id).collect();
        match (reason, &self.request) {
            (AdminRefusal::TransferTimedOut, _) => self.may_be_declined,
            (AdminRefusal::NotAVoter, AdminRequest::Transfer(Some(to))) => !voters.contains(to),
            (AdminRefusal::NotAVoter, _) => voters.len() == 1,
            (AdminRefusal::Change(ChangeRefusal::NoVoterLeft), _) => voters.iter().all(leaves),
            (AdminRefusal::Change(ChangeRefusal::NoSuchMember { id }), request) => {
                let removes = |it: &[MemberChange]| it.contains(&MemberChange::Remove(id));
                members.incarnations(id).next().is_none()
                    || matches!(request, AdminRequest::Change(changes) if removes(changes))
            }
            _ => true,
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
