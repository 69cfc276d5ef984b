//! Finds `Some(None)` in a value. CBOR writes it like `None`, so most types would read another value.

use core::fmt;

use serde::Serialize;
use serde::ser::{self, Serializer};

/// Returns how often a value contains `Some(None)`, also with a newtype between them.
pub(super) fn count(value: &(impl Serialize + ?Sized)) -> u64 {
    let mut counter = Counter(0);
    // The codec reports the error of a value that cannot be serialized.
    _ = value.serialize(&mut counter);
    counter.0
}

/// Returns whether the encoding of a value is decoded with fewer of them.
pub(super) fn is_lost<T: Serialize, E>(
    value: &(impl Serialize + ?Sized),
    bytes: &[u8],
    decode: fn(&[u8]) -> Result<T, E>,
) -> bool {
    const NULL: u8 = 0xf6;
    let written = if bytes.contains(&NULL) { count(value) } else { 0 };
    written > 0 && decode(bytes).is_ok_and(|read| count(&read) < written)
}

struct Counter(u64);

/// Whether CBOR writes a value as `null`.
type IsNull = Result<bool, fmt::Error>;

macro_rules! never_null {
    ($($method:ident($($type:ty),*);)*) => {
        $(fn $method(self, $(_: $type),*) -> IsNull {
            Ok(false)
        })*
    };
}

macro_rules! begin {
    ($($method:ident($($type:ty),*);)*) => {
        $(fn $method(self, $(_: $type),*) -> Result<Self, fmt::Error> {
            Ok(self)
        })*
    };
}

impl Serializer for &mut Counter {
    type Ok = bool;
    type Error = fmt::Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    fn serialize_none(self) -> IsNull {
        Ok(true)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> IsNull {
        let is_null = value.serialize(&mut *self)?;
        self.0 += u64::from(is_null);
        Ok(is_null)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> IsNull {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        _: u32,
        _: &str,
        value: &T,
    ) -> IsNull {
        value.serialize(self).map(|_| false)
    }

    fn collect_str<T: fmt::Display + ?Sized>(self, _: &T) -> IsNull {
        Ok(false)
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    never_null! {
        serialize_bool(bool);
        serialize_i8(i8);
        serialize_i16(i16);
        serialize_i32(i32);
        serialize_i64(i64);
        serialize_i128(i128);
        serialize_u8(u8);
        serialize_u16(u16);
        serialize_u32(u32);
        serialize_u64(u64);
        serialize_u128(u128);
        serialize_f32(f32);
        serialize_f64(f64);
        serialize_char(char);
        serialize_str(&str);
        serialize_bytes(&[u8]);
        serialize_unit();
        serialize_unit_struct(&str);
        serialize_unit_variant(&str, u32, &str);
    }

    begin! {
        serialize_seq(Option<usize>);
        serialize_tuple(usize);
        serialize_tuple_struct(&str, usize);
        serialize_tuple_variant(&str, u32, &str, usize);
        serialize_map(Option<usize>);
        serialize_struct(&str, usize);
        serialize_struct_variant(&str, u32, &str, usize);
    }
}

macro_rules! visit_parts {
    ($($trait:ident: $($method:ident($($type:ty)?)),*;)*) => {
        $(impl ser::$trait for &mut Counter {
            type Ok = bool;
            type Error = fmt::Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $(_: $type,)? part: &T) -> fmt::Result {
                part.serialize(&mut **self).map(drop)
            })*

            fn end(self) -> IsNull {
                Ok(false)
            }
        })*
    };
}

visit_parts! {
    SerializeSeq: serialize_element();
    SerializeTuple: serialize_element();
    SerializeTupleStruct: serialize_field();
    SerializeTupleVariant: serialize_field();
    SerializeMap: serialize_key(), serialize_value();
    SerializeStruct: serialize_field(&str);
    SerializeStructVariant: serialize_field(&str);
}
