//! Servers found a group as soon as that is safe, and report what they wait for.

use std::slice::from_ref;
use std::time::Duration;

use hamok::operating::ProblemKind::{MajorityLost, SecondGroup, UnknownSize, Waiting};

use super::stage::{GroupStage, MS, Members, SECOND, addresses, reports};
use crate::deployments::checks::{LIMITS, ONE_GROUP, REPORTS};
use crate::deployments::faults::Cut;
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::tests;
use crate::deployments::spec::Spec;
use crate::deployments::world::World;

tests! {
    seeds: 2;
    all_start,
    seed_is_missing,
    too_few_start,
    size_is_unknown,
    seed_is_own_address,
    founder_reaches_nobody,
    seeds_lose_their_data,
}

/// Founders wait for members of a former group for two election timeouts, and for one more dial.
const LISTENING: Duration = Duration::from_millis(1_200);

fn all_start(stage: &mut GroupStage) {
    let size = stage.count(2, 4);
    let sites = stage.sites(size);
    let all = addresses(&sites);
    let service = [stage.service_for(&sites)];

    let shape = stage.rng.below(3);
    let mut pids = Vec::new();
    for (n, site) in sites.iter().enumerate() {
        pids.push(stage.world.launch(match shape {
            0 => site.spec(&all),
            1 => site.spec(from_ref(&all[(n + 1) % size])),
            _ => site.spec(&service).max_servers(size),
        }));
    }

    stage.stay_without_group(&pids, LISTENING);
    stage.unite(&pids, 2 * SECOND);
    if shape == 0 {
        check_rate_of_surveys(stage, &pids);
    }
}

/// A calm member connects to each other one about every five seconds.
fn check_rate_of_surveys(stage: &mut GroupStage, pids: &[Pid]) {
    stage.world.run_for(SECOND);
    let before = stage.world.checks.connects;
    stage.world.run_for(7 * SECOND);

    let connects = stage.world.checks.connects - before;
    let size = pids.len();
    let is_right = (size * (size - 1)..=2 * size * size).contains(&connects);
    stage.require(is_right, LIMITS, &format!("{size} calm servers connect {connects} times"));
}

/// The first server lists the missing one. The second one lists it, too, or only the first one.
fn seed_is_missing(stage: &mut GroupStage) {
    let sites = stage.sites(3);
    let all = addresses(&sites);
    let lists_all = stage.either();
    let mut pids = vec![
        stage.world.launch(sites[0].spec(&all)),
        stage.world.launch(sites[1].spec(if lists_all { &all } else { &all[..1] })),
    ];

    stage.within(Duration::ZERO, "a founder reports", |world| reports(world, pids[0], Waiting));
    stage.stay_without_group(&pids, 3 * SECOND);
    let missing = [&all[2], "connection refused", "needs all seeds"];
    stage.expect(pids[0], Waiting, &missing);
    if lists_all {
        stage.expect(pids[1], Waiting, &missing);
    } else {
        stage.expect(pids[1], Waiting, &[&all[0], "to reach all servers"]);
    }

    pids.push(stage.world.launch(sites[2].spec(&all)));
    stage.unite(&pids, 3 * SECOND);
}

fn too_few_start(stage: &mut GroupStage) {
    let most = stage.count(2, 5);
    let half = most / 2;
    let sites = stage.sites(half + 1);
    let service = [stage.service_for(&sites)];

    let mut pids = Vec::new();
    for site in &sites[..half] {
        pids.push(stage.world.launch(site.spec(&service).max_servers(most)));
    }
    stage.stay_without_group(&pids, 5 * SECOND);
    let figures = format!("{half} found, and a new group needs {}", half + 1);
    stage.expect(pids[0], Waiting, &[&service[0], &figures]);

    // A mere majority first looks for the others.
    pids.push(stage.world.launch(sites[half].spec(&service).max_servers(most)));
    stage.stay_without_group(&pids, if pids.len() < most { 2_900 * MS } else { LISTENING });
    stage.unite(&pids, if pids.len() < most { 4 * SECOND } else { 2 * SECOND });
}

fn size_is_unknown(stage: &mut GroupStage) {
    let size = stage.count(1, 3);
    let sites = stage.sites(size);
    let targets = stage.count(1, size);
    let mut seeds = vec![stage.name_for(&sites[..targets])];
    if targets > 1 && stage.either() {
        seeds.push(sites[0].address.clone());
    }
    let pids = stage.launch_all(&sites, &seeds);

    stage.throughout(1_900 * MS, REPORTS, "a new problem is not reported", |world| {
        !reports(world, pids[0], UnknownSize)
    });
    for pid in &pids {
        stage.expect(*pid, UnknownSize, &[&seeds[0], "max_servers"]);
    }
    stage.stay_without_group(&pids, SECOND);
}

/// A server founds a group alone if its only seed can lead to no other server.
fn seed_is_own_address(stage: &mut GroupStage) {
    for (socket, seed, is_own) in [
        ("10.9.0.1:7401", "10.9.0.1:7401", true),
        ("10.9.0.1:7401", "10.9.0.2:7401", true),
        ("10.9.0.1:7401", "127.0.0.1:7401", false),
        ("10.9.0.1:7401", "localhost:7401", false),
        ("0.0.0.0:7401", "127.0.0.1:7401", true),
        ("0.0.0.0:7401", "127.0.0.1:7402", false),
        ("0.0.0.0:7401", "10.9.0.3:7401", false),
        ("0.0.0.0:7401", "other.test:7401", false),
        ("127.0.0.1:7401", "localhost:7401", true),
        ("[::1]:7401", "localhost:7401", true),
        ("[::]:7401", "[fe80::1%2]:7401", false),
    ] {
        let mut spec = Spec::new(&stage.world.address(), &[seed.into()]);
        spec.settings.listens_at = socket.parse().ok();
        spec.settings.resolves_to = "10.9.0.2:7401".parse().ok();
        let pid = stage.world.start(spec);
        stage.world.run_for(100 * MS);

        let has_group = stage.world.status(pid).group.is_some();
        let text = format!("at {socket} with the seed {seed}, it has a group: {has_group}");
        stage.require(has_group == is_own, ONE_GROUP, &text);
        stage.world.kill(pid);
    }
}

/// The others found a group without it, and it then gives up its own.
fn founder_reaches_nobody(stage: &mut GroupStage) {
    stage.has_disks = true;
    // No message arrives between two looks at the servers.
    stage.set_round_trip(100 * MS);
    stage.permit(SecondGroup);
    let sites = stage.sites(3);
    let name = [stage.name_for(&sites)];
    let spec = |n: usize| sites[n].spec(&name).max_servers(3);
    let mut pids = Vec::from_iter((0..3).map(|n| stage.world.start(spec(n))));

    let founder = |world: &World| pids.iter().position(|pid| world.status(*pid).group.is_some());
    stage.within(5 * SECOND, "one founds a group", |world| founder(world).is_some());
    let n = founder(&stage.world).expect("the wait has succeeded");
    let founder = pids.remove(n);
    if stage.rng.chance(500_000) {
        stage.world.cut(founder, Cut::Host, 15 * SECOND);
        stage.unite(&pids, 15 * SECOND);
        pids.push(founder);
        stage.unite(&pids, 25 * SECOND);
        return;
    }

    stage.world.cut(founder, Cut::Host, 300 * MS);
    stage.world.run_for(250 * MS);
    stage.world.cut_power(founder, MS);
    stage.unite(&pids, 10 * SECOND);

    pids.push(stage.world.launch(spec(n)));
    // The others report its former group until their next survey.
    stage.unite(&pids, 8 * SECOND);
}

/// The emptied seeds found no group beside a member that connects to them, even if they cannot reach it.
fn seeds_lose_their_data(stage: &mut GroupStage) {
    let Members { sites, seeds, mut pids } = stage.group(2);
    let socket = stage.world.address();
    let address = format!("host-{socket}");
    stage.world.names().set(&address, from_ref(&socket));
    let listed = stage.count(1, 2);
    let survivor = stage.world.launch(Spec::new(&address, &seeds[..listed]).listen(&socket));
    pids.push(survivor);
    stage.unite(&pids, 2 * SECOND);

    // Only a reply lists the members. Without one, it takes two common seeds to recognise the deployment.
    let is_reachable = listed == 1 || stage.rng.chance(200_000);
    if !is_reachable {
        stage.world.names().set(&address, &[]);
    }
    let mut emptied = Vec::new();
    for (pid, site) in pids.iter().zip(&sites) {
        stage.world.kill(*pid);
        let site = stage.emptied(site);
        emptied.push(stage.world.launch(site.spec(&seeds)));
    }

    stage.permit(MajorityLost);
    stage.stay_without_group(&emptied, 4 * SECOND);
    if is_reachable {
        stage.expect(emptied[0], MajorityLost, &[&address]);
    } else {
        stage.expect(emptied[0], Waiting, &[&address, "has connected as a member"]);
    }
}
