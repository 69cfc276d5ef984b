//! Lets a leader append entries that its successor lacks, and delays their replacement.
//!
//! The leader is cut off for an election, and then receives everything except entries. Meanwhile clients, tasks and
//! the administrator prefer it. In a run with replays, its older messages arrive again.
//!
//! In some cases it gets many commands while it is cut off. Its successor gets few, and compacts the log. The snapshot
//! may then end within the tail. It arrives late, possibly after further elections.

use hamok::NodeId;

use crate::setup::{Fault, Stream, request_of};
use crate::world::{FaultEffect, GroupRequest, Requester, ScheduledFault, SimEvent, World};

/// Selects the victim of a fault that begins, and schedules its parts. Returns `None` if the leader can have no successor.
pub(super) fn stage(world: &mut World, fault: &mut ScheduledFault) -> Option<NodeId> {
    let leader = world.leader()?;
    if world.keeps_tail.is_some() || leader.configuration.voters().count() < 3 {
        return None;
    }
    let victim = leader.identity.peer.id;

    let mut rng = world.draws.rng(Stream::ConflictingTail, victim.get(), world.now.micros());
    let election = world.plan.longest_election();
    let returns = world.now.plus(rng.between(election, election * 5 / 4));
    let kept = rng.between(election / 4, election);
    fault.ends = returns.plus(kept);

    let part = ScheduledFault::part;
    let mut parts = vec![
        part(world.now, returns, FaultEffect::Cut(world.links_of(victim))),
        part(returns, returns.plus(kept / 2), FaultEffect::Burst),
    ];
    if world.plan.rate(Fault::Replay) > 0 {
        parts.push(part(returns, fault.ends, FaultEffect::Replay(Some(victim))));
    }
    for (kind, request) in [
        (Fault::RemoveNode, GroupRequest::Remove),
        (Fault::AddNode, GroupRequest::Add),
        (Fault::Transfer, GroupRequest::Transfer),
    ] {
        // A request at the beginning can put a configuration into the tail.
        let at = if rng.chance(300_000) { world.now } else { returns.plus(rng.between(0, kept)) };
        if world.plan.rate(kind) > 0 && rng.chance(400_000) {
            let effect = FaultEffect::Request(request, rng.clone());
            parts.push(ScheduledFault { fault: Some(kind), ..part(at, at, effect) });
        }
    }

    // Another workload would take these commands for its own.
    if world.has_own_clients && rng.chance(LATE_SNAPSHOTS) {
        lengthen_tail(world, victim, rng.between(5, LONGEST_TAIL));
        parts.push(part(world.now, returns, FaultEffect::Quiet));
        parts.push(part(returns, returns, FaultEffect::Compaction));
        world.snapshots_wait_until = returns.plus(rng.between(0, kept));
    }

    for part in parts {
        world.queue.push(part.begins, SimEvent::FaultBegins(Box::new(part)));
    }
    Some(victim)
}

/// Gives a leader commands, just after it was cut off.
fn lengthen_tail(world: &mut World, node: NodeId, commands: u64) {
    for _ in 0..commands {
        let request = Box::new(request_of(hamok::embedding::submit(Vec::new())));
        let event = SimEvent::Request { node, requester: Requester::Admin, request };
        world.queue.push(world.now.plus(1), event);
    }
}

const LONGEST_TAIL: u64 = 40;
/// The share of these faults with a late snapshot, in parts per million.
const LATE_SNAPSHOTS: u32 = 400_000;
