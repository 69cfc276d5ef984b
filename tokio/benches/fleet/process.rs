//! Servers in further processes of the benchmark's own program.

use std::future::ready;
use std::path::Path;
use std::process::{Child, Command};

use hamok_tokio::{AtMost, Cbor, ClientPort, Jobs, Map, Node, Rights};

use crate::Result;
use crate::ports::reserve_address;

pub(crate) const TOKEN: &str = "benchmark";

/// Each other token is the name of a user, who can read this map and write ten keys with that name.
pub(crate) const NOTES: Map<(String, u32), String> = Map::new("notes");

/// Users whose names begin with this have the collections below instead.
pub(crate) const COSTLY: &str = "costly";
pub(crate) const TINY: Map<(u8, u32), u8, Cbor> = Map::new("tiny");
pub(crate) const LARGE: Map<String, String, Cbor> = Map::new("large");
pub(crate) const LISTS: Map<u8, Vec<u16>, Cbor> = Map::new("lists");
pub(crate) const JOBS: Jobs<String, Cbor> = Jobs::new("jobs");

/// Contains the arguments of a server.
const ARGUMENTS: &str = "HAMOK_BENCH_SERVER";

/// Servers, which are killed on drop.
#[derive(Default)]
pub(crate) struct Servers {
    pub(crate) processes: Vec<Child>,
    /// The addresses for clients.
    pub(crate) addresses: Vec<String>,
    /// The addresses for members and operators.
    pub(crate) peers: Vec<String>,
    /// Those that start each process again.
    pub(crate) commands: Vec<Command>,
}

impl Servers {
    /// Starts a group of hamok servers that sync their files.
    pub(crate) fn start(folder: &Path, count: usize) -> Result<Self> {
        let (mut servers, peers) =
            (Self::default(), Vec::from_iter((0..count).map(|_| reserve_address())));
        for peer in &peers {
            let (data, port) = (folder.join(peer).display().to_string(), reserve_address());
            let mut command = Command::new(std::env::current_exe()?);
            command.env(
                ARGUMENTS,
                [&[data, port.clone(), peer.clone()], &peers[..]].concat().join(" "),
            );
            servers.add(command, port)?;
        }
        servers.peers = peers;
        Ok(servers)
    }

    pub(crate) fn add(&mut self, mut command: Command, address: String) -> Result<()> {
        self.processes.push(command.spawn()?);
        self.addresses.push(address);
        self.commands.push(command);
        Ok(())
    }
}

/// Runs a server and never returns, if this process was started as one.
pub(crate) async fn serve_if_asked() -> Result<()> {
    let Ok(arguments) = std::env::var(ARGUMENTS) else { return Ok(()) };
    let arguments: Vec<&str> = arguments.split(' ').collect();
    let [folder, port, address, seeds @ ..] = &arguments[..] else {
        return Err("expected FOLDER PORT ADDRESS SEED…".into());
    };
    let node = Node::builder(*address).seeds(seeds.iter().copied()).data_dir(folder);
    node.clients(ClientPort::with_check(*port, |token| ready(rights(&token))))
        .start()
        .await?
        .stopped()
        .await?;
    Err("the server has stopped".into())
}

fn rights(token: &str) -> Option<Rights> {
    if token.starts_with(COSTLY) {
        let rights = Rights::user(token).read(&TINY).read(&LARGE).work(&JOBS, AtMost(200));
        return Some(rights.write(&LARGE, AtMost(1_000)).write(&LISTS, AtMost(1)));
    }

    let limited = Rights::user(token).read(&NOTES).write(&NOTES.prefix(token).ok()?, AtMost(10));
    Some(if token == TOKEN { Rights::trusted(token) } else { limited })
}

impl Drop for Servers {
    fn drop(&mut self) {
        for process in &mut self.processes {
            // It may have ended already.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}
