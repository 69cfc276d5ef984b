//! Keys and values without their Rust type. `decoding.rs` reads them by a shape, and `value.rs` shows them.

pub(crate) mod decoding;
pub(crate) mod value;
