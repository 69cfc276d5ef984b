//! A server that shares a map, a queue and a lock with programs in TypeScript.
//!
//! ```text
//! cargo run --example with_typescript -- 127.0.0.1:7401 data/rust 127.0.0.1:7401 127.0.0.1:7402
//! ```
//!
//! The arguments are its address, its data folder and the seeds. `js/examples/server.ts` is the same
//! program for Node.js. Both execute one order per line of their input, such as `set ada 7`. With
//! `CERTIFICATES=FOLDER`, they use `authority.pem`, `certificate.pem` and `key.pem` in that folder.

use std::error::Error;
use std::path::Path;
use std::{env, fs};

use hamok::operating::transfer_leadership;
use hamok_tokio::{Cbor, Lock, LockGuard, Map, Node, Queue, Tls};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, BufReader, stdin};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// TypeScript declares the same fields, in the same order.
#[derive(Serialize, Deserialize)]
struct Player {
    name: String,
    level: u32,
}

const PLAYERS: Map<String, Player> = Map::new("players");
const LETTERS: Queue<String> = Queue::new("letters");
// With a named codec, a lock also works beside servers of the previous release.
const TURN: Lock<String, Cbor> = Lock::new("turn");

const ORDERS: &str = "set, get, push, pop, lock, holds, unlock, lead, id, members";

#[tokio::main]
async fn main() -> Result<()> {
    let log = hamok_tokio::StderrLog::start()?;
    tracing_subscriber::fmt().with_writer(log.writer()).init();
    let arguments: Vec<String> = env::args().collect();
    let [_, address, folder, seeds @ ..] = arguments.as_slice() else {
        return Err("expected `ADDRESS FOLDER SEED…`".into());
    };
    let mut builder = Node::builder(address).seeds(seeds).data_dir(folder);
    if let Some(folder) = env::var_os("CERTIFICATES") {
        let read = |name| fs::read(Path::new(&folder).join(name));
        let (authority, certificate) = (read("authority.pem")?, read("certificate.pem")?);
        builder = builder.tls(Tls::from_pem(authority, certificate, read("key.pem")?)?);
    }
    let node = builder.start().await?;
    node.ready().await?;

    let (mut orders, mut guard) = (BufReader::new(stdin()).lines(), None);
    while let Some(order) = orders.next_line().await? {
        match execute(&node, &mut guard, &order).await {
            Ok(reply) => println!("{reply}"),
            Err(error) => println!("error: {error}"),
        }
    }
    drop(guard);
    Ok(node.shutdown().await?)
}

async fn execute(node: &Node, guard: &mut Option<LockGuard>, order: &str) -> Result<String> {
    let reply = match *order.split(' ').collect::<Vec<_>>() {
        ["set", name, level] => {
            let player = Player { name: name.into(), level: level.parse()? };
            node.retry(PLAYERS.set(name, player)).await?.map(|former| former.level.to_string())
        }
        ["get", name] => node.retry(PLAYERS.read(name)).await?.map(|it| it.level.to_string()),
        ["push", letter] => node.retry(LETTERS.push(letter)).await.map(|()| None)?,
        ["pop"] => node.retry(LETTERS.pop()).await?,
        ["lock"] => {
            *guard = Some(node.lock(&TURN, "Rust").await?);
            None
        }
        ["holds"] => Some(guard.as_ref().and_then(LockGuard::fence).is_some().to_string()),
        ["unlock"] => guard.take().ok_or("no lock")?.release().await.map(|()| None)?,
        ["lead"] => {
            let me = node.status().identity.peer.id;
            node.call(transfer_leadership(Some(me))).await.map(|_| None)?
        }
        ["id"] => Some(node.status().identity.peer.id.get().to_string()),
        ["members"] => Some(node.members().len().to_string()),
        _ => return Err(format!("expected one of: {ORDERS}").into()),
    };
    Ok(reply.unwrap_or_else(|| "-".into()))
}
