//! What a client can read locally, and how it continues after a new connection.

use hamok::events::{Event, MapEvent};
use hamok::operating::CollectionKind;
use hamok::{Collection, Emitter, Failure, Map, Queue, Refusal, Ticks, ValueError, ViewError};

use super::{World, patient};

const SCORES: Map<u64, u64> = Map::new("scores");
const ROOMS: Map<(u8, u8), u64> = Map::new("rooms");

fn keys_in(events: &[Event]) -> Vec<Option<u64>> {
    let key = |event: &Event| {
        let Event::Changed(change) = event else { return None };
        let Some(Ok(MapEvent::Insert { key, .. })) = SCORES.event(change) else { return None };
        Some(key)
    };
    events.iter().map(key).collect()
}

#[test]
fn what_is_not_followed_cannot_be_read() {
    let mut world = World::new();
    let client = world.client(1);
    world.on_member(0, ROOMS.set_all([((1, 1), 11), ((2, 1), 21)])).unwrap();
    world.call(client, ROOMS.prefix(1).unwrap().follow()).unwrap();
    let view = world.view(client);
    let rooms = view.map(&ROOMS);
    assert_eq!((rooms.get((1, 1)), rooms.len()), (Ok(Some(11)), 1));
    assert_eq!(rooms.contains_key((2, 1)), Err(ViewError::NotFollowed));
    assert_eq!(Vec::from_iter(rooms.values()), [Err(ValueError::NotFollowed)]);
    assert_eq!(rooms.time_left((1, 1)), Err(ViewError::NotForClients));
    assert_eq!(view.queue(&Queue::<u8>::new("line")).peek(), Err(ViewError::NotFollowed));
    assert!(!view.follows(&ROOMS) && world.members[0].node.follows(&ROOMS));
    let refusal = Refusal::WrongKind { actual: CollectionKind::Map };
    assert_eq!(
        world.call(client, Queue::<u8>::new("rooms").follow()),
        Err(Failure::Refused(refusal))
    );
}

#[test]
fn overlapping_follows_deliver_each_change_once() {
    let mut world = World::new();
    let (client, room) = (world.client(1), ROOMS.prefix(1).unwrap());
    for call in [room.follow(), ROOMS.follow(), room.follow()] {
        world.call(client, call).unwrap();
    }
    world.events(client);
    world.on_member(0, ROOMS.set_all([((1, 1), 11), ((2, 1), 21)])).unwrap();
    assert_eq!(world.events(client).len(), 2);
    world.call(client, ROOMS.unfollow()).unwrap();
    world.on_member(0, ROOMS.set((2, 2), 22)).unwrap();
    assert_eq!((world.events(client), world.view(client).map(&ROOMS).len()), (vec![], 1));
    assert_eq!(world.members[1].gateway.status().follows, 1);
}

#[test]
fn a_client_gets_the_changes_that_it_has_missed_or_else_the_contents() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, SCORES.follow()).unwrap();
    world.events(client);
    // The history has room for about 150 changes.
    for (keys, member, expected) in
        [(0..3, 2, vec![Some(0), Some(1), Some(2)]), (3..9_000, 0, vec![None])]
    {
        world.held_updates.insert(world.link(client));
        world.on_member(0, SCORES.set_all(keys.clone().map(|key| (key, key)))).unwrap();
        world.on_member(0, ROOMS.set((1, 1), 1)).unwrap();
        world.move_to(client, member);
        assert_eq!(keys_in(&world.events(client)), expected);
        assert!(world.view(client).map(&SCORES).keys().flatten().eq(0..keys.end));
    }
    assert_eq!(world.members[0].gateway.status().reloads, 1);
}

#[test]
fn a_client_never_goes_back_on_a_member_that_is_behind() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, SCORES.follow()).unwrap();
    world.members[2].is_isolated = true;
    world.call(client, SCORES.set(1, 1)).unwrap();
    world.move_to(client, 2);
    world.advance(30);
    assert!(!world.view(client).status().ready);
    assert_eq!(world.view(client).map(&SCORES).get(1), Ok(Some(1)));
    assert_eq!(world.clients[client].goodbyes.len(), 1, "it has only moved");
    world.members[2].is_isolated = false;
    assert_eq!(world.call(client, patient(SCORES.read(1))), Ok(Some(1)));
}

#[test]
fn an_import_without_events_and_a_renewal_reach_the_follower() {
    for moves in [false, true] {
        let mut world = World::new();
        let client = world.client(1);
        world.on_member(0, SCORES.set(1, 1)).unwrap();
        let export = world.members[0].node.map(&SCORES).export().unwrap();
        world.on_member(0, SCORES.set(2, 2)).unwrap();
        world.call(client, SCORES.follow()).unwrap();
        for is_import in [true, false] {
            world.held_updates.extend(moves.then(|| world.link(client)));
            match is_import {
                true => world.on_member(0, SCORES.import(&export, false).unwrap()).unwrap(),
                false => assert_eq!(
                    world.on_member(0, SCORES.expires_after(Ticks::new(999)).renew(1)),
                    Ok(true)
                ),
            }
            world.advance(2);
            if moves {
                world.move_to(client, 2);
            }
            world.events(client);
            assert_eq!(Vec::from_iter(world.view(client).map(&SCORES).iter()), [Ok((1, 1))]);
        }
        let update =
            SCORES.update_if_by(world.view(client).map(&SCORES), 1, 5, |_| true).unwrap().unwrap();
        assert_eq!(world.call(client, update), Ok(true));
    }
}

#[test]
fn a_long_update_is_applied_whole_or_not_at_all() {
    let mut world = World::new();
    let (client, blobs) = (world.client(1), Map::<u8, String>::new("blobs"));
    world.call(client, blobs.follow()).unwrap();
    let link = world.link(client);
    world.held_updates.insert(link);
    world.on_member(0, blobs.set_all((0..5).map(|key| (key, "x".repeat(70_000))))).unwrap();
    world.advance(2);
    let mut frames = 0;
    while world.view(client).map(&blobs).is_empty() {
        frames += 1;
        world.held_updates.clear();
        assert_eq!(world.deliver(), 1);
        world.held_updates.insert(link);
        world.settle();
    }
    assert_eq!(world.view(client).map(&blobs).len(), 5);
    assert!(frames > 5, "{frames}");
}

#[test]
fn a_client_gets_the_events_to_which_its_member_subscribes() {
    const NEWS: Emitter<u8, ()> = Emitter::new("news");
    let mut world = World::new();
    let (client, publisher) = (world.client(1), world.client(2));
    for event in ["a", "ab"] {
        world.on_member(1, NEWS.subscribe(event, ())).unwrap();
    }
    assert_eq!(world.call(client, NEWS.subscribe("a", ())), Ok(true));
    world.events(client);
    world.events(publisher);
    for (event, payload) in [("a", 1), ("ab", 2)] {
        assert_eq!(world.call(publisher, NEWS.publish(event, payload)).unwrap().received.len(), 1);
    }
    let [Event::Emitted(emission)] = &world.events(client)[..] else { panic!("not one event") };
    assert_eq!(NEWS.emitted(emission).unwrap().unwrap().payload, 1);
    assert_eq!(world.call(client, NEWS.unsubscribe("a")), Ok(true));
}

#[test]
fn a_client_waits_longer_for_a_first_update_that_was_late() {
    let mut world = World::new();
    let client = world.client(1);
    world.move_to(client, 1);
    // Each update takes ten seconds. `Welcome` is the second thing to arrive on a connection.
    let (mut link, mut since) = (world.link(client), world.now);
    while !world.view(client).status().ready {
        assert!(world.now.as_secs() < 60, "it has not become ready");
        world.held_updates.insert(world.links.len() as u64);
        world.advance(1);
        if world.link(client) != link {
            (link, since) = (world.link(client), world.now);
            for _ in 0..2 {
                world.held_updates.remove(&link);
                world.deliver();
                world.held_updates.insert(link);
                world.settle();
            }
        }
        if world.now >= since + 200 * super::TICK {
            world.held_updates.remove(&link);
            world.settle();
        }
    }
    assert!(world.clients[client].goodbyes.contains(&hamok::clients::Goodbye::TimedOut));
}

#[test]
fn an_update_with_repeated_keys_emits_all_changes_and_stores_the_last_ones() {
    const OTHER: Map<u64, u64> = Map::new("other");
    let mut world = World::new();
    let client = world.client(1);
    for map in [SCORES, OTHER] {
        world.on_member(0, map.set_all([(1, 0), (2, 0)])).unwrap();
        world.call(client, map.follow()).unwrap();
    }
    world.events(client);

    let writes = [SCORES.set(1, 1), SCORES.set(1, 2), SCORES.set(2, 3), OTHER.set(2, 4)];
    world.held_updates.insert(world.link(client));
    for write in writes {
        world.on_member(0, write).unwrap();
    }
    world.move_to(client, 2);
    world.call(client, patient(hamok::sync())).unwrap();

    let events = world.events(client);
    assert_eq!(events.iter().filter(|event| matches!(event, Event::Changed(_))).count(), 4);
    let view = world.view(client);
    assert_eq!(Vec::from_iter(view.map(&SCORES).values()), [Ok(2), Ok(3)]);
    assert_eq!(Vec::from_iter(view.map(&OTHER).values()), [Ok(0), Ok(4)]);
}

#[test]
fn a_member_that_omits_change_events_still_passes_changes_to_clients() {
    let mut world = World::new();
    world.members[1].node.omit_change_events();
    let client = world.client(1);
    world.call(client, SCORES.follow()).unwrap();
    world.events(client);

    world.on_member(0, SCORES.set(7, 1)).unwrap();
    assert_eq!(keys_in(&world.events(client)), [Some(7)]);
}

#[test]
fn a_client_reads_the_deadline_of_one_entry_without_following_its_map() {
    let mut world = World::new();
    let client = world.client(1);
    world.on_member(0, SCORES.expires_after(Ticks::new(5_000)).set(1, 1)).unwrap();
    world.on_member(0, SCORES.set(2, 2)).unwrap();

    let [expiring, lasting, missing] =
        [1, 2, 3].map(|key| world.call(client, patient(SCORES.read_time_left(key))).unwrap());

    assert!((4_900..=5_000).contains(&expiring.unwrap().unwrap().get()), "{expiring:?}");
    assert_eq!((lasting, missing), (Some(None), None));
    assert!(!world.view(client).follows(&SCORES));
}
