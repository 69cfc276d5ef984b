//! A running group has format version 8 or later, and an older one switches to it before its first call.

use hamok::embedding::{Bootstrap, ConfigError, Priority, Request};
use hamok::operating::{MemberChange, ProblemKind, change_members, transfer_leadership};
use hamok::{Config, Failure, Map, Node, NodeId, NotExecuted, Ticks};

use crate::group::{Group, config};

const SCORES: Map<u64, u64> = Map::new("scores");
const NEXT_VERSION: u8 = Config::LATEST_VERSION + 1;

/// Lets a node report what a server of release 0.1.6 with `Config::new` did.
fn accept_only_version_1(config: &mut Config) {
    config.founding_version = 1;
    config.newest_version = 1;
}

/// Returns a group of format version 1 that node 1 leads. Its round trip takes two ticks.
fn old_group() -> Group {
    let mut group = Group::empty(1);
    group.discover(3, accept_only_version_1);
    group.run(100);
    group.call(1, transfer_leadership(Some(NodeId::new(1)))).unwrap();
    assert_eq!(versions(&group), [1, 1, 1]);
    group
}

fn upgrade(group: &mut Group, id: u64, change: impl FnOnce(&mut Config)) {
    let mut upgraded = config(id, group.configs[&id].bootstrap.clone());
    change(&mut upgraded);
    group.start(upgraded);
}

/// The format versions of the latest configurations, also if they are not committed.
fn versions(group: &Group) -> Vec<u8> {
    group.ids().into_iter().map(|id| group.status(id).configuration.version()).collect()
}

#[test]
fn a_setting_below_version_8_is_refused() {
    let mut config = config(1, Bootstrap::Found);
    config.newest_version = 7;
    assert_eq!(Node::new(config).err(), Some(ConfigError::VersionTooOld { oldest: 8 }));
}

#[test]
fn a_new_group_begins_with_version_9_and_takes_the_latest_one_of_all_founders() {
    let mut group = Group::empty(1);
    group
        .discover(3, |config| config.newest_version = NEXT_VERSION + u8::from(config.id.get() < 3));
    group.run_until(|group| group.status(1).group.is_some());
    assert_eq!(group.status(1).configuration.version(), 9);

    group.run(100);
    assert_eq!(versions(&group), [NEXT_VERSION; 3]);
}

#[test]
fn a_group_that_the_previous_release_has_founded_switches_and_gets_its_limit() {
    let mut group = Group::empty(1);
    group.discover(3, |config| config.founding_version = 1);
    let early = group.request_with(2, SCORES.set(1, 1), Request::until_known);

    assert_eq!(group.result(early), Ok(None));
    assert_eq!(group.status(2).version, Config::LATEST_VERSION);
    assert!(group.status(2).load.state_limit.is_some());
}

#[test]
fn the_step_to_version_8_ignores_a_dead_member_but_later_ones_wait_for_it() {
    let accept_later_versions = |config: &mut Config| {
        config.newest_version = NEXT_VERSION;
        config.schema_version = 1;
    };
    let mut group = old_group();
    group.kill(3);
    upgrade(&mut group, 1, accept_later_versions);
    upgrade(&mut group, 2, accept_later_versions);

    let calls =
        [1, 2, 3].map(|value| group.request_with(2, SCORES.set(0, value), Request::until_known));
    let read = group.request_with(2, SCORES.read(0), Request::until_known);
    assert_eq!(calls.map(|call| group.result(call)), [Ok(None), Ok(Some(1)), Ok(Some(2))]);
    assert_eq!(group.result(read), Ok(Some(3)));

    group.run(100);
    let status = group.status(2);
    assert_eq!((status.version, status.schema_version), (8, 0));
    assert_eq!(status.load.state_limit, None, "the group is not new");

    group.restore(3);
    group.run_until(|group| group.status(3).halted);
    upgrade(&mut group, 3, accept_later_versions);
    group.run_until(|group| group.status(3).schema_version == 1);
    assert_eq!(versions(&group), [NEXT_VERSION; 3]);
    assert_eq!(group.map(3, &SCORES).get(0), Ok(Some(3)));
}

#[test]
fn beside_an_older_member_a_node_does_not_switch_and_names_the_remedy() {
    let mut group = old_group();
    for id in [1, 2] {
        upgrade(&mut group, id, |_| {});
        group.run(100);
    }

    let last = group.status(1).last;
    let timed_out = Err(Failure::NotExecuted(NotExecuted::TimedOut));
    assert_eq!(group.call(1, SCORES.set(0, 1)), timed_out);
    assert_eq!(group.call(2, SCORES.read(0)), timed_out);
    assert_eq!((versions(&group), group.status(1).last), (vec![1, 1, 1], last));

    let status = group.status(1);
    let problem = status.problem.unwrap();
    assert_eq!((status.ready, problem.kind()), (false, ProblemKind::Waiting));
    assert!(problem.to_string().contains("upgrade all running members"), "{problem}");

    let waiting = group.request_with(1, SCORES.set(0, 1), Request::until_known);
    upgrade(&mut group, 3, |_| {});
    assert_eq!(group.result(waiting), Ok(None));
    assert_eq!((group.status(1).ready, group.status(1).problem), (true, None));
}

#[test]
fn an_upgraded_leader_hands_over_to_an_older_voter() {
    let mut group = old_group();
    upgrade(&mut group, 2, |_| {});
    upgrade(&mut group, 3, |_| {});
    group.run(100);

    group.call(2, transfer_leadership(Some(NodeId::new(2)))).unwrap();
    assert_eq!(group.leader(), 2);
    group.run(30);
    assert_eq!(group.leader(), 1);
}

#[test]
fn an_upgraded_leader_does_not_hand_over_to_an_older_voter_that_would_hand_back() {
    let mut group = old_group();
    upgrade(&mut group, 1, |config| {
        accept_only_version_1(config);
        config.priority = Priority::Low;
    });
    upgrade(&mut group, 2, |_| {});
    upgrade(&mut group, 3, |_| {});
    group.run(100);

    let term = group.status(2).term;
    group.run(200);
    assert_eq!(group.status(2).term, term);
}

#[test]
fn idle_ticks_announce_the_switch_that_follows_the_silence_of_a_member() {
    for ticks_until_kill in 0..10 {
        let mut group = old_group();
        upgrade(&mut group, 3, |config| {
            accept_only_version_1(config);
            config.priority = Priority::Low;
        });
        for id in [1, 2] {
            upgrade(&mut group, id, |config| config.heartbeat_interval = Ticks::new(5));
            group.run(100);
        }
        group.run(ticks_until_kill);
        group.kill(3);

        let leader = group.leader();
        let mut announced = Ticks::FOREVER;
        group.run_until(|group| {
            let has_switched = group.status(leader).configuration.version() == 8;
            if !has_switched {
                announced = group.node(leader).idle_ticks();
            }
            has_switched
        });
        assert_eq!(announced, Ticks::new(1), "after {ticks_until_kill} ticks");
    }
}

#[test]
fn an_administrator_can_remove_the_member_that_prevents_the_switch() {
    let mut group = old_group();
    upgrade(&mut group, 2, |_| {});
    upgrade(&mut group, 3, |_| {});
    group.run(100);

    group.call(2, change_members([MemberChange::Remove(NodeId::new(1))])).unwrap();
    assert_eq!(group.call(3, SCORES.set(0, 1)), Ok(None));
}

#[test]
fn a_leader_that_is_cut_off_does_not_take_older_members_for_dead_ones() {
    // The leader checks its quorum at intervals, so each delay gives the silence another length before that check.
    for delay in 0..10 {
        let mut group = old_group();
        upgrade(&mut group, 2, |_| {});
        group.run(100);

        // Node 2 remains the leader, since its requests to take over are lost.
        group.set_link(|envelope| {
            (envelope.kind() != "TimeoutNow" || envelope.to().get() == 2).then_some(1)
        });
        group.call(2, transfer_leadership(Some(NodeId::new(2)))).unwrap();
        group.run(14 + delay);
        assert_eq!(group.leader(), 2);

        group.isolate(2);
        group.run(40);
        assert_eq!(versions(&group), [1, 1, 1], "after {delay} ticks");
    }
}
