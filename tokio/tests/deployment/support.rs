//! Addresses, load balancers, and the log of the servers of one test.

use std::path::Path;
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, io};

use hamok_tokio::{Builder, Failure, Map, Node, ProblemKind};
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

use crate::log::Log;

const DATA: Map<u64, u64> = Map::new("data");

/// Returns an address that no other test uses, even after its server has ended.
pub(crate) fn address() -> String {
    // Below the ports that systems assign by themselves.
    static PORT: AtomicU16 = AtomicU16::new(20_000);
    let [.., high, low] = std::process::id().to_be_bytes();
    let host =
        if cfg!(target_os = "linux") { format!("127.77.{high}.{low}") } else { "127.0.0.1".into() };
    let mut candidates =
        (0..100).map(|_| format!("{host}:{}", PORT.fetch_add(1, Ordering::Relaxed)));
    candidates.find(|address| is_free(address)).expect("a port is free")
}

pub(crate) fn addresses<const N: usize>() -> [String; N] {
    [(); N].map(|()| address())
}

fn is_free(address: &str) -> bool {
    std::net::TcpListener::bind(address).is_ok()
}

pub(crate) fn folder() -> TempDir {
    TempDir::new().expect("a temporary folder can be created")
}

pub(crate) fn copy_of(original: impl AsRef<Path>) -> TempDir {
    let copy = folder();
    for name in ["id", "log"] {
        fs::copy(original.as_ref().join(name), copy.path().join(name)).expect("it exists");
    }
    copy
}

/// Configures a server without a disk.
pub(crate) fn server(address: &str, seeds: &[String]) -> Builder {
    Log::of_this_thread();
    Node::builder(address).seeds(seeds).in_memory().tick(Duration::from_millis(20))
}

pub(crate) async fn start(builder: Builder) -> Node {
    builder.start().await.expect("the server starts")
}

pub(crate) async fn start_ready(builder: Builder) -> Node {
    let node = start(builder).await;
    ready(&node).await;
    node
}

pub(crate) async fn start_all(builders: impl IntoIterator<Item = Builder>) -> Vec<Node> {
    let mut nodes = Vec::new();
    for builder in builders {
        nodes.push(start(builder).await);
    }
    nodes
}

/// Starts servers, checks that they form one group, and writes key 0.
pub(crate) async fn group(builders: impl IntoIterator<Item = Builder>) -> Vec<Node> {
    let nodes = start_all(builders).await;
    for node in &nodes {
        ready(node).await;
        assert_eq!(node.status().group, nodes[0].status().group);
    }
    write(&nodes[0], 0).await;
    for node in &nodes {
        ready(node).await;
        wait_until("the addresses are published", || {
            node.status().configuration.members().all(|(_, member)| !member.metadata.is_empty())
        })
        .await;
    }
    nodes
}

/// Starts a [`group`] of three servers with disks.
pub(crate) async fn three_with_disks() -> ([String; 3], [TempDir; 3], Vec<Node>) {
    let (seeds, folders) = (addresses(), [(); 3].map(|()| folder()));
    let nodes = group((0..3).map(|n| server(&seeds[n], &seeds).data_dir(folders[n].path()))).await;
    (seeds, folders, nodes)
}

pub(crate) async fn stop(node: &Node) {
    node.shutdown().await.expect("the server has not failed");
}

/// Ends a server without any message to the others.
pub(crate) async fn kill(node: Node) {
    let mut events = node.events();
    drop(node);
    within("the server ends", async { while events.next().await.is_some() {} }).await;
}

pub(crate) async fn ready(node: &Node) {
    let result = timeout(LIMIT, node.ready()).await;
    assert_eq!(result, Ok(Ok(())), "{:?}", node.status());
}

/// Returns the text with which `ready` fails. The status and the log must contain it, too.
pub(crate) async fn refusal(node: &Node, kind: ProblemKind) -> String {
    let result = within("`ready` fails", node.ready()).await;
    assert!(matches!(&result, Err(Failure::Problem(it)) if it.kind() == kind), "{result:?}");
    report(node, kind).await
}

/// Waits until the status and the log contain a problem, and returns its text.
pub(crate) async fn report(node: &Node, kind: ProblemKind) -> String {
    let problem = || node.status().problem.filter(|it| it.kind() == kind).map(|it| it.to_string());
    wait_until(&format!("{kind:?} is reported"), || problem().is_some_and(|it| is_logged(&it)))
        .await;
    problem().expect("the wait has succeeded")
}

pub(crate) async fn write(node: &Node, key: u64) {
    within("a write succeeds", node.retry(DATA.set(key, key))).await.expect("it is a member");
}

pub(crate) fn keys(node: &Node) -> u64 {
    node.read(|view| view.map(&DATA).iter().count() as u64)
}

pub(crate) fn voters(node: &Node) -> usize {
    node.status().configuration.voters().count()
}

/// Long enough for a busy machine.
const LIMIT: Duration = Duration::from_secs(60);

pub(crate) async fn within<T>(what: &str, future: impl Future<Output = T>) -> T {
    timeout(LIMIT, future).await.unwrap_or_else(|_| panic!("timed out waiting until {what}"))
}

pub(crate) async fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let wait = async {
        while !holds() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    within(what, wait).await;
}

/// The servers behind a load balancer or a name.
#[derive(Clone, Default)]
pub(crate) struct Targets(Arc<Mutex<Vec<String>>>);

impl Targets {
    pub(crate) fn new(targets: &[String]) -> Self {
        Self(Arc::new(Mutex::new(targets.to_vec())))
    }

    pub(crate) fn set(&self, targets: &[String]) {
        *self.0.lock().expect("no thread panicked") = targets.to_vec();
    }

    fn get(&self) -> Vec<String> {
        self.0.lock().expect("no thread panicked").clone()
    }

    /// Sets a name with these targets as the only seed.
    pub(crate) fn as_name(&self, builder: Builder) -> Builder {
        let targets = self.clone();
        let parse = |target: &String| target.parse().map_err(io::Error::other);
        builder
            .seeds(["servers.test:7401"])
            .resolve_seeds(move |_| targets.get().iter().map(parse).collect())
    }

    /// Starts a load balancer that connects to the running targets in turn, and returns its address.
    pub(crate) async fn balance(&self) -> String {
        let (address, targets) = (address(), self.clone());
        let listener = TcpListener::bind(&address).await.expect("it is free");
        tokio::spawn(async move {
            let mut turn = 0;
            while let Ok((client, _)) = listener.accept().await {
                turn += 1;
                tokio::spawn(forward(client, targets.get(), turn));
            }
        });
        address
    }
}

async fn forward(mut client: TcpStream, targets: Vec<String>, turn: usize) {
    for offset in 0..targets.len() {
        if let Ok(mut target) = TcpStream::connect(&targets[(turn + offset) % targets.len()]).await
        {
            // Either side may end at any time.
            let _ = tokio::io::copy_bidirectional(&mut client, &mut target).await;
            return;
        }
    }
}

pub(crate) fn is_logged(text: &str) -> bool {
    Log::of_this_thread().text().contains(text)
}
