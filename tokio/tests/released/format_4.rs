//! Clients, and the other commands of format version 4.
//!
//! - `record-clients FOLDER` writes the data folder of a server with clients. It uses the ports 7401 and 7501.
//! - `serve-clients PORT ADDRESS FOLDER SEED…` is `serve` with a port for clients.
//! - `client TOKEN PORT…` prints the result of [`make_calls`] for each line of its input.

use std::time::Duration;
use std::{io, process};

use hamok::codecs::Postcard;
use hamok::embedding::SessionId;
use hamok::operating::{CollectionKind, clear_collection, set_state_limit};
use hamok::{Cbor, Collection, Failure, Jobs, Lock, Map, NotExecuted, Queue, Transaction};
use hamok_tokio::{AtMost, Client, ClientPort, Node, Rights};
use tokio::sync::Notify;

use crate::contents::{PLACES, Result, execute};

pub(crate) const TOKENS: [&str; 2] = ["trusted", "limited"];
pub(crate) const STATE_LIMIT: u64 = 123_456_789;

// `js/test/released/clients.test.ts` has the same collections and rights.
pub(crate) const COUNTS: Map<String, i64, Cbor> = Map::new("counts");
pub(crate) const TEXTS: Map<String, String, Cbor> = Map::new("texts");
pub(crate) const LINE: Queue<String, Cbor> = Queue::new("line");
pub(crate) const LOCK: Lock<String, Cbor> = Lock::new("lock");
pub(crate) const JOBS: Jobs<String, Cbor> = Jobs::new("jobs");

/// The recorded session of a client, by its place and its token. Its first command has popped [`kept_value`].
pub(crate) const SESSIONS: Map<(String, String), SessionId, Postcard> = Map::new("sessions");
pub(crate) const CLEARED: Queue<u8, Postcard> = Queue::new("cleared");

pub(crate) async fn run(command: &str, arguments: &[String]) -> Result {
    match (command, arguments) {
        ("record-clients", [folder]) => record(folder).await,
        ("serve-clients", [port, address, folder, seeds @ ..]) => {
            let node = start(port, address, folder, seeds).await?;
            for order in io::stdin().lines() {
                match order?.as_str() {
                    "format 4" => println!("{}", administer(&node).await?),
                    order => println!("{}", execute(&node, order).await?),
                }
            }
            Ok(node.shutdown().await?)
        }
        ("client", [token, ports @ ..]) => {
            let client = Client::connect(ports).token(token).await?;
            for text in io::stdin().lines() {
                println!("{}", make_calls(&client, token, &text?).await?);
            }
            client.shutdown().await;
            Ok(())
        }
        _ => crate::format_5::run(command, arguments).await,
    }
}

/// Starts a server of a mixed group, with a port for clients.
pub(crate) async fn start(
    port: &str,
    address: &str,
    folder: &str,
    seeds: &[String],
) -> Result<Node> {
    // Short logs, so that restarted servers receive snapshots.
    let builder =
        Node::builder(address).seeds(seeds).clients(client_port(port)).configure(|config| {
            config.max_log_entries = 50;
            config.trailing_log_bytes = 0;
        });
    Ok(builder.data_dir(folder).start().await?)
}

pub(crate) fn client_port(address: &str) -> ClientPort {
    let port = ClientPort::with_check(address, |token| async move { rights_of(&token) });
    port.configure(|settings| settings.lease_time = Duration::from_secs(3600))
}

fn rights_of(token: &str) -> Option<Rights> {
    if token == "trusted" {
        return Some(Rights::trusted(token));
    }
    let rights = Rights::user(token)
        .add(&COUNTS, AtMost(10))
        .write(&TEXTS, AtMost(10))
        .push(&LINE, AtMost(10))
        .pop(&LINE)
        .push(&JOBS, AtMost(10))
        .work(&JOBS, AtMost(10))
        .lock(&LOCK, AtMost(10));
    (token == "limited").then_some(rights)
}

/// Makes calls of each kind, and checks their results. Returns how often any client has done so.
pub(crate) async fn make_calls(client: &Client, token: &str, text: &str) -> Result<i64> {
    client.retry(TEXTS.follow()).await?;
    let guard = client.lock(&LOCK, text).await?;

    let former = client.retry(TEXTS.read("last")).await?;
    assert_eq!(client.retry(TEXTS.set("last", text)).await?, former);
    assert_eq!(client.read(|view| view.map(&TEXTS).get("last"))?.as_deref(), Some(text));

    let mut transaction = Transaction::new();
    transaction.require(TEXTS.has("last", text));
    transaction.add(LINE.push_all([text, "second"]));
    transaction.add(JOBS.push(text));
    client.retry(transaction.commit()).await??;
    assert_eq!(client.retry(LINE.pop_many(9)).await?, [text, "second"]);

    let has_run = Notify::new();
    let work = client.work_until(&JOBS, has_run.notified(), |job| {
        assert_eq!(job.value, text);
        has_run.notify_one();
        async { Ok::<(), String>(()) }
    });
    work.await?;

    match client.retry(LINE.clear()).await {
        Ok(_) => assert_eq!(token, "trusted"),
        Err(Failure::NotExecuted(NotExecuted::Denied(_))) => assert_eq!(token, "limited"),
        Err(failure) => return Err(failure.into()),
    }

    guard.release().await?;
    Ok(client.retry(COUNTS.add("rounds", 1)).await?.ok_or("overflow")?)
}

/// Sets the limit of the state, and clears a queue. Returns the length of that queue.
pub(crate) async fn administer(node: &Node) -> Result<u64> {
    node.retry(set_state_limit(Some(STATE_LIMIT))).await?;
    node.retry(CLEARED.push(1)).await?;
    node.retry(clear_collection("cleared", CollectionKind::Queue)?.ok_or("no call")?).await?;
    Ok(node.retry(CLEARED.read_len()).await?)
}

/// It fits into the 4 KiB of results that the session of a limited client keeps.
pub(crate) fn kept_value(place: &str, token: &str) -> String {
    format!("{place} {token}, ").repeat(200)
}

async fn record(folder: &str) -> Result {
    let port = "127.0.0.1:7501";
    let node = start(port, "127.0.0.1:7401", folder, &[]).await?;
    node.ready().await?;

    let _in_snapshot = fill(&node, port, PLACES[0]).await?;
    while node.status().snapshot.index.get() == 0 {
        node.retry(CLEARED.clear()).await?;
    }
    let snapshot = node.status().snapshot;
    let _in_log = fill(&node, port, PLACES[1]).await?;
    node.retry(LINE.push("stays")).await?;
    assert_eq!(node.status().snapshot, snapshot, "the second part is only in the log");

    // Like a crash: the clients keep their sessions and leases.
    process::exit(0)
}

async fn fill(node: &Node, port: &str, place: &str) -> Result<Vec<Client>> {
    let mut clients = Vec::new();
    for token in TOKENS {
        let value = kept_value(place, token);
        node.retry(LINE.push(&value)).await?;

        // A session is named by the index that has opened it.
        let opened = node.status().applied.next();
        let client = Client::connect([port]).token(token).await?;
        assert_eq!(client.retry(LINE.pop()).await?, Some(value));
        assert_eq!(node.status().applied, opened.next(), "there are no other entries");

        let key = (place.to_owned(), token.to_owned());
        node.retry(SESSIONS.set(key, SessionId::new(opened))).await?;
        clients.push(client);
    }

    let owner = Client::connect([port]).token("trusted").await?;
    owner.retry(TEXTS.owned().set(place, "owned")).await?;
    owner.retry(LOCK.acquire(place)).await?;
    owner.retry(COUNTS.add(place, -300)).await?;
    clients.push(owner);

    administer(node).await?;
    Ok(clients)
}
