//! Transactions: calls on several collections that are executed together, or not at all.
//!
//! `builder.rs` builds a transaction, and `conditions.rs` has what it can require.

pub(crate) mod builder;
pub(crate) mod conditions;
