//! Follows of one key and of a range.

use hamok::clients::Rights;
use hamok::events::Event;
use hamok::results::Denial;
use hamok::{Ascending, Failure, Map, NotExecuted, ViewError};

use super::{World, denied};

const CHAT: Map<(u8, Ascending<u32>), String> = Map::new("chat");

fn post(world: &mut World, numbers: impl IntoIterator<Item = u32>) {
    let messages = numbers.into_iter().map(|number| ((1, Ascending(number)), "x".repeat(150)));
    world.on_member(0, CHAT.set_all(messages)).unwrap();
}

fn reader() -> Rights {
    Rights::user("ada").read(&CHAT.prefix(1).unwrap()).configure(|it| it.waiting_bytes = 20_000)
}

#[test]
fn the_end_of_a_long_chat_loads_alone_and_older_messages_on_demand() {
    let mut world = World::new();
    world.on_member(0, CHAT.build_index()).unwrap();
    post(&mut world, 0..1_000);
    let client = world.guest("ada", reader());
    let shown = |world: &World, first: u32| {
        world.view(client).map(&CHAT).range(&CHAT.prefix_range(1, first..)).map(|it| it.len())
    };

    let whole = world.call(client, CHAT.prefix_range(1, 1..).follow());
    assert!(matches!(whole, Err(Failure::NotExecuted(NotExecuted::TooLarge { .. }))));
    world.call(client, CHAT.prefix_range(1, 950..).follow()).unwrap();
    assert_eq!((shown(&world, 950), shown(&world, 949)), (Ok(50), Err(ViewError::NotFollowed)));

    world.call(client, CHAT.prefix_range(1, 900..950).follow()).unwrap();
    post(&mut world, [899, 1_000]);
    world.events(client);
    assert_eq!((shown(&world, 900), world.view(client).map(&CHAT).len()), (Ok(101), 101));

    world.call(client, CHAT.prefix_range(1, 950..).unfollow()).unwrap();
    assert_eq!(world.view(client).map(&CHAT).len(), 50);
}

#[test]
fn a_client_that_returns_gets_each_missed_change_of_its_ranges_once() {
    let mut world = World::new();
    let client = world.client(1);
    for range in [10..30, 12..14, 20..40, 50..60] {
        world.call(client, CHAT.prefix_range(1, range).follow()).unwrap();
    }
    world.events(client);

    world.held_updates.insert(world.link(client));
    post(&mut world, [9, 10, 15, 25, 39, 40, 50, 60]);
    world.move_to(client, 2);

    let events = world.events(client);
    assert!(
        events.len() == 5 && events.iter().all(|it| matches!(it, Event::Changed(_))),
        "{events:?}"
    );
    let view = world.view(client);
    let is_stored =
        |number: &u32| view.map(&CHAT).contains_key((1, Ascending(*number))) == Ok(true);
    let keys = Vec::from_iter((0..99).filter(is_stored));
    assert_eq!(keys, [10, 15, 25, 39, 50]);
}

#[test]
fn one_key_needs_a_right_but_no_index() {
    let mut world = World::new();
    post(&mut world, [1, 2]);
    let client = world.guest("ada", reader());

    assert_eq!(world.call(client, CHAT.prefix_range(1, 1..2).follow()), denied(Denial::NoIndex));
    assert_eq!(world.call(client, CHAT.only((2, Ascending(1))).follow()), denied(Denial::NoRight));
    world.call(client, CHAT.only((1, Ascending(1))).follow()).unwrap();

    let view = world.view(client);
    assert_eq!(view.map(&CHAT).contains_key((1, Ascending(1))), Ok(true));
    assert_eq!(view.map(&CHAT).contains_key((1, Ascending(2))), Err(ViewError::NotFollowed));
}
