//! No use of the public API causes a false alarm.
//!
//! Each seed draws its own program. For a longer search, set `HAMOK_SIM_SEEDS`.

mod application;
mod calls;
mod dice;
mod findings;
mod program;

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};

use hamok_sim::{Report, SimTime, Simulation};
use rayon::iter::{IntoParallelIterator, ParallelIterator};

/// Unlike `check`, this passes the seed to the program.
fn assert_passes(default: Range<u64>, run: impl Fn(u64) -> Report + Sync) {
    #[expect(clippy::disallowed_methods, reason = "the user selects the runs")]
    let seeds = std::env::var("HAMOK_SIM_SEEDS").map_or(default, |text| {
        let (first, end) = text.split_once("..").expect("it is a range");
        first.parse().expect("it is a number")..end.parse().expect("it is a number")
    });

    if let Some(report) = seeds.into_par_iter().map(&run).find_first(|report| !report.passed()) {
        panic!("{report}");
    }
}

#[test]
fn random_programs_pass_on_whole_servers() {
    static SUCCEEDED: AtomicU64 = AtomicU64::new(0);
    assert_passes(0..40, |seed| {
        Simulation::new(seed).time(SimTime::from_secs(20)).test(application::draw(seed, &SUCCEEDED))
    });
    assert!(SUCCEEDED.load(Ordering::Relaxed) > 0);
}

#[test]
fn a_pause_can_make_a_shutdown_time_out() {
    static SUCCEEDED: AtomicU64 = AtomicU64::new(0);
    let seed = 1432;
    let report = Simulation::new(seed)
        .time(SimTime::from_secs(20))
        .test(application::draw(seed, &SUCCEEDED));
    assert!(report.passed(), "{report}");
}
