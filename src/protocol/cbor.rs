//! Encodes structs and variants, as the section "Encoding" of `docs/client_protocol.md` specifies.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::convert::Infallible;

use cbor4ii::core::dec::{Decode, IgnoredAny, Read, Reference};
use cbor4ii::core::enc::{Encode, Write};
use cbor4ii::core::types;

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
    /// The last shape, which the next one mostly repeats.
    shape: Option<Shape>,
}

/// The number of fields of an array that were not read.
pub(super) struct Fields(usize);

struct Out<'a>(&'a mut Vec<u8>);

/// Limits the recursion. A scheduled transaction within another one takes five levels.
const MAX_DEPTH: u8 = 64;

const NULL: u8 = 0xf6;

pub(super) fn encode(value: impl Encode, out: &mut Vec<u8>) {
    value.encode(&mut Out(out)).expect("it is written to memory");
}

pub(super) fn begin_array(len: usize, out: &mut Vec<u8>) {
    types::Array::bounded(len, &mut Out(out)).expect("it is written to memory");
}

pub(super) fn begin_variant(name: &str, fields: usize, out: &mut Vec<u8>) {
    begin_array(1 + fields, out);
    encode(name, out);
}

impl<'a> Items<'a> {
    pub(crate) fn new(frame: &'a [u8]) -> Self {
        Self { rest: frame, depth: 0, shape: None }
    }

    /// Returns the next message of the frame, which is a sequence of them (RFC 8742).
    pub(crate) fn message<T: Wire>(&mut self) -> Result<Option<T>, Malformed> {
        if self.rest.is_empty() { Ok(None) } else { T::take(self).map(Some) }
    }

    pub(super) fn decode<T: Decode<'a>>(&mut self) -> Result<T, Malformed> {
        T::decode(self).map_err(|_| Malformed)
    }

    fn bytes(&mut self) -> Result<&'a [u8], Malformed> {
        self.decode::<types::Bytes<&[u8]>>().map(|it| it.0)
    }

    pub(super) fn begin_array(&mut self) -> Result<Fields, Malformed> {
        let len = types::Array::len(self).ok().flatten().ok_or(Malformed)?;
        if self.step_in() { Ok(Fields(len)) } else { Err(Malformed) }
    }

    pub(super) fn begin_variant(&mut self) -> Result<(&'a str, Fields), Malformed> {
        let mut fields = self.begin_array()?;
        fields.count()?;
        Ok((self.decode()?, fields))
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

/// Implements [`Wire`] for structs.
macro_rules! structs {
    ($($type:ident { $($field:ident),* })*) => {$(
        impl Wire for $type {
            fn put(&self, out: &mut Vec<u8>) {
                let Self { $($field),* } = self;
                begin_array([$(stringify!($field)),*].len(), out);
                $($field.put(out);)*
            }

            fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
                let mut fields = items.begin_array()?;
                let value = Self { $($field: take_field!(items, fields, $field)),* };
                items.end_array(fields).map(|()| value)
            }
        }
    )*};
}

/// Implements [`Wire`] for enums. The fields after a semicolon are not sent, and neither are the variants after
/// `except`. They arrive as a variant that does not exist.
macro_rules! enums {
    ($($type:ident {$(
        $variant:ident
        $(($($item:ident $(as $item_via:ty)?),*))?
        $({$($field:ident $(as $via:ty)?),* $(; $local:ident)?})?
    ),* $(; except $unsent:pat)?})*) => {$(
        impl Wire for $type {
            fn put(&self, out: &mut Vec<u8>) {
                match self {
                    $(Self::$variant $(($($item),*))? $({$($field,)* $($local: _)?})? => {
                        let names: &[&str] = &[$($(stringify!($item)),*)? $($(stringify!($field)),*)?];
                        begin_variant(stringify!($variant), names.len(), out);
                        $($(<via!($($item_via)?) as Via<_>>::put($item, out);)*)?
                        $($(<via!($($via)?) as Via<_>>::put($field, out);)*)?
                    })*
                    $($unsent => begin_variant("", 0, out),)?
                }
            }

            #[allow(unused_mut, reason = "some enums have no fields")]
            fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
                let (name, mut fields) = items.begin_variant()?;
                let value = match name {
                    $(stringify!($variant) => Self::$variant
                        $(($(take_field!(items, fields, $item $(, $item_via)?)),*))?
                        $({
                            $($field: take_field!(items, fields, $field $(, $via)?),)*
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
    u64: |it, out| encode(it, out), |items| items.decode();
    i64: |it, out| encode(it, out), |items| items.decode();
    u8: |it, out| encode(it, out), |items| u64::take(items)?.try_into().map_err(|_| Malformed);
    u32: |it, out| encode(it, out), |items| u64::take(items)?.try_into().map_err(|_| Malformed);
    usize: |it, out| encode(*it as u64, out), |items| Ok(u64::take(items)?.try_into().unwrap_or(Self::MAX));
    String: |it, out| encode(it, out), |items| items.decode::<&str>().map(Self::from);
    Name: |it, out| encode(it.as_str(), out), |items| Self::new(items.decode()?).map_err(|_| Malformed);
    Bytes: |it, out| encode(types::Bytes(&it[..]), out), |items| items.bytes().map(Self::copy_from);
}

impl Wire for Shape {
    fn put(&self, out: &mut Vec<u8>) {
        encode(self.as_str(), out);
    }

    fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
        let text: &str = items.decode()?;
        items.shape.take_if(|last| last.as_str() != text);
        Ok(items.shape.get_or_insert_with(|| Self::new(text)).clone())
    }
}

impl Wire for KeyValue {
    fn put(&self, out: &mut Vec<u8>) {
        encode(&[types::Bytes(self.key()), types::Bytes(self.value())][..], out);
    }

    fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
        let mut fields = items.begin_array()?;
        fields.count().and(fields.count())?;
        let entry = Self::new(items.bytes()?, items.bytes()?);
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
