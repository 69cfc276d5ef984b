//! Large values on a slow link.

use std::time::Duration;

use hamok::clients::{AtMost, Goodbye, Rights};
use hamok::events::Event;
use hamok::{Collection, Failure, Jobs, Lock, Map, Ticks, Unknown};

use super::connections::RESUME;
use super::slow_link::BYTES_PER_SECOND;
use super::{LEASE, World};

const BLOBS: Map<u8, String> = Map::new("blobs");
const UPLOADS: Map<u8, String> = Map::new("uploads");
const SEAT: Lock<u8> = Lock::new("seat");
const JOBS: Jobs<u8> = Jobs::new("jobs");

/// The time that the link needs for one value.
const TRANSFER: Duration = Duration::from_secs(30);

fn large() -> String {
    "x".repeat(BYTES_PER_SECOND as usize * TRANSFER.as_secs() as usize)
}

#[test]
fn a_client_keeps_its_lock_while_it_loads_and_stores_at_the_speed_of_its_link() {
    let limited = Rights::user("ada")
        .read(&BLOBS)
        .write(&UPLOADS, AtMost(9))
        .lock(&SEAT, AtMost(1))
        .configure(|limits| limits.call_bytes = 1 << 20);

    for rights in [Rights::trusted("ada"), limited] {
        let mut world = World::new();
        world.on_member(0, BLOBS.set(1, large())).unwrap();
        world.slow_down();
        let client = world.guest("ada", rights);
        let request = world.call(client, super::patient(SEAT.acquire(1))).unwrap();

        // All these calls have the default timeout of 2.5 s.
        let begun = world.now;
        assert_eq!(world.call(client, BLOBS.read(1)), Ok(Some(large())));
        world.call(client, UPLOADS.set(1, large())).unwrap();
        assert!(world.now - begun < 2 * TRANSFER * 5 / 4, "{:?}", world.now - begun);

        let download = world.request(client, BLOBS.follow());
        let upload = world.request(client, UPLOADS.set(2, large()));
        world.result(download).unwrap();
        world.result(upload).unwrap();

        assert_eq!(world.clients[client].goodbyes, []);
        assert!(!world.clients[client].events.contains(&Event::LocksUncertain));
        assert!(world.view(client).lock(&SEAT).fence(request).is_some());
    }
}

#[test]
fn a_long_first_update_keeps_the_lock() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, SEAT.acquire(1)).unwrap();
    world.call(client, BLOBS.follow()).unwrap();

    world.slow_down();
    world.move_to(client, 2);
    world.on_member(0, BLOBS.set(1, large())).unwrap();
    world.until(|world| world.view(client).status().ready);

    assert_eq!(world.view(client).map(&BLOBS).len(), 1);
    assert_eq!(world.clients[client].goodbyes.len(), 1);
    assert!(!world.clients[client].events.contains(&Event::LocksUncertain));
}

#[test]
fn no_ping_overtakes_a_long_resume() {
    let mut world = World::new();
    let client = world.client(1);
    for number in 0..200 {
        let map = Map::<u8, u8>::named(format!("{number:250}")).unwrap();
        world.call(client, map.follow()).unwrap();
    }

    world.slow_down();
    world.move_to(client, 2);
    world.until(|world| world.view(client).status().ready);
    assert_eq!(world.clients[client].goodbyes.len(), 1);
}

#[test]
fn a_timeout_that_the_program_has_set_passes_during_a_transfer() {
    let mut world = World::new();
    let client = world.client(1);
    world.slow_down();

    let begun = world.now;
    let result = world.call(client, BLOBS.set(1, large()).with_timeout(Ticks::new(100)));
    assert_eq!(result, Err(Failure::Unknown(Unknown::TimedOut)));
    assert_eq!(world.now - begun, Duration::from_secs(5));
}

#[test]
fn a_transfer_from_a_member_without_a_majority_extends_neither_guard_nor_connection() {
    let mut world = World::new();
    let client = world.client(1);
    world.on_member(0, BLOBS.set(1, large())).unwrap();
    let request = world.call(client, SEAT.acquire(1)).unwrap();
    world.slow_down();
    world.request(client, BLOBS.follow());
    world.advance(40);

    world.members[1].is_isolated = true;
    world.advance(LEASE * 7 / 13);
    assert_eq!(world.view(client).lock(&SEAT).fence(request), None);
    assert_eq!(world.clients[client].goodbyes.first(), Some(&Goodbye::TimedOut));
}

#[test]
fn an_early_pong_starts_no_job_that_has_expired_behind_a_transfer() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, BLOBS.follow()).unwrap();
    let claim = world.call(client, JOBS.claim(1, Ticks::new(10))).unwrap();

    world.slow_down();
    world.on_member(0, JOBS.push(7)).unwrap();
    world.on_member(0, BLOBS.set(1, large())).unwrap();
    world.until(|world| {
        let view = world.view(client);
        assert_eq!(view.jobs(&JOBS).claimed(claim).count(), 0);
        !view.jobs(&JOBS).is_waiting(claim)
    });
    assert_eq!(world.view(client).map(&BLOBS).len(), 1);
}

#[test]
fn a_piece_or_an_acknowledgement_that_breaks_the_rules_ends_the_connection() {
    const FIRST: &[u8] = b"\x83\x65Hello\x81\x01\x63ada";
    const SECOND: &[u8] = b"\x83\x65Hello\x82\x01\x02\x63ada";
    const PIECE: &[u8] = b"\x83\x65Piece\x47\x82\x64Ping\x01\xf5";
    let nested = [b"\x83\x65Piece\x50", PIECE, b"\xf5"].concat();
    let long = [&b"\x83\x65Piece\x59\xf0\x00"[..], &vec![0; 0xf000], b"\xf4"].concat();

    let cases: [(&[&[u8]], bool); 9] = [
        (&[SECOND, RESUME, PIECE], true),
        (&[SECOND, RESUME, &long, &long], true),
        (&[SECOND, RESUME, &long, &long, &long], false),
        (&[PIECE], false),
        (&[FIRST, RESUME, PIECE], false),
        (&[SECOND, RESUME, &nested], false),
        (&[SECOND, RESUME, b"\x83\x65Piece\x40\xf4"], false),
        (&[SECOND, RESUME, b"\x82\x63Ack\x00"], false),
        (&[SECOND, RESUME, b"\x82\x63Ack\x01"], false),
    ];
    for (number, (frames, is_valid)) in cases.into_iter().enumerate() {
        let mut world = World::new();
        world.rights.insert("ada", Rights::user("ada"));
        world.send_raw(frames);
        let expected: &[Goodbye] = if is_valid { &[] } else { &[Goodbye::Malformed] };
        assert_eq!(world.goodbyes, expected, "case {number}");
    }
}

#[test]
fn a_client_keeps_its_lease_if_its_link_slows_down_with_a_large_window() {
    let mut world = World::new();
    let client = world.client(1);
    let request = world.call(client, SEAT.acquire(1)).unwrap();
    world.call(client, BLOBS.set(1, large())).unwrap();

    world.slow_down();
    world.call(client, super::patient(BLOBS.set(2, large()))).unwrap();
    assert_eq!(world.clients[client].goodbyes, [Goodbye::TimedOut]);
    assert!(world.view(client).lock(&SEAT).fence(request).is_some());
}
