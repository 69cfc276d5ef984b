//! The interface of workloads.

use hamok::NodeId;
use hamok::embedding::Reply;
use hamok::events::Event;

use super::context::Context;
use crate::history::History;
use crate::observation::{Phase, Violation};

/// Something that uses the simulated nodes.
///
/// A workload acts for clients, which are numbered from 1. They communicate with nodes over the
/// simulated network, so requests and replies can be lost. To be repeatable, a workload must only
/// depend on its callbacks and on [`Context::draw`].
///
/// If it panics, for example in an `assert!`, the run ends with a violation.
///
/// - [`Context::fail`] ends the run with a failure, too, and [`on_end`](Workload::on_end) can report a violation.
/// - Ask [`Context::takes_place`] before each operation. The search for a smaller run can then remove the operations
///   that the failure does not need.
/// - [`history`](Workload::history) returns the calls that must be linearizable.
/// - To check a rule of your own after every step, implement [`Checker`](crate::workloads::Checker).
pub trait Workload {
    /// The run begins. Set the first timers here.
    fn on_start(&mut self, context: &mut Context<'_>);

    /// A client gets a reply. `token` identifies the request.
    fn on_reply(&mut self, context: &mut Context<'_>, client: u64, token: u64, reply: Reply);

    /// A timer expires.
    fn on_timer(&mut self, context: &mut Context<'_>, client: u64, token: u64) {
        let _ = (context, client, token);
    }

    /// A node emits an event.
    fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        let _ = (context, node, event);
    }

    /// The next phase of the run begins.
    fn on_phase(&mut self, context: &mut Context<'_>, phase: Phase) {
        let _ = (context, phase);
    }

    /// Returns the number of operations that were started. The safety phase continues until there
    /// are as many as the settings require.
    fn operations(&self) -> u64 {
        u64::MAX
    }

    /// Returns whether no operation is running. The end of the run waits for this, up to a time
    /// limit.
    fn is_idle(&self) -> bool {
        true
    }

    /// Returns whether a run may have a [small limit](crate::searches::Options::state_limit) for its state. The group then
    /// refuses many writes.
    fn expects_full_state(&self) -> bool {
        false
    }

    /// Returns the history of the clients, if it must be linearizable.
    fn history(&self) -> Option<&History> {
        None
    }

    /// The run ends.
    ///
    /// # Errors
    /// A violation that the workload itself has found.
    fn on_end(&mut self, context: &mut Context<'_>) -> Result<(), Violation> {
        let _ = context;
        Ok(())
    }
}
