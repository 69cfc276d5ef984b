//! Clusters of servers that share maps, queues, records and events.
//!
//! This crate runs a [server](hamok_server) of [`hamok`] on tokio. It provides the sockets, TLS, the disk
//! and the time.
//!
//! # Main types by task
//!
//! | to | use |
//! |---|---|
//! | start a server | [`Node::builder`], [`Builder`]; for TLS, [`Tls`] |
//! | change or read data, linearizably | [`AppNode::call`] with the methods of [`Map`], [`Queue`], [`Record`], [`Emitter`] and [`RemoteMap`] |
//! | repeat a call until its outcome is known, without executing it twice | [`AppNode::retry`] |
//! | read the data of this node at once | [`AppNode::read`] |
//! | change a value by your own rules | [`update`](AppNode::update) |
//! | let an entry expire (TTL) | [`Map::expires_after`] with [`AppNode::ticks`] |
//! | change several collections at once | [`Transaction`] |
//! | wait for a value of a queue | [`next_value`](AppNode::next_value) |
//! | do something on one server at a time, elect a leader | [`AppNode::lock`], [`try_lock`](AppNode::try_lock) |
//! | execute jobs | [`AppNode::work`], [`work_until`](AppNode::work_until) |
//! | send a request to a worker, and await its result | [`request`](AppNode::request) and [`serve`](AppNode::serve), with a [`Service`] |
//! | follow the changes of a collection | [`AppNode::changes`] |
//! | receive published events | [`AppNode::emitted`] |
//! | keep a remote map in Redis, PostgreSQL or your own store | [`Builder::remote_store`], [`Builder::plain_store`], [`RemoteStore`] |
//! | observe the leader and the members | [`Node::members`], [`AppNode::status`], [`AppNode::events`] |
//! | start a task, measure time or draw a number, also in the simulator | [`spawn`](AppNode::spawn), [`uptime`](AppNode::uptime), [`system_time`](AppNode::system_time), [`random`](AppNode::random) |
//! | test the same functions with [simulated faults](hamok::manual::testing) | [`AppNode`] |
//! | use a group [without joining it](hamok::manual::clients) | `Client` and `ClientPort`, with the feature `clients` |
//! | [limit what a client may do](hamok::manual::rights) | [`clients::Rights`](hamok::clients::Rights), which the function of `ClientPort::with_check` returns |
//! | call from a game loop, without `async` | [`Pending`], [`Node::blocking_retry`] |
//! | stop, or leave the group | [`Node::shutdown`], [`Node::leave`], [`Node::quit`] |
//! | exit when the disk is full | [`Node::stopped`] |
//! | back up or restore a group | [`admin`] |
//! | let the players of a game form a lobby | [`lobbies`] |
//!
//! This crate exports the collections, and the rest of the core as [`hamok`]. So a program needs no second dependency:
//! add `use hamok_tokio::hamok;` to an example that names `hamok`.
//!
//! # A server
//!
//! ```no_run
//! use hamok_tokio::{Map, Node};
//!
//! const SCORES: Map<String, u64> = Map::new("scores");
//!
//! #[tokio::main]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let node = Node::builder("127.0.0.1:7401") // where the other nodes reach this one
//!         .seeds(["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"])
//!         .data_dir("data/7401") // or .in_memory()
//!         .start()
//!         .await?;
//!     node.ready().await?;
//!
//!     node.call(SCORES.set("ada", 7)).await?;
//!     let ada = node.read(|view| view.map(&SCORES).get("ada"))?;
//!     println!("{ada:?}");
//!
//!     let mut changes = node.changes(&SCORES);
//!     while let Some(change) = changes.next().await {
//!         println!("{change:?}");
//!     }
//!     Ok(())
//! }
//! ```
//!
//! Run the program three times, each with the address of one seed and its own folder. The group starts when all seeds run, and needs
//! a majority of them from then on. The same program with a fourth address joins the group.
//!
//! # Threads
//!
//! A node has one thread for its timers and its network, and one for its disk. So the application can
//! block all of its threads without causing an election or losing a lock. To limit how long a stuck
//! application keeps its jobs, locks and owned entries, set [`Builder::stuck_after`]. The node does call
//! the subscriber for `tracing`, and it calls codecs to compare types and the values of conditions. Neither
//! may block for long or use the node. A codec that panics there only fails its call.
//!
//! The futures run on any executor; a tokio runtime that starts a node needs timers. Threads without an
//! executor use [`Node::blocking_call`] and the methods beside it.
//!
//! If a test pauses tokio's time, the node runs in the runtime of the test and follows its clock. A write
//! to the disk then takes no time. Test several nodes with the [simulator](hamok::manual::simulator), since
//! paused time does not wait for the network.
//!
//! # Failures
//!
//! A failed call shows whether it had an effect. [`Failure::NotExecuted`] and [`Failure::Refused`]
//! mean that it had none and never will. After [`Failure::Unknown`] it may have run, or may still
//! run; this happens if the leader fails before it replies.
//!
//! A node ends by itself only if its lobby ends, or if it cannot continue safely, as with a full disk.
//! [`Node::stopped`] then returns the reason. Let the process exit, so that its supervisor starts it
//! again.
//!
//! # Operation
//!
//! | task | what to do |
//! |---|---|
//! | add a server | Start the program with a new address. |
//! | remove a server | Call [`Node::leave`]. If it no longer runs, call [`change_members`] on another. |
//! | restart or upgrade | Restart one server at a time. Wait for [`AppNode::ready`] in between. |
//! | renew certificates | Call [`Tls::replace`]. |
//! | move a server | Move its data folder, and start the program with the new address. |
//! | replace a lost disk | Start the program with the same address and an empty folder. |
//! | use a service name as the seed | Set [`Builder::max_servers`]. |
//! | back up, restore, or continue after most disks are lost | Use [the command `hamok`](hamok::manual::operation), or [`admin`]. |
//! | find out why a server is not ready | Read its log, or [`Status::problem`](hamok::operating::Status::problem). |
//! | make another server the leader | Call [`transfer_leadership`]. |
//!
//! A node without data finds its group through the [seeds](Builder::seeds). If it has none except
//! itself, it creates a new group instead. So list at least two seeds. [`identity`] describes how
//! servers deal with reused addresses and copied folders.
//!
//! [`change_members`]: hamok::operating::change_members
//! [`transfer_leadership`]: hamok::operating::transfer_leadership
//!
//! A change of the system time has no effect on a node, since it measures time with a monotonic
//! clock. Only the certificates are checked with the system time.
//!
//! # Security
//!
//! Everyone who can connect to a node can read and change all data. So a node only listens on
//! loopback addresses, unless [`Builder::tls`] sets its certificates, or its lobby has a
//! [key](Builder::host_encrypted). Nodes then encrypt all connections and authenticate each other.
//!
//! # Log and metrics
//!
//! The crate logs with [`tracing`]. At the level `INFO`, it only writes a few lines when the leader
//! or the members change. A healthy group causes no warnings. The crate also reports to the recorder
//! that the program installs for [`metrics`]. [The manual](hamok::manual::troubleshooting#metrics-and-alerts) lists all
//! warnings and metrics.
//!
//! Let the subscriber write to a [`StderrLog`], so that a full or closed pipe cannot stall or end the node.
//!
//! [`AppNode::status`] returns the role, the progress, the sizes of all queues, and more counters.

// The reference lists the methods of `Builder` and `Node` in the order of these modules.
mod start;

mod builder;
mod node;

mod blocking;
mod player;

pub mod admin;
#[cfg(feature = "clients")]
mod clients;
mod driver;
mod error;
mod health;
pub mod identity;
mod inbox;
mod listen;
pub mod lobbies;
mod lobby_loop;
mod measure;
mod platform;
mod report;
mod sockets;
mod stderr_log;
mod stores;
mod threads;
mod tls;
mod transport;
#[cfg(target_os = "linux")]
mod users;

pub use hamok;
#[doc(no_inline)]
pub use hamok::{
    Ascending, Call, Cbor, Collection, Descending, Emitter, EncodeError, Failure, Fence, Field,
    JobId, Jobs, Lease, Leases, Lock, Map, MapPrefix, MapRange, NodeId, NotExecuted, Queue, Record,
    Refusal, RemoteMap, RunningNode, Schedule, Service, Ticks, Transaction, Unknown, Updatable,
    ValueError, ViewError, events,
};
pub use hamok_app::{
    AppNode, AskError, Changes, EmittedEvents, Events, Job, LockGuard, Missed, Observe, Pending,
    RequestError, Task,
};
pub use hamok_server::os::folder_name;

pub use crate::builder::{Builder, OnDamage};
#[cfg(feature = "clients")]
pub use crate::clients::{Client, ClientPort, Connect, ConnectError};
pub use crate::error::{StartError, StopError};
pub use crate::node::{Member, Node};
pub use crate::stderr_log::{LogWriter, StderrLog};
#[cfg(feature = "redis")]
pub use crate::stores::RedisStore;
pub use crate::stores::RemoteStore;
#[cfg(feature = "postgres")]
pub use crate::stores::{PostgresStore, PostgresUrlError};
#[cfg(feature = "clients")]
pub use crate::tls::clients::PortCertificate;
pub use crate::tls::{Tls, TlsError};
#[cfg(feature = "clients")]
pub use hamok::clients::{AtMost, ClientEvent, Rights};

/// What only the fuzz targets of hamok need. Any release may change it.
#[doc(hidden)]
pub mod internal {
    pub use crate::admin::protocol::{decode_status, reencode_request};
}
