//! What programs rely on when they compile and start.

mod auto_traits;
mod folders;
mod futures;
mod manual;

use std::net::TcpListener;

use hamok_tokio::{Builder, Node};

/// Returns the configuration of a group of one node.
fn alone() -> Builder {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    Node::builder(listener.local_addr().expect("it is bound").to_string())
}

async fn start_in_a_task() -> Node {
    let started = tokio::spawn(alone().in_memory().start()).await;
    let node = started.expect("it does not panic").expect("the node starts");
    node.ready().await.expect("the node runs");
    node
}
