//! What a run with [clients](super::clients) draws, and how it configures the servers.

use std::time::Duration;

use hamok::Config;
use hamok::clients::GatewaySettings;

use crate::deployments::spec::Spec;
use crate::setup::Rng;
use crate::setup::servers::{ServerProfile, ServerSetup};

/// In bytes per second.
pub(super) const SLOWEST_LINE: u64 = 8_000;
pub(super) const LARGEST_FILE: u64 = 90_000;

#[derive(Clone, Copy, Debug)]
pub(super) struct FleetPlan {
    /// All faults are so short that no lease may end.
    pub(super) is_mild: bool,
    /// No server forgets a change, so no client may get contents again.
    pub(super) has_whole_history: bool,
    /// Some gateways have room for only a few changes.
    pub(super) has_small_buffers: bool,
    pub(super) has_large_values: bool,
    /// The operator adds, removes, moves or wipes a server.
    pub(super) changes_members: bool,
    pub(super) has_short_sessions: bool,
    /// The clocks of the clients are as slow, and those of the servers as fast, as locks allow.
    pub(super) has_skew: bool,
    /// The links of clients have a bandwidth, and some checks of tokens take seconds.
    pub(super) has_slow_links: bool,
    /// The clients have one address, which leads to any server. Otherwise each server advertises its own.
    pub(super) has_balancer: bool,
    /// The longest one, in microseconds.
    pub(super) latency: u64,
    /// The number of calls of a session that may be pending.
    pub(super) window: u64,
}

impl FleetPlan {
    pub(super) fn draw(rng: &mut Rng, setup: ServerSetup) -> Self {
        let is_mild = rng.chance(150_000);
        let changes_members = !is_mild && rng.chance(350_000);
        let has_whole_history =
            !setup.deployment.has_short_log && !changes_members && rng.chance(900_000);
        let has_slow_links = rng.chance(if is_mild { 500_000 } else { 100_000 });

        Self {
            is_mild,
            has_whole_history,
            has_small_buffers: !has_whole_history && rng.chance(600_000),
            has_large_values: setup.scenario == Some(ServerProfile::Clients) && rng.chance(100_000),
            changes_members,
            has_short_sessions: rng.chance(250_000),
            has_skew: !is_mild && rng.chance(400_000),
            has_slow_links,
            has_balancer: rng.chance(250_000),
            latency: if has_slow_links { 300_000 } else { *rng.pick(&[1_000, 20_000, 150_000]) },
            window: *rng.pick(&[4, 1024, 1024]),
        }
    }

    /// Returns how long a line may be busy with the files that these clients were writing when the faults ended.
    ///
    /// The time is fixed in advance, so a client that sends the same data again and again still exceeds it.
    pub(super) fn transfer_time(&self, clients: usize) -> Duration {
        if !self.has_slow_links || !self.has_large_values {
            return Duration::ZERO;
        }

        // A file is uploaded, and then a follower that has fallen behind fetches both files.
        let files = 3 * clients as u64;
        Duration::from_secs(files * LARGEST_FILE / SLOWEST_LINE)
    }

    pub(super) fn configure(&self, config: &mut Config) {
        config.sessions.window = self.window;
        config.max_pending_requests = config.max_pending_requests.min(self.window);
        config.sessions.lifetime_entries = self.session_lifetime();
    }

    /// Returns the number of log entries for which an unused session lasts.
    pub(super) fn session_lifetime(&self) -> u64 {
        if self.has_short_sessions { 60 } else { 1_000_000 }
    }

    /// Returns the speed of the fastest clock of a server, in thousandths.
    pub(super) fn fastest_server(&self) -> u32 {
        if self.has_skew { 1_300 } else { 1_050 }
    }

    /// The servers of one group have different settings.
    pub(super) fn serve(&self, spec: &mut Spec, rng: &mut Rng) {
        let mut gateway = GatewaySettings::default();
        if !self.is_mild && !self.has_slow_links {
            gateway.lease_time = Duration::from_secs(*rng.pick(&[3, 3, 4, 9]));
        }
        if self.has_small_buffers {
            gateway.max_waiting_bytes = *rng.pick(&[1_500, 1_500, 1 << 20]);
            gateway.max_total_waiting_bytes = *rng.pick(&[6_000, 1 << 20, 1 << 20]);
        }
        if !self.has_whole_history {
            spec.settings.history_bytes = Some(*rng.pick(&[0, 3_000, 1 << 20]));
        }
        spec.settings.clients = Some(gateway);
        if !self.has_balancer {
            spec.settings.client_address = Some(spec.settings.address.clone());
        }

        if self.has_skew {
            spec.speed = self.fastest_server();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_values_on_slow_links_get_more_time() {
        let slow = FleetPlan {
            is_mild: true,
            has_whole_history: false,
            has_small_buffers: true,
            has_large_values: true,
            changes_members: false,
            has_short_sessions: false,
            has_skew: false,
            has_slow_links: true,
            has_balancer: false,
            latency: 300_000,
            window: 1024,
        };
        assert_eq!(slow.transfer_time(4), Duration::from_secs(135));
        assert!(FleetPlan { has_slow_links: false, ..slow }.transfer_time(4).is_zero());
        assert!(FleetPlan { has_large_values: false, ..slow }.transfer_time(4).is_zero());
    }
}
