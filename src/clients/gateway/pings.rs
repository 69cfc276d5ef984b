//! Answers pings, and confirms resuming connections. Both need a linearizable read.
//!
//! The read for a client with a lease renews that lease. All other connections share one read.

use core::mem::take;

use super::Gateway;
use super::connection::{Stage, Turn};
use super::pending::{Purpose, Reader, Renewal};
use crate::clients::ids::{ConnectionId, PingId};
use crate::commands::{Answer, AnswerData, CLIENT_LEASES, Query};
use crate::interface::{Input, NotExecuted, Outcome, Request};
use crate::node::Serving;
use crate::protocol::{Goodbye, ToClient};
use crate::types::{Index, Lease, Ticks};

impl Gateway {
    pub(super) fn make_renewals(&mut self, add: &mut dyn FnMut(Input)) {
        while self.calls.may_renew()
            && let Some(id) = self.calls.renewers.pop_front()
        {
            let Some(connection) = self.connections.get_mut(&id) else { continue };
            let ping = connection.ping.take();

            if let Some(lease) = connection.lease
                && let Some(ping) = ping
            {
                let query = Query::Lease { name: CLIENT_LEASES, lease: Lease::of_client(lease) };
                let renewal = Renewal { connection: id, ping, lease };
                add(self.calls.make(Request::read(query), Purpose::Renewal(renewal)));
            } else {
                self.calls.synchronize(id, ping);
            }
        }
    }

    pub(super) fn make_shared_read(&mut self, add: &mut dyn FnMut(Input)) {
        if self.calls.may_read() {
            let readers = take(&mut self.calls.readers);
            add(self.calls.make(Request::read(Query::Nothing), Purpose::SharedRead(readers)));
        }
    }

    pub(super) fn on_renewal_answered(&mut self, renewal: Renewal, outcome: &Outcome) {
        if matches!(outcome, Outcome::Done { answer: Answer(AnswerData::Flag(true)), .. }) {
            // The pong has the time of the lease, which only the node can provide.
            self.calls.renewed.push(renewal);
        } else {
            let reader = Reader { connection: renewal.connection, ping: Some(renewal.ping) };
            self.on_read(reader, outcome);
        }
    }

    /// Handles the result of a read that has renewed no lease.
    pub(super) fn on_read(&mut self, reader: Reader, outcome: &Outcome) {
        use NotExecuted::{NoLeader, TimedOut};

        let id = reader.connection;
        let Some(connection) = self.connections.get_mut(&id) else { return };
        match (outcome, reader.ping) {
            (Outcome::Done { .. }, Some(ping)) => self.pong(id, ping, None),
            (Outcome::Done { .. }, None) => {
                connection.stage = Stage::Resuming;
                self.wake(id, Turn::AtOnce);
            }
            (Outcome::NotExecuted(NoLeader | TimedOut), Some(ping)) => {
                // The next attempt is for a newer ping, if one has arrived.
                connection.ping.get_or_insert(ping);
                connection.is_renewing = false;
                self.calls.on_ping(id, connection);
            }
            (Outcome::NotExecuted(NoLeader | TimedOut), None) => {
                self.calls.synchronize(id, None);
            }
            _ => self.close(id, Goodbye::Unavailable),
        }
    }

    /// Adds the pongs for the renewals that the group has confirmed in this step.
    pub(super) fn report_renewals(&mut self, node: &Serving<'_>) {
        for Renewal { connection, ping, lease } in take(&mut self.calls.renewed) {
            // This gateway's own time may be longer than that of the lease.
            let time = node.state.time_of(Lease::of_client(lease));
            self.pong(connection, ping, time.map(|time| (lease, time)));
        }
    }

    fn pong(&mut self, id: ConnectionId, ping: PingId, renewed: Option<(Index, Ticks)>) {
        let early = self.encode(&ToClient::EarlyPong(ping.0, renewed));
        let Some(connection) = self.connections.get_mut(&id) else { return };
        connection.is_renewing = false;
        self.calls.on_ping(id, connection);

        if connection.link.is_extended() {
            connection.link.early_pong = Some(early);
            if connection.link.sender.has_waiting() {
                self.due.push_back(id);
            }
        }
        self.add_reply(id, &ToClient::Pong(ping.0, renewed));
    }
}
