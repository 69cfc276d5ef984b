//! Waits for the next value of a queue, on a member and on a client.

use std::future::pending;
use std::task::Poll;
use std::time::Duration;

use futures_util::future::try_join_all;
use hamok::NotExecuted::{ClientRefused, Denied, UserChanged};
use hamok::clients::Rights;
use hamok::results::Denial;
use hamok::{Cbor, Collection, Failure, Map, Queue, Refusal, ValueError};
use hamok_app::{AppNode, Pending};

use crate::group::{Group, trusted};

const CHORES: Queue<u64> = Queue::new("chores");
const DONE: Map<u64, ()> = Map::new("done");
const SECOND: Duration = Duration::from_secs(1);

fn user(name: &str) -> Rights {
    Rights::user(name).read(&CHORES).pop(&CHORES)
}

fn on_each_side(test: fn(&mut Group, &AppNode)) {
    for rights in [None, Some(trusted()), Some(user("ada"))] {
        let mut group = Group::new(0);
        let node = match rights {
            Some(rights) => group.connect(rights),
            None => group.member.clone(),
        };
        // This opens the sessions.
        group.on_member(CHORES.pop());
        group.call(&node, CHORES.pop());
        test(&mut group, &node);
    }
}

fn begin(node: &AppNode) -> Pending<Result<u64, Failure>> {
    let node = node.clone();
    Pending::new(async move { node.next_value(&CHORES).await })
}

fn entries(group: &Group) -> u64 {
    group.member.status().applied.get()
}

#[test]
fn a_value_costs_one_pop_beside_many_waits_which_keep_their_order() {
    on_each_side(|group, node| {
        let before = entries(group);
        let mut waits = Vec::from_iter((0..1_000).map(|_| begin(node)));
        group.pass(100);
        group.on_member(CHORES.push(0));
        group.pass(5);
        assert_eq!(entries(group) - before, 2);

        group.on_member(CHORES.push_all(1..1_005));
        group.pass(300);
        for (value, wait) in (0..).zip(&mut waits) {
            assert_eq!(wait.try_take(), Some(Ok(value)));
        }
        assert_eq!(group.on_member(CHORES.read_len()), 5);
    });
}

#[test]
fn the_value_of_a_dropped_wait_goes_to_the_next_one() {
    on_each_side(|group, node| {
        let dropped = [begin(node), begin(node), begin(node)];
        let mut waiting = begin(node);
        group.on_member(CHORES.push_all([1, 2, 3]));
        group.pass(5);
        drop(dropped);
        assert_eq!(waiting.try_take(), Some(Ok(1)));

        group.on_member(CHORES.push(4));
        group.pass(100);
        assert_eq!(group.on_member(CHORES.read_len()), 1);
        let later = try_join_all((0..3).map(|_| node.next_value(&CHORES)));
        assert_eq!(group.wait(later), Ok(vec![2, 3, 4]));
    });
}

#[test]
fn a_shutdown_delivers_earlier_pops_and_holds_later_ones() {
    on_each_side(|group, node| {
        let pop = || {
            let node = node.clone();
            Pending::new(async move { node.retry(CHORES.pop()).await })
        };
        group.on_member(CHORES.push_all([1, 2, 2]));
        let mut earlier = pop();
        let wound_down = group.wait(node.wind_down(Duration::ZERO));
        assert_eq!(earlier.try_take(), Some(Ok(Some(1))));

        let mut later = pop();
        let mut wait = begin(node);
        group.pass(20);
        assert_eq!(group.on_member(CHORES.read_len()), 2);

        drop(wound_down);
        group.pass(5);
        assert_eq!((later.try_take(), wait.try_take()), (Some(Ok(Some(2))), Some(Ok(2))));
    });
}

/// Handles each value for this time, and then adds it to a map.
fn begin_consumer(
    node: &AppNode,
    time: Duration,
    stop: impl Future + Send + 'static,
) -> Pending<Result<(), Failure>> {
    let node = node.clone();
    Pending::new(async move {
        let handle = async |chore| {
            node.sleep(time).await;
            node.retry(DONE.set(chore, ())).await.map(drop)
        };
        node.consume_until(&CHORES, stop, handle).await
    })
}

#[test]
fn a_shutdown_waits_for_a_handler_but_only_for_its_patience() {
    for (time, is_handled) in [(Duration::from_secs(2), true), (Duration::from_secs(4), false)] {
        let mut group = Group::new(0);
        let node = group.connect(trusted());
        group.on_member(CHORES.push_all([1, 2]));
        let mut consumer = begin_consumer(&node, time, pending::<()>());
        group.pass(5);

        let shutdown = node.clone();
        let mut shutdown = Pending::new(async move { shutdown.wind_down(3 * SECOND).await });
        let mut ticks = 0;
        let _wound_down = loop {
            assert_eq!(consumer.try_take(), None);
            if let Some(wound_down) = shutdown.try_take() {
                break wound_down;
            }
            group.pass(1);
            ticks += 1;
        };

        assert!((40..70).contains(&ticks), "{ticks}");
        assert_eq!(group.on_member(DONE.read_len()), u64::from(is_handled));
        assert_eq!(group.on_member(CHORES.read_len()), 1);
    }
}

#[test]
fn a_consumer_that_stops_handles_the_value_of_its_pop_and_the_spare_ones() {
    let mut group = Group::new(0);
    let node = group.connect(trusted());
    group.call(&node, CHORES.pop());
    let (stop, stopped) = futures_channel::oneshot::channel::<()>();
    let dropped = begin(&node);
    let mut consumer = begin_consumer(&node, Duration::ZERO, stopped);
    group.pass(5);

    // Both pops are sent, and lost.
    group.clients[0].is_mute = true;
    group.on_member(CHORES.push_all([1, 2, 3]));
    group.pass(5);
    drop((dropped, stop));
    assert_eq!(consumer.try_take(), None);
    group.clients[0].is_mute = false;
    group.offline(|_| ());

    let ended = group
        .wait(std::future::poll_fn(|_| consumer.try_take().map_or(Poll::Pending, Poll::Ready)));
    assert_eq!(ended, Ok(()));
    assert_eq!((group.on_member(DONE.read_len()), group.on_member(CHORES.read_len())), (2, 1));
}

#[test]
fn a_value_that_cannot_be_decoded_fails_one_wait() {
    const WIDE: Queue<u64, Cbor> = Queue::new("numbers");
    const NARROW: Queue<u8, Cbor> = Queue::new("numbers");
    let mut group = Group::new(0);
    for node in [group.connect(trusted()), group.member.clone()] {
        group.on_member(WIDE.push_all([300, 7]));
        let both = futures_util::future::join(node.next_value(&NARROW), node.next_value(&NARROW));
        let results = group.wait(both);
        assert!(matches!(results, (Err(Failure::Value(ValueError::Removed { .. })), Ok(7))));
    }
}

#[test]
fn a_wait_fails_for_another_kind_or_a_missing_right() {
    let mut group = Group::new(0);
    group.on_member(CHORES.push(1));
    for rights in [Rights::user("ada").read(&CHORES), Rights::user("bob").pop(&CHORES)] {
        let client = group.connect(rights);
        let denied = Err(Failure::NotExecuted(Denied(Denial::NoRight)));
        assert_eq!(group.wait(client.next_value(&CHORES)), denied);
    }

    group.on_member(CHORES.drop_collection());
    group.on_member(Map::<u64, u64>::new("chores").set(1, 1));
    for node in [group.connect(trusted()), group.member.clone()] {
        let result = group.wait(node.next_value(&CHORES));
        assert!(matches!(result, Err(Failure::Refused(Refusal::WrongKind { .. }))), "{result:?}");
    }
}

#[test]
fn a_limited_client_consumes_a_backlog_that_it_cannot_follow() {
    const TEXTS: Queue<String> = Queue::new("texts");
    let mut group = Group::new(0);
    let client = group.connect(Rights::user("ada").read(&TEXTS).pop(&TEXTS));
    let text = "x".repeat(100_000);
    for _ in 0..50 {
        group.on_member(TEXTS.push(&text));
    }

    assert!(group.wait(client.retry(TEXTS.follow())).is_err());
    assert!(group.wait(client.next_value(&TEXTS)) == Ok(text));
}

#[test]
fn a_wait_outlasts_its_follow_and_its_connection() {
    for frames in 0..4 {
        let mut group = Group::new(0);
        let client = group.connect(user("ada"));
        let mut wait = begin(&client);
        group.pass(5);
        group.call(&client, CHORES.unfollow());
        group.pass(5);

        group.clients[0].frames_left = Some(frames);
        group.on_member(CHORES.push_all([1, 2]));
        group.pass(100);
        assert_eq!(wait.try_take(), Some(Ok(1)));
        assert_eq!(group.on_member(CHORES.read_len()), 1);
    }
}

#[test]
fn a_refusal_fails_the_waits_and_another_user_gets_no_kept_value() {
    for (rights, reason, next) in [(None, ClientRefused, 1), (Some(user("bob")), UserChanged, 2)] {
        let mut group = Group::new(0);
        let client = group.connect(user("ada"));
        let change_rights = |group: &mut Group, rights| {
            group.offline(|group| group.clients[0].rights = rights);
            group.pass(400);
        };

        let mut wait = begin(&client);
        group.pass(5);
        change_rights(&mut group, rights.clone());
        assert_eq!(wait.try_take(), Some(Err(Failure::NotExecuted(reason))));

        change_rights(&mut group, Some(user("ada")));
        let dropped = begin(&client);
        group.on_member(CHORES.push_all([1, 2]));
        group.pass(5);
        drop(dropped);
        change_rights(&mut group, rights);
        assert_eq!(group.wait(client.next_value(&CHORES)), Ok(next));
    }
}

#[test]
fn a_lost_connection_loses_no_value_of_many_waits_on_a_limited_client() {
    const TEXTS: Queue<String> = Queue::new("texts");
    for frames in 0..6 {
        let mut group = Group::new(0);
        let client = group.connect(Rights::user("ada").read(&TEXTS).pop(&TEXTS));
        let texts = vec!["x".repeat(1_000); 16];
        group.on_member(TEXTS.push_all(&texts));

        group.clients[0].frames_left = Some(frames);
        let waits = try_join_all(texts.iter().map(|_| client.next_value(&TEXTS)));
        assert_eq!(group.wait(waits).map(|values| values.len()), Ok(16));
        assert_eq!(group.clients[0].frames_left, None, "the connection has ended");
    }
}
