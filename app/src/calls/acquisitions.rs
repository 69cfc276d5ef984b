//! Finds the requests for locks and the claims whose reply was lost with its session.
//!
//! Each is identified by the index of its log entry. A request of this process is lost if it was made
//! during a search, and no call has returned its index. This includes the calls that an application
//! makes without a guard or a worker.

use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::Index;

#[derive(Debug, Default)]
pub(crate) struct Acquisitions {
    last: u64,
    /// The calls without a result.
    calls: SortedSet<u64>,
    /// The applied index at the start of each search.
    searches: SortedMap<u64, Index>,
    /// What calls have returned since the start of the oldest search.
    returned: SortedSet<Index>,
}

impl Acquisitions {
    pub(crate) fn begin_call(&mut self) -> u64 {
        self.last += 1;
        self.calls.insert(self.last);
        self.last
    }

    pub(crate) fn end_call(&mut self, call: u64, executed_at: Option<Index>) {
        self.calls.remove(&call);
        self.returned.extend(executed_at.filter(|_| !self.searches.is_empty()));
    }

    /// Begins a search, before the call whose reply may get lost.
    pub(crate) fn begin_search(&mut self, applied: Index) -> u64 {
        self.last += 1;
        self.searches.insert(self.last, applied);
        self.last
    }

    pub(crate) fn end_search(&mut self, search: u64) {
        self.searches.remove(&search);
        let oldest = self.searches.values().next();
        self.returned = oldest.map(|since| self.returned.split_off(since)).unwrap_or_default();
    }

    /// Returns a test whether all calls that are now pending have ended.
    pub(crate) fn pending_calls_ended(&self) -> impl Fn(&Self) -> bool + use<> {
        let last = self.last;
        move |later| later.calls.first().is_none_or(|first| *first > last)
    }

    #[cfg(debug_assertions)]
    pub(crate) fn assert_sizes(&self, calls: usize, most_searches: usize) {
        assert_eq!(self.calls.len(), calls);
        assert!(self.searches.len() <= most_searches, "a search has no holding");
        assert!(self.returned.is_empty() || !self.searches.is_empty(), "a result has no search");
    }

    pub(crate) fn is_lost(&self, search: u64, request: Index) -> bool {
        request > self.searches[&search] && !self.returned.contains(&request)
    }
}
