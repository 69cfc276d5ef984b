//! A program of an earlier release whose handles name no codec misreads and changes nothing.

use std::fmt::{Debug, Display};

use hamok::{Emitter, Field, Jobs, Leases, Map, Queue, Record, RemoteMap, Schedule, Transaction};
use hamok_tokio::Node;

use crate::contents::{LONG, Player, Result, player};

/// Asserts that a result is an error that names the collection and the remedy.
#[track_caller]
fn asks_for_postcard<T: Debug>(result: std::result::Result<T, impl Display>, collection: &str) {
    let text = result.expect_err(collection).to_string();
    assert!(text.contains(collection) && text.contains("add `Postcard`"), "{text}");
}

pub(crate) async fn refuses_handles_without_a_codec(node: &Node, place: &str) -> Result {
    let name = |kind| format!("{place} {kind}");

    let map = Map::<u8, Player>::named(name("map"))?;
    asks_for_postcard(node.read(|view| view.map(&map).get(4)), &name("map"));
    asks_for_postcard(node.retry(map.read(4)).await, &name("map"));
    asks_for_postcard(node.retry(map.set(4, player("lost"))).await, &name("map"));

    let queue = Queue::<String>::named(name("queue"))?;
    asks_for_postcard(node.read(|view| view.queue(&queue).peek()), &name("queue"));
    asks_for_postcard(node.retry(queue.pop()).await, &name("queue"));

    let (record, field) = (Record::<Player>::named(name("record"))?, Field::<String>::new("name"));
    asks_for_postcard(node.read(|view| view.record(&record).instance()), &name("record"));
    asks_for_postcard(node.retry(record.read(&field)).await, &name("record"));
    asks_for_postcard(node.retry(record.set(&field, "lost")).await, &name("record"));

    let jobs = Jobs::<String>::named(name("jobs"))?;
    let job = node.read(|view| view.jobs(&jobs).iter().next()).ok_or("no job")?;
    asks_for_postcard(job.value, &name("jobs"));
    asks_for_postcard(node.retry(jobs.push("lost")).await, &name("jobs"));

    let remote = RemoteMap::<u8, String>::named(name("remote"))?;
    let schedule = Schedule::<String>::named(name("schedule"))?;
    asks_for_postcard(node.retry(schedule.cancel("once")).await, &name("schedule"));
    let replacement = schedule.after("once", LONG, Transaction::new());
    asks_for_postcard(node.retry(replacement).await, &name("schedule"));

    // A restore ends the subscriptions, the leases and the waiting changes of remote maps.
    let emitter = Emitter::<String, u8>::named(name("emitter"))?;
    if node.read(|view| !view.emitter(&emitter).is_empty()) {
        let leases = Leases::<String>::named(name("leases"))?;
        asks_for_postcard(node.retry(emitter.subscribe("news", 1)).await, &name("emitter"));
        asks_for_postcard(node.retry(leases.open("lost", LONG)).await, &name("leases"));
        asks_for_postcard(node.retry(remote.set(1, "lost")).await, &name("remote"));
    }
    Ok(())
}
