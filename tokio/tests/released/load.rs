//! A client that makes calls without a pause, and checks each result.
//!
//! `load NAME PORT…` runs such a client. It prints the result of [`Load::progress`] for each line of its input, and
//! that of [`Load::finish`] for the line `finish`.

use std::io;

use hamok::Map;
use hamok::codecs::Postcard;
use hamok_tokio::Client;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;

use crate::contents::Result;

/// The completed rounds of each client.
pub(crate) const ROUNDS: Map<String, i64, Postcard> = Map::new("rounds");

type TaskResult = std::result::Result<(), Box<dyn std::error::Error + Send + Sync>>;

pub(crate) struct Load {
    rounds: watch::Receiver<i64>,
    stop: oneshot::Sender<()>,
    task: JoinHandle<TaskResult>,
}

impl Load {
    pub(crate) async fn start(name: &str, ports: &[String]) -> Result<Self> {
        let client = Client::connect(ports).token("trusted").await?;
        let (report, rounds) = watch::channel(0);
        let (stop, is_stopped) = oneshot::channel();
        let task = tokio::spawn(make_calls(client, name.to_owned(), report, is_stopped));
        Ok(Self { rounds, stop, task })
    }

    /// Waits for a few further rounds. Returns the number of all rounds.
    pub(crate) async fn progress(&mut self) -> Result<i64> {
        let goal = *self.rounds.borrow() + 3;
        if let Ok(rounds) = self.rounds.wait_for(|rounds| *rounds >= goal).await {
            return Ok(*rounds);
        }
        Err(format!("the client has ended: {:?}", (&mut self.task).await).into())
    }

    /// Completes the current round. Returns the number of all rounds.
    pub(crate) async fn finish(self) -> Result<i64> {
        _ = self.stop.send(());
        self.task.await?.map_err(|error| error.to_string())?;
        Ok(*self.rounds.borrow())
    }
}

async fn make_calls(
    client: Client,
    name: String,
    report: watch::Sender<i64>,
    mut is_stopped: oneshot::Receiver<()>,
) -> TaskResult {
    let mut round = 0;
    while is_stopped.try_recv().is_err() {
        round += 1;
        assert_eq!(client.retry(ROUNDS.add(&name, 1)).await?, Some(round), "a write runs once");
        assert_eq!(client.retry(ROUNDS.read(&name)).await?, Some(round), "a read is not stale");
        report.send(round)?;
    }
    client.shutdown().await;
    Ok(())
}

pub(crate) async fn run(name: &str, ports: &[String]) -> Result {
    let mut load = Load::start(name, ports).await?;
    for order in io::stdin().lines() {
        if order? == "finish" {
            break;
        }
        println!("{}", load.progress().await?);
    }
    println!("{}", load.finish().await?);
    Ok(())
}
