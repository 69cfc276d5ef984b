//! Remote maps whose store is slow, or was adopted.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::{Either, OptionFuture, join, join_all, join3, select};
use hamok::clients::Rights;
use hamok::{Collection, Config, Map, RemoteMap, Ticks};
use hamok_app::{AppNode, Pending};

use crate::group::{Group, trusted};

const NUMBERS: RemoteMap<u8, u8> = RemoteMap::new("numbers");
const SEATS: Map<(), i64> = Map::new("seats");

#[test]
fn a_repeated_read_gets_its_result_behind_a_queue_that_never_shrinks() {
    let mut group = Group::with_config(1 << 20, |config| config.request_timeout = Ticks::new(40));
    let member = group.member.clone();
    let limited = Rights::user("ada").read(&NUMBERS);
    let readers = [member.clone(), group.connect(trusted()), group.connect(limited)];
    group.on_member(NUMBERS.set(0, 7));

    // The queue always holds changes for 5 s, and a call times out after 2 s.
    group.store_delay = Duration::from_millis(100);
    let write = async || while member.retry(NUMBERS.set(1, 1)).await.is_ok() {};
    let writers = pin!(join_all((0..50).map(|_| write())));
    let reads = pin!(join_all(readers.iter().map(|reader| async {
        reader.sleep(Duration::from_secs(1)).await;
        assert!(reader.call(NUMBERS.read(0)).await.is_err());
        reader.retry(NUMBERS.read(0)).await
    })));

    let Either::Right((results, _)) = group.wait(select(writers, reads)) else {
        panic!("the writes have failed")
    };
    assert_eq!(results, vec![Ok(Some(7)); 3]);
}

#[test]
fn an_adoption_is_a_gap_on_members_and_clients() {
    let mut group = Group::new(1 << 20);
    let client = group.connect(trusted());
    group.on_member(NUMBERS.set(0, 7));
    group.call(&client, NUMBERS.follow());
    let streams = [group.member.changes(&NUMBERS), client.changes(&NUMBERS)];

    group.on_member(NUMBERS.adopt());
    group.pass(5);
    for mut stream in streams {
        assert!(matches!(stream.try_take(), Some(Err(_))));
        assert_eq!(stream.try_take(), None);
    }
}

#[test]
fn reads_of_a_key_that_fails_for_good_leave_room_for_other_calls() {
    let mut group = Group::with_config(1 << 20, |config| {
        config.request_timeout = Ticks::new(10);
        config.max_pending_requests = 8;
    });
    group.store.unreadable = Some(vec![0].into());
    let member = group.member.clone();

    let hopeless = pin!(join_all((0..80).map(|_| member.retry(NUMBERS.read(0)))));
    let others = pin!(async {
        member.sleep(Duration::from_secs(20)).await;
        member.call(NUMBERS.set(1, 1)).await?;
        member.call(NUMBERS.read(1)).await
    });
    assert!(matches!(group.wait(select(hopeless, others)), Either::Right((Ok(Some(1)), _))));
}

#[test]
fn a_client_continues_beside_as_many_waiting_changes_as_its_window_has() {
    let mut group = Group::new(1 << 20);
    let clients = [group.connect(trusted()), group.connect(trusted())];
    group.store_delay = Duration::from_secs(30);
    let begin = |client: &AppNode, call| {
        let client = client.clone();
        Pending::new(async move { client.retry(call).await })
    };

    // The first client takes all places that the gateway has for such changes.
    let mut waiting = Vec::from_iter((0..1_024).map(|_| begin(&clients[0], NUMBERS.set(1, 1))));
    group.pass(1);
    waiting.push(begin(&clients[1], NUMBERS.set(2, 2)));
    group.pass(130);
    assert_eq!(group.call(&clients[0], SEATS.add((), 1)), Some(1));
    assert_eq!(clients[0].status().problem, None);

    group.store_delay = Duration::ZERO;
    group.pass(1_000);
    assert!(waiting.iter_mut().all(|call| call.try_take().is_some_and(|it| it.is_ok())));
}

#[test]
fn a_client_with_more_waiting_changes_than_its_window_has_a_problem() {
    let mut group = Group::with_config(1 << 20, |config| {
        config.sessions.window = 4;
        config.max_pending_requests = 4;
    });
    let client = group.connect(trusted());
    group.store_delay = Duration::from_secs(30);
    let mut waiting = Vec::new();
    for key in 0..5 {
        let client = client.clone();
        waiting.push(Pending::new(async move { client.retry(NUMBERS.set(key, 1)).await }));
    }

    group.pass(90);
    assert_eq!(client.status().problem, None);
    group.pass(20);
    let problem = client.status().problem.expect("five seconds have passed");
    assert!(problem.to_string().contains(r#"a change of the remote map "numbers""#), "{problem}");

    group.store_delay = Duration::ZERO;
    assert_eq!(group.call(&client, SEATS.add((), 1)), Some(1));
    group.pass(20);
    assert!(waiting.iter_mut().all(|call| call.try_take() == Some(Ok(None))));
    assert_eq!(client.status().problem, None);
}

#[test]
fn a_client_reads_its_own_change_of_a_slow_store() {
    let mut group = Group::new(1 << 20);
    let client = group.connect(trusted());
    group.on_member(NUMBERS.set(0, 0));
    group.store_delay = Duration::from_millis(300);

    let earlier = client.retry(NUMBERS.set(1, 1));
    let calls = join3(earlier, client.retry(NUMBERS.set(0, 7)), client.retry(NUMBERS.get(0)));
    assert_eq!(group.wait(calls).2, Ok(Some(7)));
}

/// Returns a group whose store does not respond, and a client of it with one change that waits.
fn outage(configure: impl FnOnce(&mut Config)) -> (Group, AppNode, Pending<bool>) {
    let mut group = Group::with_config(1 << 20, configure);
    let client = group.connect(trusted());
    group.call(&client, SEATS.add((), 1));
    group.store_delay = Duration::from_secs(3_000);
    let waiting = begin_retry(&client);
    (group, client, waiting)
}

fn begin_retry(node: &AppNode) -> Pending<bool> {
    let node = node.clone();
    Pending::new(async move { node.retry(NUMBERS.set(0, 1)).await.is_ok() })
}

fn begin_call(node: &AppNode, timeout: u64) -> Pending<bool> {
    let node = node.clone();
    let call = NUMBERS.set(1, 1).with_timeout(Ticks::new(timeout));
    Pending::new(async move { node.call(call).await.is_ok() })
}

fn add_at_once(group: &mut Group, client: &AppNode) {
    let result = group.wait(client.call(SEATS.add((), 1).with_timeout(Ticks::new(10))));
    assert!(result.is_ok(), "{result:?}");
}

fn entries_during(group: &mut Group, action: impl FnOnce(&mut Group)) -> u64 {
    let before = group.member.status().applied.get();
    action(group);
    group.member.status().applied.get() - before
}

#[test]
fn changes_that_have_timed_out_leave_nothing_behind() {
    let (mut group, client, _waiting) = outage(|_| {});
    let _calls = Vec::from_iter((0..600).map(|_| begin_call(&client, 50)));
    group.pass(200);

    assert_eq!(client.status().load.pending_requests, 1);
    assert!(entries_during(&mut group, |group| group.pass(200)) < 10);
    add_at_once(&mut group, &client);
}

#[test]
fn changes_that_have_timed_out_do_not_fill_the_window() {
    let (mut group, client, _first) = outage(|config| {
        config.sessions.window = 8;
        config.max_pending_requests = 8;
    });
    group.pass(30);
    add_at_once(&mut group, &client);

    let _second = begin_retry(&client);
    let _calls = Vec::from_iter((0..6).map(|_| begin_call(&client, 50)));
    group.pass(200);
    let _third = begin_retry(&client);
    add_at_once(&mut group, &client);
}

#[test]
fn a_change_with_a_short_timeout_does_not_delay_later_calls() {
    let (mut group, client, _waiting) = outage(|_| {});
    let _call = begin_call(&client, 2);
    group.pass(4);
    add_at_once(&mut group, &client);
}

#[test]
fn a_client_closes_the_sessions_that_it_has_left() {
    let (mut group, client, _waiting) = outage(|_| {});
    let notes = Map::<(), String>::new("notes");
    for _ in 0..20 {
        let _call = begin_call(&client, 40);
        group.call(&client, notes.set((), "x".repeat(1_000)));
        group.pass(25);
        add_at_once(&mut group, &client);
        group.pass(25);
    }

    let kept = group.member.status().load.client_result_bytes;
    assert!(kept < 3_000, "each open session keeps a former note: {kept}");
}

#[test]
fn reads_beside_a_healthy_store_add_no_entries() {
    let mut group = Group::new(1 << 20);
    let client = group.connect(trusted());
    group.call(&client, NUMBERS.set(1, 1));
    group.store_delay = Duration::from_millis(10);

    let entries = [false, true].map(|reads| {
        entries_during(&mut group, |group| {
            let change = client.retry(NUMBERS.set(1, 1));
            let read = OptionFuture::from(reads.then(|| client.retry(SEATS.read(()))));
            assert!(group.wait(join(change, read)).0.is_ok());
        })
    });
    assert_eq!(entries[0], entries[1]);
}

#[test]
fn later_transfers_do_not_postpone_the_default_timeout_of_a_queued_change() {
    const FILES: RemoteMap<u8, String> = RemoteMap::new("files");
    let (mut group, client, _waiting) = outage(|_| {});
    let begin = |key| {
        let client = client.clone();
        Pending::new(async move { client.call(FILES.set(key, "x".repeat(2_000))).await.is_ok() })
    };
    let mut calls = Vec::from_iter((0..200).map(begin));

    // Other large changes are always under way.
    for _ in 0..8 {
        group.call(&client, Map::<(), String>::new("notes").set((), "x".repeat(200_000)));
        group.pass(15);
    }
    assert!(calls.iter_mut().all(|call| call.try_take() == Some(false)));
}
