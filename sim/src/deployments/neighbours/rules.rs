//! What users expect while a fault lasts.

use crate::observation::Invariant;

pub(super) const FAIR: Invariant = Invariant::new(
    "FU",
    "an unruly user delays no other, a request runs once, and users that have left take no room",
);

pub(super) const EXPLAINED: Invariant = Invariant::new(
    "FE",
    "a call that a lasting fault blocks fails with the cause, or a status names the cause",
);

pub(super) const CHEAP: Invariant = Invariant::new(
    "FC",
    "few results wait, and work and log bytes do not grow with the number or size of what waits",
);

#[cfg(test)]
pub(super) const TURNS: Invariant = Invariant::new(
    "FU",
    "waiters get their turn although others give up, and those leave nothing behind",
);

#[cfg(test)]
pub(super) const KEPT: Invariant = Invariant::new(
    "FU",
    "each update of a batch sees the earlier ones, and the store has their result",
);

pub(super) const CONSUMED: Invariant =
    Invariant::new("FU", "consumers that are stopped as the manual says lose no value");

pub(super) const UNBLOCKED: Invariant = Invariant::new(
    "FU",
    "beside a store that is down, other calls continue in order, and the waiting ones get their results",
);

pub(super) const SERVED: Invariant = Invariant::new(
    "ER",
    "on a bad connection, the calls of one user have exactly the results that the manual promises",
);

pub(crate) const RULES_OF_NEIGHBOURS: [Invariant; 4] = [FAIR, EXPLAINED, CHEAP, SERVED];
