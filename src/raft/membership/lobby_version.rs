//! How a lobby switches to the format version that a call needs.
//!
//! A player *demands* that version in its replies to heartbeats, for two election timeouts. The leader switches if
//! its [`LobbyPolicy`] allows that, and all members are known to support the version. It sends no refusal: the call
//! fails when the demand ends.
//!
//! A demand takes the place of the supported version, with the bit [`DEMAND`]. Leaders up to release 0.1.3 conclude
//! that the player supports all of their versions. That is true, since the lowest version that is demanded is 5.
//!
//! The node may [prefer](crate::raft::Policy::preferred_version) a later version, if all players support it. To show its own
//! support, the caller first demands that one for one election timeout. A leader of release 0.1.4 ignores a demand for version 7.
//! Those replies may be lost, so a demand does not lower the version that a player has announced to the leader's server.

use super::replaceable::Demand;
use crate::raft::roles::Leader;
use crate::raft::state::{Core, Raft};
use crate::types::LobbyPolicy;

impl Raft {
    /// Demands a version for a call. Returns whether the call should wait for it. Always false outside a lobby.
    pub(crate) fn demand_version(&mut self, needed: u8) -> bool {
        let core = &mut self.core;
        let Some(policy) = core.seats.lobby() else { return false };
        if needed <= policy.default_version || needed > policy.max_version {
            return false;
        }

        // Another leader or other members may allow the switch. Otherwise an ended demand is not repeated at once,
        // so that the calls that have waited behind this one fail with it.
        let term = core.hard.term;
        let now = core.clock.elapsed;
        let is_current = core.seats.demand.is_some_and(|demand| {
            demand.version >= needed
                && demand.term == term
                && demand.since >= core.seats.changed_at
                && core.age_of(demand) < core.time_of(demand) + PAUSE
        });
        if !is_current {
            core.seats.demand = Some(Demand { version: needed, term, since: now });
        }
        core.demanded_version().is_some()
    }
}

impl Core {
    /// Returns the format version for a reply to a heartbeat.
    pub(in crate::raft) fn reported_version(&self) -> u8 {
        let supported = self.config.newest_version;
        let Some(policy) = self.seats.lobby() else { return supported };

        if policy.hides_later_versions {
            let current = self.configurations.configuration().version();
            supported.min(policy.default_version.max(current))
        } else if let Some(demanded) = self.demanded_version() {
            DEMAND | demanded
        } else {
            supported.min(DEMAND - 1)
        }
    }

    fn demanded_version(&self) -> Option<u8> {
        let demand = self.seats.demand?;
        let age = self.age_of(demand);
        if age == 0 {
            return Some(self.preferred_version(demand));
        }
        (age < self.time_of(demand)).then_some(demand.version)
    }

    fn preferred_version(&self, demand: Demand) -> u8 {
        self.policy.preferred_version(demand.version, self.config.newest_version)
    }

    /// Returns the election timeouts for which a demand lasts.
    fn time_of(&self, demand: Demand) -> u64 {
        let prefers_later = self.preferred_version(demand) > demand.version;
        DEMAND_TIME + u64::from(prefers_later)
    }

    /// Returns the whole election timeouts since a demand began.
    fn age_of(&self, demand: Demand) -> u64 {
        (self.clock.elapsed - demand.since) / self.config.election_timeout.get()
    }
}

impl Leader {
    /// Returns the latest format version to which the lobby may switch now.
    pub(super) fn lobby_version(&self, core: &Core, policy: &LobbyPolicy) -> u8 {
        if policy.index != core.configurations.index() {
            return policy.default_version;
        }

        let reports = || {
            self.progress
                .iter()
                .filter_map(|(peer, progress)| Some((peer, progress.capabilities?.versions.format)))
        };

        let mut supported = policy.max_version.min(core.config.newest_version);
        for (peer, report) in reports() {
            if report < DEMAND || !policy.announced.contains(peer) {
                supported = supported.min(report & !DEMAND);
            }
        }

        let demands = reports().filter_map(|(_, report)| report.checked_sub(DEMAND));
        let demands = demands
            .chain(core.demanded_version())
            .map(|version| core.policy.preferred_version(version, supported));
        demands.filter(|version| *version <= supported).fold(policy.default_version, u8::max)
    }
}

const DEMAND: u8 = 1 << 7;
/// The election timeouts for which a demand lasts, and those until the next one.
const DEMAND_TIME: u64 = 2;
const PAUSE: u64 = 1;
