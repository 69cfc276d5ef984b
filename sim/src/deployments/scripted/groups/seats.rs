//! When the seat of a member becomes free, and who takes it.

use super::stage::{GroupStage, MS, Members, SEATS, SECOND};
use crate::deployments::checks::LIMITS;
use crate::deployments::scripted::runner::tests;
use crate::deployments::world::World;

tests! {
    seeds: 2;
    member_ends,
    successor_starts,
}

/// Only a voter without a disk that raises the majority is removed soon: at once if its process has certainly
/// ended, and otherwise after a lock timeout.
fn member_ends(stage: &mut GroupStage) {
    let variant = stage.rng.below(5);
    stage.has_disks = variant == 0;
    let size = [4, 3, 2, 4, 4][variant];
    let Members { seeds, mut pids, .. } = stage.group(size);
    let leader = stage.leader(&pids);
    let mut victim = pids[(leader + 1) % size];
    if variant == 2 {
        let learner = stage.site().spec(&seeds);
        victim = stage.launch_learner(learner);
        pids.push(victim);
        stage.unite(&pids, SECOND);
    }

    let peer = stage.world.status(victim).identity.peer;
    let has_seat = |world: &World| world.status(pids[leader]).configuration.contains(peer);
    if variant == 3 {
        stage.world.cut_power(victim, 20 * SECOND);
    } else {
        stage.world.kill(victim);
    }

    if variant < 4 {
        stage.throughout(4_500 * MS, SEATS, "the member keeps its seat", has_seat);
    }
    if variant >= 3 {
        stage.within(2 * SECOND, "the member is removed", |world| !has_seat(world));
    }
}

/// A successor replaces a member that had its address, or no disk. It takes the id only if it has the same
/// address, and neither has a disk.
fn successor_starts(stage: &mut GroupStage) {
    let mut sites = stage.sites(2);
    let had_disk = stage.rng.chance(400_000);
    stage.has_disks = had_disk;
    sites.push(stage.site());
    let Members { sites, seeds, mut pids } = stage.group_at(sites);
    let former = stage.world.status(pids[2]).identity.peer;
    stage.world.kill(pids[2]);
    stage.world.run_for(SECOND);
    stage.unite(&pids[..2], 4 * SECOND);

    stage.has_disks = stage.rng.chance(400_000);
    let keeps_address = stage.rng.chance(700_000);
    let site = if keeps_address { stage.emptied(&sites[2]) } else { stage.site() };
    pids[2] = stage.world.launch(site.spec(&seeds));
    stage.unite(&pids, 2 * SECOND);

    let status = stage.world.status(pids[2]);
    let has_id = status.identity.peer.id == former.id;
    let is_replaced = !status.configuration.contains(former);
    let is_right = has_id == (keeps_address && !had_disk && !stage.has_disks)
        && is_replaced == (keeps_address || !had_disk);
    let text = format!("{} follows {former} in {}", status.identity, status.configuration);
    stage.require(is_right, SEATS, &text);

    if is_replaced && !has_id {
        stage.world.run_for(2 * SECOND);
        let sent = stage.world.checks.streams().sent_to(former.id);
        stage.throughout(2 * SECOND, LIMITS, "a replaced member gets no message", |world| {
            world.checks.streams().sent_to(former.id) == sent
        });
    }
}
