//! Players of lobbies.
//!
//! - `record-players FOLDER` writes the data folders of three players. It uses the ports 7401 to 7403.
//! - `record-kept FOLDER` writes the data folders of two players, and the second one has a kept match.
//!   It uses the ports 7401 and 7402.
//! - `host ADDRESS`, `host-encrypted ADDRESS` and `join ADDRESS INVITATION` are `serve` in a lobby, with the further
//!   orders `invitation` and `phase`.

use std::path::Path;
use std::time::Duration;
use std::{fs, io, process};

use hamok::codecs::Postcard;
use hamok::{Collection, Map, Queue};
use hamok_tokio::lobbies::LobbyPhase;
use hamok_tokio::{Builder, Node};

use crate::contents::{Collections, PLACES, Result, execute, fill};
use crate::format_3;

/// The moves after which the matches differ.
pub(crate) const MOVES: Queue<String, Postcard> = Queue::new("moves");

pub(crate) async fn play(builder: Builder) -> Result {
    let node = builder.in_memory().start().await?;
    for order in io::stdin().lines() {
        match order?.as_str() {
            "invitation" => println!("{}", node.invitation().ok_or("no lobby")?),
            "phase" => println!("{:?}", phase_after_joining(&node).await?),
            order => println!("{}", execute(&node, order).await?),
        }
    }
    Ok(node.shutdown().await?)
}

/// Waits until the lobby has admitted or refused the player.
pub(crate) async fn phase_after_joining(node: &Node) -> Result<LobbyPhase> {
    loop {
        let phase = node.lobby_status().ok_or("no lobby")?.phase;
        if phase != LobbyPhase::Joining {
            return Ok(phase);
        }
        pause().await;
    }
}

pub(crate) async fn record_players(folder: &Path) -> Result {
    let players = start_match(folder, 3).await?;
    for (number, player) in (1..).zip(&players) {
        player.retry(MOVES.push(format!("by player {number}"))).await?;
    }
    // Each player must have all moves.
    for player in &players {
        while player.read(|view| view.queue(&MOVES).len()) < 3 {
            pause().await;
        }
    }

    // Like a crash: the players keep what they have.
    process::exit(0)
}

pub(crate) async fn record_kept(folder: &Path) -> Result {
    let players = start_match(folder, 2).await?;
    let invitation = players[0].invitation().ok_or("no lobby")?;
    players[0].retry(MOVES.push("together")).await?;
    players[1].retry(MOVES.read_len()).await?;
    for player in players {
        player.shutdown().await?;
    }

    // Each player recovers while the other one is away, and makes a move.
    for number in 1..=2 {
        let alone =
            recover(&player(folder, number).join(invitation.clone()).start().await?).await?;
        alone.retry(MOVES.push(format!("only by player {number}"))).await?;
        alone.shutdown().await?;
    }

    let first = player(folder, 1).join(invitation.clone()).start().await?;
    let second = player(folder, 2).join(invitation).start().await?;
    while second.lobby_status().ok_or("no lobby")?.switch_cost.is_none() {
        pause().await;
    }
    let second = second.switch_group().await?;
    second.ready().await?;
    wait_for_voters(&first, 2).await;
    second.retry(MOVES.push("together again")).await?;
    first.retry(MOVES.read_len()).await?;

    // Like a crash.
    process::exit(0)
}

/// Starts a lobby whose players all vote, and fills it: once in the snapshots, and again in the logs after them.
async fn start_match(folder: &Path, count: usize) -> Result<Vec<Node>> {
    let host = player(folder, 1).host().start().await?;
    host.ready().await?;
    let mut players = vec![host.clone()];
    for number in 2..=count {
        let invitation = host.invitation().ok_or("no lobby")?;
        let guest = player(folder, number).join(invitation).start().await?;
        guest.ready().await?;
        players.push(guest);
    }
    wait_for_voters(&host, count).await;
    fs::write(folder.join("invitation"), host.invitation().ok_or("no lobby")?.to_string())?;

    let owner = &players[count - 1];
    fill(owner, &Collections::new(PLACES[0])?).await?;
    format_3::fill(&host, PLACES[0]).await?;
    let filled = host.status().applied;
    let filler = Map::<u8, u8, Postcard>::new("filler");
    while players.iter().any(|player| player.status().snapshot.index < filled) {
        host.retry(filler.set(0, 0)).await?;
    }
    host.retry(filler.drop_collection()).await?;

    let snapshot = host.status().snapshot;
    fill(owner, &Collections::new(PLACES[1])?).await?;
    format_3::fill(&host, PLACES[1]).await?;
    assert_eq!(host.status().snapshot, snapshot, "the second part is only in the log");
    Ok(players)
}

fn player(folder: &Path, number: usize) -> Builder {
    let builder = Node::builder(recorded_address(number)).configure(|config| {
        config.max_log_entries = 150;
        config.trailing_log_bytes = 0;
    });
    builder.data_dir(folder.join(format!("player-{number}")))
}

pub(crate) fn recorded_address(number: usize) -> String {
    format!("127.0.0.1:740{number}")
}

async fn wait_for_voters(node: &Node, count: usize) {
    loop {
        let configuration = node.status().configuration;
        if configuration.voters().count() == count && !configuration.is_joint() {
            return;
        }
        pause().await;
    }
}

/// Waits until the screen offers a recovery, and presses.
pub(crate) async fn recover(node: &Node) -> Result<Node> {
    let offer = LobbyPhase::Stranded { can_recover: true };
    while node.lobby_status().ok_or("no lobby")?.phase != offer {
        pause().await;
    }
    let recovered = node.recover().await?;
    recovered.ready().await?;
    Ok(recovered)
}

async fn pause() {
    tokio::time::sleep(Duration::from_millis(20)).await;
}
