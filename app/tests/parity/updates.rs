//! `update` on a member and on a client: a batch has the results of its calls one by one, and no caller can stop the others.

use std::panic::AssertUnwindSafe;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::future::{join, join_all};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use hamok::clients::{AtMost, Rights};
use hamok::codecs::Postcard;
use hamok::operating::set_state_limit;
use hamok::results::UpdateStall;
use hamok::{
    Cbor, Collection, EncodeError, Failure, Field, Jobs, Map, NotExecuted, Queue, Record, Refusal,
    Ticks, Transaction, Unknown,
};
use hamok_app::AppNode;
use serde::{Deserialize, Serialize};

use crate::group::{Group, trusted};

const COUNTS: Map<u8, u64> = Map::new("counts");
const TEXTS: Map<u8, String> = Map::new("texts");
const LOG: Queue<u64> = Queue::new("log");

type Updated<R> = Result<Result<R, &'static str>, Failure>;

fn on_both(test: impl Fn(&mut Group, AppNode)) {
    for is_client in [false, true] {
        let mut group = Group::new(1 << 20);
        let node = if is_client { group.connect(trusted()) } else { group.member.clone() };
        // This opens the session.
        group.call(&node, Map::<(), ()>::new("first").clear());
        test(&mut group, node);
    }
}

fn increment(count: &mut Option<u64>) -> Result<u64, &'static str> {
    let count = count.get_or_insert(0);
    *count += 1;
    Ok(*count)
}

fn entries(group: &Group) -> u64 {
    group.member.status().applied.get()
}

fn count(group: &Group, key: u8) -> Option<u64> {
    group.member.read(|view| view.map(&COUNTS).get(key)).unwrap()
}

#[test]
fn one_update_costs_one_entry_and_five_thousand_cost_a_few() {
    on_both(|group, node| {
        let before = entries(group);
        assert_eq!(group.wait(node.update(&COUNTS, 0, increment)), Ok(Ok(1)));
        assert_eq!(entries(group), before + 1);

        let updates = queued((0..5_000).map(|_| node.update(&COUNTS, 0, increment)));
        let results = group.wait(join_all(updates));
        assert_eq!(results, Vec::from_iter((2..=5_001).map(|count| Ok(Ok(count)))));
        assert!(entries(group) <= before + 7, "{} entries", entries(group) - before);
    });
}

#[test]
fn an_error_or_a_panic_halfway_leaves_nothing_and_harms_no_other_call() {
    on_both(|group, node| {
        let update = |number: u64| {
            let update = node.update_with(&COUNTS, 0, move |count, also| {
                let result = increment(count);
                also.add(LOG.push(number));
                assert!(number != 1, "this is part of the test");
                if number == 2 { Err("refused") } else { result }
            });
            AssertUnwindSafe(update).catch_unwind().map(Result::ok)
        };

        let results = group.wait(join_all((0..4).map(update)));
        assert_eq!(results, [Some(Ok(Ok(1))), None, Some(Ok(Err("refused"))), Some(Ok(Ok(2)))]);
        assert_eq!(group.on_member(LOG.pop_many(9)), [0, 3]);
    });
}

#[test]
fn deadlines_behave_as_if_each_call_had_its_own_commit() {
    on_both(|group, node| {
        let expiring = COUNTS.expires_after(Ticks::new(100)).renews_unchanged(true);
        for key in 0..4 {
            assert_eq!(group.wait(node.update(&expiring, key, increment)), Ok(Ok(1)));
        }
        group.pass(60);

        let refused: Updated<()> = group.wait(node.update(&expiring, 0, |_| Err("refused")));
        assert_eq!(refused, Ok(Err("refused")));
        assert_eq!(group.wait(node.update(&COUNTS, 1, increment)), Ok(Ok(2)));

        // The first handle of these two would keep the deadline.
        let renewed =
            join(node.update(&COUNTS, 2, increment), node.update(&expiring, 2, increment));
        assert_eq!(group.wait(renewed), (Ok(Ok(2)), Ok(Ok(3))));

        let remove = node.update(&COUNTS, 3, |count| count.take().ok_or("missing"));
        let replaced = join(remove, node.update(&COUNTS, 3, increment));
        assert_eq!(group.wait(replaced), (Ok(Ok(1)), Ok(Ok(1))));

        group.pass(60);
        assert_eq!([0, 1, 2, 3].map(|key| count(group, key)), [None, None, Some(3), Some(1)]);
    });
}

#[test]
fn a_condition_sees_the_earlier_calls_of_its_batch() {
    on_both(|group, node| {
        let redeem = |voucher: u8| {
            node.update_with(&COUNTS, 0, move |count, also| {
                also.require(TEXTS.lacks(9));
                also.require(TEXTS.lacks(voucher));
                also.add(TEXTS.set(voucher, ""));
                increment(count)
            })
        };

        let before = entries(group);
        assert_eq!(group.wait(join_all([1, 2, 3].map(redeem))), [Ok(Ok(1)), Ok(Ok(2)), Ok(Ok(3))]);
        assert_eq!(entries(group), before + 1, "different keys share a batch");

        let results = group.wait(join_all([4, 4, 5, 1, 6].map(redeem)));
        let results = results.into_iter().map(|result| match result {
            Err(Failure::Condition(failed)) => Err(failed.position),
            result => Ok(result.unwrap().unwrap()),
        });
        assert_eq!(Vec::from_iter(results), [Ok(4), Err(1), Ok(5), Err(1), Ok(6)]);

        let if_six = || {
            node.update_with(&COUNTS, 0, |count, also| {
                also.require(COUNTS.has(0, 6));
                increment(count)
            })
        };
        let (first, second) = group.wait(join(if_six(), if_six()));
        assert!(matches!((first, second), (Ok(Ok(7)), Err(Failure::Condition(_)))));
    });
}

/// Polls each update once, so that all of them wait before the first round.
fn queued<F: Future>(updates: impl Iterator<Item = F>) -> Vec<Pin<Box<F>>> {
    let mut updates: Vec<_> = updates.map(Box::pin).collect();
    for update in &mut updates {
        assert!(update.now_or_never().is_none());
    }
    updates
}

#[test]
fn failed_conditions_cost_hardly_more_entries_than_single_calls() {
    on_both(|group, node| {
        let update = |number: u64| {
            node.update_with(&COUNTS, 0, move |count, also| {
                if number % 2 == 1 {
                    also.require(TEXTS.has_key(1));
                }
                increment(count)
            })
        };

        let before = entries(group);
        let results = group.wait(join_all(queued((0..500).map(update))));
        assert!(results.chunks(2).all(|pair| matches!(pair, [Ok(_), Err(Failure::Condition(_))])));
        assert!(entries(group) <= before + 505, "{} entries", entries(group) - before);
    });
}

#[test]
fn refusals_share_their_reads_again_after_a_failed_condition() {
    on_both(|group, node| {
        let update = |number: u64| {
            node.update_with(&COUNTS, 0, move |count, also| {
                also.require(TEXTS.has_key(1));
                if number == 1 { increment(count) } else { Err("refused") }
            })
        };

        let mut updates = queued((0..500).map(update));
        for _frame in 0..40 {
            group.pass(1);
            updates.retain_mut(|update| update.now_or_never().is_none());
        }
        assert_eq!(updates.len(), 0);
    });
}

#[test]
fn a_removal_does_not_hide_a_write_that_the_group_refuses() {
    let mut group = Group::new(0);
    group.on_member(COUNTS.set(0, 1));
    group.on_member(set_state_limit(Some(100_000)));
    group.on_member(TEXTS.set(0, "x".repeat(102_000)));

    let node = group.member.clone();
    let remove = node.update(&COUNTS, 0, |count| count.take().ok_or("missing"));
    let results = group.wait(join(node.update(&COUNTS, 0, increment), remove));
    assert!(matches!(results, (Err(Failure::Refused(Refusal::StateFull { .. })), Ok(Ok(1)))));
}

#[test]
fn a_further_call_that_is_refused_only_fails_its_own_update() {
    const WRONG_KIND: Jobs<u8> = Jobs::new("log");

    on_both(|group, node| {
        group.on_member(LOG.push(0));
        let update = |add: fn(&mut Transaction)| {
            node.update_with(&COUNTS, 0, move |count, also| {
                add(also);
                increment(count)
            })
        };

        let results = group.wait(join_all([
            update(|also| _ = also.add(COUNTS.set(1, 7))),
            update(|also| _ = also.add(WRONG_KIND.push(1))),
            update(|also| _ = also.add(COUNTS.delete(0))),
            update(|also| _ = also.add(COUNTS.clear())),
            update(|also| _ = also.add(LOG.pop())),
            update(|also| _ = also.add(LOG.push_all(0..600))),
            update(|also| _ = also.add(LOG.push_all(0..600))),
        ]));
        assert_eq!(results[0], Ok(Ok(1)));
        assert!(matches!(results[1], Err(Failure::Refused(Refusal::WrongKind { .. }))));
        assert_eq!(results[2], Err(EncodeError::UpdatedKey.into()));
        assert_eq!(results[3], Err(EncodeError::UpdatedKey.into()));
        assert_eq!(results[4], Err(EncodeError::NotTransactional.into()));
        assert_eq!(results[5..], [Ok(Ok(2)), Ok(Ok(3))], "together they have too many steps");
    });
}

#[test]
fn an_unreadable_value_is_never_overwritten() {
    const NUMBERS: Map<u8, u64, Cbor> = Map::new("mixed");
    const WORDS: Map<u8, String, Cbor> = Map::new("mixed");

    on_both(|group, node| {
        group.on_member(WORDS.set(0, "seven"));
        assert!(matches!(group.wait(node.update(&NUMBERS, 0, increment)), Err(Failure::View(_))));
        assert_eq!(group.on_member(WORDS.read(0)).as_deref(), Some("seven"));

        // Postcard would read this text as a number.
        group.on_member(Map::<u8, String, Postcard>::new("texts").set(0, ""));
        let other_types: Map<u8, u64, Postcard> = Map::new("texts");
        let result = group.wait(node.update(&other_types, 0, increment));
        assert_eq!(result, Err(Failure::Refused(Refusal::OtherShape)));
    });
}

#[test]
fn an_old_program_keeps_a_new_field() {
    #[derive(Serialize, Deserialize)]
    struct OldLot {
        price: u64,
    }
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Lot {
        price: u64,
        reserve: Option<u64>,
    }
    const OLD_LOTS: Map<u8, OldLot, Cbor> = Map::new("lots");
    const LOTS: Map<u8, Lot, Cbor> = Map::new("lots");

    on_both(|group, node| {
        let bid = |price: u64| {
            node.update(&OLD_LOTS, 0, move |lot| {
                lot.as_mut().map(|lot| lot.price = lot.price.max(price)).ok_or("missing")
            })
        };
        group.on_member(LOTS.set(0, Lot { price: 10, reserve: Some(500) }));

        assert_eq!(group.wait(join(bid(5), bid(6))), (Ok(Ok(())), Ok(Ok(()))));
        assert_eq!(group.on_member(LOTS.read(0)), Some(Lot { price: 10, reserve: Some(500) }));

        assert_eq!(group.wait(join(bid(20), bid(6))), (Ok(Ok(())), Ok(Ok(()))));
        assert_eq!(group.on_member(LOTS.read(0)), Some(Lot { price: 20, reserve: Some(500) }));
    });
}

#[test]
fn the_largest_value_that_an_update_stores_can_be_updated_again() {
    let limited = Rights::user("ada").read(&TEXTS).write(&TEXTS, AtMost(1));
    let mut group = Group::with_config(0, |config| config.max_entry_bytes = 50_000);
    let nodes = [
        (group.member.clone(), 25_000),
        (group.connect(trusted()), 25_000),
        (group.connect(limited), 8_192),
    ];

    for (node, half) in nodes {
        group.on_member(TEXTS.clear());
        let mut write = |letter: &'static str, len: usize| -> Updated<()> {
            group.wait(node.update(&TEXTS, 0, move |text| {
                *text = Some(letter.repeat(len));
                Ok(())
            }))
        };

        let largest = (0..half).rev().find(|len| match write("a", *len) {
            Err(Failure::NotExecuted(NotExecuted::TooLarge { .. })) => false,
            result => result == Ok(Ok(())),
        });
        let largest = largest.unwrap();
        assert!(largest > half - 200, "{largest}");
        assert_eq!(write("b", largest), Ok(Ok(())));
    }
}

#[test]
fn a_record_keeps_the_fields_that_its_struct_lacks() {
    #[derive(Default, Serialize, Deserialize)]
    struct Game {
        level: u64,
        name: String,
    }
    const GAME: Record<Game> = Record::new("game").with_extra_fields(&["newer"]);
    const NEWER: Field<u8> = Field::new("newer");

    on_both(|group, node| {
        group.on_member(GAME.set(&NEWER, 7));
        let next_level = || {
            node.update(&GAME, (), |game| {
                let game = game.get_or_insert_default();
                game.level += 1;
                Ok::<_, ()>(game.level)
            })
        };
        assert_eq!(group.wait(next_level()), Ok(Ok(1)));

        let mut changes = group.member.changes(&GAME);
        assert_eq!(group.wait(next_level()), Ok(Ok(2)));
        assert_eq!(std::iter::from_fn(|| changes.try_take()).count(), 1, "the name is unchanged");

        let removed = node.update(&GAME, (), |game| game.take().map(|game| game.level).ok_or(()));
        assert_eq!(group.wait(removed), Ok(Ok(2)));
        assert!(group.on_member(GAME.read_instance()).is_empty());
        assert_eq!(group.on_member(GAME.read(&NEWER)), Some(7));
    });
}

#[test]
fn a_caller_that_is_not_polled_delays_no_other_and_a_dropped_one_is_withdrawn() {
    on_both(|group, node| {
        let mut unpolled = pin!(node.update(&COUNTS, 0, increment));
        assert_eq!(unpolled.as_mut().now_or_never(), None);
        assert_eq!(node.update(&COUNTS, 0, increment).now_or_never(), None);
        group.pass(40);
        group.call(&node, COUNTS.set(1, 1));

        // The set only polls a future that was woken.
        let mut other = FuturesUnordered::from_iter([node.update(&COUNTS, 0, increment)]);
        assert_eq!(group.wait(other.next()), Some(Ok(Ok(2))));
        assert_eq!(unpolled.now_or_never(), Some(Ok(Ok(1))));
    });
}

#[test]
fn a_refusal_sees_each_write_before_its_beginning_although_its_batch_has_an_older_read() {
    let mut group = Group::new(0);
    let node = group.connect(trusted());
    group.call(&node, COUNTS.set(0, 1));
    let refuse = || node.update(&COUNTS, 0, |count| Err::<(), _>(*count));

    let mut earlier = pin!(refuse());
    assert_eq!(earlier.as_mut().now_or_never(), None);
    group.pass(2);
    group.on_member(COUNTS.set(0, 2));

    assert_eq!(group.wait(refuse()), Ok(Err(Some(2))));
    assert_eq!(group.wait(earlier), Ok(Err(Some(1))), "the read was before the write");
}

#[test]
fn an_update_that_is_dropped_after_its_function_but_before_its_commit_is_withdrawn() {
    let mut group = Group::new(0);
    let node = group.member.clone();
    let runs = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&runs);
    let mut dropped = Box::pin(node.update(&COUNTS, 0, move |count| {
        counted.fetch_add(1, Ordering::Relaxed);
        increment(count)
    }));
    let mut kept = pin!(node.update(&COUNTS, 0, increment));

    assert_eq!(join(&mut dropped, &mut kept).now_or_never(), None);
    group.pass(1);
    assert_eq!(dropped.as_mut().now_or_never(), None);
    assert_eq!(runs.load(Ordering::Relaxed), 1);

    drop(dropped);
    assert_eq!(group.wait(kept), Ok(Ok(1)));
}

#[test]
fn a_commit_that_waits_for_a_connection_is_withdrawn_although_later_updates_wait() {
    let mut group = Group::new(0);
    let node = group.connect(trusted());
    group.call(&node, TEXTS.clear());
    let mut dropped = Box::pin(node.update(&COUNTS, 0, increment));
    let mut later = pin!(node.update(&COUNTS, 0, increment));
    assert_eq!(dropped.as_mut().now_or_never(), None);
    group.pass(1);

    group.offline(|group| {
        group.pass(2);
        assert_eq!(dropped.as_mut().now_or_never(), None);
        group.pass(2);
        assert_eq!(later.as_mut().now_or_never(), None);
        drop(dropped);
        group.pass(100);
    });
    assert_eq!(group.wait(later), Ok(Ok(1)));
}

#[test]
fn waiting_updates_have_a_bound_and_cost_no_time() {
    let mut group = Group::new(0);
    let node = group.member.clone();
    let mut waiting = Vec::new();
    for key in 0..4 {
        for _ in 0..16_384 {
            let mut update = Box::pin(node.update(&COUNTS, key, increment));
            assert_eq!(update.as_mut().now_or_never(), None);
            waiting.push(update);
        }
        let busy = Err(Failure::NotExecuted(NotExecuted::Busy));
        assert_eq!(group.wait(node.update(&COUNTS, key, increment)), busy);
        assert_eq!(group.wait(node.update(&COUNTS, 9, increment)) == busy, key == 3);
    }

    group.pass(20);
    let before = group.clock_readings();
    group.pass(100);
    assert!(group.clock_readings() - before < 5_000);

    drop(waiting);
    assert_eq!(group.wait(node.update(&COUNTS, 0, increment)), Ok(Ok(1)));
}

#[test]
fn a_limited_client_needs_only_the_rights_to_read_and_write_and_never_takes_a_turn() {
    let mut group = Group::new(0);
    let rights = |name| Rights::user(name).read(&COUNTS).write(&COUNTS, AtMost(1));
    let nodes = [group.connect(rights("ada")), group.connect(rights("bob"))];
    let compete = |node| async move {
        for _ in 0..300 {
            AppNode::update(node, &COUNTS, 0, increment).await.unwrap().unwrap();
        }
    };
    group.wait(join_all(nodes.iter().map(compete)));
    assert_eq!(count(&group, 0), Some(600));

    let reader = group.connect(Rights::user("cyd").read(&COUNTS));
    let refused: Updated<()> = group.wait(reader.update(&COUNTS, 0, |_| Err("refused")));
    assert_eq!(refused, Ok(Err("refused")));
    let denied = group.wait(reader.update(&COUNTS, 0, increment));
    assert!(matches!(denied, Err(Failure::NotExecuted(NotExecuted::Denied(_)))));
}

#[test]
fn a_stop_ends_the_batch_as_unknown_and_the_later_updates_as_not_executed() {
    let mut group = Group::new(0);
    let node = group.connect(trusted());
    let mut sent = pin!(node.update(&COUNTS, 0, increment));
    assert_eq!(sent.as_mut().now_or_never(), None);
    group.pass(1);

    group.clients[0].is_mute = true;
    assert_eq!(sent.as_mut().now_or_never(), None);
    group.pass(1);
    let mut later = pin!(node.update(&COUNTS, 0, increment));
    assert_eq!(later.as_mut().now_or_never(), None);

    drop(group);
    assert_eq!(sent.now_or_never(), Some(Err(Failure::Unknown(Unknown::Stopped))));
    assert_eq!(later.now_or_never(), Some(Err(Failure::NotExecuted(NotExecuted::Stopped))));
}

#[test]
fn an_update_with_a_deadline_must_state_whether_it_renews() {
    on_both(|group, node| {
        let unclear = node.update(&COUNTS.expires_after(Ticks::new(100)), 0, increment);
        assert_eq!(group.wait(unclear), Err(EncodeError::UnclearRenewal.into()));
        assert_eq!(count(group, 0), None);
    });
}

#[test]
fn only_the_calls_on_its_key_wait_for_an_update_that_nobody_polls() {
    on_both(|group, node| {
        let mut update = pin!(node.update(&COUNTS, 0, increment));
        let mut read = pin!(node.call(COUNTS.read(0)));
        assert!(update.as_mut().now_or_never().is_none() && read.as_mut().now_or_never().is_none());

        let begun = node.uptime();
        assert_eq!(group.wait(node.call(COUNTS.set_all([(1, 1), (2, 2)]))), Ok(vec![]));
        assert_eq!(group.wait(node.update(&COUNTS, 1, increment)), Ok(Ok(2)));
        assert!((node.uptime() - begun).as_secs() < 1);

        let impatient = node.call(COUNTS.set(0, 7).with_timeout(Ticks::new(10)));
        assert_eq!(group.wait(impatient), Err(Failure::NotExecuted(NotExecuted::TimedOut)));

        let calls = join(node.call(COUNTS.clear()), node.call(COUNTS.set(1, 9)));
        assert_eq!(group.wait(calls), (Ok(2), Ok(None)));
        assert_eq!((node.uptime() - begun).as_secs(), 2);
        let stalled = NotExecuted::UpdateStalled(UpdateStall::HoldsUpCalls);
        assert_eq!(group.wait(join(update, read)), (Err(Failure::NotExecuted(stalled)), Ok(None)));
    });
}

#[test]
fn a_call_on_a_record_only_waits_for_an_update_of_its_field() {
    #[derive(Default, Serialize, Deserialize)]
    struct Game {
        level: u64,
    }
    #[derive(Default, Serialize, Deserialize)]
    struct Score {
        points: u64,
    }
    const SCORE: Record<Score> = Record::new("game");
    const GAME: Record<Game> = Record::new("game");
    const ANY: Record<()> = Record::new("game");
    const LEVEL: Field<u64> = Field::new("level");

    on_both(|group, node| {
        let mut update = pin!(node.update(&GAME, (), |game| {
            game.get_or_insert_default().level += 1;
            Ok::<_, ()>(())
        }));
        assert!(update.as_mut().now_or_never().is_none());
        group.call(&node, ANY.set(&Field::<u64>::new("cursor"), 3));

        let calls = join(node.call(GAME.delete(&LEVEL)), update);
        assert_eq!(group.wait(calls), (Ok(true), Ok(Ok(()))));

        // The second of two types has other fields.
        let first = node.update(&GAME, (), |_| Ok::<_, ()>(()));
        let second = node.update(&SCORE, (), |score| {
            score.get_or_insert_default().points += 1;
            Ok::<_, ()>(())
        });
        let delete = node.call(SCORE.delete(&Field::<u64>::new("points")));
        assert_eq!(group.wait(join(join(first, second), delete)).1, Ok(true));
    });
}

#[test]
fn the_removal_of_owned_entries_waits_for_an_update() {
    on_both(|group, node| {
        let update = node.update(&COUNTS.owned(), 0, increment);
        let removal = node.call(hamok::embedding::remove_owned_entries());
        assert_eq!(group.wait(join(update, removal)), (Ok(Ok(1)), Ok(false)));
        assert_eq!(count(group, 0), None);
    });
}

#[test]
fn a_thousand_pairs_of_an_update_and_a_delete_leave_nothing() {
    on_both(|group, node| {
        let pairs = (0..1_000).map(|pair| {
            let key = (pair % 7) as u8;
            join(node.update(&COUNTS, key, increment), node.retry(COUNTS.remove(key)))
        });
        let mut results = Vec::new();
        let mut pairs: futures_util::stream::FuturesOrdered<_> = pairs.collect();
        while let Some(result) = group.wait(pairs.next()) {
            results.push(result);
        }
        assert_eq!(results, vec![(Ok(Ok(1)), Ok(Some(1))); 1_000]);
    });
}

#[test]
fn a_follow_that_fits_into_no_frame_is_refused_and_other_calls_continue() {
    const NAMES: Map<String, u8> = Map::new("names");
    let mut group = Group::new(0);
    let node = group.connect(Rights::user("ada").read(&NAMES));

    let long = "x".repeat(200_000);
    let refused = group.wait(node.retry(NAMES.only(&long[..]).follow()));
    assert!(
        matches!(refused, Err(Failure::NotExecuted(NotExecuted::TooLarge { .. }))),
        "{refused:?}"
    );

    // Each of these fits, but no frame has room for two.
    let follows = (0..3).map(|_| node.retry(NAMES.only(&long[..100_000]).follow()));
    let mut events = node.events();
    assert!(group.wait(join_all(follows)).iter().all(Result::is_err));
    assert_eq!(group.call(&node, NAMES.read("ada")), None);
    let mut seen = std::iter::from_fn(|| events.try_take());
    assert!(!seen.any(|event| format!("{event:?}").contains("Disconnected")));
}

#[test]
fn each_kind_of_condition_waits_for_an_update() {
    on_both(|group, node| {
        for condition in [COUNTS.exists(), COUNTS.has_contents(), COUNTS.has(0, 1)] {
            let mut transaction = Transaction::new();
            transaction.require(condition);
            transaction.add(LOG.push(1));
            let calls = join(node.update(&COUNTS, 0, increment), node.retry(transaction.commit()));
            assert!(matches!(group.wait(calls), (Ok(Ok(1)), Ok(Ok(_)))));
            group.call(&node, COUNTS.drop_collection());
        }
    });
}
