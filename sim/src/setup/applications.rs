//! The plan of a run of an [`Application`](crate::Application).

use std::collections::BTreeMap;
use std::time::Duration;

use super::fault::Fault;
use super::plan::Plan;
use super::profile::Profile;
use super::random::{Draws, Rng, Stream};
use super::servers::{self, Link, Seeds, ServerSetup};
use super::settings::Settings;
use super::time::SimTime;

/// The faults of an application, and how often each occurs in a million seconds of the profile `storm`.
pub(crate) const APPLICATION_FAULTS: [(Fault, u32); 13] = [
    (Fault::Crash, 15_000),
    (Fault::CrashMidway, 50_000),
    (Fault::CrashLeader, 15_000),
    (Fault::CrashAll, 15_000),
    (Fault::Stop, 15_000),
    (Fault::Pause, 25_000),
    (Fault::Partition, 25_000),
    (Fault::OneWay, 25_000),
    (Fault::IsolateLeader, 15_000),
    (Fault::IsolateHolder, 50_000),
    (Fault::Flap, 25_000),
    (Fault::SlowDisk, 10_000),
    (Fault::ClockJump, 50_000),
];

impl Plan {
    /// # Panics
    /// If a setting has no meaning for an application.
    pub(crate) fn of_application(settings: &Settings, seed: u64) -> Self {
        assert!(settings.clients.is_none(), "use `Application::clients` to add clients");
        assert!(settings.profile != Profile::Hostile, "an application has no profile `hostile`");
        if let Some(fault) = settings.fault_of_bare_nodes() {
            let known = APPLICATION_FAULTS.map(|(fault, _)| fault);
            panic!(
                "an application has no fault {fault:?}; use Drop, RemoteDown or one of {known:?}"
            );
        }
        Self::of_users_code(&APPLICATION_FAULTS, settings, seed)
    }

    /// Returns a plan with these faults, whose rates are those of the profile `storm`.
    pub(super) fn of_users_code(faults: &[(Fault, u32)], settings: &Settings, seed: u64) -> Self {
        let mut rng = Draws::new(seed, &[]).rng(Stream::Plan, 0, 0);

        let size = settings.nodes.unwrap_or(3) as usize;
        let drawn = Duration::from_micros(rng.magnitude(500, 50_000));
        let given = settings.round_trip.map(|time| Duration::from_micros(time.micros()));
        let link = Link {
            round_trip: given.unwrap_or(drawn),
            jitter: given.map_or(drawn / 8, |round_trip| round_trip / 32),
            bytes_per_second: settings.bandwidth,
            loss: settings.faults.get(&Fault::Drop).copied().unwrap_or(0),
            splits: 0,
        };
        let deployment = servers::Plan {
            size,
            seeds: Seeds::All,
            max_servers: size,
            has_disks: true,
            is_game: false,
            has_short_log: false,
            link,
        };

        // The application has its own time limit.
        let setup = ServerSetup { scenario: None, deployment, recovery_time: 0 };
        let mut plan = Self::of_servers(setup, settings, seed);
        plan.time = settings.time;
        plan.faults = rates(faults, settings, &mut rng);
        plan
    }

    /// Returns the plan of a run with `--real-servers`. It has no faults but those in `settings`.
    ///
    /// # Panics
    /// If [`Settings::fault_of_bare_nodes`] returns one.
    #[doc(hidden)]
    #[must_use]
    pub fn of_measurement(settings: &Settings, seed: u64) -> Self {
        let round_trip = settings.round_trip.or(Some(SimTime::from_micros(1_000)));
        let calm = Settings { profile: Profile::Calm, round_trip, ..settings.clone() };
        let election_timeout = settings.election_timeout;
        Self { is_measurement: true, election_timeout, ..Self::of_application(&calm, seed) }
    }
}

impl Settings {
    /// Returns a fault that is set, but that whole servers with an application do not have.
    #[doc(hidden)]
    #[expect(clippy::wildcard_enum_match_arm, reason = "the list has the others")]
    #[must_use]
    pub fn fault_of_bare_nodes(&self) -> Option<Fault> {
        let is_known = |fault| match fault {
            Fault::Drop => true,
            // The writers of a measurement use neither the date nor the store.
            Fault::ClockJump | Fault::RemoteDown => !self.has_real_servers,
            other => APPLICATION_FAULTS.iter().any(|it| it.0 == other),
        };
        let mut set = self.faults.iter().filter(|(_, rate)| **rate > 0).map(|(fault, _)| *fault);
        set.find(|fault| !is_known(*fault))
    }
}

fn rates(faults: &[(Fault, u32)], settings: &Settings, rng: &mut Rng) -> BTreeMap<Fault, u32> {
    let mut rates = BTreeMap::new();
    for &(fault, rate) in faults {
        let factor = match settings.profile {
            Profile::Calm => 0,
            Profile::Storm => 1,
            Profile::Radioactive => 3,
            Profile::Swarm | Profile::Hostile => *rng.pick(&[0, 0, 1, 2]),
        };
        rates.insert(fault, factor * rate);
    }
    rates.extend(&settings.faults);
    rates
}
