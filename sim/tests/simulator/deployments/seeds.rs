//! Random deployments.

use hamok_sim::deployments::{ServerProfile, simulate};
use hamok_sim::reports::Picture;
use hamok_sim::{Report, Schedule, Settings, Simulation, shrink};

fn simulation(scenario: ServerProfile, seed: u64, steps: u64) -> Simulation {
    let mut settings = Settings::new();
    settings.steps = Some(steps);
    Simulation::new(seed).plan(scenario.plan(&settings, seed))
}

#[test]
fn a_seed_repeats_exactly_however_much_is_traced_and_recorded() {
    for scenario in ServerProfile::ALL {
        let whole = simulation(scenario, 1, u64::MAX);
        let short = simulate(whole.clone(), false);
        let long = simulate(whole.record_steps(), true);

        assert!(short.report.passed(), "{}", short.report);
        assert_eq!(short.report.trace_hash, long.report.trace_hash);
        assert!(short.trace.len() < long.trace.len());
    }
}

/// An only server applies an entry, sends it to its clients, and stops, all in one step.
#[test]
fn a_client_may_have_the_last_state_of_a_server_that_has_stopped() {
    for (scenario, seed) in
        [(ServerProfile::Clients, 60_000_016), (ServerProfile::Rights, 60_000_336)]
    {
        let report = simulate(simulation(scenario, seed, u64::MAX), false).report;
        assert!(report.passed(), "{report}");
    }
}

/// The leader's uplink needs 30 s for what it has taken while it was slow.
#[test]
fn the_time_to_recover_begins_when_slow_links_are_empty() {
    let report =
        simulate(simulation(ServerProfile::Deployments, 95_005_776, u64::MAX), false).report;
    assert!(report.passed(), "{report}");
}

#[test]
fn a_lobby_that_has_ended_promotes_nobody() {
    for seed in [97_001_525, 97_004_551] {
        let report = simulate(simulation(ServerProfile::Evenings, seed, u64::MAX), false).report;
        assert!(report.passed(), "{report}");
    }
}

/// After an outage, the system of a player repeats its last messages, although the player has stopped.
#[test]
fn the_silence_of_a_player_begins_when_its_last_message_arrives() {
    let report = simulate(simulation(ServerProfile::Evenings, 97_008_245, u64::MAX), false).report;
    assert!(report.passed(), "{report}");
}

/// Its system still accepts connections while it closes its folder.
#[test]
fn a_voter_that_has_closed_its_connections_prevents_no_promotion() {
    let report = simulate(simulation(ServerProfile::Evenings, 98_001_757, u64::MAX), false).report;
    assert!(report.passed(), "{report}");
}

#[test]
fn a_player_leaves_while_one_of_two_silent_voters_has_a_successor() {
    let report = simulate(simulation(ServerProfile::Evenings, 98_101_584, u64::MAX), false).report;
    assert!(report.passed(), "{report}");
}

#[test]
fn a_player_that_has_wound_down_leaves_although_silent_voters_become_learners() {
    let report = simulate(simulation(ServerProfile::Evenings, 98_104_744, u64::MAX), false).report;
    assert!(report.passed(), "{report}");
}

/// The private address of a player in another home leads to it.
#[test]
fn a_player_that_was_found_at_a_foreign_address_is_dialed_there_after_its_restart() {
    let report = simulate(simulation(ServerProfile::Evenings, 98_201_213, u64::MAX), false).report;
    assert!(report.passed(), "{report}");
}

#[test]
fn a_new_player_does_not_keep_a_leader_that_has_wound_down_from_leaving() {
    let report = simulate(simulation(ServerProfile::Evenings, 98_201_261, u64::MAX), false).report;
    assert!(report.passed(), "{report}");
}

#[test]
fn a_repeated_removal_is_confirmed_after_two_rounds_that_have_begun_together() {
    let report = simulate(simulation(ServerProfile::Evenings, 98_301_124, u64::MAX), false).report;
    assert!(report.passed(), "{report}");
}

#[test]
fn a_leader_that_has_wound_down_lets_a_demoted_voter_return() {
    for seed in [98_306_055, 98_306_413] {
        let report = simulate(simulation(ServerProfile::Evenings, seed, u64::MAX), false).report;
        assert!(report.passed(), "{report}");
    }
}

#[test]
fn a_lobby_is_only_settled_once_its_new_leader_has_committed() {
    let report = simulate(simulation(ServerProfile::Evenings, 98_402_130, u64::MAX), false).report;
    assert!(report.passed(), "{report}");
}

#[test]
fn the_silence_of_a_player_begins_again_when_its_former_incarnation_is_removed() {
    let report = simulate(simulation(ServerProfile::Evenings, 98_501_751, u64::MAX), false).report;
    assert!(report.passed(), "{report}");
}

#[test]
fn another_seed_gives_another_run() {
    let hash =
        |seed| simulate(simulation(ServerProfile::Deployments, seed, 100), false).report.trace_hash;
    assert_ne!(hash(1), hash(2));
}

#[test]
fn the_picture_has_lanes_with_short_names() {
    let report =
        simulate(simulation(ServerProfile::Clients, 1, 1_000).record_steps(), false).report;
    let text = Picture { report: &report, command: "" }.to_string();

    for part in [" s n1\n", " s a1\n", " s cl0\n", "→ n1 c", "role: leader", "runs as n1#"] {
        assert!(text.contains(part), "{part:?} is missing");
    }
    let is_long_id =
        |word: &str| word.starts_with('n') && word[1..].parse::<u64>().is_ok_and(|id| id > 99);
    for line in text.lines().filter(|line| !line.contains("stands for")) {
        assert!(!line.split(|c: char| !c.is_ascii_alphanumeric()).any(is_long_id), "{line}");
    }
}

#[test]
fn a_failing_run_becomes_smaller() {
    let execute = |simulation| simulate(simulation, false).report;
    let has_faults = |report: &Report| !report.passed() && report.events.len() > 1;
    let mut reports = (0..100).map(|seed| execute(without_time_to_recover(seed).simulation()));
    let report = reports.find(has_faults).expect("servers need time to recover from some faults");

    let shrunk = shrink(&report, &execute, 3_000).expect("the run has failed");

    assert!(shrunk.after.faults < shrunk.before.faults, "{shrunk}");
    let again = execute(Schedule::of(&shrunk.report).simulation());
    assert_eq!(again.trace_hash, shrunk.report.trace_hash);
    assert_eq!(again.verdict.violation().map(|violation| violation.invariant.code), Some("LV"));
}

/// Returns a deployment whose servers must be ready as soon as the faults end.
fn without_time_to_recover(seed: u64) -> Schedule {
    let mut settings = Settings::new();
    settings.steps = Some(300);
    let schedule = Schedule::new(seed, ServerProfile::Deployments.plan(&settings, seed));

    let mut file = serde_json::to_value(schedule).expect("it can be serialized");
    file["plan"]["servers"]["recovery_time"] = 0.into();
    serde_json::from_value(file).expect("it is a schedule")
}
