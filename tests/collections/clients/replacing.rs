//! `set_latest` on a client.

use hamok::clients::{AtMost, Rights};
use hamok::{Call, Collection, Failure, Map, NotExecuted, Queue, Transaction};

use super::{World, patient};

const CURSORS: Map<u8, u64> = Map::new("cursors");
const CHAT: Queue<u8> = Queue::new("chat");
const REPLACED: Result<Option<u64>, Failure> = Err(Failure::NotExecuted(NotExecuted::Replaced));

#[test]
fn values_leave_room_for_another_command_and_only_the_latest_one_waits() {
    let mut world = World::new();
    let client = world.guest("ada", Rights::user("ada").write(&CURSORS, AtMost(9)));
    world.call(client, CURSORS.set(0, 0)).unwrap();

    world.held_updates.insert(world.link(client));
    let moves = Vec::from_iter((1..=100).map(|x| world.request(client, CURSORS.set_latest(0, x))));
    world.request(client, CURSORS.set(1, 1));
    assert_eq!(world.members[0].node.map(&CURSORS).get(1), Ok(Some(1)), "it waits for no reply");
    world.held_updates.clear();

    for (x, pending) in (1..).zip(moves) {
        let expected = match x {
            ..=12 => Ok(Some(x - 1)),
            100 => Ok(Some(12)),
            _ => REPLACED,
        };
        assert_eq!(world.result(pending), expected);
    }
}

#[test]
fn the_new_value_goes_last() {
    let mut world = World::new();
    let client = world.client(1);
    let calls = [CURSORS.set_latest(0, 1), CURSORS.set(1, 2), CURSORS.set_latest(0, 3)];
    let last = world.request_all(client, calls).pop().unwrap();

    assert_eq!(world.result(last), Ok(None));
    assert_eq!(Vec::from_iter(world.members[1].node.map(&CURSORS).values().flatten()), [2, 3]);
}

/// Returns whether the first of two marked calls for the key 0 is replaced, with this call between them.
fn replaces_across<R>(world: &mut World, between: Call<R>) -> bool {
    world.clients[0].is_paused = true;
    let first = world.request(0, patient(CURSORS.set_latest(0, 1)));
    world.request(0, between);
    let last = world.request(0, patient(CURSORS.set_latest(0, 2)));
    world.clients[0].is_paused = false;

    world.result(last).unwrap();
    world.result(first) == REPLACED
}

#[test]
fn a_call_that_uses_the_key_prevents_the_replacement() {
    let world = &mut World::new();
    world.client(1);

    for key in [0, 1] {
        let mut conditional = Transaction::new();
        conditional.require(CURSORS.has_key(key));
        let mut writing = Transaction::new();
        writing.add(CURSORS.set_latest(key, 5));

        let found = [
            replaces_across(world, CURSORS.read(key)),
            replaces_across(world, CURSORS.set(key, 5)),
            replaces_across(world, CURSORS.update_if(key, 5, 1)),
            replaces_across(world, CURSORS.remove(key)),
            replaces_across(world, CURSORS.only(key).follow()),
            replaces_across(world, conditional.commit()),
            replaces_across(world, writing.commit()),
        ];
        assert_eq!(found, [key != 0; 7]);
    }

    assert!(replaces_across(world, CHAT.push(1)));
    assert!(!replaces_across(world, CURSORS.read_len()));
    assert!(!replaces_across(world, CURSORS.clear()));
    assert!(!replaces_across(world, CURSORS.drop_collection()));
    assert!(!replaces_across(world, hamok::sync()));
}
