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
    followers.retain(|id| *id != leader.identity.peer.id);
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
