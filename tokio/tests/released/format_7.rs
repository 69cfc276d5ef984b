//! Updates.
//!
//! `count PORT` makes as many updates as each line of its input says, and prints the result of [`count`].

use std::io;

use hamok::Map;
use hamok::codecs::Postcard;
use hamok_tokio::{AppNode, Client};

use crate::contents::Result;

pub(crate) const TOTAL: Map<(), u64, Postcard> = Map::new("total");

pub(crate) async fn run(command: &str, arguments: &[String]) -> Result {
    let ("count", [port]) = (command, arguments) else {
        return Err("unknown command or arguments; see `tokio/tests/released/server.rs`".into());
    };

    let client = Client::connect([port]).token("trusted").await?;
    for updates in io::stdin().lines() {
        println!("{}", count(&client, updates?.parse()?).await?);
    }
    Ok(())
}

/// Adds 1 to the total, again and again. Returns the most that other processes have added between two of these updates.
pub(crate) async fn count(node: &AppNode, updates: u64) -> Result<u64> {
    let mut totals = Vec::new();
    for _ in 0..updates {
        let update = node.update(&TOTAL, (), |total| {
            let total = total.get_or_insert(0);
            *total += 1;
            Ok::<u64, String>(*total)
        });
        totals.push(update.await??);
    }
    Ok(totals.windows(2).map(|pair| pair[1] - pair[0] - 1).max().unwrap_or(0))
}
