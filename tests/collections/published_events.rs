//! Published events: a subscriber that does not answer must not block other work.

use hamok::embedding::{Bootstrap, Envelope};
use hamok::events::Event;
use hamok::operating::{MemberChange, change_members};
use hamok::results::Delivered;
use hamok::{Emitter, Failure, Map, NodeId, NotExecuted, Ticks};

use super::group::{Group, Pending, config, ends};

const NEWS: Emitter<u64> = Emitter::new("news");
const SCORES: Map<u64, u64> = Map::new("scores");

/// A group whose nodes have all subscribed. Returns a publisher and another subscriber. Neither is
/// the leader.
fn subscribed(configure: impl Fn(&mut hamok::Config)) -> (Group, u64, u64) {
    let mut group = Group::settled(4, configure);
    for id in group.ids() {
        assert_eq!(group.call(id, NEWS.subscribe("score", ())), Ok(true));
    }
    group.sync();
    let leader = group.leader();
    let others: Vec<u64> = group.ids().into_iter().filter(|id| *id != leader).collect();
    // The first publish also makes the members known to each other.
    let first = group.call(others[0], NEWS.publish("score", 0));
    assert_eq!(lists(first), (group.ids(), vec![]));
    group.ids().into_iter().for_each(|id| drop(group.take_events(id)));
    (group, others[0], others[1])
}

fn received(group: &mut Group, id: u64) -> Vec<u64> {
    let emitted = |event| {
        let Event::Emitted(emission) = event else { return None };
        Some(NEWS.emitted(&emission)?.expect("it decodes").payload)
    };
    group.take_events(id).into_iter().filter_map(emitted).collect()
}

/// The ids of the nodes that received an event, and of those that did not answer.
fn lists(delivered: Result<Delivered, Failure>) -> (Vec<u64>, Vec<u64>) {
    let Delivered { received, unanswered, .. } = delivered.expect("the event is published");
    let ids = |nodes: Vec<NodeId>| nodes.into_iter().map(NodeId::get).collect();
    (ids(received), ids(unanswered))
}

/// All nodes except `silent`, which is the only one that did not answer.
fn all_but(silent: u64, group: &Group) -> (Vec<u64>, Vec<u64>) {
    (group.ids().into_iter().filter(|id| *id != silent).collect(), vec![silent])
}

#[test]
fn a_crashed_subscriber_delays_neither_events_nor_other_requests() {
    let (mut group, publisher, crashed) = subscribed(|_| {});
    group.isolate(crashed);
    let mut published: Vec<(u64, Pending<Delivered>)> = Vec::new();
    for tick in 0..200 {
        for number in 0..20 {
            let pending = group.request(publisher, NEWS.publish("score", 20 * tick + number));
            published.push((tick, pending));
        }
        let set = group.request(publisher, SCORES.set(tick, tick));
        group.run(1);
        // The first events wait for an election timeout.
        let is_late = |(at, pending): &(u64, Pending<_>)| {
            tick >= 10.max(at + 1) && !group.is_answered(pending)
        };
        assert!(!published.iter().any(is_late), "tick {tick}");
        group.run(1);
        assert_eq!(group.result(set), Ok(None), "tick {tick}");
    }
    for (_, pending) in published {
        assert_eq!(lists(group.result(pending)), all_but(crashed, &group));
    }
    for id in group.ids().into_iter().filter(|id| *id != crashed) {
        assert_eq!(received(&mut group, id), (0..4000).collect::<Vec<u64>>(), "node {id}");
    }
    let status = group.node(publisher).status();
    assert_eq!((status.counters.refused_busy, status.load.pending_requests), (0, 0));
    group.run(50);
    assert_eq!(group.node(publisher).status().load.offered_events, 0);
}

#[test]
fn a_subscriber_that_returns_before_the_timeout_receives_the_events_in_order() {
    let (mut group, publisher, absent) = subscribed(|config| config.max_inflight_messages = 4);
    group.isolate(absent);
    let publish = |number, timeout| NEWS.publish("score", number).with_timeout(Ticks::new(timeout));
    let expired = group.request(publisher, publish(1, 20));
    let pending: Vec<_> =
        (2..=12).map(|number| group.request(publisher, publish(number, 60))).collect();
    group.run(9);
    assert!(!group.is_answered(&expired) && !pending.iter().any(|it| group.is_answered(it)));
    group.run(1);
    for pending in pending.into_iter().chain([expired]) {
        assert!(group.is_answered(&pending));
        assert_eq!(lists(group.result(pending)), all_but(absent, &group));
    }
    assert_eq!(group.node(publisher).status().load.offered_events, 12);
    group.run(30);
    assert_eq!(group.node(publisher).status().load.offered_events, 11);
    group.heal();
    group.run(4);
    assert_eq!(received(&mut group, absent), (2..=12).collect::<Vec<u64>>());
    let load = group.node(publisher).status().load;
    assert_eq!((load.offered_events, load.pending_event_bytes), (0, 0));
    // The publisher waits for the subscriber again.
    let next = group.call(publisher, publish(13, 60));
    assert_eq!(lists(next), (vec![1, 2, 3, 4], vec![]));
    group.run(60);
    assert_eq!(received(&mut group, absent), [13]);
}

#[test]
fn events_and_other_requests_have_separate_limits() {
    let (mut group, publisher, crashed) = subscribed(|config| {
        config.max_pending_requests = 2;
        config.max_pending_events = 3;
    });
    let busy = || Failure::NotExecuted(NotExecuted::Busy);
    group.isolate(crashed);
    for number in 1..=3 {
        let delivered = group.call(publisher, NEWS.publish("score", number));
        assert_eq!(lists(delivered), all_but(crashed, &group));
    }
    // All three are still offered to the crashed node, so it is left out.
    let delivered = group.call(publisher, NEWS.publish("score", 4));
    assert_eq!(lists(delivered), all_but(crashed, &group));
    assert_eq!(group.call(publisher, NEWS.notify("score", 4)), Ok(4));
    assert_eq!(group.call(publisher, SCORES.set(1, 1)), Ok(None));
    let status = group.node(publisher).status();
    assert_eq!((status.load.offered_events, status.load.pending_events), (3, 0));
    assert_eq!((status.counters.events_refused, status.counters.refused_busy), (0, 0));

    // Without a leader, requests use up their own limit only.
    group.run(60);
    group.isolate(publisher);
    let waiting = [1, 2].map(|key| group.request(publisher, SCORES.set(key, 2)));
    assert_eq!(group.call(publisher, SCORES.set(3, 2)), Err(busy()));
    let (received, unanswered) = lists(group.call(publisher, NEWS.publish("score", 5)));
    assert_eq!((received, unanswered.len()), (vec![publisher], 3));
    assert!(!waiting.iter().any(|pending| group.is_answered(pending)));
    assert_eq!(group.node(publisher).status().counters.events_refused, 0);
}

#[test]
fn a_subscriber_without_room_only_refuses_its_own_events() {
    let (mut group, publisher, slow) = subscribed(|config| config.max_pending_events = 3);
    let leader = group.leader();
    group.call(slow, NEWS.subscribe("for the slow one", ())).unwrap();
    group.call(leader, NEWS.subscribe("for the leader", ())).unwrap();

    group.isolate(slow);
    for number in 1..=3 {
        group.request(publisher, NEWS.publish("for the slow one", number));
    }
    let refused = group.call(publisher, NEWS.publish("for the slow one", 4));
    assert_eq!(refused, Err(Failure::NotExecuted(NotExecuted::Busy)));
    let delivered = group.call(publisher, NEWS.publish("for the leader", 5));
    assert_eq!(lists(delivered), (vec![leader], vec![]));
    assert_eq!(group.node(publisher).status().counters.events_refused, 1);
}

#[test]
fn only_the_first_subscribe_waits_for_a_member_that_is_down() {
    let (mut group, subscriber, down) = subscribed(|_| {});
    group.isolate(down);

    let first = group.request(subscriber, NEWS.subscribe("first", ()));
    let later_command = group.request(subscriber, SCORES.set(1, 1));
    group.run(5);
    assert!(!group.is_answered(&first) && group.is_answered(&later_command));
    group.run(10);
    assert!(group.is_answered(&first));

    let second = group.request(subscriber, NEWS.subscribe("second", ()));
    group.run(5);
    assert!(group.is_answered(&second));
}

#[test]
fn a_leader_that_removes_an_awaited_member_asks_for_the_tick_that_ends_subscribe() {
    let (mut group, _, down) = subscribed(|config| config.heartbeat_interval = Ticks::new(3));
    let leader = group.leader();
    group.isolate(down);
    let subscription = group.request(leader, NEWS.subscribe("new", ()));
    group.settle();
    group.run_until(|group| group.node(leader).idle_ticks() > Ticks::new(1));

    group.request(leader, change_members([MemberChange::Remove(down.into())]));
    // The confirmation of the final configuration would cause a further step.
    group.stalled = Some((leader, None));
    group.run_until(|group| group.status(leader).configuration.voters().count() == 3);
    assert!(!group.is_answered(&subscription));
    assert_eq!(group.node(leader).idle_ticks(), Ticks::new(1));
    group.tick(leader, 1);
    assert!(group.is_answered(&subscription));
}

#[test]
fn an_event_published_before_the_node_joins_is_sent_when_it_has_joined() {
    let (mut group, ..) = subscribed(|_| {});
    let contacts = vec![NodeId::new(1)];
    group.start(config(5, Bootstrap::Join { contacts, voter: true }));
    let published = group.request(5, NEWS.publish("score", 7));
    let notified = group.request(5, NEWS.notify("score", 8));
    assert_eq!(lists(group.result(published)), (vec![1, 2, 3, 4], vec![]));
    assert_eq!(group.result(notified), Ok(4));
    group.run(2);
    for id in 1..=4 {
        let mut received = received(&mut group, id);
        received.sort_unstable();
        assert_eq!(received, [7, 8], "node {id}");
    }
}

#[test]
fn a_restart_ends_all_former_subscriptions_but_none_that_the_new_run_has_made() {
    const OTHER: Emitter<u64> = Emitter::new("other");
    let (mut group, publisher, restarted) = subscribed(|_| {});
    for call in ["a", "b", "c"].map(|event| NEWS.subscribe(event, ())) {
        group.call(restarted, call).unwrap();
    }
    group.call(restarted, OTHER.subscribe("a", ())).unwrap();

    group.kill(restarted);
    group.start(config(restarted, Bootstrap::Found));
    group.isolate(restarted);
    let failed = group.call(restarted, NEWS.subscribe("c", ()));
    assert!(matches!(failed, Err(Failure::NotExecuted(_))), "{failed:?}");

    let early = ["a", "b", "new"].map(|event| group.request(restarted, NEWS.subscribe(event, ())));
    group.request(restarted, NEWS.unsubscribe("a"));
    group.heal();
    group.run(40);
    assert!(early.iter().all(|pending| group.is_answered(pending)));

    let node = group.node(publisher);
    let all = node.emitter(&NEWS).subscriptions().map(Result::unwrap);
    let own: Vec<String> = all.filter(|it| it.1.get() == restarted).map(|it| it.0).collect();
    assert_eq!(own, ["b", "new"]);
    assert!(node.emitter(&OTHER).is_empty());
}

#[test]
fn subscribe_waits_for_a_member_that_responds_and_is_behind() {
    let (mut group, subscriber, behind) = subscribed(|config| config.max_message_bytes = 1);
    let leader = group.leader();
    let block_entries = move |envelope: &Envelope| {
        (ends(envelope) != (leader, behind) || envelope.may_overtake()).then_some(0)
    };
    let let_one_entry_pass = |group: &mut Group| {
        let applied = group.status(behind).applied;
        group.set_link(|_| Some(1));
        group.run_until(|group| group.status(behind).applied > applied);
        group.set_link(block_entries);
    };

    group.set_link(block_entries);
    for key in 0..800 {
        group.call(subscriber, SCORES.set(key, 1)).unwrap();
    }
    let subscription =
        group.request(subscriber, NEWS.subscribe("new", ()).with_timeout(Ticks::new(500)));
    // Its progress counts for longer than a request timeout.
    for _ in 0..4 {
        group.run(20);
        let_one_entry_pass(&mut group);
    }
    group.run(20);
    assert_eq!(group.node(behind).emitter(&NEWS).subscribers("new"), []);
    assert!(!group.is_answered(&subscription));

    // A member that stays behind does not delay it for ever.
    group.run(50);
    assert!(group.is_answered(&subscription));
}
