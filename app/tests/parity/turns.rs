//! The turns of `update` on a member and on clients: at the limits, and beside the lock of release 0.1.5.

use std::pin::pin;

use futures_util::FutureExt;
use futures_util::future::join_all;
use hamok::codecs::Postcard;
use hamok::operating::{ProblemKind, set_state_limit};
use hamok::{Collection, Map, Queue, Ticks, Updatable};
use hamok_app::AppNode;

use crate::group::{Group, trusted};

const COUNTS: Map<u8, u64> = Map::new("counts");
const LOG: Queue<u64> = Queue::new("log");

fn increment(count: &mut Option<u64>) -> Result<u64, ()> {
    let count = count.get_or_insert(0);
    *count += 1;
    Ok(*count)
}

/// The queue for the key 0.
fn queue() -> Map<u8, u8, Postcard> {
    let lock = COUNTS.subject(0).unwrap().turns();
    Map::named(lock.name().replace("turn", "turns")).unwrap()
}

/// Adds the place of another process, and names it as the last one.
fn occupy_queue(group: &mut Group, ticks: u64) {
    const LAST: u8 = 0xf6;
    group.on_member(queue().expires_after(Ticks::new(ticks)).set_all([(LAST, 0), (0, 0)]));
}

fn collections(group: &Group) -> Vec<String> {
    let is_of_turns = |name: &&str| name.starts_with("\0turn");
    group.member.read(|view| {
        view.collections().map(|it| it.name).filter(is_of_turns).map(Into::into).collect()
    })
}

fn on_both(test: impl Fn(&mut Group, AppNode)) {
    for is_client in [false, true] {
        let mut group = Group::new(1 << 20);
        let node = if is_client { group.connect(trusted()) } else { group.member.clone() };
        test(&mut group, node);
    }
}

#[test]
fn ten_clients_take_turns_with_a_member() {
    let mut group = Group::with_config(0, |_| {});
    let mut nodes = Vec::from_iter((0..10).map(|_| group.connect(trusted())));
    nodes.push(group.member.clone());

    let compete = async |node: &AppNode| {
        let mut counts = Vec::new();
        for _ in 0..20 {
            counts.push(node.update(&COUNTS, 0, increment).await.unwrap().unwrap());
        }
        counts
    };
    for counts in group.wait(join_all(nodes.iter().map(compete))) {
        assert!(counts.windows(2).all(|pair| pair[1] - pair[0] <= 30), "{counts:?}");
    }

    group.pass(2);
    assert_eq!(group.on_member(COUNTS.read(0)), Some(220));
    assert_eq!(collections(&group), [""; 0]);
    assert!(nodes[0].status().counters.update_conflicts > 0);
}

#[test]
fn an_update_removes_the_empty_queue_that_a_crash_has_left() {
    on_both(|group, node| {
        occupy_queue(group, 1);
        group.pass(5);
        assert_eq!(collections(group), [queue().name()]);

        assert_eq!(group.wait(node.update(&COUNTS, 0, increment)), Ok(Ok(1)));
        group.pass(2);
        assert_eq!(collections(group), [""; 0]);
    });
}

#[test]
fn an_update_yields_to_a_holder_of_the_old_lock_for_an_election_timeout() {
    on_both(|group, node| {
        group.on_member(COUNTS.subject(0).unwrap().turns().acquire(()));
        let begun = node.uptime();
        assert_eq!(group.wait(node.update(&COUNTS, 0, increment)), Ok(Ok(1)));
        assert!((10..13).contains(&node.ticks(node.uptime() - begun).get()));
    });
}

#[test]
fn an_update_with_the_most_calls_succeeds_with_and_without_a_turn() {
    for must_wait in [false, true] {
        on_both(|group, node| {
            if must_wait {
                occupy_queue(group, 3);
            }
            let update = node.update_with(&COUNTS, 0, |count, also| {
                (0..1_021).for_each(|number| _ = also.add(LOG.push(number)));
                increment(count)
            });
            assert_eq!(group.wait(update), Ok(Ok(1)));

            group.pass(5);
            assert_eq!(group.on_member(queue().read_len()), 0);
        });
    }
}

#[test]
fn an_update_that_frees_space_needs_no_turn_while_the_state_is_full() {
    on_both(|group, node| {
        group.on_member(COUNTS.set(0, 1));
        occupy_queue(group, 1_000);
        group.on_member(set_state_limit(Some(1)));

        let begun = node.uptime();
        assert_eq!(group.wait(node.update(&COUNTS, 0, |count| count.take().ok_or(()))), Ok(Ok(1)));
        assert!(node.ticks(node.uptime() - begun) < Ticks::new(5));
    });
}

#[test]
fn an_update_that_is_dropped_while_it_waits_leaves_the_queue() {
    on_both(|group, node| {
        occupy_queue(group, 1_000);
        let places = |group: &mut Group| group.on_member(queue().read_len());
        {
            let mut update = pin!(node.update(&COUNTS, 0, increment));
            for _ in 0..50 {
                assert_eq!(update.as_mut().now_or_never(), None);
                group.pass(1);
            }
            // One further entry names the last place.
            assert_eq!(places(group), 3);
        }

        group.pass(1);
        assert_eq!(places(group), 1);
    });
}

#[test]
fn the_problem_of_a_losing_update_ends_with_that_update() {
    let mut group = Group::new(0);
    let (node, rival) = (group.member.clone(), group.connect(trusted()));
    group.call(&rival, COUNTS.set(0, 0));
    let problem = || node.status().problem.map(|it| it.kind());

    // Each run of the function is overtaken, until the process has warned.
    let own = node.clone();
    let update = node.update(&COUNTS.with_timeout(Ticks::new(1_000)), 0, move |count| {
        let seen = own.status().problem.map(|it| it.kind());
        if seen.is_none() {
            rival.call(COUNTS.set(0, count.unwrap_or(0) + 1)).now_or_never();
        }
        increment(count).map(|_| seen)
    });
    assert_eq!(group.wait(update), Ok(Ok(Some(ProblemKind::UpdateConflicts))));
    assert_eq!(problem(), None);
}
