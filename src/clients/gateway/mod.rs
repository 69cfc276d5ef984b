//! The state machine that serves clients beside the node of a member.
//!
//! `receive.rs` handles the frames of clients, `calls.rs` makes their requests, `routes.rs` finds the
//! followers of a change, and `updates.rs` decides what a connection gets, and when. `limited.rs` and `users.rs`
//! restrict limited clients. `reads.rs`, `pops.rs` and `results.rs` keep results within the memory that `room.rs` counts.

mod calls;
mod connection;
mod contents;
mod inbox;
mod limited;
mod pops;
mod reads;
mod receive;
mod requests;
mod results;
mod room;
mod routes;
mod updates;
mod users;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use self::connection::{Connection, Stage, Turn};
use self::requests::Requests;
use self::routes::Routes;
use self::users::Users;
use super::limits::ticks;
use super::rights::Rights;
use crate::config::Config;
use crate::interface::{Input, Membership};
use crate::node::Node;
use crate::protocol::{Goodbye, ToClient, Wire};
use crate::requests::FIRST_CLIENT_REQUEST;
use crate::types::{Bytes, Index, Name, RequestId, Shape, SortedMap, SortedSet, Ticks};

/// Serves the [`Client`](super::Client)s of one member. It owns no node, and is called around the steps of one:
///
/// 1. Pass what has arrived from clients to [`accept`](Gateway::accept).
/// 2. Add its [`requests`](Gateway::requests) to the inputs of the node, and step the node.
/// 3. Pass each output of the node to [`observe`](Gateway::observe).
/// 4. Call [`flush`](Gateway::flush), and carry out its outputs.
///
/// Its requests have ids from 2⁶³ on. The other requests of the node must have lower ones.
#[derive(Debug)]
pub struct Gateway {
    settings: GatewaySettings,
    tick: Duration,
    request_timeout: Ticks,
    max_entry_bytes: u64,
    connections: SortedMap<u64, Box<Connection>>,
    /// The connections that are not admitted, by their age.
    anonymous: SortedSet<(Duration, u64)>,
    /// The tokens that wait for their check, and the number of checks in progress.
    tokens: (VecDeque<(u64, String)>, usize),
    /// The connections by their leases.
    owners: SortedMap<Index, u64>,
    users: Users,
    /// The frames of limited clients, whose checks need the node.
    unchecked: Vec<(u64, Bytes)>,
    /// The users that were disconnected while a check of a token may have been in progress, and when.
    revoked: VecDeque<(String, Duration)>,
    /// The time of the last input or flush.
    now: Duration,
    routes: Routes,
    requests: Requests,
    /// The connections that get a frame at once.
    due: VecDeque<u64>,
    /// Those that only have changes, and when they get them.
    batch: (Vec<u64>, Duration),
    next_sweep: Duration,
    /// Whether the node has halted or was removed.
    is_unavailable: bool,
    /// The format version of the group.
    version: u8,
    outputs: Vec<GatewayOutput>,
    status: GatewayStatus,
    buffer: Vec<u8>,
    /// The shapes of the last call, whose memory the next one can mostly share.
    shapes: Arc<[(Name, Shape)]>,
}

/// The limits of a [`Gateway`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct GatewaySettings {
    /// How long a silent client keeps what it owns. A client pings five times in this time, and is certain of its
    /// locks for about half of it. Default: 15 s.
    pub lease_time: Duration,
    /// The most connections. Default: 20,000.
    pub max_clients: usize,
    /// A client is disconnected when more bytes wait for it. It then reconnects. Default: 64 MiB.
    pub max_waiting_bytes: u64,
    /// The same for all clients together. The one that is furthest behind is disconnected. Default: 256 MiB.
    pub max_total_waiting_bytes: u64,
}

/// An input of a [`Gateway`]. The adapter gives each connection a new number.
#[derive(Debug)]
#[non_exhaustive]
pub enum GatewayInput {
    /// A client has connected.
    Opened(u64),
    /// A frame has arrived.
    Received(u64, Bytes),
    /// The last frame was written. Until then, the gateway only sends the reason of a [`Close`](GatewayOutput::Close).
    Sent(u64),
    /// The connection has ended.
    Closed(u64),
    /// The result of [`Authenticate`](GatewayOutput::Authenticate): the rights, or `None` to refuse the token.
    Authenticated(u64, Option<Rights>),
    /// Close the connections of this user. Its clients then present their tokens again.
    Disconnect(String),
}

/// An output of a [`Gateway`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum GatewayOutput {
    /// Send this frame, and return [`Sent`](GatewayInput::Sent).
    Send(u64, Bytes),
    /// Close the connection. Give the frames that are not written yet a moment, since the last one has the reason.
    Close(u64, Goodbye),
    /// Check this token. Always return [`Authenticated`](GatewayInput::Authenticated), also if the connection ends.
    Authenticate(u64, String),
}

/// The load of a [`Gateway`], and counts since its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct GatewayStatus {
    /// The open connections.
    pub clients: u64,
    /// Those that have a lease.
    pub leases: u64,
    /// The collections and prefixes that they follow.
    pub follows: u64,
    /// The memory of what waits to be sent to them.
    pub waiting_bytes: u64,
    /// The calls that have arrived.
    pub calls: u64,
    /// How often a client has got the contents again, because it had missed too much.
    pub reloads: u64,
    /// How often a client was disconnected because it read too slowly.
    pub too_slow: u64,
    /// How often a token was refused.
    pub unauthorized: u64,
    /// How often a call or a connection of a limited client was denied.
    pub denied: u64,
}

impl Default for GatewaySettings {
    fn default() -> Self {
        Self {
            lease_time: Duration::from_secs(15),
            max_clients: 20_000,
            max_waiting_bytes: 64 << 20,
            max_total_waiting_bytes: 256 << 20,
        }
    }
}

impl Gateway {
    /// Creates the gateway of a node with this configuration and this length of a tick.
    ///
    /// Let the node [keep a history](Node::keep_history). Otherwise a client that has missed a change gets all
    /// contents again.
    pub fn new(mut settings: GatewaySettings, config: &Config, tick: Duration) -> Self {
        // A shorter lease would end during an election.
        let shortest =
            super::limits::duration(config.election_timeout, tick).saturating_mul(SHORTEST_LEASE);
        settings.lease_time = settings.lease_time.min(LONGEST_LEASE).max(shortest);
        Self {
            settings,
            tick,
            request_timeout: config.request_timeout,
            max_entry_bytes: config.max_entry_bytes,
            connections: SortedMap::new(),
            anonymous: SortedSet::new(),
            tokens: Default::default(),
            owners: SortedMap::new(),
            users: Users::default(),
            unchecked: Vec::new(),
            revoked: VecDeque::new(),
            now: Duration::ZERO,
            routes: Routes::default(),
            requests: Requests::new(),
            due: VecDeque::new(),
            batch: Default::default(),
            next_sweep: Duration::ZERO,
            is_unavailable: false,
            version: 0,
            outputs: Vec::new(),
            status: GatewayStatus::default(),
            buffer: Vec::new(),
            shapes: Arc::default(),
        }
    }

    /// Processes an input at the time `now`, which must never decrease. Accepts any input.
    pub fn accept(&mut self, now: Duration, input: GatewayInput) {
        self.now = now;
        match input {
            GatewayInput::Opened(id) => self.on_opened(now, id),
            GatewayInput::Received(id, frame) => match self.connections.get(&id) {
                Some(it) if it.rights.is_some() => self.unchecked.push((id, frame)),
                _ => self.receive(id, &frame, None),
            },
            GatewayInput::Sent(id) => self.on_sent(id),
            GatewayInput::Closed(id) => drop(self.remove(id)),
            GatewayInput::Authenticated(id, rights) => self.on_authenticated(id, rights),
            GatewayInput::Disconnect(user) => {
                self.close_where(Goodbye::Expired, &|it| {
                    it.user.as_ref().is_some_and(|it| *it.0 == *user.as_bytes())
                });
                self.revoked.retain(|(_, at)| now < *at + 2 * GREETING_TIME);
                self.revoked.push_back((user, now));
            }
        }
    }

    /// Adds the requests of clients to the inputs of the next step of the node.
    pub fn requests(&mut self, node: &mut Node, add: &mut dyn FnMut(Input)) {
        let serving = node.serving();
        for (id, frame) in core::mem::take(&mut self.unchecked) {
            self.receive(id, &frame, Some(&serving));
        }
        self.make_requests(&serving, add);
        let (requests, bytes) = self.requests.usage();
        node.reserve_for_clients(requests, bytes);
    }

    /// Adds the outputs after a step of the node. Returns the time of the next call without inputs.
    pub fn flush(
        &mut self,
        now: Duration,
        node: &mut Node,
        outputs: &mut Vec<GatewayOutput>,
    ) -> Duration {
        self.now = now;
        self.route_changes(node);
        if self.next_sweep <= now {
            self.sweep(now, node);
        }
        self.check_tokens();
        let serving = node.serving();
        self.serve_reads(&serving);
        self.send_updates(now, &serving);
        outputs.append(&mut self.outputs);
        if !self.due.is_empty() || self.requests.has_work() || !self.unchecked.is_empty() {
            return now;
        }
        let sweep =
            if self.connections.is_empty() && self.users.is_empty() && self.requests.usage().0 == 0
            {
                Duration::MAX
            } else {
                self.next_sweep
            };
        if self.batch.0.is_empty() { sweep } else { sweep.min(self.batch.1) }
    }

    /// Returns whether a request with this id may be that of a gateway.
    pub fn owns(id: RequestId) -> bool {
        id.get() >= FIRST_CLIENT_REQUEST
    }

    /// Closes all connections, for example because the node stops.
    pub fn close_all(&mut self, outputs: &mut Vec<GatewayOutput>) {
        self.close_where(Goodbye::Unavailable, &|_| true);
        outputs.append(&mut self.outputs);
    }

    /// Returns the load and the counts.
    pub fn status(&self) -> GatewayStatus {
        let (clients, leases) = (self.connections.len() as u64, self.owners.len() as u64);
        GatewayStatus { clients, leases, follows: self.routes.len(), ..self.status }
    }

    fn lease_ticks(&self) -> Ticks {
        ticks(self.settings.lease_time, self.tick)
    }

    /// Closes the connections that are silent, or that this node cannot serve.
    fn sweep(&mut self, now: Duration, node: &Node) {
        self.next_sweep = now + SWEEP_INTERVAL;
        let status = node.status();
        self.is_unavailable = status.halted
            || matches!(status.membership, Membership::Removed | Membership::OutOfService);
        if self.is_unavailable {
            self.close_where(Goodbye::Unavailable, &|_| true);
        }
        self.find_abandoned_calls();
        for (_, connection) in self.connections.iter_mut() {
            connection.pop_estimate /= 2;
        }
        for turns in &mut self.requests.turns {
            // A waiting pop may have timed out.
            turns.pool.has_changed = true;
            debug_assert!(!self.connections.is_empty() || turns.pool.is_empty());
        }
        self.close_where(Goodbye::Expired, &|it| {
            it.user.as_ref().is_some_and(|(_, end)| *end <= now)
        });
        self.users.sweep(now);
        self.tokens.0.retain(|(id, _)| self.connections.contains_key(id));
        let limit = self.settings.lease_time;
        // A browser delays the timers of a hidden page, but not its frames. An update makes it ping.
        let silent = self
            .connections
            .iter()
            .filter(|(_, it)| it.stage == Stage::Open && it.sealed_at + limit / 4 < now);
        for id in silent.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.wake(id, Turn::WithBatch);
        }
        self.close_where(Goodbye::TooSlow, &|it| {
            // Contents keep an old version of their collection in memory.
            let since = it
                .writing_since
                .map(|since| if it.rights.is_some() { it.sealed_at } else { since });
            since.is_some_and(|since| since + limit < now)
        });
        self.close_where(Goodbye::TimedOut, &|it| {
            it.heard_at + if it.stage < Stage::Welcomed { GREETING_TIME } else { limit } < now
        });
    }

    fn close_where(&mut self, reason: Goodbye, is_closed: &dyn Fn(&Connection) -> bool) {
        let closed = self.connections.iter().filter(|(_, it)| is_closed(it)).map(|(id, _)| *id);
        for id in closed.collect::<Vec<_>>() {
            self.close(id, reason.clone());
        }
    }

    fn close(&mut self, id: u64, reason: Goodbye) {
        if self.remove(id).is_none() {
            return;
        }
        self.status.too_slow += u64::from(reason == Goodbye::TooSlow);
        self.status.denied += u64::from(matches!(reason, Goodbye::Denied(_)));
        let frame = self.encode(&ToClient::Bye(reason.clone()));
        self.outputs.push(GatewayOutput::Send(id, frame));
        self.outputs.push(GatewayOutput::Close(id, reason));
    }

    /// The lists of waiting connections may keep its number.
    fn remove(&mut self, id: u64) -> Option<Box<Connection>> {
        let mut connection = self.connections.remove(&id)?;
        let pool = self.requests.pool_of(&connection);
        connection.room.on_closed(pool);
        self.anonymous.remove(&(connection.heard_at, id));
        connection.follows.iter().for_each(|follow| self.routes.remove(follow, id));
        self.replace_lease(id, connection.lease, None);
        connection.rights.iter().for_each(|it| self.users.leave(&it.user));
        self.status.waiting_bytes -= connection.queue.share();
        Some(connection)
    }

    fn replace_lease(&mut self, id: u64, old: Option<Index>, new: Option<Index>) {
        // The client may have a later connection to this gateway.
        if let Some(old) = old.filter(|old| self.owners.get(old) == Some(&id)) {
            self.owners.remove(&old);
        }
        if let Some(new) = new {
            self.owners.insert(new, id);
        }
    }

    fn encode(&mut self, message: &ToClient) -> Bytes {
        self.buffer.clear();
        message.put(&mut self.buffer);
        Bytes::copy_from(&self.buffer)
    }
}

const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// The time for a client to present its token, and for the program to check it.
const GREETING_TIME: Duration = Duration::from_secs(5);

/// In election timeouts.
const SHORTEST_LEASE: u32 = 5;
const LONGEST_LEASE: Duration = Duration::from_secs(24 * 60 * 60);
