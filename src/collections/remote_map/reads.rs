//! Reads of a remote map.
//!
//! A *direct* read calls the external store at once, without the group. A *linearizable* read,
//! named `read`, first waits until everything that was committed when the call was made has been
//! executed.

use alloc::vec::Vec;

use super::handle::RemoteMap;
use super::page::{Cursor, Page, StoredValue};
use super::results::{
    count, entries, has_value, page_of_entries, page_of_keys, stored_value, value,
};
use crate::collections::call::{Call, Failure};
use crate::collections::codec::{Codec, EncodeError};
use crate::collections::encode_as::{EncodeAs, all_to_find};
use crate::collections::shapes::types_of_map;
use crate::commands::{Answer, RemoteQuery};
use crate::types::Bytes;

impl<K, V, C> RemoteMap<K, V, C> {
    /// Reads the number of entries, directly.
    pub fn len(&self) -> Call<u64> {
        Call::new(self.query(RemoteQuery::Len, false), count)
    }

    /// Reads the number of entries, linearizably.
    pub fn read_len(&self) -> Call<u64> {
        Call::new(self.query(RemoteQuery::Len, true), count)
    }

    /// Reads whether there are no entries, directly.
    pub fn is_empty(&self) -> Call<bool> {
        self.has_none(false)
    }

    /// Reads whether there are no entries, linearizably.
    pub fn read_is_empty(&self) -> Call<bool> {
        self.has_none(true)
    }
}

impl<K, V, C: Codec<K> + Codec<V>> RemoteMap<K, V, C> {
    /// Reads the value of `key`, directly.
    ///
    /// A direct read sees every completed operation, and possibly some that have not completed. It
    /// may lag behind if it goes to a replica of the external store. It needs no leader, and does
    /// not depend on what this node has applied. If the store does not respond, the node retries
    /// with increasing delays, until the call times out with
    /// [`NotExecuted::StoreUnavailable`](crate::NotExecuted).
    pub fn get(&self, key: impl EncodeAs<K, C>) -> Call<Option<V>> {
        self.value_of(key, false, value::<K, V, C>)
    }

    /// Reads the value of `key`, linearizably.
    ///
    /// A linearizable read sees every operation that completed before the call was made. It takes a
    /// round of heartbeats, waits for the operations that are queued by then, and ignores the
    /// response of a replica that lags behind.
    pub fn read(&self, key: impl EncodeAs<K, C>) -> Call<Option<V>> {
        self.value_of(key, true, value::<K, V, C>)
    }

    /// Reads the value of `key`, directly, for
    /// [`update_if_unchanged`](RemoteMap::update_if_unchanged).
    pub fn get_stored(&self, key: impl EncodeAs<K, C>) -> Call<Option<StoredValue<V>>> {
        self.value_of(key, false, stored_value::<K, V, C>)
    }

    /// Reads whether `key` has a value, which need not be decodable, directly. The external store
    /// sends the value nevertheless.
    pub fn contains_key(&self, key: impl EncodeAs<K, C>) -> Call<bool> {
        self.value_of(key, false, has_value)
    }

    /// Reads whether `key` has a value, like [`contains_key`](RemoteMap::contains_key), but
    /// linearizably.
    pub fn read_contains_key(&self, key: impl EncodeAs<K, C>) -> Call<bool> {
        self.value_of(key, true, has_value)
    }

    /// Reads the entries of `keys` at one point in time, directly. Returns those that have a value,
    /// in the order of `keys`.
    pub fn get_all(
        &self,
        keys: impl IntoIterator<Item = impl EncodeAs<K, C>>,
    ) -> Call<Vec<(K, V)>> {
        self.entries_of(all_to_find::<K, C>(keys), false)
    }

    /// Reads the entries of `keys` at one point in time, linearizably. Returns those that have a
    /// value, in the order of `keys`.
    pub fn read_all(
        &self,
        keys: impl IntoIterator<Item = impl EncodeAs<K, C>>,
    ) -> Call<Vec<(K, V)>> {
        self.entries_of(all_to_find::<K, C>(keys), true)
    }

    /// Reads about `limit` keys, directly, from the start or from the end of the previous page.
    ///
    /// Reading all pages returns each key at least once that exists throughout. The external store
    /// determines whether concurrent changes are visible, and whether a key may occur twice.
    pub fn keys(&self, from: Option<&Cursor>, limit: u64) -> Call<Page<K>> {
        self.page_of_keys(from, limit, false)
    }

    /// Reads keys like [`keys`](RemoteMap::keys), but each page linearizably.
    pub fn read_keys(&self, from: Option<&Cursor>, limit: u64) -> Call<Page<K>> {
        self.page_of_keys(from, limit, true)
    }

    /// Reads entries like [`keys`](RemoteMap::keys), directly.
    pub fn entries(&self, from: Option<&Cursor>, limit: u64) -> Call<Page<(K, V)>> {
        self.page_of_entries(from, limit, false)
    }

    /// Reads entries like [`keys`](RemoteMap::keys), but each page linearizably.
    pub fn read_entries(&self, from: Option<&Cursor>, limit: u64) -> Call<Page<(K, V)>> {
        self.page_of_entries(from, limit, true)
    }

    fn entries_of(
        &self,
        keys: Result<Vec<Bytes>, EncodeError>,
        ordered: bool,
    ) -> Call<Vec<(K, V)>> {
        self.get_keys(keys, ordered, entries::<K, V, C>)
    }

    /// Makes a read of one key.
    fn value_of<R>(
        &self,
        key: impl EncodeAs<K, C>,
        ordered: bool,
        decode: fn(&[Bytes], Answer) -> Result<R, Failure>,
    ) -> Call<R> {
        self.get_keys(all_to_find::<K, C>([key]), ordered, decode)
    }

    fn get_keys<R>(
        &self,
        keys: Result<Vec<Bytes>, EncodeError>,
        ordered: bool,
        decode: fn(&[Bytes], Answer) -> Result<R, Failure>,
    ) -> Call<R> {
        let request = keys.map(|keys| (self.query(RemoteQuery::Get(keys.clone()), ordered), keys));
        Call::with_keys(request, decode).with_types(types_of_map::<K, V, C>())
    }

    fn page_of_keys(&self, from: Option<&Cursor>, limit: u64, ordered: bool) -> Call<Page<K>> {
        let query = RemoteQuery::Keys { cursor: from.map(|from| from.0.clone()), limit };
        Call::new(self.query(query, ordered), page_of_keys::<K, C>).with_types(types_of_map::<
            K,
            V,
            C,
        >())
    }

    fn page_of_entries(
        &self,
        from: Option<&Cursor>,
        limit: u64,
        ordered: bool,
    ) -> Call<Page<(K, V)>> {
        let query = RemoteQuery::Entries { cursor: from.map(|from| from.0.clone()), limit };
        Call::new(self.query(query, ordered), page_of_entries::<K, V, C>)
            .with_types(types_of_map::<K, V, C>())
    }
}
