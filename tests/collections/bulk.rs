//! Calls with many keys or values.

use hamok::embedding::{
    Bootstrap, Incarnation, Input, Outcome, Output, RequestId, Sequence, WriteId, open_session,
    stop,
};
use hamok::events::{Event, MapEvent};
use hamok::operating::CollectionKind;
use hamok::results::BulkResult;
use hamok::{
    Call, Cbor, Collection, Config, Failure, Field, Map, Node, NodeId, NotExecuted, Queue, Record,
    Refusal, RemoteMap, Ticks, Unknown,
};
use serde::{Deserialize, Serialize};

use super::group::Group;

const SCORES: Map<u32, u32> = Map::new("scores");
const JOBS: Queue<u32> = Queue::new("jobs");
const MANY: u32 = 100_000;

#[derive(Debug, Serialize, Deserialize)]
struct Nothing {}

fn split() -> Group {
    Group::settled(3, |config| config.max_keys = 1_000)
}

#[test]
fn an_empty_bulk_call_succeeds_without_changes() {
    let none = [(0_u32, 0_u32); 0];
    let record: Record<Nothing> = Record::new("record");
    let group = &mut Group::settled(3, |_| {});
    let last = group.node(1).status().last;
    assert_eq!(group.call(1, SCORES.set_all(none)), Ok(vec![]));
    assert_eq!(group.call(1, SCORES.insert_all(none)), Ok(vec![]));
    assert_eq!(group.call(1, SCORES.remove_all([0; 0])), Ok(vec![]));
    assert_eq!(group.call(1, SCORES.delete_all([0; 0])), Ok(vec![]));
    assert_eq!(group.call(1, SCORES.read_all([0; 0])), Ok(vec![]));
    assert_eq!(group.call(1, JOBS.push_all([0; 0])), Ok(()));
    assert_eq!(group.call(1, JOBS.pop_many(0)), Ok(vec![]));
    let fields = group.call(1, record.insert_instance(&Nothing {})).unwrap();
    assert!(fields.is_empty());
    assert_eq!(group.call(1, record.update_instance_if(&Nothing {}, &Nothing {})), Ok(true));
    assert_eq!(group.node(1).status().last, last, "an empty call writes no log entry");
    assert_eq!(group.node(1).collections().count(), 0);
    assert_eq!(group.call(1, SCORES.clear()), Ok(0));
    assert_eq!(group.call(1, JOBS.clear()), Ok(0));
    assert_eq!(group.call(1, record.clear()), Ok(0));
    group.sync();
    for id in group.ids() {
        assert_eq!(group.take_changes(id), []);
        assert_eq!(
            group.node(id).collections().count(),
            3,
            "a command creates its collection, even without changes"
        );
    }
}

/// Returns the result of a call that the node answers in the same step.
fn answered_at_once<R>(node: &mut Node, call: Call<R>) -> Result<R, Failure> {
    let (request, ticket) = call.into_parts().expect("the request encodes");
    let outputs = node.step(Input::Request(RequestId::new(1), request));
    let reply = |output| if let Output::Reply(reply) = output { Some(reply) } else { None };
    let reply = outputs.into_iter().find_map(reply);
    ticket.redeem(reply.expect("the node replies in the same step"))
}

#[test]
fn an_empty_bulk_call_needs_no_leader() {
    let none = [(0_u32, 0_u32); 0];
    let record: Record<Nothing> = Record::new("record");
    let users: RemoteMap<u32, u32> = RemoteMap::new("users");
    let peers = [1, 2].map(NodeId::new).into();
    let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Discover { peers });
    let node = &mut Node::new(config).expect("a valid configuration");
    for call in [SCORES.set_all(none), SCORES.insert_all(none), SCORES.remove_all([0; 0])] {
        assert_eq!(answered_at_once(node, call), Ok(vec![]));
    }
    assert_eq!(answered_at_once(node, SCORES.delete_all([0; 0])), Ok(vec![]));
    assert_eq!(answered_at_once(node, SCORES.read_all([0; 0])), Ok(vec![]));
    assert_eq!(answered_at_once(node, JOBS.push_all([0; 0])), Ok(()));
    assert_eq!(answered_at_once(node, JOBS.pop_many(0)), Ok(vec![]));
    assert!(answered_at_once(node, record.insert_instance(&Nothing {})).unwrap().is_empty());
    assert!(answered_at_once(node, record.read_instance()).unwrap().is_empty());
    let unchanged = record.update_instance_if(&Nothing {}, &Nothing {});
    assert_eq!(answered_at_once(node, unchanged), Ok(true));
    for users in [users.clone(), users.without_events()] {
        assert_eq!(answered_at_once(node, users.set_all(none)), Ok(vec![]));
        assert_eq!(answered_at_once(node, users.insert_all(none)), Ok(vec![]));
        assert_eq!(answered_at_once(node, users.remove_all([0; 0])), Ok(vec![]));
        assert_eq!(answered_at_once(node, users.delete_all([0; 0])), Ok(vec![]));
        assert_eq!(answered_at_once(node, users.get_all([0; 0])), Ok(vec![]));
        assert_eq!(answered_at_once(node, users.read_all([0; 0])), Ok(vec![]));
    }
}

#[test]
fn an_empty_bulk_call_is_refused_like_others_but_does_not_use_its_session() {
    let group = &mut Group::settled(3, |_| {});
    let session = group.call(1, open_session()).unwrap();
    let first = Sequence::new(1);
    assert_eq!(group.call(1, JOBS.pop_many(0).in_session(session, first, first)), Ok(vec![]));
    assert_eq!(group.call(1, JOBS.push(5).in_session(session, first, first)), Ok(()));
    group.sync();
    assert_eq!(group.node(1).queue(&JOBS).len(), 1, "the number was still unused");

    group.call(1, JOBS.close()).unwrap();
    let refused = |reason| Err(Failure::NotExecuted(reason));
    assert_eq!(group.call(1, JOBS.pop_many(0)), refused(NotExecuted::Closed));
    group.call(1, stop()).unwrap();
    assert_eq!(group.call(1, SCORES.delete_all([0; 0])), refused(NotExecuted::Stopped));
}

#[test]
fn a_call_below_the_limits_is_one_command() {
    let group = &mut split();
    group.call(2, SCORES.set_all((0..1_000).map(|key| (key, 0)))).unwrap();
    group.sync();
    let mut positions: Vec<_> = group.take_changes(3).iter().map(|change| change.index()).collect();
    assert_eq!(positions.len(), 1_000);
    positions.dedup();
    assert_eq!(positions.len(), 1);
}

#[test]
fn a_large_call_is_split_and_its_results_are_merged() {
    let group = &mut split();
    let at = group.follower();
    let entries = |value| (0..MANY).map(move |key| (key, value));
    assert_eq!(group.call(at, SCORES.set_all(entries(1))), Ok(vec![]));
    let before = group.call(at, SCORES.set_all(entries(2))).unwrap();
    assert!(before.into_iter().eq(entries(1)), "all previous values, in the order of the call");
    let existing = group.call(at, SCORES.insert_all(entries(3))).unwrap();
    assert!(existing.into_iter().eq(entries(2)));
    let odd = |key: &u32| key % 2 == 1;
    let deleted = group.call(at, SCORES.delete_all((0..MANY).filter(odd))).unwrap();
    assert!(deleted.into_iter().eq((0..MANY).filter(odd)));
    let removed = group.call(at, SCORES.remove_all(0..MANY)).unwrap();
    assert!(removed.into_iter().eq((0..MANY).filter(|key| !odd(key)).map(|key| (key, 2))));
    assert_eq!(group.call(at, SCORES.read_len()), Ok(0));
}

#[test]
fn a_queue_keeps_the_order_of_large_calls() {
    let group = &mut Group::settled(3, |config| config.max_values = 5_000);
    group.call(1, JOBS.push_all(0..MANY)).unwrap();
    assert_eq!(group.call(2, JOBS.read_len()), Ok(u64::from(MANY)));
    let popped = group.call(3, JOBS.pop_many(u64::MAX)).unwrap();
    assert!(popped.into_iter().eq(0..MANY));
}

#[test]
fn the_results_of_a_split_call_are_bounded() {
    let group = &mut Group::settled(3, |config| config.max_pending_bytes = 100_000);
    group.call(1, JOBS.push_all(0..10_000)).unwrap();
    let pending = group.request(2, JOBS.pop_many(u64::MAX));
    group.process_until(|group| group.node(2).status().load.pending_bytes > 30_000);
    let (ticket, reply) = group.reply(pending);
    let redeemed = ticket.redeem_partial(reply);
    let Ok(BulkResult::Partial { results, next, reason }) = redeemed else {
        panic!("{redeemed:?}")
    };
    // The limit also counts the overhead of each value.
    assert_eq!((next, reason), (6 * 1_024, Failure::NotExecuted(NotExecuted::Busy)));
    assert!(results.into_iter().eq(0..6 * 1_024), "all popped values are returned");
    assert_eq!(group.node(2).status().load.pending_bytes, 0);
    assert_eq!(group.call(2, JOBS.pop()), Ok(Some(6 * 1_024)), "no value is lost");
}

#[test]
fn a_partial_result_that_does_not_decode_reports_the_next_position() {
    let numbers: Map<u32, u8, Cbor> = Map::new("texts");
    let texts: Map<u32, String, Cbor> = Map::new("texts");
    let group = &mut Group::settled(3, |config| {
        config.max_keys = 2;
        config.max_entry_bytes = 1_000;
    });
    group.call(1, numbers.set(0, 0xff)).unwrap();
    let text = |key: u32| if key == 3 { "x".repeat(2_000) } else { "x".into() };
    let pending = group.request(1, texts.set_all((0..4).map(|key| (key, text(key)))));
    let (ticket, reply) = group.reply(pending);
    for failure in [
        ticket.clone().redeem(reply.clone()).unwrap_err(),
        ticket.redeem_partial(reply).unwrap_err(),
    ] {
        let Failure::Partial { next: 2, reason } = failure else { panic!("{failure}") };
        assert!(matches!(*reason, Failure::NotExecuted(NotExecuted::TooLarge { .. })));
    }
    assert_eq!(group.call(1, texts.read_len()), Ok(2));
}

#[test]
fn a_split_call_that_times_out_reports_its_progress() {
    let group = &mut split();
    let leader = group.leader();
    let call = SCORES.set_all((0..MANY).map(|key| (key, key)));
    let pending = group.request(leader, call.with_timeout(Ticks::new(30)));
    group.process_until(|group| group.map(leader, &SCORES).len() >= 20_000);
    group.isolate(leader);
    let (ticket, reply) = group.reply(pending);
    let redeemed = ticket.redeem_partial(reply);
    let Ok(BulkResult::Partial { results, next, reason }) = redeemed else {
        panic!("{redeemed:?}")
    };
    assert_eq!(results, [], "no key had a value before");
    assert_eq!(reason, Failure::Unknown(Unknown::TimedOut));
    assert!(next >= 20_000 && next < u64::from(MANY) && next % 1_000 == 0, "{next}");
    let next = u32::try_from(next).unwrap();
    let view = group.map(leader, &SCORES);
    assert!(
        (0..next).all(|key| view.get(key) == Ok(Some(key))),
        "all entries before `next` are set"
    );
    assert_eq!(view.get(next), Ok(None), "no entry from `next` on is set on this node");
    // One command may or may not have been executed. In both cases, the caller can continue from
    // `next`.
    group.heal();
    let rest = SCORES.insert_all((next..MANY).map(|key| (key, key)));
    let existing = group.call(leader, rest).unwrap();
    assert!(existing.len() == 1_000 || existing.is_empty(), "{}", existing.len());
    group.sync();
    for id in group.ids() {
        assert!(group.map(id, &SCORES).iter().map(Result::unwrap).eq((0..MANY).map(|k| (k, k))));
    }
}

#[test]
fn a_split_call_ends_before_a_part_that_is_too_large() {
    let texts: Map<u32, String> = Map::new("texts");
    let group = &mut Group::settled(3, |config| {
        config.max_keys = 2;
        config.max_entry_bytes = 1_000;
    });
    let text = |key: u32| if key == 5 { "x".repeat(2_000) } else { "x".into() };
    let pending = group.request(1, texts.set_all((0..8).map(|key| (key, text(key)))));
    let (ticket, reply) = group.reply(pending);
    let Outcome::Partial { next: 4, .. } = reply.outcome() else { panic!("{reply}") };
    let failure = ticket.redeem(reply).unwrap_err();
    let Failure::Partial { next: 4, reason } = failure else { panic!("{failure}") };
    let Failure::NotExecuted(NotExecuted::TooLarge { limit: 1_000, .. }) = *reason else {
        panic!("{reason}");
    };
    assert_eq!(group.call(1, texts.read_len()), Ok(4));
}

#[test]
fn a_split_call_ends_when_the_leader_is_busy() {
    let group = &mut Group::settled(3, |config| {
        config.max_keys = 10;
        config.max_uncommitted_bytes = 400;
    });
    let (at, leader) = (group.follower(), group.leader());
    // With an open session, the leader appends its own requests at once.
    group.call(leader, JOBS.push(0)).unwrap();
    let pending = group.request(at, SCORES.set_all((0..1_000).map(|key| (key, key))));
    group.process_until(|group| group.map(at, &SCORES).len() >= 100);
    // These requests exceed the leader's limit before the next part reaches it.
    let others: Vec<_> =
        (0..20).map(|job| group.request(leader, JOBS.push_all([job; 50]))).collect();
    let (ticket, reply) = group.reply(pending);
    let redeemed = ticket.redeem_partial(reply);
    let Ok(BulkResult::Partial { next, reason, .. }) = redeemed else { panic!("{redeemed:?}") };
    assert_eq!(reason, Failure::NotExecuted(NotExecuted::Busy));
    for other in others {
        let answer = group.result(other);
        assert!(matches!(answer, Ok(()) | Err(Failure::NotExecuted(NotExecuted::Busy))));
    }
    assert_eq!(group.call(at, SCORES.read_len()), Ok(next), "no later part was executed");
}

#[test]
fn a_split_call_ends_when_the_collection_is_closed() {
    let group = &mut split();
    let pending = group.request(1, SCORES.set_all((0..MANY).map(|key| (key, key))));
    group.process_until(|group| group.map(1, &SCORES).len() >= 10_000);
    let closing = group.request(1, SCORES.close());
    let (ticket, reply) = group.reply(pending);
    let redeemed = ticket.redeem_partial(reply);
    let Ok(BulkResult::Partial { next, reason, .. }) = redeemed else { panic!("{redeemed:?}") };
    assert_eq!(group.result(closing), Ok(()));
    let len = group.call(2, SCORES.read_len()).unwrap();
    let is_unknown = reason == Failure::Unknown(Unknown::Closed);
    assert!(is_unknown || reason == Failure::NotExecuted(NotExecuted::Closed), "{reason}");
    assert!(len == next || is_unknown && len == next + 1_000, "{len} after {next}: {reason}");
}

#[test]
fn a_split_call_ends_when_the_name_changes_its_kind() {
    let as_queue: Queue<u8> = Queue::new("scores");
    let group = &mut split();
    let (at, leader) = (group.follower(), group.leader());
    let pending = group.request(at, SCORES.set_all((0..MANY).map(|key| (key, key))));
    group.process_until(|group| group.map(at, &SCORES).len() >= 10_000);
    let dropping = group.request(leader, SCORES.drop_collection());
    let pushing = group.request(leader, as_queue.push(1));
    let (ticket, reply) = group.reply(pending);
    let redeemed = ticket.redeem_partial(reply);
    let Ok(BulkResult::Partial { next, reason, .. }) = redeemed else { panic!("{redeemed:?}") };
    assert!(next >= 10_000 && next < u64::from(MANY));
    let actual = CollectionKind::Queue;
    assert_eq!(reason, Failure::Refused(Refusal::WrongKind { actual }));
    assert_eq!((group.result(dropping), group.result(pushing)), (Ok(true), Ok(())));
}

#[test]
fn a_split_call_ends_when_the_node_is_stopped() {
    let group = &mut split();
    let (at, leader) = (group.follower(), group.leader());
    let pending = group.request(at, SCORES.set_all((0..MANY).map(|key| (key, key))));
    group.process_until(|group| group.map(at, &SCORES).len() >= 10_000);
    let stopping = group.request(at, stop());
    let (ticket, reply) = group.reply(pending);
    let redeemed = ticket.redeem_partial(reply);
    let Ok(BulkResult::Partial { next, reason, .. }) = redeemed else { panic!("{redeemed:?}") };
    assert_eq!(group.result(stopping), Ok(()));
    let len = group.call(leader, SCORES.read_len()).unwrap();
    let is_unknown = reason == Failure::Unknown(Unknown::Stopped);
    assert!(is_unknown || reason == Failure::NotExecuted(NotExecuted::Stopped), "{reason}");
    assert!(len == next || is_unknown && len == next + 1_000, "{len} after {next}: {reason}");
}

#[test]
fn a_call_in_a_session_is_never_split() {
    let group = &mut split();
    let session = group.call(1, open_session()).unwrap();
    let place = |call: hamok::Call<_>| call.in_session(session, Sequence::new(1), Sequence::new(1));
    let call = place(SCORES.set_all((0..1_001).map(|key| (key, 0))));
    let too_many = NotExecuted::TooManyItems { count: 1_001, limit: 1_000 };
    assert!(too_many.to_string().contains("`call`, which splits it"), "{too_many}");
    assert_eq!(group.call(1, call), Err(Failure::NotExecuted(too_many)));
    let call = place(SCORES.set_all((0..1_000).map(|key| (key, 0))));
    assert_eq!(group.call(1, call), Ok(vec![]));
}

#[test]
fn a_repeated_key_is_changed_and_reported_each_time() {
    let group = &mut Group::settled(3, |_| {});
    let set = SCORES.set_all([(1, 1), (1, 2), (2, 0), (1, 2)]);
    assert_eq!(group.call(1, set), Ok(vec![(1, 1), (1, 2)]));
    assert_eq!(group.call(1, SCORES.remove_all([2, 1, 2])), Ok(vec![(2, 0), (1, 2)]));
    group.sync();
    let events: Vec<_> =
        group.take_changes(2).iter().map(|change| SCORES.event(change).unwrap().unwrap()).collect();
    use MapEvent::{Insert, Remove, Update};
    let expected = [
        Insert { key: 1, value: 1 },
        Update { key: 1, old: 1, new: 2 },
        Insert { key: 2, value: 0 },
        Update { key: 1, old: 2, new: 2 },
        Remove { key: 2, value: 0 },
        Remove { key: 1, value: 2 },
    ];
    assert_eq!(events, expected);
    let record: Record<Nothing> = Record::new("record");
    let field: Field<u8> = Field::new("field");
    assert_eq!(group.call(1, record.set(&field, 1)), Ok(None));
}

/// The only node of a group, and its unconfirmed writes.
struct SingleNode {
    node: Node,
    writes: Vec<WriteId>,
}

impl SingleNode {
    /// Runs one step and returns the number of reported changes.
    fn step(&mut self, input: Input) -> usize {
        let outputs = self.node.step(input);
        let writes = outputs.iter().filter_map(|output| {
            if let Output::Persist(write) = output { Some(write.id()) } else { None }
        });
        self.writes.extend(writes);
        let is_change = |output: &&Output| matches!(output, Output::Event(Event::Changed(_)));
        outputs.iter().filter(is_change).count()
    }

    /// Confirms writes until no work is left. Returns the number of changes of each step.
    fn confirm(&mut self) -> Vec<usize> {
        let mut changes = Vec::new();
        while let Some(last) = self.writes.pop() {
            self.writes.clear();
            changes.push(self.step(Input::Persisted(last)));
            while self.node.idle_ticks() == Ticks::ZERO {
                changes.push(self.step(Input::Tick(Ticks::ZERO)));
            }
        }
        changes
    }

    fn request<R>(&mut self, number: u64, call: Call<R>) {
        self.step(Input::Request(
            RequestId::new(number),
            call.into_parts().expect("the request encodes").0,
        ));
    }
}

#[test]
fn the_number_of_changes_per_step_is_bounded() {
    let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
    let mut single = SingleNode { node: Node::new(config).unwrap(), writes: Vec::new() };
    while !single.node.status().ready {
        single.step(Input::Tick(Ticks::new(1)));
        single.confirm();
    }
    for number in 0..20 {
        single.request(number, JOBS.push_all(0..1_024));
        single.confirm();
    }
    for number in 0..20 {
        single.request(number, JOBS.pop_many(1_024));
    }
    let steps = single.confirm();
    assert_eq!(steps.iter().filter(|changes| **changes > 0).count(), 5, "{steps:?}");
    // A step has a budget of 128 KiB, at 32 bytes per change, and completes the command that
    // exceeds it. The last pop also reports that the queue is empty.
    assert!(steps.iter().all(|changes| *changes <= 4 * 1_024 + 1), "{steps:?}");
    assert_eq!(steps.iter().sum::<usize>(), 20 * 1_024 + 1);
}
