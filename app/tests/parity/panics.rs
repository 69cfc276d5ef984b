//! A waker or a hook that panics affects neither the node nor other waiters.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures_util::future::{Either, join, join_all, select};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use hamok::{Failure, Jobs, Lock, Map, NotExecuted, Queue, Service, Unknown};

use crate::group::{Group, trusted};

const COINS: Map<u32, u32> = Map::new("coins");
const TURN: Lock<()> = Lock::new("turn");
const CARDS: Queue<u32> = Queue::new("cards");
const ECHO: Service<u32, u32> = Service::new(Jobs::new("echo"));

enum Panics {
    AtWake,
    AtDrop,
}

impl Wake for Panics {
    fn wake(self: Arc<Self>) {
        assert!(!matches!(*self, Self::AtWake), "this is part of the test");
    }
}

impl Drop for Panics {
    fn drop(&mut self) {
        assert!(!matches!(self, Self::AtDrop), "this is part of the test");
    }
}

fn poll<F: Future + Unpin>(future: &mut F, panics: Panics) -> Poll<F::Output> {
    future.poll_unpin(&mut Context::from_waker(&Waker::from(Arc::new(panics))))
}

fn wait<R>(group: &mut Group, future: impl Future<Output = R>) -> R {
    let mut future = pin!(future);
    group.wait(std::future::poll_fn(|_| poll(&mut future, Panics::AtWake)))
}

#[test]
fn each_kind_of_wait_completes_with_a_waker_that_panics() {
    let mut group = Group::with_config(0, |config| config.max_pending_requests = 16);
    for node in [group.connect(trusted()), group.member.clone()] {
        wait(&mut group, async {
            node.ready().await.unwrap();
            node.sleep(Duration::from_secs(1)).await;
            node.lock(&TURN, ()).await.unwrap().release().await.unwrap();
            assert_eq!(join(node.next_value(&CARDS), node.retry(CARDS.push(3))).await.0, Ok(3));

            let server = node.serve(&ECHO, async |job| Ok::<_, String>(job.value));
            let requests = join_all((0..10).map(|value| node.request(&ECHO, value)));
            let Either::Left((results, _)) = select(requests, pin!(server)).await else {
                panic!("the server has ended");
            };
            assert_eq!(results, Vec::from_iter((0..10).map(Ok)));
        });
    }

    let node = group.member.clone();
    let mut changes = node.changes(&COINS);
    let (change, _) = wait(&mut group, join(changes.next(), node.retry(COINS.set(1, 1))));
    assert!(matches!(change, Some(Ok(_))));
}

#[test]
fn the_node_may_drop_the_last_copy_of_a_waker() {
    let mut group = Group::new(0);
    let node = group.member.clone();
    let mut changes = node.changes(&COINS);
    let mut waits = [
        changes.next().map(drop).boxed_local(),
        node.retry(COINS.set(1, 1)).map(drop).boxed_local(),
        node.sleep(Duration::from_millis(100)).boxed_local(),
        node.lock(&TURN, ()).map(drop).boxed_local(),
    ];
    for wait in &mut waits {
        assert!(poll(wait, Panics::AtDrop).is_pending());
    }

    group.pass(10);
    group.wait(join_all(waits));
}

#[test]
fn later_waiters_of_the_same_event_are_woken() {
    let mut group = Group::new(0);
    let node = group.member.clone();
    let wound_down = group.wait(node.wind_down(Duration::ZERO));

    let mut first = pin!(node.lock(&TURN, ()));
    assert!(poll(&mut first, Panics::AtWake).is_pending());
    // The set only polls a future that was woken.
    let mut second = FuturesUnordered::from_iter([node.lock(&TURN, ())]);
    assert!(second.next().now_or_never().is_none());

    drop(wound_down);
    assert!(matches!(group.wait(second.next()), Some(Ok(_))));
}

#[test]
fn calls_fail_during_and_after_a_stop() {
    let mut group = Group::new(0);
    let node = group.connect(trusted());
    group.clients[0].is_mute = true;
    let mut sent = pin!(node.call(COINS.set(1, 1)));
    assert!(poll(&mut sent, Panics::AtWake).is_pending());
    group.pass(1);

    drop(group);
    assert_eq!(sent.now_or_never(), Some(Err(Failure::Unknown(Unknown::Stopped))));

    // It yields once, so it wakes its caller within the poll.
    let mut late = pin!(node.call(COINS.set(1, 1)));
    assert!(poll(&mut late, Panics::AtWake).is_pending());
    assert_eq!(late.now_or_never(), Some(Err(Failure::NotExecuted(NotExecuted::Stopped))));
}

#[test]
fn the_hooks_of_a_platform_may_panic() {
    let mut group = Group::new(0);
    group.break_hooks();
    for node in [group.connect(trusted()), group.member.clone()] {
        node.read(|_| ());
        // The backend completes the call of a dropped request.
        assert_eq!(node.request(&ECHO, 1).now_or_never(), None);
        group.pass(2);
        assert_eq!(group.wait(node.ready()), Ok(()));
    }
}
