//! What a restored group contains.

#[path = "../../../tokio/tests/released/contents.rs"]
#[expect(dead_code, reason = "these tests only use the handles")]
mod contents;

use hamok::embedding::{Sequence, Stored, open_session};
use hamok::results::JobState;
use hamok::{Config, Failure, Map, Ticks, Unknown};
use hamok_tokio::admin::{Backup, Restoration};

use self::contents::{Collections, LONG, PLACES, player};
use crate::support::*;

#[test]
fn released_data_is_restored_without_what_belonged_to_processes() -> Result {
    for version in 1..=Config::LATEST_VERSION {
        let root = TempDir::new()?;
        recorded(version, &root.path().join("old"))?;
        let old = hamok(&root, "backup old file --json").ends(0, "").json();
        let [new, other] =
            ["new", "other"].map(|it| hamok(&root, &format!("restore file {it} --json")).json());
        assert!(new["group"] != old["group"] && new["group"] != other["group"], "{new}");
        let restored = hamok(&root, "inspect new --json").json();
        assert_eq!(restored["format_version"], version);
        let [before, after] =
            ["dump old", "dump new"].map(|it| hamok(&root, it).ends(0, "").output);
        for ended in ["\"owned\"", "emitter", "remote map", "\"lock\"", "leases", "Claimed"] {
            assert!(before.contains(ended) && !after.contains(ended), "{ended}: {after}");
        }

        let (node, _) = alone(&root.path().join("new"))?;
        for all in PLACES.map(Collections::new) {
            let all = all?;
            node.read(|view| -> Result {
                assert_eq!(view.map(&all.map).keys().flatten().collect::<Vec<_>>(), [4, 3]);
                assert!(view.map(&all.map).time_left(3)? > Some(Ticks::new(LONG.get() / 2)));
                assert_eq!(view.map(&all.cbor).get(1)?, Some(player("cbor")));
                assert_eq!(view.record(&all.record).instance()?, player("record"));
                let queue: Vec<_> = view.queue(&all.queue).iter().flatten().collect();
                assert_eq!(queue, ["first", "second", "process ended", "lease ended"]);
                assert_eq!(
                    (view.schedule(&all.schedule).len(), view.jobs(&all.jobs).iter().count()),
                    (2, 4)
                );
                Ok(())
            })?;
            let (session, _) = node.blocking_retry(all.ids.read(()))?.ok_or("no ids")?;
            let pop = all.queue.pop().in_session(session, Sequence::new(2), Sequence::new(1));
            assert_eq!(
                node.blocking_call(pop.with_timeout(LONG)),
                Err(Failure::Unknown(Unknown::SessionExpired))
            );
        }
    }
    Ok(())
}

#[test]
fn a_last_attempt_returns_and_a_queued_adoption_is_dropped() -> Result {
    let (root, all) = (TempDir::new()?, Collections::new("")?);
    let (old, address) = alone(&root.path().join("old"))?;
    let job = old.blocking_retry(all.jobs.clone().with_max_attempts(1).push("once"))?;
    for _has_it_then_waits in 0..2 {
        old.blocking_retry(all.jobs.claim(1, LONG))?;
    }
    old.blocking_retry(SCORES.owned().set_all((0..1000).map(|it| (it.to_string(), it))))?;
    wait_until(|| {
        drop(old.blocking_call(all.remote.adopt().with_timeout(Ticks::new(2))));
        old.status().load.queued_operations > 0
    });
    hamok(&root, &format!("backup {address} file")).ends(0, "only committed");
    old.blocking_retry(SCORES.set("later", 1))?;
    let later_session = old.blocking_retry(open_session())?;

    hamok(&root, "restore file new").ends(0, "");
    assert_eq!(hamok(&root, "dump new").output.lines().count(), 1, "only the job is left");
    let (new, _) = alone(&root.path().join("new"))?;
    assert_eq!(
        new.read(|view| view.jobs(&all.jobs).get(job)).map(|it| it.state),
        Some(JobState::Ready)
    );
    assert_eq!(new.status().counters.remote_calls_made, 0);
    assert!(
        new.status().snapshot.index.get() > 1_000_000
            && new.blocking_retry(open_session())? > later_session
    );
    Ok(())
}

#[test]
fn a_map_that_is_too_large_for_an_import_reaches_the_second_server() -> Result {
    const LARGE: Map<u8, String> = Map::new("large");
    let (root, mut file) = (TempDir::new()?, Vec::new());
    let (old, _) = alone(&root.path().join("old"))?;
    old.blocking_retry(LARGE.set(1, "x".repeat(1_000_000)))?;
    for part in 0..10 {
        old.blocking_retry(
            SCORES.set_all((0..10_000).map(|it| (format!("player {part} {it}"), it))),
        )?;
    }
    Backup::of_folder(root.path().join("old"))?.write_to(&mut file)?;
    let (_first, address) =
        alone(&Restoration::read(&*file)?.write(root.path().join("new"))?.folder)?;
    let second = server(&addresses::<1>()[0], &[address]).blocking_start()?;
    block_on(second.ready())?;
    let exports = |view: &hamok::Node| {
        [view.map(&SCORES).export(), view.map(&LARGE).export()]
            .map(|it| it.expect("it exists").encode())
    };
    assert!(second.read(exports) == old.read(exports));
    Ok(())
}

#[test]
fn the_image_of_a_member_does_not_start_as_that_member() -> Result {
    let cluster = hamok::Cluster::new(1)?;
    let bytes: Vec<u8> = cluster.node(1).image().ok_or("no data")?.frames().flatten().collect();
    let config = Config::latest(
        1.into(),
        hamok::embedding::Incarnation::new(1),
        hamok::embedding::Bootstrap::Found,
    );
    let started = hamok::Node::restore(config, Stored::decode(&bytes)?);
    assert_eq!(started.err(), Some(hamok::embedding::RestoreError::TooManyLives));
    Ok(())
}

#[test]
fn collections_are_left_out_of_a_restore_and_a_recovery() -> Result {
    let root = TempDir::new()?;
    let (node, _) = alone(&root.path().join("old"))?;
    for name in ["flood", "kept", "spam"] {
        node.blocking_retry(hamok::Queue::<String>::new(name).push(name.repeat(10_000)))?;
    }
    stop(&node);
    hamok(&root, "backup old file").ends(0, "");
    let before = files_in(root.path().join("old"))?;
    for line in ["restore file new", "restore file old --replace", "recover old"] {
        let line = format!("{line} --yes --without flood --without flod");
        hamok(&root, &line).ends(5, "no collection \"flod\"");
    }
    assert!(files_in(root.path().join("old"))? == before && !root.path().join("new").exists());

    hamok(&root, "restore file new --without flood --without spam").ends(0, "is left out");
    // A folder that is already recovered can lose a further collection.
    for name in ["flood", "spam"] {
        let result = hamok(&root, &format!("recover old --yes --json --without {name}")).json();
        assert_eq!(result["without"], json!([name]));
    }
    for folder in ["new", "old"].map(|it| root.path().join(it)) {
        assert!(folder.join("log").metadata()?.len() < 50_000);
        let (node, _) = alone(&folder)?;
        let length = |name| node.blocking_retry(hamok::Queue::<String>::new(name).read_len());
        assert_eq!([length("flood")?, length("kept")?, length("spam")?], [0, 1, 0]);
    }
    hamok(&root, "dump old/log.retired-1 --collection flood").ends(0, "floodflood");
    Ok(())
}
