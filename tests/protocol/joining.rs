//! A node joins through any member, on a transport that must learn each address.

use std::collections::BTreeSet;

use hamok::codecs::Bytes;
use hamok::embedding::{Admission, Bootstrap, Envelope, Input, Outcome};
use hamok::events::Event;
use hamok::operating::{
    JoinRefusal, MemberChange, Membership, change_members, transfer_leadership,
};
use hamok::{Config, Emitter, NodeId, Ticks};

use crate::support::group::{Addresses, Group, config, ends, join};

#[test]
fn a_node_joins_through_a_follower_and_each_envelope_has_an_address() {
    for delay in 0..=4 {
        let mut group = three_voters(delay);
        group.start(with_address(4, join(2)));
        group.run_until(|group| group.status(4).membership == Membership::Voter);
        assert_all_had_an_address(group);
    }
}

#[test]
fn a_new_voter_takes_the_seat_of_an_ended_one_whose_last_replies_arrive_late() {
    let mut group = Group::settled(3, |_| {});
    let leader = group.leader();
    let ended = group.follower();
    let peer = group.status(ended).identity.peer;
    let node = group.nodes.get_mut(&leader).expect("it runs");
    node.set_replaceable([(peer, Ticks::new(1_000))]);

    group.set_link(move |envelope| Some(if ends(envelope).0 == ended { 8 } else { 0 }));
    group.run(4);
    group.kill(ended);
    group.start(config(4, join(leader)));
    group.run_until(|group| group.status(4).membership == Membership::Voter);
    group.run(5);

    let members = group.status(leader).configuration;
    assert!(!members.contains(peer), "{members}");
}

#[test]
fn a_removal_reports_its_own_index_although_a_node_is_admitted_in_the_step_of_its_commit() {
    let mut group = Group::settled(3, |_| {});
    let leader = group.leader();
    let removed = group.status(group.follower()).identity.peer;
    group.set_link(move |envelope| {
        let is_verification = envelope.kind() == "HelloReply" && ends(envelope) == (4, leader);
        Some(if is_verification { 100 } else { 0 })
    });
    group.start(config(4, join(leader)));
    group.run(5);
    let (_, verification) = group.in_transit.pop_last().expect("the node has asked to join");

    let removal = group.request(leader, change_members([MemberChange::Remove(removed.id)]));
    group.process_until(|group| !group.status(leader).configuration.contains(removed));
    let index = group.status(leader).configuration_index;
    group.set_link(move |envelope| Some(if ends(envelope).1 == leader { 200 } else { 0 }));
    group.settle();
    let (_, acknowledgement) = group.in_transit.pop_last().expect("the other voter has replied");

    group.set_link(|_| Some(0));
    group.step(leader, [acknowledgement, verification].map(Input::Receive));
    let members = group.status(leader).configuration;
    assert!(members.members().any(|(peer, _)| peer.id == NodeId::new(4)), "{members}");
    let (_, reply) = group.reply(removal);
    assert!(matches!(reply.outcome(), Outcome::Done { index: at, .. } if *at == index), "{reply}");
}

#[test]
fn a_node_that_asks_a_follower_is_admitted_manually() {
    let mut group = three_voters(1);
    for id in 1..=3 {
        let mut config = with_address(id, join(id % 3 + 1));
        config.admission = Admission::Manual;
        group.start(config);
    }
    group.run_until(|group| (1..=3).all(|id| group.status(id).ready));
    let leader = group.leader();
    group.start(with_address(4, join(leader % 3 + 1)));
    group.run(20);

    let is_refusal = |(at, event): &(u64, Event)| {
        *at == 4 && matches!(event, Event::JoinRefused { reason: JoinRefusal::NotAdmitted, .. })
    };
    assert!(group.events.iter().any(is_refusal));
    let add = group.events.iter().find_map(|(_, event)| {
        let Event::JoinRequested { identity, voter, metadata } = event.clone() else {
            return None;
        };
        Some(MemberChange::Add { peer: identity.peer, metadata, voter, replaces: None })
    });
    let add = add.expect("the leader reports the request");
    group.call(leader, change_members([add])).expect("the group works");
    group.run_until(|group| group.status(4).membership == Membership::Voter);
    assert_all_had_an_address(group);
}

#[test]
fn a_node_joins_through_a_follower_if_the_leader_can_only_reply_to_it() {
    let mut group = Group::of(3, 1, |_| {});
    let mut used = BTreeSet::new();
    group.set_link(move |envelope| {
        let (from, to) = ends(envelope);
        used.insert((from, to));
        (to != 4 || used.contains(&(4, from))).then_some(1)
    });
    group.start(config(4, join(2)));
    group.run_until(|group| group.status(4).membership == Membership::Voter);
}

#[test]
fn the_requests_through_several_contacts_do_not_cancel_each_other_on_slow_links() {
    let mut group = Group::of(3, 4, |_| {});
    let contacts = vec![1.into(), 2.into(), 3.into()];
    group.start(config(4, Bootstrap::Join { contacts, voter: true }));
    group.run_until(|group| group.status(4).membership == Membership::Voter);
}

#[test]
fn a_member_announces_its_address_to_a_leader_that_has_joined_later() {
    let mut group = Group::empty(1);
    for (id, bootstrap) in [(1, Bootstrap::Found), (2, join(1))] {
        group.start(config(id, bootstrap));
        group.run(100);
    }

    // Node 2 gets an address, but its only contact never receives the announcement.
    group.set_link(|envelope| {
        let is_lost = ends(envelope) == (2, 1) && envelope.to_string().contains("Hello");
        (!is_lost).then_some(1)
    });
    group.kill(2);
    group.start(with_address(2, join(1)));
    group.start(config(3, join(1)));
    group.run(200);
    group.call(1, hamok::operating::transfer_leadership(Some(NodeId::new(3)))).unwrap();
    group.call(1, hamok::operating::leave()).unwrap();
    group.run(100);

    let configuration = group.status(3).configuration;
    let member = configuration.member(group.status(2).identity.peer).unwrap();
    assert_eq!(member.metadata, Addresses::of(2));
}

#[test]
fn an_absent_member_returns_to_a_leader_that_has_joined_later() {
    let removing = |id, bootstrap| {
        let mut config = config(id, bootstrap);
        config.remove_after = Some(hamok::Ticks::new(30));
        config
    };
    let mut group = Group::empty(1);
    for (id, bootstrap) in [(1, Bootstrap::Found), (2, join(1)), (3, join(1))] {
        group.start(removing(id, bootstrap));
        group.run(100);
    }

    group.kill(3);
    group.start(removing(4, join(1)));
    group.run(200);
    assert_eq!(group.status(4).configuration.absent().count(), 1);
    for id in [2, 1] {
        group.call(id, hamok::operating::leave()).unwrap();
        group.run(100);
        group.kill(id);
    }

    group.start(removing(3, join(1)));
    group.run(300);
    assert_eq!(group.status(3).membership, Membership::Voter);
    assert_eq!(group.status(4).configuration.voters().count(), 2);
}

#[test]
fn a_leader_admits_nobody_for_a_reply_to_its_own_search_for_the_group() {
    let mut group = Group::empty(0);
    group.set_link(|envelope| {
        let is_late = ends(envelope).0 == 3 && matches!(envelope.kind(), "Join" | "HelloReply");
        Some(if is_late { 1_000 } else { 0 })
    });
    group.start(config(1, Bootstrap::Found));
    group.start(config(3, join(2)));
    group.run(30);

    let contacts = vec![NodeId::new(1), NodeId::new(3)];
    group.start(config(2, Bootstrap::Join { contacts, voter: true }));
    group.run(100);
    group.call(1, transfer_leadership(Some(NodeId::new(2)))).expect("node 2 is a voter");
    group.run(5);
    group.kill(3);

    let late = ["Join", "HelloReply"].map(|kind| {
        let first = group.in_transit.values().find(|envelope| envelope.kind() == kind);
        Input::Receive(first.expect("node 3 has sent it").clone())
    });
    group.step(2, late);

    assert_eq!(group.status(2).configuration.peers().count(), 2);
}

#[test]
fn a_node_that_is_admitted_again_in_the_step_that_commits_its_removal_gets_no_notice() {
    let mut group = Group::empty(0);
    group.start(config(1, Bootstrap::Found));
    group.start(config(2, join(1)));
    group.run(100);

    // Node 3 keeps asking to join, since it does not learn of its admission.
    let arrives = |it: &Envelope| ends(it).1 != 3 || it.kind().starts_with("Hello");
    group.set_link(move |it| arrives(it).then_some(0));
    group.start(config(3, Bootstrap::Join { contacts: vec![NodeId::new(1)], voter: false }));
    group.run(30);
    let third = group.status(3).identity.peer;
    assert!(group.status(1).configuration.contains(third));

    // Its next confirmation of that request waits, and so does the acknowledgement of its removal.
    let delaying = |is_late: fn(&Envelope) -> bool| {
        move |it: &Envelope| arrives(it).then_some(if is_late(it) { 1_000 } else { 0 })
    };
    group.set_link(delaying(|it| ends(it).0 == 3 && it.kind() == "HelloReply"));
    group.run(15);
    group.set_link(delaying(|it| ends(it).1 == 1));
    group.submit(1, change_members([MemberChange::Remove(third.id)]));
    assert!(!group.status(1).configuration.contains(third));

    let late = ["AppendEntriesReply", "HelloReply"].map(|kind| {
        let last = group.in_transit.values().rfind(|it| it.kind() == kind);
        Input::Receive(last.expect("the node has replied").clone())
    });
    group.set_link(|it| {
        assert_ne!(it.kind(), "Removed");
        Some(0)
    });
    group.step(1, late);
    assert!(group.status(1).configuration.contains(third));

    group.run(50);
    assert_eq!(group.status(3).membership, Membership::Learner);
}

#[test]
fn a_founder_whose_peers_have_all_left_joins_through_new_contacts() {
    let mut group = Group::empty(0);
    group.set_link(|it| (ends(it).1 != 3 || it.kind() == "Hello").then_some(0));
    group.discover(3, |_| {});
    group.run(100);
    group.isolate(3);

    group.start(config(4, join(1)));
    group.run(100);
    let removals = [1, 2, 3].map(|id| MemberChange::Remove(NodeId::new(id)));
    group.call(4, change_members(removals)).expect("node 4 remains");
    group.run(50);
    group.kill(1);
    group.kill(2);

    group.heal();
    group.set_link(|_| Some(0));
    group.run(100);
    assert_eq!(group.status(3).group, None);

    group.nodes.get_mut(&3).expect("it runs").set_contacts(&[NodeId::new(4)], false);
    group.run(100);
    assert_eq!(group.status(3).membership, Membership::Voter);
}

#[test]
fn a_leader_that_is_added_again_announces_its_waiting_event() {
    let mut group = Group::settled(3, |config| config.heartbeat_interval = Ticks::new(4));
    // Otherwise a heartbeat would be due with the next tick.
    group.run(1);
    let leader = group.leader();
    let peer = group.status(leader).identity.peer;
    let others = Vec::from_iter(group.ids().into_iter().filter(|id| *id != leader));

    let metadata = Bytes::default();
    let add = MemberChange::Add { peer, metadata, voter: true, replaces: None };
    group.request(others[0], change_members([MemberChange::Remove(peer.id)]));
    group.request(others[1], change_members([add]));
    group.process_until(|group| !group.status(leader).configuration.contains(peer));
    let event = group.request(leader, Emitter::<u8>::new("news").publish("any", 1));

    // The confirmation of a write would cause a further step.
    group.stalled = Some((leader, None));
    group.process_until(|group| group.status(leader).configuration.contains(peer));
    assert!(!group.is_answered(&event), "the leader has forwarded its requests before the change");
    assert!(group.node(leader).idle_ticks() <= Ticks::new(1));
}

/// Returns a group that node 1 leads.
fn three_voters(delay: u64) -> Group {
    let mut group = Group::empty(delay);
    group.addresses = Some(Addresses::default());
    for (id, bootstrap) in [(1, Bootstrap::Found), (2, join(1)), (3, join(1))] {
        group.start(with_address(id, bootstrap));
        group.run(100);
    }
    assert_eq!(group.find_leader(), Some(1));
    group
}

fn with_address(id: u64, bootstrap: Bootstrap) -> Config {
    let mut config = config(id, bootstrap);
    config.metadata = Addresses::of(id);
    config
}

fn assert_all_had_an_address(mut group: Group) {
    group.run(50);
    assert_eq!(group.addresses.expect("addresses are checked").missed, [""; 0]);
}
