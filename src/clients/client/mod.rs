//! The state machine of a client.
//!
//! - `link.rs` and `addresses.rs` decide when and where to connect, and `receive.rs` handles the frames.
//! - `renewal.rs` and `refusals.rs` handle tokens that expire or fail.
//! - `calls.rs` orders and repeats the calls, and `mirror.rs` has the followed data.
//! - `lease.rs` decides whether the client can use its locks and jobs.
//! - `io.rs` has the inputs and outputs, `outbox.rs` collects those of a step, and `random.rs` makes the random
//!   choices.
//! - `request.rs` converts a request to a call, which is a `pending.rs` until it has an outcome. `replaceable.rs`
//!   tracks `set_latest`, and `comparison.rs` the commands that compare values.
//! - `view.rs` has the local reads, and `coverage.rs` finds the streams that a change of the follows concerns.

mod addresses;
mod calls;
mod comparison;
mod coverage;
mod io;
mod lease;
mod link;
mod mirror;
mod outbox;
mod pending;
mod random;
mod receive;
mod refusals;
mod renewal;
mod replaceable;
mod request;
mod store_commands;
mod view;

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use self::addresses::Addresses;
use self::calls::Calls;
pub use self::coverage::Coverage;
pub use self::io::{ClientInput, ClientOutput};
use self::lease::Certainty;
use self::link::{Link, Need, Stage};
use self::mirror::Mirror;
use self::outbox::Outbox;
use self::refusals::Refusals;
use self::renewal::Renewal;
use super::ids::ConnectionId;
use super::limits::{PINGS, USER_WINDOW, duration};
use super::pieces::Receiver;
use crate::interface::{ClientEvent, Event, MAX_TOKEN_BYTES, NotExecuted, Request, Unknown};
use crate::protocol::{Goodbye, Moment, Terms, ToClient, ToGateway, VERSIONS};
use crate::types::{Bytes, RequestId, Shape, Ticks};

/// Uses a group through the [`Gateway`](super::Gateway) of one member at a time.
///
/// It takes the requests of the same handles as a [`Node`](crate::Node), and returns the same replies and
/// events. It reconnects by itself, continues where it was, and repeats calls so that each runs at most once.
/// The same seed, times and inputs yield the same outputs.
#[derive(Debug)]
pub struct Client {
    link: Link,
    calls: Calls,
    mirror: Mirror,
    certainty: Certainty,
    /// Those of the last gateway.
    terms: Option<Terms>,
    /// That of the last update.
    moment: Moment,
    /// The update that is arriving.
    update: Vec<ToClient>,
    /// That of a recent change.
    last_shape: Option<Shape>,
    receiver: Receiver,
    /// When a long transfer last made progress, in either direction.
    transferred_at: Duration,
    /// The last user that a gateway has named.
    user: Option<Bytes>,
    renewal: Renewal,
    refusals: Refusals,
    outbox: Outbox,
    was_ready: bool,
    /// Whether the program was last informed that it can use its locks.
    is_confirmed: bool,
}

impl Client {
    /// Creates a client for a list of addresses with this length.
    ///
    /// `seed` must be random, so that clients choose different members and moments.
    pub fn new(addresses: usize, seed: u64) -> Self {
        Self::create(Addresses::new(addresses, Vec::new()), seed)
    }

    /// Like [`new`](Client::new), for a client that also [learns](ClientOutput::Addresses) the addresses of new servers.
    pub fn with_addresses(addresses: Vec<String>, seed: u64) -> Self {
        Self::create(Addresses::new(addresses.len(), addresses), seed)
    }

    fn create(addresses: Addresses, seed: u64) -> Self {
        Self {
            link: Link::new(addresses, seed),
            calls: Calls::new(),
            mirror: Mirror::new(seed),
            certainty: Certainty::default(),
            terms: None,
            moment: Moment::default(),
            update: Vec::new(),
            last_shape: None,
            receiver: Receiver::default(),
            transferred_at: Duration::ZERO,
            user: None,
            renewal: Renewal::default(),
            refusals: Refusals::default(),
            outbox: Outbox::default(),
            was_ready: false,
            is_confirmed: false,
        }
    }

    /// Processes the inputs, and adds the outputs. Returns the time of the next step without inputs.
    ///
    /// `now` must never decrease. It must include the sleep of the machine, unless you pass
    /// [`Resumed`](ClientInput::Resumed). Accepts any input.
    pub fn step(
        &mut self,
        now: Duration,
        inputs: impl IntoIterator<Item = ClientInput>,
        outputs: &mut Vec<ClientOutput>,
    ) -> Duration {
        for input in inputs {
            self.accept(now, input);
        }
        self.advance(now, outputs)
    }

    /// Returns the length of a tick and the default timeout of the group, once a member has accepted the client.
    pub fn timing(&self) -> Option<(Duration, Ticks)> {
        self.terms.as_ref().map(|terms| (self.tick(), terms.request_timeout))
    }

    /// Returns the time at which the client must stop using its locks and jobs, unless the group confirms them
    /// again.
    pub fn locks_confirmed_until(&self) -> Duration {
        self.certainty.until
    }

    /// Returns false if the window of the client proves that it is trusted. Only for `hamok-app`.
    #[doc(hidden)]
    pub fn may_be_limited(&self) -> bool {
        self.terms.as_ref().is_none_or(|terms| terms.window <= USER_WINDOW)
    }

    /// Returns the size of the largest command that the gateway accepts. Only for `hamok-app`.
    #[doc(hidden)]
    pub fn max_entry_bytes(&self) -> Option<u64> {
        self.terms.as_ref().map(|terms| terms.max_entry_bytes)
    }

    /// Like [`Node::guard_codecs`](crate::Node::guard_codecs). A client decodes the values that its calls compare.
    pub fn guard_codecs(&mut self, guard: fn(&mut dyn FnMut())) {
        self.calls.codec_guard = guard;
    }

    fn tick(&self) -> Duration {
        self.terms.as_ref().map_or(DEFAULT_TICK, |terms| Duration::from_nanos(terms.tick_nanos))
    }

    fn default_timeout(&self) -> Ticks {
        self.terms.as_ref().map_or(DEFAULT_TIMEOUT, |terms| terms.request_timeout)
    }

    fn lease_time(&self) -> Duration {
        let offered = self.terms.as_ref().map_or(Ticks::FOREVER, |terms| terms.lease_time);
        // Another gateway may have opened the lease, with a shorter time.
        let time = self.certainty.lease_time.map_or(offered, |own| own.min(offered));
        duration(time, self.tick())
    }

    fn ping_interval(&self) -> Duration {
        (self.lease_time() / PINGS).max(SHORTEST_INTERVAL)
    }

    fn accept(&mut self, now: Duration, input: ClientInput) {
        match input {
            ClientInput::Opened(id, token) => self.on_opened(now, ConnectionId(id), token),
            ClientInput::Received(id, frame) => self.on_received(now, ConnectionId(id), &frame),
            ClientInput::Closed(id, text) => self.on_closed(now, ConnectionId(id), text),
            ClientInput::Request(id, request) => self.on_request(now, id, request),
            ClientInput::Resumed => self.certainty.reset(),
            ClientInput::Token(id, token) => self.on_token(ConnectionId(id), token),
        }
    }

    /// Does what is due after the inputs of a step. Returns the time of the next step.
    fn advance(&mut self, now: Duration, outputs: &mut Vec<ClientOutput>) -> Duration {
        if self.waits_for_pongs() {
            self.link.deadline = self.pong_deadline();
        }
        if self.link.deadline <= now && self.link.stage != Stage::Waiting {
            self.disconnect(now, Goodbye::TimedOut);
        }
        self.calls.end_late(now, &mut self.outbox);
        if self.link.stage == Stage::Waiting {
            let connect = self.link.connect_if_due(now, self.need());
            self.outbox.outputs.extend(connect);
        }

        let mut next_step = self.link.deadline;
        if self.may_overtake() {
            next_step = next_step.min(self.send_overtaking(now));
        }
        if self.link.stage == Stage::Open {
            let terms = self.terms.as_ref().expect("an open connection has terms");
            self.calls.look_up(&self.mirror, terms, &mut self.outbox);
            self.calls.send(now, terms, &self.moment, &mut self.outbox);
        }

        self.report_locks(now);
        self.outbox.flush(now);
        outputs.append(&mut self.outbox.outputs);
        #[cfg(debug_assertions)]
        self.calls.assert_sums();

        if self.is_confirmed {
            next_step = next_step.min(self.certainty.until);
        }
        next_step.min(self.calls.next_timer(now))
    }

    /// Returns whether no ping can arrive before `Resume`.
    fn may_overtake(&self) -> bool {
        match self.link.stage {
            Stage::Waiting | Stage::Connecting | Stage::Greeting => false,
            Stage::Resuming => !self.outbox.sender.has_waiting(),
            Stage::Open => true,
        }
    }

    /// Acknowledges, pings, and asks for a token. Returns when the next of those is due.
    fn send_overtaking(&mut self, now: Duration) -> Duration {
        if let Some(pieces) = self.receiver.take_ack() {
            self.outbox.overtake(&ToGateway::Ack(pieces));
        }

        let needs_token = self.renewal.ask_if_due(now);
        if needs_token {
            self.outbox.outputs.push(ClientOutput::TokenNeeded(self.link.connection.0));
        }

        let next_ping = self.certainty.ping_if_due(now, self.ping_interval(), &mut self.outbox);
        next_ping.min(self.renewal.ask_at.unwrap_or(Duration::MAX))
    }

    /// Returns whether pongs are the sign of life. Otherwise the link has a time for each stage or frame.
    fn waits_for_pongs(&self) -> bool {
        let is_open = self.link.stage == Stage::Open;
        if self.outbox.sender.uses_pieces {
            is_open || self.is_receiving()
        } else {
            is_open && !self.is_receiving()
        }
    }

    /// A transfer excuses only a short delay, since a server without a majority can still send and acknowledge.
    fn pong_deadline(&self) -> Duration {
        let Some(sent_at) = self.certainty.unanswered_since() else { return Duration::MAX };
        let since = sent_at.max(self.link.progress);
        self.transferred_at.clamp(since, since + LONGEST_QUEUEING) + self.ping_interval()
    }

    fn need(&self) -> Need {
        if self.calls.has_requests() || self.refusals.is_undecided() || !self.was_ready {
            Need::Calls
        } else if self.mirror.follows_something() || self.moment.lease.is_some() {
            // A client follows what its lease owns. The lease can outlast its TTL while the group has no leader.
            Need::Follows
        } else {
            Need::Nothing
        }
    }

    fn on_opened(&mut self, now: Duration, id: ConnectionId, token: String) {
        if !self.link.is_current(id) || self.link.stage != Stage::Connecting {
            return;
        }
        if token.len() > MAX_TOKEN_BYTES {
            self.disconnect(now, Goodbye::TokenTooLong);
            return;
        }

        self.link.enter(Stage::Greeting, now);
        self.outbox.send(&ToGateway::Hello { versions: VERSIONS.into(), token });
    }

    /// A token that is too long is reported by the next connection. Until then, the old rights hold.
    fn on_token(&mut self, id: ConnectionId, token: String) {
        let can_renew =
            self.link.is_current(id) && self.outbox.sender.uses_pieces && self.may_overtake();
        if !can_renew || token.len() > MAX_TOKEN_BYTES {
            return;
        }

        let is_useful = self.renewal.on_token(&token);
        if is_useful {
            self.outbox.overtake(&ToGateway::Renew(token));
        }
    }

    fn on_received(&mut self, now: Duration, id: ConnectionId, frame: &[u8]) {
        if !self.link.is_current(id) {
            return;
        }
        if let Err(reason) = self.receive(now, frame) {
            self.disconnect(now, reason);
        }
    }

    fn on_closed(&mut self, now: Duration, id: ConnectionId, text: String) {
        if self.link.is_current(id) {
            self.disconnect(now, Goodbye::Transport(text));
        }
    }

    fn on_request(&mut self, now: Duration, id: RequestId, request: Request) {
        let timeout = request.timeout().unwrap_or(self.default_timeout());
        let deadline = now + duration(timeout, self.tick());
        self.calls.add(id, request, deadline, self.moment.index, &mut self.outbox);
    }

    fn disconnect(&mut self, now: Duration, reason: Goodbye) {
        self.update = Vec::new();
        self.receiver = Receiver::default();
        self.renewal = Renewal::default();
        self.outbox.close(reason.clone());
        if self.link.stage == Stage::Open {
            self.outbox.report(ClientEvent::Disconnected(reason.clone()));
        }

        let lease_time =
            if self.moment.lease.is_some() { self.lease_time() } else { Duration::ZERO };
        self.link.on_closed(now, &reason, lease_time);
        self.certainty.forget_pings();
        self.calls.on_disconnected(&mut self.outbox);

        let is_refused = self.refusals.on_closed(now, &reason);
        if is_refused {
            self.outbox.report(ClientEvent::Refused(reason));
            self.calls.end_all(
                NotExecuted::ClientRefused,
                Unknown::ClientRefused,
                &mut self.outbox,
            );
        }
    }

    /// Emits an event if the program can use its locks again, or must stop using them.
    fn report_locks(&mut self, now: Duration) {
        let owns = self.mirror.owns_something();
        let is_confirmed = owns && now < self.certainty.until;
        if self.is_confirmed == is_confirmed {
            return;
        }

        self.is_confirmed = is_confirmed;
        if is_confirmed {
            self.outbox.event(Event::LocksConfirmed);
            self.mirror.report_grants(&mut self.outbox);
        } else if owns {
            self.outbox.event(Event::LocksUncertain);
        }
    }
}

/// For the timeouts of requests before the first connection.
const DEFAULT_TICK: Duration = Duration::from_millis(50);
const DEFAULT_TIMEOUT: Ticks = Ticks::new(50);

const SHORTEST_INTERVAL: Duration = Duration::from_millis(1);
/// How long a ping and its pong may wait behind the windows of both directions.
const LONGEST_QUEUEING: Duration = Duration::from_secs(3);
