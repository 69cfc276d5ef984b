//! Nodes that each have a thread, and their logs.

use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use hamok_tokio::{Builder, Map, Node};
use tokio::runtime::{self, Handle};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use crate::log::Log;

const VALUES: Map<u8, String> = Map::new("values");
const PATIENCE: Duration = Duration::from_secs(60);

/// A node that runs until this is dropped.
pub(crate) struct Server {
    pub(crate) node: Node,
    pub(crate) runtime: Handle,
    log: Log,
    _end: oneshot::Sender<()>,
}

impl Server {
    /// Starts a node in the network namespace of this thread.
    pub(crate) fn start(builder: Builder) -> Self {
        let (started, server) = mpsc::channel();
        let run = async move {
            let (runtime, log) = (Handle::current(), Log::of_this_thread());
            let node = builder.in_memory().start().await.expect("it starts");
            let (_end, ended) = oneshot::channel();
            started.send(Self { node, runtime, log, _end }).expect("the test waits");
            let _ = ended.await;
        };
        let runtime = runtime::Builder::new_current_thread().enable_all().build();
        thread::spawn(move || runtime.expect("a runtime").block_on(run));
        server.recv().expect("it has started")
    }

    pub(crate) fn wait_until_ready(&self) {
        self.within("it is ready", self.node.ready()).expect("it runs");
    }

    /// Writes a value of this size, and retries until that succeeds.
    pub(crate) fn write(&self, bytes: usize) {
        self.within("a write succeeds", write(&self.node, bytes));
    }

    pub(crate) fn wait_for_warning(&self, text: &str) {
        let begun = Instant::now();
        while !self.log.text().lines().any(|line| line.contains("WARN") && line.contains(text)) {
            assert!(begun.elapsed() < PATIENCE, "no warning {text:?} in:\n{}", self.log.text());
            thread::sleep(Duration::from_millis(10));
        }
    }

    pub(crate) fn within<T>(&self, what: &str, future: impl Future<Output = T>) -> T {
        let result = self.runtime.block_on(async { timeout(PATIENCE, future).await });
        result.unwrap_or_else(|_| panic!("timed out waiting until {what}:\n{}", self.log.text()))
    }
}

pub(crate) async fn write(node: &Node, bytes: usize) {
    while node.call(VALUES.set(1, "x".repeat(bytes))).await.is_err() {
        sleep(Duration::from_millis(10)).await;
    }
}
