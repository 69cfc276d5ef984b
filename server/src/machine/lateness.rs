//! Notices that the steps of a server keep coming late, as in a game whose window is in the background.
//!
//! Each such step is a pause, of which a node gets only [a few ticks](hamok::embedding::Ticker). That keeps its locks safe, but the time
//! of a group is that of its leader. So a late node reports a low priority, and a voter that is on time takes over.

use std::time::Duration;

use hamok::operating::{Problem, ProblemKind, Role, Status};

use super::context::SLICE;
use super::network::Network;

#[derive(Default)]
pub(super) struct Lateness {
    election_timeout: Duration,
    /// The late steps since the server was last on time for a while.
    late_steps: u32,
    /// It rises with each of them that has cost a leader ticks.
    losses: u32,
    last_late_at: Duration,
    /// Whether another voter should lead.
    pub(super) yields: bool,
}

/// A single pause says nothing about the next step.
const YIELDS_FROM: u32 = 3;
/// By then, a handover would have succeeded.
const REPORTED_FROM: u32 = 8;
/// The election timeouts after which a server counts as on time again.
const CALM_TIME: u32 = 2;

impl Lateness {
    pub(super) fn new(election_timeout: Duration) -> Self {
        Self { election_timeout, ..Self::default() }
    }

    /// Whether a step can change anything. Most cannot.
    pub(super) fn concerns(&self, network: &Network) -> bool {
        self.late_steps > 0 || !network.context.pause.is_zero()
    }

    pub(super) fn on_step(&mut self, network: &Network, status: &Status, omits_ticks: bool) {
        let now = network.context.now;
        let delay = network.context.pause.saturating_add(SLICE);
        if delay <= SLICE.max(self.election_timeout / 2) {
            if now - self.last_late_at >= self.election_timeout.saturating_mul(CALM_TIME) {
                *self = Self::new(self.election_timeout);
            }
            return;
        }

        self.last_late_at = now;
        self.late_steps = self.late_steps.saturating_add(1);
        let slows_group = omits_ticks && status.role == Role::Leader;
        self.losses = if slows_group { self.losses.saturating_add(1) } else { self.losses / 2 };

        // A successor steps down if it lacks the replies of a majority for an election timeout.
        let replies_in_time = delay.saturating_add(SLICE) < self.election_timeout;
        let is_other =
            |peer| peer != status.identity.peer && !network.own.missing_since.contains_key(&peer);
        self.yields = self.late_steps >= YIELDS_FROM
            && (replies_in_time || status.configuration.is_quorum(is_other));
    }

    pub(super) fn problem(&self) -> Option<Problem> {
        let text = "the timers of the group run slowly, since the steps of its leader are late and no other \
            voter can take over; step it at least twice per election timeout";
        (self.losses >= REPORTED_FROM).then(|| Problem::new(ProblemKind::SlowSteps, text))
    }
}
