//! Lets the disk of a follower hang while it gets entries, and then a snapshot that replaces them.
//!
//! The follower gets the first entries of a burst, and is cut off for the rest. The leader compacts its log meanwhile.
//! Only runs of the simulator's own clients have this fault, since another workload may rely on making all calls itself.

use hamok::NodeId;

use crate::setup::Stream;
use crate::world::{FaultEffect, ScheduledFault, SimEvent, World};

/// Selects the victim of a fault that begins, and schedules its parts. Returns `None` if the leader needs all followers.
pub(super) fn stage(world: &mut World, fault: &mut ScheduledFault) -> Option<NodeId> {
    let leader = world.leader()?;
    let mut followers = Vec::from_iter(leader.configuration.voters().map(|peer| peer.id));
    // A forged entry can name a voter that has no machine.
    followers.retain(|id| *id != leader.identity.peer.id && world.nodes.contains_key(id));
    if followers.len() < 2 || !world.has_own_clients {
        return None;
    }

    let mut rng = world.draws.rng(Stream::HungFollower, 1, world.now.micros());
    let victim = *rng.pick(&followers);
    let election = world.plan.longest_election();
    let cut_off = world.now.plus(rng.between(election / 16, election / 4));
    let returns = cut_off.plus(rng.between(election / 4, election));
    fault.ends = returns.plus(rng.between(election / 8, election));

    for part in [
        ScheduledFault::part(world.now, returns, FaultEffect::Burst),
        ScheduledFault::part(cut_off, returns, FaultEffect::Cut(world.links_of(victim))),
        ScheduledFault::part(returns, returns, FaultEffect::Compaction),
    ] {
        world.queue.push(part.begins, SimEvent::FaultBegins(Box::new(part)));
    }
    Some(victim)
}

#[cfg(test)]
mod tests {
    use hamok::operating::Role;

    use super::*;
    use crate::world::testing::voters;

    #[test]
    fn a_voter_without_a_machine_is_no_victim() {
        let mut status = hamok::Cluster::new(7).unwrap().node(1).status();
        status.role = Role::Leader;
        assert_eq!(status.configuration.voters().count(), 7);

        let mut world = voters(3);
        world.has_own_clients = true;
        for node in world.nodes.values_mut() {
            node.up = true;
            node.status = Some(status.clone());
        }
        for _ in 0..20 {
            world.now = world.now.plus(1);
            let mut fault =
                ScheduledFault::part(world.now, world.now, FaultEffect::HangFollower(None));
            assert!(stage(&mut world, &mut fault).is_some_and(|victim| victim.get() <= 3));
        }
    }
}
