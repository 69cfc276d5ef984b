//! Nodes in one process, with real connections and files.

#[cfg(feature = "clients")]
mod admission;
mod blocked;
mod calls;
#[cfg(feature = "clients")]
mod clients;
mod group;
mod jobs;
mod links;
mod locks;
#[cfg(feature = "clients")]
#[path = "../support/log.rs"]
mod log;
mod paused_time;
#[path = "../support/ports.rs"]
mod ports;
mod shutdown;
mod storage;
mod strangers;
mod support;
mod workers;
