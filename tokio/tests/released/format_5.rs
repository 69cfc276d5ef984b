//! Lobbies with a key, and the commands of format version 5.
//!
//! - `record-lobby FOLDER` writes the data folder of a host with a key and asked jobs. It uses the ports 7401 and 7501.
//! - `ask PORT` prints the result of [`ask_and_answer`] for each line of its input.

use std::path::Path;
use std::{fs, io, process};

use hamok::codecs::Postcard;
use hamok::results::{JobTicket, Pusher};
use hamok::{Cbor, Map, Service};
use hamok_tokio::{Client, Node};
use tokio::sync::Notify;

use crate::contents::{LONG, PLACES, Result};
use crate::format_4::{JOBS, TOKENS, client_port};

pub(crate) const ECHO: Service<String, String, Cbor> = Service::new(JOBS);

/// The tickets of a job with a result and of one that still waits, by the place and the token of their client.
pub(crate) const TICKETS: Map<(String, String), [JobTicket; 2], Postcard> = Map::new("tickets");

pub(crate) async fn run(command: &str, arguments: &[String]) -> Result {
    match (command, arguments) {
        ("record-lobby", [folder]) => record(Path::new(folder)).await,
        ("ask", [port]) => {
            for text in io::stdin().lines() {
                println!("{}", ask_and_answer(port, &text?).await?);
            }
            Ok(())
        }
        _ => crate::format_6::run(command, arguments).await,
    }
}

/// A limited client asks a job, and a trusted one answers it. Returns the result: the text in upper case.
pub(crate) async fn ask_and_answer(port: &str, text: &str) -> Result<String> {
    let asker = Client::connect([port]).token("limited").await?;
    let ticket = asker.retry(ECHO.ask(text)).await?;

    let worker = Client::connect([port]).token("trusted").await?;
    let has_run = Notify::new();
    let work = worker.serve_until(&ECHO, has_run.notified(), |job| {
        assert_eq!(job.pusher, pusher_of("limited"));
        has_run.notify_one();
        async move { Ok::<_, String>(job.value.to_uppercase()) }
    });
    work.await?;

    let result = asker.result_of(&ECHO, ticket).await?;
    asker.shutdown().await;
    worker.shutdown().await;
    Ok(result)
}

pub(crate) fn pusher_of(token: &str) -> Pusher {
    match token {
        "trusted" => Pusher::Trusted { user: Some(token.into()) },
        _ => Pusher::Limited { user: token.into() },
    }
}

async fn record(folder: &Path) -> Result {
    let port = "127.0.0.1:7501";
    let builder = Node::builder("127.0.0.1:7401").host_encrypted().configure(|config| {
        config.max_log_entries = 50;
        config.trailing_log_bytes = 0;
    });
    let node = builder.data_dir(folder).clients(client_port(port)).start().await?;
    node.ready().await?;
    while node.status().version < 5 {
        node.retry(TICKETS.clear()).await?;
    }

    fill(&node, port, PLACES[0]).await?;
    let filled = node.status().applied;
    while node.status().snapshot.index < filled {
        node.retry(Map::<u8, u8, Postcard>::new("filler").set(0, 0)).await?;
    }
    let snapshot = node.status().snapshot;
    fill(&node, port, PLACES[1]).await?;
    assert_eq!(node.status().snapshot, snapshot, "the second part is only in the log");

    let invitation = node.invitation().ok_or("no lobby")?;
    fs::write(folder.with_extension("invitation"), invitation.to_string())?;

    // Like a crash: the host keeps its seat.
    process::exit(0)
}

async fn fill(node: &Node, port: &str, place: &str) -> Result {
    for token in TOKENS {
        let client = Client::connect([port]).token(token).await?;
        let answered = client.retry(ECHO.ask("answered")).await?;
        let claim = node.retry(JOBS.claim(1, LONG)).await?;
        let job = node.read(|view| view.jobs(&JOBS).claimed(claim).next()).ok_or("no job")?;
        assert!(node.retry(ECHO.complete(job.receipt, format!("{place} {token}"))).await?);

        // The claim keeps it from the next round, and ends with this process.
        let waiting = client.retry(ECHO.ask(token)).await?;
        node.retry(JOBS.claim(1, LONG)).await?;
        node.retry(TICKETS.set((place.to_owned(), token.to_owned()), [answered, waiting])).await?;

        // This closes its session.
        client.shutdown().await;
    }
    Ok(())
}
