//! Of two processes with one address or one seat, the right one continues.

use hamok::operating::ProblemKind::{CopiedData, MajorityLost, SameAddress, Waiting};
use hamok_server::Error;

use super::stage::{GroupStage, MS, Members, SECOND, Site, reports};
use crate::deployments::checks::{COPIES, REPORTS};
use crate::deployments::faults::Cut;
use crate::deployments::scripted::runner::tests;
use crate::deployments::spec::Spec;

tests! {
    seeds: 2;
    address_is_shared,
    copy_starts_with_original,
    all_start_from_one_copy,
    copy_reaches_nobody,
    folder_is_outdated,
}

/// The later server is refused. The first one reports it, unless the address is a seed that leads to it.
fn address_is_shared(stage: &mut GroupStage) {
    let seeds = stage.world.addresses::<2>();
    let is_right = stage.either();
    let shared = if is_right { seeds[0].clone() } else { stage.world.address() };
    if !is_right && stage.either() {
        stage.world.names().balance(&shared, &seeds);
    }

    let first = stage.world.start(Spec::new(&shared, &seeds).listen(&seeds[0]));
    let second = stage.world.launch(Spec::new(&shared, &seeds).listen(&seeds[1]));
    let text = format!("both advertise the address {shared}");
    stage.expect_conflict(second, SameAddress, &text);

    if is_right {
        stage.stay_without_group(&[first], 4 * SECOND);
        stage.expect(first, Waiting, &[&seeds[1]]);
    } else {
        stage.expect(first, SameAddress, &[&text]);
    }
}

/// The folder with more starts wins, and otherwise the one at its stored address.
fn copy_starts_with_original(stage: &mut GroupStage) {
    stage.has_disks = true;
    let Members { mut sites, mut seeds, mut pids } = stage.group(2);
    stage.world.kill(pids[0]);
    let mut copy = copy_of(stage, &sites[0]);
    seeds.push(copy.address.clone());

    if stage.either() {
        pids[0] = stage.world.launch(sites[0].spec(&seeds));
        stage.unite(&pids, 4 * SECOND);
        stage.world.kill(pids[0]);
        std::mem::swap(&mut copy.address, &mut sites[0].address);
    }

    // Both have read their folders before the first handshake arrives.
    stage.set_round_trip(100 * MS);
    let loser = stage.world.launch(copy.spec(&seeds));
    pids[0] = stage.world.launch(sites[0].spec(&seeds));
    let winner = format!("process {} at {}", pids[0].0, sites[0].address);
    stage.expect_conflict(loser, CopiedData, &winner);
    stage.unite(&pids, 7 * SECOND);
}

/// The majority is lost once half of the voters have started from copies of one folder.
fn all_start_from_one_copy(stage: &mut GroupStage) {
    stage.has_disks = true;
    let size = stage.count(2, 4);
    let Members { sites, seeds, pids } = stage.group(size);
    for pid in &pids[1..] {
        stage.world.kill(*pid);
    }
    stage.within(6 * SECOND, "it reports", |world| reports(world, pids[0], Waiting));

    for (copies, site) in sites[1..=size.div_ceil(2)].iter().enumerate() {
        if copies > 0 {
            let waits = |world: &_| reports(world, pids[0], Waiting);
            stage.throughout(1_500 * MS, REPORTS, "one copy is no majority", waits);
        }
        let folder = stage.world.copy_of(sites[0].disk());
        let copy = stage.world.launch(site.spec(&seeds).folder(folder));
        stage.expect_conflict(copy, CopiedData, &seeds[0]);
    }
    stage.expect(pids[0], MajorityLost, &["from copies", &seeds[0]]);
}

/// The copy starts, but gets no message. It reports its original, even if only another member reaches that.
fn copy_reaches_nobody(stage: &mut GroupStage) {
    stage.has_disks = true;
    let Members { sites, seeds, pids } = stage.group(2);
    let site = copy_of(stage, &sites[0]);
    let copy = stage.world.launch(site.spec(&seeds));
    stage.world.cut(copy, Cut::Host, 2 * SECOND);
    if stage.either() {
        stage.world.cut(copy, Cut::From(pids[0]), 20 * SECOND);
    }

    let id = stage.world.status(pids[0]).identity.peer.id;
    let text = format!("process {} at {} also runs as member {id}", pids[0].0, seeds[0]);
    stage.expect(copy, CopiedData, &[&text]);
    stage.throughout(2 * SECOND, COPIES, "the copy gets no message", |world| {
        world.status(copy).counters.envelopes_received == 0
    });
    stage.write_everywhere(&pids);
}

/// A server that starts from an older copy of its folder stops once the leader has proved that.
fn folder_is_outdated(stage: &mut GroupStage) {
    stage.has_disks = true;
    let Members { sites, seeds, mut pids } = stage.group(3);
    let n = (stage.leader(&pids) + 1) % 3;
    let outdated = stage.world.copy_of(sites[n].disk());
    stage.write_everywhere(&pids);
    stage.world.run_for(500 * MS);
    stage.world.kill(pids[n]);

    let pid = stage.world.launch(sites[n].spec(&seeds).folder(outdated));
    stage.within(3 * SECOND, "it stops", |world| {
        matches!(world.processes[pid.0].stopped, Some(Err(Error::DataLost)))
    });

    let spec = sites[n].spec(&seeds).folder(outdated);
    pids[n] = stage.world.launch(spec.with(|settings| settings.rejoins_if_damaged = true));
    stage.unite(&pids, 4 * SECOND);
}

fn copy_of(stage: &mut GroupStage, original: &Site) -> Site {
    Site { folder: Some(stage.world.copy_of(original.disk())), ..stage.site() }
}
