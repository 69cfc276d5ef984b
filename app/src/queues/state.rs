//! The tasks that wait for the values of each queue. `consumers.rs` pops for them.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use hamok::Failure;
use hamok::embedding::Reply;
use hamok::internal::SortedMap;
use hamok::operating::Index;

use crate::calls::pops::{PopCount, PopPermit};
use crate::support::panics::Sender;
use crate::support::watch::Watch;

#[derive(Default)]
pub(crate) struct QueueState {
    /// A wait queue is listed while it has a task, a wait or a value.
    pub(crate) wait_queues: Mutex<SortedMap<Key, Arc<Watch<WaitQueue>>>>,
    /// The popped values that handlers have not finished.
    pub(crate) handlings: Arc<PopCount>,
}

/// The name of a queue, and the types of its handle. The group checks those types for each pop.
pub(crate) type Key = (String, &'static str);

/// It reports a change when its last wait has ended.
#[derive(Default)]
pub(crate) struct WaitQueue {
    /// The waits without a result, by their numbers.
    pub(crate) waits: SortedMap<u64, Waiter>,
    pub(crate) last_wait: u64,
    /// The values whose waits were dropped, in the order of their pops.
    pub(crate) spare: VecDeque<Popped>,
    pub(crate) pops_under_way: usize,
    pub(crate) has_task: bool,
}

pub(crate) struct Waiter {
    pub(crate) sender: Sender<Result<Popped, Failure>>,
    /// Whether a shutdown waits until its value is handled.
    pub(crate) is_handler: bool,
    /// Whether it only waits for the pops that are under way.
    pub(crate) is_ending: bool,
}

/// The reply to a pop that has removed a value.
pub(crate) struct Popped {
    pub(crate) index: Index,
    pub(crate) reply: Reply,
    /// Set while it belongs to a handler.
    pub(crate) handling: Option<PopPermit>,
}
