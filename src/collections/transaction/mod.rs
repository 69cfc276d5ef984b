//! Transactions: calls on several collections that are executed together, or not at all.
//!
//! `builder.rs` builds a transaction, `conditions.rs` has what it can require, and `failed.rs` its result otherwise.

pub(crate) mod builder;
pub(crate) mod conditions;
pub(crate) mod failed;
