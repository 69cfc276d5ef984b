//! The shapes of the fields of a record.
//!
//! The shape of a record may list a field in a separate part. All other fields have the main shape, which is CBOR or
//! empty. So a record in CBOR has a short shape, however many fields it has.
//!
//! A record may have had fields before it got its main shape. The part `since` then tells them from the later ones by
//! their versions, and they count as fields without a recorded codec.

use alloc::string::ToString;
use alloc::vec::Vec;

use serde::de::DeserializeOwned;

use super::field_codec::{FieldCodec, RecordCodec};
use crate::collections::codec::Codec;
use crate::collections::codec_errors::{NeedsCodec, ValueError};
use crate::collections::shapes::{stated, types_of_value};
use crate::collections::trace::trace_fields;
use crate::commands::RecordCommand;
use crate::interface::ExpectedTypes;
use crate::tables::{CollectionMut, CollectionRef};
use crate::types::{HandleTypes, Index, KeyValue, Name, Shape, SortedSet};

/// What a call states for one field.
#[derive(Clone, Copy)]
pub(crate) struct StatedField<'a> {
    pub(crate) text: &'a str,
    /// Whether the handle stores all its fields in CBOR.
    pub(super) is_main: bool,
    pub(super) is_default: bool,
}

/// Returns the types of a call on one field with the codec `F`, through a handle with the codec `C`.
pub(crate) fn types_of_field<V, F: Codec<V>, C: RecordCodec>(
    record: &Name,
    field: &str,
) -> ExpectedTypes {
    if F::WRITES_CBOR && C::FIELDS == FieldCodec::Cbor {
        return ExpectedTypes::OfHandle(Some(types_of_value::<V, F>()));
    }
    let Some(shape) = F::shape() else { return ExpectedTypes::OfHandle(None) };
    let shape = shape_of_fields([(field, shape.as_str())].into_iter());
    ExpectedTypes::Stated([(record.clone(), stated::<V, F>(shape))].into())
}

/// Returns the types of a call on the fields of a struct.
pub(super) fn types_of_struct<T: DeserializeOwned, C: RecordCodec>() -> HandleTypes {
    let of_codec = types_of_value::<(), C>();
    if C::FIELDS == FieldCodec::Cbor {
        return of_codec;
    }

    let shape = || {
        let fields = trace_fields::<T>();
        Some(shape_of_fields(fields.iter().map(|(name, text)| (*name, text.as_str()))))
    };
    HandleTypes { shape, ..of_codec }
}

/// Returns the shape with these names and texts of fields.
pub(super) fn shape_of_fields<'a>(fields: impl Iterator<Item = (&'a str, &'a str)>) -> Shape {
    let parts: Vec<_> =
        fields.map(|(name, text)| (Shape::name_of_field(name.as_bytes()), text)).collect();
    Shape::of_parts("", parts.iter().map(|(name, text)| (name.as_str(), *text)))
}

impl<'a> StatedField<'a> {
    /// Finds the statement for a field among those for its record.
    pub(crate) fn find(
        mut shapes: impl Iterator<Item = &'a Shape> + Clone,
        field: &[u8],
    ) -> Option<Self> {
        for shape in shapes.clone() {
            if let Some(text) = shape.field(field) {
                return Some(Self { text, is_main: false, is_default: shape.is_default() });
            }
        }

        // The shape of an export may have `since`, which means nothing in another record.
        let shape = shapes.find(|shape| shape.is_cbor() && shape.part(Shape::SINCE).is_none())?;
        Some(Self { text: Shape::CBOR, is_main: true, is_default: shape.is_default() })
    }

    /// Returns whether the call may decode or replace the value that a record has for this field.
    pub(crate) fn fits(self, record: CollectionRef<'_>, field: &[u8]) -> bool {
        let Some(slot) = record.get(field) else { return true };
        self.reads(recorded_field(record.shape(), field, slot.version))
    }

    fn reads(self, recorded: Option<&str>) -> bool {
        match recorded {
            Some(recorded) => Shape::may_be_equal(recorded, self.text),
            None => !self.is_default,
        }
    }

    /// Returns an error if the handle must not decode a value with this recorded shape.
    pub(super) fn check(self, record: &str, recorded: Option<&str>) -> Result<(), ValueError> {
        if self.reads(recorded) {
            return Ok(());
        }
        Err(match recorded {
            Some(recorded) if !self.is_default => ValueError::OtherShape {
                stored: Shape::new(recorded),
                expected: Shape::new(self.text),
            },
            Some(_) | None => ValueError::NeedsCodec(NeedsCodec::of_data([record])),
        })
    }
}

/// Returns the recorded shape of the value that was written to a field at this index.
pub(crate) fn recorded_field<'a>(
    record: Option<&'a Shape>,
    field: &[u8],
    version: Index,
) -> Option<&'a str> {
    let record = record?;
    if let Some(own) = record.field(field) {
        return Some(own);
    }
    let since = record.part(Shape::SINCE).map_or(Ok(0), str::parse);
    let has_main = record.is_cbor() && since.is_ok_and(|since| version.get() >= since);
    has_main.then_some(Shape::CBOR)
}

/// Returns an error if a view must not decode these fields of a struct.
pub(super) fn check_fields<T: DeserializeOwned, C: RecordCodec>(
    record: CollectionRef<'_>,
    names: &[&str],
) -> Result<(), ValueError> {
    let types = types_of_struct::<T, C>();
    let is_plain = |shape: &Shape| match C::FIELDS {
        FieldCodec::Cbor => shape.is_cbor() && !shape.has_parts(),
        FieldCodec::Postcard => !shape.is_cbor(),
    };
    let fits = |shape: &Shape| shape.fit_of(types.shape).is_some_and(|fit| !fit.differs());
    if record.shape().map_or(!C::IS_DEFAULT, |shape| is_plain(shape) && fits(shape)) {
        return Ok(());
    }

    let stated = (types.shape)();
    for field in names.iter().map(|name| name.as_bytes()) {
        if let Some((stated, slot)) = StatedField::find(stated.iter(), field).zip(record.get(field))
        {
            stated.check(record.name(), recorded_field(record.shape(), field, slot.version))?;
        }
    }
    Ok(())
}

/// Returns the shape of a record after a command at `index` has written these fields, if it changes.
pub(crate) fn shape_after<'a>(
    record: Option<CollectionRef<'_>>,
    stated: impl Iterator<Item = &'a Shape> + Clone,
    written: &[KeyValue],
    index: Index,
) -> Option<Shape> {
    let before = record.and_then(CollectionRef::shape);
    let mut shape = before.cloned().unwrap_or_else(|| Shape::new(""));

    for field in written.iter().map(KeyValue::key) {
        let Some(stated) = StatedField::find(stated.clone(), field) else { continue };
        if stated.is_main && !shape.is_cbor() {
            shape = Shape::of_parts(Shape::CBOR, shape.parts());
            if record.is_some_and(|record| has_unrecorded_fields(record, written)) {
                shape = with_since(&shape, index);
            }
        }
        shape = with_field(shape, field, stated.text, index);
    }
    (before != Some(&shape) && !shape.as_str().is_empty()).then_some(shape)
}

/// Removes the parts of the fields that a command has removed.
pub(crate) fn forget_removed(record: &mut CollectionMut<'_>, command: &RecordCommand) {
    let Some(before) = record.as_ref().shape().filter(|shape| shape.has_parts()) else { return };
    let after = match command {
        RecordCommand::Delete { field } => before.with_part(&Shape::name_of_field(field), None),
        RecordCommand::Clear => before.without_parts(),
        RecordCommand::Set(_) | RecordCommand::Insert(_) | RecordCommand::UpdateIf { .. } => return,
    };
    record.set_shape(Some(after).filter(|shape| !shape.as_str().is_empty()));
}

fn with_field(record: Shape, field: &[u8], text: &str, index: Index) -> Shape {
    let wanted = (text != Shape::CBOR || !record.is_cbor()).then_some(text);
    let recorded = record.field(field);
    let knows_more = text == Shape::UNTRACED && recorded.is_some_and(|it| it != Shape::CBOR);
    if recorded == wanted || knows_more {
        return record;
    }

    let name = Shape::name_of_field(field);
    let has_room = record.as_str().len() + name.len() + text.len() <= MAX_SHAPE_BYTES;
    if has_room || wanted.is_none() {
        return record.with_part(&name, wanted);
    }

    // The field stays without a recorded codec, so it must not seem to have the main one.
    let record = if recorded.is_some() { record.with_part(&name, None) } else { record };
    if record.is_cbor() { with_since(&record, index.next()) } else { record }
}

fn with_since(record: &Shape, index: Index) -> Shape {
    record.with_part(Shape::SINCE, Some(&index.get().to_string()))
}

/// Returns whether a record has values without a recorded codec, apart from these fields.
fn has_unrecorded_fields(record: CollectionRef<'_>, except: &[KeyValue]) -> bool {
    let except: SortedSet<&[u8]> = except.iter().map(KeyValue::key).collect();
    let mut others = record.slots().filter(|slot| !except.contains(&&*slot.key));
    others.any(|slot| recorded_field(record.shape(), &slot.key, slot.version).is_none())
}

/// Returns the shape of a record for an export, whose fields have no versions.
pub(crate) fn exported_shape(record: CollectionRef<'_>) -> Option<Shape> {
    let shape = record.shape()?.with_part(Shape::SINCE, None);
    if has_unrecorded_fields(record, &[]) {
        return Some(Shape::of_parts("", shape.parts())).filter(Shape::has_parts);
    }
    Some(shape)
}

/// No part is added beyond this size. It is part of the meaning of a command, so changing it requires a new format version.
pub(crate) const MAX_SHAPE_BYTES: usize = 16 << 10;
