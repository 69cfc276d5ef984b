//! The handle and the events of a replicated record.

use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Deref;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::check::StructCheck;
use super::field::{Field, Fields};
use super::field_codec::FieldCodec;
use super::instance;
use super::writes::{UncheckedRecord, Writes};
use crate::collections::call::{Call, Decode, Types};
use crate::collections::codec::{Codec, EncodeError, shape_of_cbor};
use crate::collections::collection::Collection;
use crate::collections::encode_as::EncodeAs;
use crate::collections::export::{Export, ImportError};
use crate::collections::handle_basics::handle_basics;
use crate::collections::results::{count, first_field, flag, nothing};
use crate::collections::trace::trace;
use crate::commands::{
    Change, ChangeKind, CollectionCommand, CollectionKind, EntryChange, Query, RecordCommand,
    RecordQuery,
};
use crate::interface::RequestKind;
use crate::types::{Bytes, HandleTypes, KeyValue, Shape, ShownTypes};

/// A replicated object whose fields are stored separately, so that two nodes may set different
/// fields without conflict.
///
/// `T` is a struct with named fields that serde supports. Each field is encoded separately, by
/// postcard, unless the handle [chooses CBOR](Record::with_cbor). A [`Field`] accesses a single field. A record may contain fields that `T` does not
/// have. A handle only writes those that it [declares](Record::with_extra_fields).
///
/// Creating a handle is free, and it may be a constant. Handles with the same name refer to the
/// same record. The first command on a record creates it.
///
/// - **Changes** take effect at most once and are linearizable. They are atomic, except
///   [`insert_instance`](Record::insert_instance) of more fields than
///   [`Config::max_keys`](crate::Config) or [`max_values`](crate::Config). Each method returns a
///   [`Call`], which any node executes as an [`Input::Request`](crate::embedding::Input).
/// - **Reads** of a [`RecordView`](crate::views::RecordView), which [`Node::record`](crate::Node::record)
///   returns, are local and may lag behind the group. The calls named `read` are linearizable.
/// - **Events**: every node emits an [`Event::Changed`](crate::events::Event) per changed field.
///   [`event`](Record::event) converts it.
///
/// Values are compared by their encoding. A field without a value is not the same as a field with
/// the value `None`. The costs below are for a record of *n* fields and a call on *m* of them.
///
/// ```
/// use hamok::{Cluster, Field, Record};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Serialize, Deserialize)]
/// struct Profile {
///     name: String,
///     age: u32,
/// }
///
/// const PROFILE: Record<Profile> = Record::new("profile");
/// const NAME: Field<String> = Field::new("name");
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = Cluster::new(3)?;
/// cluster.call(PROFILE.create(&Profile { name: "Ada".into(), age: 7 }))?;
/// cluster.call(PROFILE.set(&NAME, "Bob"))?;
/// let profile = cluster.node(1).record(&PROFILE).instance()?;
/// assert_eq!((profile.name.as_str(), profile.age), ("Bob", 7));
/// # Ok(())
/// # }
/// ```
pub struct Record<T> {
    unchecked: UncheckedRecord,
    types: Types<T, T, ()>,
}

/// A change to a record. It contains encoded values, which [`Field::decode`] decodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum RecordEvent {
    /// A field without a value was set.
    Insert {
        /// The name of the field.
        field: String,
        /// The value.
        value: Bytes,
    },
    /// A field with a value was set. The new value may be equal to the old one.
    Update {
        /// The name of the field.
        field: String,
        /// The previous value.
        old: Bytes,
        /// The new value.
        new: Bytes,
    },
    /// The value of a field was removed.
    Remove {
        /// The name of the field.
        field: String,
        /// The removed value.
        value: Bytes,
    },
    /// The values of all fields were removed at once. Clearing an empty record emits no event.
    Clear,
    /// The record was dropped, with its fields.
    Dropped,
}

handle_basics!(Record<T> in unchecked: UncheckedRecord, "record", codec: FieldCodec::Postcard, extra_fields: &[]);

impl<T> Record<T> {
    /// Returns a handle that stores the fields of `T` with [`Cbor`](crate::Cbor), so that other languages can share them.
    ///
    /// It applies to all calls and reads with a struct, and to [updates](crate::manual::rules). A [`Field`] of `T` must then have that
    /// codec, too.
    ///
    /// **All handles of a record must make the same choice.** A record does not store its codec, so the wrong one may read a wrong
    /// number without an error. To change the codec, copy the fields to a record with another name.
    ///
    /// ```
    /// use hamok::{Cbor, Cluster, Field, Record};
    /// use serde::{Deserialize, Serialize};
    ///
    /// #[derive(Serialize, Deserialize)]
    /// struct Stats {
    ///     visits: u32,
    /// }
    ///
    /// const STATS: Record<Stats> = Record::new("stats").with_cbor();
    /// const VISITS: Field<u32, Cbor> = Field::new("visits");
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let mut cluster = Cluster::new(3)?;
    /// cluster.call(STATS.create(&Stats { visits: 32 }))?;
    /// assert_eq!(cluster.call(STATS.read(&VISITS))?, Some(32));
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub const fn with_cbor(mut self) -> Self {
        self.unchecked.codec = FieldCodec::Cbor;
        self
    }

    /// Returns a handle that may also write these fields, which `T` lacks. They can have any codec.
    ///
    /// A write to any other field outside `T` fails with [`EncodeError::UnknownField`], since its name is probably misspelled.
    /// For names that are only known at run time, use a `Record<()>` with the same name.
    ///
    /// ```
    /// use hamok::{Cluster, Field, Record};
    ///
    /// #[derive(serde::Serialize, serde::Deserialize)]
    /// struct Stats {
    ///     visits: u32,
    /// }
    ///
    /// const STATS: Record<Stats> = Record::new("stats").with_extra_fields(&["note"]);
    ///
    /// # let mut cluster = Cluster::new(1)?;
    /// cluster.call(STATS.set(&Field::<String>::new("note"), "since May"))?;
    /// assert!(cluster.call(STATS.set(&Field::<u32>::new("vists"), 1)).is_err());
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub const fn with_extra_fields(mut self, names: &'static [&'static str]) -> Self {
        self.unchecked.extra_fields = names;
        self
    }

    /// Reads these fields, linearizably. Only for the engine of the npm package.
    #[doc(hidden)]
    pub fn read_fields(&self, names: Vec<Bytes>) -> Call<Fields> {
        self.query(Ok(names), Fields::decoder(self.codec))
    }

    /// Returns a field with the default codec, like [`Field::new`].
    #[must_use]
    pub fn field<V>(&self, name: &'static str) -> Field<V> {
        Field::new(name)
    }

    /// Removes the value of a field. Returns whether it had one.
    ///
    /// Emits one [`RecordEvent::Remove`] if it had one. O(log n).
    pub fn delete<V, C>(&self, field: &Field<V, C>) -> Call<bool> {
        self.command(Ok(RecordCommand::Delete { field: field.key() }), flag)
    }

    /// Removes the values of all fields. Returns how many there were.
    ///
    /// Emits one [`RecordEvent::Clear`], unless the record was empty. O(1); the memory is released
    /// incrementally in later steps.
    pub fn clear(&self) -> Call<u64> {
        self.command(Ok(RecordCommand::Clear), count)
    }

    /// Replaces all fields by those of an export, atomically.
    ///
    /// With `events`, emits a [`RecordEvent::Clear`] and a [`RecordEvent::Insert`] per field;
    /// without, no event. O(m log n).
    ///
    /// # Errors
    /// If the export is not of a record.
    pub fn import(&self, export: &Export, events: bool) -> Result<Call<()>, ImportError> {
        let contents = export.contents(CollectionKind::Record, HandleTypes::new(|| None))?;
        Ok(self.handle.call(Ok(CollectionCommand::Import { contents, events }), nothing))
    }

    /// Reads the value of a field, linearizably. O(log n).
    pub fn read<V, C: Codec<V>>(&self, field: &Field<V, C>) -> Call<Option<V>> {
        self.query(Ok([field.key()].into()), first_field::<V, C>)
            .shown_as(ShownTypes::Field(C::shape))
    }

    /// Reads all fields of `T` at one point in time, linearizably. [`Fields::instance`] converts
    /// the result into a `T`. O(m log n).
    pub fn read_instance(&self) -> Call<Fields>
    where
        T: DeserializeOwned,
    {
        let names = instance::field_names::<T>().map_err(|_| EncodeError::NotAStruct);
        let keys = names.map(|names| names.iter().map(|name| name.as_bytes().into()).collect());
        self.query(keys, Fields::decoder(self.codec)).shown_as(struct_type::<T>(self.codec))
    }

    /// Converts a change. Returns `None` if it belongs to another collection.
    #[must_use]
    pub fn event(&self, change: &Change) -> Option<RecordEvent> {
        let kind = change.kind_in(self.name())?;
        if let ChangeKind::Record(change) = kind {
            return Some(event(change));
        }
        kind.drops(CollectionKind::Record).then_some(RecordEvent::Dropped)
    }

    fn command<R>(
        &self,
        command: Result<RecordCommand, EncodeError>,
        decode: Decode<R>,
    ) -> Call<R> {
        self.handle.call(command.map(CollectionCommand::Record), decode)
    }

    fn query<R>(&self, fields: Result<Vec<Bytes>, EncodeError>, decode: Decode<R>) -> Call<R> {
        let request = fields.map(|fields| {
            let (name, query) = (self.handle.to_name(), RecordQuery::Get(fields));
            self.handle.request(RequestKind::Read(Query::Record { name, query }))
        });
        Call::encoded(request, decode)
    }
}

/// Calls that write fields.
///
/// They refuse a value that `T` would not read, with [`EncodeError::UnreadableField`], and a field that
/// `T` lacks with [`EncodeError::UnknownField`]. If `T` does
/// not implement `Deserialize`, you can call the same methods, but they cannot make these checks.
impl<T: DeserializeOwned> Record<T> {
    /// Sets the value of a field. Returns the previous value.
    ///
    /// Emits [`RecordEvent::Insert`] or [`RecordEvent::Update`], also if the values are equal.
    /// O(log n).
    pub fn set<V, C: Codec<V>>(
        &self,
        field: &Field<V, C>,
        value: impl EncodeAs<V, C>,
    ) -> Call<Option<V>> {
        self.writes().set(field, value)
    }

    /// Sets the value of a field if it has none. Returns the existing value, or `None` if the new
    /// one was inserted.
    ///
    /// Emits one [`RecordEvent::Insert`] if it was inserted. O(log n).
    pub fn insert<V, C: Codec<V>>(
        &self,
        field: &Field<V, C>,
        value: impl EncodeAs<V, C>,
    ) -> Call<Option<V>> {
        self.writes().insert(field, value)
    }

    /// Sets `field` to `value` (the new one) if it has the value `expected` (the old one).
    ///
    /// Returns whether it did. For example, `update_if(&AGE, 31, 30)` changes 30 to 31.
    /// Values are compared by their encoding. A field without a value never matches. Emits one
    /// [`RecordEvent::Update`] on success. O(log n).
    pub fn update_if<V, C: Codec<V>>(
        &self,
        field: &Field<V, C>,
        value: impl EncodeAs<V, C>,
        expected: impl EncodeAs<V, C>,
    ) -> Call<bool> {
        self.writes().update_if(field, value, expected)
    }

    /// Inserts the fields of a struct that have no value yet. Returns the existing fields, which
    /// are not changed.
    ///
    /// `P` may be `T` or another struct with some of the fields. Fields that `P` skips when it is
    /// serialized are ignored. Emits one [`RecordEvent::Insert`] per inserted field. O(m log n).
    /// More fields than [`Config::max_keys`](crate::Config) or [`max_values`](crate::Config) are
    /// inserted by several commands, and other changes may come in between.
    pub fn insert_instance<P: Serialize>(&self, partial: &P) -> Call<Fields> {
        self.writes().insert_instance(partial).shown_as(struct_type::<T>(self.codec))
    }

    /// Sets all fields of `new` if all fields of `expected` have the expected values. Returns
    /// whether they did.
    ///
    /// The fields are compared and set by one command. `P` and `Q` may be `T` or other structs with
    /// some of the fields, and may have different fields. Values are compared by their encoding. A
    /// field without a value never matches. Emits one [`RecordEvent::Insert`] or
    /// [`RecordEvent::Update`] per field of `new`. O(m log n).
    pub fn update_instance_if<P: Serialize, Q: Serialize>(
        &self,
        new: &P,
        expected: &Q,
    ) -> Call<bool> {
        self.writes().update_instance_if(new, expected).shown_as(struct_type::<T>(self.codec))
    }

    /// Creates the record with the fields of a struct, if the record does not exist. Returns
    /// whether it was created.
    ///
    /// An existing record is not changed, even if it is empty. So if several nodes call this at
    /// startup, one of them creates the record, and removed fields do not come back after a
    /// restart. Emits one [`RecordEvent::Insert`] per field. O(m log n).
    pub fn create<P: Serialize>(&self, initial: &P) -> Call<bool> {
        self.writes().create(initial).shown_as(struct_type::<T>(self.codec))
    }

    fn writes(&self) -> Writes<'_> {
        Writes::new(&self.handle, self.codec, StructCheck::of::<T>(self.extra_fields))
    }
}

// The compiler only tries the methods of the target if `T` does not meet the bound of those above.
impl<T> Deref for Record<T> {
    type Target = UncheckedRecord;

    fn deref(&self) -> &UncheckedRecord {
        &self.unchecked
    }
}

pub(super) fn struct_type<T: DeserializeOwned>(codec: FieldCodec) -> ShownTypes {
    match codec {
        FieldCodec::Postcard => ShownTypes::Struct(|| Some(Shape::new(trace::<T>()))),
        FieldCodec::Cbor => ShownTypes::Field(|| Some(shape_of_cbor())),
    }
}

fn event(change: &EntryChange) -> RecordEvent {
    let name = |field: &KeyValue| String::from_utf8_lossy(field.key()).into_owned();
    match change {
        EntryChange::Insert(field) => {
            RecordEvent::Insert { field: name(field), value: field.value_bytes() }
        }
        EntryChange::Update { old, new } => {
            let (old, value) = (old.value_bytes(), new.value_bytes());
            RecordEvent::Update { field: name(new), old, new: value }
        }
        EntryChange::Remove(field) => {
            RecordEvent::Remove { field: name(field), value: field.value_bytes() }
        }
        EntryChange::Clear => RecordEvent::Clear,
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use serde::Deserialize;

    use super::super::instance::InstanceError;
    use super::super::view::RecordView;
    use super::*;
    use crate::collections::testing::{Group, text};
    use crate::collections::view_error::ViewError;

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Profile {
        name: String,
        age: u32,
    }

    #[derive(Serialize)]
    struct Age {
        age: u32,
    }

    const PROFILE: Record<Profile> = Record::new("profile");
    const NAME: Field<String> = Field::new("name");
    const AGE: Field<u32> = Field::new("age");

    fn profile(name: &str, age: u32) -> Profile {
        Profile { name: text(name), age }
    }

    fn view(group: &Group) -> RecordView<'_, Profile> {
        RecordView::new(&PROFILE, group.collection("profile"))
    }

    #[test]
    fn every_method_has_its_typed_result() {
        let group = &mut Group::new();
        assert_eq!(group.run(PROFILE.set(&AGE, 0)), Ok(None));
        assert_eq!(group.run(PROFILE.set(&AGE, 7)), Ok(Some(0)));
        assert_eq!(group.run(PROFILE.insert(&AGE, 8)), Ok(Some(7)));
        assert_eq!(group.run(PROFILE.insert(&NAME, text(""))), Ok(None));
        assert_eq!(group.run(PROFILE.update_if(&AGE, 9, 8)), Ok(false));
        assert_eq!(group.run(PROFILE.update_if(&AGE, 9, 7)), Ok(true));
        assert_eq!(group.run(PROFILE.read(&AGE)), Ok(Some(9)));
        let read = group.run(PROFILE.read_instance()).unwrap();
        assert_eq!(read.instance(), Ok(profile("", 9)));
        assert_eq!(read.get(&PROFILE.field::<u32>("age")), Ok(Some(9)));
        assert_eq!(group.run(PROFILE.delete(&NAME)), Ok(true));
        assert_eq!(group.run(PROFILE.delete(&NAME)), Ok(false));
        let existing = group.run(PROFILE.insert_instance(&profile("a", 1))).unwrap();
        assert_eq!(existing.names().collect::<Vec<_>>(), ["age"]);
        assert_eq!((existing.len(), existing.get(&AGE)), (1, Ok(Some(9))));
        let update = |new: &Profile, old: &Profile| PROFILE.update_instance_if(new, old);
        let (old, new) = (profile("a", 9), profile("b", 10));
        assert_eq!(group.run(update(&new, &profile("a", 8))), Ok(false));
        assert_eq!(group.run(update(&new, &old)), Ok(true));
        let age = PROFILE.update_instance_if(&Age { age: 0 }, &new);
        assert_eq!(group.run(age), Ok(true));
        assert_eq!(view(group).instance(), Ok(profile("b", 0)));
        assert_eq!(group.run(PROFILE.clear()), Ok(2));
        assert_eq!(group.run(PROFILE.clear()), Ok(0));
    }

    #[test]
    fn the_view_tells_what_is_missing() {
        let group = &mut Group::new();
        let missing = |names: &[&str]| {
            let unset = names.iter().map(|name| text(name)).collect();
            Err(ViewError::Instance(InstanceError::Missing { field: text(names[0]), unset }))
        };
        assert_eq!(view(group).instance(), missing(&["name", "age"]));
        assert_eq!(view(group).get(&AGE), Ok(None));
        group.run(PROFILE.set(&AGE, 7)).unwrap();
        assert_eq!(view(group).instance(), missing(&["name"]));
        assert_eq!(view(group).get(&AGE), Ok(Some(7)));
        group
            .run(PROFILE.with_extra_fields(&["later"]).set(&Field::<u8>::new("later"), 1))
            .unwrap();
        group.run(PROFILE.set(&NAME, text("a"))).unwrap();
        assert_eq!(view(group).instance(), Ok(profile("a", 7)));
        let held: Vec<_> = view(group).iter().map(|(name, _)| name).collect();
        assert_eq!(held, ["age", "later", "name"]);
        assert_eq!((view(group).len(), view(group).is_empty()), (3, false));
    }

    #[test]
    fn events_name_their_fields() {
        let group = &mut Group::new();
        let events = |group: &Group| -> Vec<RecordEvent> {
            let other: Record<Profile> = Record::named(text("other")).unwrap();
            assert!(group.changes.iter().all(|change| other.event(change).is_none()));
            group.changes.iter().map(|change| PROFILE.event(change).unwrap()).collect()
        };
        group.run(PROFILE.insert_instance(&profile("", 0))).unwrap();
        let inserted = |field, value: &[u8]| {
            let (field, value) = (text(field), value.into());
            RecordEvent::Insert { field, value }
        };
        assert_eq!(events(group), [inserted("name", b"\x00"), inserted("age", b"\x00")]);
        group.run(PROFILE.set(&AGE, 0)).unwrap();
        let [RecordEvent::Update { field, old, new }] = &events(group)[..] else { panic!() };
        assert_eq!((&**field, AGE.decode(old), AGE.decode(new)), ("age", Ok(0), Ok(0)));
        group.run(PROFILE.delete(&AGE)).unwrap();
        assert!(matches!(&events(group)[..], [RecordEvent::Remove { .. }]));
        group.run(PROFILE.clear()).unwrap();
        assert_eq!(events(group), [RecordEvent::Clear]);
        group.run(PROFILE.drop_collection()).unwrap();
        assert_eq!(events(group), [RecordEvent::Dropped]);
    }

    #[test]
    fn initial_fields_come_in_once_and_an_export_is_the_same_record_again() {
        let group = &mut Group::new();
        let create = || PROFILE.create(&profile("a", 1));
        assert_eq!(group.run(create()), Ok(true));
        let export = Export::decode(&view(group).export().unwrap().encode()).unwrap();
        group.run(PROFILE.delete(&AGE)).unwrap();
        assert_eq!(group.run(create()), Ok(false));
        assert_eq!(view(group).get(&AGE), Ok(None));
        group.run(PROFILE.import(&export, true).unwrap()).unwrap();
        assert_eq!(group.changes.len(), 3, "cleared, and two inserted");
        assert_eq!(view(group).instance(), Ok(profile("a", 1)));
        assert_eq!(view(group).export(), Ok(export));
    }

    #[test]
    fn what_is_no_struct_asks_for_nothing() {
        let error = Some(EncodeError::NotAStruct);
        assert_eq!(PROFILE.insert_instance(&7).into_parts().err(), error);
        assert_eq!(PROFILE.create(&vec![1]).into_parts().err(), error);
        let numbers: Record<u8> = Record::new("numbers");
        assert_eq!(numbers.read_instance().into_parts().err(), error);
    }
}
