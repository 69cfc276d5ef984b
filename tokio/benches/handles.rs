//! Measures the writes of members, and the local reads of another thread meanwhile.
//!
//! ```text
//! cargo bench -p hamok-tokio --bench handles
//! ```
//!
//! Three servers without disks run in this process, and use TCP. To compare two commits, run their programs in turns,
//! since the speed of a machine changes.

#[path = "../tests/support/ports.rs"]
mod ports;

use std::error::Error;
use std::hint::black_box;
use std::time::{Duration, Instant};

use hamok_tokio::{Map, Node};

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

const VALUES: Map<u64, String> = Map::new("values");
const TURN: Duration = Duration::from_secs(1);

#[tokio::main]
async fn main() -> Result<()> {
    let nodes = start().await?;
    // The first writes of a group are slower, while its memory grows.
    write(&nodes, 500).await?;

    for callers in [1, 50, 500] {
        println!("writes/s with {callers} callers: {}", write(&nodes, callers).await?);
    }

    for callers in [0, 50] {
        let leader = nodes[0].clone();
        let reader = tokio::task::spawn_blocking(move || read(&leader));
        let writes = write(&nodes, callers).await?;

        println!("reads/s beside {callers} callers: {}", reader.await??);
        if callers > 0 {
            println!("writes/s with {callers} callers and a reader: {writes}");
        }
    }
    Ok(())
}

/// Returns the servers, with the leader first.
async fn start() -> Result<Vec<Node>> {
    let addresses = [(); 3].map(|()| ports::reserve_address());
    let mut nodes = Vec::new();
    for address in &addresses {
        nodes.push(Node::builder(address).seeds(&addresses).in_memory().start().await?);
    }
    for node in &nodes {
        node.ready().await?;
    }

    nodes.sort_by_key(|node| node.status().role != hamok::operating::Role::Leader);
    Ok(nodes)
}

/// Returns the number of writes in one turn. Each caller waits for its last write.
async fn write(nodes: &[Node], callers: u64) -> Result<u64> {
    let end = Instant::now() + TURN;
    let mut tasks = Vec::new();
    for (key, node) in (0..callers).zip(nodes.iter().cycle()) {
        tasks.push(tokio::spawn(write_key(node.clone(), key, end)));
    }

    let mut writes = 0;
    for task in tasks {
        writes += task.await??;
    }
    Ok(writes)
}

async fn write_key(node: Node, key: u64, end: Instant) -> Result<u64> {
    let value = "x".repeat(256);
    let mut writes = 0;
    while Instant::now() < end {
        node.retry(VALUES.set(key, &value)).await?;
        writes += 1;
    }
    Ok(writes)
}

/// Returns the number of reads in one turn.
fn read(node: &Node) -> Result<u64> {
    let end = Instant::now() + TURN;
    let mut reads = 0;
    while Instant::now() < end {
        black_box(node.read(|view| view.map(&VALUES).get(reads % 500))?);
        reads += 1;
    }
    Ok(reads)
}
