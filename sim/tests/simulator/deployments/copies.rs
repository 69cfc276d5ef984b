//! Servers that start from copies of one data folder.

use hamok::Lock;
use hamok::operating::ProblemKind;
use hamok_sim::internal::deployments::{Cut, Spec, World};

use super::{MS, SECOND, newcomer, three_with_disks};

const REPORT: Lock<u64> = Lock::new("report");

#[test]
fn a_copy_is_refused_and_the_original_keeps_its_lock() {
    let world = &mut World::new(1);
    let (seeds, folders, nodes) = three_with_disks(world);
    let lock = world.call(nodes[0], async |node| node.lock(&REPORT, 1).await).expect("granted");
    let copy = world.copy_of(folders[0]);
    let cloned_machine = Spec::new(&seeds[0], &seeds).listen(&world.address());
    for spec in [newcomer(world, &seeds), newcomer(world, &[]), cloned_machine] {
        let error = world.try_start(spec.folder(copy)).expect_err("it is a copy");
        assert!(error.to_string().contains(&format!("process 0 at {}", seeds[0])), "{error}");
    }
    world.write(nodes[0], 1);
    assert!(lock.fence().is_some());
}

#[test]
fn one_of_several_copies_that_start_together_runs() {
    for seed in 0..20 {
        let world = &mut World::new(seed);
        let (seeds, image) = (world.addresses::<3>(), world.folder());
        let alone = newcomer(world, &[]).folder(image);
        let alone = world.start_ready(alone);
        world.stop(alone);
        let copies = seeds.each_ref().map(|address| {
            let copy = world.copy_of(image);
            world.launch(Spec::new(address, &seeds).folder(copy))
        });
        assert_eq!(copies.into_iter().filter(|copy| world.started(*copy).is_ok()).count(), 1);
    }
}

/// If its node ran, the copy would count its starts, and win against an original that is starting.
#[test]
fn a_refused_copy_does_not_win_the_next_contest() {
    let world = &mut World::new(1);
    let (seeds, folders, nodes) = three_with_disks(world);
    let (copy, address) = (world.copy_of(folders[0]), world.address());
    for _ in 0..3 {
        world.try_start(Spec::new(&address, &seeds).folder(copy)).expect_err("it is a copy");
    }
    world.kill(nodes[0]);
    world.set_links(|link| link.round_trip = 100 * MS);
    let copy = world.launch(Spec::new(&address, &seeds).folder(copy));
    world.start_ready(Spec::new(&seeds[0], &seeds).folder(folders[0]));
    world.started(copy).expect_err("the other one is at the stored address");
}

#[test]
fn members_refuse_a_copy_that_reached_nobody_at_its_start_even_if_they_pause() {
    for pause in (0..600).step_by(40) {
        let world = &mut World::new(1);
        world.set_links(|link| link.round_trip = 40 * MS);
        let (seeds, folders, nodes) = three_with_disks(world);
        let copy = newcomer(world, &seeds).folder(world.copy_of(folders[0]));
        let copy = world.launch(copy);
        world.cut(copy, Cut::Host, 2 * SECOND);
        world.started(copy).expect("it has reached nobody");
        // A pause between the question and the reply must not count against the original.
        world.run_for(500 * MS + pause * MS);
        nodes[1..].iter().for_each(|node| world.pause(*node, 1_200 * MS));
        assert!(world.refusal(copy, ProblemKind::CopiedData).contains(&seeds[0]));
        world.wait_until("it is refused", |it| it.is_logged("already runs as the same member"));
        world.write(nodes[0], 1);
        assert_eq!(world.status(copy).counters.envelopes_received, 0);
    }
}

#[test]
fn servers_that_were_all_restored_from_one_copy_report_it() {
    let world = &mut World::new(1);
    let (seeds, folders, nodes) = three_with_disks(world);
    nodes.into_iter().for_each(|node| world.kill(node));
    let [first, others @ ..] =
        seeds.each_ref().map(|it| Spec::new(it, &seeds).folder(world.copy_of(folders[1])));
    let first = world.start(first);
    for other in others {
        world.try_start(other).expect_err("it is a copy");
    }
    let text = world.refusal(first, ProblemKind::MajorityLost);
    assert!(text.contains("copies") && text.contains("recover("), "{text}");
}
