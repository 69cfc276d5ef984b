//! Applications that block their threads.

use std::thread;
use std::time::Instant;

use hamok_tokio::events::MapEvent;
use hamok_tokio::hamok::events::Event;
use hamok_tokio::hamok::results::{JobFailure, JobState};
use hamok_tokio::{Cbor, Failure, Jobs, Lock, Map, Node, NotExecuted};
use tokio::time::{sleep, timeout};

use crate::support::{Places, SECOND, alone, wait_until, within};

const ONLINE: Map<u64, ()> = Map::new("online").owned();
const SCORES: Map<u64, u64> = Map::new("scores");
const MATCH: Lock<()> = Lock::new("match");
const JOBS: Jobs<u64> = Jobs::new("jobs").with_max_attempts(1);

#[tokio::test]
async fn a_group_serves_while_the_runtime_of_its_application_is_blocked() {
    let places = Places::new(3);
    let mut nodes = Vec::new();
    for node in 0..3 {
        let builder = places.builder(node).in_memory().tick(SECOND / 20);
        nodes.push(builder.start().await.expect("it starts"));
    }
    let guard = within("it is free", nodes[0].lock(&MATCH, ())).await.expect("it runs");
    nodes[0].retry(ONLINE.set(1, ())).await.expect("it runs");
    let (term, node) = (nodes[0].status().term, nodes[0].clone());
    let caller = thread::spawn(move || {
        let call = |number| {
            thread::sleep(SECOND / 10);
            let begun = Instant::now();
            pollster::block_on(node.retry(SCORES.set(1, number))).expect("it runs");
            begun.elapsed()
        };
        (0..50).map(call).max()
    });
    thread::sleep(10 * SECOND);
    assert!(guard.fence().is_some());
    assert!(caller.join().expect("no panic") < Some(SECOND));
    assert_eq!(nodes[1].status().term, term);
    assert_eq!(nodes[1].read(|view| view.map(&ONLINE).len()), 1);
}

#[test]
fn a_read_keeps_its_state_while_it_uses_the_node_without_an_executor() {
    let node = Node::builder("127.0.0.1:0").in_memory().blocking_start().expect("it starts");
    node.blocking_call(SCORES.set_all((0..1000).map(|key| (key, 1)))).expect("it runs");
    let sum = |view: &hamok::Node| view.map(&SCORES).values().flatten().sum::<u64>();
    let mut changes = node.changes(&SCORES);
    node.read(|before| {
        node.blocking_call(SCORES.set(7, 2)).expect("it runs");
        node.blocking_retry(SCORES.remove_all(500..1000)).expect("it runs");
        assert_eq!((sum(before), node.read(sum)), (1000, 501));
        node.blocking_call(SCORES.clear()).expect("it runs");
        assert_eq!((sum(before), node.read(sum)), (1000, 0));
        assert!(before.status().applied < node.status().applied);
    });
    assert_eq!(changes.blocking_next(), Some(Ok(MapEvent::Update { key: 7, old: 1, new: 2 })));
    node.blocking_lock(&MATCH, ()).and_then(|guard| guard.blocking_release()).expect("it runs");
    node.blocking_shutdown().expect("it runs");
    pollster::block_on(node.sleep(SECOND / 100));
}

#[test]
fn a_node_can_start_again_once_its_last_handle_is_dropped() {
    let places = Places::new(1);
    for number in 0..5 {
        let node = places.builder(0).blocking_start().expect("the address and the folder are free");
        assert_eq!(node.blocking_retry(SCORES.set(0, number)), Ok(number.checked_sub(1)));
    }
}

#[tokio::test]
async fn a_job_that_computes_for_longer_than_an_attempt_is_done_once() {
    let node = alone(|it| it).await;
    node.retry(JOBS.push(35)).await.expect("it runs");
    let worker = node.clone();
    thread::spawn(move || {
        let compute = async |job: hamok_tokio::Job<u64>| {
            thread::sleep(SECOND.mul_f64(job.value as f64));
            Ok::<_, String>(())
        };
        tokio::runtime::Runtime::new().expect("it starts").block_on(worker.work(&JOBS, compute))
    });
    sleep(35 * SECOND).await;
    wait_until("its only attempt succeeds", || {
        node.read(|view| view.jobs(&JOBS).iter().count()) == 0
    })
    .await;
    node.shutdown().await.expect("it runs");
}

#[tokio::test]
async fn a_stuck_application_gives_up_everything_and_an_idle_one_nothing() {
    let node = alone(|it| it.stuck_after(SECOND)).await;
    let online = || node.read(|view| view.map(&ONLINE).len());
    node.retry(ONLINE.set(1, ())).await.expect("it runs");
    sleep(2 * SECOND).await;
    let guard = node.lock(&MATCH, ()).await.expect("it is free");
    assert!(timeout(2 * SECOND, guard.lost()).await.is_err());
    assert_eq!(online(), 1);

    let job = node.retry(JOBS.push(1)).await.expect("it runs");
    let stuck = async |_| {
        thread::sleep(3 * SECOND);
        Ok::<_, String>(())
    };
    node.work_until(&JOBS, node.sleep(SECOND), stuck).await.expect("it runs");
    assert_eq!((guard.fence(), online()), (None, 0));
    let reason = JobFailure::Reported("the application did not respond for 1s".into());
    let state = node.read(|view| view.jobs(&JOBS).get(job)).map(|job| job.state);
    assert_eq!(state, Some(JobState::Failed(reason)));
    assert!(node.try_lock(&MATCH, ()).await.expect("it continues").is_some());
}

#[derive(serde::Serialize, serde::Deserialize)]
#[serde(from = "u64")]
struct Even(u64);

impl From<u64> for Even {
    fn from(number: u64) -> Self {
        assert!(number.is_multiple_of(2), "this is part of the test");
        Self(number)
    }
}

#[tokio::test]
async fn a_codec_that_panics_on_a_stored_value_only_fails_its_call() {
    let node = alone(|it| it).await;
    node.call(Map::<u64, u64, Cbor>::new("numbers").set(1, 7)).await.expect("it runs");
    let call = Map::<u64, Even, Cbor>::new("numbers").update_if(1, Even(2), Even(4));
    assert_eq!(node.call(call).await, Err(Failure::NotExecuted(NotExecuted::CodecPanicked)));
    assert_eq!(node.call(SCORES.set(1, 1)).await, Ok(None));
}

#[tokio::test(start_paused = true)]
async fn a_subscriber_right_after_the_start_gets_the_first_events() {
    let node = Node::builder("127.0.0.1:0").in_memory().start().await.expect("it starts");
    wait_until("the node is faster", || node.status().group.is_some()).await;
    let mut events = node.events();
    while !matches!(
        within("it is founded", events.next()).await,
        Some(Ok(Event::GroupFounded { .. }))
    ) {}
}
