//! All servers know who is online. The players of a server that dies go offline by themselves. One that was only paused restores them.
//!
//! The arguments are the address of this server and those of the servers that start the cluster.
//! Each line of the standard input is the name of a player who comes online here. Start this in three
//! terminals, with the ports 7401, 7402 and 7403 for the first address:
//!
//! ```text
//! cargo run --example presence -- 127.0.0.1:7401 127.0.0.1:7401 127.0.0.1:7402 127.0.0.1:7403
//! ```

use std::error::Error;

use hamok_tokio::events::{Event, MapEvent};
use hamok_tokio::hamok::clients::ClientEvent;
use hamok_tokio::{AppNode, Map, Node};
use tokio::io::{AsyncBufReadExt, BufReader, stdin};

/// The players and their servers. An entry ends with the process that has written it.
pub(crate) const ONLINE: Map<String, String> = Map::new("presence").owned();

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [address, seeds @ ..] = &arguments[..] else {
        return Err("expected ADDRESS SEED…".into());
    };
    let node = Node::builder(address).seeds(seeds).in_memory().start().await?;
    node.ready().await?;
    run(&node, address).await?;
    Ok(node.stopped().await?)
}

/// `clients.rs` runs this on a client.
pub(crate) async fn run(node: &AppNode, address: &str) -> Result<()> {
    println!("ready");
    tokio::spawn(report(node.clone()));
    let mut lines = BufReader::new(stdin()).lines();
    let mut events = node.events();
    let mut players = Vec::new();
    loop {
        tokio::select! {
            line = lines.next_line() => {
                let Some(player) = line? else { return Ok(()) };
                node.retry(ONLINE.set(&player, address)).await?;
                players.push(player);
            }
            Some(Ok(event)) = events.next() => {
                for player in lost_players(&event, &players)? {
                    // `insert` leaves a player alone who has moved to another server.
                    node.retry(ONLINE.insert(player, address)).await?;
                }
            }
        }
    }
}

/// The group removes the entries of a process that is silent for too long, for example in a pause.
fn lost_players(event: &Event, players: &[String]) -> Result<Vec<String>> {
    if let Event::OwnershipLost(lost) = event {
        return Ok(ONLINE.lost(lost).transpose()?.unwrap_or_default());
    }
    let has_lost_all = *event == Event::Client(ClientEvent::LeaseLost);
    Ok(if has_lost_all { players.to_vec() } else { Vec::new() })
}

/// Prints who comes and goes.
async fn report(node: AppNode) {
    let mut changes = node.changes(&ONLINE);
    while let Some(change) = changes.next().await {
        match change {
            Ok(MapEvent::Insert { key, value }) => println!("{key} is online at {value}"),
            Ok(MapEvent::Expired { key, .. }) => println!("{key} is offline"),
            _ => println!("{} players are online", node.read(|view| view.map(&ONLINE).len())),
        }
    }
}
