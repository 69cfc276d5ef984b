//! Situations that a swarm should reach, and how often it does.
//!
//! A checker detects nothing in a situation that never occurs. [`Mark`] defines the situations, and
//! [`Observer`] recognises most of them.
//!
//! `mark.rs` and `observer.rs` have those two types. `usage.rs` records which calls and settings the runs have used.

mod mark;
mod observer;
mod usage;

pub use mark::{Coverage, Mark, Reached};
pub(crate) use observer::Observer;
pub use usage::Usage;
pub(crate) use usage::{Use, counted};
