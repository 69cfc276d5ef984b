//! How the requests that a gateway makes for clients differ from those of the member's program.

use super::pending::Proposed;
use super::table::PendingCalls;
use crate::interface::{CommandId, Outcome, Unknown};
use crate::types::{EntryId, RequestId};

/// The requests of a gateway have this id, or a greater one.
pub(crate) const FIRST_CLIENT_REQUEST: u64 = 1 << 63;

impl PendingCalls {
    /// Adds what the gateway uses to the limits, so that the program keeps all of its room.
    pub(crate) fn reserve_for_clients(&mut self, requests: u64, bytes: u64) {
        self.usages.reserve(
            self.reserved.replace((requests, bytes)).unwrap_or_default(),
            (requests, bytes),
        );
    }

    /// A collection that the program closes remains open for such a request.
    pub(super) fn is_of_client(&self, id: Option<RequestId>) -> bool {
        self.reserved.is_some() && id.is_some_and(|id| id.get() >= FIRST_CLIENT_REQUEST)
    }

    /// Ends the attempts that the group has skipped. Only the client can close the gap before them.
    #[cold]
    pub(super) fn end_skipped(&mut self, command: CommandId, entry: EntryId) {
        let keys = self.by_command.get(&(command.session, command.sequence)).cloned();
        for key in keys.into_iter().flatten() {
            if self.proposals_mut(key).is_some_and(|it| it.last == Some(Proposed::Appended(entry)))
            {
                self.finish(key, Outcome::Unknown(Unknown::TimedOut));
            }
        }
    }
}
