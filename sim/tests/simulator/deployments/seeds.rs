//! Random deployments.

use hamok_sim::deployments::{Scenario, run};

#[test]
fn a_seed_repeats_exactly_however_much_is_traced() {
    for scenario in Scenario::ALL {
        let (short, long) = (run(scenario, 1, false), run(scenario, 1, true));
        assert_eq!((short.violation, short.hash), (None, long.hash));
        assert!(short.trace.len() < long.trace.len() && short.hash != run(scenario, 2, false).hash);
    }
}
