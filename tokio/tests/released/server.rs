//! A program that `tests/released/run` builds with the crates of the previous release. So it only uses the API
//! that both releases have.
//!
//! - `record FOLDER` writes the data folders of three servers, exports and a backup. It uses the
//!   ports 7401 to 7403.
//! - `serve ADDRESS FOLDER SEED…` runs a server, and executes one order per line of its input.
//! - `serve-up-to VERSION ADDRESS FOLDER SEED…` does the same with an older format version.
//!
//! It also has the commands of `players.rs`, and with the feature `clients` those of `format_4.rs` to `format_7.rs`
//! and of `load.rs`.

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
#[cfg(feature = "clients")]
mod load;
mod players;

use std::path::Path;
use std::time::Duration;
use std::{env, fs, io};

use hamok::operating::{MemberChange, change_members};
use hamok::{Collection, Map, Ticks};
use hamok_tokio::Node;

use self::contents::{Collections, LONG, PLACES, Result, execute, fill, start, start_up_to};

#[tokio::main]
async fn main() -> Result {
    match env::args().collect::<Vec<_>>().as_slice() {
        [_, command, folder] if command == "record" => record(Path::new(folder)).await,
        [_, command, folder] if command == "record-players" => {
            players::record_players(Path::new(folder)).await
        }
        [_, command, folder] if command == "record-kept" => {
            players::record_kept(Path::new(folder)).await
        }
        [_, command, address] if command == "host" => {
            players::play(Node::builder(address).host()).await
        }
        [_, command, address] if command == "host-encrypted" => {
            players::play(Node::builder(address).host_encrypted()).await
        }
        [_, command, address, invitation] if command == "join" => {
            players::play(Node::builder(address).join(invitation.parse()?)).await
        }
        [_, command, address, folder, seeds @ ..] if command == "serve" => {
            serve(start(address, folder, seeds).await?).await
        }
        [_, command, version, address, folder, seeds @ ..] if command == "serve-up-to" => {
            serve(start_up_to(version.parse()?, address, folder, seeds).await?).await
        }
        #[cfg(feature = "clients")]
        [_, command, name, ports @ ..] if command == "load" => load::run(name, ports).await,
        #[cfg(feature = "clients")]
        [_, command, arguments @ ..] => format_4::run(command, arguments).await,
        _ => Err("expected `record FOLDER` or `serve ADDRESS FOLDER SEED…`".into()),
    }
}

async fn serve(node: Node) -> Result {
    for order in io::stdin().lines() {
        let order = order?;
        match order.strip_prefix("format 3 ") {
            Some(place) => println!("{}", format_3::fill(&node, place).await?),
            None => println!("{}", execute(&node, &order).await?),
        }
    }
    Ok(node.shutdown().await?)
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
