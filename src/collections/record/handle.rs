//! The handle and the events of a replicated record.

use alloc::string::String;
use alloc::vec::Vec;
use core::marker::PhantomData;
use core::ops::Deref;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::field::{Field, FieldValue, Fields};
use super::field_codec::{FieldCodec, RecordCodec};
use super::instance;
use super::shapes::{types_of_field, types_of_struct};
use super::writes::{UncheckedRecord, Writes};
use crate::collections::call::{Call, Decode, Types};
use crate::collections::codec::{Codec, DefaultCodec, EncodeError};
use crate::collections::collection::Collection;
use crate::collections::encode_as::EncodeAs;
use crate::collections::export::{Export, ImportError};
use crate::collections::handle_basics::handle_basics;
use crate::collections::results::{count, first_field, flag, nothing};
use crate::collections::shapes::{stated, types_of_value};
use crate::commands::{
    Change, ChangeKind, CollectionCommand, CollectionKind, Contents, EntryChange, Query,
    RecordCommand, RecordQuery,
};
use crate::interface::RequestKind;
use crate::types::{Bytes, Index, KeyValue};

/// A replicated object whose fields are stored separately, so that two nodes may set different
/// fields without conflict.
///
/// `T` is a struct with named fields that serde supports. Each field is encoded separately, with the codec `C`.
/// A [`Field`] accesses a single field. A record may contain fields that `T` does not have. A handle only writes those
/// that it [declares](Record::with_extra_fields).
///
/// The group records the codec of each field, and with `Postcard` also its type. A call fails if it would read or replace a value
/// with another one. Fields in CBOR need no room for that. The names and types of other fields have 16 KiB together, and further
/// ones are not recorded.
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
pub struct Record<T, C = DefaultCodec> {
    unchecked: UncheckedRecord<C>,
    types: Types<T, T, C>,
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
        value: FieldValue,
    },
    /// A field with a value was set. The new value may be equal to the old one.
    Update {
        /// The name of the field.
        field: String,
        /// The previous value.
        old: FieldValue,
        /// The new value.
        new: FieldValue,
    },
    /// The value of a field was removed.
    Remove {
        /// The name of the field.
        field: String,
        /// The removed value.
        value: FieldValue,
    },
    /// The values of all fields were removed at once. Clearing an empty record emits no event.
    Clear,
    /// The record was dropped, with its fields.
    Dropped,
}

handle_basics!(Record<T, C> in unchecked: UncheckedRecord, "record", codec: PhantomData, extra_fields: &[]);

impl<T, C: RecordCodec> Record<T, C> {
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
        self.query(Ok(names), Fields::decoder::<(), C>()).with_types(types_of_value::<(), C>())
    }

    /// Like `create`, with the names and encoded values of fields. Only for the engine of the npm package.
    #[doc(hidden)]
    pub fn create_encoded(&self, fields: &[(String, Vec<u8>)]) -> Call<bool> {
        let fields = fields.iter().map(|(name, value)| KeyValue::new(name.as_bytes(), value));
        let command = CollectionCommand::Create(Contents::Record(fields.collect()));
        self.handle.call(Ok(command), flag).with_types(types_of_value::<(), C>())
    }

    /// Returns a field with the codec of the record, like [`Field::new`].
    #[must_use]
    pub fn field<V>(&self, name: &'static str) -> Field<V, C> {
        Field::new(name)
    }

    /// Removes the value of a field. Returns whether it had one.
    ///
    /// Emits one [`RecordEvent::Remove`] if it had one. O(log n).
    pub fn delete<V, F>(&self, field: &Field<V, F>) -> Call<bool> {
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
    /// If the export is not of a record, or the handle must name its codec.
    pub fn import(&self, export: &Export, events: bool) -> Result<Call<()>, ImportError> {
        let types = types_of_value::<(), C>();
        let contents = export.contents_for_codec(CollectionKind::Record, types)?;
        let call = self.handle.call(Ok(CollectionCommand::Import { contents, events }), nothing);

        Ok(match export.shape() {
            Some(shape) => call.with_shape(self, stated::<(), C>(shape.clone())),
            None if C::FIELDS == FieldCodec::Cbor => call.with_types(types),
            None => call,
        })
    }

    /// Reads the value of a field, linearizably. O(log n).
    pub fn read<V, F: Codec<V>>(&self, field: &Field<V, F>) -> Call<Option<V>> {
        self.query(Ok([field.key()].into()), first_field::<V, F>)
            .expecting(types_of_field::<V, F, C>(&self.handle.to_name(), field.name()))
    }

    /// Reads all fields of `T` at one point in time, linearizably. [`Fields::instance`] converts
    /// the result into a `T`. O(m log n).
    pub fn read_instance(&self) -> Call<Fields>
    where
        T: DeserializeOwned,
    {
        let names = instance::field_names::<T>().map_err(|_| EncodeError::NotAStruct);
        let keys = names.map(|names| names.iter().map(|name| name.as_bytes().into()).collect());
        self.query(keys, Fields::decoder::<T, C>()).with_types(types_of_struct::<T, C>())
    }

    /// Converts a change. Returns `None` if it belongs to another collection.
    #[must_use]
    pub fn event(&self, change: &Change) -> Option<RecordEvent> {
        let kind = change.kind_in(self.name())?;
        if let ChangeKind::Record(what) = kind {
            return Some(event(change, what));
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
impl<T: DeserializeOwned, C: RecordCodec> Record<T, C> {
    /// Sets the value of a field. Returns the previous value.
    ///
    /// Emits [`RecordEvent::Insert`] or [`RecordEvent::Update`], also if the values are equal.
    /// O(log n).
    pub fn set<V, F: Codec<V>>(
        &self,
        field: &Field<V, F>,
        value: impl EncodeAs<V, F>,
    ) -> Call<Option<V>> {
        self.writes().set(field, value)
    }

    /// Sets the value of a field if it has none. Returns the existing value, or `None` if the new
    /// one was inserted.
    ///
    /// Emits one [`RecordEvent::Insert`] if it was inserted. O(log n).
    pub fn insert<V, F: Codec<V>>(
        &self,
        field: &Field<V, F>,
        value: impl EncodeAs<V, F>,
    ) -> Call<Option<V>> {
        self.writes().insert(field, value)
    }

    /// Sets `field` to `value` (the new one) if it has the value `expected` (the old one).
    ///
    /// Returns whether it did. For example, `update_if(&AGE, 31, 30)` changes 30 to 31.
    /// Values are compared by their encoding. A field without a value never matches. Emits one
    /// [`RecordEvent::Update`] on success. O(log n).
    pub fn update_if<V, F: Codec<V>>(
        &self,
        field: &Field<V, F>,
        value: impl EncodeAs<V, F>,
        expected: impl EncodeAs<V, F>,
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
        self.writes().insert_instance(partial, Fields::decoder::<T, C>())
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
        self.writes().update_instance_if(new, expected)
    }

    /// Creates the record with the fields of a struct, if the record does not exist. Returns
    /// whether it was created.
    ///
    /// An existing record is not changed, even if it is empty. So if several nodes call this at
    /// startup, one of them creates the record, and removed fields do not come back after a
    /// restart. Emits one [`RecordEvent::Insert`] per field. O(m log n).
    pub fn create<P: Serialize>(&self, initial: &P) -> Call<bool> {
        self.writes().create(initial)
    }

    fn writes(&self) -> Writes<'_, C> {
        Writes::of_struct::<T>(&self.handle, self.extra_fields)
    }
}

// The compiler only tries the methods of the target if `T` does not meet the bound of those above.
impl<T, C> Deref for Record<T, C> {
    type Target = UncheckedRecord<C>;

    fn deref(&self) -> &UncheckedRecord<C> {
        &self.unchecked
    }
}

fn event(change: &Change, what: &EntryChange) -> RecordEvent {
    let name = |field: &KeyValue| String::from_utf8_lossy(field.key()).into_owned();
    let value =
        |field, version| FieldValue::new(&change.name, change.shape.as_ref(), field, version);

    match what {
        EntryChange::Insert(field) => {
            RecordEvent::Insert { field: name(field), value: value(field, change.index) }
        }
        EntryChange::Update { old, new } => {
            // The write was compared with the former value.
            let (old, value) = (value(old, change.index), value(new, change.index));
            RecordEvent::Update { field: name(new), old, new: value }
        }
        // Its version is not known, so it may be from before the record had a codec.
        EntryChange::Remove(field) => {
            RecordEvent::Remove { field: name(field), value: value(field, Index::ZERO) }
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
        RecordView::new(group.collection("profile"))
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
            let (field, value) = (text(field), Bytes::from(value).into());
            RecordEvent::Insert { field, value }
        };
        assert_eq!(events(group), [inserted("name", b"\x60"), inserted("age", b"\x00")]);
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
