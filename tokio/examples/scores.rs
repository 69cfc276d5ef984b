//! The first program of `docs/getting_started.md`. The README shows it without its log.

use hamok_tokio::{ClientPort, Map, Node, StderrLog, folder_name};

const SCORES: Map<String, u64> = Map::new("scores");

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let log = StderrLog::start()?; // shows which servers this one waits for
    tracing_subscriber::fmt().with_writer(log.writer()).init();
    let [_, address, client_address] = &std::env::args().collect::<Vec<_>>()[..] else {
        return Err("expected an address for servers, and one for clients".into());
    };
    let token = std::fs::read_to_string("hamok.tokens").or(Err("expected a file hamok.tokens"))?;
    let node = Node::builder(address)
        .seeds(["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"])
        .data_dir(format!("data/{}", folder_name(address)))
        .clients(ClientPort::new(client_address, token.trim()))
        .start()
        .await?;
    node.ready().await?;

    let mut changes = node.changes(&SCORES);
    node.retry(SCORES.set(address, 7)).await?;
    println!("{} scores", node.read(|view| view.map(&SCORES).len()));
    while let Some(change) = changes.next().await {
        println!("{change:?}");
    }
    Ok(())
}
