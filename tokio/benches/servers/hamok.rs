//! The client of hamok.

use hamok_tokio::{Changes, Client, Collection, Map, MapEvent};

use crate::{Result, System};

const ENTRIES: Map<u64, String> = Map::new("entries");
const WATCHED: Map<u64, u64> = Map::new("watched");

impl System for Client {
    type Follower = (Self, Changes<Map<u64, u64>>);

    async fn connect(address: String) -> Result<Self> {
        Ok(Self::connect([address]).token(crate::process::TOKEN).await?)
    }

    async fn put(&self, key: u64, value: &str) -> Result<()> {
        Ok(self.call(ENTRIES.set(key, value)).await.map(drop)?)
    }

    async fn announce(&self, number: u64) -> Result<()> {
        Ok(self.call(WATCHED.set(0, number)).await.map(drop)?)
    }

    async fn follow(self) -> Result<Self::Follower> {
        self.retry(WATCHED.follow()).await?;
        let changes = self.changes(&WATCHED);
        Ok((self, changes))
    }

    async fn next((_, changes): &mut Self::Follower) -> Result<()> {
        let _: MapEvent<_, _> = changes.next().await.ok_or("the client has stopped")??;
        Ok(())
    }
}
