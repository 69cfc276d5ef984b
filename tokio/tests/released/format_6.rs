//! Requests, and the budget of results.
//!
//! - `record-requests FOLDER` writes the data folder of a server with requests. It uses the port 7401.
//! - `request PORT` prints the result of a request to [`UPPER_CASE`] for each line of its input.
//! - `serve-requests PORT` answers those requests.

use std::time::Duration;
use std::{io, process};

use hamok::codecs::Postcard;
use hamok::results::{JobReceipt, JobTicket};
use hamok::{Jobs, Map, Service, Ticks};
use hamok_tokio::{Client, Node};

use crate::contents::{LONG, PLACES, Result};

pub(crate) const UPPER_CASE: Service<String, String, Postcard> =
    Service::new(Jobs::new("upper case")).with_deadline(Duration::from_secs(180));

/// The tickets of an answered, a failed, a forgotten, an expired and a waiting request, by their place.
pub(crate) const TICKETS: Map<String, [JobTicket; 5], Postcard> = Map::new("tickets");

pub(crate) async fn run(command: &str, arguments: &[String]) -> Result {
    match (command, arguments) {
        ("record-requests", [folder]) => record(folder).await,
        ("request", [port]) => {
            let client = Client::connect([port]).token("trusted").await?;
            for text in io::stdin().lines() {
                println!("{}", client.request(&UPPER_CASE, text?).await?);
            }
            Ok(())
        }
        ("serve-requests", [port]) => serve(&Client::connect([port]).token("trusted").await?).await,
        _ => crate::format_7::run(command, arguments).await,
    }
}

pub(crate) async fn serve(client: &Client) -> Result {
    let serving =
        client.serve(&UPPER_CASE, |job| async move { Ok::<_, String>(job.value.to_uppercase()) });
    Ok(serving.await?)
}

async fn record(folder: &str) -> Result {
    let builder = Node::builder("127.0.0.1:7401").configure(|config| {
        config.max_log_entries = 50;
        config.trailing_log_bytes = 0;
    });
    let node = builder.data_dir(folder).start().await?;
    node.ready().await?;
    while node.status().version < hamok::Config::LATEST_VERSION {
        node.retry(TICKETS.clear()).await?;
    }

    fill(&node, PLACES[0]).await?;
    let filled = node.status().applied;
    while node.status().snapshot.index < filled {
        node.retry(Map::<u8, u8, Postcard>::new("filler").set(0, 0)).await?;
    }
    let snapshot = node.status().snapshot;
    fill(&node, PLACES[1]).await?;
    assert_eq!(node.status().snapshot, snapshot, "the second part is only in the log");

    // Like a crash.
    process::exit(0)
}

/// Leaves requests in each state in the queue with the name of the place.
pub(crate) async fn fill(node: &Node, place: &str) -> Result {
    let service = service_of(place)?;
    let jobs = service.jobs();

    let answered = node.retry(service.request("answered", LONG)).await?;
    assert!(node.retry(service.complete(claim_one(node, jobs).await?, place)).await?);

    let failed = node.retry(service.request("failed", LONG)).await?;
    assert!(node.retry(jobs.retry(claim_one(node, jobs).await?, Ticks::ZERO, "broken")).await?);

    let forgotten = node.retry(service.request("forgotten", LONG)).await?;
    assert!(node.retry(service.forget(forgotten)).await?);

    let expired = node.retry(service.request("expired", Ticks::new(1))).await?;
    while node.read(|view| view.jobs(jobs).counts().ready) > 0 {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }

    let waiting = node.retry(service.request("waiting", LONG)).await?;
    node.retry(TICKETS.set(place, [answered, failed, forgotten, expired, waiting])).await?;
    Ok(())
}

pub(crate) fn service_of(place: &str) -> Result<Service<String, String, Postcard>> {
    Ok(Service::new(Jobs::named(place.to_owned())?))
}

pub(crate) async fn claim_one(node: &Node, jobs: &Jobs<String, Postcard>) -> Result<JobReceipt> {
    let claim = node.retry(jobs.claim(1, LONG)).await?;
    let job = node.read(|view| view.jobs(jobs).claimed(claim).next()).ok_or("no job")?;
    Ok(job.receipt)
}
