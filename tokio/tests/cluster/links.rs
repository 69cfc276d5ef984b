//! Slow connections, and connections that deliver nothing in one direction.

use std::time::Duration;

use hamok_tokio::hamok::operating::Role;
use hamok_tokio::{Failure, Map, Node};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, tcp};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::support::{Places, leader_of, wait_until, within};

const SCORES: Map<String, u64> = Map::new("scores");
/// Wine 8 polls in a loop while a socket has unread bytes, so a blocked link delays all others.
const TICK: Duration = Duration::from_millis(if cfg!(windows) { 100 } else { 20 });

#[tokio::test]
async fn a_leader_that_receives_nothing_is_replaced_and_returns() {
    Places::show_log();
    let Group { nodes, links } = Group::start(State::Open).await;

    // Its messages still arrive, but no replies.
    let leader = leader_of(&nodes).await;
    links[leader].state.send_replace(State::Blocked);
    let follower = &nodes[(leader + 1) % 3];
    wait_until("another node leads", || {
        let others = (0..3).filter(|node| *node != leader);
        others.into_iter().any(|node| nodes[node].status().role == Role::Leader)
    })
    .await;
    within("a change succeeds", follower.retry(SCORES.set("second", 2))).await.expect("set");
    let lost = within("the call ends", nodes[leader].call(SCORES.set("third", 3))).await;
    assert!(matches!(lost, Err(Failure::NotExecuted(_) | Failure::Unknown(_))), "{lost:?}");

    for link in &links {
        link.state.send_replace(State::Slow);
    }
    wait_until("the former leader has the change", || {
        nodes[leader].read(|view| view.map(&SCORES).get("second")) == Ok(Some(2))
    })
    .await;
    within("a change succeeds", nodes[leader].retry(SCORES.set("fourth", 4))).await.expect("set");
}

#[tokio::test]
async fn a_follower_commits_by_itself_only_while_its_leader_is_far_away() {
    let Group { nodes, links } = Group::start(State::Slow).await;
    let commits_by_itself = async || {
        // A busy machine may cause an election.
        let follower = &nodes[(leader_of(&nodes).await + 1) % 3];
        let before = follower.status().counters.commits_as_follower;
        for score in 0..10 {
            follower.retry(SCORES.set("ada", score)).await.expect("set");
        }
        follower.status().counters.commits_as_follower > before
    };
    within("it uses the short path", async { while !commits_by_itself().await {} }).await;

    for link in &links {
        link.state.send_replace(State::Open);
    }
    within("it leaves the short path", async { while commits_by_itself().await {} }).await;
}

/// Three nodes that are ready. Other nodes reach each of them through its link.
struct Group {
    nodes: Vec<Node>,
    links: Vec<Link>,
}

impl Group {
    async fn start(state: State) -> Self {
        let places = Places::new(3);
        let mut links = Vec::new();
        for address in &places.addresses {
            links.push(Link::start(address.clone(), state).await);
        }

        let mut nodes = Vec::new();
        for (number, link) in links.iter().enumerate() {
            let builder = Node::builder(&link.address).listen(&places.addresses[number]);
            let builder = builder.seeds(links.iter().map(|link| &link.address)).in_memory();
            nodes.push(builder.tick(TICK).start().await.expect("it starts"));
        }

        within("the group exists", nodes[0].retry(SCORES.set("first", 1))).await.expect("set");
        for node in &nodes {
            within("a node is ready", node.ready()).await.expect("it runs");
        }
        Self { nodes, links }
    }
}

/// A proxy for the connections to one node.
struct Link {
    address: String,
    state: watch::Sender<State>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Open,
    /// Everything arrives later.
    Slow,
    /// Nothing arrives, and no connection ends.
    Blocked,
}

impl Link {
    async fn start(node: String, state: State) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let address = listener.local_addr().expect("it is bound").to_string();
        let (state, receiver) = watch::channel(state);
        tokio::spawn(async move {
            while let Ok((from, _)) = listener.accept().await {
                let Ok(to) = TcpStream::connect(&node).await else { continue };
                // Otherwise the proxy delays small messages for several ticks.
                if from.set_nodelay(true).is_err() || to.set_nodelay(true).is_err() {
                    continue;
                }

                let ((from, back), (replies, to)) = (from.into_split(), to.into_split());
                tokio::spawn(forward(from, to, receiver.clone()));
                tokio::spawn(forward(replies, back, receiver.clone()));
            }
        });
        Self { address, state }
    }
}

async fn forward(
    mut from: tcp::OwnedReadHalf,
    mut to: tcp::OwnedWriteHalf,
    mut state: watch::Receiver<State>,
) {
    let mut bytes = vec![0; 16 << 10];
    while let Ok(count @ 1..) = from.read(&mut bytes).await {
        if *state.borrow() == State::Slow {
            sleep(Duration::from_millis(10)).await;
        }
        let open = state.wait_for(|state| *state != State::Blocked).await.is_ok();
        if !open || to.write_all(&bytes[..count]).await.is_err() {
            return;
        }
    }
}
