//! All servers and clients are restarted in turn, beside consumers that make any call and jobs that never end. Nothing else fails.
//!
//! One server may lack the store, and each may have room for only one client.

use std::error::Error;
use std::future::pending;
use std::rc::Rc;
use std::time::Duration;

use hamok::{Failure, Jobs, Lock, Map, Queue, RemoteMap};

use crate::deployments::programs::application::Application;
use crate::deployments::programs::machine::Machine;
use crate::deployments::programs::process::Process;
use crate::deployments::programs::script::Script;
use crate::setup::Rng;

/// The number of a bill, and its padding.
const BILLS: Queue<(u64, String)> = Queue::new("bills");
const BOOKED: Map<u64, ()> = Map::new("booked");
const COUNTS: Map<u64, u64> = Map::new("counts");
const ARCHIVE: RemoteMap<u64, ()> = RemoteMap::new("archive");
const TICKETS: Queue<()> = Queue::new("tickets");
const RECORDINGS: Jobs<()> = Jobs::new("recordings").with_max_attempts(1);
const PRODUCER: Machine = Machine::Server(0);
const BURST: u64 = 12;
/// What a session keeps of its results. It stands for the default of 1 MiB.
const KEPT_BYTES: u64 = 4_000;

pub(super) fn application(rng: &mut Rng) -> Application {
    let padding = *rng.pick(&[0, 900, KEPT_BYTES as usize + 1]);
    let consumers = *rng.pick(&[1, 4, BURST]);
    // Otherwise the servers would take most values.
    let servers_consume = rng.chance(500_000);
    let delay = Duration::from_micros(rng.magnitude(1, 200_000));
    // In some runs, no server has this position.
    let without_store = rng.below(4);
    let max_clients = *rng.pick(&[1, 100]);

    Application::new(async move |node| run(node, if servers_consume { consumers } else { 0 }))
        .clients(2, async move |node| run(node, consumers))
        .settings(move |settings| {
            settings.configure(|config| config.sessions.max_reply_bytes = KEPT_BYTES);
            settings.has_remote_store =
                settings.seeds.get(without_store) != Some(&settings.address);
            settings.clients.as_mut().expect("there are clients").max_clients = max_clients;
        })
        .script(move |script| restart_all(script, padding, delay))
        .finally(async |node| check(&node))
}

fn run(node: Process, consumers: u64) {
    for _ in 0..consumers {
        node.spawn("consumer", async |node| {
            let consumed = node.consume(&BILLS, async |(bill, _)| book(&node, bill).await);
            consumed.await.expect("only clean stops occur");
        });
    }
    node.spawn("worker", async |node| {
        let worked = node.work(&RECORDINGS, |_| pending::<Result<(), String>>());
        worked.await.expect("only clean stops occur");
    });
}

async fn book(node: &Process, bill: u64) -> Result<(), Failure> {
    node.sleep(Duration::from_millis(node.random(0..300))).await;
    match node.random(0..5) {
        0 => {
            let account = Lock::<()>::named(format!("account {}", bill % 5)).expect("it is short");
            node.lock(&account, ()).await?.release().await?;
        }
        1 => {
            node.retry(TICKETS.push(())).await?;
            node.next_value(&TICKETS).await?;
        }
        2 => {
            let count =
                |count: &mut Option<u64>| Ok::<_, ()>(*count.insert(count.unwrap_or(0) + 1));
            node.update(&COUNTS, bill % 5, count).await?.expect("it does not refuse");
        }
        3 => drop(node.retry(ARCHIVE.set(bill, ())).await?),
        _ => {}
    }
    node.retry(BOOKED.set(bill, ())).await.map(drop)
}

/// Each stop begins this long after a burst of bills.
fn restart_all(script: &mut Script<'_>, padding: usize, delay: Duration) {
    script.run_on(PRODUCER, async |node| {
        node.retry(RECORDINGS.push(())).await.expect("the group runs");
    });

    for (round, machine) in (0..).zip(script.machines()) {
        script.run_on(PRODUCER, async move |node| {
            let bills =
                (round * BURST..(round + 1) * BURST).map(|bill| (bill, "x".repeat(padding)));
            node.retry(BILLS.push_all(bills)).await.expect("the group runs");
        });
        script.run_for(delay);

        let former = script.process(machine).expect("it runs");
        script.restart(machine);
        script.run_until("the next process runs", |script| {
            script.process(machine).is_some_and(|node| !Rc::ptr_eq(&node.context, &former.context))
        });
    }
}

fn check(node: &Process) -> Result<(), Box<dyn Error>> {
    let (booked, jobs) =
        node.read(|view| (view.map(&BOOKED).len(), view.jobs(&RECORDINGS).counts()));
    assert_eq!(jobs.failed, 0, "a clean stop has failed a job");

    let pushed = 5 * BURST as usize;
    if booked < pushed {
        return Err(format!("only {booked} of {pushed} bills are booked").into());
    }
    Ok(())
}
