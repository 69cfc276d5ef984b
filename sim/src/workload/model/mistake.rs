//! The invariants that the model checks. It reports a mistake under the code of its subject.

use crate::coverage::Use;
use crate::observation::Invariant;

pub(crate) const PREDICTED: Invariant = Invariant::new(
    "RF",
    "results, events and local reads equal those of a model, and nothing is early or late",
);
pub(crate) const JOBS_CORRECT: Invariant = Invariant::new(
    "JB",
    "no job is lost, and each is executed by one worker at a time, in the order of its key",
);
pub(crate) const EXPIRY: Invariant =
    Invariant::new("TE", "map entries expire, and never before their time has passed");
pub(crate) const LEASES_LAST: Invariant = Invariant::new(
    "LE",
    "a lease lasts for its time after each renewal, and then ends with everything that it owns",
);
pub(crate) const LOCK_ORDERED: Invariant =
    Invariant::new("LQ", "calls on a lock return what a queue of requests returns");

/// A difference between the library and the model.
pub(super) struct Mistake(pub(super) Invariant, pub(super) String);

impl From<String> for Mistake {
    fn from(text: String) -> Self {
        Self(PREDICTED, text)
    }
}

/// Returns the invariant that a wrong result of a call violates.
pub(super) fn invariant_of(uses: &[Use]) -> Invariant {
    let handle = uses.iter().rfind(|(handle, _)| *handle != "Call").map_or("", |it| it.0);
    let subjects =
        [("::Jobs<", JOBS_CORRECT), ("::Leases<", LEASES_LAST), ("::Lock<", LOCK_ORDERED)];
    subjects.into_iter().find(|(name, _)| handle.contains(name)).map_or(PREDICTED, |it| it.1)
}
