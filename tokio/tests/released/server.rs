//! A program that `tests/released/run` builds with the crates of the previous release. So it only uses the API
//! that both releases have.
//!
//! - `record FOLDER` writes the data folders of three servers, exports and a backup. It uses the
//!   ports 7401 to 7403.
//! - `serve ADDRESS FOLDER SEED…` runs a server, and executes one order per line of its input.
//!
//! With the feature `clients`, it also has the commands of `format_4.rs` to `format_7.rs`.

mod contents;
mod format_3;
#[cfg(feature = "clients")]
mod format_4;
#[cfg(feature = "clients")]
mod format_5;
#[cfg(feature = "clients")]
mod format_6;
#[cfg(feature = "clients")]
mod format_7;

use std::path::Path;
use std::time::Duration;
use std::{env, fs, io};

use hamok::{Collection, Map, MemberChange, Sequence, Ticks, change_members, open_session};
use hamok_tokio::Node;

use self::contents::{Collections, LONG, PLACES, Result, execute, player, start};

#[tokio::main]
async fn main() -> Result {
    match env::args().collect::<Vec<_>>().as_slice() {
        [_, command, folder] if command == "record" => record(Path::new(folder)).await,
        [_, command, address, folder, seeds @ ..] if command == "serve" => {
            let node = start(address, folder, seeds).await?;
            for order in io::stdin().lines() {
                let order = order?;
                match order.strip_prefix("format 3 ") {
                    Some(place) => println!("{}", format_3::fill(&node, place).await?),
                    None => println!("{}", execute(&node, &order).await?),
                }
            }
            Ok(node.shutdown().await?)
        }
        #[cfg(feature = "clients")]
        [_, command, arguments @ ..] => format_4::run(command, arguments).await,
        _ => Err("expected `record FOLDER` or `serve ADDRESS FOLDER SEED…`".into()),
    }
}

async fn record(folder: &Path) -> Result {
    let (addresses, mut nodes) =
        ([7401, 7402, 7403].map(|port| format!("127.0.0.1:{port}")), Vec::new());
    for (number, address) in (1..).zip(&addresses) {
        let builder = Node::builder(address).seeds(&addresses).configure(|config| {
            (config.max_log_entries, config.trailing_log_bytes) = (150, 0);
            (config.election_timeout, config.lock_timeout) = (Ticks::new(40), LONG);
        });
        nodes.push(builder.data_dir(folder.join(format!("server-{number}"))).start().await?);
    }
    let [leader, follower, owner] = nodes.as_slice() else { unreachable!() };
    for node in &nodes {
        node.ready().await?;
    }
    execute(leader, "lead").await?;

    let [in_snapshot, in_log] = PLACES.map(Collections::new);
    fill(owner, &in_snapshot?).await?;
    format_3::fill(leader, PLACES[0]).await?;
    let filler = Map::<u8, u8>::new("filler");
    while nodes.iter().any(|node| node.status().snapshot.index.get() == 0) {
        leader.retry(filler.set(0, 0)).await?;
    }
    leader.retry(filler.drop_collection()).await?;
    let (all, snapshot) = (in_log?, leader.status().snapshot);
    fill(owner, &all).await?;
    format_3::fill(leader, PLACES[1]).await?;
    format_3::back_up(leader, &folder.join("backup.hamok")).await?;
    assert_eq!(leader.status().snapshot, snapshot, "the second part is only in the log");

    let exports = owner.read(|view| {
        let (queue, record) = (view.queue(&all.queue).export(), view.record(&all.record).export());
        [view.map(&all.map).export(), view.map(&all.cbor).export(), queue, record]
    });
    for (name, export) in ["map", "cbor", "queue", "record"].into_iter().zip(exports) {
        fs::write(folder.join(format!("{name}.export")), export?.encode())?;
    }

    // Without the follower, the new voters have no majority, so the configuration stays joint.
    follower.shutdown().await?;
    let demote = change_members([MemberChange::Demote(owner.status().identity.peer.id)]);
    drop(tokio::time::timeout(Duration::from_secs(1), leader.call(demote)).await);
    assert!(leader.status().configuration.is_joint());
    // Like a crash: the owner keeps what it has.
    std::process::exit(0)
}

async fn fill(node: &Node, all: &Collections) -> Result {
    let lease = node.retry(all.leases.open("ada", LONG)).await?;
    let session = node.retry(open_session()).await?;
    node.retry(all.ids.set((), (session, lease))).await?;
    node.retry(all.map.set(4, player("stays"))).await?;
    node.retry(all.map.clone().expires_after(LONG).set(3, player("expires"))).await?;
    node.retry(all.map.clone().owned().set(2, player("of a process"))).await?;
    node.retry(all.map.clone().owned_by(lease).set(1, player("of a lease"))).await?;
    node.retry(all.cbor.set(1, player("cbor"))).await?;
    node.retry(all.queue.push_all(["popped", "first", "second"])).await?;
    node.call(all.queue.pop().in_session(session, Sequence::new(1), Sequence::new(1))).await?;
    node.retry(all.record.create(&player("record"))).await?;
    node.retry(all.emitter.subscribe("news", 7)).await?;
    // There is no store, so the operation stays in the queue.
    drop(node.call(all.remote.set(1, "remote").with_timeout(Ticks::new(10))).await);
    node.retry(all.lock.acquire("holds")).await?;
    node.retry(all.lock.acquire("waits")).await?;

    node.retry(all.jobs.clone().with_max_attempts(1).push("failed")).await?;
    node.retry(all.jobs.push("claimed")).await?;
    let claim = node.retry(all.jobs.claim(2, LONG)).await?;
    let job = node.read(|view| view.jobs(&all.jobs).claimed(claim).next()).ok_or("no job")?;
    node.retry(all.jobs.retry(job.receipt, Ticks::ZERO, "broken")).await?;
    node.retry(all.jobs.push("ready")).await?;
    node.retry(all.jobs.clone().with_delay(LONG).push("delayed")).await?;

    node.retry(all.schedule.after("once", LONG, all.push("once"))).await?;
    node.retry(all.schedule.every("regularly", LONG, all.push("regularly"))).await?;
    node.retry(all.schedule.when_lease_ends("lease", lease, all.push("lease ended"))).await?;
    node.retry(all.schedule.when_process_ends("process", all.push("process ended"))).await?;
    Ok(())
}
