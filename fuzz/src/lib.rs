//! What the fuzz targets do with their inputs.
//!
//! Each file in `fuzz_targets/` passes its input to the module with the same name.

pub mod admin;
pub mod clients;
pub mod collections;
pub mod connection;
pub mod envelope;
pub mod frames;
pub mod history;
pub mod machine;
pub mod random;
pub mod schedule;
pub mod step;
pub mod stored;

mod allocations;
mod calls;
mod checked_nodes;
mod events;
mod models;
mod operations;
mod servers;
#[path = "../../tests/support/store.rs"]
#[expect(dead_code, reason = "the tests of the main workspace use more of it")]
mod store;
mod varint;

pub use allocations::Counting;
