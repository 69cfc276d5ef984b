//! Random evenings.

use hamok_sim::deployments::{ServerProfile, simulate};
use hamok_sim::{Settings, Simulation};

/// Returns the trace of an evening, which must pass.
fn evening(seed: u64) -> String {
    let plan = ServerProfile::Evenings.plan(&Settings::new(), seed);
    let run = simulate(Simulation::new(seed).plan(plan), false);
    assert!(run.report.passed(), "{}", run.report);
    run.trace
}

#[test]
fn each_kind_of_event_occurs() {
    let mut missing = EVENTS.to_vec();
    for seed in 0..200 {
        let trace = evening(seed);
        missing.retain(|event| !trace.contains(event));
        if missing.is_empty() {
            return;
        }
    }
    panic!("no evening contains {missing:?}");
}

/// Tests of the core and of `hamok-server` have the causes, since the run of a seed changes with the code.
#[test]
fn evenings_that_have_failed_pass() {
    let invitation_of_departed_player = [808, 2862, 4517, 4631, 4914];
    let no_survivor_with_data = [717, 2214, 2691];
    let [distant_player, same_private_address, relay_that_leaves] = [1656, 3678, 4800];

    let others = [distant_player, same_private_address, relay_that_leaves];
    for seed in [&invitation_of_departed_player[..], &no_survivor_with_data, &others].concat() {
        evening(70_000_000 + seed);
    }

    let announcement_without_learners = 81_004_353;
    evening(announcement_without_learners);

    let admission_in_the_step_of_the_removal = 82_001_606;
    evening(admission_in_the_step_of_the_removal);
}

/// Parts of lines in a trace.
const EVENTS: &[&str] = &[
    "size: 2,",
    "size: 8,",
    "advertises Nothing",
    "advertises Private ",
    "advertises ClosedPort",
    "advertises PrivateAndForwarded",
    "hosts match 2",
    "returns with its folder",
    "returns with its ticket",
    "replaces the former lobby",
    "calls Remove",
    "asks to lead",
    "completes Leave: Ok",
    "completes Leave: Err",
    "completes Quit: Ok",
    "completes Quit: Err",
    "completes QuitNow: Ok",
    "completes Shutdown: Ok",
    "completes Recover: Ok",
    "completes End: Ok",
    "completes Ask: Ok",
    "completes Ask: Err",
    "keeps the format version",
    "must have switched its format version",
    "has stopped with the lobby",
    "follows the advice of MajorityLost",
    "follows the advice of LobbyFull",
    "follows the advice of LobbyClosed",
    "follows the advice of Removed",
    "follows the advice of Waiting",
    "a voter with a successor leaves",
    "has no vote, and is disturbed",
    "is killed",
    "loses power",
    "loses packets",
    "pauses for",
    "bytes per second",
    "connections that are reset",
    "gets another address",
];
