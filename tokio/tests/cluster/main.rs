//! Nodes in one process, with real connections and files.

#[cfg(feature = "clients")]
mod admission;
mod blocked;
mod calls;
#[cfg(feature = "clients")]
mod clients;
#[cfg(target_os = "linux")]
mod devices;
mod group;
mod jobs;
mod links;
mod locks;
#[cfg(feature = "clients")]
#[path = "../support/log.rs"]
mod log;
mod panics;
mod paused_time;
#[cfg(feature = "clients")]
mod port_for_clients;
#[path = "../support/ports.rs"]
mod ports;
mod readers;
mod shutdown;
mod storage;
mod strangers;
mod support;
mod workers;
