//! Measures `put_bytes` on three members of hiqlite in this process, for the benchmark `collections` of `hamok-tokio`.
//!
//! The argument is `sync` to sync each write, or `default` to sync five times per second. The first line has the rates
//! with the callers spread over the members, and the second one with all callers on the leader.

#[path = "../../../tokio/benches/collections/load.rs"]
mod load;
#[path = "../../../tokio/tests/support/ports.rs"]
mod ports;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use hiqlite::{CacheVariants, Client, LogSync, Node, NodeConfig};
use tempfile::TempDir;

use self::load::{Result, VALUE_BYTES, measure};

/// By default, hiqlite listens on all interfaces.
const LOOPBACK: &str = "127.0.0.1";
const SECRET: &str = "only for this benchmark";
const MAX_START_TIME: Duration = Duration::from_secs(60);

#[derive(Debug)]
struct Cache;

impl CacheVariants for Cache {
    fn hiqlite_cache_index(&self) -> usize {
        0
    }

    fn hiqlite_cache_variants() -> &'static [(usize, &'static str)] {
        &[(0, "Cache")]
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let sync = match std::env::args().nth(1).as_deref() {
        Some("sync") => LogSync::Immediate,
        Some("default") => NodeConfig::default().wal_sync,
        _ => return Err("expected the argument `sync` or `default`".into()),
    };

    let folder = TempDir::new()?;
    let members = tokio::time::timeout(MAX_START_TIME, start(folder.path(), sync)).await??;
    print_rates(members.clone()).await?;

    let leader = members[0].metrics_cache().await?.current_leader.ok_or("there is no leader")?;
    print_rates(vec![members[leader as usize - 1].clone()]).await
}

/// Returns the members in the order of their ids, which begin with 1.
async fn start(folder: &Path, sync: LogSync) -> Result<Vec<Client>> {
    let nodes = [1, 2, 3].map(|id| Node {
        id,
        addr_raft: ports::reserve_address(),
        addr_api: ports::reserve_address(),
    });

    let mut starting = Vec::new();
    for node in &nodes {
        let config = NodeConfig {
            node_id: node.id,
            nodes: nodes.to_vec(),
            listen_addr_api: LOOPBACK.into(),
            listen_addr_raft: LOOPBACK.into(),
            data_dir: folder.join(node.id.to_string()).display().to_string().into(),
            wal_sync: sync.clone(),
            secret_raft: SECRET.into(),
            secret_api: SECRET.into(),
            ..NodeConfig::default()
        };
        starting.push(tokio::spawn(hiqlite::start_node_with_cache::<Cache>(config)));
    }

    let mut members = Vec::new();
    for member in starting {
        let member = member.await??;
        member.wait_until_healthy_cache().await;
        members.push(member);
    }

    // The others join as learners. Until they vote, the leader would commit alone.
    while members[0].metrics_cache().await?.membership_config.voter_ids().count() < nodes.len() {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(members)
}

async fn print_rates(members: Vec<Client>) -> Result<()> {
    let members = Arc::new(members);
    let rates = measure(move |caller, _| {
        let member = members[caller as usize % members.len()].clone();
        let value = vec![b'x'; VALUE_BYTES];
        async move { Ok(member.put_bytes(Cache, caller.to_string(), value, None).await?) }
    });

    let [one, some, many] = rates.await?;
    println!("{one} {some} {many}");
    Ok(())
}
