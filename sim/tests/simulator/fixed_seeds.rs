//! A few runs of every profile with fixed seeds, so that `cargo test` finds the most obvious
//! violations.
//!
//! `hamok-sim swarm` runs thousands of seeds.

use hamok_sim::history::Tally;
use hamok_sim::{Fault, Override, Profile, Report, Settings, SimTime, Simulation, Stream};

fn run(seed: u64, profile: Profile, nodes: Option<u64>) -> (Report, Tally) {
    let mut simulation = Simulation::new(seed).profile(profile);
    if let Some(nodes) = nodes {
        simulation = simulation.nodes(nodes);
    }
    let (report, clients) = simulation.run_clients();
    (report, clients.tally().clone())
}

/// For seeds that only reach their situation if no leader keeps a conflicting tail.
fn run_without_tails(seed: u64, profile: Profile) -> Report {
    let prevent =
        |second| Override { stream: Stream::ConflictingTail, a: 0, b: second, value: 999_999 };
    let overrides = (0..1000).map(prevent).collect();
    let (report, _) = Simulation::new(seed).profile(profile).overrides(overrides).run_clients();
    report
}

#[test]
fn runs_with_drawn_faults_pass() {
    for seed in 0..40 {
        let (report, _) = run(seed, Profile::Swarm, None);
        assert!(report.passed(), "{report}");
    }
}

#[test]
fn a_leader_repeats_its_transfer_that_has_waited_behind_another_one() {
    let report = run_without_tails(8536, Profile::Swarm);
    assert!(report.passed(), "{report}");
}

#[test]
fn a_member_that_is_added_again_is_not_told_of_its_removal() {
    let report = run_without_tails(12_100_183, Profile::Swarm);
    assert!(report.passed(), "{report}");
}

/// The checker AD took the wait after that reply for a node that had stopped asking.
#[test]
fn a_request_may_time_out_after_the_leader_has_deferred_it() {
    let report = run_without_tails(12_200_967, Profile::Storm);
    assert!(report.passed(), "{report}");
}

#[test]
fn nodes_with_long_backlogs_do_not_let_each_others_sessions_expire_forever() {
    for seed in [91_001_132, 91_002_211] {
        let (report, _) = run(seed, Profile::Swarm, None);
        assert!(report.passed(), "{report}");
    }
}

#[test]
fn a_portion_of_a_backlog_that_fails_at_once_releases_the_next_one() {
    for seed in [92_000_047, 92_000_058] {
        let (report, _) = run(seed, Profile::Swarm, None);
        assert!(report.passed(), "{report}");
    }
}

#[test]
fn a_founder_announces_its_metadata_after_all_other_founders_have_left() {
    let (report, _) = run(91_001_462, Profile::Swarm, None);
    assert!(report.passed(), "{report}");
}

#[test]
fn an_absent_member_returns_after_all_members_that_it_lists_have_left() {
    let (report, _) = run(93_003_613, Profile::Swarm, None);
    assert!(report.passed(), "{report}");
}

#[test]
fn a_transfer_completes_if_its_paused_target_counts_its_votes_late() {
    let (report, _) = run(95_000_363, Profile::Swarm, None);
    assert!(report.passed(), "{report}");
}

#[test]
fn a_leader_that_adds_itself_again_announces_its_waiting_event() {
    let (report, _) = run(95_001_987, Profile::Swarm, None);
    assert!(report.passed(), "{report}");
}

#[test]
fn the_last_stage_waits_until_the_model_has_lifted_its_limit() {
    let (report, _) = run(95_005_982, Profile::Swarm, None);
    assert!(report.passed(), "{report}");
}

#[test]
fn old_copies_do_not_admit_a_replaced_incarnation() {
    let (report, _) = run(96_000_600, Profile::Swarm, None);
    assert!(report.passed(), "{report}");
}

#[test]
fn a_founder_whose_peers_have_all_left_joins_through_new_contacts() {
    let (report, _) = run(97_003_331, Profile::Storm, None);
    assert!(report.passed(), "{report}");
}

/// The length of an array is part of its type.
#[test]
fn the_lists_of_faults_and_marks_keep_their_released_types() {
    assert_eq!(Fault::ALL.len(), 41);
    assert_eq!(hamok_sim::Mark::ALL.len(), 28);
}

#[test]
fn groups_of_any_size_survive_storms() {
    for nodes in 1..=7 {
        let (report, tally) = run(nodes, Profile::Storm, Some(nodes));
        assert!(report.passed(), "{report}");
        assert!(!report.is_thin(&tally), "the run with {nodes} nodes was too short: {report}");
    }
}

#[test]
fn groups_survive_the_highest_fault_rates() {
    for seed in 0..6 {
        let (report, _) = run(seed, Profile::Radioactive, None);
        assert!(report.passed(), "{report}");
    }
}

#[test]
fn a_group_survives_the_loss_of_disks_and_members() {
    let mut counts = hamok_sim::Counts::default();
    for seed in 0..12 {
        let simulation = Simulation::new(seed).profile(Profile::Storm).nodes(5);
        let simulation = simulation.fault(Fault::Wipe, 150_000).fault(Fault::RemoveNode, 300_000);
        let (report, _) = simulation.fault(Fault::AddNode, 500_000).run_clients();
        assert!(report.passed(), "{report}");
        counts += &report.counts;
    }
    assert!(counts.faults[&Fault::Wipe] > 60 && counts.removals > 10, "{counts:?}");
}

#[test]
fn forged_messages_cause_no_panic_and_no_growth() {
    for seed in 0..10 {
        let (report, _) = run(seed, Profile::Hostile, None);
        assert!(report.passed(), "{report}");
        assert!(report.counts.faults.contains_key(&Fault::Forge), "{report}");
    }
}

#[test]
fn a_calm_group_executes_all_requests() {
    let (report, tally) = run(1, Profile::Calm, Some(3));
    assert!(report.passed(), "{report}");
    assert_eq!((tally.total.unknown, tally.total.not_executed), (0, 0), "{report}");
    assert!(tally.total.done >= 200, "{report}");
}

#[test]
fn equal_seeds_have_equal_runs() {
    for seed in [3, 42] {
        let (first, _) = run(seed, Profile::Swarm, None);
        let (second, _) = run(seed, Profile::Swarm, None);
        assert_eq!(first.trace_hash, second.trace_hash);
        let (other, _) = run(seed + 1, Profile::Swarm, None);
        assert_ne!(first.trace_hash, other.trace_hash);
    }
}

#[test]
fn most_runs_are_long_enough() {
    let settings = Settings::new();
    assert!(settings.time >= SimTime::from_micros(60_000_000) && settings.operations >= 200);
    let thin = (0..40).filter(|&seed| {
        let (report, tally) = run(seed, Profile::Swarm, None);
        report.is_thin(&tally)
    });
    assert!(thin.count() <= 2);
}
