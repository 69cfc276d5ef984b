//! Servers that run etcd, and a client for its gRPC interface.

use std::path::Path;
use std::process::{Command, Stdio};

use bytes::Bytes;
use h2::client::SendRequest;
use http::Request;
use tokio::net::TcpStream;

use super::ports::reserve_address;
use super::{Client, Result, Servers};

/// Starts three servers with their default settings. Returns `None` if etcd is not installed.
pub(super) fn start(folder: &Path) -> Result<Option<Servers>> {
    if Command::new("etcd").arg("--version").stdout(Stdio::null()).status().is_err() {
        return Ok(None);
    }
    let addresses = [(); 6].map(|()| reserve_address());
    let (peers, clients) = addresses.split_at(3);
    let members: Vec<String> = peers.iter().map(|peer| format!("{peer}=http://{peer}")).collect();
    let mut servers = Servers { processes: Vec::new(), addresses: clients.to_vec() };
    for (peer, client) in peers.iter().zip(clients) {
        let (peer_url, client_url) = (format!("http://{peer}"), format!("http://{client}"));
        let mut command = Command::new("etcd");
        command.args(["--name", peer, "--initial-cluster", &members.join(",")]);
        command.args(["--listen-peer-urls", &peer_url, "--initial-advertise-peer-urls", &peer_url]);
        command.args(["--listen-client-urls", &client_url, "--advertise-client-urls", &client_url]);
        command.args(["--log-level", "panic", "--data-dir"]).arg(folder.join(peer));
        servers.processes.push(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?);
    }
    Ok(Some(servers))
}

pub(super) struct Connection(SendRequest<Bytes>);

impl Client for Connection {
    async fn connect(address: String) -> Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (requests, connection) = h2::client::handshake(stream).await?;
        // Its errors are those of the requests.
        tokio::spawn(connection);
        Ok(Self(requests))
    }

    async fn put(&mut self, key: u64, value: &[u8]) -> Result<()> {
        let request = Request::post("http://localhost/etcdserverpb.KV/Put")
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())?;
        let mut requests = self.0.clone().ready().await?;
        let (response, mut body) = requests.send_request(request, false)?;
        body.send_data(message(key, value).into(), true)?;
        let mut body = response.await?.into_body();
        while let Some(data) = body.data().await {
            body.flow_control().release_capacity(data?.len())?;
        }
        let trailers = body.trailers().await?.ok_or("no status")?;
        match trailers.get("grpc-status") {
            Some(status) if status == "0" => Ok(()),
            status => Err(format!("gRPC status {status:?}").into()),
        }
    }
}

/// Encodes a `PutRequest` in a gRPC message. Field 1 is the key, field 2 the value.
fn message(key: u64, value: &[u8]) -> Vec<u8> {
    let length = |bytes: &[u8]| {
        let [low, high] = [bytes.len() & 0x7f, bytes.len() >> 7].map(|part| part.to_le_bytes()[0]);
        [low | 0x80, high]
    };
    let key = key.to_be_bytes();
    let fields = [&[0x0a], &length(&key)[..], &key, &[0x12], &length(value), value].concat();
    let size = u32::try_from(fields.len()).unwrap_or(u32::MAX).to_be_bytes();
    [&[0], &size[..], &fields].concat()
}
