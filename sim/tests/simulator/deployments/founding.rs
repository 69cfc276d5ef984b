//! One deployment becomes one group.

use hamok::operating::ProblemKind;
use hamok::{Collection, Failure, NotExecuted, Queue, Ticks};
use hamok_sim::internal::deployments::{Cut, Pid, Spec, World};

use super::{MS, SECOND, newcomer};

/// Describes a server whose only seed is a name with these targets.
fn with_name(world: &mut World, address: &str, name: &str, targets: &[String]) -> Spec {
    let name = format!("{name}:7401");
    world.names().set(&name, targets);
    Spec::new(address, &[name])
}

#[test]
fn a_seed_for_several_servers_requires_their_number() {
    let world = &mut World::new(1);
    let (balanced, service) = (world.addresses::<3>(), [world.address()]);
    world.names().balance(&service[0], &balanced);
    let mut nodes = Vec::from(balanced.map(|pod| world.start(Spec::new(&pod, &service))));
    // The name of each of these has only its own address so far.
    for name in ["a", "b", "c"] {
        let pod = [world.address()];
        let spec = with_name(world, &pod[0], name, &pod);
        nodes.push(world.start(spec));
    }
    for node in nodes {
        assert!(world.refusal(node, ProblemKind::UnknownSize).contains("max_servers"));
        assert_eq!(world.status(node).group, None);
    }
}

#[test]
fn servers_behind_a_load_balancer_found_one_group() {
    let world = &mut World::new(1);
    let (pods, service) = (world.addresses::<5>(), [world.address()]);
    world.names().balance(&service[0], &pods);
    world.group(pods.iter().map(|pod| Spec::new(pod, &service).max_servers(5)));
    // Joining needs no number.
    let spec = newcomer(world, &service);
    let joined = world.start_ready(spec);
    assert_eq!(world.keys(joined), 1);
}

#[test]
fn more_than_half_of_the_servers_found_a_group() {
    for (running, most) in [(1, 1), (3, 4)] {
        let world = &mut World::new(1);
        let pods = &world.addresses::<3>()[..running];
        let specs = pods.iter().map(|pod| with_name(world, pod, "all", pods).max_servers(most));
        let specs = Vec::from_iter(specs);
        world.group(specs);
    }
}

#[test]
fn half_of_the_servers_do_not_found_a_group() {
    let world = &mut World::new(1);
    let pods = world.addresses::<4>();
    let nodes = [0, 1, 2, 3].map(|n| {
        world.host(&pods[n]).resolves_to = Some(pods[n / 2 * 2..][..2].to_vec());
        let spec = with_name(world, &pods[n], "all", &pods).max_servers(4);
        world.start(spec)
    });
    world.run_for(20 * SECOND);
    for node in nodes {
        let text = world.report(node, ProblemKind::Waiting);
        assert!(text.contains("2 found, and a new group needs 3"), "{text}");
    }
    pods[..2].iter().for_each(|pod| world.host(pod).resolves_to = None);
    for node in nodes {
        world.ready(node);
        assert_eq!(world.status(node).group, world.status(nodes[0]).group);
    }
}

#[test]
fn servers_that_only_list_each_other_found_one_group() {
    let world = &mut World::new(1);
    let all = world.addresses::<3>();
    world.group((0..3).map(|n| Spec::new(&all[n], &[all[(n + 1) % 3].clone()])));
}

#[test]
fn new_servers_join_one_that_ran_alone() {
    let world = &mut World::new(1);
    let (seeds, data) = (world.addresses::<3>(), world.folder());
    let alone = world.start_ready(Spec::new(&seeds[0], &[]).folder(data));
    world.write(alone, 7);
    world.stop(alone);
    let corrected = Spec::new(&seeds[0], &seeds).folder(data);
    let nodes =
        world.group([Spec::new(&seeds[1], &seeds), Spec::new(&seeds[2], &seeds), corrected]);
    assert_eq!(world.keys(nodes[1]), 2);
}

#[test]
fn a_server_that_ran_alone_reports_the_group_of_its_seeds() {
    let world = &mut World::new(1);
    let (seeds, data) = (world.addresses::<3>(), world.folder());
    let alone = world.start_ready(Spec::new(&seeds[0], &[]).folder(data));
    world.stop(alone);
    let others = world.group(seeds[1..].iter().map(|seed| Spec::new(seed, &seeds[1..])));
    let corrected = world.start_ready(Spec::new(&seeds[0], &seeds).folder(data));
    let text = world.report(corrected, ProblemKind::SecondGroup);
    let theirs = world.status(others[0]).group.expect("it is ready").to_string();
    assert!(text.contains(&theirs) && text.contains("empty data folders"), "{text}");
}

#[test]
fn a_server_joins_neither_of_two_groups() {
    let world = &mut World::new(1);
    let seeds = world.addresses::<2>();
    let groups = seeds.each_ref().map(|seed| world.start(Spec::new(seed, &[])));
    let spec = newcomer(world, &seeds);
    let node = world.start(spec);
    let text = world.refusal(node, ProblemKind::WrongGroup);
    for (seed, group) in seeds.iter().zip(groups) {
        let id = world.status(group).group.expect("it is alone").to_string();
        assert!(text.contains(seed) && text.contains(&id), "{text}");
        assert_eq!(world.members(group), 1);
    }
}

#[test]
fn a_server_without_data_does_not_join_another_deployment() {
    let world = &mut World::new(1);
    // The first address of the other deployment was a seed of these servers.
    let (theirs, [own, down, named]) = (world.addresses::<2>(), world.addresses());
    let others = world.group(theirs.iter().map(|seed| Spec::new(seed, &theirs)));
    let by_seeds = world.start(Spec::new(&own, &[own.clone(), down, theirs[0].clone()]));
    let by_name =
        world.start(Spec::new(&named, &theirs[..1]).with(|it| it.cluster = "lobby".into()));
    for node in [by_seeds, by_name] {
        assert!(world.refusal(node, ProblemKind::WrongGroup).contains(&theirs[0]));
        assert_eq!((world.keys(node), world.members(others[0])), (0, 2));
    }
}

/// Starts five servers with three seeds, and kills three that are the seeds from now on. Returns their addresses,
/// and the two other servers.
fn lose_the_seeds(world: &mut World, were_changed: bool) -> (Vec<String>, Vec<Pid>) {
    let all = world.addresses::<5>();
    let seeds = if were_changed { &all[2..] } else { &all[..3] };
    let specs = all.each_ref().map(|it| Spec::new(it, seeds).folder(world.folder()));
    let mut nodes = world.group(specs);
    nodes.drain(..3).for_each(|node| world.kill(node));
    (all[..3].to_vec(), nodes)
}

fn start_empty(world: &mut World, seeds: &[String]) -> Vec<Pid> {
    let start = |seed: &String| {
        let folder = world.folder();
        world.launch(Spec::new(seed, seeds).folder(folder))
    };
    seeds.iter().map(start).collect()
}

#[test]
fn seeds_that_have_lost_their_disks_found_no_group_beside_running_members() {
    for seed in 0..20 {
        let world = &mut World::new(seed);
        let (seeds, survivors) = lose_the_seeds(world, seed % 5 == 0);
        world.run_for([0, 30, 700, 9_000][seed as usize % 4] * MS + seed as u32 * 47 * MS);
        for node in start_empty(world, &seeds) {
            world.started(node).expect("it starts");
            world.refusal(node, ProblemKind::MajorityLost);
            let group = world.status(node).group;
            assert!(group.is_none() || group == world.status(survivors[0]).group);
        }
        assert_eq!(world.keys(survivors[0]), 1);
    }
}

#[test]
fn all_members_of_two_groups_in_one_deployment_report_it() {
    for were_changed in [false, true] {
        let world = &mut World::new(1);
        let (seeds, survivors) = lose_the_seeds(world, were_changed);
        survivors.iter().for_each(|node| world.cut(*node, Cut::Host, 10 * SECOND));
        let founders = start_empty(world, &seeds);
        world.run_for(5 * SECOND);
        // No seed leads to this member of the new group.
        let spec = newcomer(world, &seeds);
        let joined = world.start_ready(spec);
        assert_eq!(world.keys(joined), 0);
        for node in [founders, survivors, vec![joined]].concat() {
            world.report(node, ProblemKind::SecondGroup);
        }
    }
}

#[test]
fn a_founder_that_has_reached_nobody_joins_the_group_that_the_others_have_founded() {
    let world = &mut World::new(1);
    let pods = world.addresses::<3>();
    let folders = [(); 3].map(|()| world.folder());
    let spec = |world: &mut World, n: usize| {
        with_name(world, &pods[n], "all", &pods).max_servers(3).folder(folders[n])
    };
    let nodes = [0, 1, 2].map(|n| {
        let spec = spec(world, n);
        world.start(spec)
    });

    let founder = |world: &World| (0..3).find(|n| world.status(nodes[*n]).group.is_some());
    world.wait_until("one has founded a group", |it| founder(it).is_some());
    let founder = founder(world).expect("one has");
    let abandoned = world.status(nodes[founder]).group;
    world.cut(nodes[founder], Cut::Host, 200 * MS);
    world.run_for(100 * MS);
    world.kill(nodes[founder]);

    let other = nodes[(founder + 1) % 3];
    world.ready(other);
    world.write(other, 1);
    assert_ne!(world.status(other).group, abandoned);

    let spec = spec(world, founder);
    let returned = world.start_ready(spec);
    assert!(world.is_logged("founded a group that never began"));
    assert_eq!((world.keys(returned), world.voters(returned)), (1, 3));
}

#[test]
fn a_founder_that_was_cut_off_joins_the_others_with_its_handle_and_its_pending_calls() {
    const CALLS: Queue<u8> = Queue::new("calls");
    const CLOSED: Queue<u8> = Queue::new("closed");

    for restarts in [false, true] {
        let world = &mut World::new(1);
        let pods = world.addresses::<3>();
        let folders = [(); 3].map(|()| world.folder());
        let start = |world: &mut World, n: usize| {
            let spec = with_name(world, &pods[n], "all", &pods).max_servers(3).folder(folders[n]);
            world.start(spec)
        };
        let nodes = [0, 1, 2].map(|n| start(world, n));

        let first = |world: &World| (0..3).find(|n| world.status(nodes[*n]).group.is_some());
        world.wait_until("one has founded a group", |world| first(world).is_some());
        let n = first(world).expect("one has");
        let mut founder = nodes[n];
        world.cut(founder, Cut::Host, 15 * SECOND);
        world.run_for(100 * MS);
        if restarts {
            world.kill(founder);
            founder = start(world, n);
        }

        world.spawn(founder, async |node| {
            let late = node.call(CALLS.push(0).with_timeout(Ticks::new(1))).await;
            assert_eq!(late, Err(Failure::NotExecuted(NotExecuted::NoLeader)));
            node.retry(CALLS.push(1)).await.expect("the next node executes it");
        });
        let other = nodes[(n + 1) % 3];
        world.ready(other);
        world.write(other, 1);
        assert_ne!(world.status(other).group, world.status(founder).group);

        let handle = world.node(founder).clone();
        world.call(founder, async |node| node.call(CLOSED.close()).await).expect("it is local");
        world.ready(founder);
        world.run_for(10 * SECOND);

        assert!(world.is_logged("founded a group that never began"));
        assert_eq!((world.keys(founder), world.voters(founder)), (1, 3));
        assert_eq!(world.status(other).problem, None);
        assert_eq!(handle.read(|view| view.queue(&CALLS).len()), 1);
        let refused = world.call(founder, async |node| node.call(CLOSED.push(1)).await);
        assert_eq!(refused, Err(Failure::NotExecuted(NotExecuted::Closed)));
    }
}
