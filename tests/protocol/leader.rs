//! What nodes report about their leader: changes, heartbeats and fences.

use hamok::{Cluster, Event, Fence, FenceCheck, NodeId, Role, Status, Ticks, transfer_leadership};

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
