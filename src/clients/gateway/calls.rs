//! Makes the requests of clients in turns, and passes on their results.

use core::mem::take;

use super::Gateway;
use super::connection::{Stage, Turn};
use super::inbox::{Read, WaitingCall};
use super::limited::keeps_lease;
use super::pops::Reservation;
use super::requests::{CallKind, Purpose};
use crate::commands::{Answer, AnswerData, CLIENT_LEASES, CollectionKind, Operation, Query};
use crate::interface::{
    Event, Input, NodeRequest, NotExecuted, Outcome, Output, Request, RequestKind, Unknown,
    WaitsFor,
};
use crate::node::Serving;
use crate::protocol::{Goodbye, Lenient, ToClient, Wire};
use crate::types::{Index, Lease};

impl Gateway {
    pub(super) fn make_requests(&mut self, node: &Serving<'_>, add: &mut dyn FnMut(Input)) {
        let requests = &mut self.requests;
        while requests.may_renew()
            && let Some(id) = requests.renewers.pop_front()
        {
            let Some(connection) = self.connections.get_mut(&id) else { continue };
            // Until its first update, a limited client may have named any lease.
            let unchecked = connection.rights.as_ref().filter(|_| connection.stage < Stage::Open);
            let lease = connection
                .lease
                .filter(|it| unchecked.is_none_or(|rights| keeps_lease(rights, *it, node)));
            let (Some(lease), Some(ping)) = (lease, connection.ping) else {
                requests.synchronize(id, connection.ping.take());
                continue;
            };
            (connection.ping, requests.renewals) = (None, requests.renewals + 1);
            let query = Query::Lease { name: CLIENT_LEASES, lease: Lease::of_client(lease) };
            add(requests
                .make(Request::read(query), Purpose::Renewal { connection: id, ping, lease }));
        }
        if requests.may_read() {
            requests.is_reading = true;
            let readers = take(&mut requests.readers);
            add(requests.make(Request::read(Query::Nothing), Purpose::SharedRead(readers)));
        }
        for id in take(&mut requests.abandoned) {
            let request = Request::new(RequestKind::NodeRequest(NodeRequest::Cancel(id)));
            add(requests.make(request, Purpose::Cancellation));
        }
        requests.resume_waiting();
        self.make_calls(false, node, add);
        self.make_calls(true, node, add);
    }

    fn make_calls(&mut self, is_limited: bool, node: &Serving<'_>, add: &mut dyn FnMut(Input)) {
        while self.requests.may_call(is_limited)
            && let Some(connection) =
                self.requests.turns[usize::from(is_limited)].callers.pop_front()
        {
            self.run_turn(connection, is_limited, node, add);
        }
    }

    /// Makes the next calls of a connection. Lists it for another turn if it has more.
    fn run_turn(
        &mut self,
        id: u64,
        is_limited: bool,
        node: &Serving<'_>,
        add: &mut dyn FnMut(Input),
    ) {
        for made in 0.. {
            let Some(connection) = self.connections.get_mut(&id) else { return };
            let Some(next) = connection.inbox.calls.front() else {
                return connection.inbox.calls.shrink_to(CALLS_PER_TURN);
            };
            if made == CALLS_PER_TURN || !self.requests.has_room(None, is_limited) {
                return self.requests.take_turn(id, is_limited);
            }

            let pops = matches!(&*next.request.kind, RequestKind::Command { operation, .. } if operation.pops());
            let reservation =
                if pops { self.reserve_for_pop(id, node) } else { Reservation::Needless };
            if reservation == Reservation::NoRoom {
                return self.requests.turns[usize::from(is_limited)].pool.poppers.push(id);
            }
            self.make_call(id, is_limited, reservation, add);
        }
    }

    fn make_call(
        &mut self,
        connection: u64,
        is_limited: bool,
        reservation: Reservation,
        add: &mut dyn FnMut(Input),
    ) {
        let inbox = &mut self.connections.get_mut(&connection).expect("it has a call").inbox;
        let WaitingCall { id, mut request, .. } = inbox.calls.pop_front().expect("it has a call");
        let demand = request.demand();
        inbox.bytes -= demand.bytes;

        if reservation == Reservation::TooLate {
            return self.reply(connection, id, Outcome::NotExecuted(NotExecuted::TimedOut));
        }
        // If it waited for a store or a subscriber that does not respond, so would all other calls.
        if !self.requests.has_room(demand.waits_for, is_limited) {
            return self.reply(connection, id, Outcome::NotExecuted(NotExecuted::Busy));
        }

        let kind = if let Reservation::Made(reserved) = reservation {
            CallKind::Pop(reserved)
        } else if let RequestKind::Command { operation: Operation::OpenClientLease(..), .. } =
            *request.kind
        {
            CallKind::OpensLease
        } else {
            Read::take_from(id, &mut request).map_or(CallKind::Plain, CallKind::Read)
        };

        let (calls, bytes) = self.requests.calls_like(&demand, is_limited);
        *calls += 1;
        *bytes += demand.bytes;
        add(self
            .requests
            .make(request, Purpose::Call { connection, id, demand, kind, is_limited }));
    }

    pub(super) fn find_abandoned_calls(&mut self) {
        for (id, purpose) in self.requests.pending.iter() {
            if let Purpose::Call { connection, demand, kind, .. } = purpose
                && (demand.waits_for != Some(WaitsFor::Group) || matches!(kind, CallKind::Pop(_)))
                && !self.connections.contains_key(connection)
            {
                self.requests.abandoned.push(*id);
            }
        }
    }

    /// Takes an output of the node. Returns it unless it is a reply to one of the gateway's requests.
    pub fn observe(&mut self, output: Output) -> Option<Output> {
        if let Output::Event(Event::Emitted(emission)) = &output {
            let message = |out: &mut _| ToClient::Emitted(emission.clone()).put(out);
            self.route(
                (&emission.emitter, CollectionKind::Emitter),
                Some(&emission.event),
                &message,
            );
        }
        let Output::Reply(reply) = output else { return Some(output) };
        let Some(purpose) = self.requests.pending.remove(&reply.id) else {
            return Some(Output::Reply(reply));
        };
        match purpose {
            Purpose::Cancellation => {}
            Purpose::Call { connection, id, demand, kind, is_limited } => {
                let calls = self.requests.calls_like(&demand, is_limited);
                *calls = (calls.0 - 1, calls.1 - demand.bytes);
                let has_effect =
                    demand.is_command || demand.waits_for == Some(WaitsFor::Subscribers);
                self.on_answered(connection, id, kind, has_effect, reply.outcome);
            }
            Purpose::Renewal { connection, ping, lease } => {
                self.requests.renewals -= 1;
                if matches!(
                    reply.outcome,
                    Outcome::Done { answer: Answer(AnswerData::Flag(true)), .. }
                ) {
                    self.requests.renewed.push((connection, ping, lease));
                } else {
                    self.on_read(connection, Some(ping), &reply.outcome);
                }
            }
            Purpose::SharedRead(readers) => {
                self.requests.is_reading = false;
                readers.into_iter().for_each(|(id, ping)| self.on_read(id, ping, &reply.outcome));
            }
        }
        None
    }

    fn on_answered(
        &mut self,
        id: u64,
        call: u64,
        kind: CallKind,
        has_effect: bool,
        outcome: Outcome,
    ) {
        match kind {
            CallKind::Read(read) if matches!(outcome, Outcome::Done { .. }) => {
                return self.on_read_confirmed(id, *read);
            }
            CallKind::Read(_) | CallKind::Plain => {}
            CallKind::Pop(reserved) => self.release_pop(id, reserved, &outcome),
            CallKind::OpensLease => {
                let Some(connection) = self.connections.get_mut(&id) else { return };
                connection.opens_lease = false;
                if let Outcome::Done { index, .. } = outcome {
                    self.set_lease(id, Some(index));
                }
            }
        }

        let outcome = if has_effect {
            self.admit_command_result(id, outcome)
        } else {
            self.admit_read_result(id, outcome)
        };
        self.reply(id, call, outcome);
    }

    pub(super) fn reply(&mut self, id: u64, call: u64, outcome: Outcome) {
        use NotExecuted::{DiskStalled, Halted, Stopped};
        if matches!(
            outcome,
            Outcome::NotExecuted(DiskStalled | Halted | Stopped)
                | Outcome::Unknown(Unknown::Stopped)
        ) {
            return self.close(id, Goodbye::Unavailable);
        }
        self.add_reply(id, &ToClient::Reply(call, Lenient(Some(outcome))));
    }

    /// Handles the result of a read that has renewed no lease.
    fn on_read(&mut self, id: u64, ping: Option<u64>, outcome: &Outcome) {
        use NotExecuted::{NoLeader, TimedOut};
        let Some(connection) = self.connections.get_mut(&id) else { return };
        match (outcome, ping) {
            (Outcome::Done { .. }, Some(ping)) => self.pong(id, &ToClient::Pong(ping, None)),
            (Outcome::Done { .. }, None) => {
                connection.stage = Stage::Resuming;
                self.wake(id, Turn::AtOnce);
            }
            (Outcome::NotExecuted(NoLeader | TimedOut), Some(_)) => {
                (connection.ping, connection.is_renewing) = (connection.ping.or(ping), false);
                self.requests.on_ping(id, connection);
            }
            (Outcome::NotExecuted(NoLeader | TimedOut), None) => {
                self.requests.synchronize(id, None)
            }
            _ => self.close(id, Goodbye::Unavailable),
        }
    }

    pub(super) fn pong(&mut self, id: u64, pong: &ToClient) {
        if let Some(connection) = self.connections.get_mut(&id) {
            connection.is_renewing = false;
            self.requests.on_ping(id, connection);
            self.add_reply(id, pong);
        }
    }

    pub(super) fn set_lease(&mut self, id: u64, lease: Option<Index>) {
        if let Some(connection) = self.connections.get_mut(&id) {
            let old = core::mem::replace(&mut connection.lease, lease);
            // The client forgets them, too.
            connection.holdings.clear();
            self.replace_lease(id, old, lease);
        }
    }
}

const CALLS_PER_TURN: usize = 16;
