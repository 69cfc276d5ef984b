//! A new server promptly joins the group of its deployment, and no other one.

use std::slice::from_ref;
use std::time::Duration;

use hamok::Ticks;
use hamok::embedding::Admission;
use hamok::operating::ProblemKind::{self, Waiting, WrongGroup};

use super::stage::{GroupStage, MS, SECOND, Site, addresses};
use crate::deployments::checks::REPORTS;
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::tests;
use crate::deployments::workload::KEYS;

tests! {
    seeds: 2;
    ids_are_listed,
    seed_is_far_away,
    seeds_differ,
    seeds_lead_to_two_groups,
    cluster_differs,
    name_leads_to_lone_server,
    group_ends_during_join,
    names_have_dead_targets,
}

/// The seeds of the members `a` and `b`, and those of new servers with the problem that keeps each out.
///
/// `n` is the new server. No server runs at `x` and `y`.
struct SeedLists {
    members: [&'static str; 2],
    newcomers: &'static [(&'static str, Option<ProblemKind>)],
}

const SEED_LISTS: [SeedLists; 3] = [
    SeedLists {
        members: ["ab", "ab"],
        newcomers: &[("ax", Some(WrongGroup)), ("a", None), ("an", None), ("abx", None)],
    },
    SeedLists {
        members: ["a", "a"],
        newcomers: &[("ax", Some(Waiting)), ("bn", Some(WrongGroup)), ("b", None), ("abx", None)],
    },
    SeedLists {
        members: ["", "ay"],
        newcomers: &[("bx", Some(WrongGroup)), ("ax", None), ("by", None)],
    },
];

fn seeds_differ(stage: &mut GroupStage) {
    let lists = stage.rng.pick(&SEED_LISTS);
    let mut sites = stage.sites(5);
    let mut members = Vec::new();
    for (site, letters) in sites.iter().zip(lists.members) {
        members.push(stage.world.start(site.spec(&seeds_of(letters, &sites))));
    }
    stage.unite(&members, 3 * SECOND);
    let group = stage.group_of(members[0]).to_string();

    for (letters, problem) in lists.newcomers {
        sites[4] = stage.site();
        let seeds = seeds_of(letters, &sites);
        let pid = stage.launch_learner(sites[4].spec(&seeds));

        match problem {
            Some(kind) => stage.expect(pid, *kind, &["not joining", &group, &seeds[0]]),
            None => stage.unite(&[members[0], members[1], pid], SECOND),
        }
        stage.world.kill(pid);
    }
}

fn seeds_of(letters: &str, sites: &[Site]) -> Vec<String> {
    let position = |letter| "abxyn".find(letter).expect("the letter names a site");
    letters.chars().map(|letter| sites[position(letter)].address.clone()).collect()
}

fn seeds_lead_to_two_groups(stage: &mut GroupStage) {
    let sites = stage.sites(3);
    let seeds = addresses(&sites[..2]);
    let lone = [0, 1].map(|n| stage.world.start_ready(sites[n].spec(&[])));
    let groups = lone.map(|pid| format!("to group {}", stage.group_of(pid)));

    let pid = stage.world.launch(sites[2].spec(&seeds));
    stage.expect(pid, WrongGroup, &[&seeds[0], &seeds[1], &groups[0], &groups[1]]);

    stage.world.kill(lone[0]);
    stage.unite(&[lone[1], pid], 2 * SECOND);
}

/// Both sides log the refusal once.
fn cluster_differs(stage: &mut GroupStage) {
    let sites = stage.sites(3);
    let member = stage.world.start_ready(sites[0].spec(&[]));
    let seeds = addresses(&sites[..stage.count(1, 2)]);
    let spec = sites[2].spec(&seeds).with(|settings| settings.cluster = "other".into());
    let pid = stage.world.launch(spec);

    stage.stay_without_group(&[pid], 3 * SECOND);
    match &seeds[..] {
        [only] => stage.expect(pid, WrongGroup, &["all seeds refuse", only]),
        _ => stage.expect(pid, Waiting, &[&seeds[0], &seeds[1]]),
    }
    expect_one_warning(stage, pid, "cannot connect to");
    expect_one_warning(stage, member, "refused a connection");
}

fn expect_one_warning(stage: &mut GroupStage, pid: Pid, text: &str) {
    let address = &stage.world.processes[pid.0].address;
    let line = format!("process {} at {address}  Warn: {text}", pid.0);
    let count = stage.world.trace.matches(&line).count();
    stage.require(count == 1, REPORTS, &format!("{line:?} is logged {count} times"));
}

/// A server doubts a group only for all reasons together. Most draws remove one of them.
fn name_leads_to_lone_server(stage: &mut GroupStage) {
    let variant = stage.rng.below(6);
    let sites = stage.sites(3);
    let lone = &sites[0].address;
    let own_seeds = if variant == 0 { from_ref(lone) } else { &[] };
    let name = [stage.name_for(if variant == 1 { &sites[..2] } else { &sites })];
    let most = if variant == 2 { 1 } else { 3 };

    let member = stage.world.start_ready(sites[0].spec(own_seeds));
    let pid = stage.world.launch(sites[1].spec(&name).max_servers(most));
    if variant > 2 {
        stage.stay_without_group(&[pid], 14_500 * MS);
        stage.expect(pid, Waiting, &[&name[0], lone, "runs alone"]);
    }
    stage.unite(&[member, pid], 3 * SECOND);
}

/// A server that has found a group founds no other one, even after a restart.
fn group_ends_during_join(stage: &mut GroupStage) {
    stage.has_disks = true;
    stage.set_round_trip(30 * MS);
    let sites = stage.sites(3);
    let name = [stage.name_for(&sites)];
    let spec = |n: usize| sites[n].spec(&name).max_servers(3);
    let first = stage.group_at(sites[..1].to_vec()).pids[0];

    let mut joiner = stage.world.start(spec(1));
    stage.world.kill(first);
    stage.world.run_for(500 * MS);
    if stage.either() {
        stage.world.kill(joiner);
        joiner = stage.world.start(spec(1));
    }

    let other = stage.world.launch(spec(2));
    stage.stay_without_group(&[joiner, other], 6 * SECOND);
    stage.expect(joiner, Waiting, &["has begun to join"]);

    let first = stage.world.launch(spec(0));
    stage.unite(&[first, joiner, other], 3 * SECOND);
}

/// Each name first leads to targets that never reply. A link returns to the right one, and needs no name server.
fn names_have_dead_targets(stage: &mut GroupStage) {
    let dead = stage.world.addresses::<6>();
    for address in &dead {
        stage.world.host(address).is_mute = true;
    }

    let mut seeds = Vec::new();
    let mut pids = Vec::new();
    for site in stage.sites(2) {
        let socket = stage.world.address();
        let address = format!("host-{socket}");
        stage.world.names().set(&address, &[&dead[..], from_ref(&socket)].concat());

        let spec = Site { address, ..site }.spec(&seeds).listen(&socket);
        pids.push(stage.world.start(spec));
        seeds.push(socket);
    }
    stage.unite(&pids, 6 * SECOND);
    stage.world.run_for(SECOND);

    stage.world.names().fails_until = stage.world.now() + 10 * SECOND;
    let ends = Vec::from_iter(stage.world.processes[pids[0].0].sockets.values().copied());
    stage.world.reset_ends(pids[0], &ends);
    stage.world.spawn(pids[0], async |node| drop(node.retry(KEYS.set(1, ())).await));
    stage.within(500 * MS, "the links work again", |world| world.keys(pids[1]) == 1);
    stage.world.names().fails_until = stage.world.now();
}

/// If a program lists the ids that may join, the id of a new server is the FNV-1a hash of its address.
fn ids_are_listed(stage: &mut GroupStage) {
    let sites = stage.sites(2);
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    for byte in sites[1].address.bytes() {
        hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    }
    let spec = |site: &Site| {
        site.spec(from_ref(&sites[0].address))
            .configure(move |config| config.admission = Admission::Only(vec![hash.into()]))
    };

    let first = stage.world.start_ready(spec(&sites[0]));
    // The second server at the address takes the id of the first one.
    for _ in 0..2 {
        let site = stage.emptied(&sites[1]);
        let pid = stage.launch_learner(spec(&site));
        stage.unite(&[first, pid], 3 * SECOND);
        stage.world.kill(pid);
    }
}

/// A server that has found no group waits longer for the reply of a seed.
fn seed_is_far_away(stage: &mut GroupStage) {
    let sites = stage.sites(2);
    let spec = |n: usize| {
        sites[n].spec(from_ref(&sites[0].address)).configure(|config| {
            config.election_timeout = Ticks::new(60);
            config.request_timeout = Ticks::new(300);
            config.lock_timeout = Ticks::new(400);
        })
    };
    let first = stage.world.start_ready(spec(0));

    let round_trip = Duration::from_millis(stage.rng.between(800, 1_100));
    stage.set_round_trip(round_trip);
    let pid = stage.launch_learner(spec(1));
    stage.unite(&[first, pid], 5 * SECOND);
}
