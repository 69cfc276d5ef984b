//! The command with which a new group begins. The [`Policy`](super::Policy) provides it.
//!
//! The founding entry cannot contain it, since the previous release must be able to read that entry. So a founder
//! that has not restarted appends it as soon as it leads.

use super::roles::Leader;
use super::state::{Core, Raft};
use crate::log::Payload;
use crate::types::{Index, OLDEST_RUNNING_VERSION};

impl Raft {
    /// Records that the applied state no longer needs the first command.
    #[inline]
    pub(crate) fn settle_first_command(&mut self) {
        self.core.may_lack_first_command = false;
    }
}

impl Leader {
    /// Appends the first command, once in each term until it is applied.
    #[cold]
    pub(super) fn append_first_command(&mut self, core: &mut Core) {
        let first = core.log.entry(Index::new(1)).and_then(|entry| entry.configuration());
        let is_founder = first.is_some_and(|founders| founders.contains(core.me.peer));
        // The previous release founds a group at format version 1.
        let version = core.configurations.configuration().version();

        if !is_founder {
            core.may_lack_first_command = false;
        } else if version >= OLDEST_RUNNING_VERSION && !self.has_appended_first_command {
            let command = core.policy.first_command(&core.config, version);
            self.append_entry(core, Payload::Command(command));
            self.has_appended_first_command = true;
        }
    }
}
