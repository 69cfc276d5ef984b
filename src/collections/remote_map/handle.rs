//! The handle and the events of a remote map.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::page::StoredValue;
use super::results::{
    count, entries, flag, had_value, is_zero, keys_with_value, nothing, removed_entries,
    removed_value, value,
};
use crate::collections::call::{Call, Decode, Failure, Types};
use crate::collections::codec::{Codec, DefaultCodec, EncodeError, ValueError};
use crate::collections::collection::{Collection, Handle};
use crate::collections::encode_as::{
    EncodeAs, all_to_find, encode_entries, encode_entry, entry_to_find, to_find,
};
use crate::collections::handle_basics::handle_basics;
use crate::collections::results::{decode_entry, decode_value};
use crate::collections::shapes::{check_data, types_of_map};
use crate::commands::{
    Answer, Change, ChangeKind, CollectionCommand, CollectionKind, EntryChange, RemoteCommand,
    RemoteOperation, RemoteQuery, StoreError,
};
use crate::interface::{RemoteRead, Request, RequestKind};
use crate::types::{Bytes, Index, KeyValue};

/// A map whose entries are in an external store, such as Redis or PostgreSQL. The group orders the
/// operations.
///
/// Creating a handle is free, and it may be a constant. Any node may execute a [`Call`]. The leader
/// performs the operations, and a node performs the reads that it is asked for. Both emit
/// [`Output::Remote`](crate::embedding::Output::Remote) for each call to the store, so every node that may
/// lead or read must be able to reach it.
///
/// - An operation is committed to a queue, executed by the leader, and completes once its outcome
///   is committed.
/// - It takes effect exactly once, as long as the store maintains the row described at
///   [`RemoteFence`](crate::stores::RemoteFence).
/// - While the store is unavailable, operations wait in order. A call that times out meanwhile ends
///   as [`Unknown::TimedOut`](crate::Unknown), and its operation may take effect later.
/// - The members then report [`StoreFailing`](crate::operating::ProblemKind::StoreFailing). [`give_up`](Self::give_up) ends an
///   operation that the store will never execute.
/// - If the queue exceeds [`RemoteQueueLimits`](crate::embedding::RemoteQueueLimits), calls are
///   [refused](crate::Refusal::RemoteQueueFull).
/// - A permanent failure of the store is [`Failure::Store`](crate::Failure).
/// - If a result exceeds [`Config::max_entry_bytes`](crate::Config), the operation takes effect but
///   its call ends as [`Unknown::ResultUnavailable`](crate::Unknown). Of a call that was split, no
///   later command is started. Streams report a gap instead of its changes.
///
/// **Events**: every node emits an [`Event::Changed`](crate::events::Event) per changed entry, in the order
/// of the operations. [`event`](RemoteMap::event) decodes it. Events need the removed values, which
/// therefore pass through the log. A handle [`without_events`](RemoteMap::without_events) avoids
/// that, except for values that are the result of the call.
///
/// Keys and values are compared by their encoding. The store determines the order of the entries.
/// An operation costs two log entries and one call to the store, however many keys it has; a read
/// costs one call. Operations on more keys than [`Config::max_keys`](crate::Config) or values than
/// [`Config::max_values`](crate::Config) are split, and are not atomic.
///
/// ```
/// use hamok::{Call, RemoteMap};
///
/// const USERS: RemoteMap<String, String> = RemoteMap::new("users");
///
/// /// Returns the existing name of the user, if there is one.
/// fn register(user: &str, name: &str) -> Call<Option<String>> {
///     USERS.insert(user, name)
/// }
/// # let _ = register;
/// ```
///
/// The [manual](crate::manual::remote_maps) shows how to connect a store.
pub struct RemoteMap<K, V, C = DefaultCodec> {
    handle: Handle,
    events: bool,
    types: Types<K, V, C>,
}

/// A change to a remote map.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum RemoteMapEvent<K, V> {
    /// A new entry was added.
    Insert {
        /// The key.
        key: K,
        /// The value.
        value: V,
    },
    /// The value of an existing key was set. It may be equal to the old one.
    Update {
        /// The key.
        key: K,
        /// The previous value.
        old: V,
        /// The new value.
        new: V,
    },
    /// An entry was removed.
    Remove {
        /// The key.
        key: K,
        /// The removed value.
        value: V,
    },
    /// All entries were removed at once. Clearing an empty map emits no event.
    Clear,
    /// The external store reported a permanent failure of an operation, and changed nothing.
    ApplyFailed {
        /// The log position of the operation.
        index: Index,
        /// The error of the store.
        error: StoreError,
    },
    /// The map was dropped. Its entries remain in the external store.
    Dropped,
}

handle_basics!(RemoteMap<K, V, C>, "remote map", events: true);

impl<K, V, C> RemoteMap<K, V, C> {
    /// Returns a handle whose operations emit no events. [`delete`](RemoteMap::delete) and
    /// [`delete_all`](RemoteMap::delete_all) then transfer no values. Streams do not report a gap for them.
    #[must_use]
    pub const fn without_events(mut self) -> Self {
        self.events = false;
        self
    }

    /// Gives up the change that blocks this map, so that the later ones continue. Returns whether there was one.
    ///
    /// It only affects the first change of the queue, and only once the group has the problem
    /// [`StoreFailing`](crate::operating::ProblemKind::StoreFailing) for it. A change in a batch must first have failed alone,
    /// and the problem then advises this call. Use it if the store will never execute that change.
    /// During an outage it does not help, and it loses a change that would have succeeded.
    ///
    /// The call of that change ends with [`Unknown::ResultUnavailable`](crate::Unknown), and streams report a gap.
    /// [`sync`](Self::sync) waits for that.
    ///
    /// - A store with a [row](crate::stores::RemoteRow) must first record the end there, so no late copy takes effect. If it had
    ///   executed the change before, the call may get its true result.
    /// - A [plain store](crate::stores::PlainStore) may still execute a call that is under way.
    ///
    /// Until the change ends, the waiting calls count against [a limit](crate::manual::guarantees#limits) that all
    /// remote maps of a node share.
    pub fn give_up(&self) -> Call<bool> {
        Call::new(self.request(RemoteCommand::GiveUp), crate::collections::results::flag)
    }

    /// Completes once the store has executed everything that was committed when the call was made.
    /// Later direct reads, through any node, see at least that.
    ///
    /// Costs neither a call to the store nor a log entry. If operations are still queued when the
    /// call times out, it fails with [`NotExecuted::StoreUnavailable`](crate::NotExecuted).
    pub fn sync(&self) -> Call<()> {
        let read = RemoteRead { map: self.handle.to_name(), query: None, ordered: true };
        Call::new(
            self.handle.request(RequestKind::RemoteRead(read)),
            crate::collections::results::nothing,
        )
    }

    fn run(&self, operation: RemoteOperation) -> Request {
        self.request(RemoteCommand::Run { operation, events: self.events })
    }

    fn request(&self, command: RemoteCommand) -> Request {
        self.handle.command(CollectionCommand::RemoteMap(command))
    }

    /// Makes a read of the external store.
    pub(super) fn query(&self, query: RemoteQuery, ordered: bool) -> Request {
        let (map, query) = (self.handle.to_name(), Some(query));
        self.handle.request(RequestKind::RemoteRead(RemoteRead { map, query, ordered }))
    }

    pub(super) fn has_none(&self, ordered: bool) -> Call<bool> {
        Call::new(self.query(RemoteQuery::Len, ordered), is_zero)
    }
}

impl<K, V, C: Codec<K> + Codec<V>> RemoteMap<K, V, C> {
    /// Sets the value of `key`. Returns the previous value.
    ///
    /// Emits [`RemoteMapEvent::Insert`] or [`RemoteMapEvent::Update`], also if the values are
    /// equal.
    pub fn set(&self, key: impl EncodeAs<K, C>, value: impl EncodeAs<V, C>) -> Call<Option<V>> {
        let operation = with_keys(encode_entries::<K, V, C>([(key, value)]), RemoteOperation::Set);
        self.bulk(operation, self::value::<K, V, C>)
    }

    /// Sets all `entries`, in order and in one operation. Returns the previous entries of the keys
    /// that had a value.
    ///
    /// Like [`set`](RemoteMap::set) for each entry: a key that occurs twice is set twice and emits
    /// two events.
    pub fn set_all(
        &self,
        entries: impl IntoIterator<Item = (impl EncodeAs<K, C>, impl EncodeAs<V, C>)>,
    ) -> Call<Vec<(K, V)>> {
        let operation = with_keys(encode_entries::<K, V, C>(entries), RemoteOperation::Set);
        self.bulk(operation, self::entries::<K, V, C>)
    }

    /// Sets the value of `key` if it has none. Returns the existing value, or `None` if the new one
    /// was inserted.
    ///
    /// Emits one [`RemoteMapEvent::Insert`] if it was inserted.
    pub fn insert(&self, key: impl EncodeAs<K, C>, value: impl EncodeAs<V, C>) -> Call<Option<V>> {
        let operation =
            with_keys(encode_entries::<K, V, C>([(key, value)]), RemoteOperation::Insert);
        self.bulk(operation, self::value::<K, V, C>)
    }

    /// Inserts the `entries` whose keys have no value, in order and in one operation. Returns the
    /// existing entries of the other keys.
    ///
    /// Like [`insert`](RemoteMap::insert) for each entry: if a key occurs twice, the first value is
    /// inserted.
    pub fn insert_all(
        &self,
        entries: impl IntoIterator<Item = (impl EncodeAs<K, C>, impl EncodeAs<V, C>)>,
    ) -> Call<Vec<(K, V)>> {
        let operation = with_keys(encode_entries::<K, V, C>(entries), RemoteOperation::Insert);
        self.bulk(operation, self::entries::<K, V, C>)
    }

    /// Sets `key` to `value` (the new one) if it has the value `expected` (the old one).
    ///
    /// Returns whether it did. For example, `update_if("ada", 8, 7)` changes 7 to 8.
    /// Values are compared by their encoding. A key without a value never matches. Emits one
    /// [`RemoteMapEvent::Update`] on success.
    pub fn update_if(
        &self,
        key: impl EncodeAs<K, C>,
        value: impl EncodeAs<V, C>,
        expected: impl EncodeAs<V, C>,
    ) -> Call<bool> {
        self.update_from(key, value, to_find::<V, C>(expected))
    }

    /// Sets the value of `key` if the current value still equals `read`, which
    /// [`get_stored`](RemoteMap::get_stored) returned. Returns whether it did.
    ///
    /// This allows any condition on the old value, and a new value computed from it. Values are
    /// compared by their encoding, so a value that was changed and changed back matches. Otherwise
    /// like [`update_if`](RemoteMap::update_if).
    pub fn update_if_unchanged(
        &self,
        key: impl EncodeAs<K, C>,
        value: impl EncodeAs<V, C>,
        read: &StoredValue<V>,
    ) -> Call<bool> {
        self.update_from(key, value, Ok(read.bytes.clone()))
    }

    /// Removes `key`. Returns the removed value.
    ///
    /// If it cannot be decoded, [`ValueError::Removed`] contains its bytes.
    /// Emits one [`RemoteMapEvent::Remove`] if the key had a value.
    pub fn remove(&self, key: impl EncodeAs<K, C>) -> Call<Option<V>> {
        let keys = all_to_find::<K, C>([key]);
        self.bulk(
            keys.map(|keys| (RemoteOperation::Remove(keys.clone()), keys)),
            removed_value::<K, V, C>,
        )
    }

    /// Removes all `keys`, in order and in one operation. Returns the removed entries.
    ///
    /// Like [`remove`](RemoteMap::remove) for each key.
    pub fn remove_all(
        &self,
        keys: impl IntoIterator<Item = impl EncodeAs<K, C>>,
    ) -> Call<Vec<(K, V)>> {
        let keys = all_to_find::<K, C>(keys);
        self.bulk(
            keys.map(|keys| (RemoteOperation::Remove(keys.clone()), keys)),
            removed_entries::<K, V, C>,
        )
    }

    /// Removes `key` if its value equals `expected`. Returns whether it did.
    ///
    /// Values are compared by their encoding. Emits one [`RemoteMapEvent::Remove`] on success.
    pub fn remove_if(&self, key: impl EncodeAs<K, C>, expected: impl EncodeAs<V, C>) -> Call<bool> {
        let entry = entry_to_find::<K, V, C>(key, expected);
        let operation = entry.map(|entry| {
            let (key, expected) = entry.to_bytes();
            RemoteOperation::RemoveIf { key, expected }
        });
        self.command(operation, flag)
    }

    /// Removes `key`. Returns whether it had a value.
    ///
    /// Emits one [`RemoteMapEvent::Remove`] if it had one. For this event the value passes through
    /// the log, unless the handle is [`without_events`](RemoteMap::without_events).
    pub fn delete(&self, key: impl EncodeAs<K, C>) -> Call<bool> {
        let key = to_find::<K, C>(key);
        self.command(key.map(|key| self.deletion([key].into())), had_value)
    }

    /// Removes all `keys`, in order and in one operation. Returns those that had a value.
    ///
    /// Like [`delete`](RemoteMap::delete) for each key.
    pub fn delete_all(&self, keys: impl IntoIterator<Item = impl EncodeAs<K, C>>) -> Call<Vec<K>> {
        let keys = all_to_find::<K, C>(keys);
        self.bulk(keys.map(|keys| (self.deletion(keys.clone()), keys)), keys_with_value::<K, C>)
    }

    /// Removes all entries. Returns how many there were.
    ///
    /// Emits one [`RemoteMapEvent::Clear`], unless the map was empty. The store keeps its row for
    /// the map. O(n) in the store.
    pub fn clear(&self) -> Call<u64> {
        self.command(Ok(RemoteOperation::Clear), count)
    }

    /// Takes over the entries that the external store has under this name, whatever its row
    /// contains.
    ///
    /// Call it when the entries belong to another group or to an earlier group of the same nodes,
    /// after the map was dropped, or after the store was restored from a backup. Until then the
    /// store [refuses](crate::events::Event::RemoteRefused) every operation, except those that were queued
    /// before this call.
    ///
    /// Unless this group has changed the map, the handle must name the codec of the entries: [`Cbor`](crate::Cbor) if a handle
    /// without a codec has written them, and [`Postcard`](crate::codecs::Postcard) if that was in release 0.1.6 or earlier.
    ///
    /// Streams report a [gap](crate::events::Event::Unreported), since the stored entries may differ from those that they have shown.
    ///
    /// The other group must no longer exist: if two groups adopt the entries alternately, the
    /// operations of both take effect. In a group that was [recovered](crate::Node::recover), an
    /// operation takes effect twice if it was executed but its outcome was lost.
    pub fn adopt(&self) -> Call<()> {
        Call::new(self.request(RemoteCommand::Adopt), nothing).with_types(types_of_map::<K, V, C>())
    }

    /// Decodes a change. Returns `None` if it belongs to another collection.
    ///
    /// # Errors
    /// If the key or a value cannot be decoded.
    pub fn event(&self, change: &Change) -> Option<Result<RemoteMapEvent<K, V>, ValueError>> {
        let kind = change.kind_in(self.name())?;
        if let ChangeKind::RemoteMap { change: what, .. } = kind {
            let checked = check_data(self.name(), change.shape.as_ref(), types_of_map::<K, V, C>());
            Some(
                checked
                    .and_then(|()| event::<K, V, C>(what))
                    .map_err(|error| error.in_collection(self.name())),
            )
        } else if let ChangeKind::RemoteFailed { operation, error } = kind {
            Some(Ok(RemoteMapEvent::ApplyFailed { index: *operation, error: error.clone() }))
        } else {
            kind.drops(CollectionKind::RemoteMap).then_some(Ok(RemoteMapEvent::Dropped))
        }
    }

    fn command<R>(
        &self,
        operation: Result<RemoteOperation, EncodeError>,
        decode: Decode<R>,
    ) -> Call<R> {
        let request = operation.map(|operation| self.run(operation));
        Call::encoded(request, decode).with_types(types_of_map::<K, V, C>())
    }

    fn bulk<R>(
        &self,
        operation: Result<(RemoteOperation, Vec<Bytes>), EncodeError>,
        decode: fn(&[Bytes], Answer) -> Result<R, Failure>,
    ) -> Call<R> {
        Call::with_keys(operation.map(|(operation, keys)| (self.run(operation), keys)), decode)
            .with_types(types_of_map::<K, V, C>())
    }

    fn update_from(
        &self,
        key: impl EncodeAs<K, C>,
        value: impl EncodeAs<V, C>,
        expected: Result<Bytes, EncodeError>,
    ) -> Call<bool> {
        let encode = || {
            let (key, value) = encode_entry::<K, V, C>(key, value)?.to_bytes();
            Ok(RemoteOperation::UpdateIf { key, value, expected: expected? })
        };
        self.command(encode(), flag)
    }

    /// Returns the operation that removes keys. It returns the values only if there are to be
    /// events.
    fn deletion(&self, keys: Vec<Bytes>) -> RemoteOperation {
        if self.events { RemoteOperation::Remove(keys) } else { RemoteOperation::Delete(keys) }
    }
}

/// Makes an operation on entries, and returns it with their keys.
fn with_keys(
    entries: Result<Vec<KeyValue>, EncodeError>,
    operation: fn(Vec<(Bytes, Bytes)>) -> RemoteOperation,
) -> Result<(RemoteOperation, Vec<Bytes>), EncodeError> {
    let entries: Vec<(Bytes, Bytes)> = entries?.iter().map(KeyValue::to_bytes).collect();
    let keys = entries.iter().map(|(key, _)| key.clone()).collect();
    Ok((operation(entries), keys))
}

fn event<K, V, C: Codec<K> + Codec<V>>(
    change: &EntryChange,
) -> Result<RemoteMapEvent<K, V>, ValueError> {
    Ok(match change {
        EntryChange::Insert(entry) => {
            let (key, value) = decode_entry::<K, V, C>(entry)?;
            RemoteMapEvent::Insert { key, value }
        }
        EntryChange::Update { old, new } => {
            let (key, new) = decode_entry::<K, V, C>(new)?;
            RemoteMapEvent::Update {
                key,
                old: decode_value::<K, V, C>(old.key(), old.value())?,
                new,
            }
        }
        EntryChange::Remove(entry) => {
            let (key, value) = decode_entry::<K, V, C>(entry)?;
            RemoteMapEvent::Remove { key, value }
        }
        EntryChange::Clear => RemoteMapEvent::Clear,
    })
}
