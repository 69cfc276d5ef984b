//! Connections between servers. [The manual](hamok::manual::protocol) specifies their bytes.
//!
//! A server opens one connection to each node to which it sends messages, and only receives messages
//! on the connections that others open. So messages from one node to another arrive in order,
//! except for those that [may overtake](link) on a slow link. In a lobby, these connections are mostly
//! tunnels within [trunks].
//!
//! | file | content |
//! |---|---|
//! | `endpoint.rs` | all connections of one node |
//! | `visits.rs`, `incoming.rs` | accepted connections: during the handshake, and afterwards |
//! | `gate.rs` | whether a process that connects may use its seat |
//! | `outgoing.rs` | keeps a connection to each receiver |
//! | `dialing.rs`, `routes.rs`, `backoff.rs` | opens connections: how, where and when |
//! | `handshake.rs`, `features.rs` | the first two frames of a connection, and what they announce |
//! | `link/` | keeps messages flowing on slow and failing networks |
//! | `trunks/`, `players.rs` | how the players of a lobby reach each other behind routers, and who reaches whom |
//! | `old_players.rs` | shows the players of earlier releases that they need an update |
//! | `seeds.rs` | asks the seeds and the members who they are |
//! | `watch.rs` | acts on the replies: founds, joins, finds moved members, reports problems |
//! | `addresses.rs` | where the other nodes are |
//! | `shared.rs` | what all state machines share |
//! | `sockets.rs` | the bytes of connections, and the results of lookups |

mod addresses;
mod backoff;
mod dialing;
mod endpoint;
mod features;
mod gate;
mod handshake;
mod incoming;
mod link;
mod old_players;
mod outgoing;
mod players;
mod routes;
mod seeds;
mod shared;
mod sockets;
#[cfg(test)]
mod testing;
mod trunks;
mod visits;
mod watch;

pub(crate) use self::addresses::Addresses;
pub(crate) use self::endpoint::Endpoint;
pub use self::handshake::FOR_OPERATORS;
pub(crate) use self::seeds::{Probes, Round, Seeds};
pub(crate) use self::shared::Network;
pub(crate) use self::watch::Watch;
