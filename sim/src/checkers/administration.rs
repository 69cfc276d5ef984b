//! Compares the answers to administrators with what the group has done.
//!
//! An answer must be true at some time between the call and the reply. A *current* leader is one whose
//! term is not older than that of any leader that was elected before the call.

use hamok::embedding::{Outcome, Peer, Priority, RequestId};
use hamok::events::Event;
use hamok::internal::{AdminRequest, SortedMap};
use hamok::operating::{
    AdminRefusal, ChangeRefusal, Configuration, Index, MemberChange, MemberRole, Role, Term,
};
use hamok::{NodeId, NotExecuted, Unknown};

use super::admin_queue::{Waiting, numbered};
use super::committed_members::CommittedMembers;
use super::reasons::unexplained_change;
use super::rule::Rule;
use super::steps::{
    changes, earliest_tick, elections, envelopes, events, replies, requests, stays_leader,
};
use crate::observation::{Cluster, Invariant, Step, Subject};

#[derive(Debug, Default)]
pub(super) struct Administration {
    members: CommittedMembers,
    pending: SortedMap<(NodeId, RequestId), Asked>,
    /// For each leader, whether it has asked the target of its transfer to campaign.
    has_asked: SortedMap<NodeId, bool>,
    /// The latest term with a leader, and that leader.
    elected: Option<(Term, NodeId)>,
    waiting: SortedMap<NodeId, Waiting>,
    is_lobby: bool,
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
    /// The latest term with a leader at the time of the call.
    elected_before: Option<Term>,
    /// Whether a later request of its node to join or leave has replaced it.
    is_replaced: bool,
    /// The earliest tick of its timeout.
    deadline: u64,
    /// The last tick in which its node has sent a request to a leader, and the number of such messages.
    sent: (u64, u64),
    /// The last tick in which a leader has told its node to ask again later. The wait for the next copy begins then.
    deferred_at: u64,
    /// Whether its node has had no other such request since the call.
    is_alone: bool,
    /// Whether it asks a leader for a transfer during another one. It is repeated an election timeout later.
    is_postponed: bool,
    /// Whether a transfer has failed since, whose target may have been asked to campaign.
    may_be_unknown: bool,
}

impl Rule for Administration {
    const INVARIANT: Invariant = Invariant::new(
        "AD",
        "a complete change of the group is in effect, and a declined one cannot be",
    );
    const SUBJECTS: &[Subject] =
        &[Subject::CALL, Subject::LEADER, Subject::COMMIT, Subject::UNUSUAL];
    const IS_PER_GROUP: bool = true;

    fn on_lobby(&mut self) {
        self.is_lobby = true;
    }

    fn on_crash(&mut self, _: &Cluster<'_>, id: NodeId) {
        self.pending.retain(|(node, _), _| *node != id);
        self.waiting.remove(&id);
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        for (id, request) in requests(step) {
            let Some(asked) = request.administration().cloned() else { continue };
            let timeout =
                request.demand().timeout.unwrap_or(cluster.node(step.node).config.request_timeout);
            let deadline = earliest_tick(cluster, step).saturating_add(timeout.get());
            self.on_call(step, id, asked, deadline);
        }
        self.members.update(cluster, step);
        self.elected = self.elected.max(elections(step).last().map(|term| (term, step.node)));
        self.check_causes(cluster, step)?;
        self.observe(cluster, step);
        for reply in replies(step) {
            let Some(asked) = self.pending.remove(&(step.node, reply.id())) else { continue };
            let is_true = asked.allows(reply.outcome(), &self.members, step.after.identity.peer);
            if !is_true || !asked.may_time_out(reply.outcome(), cluster, step) {
                return Err(format!("{reply}, to {asked:?}"));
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
    fn on_call(&mut self, step: &Step<'_>, id: RequestId, request: AdminRequest, deadline: u64) {
        if matches!(request, AdminRequest::Join { .. } | AdminRequest::Leave) {
            let earlier = self.pending.iter_mut().filter(|((node, _), _)| *node == step.node);
            earlier.for_each(|(_, asked)| asked.is_replaced |= asked.request != request);
        }
        let is_transfer = matches!(request, AdminRequest::Transfer(_));
        let asked = Asked {
            is_postponed: is_transfer && step.before.transferring_to.is_some(),
            request,
            unanswered: 0,
            last_number: None,
            leaders: Vec::from_iter(step.before.leader),
            may_be_declined: false,
            members_at: self.members.last_index(),
            current: Vec::from_iter(self.elected.map(|(_, leader)| leader)),
            elected_before: self.elected.map(|(term, _)| term),
            is_replaced: false,
            deadline,
            sent: (0, 0),
            deferred_at: 0,
            is_alone: true,
            may_be_unknown: false,
        };
        self.pending.insert((step.node, id), asked);
    }

    /// Checks that a leader only executes the latest request of a node, before it has answered it, and
    /// in the term in which it arrived.
    fn check_causes(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        if !stays_leader(step) {
            self.waiting.remove(&step.node);
        }
        if step.after.role != Role::Leader {
            return Ok(());
        }
        let waiting = self.waiting.entry(step.node).or_default();
        waiting.add_received(step);
        let own = self.pending.iter().filter(|((node, _), _)| *node == step.node).map(|it| it.1);
        let is_requested =
            |words: &str| waiting.contains(own.clone().map(|it| &it.request), step.node, words);
        for change @ [old, new] in changes(step) {
            if let Some(peer) = unexplained_change(step, change, &is_requested, self.is_lobby) {
                return Err(format!("no request or rule changes {peer} from {old} to {new}"));
            }
        }
        if step.after.counters.transfers_started > step.before.counters.transfers_started {
            if !is_requested("transfer") {
                check_transfer_has_cause(cluster, step)?;
            }
            // The request of another node may have waited ahead of the leader's request.
            let has_rival = waiting.has_received_transfer();
            for (_, it) in self.pending.iter_mut().filter(|((node, _), _)| *node == step.node) {
                it.is_postponed |= has_rival && matches!(it.request, AdminRequest::Transfer(_));
            }
        }
        waiting.drop_ended(step);
        let is_answered = |id| replies(step).any(|it| it.id() == id);
        let has_own = self.pending.iter().any(|((node, id), it)| {
            *node == step.node && it.needs_only_leader() && !it.is_postponed && !is_answered(*id)
        });
        let node = cluster.node(step.node);
        let own = self.pending.iter().filter(|((node, _), _)| *node == step.node);
        let awaits_voters =
            self.is_lobby && waiting.has_removal(own.map(|(_, asked)| &asked.request));
        let patience = if awaits_voters { 2 * node.config.election_timeout.get() } else { 0 };
        if waiting.is_neglected(step, has_own, node.ticks, patience) {
            return Err("a request waits, although the leader is free and has a quorum".to_owned());
        }
        Ok(())
    }

    fn observe(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) {
        let (before, after) = (&step.before.counters, &step.after.counters);
        if self.pending.is_empty()
            && step.before.transferring_to.or(step.after.transferring_to).is_none()
        {
            return;
        }
        let has_asked = self.has_asked.entry(step.node).or_default();
        let failed = after.transfers_failed - before.transfers_failed;
        let is_harmless = failed > 1 || failed == 1 && !*has_asked;
        // With several ticks, one step can contain a whole transfer.
        let asks = envelopes(step).any(|it| it.kind() == "TimeoutNow");
        let is_uncertain = failed > 1 || failed == 1 && (*has_asked || asks);
        *has_asked &= after.transfers_started == before.transfers_started;
        *has_asked |= failed == 0 && asks;
        let is_alone = self.pending.keys().filter(|(node, _)| *node == step.node).count() == 1;
        for ((node, _), asked) in self.pending.iter_mut() {
            asked.may_be_declined |= is_harmless;
            asked.may_be_unknown |= is_uncertain;
            // A paused candidate may count its votes after the election of a later term.
            if elections(step).any(|term| Some(term) > asked.elected_before) {
                asked.current.push(step.node);
            }
            if *node != step.node {
                continue;
            }
            asked.is_alone &= is_alone;
            for _ in envelopes(step).filter(|it| it.kind() == "Admin") {
                asked.sent = (cluster.node(step.node).ticks, asked.sent.1 + 1);
            }
            for envelope in envelopes(step).filter(|it| is_alone && it.kind() == "Admin") {
                let number = Some(numbered(envelope).0);
                asked.unanswered +=
                    i64::from(std::mem::replace(&mut asked.last_number, number) != number);
            }
            for reply in step.received().filter(|it| it.kind() == "AdminReply") {
                asked.unanswered -= 1;
                let (number, outcome) = numbered(reply);
                if outcome == "later" && asked.last_number == Some(number) {
                    asked.deferred_at = cluster.node(step.node).ticks;
                }
            }
            for event in events(step) {
                if let Event::LeaderChanged { leader, .. } = event {
                    asked.leaders.extend(leader);
                }
            }
        }
    }
}

impl Asked {
    /// Whether nothing on its node delays the request.
    fn needs_only_leader(&self) -> bool {
        self.is_alone && !matches!(self.request, AdminRequest::Join { .. })
    }

    /// A request times out at its deadline, if its node has kept asking. It ends earlier as unknown after a
    /// transfer that may still succeed, or after a refusal if another copy may have run.
    fn may_time_out(&self, outcome: &Outcome, cluster: &Cluster<'_>, step: &Step<'_>) -> bool {
        if !matches!(
            outcome,
            Outcome::Unknown(Unknown::TimedOut) | Outcome::NotExecuted(NotExecuted::TimedOut)
        ) {
            return true;
        }
        let (node, is_transfer) =
            (cluster.node(step.node), matches!(self.request, AdminRequest::Transfer(_)));
        if node.ticks >= self.deadline {
            let interval = node.config.election_timeout.get() * if is_transfer { 3 } else { 1 };
            return !self.needs_only_leader()
                || step.before.leader.is_none_or(|leader| leader == step.node)
                || earliest_tick(cluster, step)
                    <= self.sent.0.max(self.deferred_at) + interval + 1;
        }
        let copies =
            self.sent.1 + self.leaders.iter().filter(|it| **it == step.node).count() as u64;
        let is_refused = step.before.role == Role::Leader
            || step
                .received()
                .any(|it| it.kind() == "AdminReply" && numbered(it).1.starts_with("refused"));
        let is_own = matches!(self.request, AdminRequest::Join { .. } | AdminRequest::Leave);
        is_transfer && self.may_be_unknown || is_refused && (copies > 1 || is_own)
    }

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
            (
                AdminRefusal::Change(ChangeRefusal::TooManyMembers),
                AdminRequest::Change(changes),
            ) => changes.len() + members.peers().count() > 63,
            (
                AdminRefusal::Change(ChangeRefusal::MetadataTooLong { bytes }),
                AdminRequest::Change(changes),
            ) => {
                let has_length = |it: &_| matches!(it, MemberChange::Add { metadata, .. } if metadata.len() as u64 == bytes);
                bytes > 1024 && changes.iter().any(has_length)
            }
            // Checker SI has the silences.
            (AdminRefusal::NoResponsiveMajority, request) => {
                !matches!(request, AdminRequest::Transfer(_))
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
        MemberChange::Add { peer, metadata, voter, replaces } => members.member(*peer).is_some_and(|it| {
            let forgets = matches!(it.role, MemberRole::Learner { replaces: stored, .. } if replaces.or(stored) != stored);
            it.metadata == *metadata && !forgets && !(*voter && stays_learner(*peer))
        }),
        MemberChange::Remove(id) => members.peers().chain(members.absent()).all(|it| it.id != *id),
        MemberChange::Promote(id) => members.incarnations(*id).any(|it| !stays_learner(it)),
        MemberChange::Demote(id) => members.incarnations(*id).all(stays_learner),
        _ => true,
    }
}

/// Without a request, only a leader that is unsuited or has a slow disk starts a transfer.
fn check_transfer_has_cause(cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
    let Step { before, after, .. } = step;
    let is_needless = stays_leader(step)
        && step.received().next().is_none()
        && cluster.node(step.node).config.priority == Priority::Normal
        && after.configuration.is_voter(after.identity.peer)
        && !after.halted
        && before.load.unconfirmed_writes + after.load.unconfirmed_writes == 0;
    if is_needless {
        return Err("a transfer has started without a cause".to_owned());
    }
    Ok(())
}
