//! The reads of clients copy a bounded number of bytes in a step.

use hamok::clients::Rights;
use hamok::results::Denial;
use hamok::{Failure, Map, NotExecuted};

use super::{World, denied};

const BLOBS: Map<u8, String> = Map::new("blobs");

fn store_megabytes(world: &mut World, count: u8) {
    for key in 0..count {
        world.on_member(0, BLOBS.set(key, "x".repeat(1_000_000))).unwrap();
    }
}

fn guest(world: &mut World, name: &'static str) -> usize {
    world.guest(name, Rights::user(name).read(&BLOBS))
}

#[test]
fn reads_beyond_the_budget_of_a_step_wait_and_one_always_proceeds() {
    let mut world = World::new();
    let client = world.client(1);
    store_megabytes(&mut world, 1);

    for read in world.request_all(client, (0..30).map(|_| BLOBS.read(0))) {
        assert!(world.result(read).unwrap().is_some());
    }
    assert!(world.largest_step < 6_000_000, "{}", world.largest_step);

    store_megabytes(&mut world, 33);
    assert_eq!(world.call(client, BLOBS.read_all(0..33)).unwrap().len(), 33);
}

#[test]
fn oversized_reads_fail_and_do_not_lock_their_user_out_for_long() {
    let mut world = World::new();
    store_megabytes(&mut world, 8);
    let client = guest(&mut world, "ada");

    for read in world.request_all(client, (0..25).map(|_| BLOBS.read_all(0..8))) {
        let failure = world.result(read).err();
        assert!(
            matches!(failure, Some(Failure::NotExecuted(NotExecuted::TooLarge { .. }))),
            "{failure:?}"
        );
    }

    assert_eq!(world.call(client, BLOBS.read(99)), denied(Denial::TooFast));
    world.advance(250);
    assert_eq!(world.call(client, BLOBS.read(99)), Ok(None));
}

#[test]
fn reads_that_arrive_together_are_not_copied_beyond_the_rate() {
    let mut world = World::new();
    store_megabytes(&mut world, 1);
    let rights = Rights::user("ada").read(&BLOBS).configure(|limits| {
        limits.rate = 10;
        limits.waiting_bytes = 64 << 20;
    });
    let client = world.guest("ada", rights);

    let reads = world.request_all(client, (0..20).map(|_| BLOBS.read(0)));
    let results = Vec::from_iter(reads.into_iter().map(|read| world.result(read).map(drop)));
    assert_eq!(results[..6], vec![Ok(()); 6]);
    assert_eq!(results[6..], vec![denied(Denial::TooFast); 14]);
}

#[test]
fn unread_results_of_guests_delay_only_the_large_reads_of_guests() {
    let mut world = World::with(|_, gateway| gateway.max_total_waiting_bytes = 8 << 20);
    store_megabytes(&mut world, 1);
    for _ in 0..4 {
        let slow = guest(&mut world, "bob");
        world.held_updates.insert(world.link(slow));
        world.request(slow, BLOBS.read(0));
    }

    let waiting = guest(&mut world, "ada");
    let read = world.request(waiting, BLOBS.read(0));
    let trusted = world.client(1);
    let modest = guest(&mut world, "eve");
    assert!(world.call(trusted, BLOBS.read(0)).is_ok());
    assert!(world.on_member(1, BLOBS.read(0)).is_ok());
    assert_eq!(world.call(modest, BLOBS.read(99)), Ok(None));
    assert_eq!(world.call(waiting, hamok::sync()), Ok(()));
    assert!(!world.replies.contains_key(&read.0));

    world.held_updates.clear();
    assert!(world.result(read).unwrap().is_some());
    assert_eq!(world.goodbyes, []);
}

#[test]
fn results_above_the_limit_for_all_clients_arrive() {
    let files = Map::<u8, String>::new("large files");
    let mut world = World::with(|_, settings| settings.max_total_waiting_bytes = 6_000);
    let text = "x".repeat(90_000);
    world.on_member(0, files.set_all([(0, &text), (1, &text)])).unwrap();
    let client = world.client(1);

    for pending in world.request_all(client, [0, 1].map(|key| files.remove(key))) {
        assert_eq!(world.result(pending).unwrap().as_ref(), Some(&text));
    }
    assert_eq!(world.goodbyes, []);
}
