//! The data folder that the npm package has written opens whole. `js/test/released/record.ts` has its contents.

use std::fs;

use hamok::embedding::Stored;
use hamok::results::JobState;
use hamok::{Cbor, Field, Jobs, Leases, Map, Queue, Record, Schedule};
use hamok_tokio::{Node, admin};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::contents::{PLACES, Result};
use crate::data::{RELEASES, copy_folder, list, recorded};
use crate::ports::reserve_address;
use crate::{in_time, pause};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Player {
    name: String,
    level: u32,
}

#[tokio::test]
async fn folders_of_nodejs_open_whole() -> Result {
    for (release, _) in RELEASES {
        open(release).await?;
    }
    Ok(())
}

async fn open(release: &str) -> Result {
    let from = recorded(release).join("nodejs");
    let copy = TempDir::new()?;
    let stored = Stored::decode(&fs::read(from.join("log"))?)?;
    assert!(stored.snapshot().is_some() && stored.entries().len() > 10);
    // The start of a server ends what the former process had, so only the file shows that.
    let image = admin::inspect(&from)?.image.ok_or("no image")?;
    assert_eq!(image.collections().count(), 16);
    for (kind, count) in [("map", 4), ("lock", 1), ("emitter", 1), ("schedule", 3)] {
        let of_kind = image.collections().filter(|it| it.name().ends_with(kind));
        assert_eq!(of_kind.map(|it| it.items().count()).collect::<Vec<_>>(), [count; 2], "{kind}");
    }

    let folder = copy.path().join("data");
    copy_folder(&from, &folder)?;
    in_time(async {
        let node = Node::builder(reserve_address()).data_dir(folder).start().await?;
        node.ready().await?;
        let id = node.status().identity.peer.id.get().to_string();
        assert_eq!(id, fs::read_to_string(from.join("id"))?.trim());
        for place in PLACES {
            has_all_contents(&node, place).await?;
        }
        Ok(node.shutdown().await?)
    })
    .await
}

async fn has_all_contents(node: &Node, place: &str) -> Result {
    let name = |kind| format!("{place} {kind}");
    let map = Map::<String, Player, Cbor>::named(name("map"))?;
    let queue = Queue::<String, Cbor>::named(name("queue"))?;
    let record = Record::<()>::named(name("record"))?;
    let jobs = Jobs::<String, Cbor>::named(name("jobs"))?;
    let leases = Leases::<String, Cbor>::named(name("leases"))?;
    let schedule = Schedule::<String, Cbor>::named(name("schedule"))?;
    while node.retry(queue.read_len()).await? < 3 {
        pause().await;
    }
    let lease = node.read(|view| -> Result<_> {
        let entry = |name: &str, level| (name.to_owned(), Player { name: name.into(), level });
        let entries = [entry("stays", 1), entry("expires", 2), entry("of a lease", 3)];
        assert_eq!(list(view.map(&map).iter()), entries);
        assert!(view.map(&map).time_left("expires")?.is_some());
        assert_eq!(view.record(&record).get(&Field::<u32, Cbor>::new("round"))?, Some(7));
        let all_jobs = list(view.jobs(&jobs).iter().map(|it| it.value.map(|job| (job, it.state))));
        let states = [("ready".into(), JobState::Ready), ("delayed".into(), JobState::Delayed)];
        assert_eq!(all_jobs, states);
        assert_eq!(list(view.schedule(&schedule).keys()), ["once", "lease"]);
        let (lease, value) = list(view.leases(&leases).iter()).remove(0);
        assert_eq!(value, "ada");
        Ok(lease)
    })?;
    assert!(node.retry(leases.end(lease)).await?);
    while node.retry(queue.read_len()).await? < 4 {
        pause().await;
    }
    let values = node.retry(queue.pop_many(9)).await?;
    assert_eq!(values, ["first", "second", "process ended", "lease ended"]);
    assert_eq!(node.read(|view| list(view.map(&map).keys())), ["stays", "expires"]);
    Ok(())
}
