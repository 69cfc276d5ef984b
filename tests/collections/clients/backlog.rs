//! Commands and events beyond the rates of a user wait in the gateway.

use std::time::Duration;

use hamok::clients::{AtMost, Rights};
use hamok::events::Event;
use hamok::{Collection, Emitter, Map, Queue};

use super::{World, patient};

const TODOS: Queue<u16> = Queue::new("todos");
const MOODS: Map<u8, String> = Map::new("moods");
const CHAT: Emitter<u16> = Emitter::new("chat");

fn rights() -> Rights {
    Rights::user("ada")
        .push(&TODOS, AtMost(9_999))
        .read(&TODOS)
        .write(&MOODS, AtMost(9))
        .publish(&CHAT)
}

#[test]
fn a_backlog_runs_in_order_at_the_rate_and_later_reads_succeed() {
    let mut world = World::new();
    let guest = world.guest("ada", rights());
    let start = world.now;

    let pushes = world.request_all(guest, (0..600).map(|number| patient(TODOS.push(number))));
    let follows = world.request_all(guest, [TODOS.follow(), MOODS.follow()].map(patient));
    let read = world.request(guest, patient(MOODS.read_all(0..50)));
    for call in pushes.into_iter().chain(follows) {
        assert_eq!(world.result(call), Ok(()));
    }
    assert_eq!((world.now - start).as_secs(), 4);

    assert!(world.result(read).is_ok());
    assert!(world.view(guest).queue(&TODOS).iter().flatten().eq(0..600));
}

#[test]
fn commands_that_outlast_their_time_in_the_gateway_run_once_and_the_lease_remains() {
    let mut world = World::new();
    let guest = world.guest("ada", rights().configure(|limits| limits.rate = 2));
    world.call(guest, MOODS.owned().set(0, "here")).unwrap();

    for push in world.request_all(guest, (0..50).map(|number| patient(TODOS.push(number)))) {
        assert_eq!(world.result(push), Ok(()));
    }
    assert!(world.members[0].node.queue(&TODOS).iter().flatten().eq(0..50));
    assert_eq!(world.members[0].node.map(&MOODS).len(), 1);
    assert_eq!(world.clients[guest].goodbyes, []);
}

#[test]
fn a_backlog_of_events_arrives_in_order() {
    let mut world = World::new();
    let guest = world.guest("ada", rights());
    let listener = world.client(2);
    world.call(listener, CHAT.follow()).unwrap();

    for call in
        world.request_all(guest, (0..600).map(|number| patient(CHAT.notify("said", number))))
    {
        world.result(call).unwrap();
    }
    let mut payloads = Vec::new();
    for event in world.events(listener) {
        if let Event::Emitted(emission) = event {
            payloads.push(CHAT.emitted(&emission).unwrap().unwrap().payload);
        }
    }
    assert_eq!(payloads, Vec::from_iter(0..600));
}

#[test]
fn large_writes_wait_for_the_rate_of_bytes_and_take_turns_with_another_tab() {
    let mut world = World::new();
    let guest = world.guest("ada", rights());
    let tab = world.connect(1, "ada");
    let start = world.now;

    let writes =
        world.request_all(guest, (0..135).map(|_| patient(MOODS.set(0, "x".repeat(16_000)))));
    world.call(tab, TODOS.push(1)).unwrap();
    assert!(world.now - start < Duration::from_millis(400));

    for write in writes {
        world.result(write).unwrap();
    }
    assert_eq!((world.now - start).as_secs(), 5);
}
