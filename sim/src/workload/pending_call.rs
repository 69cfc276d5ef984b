//! The call of a task beside a node that has no reply yet.

use hamok::embedding::{Reply, Request};
use hamok::{Failure, NodeId};

use super::context::Context;
use crate::collections::CallResult;
use crate::history::{CallOutcome, Tally};
use crate::setup::parts_of;

/// Reads the result of a call from its reply.
pub(super) type Redeem<T> = Box<dyn FnOnce(Reply) -> Result<T, Failure> + Send + Sync>;

/// The pending call of a task, if any. A task waits for the reply before its next call, so tasks do
/// not overload a slow group.
#[derive(Debug)]
pub(super) struct PendingCall<T> {
    /// The number of the node's start.
    start: u64,
    call: Option<Call<T>>,
}

#[derive(Debug)]
struct Call<T> {
    token: u64,
    label: &'static str,
    ticket: T,
}

impl<T> PendingCall<T> {
    /// Removes the call if its node was restarted, and returns whether it was.
    pub(super) fn on_round(
        &mut self,
        context: &Context<'_>,
        id: NodeId,
        tally: &mut Tally,
    ) -> bool {
        let start = context.starts(id);
        let is_restarted = std::mem::replace(&mut self.start, start) != start;
        if let Some(lost) = self.call.take_if(|_| is_restarted) {
            tally.end(lost.label, &CallOutcome::Unknown);
        }
        is_restarted
    }

    pub(super) fn is_none(&self) -> bool {
        self.call.is_none()
    }

    pub(super) fn begin(&mut self, token: u64, label: &'static str, ticket: T, tally: &mut Tally) {
        tally.begin(label);
        self.call = Some(Call { token, label, ticket });
    }

    /// Returns the name and the ticket of the call with this token, if it is pending.
    pub(super) fn take(&mut self, token: u64) -> Option<(&'static str, T)> {
        let call = self.call.take_if(|call| call.token == token)?;
        Some((call.label, call.ticket))
    }
}

impl<T> Default for PendingCall<T> {
    fn default() -> Self {
        Self { start: 0, call: None }
    }
}

/// Returns the request of a call, and what reads and converts its result.
pub(super) fn redeemed_by<R: 'static, T>(
    call: hamok::Call<R>,
    convert: impl FnOnce(R) -> T + Send + Sync + 'static,
) -> (Request, Redeem<T>) {
    let (request, ticket) = parts_of(call);
    (request, Box::new(|reply| ticket.redeem(reply).map(convert)))
}

/// Counts the outcome of a call.
pub(super) fn count<T>(label: &str, result: &Result<T, Failure>, tally: &mut Tally) {
    let outcome = match result {
        Ok(_) => CallOutcome::Done { index: None, result: CallResult::Nothing },
        Err(Failure::Unknown(_)) => CallOutcome::Unknown,
        Err(failure) => {
            tally.explain(failure);
            CallOutcome::NotExecuted
        }
    };
    tally.end(label, &outcome);
}
