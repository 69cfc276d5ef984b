//! All servers know who is online. The players of a server that dies go offline by themselves.
//!
//! The arguments are the address of this server and those of the servers that start the cluster.
//! Each line of the standard input is the name of a player who comes online here. Start this in three
//! terminals, with the ports 7401, 7402 and 7403 for the first address:
//!
//! ```text
//! cargo run --example presence -- 127.0.0.1:7401 127.0.0.1:7401 127.0.0.1:7402 127.0.0.1:7403
//! ```

use std::error::Error;

use hamok_tokio::events::MapEvent;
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
    while let Some(player) = lines.next_line().await? {
        node.retry(ONLINE.set(player, address)).await?;
    }
    Ok(())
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
