//! Locks that are passed from one process to the next.

use hamok_tokio::Lock;
use hamok_tokio::hamok::FenceCheck;
use hamok_tokio::hamok::embedding::open_session;
use tokio::time::{Duration, timeout};

use crate::support::{Places, SECOND, alone, within};

const MATCH: Lock<u64> = Lock::new("match");

#[tokio::test]
async fn a_lock_goes_to_the_next_process_when_its_holder_is_done_or_ends() {
    let places = Places::new(3);
    let mut nodes = places.start(3).await;
    let first = within("it is free", nodes[0].lock(&MATCH, 1)).await.expect("granted");
    let old = first.fence().expect("held");

    // A caller who gives up withdraws the request, so that the next one is granted.
    let impatient = timeout(Duration::from_millis(50), nodes[2].lock(&MATCH, 2)).await;
    assert!(impatient.is_err());
    let waiting = tokio::spawn({
        let node = nodes[1].clone();
        async move { node.lock(&MATCH, 3).await }
    });
    drop(first);
    let second = within("it is released", waiting).await.expect("no panic").expect("granted");
    assert_eq!(old.check(second.fence().expect("held")), FenceCheck::Stale);

    // The process ends while it has the guard.
    nodes[1].shutdown().await.expect("it runs");
    let third = within("the holder is given up", nodes[2].lock(&MATCH, 4)).await.expect("granted");
    assert!(second.fence().is_none());
    within("it is released", third.release()).await.expect("it runs");
    assert_eq!(nodes[2].read(|view| view.lock(&MATCH).holder()), Ok(None));

    // Without a majority, the holder cannot know whether it still has the lock.
    let last = within("it is free", nodes[0].lock(&MATCH, 5)).await.expect("granted");
    assert!(timeout(Duration::from_millis(500), last.lost()).await.is_err());
    drop(nodes.remove(2));
    within("the lock is lost", last.lost()).await;
    assert!(last.fence().is_none());
    nodes[0].shutdown().await.expect("it runs");
}

#[tokio::test(start_paused = true)]
async fn try_lock_returns_a_guard_only_if_the_lock_is_free() {
    let node = alone(|it| it).await;
    let guard = node.try_lock(&MATCH, 1).await.expect("it runs").expect("it is free");
    assert!(guard.fence().is_some());
    assert!(node.try_lock(&MATCH, 2).await.expect("it runs").is_none());
    assert_eq!(node.read(|view| view.lock(&MATCH).waiting()), 0);
    guard.release().await.expect("it runs");
    assert!(node.try_lock(&MATCH, 3).await.expect("it runs").is_some());
}

#[tokio::test(start_paused = true)]
async fn a_task_that_waits_for_its_own_lock_is_warned_and_another_task_is_not() {
    let file = tempfile::NamedTempFile::new().expect("it is created");
    let subscriber = tracing_subscriber::fmt().with_writer(file.reopen().expect("it exists"));
    let _log = tracing::subscriber::set_default(subscriber.finish());
    let log = || std::fs::read_to_string(file.path()).expect("it is text");
    let node = alone(|it| it).await;
    let (_guard, first) = (node.lock(&MATCH, 1).await.expect("it is free"), line!());

    let other = node.clone();
    let waits =
        tokio::spawn(async move { timeout(9 * SECOND, other.lock(&MATCH, 2)).await.is_err() });
    assert!(waits.await.expect("no panic"));
    assert!(!log().contains("WARN"), "{}", log());

    let (_, second) = (timeout(9 * SECOND, node.lock(&MATCH, 3)).await, line!());
    for part in ["\"match\"".to_owned(), format!("locks.rs:{first}"), format!("locks.rs:{second}")]
    {
        assert_eq!(log().matches(&part).count(), 1, "{part}: {}", log());
    }
}

#[tokio::test(start_paused = true)]
async fn locks_are_taken_and_released_although_their_session_expires() {
    let node = alone(|it| it.configure(|config| config.sessions.max_sessions = 2)).await;
    let lock = MATCH.with_permits(3);
    let first = node.lock(&lock, 1).await.expect("it is free");
    node.call(open_session()).await.expect("it replaces the session for retries");
    // The search for a lost request must not take one that was made without a guard.
    let (second, direct) = tokio::join!(node.lock(&lock, 2), node.call(lock.acquire(3)));
    node.call(open_session()).await.expect("it replaces the next one");
    drop(first);
    second.expect("it is requested again").release().await.expect("it is released");
    let left: Vec<_> = node.read(|view| view.lock(&lock).own_requests().collect());
    assert_eq!(left, [direct.expect("it runs")]);
}
