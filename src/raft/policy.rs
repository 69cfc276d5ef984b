//! What Raft asks its node, since it does not decode or build commands.
//!
//! It learns two further facts elsewhere: `clock.rs` asks a payload whether it restarts the clock, and `symptoms.rs` hashes the
//! first bytes of a proposal to recognize its copies.

use core::fmt::Debug;
use core::panic::RefUnwindSafe;

use crate::config::Config;
use crate::types::{Bytes, Sequence, SessionId};

/// The decisions that depend on the meaning of commands. `node/policy.rs` makes them.
pub(crate) trait Policy: Debug + Sync + RefUnwindSafe {
    /// Returns whether a new group begins with a [first command](super::first_command).
    fn has_first_command(&self, config: &Config) -> bool;

    /// Returns that command, encoded for this version.
    fn first_command(&self, config: &Config, version: u8) -> Bytes;

    /// Returns what [orders](super::proposal_order) a command: its session, its number, and the number below which
    /// its node has all results.
    fn order_of(&self, command: &[u8]) -> Option<(SessionId, Sequence, Sequence)>;
}
