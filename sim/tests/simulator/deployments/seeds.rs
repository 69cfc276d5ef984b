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

#[test]
fn a_user_may_write_what_another_one_has_sent_in_vain() {
    let run = run(Scenario::Rights, 849, false);
    assert_eq!(run.violation, None);
    assert!(run.trace.contains("has written the overheard"), "the seed has changed its run");
}
