//! The examples `lobby`, `jobs` and `presence` as clients of a group. Only their start differs.
//!
//! In each terminal, set `HAMOK_TOKEN` to the same secret of at least 16 characters.
//!
//! Start a server. The arguments are its port for clients, its own address, and any further seeds:
//!
//! ```text
//! cargo run --features clients --example clients -- serve 127.0.0.1:7501 127.0.0.1:7401
//! ```
//!
//! Then start any number of clients, with the ports of all servers at the end:
//!
//! ```text
//! cargo run --features clients --example clients -- lobby 127.0.0.1:8001 127.0.0.1:7501
//! cargo run --features clients --example clients -- jobs 127.0.0.1:7501
//! cargo run --features clients --example clients -- presence kitchen 127.0.0.1:7501
//! ```

#![expect(dead_code, reason = "each example also has its own start")]

#[path = "jobs.rs"]
mod jobs;
#[path = "lobby.rs"]
mod lobby;
#[path = "presence.rs"]
mod presence;

use std::error::Error;

use hamok_tokio::{Client, ClientPort, Collection, Node};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error + Send + Sync>> {
    let token = std::env::var("HAMOK_TOKEN").or(Err("set HAMOK_TOKEN"))?;
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match &arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["serve", port, address, seeds @ ..] => {
            let node = Node::builder(*address).seeds(seeds.iter().copied()).in_memory();
            let node = node.clients(ClientPort::new(*port, token)).start().await?;
            Ok(node.stopped().await?)
        }
        ["lobby", players, servers @ ..] => {
            let client = Client::connect(servers.iter().copied()).token(token).await?;
            client.retry(lobby::ONLINE.follow()).await?;
            lobby::run(&client, players).await
        }
        ["jobs", servers @ ..] => {
            let client = Client::connect(servers.iter().copied()).token(token).await?;
            jobs::run(&client).await
        }
        ["presence", place, servers @ ..] => {
            let client = Client::connect(servers.iter().copied()).token(token).await?;
            client.retry(presence::ONLINE.follow()).await?;
            presence::run(&client, place).await?;
            // At the end of the input, its players go offline at once.
            client.shutdown().await;
            Ok(())
        }
        _ => Err("expected serve, lobby, jobs or presence, and their arguments".into()),
    }
}
