//! The limits of a user.

use hamok::clients::{AtMost, Goodbye, Rights};
use hamok::results::Denial;
use hamok::{Collection, Failure, Map, NotExecuted, Queue};

use super::connections::RESUME;
use super::{World, denied};

const BLOBS: Map<(u8, u16), String> = Map::new("blobs");
const HELLO: &[u8] = b"\x83\x65Hello\x81\x01\x63ada";

fn start() -> (World, usize) {
    let mut world = World::new();
    world.on_member(0, BLOBS.build_index()).unwrap();
    let guest = world.guest("ada", Rights::user("ada").write(&BLOBS, AtMost(1_000)));
    (world, guest)
}

#[test]
fn the_rate_counts_the_keys_of_all_connections_of_a_user() {
    let (mut world, guest) = start();
    let keys = |count| BLOBS.read_all((0..count).map(|it| (0, it)));
    let too_many = NotExecuted::TooManyItems { count: 201, limit: 200 };
    assert_eq!(world.call(guest, keys(201)), Err(Failure::NotExecuted(too_many)));
    let (second, other) =
        (world.connect(1, "ada"), world.guest("bob", Rights::user("bob").read(&BLOBS)));
    assert!(world.call(guest, keys(200)).is_ok());
    assert_eq!(world.call(second, keys(5)), denied(Denial::TooFast));
    assert!(world.call(other, keys(200)).is_ok());
    world.advance(20);
    assert_eq!(world.call(second, keys(101)), denied(Denial::TooFast));
    assert!(world.call(second, keys(99)).is_ok());
    assert_eq!(world.members[1].gateway.status().denied, 3);
}

#[test]
fn large_calls_results_and_contents_are_limited() {
    let (mut world, guest) = start();
    let is_too_large = |result, most| matches!(result, Err(Failure::NotExecuted(NotExecuted::TooLarge { limit, .. })) if limit == most);
    assert!(world.call(guest, BLOBS.set((0, 0), "x".repeat(16_000))).is_ok());
    assert!(is_too_large(
        world.call(guest, BLOBS.set((0, 0), "x".repeat(16_400))).map(drop),
        16_384
    ));
    // A client that ignores the limit.
    let value = [&b"\x82\x64Call\x85\x01\xf6\xf6\x80\x82\x64Read\x83\x63Map\x65blobs\x82\x63Get\x81\x59\x41\x00"[..], &[0; 0x4100]];
    assert!(
        world
            .send_raw(&[HELLO, RESUME, &value.concat()])
            .escape_ascii()
            .to_string()
            .contains("TooLarge")
    );

    (0..9).for_each(|number| drop(world.on_member(0, BLOBS.set((1, number), "x".repeat(500_000)))));
    let (small, large) = (BLOBS.prefix(0).unwrap(), BLOBS.prefix(1).unwrap());
    assert_eq!(world.call(guest, small.follow()), Ok(()));
    assert!(is_too_large(world.call(guest, large.follow()), 4 << 20));
    assert!(is_too_large(world.call(guest, BLOBS.follow()), 4 << 20));
    assert!(is_too_large(world.call(guest, large.read()).map(drop), 2 << 20));
    assert_eq!(
        world.call(guest, BLOBS.read_all((0..20).map(|it| (0, it)))),
        denied(Denial::TooFast)
    );
}

#[test]
fn connections_and_follows_are_limited() {
    let (mut world, guest) = start();
    let follows =
        Vec::from_iter((0..65).map(|it| world.call(guest, BLOBS.prefix(it).unwrap().follow())));
    assert_eq!(follows[63..], [Ok(()), denied(Denial::TooMany)]);

    let last = (0..16).map(|_| world.start_client(1, "ada")).last().unwrap();
    assert_eq!(world.clients[last].goodbyes, [Goodbye::Denied(Denial::TooMany)]);
    assert_eq!(world.members[1].gateway.status().clients, 16);
}

#[test]
fn a_user_cannot_reconnect_without_limit() {
    let (mut world, _) = start();
    for _ in 0..48 {
        let client = world.start_client(1, "ada");
        world.move_to(client, 0);
        world.clients[client].is_paused = true;
    }
    assert_eq!(world.goodbyes, [Goodbye::Denied(Denial::TooFast)]);
}

#[test]
fn some_connections_are_reserved_for_trusted_clients() {
    let mut world = World::with(|_, settings| settings.max_clients = 8);
    world.rights.insert("ada", Rights::user("ada"));
    for _ in 0..8 {
        world.start_client(1, "ada");
    }
    assert_eq!(world.goodbyes, [Goodbye::Denied(Denial::TooMany)]);
    world.clients[7].is_paused = true;
    world.client(1);
}

#[test]
fn a_flood_or_a_frame_that_is_too_large_ends_the_connection() {
    let ping = b"\x82\x64Ping\x01";
    for (frame, reason) in [
        (ping.repeat(300), None),
        (ping.repeat(500), Some(Goodbye::Denied(Denial::TooFast))),
        (ping.repeat(19_000), Some(Goodbye::Malformed)),
    ] {
        let (mut world, _) = start();
        world.send_raw(&[HELLO, RESUME, &frame]);
        assert_eq!(world.goodbyes.pop(), reason);
    }
}

#[test]
fn a_limited_session_stores_few_results() {
    let mut world = World::new();
    let queue = Queue::<String>::new("queue");
    let guest = world.guest("ada", Rights::user("ada").pop(&queue));
    world.on_member(0, queue.push_all([4_200, 3_900, 4_200].map(|it| "x".repeat(it)))).unwrap();
    assert!(world.call(guest, queue.pop()).is_ok());
    for (member, is_stored) in [(2, true), (1, false)] {
        world.held_updates.insert(world.link(guest));
        let pending = world.request(guest, super::patient(queue.pop()));
        world.move_to(guest, member);
        let lost = Failure::Unknown(hamok::Unknown::ResultUnavailable);
        assert_eq!(world.result(pending).err(), (!is_stored).then_some(lost));
    }
}

#[test]
fn follows_that_arrive_together_are_not_read_beyond_the_rate() {
    let (mut world, guest) = start();
    (0..9).for_each(|number| drop(world.on_member(0, BLOBS.set((1, number), "x".repeat(500_000)))));
    world.held_calls.insert(world.link(guest));
    let pending =
        Vec::from_iter((0..100).map(|_| world.request(guest, BLOBS.prefix(1).unwrap().follow())));
    world.held_calls.clear();
    let results = pending.into_iter().map(|it| world.result(it));
    assert_eq!(results.filter(|it| *it != denied(Denial::TooFast)).count(), 2);
}

#[test]
fn a_connection_opens_one_lease() {
    let open =
        |id: u8| [&b"\x82\x64Call\x85"[..], &[id], b"\xf6\xf6\x80\x81\x6cOpenOwnLease"].concat();
    let (together, later) = ([open(1), open(2)].concat(), open(3));
    for frames in [&[HELLO, RESUME, &together][..], &[HELLO, RESUME, &open(1), &later]] {
        let mut world = start().0;
        assert!(world.send_raw(frames).escape_ascii().to_string().contains("TooMany"));
        assert_eq!(world.members[1].gateway.status().leases, 1);
    }
}

#[test]
fn a_command_waits_for_each_denied_one_before_it() {
    let (mut world, guest) = start();
    world.call(guest, BLOBS.set((0, 0), "")).unwrap();
    let (link, other) = (world.link(guest), Queue::<u8>::new("other"));
    // The client gets the first denial, but not the second one, before it makes a further call.
    world.held_updates.insert(link);
    let denials = [1, 2].map(|it| world.request(guest, other.push(it)));
    let (_, first) = world.to_clients.pop_front().unwrap();
    world.clients[guest].inputs.push(first);
    world.settle();
    let before = world.members[0].node.status().last;
    let last = world.request(guest, BLOBS.set((0, 1), ""));
    assert_eq!(world.members[0].node.status().last, before, "the group would skip it");
    world.held_updates.clear();
    world.members[1].gateway.accept(world.now, hamok::clients::GatewayInput::Sent(link));
    assert_eq!(
        denials.map(|it| world.result(it)),
        [denied(Denial::NoRight), denied(Denial::NoRight)]
    );
    assert_eq!(world.result(last), Ok(None));
}
