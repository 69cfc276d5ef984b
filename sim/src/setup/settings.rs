//! The settings of a run, as its user gives them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::fault::Fault;
use super::profile::Profile;
use super::time::SimTime;

/// The settings of a run. The seed decides everything that is left open.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Settings {
    /// The set of fault rates.
    pub profile: Profile,
    /// The number of founding nodes.
    pub nodes: Option<u64>,
    /// The number of clients.
    pub clients: Option<u64>,
    /// The minimum duration of the safety phase. Default: 60 s.
    pub time: SimTime,
    /// The minimum number of client operations in the safety phase. The phase ends without them
    /// after ten times [`time`](Settings::time). Default: 200.
    pub operations: u64,
    /// The run ends after this number of steps, in any phase.
    pub steps: Option<u64>,
    /// Fault rates that replace those of the profile, in parts per million.
    pub faults: BTreeMap<Fault, u32>,
    /// The codes of invariants that are not checked. [`invariants`](crate::checkers::invariants)
    /// returns all that can be omitted.
    pub unchecked: BTreeSet<String>,
    /// The step budget of the black-box search for a linearization.
    pub search_steps: u64,
    /// The time of a round trip between two machines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round_trip: Option<SimTime>,
    /// The bytes per second that each machine of an [`Application`](crate::Application) can send.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bandwidth: Option<u32>,
    /// The option `--real-servers`. Only for the command.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_real_servers: bool,
    /// The option `--election-timeout`. Only for the command.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub election_timeout: Option<SimTime>,
}

impl Settings {
    /// The default of [`search_steps`](Settings::search_steps). Only histories with mostly unknown
    /// outcomes need more.
    pub const SEARCH_STEPS: u64 = 2_000_000;

    /// Returns the default settings.
    #[must_use]
    pub fn new() -> Self {
        Self {
            profile: Profile::default(),
            nodes: None,
            clients: None,
            time: SimTime::from_secs(60),
            operations: 200,
            steps: None,
            faults: BTreeMap::new(),
            unchecked: BTreeSet::new(),
            search_steps: Self::SEARCH_STEPS,
            round_trip: None,
            bandwidth: None,
            has_real_servers: false,
            election_timeout: None,
        }
    }

    /// Returns the shell command that runs `seed` with these settings.
    #[must_use]
    pub fn command_line(&self, seed: u64) -> String {
        self.command_line_of(self.profile.name(), seed)
    }

    pub(super) fn command_line_of(&self, profile: &str, seed: u64) -> String {
        let defaults = Self::new();
        let mut line = format!("hamok-sim run --seed {seed} ");
        if self.has_real_servers {
            line.push_str("--real-servers");
        } else {
            line.push_str(&format!("--profile {profile}"));
        }
        let mut option = |name: &str, value: Option<u64>| {
            if let Some(value) = value {
                line.push_str(&format!(" --{name} {value}"));
            }
        };
        let unless = |value: u64, default: u64| (value != default).then_some(value);
        option("nodes", self.nodes);
        option("clients", self.clients);
        option("ops", unless(self.operations, defaults.operations));
        option("steps", self.steps);
        option("search-steps", unless(self.search_steps, defaults.search_steps));
        for (fault, &ppm) in &self.faults {
            line.push_str(&format!(" --{} {}", fault.name(), rate_as_text(ppm)));
        }
        for code in &self.unchecked {
            line.push_str(&format!(" --without {code}"));
        }
        if self.time != defaults.time {
            line.push_str(&format!(" --time {}", with_unit(self.time)));
        }
        if let Some(time) = self.round_trip {
            line.push_str(&format!(" --round-trip {}", with_unit(time)));
        }
        if let Some(time) = self.election_timeout {
            line.push_str(&format!(" --election-timeout {}", with_unit(time)));
        }
        line
    }
}

/// Prefers whole percentages to parts per million.
fn rate_as_text(ppm: u32) -> String {
    const PERCENT: u32 = 10_000;
    if ppm > 0 && ppm.is_multiple_of(PERCENT) {
        format!("{}%", ppm / PERCENT)
    } else {
        ppm.to_string()
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self::new()
    }
}

fn with_unit(time: SimTime) -> String {
    match time.micros() {
        micros if micros % 1_000_000 == 0 => format!("{}s", micros / 1_000_000),
        micros if micros % 1_000 == 0 => format!("{}ms", micros / 1_000),
        micros => format!("{micros}us"),
    }
}
