//! Lets the calls of limited clients wait until their user can pay for them.
//!
//! The calls of a connection keep their order. Users take turns, and so do the connections of one user. Pings,
//! acknowledgements and tokens never come here.
//!
//! A call that is still here at its timeout fails with a temporary reason. If its client still wants a command, it sends
//! another copy with the same number. So commands that a client has given up do not pile up.

use core::time::Duration;

use super::Gateway;
use super::access::Access;
use super::inbox::UncheckedCall;
use super::limited::Screened;
use super::work::STEP_WORK;
use crate::clients::ids::{CallId, ConnectionId};
use crate::clients::limits::duration;
use crate::clients::rights::LimitedRights;
use crate::interface::{NotExecuted, Outcome};
use crate::node::Serving;
use crate::protocol::{Call, Goodbye};
use crate::types::Bytes;

impl Gateway {
    pub(super) fn add_to_backlog(&mut self, id: ConnectionId, user: &Bytes, call: Call) {
        if self.users.get(user).is_backlog_full() {
            self.leave_gap(id, &call);
            self.reply(id, CallId(call.id), Outcome::NotExecuted(NotExecuted::Busy));
            return;
        }

        let backlog =
            &mut self.connections.get_mut(&id).expect("it has sent the call").inbox.backlog;
        backlog.push_back(UncheckedCall { call, arrived_at: self.now, bytes: 0 });
        if backlog.len() == 1 {
            self.users.add_caller(self.now, user, id);
        }
    }

    /// Counts the memory of the frame that was just decoded, if the backlog has calls of this step.
    pub(super) fn count_backlog(&mut self, id: ConnectionId, bytes: u64) {
        if let Some(connection) = self.connections.get_mut(&id)
            && let Some(rights) = connection.access.limited()
            && let Some(last) = connection.inbox.backlog.back_mut()
            && last.arrived_at == self.now
        {
            last.bytes += bytes;
            self.users.get(&rights.user).backlog_bytes += bytes;
        }
    }

    pub(super) fn check_backlogs(&mut self, node: &Serving<'_>) {
        let end = self.work.total() + STEP_WORK;
        while self.work.total() < end
            && let Some(user) = self.users.take_turn(self.now)
        {
            self.work.entries += 1;
            let next_turn = self.check_next_call(&user, node);
            self.users.add_turn(user, next_turn);
        }
    }

    /// Handles the next call of a user. Returns the time of its next turn.
    fn check_next_call(&mut self, user: &Bytes, node: &Serving<'_>) -> Duration {
        let id = self.users.get(user).callers.pop_front().expect("a user with a turn has a caller");
        let Some(connection) = self.connections.get_mut(&id) else { return self.now };
        if connection.has_expired(self.now) {
            self.close(id, Goodbye::Expired);
            return self.now;
        }
        let Access::Limited(rights) = connection.access.clone() else {
            unreachable!("only limited clients have a backlog");
        };
        let mut next = connection.inbox.backlog.pop_front().expect("a caller has a call");

        match self.screen_in_time(id, &rights, &mut next, node) {
            Screened::Waits(until) => {
                let connection = self.connections.get_mut(&id).expect("nothing was sent to it");
                connection.inbox.backlog.push_front(next);
                // Otherwise the small calls of other connections could starve a large one.
                self.users.get(user).callers.push_front(id);
                return until;
            }
            Screened::Ends(outcome) => self.reply(id, CallId(next.call.id), outcome),
            Screened::Passes => {
                if let Err(reason) = self.enqueue_call(id, next.call, next.arrived_at) {
                    self.close(id, reason);
                }
            }
        }

        let user = self.users.get(user);
        user.backlog_bytes -= next.bytes;
        if let Some(connection) = self.connections.get_mut(&id) {
            if connection.inbox.backlog.is_empty() {
                connection.inbox.backlog.shrink_to(SPARE_CALLS);
            } else {
                user.callers.push_back(id);
            }
        }
        self.now
    }

    /// Screens a call, unless its timeout has passed.
    fn screen_in_time(
        &mut self,
        id: ConnectionId,
        rights: &LimitedRights,
        next: &mut UncheckedCall,
        node: &Serving<'_>,
    ) -> Screened {
        // A client does not repeat an event, so only a command has a limit for its timeout.
        let mut timeout = next.call.timeout.unwrap_or(self.request_timeout);
        if next.call.session.is_some() {
            timeout = timeout.min(self.request_timeout);
        }
        let deadline = next.arrived_at + duration(timeout, self.tick);

        if self.now <= deadline {
            let screened = self.screen(id, rights, &mut next.call, node);
            let Screened::Waits(until) = screened else { return screened };
            if self.now < deadline {
                return Screened::Waits(until.min(deadline));
            }
        }

        self.leave_gap(id, &next.call);
        Screened::Ends(Outcome::NotExecuted(NotExecuted::TimedOut))
    }
}

const SPARE_CALLS: usize = 4;
