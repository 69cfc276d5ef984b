//! Encodes structs and variants, as the section "Encoding" of `docs/client_protocol.md` specifies.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::convert::Infallible;

use cbor4ii::core::dec::{Decode, IgnoredAny, Read, Reference};
use cbor4ii::core::enc::{Encode, Write};

use crate::types::{Bytes, KeyValue, List, Malformed, Name, Shape};

/// A value that frames contain.
pub(crate) trait Wire: Sized {
    fn put(&self, out: &mut Vec<u8>);
    fn take(items: &mut Items<'_>) -> Result<Self, Malformed>;
}

/// An encoding of `T`, for the fields that do not use the one of their type.
pub(super) trait Via<T> {
    fn put(value: &T, out: &mut Vec<u8>);
    fn take(items: &mut Items<'_>) -> Result<T, Malformed>;
}

/// The encoding of the type itself.
pub(super) struct Plain;

/// A value that only a later version may understand. The rest of its frame remains valid.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Lenient<T>(pub(crate) Option<T>);

/// The rest of a frame.
#[derive(Clone)]
pub(crate) struct Items<'a> {
    rest: &'a [u8],
    depth: u8,
    /// The last name and the last shape, which the next ones mostly repeat.
    name: Name,
    shape: Option<Shape>,
}

/// The number of fields of an array that were not read.
pub(super) struct Fields(usize);

struct Out<'a>(&'a mut Vec<u8>);

/// Limits the recursion. A scheduled transaction within another one takes five levels.
const MAX_DEPTH: u8 = 64;
/// Reserved after each string. Otherwise a large one fills the buffer exactly, and the next item causes a copy of it.
pub(super) const ROOM_FOR_LATER_ITEMS: usize = 64;

const NULL: u8 = 0xf6;
// The major types that each call has dozens of (RFC 8949, section 3.1). The library handles the others.
const NUMBER: u8 = 0;
const BYTES: u8 = 2 << 5;
const TEXT: u8 = 3 << 5;
const ARRAY: u8 = 4 << 5;

pub(super) fn encode(value: impl Encode, out: &mut Vec<u8>) {
    value.encode(&mut Out(out)).expect("it is written to memory");
}

/// Writes a major type, and its number or length in the shortest form.
#[inline]
fn put_head(major: u8, number: u64, out: &mut Vec<u8>) {
    if number < 24 {
        out.push(major | number.to_le_bytes()[0]);
    } else {
        put_long_head(major, number, out);
    }
}

fn put_long_head(major: u8, number: u64, out: &mut Vec<u8>) {
    let [a, b, c, d, e, f, g, h] = number.to_be_bytes();
    match number {
        ..=0xff => out.extend_from_slice(&[major | 24, h]),
        0x100..=0xffff => out.extend_from_slice(&[major | 25, g, h]),
        0x1_0000..=0xffff_ffff => out.extend_from_slice(&[major | 26, e, f, g, h]),
        _ => out.extend_from_slice(&[major | 27, a, b, c, d, e, f, g, h]),
    }
}

/// Returns how many bytes [`put_head`] writes.
pub(super) fn head_bytes(number: u64) -> u64 {
    match number {
        ..24 => 1,
        24..=0xff => 2,
        0x100..=0xffff => 3,
        0x1_0000..=0xffff_ffff => 5,
        _ => 9,
    }
}

fn put_string(major: u8, bytes: &[u8], out: &mut Vec<u8>) {
    out.reserve(bytes.len() + ROOM_FOR_LATER_ITEMS);

    put_head(major, bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}

#[inline]
pub(super) fn begin_array(len: usize, out: &mut Vec<u8>) {
    put_head(ARRAY, len as u64, out);
}

/// Inlined, since the name is a constant, which is copied without a call.
#[inline]
pub(super) fn begin_variant(name: &str, fields: usize, out: &mut Vec<u8>) {
    begin_array(1 + fields, out);
    put_head(TEXT, name.len() as u64, out);
    out.extend_from_slice(name.as_bytes());
}

impl<'a> Items<'a> {
    pub(crate) fn new(frame: &'a [u8]) -> Self {
        Self { rest: frame, depth: 0, name: Name::default(), shape: None }
    }

    /// Lets equal shapes share the memory of one from an earlier frame. Handles have already compared their types with that.
    pub(crate) fn with_shape(self, shape: Option<Shape>) -> Self {
        Self { shape, ..self }
    }

    /// Returns the next message of the frame, which is a sequence of them (RFC 8742).
    pub(crate) fn message<T: Wire>(&mut self) -> Result<Option<T>, Malformed> {
        if self.rest.is_empty() { Ok(None) } else { T::take(self).map(Some) }
    }

    pub(super) fn decode<T: Decode<'a>>(&mut self) -> Result<T, Malformed> {
        T::decode(self).map_err(|_| Malformed)
    }

    /// Reads the number or the definite length of an item of this major type.
    fn head(&mut self, major: u8) -> Result<u64, Malformed> {
        match *self.rest.split_off_first().ok_or(Malformed)? ^ major {
            small @ 0..24 => Ok(small.into()),
            size @ 24..28 => {
                let bytes = self.rest.split_off(..1 << (size - 24)).ok_or(Malformed)?;
                Ok(bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
            }
            _ => Err(Malformed),
        }
    }

    fn string(&mut self, major: u8) -> Result<&'a [u8], Malformed> {
        let len = usize::try_from(self.head(major)?).map_err(|_| Malformed)?;
        self.rest.split_off(..len).ok_or(Malformed)
    }

    pub(super) fn begin_array(&mut self) -> Result<Fields, Malformed> {
        let len = usize::try_from(self.head(ARRAY)?).map_err(|_| Malformed)?;
        if self.step_in() { Ok(Fields(len)) } else { Err(Malformed) }
    }

    pub(super) fn begin_variant(&mut self) -> Result<(&'a [u8], Fields), Malformed> {
        let mut fields = self.begin_array()?;
        fields.count()?;
        Ok((self.string(TEXT)?, fields))
    }

    /// Reads a field that may be missing. Older versions ignore it whatever it is, so another type is no error.
    pub(super) fn added_field<T: Wire>(
        &mut self,
        fields: &mut Fields,
    ) -> Result<Option<T>, Malformed> {
        if fields.count().is_err() {
            return Ok(None);
        }
        Ok(Lenient::take(self)?.0)
    }

    /// Reads what [`put_split_shape`] has written.
    pub(super) fn split_shape(&mut self, fields: &mut Fields) -> Result<Option<Shape>, Malformed> {
        fields.count()?;
        let main = match self.rest.strip_prefix(&[NULL]) {
            Some(rest) => {
                self.rest = rest;
                None
            }
            None => Some(self.string(TEXT)?),
        };
        let has_parts = self.rest.first().is_some_and(|head| head & 0xe0 == TEXT);
        let parts =
            if has_parts && fields.count().is_ok() { Some(self.string(TEXT)?) } else { None };
        if main.is_none() && parts.is_none() {
            return Ok(None);
        }

        let (main, parts) = (main.unwrap_or_default(), parts.unwrap_or_default());
        let is_equal =
            |last: &Shape| last.main().as_bytes() == main && last.rest().as_bytes() == parts;
        if !self.shape.as_ref().is_some_and(is_equal) {
            self.shape = Some(Shape::new([utf8(main)?, utf8(parts)?].concat()));
        }
        Ok(self.shape.clone())
    }

    pub(super) fn end_array(&mut self, fields: Fields) -> Result<(), Malformed> {
        (0..fields.0).try_for_each(|_| self.decode::<IgnoredAny>().map(drop))?;
        self.step_out();
        Ok(())
    }
}

impl Fields {
    pub(super) fn count(&mut self) -> Result<(), Malformed> {
        self.0 = self.0.checked_sub(1).ok_or(Malformed)?;
        Ok(())
    }
}

impl<'a> Read<'a> for Items<'a> {
    type Error = Infallible;

    fn fill<'b>(&'b mut self, want: usize) -> Result<Reference<'a, 'b>, Infallible> {
        Ok(Reference::Long(&self.rest[..want.min(self.rest.len())]))
    }

    fn advance(&mut self, bytes: usize) {
        self.rest = &self.rest[bytes.min(self.rest.len())..];
    }

    fn step_in(&mut self) -> bool {
        let has_room = self.depth < MAX_DEPTH;
        self.depth += u8::from(has_room);
        has_room
    }

    fn step_out(&mut self) {
        self.depth -= 1;
    }
}

impl Write for Out<'_> {
    type Error = Infallible;

    fn push(&mut self, bytes: &[u8]) -> Result<(), Infallible> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }
}

macro_rules! via {
    () => {
        $crate::protocol::cbor::Plain
    };
    ($via:ty) => {
        $via
    };
}

macro_rules! take_field {
    ($items:ident, $fields:ident, $field:ident $(, $via:ty)?) => {{
        $fields.count()?;
        <via!($($via)?) as Via<_>>::take($items)?
    }};
}

pub(super) fn put_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    put_string(BYTES, bytes, out);
}

/// Returns the parts of a shape, if it has any.
pub(super) fn parts_of(shape: Option<&Shape>) -> Option<&str> {
    shape.filter(|shape| shape.has_parts()).map(Shape::rest)
}

/// Returns the main text of a shape, if it has one.
pub(super) fn main_of(shape: Option<&Shape>) -> Option<&str> {
    shape.map(Shape::main).filter(|main| !main.is_empty())
}

/// Writes the main text of a shape or `null`, and then its parts if it has any.
pub(super) fn put_split_shape(shape: Option<&Shape>, out: &mut Vec<u8>) {
    match main_of(shape) {
        Some(main) => put_string(TEXT, main.as_bytes(), out),
        None => out.push(NULL),
    }
    if let Some(parts) = parts_of(shape) {
        put_string(TEXT, parts.as_bytes(), out);
    }
}

/// Implements [`Wire`] for structs. A last field with `?` is an `Option` that older versions lack. `None` is not sent.
macro_rules! structs {
    ($($type:ident { $($field:ident),* $(, ?$added:ident)? $(; $local:ident)? })*) => {$(
        impl Wire for $type {
            fn put(&self, out: &mut Vec<u8>) {
                let Self { $($field,)* $($added,)? $($local: _)? } = self;
                begin_array([$(stringify!($field)),*].len() $(+ usize::from($added.is_some()))?, out);
                $($field.put(out);)*
                $(if let Some(value) = $added {
                    value.put(out);
                })?
            }

            fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
                let mut fields = items.begin_array()?;
                let value = Self {
                    $($field: take_field!(items, fields, $field),)*
                    $($added: items.added_field(&mut fields)?,)?
                    $($local: Default::default())?
                };
                items.end_array(fields).map(|()| value)
            }
        }
    )*};
}

/// Implements [`Wire`] for enums. The fields after a semicolon are not sent, and neither are the variants after
/// `except`. They arrive as a variant that does not exist. A field with `?` is as in `structs`.
macro_rules! enums {
    ($($type:ident {$(
        $variant:ident
        $(($($item:ident $(as $item_via:ty)?),*))?
        $({$($field:ident $(as $via:ty)?),* $(, ?$added:ident)? $(; $local:ident)?})?
    ),* $(; except $unsent:pat)?})*) => {$(
        impl Wire for $type {
            fn put(&self, out: &mut Vec<u8>) {
                match self {
                    $(Self::$variant $(($($item),*))? $({$($field,)* $($added,)? $($local: _)?})? => {
                        let names: &[&str] = &[$($(stringify!($item)),*)? $($(stringify!($field)),*)?];
                        let count = names.len() $($(+ usize::from($added.is_some()))?)?;
                        begin_variant(stringify!($variant), count, out);
                        $($(<via!($($item_via)?) as Via<_>>::put($item, out);)*)?
                        $($(<via!($($via)?) as Via<_>>::put($field, out);)*)?
                        $($(if let Some(value) = $added {
                            value.put(out);
                        })?)?
                    })*
                    $($unsent => begin_variant("", 0, out),)?
                }
            }

            #[allow(unused_mut, reason = "some enums have no fields")]
            fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
                let (name, mut fields) = items.begin_variant()?;
                let value = match name {
                    $(_ if name == stringify!($variant).as_bytes() => Self::$variant
                        $(($(take_field!(items, fields, $item $(, $item_via)?)),*))?
                        $({
                            $($field: take_field!(items, fields, $field $(, $via)?),)*
                            $($added: items.added_field(&mut fields)?,)?
                            $($local: Default::default())?
                        })?,)*
                    _ => return Err(Malformed),
                };
                items.end_array(fields).map(|()| value)
            }
        }
    )*};
}

/// Implements [`Wire`] for types that are written and read with these expressions.
macro_rules! values {
    ($($type:ty: |$value:ident, $out:ident| $put:expr, |$items:ident| $take:expr;)*) => {$(
        impl Wire for $type {
            fn put(&self, $out: &mut Vec<u8>) {
                let $value = self;
                $put;
            }

            fn take($items: &mut Items<'_>) -> Result<Self, Malformed> {
                $take
            }
        }
    )*};
}

values! {
    bool: |it, out| encode(it, out), |items| items.decode();
    u64: |it, out| put_head(NUMBER, *it, out), |items| items.head(NUMBER);
    i64: |it, out| encode(it, out), |items| items.decode();
    u8: |it, out| encode(it, out), |items| u64::take(items)?.try_into().map_err(|_| Malformed);
    u32: |it, out| encode(it, out), |items| u64::take(items)?.try_into().map_err(|_| Malformed);
    usize: |it, out| encode(*it as u64, out), |items| Ok(u64::take(items)?.try_into().unwrap_or(Self::MAX));
    String: |it, out| encode(it, out), |items| items.decode::<&str>().map(Self::from);
    Bytes: |it, out| put_string(BYTES, it, out), |items| items.string(BYTES).map(Self::copy_from);
}

impl Wire for Name {
    fn put(&self, out: &mut Vec<u8>) {
        put_string(TEXT, self.as_str().as_bytes(), out);
    }

    fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
        let text = items.string(TEXT)?;
        if text != items.name.as_str().as_bytes() {
            items.name = Self::new(utf8(text)?).map_err(|_| Malformed)?;
        }
        Ok(items.name.clone())
    }
}

fn utf8(text: &[u8]) -> Result<&str, Malformed> {
    str::from_utf8(text).map_err(|_| Malformed)
}

impl Wire for Shape {
    fn put(&self, out: &mut Vec<u8>) {
        put_string(TEXT, self.as_str().as_bytes(), out);
    }

    fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
        let text = items.string(TEXT)?;
        match &items.shape {
            Some(last) if last.as_str().as_bytes() == text => Ok(last.clone()),
            _ => Ok(items.shape.insert(Self::new(utf8(text)?)).clone()),
        }
    }
}

impl Wire for KeyValue {
    fn put(&self, out: &mut Vec<u8>) {
        begin_array(2, out);
        put_string(BYTES, self.key(), out);
        put_string(BYTES, self.value(), out);
    }

    fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
        let mut fields = items.begin_array()?;
        fields.count().and(fields.count())?;
        let entry = Self::new(items.string(BYTES)?, items.string(BYTES)?);
        items.end_array(fields).map(|()| entry)
    }
}

impl<T: Wire> Via<T> for Plain {
    fn put(value: &T, out: &mut Vec<u8>) {
        value.put(out);
    }

    fn take(items: &mut Items<'_>) -> Result<T, Malformed> {
        T::take(items)
    }
}

impl<T: Wire> Wire for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Some(value) => value.put(out),
            None => out.push(NULL),
        }
    }

    fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
        let Some(rest) = items.rest.strip_prefix(&[NULL]) else { return T::take(items).map(Some) };
        items.rest = rest;
        Ok(None)
    }
}

impl<T: Wire> Wire for Lenient<T> {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }

    fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
        let start = (items.rest, items.depth);
        let value = T::take(items).ok();
        if value.is_none() {
            (items.rest, items.depth) = start;
            items.decode::<IgnoredAny>()?;
        }
        Ok(Self(value))
    }
}

impl<T: Wire> Wire for Box<T> {
    fn put(&self, out: &mut Vec<u8>) {
        T::put(self, out);
    }

    fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
        T::take(items).map(Self::new)
    }
}

impl<A: Wire, B: Wire> Wire for (A, B) {
    fn put(&self, out: &mut Vec<u8>) {
        begin_array(2, out);
        self.0.put(out);
        self.1.put(out);
    }

    fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
        let mut fields = items.begin_array()?;
        let pair = (take_field!(items, fields, first), take_field!(items, fields, second));
        items.end_array(fields).map(|()| pair)
    }
}

macro_rules! lists {
    ($($list:ident)*) => {$(
        impl<T: Wire> Wire for $list<T> {
            fn put(&self, out: &mut Vec<u8>) {
                begin_array(self.len(), out);
                self.iter().for_each(|item| item.put(out));
            }

            // The stated length may be wrong, so it reserves no memory.
            fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
                let (mut fields, mut list) = (items.begin_array()?, Self::new());
                while fields.count().is_ok() {
                    list.push(T::take(items)?);
                }
                items.end_array(fields).map(|()| list)
            }
        }
    )*};
}

lists!(Vec List);

#[cfg(test)]
mod tests {
    use cbor4ii::core::types;

    use super::*;

    #[test]
    fn numbers_are_written_as_by_the_library() {
        for number in (0..64).flat_map(|bit| [(1 << bit) - 1, 1 << bit]).chain([23, 24, u64::MAX]) {
            let (mut own, mut expected) = (Vec::new(), Vec::new());
            number.put(&mut own);
            encode(number, &mut expected);
            let len = usize::try_from(number).unwrap_or(0);
            begin_array(len, &mut own);
            types::Array::bounded(len, &mut Out(&mut expected)).unwrap();
            assert_eq!(own, expected);
        }
    }

    #[test]
    fn numbers_and_strings_are_read_as_by_the_library() {
        for (first, zeros, end) in
            (0..=u8::MAX).flat_map(|a| (0..8).flat_map(move |b| (0..14).map(move |c| (a, b, c))))
        {
            let bytes = [&[first], &[0; 8][..zeros], &[2; 13]].concat();
            let items = || Items::new(&bytes[..end]);
            assert_eq!(items().head(NUMBER), items().decode(), "{bytes:?}");
            let expected = items().decode::<types::Bytes<&[u8]>>().map(|it| it.0);
            assert_eq!(items().string(BYTES), expected, "{bytes:?}");
            assert_eq!(items().string(TEXT).and_then(utf8), items().decode(), "{bytes:?}");
        }
    }
}
