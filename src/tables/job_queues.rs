//! The sums over all job queues, for the budget of results. They follow from the slots, so no snapshot contains them.

use crate::commands::JobTotals;
use crate::types::{Name, SortedSet};

#[derive(Debug, Default, PartialEq)]
pub(crate) struct JobQueues {
    /// The size of the slots that keep results.
    pub(crate) result_bytes: u64,
    /// The requests that have not ended.
    pub(crate) requests: u64,
    /// The queues with results or requests.
    pub(super) using_budget: SortedSet<Name>,
    /// The queues with results that wait for room.
    pub(super) without_room: SortedSet<Name>,
    /// The queues with jobs that wait for a worker which can decode them.
    pub(super) with_undecodable: SortedSet<Name>,
}

impl JobQueues {
    /// Records that the totals of a queue have changed.
    #[inline(never)]
    pub(super) fn replace(&mut self, name: &Name, old: &JobTotals, new: &JobTotals) {
        self.result_bytes = self.result_bytes - old.result_bytes + new.result_bytes;
        self.requests = self.requests - old.requests + new.requests;

        let uses_budget = |totals: &JobTotals| totals.result_bytes > 0 || totals.requests > 0;
        relist(&mut self.using_budget, name, uses_budget(old), uses_budget(new));
        relist(&mut self.without_room, name, old.waiting_results > 0, new.waiting_results > 0);
        relist(&mut self.with_undecodable, name, old.undecodable > 0, new.undecodable > 0);
    }
}

fn relist(list: &mut SortedSet<Name>, name: &Name, was_listed: bool, is_listed: bool) {
    if is_listed && !was_listed {
        list.insert(name.clone());
    } else if was_listed && !is_listed {
        list.remove(name);
    }
}
