//! What `Status::problem` reports about the network and the other nodes, and when it reports nothing.

use hamok::embedding::{Bootstrap, Incarnation};
use hamok::operating::ProblemKind;
use hamok::{Config, Map, Ticks};

use crate::support::group::{Group, config, ends, join};

const VALUES: Map<u64, String> = Map::new("values");
/// The largest envelope on the links of some tests.
const DATAGRAM: usize = 1_200;

#[test]
fn each_survivor_reports_that_the_majority_is_gone_until_it_returns() {
    for gone in [[1, 2, 3], [3, 4, 5]] {
        let mut group = Group::of(5, 1, |_| {});
        let learner = Bootstrap::Join { contacts: vec![1.into()], voter: false };
        group.start(config(6, learner));
        group.run(50);
        group.nodes.retain(|id, _| !gone.contains(id));
        group.run(100);
        let silent = format!("no reply from n{}, n{}, n{};", gone[0], gone[1], gone[2]);
        for id in group.nodes.keys() {
            assert_reports(&group, *id, ProblemKind::Waiting, &[&silent, "`Node::recover`"]);
        }
        group.start(config(3, join(1)));
        group.run_until(|group| group.nodes.keys().all(|id| group.status(*id).leader.is_some()));
        assert_quiet(&mut group, 100);
    }
}

#[test]
fn a_round_trip_that_prevents_elections_is_reported_by_all() {
    for delay in [5, 7, 12, 30] {
        let mut group = Group::of(3, 1, |_| {});
        group.set_link(move |_| Some(delay));
        group.start(config(1, join(2)));
        group.run(200);
        let round_trip = format!("takes {} ticks", 2 * delay);
        for _ in 0..100 {
            group.run(1);
            for id in 1..=3 {
                let words = [round_trip.as_str(), "`election_timeout`"];
                assert_reports(&group, id, ProblemKind::SlowNetwork, &words);
            }
        }
        group.set_link(|_| Some(1));
        group.run(100);
        assert_quiet(&mut group, 100);
    }
}

#[test]
fn a_leader_reports_a_round_trip_that_has_grown_slowly() {
    let mut group = Group::of(3, 1, |_| {});
    for delay in [2, 3, 4, 6, 7] {
        group.set_link(move |_| Some(delay));
        group.run(100);
        assert_eq!((group.find_leader(), group.status(1).problem.is_some()), (Some(1), delay > 5));
    }
    assert_reports(&group, 1, ProblemKind::SlowNetwork, &["takes 14 ticks"]);
    group.set_link(|_| Some(1));
    group.run(30);
    assert_quiet(&mut group, 100);
}

#[test]
fn replies_that_were_held_during_an_outage_do_not_count_as_slow_links() {
    let mut group = Group::of(3, 1, |_| {});
    group.set_link(|_| Some(10_000));
    group.run(100);
    assert_reports(&group, 2, ProblemKind::Waiting, &[]);
    group.set_link(|_| Some(1));
    let held = std::mem::take(&mut group.in_transit).into_iter();
    group.in_transit = held.map(|((_, number), it)| ((0, number), it)).collect();
    let end = group.now + 100;
    group.run_until(|group| {
        let problems = (1..=3).filter_map(|id| group.status(id).problem);
        problems.for_each(|it| assert_eq!(it.kind(), ProblemKind::Waiting, "{it}"));
        group.now == end
    });
    assert_quiet(&mut group, 10);
}

#[test]
fn a_new_group_reports_a_long_round_trip_and_works_with_a_longer_timeout() {
    let mut group = Group::empty(8);
    group.discover(3, |_| {});
    group.run(300);
    assert_reports(&group, 1, ProblemKind::SlowNetwork, &["takes 16 ticks"]);
    group.discover(3, |config| config.election_timeout = Ticks::new(40));
    assert_quiet(&mut group, 500);
    assert!((1..=3).all(|id| group.status(id).ready));
}

#[test]
fn a_node_reports_a_second_group_that_has_its_id_as_a_member() {
    // The leader of the first group has the life of the former node 3, or only its id.
    for has_restarted in [false, true] {
        let mut group = Group::of(3, 1, |_| {});
        group.files.remove(&3);
        let mut founder = config(3, Bootstrap::Found);
        founder.incarnation = Incarnation::new(5);
        group.start(founder);
        if has_restarted {
            group.start(config(1, join(2)));
            group.start(config(2, join(1)));
        }
        group.run(100);
        let other = group.status(1).group.expect("node 1 has a group").to_string();
        assert_reports(&group, 3, ProblemKind::SecondGroup, &[&other, "`Bootstrap::Found`"]);

        let remove =
            hamok::operating::change_members([hamok::operating::MemberChange::Remove(3.into())]);
        group.call(1, remove).expect("the first group works");
        group.run(50);
        assert_quiet(&mut group, 100);
    }
}

#[test]
fn late_messages_of_a_group_that_has_ended_are_no_problem() {
    let mut group = Group::of(3, 4, |_| {});
    group.run(20);
    (group.nodes, group.files) = Default::default();
    let mut founder = config(3, Bootstrap::Found);
    founder.incarnation = Incarnation::new(5);
    group.start(founder);
    assert_quiet(&mut group, 100);
    assert!(group.status(3).counters.drops.wrong_life > 0);
}

#[test]
fn a_leader_reports_entries_that_are_too_large_for_a_link() {
    for narrow in [vec![2], vec![2, 3]] {
        let mut group = Group::of(3, 1, |_| {});
        limit_links_to(&mut group, narrow);
        let _ = group.call(1, VALUES.set(1, "x".repeat(2 * DATAGRAM)));
        group.run(100);
        let words = ["to n2", "`max_message_bytes`", "`max_entry_bytes`"];
        assert_reports(&group, 1, ProblemKind::MessageTooLarge, &words);
        limit_links_to(&mut group, vec![]);
        group.run(10);
        assert_quiet(&mut group, 100);
    }
}

#[test]
fn a_leader_reports_chunks_that_are_too_large_until_the_setting_is_lowered() {
    for (chunk_bytes, fits) in [(32 << 10, false), (500, true)] {
        let mut group = Group::of(3, 1, |config| {
            (config.max_log_entries, config.trailing_log_bytes) = (8, 0);
            (config.snapshot_chunk_bytes, config.max_message_bytes) = (chunk_bytes, 500);
        });
        limit_links_to(&mut group, vec![4]);
        write(&mut group, 1, 50, 100);
        group.start(config(4, join(1)));
        if fits {
            assert_quiet(&mut group, 200);
        } else {
            group.run(200);
            let words = ["to n4", "`snapshot_chunk_bytes`"];
            assert_reports(&group, 1, ProblemKind::MessageTooLarge, &words);
        }
        assert_eq!(group.status(4).ready, fits);
    }
}

#[test]
fn a_follower_reports_a_command_that_is_too_large_for_its_link() {
    let mut group = Group::of(3, 1, |_| {});
    limit_links_to(&mut group, vec![1, 2, 3]);
    write(&mut group, 2, 3, 500);
    assert!(group.call(2, VALUES.set(1, "x".repeat(2 * DATAGRAM))).is_err());
    assert_reports(&group, 2, ProblemKind::MessageTooLarge, &["to n1", "`max_entry_bytes`"]);
    group.run(50);
    assert_quiet(&mut group, 100);
}

#[test]
fn starts_elections_and_a_missing_minority_are_no_problem() {
    for (delay, seed) in (0..=4).flat_map(|delay| (0..6).map(move |seed| (delay, seed))) {
        let mut group = Group::empty(delay);
        group.discover(3, |config| config.seed = seed);
        assert_quiet(&mut group, 150);
        let leader = group.leader();
        group.nodes.remove(&leader);
        assert_quiet(&mut group, 250);
        assert!(group.find_leader().is_some(), "delay {delay}, seed {seed}");
    }
}

#[test]
fn random_loss_of_large_messages_is_no_problem() {
    let configure = |config: &mut Config| {
        (config.max_log_entries, config.trailing_log_bytes) = (8, 0);
        (config.snapshot_chunk_bytes, config.max_message_bytes) = (500, 500);
    };
    let mut group = Group::of(3, 3, configure);
    write(&mut group, 2, 100, 400);
    let mut random = 1_u64;
    group.set_link(move |_| {
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (random >> 60 != 0).then_some(3)
    });
    group.start(config(4, join(1)));
    assert_quiet(&mut group, 600);
    let status = group.status(4);
    assert!(status.ready && status.counters.snapshots_installed > 0);
}

fn write(group: &mut Group, id: u64, count: u64, bytes: usize) {
    for key in 0..count {
        group.call(id, VALUES.set(key, "x".repeat(bytes))).expect("the value fits");
        assert_quiet(group, 1);
    }
}

fn limit_links_to(group: &mut Group, narrow: Vec<u64>) {
    group.set_link(move |it| {
        (!narrow.contains(&ends(it).1) || it.encode().len() <= DATAGRAM).then_some(1)
    });
}

#[track_caller]
fn assert_reports(group: &Group, id: u64, kind: ProblemKind, words: &[&str]) {
    let problem = group.status(id).problem.unwrap_or_else(|| panic!("n{id} reports nothing"));
    assert_eq!(problem.kind(), kind, "n{id}: {problem}");
    words.iter().for_each(|it| assert!(problem.to_string().contains(it), "n{id}: {problem}"));
}

/// Asserts after each envelope and each tick that no node reports a problem.
#[track_caller]
fn assert_quiet(group: &mut Group, ticks: u64) {
    let end = group.now + ticks;
    group.run_until(|group| {
        for (id, node) in &group.nodes {
            assert_eq!(node.status().problem, None, "n{id} at {}", group.now);
        }
        group.now == end
    });
}
