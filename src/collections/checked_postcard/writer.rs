//! Encodes a value, and records its parts.

use alloc::vec::Vec;
use core::convert::Infallible;

use postcard::SerializerError;
use serde::ser::{
    Serialize, SerializeMap, SerializeSeq, SerializeStruct, SerializeStructVariant, SerializeTuple,
    SerializeTupleStruct, SerializeTupleVariant, Serializer,
};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::outline::{Kind, Outline};
use crate::collections::codec_errors::Unreadable;
use crate::types::Writer as Buffer;

type Error = SerializerError<Infallible, Infallible>;
type Result<T> = core::result::Result<T, Error>;

/// What a value has written.
#[derive(Debug, Default)]
pub(crate) struct Written {
    pub(crate) outline: Outline,
    /// The names of its variants, in their order.
    pub(crate) variants: Vec<&'static str>,
    /// The first field that it has omitted because of `skip_serializing_if`.
    skipped: Option<&'static str>,
}

/// Digests of what a value contains. They do not depend on the order in sets and maps.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Contents {
    /// The simple values, each with the name of its field.
    pub(super) values: u64,
    pub(super) variants: u64,
}

struct Writer<'a> {
    buffer: &'a mut Vec<u8>,
    /// Where the encoding begins in the buffer.
    start: usize,
    /// The innermost field that is being written.
    field: &'static str,
    written: Written,
    /// `None` if they are not needed.
    contents: Option<Contents>,
}

/// Adds the encoding of a value to a buffer.
pub(crate) fn write(value: &(impl Serialize + ?Sized), buffer: &mut Vec<u8>) -> Result<Written> {
    let mut writer = Writer::new(buffer, None);
    value.serialize(&mut writer).map(|()| writer.written)
}

/// Returns what a value contains, or `None` if it cannot be encoded.
pub(super) fn contents_of(value: &(impl Serialize + ?Sized)) -> Option<Contents> {
    let mut buffer = Vec::new();
    let mut writer = Writer::new(&mut buffer, Some(Contents::default()));
    value.serialize(&mut writer).ok().and(writer.contents)
}

impl Written {
    /// Returns the most helpful reason why the value was not read.
    pub(crate) fn explain(&self, reason: Unreadable) -> Unreadable {
        self.omission().filter(|_| reason != Unreadable::NeedsNames).unwrap_or(reason)
    }

    /// Returns the field that the value has omitted, as a reason.
    pub(crate) fn omission(&self) -> Option<Unreadable> {
        self.skipped.map(|field| Unreadable::Skipped { field })
    }
}

impl<'a> Writer<'a> {
    fn new(buffer: &'a mut Vec<u8>, contents: Option<Contents>) -> Self {
        let start = buffer.len();
        Self { buffer, start, field: "", written: Written::default(), contents }
    }

    #[inline]
    fn len(&self) -> usize {
        self.buffer.len() - self.start
    }

    /// Lets postcard write a simple value.
    #[inline]
    fn write_value(
        &mut self,
        kind: Kind,
        write: impl FnOnce(&mut postcard::Serializer<Buffer<'_>>) -> Result<()>,
    ) -> Result<()> {
        let start = self.len();
        write(&mut postcard::Serializer::from_flavor(Buffer(self.buffer)))?;
        self.written.outline.add_value(start, self.len(), kind);
        if self.contents.is_some() {
            self.add_to_contents(start);
        }
        Ok(())
    }

    fn add_to_contents(&mut self, start: usize) {
        let Some(contents) = &mut self.contents else { return };
        let bytes = &self.buffer[self.start + start..];
        let digest = xxh3_64_with_seed(bytes, xxh3_64(self.field.as_bytes()));
        contents.values = contents.values.wrapping_add(digest);
    }

    #[inline]
    fn write_part(&mut self, name: &'static str, part: &(impl Serialize + ?Sized)) -> Result<()> {
        let (start, enclosing) = (self.len(), self.field);
        self.field = if name.is_empty() { enclosing } else { name };
        part.serialize(&mut *self)?;
        self.field = enclosing;
        self.written.outline.add_part(start, self.len(), name);
        Ok(())
    }
}

/// Implements the methods for types without parts.
macro_rules! simple {
    ($($method:ident($type:ty) $kind:ident)*) => {
        $(
            #[inline]
            fn $method(self, value: $type) -> Result<()> {
                self.write_value(Kind::$kind, |output| output.$method(value))
            }
        )*
    };
}

impl Serializer for &mut Writer<'_> {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    simple! {
        serialize_bool(bool) Unsigned
        serialize_i8(i8) SignedByte
        serialize_i16(i16) Signed
        serialize_i32(i32) Signed
        serialize_i64(i64) Signed
        serialize_i128(i128) Signed
        serialize_u8(u8) Unsigned
        serialize_u16(u16) Unsigned
        serialize_u32(u32) Unsigned
        serialize_u64(u64) Unsigned
        serialize_u128(u128) Unsigned
        serialize_f32(f32) Float
        serialize_f64(f64) Float
        serialize_char(char) Length
        serialize_str(&str) Length
        serialize_bytes(&[u8]) Length
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn serialize_none(self) -> Result<()> {
        self.write_value(Kind::Option, |output| output.serialize_none())
    }

    // Where postcard would write a part itself, it gets an empty one and writes only what precedes it.
    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<()> {
        self.write_value(Kind::Option, |output| output.serialize_some(&()))?;
        value.serialize(self)
    }

    fn serialize_unit(self) -> Result<()> {
        Ok(())
    }

    fn serialize_unit_struct(self, _: &'static str) -> Result<()> {
        Ok(())
    }

    fn serialize_unit_variant(
        self,
        name: &'static str,
        index: u32,
        variant: &'static str,
    ) -> Result<()> {
        self.written.variants.push(variant);
        if let Some(contents) = &mut self.contents {
            contents.variants = contents.variants.wrapping_add(xxh3_64(variant.as_bytes()));
        }
        self.write_value(Kind::Unsigned, |output| {
            output.serialize_unit_variant(name, index, variant)
        })
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        value: &T,
    ) -> Result<()> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        index: u32,
        variant: &'static str,
        value: &T,
    ) -> Result<()> {
        self.serialize_unit_variant(name, index, variant)?;
        value.serialize(self)
    }

    fn serialize_seq(self, len: Option<usize>) -> Result<Self> {
        self.write_value(Kind::Length, |output| output.serialize_seq(len).map(drop))?;
        Ok(self)
    }

    fn serialize_tuple(self, _: usize) -> Result<Self> {
        Ok(self)
    }

    fn serialize_tuple_struct(self, _: &'static str, _: usize) -> Result<Self> {
        Ok(self)
    }

    fn serialize_tuple_variant(
        self,
        name: &'static str,
        index: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Self> {
        self.serialize_unit_variant(name, index, variant)?;
        Ok(self)
    }

    fn serialize_map(self, len: Option<usize>) -> Result<Self> {
        self.serialize_seq(len)
    }

    fn serialize_struct(self, _: &'static str, _: usize) -> Result<Self> {
        Ok(self)
    }

    fn serialize_struct_variant(
        self,
        name: &'static str,
        index: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Self> {
        self.serialize_unit_variant(name, index, variant)?;
        Ok(self)
    }
}

impl SerializeSeq for &mut Writer<'_> {
    type Ok = ();
    type Error = Error;

    #[inline]
    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        value.serialize(&mut **self)
    }

    fn end(self) -> Result<()> {
        Ok(())
    }
}

impl SerializeMap for &mut Writer<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<()> {
        key.serialize(&mut **self)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        value.serialize(&mut **self)
    }

    fn end(self) -> Result<()> {
        Ok(())
    }
}

/// Implements the traits for a fixed number of parts without names.
macro_rules! tuples {
    ($($trait:ident $method:ident)*) => {
        $(impl $trait for &mut Writer<'_> {
            type Ok = ();
            type Error = Error;

            #[inline]
            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
                self.write_part("", value)
            }

            fn end(self) -> Result<()> {
                Ok(())
            }
        })*
    };
}

tuples! {
    SerializeTuple serialize_element
    SerializeTupleStruct serialize_field
    SerializeTupleVariant serialize_field
}

/// Implements the traits for named fields.
macro_rules! structs {
    ($($trait:ident)*) => {
        $(impl $trait for &mut Writer<'_> {
            type Ok = ();
            type Error = Error;

            #[inline]
            fn serialize_field<T: Serialize + ?Sized>(
                &mut self,
                name: &'static str,
                value: &T,
            ) -> Result<()> {
                self.write_part(name, value)
            }

            fn skip_field(&mut self, name: &'static str) -> Result<()> {
                self.written.skipped.get_or_insert(name);
                Ok(())
            }

            fn end(self) -> Result<()> {
                Ok(())
            }
        })*
    };
}

structs! {
    SerializeStruct
    SerializeStructVariant
}
