//! Answers the questions of Raft about commands.

use crate::commands::{
    Command, LIMIT_FROM_VERSION, REQUESTS_FROM_VERSION, WAITING_RESULTS_FROM_VERSION,
};
use crate::config::Config;
use crate::raft::Policy;
use crate::types::{Bytes, Sequence, SessionId};

#[derive(Debug)]
pub(crate) struct NodePolicy;

impl Policy for NodePolicy {
    /// A new group begins with the default limit of its state. One that has run with an earlier release gets no
    /// limit, because it may have more data already.
    fn first_command_version(&self, config: &Config) -> Option<u8> {
        let has_limit = config.newest_version >= LIMIT_FROM_VERSION && config.has_first_limit();
        has_limit.then_some(LIMIT_FROM_VERSION)
    }

    fn first_command(&self, config: &Config, version: u8) -> Bytes {
        Command::DefaultLimit(config.first_state_limit()).encode(version)
    }

    fn order_of(&self, command: &[u8]) -> Option<(SessionId, Sequence, Sequence)> {
        Command::id_of(command)
    }

    /// Requests need version 6, and work better with version 7. So a lobby takes 7 for them if all players support it.
    ///
    /// It does not take version 8. That only changes the shares of limited clients, and would keep players of
    /// release 0.1.5 out.
    fn preferred_version(&self, demanded: u8, supported: u8) -> u8 {
        match demanded {
            REQUESTS_FROM_VERSION | WAITING_RESULTS_FROM_VERSION => {
                supported.clamp(REQUESTS_FROM_VERSION, WAITING_RESULTS_FROM_VERSION)
            }
            _ => demanded,
        }
    }
}
