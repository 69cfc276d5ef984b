//! Members that crash for good, or return after the group has removed them.

use std::error::Error;

use hamok::operating::{Membership, join};
use hamok::{Cluster, Config, Emitter, Map, NodeId, Ticks};

const SCORES: Map<u64, u64> = Map::new("scores");
const CHAT: Emitter<String> = Emitter::new("chat");
/// The election timeout, which is the minimum.
const REMOVE_AFTER: u64 = 10;

/// Removes silent members, and takes snapshots so often that a new member does not need the whole log.
fn configure(config: &mut Config) {
    config.remove_after = Some(Ticks::new(REMOVE_AFTER));
    (config.max_log_entries, config.trailing_log_bytes) = (20, 0);
}

/// Waits until a leader has removed the members that crashed, also if it has to be elected first.
fn remove_crashed(cluster: &mut Cluster) {
    cluster.advance(Ticks::new(REMOVE_AFTER + 40));
}

fn membership(cluster: &Cluster, id: NodeId) -> Membership {
    cluster.node(id).status().membership
}

#[test]
fn every_member_can_be_replaced_by_a_new_one_again_and_again() -> Result<(), Box<dyn Error>> {
    let mut cluster = Cluster::with_config(3, configure)?;
    for round in 0..10 {
        let newest = cluster.add_with_config(configure)?;
        cluster.crash(newest.get() - 3);
        remove_crashed(&mut cluster);
        cluster.call(SCORES.set(round, newest.get()))?;
        let members = cluster.node(newest).status().configuration;
        let expected = (newest.get() - 2..=newest.get()).map(NodeId::new);
        assert!(members.voters().map(|peer| peer.id).eq(expected), "round {round}: {members}");
    }
    Ok(())
}

#[test]
fn a_thousand_nodes_can_join_and_crash_one_after_the_other() -> Result<(), Box<dyn Error>> {
    let mut cluster = Cluster::with_config(3, configure)?;
    for _ in 0..1000 {
        let newest = cluster.add_with_config(configure)?;
        assert_eq!(membership(&cluster, newest), Membership::Voter, "{newest}");
        cluster.crash(newest);
        cluster.advance(Ticks::new(REMOVE_AFTER + 4));
    }
    let members = cluster.node(1).status().configuration;
    assert_eq!((members.members().count(), members.absent().count()), (3, 63));

    // The last 63 return by themselves.
    let (forgotten, remembered) = (NodeId::new(1003 - 63), NodeId::new(1003 - 62));
    cluster.restart(remembered);
    assert_eq!(membership(&cluster, remembered), Membership::Voter);
    cluster.restart(forgotten);
    assert_eq!(membership(&cluster, forgotten), Membership::Removed);
    cluster.call_on(forgotten, join(true))?;
    cluster.advance(Ticks::new(10));
    assert_eq!(membership(&cluster, forgotten), Membership::Voter);
    Ok(())
}

#[test]
fn a_member_that_returns_receives_events_again() -> Result<(), Box<dyn Error>> {
    let mut cluster = Cluster::with_config(3, configure)?;
    let fourth = cluster.add_with_config(configure)?;
    cluster.call_on(fourth, CHAT.subscribe("message", ()))?;
    cluster.crash(fourth);
    remove_crashed(&mut cluster);
    let subscriptions = cluster.node(1).emitter(&CHAT);
    assert_eq!((subscriptions.len(), subscriptions.subscriptions().count()), (0, 0));
    assert!(cluster.node(1).collections().all(|emitter| emitter.len == 0));
    let delivered = cluster.call(CHAT.publish("message", "nobody receives this"))?;
    assert_eq!(delivered.received, []);

    cluster.restart(fourth);
    cluster.advance(Ticks::new(10));
    assert_eq!(cluster.node(1).emitter(&CHAT).subscribers("message"), [], "it has restarted");
    cluster.call_on(fourth, CHAT.subscribe("message", ()))?;
    let delivered = cluster.call(CHAT.publish("message", "hello"))?;
    assert_eq!(delivered.received, [fourth]);
    Ok(())
}

#[test]
fn a_silent_member_is_removed_while_the_group_serves_reads() -> Result<(), Box<dyn Error>> {
    let mut cluster = Cluster::with_config(4, configure)?;
    cluster.crash(4);
    for _ in 0..REMOVE_AFTER + 40 {
        cluster.call_on(1, SCORES.read(1))?;
        cluster.advance(Ticks::new(1));
    }
    assert_eq!(cluster.node(1).status().configuration.members().count(), 3);
    Ok(())
}
