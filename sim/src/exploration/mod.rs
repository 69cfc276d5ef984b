//! Explores everything that can happen within small bounds.
//!
//! The search runs real nodes. It begins with a group that has a leader, and tries all orders of a
//! few events: writes, timeouts, arriving packets, crashes and other faults. Begin with
//! [`Exploration`], then read `model`, which defines what can happen.
//!
//! # Time, messages and disks
//!
//! - Time only passes in a timeout: until a leader sends heartbeats, or until another node starts an
//!   election. Voters then do not refuse because their leader is alive.
//! - The messages that a node sends to another one in one step travel in one packet. Packets
//!   between two nodes arrive in order, as on a connection.
//! - A write is durable before the next input, unless the disk is slow.
//!
//! # Why it is fast
//!
//! Many states of the group consist of the same few states of nodes. `nodes` executes each input
//! only once for each state of a node, and `memories` does the same for the checkers. A transition
//! then only combines known results. The order of events on different nodes does not matter for the
//! state that they lead to, so both orders lead to the same state, whose future is explored once.
//!
//! Two states are equal if the nodes have the same content, the same packets are in transit, the
//! checkers remember the same, and the same may still happen.
//!
//! # Why no existing model checker is used
//!
//! `stateright` needs states that can be copied and hashed, and checks states, not steps. Nodes
//! cannot be copied, and the checkers examine steps. Beside `nodes` and `memories`, it would replace
//! only the search, which is short.
//!
//! `bounds.rs` limits the exploration, `state.rs` is a state of the group, and `search.rs` visits all of them.
//! `fingerprint.rs` and `interning.rs` make states cheap to compare, and `path.rs` describes the way to one.

mod bounds;
mod fingerprint;
mod interning;
mod memories;
mod model;
mod nodes;
mod path;
mod search;
mod state;

pub use bounds::Bounds;
pub use path::PathStep;
pub use search::{Exploration, ExplorationReport, ExplorationVerdict};
