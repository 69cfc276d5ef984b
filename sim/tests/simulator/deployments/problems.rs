//! Servers that cannot become ready report why.

use hamok::{Config, MemberChange, ProblemKind, change_members, join};
use hamok_sim::deployments::{Spec, World};

use super::{newcomer, three_with_disks};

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
