//! Judges an adapter by what passes between it and its node.
//!
//! `observer.rs` follows one node, and `ledger.rs` has what all of them share. There are two kinds of rules:
//!
//! - What a user expects. `probe.rs` makes calls on the node and checks their results, with `turns.rs` for a lock and
//!   `expiry.rs` for a TTL. These rules hold for any adapter.
//! - What an adapter must do: `starts.rs`, `writes.rs` and `ticks.rs`. They find a mistake before it does harm, and name
//!   its line. Each only fails if the mistake is certain.

mod expiry;
pub(super) mod ledger;
pub(super) mod observer;
mod probe;
pub(super) mod rules;
pub(super) mod starts;
mod ticks;
mod turns;
mod writes;
