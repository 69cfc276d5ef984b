//! The first limit of the state of a new group.
//!
//! The founding entry cannot contain it, since earlier releases must be able to read that entry. So a founder
//! appends it as a command, as soon as it leads a group with format version 4. A group that has run with an
//! earlier release gets no limit, because it may have more data already.

use super::roles::Leader;
use super::state::{Core, Raft};
use crate::commands::{Command, LIMIT_FROM_VERSION};
use crate::log::Payload;
use crate::types::{Index, OLDEST_VERSION};

impl Raft {
    /// Ends the wait for a limit once the applied state has had one, or a version of an earlier release.
    #[inline]
    pub(crate) fn on_limit_state(&mut self, has_chosen_limit: bool) {
        let core = &mut self.core;
        if core.may_set_limit {
            let is_older = (OLDEST_VERSION + 1..LIMIT_FROM_VERSION).contains(&core.version());
            core.may_set_limit = !has_chosen_limit && !is_older;
        }
    }
}

impl Leader {
    /// Appends the default limit, once in each term until it is applied.
    #[cold]
    pub(super) fn append_default_limit(&mut self, core: &mut Core) {
        let first = core.log.entry(Index::new(1)).and_then(|entry| entry.configuration());
        let is_founder = first.is_some_and(|founders| founders.contains(core.me.peer));
        let version = core.configurations.configuration().version();
        let mut versions = self.progress.values().filter_map(|it| it.capabilities);
        let is_held_back =
            version == OLDEST_VERSION && versions.any(|it| it.versions.format < LIMIT_FROM_VERSION);
        if !is_founder || is_held_back {
            core.may_set_limit = false;
        } else if version >= LIMIT_FROM_VERSION && !self.has_appended_limit {
            let command = Command::DefaultLimit(core.config.first_state_limit());
            self.append_entry(core, Payload::Command(command.encode(version)));
            self.has_appended_limit = true;
        }
    }
}
