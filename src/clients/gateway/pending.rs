//! The requests that a gateway makes for its clients, which take turns.
//!
//! A ping is answered by a linearizable read that *starts after the ping has arrived*. One that is in progress
//! may have reached the leader earlier. The clients without a lease share one such read.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::access::Tier;
use super::connection::{Connection, Stage};
use super::inbox::{Read, WaitingCall};
use super::room::{Pool, Reserved};
use crate::calls::FIRST_CLIENT_REQUEST;
use crate::clients::ids::{CallId, ConnectionId, PingId};
use crate::interface::{Demand, Input, Request, RequestKind, WaitsFor};
use crate::types::{Index, Name, RecentMap, RequestId};

#[derive(Debug)]
pub(super) struct GatewayCalls {
    pub(super) pending: RecentMap<RequestId, Purpose>,
    next_id: u64,
    trusted: Turns,
    limited: Turns,
    /// The calls of closed connections that may wait for a long time.
    pub(super) abandoned: Vec<RequestId>,
    /// The number of pending renewals.
    pub(super) renewals: u64,
    /// The connections with a lease and a ping that waits.
    pub(super) renewers: VecDeque<ConnectionId>,
    /// The connections that wait for the next shared read.
    pub(super) readers: Vec<Reader>,
    /// Whether a shared read is pending.
    pub(super) is_reading: bool,
    /// The renewals that the group has confirmed in this step.
    pub(super) renewed: Vec<Renewal>,
}

/// The calls of one [`Tier`].
#[derive(Debug, Default)]
pub(super) struct Turns {
    pub(super) loads: Loads,
    /// The connections with calls that wait.
    pub(super) callers: VecDeque<ConnectionId>,
    /// The connections with confirmed reads that wait.
    pub(super) readers: VecDeque<ConnectionId>,
    pub(super) pool: Pool,
}

/// The pending calls, by what they wait for.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Loads {
    group: Load,
    external_store: Load,
    subscribers: Load,
}

/// A number of pending requests, and their size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Load {
    pub(super) requests: u64,
    pub(super) bytes: u64,
}

#[derive(Debug)]
pub(super) enum Purpose {
    Call(PendingCall),
    Cancellation,
    /// Begins to relay this emitter. Without one, it ends a relay.
    Subscription(Option<Name>),
    Renewal(Renewal),
    SharedRead(Vec<Reader>),
}

#[derive(Debug)]
pub(super) struct PendingCall {
    pub(super) connection: ConnectionId,
    pub(super) id: CallId,
    pub(super) demand: Demand,
    pub(super) kind: CallKind,
    pub(super) tier: Tier,
}

/// What the gateway has to do when the node answers a call.
#[derive(Debug)]
pub(super) enum CallKind {
    Plain,
    OpensLease,
    Pop(Reserved),
    Read(Box<Read>),
    RemoteRead(Name),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Renewal {
    pub(super) connection: ConnectionId,
    pub(super) ping: PingId,
    pub(super) lease: Index,
}

/// A connection that waits for a linearizable read.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reader {
    pub(super) connection: ConnectionId,
    /// The ping that the read answers. Without one, the connection is resuming.
    pub(super) ping: Option<PingId>,
}

impl GatewayCalls {
    pub(super) fn new() -> Self {
        Self {
            pending: RecentMap::new(),
            next_id: FIRST_CLIENT_REQUEST,
            trusted: Turns::default(),
            limited: Turns::default(),
            abandoned: Vec::new(),
            renewals: 0,
            renewers: VecDeque::new(),
            readers: Vec::new(),
            is_reading: false,
            renewed: Vec::new(),
        }
    }

    /// Returns what the pending requests take of the limits of the node.
    pub(super) fn load(&self) -> Load {
        let call_bytes = self.trusted.loads.bytes() + self.limited.loads.bytes();
        Load {
            requests: self.pending.len() as u64,
            bytes: call_bytes + RENEWAL_BYTES * self.renewals,
        }
    }

    pub(super) fn has_work(&self) -> bool {
        self.has_work_for(Tier::Trusted)
            || self.has_work_for(Tier::Limited)
            || self.may_renew()
            || self.may_read()
            || !self.abandoned.is_empty()
    }

    pub(super) fn turns(&self, tier: Tier) -> &Turns {
        match tier {
            Tier::Trusted => &self.trusted,
            Tier::Limited => &self.limited,
        }
    }

    pub(super) fn turns_mut(&mut self, tier: Tier) -> &mut Turns {
        match tier {
            Tier::Trusted => &mut self.trusted,
            Tier::Limited => &mut self.limited,
        }
    }

    pub(super) fn turns_of(&mut self, connection: &Connection) -> &mut Turns {
        self.turns_mut(connection.access.tier())
    }

    pub(super) fn pool_of(&mut self, connection: &Connection) -> &mut Pool {
        &mut self.turns_of(connection).pool
    }

    /// Gives the connections that wait for room another turn, if they may have room now.
    pub(super) fn resume_waiting(&mut self) {
        for tier in Tier::ALL {
            let Turns { callers, readers, pool, .. } = self.turns_mut(tier);
            if pool.has_changed {
                pool.has_changed = false;
                callers.extend(pool.poppers.drain(..));
                readers.extend(pool.readers.drain(..));
            }
        }
    }

    /// Lets a call wait for the turn of its connection.
    pub(super) fn enqueue(
        &mut self,
        id: ConnectionId,
        connection: &mut Connection,
        call: WaitingCall,
    ) {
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

    /// Lets a connection wait for the next shared read.
    pub(super) fn synchronize(&mut self, connection: ConnectionId, ping: Option<PingId>) {
        self.readers.push(Reader { connection, ping });
    }

    /// Lets the ping of a connection wait for its turn, unless an earlier one is not answered yet.
    pub(super) fn on_ping(&mut self, id: ConnectionId, connection: &mut Connection) {
        if connection.is_renewing || connection.ping.is_none() {
            return;
        }
        // Until its first update is sealed, a limited client may have named any lease.
        if connection.stage < Stage::Open
            && connection.lease.is_some()
            && connection.access.limited().is_some()
        {
            return;
        }

        connection.is_renewing = true;
        match connection.lease {
            Some(_) => self.renewers.push_back(id),
            None => self.synchronize(id, connection.ping.take()),
        }
    }

    pub(super) fn may_call(&self, tier: Tier) -> bool {
        !self.turns(tier).callers.is_empty() && self.has_room(Some(WaitsFor::Group), tier)
    }

    pub(super) fn has_room(&self, waits_for: Option<WaitsFor>, tier: Tier) -> bool {
        let load = self.turns(tier).loads.of(waits_for);
        let limit = match tier {
            Tier::Trusted => MAX_TRUSTED_LOAD,
            Tier::Limited => MAX_LIMITED_LOAD,
        };
        load.requests < limit.requests && load.bytes < limit.bytes
    }

    pub(super) fn may_renew(&self) -> bool {
        !self.renewers.is_empty() && self.renewals < MAX_RENEWALS
    }

    pub(super) fn may_read(&self) -> bool {
        !self.readers.is_empty() && !self.is_reading
    }

    /// Counts a request as pending, and returns the input for the node.
    pub(super) fn make(&mut self, request: Request, purpose: Purpose) -> Input {
        match &purpose {
            Purpose::Call(call) => self.turns_mut(call.tier).loads.add(&call.demand),
            Purpose::Cancellation | Purpose::Subscription(_) => {}
            Purpose::Renewal(_) => self.renewals += 1,
            Purpose::SharedRead(_) => {
                debug_assert!(!self.is_reading, "one shared read is pending at a time");
                self.is_reading = true;
            }
        }

        let id = RequestId::new(self.next_id);
        self.next_id += 1;
        self.pending.insert(id, purpose);
        Input::Request(id, request)
    }

    /// Ends a request that the node has answered. Returns `None` if the gateway has not made it.
    pub(super) fn finish(&mut self, id: RequestId) -> Option<Purpose> {
        let purpose = self.pending.remove(&id)?;
        match &purpose {
            Purpose::Call(call) => self.turns_mut(call.tier).loads.remove(&call.demand),
            Purpose::Cancellation | Purpose::Subscription(_) => {}
            Purpose::Renewal(_) => self.renewals -= 1,
            Purpose::SharedRead(_) => self.is_reading = false,
        }
        Some(purpose)
    }

    fn has_work_for(&self, tier: Tier) -> bool {
        let turns = self.turns(tier);
        self.may_call(tier) || !turns.readers.is_empty() || turns.pool.has_work()
    }
}

impl Loads {
    pub(super) fn add(&mut self, demand: &Demand) {
        let load = self.of_mut(demand.waits_for);
        load.requests += 1;
        load.bytes += demand.bytes;
    }

    fn remove(&mut self, demand: &Demand) {
        let load = self.of_mut(demand.waits_for);
        load.requests -= 1;
        load.bytes -= demand.bytes;
    }

    fn bytes(&self) -> u64 {
        self.group.bytes + self.external_store.bytes + self.subscribers.bytes
    }

    fn of(&self, waits_for: Option<WaitsFor>) -> Load {
        match waits_for {
            None | Some(WaitsFor::Group) => self.group,
            Some(WaitsFor::ExternalStore) => self.external_store,
            Some(WaitsFor::Subscribers) => self.subscribers,
        }
    }

    fn of_mut(&mut self, waits_for: Option<WaitsFor>) -> &mut Load {
        match waits_for {
            None | Some(WaitsFor::Group) => &mut self.group,
            Some(WaitsFor::ExternalStore) => &mut self.external_store,
            Some(WaitsFor::Subscribers) => &mut self.subscribers,
        }
    }
}

/// The most pending calls that wait for the same party.
const MAX_TRUSTED_LOAD: Load = Load { requests: 1024, bytes: 8 << 20 };
const MAX_LIMITED_LOAD: Load = Load { requests: 512, bytes: 4 << 20 };

const MAX_RENEWALS: u64 = 512;

/// More than a renewal counts against the limits of the node.
pub(super) const RENEWAL_BYTES: u64 = 16;
