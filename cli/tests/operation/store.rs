//! An external store in memory, which threads can share.

use std::collections::BTreeMap;
use std::sync::Mutex;

use hamok::codecs::Bytes;
use hamok::stores::{PlainError, PlainPage, PlainStore};

#[derive(Default)]
pub(crate) struct Store(Mutex<BTreeMap<String, Entries>>);

type Entries = BTreeMap<Bytes, Bytes>;

impl Store {
    fn with<R>(&self, map: &str, run: impl FnOnce(&mut Entries) -> R) -> Result<R, PlainError> {
        let mut maps = self.0.lock().map_err(|error| PlainError::Unavailable(error.to_string()))?;
        Ok(run(maps.entry(map.into()).or_default()))
    }
}

impl PlainStore for Store {
    async fn read(&self, map: &str, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>, PlainError> {
        self.with(map, |stored| keys.iter().map(|key| stored.get(key).cloned()).collect())
    }

    async fn write(&self, map: &str, entries: &[(Bytes, Bytes)]) -> Result<(), PlainError> {
        self.with(map, |stored| stored.extend(entries.iter().cloned()))
    }

    async fn remove(&self, map: &str, keys: &[Bytes]) -> Result<(), PlainError> {
        self.with(map, |stored| stored.retain(|key, _| !keys.contains(key)))
    }

    async fn clear(&self, map: &str) -> Result<(), PlainError> {
        self.with(map, BTreeMap::clear)
    }

    async fn count(&self, map: &str) -> Result<u64, PlainError> {
        self.with(map, |stored| stored.len() as u64)
    }

    async fn list(&self, map: &str, _: Option<&Bytes>, _: u64) -> Result<PlainPage, PlainError> {
        self.with(map, |stored| PlainPage { entries: Vec::from_iter(stored.clone()), next: None })
    }
}
