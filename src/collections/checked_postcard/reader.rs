//! Decodes a value, and records its parts.

use core::convert::Infallible;

use postcard::de_flavors::Slice;
use postcard::{DeserializerError, UnexpectedEnd};
use serde::Deserialize;
use serde::de::value::U32Deserializer;
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, IntoDeserializer, MapAccess,
    SeqAccess, VariantAccess, Visitor,
};

use super::outline::{Kind, Outline};
use crate::collections::codec_errors::Unreadable;

type Error = DeserializerError<UnexpectedEnd, Infallible>;
type Result<T> = core::result::Result<T, Error>;

/// Ends the reading of a value that postcard itself would read. Only `Custom` would blame the type.
const REFUSED: Error = Error::TrailingBytes;

struct Reader<'de> {
    rest: &'de [u8],
    len: usize,
    outline: Outline,
    /// The names of the remaining variants that were written, as far as they are known.
    variants: &'de [&'static str],
    /// How many further levels, and how many further parts, the value may have.
    room: (usize, usize),
}

/// Reads the parts of a value.
struct Parts<'a, 'de> {
    reader: &'a mut Reader<'de>,
    left: usize,
    /// The names of the remaining parts, as far as they have one. `None` for the elements of lists and
    /// maps, whose number is part of the encoding.
    names: Option<&'static [&'static str]>,
}

/// Reads a whole encoding. `variants` are those that were written, or none if they are not known.
pub(crate) fn read<'de, S: DeserializeSeed<'de>>(
    seed: S,
    bytes: &'de [u8],
    variants: &'de [&'static str],
) -> core::result::Result<(S::Value, Outline), Unreadable> {
    let mut reader = Reader::new(bytes, variants, (usize::MAX, usize::MAX));
    match seed.deserialize(&mut reader) {
        Ok(value) if reader.rest.is_empty() => Ok((value, reader.outline)),
        Err(
            Error::UnsupportedDeserAny
            | Error::UnsupportedDeserIdent
            | Error::UnsupportedDeserIgnoredAny,
        ) => Err(Unreadable::NeedsNames),
        Err(Error::Custom(_)) => Err(Unreadable::Rejected),
        Ok(_) | Err(_) => Err(Unreadable::Different),
    }
}

/// Returns whether `T` reads the bytes with at most `depth` levels, and with a limited number of empty parts.
pub(crate) fn is_within_limits<T: DeserializeOwned>(bytes: &[u8], depth: usize) -> bool {
    let parts = bytes.len().saturating_add(1).saturating_mul(depth);
    T::deserialize(&mut Reader::new(bytes, &[], (depth, parts))).is_ok()
}

impl<'de> Reader<'de> {
    fn new(bytes: &'de [u8], variants: &'de [&'static str], room: (usize, usize)) -> Self {
        Self { rest: bytes, len: bytes.len(), outline: Outline::default(), variants, room }
    }

    /// Reads a part of a value.
    fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let room = self.room.0.checked_sub(1).zip(self.room.1.checked_sub(1));
        self.room = room.ok_or(REFUSED)?;
        let part = read(self);
        self.room.0 += 1;
        part
    }

    fn position(&self) -> usize {
        self.len - self.rest.len()
    }

    /// Lets postcard read the next bytes.
    #[inline]
    fn read<T>(
        &mut self,
        kind: Kind,
        read: impl FnOnce(&mut postcard::Deserializer<'de, Slice<'de>>) -> Result<T>,
    ) -> Result<T> {
        let mut input = postcard::Deserializer::from_bytes(self.rest);
        let value = read(&mut input)?;
        let start = self.position();
        self.rest = input.finalize()?;
        self.outline.add_value(start, self.position(), kind);
        Ok(value)
    }

    fn read_len(&mut self) -> Result<usize> {
        self.read(Kind::Length, |input| usize::deserialize(input))
    }

    fn fixed(&mut self, left: usize, names: &'static [&'static str]) -> Parts<'_, 'de> {
        Parts { reader: self, left, names: Some(names) }
    }
}

impl<'de> SeqAccess<'de> for Parts<'_, 'de> {
    type Error = Error;

    #[inline]
    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        let Some(left) = self.left.checked_sub(1) else { return Ok(None) };
        self.left = left;
        let start = self.reader.position();
        let element = self.reader.nested(|it| seed.deserialize(it))?;
        if let Some(names) = &mut self.names {
            let (name, rest) = names.split_first().unwrap_or((&"", &[]));
            *names = rest;
            self.reader.outline.add_part(start, self.reader.position(), name);
        }
        Ok(Some(element))
    }

    // Some types reserve that much memory, so a misread length must not be returned.
    fn size_hint(&self) -> Option<usize> {
        Some(self.left).filter(|left| *left <= self.reader.rest.len())
    }
}

impl<'de> MapAccess<'de> for Parts<'_, 'de> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value> {
        self.reader.nested(|it| seed.deserialize(it))
    }

    fn size_hint(&self) -> Option<usize> {
        SeqAccess::size_hint(self)
    }
}

impl<'de> EnumAccess<'de> for Parts<'_, 'de> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self)> {
        let index = self.reader.read(Kind::Unsigned, |input| u32::deserialize(input))?;
        // Serde counts skipped variants when it writes, but not when it reads. Aliases only move a name
        // to a later position.
        let written = self.reader.variants.split_off_first();
        let mut earlier = self.names.unwrap_or_default().iter().take(index as usize);
        if earlier.any(|name| Some(name) == written) {
            return Err(REFUSED);
        }
        let index: U32Deserializer<Error> = index.into_deserializer();
        Ok((seed.deserialize(index)?, self))
    }
}

impl<'de> VariantAccess<'de> for Parts<'_, 'de> {
    type Error = Error;

    fn unit_variant(self) -> Result<()> {
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value> {
        self.reader.nested(|it| seed.deserialize(it))
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value> {
        visitor.visit_seq(self.reader.fixed(len, &[]))
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        visitor.visit_seq(self.reader.fixed(fields.len(), fields))
    }
}

/// Implements the methods for types without parts, and for those that postcard cannot read.
macro_rules! simple {
    ($($method:ident $kind:ident)*) => {
        $(
            #[inline]
            fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
                self.read(Kind::$kind, |input| input.$method(visitor))
            }
        )*
    };
}

impl<'de> Deserializer<'de> for &mut Reader<'de> {
    type Error = Error;

    simple! {
        deserialize_bool Unsigned
        deserialize_i8 SignedByte
        deserialize_i16 Signed
        deserialize_i32 Signed
        deserialize_i64 Signed
        deserialize_i128 Signed
        deserialize_u8 Unsigned
        deserialize_u16 Unsigned
        deserialize_u32 Unsigned
        deserialize_u64 Unsigned
        deserialize_u128 Unsigned
        deserialize_f32 Float
        deserialize_f64 Float
        deserialize_char Length
        deserialize_str Length
        deserialize_string Length
        deserialize_bytes Length
        deserialize_byte_buf Length
        deserialize_unit Unsigned
        deserialize_any Unsigned
        deserialize_identifier Unsigned
        deserialize_ignored_any Unsigned
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.read(Kind::Option, |input| <Option<()>>::deserialize(input))? {
            None => visitor.visit_none(),
            Some(()) => self.nested(|it| visitor.visit_some(it)),
        }
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value> {
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value> {
        self.nested(|it| visitor.visit_newtype_struct(it))
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let left = self.read_len()?;
        visitor.visit_seq(Parts { reader: self, left, names: None })
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value> {
        visitor.visit_seq(self.fixed(len, &[]))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        len: usize,
        visitor: V,
    ) -> Result<V::Value> {
        visitor.visit_seq(self.fixed(len, &[]))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let left = self.read_len()?;
        visitor.visit_map(Parts { reader: self, left, names: None })
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        visitor.visit_seq(self.fixed(fields.len(), fields))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        visitor.visit_enum(self.fixed(0, variants))
    }
}
