//! Workers on several servers share a queue of jobs. If one of them ends, another one gets its job.
//!
//! The arguments are the address of this server and those of the servers that start the cluster.
//! Each line of the standard input becomes a job. Start this in three terminals, with the ports 7401,
//! 7402 and 7403 for the first address:
//!
//! ```text
//! cargo run --example jobs -- 127.0.0.1:7401 127.0.0.1:7401 127.0.0.1:7402 127.0.0.1:7403
//! ```

use std::error::Error;
use std::io;

use hamok_tokio::{AppNode, Jobs, Node};
use tokio::io::{AsyncBufReadExt, BufReader, stdin};

const JOBS: Jobs<String> = Jobs::new("jobs");

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error + Send + Sync>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [address, seeds @ ..] = &arguments[..] else {
        return Err("expected ADDRESS SEED…".into());
    };
    let node = Node::builder(address).seeds(seeds).in_memory().start().await?;
    node.ready().await?;
    run(&node).await
}

/// `clients.rs` runs this on a client.
pub(crate) async fn run(node: &AppNode) -> Result<(), Box<dyn Error + Send + Sync>> {
    println!("ready");
    let worker = node.clone();
    let worker = tokio::spawn(async move { worker.work(&JOBS, |job| execute(job.value)).await });
    let mut lines = BufReader::new(stdin()).lines();
    while let Some(job) = lines.next_line().await? {
        // Unlike `call`, this never adds a job twice.
        node.retry(JOBS.push(job)).await?;
    }
    Ok(worker.await??)
}

/// A job that returns an error is tried again.
async fn execute(job: String) -> io::Result<()> {
    println!("done: {job}");
    Ok(())
}
