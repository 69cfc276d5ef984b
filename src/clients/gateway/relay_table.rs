//! The emitters whose events a member receives for its clients. `relays.rs` makes the requests.

use alloc::vec::Vec;
use core::time::Duration;

use crate::clients::ids::ConnectionId;
use crate::interface::Outcome;
use crate::types::{Name, SortedMap, SortedSet};

#[derive(Debug, Default)]
pub(super) struct RelayTable {
    pub(super) by_emitter: SortedMap<Name, Relay>,
    /// The emitters that need a request: a subscription if they have a relay, and otherwise its end.
    pub(super) due: Vec<Name>,
    /// The number of pending requests.
    pub(super) pending: usize,
    /// The connections that wait for a subscription.
    pub(super) waiters: SortedSet<ConnectionId>,
    /// Whether the group has refused the last subscription that it has applied.
    pub(super) is_refused: bool,
}

#[derive(Debug)]
pub(super) struct Relay {
    pub(super) state: RelayState,
    /// When it last had a follower.
    pub(super) used_at: Duration,
}

#[derive(Debug, PartialEq)]
pub(super) enum RelayState {
    /// Its request is due or pending.
    Subscribing,
    /// Its request has had no result. The next sweep repeats it.
    Postponed,
    Active,
    /// A later sweep repeats the request, but no follower waits for that.
    Refused(Outcome),
}

impl RelayTable {
    pub(super) fn may_request(&self) -> bool {
        !self.due.is_empty() && self.pending < MAX_PENDING
    }

    /// Returns why the member does not relay an emitter.
    pub(super) fn failure(&self, emitter: &Name) -> Option<Outcome> {
        let RelayState::Refused(outcome) = &self.by_emitter.get(emitter)?.state else {
            return None;
        };
        Some(outcome.clone())
    }
}

const MAX_PENDING: usize = 64;
