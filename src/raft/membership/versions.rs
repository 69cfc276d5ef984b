//! How a leader raises the format version and the schema version of its group.
//!
//! A version is raised once all members respond and accept it. The step to [`OLDEST_RUNNING_VERSION`] is the
//! exception, and ignores silent members. A group accepts no call before that step, so with one dead server, its data
//! would never open. If such a member returns and accepts less, it halts until it is upgraded.

use crate::raft::roles::Leader;
use crate::raft::state::Core;
use crate::types::{Configuration, OLDEST_RUNNING_VERSION, Peer, Versions};

impl Leader {
    /// Returns the configuration with the versions to which the group may switch now, or `None` if it has them.
    pub(super) fn with_raised_versions(&self, core: &Core) -> Option<Configuration> {
        let configuration = core.configurations.configuration();
        let current = configuration.versions();
        let mut accepted = core.config.versions();
        accepted.unsupported_by(current)?;

        for peer in core.configurations.others().iter() {
            let of_peer = if self.is_responsive(core, *peer) {
                self.progress.get(peer)?.capabilities?.versions
            } else {
                // The next process of a silent member may accept less than its last one.
                Versions { format: OLDEST_RUNNING_VERSION, schema: 0 }
            };
            accepted = accepted.min(of_peer);
        }

        // A leader that is cut off sees only silent members. They may be running servers of the previous release,
        // and its entry would halt them all after the partition has healed.
        if accepted.format < OLDEST_RUNNING_VERSION
            || !self.has_responsive_majority(core, configuration)
        {
            return None;
        }
        let raised = accepted.max(current);
        (raised != current).then(|| configuration.with_versions(raised))
    }

    /// Returns when the next member will count as silent, if that may permit the step to [`OLDEST_RUNNING_VERSION`].
    #[inline]
    pub(in crate::raft) fn next_chance_to_switch(&self, core: &Core) -> u64 {
        if core.configurations.configuration().version() >= OLDEST_RUNNING_VERSION {
            return u64::MAX;
        }

        let timeout = core.config.election_timeout.get();
        let silences = self.progress.values().map(|it| it.last_reply_at.saturating_add(timeout));
        silences.filter(|at| *at > core.clock.now).min().unwrap_or(u64::MAX)
    }

    /// Returns a voter that keeps the group from its step to [`OLDEST_RUNNING_VERSION`], and that can lead at once.
    ///
    /// That voter should lead. Until the step, this node calls no external store and ends no silent owner. So as the
    /// leader, it would stop the remote maps and the locks of the older servers.
    pub(in crate::raft) fn older_voter(&self, core: &Core) -> Option<Peer> {
        let configuration = core.configurations.configuration();
        if configuration.version() >= OLDEST_RUNNING_VERSION {
            return None;
        }

        configuration.new_voters().find(|voter| {
            let Some(progress) = self.progress.get(voter) else { return false };
            let is_older =
                progress.capabilities.is_some_and(|it| it.versions.format < OLDEST_RUNNING_VERSION);
            // A voter with low priority would hand the leadership back, and a halted one does not campaign.
            let will_lead =
                progress.has_normal_priority() && progress.supports(configuration.versions());
            is_older && will_lead && progress.has_caught_up() && self.is_responsive(core, *voter)
        })
    }
}
