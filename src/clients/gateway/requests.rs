//! The requests that a gateway makes for its clients, which take turns.
//!
//! A ping is answered by a linearizable read that *starts after the ping has arrived*. One that is in progress
//! may have reached the leader earlier. The clients without a lease share one such read.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::connection::Connection;
use super::inbox::{Read, WaitingCall};
use super::room::{Pool, Reserved};
use crate::interface::{Demand, Input, Request, RequestKind, WaitsFor};
use crate::requests::FIRST_CLIENT_REQUEST;
use crate::types::{Index, RecentMap, RequestId};

#[derive(Debug)]
pub(super) struct Requests {
    pub(super) pending: RecentMap<RequestId, Purpose>,
    next_id: u64,
    /// Those of trusted clients, and those of limited ones.
    pub(super) turns: [Turns; 2],
    /// The calls of closed connections that may wait for a long time.
    pub(super) abandoned: Vec<RequestId>,
    pub(super) renewals: u64,
    /// The connections with a lease and a ping that waits.
    pub(super) renewers: VecDeque<u64>,
    /// The connections that wait for the next shared read, with their pings. Without one, they are resuming.
    pub(super) readers: Vec<(u64, Option<u64>)>,
    pub(super) is_reading: bool,
    /// The renewals that the group has confirmed in this step: the connection, the ping and the lease.
    pub(super) renewed: Vec<(u64, u64, Index)>,
}

#[derive(Debug, Default)]
pub(super) struct Turns {
    /// The number and the size of the pending calls, by what they wait for.
    calls: [(u64, u64); 3],
    /// The connections with calls that wait.
    pub(super) callers: VecDeque<u64>,
    /// The connections with confirmed reads that wait.
    pub(super) readers: VecDeque<u64>,
    pub(super) pool: Pool,
}

#[derive(Debug)]
pub(super) enum Purpose {
    Call { connection: u64, id: u64, demand: Demand, kind: CallKind, is_limited: bool },
    Cancellation,
    Renewal { connection: u64, ping: u64, lease: Index },
    SharedRead(Vec<(u64, Option<u64>)>),
}

/// What the gateway has to do when the node answers a call.
#[derive(Debug)]
pub(super) enum CallKind {
    Plain,
    OpensLease,
    Pop(Reserved),
    Read(Box<Read>),
}

impl Requests {
    pub(super) fn new() -> Self {
        let (turns, renewals, renewers, readers, is_reading, renewed) = Default::default();
        let (pending, next_id, abandoned) = (RecentMap::new(), FIRST_CLIENT_REQUEST, Vec::new());
        Self {
            pending,
            next_id,
            turns,
            abandoned,
            renewals,
            renewers,
            readers,
            is_reading,
            renewed,
        }
    }

    /// Returns the number and the size of the pending requests.
    pub(super) fn usage(&self) -> (u64, u64) {
        let bytes: u64 = self.turns.iter().flat_map(|it| it.calls).map(|(_, bytes)| bytes).sum();
        (self.pending.len() as u64, bytes + RENEWAL_BYTES * self.renewals)
    }

    pub(super) fn has_work(&self) -> bool {
        self.may_call(false)
            || self.may_call(true)
            || self.may_renew()
            || self.may_read()
            || !self.abandoned.is_empty()
            || self.turns.iter().any(|turns| !turns.readers.is_empty() || turns.pool.has_work())
    }

    pub(super) fn turns_of(&mut self, connection: &Connection) -> &mut Turns {
        &mut self.turns[usize::from(connection.rights.is_some())]
    }

    pub(super) fn pool_of(&mut self, connection: &Connection) -> &mut Pool {
        &mut self.turns_of(connection).pool
    }

    /// Gives the connections that wait for room another turn, if they may have room now.
    pub(super) fn resume_waiting(&mut self) {
        for Turns { callers, readers, pool, .. } in &mut self.turns {
            if core::mem::take(&mut pool.has_changed) {
                callers.extend(pool.poppers.drain(..));
                readers.extend(pool.readers.drain(..));
            }
        }
    }

    pub(super) fn enqueue(&mut self, id: u64, connection: &mut Connection, call: WaitingCall) {
        let turns = self.turns_of(connection);
        let inbox = &mut connection.inbox;
        inbox.bytes += call.request.demand().bytes;
        if inbox.calls.is_empty() {
            turns.callers.push_back(id);
        }

        // A renewal must not wait behind a pop that has no room.
        if matches!(&*call.request.kind, RequestKind::Read(query) if query.renews().is_some()) {
            turns.pool.has_changed |= !inbox.calls.is_empty();
            inbox.calls.push_front(call);
        } else {
            inbox.calls.push_back(call);
        }
    }

    pub(super) fn take_turn(&mut self, id: u64, is_limited: bool) {
        self.turns[usize::from(is_limited)].callers.push_back(id);
    }

    pub(super) fn synchronize(&mut self, id: u64, ping: Option<u64>) {
        self.readers.push((id, ping));
    }

    /// Lets the ping of a connection wait for its turn, unless an earlier one is not answered yet.
    pub(super) fn on_ping(&mut self, id: u64, connection: &mut Connection) {
        if connection.is_renewing || connection.ping.is_none() {
            return;
        }
        connection.is_renewing = true;
        match connection.lease {
            Some(_) => self.renewers.push_back(id),
            None => self.synchronize(id, connection.ping.take()),
        }
    }

    pub(super) fn may_call(&self, is_limited: bool) -> bool {
        !self.turns[usize::from(is_limited)].callers.is_empty() && self.has_room(None, is_limited)
    }

    /// Limited clients have their own room, which is half as large.
    pub(super) fn has_room(&self, waits_for: Option<WaitsFor>, is_limited: bool) -> bool {
        let party = waits_for.unwrap_or(WaitsFor::Group) as usize;
        let (calls, bytes) = self.turns[usize::from(is_limited)].calls[party];
        calls < MAX_CALLS >> u8::from(is_limited) && bytes < MAX_CALL_BYTES >> u8::from(is_limited)
    }

    pub(super) fn calls_like(&mut self, demand: &Demand, is_limited: bool) -> &mut (u64, u64) {
        &mut self.turns[usize::from(is_limited)].calls
            [demand.waits_for.unwrap_or(WaitsFor::Group) as usize]
    }

    pub(super) fn may_renew(&self) -> bool {
        !self.renewers.is_empty() && self.renewals < MAX_RENEWALS
    }

    pub(super) fn may_read(&self) -> bool {
        !self.readers.is_empty() && !self.is_reading
    }

    pub(super) fn make(&mut self, request: Request, purpose: Purpose) -> Input {
        let id = RequestId::new(self.next_id);
        self.next_id += 1;
        self.pending.insert(id, purpose);
        Input::Request(id, request)
    }
}

/// The most pending calls that wait for the same party, and their size.
const MAX_CALLS: u64 = 1024;
const MAX_CALL_BYTES: u64 = 8 << 20;

const MAX_RENEWALS: u64 = 512;

/// More than a renewal counts against the limits of the node.
const RENEWAL_BYTES: u64 = 16;
