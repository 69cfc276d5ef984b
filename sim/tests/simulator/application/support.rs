//! Short runs, and their verdicts.

use std::time::Duration;

use hamok_sim::{Application, Profile, Report, SimTime, Simulation};

pub(super) const SECOND: Duration = Duration::from_secs(1);

/// Runs for five seconds without random faults.
pub(super) fn calm(application: Application) -> Report {
    Simulation::new(0).profile(Profile::Calm).time(SimTime::from_secs(5)).test(application)
}

#[track_caller]
pub(super) fn assert_passes(report: &Report) {
    assert!(report.passed(), "seed {}: {:?}", report.seed, report.verdict);
}

#[track_caller]
pub(super) fn assert_fails(report: &Report, parts: &[&str]) {
    let text = &report.verdict.violation().expect("the run fails").text;
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in: {text}");
    }
}

/// Returns the first run with default settings that fails.
#[track_caller]
pub(super) fn first_failure(application: impl Fn() -> Application) -> Report {
    let mut reports = (0..40).map(|seed| Simulation::new(seed).test(application()));
    reports.find(|report| !report.passed()).expect("a seed fails")
}

pub(super) struct OnDrop<F: FnMut()>(pub(super) F);

impl<F: FnMut()> Drop for OnDrop<F> {
    fn drop(&mut self) {
        (self.0)();
    }
}
