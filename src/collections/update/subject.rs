//! What an update reads and writes: one entry of a map, or the fields of a record's struct.

use alloc::format;
use alloc::vec::Vec;
use core::any::TypeId;

use crate::collections::call::{Call, Failure};
use crate::collections::codec::{Cbor, EncodeError};
use crate::collections::collection::{Collection, Handle};
use crate::collections::encode_as::EncodeAs;
use crate::collections::lock::handle::Lock;
use crate::collections::record::state::in_written_order;
use crate::collections::results::entries;
use crate::collections::view_error::ViewError;
use crate::commands::{Answer, CollectionKind, Expiry, MapQuery, Query, RecordQuery};
use crate::interface::{ExpectedTypes, RequestKind};
use crate::tables::CollectionRef;
use crate::types::{Bytes, HandleTypes, KeyValue, Ticks};

/// A collection whose values a function can [update](crate::manual::rules): a [`Map`](crate::Map) or a [`Record`](crate::Record).
///
/// | collection | key | the function gets `None` if | `None` removes |
/// |---|---|---|---|
/// | `Map<K, V>` | a `K` | the key has no value | the entry |
/// | [`MapWindow<K, V>`](crate::Map::in_window) | a `K` | the key has no value | the entry |
/// | `Record<T>` | `()` | no field of `T` has a value | the fields of `T` |
///
/// An entry in CBOR [keeps the fields](crate::Cbor#unknown-fields) that `V` lacks.
///
/// A record keeps the fields that `T` lacks, even if the function removes all others. Only its changed fields emit events.
/// `T` can have up to 511 fields. If the function changes a field that is stored under an `alias`, the update writes it
/// under both names. So a version that only knows the alias still reads it.
pub trait Updatable: Collection + 'static {
    /// What selects a value.
    type Key;
    /// What the function changes.
    type Value;
    /// The codec of the key.
    type Codec;

    #[doc(hidden)]
    fn subject(&self, key: impl EncodeAs<Self::Key, Self::Codec>) -> Result<Subject, EncodeError>;

    /// `state` is not empty.
    #[doc(hidden)]
    fn decode_state(subject: &Subject, state: &State) -> Result<Self::Value, ViewError>;

    #[doc(hidden)]
    fn encode_state(subject: &Subject, value: &Self::Value) -> Result<State, EncodeError>;

    /// Returns what to store for the value that a function has left. It fails if the type could not read that.
    ///
    /// What the function has not changed keeps its bytes. They may have fields that only a newer program knows.
    #[doc(hidden)]
    fn state_to_store(subject: &Subject, edit: Edit<'_>) -> Result<State, EncodeError>;
}

/// What a function has done to a value.
#[derive(Debug)]
pub struct Edit<'a> {
    pub(crate) stored: &'a State,
    /// The encoding of the value that the function has got. It differs from `stored` if another program has written that.
    pub(crate) before: &'a State,
    pub(crate) after: State,
}

/// The keys of an update, and the handle through which it is made.
#[derive(Clone, Debug)]
pub struct Subject {
    pub(crate) handle: Handle,
    pub(crate) handle_type: TypeId,
    pub(crate) kind: CollectionKind,
    pub(crate) keys: Vec<Bytes>,
    /// When an entry ends that the update creates.
    pub(crate) expiry_of_new: Expiry,
    /// When an existing entry ends that the update writes.
    pub(crate) expiry_of_existing: Expiry,
    /// Whether the update also writes an entry that it leaves unchanged.
    pub(crate) renews_unchanged: bool,
    /// The types that the group compares.
    pub(crate) types: HandleTypes,
}

/// The entries of a [`Subject`] that have a value, in the order in which they were last written.
#[derive(Clone, Debug, Default)]
pub struct State(pub(crate) Vec<KeyValue>);

impl Subject {
    /// Returns the name of the collection.
    #[must_use]
    pub fn name(&self) -> &str {
        self.handle.as_str()
    }

    /// Returns the encoded key. That of a record is empty.
    #[must_use]
    pub fn key(&self) -> &[u8] {
        if self.kind == CollectionKind::Map { &self.keys[0] } else { &[] }
    }

    /// Returns whether updates of the same key have equal handles, so that they may share a batch.
    #[must_use]
    pub fn has_equal_handle(&self, other: &Self) -> bool {
        self.handle_type == other.handle_type
            && self.expiry_of_new == other.expiry_of_new
            && self.expiry_of_existing == other.expiry_of_existing
            && self.renews_unchanged == other.renews_unchanged
    }

    /// Returns the key of the map, or the fields of the record.
    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.keys.iter()
    }

    /// Returns the timeout of the handle, unless it is the default.
    #[must_use]
    pub fn timeout(&self) -> Option<Ticks> {
        self.handle.timeout()
    }

    /// Returns the linearizable read of the state.
    pub fn read(&self) -> Call<State> {
        let name = self.handle.to_name();
        let keys = self.keys.clone();
        let query = if self.kind == CollectionKind::Map {
            Query::Map { name, query: MapQuery::Get(keys) }
        } else {
            Query::Record { name, query: RecordQuery::Get(keys) }
        };

        let mut request = self.handle.request(RequestKind::Read(query));
        request.types = ExpectedTypes::OfHandle(Some(self.types));
        Call::new(request, State::of_answer)
    }

    /// Like [`read`](Subject::read), but a client does not wait for its earlier commands. In its turn, it keeps renewing its place, and
    /// other processes wait.
    pub fn read_in_turn(&self) -> Call<State> {
        self.read().overtaking()
    }

    /// Returns the state in a local copy. It is only a guess: the commit or a read also checks the kind and the types.
    pub(crate) fn find(&self, collection: Option<CollectionRef<'_>>) -> State {
        let Some(collection) = collection.filter(|found| found.kind() == self.kind) else {
            return State::default();
        };
        State(in_written_order(collection, &self.keys))
    }

    /// Returns the lock with which processes of release 0.1.5 take turns.
    #[must_use]
    pub fn turns(&self) -> Lock<(), Cbor> {
        Lock::named(format!("\0turn {}", self.hash())).expect("the name is short")
    }

    /// Keys with the same hash only share their turns. `js/src/updates/queue.ts` computes the same one.
    pub(super) fn hash(&self) -> u32 {
        // FNV-1a, which needs no library in TypeScript.
        let mut hash: u32 = 0x811c_9dc5;
        for byte in self.name().as_bytes().iter().chain(self.key()) {
            hash = (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193);
        }
        hash
    }
}

// The order only matters while a record has a field under two names, and then one of the values changes with it.
impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        let has = |entry: &KeyValue| other.get(entry.key()) == Some(entry);
        self.0 == other.0 || (self.0.len() == other.0.len() && self.0.iter().all(has))
    }
}

impl Eq for State {}

impl State {
    fn of_answer(answer: Answer) -> Result<Self, Failure> {
        entries(answer).map(Self)
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&KeyValue> {
        self.0.iter().find(|entry| entry.key() == key)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0.iter().map(KeyValue::len_u64).sum()
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use super::*;
    use crate::collections::update::{LineId, Queue};
    use crate::collections::{Cbor, Map};

    #[test]
    fn the_lock_and_the_queue_of_a_key_have_the_names_that_typescript_uses() {
        let counts: Map<String, u64, Cbor> = Map::new("counts");
        let subject = counts.subject("key").unwrap();
        assert_eq!(subject.turns().name(), "\0turn 2645347705");
        assert_eq!(Queue::new(&subject, LineId::default()).name(), "\0turns 2645347705");
    }
}
