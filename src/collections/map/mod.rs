//! The replicated map.

mod expiry;
pub(super) mod handle;
mod numbers;
pub(super) mod prefix;
pub(super) mod range;
mod range_answer;
pub(super) mod range_view;
pub(super) mod sorted_keys;
pub(crate) mod state;
pub(super) mod view;
