//! The programs for servers in the manual. The core cannot run them, since it does not depend on this crate.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::try_join_all;
use hamok_tokio::events::Event;
use hamok_tokio::hamok::embedding::end_process;
use hamok_tokio::lobbies::{LobbyChanges, LobbyLoop, LobbyPhase, LobbyRefusal, LobbyStatus};
use hamok_tokio::{
    Emitter, Jobs, Lock, Map, Node, Pending, Queue, RequestError, Service, Transaction,
};
use tokio::time::{sleep, timeout};

use crate::start_in_a_task;

type Result = std::result::Result<(), Box<dyn std::error::Error>>;

#[test]
fn the_manual_shows_these_programs() -> Result {
    let tested = include_str!("manual.rs").replace("\n    ", "\n");
    for chapter in [
        "failures",
        "maps",
        "queues",
        "jobs",
        "emitters",
        "locks",
        "embedding",
        "engines",
        "lobbies",
    ] {
        let path = format!("{}/../docs/{chapter}.md", env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(path)?;
        let programs = text.split("```").filter_map(|block| block.strip_prefix("rust,ignore"));
        let programs: Vec<&str> = programs.collect();

        assert!(!programs.is_empty(), "{chapter}.md has no program");
        for program in programs {
            assert!(tested.contains(program), "this program of {chapter}.md differs: {program}");
        }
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
async fn queues() -> Result {
    let node = start_in_a_task().await;
    node.retry(CHORES.push_all(["wash", "dry", "iron"])).await?;
    assert_eq!(node.blocking_next_value(&CHORES)?, "wash");

    let (began, has_begun) = tokio::sync::mpsc::channel(1);
    let perform = async |chore: String| {
        began.send(()).await?;
        sleep(Duration::from_millis(50)).await;
        node.retry(DONE.push(chore)).await?;
        Ok::<(), Box<dyn std::error::Error>>(())
    };
    let (consumed, stopped) = tokio::join!(consume(&node, perform), shut_down(&node, has_begun));

    assert!(consumed.is_ok() && stopped.is_ok());
    assert_eq!(node.read(|view| [view.queue(&DONE).len(), view.queue(&CHORES).len()]), [1, 1]);
    Ok(())
}

const CHORES: Queue<String> = Queue::new("chores");
const DONE: Queue<String> = Queue::new("done");

async fn consume(node: &Node, perform: impl AsyncFn(String) -> Result) -> Result {
    node.consume(&CHORES, async |chore| perform(chore).await).await?;
    Ok(())
}

async fn shut_down(node: &Node, mut has_begun: tokio::sync::mpsc::Receiver<()>) -> Result {
    has_begun.recv().await;
    Ok(node.shutdown().await?)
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
async fn workers_share_state() -> Result {
    const MAILS: Jobs<String> = Jobs::new("mails");
    let node = start_in_a_task().await;
    node.retry(MAILS.push("ada@example.com")).await?;

    let stop = async {
        while node.read(|view| view.jobs(&MAILS).counts().total()) > 0 {
            sleep(Duration::from_millis(10)).await;
        }
        node.shutdown().await
    };
    let (sent, stopped) = tokio::join!(send_with_four_workers(&node), stop);
    stopped?;
    assert_eq!(sent?, 1);
    Ok(())
}

async fn send_with_four_workers(node: &Node) -> std::result::Result<usize, hamok::Failure> {
    const MAILS: Jobs<String> = Jobs::new("mails");
    let sent = &Mutex::new(Vec::new());
    let workers = (0..4).map(|worker| {
        node.work(&MAILS, move |job| async move {
            sent.lock().unwrap().push((worker, job.value));
            Ok::<(), String>(())
        })
    });
    try_join_all(workers).await?;
    Ok(sent.lock().unwrap().len())
}

type Order = String;
type Receipt = u64;

#[derive(Debug, serde::Serialize, serde::Deserialize)]
enum Refused {
    NoUser,
}

async fn place(
    _user: &str,
    _order: Order,
) -> std::io::Result<std::result::Result<Receipt, Refused>> {
    Ok(Ok(17))
}

#[rustfmt::skip]
async fn serve_orders(node: &Node) -> Result {
    use std::result::Result;
    const ORDERS: Service<Order, Result<Receipt, Refused>> = Service::new(Jobs::new("orders"));

    node.serve(&ORDERS, async |request| match request.pusher.user() {
        Some(user) => place(user, request.value).await,
        None => Ok(Err(Refused::NoUser)),
    }).await?;
    Ok(())
}

#[tokio::test]
async fn requests() -> Result {
    let node = start_in_a_task().await;
    let (served, ordered) = tokio::join!(serve_orders(&node), order_and_stop(&node, "tea"));
    served.and(ordered)
}

async fn order_and_stop(node: &Node, order: &str) -> Result {
    const ORDERS: Service<Order, std::result::Result<Receipt, Refused>> =
        Service::new(Jobs::new("orders"));
    let answer = match node.request(&ORDERS, order).await {
        Ok(Ok(receipt)) => format!("ordered: {receipt:?}"),
        Ok(Err(refusal)) => format!("refused: {refusal:?}"),
        Err(RequestError::Rejected(_) | RequestError::Expired) => "not ordered".to_owned(),
        Err(error) => format!("perhaps ordered: {error}"),
    };
    assert_eq!(answer, "refused: NoUser");
    Ok(node.shutdown().await?)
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
async fn lost_entries() -> Result {
    let node = start_in_a_task().await;
    let lose = async {
        let owned: Map<String, String> = Map::new("online").owned();
        let mut changes = node.changes(&owned);
        node.retry(owned.set("ada", "server 1")).await?;
        node.retry(end_process()).await?;
        for _ in ["inserted", "expired", "restored"] {
            changes.next().await.ok_or("the node has stopped")??;
        }
        assert_eq!(node.retry(owned.read("ada")).await?.as_deref(), Some("server 1"));
        Ok(())
    };
    tokio::select! {
        biased;
        result = restore_entries(&node) => result,
        result = timeout(Duration::from_secs(30), lose) => result?,
    }
}

async fn restore_entries(node: &Node) -> Result {
    let is_connected = |user: &str| user == "ada";
    const ONLINE: Map<String, String> = Map::new("online").owned();

    let mut events = node.events();
    while let Some(event) = events.next().await {
        let Ok(Event::OwnershipLost(lost)) = event else { continue };
        let users = ONLINE.lost(&lost).transpose()?.unwrap_or_default();
        for user in users.iter().filter(|user| is_connected(user)) {
            // `insert` leaves a user alone who has moved to another server.
            node.retry(ONLINE.insert(user, "server 1")).await?;
        }
    }
    Err("the node has stopped".into())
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

#[test]
fn a_game_predicts_its_moves() -> Result {
    let node = Node::builder("127.0.0.1:0").host_encrypted().in_memory().blocking_start()?;
    let mut lobby = LobbyLoop::new(node);
    let draw = |steps| assert_eq!(steps, 100);
    const STEPS: Map<String, i64> = Map::new("steps");

    // The player takes 100 steps. Each call returns the number of its step.
    let mut pending = BTreeSet::new();
    for step in 0..100 {
        pending.insert(step);
        lobby.begin(async move |node| (step, node.retry(STEPS.add("ada", 1)).await));
    }

    while !pending.is_empty() {
        let frame = lobby.frame();
        for (step, result) in frame.results {
            pending.remove(&step);
            result?;
        }
        let confirmed = frame.view.map(&STEPS).get("ada")?.unwrap_or(0);
        draw(confirmed + pending.len() as i64); // 100 in every frame
    }
    Ok(())
}

#[tokio::test]
async fn a_friend_joins_a_lobby() -> Result {
    let address = "127.0.0.1:0";
    const COINS: Map<u32, String> = Map::new("coins");

    // The host listens at `address`, such as "0.0.0.0:7401", and sends this text to its friends.
    let host = Node::builder(address).host_encrypted().max_players(8).in_memory().start().await?;
    let invitation = host.invitation().ok_or("no lobby")?.to_string();

    // A friend joins from another machine, plays, and leaves.
    let friend = Node::guest(invitation.parse()?).in_memory().start().await?;
    friend.ready().await?;
    friend.retry(COINS.insert(7, "ada")).await?;
    friend.leave().await?;

    assert_eq!(host.retry(COINS.read(7)).await?.as_deref(), Some("ada"));
    host.end().await?;
    Ok(())
}

#[rustfmt::skip]
#[tokio::test]
async fn a_friend_returns_to_its_seat() -> Result {
    let host = Node::builder("127.0.0.1:0").host_encrypted().in_memory().start().await?;
    let invitation = host.invitation().ok_or("no lobby")?.to_string();
    let friend = Node::guest(invitation.parse()?).in_memory().start().await?;
    friend.ready().await?;

    // The match begins, so the lobby admits no new players.
    host.set_closed(true).await?;
    let ticket = friend.ticket().ok_or("no lobby")?.to_string();
    friend.shutdown().await?;

    // The friend starts the game again.
    let friend = Node::guest(invitation.parse()?).ticket(ticket.parse()?).in_memory().start().await?;
    friend.ready().await?;

    while screen_of(&friend)? != "the match" {
        sleep(Duration::from_millis(10)).await;
    }
    Ok(())
}

pub(crate) fn label_of(lobby: &LobbyStatus) -> String {
    let label = match lobby.recovery_cost.map(|cost| (cost.own, cost.other)) {
        None => "no recovery is possible".to_owned(),
        Some((Some(0), Some(0))) => "recover: nothing changes".to_owned(),
        Some((Some(0), _)) => "recover: you lose nothing, but others may be ahead".to_owned(),
        Some((Some(own), _)) => format!("recover: you give up about {own} moves"),
        Some((None, _)) => "recover: you may give up moves".to_owned(),
    };
    label.trim().to_owned()
}

pub(crate) async fn undo_press(
    mut node: Node,
    asks_player: impl Fn(LobbyChanges) -> bool,
) -> std::result::Result<Node, Box<dyn std::error::Error>> {
    let lobby = node.lobby_status().ok_or("no lobby")?;
    for kept in lobby.kept_matches {
        if kept.is_of_this_lobby && kept.changes.own != Some(0) && asks_player(kept.changes) {
            node = node.continue_match(kept.id).await?;
            break;
        }
    }
    Ok(node)
}

fn screen_of(node: &Node) -> std::result::Result<&'static str, &'static str> {
    let screen = match node.lobby_status().ok_or("no lobby")?.phase {
        LobbyPhase::Playing => "the match",
        LobbyPhase::Joining | LobbyPhase::Reconnecting => "connecting",
        LobbyPhase::Refused(LobbyRefusal::Full) => "the game is full",
        LobbyPhase::Refused(LobbyRefusal::WrongVersion) => "all players need the latest game",
        LobbyPhase::Refused(LobbyRefusal::Closed) => "the match has begun",
        LobbyPhase::Refused(LobbyRefusal::Removed) => "you were removed",
        LobbyPhase::Refused(_) => "ask for a new invitation",
        LobbyPhase::Stranded { can_recover: true } => "players are missing: wait, recover or quit",
        LobbyPhase::Stranded { can_recover: false } => "players are missing: wait or quit",
        LobbyPhase::Superseded => "the others have continued: recover to join them, or quit",
        LobbyPhase::Replaced => "connecting", // call `recover()` for the next node, unless a call is pending
        LobbyPhase::Leaving | LobbyPhase::Over => "goodbye", // await `stopped()`, which reports a failed disk
    };
    Ok(screen)
}
