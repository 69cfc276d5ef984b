//! Servers that run etcd, and a client for its gRPC interface.

use std::path::Path;
use std::process::{Command, Stdio};

use bytes::Bytes;
use h2::client::SendRequest;
use h2::{RecvStream, SendStream};
use http::Request;
use tokio::net::TcpStream;

use super::ports::reserve_address;
use super::{Result, Servers, System};

/// Starts three servers with their default settings. Returns `None` if etcd is not installed.
pub(super) fn start(folder: &Path) -> Result<Option<Servers>> {
    if Command::new("etcd").arg("--version").stdout(Stdio::null()).status().is_err() {
        return Ok(None);
    }
    let addresses = [(); 6].map(|()| reserve_address());
    let (peers, clients) = addresses.split_at(3);
    let members: Vec<String> = peers.iter().map(|peer| format!("{peer}=http://{peer}")).collect();
    let mut servers = Servers::default();
    for (peer, client) in peers.iter().zip(clients) {
        let (peer_url, client_url) = (format!("http://{peer}"), format!("http://{client}"));
        let mut command = Command::new("etcd");
        command.args(["--name", peer, "--initial-cluster", &members.join(",")]);
        command.args(["--listen-peer-urls", &peer_url, "--initial-advertise-peer-urls", &peer_url]);
        command.args(["--listen-client-urls", &client_url, "--advertise-client-urls", &client_url]);
        command.args(["--log-level", "panic", "--data-dir"]).arg(folder.join(peer));
        command.stdout(Stdio::null()).stderr(Stdio::null());
        servers.add(command, client.clone())?;
    }
    Ok(Some(servers))
}

#[derive(Clone)]
pub(super) struct Connection(SendRequest<Bytes>);

/// A key that no other write uses.
const WATCHED: u64 = u64::MAX;

impl Connection {
    /// Sends the first message of a call. The stream of further ones remains open unless it `is_last`.
    async fn call(
        &self,
        method: &str,
        message: &[u8],
        is_last: bool,
    ) -> Result<(RecvStream, SendStream<Bytes>)> {
        let request = Request::post(format!("http://localhost/etcdserverpb.{method}"))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())?;
        let (response, mut body) = self.0.clone().ready().await?.send_request(request, false)?;
        let size = u32::try_from(message.len())?.to_be_bytes();
        body.send_data([&[0], &size[..], message].concat().into(), is_last)?;
        Ok((response.await?.into_body(), body))
    }
}

impl System for Connection {
    type Follower = (RecvStream, SendStream<Bytes>);

    async fn connect(address: String) -> Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        // By default, hundreds of small responses at once count as an attack.
        let mut client = h2::client::Builder::new();
        let (requests, connection) = client.data_frame_budget(1 << 20).handshake(stream).await?;
        // Its errors are those of the requests.
        tokio::spawn(connection);
        Ok(Self(requests))
    }

    async fn put(&self, key: u64, value: &str) -> Result<()> {
        let request = [field(1, &key.to_be_bytes()), field(2, value.as_bytes())].concat();
        let (mut body, _) = self.call("KV/Put", &request, true).await?;
        while let Some(data) = body.data().await {
            body.flow_control().release_capacity(data?.len())?;
        }
        let trailers = body.trailers().await?.ok_or("no status")?;
        match trailers.get("grpc-status") {
            Some(status) if status == "0" => Ok(()),
            status => Err(format!("gRPC status {status:?}").into()),
        }
    }

    async fn announce(&self, number: u64) -> Result<()> {
        self.put(WATCHED, &number.to_string()).await
    }

    async fn follow(self) -> Result<Self::Follower> {
        let mut watch =
            self.call("Watch/Watch", &field(1, &field(1, &WATCHED.to_be_bytes())), false).await?;
        // The first response confirms the watch.
        Self::next(&mut watch).await.map(|()| watch)
    }

    async fn next((responses, _): &mut Self::Follower) -> Result<()> {
        // Only one small response is under way at a time, so it is one piece of data.
        let data = responses.data().await.ok_or("the watch has ended")??;
        Ok(responses.flow_control().release_capacity(data.len())?)
    }
}

/// Encodes bytes as a field of a protobuf message.
fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
    let [low, high] = [bytes.len() & 0x7f, bytes.len() >> 7].map(|part| part.to_le_bytes()[0]);
    [&[number << 3 | 2, low | 0x80, high], bytes].concat()
}
