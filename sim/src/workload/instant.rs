//! When something happened, by the real time and by the clocks of the nodes.

use super::context::Context;
use crate::setup::{Fault, Plan, SimTime};
use crate::world::FASTEST;

/// A time that the clocks of nodes can be compared with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Instant {
    at: SimTime,
    /// The sum of all jumps of clocks until then.
    jumps: u64,
}

impl Instant {
    pub(super) fn now(context: &Context<'_>) -> Self {
        Self { at: context.now(), jumps: context.clock_jumps() }
    }

    /// Returns the microseconds of real time since then.
    pub(super) fn elapsed(self, context: &Context<'_>) -> u64 {
        context.now().since(self.at)
    }

    /// Returns the most microseconds that a clock can have counted from this time until `later`.
    pub(super) fn longest_until(self, later: Self, plan: &Plan) -> u64 {
        let has_drift = plan.rate(Fault::Drift) > 0;
        let speed = if has_drift { FASTEST } else { 1 };
        later.at.since(self.at) * speed + later.jumps - self.jumps
    }
}
