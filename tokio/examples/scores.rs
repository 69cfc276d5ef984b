//! The first program of `docs/getting_started.md`. The README shows a part of it.

use hamok_tokio::{Cbor, Map, Node, folder_name};

const SCORES: Map<String, u64, Cbor> = Map::new("scores");

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    tracing_subscriber::fmt().init(); // shows which servers this one waits for
    let address = std::env::args().nth(1).ok_or("expected the address of this server")?;
    let node = Node::builder(&address)
        .seeds(["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"])
        .data_dir(format!("data/{}", folder_name(&address)))
        .start()
        .await?;
    node.ready().await?;

    let mut changes = node.changes(&SCORES);
    node.retry(SCORES.set(&address, 7)).await?;
    println!("{} servers have a score", node.read(|view| view.map(&SCORES).len()));
    while let Some(change) = changes.next().await {
        println!("{change:?}");
    }
    Ok(())
}
