//! Local reads of a replicated record.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use serde::de::DeserializeOwned;

use super::field::{Field, FieldValue};
use super::field_codec::RecordCodec;
use super::instance::{field_names, from_fields};
use super::shapes::{check_fields, exported_shape, recorded_field};
use super::state::in_written_order;
use crate::collections::call::Types;
use crate::collections::codec::{Codec, DefaultCodec};
use crate::collections::export::Export;
use crate::collections::view_error::ViewError;
use crate::collections::visible::Visible;
use crate::commands::{CollectionKind, Contents};
use crate::tables::CollectionRef;
use crate::types::{KeyValue, Name};

/// Local reads of a record: what one node has applied. It may lag behind the group.
///
/// A record that does not exist reads as empty. If the name belongs to a collection of another
/// kind, `len`, `is_empty` and `iter` read it as empty; the other methods return
/// [`ViewError::WrongKind`]. The costs are for a record of *n* fields.
pub struct RecordView<'a, T, C = DefaultCodec> {
    record: Option<CollectionRef<'a>>,
    wrong_kind: Option<CollectionKind>,
    visible: Visible<'a>,
    types: Types<T, T, C>,
}

impl<'a, T, C> RecordView<'a, T, C> {
    pub(crate) fn new(found: Option<CollectionRef<'a>>) -> Self {
        let is_record = |found: &CollectionRef<'_>| found.kind() == CollectionKind::Record;
        let wrong_kind = found.filter(|found| !is_record(found)).map(CollectionRef::kind);
        Self {
            record: found.filter(is_record),
            wrong_kind,
            visible: Visible::default(),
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
    pub fn get<V, F: Codec<V>>(&self, field: &Field<V, F>) -> Result<Option<V>, ViewError> {
        let Some(record) = self.record()? else { return Ok(None) };
        let Some(slot) = record.get(field.name().as_bytes()) else { return Ok(None) };

        let recorded = recorded_field(record.shape(), &slot.key, slot.version);
        Ok(Some(field.decode_from(record.name(), recorded, &slot.value)?))
    }

    /// Returns the whole object. O(m log n) for the *m* fields of `T`.
    ///
    /// # Errors
    /// If a required field is missing, a value cannot be decoded, or the name belongs to a
    /// collection of another kind.
    pub fn instance(&self) -> Result<T, ViewError>
    where
        T: DeserializeOwned,
        C: RecordCodec,
    {
        let mut fields = Vec::new();
        if let Some(record) = self.record()? {
            let names = field_names::<T>().map_err(ViewError::Instance)?;
            check_fields::<T, C>(record, names)?;
            fields = in_written_order(record, names);
        }
        let (instance, _) = from_fields(C::FIELDS, &fields).map_err(ViewError::Instance)?;
        Ok(instance)
    }

    /// Iterates over the names and encoded values of the fields, in the order in which they were
    /// first set. O(n).
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (String, FieldValue)> + use<'a, T, C> {
        self.record.into_iter().flat_map(|record| {
            let record_name = Name::new(record.name()).expect("it is the name of a collection");
            record.slots().map(move |slot| {
                let field = KeyValue::new(&slot.key, &slot.value);
                let value = FieldValue::new(&record_name, record.shape(), &field, slot.version);
                (String::from_utf8_lossy(&slot.key).into_owned(), value)
            })
        })
    }

    /// Returns a copy of the record for [`import`](crate::Record::import). O(n log n).
    ///
    /// It lists the fields in the order in which they were last written. So of a field and its `alias`, the later write still counts.
    ///
    /// # Errors
    /// If the name belongs to a collection of another kind.
    pub fn export(&self) -> Result<Export, ViewError> {
        self.visible.check(&[])?;
        if let Some(actual) = self.wrong_kind {
            return Err(ViewError::WrongKind { actual });
        }
        let Some(record) = self.record else {
            return Ok(Export::new(Contents::Record(Vec::new()), None));
        };

        let names: Vec<_> = record.entries().map(KeyValue::key).collect();
        let contents = Contents::Record(in_written_order(record, &names));
        Ok(Export::new(contents, exported_shape(record).as_ref()))
    }

    fn record(&self) -> Result<Option<CollectionRef<'a>>, ViewError> {
        self.visible.check(&[])?;
        match self.wrong_kind {
            Some(actual) => Err(ViewError::WrongKind { actual }),
            None => Ok(self.record),
        }
    }
}

impl<T, C> Clone for RecordView<'_, T, C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T, C> Copy for RecordView<'_, T, C> {}

impl<T, C> fmt::Debug for RecordView<'_, T, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}
