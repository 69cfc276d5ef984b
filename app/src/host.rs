//! What this crate needs of the program that runs a node.

use std::panic::RefUnwindSafe;
use std::time::Duration;

use hamok::operating::Status;
use hamok::views::NodeView;
use hamok::{Config, Failure, Node, Ticks};

use crate::support::tasks::Runtime;

/// A running node and its clock. Any thread may call these methods, also within those of a
/// [`Backend`](crate::Backend).
pub trait Host: Send + Sync + RefUnwindSafe + 'static {
    /// Returns the time since any fixed moment, on the clock that the ticks of the node follow.
    fn now(&self) -> Duration;

    /// Calls `read` once with the node. It is short, and runs no code of the application.
    fn inspect(&self, read: &mut dyn FnMut(&Node));

    /// Like [`inspect`](Host::inspect), but `read` may get a [view](Host::view). Only for this crate.
    #[doc(hidden)]
    fn inspect_state(&self, read: &mut dyn FnMut(&Node)) {
        self.inspect(read);
    }

    /// Returns the [view](Node::view) after the last step.
    fn view(&self) -> NodeView;

    /// Returns the view, if all calls whose changes it contains have their results. Only for this crate.
    #[doc(hidden)]
    fn settled_view(&self) -> Option<NodeView> {
        None
    }

    /// Returns the [status](Node::status), with the problems that the host has detected.
    fn status(&self) -> Status;

    /// Returns what is left of [`Node::locks_confirmed_for`] at this moment.
    fn confirmed_for(&self) -> Duration;

    /// Identifies the task or thread that calls this method, if the host can distinguish them.
    fn task(&self) -> Option<u64> {
        None
    }

    /// Returns what runs the [tasks](crate::AppNode::spawn) of the application. By default, each gets a thread.
    fn runtime(&self) -> Option<&dyn Runtime> {
        None
    }

    /// Whether the node is a player that gets no vote for now. Only for `hamok-server`.
    #[doc(hidden)]
    fn gets_no_vote(&self) -> bool {
        false
    }

    /// Whether the process may be a client with limited rights. Only for this crate.
    #[doc(hidden)]
    fn may_be_limited(&self) -> bool {
        false
    }

    /// Returns the size of the largest command of a client. Only for this crate.
    #[doc(hidden)]
    fn max_entry_bytes(&self) -> Option<u64> {
        None
    }

    /// Receives the failure and the duration of each call of the application.
    fn on_call(&self, _failure: Option<&Failure>, _duration: Duration) {}

    /// Is called when the application has dropped its last handle and guard.
    fn on_unused(&self) {}
}

/// The settings of a [`Backend`](crate::Backend).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Settings {
    /// The configuration of the node. Calls wait until its limits admit them.
    pub config: Config,
    /// The duration of a tick. Not zero.
    pub tick: Duration,
    /// The time for an attempt at a job, which is extended while the job runs. Default 30 seconds.
    pub attempt: Duration,
    /// The time without a [sign of life](crate::AppNode::keep_alive) after which the process gives up
    /// its jobs, locks and owned entries. No limit by default.
    pub stuck_after: Option<Duration>,
    /// The most items that wait for the reader of a stream, [apart from large calls](crate::Changes). Default 4,096.
    pub stream_items: usize,
    /// The most bytes of keys and values that wait for the reader of a stream. Default 64 MiB.
    pub stream_bytes: u64,
    /// The most bytes of calls that wait for their turn. A further call fails with
    /// [`NotExecuted::Busy`](hamok::NotExecuted::Busy). Each call counts 128 bytes more than its keys and values.
    /// Remote maps, the calls behind an update, and the events for each subscriber have separate limits of this size.
    /// Default 256 MiB.
    pub waiting_bytes: u64,
}

impl Settings {
    /// The default of [`stream_bytes`](Settings::stream_bytes).
    pub const STREAM_BYTES: u64 = 64 << 20;
    /// The default of [`waiting_bytes`](Settings::waiting_bytes).
    pub const WAITING_BYTES: u64 = 256 << 20;

    /// Returns the default settings for a node.
    #[must_use]
    pub fn new(config: Config, tick: Duration) -> Self {
        Self {
            config,
            tick,
            attempt: Duration::from_secs(30),
            stuck_after: None,
            stream_items: 4096,
            stream_bytes: Self::STREAM_BYTES,
            waiting_bytes: Self::WAITING_BYTES,
        }
    }

    pub(crate) fn duration(&self, ticks: Ticks) -> Duration {
        self.tick.saturating_mul(u32::try_from(ticks.get()).unwrap_or(u32::MAX))
    }

    pub(crate) fn ticks(&self, time: Duration) -> Ticks {
        let ticks = time.as_nanos() / self.tick.as_nanos().max(1);
        Ticks::new(u64::try_from(ticks).unwrap_or(u64::MAX))
    }
}
