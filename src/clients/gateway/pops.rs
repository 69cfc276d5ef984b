//! Reserves room for the result of a pop before the pop is proposed.
//!
//! The size of the result is only known when the command is applied. To reserve the limit of a result each time would
//! allow one pop per round trip. So the gateway estimates the size, and writes that bound into the command. If the
//! values exceed it, all replicas skip the command (`replica/apply.rs`). The client then repeats it, and the gateway
//! reserves more.

use super::Gateway;
use super::access::Tier;
use super::connection::Connection;
use super::room::{MODEST_RESULT, Reserved};
use crate::clients::ids::ConnectionId;
use crate::clients::limits::{USER_WINDOW, duration};
use crate::commands::{Operation, PopBound};
use crate::interface::{Outcome, RequestKind, Unknown};
use crate::node::Serving;

/// Whether the next call of a connection may go to the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reservation {
    /// It pops nothing.
    Needless,
    Made(Reserved),
    NoRoom,
    /// It has waited for its whole timeout. Its client may have given up, and would discard the values.
    TooLate,
}

impl Gateway {
    /// Reserves room for the next call of a connection, which pops, and writes the bound into it.
    pub(super) fn reserve_for_pop(&mut self, id: ConnectionId, node: &Serving<'_>) -> Reservation {
        let connection = self.connections.get_mut(&id).expect("it has a call");
        let tier = connection.access.tier();
        let limit = connection.max_result_bytes(self.settings.max_waiting_bytes);
        let pool = self.calls.pool_of(connection);
        let Connection { inbox, room, pop_estimate, .. } = &mut **connection;
        let call = inbox.calls.front_mut().expect("it has a call");

        let timeout = call.request.timeout.unwrap_or(self.request_timeout);
        if self.now > call.arrived_at + duration(timeout, self.tick) {
            return Reservation::TooLate;
        }

        let RequestKind::Command { operation, id: Some(command), bound } = &mut *call.request.kind
        else {
            unreachable!("the pop of a client is a command in a session");
        };
        let max_total = self.settings.max_total_waiting_bytes;
        let fits = |bytes: u64| room.used() + bytes <= limit && pool.admits(bytes, max_total);

        // A connection that still lacks room does not measure the queue again.
        if !fits(*pop_estimate) {
            return Reservation::NoRoom;
        }
        let least = MODEST_RESULT.min(limit / USER_WINDOW);
        let expected = 2 * node.state.popped_bytes(operation);
        *pop_estimate = expected.max(*pop_estimate).clamp(least, limit);

        // A client repeats skipped commands only in its own session. The other results of a transaction have no
        // bound, so a limited client gets one such result at a time.
        let needs_all = !node.state.is_client_session(command.session)
            || (tier == Tier::Limited && matches!(operation, Operation::Transaction(_)));
        let bytes = if needs_all { limit } else { *pop_estimate };
        if !fits(bytes) {
            return Reservation::NoRoom;
        }

        room.reserve(bytes, pool);
        let narrow = |bytes: u64| u32::try_from(bytes).expect("a result fits into a frame");
        *bound = Some(PopBound { room: narrow(bytes), limit: narrow(limit) });

        let is_first = command.sequence == command.answered_below;
        Reservation::Made(Reserved { bytes, is_first })
    }

    /// Ends the reservation of a pop that the node has answered.
    pub(super) fn release_pop(&mut self, id: ConnectionId, reserved: Reserved, outcome: &Outcome) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let pool = self.calls.pool_of(connection);
        connection.room.release(reserved.bytes, pool);

        // It was skipped for its size. Other consumers may change the queue again before the next copy is applied.
        if reserved.is_first && *outcome == Outcome::Unknown(Unknown::TimedOut) {
            let limit = connection.max_result_bytes(self.settings.max_waiting_bytes);
            connection.pop_estimate = connection.pop_estimate.max(2 * reserved.bytes).min(limit);
        }
    }
}
