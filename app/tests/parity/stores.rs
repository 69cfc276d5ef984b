//! Remote maps whose store is slow, or was adopted.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::{Either, join_all, select};
use hamok::clients::Rights;
use hamok::{Collection, RemoteMap, Ticks};

use crate::group::{Group, trusted};

const NUMBERS: RemoteMap<u8, u8> = RemoteMap::new("numbers");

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
