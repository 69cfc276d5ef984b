//! What handles pass to the backend.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use futures_util::future::BoxFuture;
use hamok::Failure;
use hamok::embedding::{Demand, Reply, Request};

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
}

/// What the process knows about the caller of a request.
#[derive(Default)]
pub(crate) struct Origin {
    /// A pop is only sent once it has one.
    pub(crate) permit: Option<PopPermit>,
    /// Whether it has the result of a worker, which keeps it in memory anyway. So it always gets a place in the
    /// queue. If it had to try again, later results could overtake it without end.
    pub(crate) is_result: bool,
    /// Set by a caller that no longer wants the call, but still needs its result if it was sent.
    pub(crate) withdrawal: Option<Arc<AtomicBool>>,
}
