//! Checks whom a leader admits to the group, and in which role.

use hamok::NodeId;
use hamok::embedding::{Admission, Bootstrap, Peer};
use hamok::internal::{AdminRequest, SortedMap, SortedSet};
use hamok::operating::{MemberRole, Membership, Role};

use super::committed_members::CommittedMembers;
use super::rule::Rule;
use super::steps::{envelopes, requests, stays_leader};
use crate::observation::{Cluster, Invariant, Step, Subject};

#[derive(Debug, Default)]
pub(super) struct Admissions {
    members: CommittedMembers,
    /// The incarnations that have asked to join, and whether as a voter.
    asked: SortedSet<(Peer, bool)>,
    /// The position of each incarnation in the order of their first starts.
    order: SortedMap<Peer, usize>,
    /// For each leader, the latest incarnation of each node that it has admitted.
    admitted: SortedMap<(NodeId, NodeId), Peer>,
}

impl Rule for Admissions {
    const INVARIANT: Invariant = Invariant::new(
        "MP",
        "a node is admitted if it may be, in the role that it requests or had",
    );
    const SUBJECTS: &[Subject] = &[Subject::COMMIT, Subject::UNUSUAL];

    fn on_group_lost(&mut self) {
        self.members = CommittedMembers::default();
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, id: NodeId) -> Result<(), String> {
        let (node, next) = (cluster.node(id), self.order.len());
        let Some(status) = &node.status else { return Ok(()) };
        self.order.entry(status.identity.peer).or_insert(next);
        // A learner may repeat a join whose result it has not stored.
        if status.membership == Membership::Learner {
            self.asked.insert((status.identity.peer, joins_as_voter(cluster, id)));
        }
        Ok(())
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let Step { before, after, .. } = step;
        self.members.update(cluster, step);
        for (_, request) in requests(step) {
            if let Some(AdminRequest::Join { voter }) = request.administration() {
                self.asked.insert((after.identity.peer, *voter));
            }
        }
        // Other nodes only announce their metadata, or return in their former role.
        let is_new = before.committed.get() == 0 && before.identity.life.number() == 1
            || !matches!(before.membership, Membership::Voter | Membership::Returning);
        if is_new && after.role != Role::Leader && envelopes(step).any(|it| it.kind() == "Join") {
            self.asked.insert((after.identity.peer, joins_as_voter(cluster, step.node)));
        }
        let admits = after.counters.admissions > before.counters.admissions && stays_leader(step);
        let mistake = if admits { self.mistake(cluster, step) } else { None };
        mistake.map_or(Ok(()), Err)
    }
}

impl Admissions {
    fn mistake(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Option<String> {
        let (old, new) = (&step.before.configuration, &step.after.configuration);
        let (peer, member) = new.members().find(|(peer, _)| !old.contains(*peer))?;
        let returns = old.absent().any(|absent| absent == peer);
        let admission = &cluster.node(step.node).config.admission;
        let is_listed = matches!(admission, Admission::Only(listed) if listed.contains(&peer.id));
        let former = self.members.last_role(peer).filter(|_| returns).map(will_vote);
        let (voter, earlier) =
            (will_vote(member.role), self.admitted.insert((step.node, peer.id), peer));
        let reason = if !returns && !is_listed && *admission != Admission::Open {
            "the settings exclude it"
        } else if former != Some(voter) && !self.asked.contains(&(peer, voter)) {
            "it has not asked for this role"
        } else if earlier.is_some_and(|earlier| self.order.get(&earlier) > self.order.get(&peer)) {
            "a later incarnation has replaced it"
        } else {
            return None;
        };
        Some(format!("{peer} was admitted to {new}, although {reason}"))
    }
}

fn will_vote(role: MemberRole) -> bool {
    !matches!(role, MemberRole::Learner { promote: false, .. })
}

fn joins_as_voter(cluster: &Cluster<'_>, id: NodeId) -> bool {
    !matches!(cluster.node(id).config.bootstrap, Bootstrap::Join { voter: false, .. })
}
