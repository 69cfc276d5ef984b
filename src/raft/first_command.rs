//! The command with which a new group begins. The [`Policy`](super::Policy) provides it.
//!
//! The founding entry cannot contain it, since earlier releases must be able to read that entry. So a founder
//! appends it as soon as it leads a group with the format version that it needs. A group that has run with an
//! earlier version is no longer new, and does not get it.
//!
//! Every group begins with version 1, so only the leader can see that an older member holds the group there.
//! Another founder cannot, and still appends the command if it leads after that member's upgrade.

use super::roles::Leader;
use super::state::{Core, Raft};
use crate::log::Payload;
use crate::types::{Index, OLDEST_VERSION};

impl Raft {
    /// Gives the first command up once the applied state no longer needs it, or has had an earlier version.
    #[inline]
    pub(crate) fn review_first_command(&mut self, is_settled: bool) {
        let core = &mut self.core;
        if let Some(needed) = core.first_command_version {
            let is_older = (OLDEST_VERSION + 1..needed).contains(&core.version());
            if is_settled || is_older {
                core.first_command_version = None;
            }
        }
    }
}

impl Leader {
    /// Appends the first command, once in each term until it is applied.
    #[cold]
    pub(super) fn append_first_command(&mut self, core: &mut Core, needed: u8) {
        let first = core.log.entry(Index::new(1)).and_then(|entry| entry.configuration());
        let is_founder = first.is_some_and(|founders| founders.contains(core.me.peer));

        let version = core.configurations.configuration().version();
        let mut versions = self.progress.values().filter_map(|it| it.capabilities);
        let is_held_back =
            version == OLDEST_VERSION && versions.any(|it| it.versions.format < needed);

        if !is_founder || is_held_back {
            core.first_command_version = None;
        } else if version >= needed && !self.has_appended_first_command {
            let command = core.policy.first_command(&core.config, version);
            self.append_entry(core, Payload::Command(command));
            self.has_appended_first_command = true;
        }
    }
}
