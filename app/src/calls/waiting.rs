//! The calls of a lane that wait for their turn. A check for those that must end does not visit all of them.

use std::mem;
use std::time::Duration;

use hamok::internal::{SortedMap, SortedSet};

use super::pending::Pending;
use super::retry::Persistence;

#[derive(Default)]
pub(super) struct Waiting {
    /// By their places. The urgent calls have those below [`ORDINARY`].
    calls: SortedMap<u64, Pending>,
    pub(super) bytes: u64,
    added: u64,
    /// The places of the calls that have set a timeout.
    deadlines: SortedSet<(Duration, u64)>,
    /// No call before this place has the default timeout. Such calls time out in their order.
    first_default: u64,
    /// Where the search for dropped calls continues.
    next_searched: u64,
    added_at_last_search: u64,
}

impl Waiting {
    pub(super) fn is_empty(&self) -> bool {
        self.calls.is_empty()
    }

    #[cfg(debug_assertions)]
    pub(super) fn iter(&self) -> impl Iterator<Item = &Pending> {
        self.calls.values()
    }

    pub(super) fn first(&self) -> Option<&Pending> {
        self.calls.values().next()
    }

    pub(super) fn push(&mut self, call: Pending) {
        self.added += 1;
        let is_urgent = call.persistence == Persistence::Always;
        let place = if is_urgent { self.added } else { ORDINARY + self.added };

        self.bytes += call.waiting_bytes();
        if let Some(deadline) = call.deadline {
            self.deadlines.insert((deadline, place));
        }
        self.calls.insert(place, call);
    }

    pub(super) fn pop(&mut self) -> Option<Pending> {
        let place = *self.calls.keys().next()?;
        Some(self.remove(place))
    }

    /// Removes a call that has timed out. `is_late` decides that for a call with the default timeout.
    pub(super) fn pop_late(
        &mut self,
        now: Duration,
        is_late: impl Fn(&Pending) -> bool,
    ) -> Option<Pending> {
        if let Some(&(deadline, place)) = self.deadlines.first()
            && deadline <= now
        {
            return Some(self.remove(place));
        }

        for (&place, call) in self.calls.range(self.first_default..) {
            self.first_default = place;
            if call.persistence == Persistence::Once && call.deadline.is_none() {
                return is_late(call).then(|| self.remove(place));
            }
        }
        None
    }

    /// Continues the search for calls that no caller awaits, and removes them. It advances faster than calls arrive.
    pub(super) fn remove_dropped(&mut self) {
        let new = self.added - mem::replace(&mut self.added_at_last_search, self.added);
        let mut left = LEAST_SEARCHED + 2 * new;

        let mut dropped = Vec::new();
        for (&place, call) in self.calls.range(mem::take(&mut self.next_searched)..) {
            if call.is_unwanted() {
                dropped.push(place);
            } else if left > 0 {
                left -= 1;
            } else {
                self.next_searched = place;
                break;
            }
        }

        for place in dropped {
            self.remove(place);
        }
    }

    /// Removes the calls that match, in their order.
    pub(super) fn remove_if(&mut self, matches: impl Fn(&Pending) -> bool) -> Vec<Pending> {
        let found = self.calls.iter().filter(|(_, call)| matches(call));
        let places: Vec<u64> = found.map(|(place, _)| *place).collect();
        places.into_iter().map(|place| self.remove(place)).collect()
    }

    fn remove(&mut self, place: u64) -> Pending {
        let call = self.calls.remove(&place).expect("a call has this place");
        self.bytes -= call.waiting_bytes();
        if let Some(deadline) = call.deadline {
            self.deadlines.remove(&(deadline, place));
        }
        call
    }
}

const ORDINARY: u64 = 1 << 63;
const LEAST_SEARCHED: u64 = 32;
