//! What counters, prefixes and ranges require of the codec of a map.

use alloc::vec::Vec;

use crate::collections::codec::{Cbor, Codec, DefaultCodec, Postcard};

/// A codec whose tuples can be found by a [prefix](crate::MapPrefix).
///
/// It must encode a tuple as a header followed by the encodings of the elements. The encoding of a value
/// must not begin with that of another value of its type.
pub trait TupleCodec {
    /// Returns the bytes before the first element of a tuple with `len` elements, from 2 to 4.
    fn tuple_header(len: u8) -> Vec<u8>;
}

impl TupleCodec for Postcard {
    fn tuple_header(_: u8) -> Vec<u8> {
        Vec::new()
    }
}

impl TupleCodec for Cbor {
    fn tuple_header(len: u8) -> Vec<u8> {
        // RFC 8949 §3.1: an array with fewer than 24 items.
        Vec::from([0x80 | len])
    }
}

impl TupleCodec for DefaultCodec {
    fn tuple_header(len: u8) -> Vec<u8> {
        Cbor::tuple_header(len)
    }
}

/// A codec with which [`Ascending`](crate::Ascending) and [`Descending`](crate::Descending) keep their order.
///
/// These types pass 8 bytes to serde. If one of these byte strings is less than another, its encoding must be
/// less, too. That holds if the codec writes the same header each time, followed by the bytes.
#[diagnostic::on_unimplemented(
    message = "keys with the codec `{Self}` have no ranges",
    note = "implement `SortedCodec` if the codec keeps the order of byte strings with equal lengths"
)]
pub trait SortedCodec: TupleCodec {}

impl SortedCodec for Postcard {}

impl SortedCodec for Cbor {}

impl SortedCodec for DefaultCodec {}

/// A codec to whose numbers the group can [add](crate::Map::add).
///
/// It must encode an `i64` as [`Postcard`] or [`Cbor`] does.
pub trait CounterCodec: Codec<i64> {
    /// Whether it encodes as [`Cbor`] does. Counters then add in that encoding.
    const IS_CBOR: bool;
}

impl CounterCodec for Postcard {
    const IS_CBOR: bool = false;
}

impl CounterCodec for Cbor {
    const IS_CBOR: bool = true;
}

impl CounterCodec for DefaultCodec {
    const IS_CBOR: bool = true;
}
