//! How keys and values become bytes, and how to write your own codec.
//!
//! The last type parameter of a collection selects its codec, as in `Map<String, u64, Postcard>`.
//!
//! | to | use |
//! |---|---|
//! | [change your types](crate::manual::changing_types) later, or share them with other languages | no codec, which is [`DefaultCodec`] |
//! | do the same with data that has no recorded codec | [`Cbor`](crate::Cbor) |
//! | store the fewest bytes, or use the data that release 0.1.6 has stored by default | [`Postcard`] |
//! | write your own codec | [`Codec`] |
//! | let that codec support counters, prefixes or ranges | [`CounterCodec`], [`TupleCodec`], [`SortedCodec`] |

pub use crate::collections::{
    Codec, CounterCodec, DefaultCodec, EncodeAs, NeedsCodec, Postcard, RecordCodec, SortedCodec,
    SortedKey, SortedNumber, TupleCodec, Unreadable,
};
pub use crate::types::{Bytes, Shape};
