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
    /// Returns the format version that the [first command](super::first_command) of a new group needs, if there is one.
    fn first_command_version(&self, config: &Config) -> Option<u8>;

    /// Returns that command, encoded for this version.
    fn first_command(&self, config: &Config, version: u8) -> Bytes;

    /// Returns what [orders](super::proposal_order) a command: its session, its number, and the number below which
    /// its node has all results.
    fn order_of(&self, command: &[u8]) -> Option<(SessionId, Sequence, Sequence)>;

    /// Returns the best format version for a lobby in which a call needs `demanded`, and all players support `supported`.
    fn preferred_version(&self, demanded: u8, supported: u8) -> u8;
}
