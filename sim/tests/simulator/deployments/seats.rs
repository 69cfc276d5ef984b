//! Servers that move, and servers that replace others.

use hamok::events::Event;
use hamok::operating::transfer_leadership;
use hamok::{Cluster, Ticks};
use hamok_sim::internal::deployments::{Spec, World};

use super::{newcomer, three_with_disks};

#[test]
fn servers_without_disks_restart_at_new_addresses() {
    let world = &mut World::new(1);
    let mut current = world.addresses::<3>().to_vec();
    let mut nodes = world.group(current.iter().map(|seed| Spec::new(seed, &current)));
    for round in 1..=4 {
        let mut events = world.node(nodes[1]).events();
        let ending = nodes.remove(0);
        if round % 2 == 0 {
            world.stop(ending)
        } else {
            world.kill(ending)
        }
        current.remove(0);
        current.push(world.address());
        let new = world.start_ready(Spec::new(&current[2], &current));
        assert_eq!((world.keys(new), world.members(new), world.voters(new)), (round, 3, 3));
        world.write(new, round);
        nodes.push(new);

        let newcomer = world.status(new).identity.peer;
        world.call(nodes[0], async move |_| {
            while let Some(event) = events.next().await {
                let Ok(Event::MembersChanged { configuration }) = event else { continue };
                let counts =
                    (configuration.old_voters().count(), configuration.new_voters().count());
                assert_eq!(counts, (3, 3), "one joint change: {configuration}");
                if configuration.is_voter(newcomer) {
                    break;
                }
            }
        });
    }
}

#[test]
fn a_server_that_ends_after_its_successor_has_joined_leaves_no_dead_voter() {
    let world = &mut World::new(1);
    let seeds = world.addresses::<3>();
    let nodes = world.group(seeds.iter().map(|seed| Spec::new(seed, &seeds)));
    let spec = newcomer(world, &seeds);
    let successor = world.start_ready(spec);
    world.kill(nodes[0]);
    world.wait_until("three voters are left", |it| it.voters(successor) == 3);
    world.kill(nodes[1]);
    world.write(successor, 1);
    assert_eq!(world.voters(successor), 3);
}

#[test]
fn a_stopped_server_with_a_disk_keeps_its_seat() {
    let world = &mut World::new(1);
    let (seeds, _, nodes) = three_with_disks(world);
    world.stop(nodes[2]);
    let spec = newcomer(world, &seeds);
    let new = world.start_ready(spec);
    assert_eq!(world.voters(new), 4);
}

#[test]
fn a_moved_server_returns_although_a_new_one_has_replaced_it() {
    let world = &mut World::new(1);
    let (seeds, folders, nodes) = three_with_disks(world);
    world.stop(nodes[2]);
    let empty = world.folder();
    let new = world.start_ready(Spec::new(&seeds[2], &seeds).folder(empty));
    assert_eq!(world.voters(new), 3);
    let spec = newcomer(world, &seeds).folder(folders[2]);
    let moved = world.start_ready(spec);
    assert_eq!(world.voters(moved), 4);
    // From here on, the majority needs both.
    world.stop(nodes[1]);
    world.write(moved, 1);
    world.write(new, 2);
}

#[test]
fn a_moved_server_returns_although_another_group_has_its_address() {
    let world = &mut World::new(1);
    let (seeds, folders, nodes) = three_with_disks(world);
    world.stop(nodes[2]);
    let stranger = world.start_ready(Spec::new(&seeds[2], &[]));
    world.wait_until("a member has reached it", |it| it.is_logged("belongs to another group"));
    let spec = newcomer(world, &seeds).folder(folders[2]);
    let moved = world.start_ready(spec);
    world.stop(nodes[1]);
    world.write(moved, 1);
    assert_eq!(world.status(stranger).counters.envelopes_received, 0);
}

/// With an entry that the next leader lacks, the transfer would end in a lost election.
#[test]
fn a_new_address_is_not_appended_while_leadership_is_transferred() {
    let mut cluster = Cluster::new(3).expect("a valid size");
    cluster.crash(2);
    let transfer = transfer_leadership(Some(2.into())).with_timeout(Ticks::new(1));
    cluster.call_on(1, transfer).expect_err("node 2 is down");
    // It announces its address once per election timeout.
    let moved = cluster.restart_with_config(3, |config| {
        (config.metadata, config.election_timeout) = (b"new"[..].into(), Ticks::new(4));
    });
    moved.expect("a valid configuration");
    assert!(cluster.node(1).status().transferring_to.is_some());
    let is_published = |cluster: &Cluster| {
        cluster.node(1).status().configuration.members().any(|(_, it)| !it.metadata.is_empty())
    };
    while cluster.node(1).status().transferring_to.is_some() {
        assert!(!is_published(&cluster));
        cluster.advance(Ticks::new(1));
    }
    cluster.advance(Ticks::new(20));
    assert!(is_published(&cluster));
}
