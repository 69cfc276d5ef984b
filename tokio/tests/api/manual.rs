//! The programs for servers in the manual. The core cannot run them, since it does not depend on this crate.

use std::time::Duration;

use hamok_tokio::{Emitter, Jobs, Lock, Map, Node, Pending, Queue, Transaction};
use tokio::time::timeout;

use crate::start_in_a_task;

type Result = std::result::Result<(), Box<dyn std::error::Error>>;

#[test]
fn the_manual_shows_these_programs() -> Result {
    let tested = include_str!("manual.rs").replace("\n    ", "\n");
    for chapter in ["failures", "maps", "jobs", "emitters", "locks", "embedding"] {
        let path = format!("{}/../docs/{chapter}.md", env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(path)?;
        let program = text.split("```").find_map(|block| block.strip_prefix("rust,ignore"));
        assert!(tested.contains(program.ok_or(chapter)?), "the program in {chapter}.md differs");
    }
    Ok(())
}

#[tokio::test]
async fn failures() -> Result {
    let node = start_in_a_task().await;
    const ORDERS: Queue<String> = Queue::new("orders");

    // Adds the order once, even if the leader fails in between.
    node.retry(ORDERS.push("tea")).await?;

    // Without a majority, `retry` waits. Limit the time if somebody waits for you.
    match timeout(Duration::from_secs(10), node.retry(ORDERS.pop())).await {
        Ok(order) => assert_eq!(order?.as_deref(), Some("tea")),
        Err(_) => println!("no result yet; the call may still take effect, at most once"),
    }
    Ok(())
}

#[tokio::test]
async fn maps() -> Result {
    let node = start_in_a_task().await;
    const REQUESTS: Map<String, i64> = Map::new("requests");

    // At most 100 requests per minute and client.
    let minute = node.ticks(Duration::from_secs(60));
    let count = node.retry(REQUESTS.add_in_window("ada", 1, minute)).await?;
    let is_allowed = count.is_some_and(|count| count <= 100);
    assert!(is_allowed);
    Ok(())
}

#[tokio::test]
async fn jobs() -> Result {
    let node = start_in_a_task().await;
    let send = async |to: &str| {
        assert_eq!(to, "ada@example.com");
        node.shutdown().await
    };
    const MAILS: Jobs<String> = Jobs::new("mails");

    node.retry(MAILS.push("ada@example.com")).await?;
    // Executes jobs until the node stops. If `send` returns an error, the job is tried again.
    node.work(&MAILS, async |job| send(&job.value).await).await?;
    Ok(())
}

#[tokio::test]
async fn emitters() -> Result {
    let node = start_in_a_task().await;
    const CHAT: Emitter<String> = Emitter::new("chat");

    let mut messages = node.emitted(&CHAT);
    node.retry(CHAT.subscribe("message", ())).await?;
    // `retry` could deliver the event twice.
    node.call(CHAT.publish("message", "hello")).await?;
    let message = messages.next().await.ok_or("the node has stopped")??;
    assert_eq!(message.payload, "hello");
    Ok(())
}

#[tokio::test]
async fn locks() -> Result {
    let node = start_in_a_task().await;
    const MATCH: Lock<String> = Lock::new("match 17");
    const ROUNDS: Map<u64, i64> = Map::new("rounds");

    let guard = node.lock(&MATCH, "10.0.0.1").await?;
    // The group only executes this while the process has the lock.
    let mut next_round = Transaction::new();
    next_round.require(MATCH.is_held_by(guard.request()));
    next_round.add(ROUNDS.add(17, 1));
    node.retry(next_round.commit()).await??;
    guard.release().await?;
    Ok(())
}

#[test]
fn embedding() -> Result {
    let address = "127.0.0.1:0";
    let draw = |_coins| std::thread::sleep(Duration::from_millis(10));
    const COINS: Map<u32, String> = Map::new("coins");

    // One player hosts a lobby, and passes its invitation to the others as text.
    let host = Node::builder(address).host_encrypted().in_memory().blocking_start()?;
    let text = host.invitation().ok_or("no lobby")?.to_string();
    let node = Node::guest(text.parse()?).in_memory().blocking_start()?;

    let (mut changes, player) = (node.changes(&COINS), node.clone());
    let mut pick = Pending::new(async move { player.retry(COINS.insert(7, "ada")).await });
    loop {
        while let Some(change) = changes.try_take() {
            println!("{change:?}");
        }
        if let Some(owner) = pick.try_take() {
            assert_eq!(owner?, None); // nobody had the coin
            break;
        }
        draw(node.read(|view| view.map(&COINS).len()));
    }
    Ok(())
}
