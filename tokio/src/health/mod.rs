//! Whether a group works, and what threatens it. [`hamok_server::health`] has the rules.
//!
//! `group.rs` combines the replies of the members for operators. Every second, `monitor.rs` measures the
//! disk (`disk.rs`) and the certificates for the server, and passes its state to `gauges.rs`.

mod disk;
mod gauges;
pub(crate) mod group;
pub(crate) mod monitor;
