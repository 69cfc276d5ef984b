//! The share that one user has of the budget of results, across services.

use hamok::clients::{AtMost, Rights};
use hamok::internal::RoomFor;
use hamok::operating::set_state_limit;
use hamok::{Collection, Failure, Jobs, Refusal, Service, Ticks};

use super::World;

const SERVICES: [Service<u8, String>; 6] =
    [service("a"), service("b"), service("c"), service("d"), service("e"), service("f")];
const BUDGET: u64 = 20_000;
const FULL: Failure = Failure::Refused(Refusal::ResultsFull { limit: BUDGET });
const TIME: Ticks = Ticks::new(500);

const fn service(name: &'static str) -> Service<u8, String> {
    Service::new(Jobs::new(name))
}

/// Returns a group and two limited users.
fn start() -> (World, [usize; 2]) {
    let mut world = World::new();
    world.on_member(0, set_state_limit(Some(5 * BUDGET))).unwrap();

    let users = ["eve", "ada"].map(|user| {
        let mut rights = Rights::user(user);
        for service in &SERVICES {
            rights = rights.request(service, AtMost(50)).push(service.jobs(), AtMost(50));
        }
        world.guest(user, rights)
    });
    (world, users)
}

/// Answers the next job of a service. Removes that job if its result is refused.
fn answer(world: &mut World, service: &Service<u8, String>) -> Result<bool, Failure> {
    let claim = world.on_member(0, service.jobs().claim(1, TIME)).unwrap();
    let job = world.members[0].node.jobs(service.jobs()).claimed(claim).next().unwrap();

    let stored = world.on_member(0, service.complete(job.receipt, "x".repeat(3_000)));
    world.on_member(0, service.jobs().remove(job.receipt.job())).unwrap();
    stored
}

fn request(world: &mut World, user: usize, service: &Service<u8, String>) -> Result<bool, Failure> {
    world.call(user, service.request(0, TIME))?;
    answer(world, service)
}

fn ask(world: &mut World, user: usize, service: &Service<u8, String>) -> Result<bool, Failure> {
    world.call(user, service.ask(0))?;
    answer(world, service)
}

fn used(world: &World) -> u64 {
    world.members[0].node.status().load.job_result_bytes
}

#[test]
fn the_unread_results_of_a_limited_user_leave_room_for_others() {
    for leave_result in [request, ask] {
        let (mut world, [eve, ada]) = start();
        for service in &SERVICES {
            while leave_result(&mut world, eve, service).is_ok() {}
        }

        assert!(used(&world) <= BUDGET * 4 / 5, "{}", used(&world));
        assert_eq!(request(&mut world, ada, &SERVICES[0]), Ok(true));
    }
}

#[test]
fn the_expired_requests_of_a_limited_user_leave_room_for_others() {
    let (mut world, [eve, ada]) = start();
    for service in &SERVICES {
        for _ in 0..50 {
            _ = world.call(eve, service.request(0, TIME));
        }
    }
    world.advance(TIME.get() + 50);

    assert!(used(&world) > BUDGET / 4, "{}", used(&world));
    assert_eq!(request(&mut world, ada, &SERVICES[0]), Ok(true));
}

#[test]
fn a_share_outlasts_a_snapshot_and_is_free_again_without_its_queue() {
    let (mut world, [eve, _]) = start();
    let [first, second, ..] = &SERVICES;
    while request(&mut world, eve, first).is_ok() {}

    world.on_member(2, hamok::operating::take_snapshot()).unwrap();
    world.advance(20);
    world.restart(2);
    world.advance(60);

    // Each member decides by itself whether these requests have room.
    while world.call(eve, second.request(0, TIME)).is_ok() {}
    assert_eq!(world.call(eve, second.jobs().read_room(RoomFor::Request)), Err(FULL));
    world.advance(20);
    assert_eq!(world.members[2].node.status().digest, world.members[0].node.status().digest);

    world.on_member(0, first.jobs().drop_collection()).unwrap();
    assert_eq!(request(&mut world, eve, second), Ok(true));
}

#[test]
fn the_unread_results_of_a_trusted_user_do_not_block_its_other_services() {
    let (mut world, _) = start();
    let program = world.client(0);
    while request(&mut world, program, &SERVICES[0]).is_ok() {}
    assert_eq!(request(&mut world, program, &SERVICES[1]), Ok(true));
}
