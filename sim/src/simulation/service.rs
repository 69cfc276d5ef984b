//! One ordinary fault in a healthy group of three or more voters, while the other members write and read.
//! `sim/CHECKS.md` states the bounds.

use std::collections::BTreeSet;

use hamok::embedding::Priority;
use hamok::operating::Status;
use hamok::{NodeId, Ticks};

use super::progress::{OrdinaryFault, Service, Stage};
use super::run::Run;
use super::transfer::{lets_followers_keep_up, members};
use crate::observation::{Invariant, Phase};
use crate::setup::Stream;
use crate::world::{PauseKind, StopReason, World};

impl Run<'_> {
    /// Begins the fault and the load, if the group can do without any one voter.
    pub(super) fn begin_service(&mut self, healthy: &BTreeSet<NodeId>, leader: NodeId) -> bool {
        let world = &mut self.world;
        let mut members = members(world, healthy, leader);
        let Some(status) = world.leader().filter(|_| world.plan.options.ordinary_fault) else {
            return false;
        };
        let is_healthy = |id: &NodeId| {
            let peer = world.nodes[id].confirmed.peer();
            peer.is_some_and(|peer| status.configuration.is_voter(peer))
        };
        let voters: Vec<NodeId> = members.iter().copied().filter(is_healthy).collect();
        let is_complete =
            voters.len() >= 3 && voters.len() == status.configuration.voters().count();
        if !is_complete || !lets_followers_keep_up(&world.plan) || world.plan.diskless {
            return false;
        }
        let mut rng = world.draws.rng(Stream::Service, 0, 0);
        let is_equal = voters.iter().all(|id| world.nodes[id].config.priority == Priority::Normal);
        let victims = Vec::from_iter(voters.into_iter().filter(|id| is_equal || *id != leader));
        let (victim, fault) = (*rng.pick(&victims), *rng.pick(&OrdinaryFault::ALL));
        let (elections, timeouts) = bounds(fault, victim == leader);
        let election = world.plan.longest_election() / 2;
        let ends = world.now.plus(rng.between(election / 4, 3 * election));
        let (until, elections) = (ends.plus(2 * election), world.counts.elections + elections);
        members.retain(|id| *id != victim);
        members.truncate(
            usize::try_from(world.plan.knobs.max_pending_reads / 2).unwrap_or(usize::MAX),
        );
        // As on connections.
        world.network.keep_order();
        world.steady_load.add_reads(Ticks::new(timeouts * world.plan.knobs.election_timeout + 1));
        world.steady_load.set_interval(election / 3);
        // A write would hide that an idle leader neglects a member that has returned.
        let is_idle = matches!(fault, OrdinaryFault::Restart | OrdinaryFault::Upgrade)
            && victim != leader
            && rng.chance(500_000);
        world.begin_load(&members, u64::from(!is_idle));
        begin(world, victim, fault);
        let service = Service { victim, fault, ends: Some(ends), until, elections };
        self.enter(
            Stage::Service(service),
            if timeouts > 3 { Phase::Transfer } else { Phase::Isolation },
        );
        true
    }

    pub(super) fn check_service(&mut self, mut service: Service) {
        let (world, Service { victim, fault, .. }) = (&mut self.world, service);
        if service.ends.take_if(|ends| *ends <= world.now).is_some() && fault != OrdinaryFault::Down
        {
            world.resume(victim);
            world.start(victim, world.machines[victim].starts);
        }
        self.phases.stage = Stage::Service(service);
        if world.now >= service.until {
            world.steady_load.stop();
        }
        let is_needless = world.counts.elections > service.elections;
        let failure = world.steady_load.result(world.now).failure;
        let failure = failure.filter(|_| !world.steady_load.has_met_snapshot());
        let is_over = world.now >= service.until && !world.steady_load.has_pending_writes();
        let status = world.nodes[&victim].status.as_ref();
        // A member that was removed, or needs a snapshot, takes longer.
        let is_current = |it: &&Status| world.leader().is_some_and(|leader| leader.last == it.last);
        let is_neglected = is_over
            && world.steady_load.writers() == 0
            && status.filter(is_current).is_some_and(|it| !it.ready && it.idle_ticks > Ticks::ZERO);
        let failure = failure.or(is_neglected.then(|| "it is not ready".to_owned()));
        if let Some(text) = failure.or(is_needless.then(|| "another leader was elected".to_owned()))
            && world.plan.checks(Invariant::SERVICE.code)
        {
            world.report(Err(
                Invariant::SERVICE.violated(None, format!("{fault:?} of {victim}: {text}"))
            ));
        } else if is_over {
            world.stopped.get_or_insert(StopReason::Completed);
        }
    }
}

/// Returns the most elections with a winner, and the time for a call in election timeouts.
fn bounds(fault: OrdinaryFault, of_leader: bool) -> (u64, u64) {
    match fault {
        OrdinaryFault::SlowNetwork => (0, 3),
        _ if !of_leader => (0, 1),
        OrdinaryFault::SlowLinks => (0, 3),
        // It transfers its leadership before it would have to refuse commands.
        OrdinaryFault::SlowDisk => (1, 3),
        OrdinaryFault::Down
        | OrdinaryFault::Pause
        | OrdinaryFault::Restart
        | OrdinaryFault::Upgrade => (1, 12),
    }
}

fn begin(world: &mut World, victim: NodeId, fault: OrdinaryFault) {
    match fault {
        OrdinaryFault::Down | OrdinaryFault::Restart | OrdinaryFault::Upgrade => {
            world.machine(victim).past.upgraded |= fault == OrdinaryFault::Upgrade;
            world.reports_ends = false;
            world.crash(victim, None);
        }
        OrdinaryFault::Pause => {
            world.pause(victim, PauseKind { loses_messages: false, stops_clock: true })
        }
        OrdinaryFault::SlowDisk => world.machine(victim).disk.set_slow(true),
        OrdinaryFault::SlowLinks => world.network.slow_down(&world.links_of(victim)),
        OrdinaryFault::SlowNetwork => {
            world.plan.node_ids().for_each(|id| world.network.slow_down(&world.links_of(id)));
        }
    }
}
