//! What the random programs do not have: concurrent calls, limited rights, refusals and long outages.

use std::iter::from_fn;

use futures_util::future::{join, join_all};
use hamok::clients::{AtMost, Goodbye, Rights};
use hamok::codecs::Codec;
use hamok::codecs::Postcard;
use hamok::events::MapEvent;
use hamok::{
    Ascending, Cbor, Collection, EncodeError, Failure, Map, NotExecuted, Transaction, ValueError,
    ViewError,
};
use hamok_app::Missed;

use crate::data::*;
use crate::group::{Group, trusted};

const HISTORY: u64 = 64 << 20;

#[test]
fn comparisons_keep_their_order_and_run_once_whenever_the_connection_ends() {
    for frames in 0..6 {
        let mut group = Group::new(HISTORY);
        let client = group.connect(trusted());
        group.on_member(OLD_PLAYERS.set(0, OldPlayer { level: 0 }));

        group.clients[0].frames_left = Some(frames);
        let updates = (0..3)
            .map(|level| client.retry(PLAYERS.update_if(0, player(level + 1), player(level))));
        let (updated, last) = group.wait(join(join_all(updates), client.retry(PLAYERS.remove(0))));
        assert_eq!(updated, [Ok(true), Ok(true), Ok(true)]);
        assert_eq!(last, Ok(Some(player(3))));
        assert!(frames > 2 || group.clients[0].frames_left.is_none(), "the connection has ended");
    }
}

#[test]
fn a_comparison_matches_the_form_that_an_earlier_call_writes() {
    let mut group = Group::new(HISTORY);
    let client = group.connect(trusted());
    group.on_member(OLD_PLAYERS.set(0, OldPlayer { level: 0 }));

    let set = client.call(PLAYERS.set(0, player(0)));
    let (_, removed) = group.wait(join(set, client.call(PLAYERS.remove_if(0, player(0)))));
    assert_eq!(removed, Ok(true));
}

#[test]
fn only_a_value_in_an_unknown_form_costs_a_read() {
    let mut group = Group::new(HISTORY);
    let client = group.connect(trusted());
    group.call(&client, PLAYERS.set(0, player(0)));
    group.call(&client, PLAYERS.follow());

    for (call, calls) in [
        (PLAYERS.remove_if(0, player(0)), 1),
        (PLAYERS.remove_if(1, player(0)), 1),
        (RANKS.remove_if((0, Ascending(0)), 0), 2),
        (Map::<u8, u8, Postcard>::new("one form").remove_if(0, 0), 1),
        (TEAM.update_if(&CAPTAIN, player(1), player(0)), 2),
    ] {
        let before = group.gateway.status().calls;
        group.call(&client, call);
        assert_eq!(group.gateway.status().calls - before, calls);
    }
}

#[test]
fn the_comparisons_of_a_limited_client_match_beyond_its_rate() {
    let mut group = Group::new(HISTORY);
    let client = group.connect(Rights::user("ada").write(&PLAYERS, AtMost(999)));
    group.on_member(OLD_PLAYERS.set_all((0..300).map(|key| (key, OldPlayer { level: 0 }))));

    let removals = (0..300).map(|key| client.retry(PLAYERS.remove_if(key, player(0))));
    assert_eq!(group.wait(join_all(removals)), vec![Ok(true); 300]);
}

#[test]
fn a_codec_that_panics_fails_only_its_call() {
    enum Broken {}

    impl Codec<u64> for Broken {
        fn encode(number: &u64) -> Result<Vec<u8>, EncodeError> {
            Cbor::encode(number)
        }

        fn decode(_: &[u8]) -> Result<u64, ValueError> {
            panic!("this codec is broken")
        }
    }

    let mut group = Group::new(HISTORY);
    let client = group.connect(trusted());
    group.on_member(PLAYERS.set(0, player(0)));

    let removal = client.call(Map::<u64, u64, Broken>::new("players").remove_if(0, 1));
    assert_eq!(group.wait(removal), Err(Failure::NotExecuted(NotExecuted::CodecPanicked)));
    assert!(group.call(&client, PLAYERS.remove_if(0, player(0))));
}

#[test]
fn a_limited_client_gets_no_details_and_keeps_none() {
    let mut group = Group::new(HISTORY);
    let client = group.connect(trusted());
    let change = |group: &mut Group| {
        group.on_member(PLAYERS.owned().set(0, player(0)));
        group.on_member(JOBS.push(1));
        group.on_member(SCHEDULE.after(1, LONG, Transaction::new()));
        for _ in 0..3 {
            group.on_member(LOCK.acquire(1));
        }
        group.call(&client, hamok::sync());
    };
    for follow in [PLAYERS.follow(), JOBS.follow(), LOCK.follow(), SCHEDULE.follow()] {
        group.call(&client, follow);
    }
    change(&mut group);
    assert!(client.read(|view| view.has_details(&JOBS) && view.lock(&LOCK).waiting() == 1));

    let rights = Rights::user("program").read(&PLAYERS).read(&JOBS).read(&LOCK).read(&SCHEDULE);
    group.offline(|group| group.clients[0].rights = Some(rights));
    group.pass(40);
    change(&mut group);
    client.read(|view| {
        assert!(view.follows(&JOBS) && !view.has_details(&JOBS));
        assert_eq!(view.jobs(&JOBS).iter().count(), 0);
        assert_eq!(view.lock(&LOCK).waiting(), 0);
        assert_eq!(view.map(&PLAYERS).owner(0), Err(ViewError::NotForClients));
        assert_eq!(
            Vec::from_iter(view.schedule(&SCHEDULE).keys()),
            [Err(ValueError::NotForClients)]
        );
        assert_eq!(
            Vec::from_iter(view.emitter(&TOPICS).subscriptions()),
            [Err(ValueError::NotFollowed)]
        );
    });

    // The client has missed the owner of the entry.
    group.offline(|group| group.clients[0].rights = Some(trusted()));
    group.call(&client, hamok::sync());
    assert_eq!(client.read(|view| view.map(&PLAYERS).owner(0)), Err(ViewError::NotForClients));
    assert_eq!(client.read(|view| view.jobs(&JOBS).counts().ready), 2);
}

#[test]
fn a_follow_that_the_server_ends_is_reported_and_leaves_the_others() {
    let mut group = Group::new(HISTORY);
    let client = group.connect(trusted());
    group.on_member(RANKS.build_index());
    group.on_member(RANKS.set_all([((0, Ascending(0)), 7), ((1, Ascending(0)), 8)]));
    for follow in [RANKS.follow(), league(0).follow(), NEWS.follow()] {
        group.call(&client, follow);
    }
    let mut whole = client.changes(&RANKS);
    let mut part = client.changes(&league(0));
    let mut news = client.emitted(&NEWS).with_reconnects();

    let rights = Rights::user("program").read(&league(0));
    group.offline(|group| group.clients[0].rights = Some(rights));
    assert_eq!(group.wait(whole.next()), Some(Err(Missed::Restored)));
    assert_eq!(whole.catch_up(|view| view.map(&RANKS).len()), 1);
    assert_eq!(whole.try_take(), Some(Err(Missed::FollowEnded)));

    assert_eq!(part.try_take(), None);
    assert_eq!(client.read(|view| view.map(&RANKS).get((0, Ascending(0)))), Ok(Some(7)));
    let gaps = Vec::from_iter(from_fn(|| news.try_take()?.err()));
    assert_eq!(gaps, [Missed::Reconnected, Missed::FollowEnded]);
}

#[test]
fn streams_report_a_refusal_and_continue_after_it() {
    let mut group = Group::new(HISTORY);
    let client = group.connect(trusted());
    group.call(&client, PLAYERS.follow());
    let mut changes = client.changes(&PLAYERS);
    let mut news = client.emitted(&NEWS);

    group.offline(|group| group.clients[0].rights = None);
    let refused = Missed::Refused(Goodbye::Unauthorized);
    assert_eq!(group.wait(changes.next()), Some(Err(refused.clone())));
    assert_eq!(news.try_take().unwrap().unwrap_err(), refused);
    assert_eq!(client.changes(&PLAYERS).try_take(), Some(Err(refused)));

    group.clients[0].rights = Some(trusted());
    group.on_member(PLAYERS.set(0, player(0)));
    assert_eq!(group.wait(changes.next()), Some(Ok(MapEvent::Insert { key: 0, value: player(0) })));
    assert_eq!(client.changes(&PLAYERS).try_take(), None);
    assert!(news.try_take().is_none(), "it reports a reconnect only on request");
}

#[test]
fn missed_changes_do_not_overflow_a_stream_that_is_being_read() {
    let mut group = Group::new(HISTORY);
    let client = group.connect(trusted());
    group.call(&client, PLAYERS.follow());
    let mut unread = client.changes(&PLAYERS);
    let mut changes = client.changes(&PLAYERS);
    assert_eq!(changes.try_take(), None);

    group
        .offline(|group| group.on_member(PLAYERS.set_all((0..10_000).map(|key| (key, player(0))))));
    group.call(&client, PLAYERS.set(10_000, player(0)));
    for key in 0..=10_000 {
        assert_eq!(changes.try_take(), Some(Ok(MapEvent::Insert { key, value: player(0) })));
    }
    assert_eq!(unread.try_take(), Some(Err(Missed::Lagged { items: 8_192 })));
}

#[test]
fn an_unreadable_value_hides_no_other_one() {
    let mut group = Group::new(HISTORY);
    let client = group.connect(trusted());
    group.call(&client, PLAYERS.follow());
    let mut changes = client.changes(&PLAYERS);
    group.on_member(NO_PLAYERS.set(0, true));
    group.call(&client, PLAYERS.set(1, player(1)));

    let values = client.read(|view| Vec::from_iter(view.map(&PLAYERS).values()));
    let reason = Box::new(ValueError::Mismatch { reason: "expected struct Player".into() });
    let error =
        ValueError::Undecodable { collection: "players".into(), key: Some("0".into()), reason };
    assert_eq!(values, [Err(error.clone()), Ok(player(1))]);
    assert_eq!(changes.try_take(), Some(Err(Missed::Undecodable(error))));
    assert_eq!(changes.try_take(), Some(Ok(MapEvent::Insert { key: 1, value: player(1) })));
}

#[test]
fn a_lock_whose_reply_was_lost_is_released_after_a_change_of_the_user() {
    let mut group = Group::new(HISTORY);
    let client = group.connect(trusted());
    let _kept = group.wait(client.lock(&LOCK, 1)).unwrap();
    let holders = |group: &Group| group.member.read(|view| view.lock(&LOCK).holders().count());

    group.clients[0].frames_left = Some(0);
    group.clients[0].rights = Some(Rights::trusted("another program"));
    let mut second = hamok_app::Pending::new(async move { client.lock(&LOCK, 2).await });
    group.pass(1);
    assert_eq!(holders(&group), 2);

    group.pass(100);
    let failure = second.try_take().unwrap().unwrap_err();
    assert_eq!(failure, Failure::Unknown(hamok::Unknown::UserChanged));
    assert_eq!(holders(&group), 1);
}

#[test]
fn a_lock_that_was_requested_offline_is_not_executed_after_a_change_of_the_user() {
    let mut group = Group::new(HISTORY);
    let client = group.connect(trusted());
    group.offline(|group| group.pass(1));

    group.clients[0].rights = Some(Rights::trusted("another program"));
    let failure = group.wait(client.lock(&LOCK, 1)).unwrap_err();
    assert_eq!(failure, Failure::NotExecuted(NotExecuted::UserChanged));
}

#[test]
fn the_stream_of_a_range_has_only_its_changes_and_its_own_end() {
    let mut group = Group::new(HISTORY);
    let client = group.connect(trusted());
    let latest = RANKS.prefix_range(0, 2..);
    let older = RANKS.prefix_range(0, ..2);
    group.call(&client, latest.follow());
    let mut streams = [&client, &group.member].map(|node| node.changes_in(&latest).unwrap());

    group.call(&client, older.follow());
    group.on_member(RANKS.set_all([((0, Ascending(1)), 1), ((0, Ascending(2)), 2)]));
    group.call(&client, older.unfollow());
    for stream in &mut streams {
        let inserted = MapEvent::Insert { key: (0, Ascending(2)), value: 2 };
        assert_eq!(Vec::from_iter(from_fn(|| stream.try_take())), [Ok(inserted)]);
    }

    group.call(&client, latest.unfollow());
    assert_eq!(streams[0].try_take(), Some(Err(Missed::FollowEnded)));
}
