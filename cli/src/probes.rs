//! The probes and the metrics of `serve`, over HTTP.
//!
//! They have their own thread, which never uses the node: a stuck node may hold a lock that its handles need.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;
use std::{io, thread};

use hamok::Failure;
use hamok_tokio::Node;
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::exit::{Code, Result};

pub(crate) struct Probes {
    shared: Arc<Shared>,
    ready_requests: mpsc::Receiver<ReadyRequest>,
}

struct Shared {
    metrics: PrometheusHandle,
    ready_requests: mpsc::Sender<ReadyRequest>,
    /// False while the server loads its data.
    has_started: AtomicBool,
    /// The seconds since the last progress of the node's thread.
    stalled_seconds: AtomicU32,
}

/// Receives the result of `Node::ready`.
type ReadyRequest = oneshot::Sender<std::result::Result<(), Failure>>;

const SECOND: Duration = Duration::from_secs(1);
const MAX_STALLED_SECONDS: u32 = 60;
const READY_TIME: Duration = Duration::from_secs(2);
const REQUEST_TIME: Duration = Duration::from_secs(10);
const REQUEST_BYTES: u64 = 8 << 10;

/// A further connection ends the oldest one, so that idle sockets cannot fail a probe.
const MAX_CONNECTIONS: usize = 64;

const OK: &str = "200 OK";
const UNAVAILABLE: &str = "503 Service Unavailable";

impl Probes {
    /// Starts to answer. Call it before the node starts, which then finds the recorder of metrics.
    pub(crate) async fn start(address: &str) -> Result<Self> {
        let listener = TcpListener::bind(address).await.map_err(|error| {
            Code::Failed.with(format!("cannot listen on {address}: {error}; change --http"))
        })?;
        let builder = PrometheusBuilder::new().set_buckets(&[0.001, 0.005, 0.025, 0.1, 0.5, 2.5]);
        let metrics = builder.and_then(PrometheusBuilder::install_recorder);

        let (sender, ready_requests) = mpsc::channel(MAX_CONNECTIONS);
        let shared = Arc::new(Shared {
            metrics: metrics.expect("it has buckets, and is the only recorder"),
            ready_requests: sender,
            has_started: AtomicBool::new(false),
            stalled_seconds: AtomicU32::new(0),
        });
        start_thread(listener.into_std()?, Arc::clone(&shared))?;
        Ok(Self { shared, ready_requests })
    }

    /// Passes the state of the node to the thread of the probes.
    pub(crate) async fn follow(mut self, node: Node) {
        self.shared.has_started.store(true, Ordering::Relaxed);
        tokio::spawn(note_progress(node.clone(), Arc::clone(&self.shared)));
        tokio::spawn(measure(node.clone(), self.shared.metrics.clone()));

        while let Some(request) = self.ready_requests.recv().await {
            let node = node.clone();
            tokio::spawn(timeout(READY_TIME, async move { request.send(node.ready().await) }));
        }
    }
}

/// The node's thread fires the timers of the node, also without a leader or with a hung disk.
async fn note_progress(node: Node, shared: Arc<Shared>) {
    loop {
        node.sleep(SECOND).await;
        shared.stalled_seconds.store(0, Ordering::Relaxed);
    }
}

/// `hamok_call_seconds` has only the calls of this process, which makes no others.
async fn measure(node: Node, metrics: PrometheusHandle) {
    loop {
        drop(node.call(hamok::sync()).await);
        metrics.run_upkeep();
        sleep(SECOND).await;
    }
}

fn start_thread(listener: std::net::TcpListener, shared: Arc<Shared>) -> io::Result<()> {
    let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
    let listener = {
        let _entered = runtime.enter();
        TcpListener::from_std(listener)?
    };

    runtime.spawn(count_seconds(Arc::clone(&shared)));
    let run = move || runtime.block_on(accept(listener, shared));
    thread::Builder::new().name("hamok-probes".into()).spawn(run)?;
    Ok(())
}

/// It reads no clock, so a stopped process or a sleeping machine adds only one second.
async fn count_seconds(shared: Arc<Shared>) {
    loop {
        sleep(SECOND).await;
        if shared.has_started.load(Ordering::Relaxed) {
            shared.stalled_seconds.fetch_add(1, Ordering::Relaxed);
        }
    }
}

async fn accept(listener: TcpListener, shared: Arc<Shared>) {
    let mut tasks = VecDeque::new();
    loop {
        // Without a free file descriptor, the next attempt would fail at once.
        let Ok((stream, _)) = listener.accept().await else {
            sleep(Duration::from_millis(100)).await;
            continue;
        };
        tasks.retain(|task: &JoinHandle<_>| !task.is_finished());
        if tasks.len() >= MAX_CONNECTIONS {
            tasks.pop_front().inspect(JoinHandle::abort);
        }
        tasks.push_back(tokio::spawn(timeout(REQUEST_TIME, respond(stream, Arc::clone(&shared)))));
    }
}

async fn respond(mut stream: TcpStream, shared: Arc<Shared>) -> io::Result<()> {
    let mut lines = BufReader::new((&mut stream).take(REQUEST_BYTES)).lines();
    let request = lines.next_line().await?.unwrap_or_default();
    while lines.next_line().await?.is_some_and(|header| !header.is_empty()) {}
    let (status, body) = match request.split([' ', '?']).take(2).collect::<Vec<_>>()[..] {
        ["GET" | "HEAD", "/live"] => live(&shared),
        ["GET" | "HEAD", "/ready"] => ready(&shared).await,
        ["GET" | "HEAD", "/metrics"] => (OK, shared.metrics.render()),
        _ => ("404 Not Found", "expected GET /live, /ready or /metrics\n".into()),
    };
    let headers = format!("Content-Type: text/plain\r\nContent-Length: {}", body.len());
    let body = if request.starts_with("HEAD ") { "" } else { &body };
    stream.write_all(format!("HTTP/1.0 {status}\r\n{headers}\r\n\r\n{body}").as_bytes()).await
}

fn live(shared: &Shared) -> (&'static str, String) {
    let seconds = shared.stalled_seconds.load(Ordering::Relaxed);
    if seconds > MAX_STALLED_SECONDS {
        return (UNAVAILABLE, format!("the node has made no progress for {seconds} seconds\n"));
    }
    (OK, "live\n".into())
}

async fn ready(shared: &Shared) -> (&'static str, String) {
    let (request, result) = oneshot::channel();
    // If too many requests wait, this one is dropped, and so fails.
    drop(shared.ready_requests.try_send(request));

    match timeout(READY_TIME, result).await {
        Ok(Ok(Ok(()))) => (OK, "ready\n".into()),
        Ok(Ok(Err(error))) => (UNAVAILABLE, format!("{error}\n")),
        Ok(Err(_)) | Err(_) => (UNAVAILABLE, "not ready; `hamok status` shows why\n".into()),
    }
}
