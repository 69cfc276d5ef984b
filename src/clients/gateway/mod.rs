//! The state machine that serves clients beside the node of a member.
//!
//! - A connection: `admission.rs` checks its token, and `rechecks.rs` does so again. `access.rs` has what it may do, and
//!   `sweep.rs` has its timeouts. `handshakes.rs` answers probes, and reports failed handshakes.
//! - From clients: `receive.rs` handles their frames, and `calls.rs` and `pings.rs` make their requests.
//! - To clients: `changes.rs`, `follows.rs`, `resuming.rs`, `holdings.rs` and `relays.rs` provide the data.
//!   `updates.rs` and `batch.rs` decide when it is sent.
//! - `limited.rs`, `backlog.rs`, `users.rs` and `memory.rs` restrict limited clients. `work.rs` counts what steps cost.
//! - `reads.rs`, `pops.rs` and `results.rs` keep results within the memory that `room.rs` counts.
//! - `pushers.rs` and `awaited.rs` serve the clients that push jobs, and await their results.
//! - `io.rs` has the inputs and outputs, `connection.rs` the state of one client, and `pending.rs` the gateway's
//!   requests.
//! - What waits: `tokens.rs` for their check, `arrivals.rs` to be decoded, `inbox.rs` to be passed on, and `queue.rs`
//!   to be sent. `link.rs` has what overtakes that queue. `gaps.rs` has the commands that later ones wait for.
//! - What a follow gets: `contents.rs` and `details.rs` read it, `search.rs` finds missed changes, and `edits.rs`
//!   edited holdings. `routes.rs` finds the connections that follow a key, and `relay_table.rs` the followed
//!   emitters.
//! - `price.rs` states what a call counts against its user. `reports.rs` and `notices.rs` report denials, and
//!   `sums.rs` checks the counters in debug builds.

mod access;
mod admission;
mod arrivals;
mod awaited;
mod backlog;
mod batch;
mod calls;
mod changes;
mod connection;
mod contents;
mod details;
mod edits;
mod follows;
mod gaps;
mod handshakes;
mod holdings;
mod inbox;
mod io;
mod limited;
mod link;
mod memory;
mod notices;
mod pending;
mod pings;
mod pops;
mod price;
mod pushers;
mod queue;
mod reads;
mod receive;
mod recheck_time;
mod rechecks;
mod relay_table;
mod relays;
mod reports;
mod results;
mod resuming;
mod room;
mod routes;
mod search;
#[cfg(debug_assertions)]
mod sums;
mod sweep;
mod tokens;
mod updates;
mod users;
mod work;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use self::arrivals::Arrivals;
use self::batch::Batch;
use self::connection::Connection;
use self::edits::RecentEdits;
use self::inbox::Awaited;
pub use self::io::{GatewayInput, GatewayOutput, ReadLimit};
pub use self::notices::Notice;
use self::notices::NoticeRate;
use self::pending::GatewayCalls;
use self::relay_table::RelayTable;
use self::routes::Routes;
use self::tokens::TokenChecks;
use self::users::Users;
use self::work::Work;
use super::ids::ConnectionId;
use super::limits::{duration, ticks};
use crate::calls::FIRST_CLIENT_REQUEST;
use crate::config::Config;
use crate::interface::{Input, Output};
use crate::node::Node;
use crate::protocol::{Goodbye, ToClient, Wire};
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
    connections: SortedMap<ConnectionId, Box<Connection>>,
    /// The open connections by the adapter's numbers. Pending work has the id, so it never reaches a later
    /// connection with the same number.
    ids: SortedMap<u64, ConnectionId>,
    last_id: ConnectionId,
    /// The connections that are not admitted, by the time at which they were opened.
    anonymous: SortedSet<(Duration, ConnectionId)>,
    tokens: TokenChecks,
    /// The connections by their leases.
    owners: SortedMap<Index, ConnectionId>,
    edits: RecentEdits,
    users: Users,
    arrivals: Arrivals,
    /// The time of the last input or flush.
    now: Duration,
    routes: Routes,
    calls: GatewayCalls,
    awaited: Awaited,
    /// The connections that have ended in this step, until their last calls have had a turn.
    ended: Vec<ConnectionId>,
    /// The connections that get a frame at once.
    due: VecDeque<ConnectionId>,
    /// The connections whose updates wait for their users to pay, by the end of that time.
    paused: SortedSet<(Duration, ConnectionId)>,
    /// The connections with a long search in the history.
    searchers: VecDeque<ConnectionId>,
    /// The connections whose contents are being copied.
    copiers: Vec<ConnectionId>,
    relays: RelayTable,
    batch: Batch,
    next_sweep: Duration,
    /// Whether the node has halted or was removed.
    is_unavailable: bool,
    outputs: Vec<GatewayOutput>,
    status: GatewayStatus,
    work: Work,
    /// The bytes of `work` at which the memory of limited clients is measured again.
    next_memory_check: u64,
    notices: NoticeRate,
    /// Separate, so that a port scanner cannot keep denials out of the log.
    handshake_notices: NoticeRate,
    /// The connections that wait for the readiness of the node.
    probes: Vec<ConnectionId>,
    /// The addresses that clients learn.
    advertised: Vec<String>,
    /// For encoding messages and frames.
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
    ///
    /// A guard is valid for 7/13 of this time, from the sending of the last ping that the group has confirmed. So
    /// it is invalid before its lock passes on, provided that clocks deviate by at most 30 %. Nobody else can end a
    /// client's lease, since its locks would then pass on while it still uses them.
    pub lease_time: Duration,
    /// The most connections. Default: 20,000.
    pub max_clients: usize,
    /// A client is disconnected when more bytes wait for it. It then reconnects. Default: 64 MiB.
    ///
    /// One [result](crate::manual::clients#large-results) may have half of it. The size of a result is that of its
    /// keys and values, plus about 16 bytes for each value.
    ///
    /// - A read that only exceeds the limit together with what already waits for the connection fails with `Busy`.
    ///   A limited user gets `TooFast` if its earlier results exceed ten seconds of its rate.
    /// - A pop that is too large reports `Unknown` if the client had to send it more than once. The pops of a
    ///   transaction count together, and if they are too large, no part of the transaction runs.
    /// - A call that overwrites or removes entries also loses the old values if twice the limit of a result already
    ///   waits for the connection.
    /// - A transaction that has popped values returns all of its results, up to 63 MiB. Above that, it leaves out
    ///   the old values. In Rust, `Results::get` then fails for those parts. In TypeScript, the whole result is
    ///   unavailable, and the popped values are lost.
    pub max_waiting_bytes: u64,
    /// The same for all clients together. The one that is furthest behind is disconnected. Default: 256 MiB.
    ///
    /// If it is less than four times `max_waiting_bytes`, the results of calls may exceed it by up to that size.
    ///
    /// # Results
    ///
    /// The unwritten results of trusted clients may take 3/8 of it, and so may those of limited clients. Beyond that,
    /// reads and pops above 32 KiB wait, and pops keep their order. Each of the two kinds of clients can also read only
    /// 4 MiB in one step. Their connections take turns, and each step answers at least one read of any permitted size.
    ///
    /// Pings, renewals of leases and the reads of the member's own program have no such budget. The read of a remote
    /// map is checked only after its store has returned the values.
    ///
    /// # Limited clients that read slowly
    ///
    /// A user has a share of 8 MiB by default. The gateway closes no connection of a user within its share.
    /// So more than twelve users with full shares can delay the large reads of other limited clients.
    ///
    /// - If limited clients hold over 3/8 of this limit, it closes the connections whose update has taken longer than
    ///   `lease_time`, beginning with the largest.
    /// - If they hold over half of it, it also closes the other connections of users above their shares.
    pub max_total_waiting_bytes: u64,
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
    /// The bytes that the gateway has decoded, checked, searched or copied. Only for the simulator.
    #[doc(hidden)]
    pub touched_bytes: u64,
    /// The entries, follows and followers that it has looked up. Only for the simulator.
    #[doc(hidden)]
    pub touched_entries: u64,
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
        let shortest = duration(config.election_timeout, tick).saturating_mul(SHORTEST_LEASE);
        settings.lease_time = settings.lease_time.min(LONGEST_LEASE).max(shortest);

        Self {
            settings,
            tick,
            request_timeout: config.request_timeout,
            max_entry_bytes: config.max_entry_bytes,
            connections: SortedMap::new(),
            ids: SortedMap::new(),
            last_id: ConnectionId::default(),
            anonymous: SortedSet::new(),
            tokens: TokenChecks::default(),
            owners: SortedMap::new(),
            edits: RecentEdits::default(),
            users: Users::default(),
            arrivals: Arrivals::default(),
            now: Duration::ZERO,
            routes: Routes::default(),
            calls: GatewayCalls::new(),
            awaited: Awaited::new(),
            ended: Vec::new(),
            due: VecDeque::new(),
            paused: SortedSet::new(),
            searchers: VecDeque::new(),
            copiers: Vec::new(),
            relays: RelayTable::default(),
            batch: Batch::default(),
            next_sweep: Duration::ZERO,
            is_unavailable: false,
            outputs: Vec::new(),
            status: GatewayStatus::default(),
            work: Work::default(),
            next_memory_check: 0,
            notices: NoticeRate::default(),
            handshake_notices: NoticeRate::default(),
            probes: Vec::new(),
            advertised: Vec::new(),
            buffer: Vec::new(),
            shapes: Arc::default(),
        }
    }

    /// Processes an input at the time `now`, which must never decrease. Accepts any input.
    pub fn accept(&mut self, now: Duration, input: GatewayInput) {
        self.now = now;
        match input {
            GatewayInput::Opened(number) => self.on_opened(number),
            GatewayInput::Received(number, frame) => {
                if let Some(&id) = self.ids.get(&number) {
                    self.on_received(id, frame);
                }
            }
            GatewayInput::Sent(number) => {
                if let Some(&id) = self.ids.get(&number) {
                    self.on_sent(id);
                }
            }
            GatewayInput::Closed(number) => self.on_closed(number),
            GatewayInput::Authenticated(number, rights) => {
                self.on_checked(number, rights.ok_or(Goodbye::Unauthorized));
            }
            GatewayInput::CheckUnavailable(number) => {
                self.on_checked(number, Err(Goodbye::Unavailable))
            }
            GatewayInput::Advertise(addresses) => self.advertise(addresses),
            GatewayInput::Disconnect(user) => self.disconnect_user(user),
            GatewayInput::Probed(number) => self.probes.extend(self.ids.get(&number)),
            GatewayInput::HandshakeFailed(number, reason) => {
                self.on_handshake_failed(number, &reason)
            }
        }
    }

    /// Counts time that `now` omits, such as a pause of the process. It only brings the expiry and the next check of rights closer.
    ///
    /// Pass [`Duration::MAX`] if that time is unknown.
    pub fn on_pause(&mut self, missed: Duration) {
        for (_, connection) in self.connections.iter_mut() {
            let Some(admission) = &mut connection.admission else { continue };
            admission.recheck.on_pause(missed);
            if admission.expires_at < Duration::MAX {
                admission.expires_at = admission.expires_at.saturating_sub(missed);
            }
        }

        let now = self.now;
        self.close_where(Goodbye::Expired, &|connection| connection.has_expired(now));
    }

    /// Adds the requests of clients to the inputs of the next step of the node.
    pub fn requests(&mut self, node: &mut Node, add: &mut dyn FnMut(Input)) {
        let serving = node.serving();
        self.decode_frames();
        self.check_backlogs(&serving);
        self.make_requests(&serving, add);
        self.remove_ended();

        let load = self.calls.load();
        node.reserve_for_clients(load.requests, load.bytes);
    }

    /// Takes an output of the node. Returns it unless it is a reply to one of the gateway's requests.
    pub fn observe(&mut self, output: Output) -> Option<Output> {
        let Output::Reply(reply) = output else { return Some(output) };
        let Some(purpose) = self.calls.finish(reply.id) else {
            return Some(Output::Reply(reply));
        };
        self.on_answered(purpose, reply.outcome);
        None
    }

    /// Adds the outputs after a step of the node. Returns the time of the next call without inputs.
    pub fn flush(
        &mut self,
        now: Duration,
        node: &mut Node,
        outputs: &mut Vec<GatewayOutput>,
    ) -> Duration {
        self.now = now;
        self.remove_ended();
        for emission in node.take_emissions() {
            self.route_emission(&emission);
        }
        self.route_changes(node);
        if self.next_sweep <= now {
            self.sweep(node);
        }
        self.check_tokens();
        self.answer_probes(node);

        let serving = node.serving();
        self.serve_reads(&serving);
        self.report_renewals(&serving);
        self.continue_search(&serving);
        self.copy_contents();
        if self.work.bytes >= self.next_memory_check {
            self.limit_memory(&serving);
        }
        self.send_updates(&serving);
        outputs.append(&mut self.outputs);

        #[cfg(debug_assertions)]
        self.assert_sums();
        self.next_flush()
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
        GatewayStatus {
            clients: self.connections.len() as u64,
            leases: self.owners.len() as u64,
            follows: self.routes.len(),
            touched_bytes: self.work.bytes,
            touched_entries: self.work.entries,
            ..self.status
        }
    }

    fn next_flush(&self) -> Duration {
        let has_work = !self.due.is_empty()
            || self.calls.has_work()
            || !self.arrivals.is_empty()
            || !self.searchers.is_empty()
            || !self.copiers.is_empty()
            || self.relays.may_request();
        if has_work {
            return self.now;
        }

        let is_idle = self.connections.is_empty()
            && self.awaited.is_empty()
            && self.users.is_empty()
            && self.relays.by_emitter.is_empty()
            && self.tokens.in_progress.values().all(|check| check.is_cancelled)
            && self.calls.pending.is_empty();
        let mut next = if is_idle { Duration::MAX } else { self.next_sweep };
        next = next.min(self.batch.next_release());
        if let Some(&(until, _)) = self.paused.first() {
            next = next.min(until);
        }
        next.min(self.users.next_turn().max(self.now))
    }

    fn lease_ticks(&self) -> Ticks {
        ticks(self.settings.lease_time, self.tick)
    }

    fn close_where(&mut self, reason: Goodbye, must_close: &dyn Fn(&Connection) -> bool) {
        let mut closing = Vec::new();
        for (&id, connection) in &self.connections {
            if must_close(connection) {
                closing.push(id);
            }
        }

        for id in closing {
            self.close(id, reason.clone());
        }
    }

    /// Ends a connection, and sends the reason to its client.
    fn close(&mut self, id: ConnectionId, reason: Goodbye) {
        let Some(connection) = self.connections.get(&id) else { return };
        let number = connection.number;
        if connection.has_ended {
            self.remove(id);
            return;
        }

        if let Goodbye::Denied(denial) = reason {
            self.notice(id, None, format_args!("a connection is denied: {denial}"));
        }
        self.remove(id);

        if reason == Goodbye::TooSlow {
            self.status.too_slow += 1;
        } else if matches!(reason, Goodbye::Denied(_)) {
            self.status.denied += 1;
        }

        let frame = self.encode(&ToClient::Bye(reason.clone()));
        self.outputs.push(GatewayOutput::Send(number, frame));
        self.outputs.push(GatewayOutput::Close(number, reason));
    }

    /// A page that closes sends its last call together with the end of its connection. That call still gets its turn.
    fn on_closed(&mut self, number: u64) {
        let Some(&id) = self.ids.get(&number) else { return };
        let connection = self.connections.get_mut(&id).expect("it has a number");
        if connection.inbox.frames == 0 && connection.inbox.calls.is_empty() {
            self.remove(id);
            return;
        }

        connection.has_ended = true;
        self.ids.remove(&number);
        self.ended.push(id);
    }

    fn remove_ended(&mut self) {
        while let Some(id) = self.ended.pop() {
            self.remove(id);
        }
    }

    /// Forgets a connection. The lists of waiting connections may keep its id.
    fn remove(&mut self, id: ConnectionId) {
        let Some(mut connection) = self.connections.remove(&id) else { return };

        let pool = self.calls.pool_of(&connection);
        connection.room.on_closed(pool);
        self.status.waiting_bytes -= connection.queue.share();

        if !connection.has_ended {
            self.ids.remove(&connection.number);
        }
        self.anonymous.remove(&(connection.heard_at, id));
        for follow in connection.follows.iter() {
            self.routes.remove(follow, id);
        }
        self.replace_lease(id, connection.lease, None);
        if let Some(rights) = connection.access.limited() {
            self.users.leave(&rights.user, connection.inbox.backlog_bytes());
        }
    }

    fn set_lease(&mut self, id: ConnectionId, lease: Option<Index>) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let old = core::mem::replace(&mut connection.lease, lease);
        // The client forgets them, too.
        connection.holdings.forget();
        self.replace_lease(id, old, lease);
    }

    /// Updates `owners` for a connection whose lease has changed.
    fn replace_lease(&mut self, id: ConnectionId, old: Option<Index>, new: Option<Index>) {
        // The client may have a later connection to this gateway.
        if let Some(old) = old
            && self.owners.get(&old) == Some(&id)
        {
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

/// In election timeouts.
const SHORTEST_LEASE: u32 = 5;
const LONGEST_LEASE: Duration = Duration::from_secs(24 * 60 * 60);
