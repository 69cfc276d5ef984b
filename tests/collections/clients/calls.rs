//! The calls of a client run at most once, and in their order.

use hamok::codecs::Postcard;
use hamok::embedding::{Sequence, open_session};
use hamok::operating::{leave, set_state_limit, take_snapshot};
use hamok::{
    Ascending, Collection, Emitter, Failure, Map, NotExecuted, Queue, Refusal, Schedule, Ticks,
    Transaction, Unknown, sync,
};

use super::{World, patient};

const SCORES: Map<String, i64> = Map::new("scores");
const LINE: Queue<u64> = Queue::new("line");

fn line(world: &World) -> Vec<u64> {
    world.members[0].node.queue(&LINE).iter().flatten().collect()
}

#[test]
fn a_call_whose_reply_is_lost_returns_its_first_result() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, SCORES.add("ada", 1)).unwrap();
    world.held_updates.insert(world.link(client));
    let pending = world.request(client, patient(SCORES.add("ada", 1)));
    world.advance(2);
    assert_eq!(world.on_member(0, SCORES.add("ada", 10)), Ok(Some(12)));
    world.move_to(client, 2);
    assert_eq!(world.result(pending), Ok(Some(2)));
    assert_eq!(world.call(client, SCORES.read("ada")), Ok(Some(12)));
}

#[test]
fn a_copy_from_a_former_connection_overwrites_nothing() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, SCORES.set("ada", 0)).unwrap();
    world.held_calls.insert(world.link(client));
    let given_up = world.request(client, SCORES.set("ada", 1).with_timeout(Ticks::new(2)));
    assert_eq!(world.result(given_up), Err(Failure::Unknown(Unknown::TimedOut)));
    world.move_to(client, 2);
    world.call(client, SCORES.set("ada", 2)).unwrap();
    world.held_calls.clear();
    world.advance(10);
    assert_eq!(world.call(client, SCORES.read("ada")), Ok(Some(2)));
}

#[test]
fn calls_keep_their_order_around_one_that_is_refused() {
    let mut world = World::with(|config, _| {
        (config.max_values, config.sessions.window, config.max_pending_requests) = (2, 4, 4);
    });
    let client = world.client(1);
    world.call(client, LINE.push(0)).unwrap();
    world.held_calls.insert(world.link(client));
    let (first, large) =
        (world.request(client, LINE.push(1)), world.request(client, LINE.push_all([7, 8, 9])));
    let later = Vec::from_iter((2..10).map(|value| world.request(client, LINE.push(value))));
    let read = world.request(client, LINE.read_len());
    world.held_calls.clear();
    assert_eq!(world.result(read), Ok(10));
    assert_eq!(
        world.result(large),
        Err(Failure::NotExecuted(NotExecuted::TooManyItems { count: 3, limit: 2 }))
    );
    later.into_iter().chain([first]).for_each(|pending| world.result(pending).unwrap());
    assert_eq!(line(&world), Vec::from_iter(0..10));
}

#[test]
fn without_a_connection_a_call_is_not_executed() {
    let mut world = World::new();
    let client = world.start_client(1, "wrong");
    assert_eq!(world.call(client, LINE.push(1)), Err(Failure::NotExecuted(NotExecuted::TimedOut)));
    let pending = world.request(client, patient(LINE.push(2)));
    world.call(client, hamok::embedding::cancel(pending.0)).unwrap();
    assert_eq!(world.result(pending), Err(Failure::NotExecuted(NotExecuted::Cancelled)));
    world.clients[client].token = "token";
    world.call(client, patient(LINE.push(3))).unwrap();
    assert_eq!(line(&world), [3]);
}

#[test]
fn after_the_end_of_its_session_only_a_call_that_may_have_run_is_unknown() {
    let mut world = World::with(|config, _| config.sessions.lifetime_entries = 5);
    let client = world.client(1);
    let expire = |world: &mut World| {
        (0..9).for_each(|_| drop(world.on_member(0, SCORES.add("ada", 1))));
        let other = world.client(0);
        world.call(other, SCORES.add("bob", 1)).unwrap();
    };
    world.call(client, LINE.push(1)).unwrap();
    expire(&mut world);
    assert_eq!(world.call(client, LINE.push(2)), Ok(()));
    world.held_updates.insert(world.link(client));
    let pending = world.request(client, patient(LINE.push(3)));
    expire(&mut world);
    world.move_to(client, 2);
    let next = world.request(client, patient(LINE.push(4)));
    assert_eq!(world.result(pending), Err(Failure::Unknown(Unknown::SessionExpired)));
    assert_eq!((world.result(next), line(&world)), (Ok(()), vec![1, 2, 3, 4]));
}

#[test]
fn the_sessions_of_clients_evict_no_other_one_and_outlast_a_restart() {
    let mut world = World::with(|config, _| config.sessions.max_sessions = 4);
    let session = world.on_member(0, open_session()).unwrap();
    let clients = Vec::from_iter((0..9).map(|_| world.client(1)));
    clients.iter().for_each(|client| world.call(*client, LINE.push(1)).unwrap());
    let in_session = SCORES.add("ada", 1).in_session(session, Sequence::new(1), Sequence::new(1));
    assert_eq!(world.on_member(0, in_session.clone()), Ok(Some(1)));
    assert_eq!(world.call(clients[0], in_session), Ok(Some(1)));

    world.held_updates.insert(world.link(clients[3]));
    let pending = world.request(clients[3], patient(SCORES.add("bob", 1)));
    world.advance(2);
    world.on_member(2, take_snapshot()).unwrap();
    world.advance(2);
    assert_eq!(world.members[2].node.status().snapshot, world.members[2].node.status().last);
    world.restart(2);
    world.move_to(clients[3], 2);
    assert_eq!(world.result(pending), Ok(Some(1)));
    world.advance(5);
    assert_eq!(world.members[2].node.status().digest, world.members[0].node.status().digest);
}

#[test]
fn transactions_ranges_and_schedules_work_as_on_a_member() {
    const RANKS: Map<Ascending<u64>, ()> = Map::new("ranks");
    const LATER: Schedule<u8> = Schedule::new("later");
    let mut world = World::new();
    let client = world.client(1);
    let mut both = Transaction::new();
    let sum = both.add(SCORES.add("ada", 7));
    both.add(RANKS.set(Ascending(7), ()));
    assert_eq!(world.call(client, both.commit()).unwrap().unwrap().get(sum), Ok(Some(7)));
    world.call(client, RANKS.build_index()).unwrap();
    assert_eq!(world.call(client, RANKS.range(..).read(9)).unwrap().entries, [(Ascending(7), ())]);
    let mut push = Transaction::new();
    push.add(LINE.push(9));
    world.call(client, LATER.after(1, Ticks::new(5), push)).unwrap();
    world.until(|world| line(world) == [9]);
}

#[test]
fn wrong_calls_fail_and_change_nothing() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, SCORES.set("ada", 1)).unwrap();
    let other = Map::<String, String, Postcard>::new("scores");
    assert_eq!(
        world.call(client, other.set("ada", "x")),
        Err(Failure::Refused(Refusal::OtherShape))
    );
    assert_eq!(world.call(client, other.read("ada")), Err(Failure::Refused(Refusal::OtherShape)));
    for call in [leave(), set_state_limit(Some(1)), SCORES.close(), hamok::embedding::stop()] {
        assert_eq!(world.call(client, call), Err(Failure::NotExecuted(NotExecuted::NotForClients)));
    }
    let large = Queue::<String>::new("large").push("x".repeat(2 << 20));
    assert!(matches!(
        world.call(client, large),
        Err(Failure::NotExecuted(NotExecuted::TooLarge { .. }))
    ));
    assert_eq!(world.call(client, SCORES.read("ada")), Ok(Some(1)));
}

#[test]
fn the_metadata_of_a_subscription_counts_on_a_node_but_not_on_a_client() {
    let chat = Emitter::<String, String>::new("chat");
    let subscribe = || chat.subscribe("said", "x".repeat(hamok::clients::MAX_FRAME_BYTES));
    let (request, _) = subscribe().into_parts().unwrap();
    assert!(request.demand().bytes > hamok::clients::MAX_FRAME_BYTES as u64);

    let mut world = World::new();
    let client = world.client(1);
    assert_eq!(world.call(client, subscribe()), Ok(true));
    assert_eq!(world.goodbyes, []);
}

#[test]
fn a_collection_that_the_member_closes_remains_open_for_its_clients() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, SCORES.follow()).unwrap();
    world.on_member(1, SCORES.close()).unwrap();
    world.call(client, SCORES.set("ada", 1)).unwrap();
    assert_eq!(world.view(client).map(&SCORES).get("ada"), Ok(Some(1)));
}

#[test]
fn clients_leave_the_member_its_own_limit() {
    let mut world = World::with(|config, _| config.max_pending_requests = 2);
    let client = world.client(1);
    world.members[1].is_isolated = true;
    let reads = Vec::from_iter((0..9).map(|_| world.request(client, patient(sync()))));
    let own = world.on_member(1, sync().with_timeout(Ticks::new(2)));
    assert_eq!(own, Err(Failure::NotExecuted(NotExecuted::TimedOut)));
    world.members[1].is_isolated = false;
    reads.into_iter().for_each(|read| world.result(read).unwrap());
}

#[test]
fn large_results_end_no_connection() {
    let mut world = World::with(|_, gateway| gateway.max_waiting_bytes = 20_000);
    let (client, blobs) = (world.client(1), hamok::Map::<u8, String>::new("blobs"));
    world.call(client, blobs.set_all([(1, "x".repeat(6_000)), (2, "x".repeat(11_000))])).unwrap();
    let too_large = world.call(client, blobs.read(2)).unwrap_err();
    assert!(matches!(too_large, Failure::NotExecuted(NotExecuted::TooLarge { limit: 10_000, .. })));
    assert_eq!(
        world.call(client, blobs.set(2, "")),
        Err(Failure::Unknown(Unknown::ResultUnavailable))
    );

    world.held_calls.insert(world.link(client));
    let reads = [(); 5].map(|()| world.request(client, blobs.read(1)));
    world.held_calls.clear();
    let failures = reads.map(|read| world.result(read).err());
    assert_eq!(
        (&failures[0], &failures[4]),
        (&None, &Some(Failure::NotExecuted(NotExecuted::Busy)))
    );
    assert_eq!(world.goodbyes, []);
}

#[test]
fn calls_that_wait_for_a_store_delay_no_others_and_end_with_their_connection() {
    let (mut world, users) = (World::new(), hamok::RemoteMap::<u8, u8>::new("users"));
    let (waiting, other) = (world.client(1), world.client(1));
    for _ in 0..1_024 {
        let (pending, request) = world.prepare(patient(users.read(1)));
        world.clients[waiting]
            .inputs
            .push(hamok::clients::ClientInput::Request(pending.0, request));
    }
    world.settle();
    let begun = world.now;
    assert_eq!(world.call(other, users.read(1)), Err(Failure::NotExecuted(NotExecuted::Busy)));
    world.call(other, SCORES.set("ada", 1)).unwrap();
    assert!(world.now < begun + 5 * super::TICK);

    let pending = |world: &World| world.members[1].node.status().load.pending_remote_requests;
    assert!(pending(&world) >= 1_024);
    world.move_to(waiting, 2);
    world.advance(25);
    assert_eq!(pending(&world), 0);
}

#[test]
fn the_greatest_sequence_number_is_refused() {
    let mut world = World::new();
    let (client, last) = (world.client(1), hamok::embedding::Sequence::MAX);
    let session = world.call(client, hamok::embedding::open_session()).unwrap();
    let result = world
        .call(client, hamok::embedding::remove_owned_entries().in_session(session, last, last));
    assert!(
        matches!(result, Err(Failure::Refused(hamok::Refusal::OutsideWindow { .. }))),
        "{result:?}"
    );
}
