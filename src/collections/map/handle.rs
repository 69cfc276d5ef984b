//! The handle and the events of a replicated map.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::view::MapView;
use crate::collections::call::{Call, Decode, Types};
use crate::collections::codec::{Codec, DefaultCodec, EncodeError, ValueError};
use crate::collections::collection::{Collection, Handle};
use crate::collections::encode_as::{
    EncodeAs, all_to_find, encode_entries, encode_entry, entry_to_find, to_find,
};
use crate::collections::export::{Export, ImportError};
use crate::collections::handle_basics::handle_basics;
use crate::collections::results::{
    all_entries, all_keys, any_found, count, decode_entry, decode_value, first_value, flag,
    nothing, removed_entries, removed_value, time_left,
};
use crate::collections::shapes::{check_data, types_of_map};
use crate::collections::view_error::ViewError;
use crate::commands::{
    Change, ChangeKind, CollectionCommand, CollectionKind, Contents, EntryChange, Expiry,
    MapCommand, MapQuery, Query,
};
use crate::interface::RequestKind;
use crate::types::Ticks;

/// A replicated map.
///
/// Creating a handle is free, and it may be a constant. Handles with the same name refer to the
/// same map. The first command on a map creates it.
///
/// To change a value by your own rules, such as "a bid must be higher", use [`update`](crate::manual::rules). It retries
/// after a conflict, whereas [`update_if`](Map::update_if) returns `false`.
///
/// - **Changes** take effect at most once and are linearizable. They are atomic unless they exceed
///   [`Config::max_keys`](crate::Config) or [`Config::max_values`](crate::Config). Each method
///   returns a [`Call`], which any node executes as an [`Input::Request`](crate::embedding::Input).
/// - **Reads** of a [`MapView`], which [`Node::map`](crate::Node::map) returns, are local and may
///   lag behind the group. The calls named `read` are linearizable.
/// - **Events**: every node emits an [`Event::Changed`](crate::events::Event) per changed entry.
///   [`event`](Map::event) decodes it.
///
/// Iteration follows insertion order, which is the same on all nodes. An update keeps the position
/// of an entry. Keys and values are compared by their encoding.
///
/// The costs below are for a map of *n* entries and a call on *m* of them, without comparing and
/// copying keys and values.
///
/// ```
/// use hamok::{Cluster, Map};
///
/// const SCORES: Map<String, u64> = Map::new("scores");
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = Cluster::new(3)?;
/// let previous = cluster.call(SCORES.set("alice", 7))?;
/// assert_eq!(previous, None);
/// assert_eq!(cluster.node(1).map(&SCORES).get("alice")?, Some(7));
/// # Ok(())
/// # }
/// ```
pub struct Map<K, V, C = DefaultCodec> {
    handle: Handle,
    /// When written entries expire. `None`: depends on the operation.
    pub(crate) expiry: Option<Expiry>,
    /// See [`Map::renews_unchanged`].
    pub(crate) renews_unchanged: Option<bool>,
    types: Types<K, V, C>,
}

/// A change to a map.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum MapEvent<K, V> {
    /// A new entry was added at the end.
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
    /// An entry was removed because it has [expired](Map::expires_after), or because its
    /// [process](Map::owned) or [lease](Map::owned_by) has ended.
    Expired {
        /// The key.
        key: K,
        /// The removed value.
        value: V,
    },
    /// All entries were removed at once. Clearing an empty map emits no event.
    Clear,
    /// The map was dropped, with its entries.
    Dropped,
}

handle_basics!(Map<K, V, C>, "map", expiry: None, renews_unchanged: None);

impl<K, V, C> Map<K, V, C> {
    /// Removes all entries. Returns how many there were.
    ///
    /// Emits one [`MapEvent::Clear`], unless the map was empty. O(1); the memory is released
    /// incrementally in later steps.
    pub fn clear(&self) -> Call<u64> {
        self.handle.call(Ok(CollectionCommand::Map(MapCommand::Clear)), count)
    }

    /// Reads the number of entries, linearizably. O(1).
    pub fn read_len(&self) -> Call<u64> {
        let query = Query::Map { name: self.handle.to_name(), query: MapQuery::Len };
        Call::new(self.handle.request(RequestKind::Read(query)), count)
    }
}

impl<K, V, C: Codec<K> + Codec<V>> Map<K, V, C> {
    /// Sets the value of `key`. Returns the previous value.
    ///
    /// Emits [`MapEvent::Insert`] or [`MapEvent::Update`], also if the values are equal. O(log n).
    pub fn set(&self, key: impl EncodeAs<K, C>, value: impl EncodeAs<V, C>) -> Call<Option<V>> {
        let entry = encode_entry::<K, V, C>(key, value);
        self.write(entry.map(|entry| MapCommand::Set([entry].into())), first_value::<K, V, C>)
    }

    /// Like [`set`](Map::set), for a value of which only the latest one matters, such as a cursor.
    ///
    /// While the call waits on a [client](crate::manual::clients#values-that-change-often), the next one for the same key
    /// replaces it. It then fails with [`NotExecuted::Replaced`](crate::NotExecuted). On a member and in a transaction,
    /// it is an ordinary `set`.
    ///
    /// The new call goes last. The old one never runs, even if the new one fails. A call between the two that uses
    /// the key prevents the replacement: a read, a write, a condition or a follow. So do `sync`, and commands on
    /// schedules, leases and the process.
    ///
    /// These calls leave a quarter of the client's window of commands free, so another command is usually sent at
    /// once.
    pub fn set_latest(
        &self,
        key: impl EncodeAs<K, C>,
        value: impl EncodeAs<V, C>,
    ) -> Call<Option<V>> {
        let mut call = self.set(key, value);
        if let Ok(request) = &mut call.request {
            request.is_replaceable = true;
        }
        call
    }

    /// Sets all `entries`, in order. Returns the previous entries of the keys that had a value.
    ///
    /// Like [`set`](Map::set) for each entry: a key that occurs twice is set twice and emits two
    /// events. O(m log n).
    pub fn set_all(
        &self,
        entries: impl IntoIterator<Item = (impl EncodeAs<K, C>, impl EncodeAs<V, C>)>,
    ) -> Call<Vec<(K, V)>> {
        let entries = encode_entries::<K, V, C>(entries);
        self.write(entries.map(|entries| MapCommand::Set(entries.into())), all_entries::<K, V, C>)
    }

    /// Sets the value of `key` if it has none. Returns the existing value, or `None` if the new one
    /// was inserted.
    ///
    /// Emits one [`MapEvent::Insert`] if it was inserted. O(log n).
    pub fn insert(&self, key: impl EncodeAs<K, C>, value: impl EncodeAs<V, C>) -> Call<Option<V>> {
        let entry = encode_entry::<K, V, C>(key, value);
        self.write(entry.map(|entry| MapCommand::Insert([entry].into())), first_value::<K, V, C>)
    }

    /// Inserts the `entries` whose keys have no value, in order. Returns the existing entries of
    /// the other keys.
    ///
    /// Like [`insert`](Map::insert) for each entry: if a key occurs twice, the first value is
    /// inserted. O(m log n).
    pub fn insert_all(
        &self,
        entries: impl IntoIterator<Item = (impl EncodeAs<K, C>, impl EncodeAs<V, C>)>,
    ) -> Call<Vec<(K, V)>> {
        let entries = encode_entries::<K, V, C>(entries);
        self.write(
            entries.map(|entries| MapCommand::Insert(entries.into())),
            all_entries::<K, V, C>,
        )
    }

    /// Sets `key` to `value` (the new one) if it has the value `expected` (the old one).
    ///
    /// Returns whether it did. Values are compared by their encoding.
    /// One that an [earlier version of the
    /// type](crate::manual::changing_types) has stored matches, too. A key without a value never
    /// matches. Emits one [`MapEvent::Update`] on success. O(log n).
    ///
    /// ```
    /// # use hamok::{Cluster, Map};
    /// # const SCORES: Map<String, u64> = Map::new("scores");
    /// # let mut cluster = Cluster::new(1)?;
    /// let (old, new) = (7, 8);
    /// cluster.call(SCORES.set("ada", old))?;
    /// assert!(cluster.call(SCORES.update_if("ada", new, old))?);
    /// assert_eq!(cluster.call(SCORES.read("ada"))?, Some(new));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn update_if(
        &self,
        key: impl EncodeAs<K, C>,
        value: impl EncodeAs<V, C>,
        expected: impl EncodeAs<V, C>,
    ) -> Call<bool> {
        let encode = || {
            let entry = encode_entry::<K, V, C>(key, value)?;
            Ok(MapCommand::UpdateIf { entry, expected: to_find::<V, C>(expected)? })
        };
        self.write(encode(), flag)
    }

    /// Sets the value of `key` if the value in `view` satisfies `predicate`. Returns whether it
    /// did.
    ///
    /// The predicate runs only here. The change then takes effect only if the group still has the
    /// same version of the entry as `view`. Returns `Ok(None)` if the predicate is false or the key
    /// has no value in `view`, which may lag behind the group; call [`sync`](crate::sync) first to
    /// avoid that. Otherwise like [`update_if`](Map::update_if).
    ///
    /// Setting the entry to an equal value creates a new version.
    ///
    /// ```
    /// use hamok::{Cluster, Map};
    ///
    /// const HIGH_SCORES: Map<String, u64> = Map::new("high scores");
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let mut cluster = Cluster::new(3)?;
    /// cluster.call(HIGH_SCORES.set("alice", 7))?;
    ///
    /// let view = cluster.node(1).map(&HIGH_SCORES);
    /// if let Some(call) = HIGH_SCORES.update_if_by(view, "alice", 9, |old| *old < 9)? {
    ///     assert!(cluster.call(call)?);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the key or the value cannot be encoded, the value in `view` cannot be decoded, or the
    /// name belongs to a collection of another kind.
    pub fn update_if_by(
        &self,
        view: MapView<'_, K, V, C>,
        key: impl EncodeAs<K, C>,
        value: impl EncodeAs<V, C>,
        predicate: impl FnOnce(&V) -> bool,
    ) -> Result<Option<Call<bool>>, ViewError> {
        let entry = encode_entry::<K, V, C>(key, value)?;
        view.check()?;
        let Some(slot) = view.slot(entry.key())? else { return Ok(None) };
        let version = slot.version;
        if !predicate(&view.value(&slot)?) {
            return Ok(None);
        }
        Ok(Some(self.write(Ok(MapCommand::UpdateIfVersion { entry, version }), flag)))
    }

    /// Removes `key`. Returns the removed value.
    ///
    /// If it cannot be decoded, [`ValueError::Removed`] contains its bytes.
    /// The other entries keep their order. Emits one [`MapEvent::Remove`] if the key had a value.
    /// O(log n).
    pub fn remove(&self, key: impl EncodeAs<K, C>) -> Call<Option<V>> {
        let key = to_find::<K, C>(key);
        self.command(key.map(|key| MapCommand::Remove([key].into())), removed_value::<K, V, C>)
    }

    /// Removes all `keys`, in order. Returns the removed entries.
    ///
    /// Like [`remove`](Map::remove) for each key. O(m log n).
    pub fn remove_all(
        &self,
        keys: impl IntoIterator<Item = impl EncodeAs<K, C>>,
    ) -> Call<Vec<(K, V)>> {
        let keys = all_to_find::<K, C>(keys);
        self.command(keys.map(|keys| MapCommand::Remove(keys.into())), removed_entries::<K, V, C>)
    }

    /// Removes `key` if its value equals `expected`. Returns whether it did.
    ///
    /// Values are compared by their encoding. Emits one [`MapEvent::Remove`] on success. O(log n).
    pub fn remove_if(&self, key: impl EncodeAs<K, C>, expected: impl EncodeAs<V, C>) -> Call<bool> {
        let entry = entry_to_find::<K, V, C>(key, expected);
        self.command(entry.map(MapCommand::RemoveIf), flag)
    }

    /// Removes `key`. Returns whether it had a value.
    ///
    /// Like [`remove`](Map::remove), but the reply does not contain the value. O(log n).
    pub fn delete(&self, key: impl EncodeAs<K, C>) -> Call<bool> {
        let key = to_find::<K, C>(key);
        self.command(key.map(|key| MapCommand::Delete([key].into())), any_found)
    }

    /// Removes all `keys`, in order. Returns those that had a value.
    ///
    /// Like [`remove_all`](Map::remove_all), but the reply does not contain the values. O(m log n).
    pub fn delete_all(&self, keys: impl IntoIterator<Item = impl EncodeAs<K, C>>) -> Call<Vec<K>> {
        let keys = all_to_find::<K, C>(keys);
        self.command(keys.map(|keys| MapCommand::Delete(keys.into())), all_keys::<K, C>)
    }

    /// Creates the map with these entries, in order, if it does not exist. Returns whether it was
    /// created.
    ///
    /// An existing map is not changed, even if it is empty. So if several nodes call this at
    /// startup, one of them creates the map, and removed entries do not come back after a restart.
    /// Emits one [`MapEvent::Insert`] per entry. O(m log n).
    pub fn create(
        &self,
        initial: impl IntoIterator<Item = (impl EncodeAs<K, C>, impl EncodeAs<V, C>)>,
    ) -> Call<bool> {
        let entries = encode_entries::<K, V, C>(initial);
        let contents = entries.map(|entries| match self.expiry {
            Some(expiry) => {
                Contents::ExpiringMap(entries.into_iter().map(|entry| (entry, expiry)).collect())
            }
            None => Contents::Map(entries),
        });
        self.call(contents.map(CollectionCommand::Create), flag)
    }

    /// Replaces all entries by those of an export, atomically. Entries that expire have the time left
    /// that they had when they were exported.
    ///
    /// With `events`, emits a [`MapEvent::Clear`] and a [`MapEvent::Insert`] per entry; without, no
    /// event. O(m log n).
    ///
    /// # Errors
    /// If the export is not of a map, or contains other types.
    pub fn import(&self, export: &Export, events: bool) -> Result<Call<()>, ImportError> {
        let contents = export.contents(CollectionKind::Map, types_of_map::<K, V, C>())?;
        Ok(self.call(Ok(CollectionCommand::Import { contents, events }), nothing))
    }

    /// Reads the value of `key`, linearizably. O(log n).
    pub fn read(&self, key: impl EncodeAs<K, C>) -> Call<Option<V>> {
        let key = to_find::<K, C>(key);
        self.query(key.map(|key| MapQuery::Get([key].into())), first_value::<K, V, C>)
    }

    /// Reads whether `key` has an entry, and if so, the time until its deadline. Only for the command `hamok`.
    #[doc(hidden)]
    pub fn read_time_left(&self, key: impl EncodeAs<K, C>) -> Call<Option<Option<Ticks>>> {
        self.query(to_find::<K, C>(key).map(MapQuery::TimeLeft), time_left)
    }

    /// Reads the entries of `keys` at one point in time, linearizably. Returns those that have a
    /// value, in the order of `keys`. O(m log n).
    pub fn read_all(
        &self,
        keys: impl IntoIterator<Item = impl EncodeAs<K, C>>,
    ) -> Call<Vec<(K, V)>> {
        let keys = all_to_find::<K, C>(keys);
        self.query(keys.map(MapQuery::Get), all_entries::<K, V, C>)
    }

    /// Decodes a change. Returns `None` if it belongs to another collection.
    ///
    /// # Errors
    /// If the key or a value cannot be decoded.
    pub fn event(&self, change: &Change) -> Option<Result<MapEvent<K, V>, ValueError>> {
        let kind = change.kind_in(self.name())?;
        let checked = || check_data(self.name(), change.shape.as_ref(), types_of_map::<K, V, C>());
        let decoded = if let ChangeKind::Map(EntryChange::Clear) = kind {
            Ok(MapEvent::Clear)
        } else if let ChangeKind::Map(change) = kind {
            checked().and_then(|()| event::<K, V, C>(change))
        } else if let ChangeKind::Expired(entry) = kind {
            let entry = checked().and_then(|()| decode_entry::<K, V, C>(entry));
            entry.map(|(key, value)| MapEvent::Expired { key, value })
        } else {
            return kind.drops(CollectionKind::Map).then_some(Ok(MapEvent::Dropped));
        };
        Some(decoded.map_err(|error| error.in_collection(self.name())))
    }

    fn command<R>(&self, command: Result<MapCommand, EncodeError>, decode: Decode<R>) -> Call<R> {
        self.call(command.map(CollectionCommand::Map), decode)
    }

    /// Creates a call that writes entries.
    pub(super) fn write<R>(
        &self,
        command: Result<MapCommand, EncodeError>,
        decode: Decode<R>,
    ) -> Call<R> {
        let command = command.map(|command| match self.expiry {
            Some(expiry) => CollectionCommand::ExpiringMap { expiry, command },
            None => CollectionCommand::Map(command),
        });
        self.call(command, decode)
    }

    pub(super) fn call<R>(
        &self,
        command: Result<CollectionCommand, EncodeError>,
        decode: Decode<R>,
    ) -> Call<R> {
        self.handle.call(command, decode).with_types(types_of_map::<K, V, C>())
    }

    pub(super) fn query<R>(
        &self,
        query: Result<MapQuery, EncodeError>,
        decode: Decode<R>,
    ) -> Call<R> {
        let request = query.map(|query| {
            let query = Query::Map { name: self.handle.to_name(), query };
            self.handle.request(RequestKind::Read(query))
        });
        Call::encoded(request, decode).with_types(types_of_map::<K, V, C>())
    }
}

fn event<K, V, C: Codec<K> + Codec<V>>(change: &EntryChange) -> Result<MapEvent<K, V>, ValueError> {
    Ok(match change {
        EntryChange::Insert(entry) => {
            let (key, value) = decode_entry::<K, V, C>(entry)?;
            MapEvent::Insert { key, value }
        }
        EntryChange::Update { old, new } => {
            let (key, new) = decode_entry::<K, V, C>(new)?;
            MapEvent::Update { key, old: decode_value::<K, V, C>(old.key(), old.value())?, new }
        }
        EntryChange::Remove(entry) => {
            let (key, value) = decode_entry::<K, V, C>(entry)?;
            MapEvent::Remove { key, value }
        }
        EntryChange::Clear => MapEvent::Clear,
    })
}

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString};
    use alloc::vec;

    use super::*;
    use crate::collections::call::Failure;
    use crate::collections::testing::{Group, text};
    use crate::commands::Refusal;
    use crate::commands::{Answer, AnswerData};
    use crate::interface::Reply;
    use crate::interface::{CommandId, NotExecuted, Outcome, RequestKind, Unknown};
    use crate::types::NameTooLong;
    use crate::types::{Index, KeyValue, RequestId, Sequence, SessionId, Ticks};

    const SCORES: Map<String, u64> = Map::new("scores");

    fn view<'a, K, V, C>(group: &'a Group, map: &Map<K, V, C>) -> MapView<'a, K, V, C> {
        MapView::new(group.collection(map.name()), 0)
    }

    #[test]
    fn every_method_has_its_typed_result() {
        let group = &mut Group::new();
        let alice = || text("alice");
        assert_eq!(group.run(SCORES.set(alice(), 0)), Ok(None));
        assert_eq!(group.run(SCORES.set(alice(), 7)), Ok(Some(0)));
        let more = SCORES.set_all([(text(""), 1), (alice(), 8)]);
        assert_eq!(group.run(more), Ok(vec![(alice(), 7)]));
        assert_eq!(group.run(SCORES.insert(alice(), 9)), Ok(Some(8)));
        let more = SCORES.insert_all([("alice", 9), ("bob", 0)]);
        assert_eq!(group.run(more), Ok(vec![(alice(), 8)]));
        assert_eq!(group.run(SCORES.update_if(text("bob"), 2, 0)), Ok(true));
        assert_eq!(group.run(SCORES.update_if(text("bob"), 3, 0)), Ok(false));
        assert_eq!(group.run(SCORES.read(text("bob"))), Ok(Some(2)));
        assert_eq!(group.run(SCORES.read(text("eve"))), Ok(None));
        let all = SCORES.read_all([text("bob"), text("eve"), text("")]);
        assert_eq!(group.run(all), Ok(vec![(text("bob"), 2), (text(""), 1)]));
        assert_eq!(group.run(SCORES.read_len()), Ok(3));
        assert_eq!(group.run(SCORES.remove_if(text("bob"), 0)), Ok(false));
        assert_eq!(group.run(SCORES.remove_if(text("bob"), 2)), Ok(true));
        assert_eq!(group.run(SCORES.remove(text("bob"))), Ok(None));
        assert_eq!(group.run(SCORES.remove(alice())), Ok(Some(8)));
        assert_eq!(group.run(SCORES.delete(text(""))), Ok(true));
        assert_eq!(group.run(SCORES.delete(text(""))), Ok(false));
        group.run(SCORES.set_all([(text("a"), 1), (text("b"), 2), (text("c"), 3)])).unwrap();
        let keys = [text("c"), text("x")];
        assert_eq!(group.run(SCORES.remove_all(&keys)), Ok(vec![(text("c"), 3)]));
        assert_eq!(group.run(SCORES.delete_all([text("b")])), Ok(vec![text("b")]));
        assert_eq!(group.run(SCORES.clear()), Ok(1));
        assert_eq!(group.run(SCORES.clear()), Ok(0));
    }

    #[test]
    fn calls_about_no_map_have_theirs() {
        let group = &mut Group::new();
        assert_eq!(group.run(crate::sync()), Ok(()));
        assert_eq!(group.run(crate::embedding::open_session()), Ok(SessionId::new(Index::new(2))));
    }

    #[test]
    fn the_view_reads_what_the_group_wrote_in_insertion_order() {
        let group = &mut Group::new();
        assert!(view(group, &SCORES).is_empty());
        assert_eq!(view(group, &SCORES).get(text("b")), Ok(None));
        let entries = [(text("b"), 0), (text(""), 2), (text("a"), 1)];
        group.run(SCORES.set_all(entries.clone())).unwrap();
        group.run(SCORES.set(text("b"), 5)).unwrap();
        let view = view(group, &SCORES);
        assert_eq!((view.len(), view.is_empty()), (3, false));
        assert_eq!(view.get(text("b")), Ok(Some(5)));
        assert_eq!(view.contains_key(text("")), Ok(true));
        assert_eq!(view.contains_key(text("c")), Ok(false));
        let asked = [text("a"), text("c"), text("b")];
        assert_eq!(view.get_all(&asked), Ok(vec![(text("a"), 1), (text("b"), 5)]));
        let keys: Result<Vec<_>, _> = view.keys().collect();
        assert_eq!(keys, Ok(vec![text("b"), text(""), text("a")]));
        let values: Result<Vec<_>, _> = view.values().rev().collect();
        assert_eq!(values, Ok(vec![1, 2, 5]));
        assert_eq!(view.iter().next(), Some(Ok((text("b"), 5))));
        assert_eq!(view.iter().count(), 3);
    }

    #[test]
    fn update_if_by_is_conditional_on_the_version_read() {
        let group = &mut Group::new();
        let key = text("k");
        let held = |group: &Group, least| {
            SCORES.update_if_by(view(group, &SCORES), &key, 9, |value| *value >= least).unwrap()
        };
        assert!(held(group, 0).is_none(), "no value");
        group.run(SCORES.set(&key, 5)).unwrap();
        assert!(held(group, 6).is_none(), "predicate false");
        let [first, second] = [held(group, 5).unwrap(), held(group, 5).unwrap()];
        assert_eq!(group.run(first), Ok(true));
        assert_eq!(group.run(second), Ok(false), "written since");
        let stale = held(group, 9).unwrap();
        group.run(SCORES.set(&key, 9)).unwrap();
        assert_eq!(group.run(stale), Ok(false), "written since, though equal");
    }

    #[test]
    fn events_are_typed_and_told_apart_by_name() {
        let group = &mut Group::new();
        let other: Map<String, u64> = Map::named(text("other")).unwrap();
        let events = |group: &Group| -> Vec<MapEvent<String, u64>> {
            assert!(group.changes.iter().all(|change| other.event(change).is_none()));
            group.changes.iter().map(|change| SCORES.event(change).unwrap().unwrap()).collect()
        };
        let a = || text("a");
        group.run(SCORES.set_all([(a(), 0), (a(), 0)])).unwrap();
        let insert = MapEvent::Insert { key: a(), value: 0 };
        assert_eq!(events(group), [insert, MapEvent::Update { key: a(), old: 0, new: 0 }]);
        group.run(SCORES.delete(a())).unwrap();
        assert_eq!(events(group), [MapEvent::Remove { key: a(), value: 0 }]);
        group.run(SCORES.clear()).unwrap();
        assert_eq!(events(group), []);
        group.run(SCORES.set(a(), 1)).unwrap();
        group.run(SCORES.clear()).unwrap();
        assert_eq!(events(group), [MapEvent::Clear]);
    }

    #[test]
    fn what_does_not_decode_is_an_error_of_the_reader() {
        let group = &mut Group::new();
        let wide: Map<String, u64> = Map::new("m");
        let narrow: Map<String, u8> = Map::new("m");
        group.run(wide.set(text("k"), 300)).unwrap();
        let change = group.changes[0].clone();
        let error = ValueError::Mismatch { reason: "invalid value, expected u8".into() };
        let error = error.at_key(&r#""k""#).in_collection("m");
        assert_eq!(narrow.event(&change), Some(Err(error.clone())));
        assert_eq!(view(group, &narrow).get(text("k")), Err(ViewError::Value(error.clone())));
        assert_eq!(view(group, &narrow).contains_key(text("k")), Ok(true));
        assert_eq!(view(group, &narrow).keys().next(), Some(Ok(text("k"))));
        let read = narrow.read(text("k"));
        assert_eq!(group.run(read), Err(Failure::Value(error.clone())));
        let held = narrow.update_if_by(view(group, &narrow), text("k"), 1, |_| true);
        assert_eq!(held.err(), Some(ViewError::Value(error)));
    }

    #[test]
    fn what_does_not_encode_asks_for_nothing() {
        struct Even;

        impl Codec<u8> for Even {
            fn encode(value: &u8) -> Result<Vec<u8>, EncodeError> {
                if value.is_multiple_of(2) {
                    Ok([*value].into())
                } else {
                    Err(EncodeError::Unencodable)
                }
            }

            fn decode(bytes: &[u8]) -> Result<u8, ValueError> {
                bytes.first().copied().ok_or(ValueError::Malformed)
            }
        }

        let map: Map<u8, u8, Even> = Map::new("even");
        let group = &mut Group::new();
        assert_eq!(group.run(map.set(2, 4)), Ok(None));
        assert_eq!(view(group, &map).get(2), Ok(Some(4)));
        let odd = EncodeError::Unencodable;
        assert_eq!(group.run(map.set(1, 4)), Err(Failure::Encode(odd)));
        assert_eq!(group.run(map.set(2, 1)), Err(Failure::Encode(odd)));
        assert_eq!(group.run(map.remove_all([2, 1])), Err(Failure::Encode(odd)));
        let timed = map.update_if(2, 4, 1).with_timeout(Ticks::new(5));
        assert_eq!(timed.into_parts().err(), Some(odd));
        assert_eq!(view(group, &map).get(1), Err(ViewError::Encode(odd)));
    }

    #[test]
    fn a_ticket_tells_why_there_is_no_result() {
        let window = Refusal::OutsideWindow { window: 1 };
        let answer = |content| Outcome::Done { index: Index::new(3), answer: Answer(content) };
        let refused = Outcome::Refused { index: Index::new(3), reason: window };
        let entry = || KeyValue::new(&[0], &[0]);
        let cases = [
            (refused, Failure::Refused(window)),
            (Outcome::NotExecuted(NotExecuted::Busy), Failure::NotExecuted(NotExecuted::Busy)),
            (Outcome::Unknown(Unknown::TimedOut), Failure::Unknown(Unknown::TimedOut)),
            (answer(AnswerData::Nothing), Failure::WrongReply),
            (answer(AnswerData::Flag(true)), Failure::WrongReply),
            (answer(AnswerData::Entries(vec![entry(), entry()].into())), Failure::WrongReply),
        ];
        for (outcome, failure) in cases {
            let (_, ticket) = SCORES.set(text("k"), 1).into_parts().expect("it encodes");
            let shown = outcome.to_string();
            let reply = Reply { id: RequestId::new(1), outcome };
            assert_eq!(ticket.redeem(reply), Err(failure), "{shown}");
        }
    }

    #[test]
    fn a_call_carries_its_time_out_and_its_place() {
        let session = SessionId::new(Index::new(4));
        let [low, high] = [Sequence::new(1), Sequence::new(2)];
        let call = SCORES.clear().with_timeout(Ticks::new(9)).in_session(session, high, low);
        let (request, _) = call.into_parts().expect("it encodes");
        assert_eq!(request.timeout, Some(Ticks::new(9)));
        let RequestKind::Command { id: place, .. } = *request.kind else { panic!("{request:?}") };
        assert_eq!(place, Some(CommandId { session, sequence: high, answered_below: low }));
    }

    #[test]
    fn a_handle_has_a_time_out_for_all_its_calls() {
        const HASTY: Map<u8, u8> = Map::new("m").with_timeout(Ticks::new(7));
        let timeout = |call: Call<u64>| call.into_parts().expect("it encodes").0.timeout;
        assert_eq!(timeout(HASTY.clear()), Some(Ticks::new(7)));
        assert_eq!(timeout(HASTY.clone().read_len()), Some(Ticks::new(7)));
        assert_eq!(
            HASTY.drop_collection().into_parts().expect("it encodes").0.timeout,
            Some(Ticks::new(7))
        );
        assert_eq!(timeout(HASTY.clear().with_timeout(Ticks::new(9))), Some(Ticks::new(9)));
        assert_eq!(timeout(SCORES.clear()), None);
    }

    #[test]
    fn initial_entries_come_in_once() {
        let group = &mut Group::new();
        let create = || SCORES.create([(text("a"), 1), (text(""), 0)]);
        assert_eq!(group.run(create()), Ok(true));
        assert_eq!(group.run(SCORES.clear()), Ok(2));
        assert_eq!(group.run(create()), Ok(false));
        assert!(view(group, &SCORES).is_empty());
        assert!(group.changes.is_empty());
    }

    #[test]
    fn an_export_is_the_same_map_again() {
        let group = &mut Group::new();
        group.run(SCORES.set_all([(text("b"), 1), (text(""), 0), (text("a"), 2)])).unwrap();
        group.run(SCORES.remove(text("b"))).unwrap();
        let export = Export::decode(&view(group, &SCORES).export().unwrap().encode()).unwrap();
        let copy: Map<String, u64> = Map::new("copy");
        group.run(copy.set(text("old"), 9)).unwrap();
        group.run(copy.import(&export, true).unwrap()).unwrap();
        let reported = group.changes.iter().map(|change| copy.event(change).unwrap().unwrap());
        let insert = |key, value| MapEvent::Insert { key: text(key), value };
        assert_eq!(reported.collect::<Vec<_>>(), [MapEvent::Clear, insert("", 0), insert("a", 2)]);
        assert_eq!(view(group, &copy).export().as_ref(), Ok(&export));
        group.run(copy.import(&export, false).unwrap()).unwrap();
        assert!(group.changes.is_empty());
        let jobs: crate::Queue<u8> = crate::Queue::new("jobs");
        let actual = CollectionKind::Map;
        assert_eq!(jobs.import(&export, true).err(), Some(ImportError::WrongKind { actual }));
    }

    #[test]
    fn a_name_in_use_as_another_kind_is_refused() {
        let group = &mut Group::new();
        let jobs: crate::Queue<u8> = crate::Queue::new("m");
        let map: Map<u8, u8> = Map::new("m");
        group.run(jobs.push(1)).unwrap();
        let actual = CollectionKind::Queue;
        let refused = Failure::Refused(Refusal::WrongKind { actual });
        assert_eq!(group.run(map.set(1, 1)).err(), Some(refused.clone()));
        assert_eq!(group.run(map.read_len()).err(), Some(refused.clone()));
        assert_eq!(group.run(map.ready()).err(), Some(refused.clone()));
        assert_eq!(group.run(map.create([(1, 1)])).err(), Some(refused.clone()));
        assert_eq!(group.run(map.drop_collection()).err(), Some(refused));
        let view = view(group, &map);
        assert_eq!((view.len(), view.iter().count()), (0, 0));
        assert_eq!(view.get(1), Err(ViewError::WrongKind { actual }));
        assert_eq!(view.contains_key(1), Err(ViewError::WrongKind { actual }));
        assert_eq!(view.export(), Err(ViewError::WrongKind { actual }));
        assert_eq!(group.run(jobs.pop()), Ok(Some(1)), "nothing has changed");
    }

    #[test]
    fn names_are_bounded() {
        assert!(Map::<u8, u8>::named("n".repeat(255)).is_ok());
        let error = Map::<u8, u8>::named("n".repeat(256)).err();
        assert_eq!(error, Some(NameTooLong { bytes: 256 }));
    }
}
