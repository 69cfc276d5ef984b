//! What faults do to the world.

use hamok::NodeId;
use hamok::operating::Role;

use super::membership::request_change;
use super::{conflicting_tail, hung_follower};
use crate::setup::request_of;
use crate::world::{Clock, FaultEffect, NOMINAL, Requester, ScheduledFault, SimEvent, World};

/// Begins a fault and schedules its end, unless it is impossible at the moment.
pub(crate) fn begin(world: &mut World, mut fault: ScheduledFault) {
    if world.healed {
        return;
    }
    if fault.effect == FaultEffect::IsolateLeader {
        let Some(leader) = world.leader() else { return };
        fault.effect = FaultEffect::Cut(world.links_of(leader.identity.peer.id));
    }
    if fault.effect == FaultEffect::KeepTail(None) {
        let Some(victim) = conflicting_tail::stage(world, &mut fault) else { return };
        fault.effect = FaultEffect::KeepTail(Some(victim));
    }
    if fault.effect == FaultEffect::HangFollower(None) {
        let Some(victim) = hung_follower::stage(world, &mut fault) else { return };
        fault.effect = FaultEffect::HangFollower(Some(victim));
    }
    if let FaultEffect::ClockJump { node, by } = &mut fault.effect
        && let Some(status) = world.nodes[node].status.as_ref().filter(|_| world.plan.locks)
    {
        // Locks are safe if a leader detects the jump as a lack of replies. Otherwise its clock is just too fast.
        if status.configuration.new_voters().nth(1).is_none() {
            return;
        } else if status.role == Role::Leader {
            *by += world.plan.longest_election() + world.plan.tick;
        }
    }
    if let FaultEffect::Wipe(node) = fault.effect
        && !world.can_lose(&[node].into())
    {
        return;
    }
    if let FaultEffect::Request(request, rng) = &fault.effect
        && !request_change(world, *request, rng.clone())
    {
        return;
    }
    if let Some(kind) = fault.fault {
        world.counts.count_fault(kind);
        world.record_fault(kind, &fault.effect);
    }
    apply(world, &fault);
    world.queue.push(fault.ends, SimEvent::FaultEnds(Box::new(fault)));
}

fn apply(world: &mut World, fault: &ScheduledFault) {
    let now = world.now;
    let duration = fault.ends.since(now);
    match &fault.effect {
        FaultEffect::Cut(links) => world.cut(links),
        FaultEffect::KeepTail(victim) => world.keeps_tail = *victim,
        FaultEffect::Clog(links) => world.network.clog(links, fault.ends),
        FaultEffect::Replay(node) => {
            let leader = world.leader().map(|leader| leader.identity.peer.id);
            if let Some(node) = node.or(leader) {
                world.replay(node, fault.ends);
            }
        }
        FaultEffect::Crash(nodes) => {
            for &node in nodes {
                world.crash(node, Some(duration));
            }
        }
        FaultEffect::Stop(node) => world.stop(*node, duration),
        FaultEffect::Wipe(node) => world.wipe(*node, duration),
        FaultEffect::Upgrade(node) => world.change_version(*node, true, duration),
        FaultEffect::Rollback(node) => world.change_version(*node, false, duration),
        FaultEffect::Request(..) => {}
        FaultEffect::Pause { node, kind } => world.pause(*node, *kind),
        FaultEffect::SlowDisks(nodes) => set_slow(world, nodes, true),
        FaultEffect::HangFollower(victim) => {
            let victim = victim.expect("`begin` selects it");
            world.machine(victim).disk.hang_until(fault.ends);
        }
        FaultEffect::Compaction => {
            if let Some(leader) = world.leader().map(|leader| leader.identity.peer.id) {
                world.request(
                    leader,
                    Requester::Admin,
                    request_of(hamok::operating::take_snapshot()),
                );
            }
        }
        FaultEffect::DiskBurst(node) => world.machine(*node).disk.set_bursty(true),
        FaultEffect::Drift { node, rate } => set_clock(world, *node, |it| it.set_rate(now, *rate)),
        FaultEffect::ClockStall(node) => set_clock(world, *node, |it| it.set_stalled(now, true)),
        FaultEffect::ClockJump { node, by } => {
            world.clock_jumps += by;
            set_clock(world, *node, |it| it.jump(now, *by));
        }
        FaultEffect::Quiet => world.quiet_periods += 1,
        FaultEffect::Burst => world.bursts += 1,
        FaultEffect::IsolateLeader => unreachable!("`begin` replaces it by a cut"),
    }
}

/// Ends a fault.
pub(crate) fn end(world: &mut World, fault: &ScheduledFault) {
    if world.healed {
        return;
    }
    let now = world.now;
    match &fault.effect {
        FaultEffect::Cut(links) => world.restore(links),
        FaultEffect::KeepTail(_) => world.keeps_tail = None,
        FaultEffect::Clog(_)
        | FaultEffect::Replay(_)
        | FaultEffect::Crash(_)
        | FaultEffect::Stop(_)
        | FaultEffect::Wipe(_)
        | FaultEffect::Upgrade(_)
        | FaultEffect::Rollback(_)
        | FaultEffect::Request(..)
        | FaultEffect::HangFollower(_)
        | FaultEffect::Compaction
        | FaultEffect::ClockJump { .. }
        | FaultEffect::IsolateLeader => {}
        FaultEffect::Pause { node, .. } => world.resume(*node),
        FaultEffect::SlowDisks(nodes) => set_slow(world, nodes, false),
        FaultEffect::DiskBurst(node) => world.machine(*node).disk.set_bursty(false),
        FaultEffect::Drift { node, .. } => {
            set_clock(world, *node, |clock| clock.set_rate(now, NOMINAL));
        }
        FaultEffect::ClockStall(node) => set_clock(world, *node, |it| it.set_stalled(now, false)),
        FaultEffect::Quiet => world.quiet_periods -= 1,
        FaultEffect::Burst => world.bursts -= 1,
    }
}

fn set_slow(world: &mut World, nodes: &[NodeId], slow: bool) {
    for &node in nodes {
        world.machine(node).disk.set_slow(slow);
    }
}

fn set_clock(world: &mut World, node: NodeId, change: impl FnOnce(&mut Clock)) {
    change(&mut world.machine(node).clock);
    world.schedule_wake(node);
}
