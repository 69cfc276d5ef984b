//! Clients of the previous release take turns with new processes.

use futures_util::future::join_all;
use hamok_tokio::{AppNode, Client};
use tempfile::TempDir;

use crate::contents::Result;
use crate::format_4::start;
use crate::format_7::{TOTAL, count};
use crate::mixed_group::{STARTING, spawn};
use crate::ports::reserve_address;
use crate::releases::{released_program, with_release};

const UPDATES: u64 = 300;
/// A process that starves would only get its next update once the others have made all of theirs.
const MOST_IN_BETWEEN: u64 = UPDATES * 2 / 3;

#[tokio::test]
async fn released_and_new_processes_update_one_key_and_none_starves() -> Result {
    with_release(compete()).await
}

async fn compete() -> Result {
    let root = TempDir::new()?;
    let address = reserve_address();
    let port = reserve_address();
    let starting = STARTING.lock().await;
    let server = start(&port, &address, &root.path().display().to_string(), &[]).await?;
    drop(starting);
    server.ready().await?;

    let client = Client::connect([&port]).token("trusted").await?;
    let mut released = Vec::new();
    for _ in 0..2 {
        let mut process = spawn(released_program().args(["count", &port])).await?;
        // It has then connected.
        process.execute("0").await?;
        released.push(process);
    }

    let order = UPDATES.to_string();
    let new: [&AppNode; 2] = [&server, &client];
    let (of_released, of_new) = tokio::join!(
        join_all(released.iter_mut().map(|process| process.execute(&order))),
        join_all(new.map(|node| count(node, UPDATES))),
    );

    for in_between in of_released {
        assert!(in_between?.parse::<u64>()? < MOST_IN_BETWEEN);
    }
    for in_between in of_new {
        assert!(in_between? < MOST_IN_BETWEEN);
    }
    assert_eq!(server.retry(TOTAL.read(())).await?, Some(4 * UPDATES));
    assert!(client.status().counters.update_conflicts > 0);
    Ok(())
}
