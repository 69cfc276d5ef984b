//! Real nodes for tests: a cluster that a script drives, and a `group` that Rust code drives.
//!
//! The cluster uses only the public API. Messages cross the network as bytes, and disks store the
//! bytes of each write, so a crash leaves what a real file would contain. The script decides which
//! messages arrive, when a disk confirms a write, and when time passes.

mod cluster;
pub(crate) mod group;
mod machine;
mod network;
mod remote;
mod report;
mod request;
mod script;
mod settings;
pub(crate) mod store;
mod transcript;

pub(crate) use cluster::{Cluster, Text};
