//! How keys and values become bytes, and how to write your own codec.
//!
//! The last type parameter of a collection selects its codec, as in `Map<String, u64, Cbor>`.
//!
//! | to | use |
//! |---|---|
//! | store values compactly, only for Rust | [`Postcard`], the default |
//! | [change your types](crate::manual::changing_types) later, or share them with other languages | [`Cbor`](crate::Cbor) |
//! | write your own codec | [`Codec`] |
//! | let that codec support counters, prefixes or ranges | [`CounterCodec`], [`TupleCodec`], [`SortedCodec`] |

pub use crate::collections::{
    Codec, CounterCodec, EncodeAs, Postcard, SortedCodec, SortedKey, SortedNumber, TupleCodec,
    Unreadable,
};
pub use crate::types::{Bytes, Shape};
