//! The replicated map.

mod expiry;
pub(super) mod handle;
mod numbers;
pub(super) mod prefix;
pub(crate) mod state;
pub(super) mod view;
