//! What handles pass to the backend.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use futures_util::future::BoxFuture;
use hamok::Failure;
use hamok::embedding::{Demand, Reply, Request, WaitsFor};

use super::pops::PopPermit;
use super::retry::Persistence;
use crate::support::panics::Sender;

#[derive(Default)]
pub(crate) struct Inbox {
    pub(crate) calls: Vec<Submitted>,
    pub(crate) tasks: Vec<BoxFuture<'static, ()>>,
    /// Whether a caller has set its [withdrawal](Origin::withdrawal) since the last step.
    pub(crate) has_withdrawals: bool,
    pub(crate) is_closed: bool,
}

pub(crate) struct Submitted {
    pub(crate) request: Request,
    pub(crate) demand: Demand,
    pub(crate) origin: Origin,
    pub(crate) persistence: Persistence,
    pub(crate) caller: Sender<Result<Reply, Failure>>,
    /// The number of the last update that had begun before it.
    pub(crate) updates_before: u64,
}

impl Submitted {
    /// Returns whether it may have to wait for an [earlier update](super::order).
    pub(super) fn is_ordered(&self) -> bool {
        !self.origin.is_of_update && self.persistence != Persistence::Always
    }

    /// Returns the last update that may begin before this call has gone to the node, if later ones must wait.
    pub(crate) fn barrier(&self) -> Option<u64> {
        let is_command = self.demand.is_command && self.demand.waits_for == Some(WaitsFor::Group);
        (is_command && self.is_ordered()).then_some(self.updates_before)
    }
}

/// What the process knows about the caller of a request.
#[derive(Default)]
pub(crate) struct Origin {
    /// A pop is only sent once it has one.
    pub(crate) permit: Option<PopPermit>,
    /// Whether it has the result of a worker, which keeps it in memory anyway. So it always gets a place in the
    /// queue. If it had to try again, later results could overtake it without end.
    pub(crate) is_result: bool,
    /// Whether an update makes it. Held calls may wait for that update, so it must pass them.
    pub(crate) is_of_update: bool,
    /// Set by a caller that no longer wants the call, but still needs its result if it was sent.
    pub(crate) withdrawal: Option<Arc<AtomicBool>>,
}
