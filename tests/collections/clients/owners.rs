//! What a client owns ends with it, and not before.

use hamok::clients::ClientInput;
use hamok::codecs::Postcard;
use hamok::embedding::end_process;
use hamok::events::Event;
use hamok::operating::CollectionKind;
use hamok::results::JobState;
use hamok::{Collection, Failure, Jobs, Leases, Lock, Map, Refusal, Ticks, Transaction};

use super::{LEASE, World};

const SEAT: Lock<u8> = Lock::new("seat");
const ONLINE: Map<u8, ()> = Map::new("online").owned();
const JOBS: Jobs<u8> = Jobs::new("jobs");

fn online(world: &World) -> usize {
    world.members[0].node.map(&ONLINE).len()
}

#[test]
fn a_waiting_client_gets_the_lock_only_after_a_silent_holder_is_uncertain() {
    let mut world = World::new();
    let (holder, waiter) = (world.client(1), world.client(2));
    let (first, second) = (
        world.call(holder, SEAT.acquire(1)).unwrap(),
        world.call(waiter, SEAT.acquire(2)).unwrap(),
    );
    world.advance(2 * LEASE);
    let fence = world.view(holder).lock(&SEAT).fence(first).expect("pings keep it");
    assert!(world.view(waiter).lock(&SEAT).contains(second));
    assert_eq!(world.view(waiter).lock(&SEAT).fence(second), None);
    // Its member is cut off with it, and must not answer by itself.
    world.members[1].is_isolated = true;
    world.advance(LEASE * 7 / 13);
    assert_eq!(world.view(holder).lock(&SEAT).fence(first), None);
    assert_eq!(world.clients[holder].events.last(), Some(&Event::LocksUncertain));
    assert_eq!(world.view(waiter).lock(&SEAT).fence(second), None);
    world.until(|world| {
        world.view(waiter).lock(&SEAT).fence(second).is_some_and(|it| it.index() > fence.index())
    });
    world.members[1].is_isolated = false;
    world.events(holder);
    assert!(!world.view(holder).lock(&SEAT).contains(first));
    assert_eq!(world.call(holder, SEAT.release(first)), Ok(false));
    assert!(world.call(holder, SEAT.acquire(1)).is_ok(), "it opens another lease");
}

#[test]
fn certainty_counts_from_the_ping_and_with_the_time_of_the_own_lease() {
    let mut world = World::with(|config, gateway| {
        gateway.lease_time *= if config.id.get() == 2 { 9 } else { 1 }
    });
    let client = world.client(1);
    world.call(client, SEAT.acquire(1)).unwrap();
    world.move_to(client, 2);
    world.events(client);
    assert_eq!(world.view(client).locks_confirmed_for().get() / 10, LEASE * 7 / 13 / 10);
    world.held_updates.insert(world.link(client));
    world.until(|world| !world.to_clients.is_empty());
    world.advance(50);
    world.held_updates.clear();
    world.settle();
    let left = world.view(client).locks_confirmed_for().get();
    assert!((LEASE * 7 / 13 - 52..=LEASE * 7 / 13 - 50).contains(&left), "{left}");
}

#[test]
fn after_a_suspension_an_earlier_ping_does_not_count() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, SEAT.acquire(1)).unwrap();
    let link = world.link(client);
    world.held_updates.insert(link);
    world.until(|world| !world.to_clients.is_empty());
    world.held_calls.insert(link);
    world.clients[client].inputs.push(ClientInput::Resumed);
    world.held_updates.clear();
    world.settle();
    assert_eq!(world.view(client).locks_confirmed_for(), Ticks::ZERO);
    world.held_calls.clear();
    world.until(|world| world.view(client).locks_confirmed_for() > Ticks::ZERO);
}

#[test]
fn entries_outlast_a_move_and_a_new_leader_and_end_with_their_client() {
    let mut world = World::new();
    let (silent, leaving) = (world.client(0), world.client(1));
    world.call(silent, ONLINE.set(1, ())).unwrap();
    world.call(leaving, ONLINE.set(2, ())).unwrap();
    (world.members[0].is_isolated, world.clients[silent].member) = (true, 2);
    world.advance(2 * LEASE);
    world.members[0].is_isolated = false;
    world.advance(20);
    assert_eq!(online(&world), 2);
    assert_eq!(
        world.members[0].node.map(&ONLINE).owner(1),
        Ok(Some(world.view(silent).status().identity))
    );
    world.call(leaving, end_process()).unwrap();
    world.advance(2);
    assert_eq!(online(&world), 1);
    world.clients[silent].is_paused = true;
    world.advance(LEASE + 10);
    assert_eq!(online(&world), 0);
}

#[test]
fn nobody_else_ends_the_lease_of_a_client() {
    let mut world = World::new();
    let (client, leases) = (world.client(1), Leases::<(), Postcard>::new("\0clients"));
    world.call(client, ONLINE.set(1, ())).unwrap();
    let (lease, ()) = world.members[0].node.leases(&leases).iter().next().unwrap().unwrap();
    let mut transaction = Transaction::new();
    transaction.add(leases.end(lease));
    let refused = Some(Failure::Refused(Refusal::ReservedName));
    assert_eq!(world.on_member(0, leases.end(lease)).err(), refused);
    assert_eq!(world.on_member(0, transaction.commit()).err(), refused);
    assert_eq!(world.on_member(0, leases.open((), Ticks::new(9))).err(), refused);
    assert_eq!(online(&world), 1);
}

#[test]
fn clients_own_nothing_while_a_map_has_the_name_of_their_leases() {
    let mut world = World::new();
    let (client, map) = (world.client(1), Map::<u8, u8>::new("\0clients"));
    world.on_member(0, map.set(1, 1)).unwrap();
    world.call(client, ONLINE.set(1, ())).unwrap_err();
    world.on_member(0, map.drop_collection()).unwrap();
    world.call(client, ONLINE.set(2, ())).unwrap();
    assert_eq!(online(&world), 1);
}

#[test]
fn a_stopped_fleet_costs_a_job_one_attempt() {
    let mut world = World::new();
    let workers = Vec::from_iter((0..5).map(|_| {
        let worker = world.client(1);
        world.call(worker, JOBS.claim(1, Ticks::new(9 * LEASE))).unwrap();
        world.advance(11);
        worker
    }));
    let job = world.on_member(0, JOBS.push(7)).unwrap();
    world.advance(12);
    // They fall silent in the order of their claims.
    for worker in workers {
        world.clients[worker].is_paused = true;
        world.advance(11);
    }
    world.advance(2 * LEASE);
    let status = world.members[0].node.jobs(&JOBS).get(job).unwrap();
    assert_eq!((status.state, status.attempts), (JobState::Ready, 1));
}

#[test]
fn a_delayed_update_starts_no_expired_attempt() {
    let mut world = World::new();
    let client = world.client(1);
    let claim = world.call(client, JOBS.claim(1, Ticks::new(10))).unwrap();
    let link = world.link(client);
    world.held_updates.insert(link);
    world.on_member(0, JOBS.push(7)).unwrap();
    world.advance(25);
    world.held_updates.clear();
    world.deliver();
    world.step_client(client);
    assert!(world.view(client).jobs(&JOBS).is_waiting(claim));
    world.settle();
    assert!(world.view(client).jobs(&JOBS).own_claims().next().is_none());

    let claim = world.call(client, JOBS.claim(1, Ticks::new(100))).unwrap();
    world.held_updates.insert(link);
    world.advance(40);
    let job = world.view(client).jobs(&JOBS).claimed(claim).next().expect("it has the job");
    assert_eq!((job.value, job.attempt, job.time_left), (Ok(7), 2, Ticks::new(60)));
}

/// The gateway then compares only the collections that were edited.
#[test]
fn a_client_with_many_locks_learns_of_each_change_of_its_holdings() {
    let mut world = World::new();
    let (client, other) = (world.client(1), world.client(2));
    for number in 0..20 {
        let lock = Lock::<u8>::named(format!("lock {number}")).unwrap();
        world.call(client, lock.acquire(0)).unwrap();
    }

    let first = world.call(other, SEAT.acquire(1)).unwrap();
    let second = world.call(client, SEAT.acquire(2)).unwrap();
    world.call(other, SEAT.release(first)).unwrap();
    world.until(|world| world.view(client).lock(&SEAT).fence(second).is_some());
    world.call(client, SEAT.release(second)).unwrap();
    assert!(!world.view(client).lock(&SEAT).contains(second));

    let claim = world.call(client, JOBS.claim(1, Ticks::new(1_000))).unwrap();
    let job = world.call(other, JOBS.push(7)).unwrap();
    world.until(|world| world.view(client).jobs(&JOBS).attempt(claim).is_some());
    world.call(other, JOBS.remove(job)).unwrap();
    world.until(|world| world.view(client).jobs(&JOBS).attempt(claim).is_none());

    world.call(client, ONLINE.set(1, ())).unwrap();
    assert!(world.view(client).owns_any(CollectionKind::Map));
    world.call(client, ONLINE.delete(1)).unwrap();
    assert!(!world.view(client).owns_any(CollectionKind::Map));
}
