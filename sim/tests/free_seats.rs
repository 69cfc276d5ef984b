//! Seeds in which a new voter takes the seat of a silent one.

use hamok_sim::{Plan, Settings, Simulation};

/// A promotion waited until a voter was silent, but `idle_ticks` did not announce that time.
#[test]
fn a_leader_announces_when_a_seat_becomes_free() {
    let mut plan = Plan::draw(&Settings::new(), 254);
    plan.latest_format = false;
    let (report, _) = Simulation::new(254).plan(plan).run_clients();
    assert!(report.passed(), "{report}");
}
