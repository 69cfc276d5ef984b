//! Servers that run a node, and accept keys and values.

use std::path::Path;
use std::process::Command;

use hamok_tokio::{Map, Node};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::ports::reserve_address;
use super::{Client, Result, Servers, VALUE};

const ENTRIES: Map<u64, Vec<u8>> = Map::new("entries");
/// Contains the arguments of a server.
pub(super) const ARGUMENTS: &str = "HAMOK_BENCH_SERVER";

/// Starts three processes of this program.
pub(super) fn start(folder: &Path) -> Result<Servers> {
    let addresses = [(); 6].map(|()| reserve_address());
    let (peers, clients) = addresses.split_at(3);
    let mut servers = Servers { processes: Vec::new(), addresses: clients.to_vec() };
    for (peer, client) in peers.iter().zip(clients) {
        let data = folder.join(peer).display().to_string();
        let arguments = [&[data, client.clone(), peer.clone()], peers].concat().join(" ");
        let mut command = Command::new(std::env::current_exe()?);
        servers.processes.push(command.env(ARGUMENTS, arguments).spawn()?);
    }
    Ok(servers)
}

/// Runs one server.
pub(super) async fn serve(arguments: &str) -> Result<()> {
    let arguments: Vec<&str> = arguments.split(' ').collect();
    let [folder, clients, address, seeds @ ..] = &arguments[..] else {
        return Err("expected FOLDER CLIENTS ADDRESS SEED…".into());
    };
    let node = Node::builder(*address).seeds(seeds.iter().copied()).data_dir(folder);
    let node = node.start().await?;
    node.ready().await?;
    let listener = TcpListener::bind(clients).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        let node = node.clone();
        tokio::spawn(async move {
            stream.set_nodelay(true)?;
            let mut stream = BufReader::new(stream);
            let mut value = VALUE;
            while let Ok(key) = stream.read_u64().await {
                stream.read_exact(&mut value).await?;
                node.call(ENTRIES.set(key, value.as_slice())).await?;
                stream.write_u8(1).await?;
            }
            Result::Ok(())
        });
    }
}

pub(super) struct Connection(BufReader<TcpStream>);

impl Client for Connection {
    async fn connect(address: String) -> Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Self(BufReader::new(stream)))
    }

    async fn put(&mut self, key: u64, value: &[u8]) -> Result<()> {
        self.0.write_all(&[&key.to_be_bytes(), value].concat()).await?;
        self.0.read_u8().await?;
        Ok(())
    }
}
