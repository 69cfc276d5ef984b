//! Maps, queues, records, events, locks and jobs that several processes share through Raft.
//!
//! A *handle*, such as a [`Map`], names a collection and its types. Its methods return a [`Call`], which a node executes.
//! The crate `hamok-tokio` runs such a node on TCP and files, and is what most programs use. This crate has the handles and
//! the core, which needs neither IO nor `std`. [Getting started](manual::getting_started) begins [the manual](manual).
//!
//! # Main types by task
//!
//! | to | use |
//! |---|---|
//! | keep values by key | [`Map`]; for parts of it, [`MapPrefix`] and [`MapRange`] |
//! | let an entry expire (TTL) | [`Map::expires_after`], [`Ticks`] |
//! | keep more entries than fit into memory, in Redis or PostgreSQL | [`RemoteMap`] |
//! | pass each value to one consumer, who may wait for it | [`Queue`] |
//! | share one struct, whose fields change separately | [`Record`], [`Field`] |
//! | send an event to all subscribers | [`Emitter`] |
//! | change a value by your own rules | [`update`](manual::rules), for an [`Updatable`] collection |
//! | change several collections at once, now or later | [`Transaction`], [`Condition`], [`Schedule`] |
//! | let workers execute jobs, with retries | [`Jobs`] |
//! | send a request to a worker, and await its result | [`Service`] |
//! | do something in one process at a time | [`Lock`], [`Fence`] |
//! | detect that a process or a user is gone | [`Leases`], [`Map::owned`] |
//! | find out whether a failed call had an effect | [`Failure`] |
//! | run several nodes in one process, as in a test | [`Cluster`] |
//! | run a node in your own loop, as a state machine | [`Node`], [`Config`], [`embedding`] |
//!
//! The modules have the rest, sorted by reader:
//!
//! | module | for those who |
//! |---|---|
//! | [`results`], [`views`], [`events`] | name what a call, a local read or a stream returns |
//! | [`codecs`] | choose or write an encoding of keys and values |
//! | [`stores`] | write a store for remote maps |
//! | [`clients`] | give [`Rights`](clients::Rights) to clients, or run a client without IO |
//! | [`operating`], [`backup`] | watch a group, change its members, or copy its data |
//! | [`embedding`] | call [`Node::step`] themselves |
//!
//! # Five collections
//!
//! This program changes each collection on one node, and sees the result on another. The same calls work on a server.
//!
//! ```
//! use hamok::events::Event;
//! use hamok::stores::MemoryStore;
//! use hamok::{Cluster, Emitter, Map, Queue, Record, RemoteMap};
//!
//! #[derive(serde::Serialize, serde::Deserialize)]
//! struct Game { level: u32 }
//!
//! const SCORES: Map<String, u64> = Map::new("scores");
//! const ORDERS: Queue<String> = Queue::new("orders");
//! const GAME: Record<Game> = Record::new("game");
//! const CHAT: Emitter<String> = Emitter::new("chat");
//! const USERS: RemoteMap<u64, String> = RemoteMap::new("users");
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let mut cluster = Cluster::new(3)?; // nodes 1, 2 and 3, in this process
//!
//!     cluster.call_on(1, SCORES.set("ada", 7))?;
//!     assert_eq!(cluster.node(2).map(&SCORES).get("ada")?, Some(7));
//!
//!     cluster.call_on(1, ORDERS.push("tea"))?;
//!     assert_eq!(cluster.call_on(3, ORDERS.pop())?, Some("tea".into()));
//!
//!     cluster.call_on(2, GAME.create(&Game { level: 1 }))?;
//!     assert_eq!(cluster.node(3).record(&GAME).instance()?.level, 1);
//!
//!     cluster.call_on(3, CHAT.subscribe("message", ()))?;
//!     cluster.call_on(1, CHAT.publish("message", "hello"))?;
//!     let Some(Event::Emitted(event)) = cluster.take_events(3).pop() else { panic!("no event") };
//!     assert_eq!(CHAT.emitted(&event).ok_or("another emitter")??.payload, "hello");
//!
//!     cluster.set_plain_store(MemoryStore::default()); // stands in for Redis or PostgreSQL
//!     cluster.call_on(1, USERS.set(17, "Ada"))?;
//!     assert_eq!(cluster.call_on(2, USERS.set(17, "Ada Lovelace"))?, Some("Ada".into()));
//!     Ok(())
//! }
//! ```

#![no_std]

pub mod backup;
mod calls;
pub mod clients;
mod cluster;
pub mod codecs;
mod collections;
mod commands;
mod config;
mod delivery;
mod describe;
pub mod embedding;
pub mod events;
mod interface;
#[doc(hidden)]
pub mod internal;
mod log;
pub mod manual;
mod node;
pub mod operating;
mod protocol;
mod raft;
mod remote;
mod replica;
pub mod results;
mod running_node;
pub mod stores;
mod tables;
mod ticker;
mod types;
pub mod views;
mod wire;

pub use crate::cluster::Cluster;
pub use crate::collections::{
    Ascending, Call, Cbor, Collection, Condition, Descending, Emitter, EncodeError, Failure, Field,
    Jobs, Leases, Lock, Map, MapPrefix, MapRange, MapWindow, Queue, Record, RemoteMap, Schedule,
    Service, Transaction, Updatable, ValueError, ViewError, sync,
};
pub use crate::commands::{JobId, Refusal};
pub use crate::config::Config;
pub use crate::interface::{NotExecuted, Unknown};
pub use crate::node::Node;
pub use crate::running_node::RunningNode;
pub use crate::types::{Fence, FenceCheck, Lease, NodeId, Ticks};

/// The programs in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
mod readme {}

extern crate alloc;
#[cfg(test)]
extern crate std;
