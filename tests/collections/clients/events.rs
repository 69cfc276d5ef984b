//! Clients publish to each other, whatever the programs of their members subscribe to.

use hamok::clients::Rights;
use hamok::events::Event;
use hamok::{Collection, Emitter, Failure, Map, NodeId, Refusal};

use super::World;

const CHAT: Emitter<u8> = Emitter::new("chat");
const RELAYS: Emitter<()> = Emitter::new("\0relays");
/// The ticks after which an unused relay has ended.
const LINGER: u64 = 1_260;

fn payloads(world: &mut World, client: usize) -> Vec<u8> {
    let mut payloads = Vec::new();
    for event in world.events(client) {
        if let Event::Emitted(emission) = event {
            payloads.push(CHAT.emitted(&emission).unwrap().unwrap().payload);
        }
    }
    payloads
}

fn relays(world: &World) -> Vec<NodeId> {
    world.members[0].node.emitter(&RELAYS).subscribers("chat")
}

#[test]
fn the_subscription_or_the_follow_of_a_client_suffices_on_each_member() {
    let mut world = World::new();
    let subscriber = world.guest("ada", Rights::user("ada").read(&CHAT));
    let follower = world.client(2);
    assert_eq!(world.call(subscriber, CHAT.subscribe("said", ())), Ok(true));
    world.call(follower, CHAT.follow()).unwrap();

    for member in 0..3 {
        let publisher = world.client(member);
        let delivered = world.call(publisher, CHAT.publish("said", 1)).unwrap();
        assert!(
            delivered.received.is_empty() && delivered.unanswered.is_empty(),
            "no program has subscribed"
        );
        assert_eq!(world.call(publisher, CHAT.notify("said", 2)), Ok(0));
        world.on_member(member, CHAT.publish("other", 3)).unwrap();

        assert_eq!(payloads(&mut world, subscriber), [1, 2]);
        assert_eq!(payloads(&mut world, follower), [1, 2, 3]);
    }
}

#[test]
fn the_program_of_the_member_neither_repeats_nor_ends_the_events_of_a_client() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, CHAT.subscribe("said", ())).unwrap();
    let expect_programs = |world: &mut World, count: usize| {
        let delivered = world.on_member(0, CHAT.publish("said", 7)).unwrap();
        assert_eq!(delivered.received.len(), count);
        assert_eq!(payloads(world, client), [7]);
    };

    assert_eq!(world.on_member(1, CHAT.subscribe("said", ())), Ok(true));
    expect_programs(&mut world, 1);
    assert_eq!(world.on_member(1, CHAT.clear()), Ok(1));
    expect_programs(&mut world, 0);
    world.on_member(1, CHAT.subscribe("said", ())).unwrap();
    world.on_member(1, CHAT.close()).unwrap();
    expect_programs(&mut world, 0);
}

#[test]
fn a_subscription_moves_with_its_client_and_unused_relays_end() {
    for rights in [Rights::trusted("ada"), Rights::user("ada").read(&CHAT)] {
        let mut world = World::new();
        let client = world.guest("ada", rights);
        world.call(client, CHAT.subscribe("said", ())).unwrap();

        world.move_to(client, 2);
        world.clients[client].is_paused = true;
        world.advance(LINGER);
        assert_eq!(relays(&world), []);

        world.clients[client].is_paused = false;
        world.until(|world| world.view(client).status().ready);
        world.on_member(0, CHAT.publish("said", 1)).unwrap();
        assert_eq!(payloads(&mut world, client), [1]);

        world.on_member(0, RELAYS.drop_collection()).unwrap();
        world.advance(LINGER);
        assert_eq!(relays(&world), [NodeId::new(2)]);

        world.call(client, CHAT.unsubscribe("said")).unwrap();
        world.restart(2);
        world.advance(80);
        assert_eq!(relays(&world), []);
    }
}

#[test]
fn without_a_relay_a_client_needs_the_subscription_of_its_member() {
    let mut world = World::new();
    let map = Map::<u8, u8>::new("\0relays");
    world.on_member(0, map.set(1, 1)).unwrap();
    let wrong_kind = Failure::Refused(Refusal::WrongKind { actual: map.kind() });

    let client = world.client(1);
    assert_eq!(world.call(client, CHAT.subscribe("said", ())), Err(wrong_kind));

    world.on_member(1, CHAT.subscribe("said", ())).unwrap();
    assert_eq!(world.call(client, CHAT.subscribe("said", ())), Ok(true));
    world.on_member(0, CHAT.publish("said", 1)).unwrap();
    assert_eq!(payloads(&mut world, client), [1]);
}

#[test]
fn the_log_does_not_grow_with_the_relays_that_a_full_state_refuses() {
    let mut world = World::new();
    world.on_member(0, Map::<u8, String>::new("filler").set(0, "x".repeat(10_000))).unwrap();
    world.on_member(0, hamok::operating::set_state_limit(Some(1_000))).unwrap();
    let client = world.client(1);
    let rooms = Vec::from_iter((0..50).map(|n| Emitter::<u8>::named(format!("room {n}")).unwrap()));
    for room in &rooms {
        let outcome = world.call(client, room.subscribe("said", ()));
        assert_eq!(outcome, Err(Failure::Refused(Refusal::StateFull { limit: 1_000 })));
    }

    let before = world.members[0].node.status().applied.get();
    world.advance(200);
    let entries = world.members[0].node.status().applied.get() - before;
    assert!(entries <= 11, "{entries} entries in 10 seconds");

    world.on_member(0, hamok::operating::set_state_limit(None)).unwrap();
    world.advance(22);
    for room in rooms.iter().rev() {
        assert_eq!(world.call(client, room.subscribe("said", ())), Ok(true));
    }
}
