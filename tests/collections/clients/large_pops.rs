//! A popped value reaches its client, or stays in its queue.

use hamok::clients::{AtMost, Rights};
use hamok::{Collection, Failure, Leases, Map, NotExecuted, Queue, Ticks, Transaction, Unknown};

use super::{World, patient};

const LETTERS: Queue<String> = Queue::new("letters");
const BLOBS: Map<u8, String> = Map::new("blobs");

/// The limit of one result in these tests.
const LIMIT: u64 = 100_000;

fn start() -> World {
    World::with(|_, gateway| {
        gateway.max_waiting_bytes = 2 * LIMIT;
        gateway.max_total_waiting_bytes = 8 * LIMIT;
    })
}

fn guest(world: &mut World) -> usize {
    let rights = Rights::user("ada").pop(&LETTERS).read(&LETTERS).write(&BLOBS, AtMost(100));
    world.guest("ada", rights.configure(|limits| limits.rate = 10_000))
}

fn push(world: &mut World, sizes: &[usize]) {
    for size in sizes {
        world.on_member(0, LETTERS.push("x".repeat(*size))).unwrap();
    }
}

fn remaining(world: &mut World) -> u64 {
    world.on_member(0, LETTERS.read_len()).unwrap()
}

fn is_too_large<R>(result: &Result<R, Failure>) -> bool {
    matches!(result, Err(Failure::NotExecuted(NotExecuted::TooLarge { limit: LIMIT, .. })))
}

#[test]
fn a_pop_above_the_limit_of_a_result_removes_nothing() {
    let mut world = start();
    for client in [world.client(1), guest(&mut world)] {
        push(&mut world, &[16_000; 7]);
        assert!(is_too_large(&world.call(client, LETTERS.pop_many(7))));
        assert_eq!(remaining(&mut world), 7);

        assert_eq!(world.call(client, LETTERS.pop_many(6)).unwrap().len(), 6);
        assert_eq!(world.call(client, LETTERS.pop_many(7)).unwrap().len(), 1);
    }
}

#[test]
fn a_late_copy_of_a_refused_pop_does_not_run() {
    let mut world = start();
    let client = world.client(1);
    world.call(client, LETTERS.pop()).unwrap();
    push(&mut world, &[16_000; 7]);

    world.held_calls.insert(world.link(client));
    let pop = world.request(client, patient(LETTERS.pop_many(7)));
    world.move_to(client, 2);
    assert!(world.result(pop).is_err());

    world.on_member(0, LETTERS.pop()).unwrap();
    world.held_calls.clear();
    world.advance(5);
    assert_eq!(remaining(&mut world), 6);
}

#[test]
fn concurrent_pops_of_uneven_values_return_all_of_them_in_order() {
    let sizes = [10, 10, 90_000, 10, 40_000, 90_000, 90_000, 7_000].repeat(5);
    let mut world = start();
    for client in [world.client(1), guest(&mut world)] {
        push(&mut world, &sizes);
        let mut received = Vec::new();
        for pop in world.request_all(client, sizes.iter().map(|_| LETTERS.pop())) {
            received.push(world.result(pop).unwrap().unwrap().len());
        }
        assert_eq!(received, sizes);
    }
    assert_eq!(world.goodbyes, []);
    assert!(world.largest_step < LIMIT + 2_000, "{}", world.largest_step);
}

#[test]
fn small_pops_do_not_wait_for_each_other() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, LETTERS.push_all(vec!["x"; 1_000])).unwrap();

    world.members[1].is_isolated = true;
    world.request_all(client, (0..1_000).map(|_| LETTERS.pop()));
    assert_eq!(world.members[1].node.status().load.pending_requests, 1_000);
}

#[test]
fn the_pops_of_many_clients_wait_for_room() {
    let mut world = start();
    let clients = [(); 20].map(|()| world.client(1));
    for client in clients {
        world.call(client, LETTERS.pop()).unwrap();
        world.held_updates.insert(world.link(client));
        world.request(client, hamok::sync());
    }
    push(&mut world, &[90_000; 20]);

    let pops = clients.map(|client| world.request(client, LETTERS.pop()));
    assert_eq!(remaining(&mut world), 16);

    world.held_updates.clear();
    for pop in pops {
        assert!(world.result(pop).unwrap().is_some());
    }
    assert_eq!(world.goodbyes, []);
}

#[test]
fn a_waiting_pop_delays_no_renewal_and_does_not_run_after_its_timeout() {
    let mut world = start();
    let leases = Leases::<()>::new("leases");
    let client = world.client(1);
    let lease = world.call(client, leases.open((), Ticks::new(1_000))).unwrap();
    push(&mut world, &[90_000; 5]);
    for _ in 0..4 {
        let slow = world.client(1);
        world.call(slow, BLOBS.delete(0)).unwrap();
        world.held_updates.insert(world.link(slow));
        world.request(slow, LETTERS.pop());
        world.clients[slow].is_paused = true;
    }

    let pop = world.request(client, LETTERS.pop());
    let renewal = world.request(client, leases.renew(lease));
    assert!(world.replies.contains_key(&renewal.0));

    assert!(world.result(pop).is_err());
    world.held_updates.clear();
    world.advance(40);
    assert_eq!(remaining(&mut world), 1);
}

#[test]
fn a_pop_that_commits_after_the_timeout_of_the_gateway_returns_its_value() {
    let mut world = World::with(|config, _| config.request_timeout = Ticks::new(20));
    let client = guest(&mut world);
    world.call(client, LETTERS.pop()).unwrap();
    push(&mut world, &[10_000]);
    world.move_to(client, 0);
    world.events(client);

    // Only the leader has the entry, and the client cannot repeat the call before it commits.
    world.members[1].is_isolated = true;
    world.members[2].is_isolated = true;
    let pop = world.request(client, patient(LETTERS.pop()));
    world.clients[client].is_paused = true;
    world.advance(25);
    world.members[1].is_isolated = false;
    world.until(|world| world.members[0].node.queue(&LETTERS).is_empty());

    world.clients[client].is_paused = false;
    assert!(world.result(pop).unwrap().is_some());
}

#[test]
fn changes_and_old_values_do_not_cost_the_result_of_a_pop() {
    let mut world = start();
    let client = guest(&mut world);
    world.call(client, LETTERS.pop()).unwrap();
    world.on_member(0, BLOBS.set_all((0..8).map(|key| (key, "x".repeat(90_000))))).unwrap();
    push(&mut world, &[99_000]);
    world.call(client, LETTERS.follow()).unwrap();

    let removals = (0..8).map(|key| BLOBS.remove(key));
    let mut calls = world.request_all(client, [LETTERS.pop()].into_iter().chain(removals));
    assert!(world.result(calls.remove(0)).unwrap().is_some());
    assert_eq!(world.result(calls.remove(7)), Err(Failure::Unknown(Unknown::ResultUnavailable)));
    assert_eq!(world.call(client, BLOBS.read_len()), Ok(0));
    assert_eq!(world.goodbyes, []);
}

#[test]
fn a_transaction_is_refused_for_all_its_pops_together() {
    let mut world = start();
    let client = world.client(1);
    push(&mut world, &[60_000]);
    let transaction = |mut transaction: Transaction| {
        transaction.add(LETTERS.pop());
        transaction.add(LETTERS.push("x".repeat(60_000)));
        transaction.add(LETTERS.pop());
        transaction.commit()
    };
    assert!(is_too_large(&world.call(client, transaction(Transaction::new()))));

    let mut unmet = Transaction::new();
    unmet.require(BLOBS.has_key(0));
    assert!(matches!(world.call(client, transaction(unmet)), Ok(Err(_))));
    assert_eq!(remaining(&mut world), 1);

    let mut cleared = Transaction::new();
    cleared.add(LETTERS.clear());
    assert!(matches!(world.call(client, transaction(cleared)), Ok(Ok(_))));
}

#[test]
fn a_transaction_returns_its_popped_values_however_large_its_old_values_are() {
    for (count, has_old_values) in [(5, true), (68, false)] {
        let mut world = World::new();
        let client = guest(&mut world);
        push(&mut world, &[10_000]);
        for key in 0..count {
            world.on_member(0, BLOBS.set(key, "x".repeat(1_000_000))).unwrap();
        }

        let mut transaction = Transaction::new();
        let popped = transaction.add(LETTERS.pop());
        let removed = transaction.add(BLOBS.remove_all(0..count));
        let results = world.call(client, transaction.commit()).unwrap().unwrap();
        assert!(results.get(popped).unwrap().is_some());
        assert_eq!(results.get(removed).is_ok(), has_old_values);
    }
}
