//! The plan of a run: its settings, completed from the seed.
//!
//! A saved schedule contains the plan and not the settings. It therefore keeps its meaning when
//! later versions draw plans differently.

use std::collections::{BTreeMap, BTreeSet};

use hamok::embedding::{Bootstrap, Incarnation, Priority};
use hamok::{Config, NodeId};
use serde::{Deserialize, Serialize};

use super::fault::Fault;
use super::knobs::Knobs;
use super::load::Load;
use super::options::Options;
use super::profile::Profile;
use super::random::{Draws, Rng, Stream};
use super::servers::ServerSetup;
use super::settings::Settings;
use super::time::SimTime;

/// The complete description of a run, apart from its seed. Times are in microseconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Plan {
    /// The number of nodes that found the group.
    pub nodes: u64,
    /// The number of nodes that join later.
    pub spares: u64,
    /// Nodes store nothing on disk. Each restart is a new incarnation.
    pub diskless: bool,
    /// A node with the lowest priority for leadership.
    pub last_resort: Option<NodeId>,
    /// Nodes are upgraded one after the other, to the next schema version. In a run without backups, they also get the
    /// next format version, which only tests have.
    pub upgrades: bool,
    /// The founder begins with the latest format version. Otherwise it begins with version 1, as release 0.1.6 does,
    /// and the group must switch before its first call.
    #[serde(default)]
    pub latest_format: bool,
    /// The number of clients.
    pub clients: u64,
    /// The minimum duration of the safety phase.
    pub time: SimTime,
    /// The minimum number of client operations in the safety phase.
    pub operations: u64,
    /// The run ends after this number of steps, in any phase.
    pub steps: Option<u64>,
    /// The rate of each fault, in parts per million of its [unit](Fault::unit).
    pub faults: BTreeMap<Fault, u32>,
    /// The maximum duration of a fault.
    pub longest_fault: u64,
    /// The minimum and maximum latency of a message.
    pub latency: (u64, u64),
    /// The minimum and maximum latency of a disk write.
    pub disk: (u64, u64),
    /// The duration of a tick on a node's clock.
    pub tick: u64,
    /// All nodes share a clock and a power supply: they start, tick and crash together. When the
    /// faults end, all restart at once, and from then on all messages take the same time. Only random
    /// election timeouts prevent split votes then.
    #[serde(default)]
    pub lockstep: bool,
    /// While a follower of the recovered group is isolated, most round trips take longer than a
    /// heartbeat interval. They are still much shorter than an election timeout.
    #[serde(default)]
    pub slow_links: bool,
    /// The time for which programs collect inputs, to pass them to the node together. 0 if each
    /// input is passed separately.
    #[serde(default)]
    pub collects: u64,
    /// The safety phase ends with the removal of the leader, interrupted by two failures.
    #[serde(default)]
    pub departure: bool,
    /// The run has [the model](Options::model), whose tasks use leases and write map entries that expire.
    #[serde(default)]
    pub leases: bool,
    /// Tasks beside the nodes use a lock. Clocks are at most 30 % too fast or too slow.
    #[serde(default)]
    pub locks: bool,
    /// The run has [the model](Options::model), whose tasks push and execute jobs.
    #[serde(default)]
    pub jobs: bool,
    /// Tasks beside the nodes move money, and begin and end matches, in transactions.
    #[serde(default)]
    pub transfers: bool,
    /// Programs beside the nodes use retries, guards, workers and streams.
    #[serde(default)]
    pub application: bool,
    /// Further settings, faults and tasks for the simulator's own clients.
    #[serde(default)]
    pub options: Options,
    /// The codes of invariants that are not checked.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unchecked: BTreeSet<String>,
    /// The configuration of the nodes.
    pub knobs: Knobs,
    /// The load that the clients generate.
    pub load: Load,
    /// The step budget of the black-box search for a linearization.
    pub search_steps: u64,
    /// If this is present, whole servers run instead of nodes. Of the other fields, only `steps` and
    /// `unchecked` then have an effect, and for an application also `time` and `faults`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) servers: Option<ServerSetup>,
    /// Whether those servers only write steadily, and get one fault at a time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_measurement: bool,
    /// That of the servers of a measurement, if it is not the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) election_timeout: Option<SimTime>,
}

/// What happened to a node before it starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PastRuns {
    /// It lost its disk.
    pub(crate) wiped: bool,
    /// Its machine was replaced, and the new one is configured to join the existing group.
    pub(crate) replaced: bool,
    /// Its disk belongs to a group. If the group removed it, it asks any member to join again.
    pub(crate) grouped: bool,
    /// It was [upgraded](Plan::upgrades).
    pub(crate) upgraded: bool,
}

impl Plan {
    /// Completes `settings` from `seed`.
    ///
    /// # Panics
    /// If they have a [bandwidth](Settings::bandwidth).
    #[must_use]
    pub fn draw(settings: &Settings, seed: u64) -> Self {
        assert!(settings.bandwidth.is_none(), "only an `Application` has a limited bandwidth");
        let draws = Draws::new(seed, &[]);
        let mut rng = draws.rng(Stream::Plan, 0, 0);
        let mut plan = match settings.profile {
            Profile::Calm | Profile::Storm | Profile::Radioactive => Self::standard(settings),
            Profile::Swarm | Profile::Hostile => Self::drawn(settings, &mut rng),
        };
        if settings.profile != Profile::Calm {
            plan.knobs = plan.knobs.with_removal(&mut draws.rng(Stream::Removal, 0, 0));
        }
        plan.faults = rates(settings, &draws);
        if let Some(round_trip) = settings.round_trip {
            let one_way = round_trip.micros() / 2;
            plan.latency = (one_way, one_way + one_way / 16);
        }
        plan.nodes = settings.nodes.unwrap_or(plan.nodes);
        plan.spares = plan.spares.min(MOST_NODES.saturating_sub(plan.nodes));
        // With two nodes, one that forgets its vote and log ends the group.
        plan.diskless &= plan.nodes > 2;
        if settings.profile == Profile::Swarm {
            plan.draw_timing(settings, &mut draws.rng(Stream::Timing, 0, 0));
        }
        let departs = draws.rng(Stream::Departure, 0, 0).chance(DEPARTURES);
        plan.departure = departs && settings.profile != Profile::Calm && !plan.is_hostile();
        let transfers = draws.rng(Stream::Payment, 0, 0).chance(TRANSFERS);
        plan.transfers = transfers && settings.profile != Profile::Calm;
        let latest_format = draws.rng(Stream::Format, 0, 0).chance(LATEST_FORMAT);
        plan.latest_format = latest_format || settings.profile == Profile::Calm;
        plan.draw_locks(settings, &mut draws.rng(Stream::Lock, 0, 0));
        plan.application =
            draws.rng(Stream::Application, 0, 0).chance(APPLICATIONS) && !plan.is_hostile();
        plan.last_resort = plan.last_resort.filter(|id| id.get() <= plan.nodes);
        plan.clients = settings.clients.unwrap_or(plan.clients);
        if settings.profile != Profile::Calm && !plan.is_hostile() {
            let spare = plan.node_ids().last().filter(|_| plan.spares > 0);
            plan.options = Options::drawn(spare, &mut draws.rng(Stream::Options, 0, 0));
            // The group does not check the versions of a node that an administrator adds.
            plan.options.manual_admission &= !plan.upgrades;
            plan.options.clock_jumps *= u32::from(!settings.faults.contains_key(&Fault::ClockJump));
            // The model would replace the tasks for locks and the application.
            if !(plan.locks || plan.application || plan.options.scripts || plan.options.model) {
                plan.leases = draws.rng(Stream::Lease, 0, 0).chance(LEASES);
                plan.jobs = draws.rng(Stream::Job, 0, 0).chance(JOBS);
            }
        }
        plan
    }

    /// Returns the rate of `fault`, in parts per million of its [unit](Fault::unit).
    #[must_use]
    pub fn rate(&self, fault: Fault) -> u32 {
        self.faults.get(&fault).copied().unwrap_or(0)
    }

    /// Returns the maximum election timeout, in microseconds.
    #[must_use]
    pub fn longest_election(&self) -> u64 {
        2 * self.knobs.election_timeout * self.tick
    }

    /// Returns whether messages are forged. Only few rules hold then: see [`Profile::Hostile`].
    #[must_use]
    pub fn is_hostile(&self) -> bool {
        self.rate(Fault::Forge) > 0
    }

    /// Returns the ids of all nodes, from 1 on. Those that join later come last.
    pub fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.nodes + self.spares).map(NodeId::new)
    }

    /// Returns the ids of the founding nodes.
    pub fn founders(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.nodes).map(NodeId::new)
    }

    /// Returns whether the run checks an invariant that assumes trustworthy members.
    pub(crate) fn checks(&self, code: &str) -> bool {
        !self.is_hostile() && !self.unchecked.contains(code)
    }

    /// Returns the longest time for which a disk hangs, or 0.
    pub(crate) fn longest_hang(&self) -> u64 {
        u64::from(self.options.hanging_disks) * 2 * self.knobs.request_timeout * self.tick
    }

    /// Puts options into effect.
    pub(crate) fn use_options(&mut self, options: Options) {
        self.options = options;
        self.options.model |= self.leases || self.jobs;
        if self.options.model {
            (self.locks, self.transfers, self.application) = Default::default();
        } else if self.locks && options.clock_jumps > 0 {
            self.faults.insert(Fault::ClockJump, options.clock_jumps);
        }
    }

    /// Returns the minimum and maximum latency of a message after the faults have ended.
    pub(crate) fn healed_latency(&self) -> (u64, u64) {
        if self.lockstep { (1_000, 1_000) } else { (100, 5_000) }
    }

    /// Returns the minimum and maximum latency of a disk write after the faults have ended.
    pub(crate) fn healed_disk(&self) -> (u64, u64) {
        if self.lockstep { (500, 500) } else { (50, 2_000) }
    }

    /// Returns the minimum and maximum latency of a message on a slow link.
    ///
    /// A heartbeat interval is at most a third of the election timeout. Even if one message takes the
    /// maximum and the one before it took no time, a follower gets a heartbeat after 7/12 of the
    /// timeout, and the leader a reply after 10/12.
    pub(crate) fn slow_latency(&self) -> (u64, u64) {
        (100, self.knobs.election_timeout * self.tick / 4)
    }

    /// Returns the configuration of a node for its `start`-th start.
    pub(crate) fn config(
        &self,
        draws: &Draws,
        (id, start): (NodeId, u64),
        past: PastRuns,
    ) -> Config {
        let incarnation = draws.raw(Stream::Incarnation, id.get(), start);
        let bootstrap = self.bootstrap(draws, (id, start), past);
        let mut config = Config::latest(id, Incarnation::new(incarnation), bootstrap);
        config.seed = draws.raw(Stream::NodeSeed, id.get(), 0);
        config.verbose = true;
        self.knobs.apply_to(&mut config);
        self.options.apply_to(&mut config, start, self.node_ids());
        if let Bootstrap::Join { voter, .. } = &mut config.bootstrap {
            *voter &= id.get() <= self.nodes || !self.options.later_learners;
        }
        if self.last_resort == Some(id) {
            config.priority = Priority::Low;
        }
        if !self.latest_format {
            config.founding_version = 1;
        }
        // A backup of a version that does not exist cannot be restored.
        config.newest_version += u8::from(past.upgraded && !self.options.backups);
        config.schema_version = u32::from(past.upgraded);
        config
    }

    /// Founders meet each other. Nodes that start later, or without their disk, join the group.
    /// Some founders without their disk meet the others and learn that the group exists.
    fn bootstrap(&self, draws: &Draws, (id, start): (NodeId, u64), past: PastRuns) -> Bootstrap {
        let others = || self.node_ids().filter(|&other| other != id).collect::<Vec<NodeId>>();
        let founder = id.get() <= self.nodes;
        let returns = past.wiped || past.grouped || !founder;
        if returns && !others().is_empty() {
            let meets = founder && draws.chance(300_000, Stream::Wipe, id.get(), start | BIRTH);
            if meets && !past.grouped && !past.replaced {
                return Bootstrap::Discover { peers: others() };
            }
            return Bootstrap::Join { contacts: others(), voter: true };
        }
        let peers: Vec<NodeId> = self.founders().filter(|&peer| peer != id).collect();
        if peers.is_empty() { Bootstrap::Found } else { Bootstrap::Discover { peers } }
    }

    /// Returns the plan of the fixed profiles, without faults.
    fn standard(settings: &Settings) -> Self {
        let mut knobs = Knobs::new(1);
        let tick = 100_000;
        let mut load = Load::new();
        let calm = settings.profile == Profile::Calm;
        if calm {
            (load.quiet, load.burst) = (0, 0);
        } else {
            (knobs.max_log_entries, knobs.trailing_log_bytes) = (50, 1_000);
            knobs.snapshot_chunk_bytes = 300;
        }
        Self {
            nodes: 3,
            spares: if calm { 0 } else { 2 },
            diskless: false,
            last_resort: None,
            upgrades: !calm,
            latest_format: true,
            clients: 4,
            time: settings.time,
            operations: settings.operations,
            steps: settings.steps,
            faults: BTreeMap::new(),
            longest_fault: 6 * 2 * knobs.election_timeout * tick,
            latency: (500, 10_000),
            disk: (100, 5_000),
            tick,
            lockstep: false,
            slow_links: false,
            collects: 0,
            departure: false,
            leases: false,
            locks: false,
            application: false,
            jobs: false,
            transfers: false,
            options: Options::default(),
            unchecked: settings.unchecked.clone(),
            knobs,
            load,
            search_steps: settings.search_steps,
            servers: None,
            is_measurement: false,
            election_timeout: None,
        }
    }

    /// Draws whether the run uses locks, which require accurate clocks.
    fn draw_locks(&mut self, settings: &Settings, rng: &mut Rng) {
        let inaccurate = [Fault::ClockStall, Fault::ClockJump];
        let is_fixed =
            inaccurate.iter().any(|fault| settings.faults.get(fault).is_some_and(|&ppm| ppm > 0));
        self.locks = rng.chance(LOCKS)
            && settings.profile != Profile::Calm
            && !self.is_hostile()
            && !is_fixed;
        if self.locks {
            self.knobs.lock_timeout = self.knobs.election_timeout * rng.between(2, 6);
            self.faults.extend(inaccurate.map(|fault| (fault, 0)));
            if !settings.faults.contains_key(&Fault::Drift) && rng.chance(500_000) {
                // Most clocks are as slow or as fast as locks allow.
                self.faults.insert(Fault::Drift, 300_000);
            }
            if !settings.faults.contains_key(&Fault::IsolateHolder) && rng.chance(700_000) {
                self.faults.insert(Fault::IsolateHolder, 900_000);
            }
        }
    }

    /// Draws how equal and how slow the nodes are after the faults have ended. Nodes in lockstep never
    /// crash alone, so that their process runs have equal numbers.
    fn draw_timing(&mut self, settings: &Settings, rng: &mut Rng) {
        self.slow_links = rng.chance(500_000);
        self.collects = *rng.pick(&[0, 0, 500, 20_000]);
        self.lockstep = rng.chance(80_000) && !self.diskless;
        if self.lockstep {
            let is_open = |fault: &&Fault| !settings.faults.contains_key(fault);
            for fault in Fault::OF_ONE_PROCESS.iter().filter(is_open) {
                self.faults.insert(*fault, 0);
            }
            if is_open(&&Fault::CrashAll) {
                let rate = self.rate(Fault::CrashAll).max(Fault::CrashAll.rates().0);
                self.faults.insert(Fault::CrashAll, rate);
            }
        }
    }

    /// Draws a plan, without faults.
    fn drawn(settings: &Settings, rng: &mut Rng) -> Self {
        let nodes = *rng.pick(&[1, 2, 3, 3, 3, 3, 4, 5, 5, 5, 7]);
        let knobs = Knobs::drawn(nodes, rng);
        let tick = 100_000;
        let latency_low = rng.magnitude(100, 10_000);
        let disk_low = rng.magnitude(50, 10_000);
        let id = NodeId::new(rng.between(1, nodes));
        Self {
            nodes,
            spares: *rng.pick(&[0, 0, 1, 2, 3]),
            diskless: rng.chance(60_000),
            last_resort: rng.chance(250_000).then_some(id),
            upgrades: rng.chance(250_000),
            clients: rng.between(2, 10),
            longest_fault: rng.magnitude(2, 12) * 2 * knobs.election_timeout * tick,
            latency: (latency_low, latency_low * rng.magnitude(2, 16)),
            disk: (disk_low, disk_low * rng.magnitude(2, 16)),
            load: Load::drawn(&knobs, rng),
            knobs,
            ..Self::standard(settings)
        }
    }
}

/// The maximum number of members of a group.
pub(super) const MOST_NODES: u64 = 63;
/// The share of runs with a [departure](Plan::departure), in parts per million.
const DEPARTURES: u32 = 300_000;
/// The share of runs with an [application](Plan::application), in parts per million.
const APPLICATIONS: u32 = 200_000;
/// The share of runs with [locks](Plan::locks), in parts per million.
const LOCKS: u32 = 400_000;
/// The share of the remaining runs that have [jobs](Plan::jobs), in parts per million.
const JOBS: u32 = 400_000;
/// The share of runs that begin with the [latest format](Plan::latest_format), in parts per million.
const LATEST_FORMAT: u32 = 750_000;
/// The share of runs with [transfers](Plan::transfers), in parts per million.
const TRANSFERS: u32 = 400_000;
/// The share of the remaining runs that have [leases](Plan::leases), in parts per million.
const LEASES: u32 = 400_000;

/// Returns the rates of the profile, replaced by those in the settings.
fn rates(settings: &Settings, draws: &Draws) -> BTreeMap<Fault, u32> {
    let mut faults: BTreeMap<Fault, u32> = Fault::ALL
        .into_iter()
        .zip(1..)
        .map(|(fault, key)| {
            let (some, much) = fault.rates();
            let rate = match settings.profile {
                Profile::Calm => 0,
                Profile::Storm => some,
                Profile::Radioactive => much,
                Profile::Hostile if fault == Fault::Forge => FORGED,
                Profile::Swarm | Profile::Hostile => {
                    swarm_rate(some, much, &mut draws.rng(Stream::Plan, key, 0))
                }
            };
            (fault, rate)
        })
        .collect();
    if settings.profile == Profile::Swarm && faults.values().all(|&rate| rate == 0) {
        let usual: Vec<Fault> =
            Fault::ALL.into_iter().filter(|fault| fault.rates().1 > 0).collect();
        let fault = *draws.rng(Stream::Plan, 0, 1).pick(&usual);
        faults.insert(fault, fault.rates().1);
    }
    faults.extend(&settings.faults);
    faults
}

fn swarm_rate(some: u32, much: u32, rng: &mut Rng) -> u32 {
    match rng.between(0, 9) {
        0..=4 => 0,
        5 | 6 => some / 3,
        7 | 8 => some,
        _ => much,
    }
}

/// The rate of forged messages in the profile `hostile`.
const FORGED: u32 = 100_000;
/// Separates the draw of a node's bootstrap from that of its loss.
const BIRTH: u64 = 1 << 40;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_plan_yields_valid_configurations() {
        for profile in Profile::ALL {
            let settings = Settings { profile, ..Settings::new() };
            for seed in 0..300 {
                let plan = Plan::draw(&settings, seed);
                let draws = Draws::new(seed, &[]);
                for id in plan.node_ids() {
                    let made = hamok::Node::new(plan.config(&draws, (id, 0), PastRuns::default()));
                    assert!(made.is_ok(), "seed {seed} of {profile}: {:?}", made.err());
                }
            }
        }
    }

    #[test]
    fn swarm_seeds_differ_and_each_has_faults() {
        let settings = Settings::new();
        let mut absent = 0;
        for seed in 0..200 {
            let plan = Plan::draw(&settings, seed);
            assert!(plan.faults.values().any(|&rate| rate > 0), "seed {seed}");
            absent += plan.faults.values().filter(|&&rate| rate == 0).count() - 1;
        }
        let all = 200 * (Fault::ALL.len() - 1);
        assert!(absent > all / 4 && absent < all * 3 / 4, "{absent} of {all} are absent");
    }

    #[test]
    fn some_groups_run_in_lockstep_and_never_crash_alone() {
        let plans = (0..300).map(|seed| Plan::draw(&Settings::new(), seed));
        let equal: Vec<Plan> = plans.filter(|plan| plan.lockstep).collect();
        assert!((10..50).contains(&equal.len()), "{}", equal.len());
        for plan in equal {
            assert!(Fault::OF_ONE_PROCESS.iter().all(|fault| plan.rate(*fault) == 0), "{plan:?}");
            assert!(plan.rate(Fault::CrashAll) > 0, "{plan:?}");
        }
    }

    #[test]
    fn slow_links_exceed_the_heartbeat_interval_but_not_the_election_timeout() {
        for seed in 0..300 {
            let plan = Plan::draw(&Settings::new(), seed);
            let (_, latency) = plan.slow_latency();
            let heartbeat = plan.knobs.heartbeat_interval * plan.tick;
            let shortest_election = plan.knobs.election_timeout * plan.tick;
            assert!(2 * latency > heartbeat, "seed {seed}");
            assert!(heartbeat + 2 * latency < shortest_election, "seed {seed}");
        }
    }

    #[test]
    fn settings_override_drawn_values() {
        let mut settings = Settings { nodes: Some(5), ..Settings::new() };
        settings.faults.insert(Fault::Drop, 123);
        let plan = Plan::draw(&settings, 1);
        assert_eq!((plan.nodes, plan.rate(Fault::Drop)), (5, 123));
    }

    #[test]
    fn a_plan_round_trips_through_json() {
        let plan = Plan::draw(&Settings::new(), 17);
        let text = serde_json::to_string(&plan).expect("a plan is serializable");
        assert_eq!(serde_json::from_str::<Plan>(&text).expect("it was just serialized"), plan);
    }
}
