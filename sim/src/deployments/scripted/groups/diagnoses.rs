//! A member reports why its group does not work, and its advice helps.

use std::time::Duration;

use hamok::operating::ProblemKind::{MajorityLost, SecondGroup, SlowNetwork, Waiting};
use hamok_server::Level;

use super::stage::{GroupStage, MS, Members, SECOND, addresses, reports};
use crate::deployments::checks::{DURABLE, REPORTS};
use crate::deployments::faults::Cut;
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::tests;

tests! {
    seeds: 2;
    majority_ends,
    server_ran_alone,
    member_is_delayed,
    problem_lasts,
}

/// All servers but one end. Silence alone is no loss of data, and neither is an emptied minority.
fn majority_ends(stage: &mut GroupStage) {
    let size = stage.count(2, 4);
    let Members { sites, seeds, mut pids } = stage.group(size);
    let survivor = pids[0];
    let group = stage.group_of(survivor);
    let ended = stage.world.now();
    for pid in pids.drain(1..) {
        stage.world.kill(pid);
    }

    let advice = if stage.has_disks { format!("{:#018x}", group.get()) } else { "export".into() };
    let mut parts = vec!["no reply from", &advice];
    parts.extend(seeds.iter().map(String::as_str));
    stage.expect(survivor, Waiting, &parts);
    stage.world.run_for(2 * SECOND);
    check_missing_members(stage, survivor, ended);

    if stage.has_disks && stage.either() {
        let site = if size > 2 && stage.either() { stage.emptied(&sites[1]) } else { stage.site() };
        let newcomer = stage.world.launch(site.spec(&seeds));
        stage.expect(newcomer, Waiting, &[&format!("leader of group {group}"), &site.address]);
        stage
            .throughout(2 * SECOND, REPORTS, "it waits", |world| reports(world, survivor, Waiting));
        stage.world.kill(newcomer);

        pids.extend(stage.launch_all(&sites[1..], &seeds));
        stage.unite(&pids, 4 * SECOND);
        return;
    }

    let moves = !stage.has_disks && stage.either();
    for site in &sites[1..=size.div_ceil(2)] {
        let site = if moves { stage.site() } else { stage.emptied(site) };
        pids.push(stage.world.launch(site.spec(&seeds)));
    }
    for pid in &pids {
        stage.expect(
            *pid,
            MajorityLost,
            &[&group.to_string(), "lost its data", &advice, &seeds[0]],
        );
    }

    if stage.has_disks {
        stage.world.kill(survivor);
        let spec = sites[0].spec(&seeds).with(|settings| settings.recover = Some(group));
        pids[0] = stage.world.launch(spec);
        stage.unite(&pids, 4 * SECOND);
        stage.require(stage.world.keys(pids[1]) == 1, DURABLE, "the recovery has lost a key");
    }
}

/// All other members have ended at `ended`, and the survivor has reported that for two seconds.
fn check_missing_members(stage: &mut GroupStage, survivor: Pid, ended: Duration) {
    let status = stage.world.status(survivor);
    let process = &stage.world.processes[survivor.0];
    let members = process.server.as_ref().expect("it runs").members();
    let possible = SECOND..=stage.world.now() - ended;

    let text = status.problem.map(|problem| problem.to_string()).unwrap_or_default();
    let silent = text.split(';').next().unwrap_or_default();
    let mut is_true = members.len() == stage.world.members(survivor);
    for member in &members {
        let is_named = member.address.as_ref().is_some_and(|address| silent.contains(address));
        if member.peer == status.identity.peer {
            is_true &= !is_named && member.missing_for.is_none();
            is_true &= member.index == Some(status.applied.min(status.durable).get());
        } else {
            is_true &= is_named && !member.is_ready && member.index.is_none();
            is_true &= member.missing_for.is_some_and(|time| possible.contains(&time));
            is_true &= member.address == stage.world.node(survivor).address_of(member.peer.id);
        }
    }
    stage.require(is_true, REPORTS, &format!("the survivor finds {members:?}: {text}"));
}

/// A server that has its own group gets the seeds of another one. Both groups report that while it runs.
fn server_ran_alone(stage: &mut GroupStage) {
    stage.has_disks = true;
    let lone = stage.group(1);
    let own = stage.group_of(lone.pids[0]);
    stage.world.stop(lone.pids[0]);
    let Members { seeds, pids, .. } = stage.group(2);
    let other = stage.group_of(pids[0]);

    let mut listed = seeds.clone();
    if stage.either() {
        listed.push(lone.seeds[0].clone());
    }
    let pid = stage.world.launch(lone.sites[0].spec(&listed));
    stage.within(SECOND, "both groups report", |world| {
        reports(world, pid, SecondGroup) && reports(world, pids[0], SecondGroup)
    });

    let first = seeds.iter().min().expect("there are two");
    let text = format!("to group {own}, but the seed at {first} belongs to group {other}");
    stage.expect(pid, SecondGroup, &[&text]);
    let text =
        format!("to group {other}, but the server at {} belongs to group {own}", lone.seeds[0]);
    stage.expect(pids[1], SecondGroup, &[&text]);

    stage.world.kill(pid);
    stage.unite(&pids, 6_500 * MS);
}

/// The group has a majority, but does not work for one member.
fn member_is_delayed(stage: &mut GroupStage) {
    stage.has_disks = true;
    stage.permit(SlowNetwork);
    match stage.rng.below(3) {
        0 => leader_is_unreachable(stage),
        1 => votes_are_not_stored(stage),
        _ => data_arrives_slowly(stage),
    }
}

fn leader_is_unreachable(stage: &mut GroupStage) {
    let Members { seeds, pids, .. } = stage.group(3);
    let leader = stage.leader(&pids);
    let n = (leader + 1) % 3;
    stage.world.cut(pids[n], Cut::From(pids[leader]), 20 * SECOND);

    let text = format!("waiting for the leader of group {}", stage.group_of(pids[n]));
    stage.expect(pids[n], Waiting, &[&text, &seeds[n]]);
}

fn votes_are_not_stored(stage: &mut GroupStage) {
    let Members { sites, seeds, pids } = stage.group(2);
    let leader = stage.leader(&pids);
    stage.world.set_disk_hung(sites[1 - leader].disk(), true);
    stage.world.kill(pids[leader]);

    let pid = stage.world.launch(sites[leader].spec(&seeds));
    stage.expect(pid, Waiting, &["all voters reply"]);
}

fn data_arrives_slowly(stage: &mut GroupStage) {
    let Members { sites, seeds, pids } = stage.group(1);
    let site = stage.site();
    let learner = stage.launch_learner(site.spec(&seeds));
    stage.unite(&[pids[0], learner], SECOND);
    stage.write_everywhere(&[pids[0], learner]);
    stage.world.kill(learner);

    stage.world.write_bytes(pids[0], 0, 700_000);
    stage.world.host(&sites[0].address).link.bytes_per_second = Some(100_000);
    let learner = stage.launch_learner(site.spec(&seeds));
    let text = format!("data of group {} from its leader at {}", stage.group_of(pids[0]), seeds[0]);
    stage.expect(learner, Waiting, &[&text]);
}

/// A problem is logged at once, and again after 10, 20, 40 and 50 seconds. The repetitions are warnings.
fn problem_lasts(stage: &mut GroupStage) {
    let sites = stage.sites(2);
    let pid = stage.world.start(sites[0].spec(&addresses(&sites)));
    let mut last = stage.world.now();
    let pauses = &[0, 10, 20, 40, 50][..*stage.rng.pick(&[3, 3, 3, 5])];

    for (position, pause) in pauses.iter().enumerate() {
        let pause = Duration::from_secs(*pause);
        stage.within(pause + SECOND, "it logs", |world| world.checks.lines.len() > position);

        let line = stage.world.checks.lines[position].clone();
        let level = if position == 0 { Level::Info } else { Level::Warn };
        let is_right = line.pid == pid && line.level == level && line.at + 50 * MS >= last + pause;
        stage.require(is_right, REPORTS, &format!("after a line at {last:.1?}, {line}"));
        last = line.at;
    }
}
