//! A server with a plain store, which `table.rs` implements. For PostgreSQL itself, prefer `PostgresStore`.
//!
//! ```text
//! cargo run --example plain_store --features postgres -- postgres://user@127.0.0.1:5432/database 127.0.0.1:7401
//! ```

mod table;

use std::error::Error;

use hamok_tokio::{Node, RemoteMap};

use self::table::Table;

const USERS: RemoteMap<u64, String> = RemoteMap::new("users");

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [url, address] = &arguments[..] else { return Err("expected STORE ADDRESS".into()) };
    let table = Table { url: url.clone() };
    table.create().await.map_err(|error| error.to_string())?;

    let node = Node::builder(address).in_memory().plain_store(table).start().await?;
    node.ready().await?;

    node.retry(USERS.set(17, "Ada")).await?;
    println!("user 17 is {:?}", node.retry(USERS.read(17)).await?);
    Ok(node.shutdown().await?)
}
