//! The first message between two members arrives, unless the network loses it.

use hamok::Emitter;
use hamok::embedding::{Bootstrap, Input, RequestId};
use hamok::events::Event;
use hamok::operating::{Membership, Role, transfer_leadership};

use crate::support::group::{Group, config, ends, join};

const NEWS: Emitter<u64> = Emitter::new("news");

#[test]
fn the_first_notification_between_two_followers_of_a_new_group_arrives() {
    for delay in 0..=4 {
        for (from, to) in [(2, 3), (3, 2)] {
            let mut group = Group::of(3, delay, |_| {});
            subscribe(&mut group, to, from);
            notify(&mut group, from, 7);
            group.run(20);
            assert_eq!(received(&group, to), [7], "delay {delay}, from {from}");
        }
    }
}

#[test]
fn a_new_member_loses_no_notification_of_a_burst() {
    let mut group = Group::of(3, 2, |_| {});
    subscribe(&mut group, 2, 1);
    add_voter(&mut group, 4);
    (0..100).for_each(|number| notify(&mut group, 4, number));
    group.run(20);
    assert_eq!(received(&group, 2), Vec::from_iter(0..100));
}

#[test]
fn a_subscriber_that_lacks_the_latest_configuration_receives_notifications_of_new_members() {
    let mut group = Group::of(5, 1, |_| {});
    subscribe(&mut group, 2, 1);
    group.set_link(|it| Some(if it.to().get() == 2 && !it.may_overtake() { 200 } else { 1 }));
    add_voter(&mut group, 6);
    add_voter(&mut group, 7);
    group.set_link(|it| Some(if ends(it) == (1, 2) && !it.may_overtake() { 200 } else { 1 }));
    for (from, number) in [(6, 1), (7, 2), (6, 3)] {
        notify(&mut group, from, number);
        group.run(5);
    }
    assert_eq!(group.status(2).configuration.members().count(), 5);
    assert_eq!(received(&group, 2), [1, 2, 3]);
}

#[test]
fn a_notification_does_not_overtake_one_that_waits_for_the_subscribers_first_message() {
    let mut group = Group::of(3, 1, |_| {});
    subscribe(&mut group, 2, 3);
    group.set_link(|it| Some(if ends(it) == (2, 3) { 100 } else { 1 }));
    group.start(config(3, join(1)));
    group.run_until(|group| group.status(3).ready);
    notify(&mut group, 3, 1);
    let (_, reply) = group.in_transit.pop_last().expect("the reply to its `Hello` is in transit");
    assert_eq!((reply.kind(), ends(&reply)), ("HelloReply", (2, 3)));
    let (second, _) = NEWS.notify("news", 2).into_parts().expect("it can be encoded");
    group.step(3, [Input::Receive(reply), Input::Request(RequestId::new(0), second)]);
    group.run(5);
    assert_eq!(received(&group, 2), [1, 2]);
}

#[test]
fn notifications_arrive_in_both_directions_after_a_restart() {
    for delay in 0..=4 {
        let mut group = Group::of(3, delay, |_| {});
        subscribe(&mut group, 2, 3);
        subscribe(&mut group, 3, 2);
        group.start(config(3, join(1)));
        subscribe(&mut group, 3, 2);
        notify(&mut group, 2, 2);
        notify(&mut group, 3, 3);
        group.run(20);
        // Each receives its own one first.
        assert_eq!([received(&group, 2), received(&group, 3)], [[2, 3], [3, 2]], "delay {delay}");
    }
}

#[test]
fn a_new_voter_wins_its_first_election_in_one_round_trip() {
    for delay in 0..=3 {
        let mut group = Group::of(3, delay, |_| {});
        // The replies of these contacts arrive before the configuration.
        let contacts = vec![1.into(), 2.into(), 3.into()];
        group.start(config(4, Bootstrap::Join { contacts, voter: true }));
        group.run_until(|group| is_settled_voter(group, 4));
        let (transfer, _) =
            transfer_leadership(Some(4.into())).into_parts().expect("it can be encoded");
        group.step(1, [Input::Request(RequestId::new(0), transfer)]);
        group.run_until(|group| group.status(4).role == Role::Candidate);
        let began_at = group.now;
        group.run_until(|group| group.find_leader() == Some(4));
        assert_eq!(group.now - began_at, 2 * delay);
    }
}

fn add_voter(group: &mut Group, id: u64) {
    group.start(config(id, join(1)));
    group.run_until(|group| is_settled_voter(group, id));
}

fn is_settled_voter(group: &Group, id: u64) -> bool {
    let status = group.status(id);
    status.membership == Membership::Voter
        && !status.configuration.is_joint()
        && status.applied >= status.configuration_index
}

fn subscribe(group: &mut Group, subscriber: u64, publisher: u64) {
    group.call(subscriber, NEWS.subscribe("news", ())).expect("the group works");
    let index = group.status(subscriber).applied;
    group.run_until(|group| group.status(publisher).applied >= index);
}

fn notify(group: &mut Group, from: u64, number: u64) {
    assert_ne!(group.call(from, NEWS.notify("news", number)), Ok(0));
}

fn received(group: &Group, id: u64) -> Vec<u64> {
    let payload = |(at, event): &(u64, Event)| {
        let Event::Emitted(emission) = event else { return None };
        Some(NEWS.emitted(emission).filter(|_| *at == id)?.ok()?.payload)
    };
    group.events.iter().filter_map(payload).collect()
}
