//! The replicated record.
//!
//! Beside the usual three files, `field.rs` is one field, `writes.rs` has the calls that write fields, and
//! `instance.rs` converts between a struct and its fields, with the codec in `field_codec.rs`.
//! `check.rs` checks that the struct reads a field as it is written. `shapes.rs` compares the types of fields.
//! `update.rs` lets a function change the struct.

mod check;
pub(super) mod field;
pub(crate) mod field_codec;
pub(super) mod handle;
pub(super) mod instance;
pub(crate) mod shapes;
pub(crate) mod state;
mod update;
pub(super) mod view;
pub(super) mod writes;
