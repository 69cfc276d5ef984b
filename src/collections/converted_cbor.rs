//! Reads CBOR from a program that does not have the Rust type, such as `1` for an `f64`.
//!
//! The codec only tries this after cbor4ii has failed, which requires the form that it writes for the type.
//! The reference of `Cbor` lists the conversions.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::marker::PhantomData;

use cbor4ii::core::dec::{Decode, IgnoredAny, Read, Reference, is_break};
use cbor4ii::core::utils::SliceReader;
use cbor4ii::core::{major, marker, types};
use serde::de::value::{MapAccessDeserializer, SeqDeserializer};
use serde::de::{
    DeserializeOwned, DeserializeSeed, IntoDeserializer, MapAccess, SeqAccess, Visitor,
};
use serde::{Deserialize, Deserializer, forward_to_deserialize_any};

use super::codec_errors::ValueError;
use super::mismatch::Mismatch as Error;

/// Returns the value if the bytes are one item that `T` can hold.
pub(super) fn convert<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, ValueError> {
    convert_with(PhantomData::<T>, bytes)
}

/// Like [`convert`], for a field of a record.
pub(super) fn convert_with<'de, S: DeserializeSeed<'de>>(
    seed: S,
    bytes: &'de [u8],
) -> Result<S::Value, ValueError> {
    let mut reader = SliceReader::new(bytes);
    let value = Item::next(&mut reader).and_then(|item| seed.deserialize(item));
    let value = value.map_err(|error| explain(error, bytes))?;
    match rest(&mut reader).len() as u64 {
        0 => Ok(value),
        bytes => Err(ValueError::LeftOver { bytes }),
    }
}

/// Blames the type only if the bytes are CBOR.
fn explain(error: Error, bytes: &[u8]) -> ValueError {
    match <IgnoredAny as Decode>::decode(&mut SliceReader::new(bytes)) {
        Ok(_) => error.into(),
        Err(_) => ValueError::Malformed,
    }
}

/// The next item of a reader.
struct Item<'a, 'de> {
    reader: &'a mut SliceReader<'de>,
    first: u8,
    /// The keys of a JSON object are strings, also if they mean numbers.
    is_key: bool,
}

/// The rest of an array or a map.
struct Contents<'a, 'de> {
    reader: &'a mut SliceReader<'de>,
    /// `None` until the end of an indefinite length.
    left: Option<usize>,
    /// The names of the fields of a struct, or of the variants of an enum.
    fields: &'static [&'static str],
    /// The bytes from the last key on.
    key: &'de [u8],
}

#[derive(Clone, Copy)]
enum Number {
    Unsigned(u128),
    Negative(i128),
    Float(f64),
}

impl<'a, 'de> Item<'a, 'de> {
    fn next(reader: &'a mut SliceReader<'de>) -> Result<Self, Error> {
        let first = *rest(reader).first().ok_or_else(mismatch)?;
        Ok(Self { reader, first, is_key: false })
    }

    fn major(&self) -> u8 {
        self.first >> 5
    }

    fn is_null(&self) -> bool {
        matches!(self.first, marker::NULL | marker::UNDEFINED)
    }

    fn read<T: Decode<'de>>(self) -> Result<T, Error> {
        T::decode(self.reader).map_err(|_| mismatch())
    }

    fn bytes(self) -> Result<Vec<u8>, Error> {
        if self.major() == major::ARRAY {
            return Vec::deserialize(self);
        }
        Ok(self.read::<types::Bytes<Vec<u8>>>()?.0)
    }

    fn number(self) -> Result<Number, Error> {
        if self.is_key && self.major() == major::STRING {
            return Number::of_digits(&self.read::<String>()?).ok_or_else(mismatch);
        }
        Ok(match self.first {
            marker::F16 => Number::Float(half_float(self.read::<types::F16>()?.0)),
            marker::F32 => Number::Float(self.read::<f32>()?.into()),
            marker::F64 => Number::Float(self.read()?),
            0x20..0x40 | LARGE_NEGATIVE => Number::Negative(self.read()?),
            _ => Number::Unsigned(self.read()?),
        })
    }

    fn enter(self) -> Result<Contents<'a, 'de>, Error> {
        let length = if self.major() == major::MAP {
            types::Map::len(self.reader)
        } else {
            types::Array::len(self.reader)
        };
        require(self.reader.step_in())?;
        let left = length.map_err(|_| mismatch())?;
        Ok(Contents { left, reader: self.reader, fields: &[], key: &[] })
    }
}

impl Contents<'_, '_> {
    /// Begins the next element or entry. Returns whether there is one.
    fn advance(&mut self) -> Result<bool, Error> {
        if self.left.is_none() && is_break(self.reader).map_err(|_| mismatch())? {
            self.left = Some(0);
        }
        let has_next = self.left != Some(0);
        self.left = self.left.map(|left| left.saturating_sub(1));
        Ok(has_next)
    }

    /// Adds the name of the current field to an error. The keys of a map are data, so they are not shown.
    fn in_field(&self, error: Error) -> Error {
        match <&str as Decode>::decode(&mut SliceReader::new(self.key)) {
            Ok(name) if self.fields.contains(&name) => error.in_field(name),
            Ok(_) | Err(_) => error,
        }
    }

    /// Returns the value if its type has read all contents.
    fn leave<T>(mut self, value: T) -> Result<T, Error> {
        if self.advance()? {
            return Err(Error::new("it has too many elements"));
        }
        self.reader.step_out();
        Ok(value)
    }
}

impl Number {
    /// Accepts one spelling of each integer, so that two keys never become one.
    fn of_digits(text: &str) -> Option<Self> {
        if let Ok(number) = text.parse::<u128>() {
            return (number.to_string() == text).then_some(Self::Unsigned(number));
        }
        let number: i128 = text.parse().ok()?;
        (number.to_string() == text).then_some(Self::Negative(number))
    }

    /// Makes an integer of a whole float.
    fn whole(self) -> Self {
        match self {
            Self::Float(float) if float % 1.0 != 0.0 => self,
            Self::Float(float) if (0.0..ABOVE_U128).contains(&float) => {
                Self::Unsigned(float as u128)
            }
            Self::Float(float) if (i128::MIN as f64..0.0).contains(&float) => {
                Self::Negative(float as i128)
            }
            Self::Float(_) | Self::Unsigned(_) | Self::Negative(_) => self,
        }
    }

    /// For `flatten` and `tag`, serde buffers a number before it has the type. It then makes a float of an
    /// integer with up to 64 bits, but no integer of a float.
    fn for_any_type(self) -> Self {
        let Self::Float(float) = self else { return self };
        let is_negative_zero = float == 0.0 && float.is_sign_negative();
        let has_64_bits = (i64::MIN as f64..u64::MAX as f64).contains(&float);
        if has_64_bits && !is_negative_zero { self.whole() } else { self }
    }

    /// Fails for an integer with more significant bits than `precision`.
    fn float(self, precision: u32) -> Result<f64, Error> {
        let fits =
            |bits: u128| bits.leading_zeros() + bits.trailing_zeros() + precision >= u128::BITS;
        match self {
            Self::Float(float) => Ok(float),
            Self::Unsigned(number) if fits(number) => Ok(number as f64),
            Self::Negative(number) if fits(number.unsigned_abs()) => Ok(number as f64),
            Self::Unsigned(_) | Self::Negative(_) => Err(mismatch()),
        }
    }

    /// Prefers 64 bits, since few visitors accept 128.
    fn visit<'de, V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self {
            Self::Unsigned(number) => match number.try_into() {
                Ok(small) => visitor.visit_u64(small),
                Err(_) => visitor.visit_u128(number),
            },
            Self::Negative(number) => match number.try_into() {
                Ok(small) => visitor.visit_i64(small),
                Err(_) => visitor.visit_i128(number),
            },
            Self::Float(float) => visitor.visit_f64(float),
        }
    }
}

/// Implements methods of `Deserializer` by another one.
macro_rules! forward {
    ($target:ident: $($method:ident($($unused:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(self, $(_: $unused,)* visitor: V) -> Result<V::Value, Error> {
            self.$target(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for Item<'_, 'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.major() {
            major::BYTES => self.deserialize_bytes(visitor),
            major::STRING => self.deserialize_str(visitor),
            major::ARRAY => self.deserialize_seq(visitor),
            major::MAP => self.deserialize_map(visitor),
            _ if self.is_null() => self.deserialize_unit(visitor),
            _ if matches!(self.first, marker::FALSE | marker::TRUE) => {
                visitor.visit_bool(self.read()?)
            }
            _ => self.number()?.for_any_type().visit(visitor),
        }
    }

    fn deserialize_i128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.number().map_err(|_| Error::expected(&visitor))?.whole().visit(visitor)
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let number = self.number().map_err(|_| Error::expected(&visitor))?;
        visitor.visit_f64(number.float(f64::MANTISSA_DIGITS)?)
    }

    fn deserialize_f32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let number = self.number().map_err(|_| Error::expected(&visitor))?;
        let float = number.float(f32::MANTISSA_DIGITS)?;
        // No float is exactly 0.1, so the nearest one must do.
        let nearest = float as f32;
        require(nearest.is_finite() == float.is_finite() && (nearest == 0.0) == (float == 0.0))?;
        visitor.visit_f32(nearest)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let text = self.read().map_err(|_| Error::expected(&visitor))?;
        visitor.visit_string(text)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let bytes = self.bytes().map_err(|_| Error::expected(&visitor))?;
        visitor.visit_byte_buf(bytes)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.is_null() {
            self.reader.advance(1);
            return visitor.visit_none();
        }

        // A type can contain itself in an `Option`, which takes no byte.
        require(self.reader.step_in())?;
        let value = visitor.visit_some(Item { reader: &mut *self.reader, ..self });
        self.reader.step_out();
        value
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if !self.is_null() && self.first != EMPTY_ARRAY {
            return Err(Error::expected(&visitor));
        }
        self.deserialize_ignored_any(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.major() == major::BYTES {
            return SeqDeserializer::new(self.bytes()?.into_iter().map(Byte))
                .deserialize_any(visitor);
        }

        if self.major() != major::ARRAY {
            return Err(Error::expected(&visitor));
        }
        let mut contents = self.enter()?;
        let value = visitor.visit_seq(&mut contents)?;
        contents.leave(value)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_struct("", &[], visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if self.major() != major::MAP {
            return Err(Error::expected(&visitor));
        }
        let mut contents = Contents { fields, ..self.enter()? };
        let value = visitor.visit_map(&mut contents)?;
        contents.leave(value)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if self.major() != major::MAP {
            let variant: String = self.read().map_err(|_| Error::expected(&visitor))?;
            return visitor.visit_enum(variant.into_deserializer());
        }

        let mut contents = Contents { fields: variants, ..self.enter()? };
        let value = visitor.visit_enum(MapAccessDeserializer::new(&mut contents))?;
        contents.leave(value)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.read::<IgnoredAny>()?;
        visitor.visit_unit()
    }

    // Types such as `IpAddr` and `Uuid` then parse a string.
    fn is_human_readable(&self) -> bool {
        self.major() == major::STRING
    }

    forward_to_deserialize_any!(bool);
    forward!(deserialize_i128: deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64());
    forward!(deserialize_i128: deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64());
    forward!(deserialize_i128: deserialize_u128());
    forward!(deserialize_str: deserialize_char() deserialize_string() deserialize_identifier());
    forward!(deserialize_bytes: deserialize_byte_buf());
    forward!(deserialize_unit: deserialize_unit_struct(&'static str));
    forward!(deserialize_seq: deserialize_tuple(usize) deserialize_tuple_struct(&'static str, usize));
}

impl<'de> SeqAccess<'de> for Contents<'_, 'de> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        if !self.advance()? {
            return Ok(None);
        }
        self.next_value_seed(seed).map(Some)
    }
}

impl<'de> MapAccess<'de> for Contents<'_, 'de> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        if !self.advance()? {
            return Ok(None);
        }
        self.key = rest(self.reader);
        seed.deserialize(Item { is_key: true, ..Item::next(self.reader)? }).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(Item::next(self.reader)?).map_err(|error| self.in_field(error))
    }
}

/// An element of a byte string. Only a `u8` reads it: the bytes of a `Vec<f32>` are not its numbers.
struct Byte(u8);

impl<'de> Deserializer<'de> for Byte {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(mismatch())
    }

    fn deserialize_u8<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u8(self.0)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}

impl IntoDeserializer<'_, Error> for Byte {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

/// Converts a sign, 5 bits of exponent and 10 of fraction (RFC 8949, appendix D).
fn half_float(bits: u16) -> f64 {
    const SMALLEST: f64 = 1.0 / (1 << 24) as f64;

    let fraction = f64::from(bits & 1023);
    let magnitude = match bits >> 10 & 31 {
        0 => fraction * SMALLEST,
        31 if fraction == 0.0 => f64::INFINITY,
        31 => f64::NAN,
        exponent => (1024.0 + fraction) * f64::from(1_u32 << (exponent - 1)) * SMALLEST,
    };
    if bits >> 15 == 0 { magnitude } else { -magnitude }
}

fn rest<'de>(reader: &mut SliceReader<'de>) -> &'de [u8] {
    match reader.fill(usize::MAX) {
        Ok(Reference::Long(rest)) => rest,
        Ok(Reference::Short(_)) => unreachable!("a slice outlives its reader"),
    }
}

fn require(holds: bool) -> Result<(), Error> {
    if holds { Ok(()) } else { Err(mismatch()) }
}

fn mismatch() -> Error {
    Error::new("the type cannot hold it")
}

const EMPTY_ARRAY: u8 = 0x80;
/// The tag of a negative integer with more than 64 bits.
const LARGE_NEGATIVE: u8 = 0xc3;
/// The conversion rounds up to 2¹²⁸.
const ABOVE_U128: f64 = u128::MAX as f64;
