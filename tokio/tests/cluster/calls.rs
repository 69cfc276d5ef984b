//! Calls that are cancelled or repeated, and streams that lag.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::FutureExt;
use futures_util::future::{Either, join_all, join3, select_all};
use hamok_tokio::events::MapEvent;
use hamok_tokio::hamok::embedding::open_session;
use hamok_tokio::hamok::operating::{
    MemberChange, change_members, set_state_limit, transfer_leadership,
};
use hamok_tokio::hamok::stores::{RemoteAnswer, RemoteCall, RemoteOutcome, RemoteResult};
use hamok_tokio::hamok::{NotExecuted, Refusal, Ticks, Unknown};
use hamok_tokio::{Builder, Failure, Jobs, Lock, Map, Missed, Node, Queue, RemoteMap, RemoteStore};
use tokio::runtime::Runtime;
use tokio::task::spawn_blocking;
use tokio::time::{Duration, sleep, timeout};

use crate::support::{Places, SECOND, alone, leader_of, wait_until, within};

const JOBS: Queue<u64> = Queue::new("jobs");
const TASKS: Jobs<u64> = Jobs::new("tasks");
const MATCH: Lock<u64> = Lock::new("match");
const SCORES: Map<u64, u64> = Map::new("scores");
const USERS: RemoteMap<u64, u64> = RemoteMap::new("users");

/// The node has applied the end of its session, so it knows that the call has not run there.
#[tokio::test]
async fn a_call_continues_in_a_new_session() {
    let builder = Node::builder("127.0.0.1:0").in_memory();
    let builder = builder.configure(|config| config.sessions.max_sessions = 2);
    let node = builder.start().await.expect("it starts");
    within("it is ready", node.ready()).await.expect("it runs");
    node.retry(JOBS.push(1)).await.expect("the session is open");
    // The second of these sessions takes the place of the node's own.
    let (open, push) = (|| node.call(open_session()), node.retry(JOBS.push(2)));
    let (_, _, pushed) = tokio::join!(biased; open(), open(), push);
    assert_eq!((pushed, node.read(|view| view.queue(&JOBS).len())), (Ok(()), 2));
}

#[tokio::test]
async fn calls_keep_their_order_although_the_leader_is_busy_and_changes() {
    let places = Places::new(3);
    let start = |at| places.builder(at).configure(|it| it.max_uncommitted_bytes = 2_000).start();
    let nodes: Vec<Node> = join_all((0..3).map(start)).await.into_iter().flatten().collect();
    wait_until("the calls are ordered", || nodes.iter().all(|it| it.status().version >= 4)).await;
    let leader = leader_of(&nodes).await;
    let node = &nodes[(leader + 1) % 3];
    let push = |number| match number % 2 {
        0 => Either::Left(node.retry(JOBS.push(number))),
        _ => Either::Right(node.call(JOBS.push(number).with_timeout(Ticks::new(2_000)))),
    };
    let mut pushes: Vec<_> = (0..200).map(push).map(Box::pin).collect();
    for push in &mut pushes {
        assert!(push.now_or_never().is_none());
    }
    let transfer = nodes[leader].retry(transfer_leadership(None));
    let calls = join3(node.retry(JOBS.read_len()), join_all(pushes), transfer);
    let (len, ..) = within("all calls end", calls).await;
    let pushed: Vec<u64> = node.read(|view| view.queue(&JOBS).iter().flatten().collect());
    assert_eq!((len, pushed), (Ok(200), Vec::from_iter(0..200)));
}

#[tokio::test]
async fn concurrent_calls_open_one_session() {
    let builder = Node::builder("127.0.0.1:0").in_memory();
    let builder = builder.configure(|config| config.sessions.max_sessions = 2);
    let node = builder.start().await.expect("it starts");
    within("it is ready", node.ready()).await.expect("it runs");
    let push = |number| node.retry(JOBS.push(number));
    let results = tokio::join!(push(1), push(2), push(3));
    assert!(matches!(results, (Ok(_), Ok(_), Ok(_))), "{results:?}");
}

/// The session that it has begun to open is not the last one.
#[tokio::test]
async fn calls_continue_after_the_runtime_of_another_one_has_ended() {
    let places = Places::new(2);
    let node = places.builder(0).start().await.expect("it starts");
    let caller = node.clone();
    let call = move || {
        let runtime = Runtime::new().expect("there are threads");
        let call = async { timeout(Duration::from_millis(300), caller.retry(JOBS.push(1))).await };
        runtime.block_on(call).expect_err("there is no group yet");
    };
    spawn_blocking(call).await.expect("it does not panic");
    let _second = places.builder(1).start().await.expect("it starts");
    within("the call ends", node.retry(JOBS.push(2))).await.expect("there is a group");
}

#[tokio::test]
async fn calls_of_a_removed_node_fail() {
    let places = Places::new(3);
    let nodes = places.start(3).await;
    // A node announces its address with a request to join, which would add it again.
    wait_until("the addresses are published", || {
        nodes[2].status().configuration.members().all(|(_, member)| !member.metadata.is_empty())
    })
    .await;
    let _held = within("it is free", nodes[0].lock(&MATCH, 1)).await.expect("granted");
    let removed = nodes[2].clone();
    let waiting = tokio::spawn(async move { removed.lock(&MATCH, 2).await.map(drop) });
    wait_until("it waits", || nodes[0].read(|view| view.lock(&MATCH).waiting()) == 1).await;

    let change = change_members([MemberChange::Remove(nodes[2].status().identity.peer.id)]);
    within("it is removed", nodes[0].retry(change)).await.expect("two voters are left");
    let result = within("the request fails", waiting).await.expect("it does not panic");
    assert!(matches!(result, Err(Failure::NotExecuted(_))), "{result:?}");
    let result = within("the call fails", nodes[2].retry(JOBS.push(1))).await;
    assert!(matches!(result, Err(Failure::NotExecuted(_))), "{result:?}");
    let execute = async |_| Ok::<_, String>(());
    let result = within("the worker fails", nodes[2].work(&TASKS, execute)).await;
    assert!(matches!(result, Err(Failure::NotExecuted(_))), "{result:?}");
}

#[tokio::test]
async fn cancelled_and_repeated_calls_take_effect_at_most_once() {
    const CALLS: u64 = 300;
    let places = Places::new(3);
    let mut nodes = places.start(3).await;
    let leader = leader_of(&nodes).await;
    let mut calls = Vec::new();
    for number in 0..CALLS {
        let node = nodes[(leader + 1) % 3].clone();
        calls.push(tokio::spawn(async move {
            // Every third caller gives up early.
            let patience = if number % 3 == 0 { number * 50 } else { 30_000_000 };
            let call = node.retry(JOBS.push(number));
            timeout(Duration::from_micros(patience), call).await.is_ok_and(|result| result.is_ok())
        }));
    }
    sleep(Duration::from_millis(5)).await;
    // An abrupt end: the last handle is dropped.
    drop(nodes.remove(leader));
    let mut acknowledged = Vec::new();
    for (number, call) in (0..).zip(calls) {
        if call.await.expect("a call does not panic") {
            acknowledged.push(number);
        }
    }
    assert!(acknowledged.len() as u64 >= CALLS - CALLS / 3, "{}", acknowledged.len());

    within("a read succeeds", nodes[0].retry(hamok_tokio::hamok::sync())).await.expect("read");
    let jobs: Result<Vec<u64>, _> = nodes[0].read(|view| view.queue(&JOBS).iter().collect());
    let mut jobs = jobs.expect("they are numbers");
    let count = jobs.len();
    jobs.sort_unstable();
    jobs.dedup();
    assert_eq!(jobs.len(), count, "a call took effect twice");
    assert!(acknowledged.iter().all(|number| jobs.binary_search(number).is_ok()), "one is lost");
}

#[tokio::test]
async fn a_stream_that_lags_continues_from_the_state() {
    let places = Places::new(1);
    let node = places.builder(0).seeds([&places.addresses[0]]).start().await.expect("it starts");
    within("it is ready", node.ready()).await.expect("it runs");
    let mut changes = node.changes(&SCORES);
    for part in 0..5 {
        let entries = (part * 1000..(part + 1) * 1000).map(|key| (key, 0));
        node.call(SCORES.set_all(entries)).await.expect("set");
    }
    assert_eq!(changes.next().await, Some(Err(Missed::Lagged { items: 4096 })));
    let writer = tokio::spawn({
        let node = node.clone();
        async move {
            for key in 0..500 {
                node.call(SCORES.set(key, 1)).await.expect("set");
            }
            node.call(SCORES.remove(4999)).await.expect("removed");
        }
    });
    sleep(Duration::from_millis(5)).await;

    // The copy follows the state exactly: every change is in the state or in the stream.
    let copy = changes.catch_up(|view| view.map(&SCORES).iter().collect::<Result<_, _>>());
    let mut copy: BTreeMap<u64, u64> = copy.expect("they are numbers");
    while copy.contains_key(&4999) {
        match within("a change arrives", changes.next()).await {
            Some(Ok(MapEvent::Update { key, old, new })) => {
                assert_eq!(copy.insert(key, new), Some(old));
            }
            Some(Ok(MapEvent::Remove { key, value })) => assert_eq!(copy.remove(&key), Some(value)),
            other => panic!("{other:?}"),
        }
    }
    writer.await.expect("it does not panic");
    let state = node.read(|view| view.map(&SCORES).iter().collect::<Result<_, _>>());
    assert_eq!(state, Ok(copy));
}

#[tokio::test]
async fn concurrent_calls_wait_for_their_turn() {
    let places = Places::new(3);
    let mut nodes = Vec::new();
    for node in 0..3 {
        nodes.push(places.builder(node).tick(SECOND / 10).start().await.expect("it starts"));
    }
    let node = &nodes[(leader_of(&nodes).await + 1) % 3];
    within("it is ready", node.ready()).await.expect("it runs");
    let calls = join_all((0..5000).map(|number| node.call(JOBS.push(number))));
    let retries = join_all((5000..10_000).map(|number| node.retry(JOBS.push(number))));
    let (calls, retries) = tokio::join!(calls, retries);
    assert_eq!(calls.into_iter().chain(retries).find(Result::is_err), None);
    assert_eq!(node.read(|view| view.queue(&JOBS).len()), 10_000);
}

#[tokio::test(start_paused = true)]
async fn calls_that_wait_for_a_silent_store_time_out_and_delay_no_others() {
    let node = alone(|it| it.configure(|config| config.max_pending_requests = 4)).await;
    let remote = timeout(3 * SECOND, join_all((0..100).map(|key| node.call(USERS.set(key, 1)))));
    let (remote, other) = tokio::join!(remote, timeout(SECOND / 10, node.call(SCORES.set(1, 1))));
    assert!(remote.expect("all time out together").iter().all(Result::is_err));
    assert_eq!(other, Ok(Ok(None)));
}

#[tokio::test]
async fn the_stream_of_a_prefix_does_not_lag_because_of_other_keys() {
    const SEATS: Map<(u64, u64), ()> = Map::new("seats");
    let node = alone(|it| it).await;
    let mut changes = node.changes(&SEATS.prefix(7).expect("it is a number"));
    for game in 7..13 {
        node.retry(SEATS.set_all((0..1000).map(|seat| ((game, seat), ())))).await.expect("it runs");
    }
    assert_eq!(changes.next().await, Some(Ok(MapEvent::Insert { key: (7, 0), value: () })));
}

/// A store that panics at the first call.
#[derive(Default)]
struct Unreliable {
    has_panicked: AtomicBool,
}

impl RemoteStore for Unreliable {
    async fn perform(&self, _: &RemoteCall) -> RemoteResult {
        assert!(self.has_panicked.swap(true, Ordering::Relaxed), "this is part of the test");
        RemoteResult::Completed(RemoteOutcome::Done(RemoteAnswer::Values(vec![None])))
    }
}

#[tokio::test]
async fn calls_to_an_external_store_are_repeated_until_it_replies() {
    let start = |builder: Builder| async {
        let node = builder.in_memory().start().await.expect("it starts");
        within("it is ready", node.ready()).await.expect("it runs");
        node
    };
    let node = start(Node::builder("127.0.0.1:0").remote_store(Unreliable::default())).await;
    assert_eq!(node.call(USERS.set(17, 1)).await, Ok(None));

    // Without a store, the call may still be executed later.
    let node = start(Node::builder("127.0.0.1:0")).await;
    let call = USERS.set(17, 1).with_timeout(Ticks::new(5));
    assert_eq!(node.call(call).await, Err(Failure::Unknown(Unknown::TimedOut)));
}

#[tokio::test]
async fn waiting_calls_and_streams_have_limits_in_bytes() {
    const TEXTS: Map<u64, String> = Map::new("texts");
    // Its only seed never starts, so the calls wait.
    let places = Places::new(2);
    let builder = places.builder(0).max_waiting_bytes(100_000);
    let node = builder.configure(|it| it.max_pending_bytes = 1).start().await.expect("it starts");
    let text = "x".repeat(30_000);
    let mut calls = Vec::from_iter((0..5).map(|key| node.retry(TEXTS.set(key, &text)).boxed()));
    let (result, position, _) = within("one fails", select_all(&mut calls)).await;
    assert!(position >= 3 && result == Err(Failure::NotExecuted(NotExecuted::Busy)), "{result:?}");

    let node = alone(|builder| builder.max_stream_bytes(100_000)).await;
    let mut changes = node.changes(&TEXTS);
    for key in 0..4 {
        node.call(TEXTS.set(key, &text)).await.expect("set");
    }
    assert_eq!(changes.next().await, Some(Err(Missed::Lagged { items: 3 })));
}

#[tokio::test]
async fn retry_does_not_repeat_a_call_that_a_full_state_refuses() {
    let node = alone(|builder| builder).await;
    node.retry(set_state_limit(Some(1))).await.expect("it is set");
    node.retry(JOBS.push(1)).await.expect("there is room");
    let refused = within("it is refused", node.retry(JOBS.push(2))).await;
    assert_eq!(refused, Err(Failure::Refused(Refusal::StateFull { limit: 1 })));
}
