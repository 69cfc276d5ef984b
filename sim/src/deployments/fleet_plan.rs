//! What a run with [clients](super::clients) draws, and how it configures the servers.

use std::time::Duration;

use hamok::Config;
use hamok::clients::GatewaySettings;

use crate::deployments::spec::Spec;
use crate::setup::Rng;

#[derive(Clone, Copy, Debug)]
pub(super) struct FleetPlan {
    /// All faults are so short that no lease may end.
    pub(super) is_mild: bool,
    /// No server forgets a change, so no client may get contents again.
    pub(super) has_whole_history: bool,
    pub(super) has_short_sessions: bool,
    /// The clocks of the clients are as slow, and those of the servers as fast, as locks allow.
    pub(super) has_skew: bool,
    /// The longest one, in microseconds.
    pub(super) latency: u64,
    /// The number of calls of a session that may be pending.
    pub(super) window: u64,
}

impl FleetPlan {
    pub(super) fn draw(rng: &mut Rng, has_short_log: bool) -> Self {
        let is_mild = rng.chance(150_000);
        Self {
            is_mild,
            has_whole_history: !has_short_log && rng.chance(700_000),
            has_short_sessions: rng.chance(250_000),
            has_skew: !is_mild && rng.chance(400_000),
            latency: *rng.pick(&[1_000, 20_000, 150_000]),
            window: *rng.pick(&[4, 1024, 1024]),
        }
    }

    pub(super) fn configure(&self, config: &mut Config) {
        config.sessions.window = self.window;
        config.max_pending_requests = config.max_pending_requests.min(self.window);
        if self.has_short_sessions {
            config.sessions.lifetime_entries = 60;
        }
    }

    /// The servers of one group have different settings.
    pub(super) fn serve(&self, spec: &mut Spec, rng: &mut Rng) {
        let mut gateway = GatewaySettings::default();
        if !self.is_mild {
            gateway.lease_time = Duration::from_secs(*rng.pick(&[3, 3, 4, 9]));
        }
        if !self.has_whole_history {
            gateway.max_waiting_bytes = *rng.pick(&[1_500, 1 << 20]);
            spec.settings.history_bytes = Some(*rng.pick(&[0, 3_000, 1 << 20]));
        }
        spec.settings.clients = Some(gateway);

        if self.has_skew {
            spec.speed = 1_300;
        }
    }
}
