//! What nodes report about their leader, what a deposed leader answers, and how leadership moves.

use hamok::embedding::{Outcome, submit};
use hamok::events::Event;
use hamok::operating::{
    AdminRefusal, MemberChange, Role, Status, change_members, join, leave, transfer_leadership,
};
use hamok::{Call, Cluster, Fence, FenceCheck, NodeId, NotExecuted, Ticks};

use crate::members::Lobby;

/// The leader and the previous leader of each change that a node has reported since the last call.
fn changes(cluster: &mut Cluster, node: u64) -> Vec<(Option<u64>, Option<u64>)> {
    let change = |event| {
        let Event::LeaderChanged { leader, previous, .. } = event else { return None };
        Some((leader.map(NodeId::get), previous.map(NodeId::get)))
    };
    cluster.take_events(node).into_iter().filter_map(change).collect()
}

fn transfer(cluster: &mut Cluster, to: u64) {
    cluster.call_on(to, transfer_leadership(Some(to.into()))).expect("all nodes are running");
}

#[test]
fn a_change_of_the_leader_names_the_previous_one() {
    let mut cluster = Cluster::new(3).unwrap();
    assert_eq!(changes(&mut cluster, 3), [(Some(1), None)]);
    transfer(&mut cluster, 2);
    assert_eq!(changes(&mut cluster, 3), [(None, Some(1)), (Some(2), Some(1))]);
    assert_eq!(changes(&mut cluster, 2), [(Some(1), None), (None, Some(1)), (Some(2), Some(1))]);

    // Node 3 is alone for a while, and then elected in a later term.
    cluster.crash(2);
    cluster.crash(1);
    cluster.advance(Ticks::new(200));
    assert_eq!(changes(&mut cluster, 3), [(None, Some(2))]);
    cluster.restart(1);
    cluster.advance(Ticks::new(100));
    let leader = cluster.node(3).status().leader.map(NodeId::get);
    assert!(leader.is_some());
    assert_eq!(changes(&mut cluster, 3), [(leader, Some(2))]);
    assert_eq!(changes(&mut cluster, 1).last(), Some(&(leader, None)), "since its restart");
}

#[test]
fn a_leader_reports_each_round_of_heartbeats_once() {
    for nodes in [1, 3] {
        let mut cluster = Cluster::with_config(nodes, |config| config.verbose = true).unwrap();
        let leader = cluster.node(1).status().identity;
        let heartbeats = |cluster: &mut Cluster, node: u64| {
            let events = cluster.take_events(node).into_iter();
            events.filter(|event| *event == Event::Heartbeat { leader }).count()
        };
        (1..=nodes).for_each(|node| drop(cluster.take_events(node)));
        cluster.advance(Ticks::new(20));
        for node in 1..=nodes {
            assert_eq!(heartbeats(&mut cluster, node), 10, "node {node} of {nodes}");
        }
    }
}

#[test]
fn each_leader_has_a_later_fence_than_the_one_before() {
    let mut cluster = Cluster::new(3).unwrap();
    let fence = |cluster: &Cluster, node: u64| cluster.node(node).status().fence;
    let mut last: Option<Fence> = None;
    for leader in [1, 2, 1, 3] {
        if last.is_some() {
            transfer(&mut cluster, leader);
        }
        for node in 1..=3 {
            assert_eq!(fence(&cluster, node).is_some(), node == leader, "{node} under {leader}");
        }
        let own = fence(&cluster, leader).unwrap();
        assert_eq!(own.check(last), FenceCheck::Accept);
        if let Some(last) = last {
            assert_eq!(last.check(own), FenceCheck::Stale);
        }
        cluster.advance(Ticks::new(50));
        assert_eq!(fence(&cluster, leader), Some(own), "it is the same for the whole term");
        last = Some(own);
    }
}

#[test]
fn a_group_that_is_founded_anew_does_not_reuse_fences() {
    let first_leader = |incarnation: u64| {
        let cluster = Cluster::with_config(1, |config| config.incarnation = incarnation.into());
        let Status { role, term, fence, .. } = cluster.unwrap().node(1).status();
        assert_eq!(role, Role::Leader);
        (term, fence.unwrap())
    };
    let ((old_term, old), (new_term, new)) = (first_leader(1), first_leader(2));
    assert_eq!(old_term, new_term, "a term does not distinguish the groups");
    assert_eq!(new.check(old), FenceCheck::OtherGroup);
    assert_eq!(old.check(new), FenceCheck::OtherGroup);
}

/// n1 and n2 are cut off while n3 takes over, admits n6 and demotes n2. n1 still leads n2.
fn lobby_with_deposed_leader() -> Lobby {
    let mut lobby = Lobby::new(5, 0);
    lobby.paused = vec![1, 2];
    lobby.run(60);
    lobby.complete(3, transfer_leadership(Some(3.into())));
    lobby.start(6, 3);
    lobby.run(30);
    lobby.complete(3, change_members([MemberChange::Demote(2.into())]));
    lobby.paused.clear();
    lobby.loses = Box::new(|it| (it.from().peer.id.get() <= 2) != (it.to().get() <= 2));
    assert_eq!(lobby.status(1).role, Role::Leader);
    lobby
}

#[test]
fn a_deposed_leader_neither_completes_nor_refuses_a_request() {
    type Case = (fn() -> Call<()>, fn(&Status) -> bool);
    let cases: [Case; 6] = [
        (|| change_members([MemberChange::Remove(6.into())]), |it| voters(it) == [1, 3, 4, 5]),
        (|| change_members([MemberChange::Demote(6.into())]), |it| voters(it) == [1, 3, 4, 5]),
        (|| change_members([MemberChange::Promote(2.into())]), |it| voters(it).contains(&2)),
        (|| transfer_leadership(Some(1.into())), |it| it.leader == Some(1.into())),
        (|| transfer_leadership(Some(6.into())), |it| it.leader == Some(6.into())),
        (|| join(true), |it| voters(it).contains(&it.identity.peer.id.get())),
    ];
    for (number, (call, holds)) in cases.into_iter().enumerate() {
        for node in [1, 2] {
            let mut lobby = lobby_with_deposed_leader();
            let call = lobby.call(node, call());
            lobby.run(5);
            assert_eq!(lobby.outcome(call), None, "case {number} on n{node}");
            lobby.loses = Box::new(|_| false);
            lobby.run(40);
            assert!(lobby.is_done(call), "case {number} on n{node}: {:?}", lobby.outcome(call));
            assert!(holds(&lobby.status(node)), "case {number} on n{node}");
        }
    }
}

fn voters(status: &Status) -> Vec<u64> {
    status.configuration.voters().map(|peer| peer.id.get()).collect()
}

#[test]
fn a_confirmed_leader_refuses_within_two_round_trips() {
    let mut lobby = Lobby::new(3, 2);
    let call = lobby.call(2, transfer_leadership(Some(9.into())));
    lobby.run(8);
    let refusal = Outcome::NotExecuted(NotExecuted::Declined(AdminRefusal::NotAVoter));
    assert_eq!(lobby.outcome(call), Some(&refusal));
}

#[test]
fn a_transfer_to_a_silent_voter_is_refused_on_the_leader_and_on_a_follower() {
    for node in [1, 2] {
        let mut lobby = Lobby::new(3, 1);
        lobby.paused = vec![3];
        lobby.complete(1, submit(Vec::new()));
        let call = lobby.call(node, transfer_leadership(Some(3.into())));
        lobby.run(15);
        let refusal = Outcome::NotExecuted(NotExecuted::Declined(AdminRefusal::TransferTimedOut));
        assert_eq!(lobby.outcome(call), Some(&refusal));
    }
}

#[test]
fn a_late_heartbeat_of_a_former_leader_completes_no_transfer() {
    let mut lobby = Lobby::new(5, 0);
    for to in [2, 3, 1] {
        lobby.complete(5, transfer_leadership(Some(to.into())));
    }
    lobby.paused = vec![5];
    lobby.complete(1, transfer_leadership(Some(2.into())));
    lobby.run(4);
    lobby.complete(1, transfer_leadership(Some(3.into())));
    lobby.run(4);
    let call = lobby.call(5, transfer_leadership(Some(2.into())));
    lobby.paused.clear();
    lobby.wire.extend(std::mem::take(&mut lobby.missed));
    lobby.run(5);
    assert!(lobby.is_done(call));
    assert_eq!(lobby.status(1).leader, Some(2.into()));
}

#[test]
fn a_leader_that_leaves_has_handed_over_at_the_reply() {
    let calls = [leave, || change_members([MemberChange::Remove(1.into())])];
    for (size, delay, call) in [(2, 0, 0), (3, 0, 0), (3, 2, 0), (8, 2, 0), (3, 1, 1)] {
        let mut lobby = Lobby::new(size, delay);
        let call = lobby.exit_after(1, calls[call]());
        lobby.run_until(30, |it| it.is_done(call));
        assert!(
            (2..=size).any(|id| lobby.status(id).term > lobby.first_term),
            "{size} nodes, delay {delay}"
        );
        lobby.run_until(4 * delay, |it| it.leader().is_some());
    }
}

#[test]
fn a_reply_that_waits_for_the_handover_has_the_index_of_its_own_change() {
    let mut lobby = Lobby::new(3, 1);
    lobby.complete(1, change_members([MemberChange::Demote(3.into())]));
    let joint = lobby.status(1).last.index.next();
    let changes = [MemberChange::Remove(1.into()), MemberChange::Promote(3.into())];
    let call = lobby.call(1, change_members(changes));
    lobby.run(20);
    let outcome = lobby.outcome(call);
    assert!(matches!(outcome, Some(Outcome::Done { index, .. }) if *index == joint.next()));
}

#[test]
fn a_leader_that_cannot_hand_over_leaves_after_an_election_timeout() {
    for (timeout, ticks) in [(50, 10), (6, 5)] {
        let mut lobby = Lobby::new(3, 0);
        lobby.loses = Box::new(|it| it.kind() == "TimeoutNow");
        let call = lobby.exit_after(1, leave().with_timeout(Ticks::new(timeout)));
        lobby.run(ticks - 1);
        assert_eq!(lobby.outcome(call), None);
        lobby.run_until(2, |it| it.is_done(call));
    }
}

#[test]
fn a_transfer_to_a_node_that_has_just_joined_needs_no_election_timeout() {
    for (size, delay) in [(1, 2), (2, 0), (2, 2), (4, 0), (4, 1), (4, 2)] {
        for (caller, wait) in (0..=7 * delay).flat_map(|wait| [(1, wait), (size + 1, wait)]) {
            let (mut lobby, new) = (Lobby::new(size, delay), size + 1);
            lobby.start(new, 1);
            lobby.run_until(30, |it| it.status(caller).configuration.peers().count() as u64 == new);
            lobby.run(wait);
            let call = lobby.call(caller, transfer_leadership(Some(new.into())));
            lobby.run_until(2 + 8 * delay, |it| it.status(1).counters.transfers_started > 0);
            // `TimeoutNow`, a greeting, the votes and the first heartbeat.
            lobby.run_until(6 * delay, |it| it.is_done(call));
            assert_eq!(lobby.status(new).term.get(), lobby.first_term.get() + 1);
            assert_eq!(lobby.status(1).counters.transfers_failed, 0);
        }
    }
}

#[test]
fn a_transfer_to_a_new_node_that_does_not_catch_up_is_refused_in_an_announced_tick() {
    for phase in 0..2 {
        let mut lobby = Lobby::new(3, 0);
        lobby.run(phase);
        lobby.loses = Box::new(|it| it.kind() == "HeartbeatReply" && it.from().peer.id.get() == 4);
        lobby.start(4, 1);
        lobby.run_until(10, |it| it.status(1).configuration.learners().count() == 1);
        let call = lobby.call(1, transfer_leadership(Some(4.into())));
        lobby.run(7);
        assert_eq!(lobby.outcome(call), None);
        for _ in 0..4 {
            let (idle, was_pending) = (lobby.status(1).idle_ticks, lobby.outcome(call).is_none());
            lobby.run(1);
            assert!(idle == Ticks::new(1) || was_pending == lobby.outcome(call).is_none());
        }
        let refusal = Outcome::NotExecuted(NotExecuted::Declined(AdminRefusal::NotAVoter));
        assert_eq!(lobby.outcome(call), Some(&refusal));
    }
}
