//! The external store of `tour.rs`: a folder that all nodes share, with one file for each entry.
//!
//! It stands in for a database, so that the example needs none. It blocks the loop for a moment, and syncs nothing. A real
//! store should run on another thread, and pass its results to a later step.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use hamok::codecs::Bytes;
use hamok::stores::{PlainError, PlainPage, PlainStore, RemoteCall, RemoteResult};

pub(crate) struct FileStore(PathBuf);

impl FileStore {
    pub(crate) fn new(folder: PathBuf) -> Self {
        Self(folder)
    }

    pub(crate) fn perform(&self, call: &RemoteCall) -> RemoteResult {
        match pin!(call.run_on(self)).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(result) => result,
            Poll::Pending => unreachable!("the methods of this store await nothing"),
        }
    }

    /// Returns the folder of a map, which it creates if necessary.
    fn folder(&self, map: &str) -> io::Result<PathBuf> {
        let folder = self.0.join(name_of(map.as_bytes()));
        fs::create_dir_all(&folder)?;
        Ok(folder)
    }

    /// Returns the keys of a map, in order.
    fn keys(&self, map: &str) -> io::Result<Vec<Bytes>> {
        let mut keys = Vec::new();
        for entry in fs::read_dir(self.folder(map)?)? {
            keys.extend(entry?.file_name().to_str().and_then(bytes_of));
        }
        keys.sort();
        Ok(keys)
    }
}

impl PlainStore for FileStore {
    async fn read(&self, map: &str, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>, PlainError> {
        let mut values = Vec::new();
        for key in keys {
            let value = if_found(fs::read(self.folder(map)?.join(name_of(key))))?;
            values.push(value.map(|bytes| Bytes::copy_from(&bytes)));
        }
        Ok(values)
    }

    async fn write(&self, map: &str, entries: &[(Bytes, Bytes)]) -> Result<(), PlainError> {
        // With the rename, another process never reads a part of a value.
        let new = self.folder(map)?.join(format!("new-{}", std::process::id()));
        for (key, value) in entries {
            fs::write(&new, &**value)?;
            fs::rename(&new, new.with_file_name(name_of(key)))?;
        }
        Ok(())
    }

    async fn remove(&self, map: &str, keys: &[Bytes]) -> Result<(), PlainError> {
        for key in keys {
            if_found(fs::remove_file(self.folder(map)?.join(name_of(key))))?;
        }
        Ok(())
    }

    async fn clear(&self, map: &str) -> Result<(), PlainError> {
        Ok(fs::remove_dir_all(self.folder(map)?)?)
    }

    async fn count(&self, map: &str) -> Result<u64, PlainError> {
        Ok(self.keys(map)?.len() as u64)
    }

    async fn list(
        &self,
        map: &str,
        cursor: Option<&Bytes>,
        limit: u64,
    ) -> Result<PlainPage, PlainError> {
        let mut keys = self.keys(map)?;
        keys.retain(|key| Some(key) > cursor);
        let is_last = keys.len() as u64 <= limit;
        keys.truncate(limit as usize);

        let mut page =
            PlainPage { entries: Vec::new(), next: keys.last().filter(|_| !is_last).cloned() };
        for (key, value) in keys.iter().zip(self.read(map, &keys).await?) {
            page.entries.extend(value.map(|value| (key.clone(), value)));
        }
        Ok(page)
    }
}

fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// The `x` gives an empty key a name.
fn name_of(bytes: &[u8]) -> String {
    format!("x{}", hex::encode(bytes))
}

fn bytes_of(name: &str) -> Option<Bytes> {
    let bytes = hex::decode(name.strip_prefix('x')?).ok()?;
    Some(Bytes::copy_from(&bytes))
}
