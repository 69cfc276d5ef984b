//! Makes the calls of clients in turns, and passes on their results.

use core::mem::take;

use super::Gateway;
use super::access::Tier;
use super::inbox::{Read, WaitingCall};
use super::pending::{CallKind, PendingCall, Purpose};
use super::pops::Reservation;
use crate::clients::ids::{CallId, ConnectionId};
use crate::commands::{Answer, AnswerData, Operation, Refusal, RemoteAnswer, RemoteOutcome};
use crate::interface::{
    Input, NodeRequest, NotExecuted, Outcome, Request, RequestKind, Unknown, WaitsFor,
};
use crate::node::Serving;
use crate::protocol::{Goodbye, Lenient, ToClient};

impl Gateway {
    pub(super) fn make_requests(&mut self, node: &Serving<'_>, add: &mut dyn FnMut(Input)) {
        self.make_renewals(add);
        self.make_subscriptions(add);
        self.make_shared_read(add);

        for id in take(&mut self.calls.abandoned) {
            let request = Request::new(RequestKind::NodeRequest(NodeRequest::Cancel(id)));
            add(self.calls.make(request, Purpose::Cancellation));
        }

        self.calls.resume_waiting();
        for tier in Tier::ALL {
            while self.calls.may_call(tier)
                && let Some(id) = self.calls.turns_mut(tier).callers.pop_front()
            {
                self.run_turn(id, tier, node, add);
            }
        }
    }

    /// Lists the calls of closed connections that should be cancelled.
    pub(super) fn find_abandoned_calls(&mut self) {
        for (&id, purpose) in self.calls.pending.iter() {
            let Purpose::Call(call) = purpose else { continue };
            let may_wait_long = call.demand.waits_for != Some(WaitsFor::Group);
            let pops = matches!(call.kind, CallKind::Pop(_));
            if (may_wait_long || pops) && !self.connections.contains_key(&call.connection) {
                self.calls.abandoned.push(id);
            }
        }
    }

    pub(super) fn on_answered(&mut self, purpose: Purpose, outcome: Outcome) {
        match purpose {
            Purpose::Call(call) => self.on_call_answered(call, outcome),
            Purpose::Cancellation => {}
            Purpose::Subscription(emitter) => self.on_subscription_answered(emitter, outcome),
            Purpose::Renewal(renewal) => self.on_renewal_answered(renewal, &outcome),
            Purpose::SharedRead(readers) => {
                for reader in readers {
                    self.on_read(reader, &outcome);
                }
            }
        }
    }

    /// Adds a reply to the next update. If this node cannot serve calls, the client must try another member.
    pub(super) fn reply(&mut self, id: ConnectionId, call: CallId, mut outcome: Outcome) {
        use NotExecuted::{DiskStalled, Halted, Stopped};

        let is_unavailable = matches!(
            outcome,
            Outcome::NotExecuted(DiskStalled | Halted | Stopped)
                | Outcome::Unknown(Unknown::Stopped)
        );
        if is_unavailable {
            self.close(id, Goodbye::Unavailable);
            return;
        }

        // A client that takes no parts of holdings is also too old to decode this refusal.
        if let Outcome::Refused { reason, .. } = &mut outcome
            && let Refusal::ResultsFull { limit } = *reason
            && self.connections.get(&id).is_some_and(|connection| !connection.holdings.takes_parts)
        {
            *reason = Refusal::StateFull { limit };
        }

        // The protocol has one form for all unknown results of a store.
        if let Outcome::Done { answer: Answer(AnswerData::Remote(remote)), .. } = &mut outcome
            && let RemoteOutcome::Done(RemoteAnswer::Uncertain(_)) = remote
        {
            *remote = RemoteOutcome::UNKNOWN;
        }
        self.add_reply(id, &ToClient::Reply(call.0, Lenient(Some(outcome))));
    }

    /// Makes the next calls of a connection. Lists it for another turn if it has more.
    fn run_turn(
        &mut self,
        id: ConnectionId,
        tier: Tier,
        node: &Serving<'_>,
        add: &mut dyn FnMut(Input),
    ) {
        let mut made = 0;
        // A reply may close the connection.
        while let Some(connection) = self.connections.get_mut(&id) {
            let Some(next) = connection.inbox.calls.front() else {
                connection.inbox.calls.shrink_to(CALLS_PER_TURN);
                return;
            };
            if made == CALLS_PER_TURN || !self.calls.has_room(Some(WaitsFor::Group), tier) {
                self.calls.turns_mut(tier).callers.push_back(id);
                return;
            }

            // Nobody would get the values.
            if connection.has_ended && pops(&next.request) {
                return;
            }

            let reservation = if pops(&next.request) {
                self.reserve_for_pop(id, node)
            } else {
                Reservation::Needless
            };
            if reservation == Reservation::NoRoom {
                self.calls.turns_mut(tier).pool.poppers.push(id);
                return;
            }

            self.make_call(id, tier, reservation, add);
            made += 1;
        }
    }

    fn make_call(
        &mut self,
        connection: ConnectionId,
        tier: Tier,
        reservation: Reservation,
        add: &mut dyn FnMut(Input),
    ) {
        debug_assert_ne!(reservation, Reservation::NoRoom, "a pop without room stays in the inbox");
        let inbox = &mut self.connections.get_mut(&connection).expect("it has a call").inbox;
        let WaitingCall { id, mut request, .. } = inbox.calls.pop_front().expect("it has a call");
        let demand = request.demand();
        inbox.bytes -= demand.bytes;

        if reservation == Reservation::TooLate {
            self.reply(connection, id, Outcome::NotExecuted(NotExecuted::TimedOut));
            return;
        }
        // If it waited for a store or a subscriber that does not respond, so would all other calls.
        if !self.calls.has_room(demand.waits_for, tier) {
            self.reply(connection, id, Outcome::NotExecuted(NotExecuted::Busy));
            return;
        }

        let kind = if let Reservation::Made(reserved) = reservation {
            CallKind::Pop(reserved)
        } else if opens_lease(&request) {
            CallKind::OpensLease
        } else if let Some(read) = Read::take_from(id, &mut request) {
            CallKind::Read(read)
        } else if let RequestKind::RemoteRead(read) = &*request.kind {
            CallKind::RemoteRead(read.map.clone())
        } else {
            CallKind::Plain
        };
        let call = PendingCall { connection, id, demand, kind, tier };
        add(self.calls.make(request, Purpose::Call(call)));
    }

    fn on_call_answered(&mut self, call: PendingCall, outcome: Outcome) {
        let id = call.connection;
        let mut collection = None;
        match call.kind {
            CallKind::Read(read) if matches!(outcome, Outcome::Done { .. }) => {
                self.on_read_confirmed(id, *read);
                return;
            }
            CallKind::Read(_) | CallKind::Plain => {}
            CallKind::RemoteRead(map) => collection = Some(map),
            CallKind::Pop(reserved) => self.release_pop(id, reserved, &outcome),
            CallKind::OpensLease => {
                let Some(connection) = self.connections.get_mut(&id) else { return };
                connection.opens_lease = false;
                if let Outcome::Done { index, .. } = outcome {
                    self.set_lease(id, Some(index));
                }
            }
        }

        let has_effect =
            call.demand.is_command || call.demand.waits_for == Some(WaitsFor::Subscribers);
        let outcome = if has_effect {
            self.admit_command_result(id, outcome)
        } else {
            self.admit_read_result(id, call.id, collection.as_ref(), outcome)
        };
        self.reply(id, call.id, outcome);
    }
}

fn pops(request: &Request) -> bool {
    matches!(&*request.kind, RequestKind::Command { operation, .. } if operation.pops())
}

fn opens_lease(request: &Request) -> bool {
    matches!(*request.kind, RequestKind::Command { operation: Operation::OpenClientLease(..), .. })
}

const CALLS_PER_TURN: usize = 16;
