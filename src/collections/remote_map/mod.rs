//! The map whose entries are in an external store.
//!
//! Beside the usual three files, `reads.rs` has the reads, `page.rs` their pages, and `results.rs` decodes the
//! answers of the store.

pub(super) mod handle;
pub(super) mod page;
mod reads;
mod results;
pub(crate) mod state;
pub(super) mod view;
