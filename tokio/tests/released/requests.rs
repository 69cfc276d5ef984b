//! Requests and their results outlast an upgrade: in recorded data, and in a running group.

use std::path::Path;

use hamok::codecs::Postcard;
use hamok::operating::set_state_limit;
use hamok::results::RequestState::{Answered, Expired, Failed, Pending, Unknown};
use hamok::{Collection, Config, Failure, Jobs, Refusal, Ticks};
use hamok_tokio::{Client, Node};
use tempfile::TempDir;

use crate::clients::wait_for_format;
use crate::contents::{LONG, PLACES, Result};
use crate::data::{copy_folder, recordings_of};
use crate::format_4::start;
use crate::format_6::{TICKETS, UPPER_CASE, claim_one, fill, serve, service_of};
use crate::mixed_group::{STARTING, Server, common_state, spawn};
use crate::ports::reserve_address;
use crate::releases::{FORMAT, released_program, with_release};
use crate::{in_time, pause};

#[tokio::test]
async fn recorded_requests_keep_their_states() -> Result {
    for folder in recordings_of("requests", 6) {
        in_time(open(&folder)).await?;
    }
    Ok(())
}

async fn open(folder: &Path) -> Result {
    let root = TempDir::new()?;
    let copy = root.path().join("data");
    copy_folder(folder, &copy)?;
    let node = Node::builder(reserve_address()).data_dir(copy).start().await?;
    node.ready().await?;
    while node.status().version < Config::LATEST_VERSION {
        pause().await;
    }

    for place in PLACES {
        finish_requests(&node, place).await?;
    }
    assert_eq!(node.status().load.job_result_bytes, 0);
    Ok(node.shutdown().await?)
}

/// Checks the requests that [`fill`] has left, answers the waiting one, and forgets all.
async fn finish_requests(node: &Node, place: &str) -> Result {
    let service = service_of(place)?;
    let state_of = |ticket| node.retry(service.read_request(ticket, Ticks::ZERO));
    let tickets = node.retry(TICKETS.read(place)).await?.ok_or("no tickets")?;
    let states = [Answered(place.to_owned()), Failed, Unknown, Expired, Pending];
    for (ticket, state) in tickets.into_iter().zip(states) {
        assert_eq!(state_of(ticket).await?, state);
    }

    let [.., waiting] = tickets;
    node.retry(service.complete(claim_one(node, service.jobs()).await?, "late")).await?;
    assert_eq!(state_of(waiting).await?, Answered("late".to_owned()));

    for ticket in tickets {
        node.retry(service.forget(ticket)).await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_group_keeps_its_results_during_an_upgrade() -> Result {
    with_release(upgrade()).await
}

async fn upgrade() -> Result {
    let root = TempDir::new()?;
    let folders = ["1", "2", "3"].map(|name| root.path().join(name).display().to_string());
    let addresses = [(); 3].map(|()| reserve_address());
    // The released server founds the group, since it could not join one with the latest format version.
    let seeds = &addresses[..1];
    let ports = [(); 3].map(|()| reserve_address());
    let start_current = async |at: usize| {
        let _turn = STARTING.lock().await;
        start(&ports[at], &addresses[at], &folders[at], seeds).await
    };

    let arguments = ["serve-clients", &ports[0], &addresses[0], &folders[0]];
    let released = spawn(released_program().args(arguments).args(seeds)).await?;
    let node = start_current(1).await?;
    let mut servers =
        vec![released, Server::Current(node.clone()), Server::Current(start_current(2).await?)];
    wait_for_format(&mut servers, FORMAT).await?;
    node.retry(set_state_limit(Some(STATE_LIMIT))).await?;
    fill(&node, "mixed").await?;

    for leader in [0, 1] {
        servers[leader].execute("lead").await?;
        refuse_result_beside_payment(&node, &mut servers).await?;
    }
    serve_released_caller(&ports[0]).await?;
    serve_released_caller(&ports[1]).await?;

    // This worker lasts through the upgrade.
    let worker = spawn(released_program().args(["serve-requests", &ports[1]])).await?;
    assert_eq!(node.request(&UPPER_CASE, "before").await?, "BEFORE");
    assert_eq!(node.status().version, FORMAT);

    servers.remove(0).stop().await?;
    let upgraded = start_current(0).await?;
    servers.push(Server::Current(upgraded.clone()));
    wait_for_format(&mut servers, Config::LATEST_VERSION).await?;

    assert_eq!(node.request(&UPPER_CASE, "after").await?, "AFTER");
    finish_requests(&upgraded, "mixed").await?;
    refuse_result_beside_payment(&upgraded, &mut servers).await?;

    // The lease of the killed worker remains, so its claim would get the next request.
    drop(worker);
    node.retry(UPPER_CASE.jobs().drop_collection()).await?;
    serve_released_caller(&ports[0]).await?;
    common_state(&mut servers).await?;
    Ok(())
}

/// The only attempt of a payment fails, after a result in another queue was refused. The payment must not run again.
async fn refuse_result_beside_payment(node: &Node, servers: &mut [Server]) -> Result {
    let payments = Jobs::<String, Postcard>::new("payments").with_max_attempts(1);
    node.retry(payments.push("payment")).await?;
    let payment = claim_one(node, &payments).await?;

    let reports = service_of("reports")?;
    node.retry(reports.request("stored", LONG)).await?;
    node.retry(reports.request("refused", LONG)).await?;
    let stored = claim_one(node, reports.jobs()).await?;
    let refused = claim_one(node, reports.jobs()).await?;
    let report = "x".repeat(REPORT_BYTES);
    assert!(node.retry(reports.complete(stored, &report)).await?);
    let outcome = node.call(reports.complete(refused, &report).with_timeout(LONG)).await;
    assert!(matches!(outcome, Err(Failure::Refused(Refusal::ResultsFull { .. }))), "{outcome:?}");

    assert!(node.retry(payments.retry(payment, Ticks::ZERO, "declined")).await?);
    let counts = node.read(|view| view.jobs(&payments).counts());
    assert_eq!((counts.ready, counts.failed), (0, 1));
    common_state(servers).await?;

    node.retry(payments.drop_collection()).await?;
    node.retry(reports.jobs().drop_collection()).await?;
    Ok(())
}

/// A current client answers the request of a released one.
async fn serve_released_caller(port: &str) -> Result {
    let worker = Client::connect([port]).token("trusted").await?;
    let mut caller = spawn(released_program().args(["request", port])).await?;
    tokio::select! {
        ended = serve(&worker) => panic!("the worker has ended: {ended:?}"),
        result = caller.execute("released") => assert_eq!(result?, "RELEASED"),
    }
    worker.shutdown().await;
    Ok(())
}

const STATE_LIMIT: u64 = 250_000;
/// More than the budget of results, which is a fifth of the limit of the state.
const REPORT_BYTES: usize = 60_000;
