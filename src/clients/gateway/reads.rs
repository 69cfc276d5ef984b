//! Answers the reads of clients that return values, within a budget for each step.
//!
//! The node only confirms such a read: it replies once it has applied everything that was committed before. Any later
//! state is as linearizable, so the gateway reads the values when the connection has its turn. It copies them only
//! after it has checked their size.
//!
//! Pings, renewals and the reads of the member's own program never come here.

use alloc::boxed::Box;
use core::mem::replace;

use super::Gateway;
use super::access::Tier;
use super::inbox::Read;
use crate::clients::ids::{CallId, ConnectionId};
use crate::commands::Query;
use crate::interface::{ExpectedTypes, Outcome, Request, RequestKind};
use crate::node::Serving;

impl Read {
    /// Takes the query out of a request that returns values. The rest of the request confirms the read.
    pub(super) fn take_from(id: CallId, request: &mut Request) -> Option<Box<Self>> {
        let RequestKind::Read(query) = &mut *request.kind else { return None };
        if !query.returns_values() {
            return None;
        }

        let shape = match replace(&mut request.types, ExpectedTypes::OfHandle(None)) {
            ExpectedTypes::Stated(shapes) => shapes.first().map(|(_, shape)| shape.clone()),
            ExpectedTypes::OfHandle(_) | ExpectedTypes::OfCollections(_) => None,
        };
        Some(Box::new(Self { id, query: replace(query, Query::Nothing), shape, needed_bytes: 0 }))
    }

    /// Returns an outcome that shares the memory of the state.
    fn outcome(&self, node: &Serving<'_>) -> Outcome {
        let index = node.applied;
        let checked =
            |answer| node.state.check_read(&self.query, self.shape.as_ref()).map(|()| answer);
        match node.state.query_in_place(&self.query).and_then(checked) {
            Ok(answer) => Outcome::Done { index, answer },
            Err(reason) => Outcome::Refused { index, reason },
        }
    }
}

impl Gateway {
    pub(super) fn on_read_confirmed(&mut self, id: ConnectionId, read: Read) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        connection.inbox.bytes += read.query.size();
        connection.inbox.reads.push_back(read);

        // With earlier reads, it already waits for its turn or for room.
        if connection.inbox.reads.len() == 1 {
            self.calls.turns_of(connection).readers.push_back(id);
        }
    }

    /// Answers one read of each connection in turn. Trusted and limited clients have separate budgets.
    pub(super) fn serve_reads(&mut self, node: &Serving<'_>) {
        for tier in Tier::ALL {
            let end = self.work.total() + STEP_BUDGET;
            while self.work.total() < end
                && let Some(id) = self.calls.turns_mut(tier).readers.pop_front()
            {
                self.serve_read(id, node);
            }
        }
    }

    /// Answers the next read of a connection, or lets it wait for room.
    fn serve_read(&mut self, id: ConnectionId, node: &Serving<'_>) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let Some(mut read) = connection.inbox.reads.pop_front() else { return };
        let turns = self.calls.turns_of(connection);
        // A read that still lacks room does not find its entries again.
        if !turns.pool.admits(read.needed_bytes, self.settings.max_total_waiting_bytes) {
            connection.inbox.reads.push_front(read);
            turns.pool.readers.push(id);
            return;
        }

        let outcome = read.outcome(node);
        self.work.entries += 1;
        self.work.bytes += read.query.size();

        if let Outcome::Done { answer, .. } = &outcome {
            self.work.entries += answer.items();

            let bytes = answer.size();
            let may_succeed = bytes <= connection.max_result_bytes(self.settings.max_waiting_bytes);
            if may_succeed && !turns.pool.admits(bytes, self.settings.max_total_waiting_bytes) {
                read.needed_bytes = bytes;
                connection.inbox.reads.push_front(read);
                turns.pool.readers.push(id);
                return;
            }
        }

        connection.inbox.bytes -= read.query.size();
        if connection.inbox.reads.is_empty() {
            connection.inbox.reads.shrink_to(SPARE_READS);
        } else {
            turns.readers.push_back(id);
        }

        if read.awaits_job(&outcome) {
            self.await_job(id, read);
            return;
        }

        let outcome = self.admit_read_result(id, read.id, read.query.collection(), outcome);
        if let Outcome::Done { answer, .. } = &outcome {
            self.work.bytes += answer.size();
        }
        self.reply(id, read.id, outcome);
    }
}

/// The work after which a step begins no further read.
const STEP_BUDGET: u64 = 4 << 20;

const SPARE_READS: usize = 4;
