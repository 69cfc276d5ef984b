//! What a [`Runner`](crate::Runner) needs of the system.

use std::panic::RefUnwindSafe;
use std::time::Duration;

use hamok::Failure;
use hamok::operating::Status;
use hamok::views::NodeView;

use crate::support::tasks::Runtime;

/// The clock of a node, and optional hooks. Any thread may call its methods.
///
/// A function that returns the time is a platform.
///
/// The node continues after a panic in a method without a result. The other methods must not panic.
pub trait Platform: Send + Sync + RefUnwindSafe + 'static {
    /// Returns the time since any fixed moment. It never decreases, and should include the sleep of the
    /// machine. Guards read it whenever they are checked, also between two steps.
    fn now(&self) -> Duration;

    /// Identifies the task or thread that calls this method, if the platform can distinguish them.
    fn task(&self) -> Option<u64> {
        None
    }

    /// Returns what runs the [tasks](crate::AppNode::spawn) of the application. By default, each gets a thread.
    fn runtime(&self) -> Option<&dyn Runtime> {
        None
    }

    /// Adds the problems to a status that were detected outside of the node.
    fn complete_status(&self, _status: &mut Status) {}

    /// May wait briefly before a step, while a view [is shared](NodeView::is_shared). The step copies
    /// the data that it changes if a reader still has the view.
    fn await_readers(&self, _view: &NodeView) {}

    /// Whether the node is a player that gets no vote for now. Only for `hamok-server`.
    #[doc(hidden)]
    fn gets_no_vote(&self) -> bool {
        false
    }

    /// Receives the failure and the duration of each call of the application.
    fn on_call(&self, _failure: Option<&Failure>, _duration: Duration) {}

    /// Is called when the application has dropped its last handle and guard.
    fn on_unused(&self) {}
}

impl<F: Fn() -> Duration + Send + Sync + RefUnwindSafe + 'static> Platform for F {
    fn now(&self) -> Duration {
        self()
    }
}
