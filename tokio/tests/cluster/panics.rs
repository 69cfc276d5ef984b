//! Applications whose wakers or logs panic on the thread of the node.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::{io, thread};

use hamok_tokio::{Map, Node};

use crate::ports::reserve_address;
use crate::support::SECOND;

const COINS: Map<u32, u32> = Map::new("coins");

struct Broken;

impl Wake for Broken {
    fn wake(self: Arc<Self>) {
        panic!("this is part of the test");
    }
}

/// Polls once per frame, as macroquad does.
fn play(game: impl Future<Output = ()>) {
    let waker = Waker::from(Arc::new(Broken));
    let mut game = pin!(game);
    for _ in 0..3_000 {
        if game.as_mut().poll(&mut Context::from_waker(&waker)) == Poll::Ready(()) {
            return;
        }
        thread::sleep(SECOND / 100);
    }
    panic!("the game hangs");
}

async fn host_a_lobby() {
    let host = Node::builder(reserve_address()).host_encrypted().in_memory();
    let host = host.start().await.expect("it starts");
    host.ready().await.expect("it runs");

    assert_eq!(host.retry(COINS.set(1, 1)).await, Ok(None));
    host.set_closed(true).await.expect("it is the host");
    host.admin().status().await.expect("it runs");
    host.admin().snapshot().await.expect("it runs");

    host.shutdown().await.expect("it has not failed");
}

#[test]
fn a_member_survives_a_waker_that_panics() {
    play(host_a_lobby());
}

#[test]
fn a_member_survives_a_log_that_panics() {
    let writer = || -> io::Sink { panic!("this is part of the test") };
    let log = tracing_subscriber::fmt().with_writer(writer).finish();
    tracing::subscriber::with_default(log, || play(host_a_lobby()));
}

#[cfg(feature = "clients")]
#[test]
fn a_client_survives_a_waker_that_panics() {
    use hamok_tokio::{Client, ClientPort};

    let port = reserve_address();
    let node = Node::builder(reserve_address())
        .in_memory()
        .clients(ClientPort::new(&port, "0123456789abcdef"));
    let _node = node.blocking_start().expect("it starts");

    play(async {
        let client = Client::connect([&port]).token("0123456789abcdef").await.expect("it connects");
        assert_eq!(client.retry(COINS.set(1, 1)).await, Ok(None));
        client.shutdown().await;
    });
}
