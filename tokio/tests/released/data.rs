//! The recorded data folders, exports and backups open whole. `server.rs` has written them.

use std::fs;
use std::path::{Path, PathBuf};

use hamok::embedding::{Sequence, Stored};
use hamok::operating::Export;
use hamok::results::{JobFailure, JobState};
use hamok::{Cluster, Config, Map, Queue, Record};
use hamok_tokio::Node;
use hamok_tokio::admin::{Origin, Restoration};
use tempfile::TempDir;

use crate::contents::{Collections, LONG, PLACES, Player, Result, player};
use crate::default_codec::refuses_handles_without_a_codec;
use crate::format_3::{Additions, NOTES};
use crate::ports::reserve_address;
use crate::{in_time, pause};

/// The releases that have recorded data, with their format versions. Release 0.1.0 has written `format-1`.
pub(crate) const RELEASES: [(&str, u8); 6] =
    [("0.1.1", 3), ("0.1.2", 4), ("0.1.3", 5), ("0.1.4", 6), ("0.1.5", 7), ("0.1.6", 8)];

pub(crate) fn recorded(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released").join(name)
}

/// Returns the folder of each recording, with its format version.
pub(crate) fn recordings() -> impl Iterator<Item = (PathBuf, u8)> {
    let formats = (1..=Config::LATEST_VERSION).map(|it| (recorded(&format!("format-{it}")), it));
    formats.chain(RELEASES.map(|(release, version)| (recorded(release), version)))
}

/// Returns the folders with this name in all recordings. Each release from format version `since` on must have one.
#[cfg(feature = "clients")]
pub(crate) fn recordings_of(name: &str, since: u8) -> impl Iterator<Item = PathBuf> {
    for (release, version) in RELEASES {
        assert_eq!(recorded(release).join(name).exists(), version >= since, "{release}");
    }
    recordings().map(move |(folder, _)| folder.join(name)).filter(|folder| folder.exists())
}

/// The folders `format-1` to `format-3` have neither a backup nor the commands of format version 3.
fn has_additions(folder: &Path) -> bool {
    !["format-1", "format-2", "format-3"].iter().any(|name| folder.ends_with(name))
}

pub(crate) fn copy_folder(from: &Path, to: &Path) -> Result {
    fs::create_dir(to)?;
    for file in fs::read_dir(from)? {
        let name = file?.file_name();
        fs::copy(from.join(&name), to.join(name))?;
    }
    Ok(())
}

#[tokio::test]
async fn data_folders_open_whole_with_all_servers_and_with_two() -> Result {
    for (folder, version) in recordings() {
        in_time(open(&folder, version, Third::Returns)).await?;
        in_time(open(&folder, version, Third::IsDead)).await?;
    }
    Ok(())
}

/// What happens to the third server. The recorded change demotes it, so no other pair than the first two has a quorum.
enum Third {
    Returns,
    IsDead,
}

async fn open(folder: &Path, version: u8, third: Third) -> Result {
    let (addresses, copies) = ([(); 3].map(|()| reserve_address()), TempDir::new()?);
    let start = async |number: usize| -> Result<Node> {
        let name = format!("server-{number}");
        let (from, to) = (folder.join(&name), copies.path().join(name));
        let stored = Stored::decode(&fs::read(from.join("log"))?)?;
        assert!(stored.snapshot().is_some() && stored.entries().len() > 20);
        copy_folder(&from, &to)?;
        Ok(Node::builder(&addresses[number - 1]).seeds(&addresses).data_dir(to).start().await?)
    };
    let first = start(1).await?;
    assert!(first.status().configuration.is_joint());
    assert_eq!(first.status().configuration.version(), version);
    let second = start(2).await?;
    let places = PLACES.map(|place| Collections::new(place).expect("the names are short"));
    for node in [&first, &second] {
        node.ready().await?;
        let count = if has_additions(folder) { 32 } else { 22 };
        assert_eq!(node.read(|view| view.collections().count()), count);
        for all in &places {
            node.read(|view| has_all_contents(view, all))?;
        }
        for place in PLACES {
            refuses_handles_without_a_codec(node, place).await?;
        }
    }

    // The session returns its result again, and the ends of the lease and of the process have their effects.
    for all in &places {
        let (session, lease) = first.retry(all.ids.read(())).await?.ok_or("no ids")?;
        let pop = all.queue.pop().in_session(session, Sequence::new(1), Sequence::new(1));
        assert_eq!(second.call(pop.with_timeout(LONG)).await?.as_deref(), Some("popped"));
        assert!(first.retry(all.leases.end(lease)).await?);
        while first.retry(all.queue.read_len()).await? < 3 {
            pause().await;
        }
    }
    let _third = match third {
        Third::Returns => {
            let owner = start(3).await?;
            has_ended_its_process(&owner, &places).await?;
            Some(owner)
        }
        Third::IsDead => {
            // The process of the dead server has a long lock timeout, so it keeps what it owns.
            for all in &places {
                let queue = second.retry(all.queue.pop_many(9)).await?;
                assert_eq!(queue, ["first", "second", "lease ended"]);
                assert_eq!(second.read(|view| list(view.map(&all.map).keys())), [4, 3, 2]);
            }
            None
        }
    };
    assert!(!first.status().configuration.is_joint());
    if has_additions(folder) {
        for place in PLACES {
            let all = Additions::new(place)?;
            // The scheduled transaction evaluates its stored conditions.
            let lease = first.read(|view| list(view.leases(&all.leases).iter()))[0].0;
            assert!(first.retry(all.leases.end(lease)).await?);
            has_all_additions(&first, &all).await?;
        }
    }
    Ok(())
}

async fn has_ended_its_process(owner: &Node, places: &[Collections]) -> Result {
    for all in places {
        while owner.retry(all.queue.read_len()).await? < 4 {
            pause().await;
        }
        let queue = owner.retry(all.queue.pop_many(9)).await?;
        assert_eq!(queue, ["first", "second", "lease ended", "process ended"]);
        assert_eq!(owner.read(|view| list(view.map(&all.map).keys())), [4, 3]);
        assert!(owner.read(|view| view.lock(&all.lock).holder())?.is_none());
    }
    Ok(())
}

#[tokio::test]
async fn backups_are_restored_whole() -> Result {
    for (folder, version) in recordings().filter(|(folder, _)| has_additions(folder)) {
        in_time(restore(&folder.join("backup.hamok"), version)).await?;
    }
    Ok(())
}

async fn restore(file: &Path, version: u8) -> Result {
    let (backup, folder) = (Restoration::open(file)?, TempDir::new()?);
    assert_eq!(backup.backup().taken.origin, Origin::Group);
    assert_eq!(backup.backup().outline.configuration.version(), version);
    backup.write(&folder)?;
    let node = Node::builder(reserve_address()).data_dir(folder.path()).start().await?;
    node.ready().await?;
    assert_eq!(node.read(|view| view.collections().count()), 30, "all except the locks");
    // A restore ends all processes and leases.
    for place in PLACES {
        let all = Collections::new(place)?;
        let queue = node.read(|view| list(view.queue(&all.queue).iter()));
        assert_eq!(queue, ["first", "second", "process ended", "lease ended"]);
    }
    refuses_handles_without_a_codec(&node, PLACES[0]).await?;
    has_lasting_contents(&node).await?;
    Ok(node.shutdown().await?)
}

/// Ends the recorded leases that still exist.
pub(crate) async fn end_leases(node: &Node) -> Result {
    for place in PLACES {
        let all = Collections::new(place)?;
        let additions = Additions::new(place)?;
        for (lease, _) in node.read(|view| list(view.leases(&all.leases).iter())) {
            node.retry(all.leases.end(lease)).await?;
        }
        for (lease, ()) in node.read(|view| list(view.leases(&additions.leases).iter())) {
            node.retry(additions.leases.end(lease)).await?;
        }
    }
    Ok(())
}

/// Waits for the ends of the recorded processes and leases, and checks what remains.
pub(crate) async fn has_lasting_contents(node: &Node) -> Result {
    for place in PLACES {
        let all = Collections::new(place)?;
        while node.retry(all.queue.read_len()).await? < 4 {
            pause().await;
        }
        node.read(|view| -> Result {
            let entries = list(view.map(&all.map).iter());
            assert_eq!(entries, [(4, player("stays")), (3, player("expires"))]);
            assert!(view.map(&all.map).time_left(3)?.is_some());
            assert_eq!(list(view.map(&all.cbor).iter()), [(1, player("cbor"))]);
            assert_eq!(view.record(&all.record).instance()?, player("record"));
            let mut queue = list(view.queue(&all.queue).iter());
            queue[2..].sort();
            assert_eq!(queue, ["first", "second", "lease ended", "process ended"]);
            assert_eq!(list(view.schedule(&all.schedule).keys()), ["once", "regularly"]);
            let jobs = view.jobs(&all.jobs).iter().map(|job| job.value);
            assert_eq!(list(jobs), ["failed", "claimed", "ready", "delayed"]);
            Ok(())
        })?;
        has_all_additions(node, &Additions::new(place)?).await?;
    }
    Ok(())
}

/// Checks what `format_3.rs` has written, after the end of its lease.
async fn has_all_additions(node: &Node, all: &Additions) -> Result {
    while node.retry(all.notes.read_len()).await? <= NOTES.len() as u64 {
        pause().await;
    }
    assert_eq!(node.retry(all.notes.pop_many(9)).await?, [&NOTES[..], &["scheduled"]].concat());
    // These reads fail without the index.
    for (game, expected) in [(1, vec![((1, 2), 12)]), (2, vec![((2, 1), 21), ((2, 2), 22)])] {
        assert_eq!(node.retry(all.scores.prefix(game)?.read()).await?.entries, expected);
    }
    Ok(())
}

fn has_all_contents(view: &hamok::Node, all: &Collections) -> Result {
    has_exported_contents(view, all)?;
    let owned = list(view.map(&all.map).iter().skip(2));
    assert_eq!(owned, [(2, player("of a process")), (1, player("of a lease"))]);
    let (_, lease) = view.map(&all.ids).get(())?.ok_or("no ids")?;
    assert_eq!(list(view.leases(&all.leases).iter()), [(lease, "ada".into())]);
    let holder = view.lock(&all.lock).holder()?.ok_or("no holder")?;
    assert_eq!((holder.value.as_str(), view.lock(&all.lock).waiting()), ("holds", 1));
    let subscriptions = list(view.emitter(&all.emitter).subscriptions());
    assert_eq!(subscriptions, [("news".into(), holder.owner.peer.id, 7)]);
    assert_eq!(view.remote_map(&all.remote).queued(), 1);
    assert_eq!(
        list(view.schedule(&all.schedule).keys()),
        ["once", "regularly", "lease", "process"]
    );
    assert_eq!(view.jobs(&all.jobs).iter().count(), 4);
    for job in view.jobs(&all.jobs).iter() {
        match (job.value?.as_str(), job.state) {
            ("failed", JobState::Failed(JobFailure::Reported(reason))) => {
                assert_eq!(reason, "broken")
            }
            ("claimed", JobState::Claimed(_))
            | ("ready", JobState::Ready)
            | ("delayed", JobState::Delayed) => {}
            (value, state) => panic!("the job {value} is {state:?}"),
        }
    }
    Ok(())
}

fn has_exported_contents(view: &hamok::Node, all: &Collections) -> Result {
    let map = view.map(&all.map);
    assert_eq!(list(map.iter().take(2)), [(4, player("stays")), (3, player("expires"))]);
    assert_eq!(map.time_left(4)?, None);
    assert!(map.time_left(3)?.is_some_and(|left| LONG.get().abs_diff(left.get()) < 5000));
    assert_eq!(list(view.map(&all.cbor).iter()), [(1, player("cbor"))]);
    assert_eq!(list(view.queue(&all.queue).iter()), ["first", "second"]);
    assert_eq!(view.record(&all.record).instance()?, player("record"));
    Ok(())
}

#[test]
fn exports_open_whole() -> Result {
    for (folder, _) in recordings() {
        let export = |name| -> Result<Export> {
            Ok(Export::decode(&fs::read(folder.join(format!("{name}.export")))?)?)
        };
        assert!(Map::<u8, Player>::new("map").import(&export("map")?, true).is_err());
        assert!(Queue::<String>::new("queue").import(&export("queue")?, true).is_err());
        assert!(Record::<Player>::new("record").import(&export("record")?, true).is_err());

        let (mut cluster, all) = (Cluster::new(1)?, Collections::new("imported")?);
        cluster.call(all.map.import(&export("map")?, true)?)?;
        cluster.call(all.cbor.import(&export("cbor")?, true)?)?;
        cluster.call(all.queue.import(&export("queue")?, true)?)?;
        cluster.call(all.record.import(&export("record")?, true)?)?;
        has_exported_contents(cluster.node(1), &all)?;
        assert_eq!(cluster.node(1).map(&all.map).len(), 2, "owned entries are not exported");
    }
    Ok(())
}

pub(crate) fn list<T, E: std::fmt::Debug>(
    items: impl Iterator<Item = std::result::Result<T, E>>,
) -> Vec<T> {
    items.map(|item| item.expect("it can be decoded")).collect()
}
