//! Checks the claim "this process still has its locks" on every node, even if it has none.
//!
//! The leader waits for a lock timeout after the last message of a process. So a claim must rest on a message
//! that has arrived, and may last for the part of the timeout that is safe with inaccurate clocks.

use hamok::NodeId;
use hamok::embedding::{Envelope, Input};
use hamok::operating::Role;

use super::state::World;
use crate::observation::{Invariant, Violation};

impl World {
    /// A message arrives that was sent at this tick of its sender, if the tick is known.
    pub(super) fn on_arrival(&mut self, envelope: &Envelope, tick: Option<u64>) {
        let from = envelope.from();
        let arrived = self.machines.get(from.peer.id).map(|machine| machine.arrived);
        if tick.is_some() && tick <= arrived {
            return;
        }
        let Some(sender) = self.nodes.get(&from.peer.id) else { return };
        if sender.status.as_ref().is_some_and(|status| status.identity == from) {
            let tick = tick.unwrap_or(sender.ticks);
            let arrived = &mut self.machine(from.peer.id).arrived;
            *arrived = tick.max(*arrived);
        }
    }

    /// Checks the claim of a node after a step with these inputs.
    pub(super) fn check_promise(&mut self, id: NodeId, inputs: &[Input]) -> Result<(), Violation> {
        let (state, machine) = (&self.nodes[&id], &mut self.machines[id]);
        let Some(status) = &state.status else { return Ok(()) };
        // It needs no message if it is a quorum by itself.
        if status.role == Role::Leader && status.configuration.old_voters().nth(1).is_none() {
            machine.arrived = state.ticks;
        }
        let claimed = machine.node.as_ref().map_or(0, |node| node.locks_confirmed_for().get());
        let safe = if inputs.iter().any(|input| matches!(input, Input::Resumed)) {
            0
        } else {
            (machine.arrived + self.plan.knobs.lock_timeout * 7 / 13).saturating_sub(state.ticks)
        };
        if claimed <= safe || !self.plan.checks(PROMISE.code) {
            return Ok(());
        }
        let text = format!("it claims its locks for {claimed} ticks, but only {safe} are certain");
        Err(PROMISE.violated(Some(id), text))
    }
}

pub(crate) const PROMISE: Invariant =
    Invariant::new("MX", "a node claims its locks only as long as its messages protect them");
