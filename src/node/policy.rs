//! Answers the questions of Raft about commands.

use crate::commands::Command;
use crate::config::Config;
use crate::raft::Policy;
use crate::types::{Bytes, Sequence, SessionId};

#[derive(Debug)]
pub(crate) struct NodePolicy;

impl Policy for NodePolicy {
    /// A new group begins with the default limit of its state.
    fn has_first_command(&self, config: &Config) -> bool {
        config.has_first_limit()
    }

    fn first_command(&self, config: &Config, version: u8) -> Bytes {
        Command::DefaultLimit(config.first_state_limit()).encode(version)
    }

    fn order_of(&self, command: &[u8]) -> Option<(SessionId, Sequence, Sequence)> {
        Command::id_of(command)
    }
}
