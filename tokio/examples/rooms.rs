//! A server for pages whose users are not trusted: rooms with live cursors, a chat, a leaderboard and to-dos.
//!
//! `npm run rooms:rust` in the folder `js` starts three of them, and a web server for the page. That web server signs the
//! tokens; see `js/examples/rooms/start.ts`. The environment variable `ROOMS_SECRET` contains the key.

use std::convert::Infallible;
use std::error::Error;
use std::time::{Duration, UNIX_EPOCH};

use hamok_tokio::{
    Ascending, AtMost, Cbor, ClientPort, Descending, Job, Jobs, Map, Node, Rights, Service,
};
use ring::hmac;
use serde::{Deserialize, Serialize};

const ROOMS: [&str; 3] = ["lobby", "garden", "attic"];
const MESSAGE_CHARS: usize = 200;

/// By room, guest and tab. An entry ends with the lease of its page.
const TABS: Map<(String, String, String), (), Cbor> = Map::new("tabs").owned();
/// By room and guest.
const CURSORS: Map<(String, String), Point, Cbor> = Map::new("cursors").owned();
/// By room and number.
const CHAT: Map<(String, Ascending<u64>), Message, Cbor> = Map::new("chat");
/// By room, score and guest, so that the keys of a room are its leaderboard.
const RANKING: Map<(String, Descending<u64>, String), (), Cbor> = Map::new("ranking");
/// Each field of a to-do has its own map, so that a change of one never overwrites another.
const TODOS: Map<TodoKey, String, Cbor> = Map::new("todos");
const DONE: Map<TodoKey, bool, Cbor> = Map::new("done");
/// Guests can make requests, but cannot read the queue.
const INBOX: Service<Draft, Refusal, Cbor> = Service::new(Jobs::new("inbox"));
/// By room and guest. Only the workers use it.
const SCORES: Map<(String, String), u64> = Map::new("scores");
/// The number of the next message of each room. Only the workers use it.
const NUMBERS: Map<String, u64> = Map::new("numbers");

/// The room, the time of creation, and a random id.
type TodoKey = (String, Ascending<u64>, String);
/// Why a message is not published, or `None` if it is.
type Refusal = Option<String>;

/// In thousandths of the board's width and height.
#[derive(Serialize, Deserialize)]
struct Point {
    x: u16,
    y: u16,
}

#[derive(Serialize, Deserialize)]
struct Message {
    author: String,
    text: String,
}

#[derive(Serialize, Deserialize)]
struct Draft {
    room: String,
    text: String,
}

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [folder, lease_seconds, port, address, seeds @ ..] = &arguments[..] else {
        return Err("expected FOLDER LEASE_SECONDS CLIENT_ADDRESS ADDRESS SEED…".into());
    };
    std::thread::spawn(exit_with_parent);
    let secret = std::env::var("ROOMS_SECRET").map_err(|_| "expected ROOMS_SECRET")?;
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    let lease_time = Duration::from_secs(lease_seconds.parse()?);
    let port = ClientPort::with_check(port, move |it| std::future::ready(rights(&key, &it)))
        .configure(|settings| settings.lease_time = lease_time);
    let node = Node::builder(address).seeds(seeds).data_dir(folder).clients(port).start().await?;
    node.ready().await?;

    // Guests follow prefixes of these maps, which needs an index.
    while node.retry(TABS.build_index()).await? {}
    while node.retry(CURSORS.build_index()).await? {}
    while node.retry(CHAT.build_index()).await? {}
    while node.retry(RANKING.build_index()).await? {}
    while node.retry(TODOS.build_index()).await? {}
    while node.retry(DONE.build_index()).await? {}
    println!("ready");
    Ok(node.serve(&INBOX, |job| publish(&node, job)).await?)
}

/// Ends this process when its input ends, so that it does not outlast the one that has started it.
fn exit_with_parent() {
    let _ = std::io::stdin().read_line(&mut String::new());
    std::process::exit(0);
}

/// Returns the rights for a token of the form `name:expiry:signature`. The expiry is in milliseconds since 1970.
fn rights(key: &hmac::Key, token: &str) -> Option<Rights> {
    let [name, expiry, signature] = token.split(':').collect::<Vec<_>>()[..] else { return None };
    let claim = format!("token:{name}:{expiry}");
    hmac::verify(key, claim.as_bytes(), &hex::decode(signature).ok()?).ok()?;

    let expiry = Duration::from_millis(expiry.parse().ok()?);
    // With this key, the messages of a guest keep their order, although several requests run at once.
    let inbox: Service<Draft, Refusal, Cbor> =
        Service::new(INBOX.jobs().clone().with_ordering_key(name).ok()?);
    let mut rights = Rights::user(name)
        .valid_for(expiry.checked_sub(UNIX_EPOCH.elapsed().ok()?)?)
        .configure(|limits| limits.call_bytes = 2 << 10)
        .read(&TABS)
        .read(&CURSORS)
        .read(&CHAT)
        .read(&RANKING)
        .request(&inbox, AtMost(100));
    for room in ROOMS {
        rights = rights.write_key(&CURSORS, (room.to_owned(), name.to_owned())).ok()?;
        rights = rights
            .write(&TABS.prefix2(room, name).ok()?, AtMost(32))
            .write(&TODOS.prefix(room).ok()?, AtMost(200))
            .write(&DONE.prefix(room).ok()?, AtMost(200));
    }
    Some(rights)
}

/// Adds a message to the chat, and gives its author a point. That happens once, even if the job runs twice.
async fn publish(node: &Node, job: Job<Draft>) -> Result<Refusal> {
    let Draft { room, text } = job.value;
    let text: String = text.trim().chars().take(MESSAGE_CHARS).collect();

    // A refusal is a result. After an error, the guest would only learn that the request has failed.
    let Some(author) = job.pusher.user().map(str::to_owned) else {
        return Ok(Some("Only guests can write.".into()));
    };
    if !ROOMS.contains(&room.as_str()) {
        return Ok(Some("This room does not exist.".into()));
    }
    if text.is_empty() {
        return Ok(Some("The message is empty.".into()));
    }

    // The requests of a guest run one after the other, so no other one changes this score.
    let guest = (room.clone(), author.clone());
    let score = node.read(|view| view.map(&SCORES).get(&guest))?.unwrap_or(0);

    let published = node.update_with(&NUMBERS, room.clone(), move |next, also| {
        let number = next.unwrap_or(0);
        *next = Some(number + 1);

        let message = Message { author: author.clone(), text: text.clone() };
        let rank = |score| (room.clone(), Descending(score), author.clone());

        also.require(INBOX.jobs().is_valid(job.receipt));
        also.add(INBOX.complete(job.receipt, Refusal::None));
        also.add(CHAT.set((room.clone(), Ascending(number)), message));
        also.add(SCORES.set(&guest, score + 1));
        also.add(RANKING.delete(rank(score)));
        also.add(RANKING.set(rank(score + 1), ()));
        Ok::<Refusal, Infallible>(None)
    });
    Ok(published.await??)
}
