//! What the server and the tests share.

use std::error::Error;

use hamok::codecs::Postcard;
use hamok::embedding::{Sequence, SessionId, open_session};
use hamok::{
    Cbor, Emitter, Jobs, Lease, Leases, Lock, Map, Queue, Record, RemoteMap, Schedule, Ticks,
    Transaction,
};
use hamok_tokio::Node;
use serde::{Deserialize, Serialize};

pub(crate) type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

/// Longer than any test.
pub(crate) const LONG: Ticks = Ticks::new(1_000_000);
/// The recorded folders contain all collections twice: in the snapshot, and in the log after it.
pub(crate) const PLACES: [&str; 2] = ["snapshot", "log"];

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Player {
    name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    clan: Option<String>,
    #[serde(skip)]
    cache: u8,
    moves: Vec<Move>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Move {
    Wait,
    Walk { x: i32, y: f32 },
}

/// Collections of all kinds.
pub(crate) struct Collections {
    pub(crate) map: Map<u8, Player, Postcard>,
    pub(crate) cbor: Map<u8, Player, Cbor>,
    pub(crate) ids: Map<(), (SessionId, Lease), Postcard>,
    pub(crate) queue: Queue<String, Postcard>,
    pub(crate) record: Record<Player, Postcard>,
    pub(crate) emitter: Emitter<String, u8, Postcard>,
    pub(crate) remote: RemoteMap<u8, String, Postcard>,
    pub(crate) lock: Lock<String, Postcard>,
    pub(crate) jobs: Jobs<String, Postcard>,
    pub(crate) leases: Leases<String, Postcard>,
    pub(crate) schedule: Schedule<String, Postcard>,
}

impl Collections {
    pub(crate) fn new(place: &str) -> Result<Self> {
        let name = |kind| format!("{place} {kind}");
        Ok(Self {
            map: Map::named(name("map"))?,
            cbor: Map::named(name("cbor"))?,
            ids: Map::named(name("ids"))?,
            queue: Queue::named(name("queue"))?,
            record: Record::named(name("record"))?,
            emitter: Emitter::named(name("emitter"))?,
            remote: RemoteMap::named(name("remote"))?,
            lock: Lock::named(name("lock"))?,
            jobs: Jobs::named(name("jobs"))?,
            leases: Leases::named(name("leases"))?,
            schedule: Schedule::named(name("schedule"))?,
        })
    }

    /// Returns a transaction that pushes to the queue.
    pub(crate) fn push(&self, text: &str) -> Transaction {
        let mut transaction = Transaction::new();
        transaction.add(self.queue.push(text));
        transaction
    }
}

pub(crate) fn player(name: &str) -> Player {
    let moves = vec![Move::Wait, Move::Walk { x: -300, y: 0.5 }];
    Player { name: name.into(), clan: Some("red".into()), cache: 0, moves }
}

/// Writes to each collection. The process of `node` owns some of that.
pub(crate) async fn fill(node: &Node, all: &Collections) -> Result {
    let lease = node.retry(all.leases.open("ada", LONG)).await?;
    let session = node.retry(open_session()).await?;
    node.retry(all.ids.set((), (session, lease))).await?;
    node.retry(all.map.set(4, player("stays"))).await?;
    node.retry(all.map.clone().expires_after(LONG).set(3, player("expires"))).await?;
    node.retry(all.map.clone().owned().set(2, player("of a process"))).await?;
    node.retry(all.map.clone().owned_by(lease).set(1, player("of a lease"))).await?;
    node.retry(all.cbor.set(1, player("cbor"))).await?;
    node.retry(all.queue.push_all(["popped", "first", "second"])).await?;
    node.call(all.queue.pop().in_session(session, Sequence::new(1), Sequence::new(1))).await?;
    node.retry(all.record.create(&player("record"))).await?;
    node.retry(all.emitter.subscribe("news", 7)).await?;
    // There is no store, so the operation stays in the queue.
    drop(node.call(all.remote.set(1, "remote").with_timeout(Ticks::new(10))).await);
    node.retry(all.lock.acquire("holds")).await?;
    node.retry(all.lock.acquire("waits")).await?;

    node.retry(all.jobs.clone().with_max_attempts(1).push("failed")).await?;
    node.retry(all.jobs.push("claimed")).await?;
    let claim = node.retry(all.jobs.claim(2, LONG)).await?;
    let job = node.read(|view| view.jobs(&all.jobs).claimed(claim).next()).ok_or("no job")?;
    node.retry(all.jobs.retry(job.receipt, Ticks::ZERO, "broken")).await?;
    node.retry(all.jobs.push("ready")).await?;
    node.retry(all.jobs.clone().with_delay(LONG).push("delayed")).await?;

    node.retry(all.schedule.after("once", LONG, all.push("once"))).await?;
    node.retry(all.schedule.every("regularly", LONG, all.push("regularly"))).await?;
    node.retry(all.schedule.when_lease_ends("lease", lease, all.push("lease ended"))).await?;
    node.retry(all.schedule.when_process_ends("process", all.push("process ended"))).await?;
    Ok(())
}

/// Starts a server of a mixed group. `folder` is `-` for one without a disk.
pub(crate) async fn start(address: &str, folder: &str, seeds: &[String]) -> Result<Node> {
    start_up_to(hamok::Config::LATEST_VERSION, address, folder, seeds).await
}

/// The same for a server that accepts no later format version than this one.
pub(crate) async fn start_up_to(
    version: u8,
    address: &str,
    folder: &str,
    seeds: &[String],
) -> Result<Node> {
    // Short logs, so that restarted servers receive snapshots.
    let builder = Node::builder(address).seeds(seeds).configure(move |config| {
        config.newest_version = version;
        (config.max_log_entries, config.trailing_log_bytes) = (16, 0);
    });
    Ok(if folder == "-" { builder.in_memory() } else { builder.data_dir(folder) }.start().await?)
}

/// Executes an order on a server of a mixed group, and returns one line.
pub(crate) async fn execute(node: &Node, order: &str) -> Result<String> {
    node.ready().await?;
    let all = Collections::new("mixed")?;
    match order {
        "state" => {
            let status = node.status();
            return Ok(format!(
                "version {}, {:x} at {}",
                status.version, status.digest, status.applied
            ));
        }
        "lead" => {
            let me = Some(node.status().identity.peer.id);
            while node.status().leader != me {
                drop(node.call(hamok::operating::transfer_leadership(me)).await);
            }
        }
        "count" => {}
        text => {
            let guard = node.lock(&all.lock, text).await?;
            node.retry(all.map.clone().expires_after(LONG).set(1, player(text))).await?;
            node.retry(all.cbor.set(1, player(text))).await?;
            node.retry(all.record.insert_instance(&player(text))).await?;
            node.retry(all.jobs.push(text)).await?;
            node.retry(all.leases.open(text, LONG)).await?;
            node.retry(all.schedule.every("report", LONG, all.push(text))).await?;
            node.retry(all.emitter.subscribe("news", 1)).await?;
            node.retry(all.emitter.publish("news", text.repeat(30_000))).await?;
            node.retry(all.push(text).commit()).await??;
            guard.release().await?;
        }
    }
    Ok(node.retry(all.queue.read_len()).await?.to_string())
}
