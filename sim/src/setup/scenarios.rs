//! Turns a scenario with whole servers into the [`Plan`] of a run.

use super::plan::Plan;
use super::profile::Profile;
use super::random::{Draws, Stream};
use super::servers::{self, ServerProfile, ServerSetup};
use super::settings::Settings;
use super::time::SimTime;

impl ServerProfile {
    /// Returns the plan of a seed. Only the step limit and the unchecked invariants of `settings` apply.
    #[must_use]
    pub fn plan(self, settings: &Settings, seed: u64) -> Plan {
        let draws = Draws::new(seed, &[]);
        let drawn = servers::Plan::draw(&mut draws.rng(Stream::Plan, 0, 0));
        let (deployment, recovery_time) = match self {
            Self::Deployments => (drawn, RECOVERY_OF_SERVERS),
            Self::Clients | Self::Rights => (drawn.for_clients(), RECOVERY_OF_CLIENTS),
            Self::Evenings => {
                (drawn.for_evening(&mut draws.rng(Stream::Plan, 1, 0)), RECOVERY_OF_PLAYERS)
            }
        };
        Plan::of_servers(
            ServerSetup { scenario: Some(self), deployment, recovery_time },
            settings,
            seed,
        )
    }
}

impl Plan {
    pub(super) fn of_servers(setup: ServerSetup, settings: &Settings, seed: u64) -> Self {
        let calm = Settings {
            profile: Profile::Calm,
            clients: Some(0),
            time: SimTime::ZERO,
            operations: 0,
            steps: settings.steps,
            unchecked: settings.unchecked.clone(),
            ..Settings::new()
        };
        let mut plan = Self::draw(&calm, seed);
        plan.set_servers(setup);
        plan
    }

    /// Returns the scenario, if this is a run of whole servers.
    #[doc(hidden)]
    #[must_use]
    pub fn scenario(&self) -> Option<ServerProfile> {
        self.servers?.scenario
    }

    /// Returns whether this is a run with `--real-servers`.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_measurement(&self) -> bool {
        self.is_measurement
    }

    /// Returns whether the run needs the functions of an `Application`.
    #[doc(hidden)]
    #[must_use]
    pub fn needs_application(&self) -> bool {
        self.servers.is_some_and(|servers| servers.scenario.is_none())
    }

    pub(crate) fn set_servers(&mut self, servers: ServerSetup) {
        self.nodes = servers.deployment.size as u64;
        self.spares = 0;
        self.servers = Some(servers);
    }
}

const RECOVERY_OF_SERVERS: u64 = 30_000_000;
/// Players may have to follow several pieces of advice, each after a lock timeout and some surveys.
const RECOVERY_OF_PLAYERS: u64 = 60_000_000;
/// Two of the longest waits before a connection, on a slow clock.
const RECOVERY_OF_CLIENTS: u64 = 90_000_000;
