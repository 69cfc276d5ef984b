//! Requests of the administrator: changes of the members and of the leader.
//!
//! No request leaves the group without a majority, even if nodes crash before it takes effect.

use std::sync::Arc;

use hamok::NodeId;
use hamok::embedding::{Incarnation, Peer, Request};
use hamok::internal::SortedSet;
use hamok::operating::{
    MemberChange, Membership, Role, Status, change_members, join, leave, transfer_leadership,
};

use crate::setup::{Rng, request_of};
use crate::world::{FEWEST_VOTERS, GroupRequest, World};

/// Draws a request and sends it. Returns false if there is no suitable one, or if the node is down.
pub(super) fn request_change(world: &mut World, request: GroupRequest, mut rng: Rng) -> bool {
    let ids: Vec<NodeId> = world.plan.node_ids().collect();
    let receiver = deposed_leader(world).or(world.tail_victim()).unwrap_or(*rng.pick(&ids));
    let request = match request {
        GroupRequest::Remove if rng.chance(300_000) => return leave_together(world, &mut rng),
        GroupRequest::Remove => removal(world, receiver, &mut rng),
        GroupRequest::Add if rng.chance(150_000) => Some((receiver, mistake(&ids, &mut rng))),
        GroupRequest::Add => addition(world, receiver, &mut rng),
        GroupRequest::Transfer => {
            let to = rng.chance(600_000).then(|| *rng.pick(&ids));
            Some((receiver, request_of(transfer_leadership(to))))
        }
    };
    let Some((receiver, request)) = request else { return false };
    world.request_as_admin(receiver, request)
}

/// Draws an invalid request. Every group must decline it, and change nothing.
fn mistake(ids: &[NodeId], rng: &mut Rng) -> Request {
    let (known, unknown) = (*rng.pick(ids), NodeId::new(u64::MAX));
    let (peer, metadata) =
        (Peer { id: known, incarnation: Incarnation::new(0) }, vec![0; 1025].into());
    request_of(change_members(match rng.between(0, 5) {
        0 => return request_of(transfer_leadership(Some(unknown))),
        1 => vec![MemberChange::Demote(known), MemberChange::Promote(unknown)],
        2 => vec![MemberChange::Remove(known), MemberChange::Demote(unknown)],
        3 => ids.iter().copied().map(MemberChange::Remove).collect(),
        4 => vec![MemberChange::Remove(known); 127],
        _ => vec![MemberChange::Add { peer, metadata, voter: true, replaces: None }],
    }))
}

/// Returns a node that leads, although a later leader exists.
fn deposed_leader(world: &World) -> Option<NodeId> {
    let term = world.leader()?.term;
    let mut statuses = world.statuses();
    statuses.find(|it| it.role == Role::Leader && it.term < term).map(|it| it.identity.peer.id)
}

/// Lets several voters leave at once, as far as enough remain. Some make another request right away.
fn leave_together(world: &mut World, rng: &mut Rng) -> bool {
    let Some(status) = world.leader() else { return false };
    let leader = status.identity.peer.id;
    let voters: Vec<NodeId> = status.configuration.new_voters().map(|peer| peer.id).collect();
    let (first, mut has_sent) = (rng.below(voters.len()), false);
    for &id in voters[first..].iter().chain(&voters[..first]) {
        let Some(voter) = running_voter(world, id) else { continue };
        if !can_remove(world, &voters, &[id].into()) {
            continue;
        }
        world.group.add_removal(world.now, id);
        world.group.add_leaver(voter);
        has_sent |= world.request_as_admin(id, request_of(leave()));
        if rng.chance(250_000) {
            world.request_as_admin(id, request_of(transfer_leadership(Some(leader))));
        }
    }
    has_sent
}

/// Draws a request that removes or demotes voters, if enough remain.
fn removal(world: &mut World, receiver: NodeId, rng: &mut Rng) -> Option<(NodeId, Request)> {
    let leader = world.leader()?;
    let voters: Vec<NodeId> = leader.configuration.new_voters().map(|peer| peer.id).collect();
    let learners: Vec<NodeId> = leader.configuration.learners().map(|peer| peer.id).collect();
    if voters.is_empty() {
        return None;
    }
    let mut others = learners.clone();
    others.extend(leader.configuration.absent().map(|peer| peer.id));
    let removes_any = world.plan.options.any_removal || world.plan.options.reactions;
    let first = if removes_any && !others.is_empty() && rng.chance(500_000) {
        *rng.pick(&others)
    } else if rng.chance(200_000) {
        leader.identity.peer.id
    } else {
        *rng.pick(&voters)
    };
    let second = rng.chance(250_000).then(|| *rng.pick(&voters));
    let leaving: SortedSet<NodeId> = [first].into_iter().chain(second).collect();
    if !can_remove(world, &voters, &leaving) {
        return None;
    }
    let now = world.now;
    leaving.iter().for_each(|&id| world.group.add_removal(now, id));
    // A later incarnation of the voter would only stop asking to join.
    let running_voter = running_voter(world, first);
    if leaving.len() == 1
        && let Some(voter) = running_voter
        && rng.chance(250_000)
    {
        world.group.add_leaver(voter);
        return Some((first, request_of(leave())));
    }
    let change =
        |id| if rng.chance(300_000) { MemberChange::Demote(id) } else { MemberChange::Remove(id) };
    let mut changes: Vec<MemberChange> = leaving.into_iter().map(change).collect();
    changes.extend(learners.first().copied().map(MemberChange::Promote));
    Some((receiver, request_of(change_members(changes))))
}

/// Returns whether enough voters remain if some leave, and those that were asked to leave before.
fn can_remove(world: &World, voters: &[NodeId], leaving: &SortedSet<NodeId>) -> bool {
    let mut all_leaving = world.group.pending_removals(world.now);
    all_leaving.extend(leaving.iter().copied());
    let staying = voters.iter().filter(|id| !all_leaving.contains(id)).count() as u64;
    let fewest =
        if world.plan.options.any_removal && !world.plan.diskless { 1 } else { FEWEST_VOTERS };
    staying >= world.plan.nodes.min(fewest) && world.keeps_majority(&SortedSet::new(), leaving)
}

/// Asks the leader to remove itself. Returns false if too few voters would remain.
pub(crate) fn request_departure(world: &mut World, leader: NodeId, voters: &[NodeId]) -> bool {
    if !can_remove(world, voters, &[leader].into()) {
        return false;
    }
    world.group.add_removal(world.now, leader);
    world.request_as_admin(leader, request_of(change_members([MemberChange::Remove(leader)])))
}

/// Returns the running incarnation of a node if it is a voter.
fn running_voter(world: &World, id: NodeId) -> Option<Peer> {
    let status = world.nodes[&id].status.as_ref().filter(|_| world.nodes[&id].up);
    let voter = status.filter(|status| status.membership == Membership::Voter);
    voter.map(|status| status.identity.peer)
}

/// Draws a request that adds a member. Either the node asks to join, or a member is asked to add it.
fn addition(world: &mut World, receiver: NodeId, rng: &mut Rng) -> Option<(NodeId, Request)> {
    let leader = world.leader()?;
    let configuration = Arc::clone(&leader.configuration);
    let is_no_voter = |status: &&Status| !configuration.is_voter(status.identity.peer);
    let candidates = world.statuses().filter(is_no_voter);
    let candidates: Vec<(Peer, Membership)> =
        candidates.map(|status| (status.identity.peer, status.membership)).collect();
    if candidates.is_empty() {
        return None;
    }
    let (peer, membership) = *rng.pick(&candidates);
    if configuration.contains(peer) && (world.plan.options.metadata || rng.chance(700_000)) {
        let change = MemberChange::Promote(peer.id);
        return Some((receiver, request_of(change_members([change]))));
    }
    // The group only checks the format version of nodes that ask to join.
    let asks = world.plan.upgrades || world.plan.options.metadata || rng.chance(500_000);
    if membership == Membership::NoGroup {
        return None; // It asks by itself.
    } else if asks {
        return request_of_candidate(world, peer, rng);
    }
    let metadata = peer.id.get().to_le_bytes().as_slice().into();
    let voters: Vec<NodeId> = configuration.new_voters().map(|peer| peer.id).collect();
    // A late request for a learner removes a later incarnation, and a replacement may wait for any time.
    let (leaving, kind) = (*rng.pick(&voters), rng.between(0, 3));
    let leaving =
        [Some(peer.id), Some(leaving).filter(|id| *id != peer.id), None, None][kind as usize];
    let leaving = leaving.filter(|id| can_remove(world, &voters, &[*id].into()));
    if let Some(id) = leaving {
        world.group.add_open_removal(world.now, id);
    }
    let (voter, replaces) = (leaving != Some(peer.id), leaving.filter(|id| *id != peer.id));
    let change = MemberChange::Add { peer, metadata, voter, replaces };
    Some((receiver, request_of(change_members([change]))))
}

/// Lets a node ask to join, or give up an earlier request.
fn request_of_candidate(world: &mut World, peer: Peer, rng: &mut Rng) -> Option<(NodeId, Request)> {
    let now = world.now;
    let latest = world.statuses().map(|status| status.configuration_index).max();
    let machine = world.machine(peer.id);
    if machine.rejoins && rng.chance(300_000) {
        // The group may admit it before it gives up. It then leaves.
        machine.rejoins = false;
        world.group.add_removal(now, peer.id);
        world.group.add_leaver(peer);
        return Some((peer.id, request_of(leave())));
    }
    // A suspended node may lose the request.
    if machine.pause.is_none() {
        machine.rejoins = true;
        machine.asked_after = latest.unwrap_or_default();
    }
    machine.rejoins.then(|| (peer.id, request_of(join(rng.chance(700_000)))))
}

#[cfg(test)]
mod tests {
    use super::*;

    use crate::setup::Stream;
    use crate::world::testing::voters;

    #[test]
    fn removals_leave_enough_voters() {
        let ids = |numbers: &[u64]| numbers.iter().map(|&it| NodeId::new(it)).collect();

        let world = voters(5);
        assert!(world.keeps_majority(&SortedSet::new(), &ids(&[1, 2])));
        assert!(!world.keeps_majority(&ids(&[3, 4]), &ids(&[1])));
        for count in [3, 5, 7] {
            let mut world = voters(count);
            for number in 0..200 {
                let mut rng = world.draws.rng(Stream::RemoveNode, 0, number);
                removal(&mut world, NodeId::new(1), &mut rng);
            }
            let removed = world.group.pending_removals(world.now).len() as u64;
            assert_eq!(count - removed, FEWEST_VOTERS, "of {count}");
        }
    }
}
