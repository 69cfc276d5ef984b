//! Decides whether a result is sent to its client, or replaced by a failure. Counts those that are sent.

use super::Gateway;
use super::users::DEBT_TO_RESUME;
use crate::clients::ids::{CallId, ConnectionId};
use crate::clients::limits::MAX_FRAME_BYTES;
use crate::clients::rights::Objection;
use crate::interface::{NotExecuted, Outcome, Unknown};
use crate::types::Name;

impl Gateway {
    /// Handles the result of a call without an effect, which may still fail.
    pub(super) fn admit_read_result(
        &mut self,
        id: ConnectionId,
        call: CallId,
        collection: Option<&Name>,
        outcome: Outcome,
    ) -> Outcome {
        let Outcome::Done { answer, .. } = &outcome else { return outcome };
        let Some(connection) = self.connections.get_mut(&id) else { return outcome };
        let bytes = answer.size();
        let limit = connection.max_result_bytes(self.settings.max_waiting_bytes);
        let is_small = bytes < SMALL_RESULT;

        if !is_small && bytes <= limit && connection.queue.bytes() + bytes > limit {
            return Outcome::NotExecuted(NotExecuted::Busy);
        }

        // Reads that arrive together all pass the check of the rate before the first result is counted.
        if let Some(rights) = connection.access.limited() {
            let user = self.users.get(&rights.user);
            match user.check_debt(self.now, DEBT_TO_RESUME) {
                Ok(()) => user.count(self.now, 0, bytes),
                Err(_) if is_small || bytes > limit => {}
                Err(_) => return self.reject(id, call, collection, Objection::Rate.into()),
            }
        }

        if bytes > limit {
            return Outcome::NotExecuted(NotExecuted::TooLarge { bytes, limit });
        }
        if !is_small {
            let pool = self.calls.pool_of(connection);
            connection.room.on_queued(bytes, pool);
        }
        outcome
    }

    /// Handles the result of a call that has taken effect. Old values may be dropped, but popped ones are sent.
    pub(super) fn admit_command_result(
        &mut self,
        id: ConnectionId,
        mut outcome: Outcome,
    ) -> Outcome {
        let Outcome::Done { answer, .. } = &mut outcome else { return outcome };
        let Some(connection) = self.connections.get_mut(&id) else { return outcome };
        let mut bytes = answer.size();
        self.work.bytes += bytes;
        if let Some(rights) = connection.access.limited() {
            self.users.get(&rights.user).count(self.now, 0, bytes);
        }

        let fits = if answer.has_popped_values() {
            if bytes > LARGEST_RESULT {
                answer.drop_entries();
                bytes = answer.size();
            }
            bytes <= LARGEST_RESULT
        } else if bytes > connection.max_result_bytes(self.settings.max_waiting_bytes) {
            false
        } else if bytes < SMALL_RESULT {
            return outcome;
        } else {
            // To close the connection instead would also lose the values of its pops.
            let waiting = connection.room.unwritten().min(connection.queue.bytes());
            waiting + bytes <= connection.max_waiting_bytes(self.settings.max_waiting_bytes)
        };
        if !fits {
            return Outcome::Unknown(Unknown::ResultUnavailable);
        }

        let pool = self.calls.pool_of(connection);
        connection.room.on_queued(bytes, pool);
        outcome
    }
}

/// A smaller result takes little more room than a failure.
const SMALL_RESULT: u64 = 1 << 10;

/// The rest of its frame is for its encoding, and for the replies before it.
const LARGEST_RESULT: u64 = MAX_FRAME_BYTES as u64 - (1 << 20);
