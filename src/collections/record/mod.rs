//! The replicated record.

mod check;
pub(super) mod field;
pub(super) mod handle;
pub(super) mod instance;
pub(crate) mod state;
pub(super) mod view;
pub(super) mod writes;
