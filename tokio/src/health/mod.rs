//! Whether a group works, and what threatens it.
//!
//! `group.rs` combines the replies of the members. `monitor.rs` passes the result to `gauges.rs` and
//! `warnings.rs` every second.

mod disk;
mod gauges;
pub(crate) mod group;
pub(crate) mod monitor;
mod warnings;
