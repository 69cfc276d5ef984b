//! The table of the holdings of a process, and whether it may get more.

use std::sync::Arc;
use std::time::Duration;

use hamok::events::Event;
use hamok::internal::SortedMap;
use hamok::operating::Index;

use super::holding::{Holding, StoppedWorkers};
use crate::support::watch::Watch;

#[derive(Default)]
pub(crate) struct HoldingState {
    pub(crate) process: Watch<Process>,
    pub(crate) stopped_workers: Arc<StoppedWorkers>,
}

/// What the process holds, and whether it may hold more.
#[derive(Debug, Default)]
pub(crate) struct Process {
    pub(crate) holdings: SortedMap<u64, Arc<Holding>>,
    pub(crate) last_holding: u64,
    /// Those whose log entry is known.
    pub(crate) by_index: SortedMap<Index, Arc<Holding>>,
    /// Those that the application has taken.
    pub(crate) by_user: SortedMap<User, Arc<Holding>>,
    /// Until when no [patience](super::holding::State::patience) ends, because a worker has come too late for a job.
    /// Otherwise a process that always polls late would never begin one.
    pub(crate) slow_until: Duration,
    /// The number of callers that are about to stop the node.
    pub(crate) closing: u32,
    /// The reports of the entries that were removed meanwhile. The application only gets them if the node continues.
    pub(crate) given_up: Vec<Event>,
    /// The number of pending calls that remove everything that the process owns.
    pub(crate) ending: u32,
    pub(crate) is_stopped: bool,
    /// Whether the process is a client, which closes its session when it ends.
    pub(crate) is_client: bool,
    /// Whether a client without handles waits for that.
    pub(crate) is_closing_session: bool,
}

/// Who uses a holding. The order of the fields lets a task find its holdings, also those of one collection.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct User {
    pub(crate) task: Option<u64>,
    pub(crate) collection: String,
    pub(crate) holding: u64,
}

impl HoldingState {
    pub(crate) fn all(&self) -> Vec<Arc<Holding>> {
        self.process.get().holdings.values().cloned().collect()
    }

    /// Returns a guard or a job that this task uses, of this collection or of any.
    pub(crate) fn used_by(
        &self,
        task: Option<u64>,
        collection: Option<&str>,
    ) -> Option<Arc<Holding>> {
        let first = User { task, collection: collection.unwrap_or("").to_owned(), holding: 0 };

        for (user, holding) in self.process.get().by_user.range(first..) {
            if user.task != task || collection.is_some_and(|name| name != user.collection) {
                break;
            }
            if holding.is_used_by(task) {
                return Some(Arc::clone(holding));
            }
        }
        None
    }
}

impl Process {
    pub(crate) fn is_open(&self) -> bool {
        self.closing == 0 && self.ending == 0 && !self.is_stopped
    }
}
