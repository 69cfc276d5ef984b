//! A plain store in memory.

use alloc::borrow::ToOwned;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::{RefCell, RefMut};
use core::future::ready;
use core::ops::Bound;

use super::plain::{PlainError, PlainPage, PlainStore};
use crate::types::{Bytes, SortedMap};

/// A [`PlainStore`] in memory, with which a [`Cluster`](crate::Cluster) can test a program that has remote maps.
#[derive(Debug, Default)]
pub struct MemoryStore {
    maps: RefCell<SortedMap<String, Entries>>,
}

type Entries = SortedMap<Bytes, Bytes>;

impl MemoryStore {
    fn entries(&self, map: &str) -> RefMut<'_, Entries> {
        let maps = self.maps.borrow_mut();
        RefMut::map(maps, |maps| maps.entry(map.to_owned()).or_default())
    }
}

impl PlainStore for MemoryStore {
    fn read(
        &self,
        map: &str,
        keys: &[Bytes],
    ) -> impl Future<Output = Result<Vec<Option<Bytes>>, PlainError>> + Send {
        let entries = self.entries(map);
        ready(Ok(keys.iter().map(|key| entries.get(key).cloned()).collect()))
    }

    fn write(
        &self,
        map: &str,
        written: &[(Bytes, Bytes)],
    ) -> impl Future<Output = Result<(), PlainError>> + Send {
        let mut entries = self.entries(map);
        for (key, value) in written {
            entries.insert(key.clone(), value.clone());
        }
        ready(Ok(()))
    }

    fn remove(
        &self,
        map: &str,
        keys: &[Bytes],
    ) -> impl Future<Output = Result<(), PlainError>> + Send {
        let mut entries = self.entries(map);
        for key in keys {
            entries.remove(key);
        }
        ready(Ok(()))
    }

    fn clear(&self, map: &str) -> impl Future<Output = Result<(), PlainError>> + Send {
        self.entries(map).clear();
        ready(Ok(()))
    }

    fn count(&self, map: &str) -> impl Future<Output = Result<u64, PlainError>> + Send {
        ready(Ok(self.entries(map).len() as u64))
    }

    fn list(
        &self,
        map: &str,
        cursor: Option<&Bytes>,
        limit: u64,
    ) -> impl Future<Output = Result<PlainPage, PlainError>> + Send {
        let entries = self.entries(map);
        let mut page = PlainPage::default();
        for (key, value) in
            entries.range((cursor.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded))
        {
            if page.entries.len() as u64 == limit.max(1) {
                page.next = page.entries.last().map(|(last, _)| last.clone());
                break;
            }
            page.entries.push((key.clone(), value.clone()));
        }
        ready(Ok(page))
    }
}
