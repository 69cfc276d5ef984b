//! The isolation of a follower of a healthy group, and its return.

use std::collections::{BTreeMap, BTreeSet};

use hamok::NodeId;
use hamok::embedding::Peer;
use hamok::operating::{Membership, Term};

use super::progress::Stage;
use super::run::Run;
use crate::observation::{Phase, RejoinResult};
use crate::setup::Stream;
use crate::world::{Link, StopReason, World};

impl Run<'_> {
    /// Isolates a follower, if the other nodes are a quorum.
    pub(super) fn begin_isolation(
        &mut self,
        healthy: &BTreeSet<NodeId>,
        (leader, term): (NodeId, Term),
    ) -> bool {
        let world = &mut self.world;
        let mut rng = world.draws.rng(Stream::Phases, 2, 0);
        let followers = replaceable_followers(world, healthy, leader);
        if followers.is_empty() {
            return false;
        }
        let isolated = *rng.pick(&followers);
        let links = world.links_of(isolated);
        world.cut(&links);
        if world.plan.slow_links {
            let all: Vec<Link> = healthy.iter().flat_map(|&id| world.links_of(id)).collect();
            world.network.slow_down(&all);
        }
        // Peers only remember the lives of members.
        let peer = world.nodes[&isolated].confirmed.peer();
        let is_member = world
            .leader()
            .is_some_and(|leader| peer.is_some_and(|peer| leader.configuration.contains(peer)));
        let has_old_copy = is_member && rng.chance(OLD_COPIES) && world.restore_old_copy(isolated);
        self.phases.rejoin = Some(RejoinResult {
            isolated,
            leader_before: leader,
            term_before: term,
            cut: world.now,
            returned: world.now,
            has_old_copy,
            is_out_of_service: false,
            term_after: term,
            leaders_after: BTreeMap::new(),
        });
        let until = world.now.plus(rng.between(2, 8) * world.plan.longest_election());
        self.enter(Stage::Isolation { until }, Phase::Isolation);
        true
    }

    pub(super) fn begin_return(&mut self) {
        let now = self.world.now;
        if let Some(rejoin) = &mut self.phases.rejoin {
            rejoin.returned = now;
            let links = self.world.links_of(rejoin.isolated);
            self.world.restore(&links);
            if rejoin.has_old_copy {
                let start = self.world.machine(rejoin.isolated).starts;
                self.world.start(rejoin.isolated, start);
            }
        }
        let until = now.plus(3 * self.world.plan.longest_election());
        self.enter(Stage::Return { until }, Phase::Return);
    }

    pub(super) fn end_return(&mut self) {
        let phases = &mut self.phases;
        if let (Some(rejoin), Some(liveness)) = (&mut phases.rejoin, &phases.liveness) {
            let isolated = self.world.nodes[&rejoin.isolated].status.as_ref();
            rejoin.is_out_of_service =
                isolated.is_some_and(|status| status.membership == Membership::OutOfService);
            let status = |id: &NodeId| Some((*id, self.world.nodes[id].status.as_ref()?));
            // The group may have removed the isolated node because it did not respond. It has no
            // leader until it learns that and joins again.
            let leader = status(&rejoin.leader_before);
            let is_absent = |peer: Peer| {
                leader.is_some_and(|(_, it)| it.configuration.absent().any(|absent| absent == peer))
            };
            for (id, status) in liveness.healthy.iter().filter_map(status) {
                rejoin.term_after = rejoin.term_after.max(status.term);
                let is_member =
                    matches!(status.membership, Membership::Voter | Membership::Learner);
                if is_member && !is_absent(status.identity.peer) {
                    rejoin.leaders_after.insert(id, status.leader);
                }
            }
        }
        self.world.stopped = Some(StopReason::Completed);
    }
}

/// Returns the nodes without which the healthy ones are still a quorum, except the leader. Removed
/// nodes are included: they must not disturb the group either.
pub(super) fn replaceable_followers(
    world: &World,
    healthy: &BTreeSet<NodeId>,
    leader: NodeId,
) -> Vec<NodeId> {
    let is_replaceable = |isolated: &NodeId| {
        let Some(status) = &world.nodes[&leader].status else { return false };
        let stays = |peer: Peer| {
            let is_same = world.nodes[&peer.id].confirmed.peer() == Some(peer);
            is_same && peer.id != *isolated && healthy.contains(&peer.id)
        };
        status.configuration.is_quorum(stays)
    };
    healthy.iter().copied().filter(|&id| id != leader).filter(is_replaceable).collect()
}

/// The share of isolated nodes that return with an old copy of their disk, in parts per million.
const OLD_COPIES: u32 = 400_000;
