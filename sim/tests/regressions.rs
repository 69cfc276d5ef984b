//! Seeds that have shown a bug in the library or in the simulator.

use hamok_sim::{Plan, Profile, Settings, Simulation};

/// A promotion waited until a voter was silent, but `idle_ticks` did not announce that time.
#[test]
fn a_leader_announces_when_a_seat_becomes_free() {
    let mut plan = Plan::draw(&Settings::new(), 254);
    plan.latest_format = false;
    let (report, _) = Simulation::new(254).plan(plan).run_clients();
    assert!(report.passed(), "{report}");
}

/// The leader's disk is still slow after the recovery, so the leader rightly transfers its leadership.
#[test]
fn the_last_stage_waits_for_delayed_writes() {
    let (report, _) = Simulation::new(49).run_clients();
    assert!(report.passed(), "{report}");
}

#[test]
fn one_command_and_its_time_entry_may_exceed_the_limit_of_uncommitted_bytes() {
    let mut plan = Plan::draw(&Settings::new(), 62);
    plan.application = true;
    let (report, _) = Simulation::new(62).plan(plan).run_clients();
    assert!(report.passed(), "{report}");
}

/// Only one node applies the completion of a job, and it crashes between its snapshot and its events.
#[test]
fn workloads_see_changes_that_only_a_snapshot_contains() {
    let (report, _) = Simulation::new(1487).profile(Profile::Radioactive).run_clients();
    assert!(report.passed(), "{report}");
}
