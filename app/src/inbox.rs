//! What handles pass to the backend.

use futures_channel::oneshot;
use futures_util::future::BoxFuture;
use hamok::{Demand, Failure, Reply, Request};

use crate::pops::PopPermit;
use crate::retry::Persistence;

#[derive(Default)]
pub(crate) struct Inbox {
    pub(crate) calls: Vec<Submitted>,
    pub(crate) tasks: Vec<BoxFuture<'static, ()>>,
    pub(crate) is_closed: bool,
}

pub(crate) struct Submitted {
    pub(crate) request: Request,
    pub(crate) demand: Demand,
    pub(crate) permit: Option<PopPermit>,
    pub(crate) persistence: Persistence,
    pub(crate) caller: oneshot::Sender<Result<Reply, Failure>>,
}
