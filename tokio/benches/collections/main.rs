//! Measures the five collections on three members in this process, next to Redis and PostgreSQL without hamok.
//!
//! ```text
//! cargo bench --profile release -p hamok-tokio --features redis,postgres --bench collections -- --hiqlite
//! ```
//!
//! With `--hiqlite`, it builds `benches/hiqlite`, and compares the map with the cache of hiqlite. With `--updates`, it only
//! compares `update` with a loop of compare-and-swaps.
//!
//! The members use TCP, and sync their folders. The callers are spread over them. Redis has `appendfsync always`.

mod hiqlite;
mod load;
#[path = "../../tests/support/ports.rs"]
mod ports;
#[path = "../../tests/processes/stores/programs.rs"]
mod programs;
#[path = "../../tests/processes/stores/servers.rs"]
#[expect(dead_code, reason = "the tests use the rest")]
mod servers;
#[path = "../../tests/processes/stores/sql.rs"]
mod sql;
mod updates;

use std::sync::Arc;

use hamok::operating::Role;
use hamok::{Call, Emitter, Field, Record};
use hamok_tokio::{Builder, Map, Node, PostgresStore, Queue, RedisStore, RemoteMap};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use self::hiqlite::Hiqlite;
use self::load::{Rates, Result, VALUE_BYTES, measure};
use self::servers::Server;

#[derive(Serialize, Deserialize)]
struct Settings {
    text: String,
}

const MAP: Map<u64, String> = Map::new("map");
const QUEUE: Queue<String> = Queue::new("queue");
const RECORD: Record<Settings> = Record::new("record");
const TEXT: Field<String> = Field::new("text");
const EMITTER: Emitter<String> = Emitter::new("emitter");
const REMOTE: RemoteMap<u64, String> = RemoteMap::new("remote");
const HOT_KEYS: u64 = 4;
/// As many as the store of a member has.
const POSTGRES_CONNECTIONS: u64 = 8;

/// Three members, with the leader first.
#[derive(Clone)]
struct Group {
    nodes: Arc<Vec<Node>>,
    _folder: Arc<TempDir>,
}

fn main() -> Result<()> {
    if std::env::args().any(|argument| argument == "--updates") {
        return tokio::runtime::Runtime::new()?.block_on(updates::compare());
    }

    let has_hiqlite = std::env::args().any(|argument| argument == "--hiqlite");
    let hiqlite = has_hiqlite.then(Hiqlite::measure).transpose()?;

    let mut redis = Server::redis().ok_or("Redis is missing")?;
    let mut postgres = Server::postgres().ok_or("PostgreSQL is missing")?;
    redis.start();
    postgres.start();

    println!("| operations per second | 1 caller | 50 | 500 | against |\n|---|---|---|---|---|");
    let runtime = tokio::runtime::Runtime::new()?;
    runtime.block_on(map(hiqlite))?;
    runtime.block_on(others_in_memory(&redis.url()))?;
    runtime.block_on(on_redis(&redis.url()))?;
    runtime.block_on(on_postgres(&postgres.url()))
}

/// Prints a row of a Markdown table. `peer` is the name and the rates of the row to compare it with.
pub(crate) fn print_row(name: &str, rates: Rates, peer: Option<(&str, Rates)>) {
    let [one, some, many] = rates;
    let against = peer.map_or_else(String::new, |(name, theirs)| {
        format!(
            "{:.2}, {:.2} and {:.2} × {name}",
            one / theirs[0],
            some / theirs[1],
            many / theirs[2]
        )
    });
    println!("| {name} | {one:.0} | {some:.0} | {many:.0} | {against} |");
}

fn value() -> String {
    "x".repeat(VALUE_BYTES)
}

async fn make<R>(node: Node, call: Call<R>) -> Result<()> {
    node.retry(call).await?;
    Ok(())
}

async fn map(hiqlite: Option<Hiqlite>) -> Result<()> {
    let group = Group::start(Ok).await?;
    let spread = group.measure(|key, _| MAP.set(key, value())).await?;
    let leader = Group { nodes: Arc::new(vec![group.nodes[0].clone()]), ..group.clone() };
    let on_leader = leader.measure(|key, _| MAP.set(key, value())).await?;

    let rows = [
        ("map: `set`", spread, hiqlite.map(|it| it.spread)),
        ("map: `set`, all callers on the leader", on_leader, hiqlite.map(|it| it.on_leader)),
    ];
    for (name, rates, theirs) in rows {
        print_row(name, rates, theirs.map(|it| ("hiqlite, syncing each write", it.syncing)));
        if let Some(theirs) = theirs {
            print_row("the same", rates, Some(("hiqlite in its default", theirs.default)));
        }
    }
    group.stop().await
}

async fn others_in_memory(redis: &str) -> Result<()> {
    let group = Group::start(Ok).await?;
    print_row("record: `set`", group.measure(|_, _| RECORD.set(&TEXT, value())).await?, None);

    let list = measure_redis(redis, |_, count| match count % 2 {
        0 => redis::Cmd::rpush("list", value()),
        _ => redis::Cmd::lpop("list", None),
    });
    let list = list.await?;
    let queue = group.measure_with(|node, _, count| async move {
        match count % 2 {
            0 => make(node, QUEUE.push(value())).await,
            _ => make(node, QUEUE.pop()).await,
        }
    });
    print_row("queue: `push` and `pop`", queue.await?, Some(("a list in Redis", list)));

    for node in group.nodes.iter() {
        node.retry(EMITTER.subscribe("event", ())).await?;
    }
    let emitter = group.measure(|_, _| EMITTER.publish("event", value())).await?;
    print_row("emitter: `publish` to all members", emitter, None);
    group.stop().await
}

async fn on_redis(url: &str) -> Result<()> {
    let sets = measure_redis(url, |key, _| redis::Cmd::hset("hash", key, value())).await?;
    let gets = measure_redis(url, |key, _| redis::Cmd::hget("hash", key)).await?;
    let group = Group::start(|node| Ok(node.remote_store(RedisStore::new(url)?))).await?;
    remote_map(group, "Redis", sets, gets).await
}

async fn on_postgres(url: &str) -> Result<()> {
    let set = "INSERT INTO plain VALUES ($1, repeat('x', 256)) ON CONFLICT (key) DO UPDATE SET value = excluded.value";
    let sets = measure_postgres(url, set).await?;
    let gets = measure_postgres(url, "SELECT value FROM plain WHERE key = $1").await?;
    let group = Group::start(|node| Ok(node.remote_store(PostgresStore::new(url)?))).await?;
    remote_map(group, "PostgreSQL", sets, gets).await
}

/// Measures a remote map. `sets` and `gets` are the rates of its store without hamok.
async fn remote_map(group: Group, store: &str, sets: Rates, gets: Rates) -> Result<()> {
    let print = |name: &str, rates, alone| {
        print_row(&format!("remote map in {store}: {name}"), rates, Some((store, alone)));
    };
    print("`set`", group.measure(|key, _| REMOTE.set(key, value())).await?, sets);
    print("`get`", group.measure(|key, _| REMOTE.get(key)).await?, gets);

    let mix = group.measure_with(|node, caller, count| async move {
        let key = caller % HOT_KEYS;
        match count % 4 {
            0 => make(node, REMOTE.set(key, value())).await,
            1 => make(node, REMOTE.update_if(key, value(), value())).await,
            2 => make(node, REMOTE.remove(key)).await,
            _ => make(node, REMOTE.insert(key, value())).await,
        }
    });
    print("a mix of changes on 4 keys", mix.await?, sets);
    group.stop().await
}

/// All callers share one connection, on which their commands are pipelined.
async fn measure_redis(url: &str, command: fn(u64, u64) -> redis::Cmd) -> Result<Rates> {
    let connection = redis::Client::open(url)?.get_multiplexed_async_connection().await?;
    measure(move |caller, count| {
        let mut connection = connection.clone();
        async move { Ok(command(caller, count).exec_async(&mut connection).await?) }
    })
    .await
}

/// The statement is prepared, and gets the number of its caller.
async fn measure_postgres(url: &str, statement: &str) -> Result<Rates> {
    let mut clients = Vec::new();
    for _ in 0..POSTGRES_CONNECTIONS {
        let (client, connection) = tokio_postgres::connect(url, tokio_postgres::NoTls).await?;
        tokio::spawn(connection);
        let table = "CREATE TABLE IF NOT EXISTS plain (key bigint PRIMARY KEY, value text)";
        client.batch_execute(table).await?;
        clients.push(Arc::new((client.prepare(statement).await?, client)));
    }

    measure(move |caller, _| {
        let shared = Arc::clone(&clients[(caller % POSTGRES_CONNECTIONS) as usize]);
        async move {
            let (statement, client) = &*shared;
            client.query(statement, &[&caller.cast_signed()]).await?;
            Ok(())
        }
    })
    .await
}

impl Group {
    async fn start(configure: impl Fn(Builder) -> Result<Builder>) -> Result<Self> {
        let folder = TempDir::new()?;
        let addresses = [(); 3].map(|()| ports::reserve_address());
        let mut nodes = Vec::new();
        for (number, address) in addresses.iter().enumerate() {
            let builder = Node::builder(address).seeds(&addresses);
            nodes.push(
                configure(builder.data_dir(folder.path().join(number.to_string())))?
                    .start()
                    .await?,
            );
        }
        for node in &nodes {
            node.ready().await?;
        }

        nodes.sort_by_key(|node| node.status().role != Role::Leader);
        Ok(Self { nodes: Arc::new(nodes), _folder: Arc::new(folder) })
    }

    async fn measure<R: Send + 'static>(&self, call: fn(u64, u64) -> Call<R>) -> Result<Rates> {
        self.measure_with(move |node, caller, count| make(node, call(caller, count))).await
    }

    async fn measure_with<F: Future<Output = Result<()>> + Send>(
        &self,
        call: impl Fn(Node, u64, u64) -> F + Clone + Send + 'static,
    ) -> Result<Rates> {
        let nodes = Arc::clone(&self.nodes);
        let node_of = move |caller: u64| nodes[caller as usize % nodes.len()].clone();
        measure(move |caller, count| call(node_of(caller), caller, count)).await
    }

    async fn stop(self) -> Result<()> {
        for node in self.nodes.iter() {
            node.shutdown().await?;
        }
        Ok(())
    }
}
