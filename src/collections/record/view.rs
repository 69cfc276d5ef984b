//! Local reads of a replicated record.

use alloc::string::String;
use core::fmt;
use core::marker::PhantomData;

use serde::de::DeserializeOwned;

use super::field::Field;
use super::field_codec::FieldCodec;
use super::handle::Record;
use crate::collections::call::Types;
use crate::collections::codec::Codec;
use crate::collections::export::Export;
use crate::collections::record::instance;
use crate::collections::results::{decode_named, within};
use crate::collections::view_error::ViewError;
use crate::collections::visible::Visible;
use crate::commands::{CollectionKind, Contents};
use crate::tables::{CollectionRef, Slot};
use crate::types::Bytes;

/// Local reads of a record: what one node has applied. It may lag behind the group.
///
/// A record that does not exist reads as empty. If the name belongs to a collection of another
/// kind, `len`, `is_empty` and `iter` read it as empty; the other methods return
/// [`ViewError::WrongKind`]. The costs are for a record of *n* fields.
pub struct RecordView<'a, T> {
    record: Option<CollectionRef<'a>>,
    wrong_kind: Option<CollectionKind>,
    visible: Visible<'a>,
    codec: FieldCodec,
    types: Types<T, T, ()>,
}

impl<'a, T> RecordView<'a, T> {
    pub(crate) fn new(handle: &Record<T>, found: Option<CollectionRef<'a>>) -> Self {
        let is_record = |found: &CollectionRef<'_>| found.kind() == CollectionKind::Record;
        let wrong_kind = found.filter(|found| !is_record(found)).map(CollectionRef::kind);
        Self {
            record: found.filter(is_record),
            wrong_kind,
            visible: Visible::default(),
            codec: handle.codec,
            types: PhantomData,
        }
    }

    pub(crate) fn within(self, visible: Visible<'a>) -> Self {
        Self { visible, ..self }
    }

    /// Returns the number of fields that have a value. O(1).
    #[must_use]
    pub fn len(&self) -> usize {
        let len = self.record.map_or(0, CollectionRef::len);
        usize::try_from(len).expect("fields in memory are counted by a usize")
    }

    /// Returns whether no field has a value. O(1).
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the value of a field, if it has one. O(log n).
    ///
    /// # Errors
    /// If the value cannot be decoded, or the name belongs to a collection of another kind.
    pub fn get<V, C: Codec<V>>(&self, field: &Field<V, C>) -> Result<Option<V>, ViewError> {
        let value = self.record()?.and_then(|record| record.get(&field.key()));
        let value = value.map(|slot| decode_named::<V, C>(&slot.key, &slot.value));
        Ok(value.transpose().map_err(within(self.record))?)
    }

    /// Returns the whole object. O(m log n) for the *m* fields of `T`.
    ///
    /// # Errors
    /// If a required field is missing, a value cannot be decoded, or the name belongs to a
    /// collection of another kind.
    pub fn instance(&self) -> Result<T, ViewError>
    where
        T: DeserializeOwned,
    {
        let record = self.record()?;
        let value = |name: &str| {
            let slot = record?.get(name.as_bytes())?;
            Some(slot.value.clone())
        };
        instance::from_fields(self.codec, value).map_err(ViewError::Instance)
    }

    /// Iterates over the names and encoded values of the fields, in the order in which they were
    /// first set. O(n).
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (String, Bytes)> + use<'a, T> {
        self.slots().map(|slot| {
            let name = String::from_utf8_lossy(&slot.key).into_owned();
            (name, Bytes::copy_from(&slot.value))
        })
    }

    /// Returns a copy of the record for [`import`](crate::Record::import). O(n).
    ///
    /// # Errors
    /// If the name belongs to a collection of another kind.
    pub fn export(&self) -> Result<Export, ViewError> {
        self.visible.check(&[])?;
        if let Some(actual) = self.wrong_kind {
            return Err(ViewError::WrongKind { actual });
        }
        let fields = self.record.into_iter().flat_map(CollectionRef::entries);
        Ok(Export::new(Contents::Record(fields.cloned().collect()), None))
    }

    fn record(&self) -> Result<Option<CollectionRef<'a>>, ViewError> {
        self.visible.check(&[])?;
        match self.wrong_kind {
            Some(actual) => Err(ViewError::WrongKind { actual }),
            None => Ok(self.record),
        }
    }

    fn slots(&self) -> impl DoubleEndedIterator<Item = Slot> + use<'a, T> {
        self.record.map(CollectionRef::slots).unwrap_or_default()
    }
}

impl<T> Clone for RecordView<'_, T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for RecordView<'_, T> {}

impl<T> fmt::Debug for RecordView<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}
