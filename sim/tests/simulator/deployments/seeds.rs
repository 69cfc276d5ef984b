//! Random deployments.

use hamok_sim::internal::deployments::{ServerProfile, simulate};
use hamok_sim::reports::Picture;
use hamok_sim::searches::{Schedule, shrink};
use hamok_sim::{Report, Settings, Simulation};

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

#[test]
fn both_kinds_of_zeros_occur_in_logs() {
    let mut missing = vec!["with zeroed sectors", "loses an early sector of a long write"];
    for seed in 0..30 {
        let run = simulate(simulation(ServerProfile::Deployments, seed, u64::MAX), false);
        assert!(run.report.passed(), "{}", run.report);
        missing.retain(|event| !run.trace.contains(event));
        if missing.is_empty() {
            return;
        }
    }
    panic!("no deployment contains {missing:?}");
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
