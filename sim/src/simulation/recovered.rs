//! Whether a group has recovered: it has one leader, one configuration and one state, no change of
//! its members is pending, and no member reports a problem.

use std::collections::BTreeSet;

use hamok::NodeId;
use hamok::embedding::{Peer, Priority};
use hamok::operating::{Configuration, MemberRole, Membership, ProblemKind, Role, Status};

use crate::world::World;

/// Checks that the healthy nodes agree.
///
/// # Errors
/// The first disagreement, in words.
pub(super) fn check_recovered(world: &World, healthy: &BTreeSet<NodeId>) -> Result<(), String> {
    let mut all: Vec<(NodeId, &Status)> = Vec::new();
    for &id in healthy {
        match &world.nodes[&id] {
            node if !node.up => return Err(format!("{id} is down")),
            node => all.extend(node.status.as_ref().map(|status| (id, status))),
        }
    }
    let leaders: Vec<_> = all.iter().filter(|(_, s)| s.role == Role::Leader).collect();
    let &[&(leader, first)] = leaders.as_slice() else {
        let text: Vec<String> =
            all.iter().map(|(id, s)| format!("{id} is {} in {}", s.role, s.term)).collect();
        return Err(format!("there are {} leaders: {}", leaders.len(), text.join(", ")));
    };
    for (id, status) in all {
        if first.configuration.contains(status.identity.peer) {
            compare((leader, first), (id, status))?;
            if let Some(problem) = &status.problem
                && !is_caused_by_workload(world, problem.kind())
            {
                return Err(format!("{id} reports a problem: {problem}"));
            }
        } else {
            check_outsider(world, &first.configuration, (id, status))?;
        }
    }
    check_leader(world, healthy, first)
}

fn is_caused_by_workload(world: &World, problem: ProblemKind) -> bool {
    use ProblemKind::{StateFull, StateLimitTooHigh, StateNearLimit, StoreFailing};

    matches!(problem, StateFull | StateNearLimit | StateLimitTooHigh)
        && world.has_limit_of_workload()
        || problem == StoreFailing && !world.unadopted_maps.is_empty()
}

/// Checks that a node without membership was removed and knows it. Unless it was asked to leave, a
/// new node must have joined, and one that was removed because it did not respond must have returned.
fn check_outsider(
    world: &World,
    configuration: &Configuration,
    (id, status): (NodeId, &Status),
) -> Result<(), String> {
    let peer = status.identity.peer;
    let is_expected =
        !world.group.was_member(peer) || configuration.absent().any(|absent| absent == peer);
    // An admission ends a request to join, even if the node only learns of it together with its next removal.
    let machine = &world.machines[id];
    let is_asking = machine.rejoins && !world.group.was_member_after(peer, machine.asked_after);

    if world.plan.options.stranger == Some(id) {
        Ok(())
    } else if is_asking || (is_expected && world.group.returns(peer)) {
        Err(format!("{id} has not joined"))
    } else if status.membership == Membership::Removed {
        Ok(())
    } else {
        Err(format!("{id} is not a member, but reports {:?}", status.membership))
    }
}

/// Checks that no change of members, operation or leadership transfer is pending.
fn check_leader(world: &World, healthy: &BTreeSet<NodeId>, leader: &Status) -> Result<(), String> {
    let configuration = &leader.configuration;
    if configuration.is_joint() {
        return Err(format!("the configuration is joint: {configuration}"));
    }
    let is_running = |peer: Peer| {
        healthy.contains(&peer.id)
            && world.nodes[&peer.id].status.as_ref().is_some_and(|s| s.identity.peer == peer)
    };
    for (peer, member) in configuration.members() {
        let metadata = &world.nodes[&peer.id].config.metadata;
        if !metadata.is_empty() && member.metadata != *metadata && is_running(peer) {
            return Err(format!("the group has old metadata of {peer}"));
        }
        if matches!(member.role, MemberRole::Learner { promote: true, .. }) && is_running(peer) {
            return Err(format!("{peer} is not promoted"));
        }
    }
    if leader.load.queued_operations > 0 && world.unadopted_maps.is_empty() {
        let queued = leader.load.queued_operations;
        return Err(format!("{queued} operations wait for the external store"));
    }
    if let Some(to) = leader.transferring_to {
        return Err(format!("a leadership transfer to {to} is pending"));
    }
    let me = leader.identity.peer;
    if !configuration.is_voter(me) {
        return Err(format!("the leader {me} is not a voter"));
    }
    let is_last_resort = |id: NodeId| world.nodes[&id].config.priority == Priority::Low;
    let has_better = |peer: Peer| is_running(peer) && peer != me && !is_last_resort(peer.id);
    if is_last_resort(me.id) && configuration.voters().any(has_better) {
        return Err(format!("the leader {me} has the lowest priority"));
    }
    Ok(())
}

/// Compares the state of a member with that of the leader.
fn compare(
    (leader, first): (NodeId, &Status),
    (id, status): (NodeId, &Status),
) -> Result<(), String> {
    let differs = |what: &str| Err(format!("{what} of {id} differs from that of {leader}"));
    if status.leader != Some(leader) || status.term != first.term {
        return Err(format!(
            "{id} follows {:?} in {}, not {leader} in {}",
            status.leader, status.term, first.term
        ));
    }
    if status.group != first.group {
        return differs("the group");
    }
    if status.configuration != first.configuration
        || status.configuration_index != first.configuration_index
    {
        return differs("the configuration");
    }
    if (status.applied, status.committed) != (first.last.index, first.last.index) {
        return Err(format!(
            "{id} has applied {} and committed {}, but the leader's log ends at {}",
            status.applied, status.committed, first.last
        ));
    }
    if status.digest != first.digest {
        return differs("the state");
    }
    if (status.version, status.schema_version) != (first.version, first.schema_version) {
        return differs("the version");
    }
    if !status.ready {
        return Err(format!("{id} is not ready"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use hamok::operating::{Index, MemberChange, Term};

    use super::*;
    use crate::checkers::testing::{Nodes, Recording};
    use crate::observation::NodeState;
    use crate::world::testing::{voters, world_of};

    fn all(world: &World) -> BTreeSet<NodeId> {
        world.plan.node_ids().collect()
    }

    fn leader(world: &World) -> NodeId {
        world.leader().expect("there is a leader").identity.peer.id
    }

    fn follower(world: &World) -> NodeId {
        let leader = leader(world);
        world.plan.node_ids().find(|&id| id != leader).expect("there are several nodes")
    }

    fn status(world: &mut World, id: NodeId) -> &mut Status {
        world.node_mut(id).status.as_mut().expect("every node has started")
    }

    /// Gives all nodes the configuration of the leader in another group.
    fn set_configuration(world: &mut World, other: &Nodes) {
        let other = world_of(other);
        let configuration = &other.leader().expect("there is a leader").configuration;
        for id in all(world) {
            status(world, id).configuration = Arc::clone(configuration);
        }
    }

    #[track_caller]
    fn assert_disagreement(world: &World, words: &str) {
        let text = check_recovered(world, &all(world)).expect_err(words);
        assert!(text.contains(words), "{text}");
    }

    #[test]
    fn a_healthy_group_agrees() {
        let world = voters(4);
        assert_eq!(check_recovered(&world, &all(&world)), Ok(()));
        assert_eq!(check_recovered(&world, &BTreeSet::from([leader(&world)])), Ok(()));
        let alone = check_recovered(&world, &BTreeSet::from([follower(&world)]));
        assert!(alone.is_err(), "a follower is not a leader");
    }

    #[test]
    fn a_healthy_node_must_be_up() {
        let mut world = voters(4);
        let id = follower(&world);
        world.node_mut(id).up = false;
        assert_disagreement(&world, &format!("{id} is down"));
        let rest = all(&world).into_iter().filter(|&other| other != id).collect();
        assert_eq!(check_recovered(&world, &rest), Ok(()), "the others agree");
    }

    #[test]
    fn there_must_be_one_leader() {
        let mut world = voters(4);
        let (leader, follower) = (leader(&world), follower(&world));
        status(&mut world, follower).role = Role::Leader;
        assert_disagreement(&world, "2 leaders");
        for id in [leader, follower] {
            status(&mut world, id).role = Role::Follower;
        }
        assert_disagreement(&world, "0 leaders");
    }

    #[test]
    fn every_difference_is_reported() {
        type Change = fn(&mut Status);
        let changes: [(Change, &str); 10] = [
            (|it| it.leader = None, "follows"),
            (|it| it.term = Term::new(it.term.get() + 1), "follows"),
            (|it| it.group = None, "the group of"),
            (|it| it.configuration_index = Index::new(0), "the configuration of"),
            (|it| it.applied = Index::new(it.applied.get() - 1), "has applied"),
            (|it| it.committed = Index::new(it.committed.get() + 1), "has applied"),
            (|it| it.digest ^= 1, "the state of"),
            (|it| it.version += 1, "the version of"),
            (|it| it.ready = false, "is not ready"),
            (|it| it.configuration = Arc::default(), "the configuration of"),
        ];
        for (change, words) in changes {
            let mut world = voters(4);
            let id = follower(&world);
            change(status(&mut world, id));
            assert_disagreement(&world, words);
        }
    }

    #[test]
    fn a_pending_change_is_a_disagreement() {
        let mut world = voters(4);
        set_configuration(&mut world, Recording::of_removal(4).nodes_when(Configuration::is_joint));
        assert_disagreement(&world, "is joint");
    }

    #[test]
    fn a_running_learner_must_be_promoted() {
        let promoted = |configuration: &Configuration| {
            let learners = configuration.members().map(|(_, member)| member.role);
            learners.into_iter().any(|it| matches!(it, MemberRole::Learner { promote: true, .. }))
        };
        let recording = Recording::of_return(4);
        let mut world = world_of(recording.nodes());
        assert_eq!(check_recovered(&world, &all(&world)), Ok(()));
        set_configuration(&mut world, recording.nodes_when(promoted));
        assert_disagreement(&world, "is not promoted");
        let rest = all(&world).into_iter().filter(|id| id.get() != 4).collect();
        assert_eq!(check_recovered(&world, &rest), Ok(()), "nobody waits for a node that is down");
    }

    #[test]
    fn the_leader_must_be_a_voter_without_a_transfer() {
        let mut world = voters(4);
        let (leader, follower) = (leader(&world), follower(&world));
        status(&mut world, leader).transferring_to = Some(follower);
        assert_disagreement(&world, "a leadership transfer");
        status(&mut world, leader).transferring_to = None;
        let demoted = Recording::of_change(4, |leader| vec![MemberChange::Demote(leader)]);
        set_configuration(&mut world, demoted.nodes());
        assert_disagreement(&world, "is not a voter");
    }

    #[test]
    fn a_node_with_the_lowest_priority_only_leads_alone() {
        let mut world = voters(4);
        let leader = leader(&world);
        world.node_mut(leader).config.priority = Priority::Low;
        assert_disagreement(&world, "has the lowest priority");
        assert_eq!(check_recovered(&world, &BTreeSet::from([leader])), Ok(()));
    }

    #[test]
    fn a_node_without_membership_must_know_it() {
        let recording = Recording::of_removal(4);
        let removed = |world: &World| {
            let is_removed = |node: &&NodeState| {
                node.status.as_ref().is_some_and(|it| it.membership == Membership::Removed)
            };
            world.nodes.values().find(is_removed).expect("one was removed").id
        };
        let world = || {
            let mut world = world_of(recording.nodes());
            for node in recording.nodes_when(Configuration::is_joint).values() {
                world.group.update(node.status.as_ref().expect("all nodes run"));
            }
            world
        };
        let aware = world();
        assert_eq!(check_recovered(&aware, &all(&aware)), Ok(()));
        let mut unaware = world();
        let id = removed(&unaware);
        status(&mut unaware, id).membership = Membership::NotInConfiguration;
        assert_disagreement(&unaware, "reports NotInConfiguration");
        let mut asking = world();
        asking.machine(id).rejoins = true;
        asking.machine(id).asked_after = status(&mut asking, leader(&aware)).configuration_index;
        assert_disagreement(&asking, "has not joined");
        // It has asked before a configuration that contains it, and was removed after that one.
        asking.machine(id).asked_after = hamok::operating::Index::ZERO;
        assert_eq!(check_recovered(&asking, &all(&asking)), Ok(()));
        let mut new = world();
        new.group = Default::default();
        assert_disagreement(&new, "has not joined");
        let peer = new.nodes[&removed(&new)].status.as_ref().expect("it runs").identity.peer;
        new.group.add_leaver(peer);
        assert_eq!(check_recovered(&new, &all(&new)), Ok(()));
    }
}
