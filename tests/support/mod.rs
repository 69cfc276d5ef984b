//! A cluster of real nodes, driven by a script.
//!
//! The cluster uses only the public API. Messages cross the network as bytes, and disks store the
//! bytes of each write, so a crash leaves what a real file would contain. The script decides which
//! messages arrive, when a disk confirms a write, and when time passes.

mod cluster;
mod machine;
mod network;
mod remote;
mod report;
mod request;
mod script;
mod settings;
pub(crate) mod store;
mod transcript;

pub(crate) use cluster::Cluster;
