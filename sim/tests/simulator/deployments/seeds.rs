//! Random deployments.

use hamok_sim::deployments::run;

#[test]
fn a_seed_repeats_exactly_however_much_is_traced() {
    let (short, long) = (run(1, false), run(1, true));
    assert_eq!((short.violation, short.hash), (None, long.hash));
    assert!(short.trace.len() < long.trace.len() && short.hash != run(2, false).hash);
}
