//! Makes the requests of clients in turns, and passes on their results.

use core::mem::take;

use super::Gateway;
use super::connection::{Stage, Turn};
use super::limited::keeps_lease;
use super::requests::Purpose;
use crate::clients::limits::MAX_FRAME_BYTES;
use crate::commands::{Answer, AnswerData, CLIENT_LEASES, CollectionKind, Operation, Query};
use crate::interface::{
    Demand, Event, Input, NodeRequest, NotExecuted, Outcome, Output, Request, RequestKind, Unknown,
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
        self.make_calls(false, add);
        self.make_calls(true, add);
    }

    fn make_calls(&mut self, is_limited: bool, add: &mut dyn FnMut(Input)) {
        while self.requests.may_call(is_limited)
            && let Some(connection) =
                self.requests.turns[usize::from(is_limited)].callers.pop_front()
        {
            for _ in (0..CALLS_PER_TURN).take_while(|_| self.make_call(connection, is_limited, add))
            {
            }
            match self.connections.get_mut(&connection).map(|it| &mut it.inbox.0) {
                Some(inbox) if inbox.is_empty() => inbox.shrink_to(CALLS_PER_TURN),
                Some(_) => self.requests.take_turn(connection, is_limited),
                None => {}
            }
        }
    }

    /// Makes the next call of a connection. Returns whether to continue.
    fn make_call(&mut self, connection: u64, is_limited: bool, add: &mut dyn FnMut(Input)) -> bool {
        let Some((inbox, waiting)) = self.connections.get_mut(&connection).map(|it| &mut it.inbox)
        else {
            return false;
        };
        let Some((id, request)) = inbox.pop_front() else { return false };
        let demand = request.demand();
        *waiting -= demand.bytes;
        // If it waited for a store or a subscriber that does not respond, so would all other calls.
        if !self.requests.has_room(demand.waits_for, is_limited) {
            self.reply(connection, id, Outcome::NotExecuted(NotExecuted::Busy));
            return true;
        }
        let calls = self.requests.calls_like(&demand, is_limited);
        *calls = (calls.0 + 1, calls.1 + demand.bytes);
        let opens_lease = matches!(
            *request.kind,
            RequestKind::Command { operation: Operation::OpenClientLease(..), .. }
        );
        add(self
            .requests
            .make(request, Purpose::Call { connection, id, demand, opens_lease, is_limited }));
        self.requests.has_room(None, is_limited)
    }

    pub(super) fn find_abandoned_calls(&mut self) {
        for (id, purpose) in self.requests.pending.iter() {
            if let Purpose::Call { connection, demand, .. } = purpose
                && demand.waits_for != Some(WaitsFor::Group)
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
            Purpose::Call { connection, id, demand, opens_lease, is_limited } => {
                let calls = self.requests.calls_like(&demand, is_limited);
                *calls = (calls.0 - 1, calls.1 - demand.bytes);
                if opens_lease && let Some(opener) = self.connections.get_mut(&connection) {
                    opener.opens_lease = false;
                    if let Outcome::Done { index, .. } = reply.outcome {
                        self.set_lease(connection, Some(index));
                    }
                }
                let outcome = self.limit(connection, &demand, reply.outcome);
                self.reply(connection, id, outcome);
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

    /// Replaces a result that would end its connection. The client would only repeat the call.
    fn limit(&mut self, id: u64, demand: &Demand, outcome: Outcome) -> Outcome {
        let (Outcome::Done { answer, .. } | Outcome::Partial { answer, .. }) = &outcome else {
            return outcome;
        };
        let Some(connection) = self.connections.get(&id) else { return outcome };
        let most = connection.max_waiting_bytes(self.settings.max_waiting_bytes);
        let (bytes, limit, waiting) =
            (answer.size(), most.min(MAX_FRAME_BYTES as u64) / 2, connection.queue.bytes());
        connection.rights.iter().for_each(|it| self.users.get(&it.user).count(self.now, 0, bytes));
        let is_read = !demand.is_command && demand.waits_for != Some(WaitsFor::Subscribers);
        match (is_read, bytes > limit) {
            (false, true) => Outcome::Unknown(Unknown::ResultUnavailable),
            (true, true) => Outcome::NotExecuted(NotExecuted::TooLarge { bytes, limit }),
            (true, false) if bytes >= SMALL_RESULT && waiting + bytes > limit => {
                Outcome::NotExecuted(NotExecuted::Busy)
            }
            (_, false) => outcome,
        }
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

/// A smaller result takes little more room than a failure.
const SMALL_RESULT: u64 = 1 << 10;
