//! The programs for clients and external stores in the manual. Those that name other machines are only compiled.

use hamok_tokio::{
    Ascending, Client, ClientPort, Collection, Failure, Map, Node, NotExecuted, Tls,
};

use crate::alone;
use crate::ports::reserve_address;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const TOKEN: &str = "the-token-of-this-test";
const SCORES: Map<String, u64> = Map::new("scores");

#[test]
fn the_manual_shows_these_programs() -> Result {
    let tested = include_str!("manual_clients.rs").replace("\n    ", "\n")
        + include_str!("manual_cache.rs")
        + include_str!("../../examples/plain_store/table.rs");
    for chapter in ["clients", "rights", "remote_maps"] {
        let path = format!("{}/../docs/{chapter}.md", env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(path)?;
        let programs = text.split("```").filter_map(|block| block.strip_prefix("rust,ignore"));
        let programs: Vec<&str> = programs.collect();

        assert!(!programs.is_empty(), "{chapter}.md has no program");
        for program in programs {
            assert!(tested.contains(program), "this program of {chapter}.md differs: {program}");
        }
    }
    Ok(())
}

/// Starts a group of one. Returns its node, and the address of its port for clients.
async fn start() -> Result<(Node, String)> {
    let port = reserve_address();
    let node = alone().in_memory().clients(ClientPort::new(&port, TOKEN)).start().await?;
    node.ready().await?;
    Ok((node, port))
}

#[rustfmt::skip]
#[expect(dead_code, reason = "it listens at the address of another machine")]
async fn serve_clients(tls: Tls, token: &str) -> Result<Node> {
    let node = Node::builder("10.0.0.1:7401")
        .seeds(["10.0.0.1:7401", "10.0.0.2:7401", "10.0.0.3:7401"])
        .data_dir("data")
        .tls(tls.clone())
        .clients(ClientPort::new("0.0.0.0:7501", token).tls(tls))
        .start()
        .await?;
    Ok(node)
}

#[rustfmt::skip]
#[expect(dead_code, reason = "it connects to other machines")]
#[expect(unused_imports, reason = "the next program of the page needs `Collection`")]
async fn connect(token: &str, authority: &[u8]) -> Result {
    use hamok_tokio::{Client, Collection, Map};

    const SCORES: Map<String, u64> = Map::new("scores");

    let ports = ["10.0.0.1:7501", "10.0.0.2:7501", "10.0.0.3:7501"];
    let client = Client::connect(ports).token(token).tls(authority)?.await?;
    client.retry(SCORES.set("ada", 7)).await?;
    assert_eq!(client.call(SCORES.read("ada")).await?, Some(7));
    Ok(())
}

#[rustfmt::skip]
#[tokio::test]
async fn follow() -> Result {
    const MESSAGES: Map<(String, u64), String> = Map::new("messages");
    let (_node, port) = start().await?;
    let client = Client::connect([port]).token(TOKEN).await?;

    client.retry(SCORES.follow()).await?; // completes once the contents have arrived
    client.retry(MESSAGES.prefix("kitchen")?.follow()).await?;

    let mut changes = client.changes(&SCORES);
    println!("{} players", client.read(|view| view.map(&SCORES).len()));

    client.retry(SCORES.set("ada", 7)).await?;
    changes.next().await.ok_or("the client has stopped")??;
    Ok(())
}

#[rustfmt::skip]
#[tokio::test]
async fn follow_a_range() -> Result {
    let (node, port) = start().await?;
    let client = Client::connect([port]).token(TOKEN).await?;
    let message = |number| (("kitchen".to_owned(), Ascending(number)), "tea".to_owned());
    while node.retry(CHAT.build_index()).await? {}
    node.retry(CHAT.set_all((0..60).map(message))).await?;

    const CHAT: Map<(String, Ascending<u64>), String> = Map::new("chat");

    let page = client.retry(CHAT.prefix_range("kitchen", ..).rev().read_from(49, 1)).await?;
    let first = page.entries.first().map_or(0, |((_, Ascending(number)), _)| *number);
    let latest = CHAT.prefix_range("kitchen", first..);
    client.retry(latest.follow()).await?;
    let mut changes = client.changes_in(&latest)?;

    client.retry(SCORES.only("ada").follow()).await?; // needs no index

    assert_eq!(first, 10);
    node.retry(CHAT.set_all([message(60)])).await?;
    changes.next().await.ok_or("the client has stopped")??;
    Ok(())
}

#[rustfmt::skip]
#[tokio::test]
async fn set_the_latest_value() -> Result {
    const CURSORS: Map<String, u64> = Map::new("cursors");
    let (node, port) = start().await?;
    let client = Client::connect([port]).token(TOKEN).await?;
    let position = 7;

    match client.call(CURSORS.set_latest("ada", position)).await {
        Ok(_) | Err(Failure::NotExecuted(NotExecuted::Replaced)) => {}
        Err(failure) => eprintln!("the cursor is not stored: {failure}"),
    }

    assert_eq!(node.retry(CURSORS.read("ada")).await?, Some(position));
    Ok(())
}

struct Visitor {
    name: String,
    room: String,
}

async fn verify(token: &str) -> Option<Visitor> {
    let (name, room) = token.split_once(' ')?;
    Some(Visitor { name: name.to_owned(), room: room.to_owned() })
}

#[rustfmt::skip]
#[expect(dead_code, reason = "its port listens beyond loopback")]
fn limit_rights() {
    type Cursor = (u16, u16);
    type Message = String;
    use hamok_tokio::{AtMost, ClientPort, Jobs, Map, Rights, Service};

    const CURSORS: Map<(String, String), Cursor> = Map::new("cursors");
    const CHAT: Map<(String, u64), Message> = Map::new("chat");
    const INBOX: Service<Message, u64> = Service::new(Jobs::new("inbox"));

    let port = ClientPort::with_check("0.0.0.0:7501", |token| async move {
        let Visitor { name, room } = verify(&token).await?; // `None` refuses the token
        let rights = Rights::user(&name)
            .read(&CHAT.prefix(&room).ok()?)
            .read(&CURSORS.prefix(&room).ok()?)
            .write_key(&CURSORS.owned(), (room, name)).ok()?
            .request(&INBOX, AtMost(100));
        Some(rights)
    });
    drop(port);
}

#[derive(Clone)]
struct Tokens;

impl Tokens {
    fn fetch(self) -> std::future::Ready<std::io::Result<String>> {
        std::future::ready(Ok(TOKEN.to_owned()))
    }
}

#[rustfmt::skip]
#[tokio::test]
async fn fetch_tokens() -> Result {
    let (_node, port) = start().await?;
    let ports = [port];
    let tokens = Tokens;

    let client = Client::connect(ports).token_from(move || tokens.clone().fetch()).await?;

    assert_eq!(client.retry(SCORES.read("ada")).await?, None);
    Ok(())
}

#[cfg(feature = "redis")]
#[rustfmt::skip]
#[expect(dead_code, reason = "it connects to the usual port of Redis")]
async fn use_redis(address: &str, seeds: [&str; 3]) -> Result {
    use hamok_tokio::{Node, RedisStore, RemoteMap};

    const USERS: RemoteMap<u64, String> = RemoteMap::new("users");

    let node = Node::builder(address)
        .seeds(seeds)
        .data_dir("data")
        // Or `PostgresStore::new("postgres://game@127.0.0.1:5432/game")?`.
        .remote_store(RedisStore::new("redis://127.0.0.1:6379")?)
        .start()
        .await?;
    node.ready().await?;

    // Takes effect once, even if the leader or the connection to the store fails meanwhile.
    node.retry(USERS.insert(17, "Ada")).await?;
    println!("user 17 is {:?}", node.retry(USERS.read(17)).await?);
    Ok(())
}
