//! The checkers of nodes raise no false alarm in states that only whole servers reach.

use std::time::Duration;

use hamok::Lock;
use hamok::operating::{ProblemKind, transfer_leadership};
use hamok_server::Settings;
use hamok_sim::internal::deployments::{Pid, Spec, World};

use super::{MS, SECOND, newcomer, three_with_disks};

const TURN: Lock<u8> = Lock::new("turn");

#[test]
fn a_term_that_a_start_has_only_read_from_the_cache_may_be_lost() {
    // A power cut may also keep what was not synced.
    assert!((0..20).any(loses_cached_term));
}

fn loses_cached_term(seed: u64) -> bool {
    let world = &mut World::new(seed);
    let (seeds, folders, nodes) = three_with_disks(world);
    let leader = world.leader(&nodes).expect("it has one");
    let n = (leader + 1) % 3;
    let spec = || Spec::new(&seeds[n], &seeds).folder(folders[n]);
    world.run_for(SECOND);

    world.set_sync_failing(folders[n], true);
    world.spawn(nodes[leader], async |node| drop(node.call(transfer_leadership(None)).await));
    world.wait_until("the sync has failed", |world| !world.has_node(nodes[n]));
    world.set_sync_failing(folders[n], false);
    for node in nodes {
        world.kill(node);
    }

    let second = world.start(spec());
    let cached = world.status(second).term;
    world.cut_power(second, MS);
    let third = world.start(spec());
    world.run_for(SECOND);
    world.finish();
    world.status(third).term < cached
}

#[test]
fn the_checkers_know_the_restart_of_a_member_that_has_not_stored_its_group() {
    let world = &mut World::new(1);
    let (leader, _) = restart_holder_without_group(world);
    assert!(time_to_lock(world, leader) < 2 * SECOND);
}

#[test]
fn the_checkers_know_a_restart_whose_first_message_arrives_after_its_end() {
    // A message takes 50 ms. So in the first run that sends one, it arrives after the end.
    for milliseconds in (0..1_500).step_by(30) {
        let world = &mut World::new(1);
        let (leader, restarted) = restart_holder_without_group(world);
        world.run_for(milliseconds * MS);
        assert_eq!(world.status(restarted).group, None);

        world.kill(restarted);
        if time_to_lock(world, leader) < 2 * SECOND {
            return;
        }
    }
    panic!("no message has ended the first run");
}

/// Returns a leader, and the second run of a member whose first run has a lock.
fn restart_holder_without_group(world: &mut World) -> (Pid, Pid) {
    world.set_links(|link| link.round_trip = 100 * MS);
    let addresses = world.addresses::<2>();
    let leader = world.start_ready(Spec::new(&addresses[0], &[]));
    let folder = world.folder();
    let spec = || Spec::new(&addresses[1], &addresses[..1]).folder(folder);

    let first = world.start(spec());
    world.wait_until("it is admitted", |world| world.members(leader) == 2);
    world.set_disk_hung(folder, true);
    world.call(first, async |node| node.retry(TURN.acquire(1)).await).expect("it is a member");
    world.cut_power(first, MS);
    world.set_disk_hung(folder, false);

    let second = world.start(spec());
    assert_eq!(world.status(second).group, None);
    (leader, second)
}

/// Only the message of a later run ends a lock before its timeout.
fn time_to_lock(world: &mut World, pid: Pid) -> Duration {
    let begun = world.now();
    world.call(pid, async |node| node.lock(&TURN, 0).await.map(drop)).expect("it is passed on");
    world.finish();
    world.now() - begun
}

#[test]
fn the_calls_of_the_copy_of_an_only_voter_are_not_those_of_its_group() {
    let world = &mut World::new(1);
    world.run_workload();
    let folder = world.folder();
    let spec = newcomer(world, &[]).folder(folder);
    let original = world.start_ready(spec);
    world.write(original, 0);

    world.pause_for_copy(original, 4 * SECOND);
    let spec = newcomer(world, &[]).folder(world.copy_of(folder));
    let copy = world.start_ready(spec);
    world.run_for(30 * SECOND);

    assert_eq!(world.status(copy).group, world.status(original).group);
    assert!(world.keys(copy) > 5 && world.keys(original) > 5);
    world.finish();
}

#[test]
fn the_calls_in_a_lobby_are_linearizable_before_and_after_its_recovery() {
    for seed in 0..3 {
        let world = &mut World::new(seed);
        world.run_workload();
        let spec = newcomer(world, &[]).with(Settings::host);
        let host = world.start_ready(spec);
        let invitation = world.node(host).invitation().expect("it is a lobby");
        let spec = newcomer(world, &[]).with(|settings| settings.join(invitation));
        let guest = world.start_ready(spec);
        world.run_for(15 * SECOND);

        let lost = world.status(guest).group;
        world.kill(host);
        world.report(guest, ProblemKind::MajorityLost);
        world.call(guest, async |node| node.recover().await.map(drop)).expect("it has data");
        world.run_for(30 * SECOND);

        assert_ne!(world.status(guest).group, lost);
        world.finish();
    }
}
