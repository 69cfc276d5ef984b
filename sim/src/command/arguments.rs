//! The arguments of the command line.

use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{PossibleValuesParser, RangedI64ValueParser, TypedValueParser};
use clap::{Arg, ArgMatches, Args, FromArgMatches, Parser, Subcommand, ValueEnum, value_parser};
use hamok::internal::SortedSet;
use hamok_sim::checkers::invariants;
use hamok_sim::collections::Kind;
use hamok_sim::internal::deployments::{self, ServerProfile};
use hamok_sim::reports::Format;
use hamok_sim::searches::{Bounds, Exploration};
use hamok_sim::{Fault, Profile, Settings, SimTime};

use super::output::note;
use super::values::{duration, election_timeout, micros, number, rate, round_trip, seeds, shard};

/// Runs hamok clusters in simulated time, injects faults, and checks every step
///
/// Exit codes: 0 passed, 1 violation, 2 wrong usage, 3 unknown (a budget was exhausted, or a saved
/// failure cannot be repeated), 4 two equal runs differ, 5 a planted bug survived, 6 a required
/// situation was not reached, 70 internal error, 130 interrupted.
#[derive(Debug, Parser)]
#[command(version, max_term_width = 100, after_help = "Example: hamok-sim swarm --seeds 1000")]
pub(super) struct Arguments {
    #[command(subcommand)]
    pub(super) command: Command,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Run one seed
    #[command(
        after_help = "Example: hamok-sim run --seed 42 --nodes 5 --verbose\n\n--help lists the options for fault rates."
    )]
    Run(RunArguments),
    /// Run many seeds
    ///
    /// Seeds start in ascending order. Without a profile or other settings, some seeds also run whole
    /// servers: one in 3 deployments, one in 12 clients, one in 24 rights, and one in 24 evenings. The
    /// last two kinds, and a third of the first, leave out the run of bare nodes. --profile swarm runs
    /// only bare nodes.
    ///
    /// Failures go to standard error, and their schedules are saved at once. At its end, the swarm adds
    /// the histories of the first ten failures, and shrinks the first one. Progress is a bar on a
    /// terminal, and at least one line per minute in a log. Ctrl-C or SIGTERM ends the swarm at once.
    /// In JSON, "idle" counts the seeds without useful work.
    ///
    /// The summary begins with "passed" (exit code 0, or 3 if more than one seed in 1,000 has an unknown
    /// verdict), "empty" (0: no seed ran), "FAILED" (1 after a violation, also if interrupted; 4 if a run
    /// could not be repeated) or "interrupted" (130). A closed pipe does not change the exit code.
    #[command(
        after_help = "Example: hamok-sim swarm --seeds 1000 --profile storm\n\n--help lists the options for fault rates."
    )]
    Swarm(SwarmArguments),
    /// Run a saved schedule again
    ///
    /// It prints "VIOLATION" (exit code 1), "passed" (0) if the run equals the saved one, or "differs" (0)
    /// if it has no violation but another trace or result. In JSON, "verdict" describes only the new run,
    /// and "differs" is null or describes the difference.
    ///
    /// The exit code is 2 for an edited plan that cannot be run. It is also 2 for a file that the test of
    /// an application has saved, and the error then has the cargo command that replays it.
    #[command(after_help = "Example: hamok-sim replay hamok-sim-failures/seed-42.json")]
    Replay(ReplayArguments),
    /// Find a smaller run with the same failure
    ///
    /// The search removes faults, operations and nodes, and also tries other seeds. For whole servers, it
    /// omits faults and actions of the operator, which the report counts as operations. It also tries
    /// fewer servers, a list of seed addresses, and faster links.
    ///
    /// The search is limited by steps and not by time, so it has the same result on every machine. If it
    /// stops at its limit, the line "continue" of the report has the command that continues it.
    ///
    /// It first repeats the saved run, with the outputs and exit codes of replay.
    #[command(after_help = "Example: hamok-sim shrink hamok-sim-failures/seed-42.json")]
    Shrink(ShrinkArguments),
    /// Try all orders of a few events, such as timeouts, arriving messages and crashes
    #[command(
        after_help = "Example: hamok-sim explore --operations 2 --timeouts 1 --faults 0\n\nEach further event multiplies the number of states."
    )]
    Explore(ExploreArguments),
    /// Plant known bugs in a copy of the library, and run seeds, then scripted tests, until each is detected
    #[command(
        after_help = "Example: hamok-sim power E1 L8 --seeds 200\n\nsim/mutants/README.md explains the planted bugs. --help lists the options for fault rates."
    )]
    Power(PowerArguments),
    /// Check whether a recorded history is linearizable
    #[command(after_help = "Example: hamok-sim check history.jsonl --kind queue")]
    Check(CheckArguments),
    /// Check that the simulator uses each call and setting of the library, or that sim/USAGE.md has a reason
    Usage {
        /// Update the lists of items first. The counts remain
        #[arg(long)]
        write: bool,
    },
}

#[derive(Debug, Args)]
pub(super) struct RunArguments {
    /// The seed, decimal or hexadecimal with 0x
    #[arg(long, value_parser = number, default_value = "1")]
    pub(super) seed: u64,
    #[command(flatten)]
    pub(super) settings: SettingsArguments,
    #[command(flatten)]
    pub(super) output: RunOutputArguments,
}

#[derive(Debug, Args)]
pub(super) struct SwarmArguments {
    /// The number of seeds from 0 on, or a range without its end [default: 100, or no limit with --for]
    #[arg(long, value_name = "N|A..B", value_parser = seeds)]
    pub(super) seeds: Option<Range<u64>>,
    /// Start runs for this time, such as 10m, or until --seeds are done
    #[arg(long = "for", value_name = "TIME", value_parser = duration)]
    pub(super) limit: Option<Duration>,
    /// The number of parallel runs [default: all cores]
    #[arg(long, value_name = "N")]
    pub(super) jobs: Option<usize>,
    /// Run only part K of N
    #[arg(long, value_name = "K/N", value_parser = shard, default_value = "1/1")]
    pub(super) shard: (u64, u64),
    /// Start no more runs after the first violation
    #[arg(long)]
    pub(super) fail_fast: bool,
    /// Fail if the runs miss a situation that --verbose lists
    #[arg(long)]
    pub(super) require_coverage: bool,
    /// Fail if the runs miss a call or a setting of the library, or write sim/USAGE.md first
    #[arg(long, value_name = "MODE", value_parser = ["check", "write"])]
    pub(super) usage: Option<String>,
    #[command(flatten)]
    pub(super) shrinking: ShrinkingArguments,
    #[command(flatten)]
    pub(super) settings: SettingsArguments,
    #[command(flatten)]
    pub(super) output: OutputArguments,
}

#[derive(Debug, Args)]
pub(super) struct ReplayArguments {
    /// The schedule
    pub(super) file: PathBuf,
    #[command(flatten)]
    pub(super) output: RunOutputArguments,
}

#[derive(Debug, Args)]
pub(super) struct ShrinkArguments {
    /// The schedule of a failing run
    pub(super) file: PathBuf,
    /// Stop the search after this number of simulated steps
    #[arg(long, value_name = "N", default_value = "50000000")]
    pub(super) steps: u64,
    #[command(flatten)]
    pub(super) show: ShowArguments,
    #[command(flatten)]
    pub(super) output: OutputArguments,
}

#[derive(Debug, Args)]
pub(super) struct ExploreArguments {
    /// The number of nodes
    #[arg(long, value_name = "N", value_parser = value_parser!(u8).range(1..=Bounds::MAX_NODES as i64), default_value = "3")]
    nodes: u8,
    /// The number of writes
    #[arg(long, value_name = "N", value_parser = bound(), default_value = "1")]
    operations: u8,
    /// How often a leader sends heartbeats, or another node starts an election
    #[arg(long, value_name = "N", value_parser = bound(), default_value = "1")]
    timeouts: u8,
    /// The maximum number of crashes, lost packets, repeated packets and slow disks together
    #[arg(long, value_name = "N", value_parser = bound(), default_value = "1")]
    faults: u8,
    /// The maximum number of crashes, within --faults
    #[arg(long, value_name = "N", value_parser = bound(), default_value = "1")]
    crashes: u8,
    /// The maximum number of packets that are lost, within --faults
    #[arg(long, value_name = "N", value_parser = bound(), default_value = "1")]
    lost: u8,
    /// The maximum number of packets that arrive twice, within --faults
    #[arg(long, value_name = "N", value_parser = bound(), default_value = "1")]
    repeated: u8,
    /// How often a disk becomes slow at most, within --faults
    #[arg(long, value_name = "N", value_parser = bound(), default_value = "1")]
    slow_disks: u8,
    /// Stop after this number of states
    #[arg(long, value_name = "N", default_value_t = Exploration::MAX_STATES)]
    pub(super) states: u64,
    /// Stop after this time
    #[arg(long = "for", value_name = "TIME", value_parser = duration)]
    pub(super) limit: Option<Duration>,
    /// Explore a copy of the library with each of these planted bugs, to find out which are detected
    #[arg(long, value_name = "ID", num_args = 1.., conflicts_with = "format")]
    pub(super) planted: Vec<String>,
    /// The format of the results
    #[arg(long, value_parser = format(), default_value = "human")]
    pub(super) format: Format,
}

#[derive(Debug, Args)]
pub(super) struct PowerArguments {
    /// The ids of the planted bugs [default: all]
    #[arg(value_name = "ID")]
    pub(super) bugs: Vec<String>,
    /// Try this number of bugs, out of those that --seeds practically always detects
    #[arg(long, value_name = "N", requires = "sample_key", conflicts_with = "bugs")]
    pub(super) sample: Option<usize>,
    /// The text that selects the sample, such as the id of a commit
    #[arg(long, value_name = "TEXT", requires = "sample")]
    pub(super) sample_key: Option<String>,
    /// The first seed for each bug
    #[arg(long, value_name = "SEED", value_parser = number, default_value = "0")]
    pub(super) first_seed: u64,
    /// Try these profiles in order, until a bug is detected often enough
    #[arg(long, value_name = "A,B", value_delimiter = ',', conflicts_with = "profile")]
    pub(super) profiles: Vec<Profile>,
    /// Start no more runs of a bug after this time. If the last one hangs, the bug counts as detected
    #[arg(long, value_name = "TIME", value_parser = duration, default_value = "20m")]
    pub(super) time_limit: Duration,
    /// The maximum number of seeds for each bug and profile, and for each scripted test
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..), default_value = "2000")]
    pub(super) seeds: u64,
    /// Stop with a bug after this number of detections, each with separate seeds
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..), default_value = "20")]
    pub(super) detections: u64,
    /// The number of bugs that are tried at the same time [default: all cores]
    #[arg(long, value_name = "N")]
    pub(super) jobs: Option<usize>,
    /// The format of the results
    #[arg(long, value_parser = format(), default_value = "human")]
    pub(super) format: Format,
    /// Update results.jsonl beside the planted bugs
    #[arg(long, conflicts_with = "without")]
    pub(super) write: bool,
    /// Print the results that --write has saved, and run nothing
    #[arg(long, conflicts_with = "write")]
    pub(super) results: bool,
    /// Keep the copy in this folder, so that later calls are faster [default: a temporary folder]
    #[arg(long, value_name = "DIR")]
    pub(super) dir: Option<PathBuf>,
    /// Only make the copy in --dir, and run nothing
    #[arg(long, requires = "dir", conflicts_with_all = ["write", "results"])]
    pub(super) copy_only: bool,
    /// The folder with the planted bugs [default: sim/mutants]
    #[arg(long, value_name = "DIR")]
    pub(super) mutants: Option<PathBuf>,
    #[command(flatten)]
    pub(super) shrinking: ShrinkingArguments,
    #[command(flatten)]
    pub(super) settings: SettingsArguments,
}

#[derive(Debug, Args)]
pub(super) struct CheckArguments {
    /// The history, as JSON Lines
    pub(super) file: PathBuf,
    /// Only check calls on this kind of collection: map, queue, record or remote-map
    #[arg(long, value_name = "KIND")]
    pub(super) kind: Option<Kind>,
    /// The step budget of the search
    #[arg(long, value_name = "N", default_value_t = Settings::SEARCH_STEPS)]
    pub(super) search_steps: u64,
}

/// Files that a single run writes.
#[derive(Debug, Args)]
pub(super) struct RunOutputArguments {
    /// Save the run as a schedule
    #[arg(long, value_name = "FILE")]
    pub(super) save: Option<PathBuf>,
    /// Save the history of the clients, for `check`
    #[arg(long, value_name = "FILE")]
    pub(super) history: Option<PathBuf>,
    #[command(flatten)]
    pub(super) show: ShowArguments,
    #[command(flatten)]
    pub(super) shrinking: ShrinkingArguments,
    #[command(flatten)]
    pub(super) output: OutputArguments,
}

/// Shows what happened in a run, or in the smaller one after a failure.
#[derive(Clone, Debug, Args)]
pub(super) struct ShowArguments {
    /// Draw the run as a web page, and open it. After a failure, draw the smaller run
    #[arg(long, value_name = "FILE")]
    pub(super) html: Option<PathBuf>,
    /// Print the content of this page as text, before the result. Whole servers print their log instead
    #[arg(long, conflicts_with = "format")]
    pub(super) trace: bool,
}

#[derive(Debug, Args)]
pub(super) struct ShrinkingArguments {
    /// The step budget of the search for a smaller run after a failure; 0 disables the search
    #[arg(long, value_name = "N", default_value_t = hamok_sim::searches::SHRINK_STEPS)]
    pub(super) shrink_steps: u64,
}

#[derive(Clone, Debug, Args)]
pub(super) struct OutputArguments {
    /// Print all details: the configuration, counts and invariants
    #[arg(long, short)]
    pub(super) verbose: bool,
    /// The format of the results
    #[arg(long, value_parser = format(), default_value = "human")]
    pub(super) format: Format,
    /// The folder for the schedules and histories of failing runs
    #[arg(long, value_name = "DIR", default_value = "hamok-sim-failures")]
    pub(super) out: PathBuf,
}

/// The options for [`Settings`].
#[derive(Debug, Args)]
pub(super) struct SettingsArguments {
    /// The fault rates and the configuration [default: swarm; with many seeds, also deployments, clients, rights and evenings]
    #[arg(long, value_enum)]
    profile: Option<ProfileArgument>,
    /// Measure whole servers with their default settings, disks and TCP
    ///
    /// Each server makes a write, waits 50 ms, and repeats that. Only the faults with a given rate occur.
    /// They occur one at a time, last 10 s, and are followed by 10 s without a fault. --loss lasts for the whole run.
    #[arg(long, conflicts_with_all = ["profile", "clients", "ops", "search_steps"])]
    real_servers: bool,
    /// The time of a round trip between two nodes, such as 150ms [default: drawn]
    #[arg(long, visible_alias = "latency", value_name = "TIME", value_parser = round_trip)]
    round_trip: Option<Duration>,
    /// The election timeout of --real-servers, from 200ms to 5s [default: 500ms]
    #[arg(long, value_name = "TIME", value_parser = election_timeout, requires = "real_servers")]
    election_timeout: Option<Duration>,
    /// The number of founding nodes [default: drawn, or 3]
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..=63))]
    nodes: Option<u64>,
    /// The number of clients [default: drawn, or 4]
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(0..=10_000))]
    clients: Option<u64>,
    /// The minimum simulated time with faults [default: 60s]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    time: Option<Duration>,
    /// The minimum number of operations during this time [default: 200]
    #[arg(long, value_name = "N")]
    ops: Option<u64>,
    /// End the run after this number of steps
    #[arg(long, value_name = "N")]
    steps: Option<u64>,
    /// The step budget of the search for a linearization [default: 2000000]
    #[arg(long, value_name = "N")]
    search_steps: Option<u64>,
    /// Switch off a fault, or the checks of an invariant. Faults have the names of their options,
    /// and invariants the codes in JSON results
    #[arg(long, value_name = "FAULT|CODE", value_parser = Omitted::parse)]
    without: Vec<Omitted>,
    #[command(flatten)]
    faults: FaultArguments,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ProfileArgument {
    Calm,
    Storm,
    Radioactive,
    Swarm,
    Hostile,
    /// Whole servers, with connections, names and data folders. Its only settings are --steps and --without CODE
    Deployments,
    /// Whole servers and their clients. Its only settings are --steps and --without CODE
    Clients,
    /// Whole servers and limited clients, which make any call and send any frame. Its only settings are --steps and --without CODE
    Rights,
    /// Players behind routers, who come and go over several matches. Its only settings are --steps and --without CODE
    Evenings,
}

/// A fault that does not occur, or an invariant that is not checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Omitted {
    Fault(Fault),
    Invariant(&'static str),
}

/// One option for the rate of each fault.
#[derive(Clone, Debug, Default)]
struct FaultArguments(Vec<(Fault, u32)>);

impl ExploreArguments {
    pub(super) fn bounds(&self) -> Bounds {
        let Self {
            nodes, operations, timeouts, faults, crashes, lost, repeated, slow_disks, ..
        } = *self;
        Bounds { nodes, operations, timeouts, crashes, lost, repeated, slow_disks, faults }
    }
}

impl SettingsArguments {
    pub(super) fn settings(&self) -> Settings {
        let mut settings = Settings::new();
        settings.profile = match self.profile.unwrap_or(ProfileArgument::Swarm) {
            ProfileArgument::Calm => Profile::Calm,
            ProfileArgument::Storm => Profile::Storm,
            ProfileArgument::Radioactive => Profile::Radioactive,
            ProfileArgument::Swarm
            | ProfileArgument::Deployments
            | ProfileArgument::Clients
            | ProfileArgument::Rights
            | ProfileArgument::Evenings => Profile::Swarm,
            ProfileArgument::Hostile => Profile::Hostile,
        };
        settings.has_real_servers = self.real_servers;
        settings.round_trip = self.round_trip.map(micros).map(SimTime::from_micros);
        settings.election_timeout = self.election_timeout.map(micros).map(SimTime::from_micros);
        settings.nodes = self.nodes;
        settings.clients = self.clients;
        settings.time = self.time.map(micros).map_or(settings.time, SimTime::from_micros);
        settings.operations = self.ops.unwrap_or(settings.operations);
        settings.steps = self.steps;
        settings.search_steps = self.search_steps.unwrap_or(settings.search_steps);
        settings.faults = self.faults.0.iter().copied().collect();
        for omitted in &self.without {
            match omitted {
                Omitted::Fault(fault) => _ = settings.faults.insert(*fault, 0),
                Omitted::Invariant(code) => _ = settings.unchecked.insert((*code).to_owned()),
            }
        }
        settings
    }

    pub(super) fn scenario(&self) -> Option<ServerProfile> {
        let name = self.profile?.to_possible_value()?;
        ServerProfile::ALL.into_iter().find(|it| it.name() == name.get_name())
    }

    /// Fails if a profile with whole servers has settings that only nodes have.
    pub(super) fn check_scenario(&self) -> Result<(), String> {
        let mut others = self.settings();
        if let Some(fault) = others.fault_of_bare_nodes().filter(|_| self.real_servers) {
            return Err(format!(
                "--real-servers has no fault --{fault}; use it with --profile calm"
            ));
        }

        others.steps = None;
        others.unchecked.clear();

        if self.scenario().is_some() && others != Settings::new() {
            return Err("the only settings of this profile are --steps and --without CODE".into());
        }
        Ok(())
    }

    /// Warns about the given options that whole servers ignore.
    pub(super) fn warn_for_servers(&self) {
        let options = [
            self.nodes.and(Some("--nodes")),
            self.clients.and(Some("--clients")),
            self.time.and(Some("--time")),
            self.ops.and(Some("--ops")),
            self.search_steps.and(Some("--search-steps")),
            (!self.settings().faults.is_empty()).then_some("fault rates"),
        ];
        let ignored = Vec::from_iter(options.into_iter().flatten());

        if !ignored.is_empty() {
            note(&format!("warning: runs of whole servers ignore {}", ignored.join(", ")));
        }
    }

    /// Whether no profile and no setting is given. A swarm then also runs whole servers.
    pub(super) fn is_default(&self) -> bool {
        self.profile.is_none() && self.settings() == Settings::new()
    }

    /// Returns the names of the faults and invariants that are switched off.
    pub(super) fn omitted(&self) -> Vec<&'static str> {
        self.without.iter().map(|omitted| omitted.name()).collect()
    }
}

impl Omitted {
    pub(super) fn parse(name: &str) -> Result<Self, String> {
        let found = Self::all().find(|omitted| omitted.name() == name);
        found.ok_or_else(|| {
            let known = Vec::from_iter(Self::all().map(Self::name)).join(", ");
            format!("{name:?} is neither a fault nor an invariant; use one of {known}")
        })
    }

    fn all() -> impl Iterator<Item = Self> {
        let of_servers = ServerProfile::ALL.into_iter().flat_map(deployments::invariants);
        let all = invariants().into_iter().chain(of_servers);
        let codes: SortedSet<&str> = all.map(|invariant| invariant.code).collect();
        Fault::ALL.map(Self::Fault).into_iter().chain(codes.into_iter().map(Self::Invariant))
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Fault(fault) => fault.name(),
            Self::Invariant(code) => code,
        }
    }
}

impl FromArgMatches for FaultArguments {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut rates = Vec::new();
        for fault in Fault::ALL {
            let Some(&rate) = matches.get_one::<u32>(fault.name()) else { continue };
            rates.push((fault, rate));

            let mut texts = matches.get_raw(fault.name()).into_iter().flatten();
            if (1..=100).contains(&rate) && texts.any(|text| *text == *rate.to_string()) {
                note(&format!(
                    "warning: the rate {rate} of the fault {fault} means {} %; for {rate} %, write {rate}%",
                    f64::from(rate) / 10_000.0
                ));
            }
        }
        Ok(Self(rates))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for FaultArguments {
    fn augment_args(command: clap::Command) -> clap::Command {
        let option = |fault: Fault| {
            Arg::new(fault.name())
                .long(fault.name())
                .visible_alias((fault == Fault::Drop).then_some("loss"))
                .value_name("RATE")
                .value_parser(rate)
                .help(format!("{} [share of {}]", fault.description(), fault.unit()))
                .hide_short_help(fault != Fault::Drop)
                .help_heading(
                    "Fault rates, as 10% or in parts per million, instead of the profile's",
                )
        };
        command.args(Fault::ALL.map(option))
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        Self::augment_args(command)
    }
}

fn format() -> impl TypedValueParser<Value = Format> {
    let format = |name: String| if name == "json" { Format::Json } else { Format::Human };
    PossibleValuesParser::new(["human", "json"]).map(format)
}

/// Parses the number of events in an exploration.
fn bound() -> RangedI64ValueParser<u8> {
    value_parser!(u8).range(0..=20)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    fn settings(line: &str) -> Settings {
        let parsed = Arguments::try_parse_from(line.split(' ')).expect("it parses");
        let Command::Run(run) = parsed.command else { panic!("{line} is not a run") };
        run.settings.settings()
    }

    #[test]
    fn the_definition_is_valid() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn the_reported_command_has_the_same_settings() {
        let given = settings(
            "hamok-sim run --profile storm --nodes 5 --time 90s --drop 0 --one-way 7 --steps 10 \
             --without LV",
        );
        assert_eq!(settings(&given.command_line(3)), given);
        let given = settings("hamok-sim run --real-servers --loss 20% --latency 150ms");
        assert_eq!(given.faults, [(Fault::Drop, 200_000)].into());
        assert_eq!(given.round_trip, Some(SimTime::from_micros(150_000)));
        assert_eq!(settings(&given.command_line(3)), given);
        assert_eq!(settings(&Settings::new().command_line(3)), Settings::new());
    }

    #[test]
    fn the_defaults_of_explorations_are_those_of_the_library() {
        let parse = |line: &str| {
            let parsed = Arguments::try_parse_from(line.split(' ')).expect("it parses");
            let Command::Explore(explore) = parsed.command else { panic!("{line}") };
            (explore.bounds(), explore.states)
        };
        let default = (Bounds::default(), Exploration::MAX_STATES);
        assert_eq!(parse("hamok-sim explore"), default);
        let bounds = Bounds { nodes: 2, faults: 3, slow_disks: 0, ..Bounds::default() };
        let exploration = Exploration { bounds, max_states: 70 };
        assert_eq!(parse(&exploration.command_line()), (bounds, 70));
    }

    #[test]
    fn faults_and_invariants_can_be_switched_off() {
        let given = settings("hamok-sim run --drop 7 --without drop --without RL");
        assert_eq!(given.faults, [(Fault::Drop, 0)].into());
        assert_eq!(given.unchecked, ["RL".to_owned()].into());
        let error = Omitted::parse("rain").expect_err("there is no such fault");
        assert!(error.starts_with("\"rain\" is neither") && error.contains("drop, "), "{error}");
        assert!(error.contains(" LV, ") && error.contains(" MX, "), "{error}");
    }

    #[test]
    fn a_rate_is_a_percentage_or_parts_per_million() {
        for (text, ppm) in [("10", 10), ("10%", 100_000), ("2.5%", 25_000), ("0.0001%", 1)] {
            assert_eq!(rate(text), Ok(ppm), "{text}");
        }
        for text in ["", "%", ".%", "0.1", "-1%", "100.1%", "0.00001%", "1.2.3%", "1000001"] {
            assert!(rate(text).is_err(), "{text}");
        }
    }

    #[test]
    fn numbers_ranges_shards_and_times_parse() {
        assert_eq!((number("42"), number("0x2a")), (Ok(42), Ok(42)));
        assert_eq!((seeds("5"), seeds("3..0x10")), (Ok(0..5), Ok(3..16)));
        assert!(seeds("0").is_err() && seeds("4..4").is_err() && number("x").is_err());
        assert_eq!(shard("2/8"), Ok((1, 8)));
        assert!(shard("0/8").is_err() && shard("9/8").is_err() && shard("8").is_err());
        assert_eq!(duration("10m"), Ok(Duration::from_secs(600)));
        assert_eq!(duration("7"), Ok(Duration::from_secs(7)));
        assert!(duration("m").is_err() && duration("3 weeks").is_err());
    }
}
