//! Servers report their problems and those of their group.

use hamok::Config;
use hamok::embedding::Peer;
use hamok::operating::{MemberChange, ProblemKind, change_members, join};
use hamok_sim::internal::deployments::{Spec, World};

use super::{SECOND, newcomer, three_with_disks};

#[test]
fn a_removed_server_reports_it_at_each_start() {
    let world = &mut World::new(1);
    let (seeds, folders, nodes) = three_with_disks(world);
    let removal = change_members([MemberChange::Remove(world.status(nodes[2]).identity.peer.id)]);
    world.stop(nodes[2]);
    world.call(nodes[0], async |node| node.retry(removal).await).expect("two voters are left");
    let restart = |world: &mut World| {
        let node = world.start(Spec::new(&seeds[2], &seeds).folder(folders[2]));
        let failure = world.call(node, async |node| node.ready().await).expect_err("it is removed");
        assert!(failure.to_string().contains("`join(true)`"), "{failure}");
        world.report(node, ProblemKind::Removed);
        node
    };
    let node = restart(world);
    world.stop(node);
    let node = restart(world);
    world.call(node, async |node| while node.call(join(true)).await.is_err() {});
    world.ready(node);
    assert_eq!(world.status(node).problem, None);
}

#[test]
fn a_group_that_has_lost_most_disks_reports_how_to_recover() {
    let world = &mut World::new(1);
    let (seeds, folders, nodes) = three_with_disks(world);
    let lost = world.status(nodes[0]).group.expect("it is ready");
    nodes.into_iter().for_each(|node| world.kill(node));
    let survivor = || Spec::new(&seeds[2], &seeds).folder(folders[2]);
    let specs = [Spec::new(&seeds[0], &seeds), Spec::new(&seeds[1], &seeds), survivor()];
    let nodes = specs.map(|spec| world.start(spec));
    for node in nodes {
        let text = world.refusal(node, ProblemKind::MajorityLost);
        assert!(text.contains(&seeds[2]) && text.contains(&format!("{:x}", lost.get())), "{text}");
    }

    world.stop(nodes[2]);
    let recovering = || survivor().with(|it| it.recover = Some(lost));
    let recovered = world.start_ready(recovering());
    for &node in &nodes[..2] {
        world.wait_until("it has the data", |it| it.keys(node) == 1 && it.voters(node) == 3);
    }
    world.stop(recovered);
    let restarted = world.start_ready(recovering());
    assert_eq!(world.voters(restarted), 3, "it recovers only once");
}

#[test]
fn the_last_server_without_a_disk_keeps_its_data_and_reports_the_loss() {
    let world = &mut World::new(1);
    let seeds = world.addresses::<3>();
    let nodes = world.group(seeds.iter().map(|seed| Spec::new(seed, &seeds)));
    nodes[1..].iter().for_each(|node| world.kill(*node));
    world.wait_until("there is no leader", |it| it.status(nodes[0]).leader.is_none());
    let spec = newcomer(world, &seeds);
    for node in [nodes[0], world.start(spec)] {
        assert!(world.refusal(node, ProblemKind::MajorityLost).contains("export"));
    }
    assert_eq!((world.keys(nodes[0]), world.voters(nodes[0])), (1, 3));
}

#[test]
fn a_state_that_exceeds_the_limit_of_snapshots_is_reported() {
    let limit = |config: &mut Config| {
        (config.max_log_entries, config.trailing_log_bytes, config.max_snapshot_bytes) =
            (10, 0, 20);
    };
    let world = &mut World::new(1);
    let seeds = [world.address()];
    let first = world.start_ready(Spec::new(&seeds[0], &[]).configure(limit));
    (0..50).for_each(|key| world.write(first, key));
    let spec = newcomer(world, &seeds).configure(limit);
    let second = world.start(spec);
    let text = world.refusal(second, ProblemKind::SnapshotTooLarge);
    assert!(text.contains("`max_snapshot_bytes` is 20"), "{text}");
}

/// Runs for longer than a server waits before it logs a problem. Returns whether these kinds are logged.
fn logs<const N: usize>(world: &mut World, kinds: [ProblemKind; N]) -> [bool; N] {
    world.run_for(70 * SECOND);
    kinds.map(|kind| world.is_logged(&format!("  {kind:?}: ")))
}

#[test]
fn an_older_program_halts_as_a_member_and_cannot_join_as_a_new_server() {
    let kinds = [ProblemKind::Halted, ProblemKind::MemberNotReady, ProblemKind::ServerNotJoined];
    let world = &mut World::new(1);
    let (seeds, folders) = (world.addresses::<3>(), [(); 3].map(|()| world.folder()));
    let spec = |n: usize| Spec::new(&seeds[n], &seeds).folder(folders[n]);
    let nodes = world.group((0..3).map(|n| spec(n).configure(|it| it.schema_version = 1)));
    assert_eq!(logs(world, kinds), [false; 3]);
    world.stop(nodes[2]);
    world.start(spec(2));
    assert_eq!(logs(world, kinds), [true, true, false]);
    let older = newcomer(world, &seeds);
    world.start(older);
    assert_eq!(logs(world, [ProblemKind::ServerNotJoined]), [true]);
}

#[test]
fn a_new_voter_that_never_catches_up_is_reported() {
    for voter in [false, true] {
        let world = &mut World::new(1);
        // A group without disks removes a silent member.
        let spec = newcomer(world, &[]).folder(world.folder());
        let node = world.start_ready(spec);
        let peer = Peer { id: 7.into(), incarnation: 7.into() };
        let metadata = world.address().as_bytes().into();
        let addition =
            change_members([MemberChange::Add { peer, metadata, voter, replaces: None }]);
        world.spawn(node, async |node| drop(node.call(addition).await));
        assert_eq!(logs(world, [ProblemKind::MembersChanging]), [voter]);
        assert_eq!(world.members(node), 2);
    }
}

#[test]
fn a_group_without_a_limit_of_the_state_reports_that() {
    for limit in [None, Some(1 << 20)] {
        let world = &mut World::new(1);
        let spec = newcomer(world, &[]);
        let node = world.start_ready(spec);
        world.spawn(node, async move |node| {
            drop(node.call(hamok::operating::set_state_limit(limit)).await)
        });
        assert_eq!(logs(world, [ProblemKind::NoStateLimit]), [limit.is_none()]);
    }
}
