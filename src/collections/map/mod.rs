//! The replicated map.

mod cbor_number;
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
pub(super) mod view;
