//! Whom a gateway admits, and whom it disconnects.

use std::time::Duration;

use hamok::clients::{ClientInput, GatewayInput, GatewayOutput, Goodbye, Rights};
use hamok::codecs::Bytes;
use hamok::operating::ProblemKind;
use hamok::{Collection, Map, Ticks};
use proptest::prelude::{any, prop, proptest};

use super::{LEASE, Member, World, patient};

const BLOBS: Map<u8, String> = Map::new("blobs");

/// `["Hello", [1], "token"]`
const HELLO: &[u8] = b"\x83\x65Hello\x81\x01\x65token";
/// `["Resume", 0, [], null]`
pub(super) const RESUME: &[u8] = b"\x84\x66Resume\x00\x80\xf6";

impl World {
    /// Opens a connection without a client to the second member. Returns what the gateway sends for the last frame.
    pub(super) fn send_raw(&mut self, frames: &[&[u8]]) -> Vec<u8> {
        let (id, client) = (self.links.len() as u64, self.start_client(0, "token"));
        self.clients[client].is_paused = true;
        let id = id + 1;
        self.links.push((client, 0, 1));
        self.to_gateways.push_back((id, GatewayInput::Opened(id)));
        for frame in frames {
            self.clients[client].inputs.clear();
            self.to_gateways.push_back((id, GatewayInput::Received(id, Bytes::copy_from(frame))));
            self.advance(1);
        }
        let received = self.clients[client].inputs.iter();
        received
            .flat_map(|it| {
                if let ClientInput::Received(0, frame) = it { frame.to_vec() } else { Vec::new() }
            })
            .collect()
    }
}

#[test]
fn the_bytes_of_the_protocol_remain() {
    let mut world = World::new();
    // Two calls with further elements: one with an unknown method, and the length of the map "m".
    let unknown = b"\x82\x64Call\x86\x07\xf6\xf6\x80\x82\x63New\x81\x01\x09";
    let length = b"\x83\x64Call\x85\x08\xf6\xf6\x80\x82\x64Read\x83\x63Map\x61m\x81\x63Len\xf4";
    let replies = world.send_raw(&[HELLO, RESUME, &[&unknown[..], length].concat()]);
    insta::assert_snapshot!(replies.escape_ascii(), @r"\x83eReply\x07\x82kNotExecuted\x81mNotForClients\x82cEnd\x86\x03\x00\xf6\x00\t\x00\x83eReply\x08\x83dDone\x03\x82eCount\x00\x82cEnd\x86\x03\x00\xf6\x00\t\x00");
    assert_eq!(world.goodbyes, []);
}

#[test]
fn a_client_names_the_cause_of_a_lasting_outage() {
    let mut world = World::new();
    let client = world.client(1);
    world.holds_checks = true;
    world.move_to(client, 1);
    world.advance(40);
    assert_eq!(world.view(client).status().problem, None);

    world.advance(120);
    let problem = world.view(client).status().problem.unwrap();
    assert_eq!(problem.kind(), ProblemKind::Waiting);
    assert!(problem.to_string().ends_with("the server cannot serve clients now"), "{problem}");

    world.holds_checks = false;
    world.until(|it| it.view(client).status().ready);
    assert_eq!(world.view(client).status().problem, None);
}

#[test]
fn a_connection_that_breaks_the_rules_is_closed() {
    let nested = [&b"\x84\x65Hello\x81\x01\x60"[..], &[0x81; 4_000]].concat();
    let cases: [(&[&[u8]], _); 7] = [
        (&[b"\x83\x65Hello\x81\x01\x65wrong"], Goodbye::Unauthorized),
        (&[b"\x83\x65Hello\x81\x02\x65token"], Goodbye::Incompatible),
        (&[RESUME], Goodbye::Malformed),
        (&[HELLO, HELLO], Goodbye::Malformed),
        (&[&nested], Goodbye::Malformed),
        (
            &[&[&b"\x83\x65Hello\x81\x01\x79\x10\x00"[..], &[b'x'; 4096]].concat()],
            Goodbye::Malformed,
        ),
        (&[], Goodbye::TimedOut),
    ];
    for (frames, reason) in cases {
        let mut world = World::new();
        world.send_raw(frames);
        world.advance(130);
        assert_eq!(
            (&world.goodbyes, world.members[1].gateway.status().clients),
            (&vec![reason], 0)
        );
    }
}

#[test]
fn idle_sockets_keep_nobody_out() {
    let mut world = World::with(|_, gateway| gateway.max_clients = 2);
    let client = world.client(1);
    for _ in 0..3 {
        world.send_raw(&[]);
    }
    world.client(1);
    assert_eq!(
        world.goodbyes.iter().filter(|it| **it == Goodbye::Overloaded).count(),
        4,
        "one is on the first member"
    );
    assert_eq!(world.clients[client].goodbyes, []);
}

#[test]
fn a_client_with_too_many_calls_is_closed() {
    let mut world = World::new();
    let sync = b"\x82\x64Call\x85\x08\xf6\xf6\x80\x82\x64Read\x81\x67Nothing";
    world.send_raw(&[HELLO, RESUME, &sync.repeat(4_000), &sync.repeat(4_200)]);
    assert_eq!(
        (&world.goodbyes, world.members[1].gateway.status().calls),
        (&vec![Goodbye::Overloaded], 4_000 + 4_098)
    );
}

#[test]
fn a_client_that_stops_reading_is_disconnected_and_delays_nobody() {
    for (own, total) in [(50_000, u64::MAX), (u64::MAX, 25_000)] {
        let mut world =
            World::with(|_, it| (it.max_waiting_bytes, it.max_total_waiting_bytes) = (own, total));
        let (slow, other) = (world.client(1), world.client(1));
        [slow, other].into_iter().for_each(|client| world.call(client, BLOBS.follow()).unwrap());
        world.held_updates.insert(world.link(slow));
        let begun = world.now;
        for key in 0..20 {
            world.call(other, BLOBS.set(key, "x".repeat(5_000))).unwrap();
            assert!(world.members[1].gateway.status().waiting_bytes <= 30_000);
        }
        assert_eq!((&world.goodbyes, world.now), (&vec![Goodbye::TooSlow], begun));
        world.events(slow);
        assert_eq!(world.view(slow).map(&BLOBS).len(), 20);
    }
}

#[test]
fn a_client_that_has_missed_more_than_may_wait_for_all_gets_the_contents() {
    let mut world = World::with(|_, settings| settings.max_total_waiting_bytes = 25_000);
    let client = world.client(1);
    world.call(client, BLOBS.follow()).unwrap();
    world.held_updates.insert(world.link(client));
    for key in 0..60 {
        world.on_member(1, BLOBS.set(key, "x".repeat(5_000))).unwrap();
    }

    world.events(client);
    assert_eq!(world.view(client).map(&BLOBS).len(), 60);
    assert_eq!(world.goodbyes, [Goodbye::TooSlow]);
    assert_eq!(world.members[1].gateway.status().reloads, 1);
}

#[test]
fn a_client_gets_the_reason_also_while_another_frame_is_being_written() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, BLOBS.follow()).unwrap();
    world.held_updates.insert(world.link(client));
    world.on_member(1, BLOBS.set(1, "x")).unwrap();
    world.until(|it| !it.to_clients.is_empty());
    world.members[1].gateway.accept(world.now, GatewayInput::Disconnect("program".into()));
    world.held_updates.clear();
    world.settle();
    assert_eq!(world.clients[client].goodbyes, [Goodbye::Expired]);
}

#[test]
fn a_member_that_loads_a_snapshot_disconnects_its_clients() {
    let mut world =
        World::with(|config, _| (config.max_log_entries, config.trailing_log_bytes) = (10, 1));
    let client = world.client(2);
    world.call(client, BLOBS.follow()).unwrap();
    world.members[2].is_isolated = true;
    (0..60).for_each(|key| drop(world.on_member(0, BLOBS.set(key, "x"))));
    world.members[2].is_isolated = false;
    world.events(client);
    assert_eq!(world.clients[client].goodbyes, [Goodbye::Unavailable]);
    assert_eq!(world.view(client).map(&BLOBS).len(), 60);
}

#[test]
fn a_client_stays_with_its_first_group() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, BLOBS.set(1, "x")).unwrap();
    let mut other = World::with(|config, _| config.incarnation = 8.into());
    std::mem::swap(&mut world.members, &mut other.members);
    world.move_to(client, 1);
    assert!(
        world.call(client, patient(BLOBS.set(2, "x")).with_timeout(Ticks::new(LEASE))).is_err()
    );
    assert_eq!(world.clients[client].goodbyes[1], Goodbye::WrongGroup);
    assert_eq!(
        world.view(client).status().problem.map(|it| it.kind()),
        Some(ProblemKind::WrongGroup)
    );
    assert_eq!(world.members[1].node.collections().count(), 0);
}

#[test]
fn at_most_64_tokens_are_checked_at_a_time() {
    let mut world = World::new();
    let (super::Member { gateway, node, .. }, now) = (&mut world.members[0], Duration::ZERO);
    let mut checked = |input: GatewayInput| {
        let mut outputs = Vec::new();
        gateway.accept(now, input);
        gateway.flush(now, node, &mut outputs);
        outputs.iter().filter(|it| matches!(it, GatewayOutput::Authenticate(..))).count()
    };
    let greet = |id| [GatewayInput::Opened(id), GatewayInput::Received(id, HELLO.into())];
    assert_eq!((0..70).flat_map(greet).map(&mut checked).sum::<usize>(), 64);
    assert_eq!(checked(GatewayInput::Authenticated(3, None)), 1);
}

proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(32))]

    /// The damage mostly leaves a frame readable up to its place, so it reaches the inner decoders.
    #[test]
    fn damaged_frames_cause_no_panic(damage in prop::collection::vec(any::<(prop::sample::Index, u8)>(), 20)) {
        let mut world = World::new();
        let client = world.client(1);
        world.call(client, BLOBS.follow()).unwrap();
        for (number, (place, byte)) in damage.into_iter().enumerate() {
            let link = world.link(client);
            if number % 2 == 0 { &mut world.held_calls } else { &mut world.held_updates }.insert(link);
            world.request(client, BLOBS.owned().set(byte, "x"));
            let calls = world.to_gateways.iter_mut().filter_map(|(_, it)| if let GatewayInput::Received(_, it) = it { Some(it) } else { None });
            let updates = world.to_clients.iter_mut().filter_map(|(_, it)| if let ClientInput::Received(_, it) = it { Some(it) } else { None });
            for frame in calls.chain(updates) {
                let mut bytes = frame.to_vec();
                *place.get_mut(&mut bytes) = byte;
                *frame = bytes.into();
            }
            (world.held_calls, world.held_updates) = Default::default();
            world.advance(8);
        }
    }
}

#[test]
fn a_client_that_does_not_ping_gets_updates() {
    let mut world = World::new();
    let client = world.client(1);
    world.clients[client].is_paused = true;
    world.advance(LEASE * 2 / 3);
    assert_eq!(world.clients[client].inputs.len(), 2);
}

#[test]
fn a_transaction_that_no_handle_would_create_is_refused() {
    let pop = b"\x82\x64Call\x85\x01\xf6\xf6\x80\x82\x6bTransaction\x82\x80\x81\x82\x61q\x82\x65Queue\x82\x63Pop\x19\x04\x01";
    let reply = World::new().send_raw(&[HELLO, RESUME, pop]).escape_ascii().to_string();
    assert!(reply.contains("TooManyItems"), "{reply}");
}

#[test]
fn tokens_that_wait_for_their_check_keep_nobody_out() {
    let mut world = World::with(|_, settings| settings.max_clients = 8);
    for id in 100..108 {
        let gateway = &mut world.members[1].gateway;
        gateway.accept(world.now, GatewayInput::Opened(id));
        gateway.accept(world.now, GatewayInput::Received(id, HELLO.into()));
    }
    let (super::Member { gateway, node, .. }, mut outputs) = (&mut world.members[1], Vec::new());
    gateway.accept(world.now + super::TICK, GatewayInput::Opened(108));
    gateway.flush(world.now + super::TICK, node, &mut outputs);
    assert!(outputs.contains(&GatewayOutput::Close(100, Goodbye::Overloaded)), "{outputs:?}");
}

#[test]
fn a_connection_with_a_reused_number_gets_neither_former_replies_nor_former_rights() {
    let mut world = World::new();
    let client = world.client(1);
    let number = world.link(client);
    world.members[1].is_isolated = true;
    world.request(client, hamok::sync());
    world.clients[client].is_paused = true;

    world.members[1].gateway.accept(world.now, GatewayInput::Opened(number));
    world.members[1].is_isolated = false;
    world.advance(60);
    let Member { gateway, node, .. } = &mut world.members[1];
    assert_eq!(gateway.status().clients, 1);
    assert_eq!(gateway.status().waiting_bytes, 0);

    let mut outputs = Vec::new();
    gateway.accept(world.now, GatewayInput::Received(number, HELLO.into()));
    gateway.flush(world.now, node, &mut outputs);
    gateway.accept(world.now, GatewayInput::Opened(number));
    gateway.accept(world.now, GatewayInput::Received(number, HELLO.into()));
    gateway.accept(world.now, GatewayInput::Authenticated(number, Some(Rights::trusted("first"))));
    gateway.flush(world.now, node, &mut outputs);

    let check = GatewayOutput::Authenticate(number, "token".into());
    assert_eq!(outputs, [check.clone(), check], "the second connection gets no welcome");
}
