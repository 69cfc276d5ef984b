//! The plan of a run of whole servers. It is not part of the stable API.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::random::Rng;
use super::settings::Settings;

/// What distinguishes a run of whole servers from a run of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ServerSetup {
    /// `None` if the servers and clients run the functions of a test.
    pub scenario: Option<ServerProfile>,
    pub deployment: Plan,
    /// The microseconds after the faults in which the servers, or their clients, must recover.
    pub recovery_time: u64,
}

/// A profile that runs whole servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ServerProfile {
    /// The servers are changed, and their operator makes mistakes.
    Deployments,
    /// The servers have clients.
    Clients,
    /// The servers have limited clients, which make any call and send any frame.
    Rights,
    /// The servers are players in homes, who play several matches.
    Evenings,
}

/// The servers of a deployment, and how they find each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Plan {
    pub size: usize,
    pub seeds: Seeds,
    pub max_servers: usize,
    pub has_disks: bool,
    /// Whether servers step at a fixed rate, with the timeouts of a lobby.
    pub is_game: bool,
    pub has_short_log: bool,
    pub link: Link,
}

/// The addresses with which a server starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Seeds {
    /// The addresses of all servers at the time of a start.
    All,
    FirstThree,
    LoadBalancer,
    Name,
    /// One server hosts a lobby, and the others join it.
    Invitation,
}

/// The connection of a host to the rest of the network.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Link {
    /// The time of a round trip to a host with the same link.
    pub round_trip: Duration,
    /// The most further time that a segment takes.
    pub jitter: Duration,
    /// The speed of the uplink.
    pub bytes_per_second: Option<u32>,
    /// How many segments in a million are lost at first.
    pub loss: u32,
    /// How many segments in a million arrive in two parts.
    pub splits: u32,
}

impl ServerProfile {
    pub const ALL: [Self; 4] = [Self::Deployments, Self::Clients, Self::Rights, Self::Evenings];

    /// Returns the name of its profile.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Deployments => "deployments",
            Self::Clients => "clients",
            Self::Rights => "rights",
            Self::Evenings => "evenings",
        }
    }

    pub(crate) const fn has_clients(self) -> bool {
        matches!(self, Self::Clients | Self::Rights)
    }

    /// Returns the shell command that runs a seed.
    #[must_use]
    pub fn command_line(self, settings: &Settings, seed: u64) -> String {
        settings.command_line_of(self.name(), seed)
    }
}

impl Plan {
    pub(crate) fn draw(rng: &mut Rng) -> Self {
        let mut size = *rng.pick(&[1, 2, 3, 3, 3, 3, 4, 5, 5]);
        rng.skip(1); // Without this, the seeds in tests would give other runs.
        let mut seeds =
            *rng.pick(&[Seeds::All, Seeds::FirstThree, Seeds::LoadBalancer, Seeds::Name]);
        let is_game = rng.chance(300_000);

        if is_game && rng.chance(600_000) {
            seeds = Seeds::Invitation;
        }
        size = size.max(seeds.fewest_servers());

        let round_trip = rng.magnitude(200, if is_game { 300_000 } else { 100_000 });
        let link = Link {
            round_trip: Duration::from_micros(round_trip),
            jitter: Duration::from_micros(rng.between(0, round_trip / 8)),
            bytes_per_second: None,
            loss: *rng.pick(&[0, 0, 10_000]),
            splits: *rng.pick(&[0, 10_000, 300_000]),
        };

        let has_free_seat = size > 1 && rng.chance(500_000);
        Self {
            size,
            seeds,
            max_servers: size + usize::from(has_free_seat),
            has_disks: rng.chance(700_000),
            is_game,
            has_short_log: rng.chance(500_000),
            link,
        }
    }

    pub(super) fn for_evening(self, rng: &mut Rng) -> Self {
        let size = *rng.pick(&[2, 2, 3, 3, 3, 3, 3, 4, 4, 4, 4, 5, 5, 6, 7, 8]);
        // A round trip through a relay must stay below half an election timeout.
        let round_trip = self.link.round_trip.min(Duration::from_millis(120));
        Self {
            size,
            seeds: Seeds::Invitation,
            max_servers: size,
            is_game: true,
            link: Link { round_trip, jitter: self.link.jitter.min(round_trip / 8), ..self.link },
            ..self
        }
    }

    pub(super) fn for_clients(self) -> Self {
        let size = self.size.min(3);
        let is_lobby = self.seeds == Seeds::Invitation;
        // A ping must get through the group in a fifth of the shortest lease.
        let round_trip = self.link.round_trip.min(Duration::from_millis(100));
        Self {
            size,
            seeds: if is_lobby { Seeds::Invitation } else { Seeds::All },
            max_servers: size,
            is_game: is_lobby,
            link: Link { round_trip, jitter: self.link.jitter.min(round_trip / 8), ..self.link },
            ..self
        }
    }
}

impl Seeds {
    const fn fewest_servers(self) -> usize {
        match self {
            Self::FirstThree => 4,
            Self::All | Self::LoadBalancer | Self::Name | Self::Invitation => 1,
        }
    }
}

/// Changes that each make a deployment simpler in one respect, or leave it unchanged.
pub(crate) const SIMPLIFICATIONS: [fn(&mut Plan); 9] = [
    |plan| plan.seeds = Seeds::All,
    |plan| plan.is_game = plan.seeds == Seeds::Invitation,
    |plan| plan.has_short_log = false,
    |plan| plan.max_servers = plan.size,
    |plan| {
        if plan.size > plan.seeds.fewest_servers() {
            plan.size -= 1;
            plan.max_servers = plan.size;
        }
    },
    |plan| plan.link.loss = 0,
    |plan| plan.link.splits = 0,
    |plan| plan.link.jitter = Duration::ZERO,
    |plan| {
        plan.link.round_trip = plan.link.round_trip.min(Duration::from_millis(1));
        plan.link.jitter = plan.link.jitter.min(plan.link.round_trip / 8);
    },
];
