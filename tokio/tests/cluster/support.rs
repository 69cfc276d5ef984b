//! Clusters of nodes in one process.

use std::time::Duration;

use hamok_tokio::hamok::operating::Role;
use hamok_tokio::{Builder, Node};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use crate::ports::reserve_address;

/// Addresses and data folders for nodes.
pub(crate) struct Places {
    pub(crate) addresses: Vec<String>,
    pub(crate) folder: TempDir,
}

impl Places {
    pub(crate) fn new(count: usize) -> Self {
        let folder = TempDir::new().expect("a temporary folder can be created");
        Self { addresses: (0..count).map(|_| reserve_address()).collect(), folder }
    }

    /// Returns the configuration of a node that stores its data. The first three are the seeds.
    pub(crate) fn builder(&self, node: usize) -> Builder {
        let seeds = self.addresses.iter().take(3);
        Node::builder(&self.addresses[node])
            .seeds(seeds)
            .data_dir(self.folder_of(node))
            .tick(Duration::from_millis(20))
    }

    pub(crate) fn folder_of(&self, node: usize) -> std::path::PathBuf {
        self.folder.path().join(node.to_string())
    }

    /// Shows the events of all nodes in the output of failed tests.
    pub(crate) fn show_log() {
        let log = tracing_subscriber::fmt()
            .with_max_level(tracing_subscriber::filter::LevelFilter::INFO)
            .with_test_writer();
        // Another test may have done this before.
        let _ = log.try_init();
    }

    /// Starts the first `count` nodes and waits until they are ready.
    pub(crate) async fn start(&self, count: usize) -> Vec<Node> {
        Self::show_log();
        let mut nodes = Vec::new();
        for node in 0..count {
            nodes.push(self.builder(node).start().await.expect("the node starts"));
        }
        for node in &nodes {
            within("a node is ready", node.ready()).await.expect("the node runs");
        }
        nodes
    }
}

/// Waits for a future, for at most a time that is long enough for a busy machine.
pub(crate) async fn within<T>(what: &str, future: impl Future<Output = T>) -> T {
    let result = timeout(Duration::from_secs(30), future).await;
    result.unwrap_or_else(|_| panic!("timed out waiting until {what}"))
}

pub(crate) async fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let wait = async {
        while !holds() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    within(what, wait).await;
}

/// Returns the position of the leader.
pub(crate) async fn leader_of(nodes: &[Node]) -> usize {
    let mut leader = None;
    wait_until("a node leads", || {
        leader = nodes.iter().position(|node| node.status().role == Role::Leader);
        leader.is_some()
    })
    .await;
    leader.expect("the wait has succeeded")
}

/// Starts a group of one node in memory.
pub(crate) async fn alone(configure: impl FnOnce(Builder) -> Builder) -> Node {
    let node =
        configure(Node::builder("127.0.0.1:0").in_memory()).start().await.expect("it starts");
    within("it is ready", node.ready()).await.expect("it runs");
    node
}

pub(crate) const SECOND: Duration = Duration::from_secs(1);
