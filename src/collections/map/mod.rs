//! The replicated map.
//!
//! - `handle.rs` has the basic calls, `state.rs` applies them, and `view.rs` has the local reads.
//! - `expiry.rs` adds entries that end by themselves. `numbers.rs` adds counters, which `cbor_number.rs` encodes in
//!   CBOR.
//! - `prefix.rs` selects keys by their first elements. `range.rs` selects them by a number, which `sorted_keys.rs`
//!   encodes so that it sorts. `range_answer.rs` and `range_view.rs` read ranges.
//! - `update.rs` lets a function change an entry, and `window.rs` one that keeps its first deadline.
//! - `key_codecs.rs` has what counters, prefixes and ranges require of a codec.

pub(super) mod cbor_number;
mod expiry;
pub(super) mod handle;
pub(super) mod key_codecs;
mod numbers;
pub(super) mod prefix;
pub(super) mod range;
mod range_answer;
pub(super) mod range_view;
pub(super) mod sorted_keys;
pub(crate) mod state;
mod update;
pub(super) mod view;
pub(super) mod window;
