//! The members of the group.
//!
//! - [`founding`]: how nodes find each other and found a group
//! - [`joining`] and [`admission`]: how a node joins a group, on its own side and on the leader's
//! - [`changes`]: how a leader changes the configuration (Raft §6)
//! - [`silence`]: how a leader demotes and removes silent members
//! - [`seats`]: how a new voter replaces a member that is not expected to return
//! - [`lobby`]: what the leader of a lobby does differently
//! - [`versions`]: how a leader raises the format version and the schema version
//! - [`removal`]: how a removed node learns of its removal
//! - [`own_status`]: whether this node is a member
//! - `discovery.rs`, `history.rs` and `replaceable.rs`: the state for founding and joining, for configurations, and
//!   for seats

mod admission;
mod changes;
pub(super) mod discovery;
mod founding;
pub(super) mod history;
mod joining;
mod lobby;
mod own_status;
mod removal;
pub(super) mod replaceable;
mod seats;
mod silence;
mod versions;
