//! A [`hamok`] server as one state machine without IO.
//!
//! The core of hamok replicates data between nodes that already know each other. A [`Server`] adds the rest:
//! it founds or finds its group, opens and replaces connections, converts time to ticks, and manages a data
//! folder. It has no socket, thread or runtime. An *adapter* provides those, and only moves bytes.
//!
//! Use this crate to run a server in a game loop, or on another transport than TCP. Otherwise use `hamok-tokio`,
//! which is such an adapter. [The manual](hamok::manual::embedding) compares the choices.
//!
//! # Main types by task
//!
//! | to | use |
//! |---|---|
//! | configure a server, or a player of a lobby | [`Settings`], [`Invitation`] |
//! | run it in your own loop | [`Server`], with its [`Input`] and [`Output`] |
//! | make calls, with retries, guards, workers and streams | [`Handle`]; without `async`, [`Pending`] |
//! | keep its data | `os::Disk`, with the feature `os`; on your own files, [`disk::Folder`] |
//! | open a connection or look up a name, without blocking the loop | `os::Socket`, `os::resolve` |
//! | keep the data of a [bare node](hamok::manual::bare_core) | `os::LogFile` |
//! | show the state of a lobby | [`LobbyStatus`] |
//! | run it without a clock or futures, as `step(now, input) -> Vec<Output>` | [`machine::Machine`] |
//!
//! # The loop
//!
//! This server has no peers and no disk, so it needs only a clock:
//!
//! ```
//! use std::sync::Arc;
//! use std::task::Waker;
//! use std::time::{Duration, Instant};
//!
//! use hamok::Map;
//! use hamok_server::{Output, Pending, Server, Settings};
//!
//! const COINS: Map<u32, String> = Map::new("coins");
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let random = [7; 32];
//! let mut settings = Settings::new("ada");
//! settings.is_in_memory = true;
//! settings.host();
//! let begun = Instant::now();
//! // With the feature `os`, take `os::random()` and `os::now`.
//! let mut server = Server::new(settings, random, Arc::new(move || begun.elapsed()), Waker::noop().clone())?;
//!
//! let (mut inputs, mut outputs, mut game) = (Vec::new(), Vec::new(), None);
//! loop {
//!     // Add everything that has arrived to `inputs` here.
//!     let wait = server.step(&mut inputs, &mut outputs);
//!     for output in outputs.drain(..) {
//!         match output {
//!             Output::Started(node) => {
//!                 // The server stops when this future has dropped the last handle.
//!                 game = Some(Pending::new(async move { node.retry(COINS.insert(7, "ada")).await }));
//!             }
//!             Output::Stopped(result) => return Ok(result?),
//!             // Carry out `Resolve`, `Connect`, `Send`, `Close` and `Disk` here.
//!             _ => {}
//!         }
//!     }
//!     if let Some(owner) = game.as_mut().and_then(Pending::try_take) {
//!         assert_eq!(owner?, None);
//!     }
//!     std::thread::sleep(wait.min(Duration::from_millis(16)));
//! }
//! # }
//! ```
//!
//! In the repository, `examples/game_loop.rs` is a complete adapter on TCP and files, and `examples/quic.rs` is
//! one on UDP. The simulator can [test your adapter](hamok::manual::bare_core#test-your-adapter).
//!
//! # The contract of an adapter
//!
//! - **Listen before the first step.** Report each new connection as [`Accepted`](Input::Accepted), and then
//!   as [`Opened`](Input::Opened).
//! - **Step often enough:** after the time that [`Server::step`] returns, when an input arrives, and when the
//!   waker is woken. One step per frame also works. A step that is half an election timeout late is a
//!   [pause](hamok::manual::bare_core#pauses).
//! - **Read before you step**, and pass everything that has arrived to one step. It then shares one write to
//!   the disk.
//! - **Carry out the outputs in order, and never wait for one.** Their results are inputs of a later step:
//!
//! | output | result |
//! |---|---|
//! | [`Resolve`](Output::Resolve) | [`Resolved`](Input::Resolved) |
//! | [`Connect`](Output::Connect) | [`Opened`](Input::Opened) or [`Closed`](Input::Closed) |
//! | [`Send`](Output::Send) | [`Sent`](Input::Sent), for the bytes that the system has taken |
//! | [`Close`](Output::Close) | none |
//! | [`Operator`](Output::Operator) | none; close the connection unless you serve operators |
//! | [`Disk`](Output::Disk), with [`has_disk`](Settings::has_disk) | [`Disk`](Input::Disk), from `os::Disk` or a [`disk::Folder`] |
//! | [`Remote`](Output::Remote), with [`has_remote_store`](Settings::has_remote_store) | [`Remote`](Input::Remote) |
//! | [`Client`](Output::Client), with [`clients`](Settings::clients) | [`Client`](Input::Client), as [`GatewayOutput`](hamok::clients::GatewayOutput) describes |
//!
//! - **A connection is an ordered stream of bytes** in both directions. It may end at any time, and may split
//!   or join what was sent. Any two servers must be able to open one to each other. The players of a
//!   [lobby](hamok::manual::lobbies#routers) only need to reach the host.
//! - **Use [`Cause::Refused`] only if no process listens at the target.** The group then replaces its leader
//!   without waiting for a timeout. If in doubt, use [`Cause::Unreachable`].
//! - **The clock never decreases, and includes the sleep of the machine.** Otherwise pass [`Input::Slept`].
//!   Locks are only safe if you do one of the two.
//!
//! The server limits its unsent bytes and has timeouts for all lookups and connections, so an adapter needs
//! neither. It is deterministic: the same random bytes, times, inputs and calls yield the same outputs.
//!
//! # Addresses
//!
//! An address is any text of at most 255 bytes, such as `steam:76561198000000000`. The server only compares and
//! publishes addresses. It asks the adapter to resolve each into *targets*, and connects to those. A transport
//! without names returns the address as its only target. The rules for `host:port` apply only if
//! [`Settings::listens_at`] is set. Messages hide an address that contains `@` or `=`, since it may be a secret.
//!
//! # Transports with costly sessions
//!
//! A server opens a short connection to each member every five seconds, and more often without a leader. If a
//! session with a peer is costly, keep it open, and run all connections to that peer within it. With QUIC, use one
//! stream for each. On a reliable channel for messages, prefix each message with the number of its connection and
//! one of *open*, *data* and *close*.
//!
//! The adapter must then end a session whose peer is silent, and report its connections as closed. Otherwise
//! every new connection would use the dead session.
//!
//! # What it does not do
//!
//! - It neither encrypts nor authenticates. Everyone whose connection is `Opened` as a member can read and
//!   change all data.
//! - It does not make an unreliable transport reliable, or punch holes through routers. Only the players of a
//!   [lobby](hamok::manual::lobbies) pass messages on for each other.
//! - It does not serve the requests of operators, export metrics, or connect to external stores. `hamok-tokio`
//!   does.
//! - It needs `std`. Devices without it use the core.

pub mod address;
pub mod disk;
mod error;
mod guest;
pub mod health;
mod hosted;
mod http;
mod limits;
mod lobby;
mod log_file;
pub mod machine;
#[cfg(feature = "os")]
pub mod os;
mod settings;
mod socket_owners;

pub use bytes::Bytes;
pub use hamok;
pub use hamok_app::{AppNode, Pending, Platform};

pub use crate::error::Error;
pub use crate::hosted::handle::Handle;
pub use crate::hosted::io::{Input, Output};
pub use crate::hosted::server::Server;
pub use crate::lobby::{
    Invitation, InvitationError, KeptMatch, LobbyChanges, LobbyError, LobbyKey, LobbyPhase,
    LobbyPlayer, LobbyRefusal, LobbySplit, LobbyStatus, MatchId, Quit, RecoverError, Ticket,
    TicketError,
};
pub use crate::machine::identity::card::Release;
pub use crate::machine::io::{Access, Cause, Command, Connection, Level, Lookup};
pub use crate::machine::members::MemberReport;
pub use crate::machine::network::FOR_OPERATORS;
pub use crate::settings::Settings;

/// What only the other crates of hamok need. Any release may change it.
#[doc(hidden)]
pub mod internal {
    pub use crate::limits::Limits;
    pub use crate::log_file::LogFile;
    pub use crate::machine::trace::{NodeStart, NodeStep, Trace};
    #[cfg(feature = "os")]
    pub use crate::os::socket::LOSS_TIMEOUT;

    pub mod guest {
        pub use crate::guest::*;
    }

    pub mod http {
        pub use crate::http::*;
    }

    pub mod socket_owners {
        pub use crate::socket_owners::*;
    }
}
