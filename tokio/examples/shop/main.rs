//! Runs the service in `service.rs`. Its test, `sim/tests/simulator/application/shop.rs`, runs the same
//! functions under faults.
//!
//! The arguments are the address of this server and those of the servers that start the cluster.
//! Each line of the standard input is the number of an order. Start this in three terminals, with the ports
//! 7401, 7402 and 7403 for the first address:
//!
//! ```text
//! cargo run --example shop -- 127.0.0.1:7401 127.0.0.1:7401 127.0.0.1:7402 127.0.0.1:7403
//! ```

mod service;

use std::error::Error;

use hamok_tokio::Node;
use tokio::io::{AsyncBufReadExt, BufReader, stdin};

struct Terminal;

impl service::Bank for Terminal {
    async fn charge(&self, order: u64) -> Result<(), String> {
        println!("paid: order {order}");
        Ok(())
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [address, seeds @ ..] = &arguments[..] else {
        return Err("expected ADDRESS SEED…".into());
    };

    let node = Node::builder(address).seeds(seeds).in_memory().start().await?;
    node.ready().await?;
    service::start(&node, Terminal);
    println!("ready");

    let mut lines = BufReader::new(stdin()).lines();
    while let Some(order) = lines.next_line().await? {
        service::buy(&node, order.parse()?, 1).await?;
    }
    Ok(node.stopped().await?)
}
