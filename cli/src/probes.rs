//! The probes and the metrics of `serve`, over HTTP.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use hamok_tokio::Node;
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::exit::{Code, Result};

pub(crate) struct Probes {
    listener: TcpListener,
    metrics: PrometheusHandle,
}

const READY_TIME: Duration = Duration::from_secs(2);
const REQUEST_TIME: Duration = Duration::from_secs(10);
const REQUEST_BYTES: u64 = 8 << 10;

/// A further connection ends the oldest one, so that idle sockets cannot fail a probe.
const MAX_CONNECTIONS: usize = 64;

impl Probes {
    /// Call it before the node starts, which then finds the recorder of metrics.
    pub(crate) async fn listen(address: &str) -> Result<Self> {
        let listener = TcpListener::bind(address).await.map_err(|error| {
            Code::Failed.with(format!("cannot listen on {address}: {error}; change --http"))
        })?;
        let builder = PrometheusBuilder::new().set_buckets(&[0.001, 0.005, 0.025, 0.1, 0.5, 2.5]);
        let metrics = builder.and_then(PrometheusBuilder::install_recorder);
        Ok(Self { listener, metrics: metrics.expect("it has buckets, and is the only recorder") })
    }

    pub(crate) async fn serve(self, node: Node) {
        tokio::spawn(measure(node.clone(), self.metrics.clone()));
        let mut tasks = VecDeque::new();
        loop {
            // Without a free file descriptor, the next attempt would fail at once.
            let Ok((stream, _)) = self.listener.accept().await else {
                sleep(Duration::from_millis(100)).await;
                continue;
            };
            tasks.retain(|task: &JoinHandle<_>| !task.is_finished());
            if tasks.len() >= MAX_CONNECTIONS {
                tasks.pop_front().inspect(JoinHandle::abort);
            }
            let response = respond(stream, node.clone(), self.metrics.clone());
            tasks.push_back(tokio::spawn(timeout(REQUEST_TIME, response)));
        }
    }
}

/// `hamok_call_seconds` has only the calls of this process, which makes no others.
async fn measure(node: Node, metrics: PrometheusHandle) {
    loop {
        drop(node.call(hamok::sync()).await);
        metrics.run_upkeep();
        sleep(Duration::from_secs(1)).await;
    }
}

async fn respond(mut stream: TcpStream, node: Node, metrics: PrometheusHandle) -> io::Result<()> {
    const OK: &str = "200 OK";
    const UNAVAILABLE: &str = "503 Service Unavailable";

    let mut lines = BufReader::new((&mut stream).take(REQUEST_BYTES)).lines();
    let request = lines.next_line().await?.unwrap_or_default();
    while lines.next_line().await?.is_some_and(|header| !header.is_empty()) {}
    let (status, body) = match request.split([' ', '?']).take(2).collect::<Vec<_>>()[..] {
        ["GET", "/live"] => (OK, "live\n".into()),
        ["GET", "/ready"] => match timeout(READY_TIME, node.ready()).await {
            Ok(Ok(())) => (OK, "ready\n".into()),
            Ok(Err(error)) => (UNAVAILABLE, format!("{error}\n")),
            Err(_) => (UNAVAILABLE, "not ready; `hamok status` shows why\n".into()),
        },
        ["GET", "/metrics"] => (OK, metrics.render()),
        _ => ("404 Not Found", "expected GET /live, /ready or /metrics\n".into()),
    };
    let headers = format!("Content-Type: text/plain\r\nContent-Length: {}", body.len());
    stream.write_all(format!("HTTP/1.0 {status}\r\n{headers}\r\n\r\n{body}").as_bytes()).await
}
