//! Small deployments without random faults, in which the result and its time are known exactly.
//!
//! Some runs end with them. Each draws its sizes, roles, disks, links and forms of addresses.
//!
//! `stage.rs` starts the servers. The situations are about `founding.rs`, `joining.rs`, `seats.rs`, `conflicts.rs`,
//! `diagnoses.rs`, `endings.rs` and `lobbies.rs`.

mod conflicts;
mod diagnoses;
mod endings;
mod founding;
mod joining;
mod lobbies;
mod seats;
mod stage;

use self::stage::Stage;
use super::world::World;
use crate::setup::{Rng, Stream};

type Situation = fn(&mut Stage<'_>);

/// Those with many variants appear several times.
const SITUATIONS: &[(&str, Situation)] = &[
    ("Founding", founding::all_start),
    ("Founding", founding::all_start),
    ("MissingSeed", founding::seed_is_missing),
    ("TooFewFounders", founding::too_few_start),
    ("UnknownSize", founding::size_is_unknown),
    ("OwnSeed", founding::seed_is_own_address),
    ("AbandonedGroup", founding::founder_reaches_nobody),
    ("EmptiedSeeds", founding::seeds_lose_their_data),
    ("ListedIds", joining::ids_are_listed),
    ("FarSeed", joining::seed_is_far_away),
    ("OtherSeeds", joining::seeds_differ),
    ("TwoGroups", joining::seeds_lead_to_two_groups),
    ("OtherCluster", joining::cluster_differs),
    ("DoubtfulName", joining::name_leads_to_lone_server),
    ("InterruptedJoin", joining::group_ends_during_join),
    ("DeadTargets", joining::names_have_dead_targets),
    ("LostMajority", diagnoses::majority_ends),
    ("LostMajority", diagnoses::majority_ends),
    ("SecondGroup", diagnoses::server_ran_alone),
    ("Delay", diagnoses::member_is_delayed),
    ("LastingProblem", diagnoses::problem_lasts),
    ("SameAddress", conflicts::address_is_shared),
    ("Contest", conflicts::copy_starts_with_original),
    ("OnlyCopies", conflicts::all_start_from_one_copy),
    ("HiddenCopy", conflicts::copy_reaches_nobody),
    ("OutdatedFolder", conflicts::folder_is_outdated),
    ("Shutdown", endings::member_shuts_down),
    ("Leaving", endings::member_leaves),
    ("HungShutdown", endings::disk_hangs),
    ("Vacancy", seats::member_ends),
    ("Successor", seats::successor_starts),
    ("Successor", seats::successor_starts),
    ("OldSuccessor", seats::successor_joins_first_release),
    ("LostPlayers", lobbies::majority_ends),
    ("SplitLobby", lobbies::both_sides_recover),
    ("LobbyElection", lobbies::election_is_delayed),
    ("SlowLobby", lobbies::round_trip_grows),
    ("EndedLobby", lobbies::invitation_is_outdated),
];

/// A situation costs a fortieth of a deployment. Most runs have none, so that their pictures have few lanes.
const SITUATIONS_PER_RUN: [usize; 3] = [0, 0, 20];
/// The numbers below it identify the other drills.
const FIRST_DRILL: u64 = 5_000;

/// Ends all servers of the world, and stages some situations.
pub(super) fn run(world: &mut World, mut rng: Rng) {
    let count = *rng.pick(&SITUATIONS_PER_RUN);
    for _ in 0..count {
        let position = rng.below(SITUATIONS.len());
        let choices = rng.fork();
        let (name, situation) = SITUATIONS[position];

        let number = FIRST_DRILL + position as u64;
        if world.happens(Stream::OperatorDrill, number, format_args!("{name}")) {
            let mut stage = Stage::new(world, choices, name);
            situation(&mut stage);
            stage.finish();
        }
    }
}
