//! The client of hamok.

use std::convert::Infallible;
use std::future::ready;

use hamok_tokio::events::MapEvent;
use hamok_tokio::{Changes, Client, Collection, Jobs, Lock, Map};
use tokio::sync::Notify;

use crate::Result;
use crate::system::{Coordinator, JobQueue, Store};

pub(crate) const TOKEN: &str = "the-token-of-the-benchmark";

const ENTRIES: Map<u64, String> = Map::new("entries");
const LOCK: Lock<()> = Lock::new("lock");
const JOBS: Jobs<String> = Jobs::new("jobs");

type Topic = Map<u64, u64>;

pub(crate) struct Watcher {
    _client: Client,
    changes: Changes<Topic>,
}

impl Store for Client {
    async fn connect(address: &str) -> Result<Self> {
        Ok(Self::connect([address]).token(TOKEN).await?)
    }

    async fn put(&self, key: u64, value: &str) -> Result<()> {
        self.call(ENTRIES.set(key, value)).await?;
        Ok(())
    }
}

impl Coordinator for Client {
    type Watcher = Watcher;

    async fn get(&self, key: u64) -> Result<usize> {
        Ok(self.call(ENTRIES.read(key)).await?.ok_or("the key is missing")?.len())
    }

    async fn with_lease(self) -> Result<Self> {
        // The first request opens it.
        self.lock_and_release().await?;
        Ok(self)
    }

    async fn lock_and_release(&self) -> Result<()> {
        self.lock(&LOCK, ()).await?.release().await?;
        Ok(())
    }

    async fn announce(&self, topic: &str, number: u64) -> Result<()> {
        self.call(Topic::named(topic.to_owned())?.set(0, number)).await?;
        Ok(())
    }

    async fn watch(self, topic: &str) -> Result<Watcher> {
        let map = Topic::named(topic.to_owned())?;
        self.retry(map.follow()).await?;
        Ok(Watcher { changes: self.changes(&map), _client: self })
    }

    async fn next(watcher: &mut Watcher) -> Result<u64> {
        let event = watcher.changes.next().await.ok_or("the client has stopped")??;
        let (MapEvent::Insert { value: number, .. } | MapEvent::Update { new: number, .. }) = event
        else {
            return Err("the number was removed".into());
        };
        Ok(number)
    }
}

impl JobQueue for Client {
    async fn push(&self, value: &str) -> Result<()> {
        self.call(JOBS.push(value)).await?;
        Ok(())
    }

    async fn work(&self, count: usize, mut execute: impl FnMut() + Send) -> Result<()> {
        let stop = Notify::new();
        let mut left = count;
        let worker = self.work_until(&JOBS, stop.notified(), |_| {
            execute();
            left -= 1;
            if left == 0 {
                stop.notify_one();
            }
            ready(Ok::<(), Infallible>(()))
        });
        Ok(worker.await?)
    }
}
