//! What the group keeps of clients that have ended.

use hamok::Map;
use hamok::clients::{AtMost, Rights, close_session};

use super::{World, patient};

const DOCUMENTS: Map<u8, String> = Map::new("documents");
const COUNTS: Map<u8, i64> = Map::new("counts");

fn kept(world: &mut World) -> [u64; 3] {
    world.advance(5);
    [0, 1, 2].map(|member| world.members[member].node.status().load.client_result_bytes)
}

#[test]
fn a_client_that_closes_its_session_leaves_no_result() {
    let mut world = World::new();
    let rights = Rights::user("ada").write(&DOCUMENTS, AtMost(10));
    world.on_member(0, DOCUMENTS.set(0, "x".repeat(3_000))).unwrap();

    for client in [world.client(1), world.guest("ada", rights)] {
        // The second round needs a new session.
        for _ in 0..2 {
            world.call(client, DOCUMENTS.set(0, "x".repeat(3_000))).unwrap();
            assert!(kept(&mut world).iter().all(|bytes| *bytes > 3_000));

            // This uses up the burst of the limited client.
            world.call(client, DOCUMENTS.read_all(0..200)).unwrap();
            assert_eq!(world.call(client, close_session()), Ok(()));
            assert_eq!(kept(&mut world), [0; 3]);
            world.advance(60);
        }
    }
}

#[test]
fn closing_costs_no_log_entry_without_a_session() {
    let mut world = World::new();
    let client = world.client(1);

    let before = world.members[0].node.status().last;
    assert_eq!(world.call(client, close_session()), Ok(()));
    assert_eq!(world.members[0].node.status().last, before);
}

#[test]
fn commands_around_a_closing_run_once_and_keep_their_results() {
    for (holds_calls, has_earlier) in [(true, true), (false, true), (false, false)] {
        let mut world = World::new();
        let client = world.client(1);
        world.call(client, COUNTS.add(0, 1)).unwrap();

        let link = world.link(client);
        let held = if holds_calls { &mut world.held_calls } else { &mut world.held_updates };
        held.insert(link);
        let earlier = has_earlier.then(|| world.request(client, patient(COUNTS.add(1, 1))));
        let closing = world.request(client, patient(close_session()));
        let later = world.request(client, patient(COUNTS.add(0, 1)));
        world.move_to(client, 2);

        assert_eq!(earlier.map(|call| world.result(call)), has_earlier.then_some(Ok(Some(1))));
        assert_eq!(world.result(closing), Ok(()));
        assert_eq!(world.result(later), Ok(Some(2)));

        // The copies on the first connection arrive after the session has closed.
        world.held_calls.clear();
        world.advance(5);
        assert_eq!(world.call(client, COUNTS.read(1)), Ok(has_earlier.then_some(1)));
    }
}

#[test]
fn the_results_of_killed_clients_are_limited() {
    let mut world = World::new();
    let kill_clients = |world: &mut World, count| {
        for _ in 0..count {
            let client = world.client(0);
            world.call(client, DOCUMENTS.set(0, "x".repeat(1_000_000))).unwrap();
            world.clients[client].is_paused = true;
        }
    };
    kill_clients(&mut world, 40);
    world.on_member(2, hamok::operating::take_snapshot()).unwrap();
    assert!(kept(&mut world).iter().all(|bytes| (20 << 20..=32 << 20).contains(bytes)));

    // This member gets the limit from its snapshot.
    world.restart(2);
    world.advance(60);
    kill_clients(&mut world, 12);
    assert!(kept(&mut world).iter().all(|bytes| *bytes <= 32 << 20));
    let digests = [0, 1, 2].map(|member| world.members[member].node.status().digest);
    assert_eq!(digests, [digests[0]; 3]);
}
